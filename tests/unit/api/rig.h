/* A test rig that runs the API on a real core in a single-node cluster. The fake disk completes
 * every write immediately, the fake runtime starts every pod immediately, and connections are
 * buffers. The only asynchronous events are write replies and image load completions, which
 * rig_turn() delivers. */
#ifndef SHOAL_TESTS_API_RIG_H
#define SHOAL_TESTS_API_RIG_H

#include <jansson.h>

#include "api/api.h"
#include "api/host/backup.h"
#include "api/host/exec.h"
#include "api/host/images.h"
#include "api/host/ingress.h"
#include "api/host/keys.h"
#include "api/host/logs.h"
#include "api/host/metrics.h"
#include "api/host/node.h"
#include "api/host/peers.h"
#include "api/host/volumes.h"
#include "tests/unit/api/fake_https.h"

#define RIG_NODE        UINT64_C(0x5a)
#define RIG_LINES       3 /* Lines in every pod's log. */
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

/* The fake subsystems. A test may replace their functions. */
struct rig_host {
    struct api_host_node node;
    struct api_host_peers peers;
    struct api_host_keys keys;
    struct api_host_logs logs;
    struct api_host_exec exec;
    struct api_host_dial dial;
    struct api_host_usage usage;
    struct api_host_metrics metrics;
    struct api_host_images images;
    struct api_host_volumes volumes;
    struct api_host_ingress ingress;
    struct api_host_backup backup;
    typeof(((struct api_host){0}).post) post;
};

struct rig {
    char name[8];
    struct rig_host host;
    struct fake_https https;
    struct api *api;
    struct core *core;
    struct effects effects;
    struct instant now;
    /* Time that elapses on each clock read, so that long work takes many turns. */
    uint32_t look_us;
    bool is_busy;  /* Every event loop iteration has already taken long. */
    uint64_t turn; /* Event loop iteration. Advances with each input and each due timer. */
    struct rig_submit submits[RIG_SUBMITS_MAX];
    size_t submits_count;
    enum core_ack last_ack; /* Of the latest request to the core. */
    uint64_t submits_made_count, quorum_submits_count;
    struct rig_load *load; /* A finished load that has not been reported yet. */
    size_t loads_open_count, logs_open_count;
    size_t log_stop_at; /* Number of lines after which a log follower must wait. */
    const struct log_source *log_sources; /* The logs that the node lists. */
    size_t log_sources_count;
    bool log_is_empty;
    void (*on_more)(void *user);
    void *on_more_user;
    bool has_gpu;               /* The node and every container have one. */
    const char *const *metered; /* Names of the pods in the default namespace that have metrics. */
    size_t metered_count;
    /* Status that the runtime reports for each new pod; NULL means Ready. */
    const struct core_pod *pods_become;
    uint8_t pod_uid[16];       /* UID of the most recently started pod. */
    uint64_t stopped_grace_ms; /* Grace period of the most recently stopped pod. */
    bool pods_linger;          /* While true, stopped pods do not exit. */
    bool disk_is_slow;         /* While true, writes do not complete. */
    bool loses_notifications;  /* While true, the API is not told of changes. */
    uint64_t sequence;
    uint8_t keys_made_count;
    uint16_t secrets_made_count;
    json_t *marked;                    /* The Node object from the most recent update. */
    char logged[512];                  /* The most recent log message. */
    uint64_t data_key_first, data_key; /* 0 if no key exists yet. */
    wall_ms_t authority_end_wall_ms;
    /* Called before a pod is started or stopped; may be NULL. */
    void (*on_pod_effect)(const struct effect *effect);
    /* Called for each write to the disk; may be NULL. */
    void (*on_persist)(const struct effect *effect);
    /* Called for each message to a peer; may be NULL. */
    void (*on_send)(const struct effect *effect);
};

/* How a client connects: in an unspecified way, as local root, over TLS, or as a peer. */
enum rig_listener { RIG_UNSPECIFIED, RIG_LOCAL, RIG_GUARDED, RIG_PEER };

struct rig_connection {
    struct rig *rig;
    struct api_connection *connection; /* NULL once closed. */
    struct buf output;
    bool close_asked, aborted;
    size_t queued_bytes;
    bool paused; /* State that the transport reports. */
};

void rig_init(struct rig *rig);
/* The ingress proxy has port 8000. */
void rig_init_with_proxy(struct rig *rig);
void rig_init_in_safe_mode(struct rig *rig);
/* Initializes a node that has joined a cluster but never hears from a peer. */
void rig_init_joining(struct rig *rig);
/* A single node whose damaged disk may have lost any object. */
void rig_init_damaged(struct rig *rig);
/* Initializes the node RIG_NODE + `index` of a larger cluster. It joins the node of index 0.
 * `capacity` may be NULL. */
void rig_init_member(struct rig *rig, uint8_t index, const struct wire_resources *capacity);
/* Initializes a node with this `core_config.tombstones_max`. */
void rig_init_with_tombstones(struct rig *rig, size_t tombstones_max);
void rig_fini(struct rig *rig);
/* Advances the clock by `ms` and runs all work that is due. */
void rig_turn(struct rig *rig, uint64_t ms);
/* Like `rig_turn`, but jumps from one deadline to the next, so that hours pass quickly. */
void rig_skip(struct rig *rig, uint64_t ms);

/* Reports a runtime status for the most recently started pod. */
void rig_report(struct rig *rig, const struct core_pod *pod);

/* Returns a key as api_host_keys.find does. `context` is the rig. */
bool rig_key_secret(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                    struct wire_ring_key *ret_key);
/* Gives the node the NoExecute taint "t", or removes it. */
void rig_taint(struct rig *rig, bool present);
/* Writes an object directly to the core, bypassing the API. */
void rig_store(struct rig *rig, const char *key, const char *body);

void rig_event(struct rig *rig, const struct event *event);
/* Passes a request to the core, and ignores the reply. */
void rig_submit(struct rig *rig, const struct core_request *request);
/* Like `rig_event`, for a fake subsystem that the API is calling. */
void rig_step(struct rig *rig, const struct event *event);

/* Delivers a datagram from another node. */
void rig_datagram(struct rig *rig, uint64_t from_node, struct bytes payload);

void rig_connect(struct rig *rig, struct rig_connection *connection);
void rig_connect_as(struct rig *rig, struct rig_connection *connection, enum rig_listener listener);
void rig_put(struct rig_connection *connection, const void *data, size_t size_bytes);
/* Frees the connection, whether or not the API asked to close it. */
void rig_hang_up(struct rig_connection *connection);

/* When every certificate of an Ingress expires. */
extern wall_ms_t rig_certificate_end_wall_ms;

#endif
