#include "shoal/volume_replicas.h"

#include "controllers/volume_replicas.h"
#include "core_internal.h"

void core_volume_policy(const struct core *core, const struct core_object *claim,
                        struct model_volume_policy *ret_policy)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object class;
    bool has_class = model_claim_class_key(claim->body, key) && core_object(core, key, &class);
    model_volume_policy_decode(claim->body, has_class ? class.body : (struct bytes){.data = NULL},
                               ret_policy);
}

bool core_volume_replication(const struct core *core, const struct core_object *claim,
                             struct model_replication *ret_replication)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    return model_replication_key(claim->key, claim->uid, key) && core_object(core, key, &object) &&
           model_replication_read(object.body, ret_replication);
}

bool core_replica_task_take(struct core *core, struct replica_task *ret_task)
{
    return control_replica_task_take(core->control, ret_task);
}

bool core_volume_has_newer_orphan(struct core *core, const struct core_object *claim,
                                  struct buf *advice)
{
    const struct control_view view = control_view_of(core);
    return control_volume_has_newer_orphan(&view, claim->key, advice);
}

bool core_replica_event_take(struct core *core, struct replica_event *ret_event)
{
    return control_replica_event_take(core->control, ret_event);
}

void core_replica_orphans_set(struct core *core, const struct replica_orphan *orphans, size_t count)
{
    control_replica_orphans_set(core->control, orphans, count);
}

void core_volume_replaced(struct core *core, const char *claim_key)
{
    control_volume_replaced(core->control, claim_key);
}

void core_replica_report(struct core *core, const struct replica_report *report)
{
    control_replica_report(core->control, report);
}

void core_replicas_loaded(struct core *core)
{
    control_replicas_loaded(core->control);
}

json_t *core_failover_plan(struct core *core, const char *claim_key, uint64_t node,
                           struct error *error)
{
    const struct control_view view = control_view_of(core);
    return control_failover_plan(core->control, &view, claim_key, node, error);
}

json_t *core_failover_request(struct core *core, const char *claim_key, const json_t *plan,
                              bool node_is_off, struct error *error)
{
    const struct control_view view = control_view_of(core);
    return control_failover_request(core->control, &view, claim_key, plan, node_is_off, error);
}
