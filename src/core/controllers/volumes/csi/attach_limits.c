#include "src/core/controllers/volumes/csi/attach_limits.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "controllers/storage_classes.h"
#include "model/object/owner.h"
#include "src/core/controllers/state/local_pods.h"
#include "src/core/controllers/state/members.h"
#include "src/core/controllers/volumes/placement_constraints.h"
#include "src/core/controllers/volumes/pv_matching.h"

/* Returns true if the PVC has an external volume, or is about to get one. */
static bool describe_external(const struct control_view *view, const struct store_object *pvc,
                              struct external_claim *ret_claim)
{
    const struct store_object *binding = pv_binding_or_reservation(view->store, pvc);
    *ret_claim = (struct external_claim){.driver = ""};
    memcpy(ret_claim->uid, pvc->uid, sizeof(pvc->uid));
    if (binding == NULL)
        return driver_of(control_class_of(view->store, pvc), ret_claim->driver);
    (void)driver_of(driver_volume_of(view->store, pvc), ret_claim->driver);
    return KUBE_OF(volume_binding, binding)->spec->external;
}

struct external_claim *externals_list(const struct control_view *view,
                                      const struct model_workload *spec, uint32_t ordinal,
                                      size_t *ret_count)
{
    struct external_claim *claims = NULL, claim;
    size_t count = 0, capacity = 0;
    for (size_t i = 0; i < spec->claims_count; i++) {
        const struct store_object *pvc = volumes_pvc(view, spec, i, ordinal);
        if (pvc == NULL || (count > 0 && memcmp(claims[count - 1].uid, pvc->uid, 16) == 0) ||
            !describe_external(view, pvc, &claim))
            continue;
        MEM_GROW(claims, count, capacity);
        claims[count++] = claim;
    }
    *ret_count = count;
    return claims;
}

static void collect_uids(const struct external_claim *claims, size_t count, const char *driver,
                         json_t *uids)
{
    char uid[MODEL_UID_TEXT_BYTES];
    for (size_t i = 0; i < count; i++)
        if (string_equal(claims[i].driver, driver))
            json_object_set_new(uids, model_uid_format(claims[i].uid, uid), json_true());
}

bool externals_fit(const struct reconcile_context *ctx, const struct external_claim *claims,
                   size_t count, struct place_reason *reason)
{
    const struct control *control = ctx->control;
    const struct control_member *self = member_of(ctx->view, control->config.node);
    for (size_t i = 0; i < count && self != NULL; i++) {
        const char *driver = claims[i].driver;
        const int64_t count_max = driver_volumes_max(ctx->view->store, driver, self->record);
        if (count_max < 0 || count_max == INT64_MAX)
            continue;
        json_auto_t *uids = json_object();
        collect_uids(claims, count, driver, uids);
        PODS_FOREACH (pod, control)
            if (!pod_is_finished(pod))
                collect_uids(pod->externals, pod->externals_count, driver, uids);
        if ((int64_t)json_object_size(uids) <= count_max)
            continue;
        place_reason_set(reason, CAUSE_OTHER,
                         "the node has reached its limit of %lld volumes of CSI driver %s",
                         (long long)count_max, driver);
        return false;
    }
    return true;
}
