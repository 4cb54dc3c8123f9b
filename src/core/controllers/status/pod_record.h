/* The record of a stored Pod: its last assignment whose phase matters (docs/adr/0182).
 *
 * An assignment is lost when its pod stops, when its node is gone, and on other nodes when their
 * agents restart. A Pod object outlasts all of these, and its phase must not go back. The record is
 * a status (model/object/status_register.h), so it is on every disk and is deleted with the Pod:
 *
 *     {"assignment": BASE64, "nodeName": NAME, "object": KEY, "phase": NUMBER}
 *
 * A Pod that never had a node has no "assignment". */
#ifndef SHOAL_CONTROLLERS_STATUS_POD_RECORD_H
#define SHOAL_CONTROLLERS_STATUS_POD_RECORD_H

#include "src/core/controllers/control_internal.h"
#include "store/pod_phase.h"

struct pod_record {
    struct wire_assignment state; /* Zeroed, and so Pending, if there is no record. */
    const char *node_name;        /* "" if unknown. */
    /* What the fields above point to. */
    const struct kube_pod_record *stored;
    const struct kube_pod_end *verdict;
    struct buf encoded;
    struct wire_arena arena;
};

/* `uid` is that of the Pod object. Declare the result as a `pod_record_auto_t`. */
struct pod_record pod_record_read(const struct store *store, const uint8_t uid[static 16]);
void pod_record_fini(struct pod_record *record);
#define pod_record_auto_t __attribute__((cleanup(pod_record_fini))) struct pod_record

/* ---- pod_state.c */
/* Like `pod_record_read`, but combines the record with everything else that this node knows about
 * the Pod, which gives the state that clients see. `live` is its visible assignment, or NULL. */
struct pod_record pod_record_resolve(const struct control *control, const struct control_view *view,
                                     const uint8_t uid[static 16],
                                     const struct wire_assignment *live);

#endif
