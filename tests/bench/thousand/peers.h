/* One process that plays all other nodes of a cluster for one real agent (docs/scaling.md). Each
 * peer has its own key, address and transport. They share one store, run no core, and send only
 * what would reach the agent. */
#ifndef SHOAL_BENCH_THOUSAND_PEERS_H
#define SHOAL_BENCH_THOUSAND_PEERS_H

#include "base/bytes.h"
#include "base/prng.h"
#include "src/core/membership/record.h"
#include "store/loops.h"
#include "transport/net.h"

#define PEERS_GENERATION 1
#define TICK_MS          5

struct peer {
    struct seal_identity identity;
    struct net *net;
    const struct record *record;
    uint32_t subnet;
    uint32_t pods_count;
    uint8_t last_host;
    bool is_victim; /* It will lose power. */
    bool is_off;
    enum wire_member_status status; /* In the view of the other peers. */
};

struct world {
    struct prng prng;
    struct store *store;
    struct batches *batches;
    struct peer *peers; /* The victims come last. */
    uint32_t peers_count, victims_count;
    struct address agent_address;
    const struct record *agent; /* NULL until it has responded. */
    bool awaits_ack;            /* The agent has yet to process the last `send_and_ping`. */
    bool has_voters;
    boot_ms_t equal_boot_ms; /* When the agent last had the same state as the peers. */
};
extern struct world world;

/* ---- network.c */
struct instant now(void);
void require(bool holds, const char *problem);
void network_open(const char *key_file);
struct peer *live_peer(void); /* Chooses one at random. */
/* These send nothing if the payload is empty. A datagram that is too large uses a stream. */
void send_datagram(struct peer *from, const struct buf *payload);
void send_stream(struct peer *from, const struct buf *payload);

/* ---- protocol.c */
void protocol_receive(struct peer *peer, struct bytes payload, bool is_stream);
void protocol_tick(void);
void send_and_ping(struct buf *payload);
void announce_members(void);
/* Delivers records that are in the store, as often and in the way that gossip would. */
void gossip_records(const struct buf *records);
void gossip_accusations(struct peer *victim, enum wire_member_status status);

/* ---- apps.c */
struct slot {
    struct app *app;
    struct peer *holder, *successor; /* NULL stands for the agent. */
    uint8_t pod_uid[16];
};

/* A Deployment with its ReplicaSet and Service. */
struct app {
    char name[16], namespace_name[16], key[64];
    uint8_t uid[16];
    uint64_t hlc, template_hash;
    uint32_t number, replicas, version;
    struct slot *slots, *agent_slot; /* `agent_slot` may be NULL. */
};

enum pod_stage { POD_INTENT, POD_STARTING, POD_RUNNING, POD_READY, POD_STOPPING, POD_RELEASED };

/* Returns false until the agent has sent the application that all others are copied from. */
bool apps_find_sample(void);
/* These write to the store, and append the records to `out`. */
void app_create(struct app *app, uint32_t number, uint32_t replicas, struct buf *out);
void app_write_deployment(struct app *app, struct buf *out); /* With a new template. */
void app_write_revision(const struct app *app, struct buf *out);
void pod_create(struct slot *slot, enum pod_stage stage, struct buf *out);
void pod_advance(struct peer *peer, const uint8_t uid[static 16], enum pod_stage stage,
                 struct buf *out);
void peer_write_status(const struct peer *peer, struct buf *out);

#endif
