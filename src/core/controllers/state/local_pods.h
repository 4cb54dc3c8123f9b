/* The pods of this node. */
#ifndef SHOAL_CONTROLLERS_STATE_LOCAL_PODS_H
#define SHOAL_CONTROLLERS_STATE_LOCAL_PODS_H

#include "base/minmax.h"
#include "base/status/cause.h"
#include "src/core/controllers/control_internal.h"
#include "src/core/controllers/state/workloads.h"

/* The transitions are in state/local_pods.c. A pod can be removed in any state. */
enum control_pod_state {
    POD_ASSIGNED, /* The slot is taken, but the runtime has not been asked to start the pod. */
    POD_STARTED,
    POD_FINISHED, /* Succeeded or failed permanently; holds no resources. */
    POD_STOPPING, /* Draining, and then being stopped. */
    POD_REMOVING, /* Both finished and stopping. */
};

/* A draining model waits this long for its open requests, unless it has a setting. */
#define FINISH_MS_DEFAULT 300000

/* See gpus/model_turns.c. Each time is 0 until it is known. */
struct pod_turn {
    boot_ms_t started_boot_ms, began_boot_ms, used_boot_ms;
    uint64_t load_ms;
    uint32_t crashes_count; /* The pod's number of crashes when it last served. */
    bool has_yielded;
    bool drains_briefly; /* It was idle when it yielded, and all nodes confirm its removal. */
    bool is_drained;     /* It is terminating, and had no open request at the last report. */
    boot_ms_t finish_until_boot_ms;
};

/* See gpus/download_first.c. */
struct pod_files {
    /* The template of a pending update whose files are needed, and the last one whose files have
     * been downloaded. */
    uint64_t wanted_hash, fetched_hash;
    boot_ms_t shown_boot_ms; /* When its message last reported a download; or 0. */
    bool is_fetching;        /* The node may lack the pod's own files. */
    /* The pod has released its resources while its files are downloaded. */
    bool is_nominated;
};

struct control_pod {
    RB_ENTRY(control_pod) by_uid;
    RB_ENTRY(control_pod) of_workload;
    struct control_workload *workload; /* A workload is not freed while it has pods. */
    uint8_t uid[16];
    uint32_t ordinal;
    uint64_t grace_ms;
    enum control_pod_state state;
    bool is_retired;                /* See `pod_note_retired`. */
    boot_ms_t intent_until_boot_ms; /* In POD_ASSIGNED, the earliest start. */
    /* The pod starts once this disk write is durable, and with it the pod's assignment and workload
     * version. 0 if there is nothing to wait for. */
    uint64_t sequence;
    /* Links the pod into `control.waiting` while `sequence` is not 0. */
    TAILQ_ENTRY(control_pod) waiting;
    bool disrupted; /* Stopped by `pod_disrupt`. */
    /* When the drain ends and the pod is stopped; BOOT_MS_NEVER if not draining. */
    boot_ms_t drained_boot_ms;
    boot_ms_t rejected_boot_ms; /* When the runtime rejected the pod; 0 if it has not. */
    boot_ms_t finished_boot_ms;
    uint64_t sleep_ms; /* How long the node has slept since the assignment was last published. */
    /* When the slot was offered to another node (scheduling/rebalance.c); 0 if it was not. */
    boot_ms_t offered_boot_ms;
    /* Earliest time to move the pod; 0 if it need not move (scheduling/affinity_violations.c). */
    boot_ms_t moves_after_boot_ms;
    /* At the last attempt to start the pod, one of its volumes was not usable yet. */
    bool awaits_volumes;
    /* The pod starts once its victims are gone (scheduling/preemption_stop_victims.c). */
    bool preempts;
    bool has_victims; /* They have been told to stop. */
    /* When the preempted pods must have exited; 0 until the pod is due to start. */
    boot_ms_t preempts_until_boot_ms;
    bool is_new;                     /* It has never started, so the node must still be eligible. */
    struct control_lease *lease;     /* The lease on the pod's name; NULL if none was requested. */
    struct control_lease *run_lease; /* The lease shared by the pods of a parallel Job, or NULL. */
    /* When its leases end, as last sent to the shim; 0 if only the shim knows. */
    boot_ms_t limit_boot_ms;
    /* The NUL-terminated keys of its PVCs, if `knows_claims` is set (failover/volume_fencing.c). */
    struct buf claim_keys;
    bool knows_claims;
    struct external_claim *externals; /* Owned. */
    size_t externals_count;
    /* The PVC for which the pod has selected this node, and the version that it changed. */
    uint8_t selected_uid[16];
    uint64_t selected_hlc;
    struct once_pod once;
    struct pod_turn turn;
    struct pod_files files;
    /* When the pod first ran under a taint that it tolerates only for a while; 0 if there is no
     * such taint. */
    boot_ms_t tainted_boot_ms;
    boot_ms_t untolerated_boot_ms; /* The same for a taint that it does not tolerate. */
    boot_ms_t unwanted_boot_ms;    /* Since when its slot has not wanted its template; or 0. */
    bool containers_ready;         /* As the runtime last reported. */
    bool needs_object;   /* A webhook gave it finalizers, and its mirror is not stored yet. */
    bool changes_images; /* Its containers are stopping, and will start with other images. */
    /* When this node next tries to bind the pod's mirror; 0 until that is found necessary. */
    boot_ms_t bind_boot_ms;
    uint64_t followed_hlc; /* The version of its Pod object that `resize_follow` last saw, or 0. */
    /* The cached state of the readiness gates (pods/readiness_gates.c). */
    enum { GATES_UNKNOWN, GATES_OPEN, GATES_CLOSED } gates;
};

