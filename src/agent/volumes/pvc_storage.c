#include "pvc_storage.h"

#include <string.h>

#include "agent_internal.h"
#include "base/json_text.h"
#include "jobs.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "shoal/backups.h"
#include "shoal/volume_replicas.h"
#include "volume/filesystem.h"

bool pvc_storage_read(const struct agent *agent, const char *claim_key,
                      struct pvc_storage *ret_storage)
{
    struct store_object pvc;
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

static bool match_target(void *context, const struct store_object *pvc)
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
    struct store_object pvc;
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

/* Returns the ID of the PVC's file system on this node, or 0. */
static uint64_t find_filesystem(const struct agent *agent, const char *claim_key)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object object;
    struct model_binding binding;
    buf_auto_t path = BUF_INIT;
    return core_object(agent->core, claim_key, &object) &&
                   model_binding_key(claim_key, object.uid, key) &&
                   core_object(agent->core, key, &object) &&
                   model_binding_read(object.body, &binding) &&
                   binding.node == agent->identity.id &&
                   volume_find(agent->options->data_dir, binding.volume, &path)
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
