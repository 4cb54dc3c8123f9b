/* The interface of writes/: the requests of clients and controllers. */
#ifndef SHOAL_STEP_WRITES_WRITES_H
#define SHOAL_STEP_WRITES_WRITES_H

#include "src/core/step/core_internal.h"

/* Maximum requests that wait for the disk. */
#define REPLIES_MAX 4096

/* ---- controller_requests.c */
#define SUBMISSION_ID_BASE ((uint64_t)INT64_MAX) /* Their request IDs are above it. */
void submissions_send(struct core *core);
/* Takes the controllers' replies out of the step's effects, which start at index `first`. */
void submissions_settle(struct core *core, size_t first);
boot_ms_t submissions_deadline(const struct core *core);
void submissions_fini(struct core *core);

/* ---- requests.c */
void request_take(struct core *core, const struct core_request *request);

/* ---- volume_requests.c */
void volume_requests_take(struct core *core, const struct core_request *request);
void volume_requests_settle(struct core *core);

/* ---- pod_deletions.c */
/* Makes the reply wait, if the request is a client's deletion of a pod that has a node. */
void pod_deletions_add(struct core *core, const struct core_request *request, bool has_object);
/* Takes such replies out of the effects from index `first` on, and adds those that are due. */
void pod_deletions_settle(struct core *core, size_t first);
boot_ms_t pod_deletions_deadline(const struct core *core);
void pod_deletions_fini(struct core *core);

/* ---- deferred_writes.c: writes based on a version that has not arrived yet */
/* Defers the request if it depends on a version that has not arrived, and then returns true.
 * `current` is the stored object, or NULL. */
bool deferred_take(struct core *core, const struct core_request *request,
                   const struct store_object *current);
/* Returns true if a deferred write in the namespace has `charges_quota`. */
bool deferred_charges_quota(const struct core *core, const char *namespace_name);
void deferred_settle(struct core *core);
boot_ms_t deferred_deadline(const struct core *core);
void deferred_fini(struct core *core);

/* ---- acks.c: writes that are acknowledged once other nodes have them on disk
 * (proto/state.md 9) */
bool acks_full(const struct core *core);
/* Takes ownership of `payload`, the reply. `record` is the object message that peers must store.
 * `is_decided` means that it is known to have been written in a term (proto/commits.md 8). */
void acks_add(struct core *core, const struct core_request *request, struct buf *payload,
              const struct buf *record, bool is_decided);
/* Omits the query to `node` if the request needs only its memory. The caller must hold back the
 * reply until that node has the write. */
void acks_skip_query(struct core *core, uint64_t request, uint64_t node);
/* Sends due queries and replies, and handles timeouts. Runs after every step. */
void acks_settle(struct core *core);
boot_ms_t acks_deadline(const struct core *core);
void acks_take_query(struct core *core, uint64_t node, const struct wire_stored_query *query);
void acks_take_stored(struct core *core, uint64_t node, const struct wire_stored *stored);
void acks_validate(const struct core *core);
void acks_fini(struct core *core);

/* ---- set_aside.c */
/* Handles a request about set-aside objects. Returns false for any other request. */
bool archive_take_request(struct core *core, const struct core_request *request);

/* ---- local_write.c */
void request_reply_error(struct core *core, uint64_t request, const struct error *error);
bool request_queue_is_full(const struct core *core, const struct core_request *request,
                           struct error *error);
/* Fails like the write would for a feature that some member lacks, without asking other nodes. */
int request_check_features(const struct core *core, const struct core_request *request,
                           struct error *error);
/* Replies once all writes so far are durable. Takes ownership of `payload`. */
void reply_when_durable(struct core *core, uint64_t request, struct buf *payload);
struct pod_search {
    const struct core *core;
    struct bytes name;
    bool found;
    bool is_of_workload; /* It is not a standalone Pod. */
    uint64_t node;
    uint8_t pod_uid[16];
    uint8_t workload_uid[16]; /* Clients see it as the UID of a standalone Pod. */
};
/* Finds the pod with the key "pods/NAMESPACE/NAME" on any node. */
bool request_find_pod(const struct core *core, const struct core_request *request,
                      struct pod_search *ret_search);
/* Asks the pod's node to stop the pod. `record`, if not empty, is sent ahead of the request. */
void request_stop_pod(struct core *core, const struct pod_search *pod,
                      const struct core_request *request, struct bytes record);
/* Returns true for a pod that readers see although its node is unreachable, because its slot waits
 * for that node or because it has finished. */
bool request_pod_is_unreachable(const struct core *core, const struct pod_search *pod);
/* Records the deletion of such a pod. Returns false on failure. */
bool request_evict_unreachable(struct core *core, const struct pod_search *pod);
bool request_evict_pod(struct core *core, const struct core_request *request);
void replies_release(struct core *core);

#endif
