/* A cluster of a few cores on a simulated network that models keys. As in the agent, a packet is
 * dropped if the receiver lacks its sealing key. Uses a virtual clock, a single seed and no I/O.
 * Disk writes take 3 ms. */
#ifndef TESTS_STEP_KEY_CLUSTER_H
#define TESTS_STEP_KEY_CLUSTER_H

#include <check.h>

#include "shoal/core.h"

#define KEY_PEERS_MAX 16
#define FIRST_KEY     1

struct key_cluster_packet;

struct key_peer {
    uint64_t node;
    uint64_t generation;
    struct core *core;  /* NULL if the node is not running. */
    uint8_t key_ids[8]; /* Keys that its transport accepts. The first is the sealing key. */
    size_t keys_count;
    struct buf ring; /* The key ring on disk. */
    struct buf members[KEY_PEERS_MAX];
    struct buf bans[KEY_PEERS_MAX]; /* Ban objects on disk, indexed by banned node. */
    uint32_t side;
    enum error_code reply_code; /* Result of the last request. */
    char reply_text[512];
    bool replied;
    bool fatal;
    uint64_t unopened_count; /* Packets received under a key that it lacks. */
    uint64_t effects_hash;
    uint64_t deaths_seen; /* Running members that it has declared dead. */
};

struct key_cluster {
    uint64_t now_ms;
    size_t count;
    uint64_t seed;
    struct key_peer peers[KEY_PEERS_MAX];
    struct key_cluster_packet *packets;
    uint64_t requests;
    bool blocks_streams;
};

/* Creates `count` cores with the key FIRST_KEY, and asserts that they join and converge. */
struct key_cluster *key_cluster_new(size_t count, uint64_t seed);
void key_cluster_free(struct key_cluster *cluster);
void key_cluster_start(struct key_cluster *cluster, size_t peer);
void key_cluster_stop(struct key_cluster *cluster, size_t peer);
void key_cluster_run(struct key_cluster *cluster, uint64_t duration_ms);
/* Waits until all running nodes see each other alive. Returns false on timeout. */
bool key_cluster_wait_agreed(struct key_cluster *cluster, uint64_t timeout_ms);
/* Waits until all running nodes seal with the key. */
bool key_cluster_wait_sealing(struct key_cluster *cluster, uint8_t key_id, uint64_t timeout_ms);
/* Waits until no running node accepts the key. */
bool key_cluster_wait_gone(struct key_cluster *cluster, uint8_t key_id, uint64_t timeout_ms);
bool key_cluster_opens(const struct key_cluster *cluster, size_t peer, uint8_t key_id);
void key_cluster_step(struct key_cluster *cluster, size_t peer, const struct event *event);
enum error_code key_cluster_ban(struct key_cluster *cluster, size_t peer, size_t banned);
enum error_code key_cluster_unban(struct key_cluster *cluster, size_t peer, size_t banned);
/* Runs until the reply arrives, and returns its code. */
enum error_code key_cluster_request(struct key_cluster *cluster, size_t peer,
                                    struct core_request request);
enum error_code key_cluster_install(struct key_cluster *cluster, size_t peer, uint8_t key_id);
enum error_code key_cluster_use(struct key_cluster *cluster, size_t peer, uint8_t key_id);
enum error_code key_cluster_remove(struct key_cluster *cluster, size_t peer, uint8_t key_id,
                                   bool force);

#endif
