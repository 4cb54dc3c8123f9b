/* The queries about volumes and their replicas. The decisions are in controllers/volumes. */
#include "shoal/volume_replicas.h"

#include "base/bytes.h"
#include "controllers/csi.h"
#include "controllers/pvc_protection.h"
#include "controllers/storage_classes.h"
#include "controllers/volume_replicas.h"
#include "shoal/csi.h"
#include "shoal/storage_classes.h"
#include "src/core/step/controllers.h"
#include "src/core/step/registers/registers.h"

const char *core_default_storage_class(const struct core *core)
{
    return control_default_class(core->store);
}

json_t *core_csi_volume(const struct core *core, const char *claim_key, struct error *error)
{
    struct member_view self;
    const bool is_known = member_find(core->members, core->node, &self) && self.record != NULL;
    return control_csi_volume(core->control, core->store, claim_key,
                              is_known ? self.record->name : bytes_of_string(""), error);
}

bool core_may_clone_locally(const struct core *core, const char *claim_key, const char *source_key)
{
    return control_may_clone_locally(core->store, claim_key, source_key);
}

bool core_pvc_is_in_use(const struct core *core, const char *claim_key)
{
    return control_pvc_is_in_use(core->control, core->store, claim_key);
}

void core_volume_policy(const struct core *core, const struct store_object *claim,
                        struct model_volume_policy *ret_policy)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct kube_persistent_volume_claim *pvc = KUBE_OF(persistent_volume_claim, claim);
    const struct store_object *class = model_claim_class_key(pvc, key) ? core_get(core, key) : NULL;
    model_volume_policy_decode(pvc, KUBE_OF(storage_class, class), ret_policy);
}

bool core_volume_replication(const struct core *core, const struct store_object *claim,
                             struct model_replication *ret_replication)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = NULL;
    return model_replication_key(claim->key, claim->uid, key) &&
           (object = core_get(core, key)) != NULL && MODEL_REPLICATION_OF(object, ret_replication);
}

bool core_volume_has_newer_orphan(struct core *core, const struct store_object *claim,
                                  struct buf *advice)
{
    const struct control_view view = control_view_of(core);
    return control_volume_has_newer_orphan(&view, claim->key, advice);
}

static_assert(CORE_RELEASE_MS_MAX >= 2 * REGISTER_SLOW_MS_MAX, "a release may take two writes");

enum core_release core_volumes_release(const struct core *core)
{
    if (control_volumes_are_released(core->control, core->store, core->now.boot_ms))
        return CORE_RELEASE_DONE;
    return strong_sees_majority(core) ? CORE_RELEASE_PENDING : CORE_RELEASE_BLOCKED;
}

json_t *core_failover_plan(struct core *core, const char *claim_key, uint64_t node,
                           struct error *error)
{
    const struct control_view view = control_view_of(core);
    return control_failover_plan(core->control, &view, claim_key, node, error);
}

json_t *core_failover_progress(struct core *core, const struct volume_event *request,
                               struct error *error)
{
    const struct control_view view = control_view_of(core);
    return control_failover_progress(core->control, &view, request, error);
}
