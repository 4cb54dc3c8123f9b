/* A cluster of a few cores on a simulated network that models keys. As in the agent, a packet is
 * dropped if the receiver lacks its sealing key. Uses a virtual clock, a single seed and no I/O.
 * Disk writes take 3 ms. */
#ifndef TESTS_CORE_TOWN_H
#define TESTS_CORE_TOWN_H

#include <check.h>

#include "shoal/core.h"

#define TOWN_MAX  16
#define FIRST_KEY 1

struct town_packet;

struct house {
    uint64_t node;
    uint64_t generation;
    struct core *core;  /* NULL if the node is not running. */
    uint8_t key_ids[8]; /* Keys that its transport accepts. The first is the sealing key. */
    size_t keys_count;
    struct buf ring; /* The key ring on disk. */
    struct buf members[TOWN_MAX];
    struct buf bans[TOWN_MAX]; /* Ban objects on disk, indexed by banned node. */
    uint32_t side;
    enum error_code reply_code; /* Result of the last request. */
    char reply_text[512];
    bool replied;
    bool fatal;
    uint64_t unopened_count; /* Packets received under a key that it lacks. */
    uint64_t effects_hash;
    uint64_t deaths_seen; /* Running members that it has declared dead. */
};

struct town {
    uint64_t now_ms;
    size_t count;
    uint64_t seed;
    struct house houses[TOWN_MAX];
    struct town_packet *packets;
    uint64_t requests;
};

/* Creates `count` cores with the key FIRST_KEY, and asserts that they join and converge. */
struct town *town_new(size_t count, uint64_t seed);
void town_free(struct town *town);
void town_start(struct town *town, size_t house);
void town_stop(struct town *town, size_t house);
void town_run(struct town *town, uint64_t duration_ms);
/* Waits until all running nodes see each other alive. Returns false on timeout. */
bool town_wait_agreed(struct town *town, uint64_t timeout_ms);
/* Waits until all running nodes seal with the key. */
bool town_wait_sealing(struct town *town, uint8_t key_id, uint64_t timeout_ms);
/* Waits until no running node accepts the key. */
bool town_wait_gone(struct town *town, uint8_t key_id, uint64_t timeout_ms);
bool town_opens(const struct town *town, size_t house, uint8_t key_id);
void town_step(struct town *town, size_t house, const struct event *event);
enum error_code town_ban(struct town *town, size_t house, size_t banned);
enum error_code town_unban(struct town *town, size_t house, size_t banned);
/* Runs until the reply arrives, and returns its code. */
enum error_code town_request(struct town *town, size_t house, struct core_request request);
enum error_code town_install(struct town *town, size_t house, uint8_t key_id);
enum error_code town_use(struct town *town, size_t house, uint8_t key_id);
enum error_code town_remove(struct town *town, size_t house, uint8_t key_id, bool force);

#endif
