/* Measures what pods use of their namespace's ResourceQuotas (proto/queue.md 2). The queue, the
 * node that admits a pod, and a resize all use this one measure, and judge it by the rule in
 * placement/quota.h. quotas/quota_usage.c is different: it measures what objects specify. */
#ifndef SHOAL_CONTROLLERS_QUOTAS_QUOTA_METER_H
#define SHOAL_CONTROLLERS_QUOTAS_QUOTA_METER_H

#include "placement/quota.h"
#include "src/core/controllers/state/workloads.h"

/* How many templates a meter keeps the amounts of. The pods of a workload rarely have more versions
 * than this, and further ones are only parsed more often. */
#define QUOTA_METER_TEMPLATES 8

/* The limits of a namespace's quotas, with the usage that has been added so far. It borrows from
 * the store, and is valid until a quota changes or the step ends. */
struct quota_meter {
    const struct reconcile_context *ctx;
    const struct control_workload *workload; /* The one that needs quota. */
    struct place_quota_limit *limits;        /* Each resource of each quota. */
    size_t count;                            /* 0 if the namespace has no quota. */

    struct model_key key; /* Of the workload. */

    /* The rest is private. */
    const struct kube_resource_quota **quotas;
    size_t quotas_count, parsed_count;
    struct metered_template {
        const struct control_workload *workload;
        uint64_t template_hash, mutation;
        uint64_t *amounts; /* One for each limit. */
    } templates[QUOTA_METER_TEMPLATES];
};

/* Returns true if the workload's meter would have a limit. Unlike a meter, it uses no work budget.
 */
bool quota_has_limits(const struct store *store, const struct control_workload *workload);
/* Finds the limits of the workload's namespace. They have no usage, and nothing is wanted yet. */
struct quota_meter quota_meter_of(const struct reconcile_context *ctx,
                                  const struct control_workload *workload);
void quota_meter_fini(struct quota_meter *meter);
/* The type of a local meter that is freed when it goes out of scope. */
#define quota_meter_auto_t __attribute__((cleanup(quota_meter_fini))) struct quota_meter

/* Sets `wanted` in each limit to what a new pod of the slot would use, after the changes of
 * webhooks. `body` is the version of the workload that has the template of `spec`. A pod that
 * replaces one that was lost with its node needs no quota, unless it belongs to a Job. Returns
 * false if the pod needs none. */
bool quota_meter_want_slot(struct quota_meter *meter, const struct model_workload *spec,
                           struct bytes body, uint32_t ordinal);
/* Sets `wanted` to what a pod that already has an assignment uses. If `resized` is not empty, it is
 * a Pod with new sizes. `wanted` is then the new amount for each limit whose usage would grow, and
 * 0 for the others. */
void quota_meter_want_pod(struct quota_meter *meter, const struct wire_assignment *pod,
                          struct bytes resized);

/* Returns true if the pod holds resources on its node, as a terminating pod still does. */
bool pod_holds_resources(const struct store *store, const struct store_assignment_brief *pod);
/* Returns false if the pod certainly has the sizes of its template. */
bool pod_may_be_resized(const struct store *store, const struct control_workload *owner,
                        const struct store_assignment_brief *pod);
/* Adds the usage of a pod of `owner`, if it holds resources on a live node. */
void quota_meter_add_pod(struct quota_meter *meter, const struct control_workload *owner,
                         const struct store_assignment_brief *pod);
/* Adds the pods of the namespace that `counts` accepts, or all for NULL. The callback may add the
 * pod itself instead. O(unfinished workloads + their pods). */
typedef bool (*quota_pod_filter)(void *context, const struct control_workload *owner,
                                 const struct store_assignment_brief *pod);
void quota_meter_add_namespace(struct quota_meter *meter, quota_pod_filter counts, void *context);

/* Returns the first limit that has no room for what is wanted, or NULL. */
const struct place_quota_limit *quota_meter_exceeded(const struct quota_meter *meter);
/* Returns true if every limit allows what is wanted. Otherwise writes the reason. */
bool quota_meter_allows(const struct quota_meter *meter, char *ret_reason, size_t reason_bytes);

/* If `key` is that of a quota, schedules the unfinished workloads of its namespace. */
void quota_meter_key_changed(struct control *control, const char *key, boot_ms_t now_boot_ms);

#endif
