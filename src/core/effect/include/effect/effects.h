/* The effects that the core requests from its driver (the agent or the simulator), as a list of
 * plain data. The core appends during a step; the driver executes the list in order and clears it.
 * All bytes are copied into the list and are valid until `effects_clear`. */
#ifndef SHOAL_EFFECT_EFFECTS_H
#define SHOAL_EFFECT_EFFECTS_H

#include <stddef.h>
#include <stdint.h>

#include "base/address.h"
#include "base/arena.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/time.h"

enum effect_kind {
    /* Send `payload`, at most DATAGRAM_BYTES_MAX, to `address` (`node`, or 0 if unknown). */
    EFFECT_DATAGRAM,
    /* Send `payload` reliably to `address`. `node` is the recipient's ID, or 0 if unknown. */
    EFFECT_STREAM,
    /* Keep a single connection open, to `node` (0 for none) at `address`. EVENT_WATCH_LOST reports
     * when it closes. */
    EFFECT_WATCH,
    /* Write `payload` under `key` in `table`; an empty payload deletes. EVENT_PERSISTED confirms
     * `sequence`. */
    EFFECT_PERSIST,
    /* Get the images and sources of `pod_uid`, whose workload is `body`. EVENT_POD_USE reports at
     * once whether any are missing, and again for as long as the pod is watched for its files. */
    EFFECT_POD_FETCH,
    /* Start `pod_uid`. `key` is "namespace/name", `payload` is the encoded assignment to store with
     * the pod, and `body` is the workload's JSON. */
    EFFECT_POD_START,
    /* Stop `pod_uid`. `duration_ms` is the grace period, and `text` is the reason. */
    EFFECT_POD_STOP,
    /* Kill `pod_uid` at `until_boot_ms`, even if the agent has exited. A later effect can extend
     * the deadline. */
    EFFECT_POD_UNTIL,
    /* Give the containers of `pod_uid` the CPU and memory that the Pod in `body` has. `key` is
     * "namespace/name". EVENT_POD_STATUS reports the size of each container from then on. */
    EFFECT_POD_RESIZE,
    /* Reply to `request` with `code`, the message `text`, and an optional encoded object in
     * `payload`. */
    EFFECT_REPLY,
    EFFECT_KEYS, /* Start using the encoded key_ring in `payload`, which is on disk. */
    /* Report a `change` of `key` in `table`. For a deleted or changed object, `payload` is its last
     * wire_object, without the body if it was quarantined, or empty if the step has too many of
     * them. For an assignment, `key` is the pod UID and `payload` is the encoded assignment; an
     * 8-byte `key` instead names a node whose status changed. For a member, `key` is the node ID.
     */
    EFFECT_NOTIFY,
    /* Run admission on the creation of the object `key`, whose JSON is `body`, as the service
     * account `text` of kube-system. EVENT_ADMIT_RESPONSE must follow, with the ticket `request`.
     * A response after `duration_ms` is of no use. */
    EFFECT_ADMIT,
    /* Record a Kubernetes Event about the object `key`, with the reason `payload` and the message
     * `text`. It is a warning if `is_warning` is set. */
    EFFECT_OBJECT_EVENT,
    EFFECT_REPLICA_TASK, /* Start `replica_task` (effect/replica_task.h). */
    /* Work that `feature` defines, in `request`, `key`, `body`, `duration_ms` and `content`. A
     * result follows in an EVENT_FEATURE. */
    EFFECT_FEATURE,
    /* Services may have changed. This effect is not repeated until the driver has read the
     * Services. */
    EFFECT_SERVICES,
    /* Exit with the error `text`, for example because a newer host runs with this node's key. */
    EFFECT_FATAL,
    /* Log the line `text` and add it to the trace hash. The event name `key` (such as "ping"),
     * `node` and `direction` are optional. If `fine` is set, it is not logged. */
    EFFECT_TRACE,
};

enum effect_table {
    /* The last known record of every member, even dead ones. Key: 8-byte big-endian node ID. */
    EFFECT_TABLE_MEMBER,
    EFFECT_TABLE_OBJECT, /* The current version of each object. Key: the object key. */
    /* Older object versions, and those that lost a conflict. Key: object key, NUL, HLC, node
     * (big-endian). */
    EFFECT_TABLE_HISTORY,
    /* Local assignments, keyed by pod UID. Also slot history, as released assignments keyed by
     * workload UID and 4-byte big-endian ordinal. */
    EFFECT_TABLE_ASSIGNMENT,
    EFFECT_TABLE_REGISTER, /* The roster, and what this node has promised and accepted. */
    EFFECT_TABLE_KEYS,     /* The cluster's key ring. Key: "ring". */
    EFFECT_TABLE_META,     /* Small facts about this node. Key: EFFECT_META_PREFIX and a name. */
};

/* Prefix of the core's keys in EFFECT_TABLE_META, which the agent also uses. */
#define EFFECT_META_PREFIX "core/"