static inline bool pod_is_finished(const struct control_pod *pod)
{
    return pod->state == POD_FINISHED || pod->state == POD_REMOVING;
}

static inline bool pod_is_stopping(const struct control_pod *pod)
{
    return pod->state == POD_STOPPING || pod->state == POD_REMOVING;
}

/* Returns true if the pod is neither finished nor stopping. */
static inline bool pod_is_active(const struct control_pod *pod)
{
    return pod->state == POD_ASSIGNED || pod->state == POD_STARTED;
}

/* Returns how long a terminating pod may wait for its open requests before its grace period. */
static inline uint64_t pod_finish_ms_max(const struct control_pod *pod)
{
    const struct yielding *yielding = &pod->workload->yielding;
    if (!yielding->hands_over)
        return 0;
    return yielding->settings.drain_ms != 0 ? yielding->settings.drain_ms
                                            : max_u64(pod->grace_ms, FINISH_MS_DEFAULT);
}

struct control_pod *pod_find(const struct control *control, const uint8_t uid[static 16]);
/* Iterate over the local pods that are not retired, in UID order. The caller may free a pod while
 * iterating. */
struct control_pod *pods_first(const struct control *control);
struct control_pod *pods_after(const struct control *control, const uint8_t uid[static 16]);
/* Retires a finished pod of a Job, or a finished Pod, once `assignment` shows no running sidecar.
 * Such pods accumulate, so they are reached only by their UID or their workload. */
void pod_note_retired(struct control *control, struct control_pod *pod,
                      const struct wire_assignment *assignment);
/* Iterate over the local pods of one workload in UID order. */
struct control_pod *workload_pods_first(const struct control_workload *workload);
struct control_pod *workload_pods_after(const struct control_workload *workload,
                                        const uint8_t uid[static 16]);
/* The body of these loops may free or add pods, because they continue from a copy of the UID. */
#define PODS_FOREACH(pod, control)           PODS_LOOP(pod, control, pods)
#define WORKLOAD_PODS_FOREACH(pod, workload) PODS_LOOP(pod, workload, workload_pods)
#define PODS_LOOP(pod, owner, index)                                                               \
    for (struct control_pod *pod = index##_first(owner), pod##_last;                               \
         pod != NULL && memcpy(pod##_last.uid, pod->uid, sizeof(pod->uid)) != NULL;                \
         pod = index##_after(owner, pod##_last.uid))
/* Returns the pod's published assignment, or NULL. It is valid until the store changes. */
const struct wire_assignment *pod_assignment(const struct reconcile_context *ctx,
                                             const struct control_pod *pod);
/* Returns true for a rank that has succeeded, and keeps its resources for its gang. */
bool assignment_keeps_resources(const struct wire_assignment *assignment);
/* Returns the longest grace period of the stopping pods that hold resources, or 0. O(pods). */
uint64_t pods_stopping_grace_ms(const struct reconcile_context *ctx);
void pod_generate_uid(struct control *control, uint8_t ret_uid[static 16]);
struct control_pod *pod_new(struct control *control, struct control_workload *workload,
                            const struct wire_assignment *assignment);
/* Replaces the message. A cause that outlived its message would mislead other nodes, so the two are
 * only set together. */
static inline void assignment_set_message(struct wire_assignment *assignment, enum cause cause,
                                          struct bytes message)
{
    assignment->message = message;
    assignment->cause = cause;
}
/* Returns true if the pod keeps running until its node has downloaded the files of a new template.
 * After a rollback, an agent of 0.4.0 keeps the cause when it clears the message. */
static inline bool assignment_awaits_update(const struct wire_assignment *assignment)
{
    return assignment->message.size_bytes > 0 &&
           (assignment->cause == CAUSE_UPDATE_DOWNLOADS ||
            assignment->cause == CAUSE_UPDATE_DOWNLOAD_FAILED);
}
/* Publishes the assignment. Returns the disk sequence number at which it is durable. */
uint64_t pod_publish(const struct reconcile_context *ctx, struct wire_assignment *assignment,
                     const uint64_t *notify_first, size_t notify_first_count);
void pods_status_flush(const struct reconcile_context *ctx);
void pods_validate(const struct control *control, const struct control_view *view);
/* Frees a pod that has no lease and does not wait for the disk. */
void pod_remove(struct control *control, struct control_pod *pod);
void pod_set_workload(struct control_pod *pod, struct control_workload *workload);
void once_note_gone(const struct control_pod *pod);
/* Returns false only if it is certain that no container of the pod has started. */
bool once_may_have_run(const struct control_pod *pod);
void pod_set_state(struct control_pod *pod, enum control_pod_state state);

#endif
