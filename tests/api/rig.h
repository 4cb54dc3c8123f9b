/*
 * An API on a real brain that is a cluster of one, with a pretended disk (every write is on it at
 * once) and a pretended runtime (every pod runs at once). Connections are buffers. Nothing is
 * asynchronous but what the rig's turn brings: replies to writes, ends of image loads.
 */
#ifndef SHOAL_TESTS_API_RIG_H
#define SHOAL_TESTS_API_RIG_H

#include <jansson.h>

#include "api/api.h"

#define RIG_NODE        UINT64_C(0x5a)
#define RIG_LINES       3 /* of every pod's log */
#define RIG_BOOT_0      UINT64_C(1000)
#define RIG_WALL_0      UINT64_C(1748736000000)
#define RIG_SUBMITS_MAX 256

struct rig_submit {
    uint64_t id;
    void (*reply)(void *user, enum error_code code, const char *message, struct bytes object);
    void *user;
    bool replied;
    enum error_code code;
    struct buf message, object;
};

struct rig_load {
    struct buf data;
    void (*done)(void *user, const char *references, const struct error *error);
    void *user;
};

struct rig {
    struct api *api;
    struct core *core;
    struct effects effects;
    struct instant now;
    uint32_t look_us; /* pass with each look at the clock: what is long takes many turns */
    uint64_t turn;    /* of the loop: each input, and each thing that is due */
    struct rig_submit submits[RIG_SUBMITS_MAX];
    size_t submits_count;
    uint64_t submits_made_count;
    struct rig_load *load; /* finished, not yet told */
    size_t loads_open_count, logs_open_count;
    size_t log_stop_at; /* lines until a follower has to wait */
    bool log_is_empty;
    void (*on_more)(void *user);
    void *on_more_user;
    const char *const *metered; /* names of pods in the namespace default */
    size_t metered_count;
    const struct core_pod *pods_become; /* what the runtime says of each new pod; NULL: Ready */
    uint8_t pod_uid[16];                /* that was started last */
    uint64_t stopped_grace_ms;          /* of the pod that was stopped last */
    bool disk_is_slow;                  /* writes stay unanswered until it is false again */
    uint64_t sequence;
    uint8_t keys_made_count, secrets_made_count;
    json_t *marked;                    /* the node, as it was last changed */
    char logged[512];                  /* last */
    uint64_t data_key_first, data_key; /* 0: there is none yet */
    /* Called before a pod is started or stopped; may be NULL. */
    void (*on_pod_effect)(const struct effect *effect);
};

/* Where a client comes in: with a join token, as root on this machine, by TLS, or as a member. */
enum rig_door { RIG_TOKEN, RIG_LOCAL, RIG_GUARDED, RIG_PEER };

struct rig_connection {
    struct rig *rig;
    struct api_connection *connection; /* NULL: closed */
    struct buf output;
    bool close_asked, aborted;
    size_t queued_bytes;
    bool paused; /* what the transport says */
};

void rig_init(struct rig *rig);
void rig_init_in_safe_mode(struct rig *rig);
/* A node that has joined, and never hears from a peer. */
void rig_init_joining(struct rig *rig);
void rig_fini(struct rig *rig);
/* Lets `ms` pass and does what is due. */
void rig_turn(struct rig *rig, uint64_t ms);

/* The runtime says this of the pod that was started last. */
void rig_report(struct rig *rig, const struct core_pod *pod);

/* Returns a key as api_host.key_secret does. `context` is the rig. */
bool rig_key_secret(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                    struct wire_ring_key *ret_key);
/* Writes an object past the API. */
void rig_store(struct rig *rig, const char *key, const char *body);

void rig_event(struct rig *rig, const struct event *event);

/* From another node. */
void rig_datagram(struct rig *rig, uint64_t from_node, struct bytes payload);

void rig_connect(struct rig *rig, struct rig_connection *connection);
void rig_connect_as(struct rig *rig, struct rig_connection *connection, enum rig_door door);
void rig_put(struct rig_connection *connection, const void *data, size_t size_bytes);
/* Frees; the API may have asked for it or not. */
void rig_hang_up(struct rig_connection *connection);

#endif
