/* The context that all parts share. Each part declares its functions in its own headers. */
#ifndef SHOAL_CONTROLLERS_CONTROL_INTERNAL_H
#define SHOAL_CONTROLLERS_CONTROL_INTERNAL_H

#include <string.h>
#include <sys/queue.h>

#include "base/prng.h"
#include "base/tree.h"
#include "controllers/control.h"
#include "model/decode/workload.h"
#include "model/kube/shoal.h"
#include "model/pod/scheduling.h"
#include "placement/eligibility.h"
#include "placement/health.h"
#include "placement/preference_list.h"
#include "placement/queue.h"
#include "src/core/controllers/admission/reviews.h"
#include "src/core/controllers/admission/webhook_matching.h"
#include "src/core/controllers/autoscaling/usage_cache.h"
#include "src/core/controllers/leases/state.h"
#include "src/core/controllers/scheduling/rebalance.h"
#include "src/core/controllers/state/pending_index.h"
#include "src/core/controllers/state/work_queue.h"
#include "src/core/controllers/volumes/csi/attachment_table.h"
#include "store/assignments.h"
#include "store/loops.h"
#include "store/objects.h"
#include "store/quarantine.h"

static inline uint64_t stretched_ms(const struct control_view *view, uint64_t timeout_ms)
{
    return timeout_ms * (1 + view->congestion);
}

/* Returns the stored object with this name, or NULL. A cluster-scoped kind has no namespace. */
static inline const struct store_object *object_named(const struct store *store,
                                                      enum model_kind kind,
                                                      const char *namespace_name, const char *name)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    return model_key_set(&key, kind, namespace_name, name)
               ? store_object(store, model_key_format(&key, text))
               : NULL;
}

RB_HEAD(control_workloads, control_workload);
RB_HEAD(control_names, control_workload);
RB_HEAD(control_unfinished, control_workload);
RB_HEAD(control_placed, control_workload);
RB_HEAD(control_due, control_workload);
TAILQ_HEAD(control_idle, control_workload);
TAILQ_HEAD(control_with_rules, control_workload);
TAILQ_HEAD(control_reconciled, control_workload);
TAILQ_HEAD(control_waiting, control_pod);
struct control_query;
TAILQ_HEAD(control_queries, control_query);
TAILQ_HEAD(control_leases, control_lease);
RB_HEAD(control_pods, control_pod);

/* Bytes of objects that one `control_run` may decode and write before it defers the rest
 * (docs/adr/0059). Other work is charged as the number of bytes that would take as long. Each run
 * handles at least one task and one workload, however large. */
#define RUN_BYTES_MAX ((size_t)256 << 10)
/* Delay before resuming a workload that used up RUN_BYTES_MAX while filling vacant slots. */
#define SLOTS_PAUSE_MS 100

struct control {
    /* Work done in the current `control_run`, or since the last one ended; see RUN_BYTES_MAX. */
    size_t run_bytes;
    uint32_t congestion; /* As in the view of the last `control_run`. */
    struct control_config config;
    const struct object_controller *added_controllers[16]; /* NULL-terminated. */
    size_t added_controllers_count;
    struct prng prng;
    struct place_allocator allocator;
    size_t finished_count;
    /* Nodes whose membership has changed, and which may be unreachable and have finished pods. */
    uint64_t *changed_nodes;
    size_t changed_nodes_count, changed_nodes_capacity;
    struct control_with_rules
        with_rules; /* Workloads with required inter-pod rules (scheduling/affinity.h). */
    struct control_pods pods, retired_pods; /* Each pod is in one of them. */
    struct pending_index pending;
    bool allocator_changed;
    /* Freed capacity voids this node's declines. It then places nothing until `requeued_boot_ms`,
     * when all of those pods are back in the queue. */
    bool has_declined;
    boot_ms_t requeued_boot_ms;
    bool is_reserved; /* The node's status has `reserved_for`. */
    uint8_t reserved_for[16];
    struct balance balance;
    int32_t lowest_priority; /* Of all pods that this agent has seen; at most 0. */
    bool has_models;         /* This agent has seen one; see `struct yielding`. */
    struct place_queue *queue;
    boot_ms_t queue_due_boot_ms;
    size_t members_count; /* As of the last run. */
    bool capacity_freed;  /* Resources were freed, so pending slots should be retried. */
    /* When resources were last freed. Earlier declines by this node no longer apply. */
    boot_ms_t capacity_freed_boot_ms;
    struct replication *replication; /* Replicated volumes (volumes/replication/replication.h). */
    struct attachments attachments;
    uint64_t tickets_count;
    struct object_tasks tasks;
    /* These two queues are empty between steps (controllers/changes.h). */
    struct queued_change *changes;
    size_t changes_count, changes_capacity;
    struct old_template *displaced;
    struct autoscalers autoscalers;
    struct hooks hooks;
    struct reviews reviews;

    /* Private from here on: only one part may use each member (scripts/checks/owners). */

    /* ---- leases/ */
    struct control_leases leases;
    struct lease_stops lease_stops;
    boot_ms_t releases_due_boot_ms; /* When to release the leases that have lost their pods. */

    /* ---- reconcile/ */
    bool is_reconciling;

    /* ---- state/ */
    struct control_workloads workloads;
    struct control_names names;           /* `workloads`, by key and UID. */
    struct control_unfinished unfinished; /* In the same order. */
    struct control_placed placed;
    struct control_due due;
    struct control_reconciled reconciled; /* Least recently reconciled first. */
    uint64_t reconciles_count;
    size_t pods_count;
    uint64_t pods_created_count;
    LIST_HEAD(, control_workload) awaiting;
    struct control_waiting waiting; /* Pods whose assignments are being persisted, in order. */
    bool disk_missed;               /* Work was skipped because the disk is stuck. */

    /* ---- templates/ */
    size_t copies_bytes; /* Of all old templates. */

    /* ---- volumes/ */
    struct control_queries queries; /* Requests to strong registers (volumes/binding.c). */
    size_t queries_count;
    uint64_t queries_sent_count;

    /* ---- workloads/ */
    /* Settled workloads with a cached spec, least recently reconciled first. */
    struct control_idle idle;
    size_t idle_count;
};

/* The inputs and outputs of one reconciliation. */
struct reconcile_context {
    struct control *control;
    const struct control_view *view;
    const struct control_output *output;
};

#endif
