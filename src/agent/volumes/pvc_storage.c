#include "pvc_storage.h"

#include <string.h>

#include "agent_internal.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "shoal/backups.h"
#include "shoal/volume_replicas.h"

bool pvc_storage_read(const struct agent *agent, const char *claim_key,
                      struct pvc_storage *ret_storage)
{
    struct core_object pvc;
    struct model_claim claim;
    struct model_volume_policy policy;
    struct model_backup_plan backups;
    if (!core_object(agent->core, claim_key, &pvc) || !model_claim_decode(pvc.body, &claim))
        return false;
    core_volume_policy(agent->core, &pvc, &policy);
    *ret_storage = (struct pvc_storage){
        .size_bytes = claim.size_bytes,
        .plan = model_volume_storage_of(&policy, claim.size_bytes,
                                        core_backup_plan(agent->core, &backups)),
        .freeze_ms_max = policy.freeze_ms_max};
    model_claim_fini(&claim);
    return true;
}

struct target_search {
    uint8_t uid[16];
    const char *key;
};

static bool match_target(void *context, const struct core_object *pvc)
{
    struct target_search *search = context;
    if (memcmp(pvc->uid, search->uid, sizeof(search->uid)) != 0)
        return true;
    search->key = pvc->key;
    return false;
}

/* Returns the key of the PVC that the data is for. A restore fills a temporary PVC first. */
static const char *find_target(const struct agent *agent, const char *claim_key)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct target_search search = {.key = claim_key};
    struct core_object pvc;
    struct model_key key;
    if (!core_object(agent->core, claim_key, &pvc) || !model_key_parse(claim_key, &key))
        return claim_key;
    json_auto_t *json = model_body_parse(pvc.body);
    const json_t *label =
        json_object_get(field_at(json, "metadata.labels"), MODEL_LABEL_RESTORE_OF);
    if (model_uid_parse(json_text(label), search.uid))
        core_each_object(
            agent->core,
            model_key_prefix(&model_kind_persistentvolumeclaim, key.namespace_name, prefix),
            match_target, &search);
    return search.key;
}

uint64_t pvc_dedicated_bytes(const struct agent *agent, const char *claim_key)
{
    struct pvc_storage storage;
    return pvc_storage_read(agent, find_target(agent, claim_key), &storage) &&
                   storage.plan.is_dedicated
               ? storage.size_bytes
               : 0;
}