enum effect_direction {
    EFFECT_HERE,
    EFFECT_IN,  /* A message received from `node`. */
    EFFECT_OUT, /* A message sent to `node`. */
};

/* The kind of change, as readers see it. */
enum effect_change { EFFECT_CHANGED, EFFECT_APPEARED, EFFECT_VANISHED };

/* Maximum datagram payload, so that the sealed packet fits a 1,280-byte MTU with IPv6 and UDP
 * headers. */
#define DATAGRAM_BYTES_MAX 1185

struct effect {
    enum effect_kind kind;
    enum effect_table table;
    enum error_code code;
    enum effect_direction direction;
    enum effect_change change;
    bool fine, is_warning;
    uint64_t node;
    uint64_t request;
    uint64_t sequence;
    uint64_t duration_ms;
    boot_ms_t until_boot_ms;
    uint8_t key_id; /* For a stream, the cluster key to use; 0 for the active key. */
    struct address address;
    uint8_t pod_uid[16];
    struct bytes key;
    struct bytes payload;
    struct bytes body;
    struct bytes text; /* NUL-terminated. */
    union {
        const struct replica_task *replica_task;
        const void *content; /* Lent by `feature`, until it gets the result. */
    };
    const struct core_hooks *feature;
};

/* The result of EFFECT_ADMIT. */
struct admit_response {
    uint64_t ticket;
    const char *message; /* Why the object may not be created, as valid UTF-8; NULL if it may. */
    /* The result depends on a webhook that gave no answer. */
    bool is_incomplete;
    struct bytes object; /* The mutated object in canonical form; empty if it is unchanged. */
};

struct effects {
    struct effect *items;
    size_t count;
    size_t capacity;
    struct arena arena;
};

void effects_init(struct effects *effects);
void effects_fini(struct effects *effects);
void effects_clear(struct effects *effects);

/* Asserts that the payload fits DATAGRAM_BYTES_MAX and that the address is set. */
void effects_datagram(struct effects *effects, uint64_t node, const struct address *address,
                      struct bytes payload);
void effects_stream(struct effects *effects, uint64_t node, const struct address *address,
                    struct bytes payload);
/* Sends a stream message with a specific key, for a peer that may lack the active one. */
void effects_stream_under(struct effects *effects, uint64_t node, const struct address *address,
                          uint8_t key_id, struct bytes payload);
void effects_watch(struct effects *effects, uint64_t node, const struct address *address);
void effects_keys(struct effects *effects, struct bytes ring);
void effects_persist(struct effects *effects, uint64_t sequence, enum effect_table table,
                     struct bytes key, struct bytes payload);
void effects_services(struct effects *effects);
void effects_admit(struct effects *effects, uint64_t ticket, const char *key, const char *account,
                   struct bytes body, uint64_t timeout_ms);
void effects_object_event(struct effects *effects, const char *key, bool is_warning,
                          const char *reason, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
void effects_replica_task(struct effects *effects, const struct replica_task *task);
/* Returns the effect, whose other fields the caller may set before it appends another. */
struct effect *effects_feature(struct effects *effects, const struct core_hooks *feature,
                               const char *key, struct bytes body);
void effects_pod_fetch(struct effects *effects, const uint8_t pod_uid[static 16],
                       struct bytes body);
void effects_pod_start(struct effects *effects, const uint8_t pod_uid[static 16], const char *key,
                       struct bytes tag, struct bytes body);
void effects_pod_resize(struct effects *effects, const uint8_t pod_uid[static 16], const char *key,
                        struct bytes body);
void effects_pod_stop(struct effects *effects, const uint8_t pod_uid[static 16], uint64_t grace_ms,
                      const char *reason);
void effects_pod_until(struct effects *effects, const uint8_t pod_uid[static 16],
                       boot_ms_t until_boot_ms);
void effects_reply(struct effects *effects, uint64_t request, enum error_code code,
                   struct bytes payload, const char *format, ...)
    __attribute__((format(printf, 5, 6)));
void effects_notify(struct effects *effects, enum effect_table table, enum effect_change change,
                    struct bytes key, struct bytes payload);
void effects_trace(struct effects *effects, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Traces something that an operator should look at. */
void effects_warn(struct effects *effects, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Makes the trace that was appended last a warning. */
void effects_mark_warning(struct effects *effects);
/* Traces an event about a member. `what` is a one-word event name. */
void effects_trace_member(struct effects *effects, uint64_t node, const char *what,
                          const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Traces a message in a step with `traces_messages`. */
void effects_trace_message(struct effects *effects, enum effect_direction direction, uint64_t node,
                           const char *what, const char *text);

void effects_fatal(struct effects *effects, const char *text);

/* Folds the list into a running hash, to check that the same seed gives the same trace. */
uint64_t effects_hash(const struct effects *effects, uint64_t hash);

#endif
