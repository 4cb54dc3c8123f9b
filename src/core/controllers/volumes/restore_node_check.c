/* Checks whether a volume that is restored to a node would be usable there. Unlike move_check.c, it
 * reads pod templates, because none of the pods has run yet. */
#include <string.h>

#include "base/memory.h"
#include "controllers/volume_moves.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/placement_constraints.h"

/* Limits the work of one check. Further templates and PVCs are not considered. */
#define TEMPLATES_MAX 256
#define GROUP_MAX     64

struct check {
    const struct control_view *view;
    const struct control_member *member;
    struct model_workload templates[TEMPLATES_MAX];
    size_t templates_count;
    /* The PVCs that wait for their data and must get it on the same node. */
    const struct store_object *group[GROUP_MAX];
    size_t group_count;
    struct buf *why;
};

/* Skips generated workloads, such as old ReplicaSets, because their owner's template counts. */
static bool add_template(struct check *check, const struct store_object *object)
{
    struct model_workload spec;
    struct error ignored = ERROR_INIT;
    if (model_uid_is_generated(object->uid) ||
        model_workload_decode(object->body, &spec, &ignored) < 0)
        return true;
    if (spec.claims_count > 0 && check->templates_count < TEMPLATES_MAX)
        check->templates[check->templates_count++] = spec;
    else
        model_workload_fini(&spec);
    return check->templates_count < TEMPLATES_MAX;
}

/* Returns the slot that a PVC from a template would belong to: 2 for "data-db-2". */
static uint32_t ordinal_of(const struct store_object *pvc)
{
    const char *dash = strrchr(pvc->key, '-');
    int64_t ordinal = 0;
    return dash != NULL && model_number_parse(dash + 1, strlen(dash + 1), &ordinal) &&
                   ordinal <= UINT32_MAX
               ? (uint32_t)ordinal
               : 0;
}

static bool mounts(const struct check *check, const struct model_workload *spec,
                   const struct store_object *pvc)
{
    for (size_t i = 0; i < spec->claims_count; i++)
        if (volumes_pvc(check->view, spec, i, ordinal_of(pvc)) == pvc)
            return true;
    return false;
}

static bool add_companion(struct check *check, const struct store_object *pvc)
{
    struct model_binding binding;
    struct model_claim claim;
    if (volumes_binding(check->view, pvc, &binding)) {
        if (binding.anywhere || binding.node == check->member->node)
            return true;
        buf_printf(check->why, "it is used together with PVC %s, which is on %s",
                   model_key_name(pvc->key), binding.node_name);
        return false;
    }
    for (size_t i = 0; i < check->group_count; i++)
        if (check->group[i] == pvc)
            return true;
    if (check->group_count < GROUP_MAX &&
        model_claim_decode(KUBE_OF(persistent_volume_claim, pvc), &claim) && claim.adopts)
        check->group[check->group_count++] = pvc;
    return true;
}

static bool suits(struct check *check, const struct model_workload *spec, uint32_t ordinal)
{
    struct place_reason reason;
    if (place_explain(spec, check->member->record, &reason) != PLACE_ELIGIBLE) {
        buf_printf(check->why, "the pods of %s/%s cannot run there: %s",
                   model_kind_info(spec->kind)->singular, spec->name, reason.text);
        return false;
    }
    for (size_t i = 0; i < spec->claims_count; i++) {
        const struct store_object *pvc = volumes_pvc(check->view, spec, i, ordinal);
        if (pvc != NULL && !add_companion(check, pvc))
            return false;
    }
    return true;
}

bool control_pvc_can_bind(const struct control_view *view, const char *pvc_key, uint64_t node,
                          struct buf *why)
{
    const struct control_member *member = member_of(view, node);
    const struct store_object *pvc = store_object(view->store, pvc_key);
    struct model_key key;
    bool can = true;
    if (member == NULL || pvc == NULL || !model_key_parse(pvc_key, &key)) {
        buf_append_text(why, member == NULL ? "that node is down" : "the PVC does not exist");
        return false;
    }
    MEM_AUTO struct check *check = MEM_NEW(struct check);
    *check = (struct check){
        .view = view, .member = member, .group = {pvc}, .group_count = 1, .why = why};
    MODEL_KINDS_FOREACH (kind)
        if (kind->pod_keys != NULL)
            STORE_OBJECTS_FOREACH (object, view->store, MODEL_KEY_PREFIX(kind, key.namespace_name))
                if (!add_template(check, object))
                    break;
    for (size_t i = 0; i < check->group_count && can; i++)
        for (size_t j = 0; j < check->templates_count && can; j++)
            can = !mounts(check, &check->templates[j], check->group[i]) ||
                  suits(check, &check->templates[j], ordinal_of(check->group[i]));
    for (size_t i = 0; i < check->templates_count; i++)
        model_workload_fini(&check->templates[i]);
    return can;
}
