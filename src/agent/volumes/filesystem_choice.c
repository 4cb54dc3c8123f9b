#include "src/agent/volumes/filesystem_choice.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "model/object/volume_copy.h"
#include "shoal/volume_replicas.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/pvc.h"
#include "src/features/backups/model/backup.h"
#include "volume/filesystem.h"

bool pvc_storage_read(const struct agent *agent, const char *claim_key,
                      struct pvc_storage *ret_storage)
{
    const struct store_object *pvc = core_get(agent->core, claim_key);
    struct model_claim claim;
    struct model_volume_policy policy;
    if (pvc == NULL || !model_claim_decode(KUBE_OF(persistent_volume_claim, pvc), &claim))
        return false;
    core_volume_policy(agent->core, pvc, &policy);
    *ret_storage = (struct pvc_storage){
        .size_bytes = claim.size_bytes,
        .plan = model_volume_storage_of(&policy, claim.size_bytes,
                                        core_get(agent->core, MODEL_BACKUP_SETTINGS_KEY) != NULL),
        .freeze_ms_max = policy.freeze_ms_max,
        .is_temporary = string_equal(
            KUBE_OF(persistent_volume_claim, pvc)->spec->storage_class_name, MODEL_DISCARD_CLASS)};
    return true;
}

/* Returns the key of the PVC that the data is for. A restore fills a temporary PVC first. */
static const char *find_target(const struct agent *agent, const char *claim_key)
{
    const struct model_pairs *labels = &KUBE_METADATA(core_get(agent->core, claim_key))->labels;
    struct model_key key;
    uint8_t uid[16];
    if (!model_key_parse(claim_key, &key) ||
        !model_uid_parse(model_pairs_text(labels, MODEL_LABEL_RESTORE_OF), uid))
        return claim_key;
    CORE_OBJECTS_FOREACH (pvc, agent->core,
                          MODEL_KEY_PREFIX(&model_kind_persistentvolumeclaim, key.namespace_name))
        if (ARRAY_EQUAL(uid, pvc->uid))
            return pvc->key;
    return claim_key;
}

/* Returns the ID of the PVC's file system on this node, or 0. */
static uint64_t find_filesystem(const struct agent *agent, const char *claim_key)
{
    struct bound_pvc bound;
    buf_auto_t path = BUF_INIT;
    return pvc_find(agent, claim_key, &bound) && bound.binding.node == agent->identity.id &&
                   volume_find(agent->options->data_dir, bound.binding.volume, &path)
               ? volume_fs_of(AT_FDCWD, buf_text(&path))
               : 0;
}

struct volume_sizing pvc_sizing(const struct agent *agent, const char *claim_key)
{
    struct pvc_storage storage;
    const char *target = find_target(agent, claim_key);
    const bool is_dedicated =
        pvc_storage_read(agent, target, &storage) && storage.plan.is_dedicated;
    return (struct volume_sizing){.dedicated_bytes = is_dedicated ? storage.size_bytes : 0,
                                  .replaced_id =
                                      target != claim_key ? find_filesystem(agent, target) : 0,
                                  .cancelled = jobs_closing(agent->jobs)};
}
