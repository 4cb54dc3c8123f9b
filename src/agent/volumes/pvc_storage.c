#include "pvc_storage.h"

#include "agent_internal.h"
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

uint64_t pvc_dedicated_bytes(const struct agent *agent, const char *claim_key)
{
    struct pvc_storage storage;
    return pvc_storage_read(agent, claim_key, &storage) && storage.plan.is_dedicated
               ? storage.size_bytes
               : 0;
}
