/* Decides which node runs which off-site backup. The node that has a volume backs it up, and a
 * coordinator backs up the cluster's objects. Each result is recorded in a replicated object. */
#include "src/features/backups/core/backups.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "shoal/coordinator.h"
#include "shoal/quarantine.h"
#include "shoal/volume_replicas.h"
#include "src/core/step/hooks.h"

bool core_backup_plan(const struct core *core, struct model_backup_plan *ret_plan)
{
    struct error ignored = ERROR_INIT;
    const struct store_object *object = core_get(core, MODEL_BACKUP_SETTINGS_KEY);
    if (object == NULL)
        return false;
    json_auto_t *settings = model_body_parse(object->body);
    int result = model_backup_plan_decode(settings, ret_plan, &ignored);
    if (result < 0)
        return false;
    ret_plan->version = object->version.hlc;
    for (enum model_backup_task task = 0; task < MODEL_BACKUP_TASKS_COUNT; task++)
        if ((object = core_get(core, model_backup_request_key(task))) != NULL)
            ret_plan->requests[task] = object->version.hlc;
    return true;
}

static void read_record(const struct core *core, struct core_backup *backup)
{
    const struct store_object *object = core_get(core, backup->key);
    if (object != NULL)
        model_backup_record_decode(object->body, &backup->record);
}

void core_backup_of_cluster(const struct core *core, struct core_backup *ret_backup)
{
    *ret_backup = (struct core_backup){.key = MODEL_BACKUP_CLUSTER_KEY,
                                       .node = core_coordinator(core, MODEL_BACKUP_CLUSTER_KEY)};
    read_record(core, ret_backup);
}

/* Includes the creation time, because the UID of a StatefulSet's PVC is derived from its name. */
uint64_t core_backup_subject(const struct store_object *pvc)
{
    return hash64(pvc->uid, sizeof(pvc->uid), pvc->created_wall_ms);
}

static uint64_t subject_of(const struct store_object *pvc,
                           char key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    uint64_t subject = core_backup_subject(pvc);
    snprintf(key, MODEL_KEY_TEXT_BYTES_MAX, MODEL_BACKUP_VOLUME_PREFIX "%016" PRIx64, subject);
    return subject;
}

bool core_backup_of_volume(const struct core *core, const struct store_object *pvc,
                           struct core_backup *ret_backup)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = NULL;
    struct model_binding binding;
    struct model_volume_policy policy;
    uint8_t uid[16];
    if (!model_binding_key(pvc->key, pvc->uid, key) || (object = core_get(core, key)) == NULL ||
        !MODEL_BINDING_OF(object, &binding) || binding.anywhere ||
        !string_has_prefix(binding.volume, "pvc-") || !model_uid_parse(binding.volume + 4, uid))
        return false;
    core_volume_policy(core, pvc, &policy);
    *ret_backup = (struct core_backup){.node = binding.node,
                                       .epoch = binding.epoch,
                                       .bound_wall_ms = object->created_wall_ms,
                                       .is_excluded = !policy.backs_up};
    ret_backup->subject = subject_of(pvc, ret_backup->key);
    read_record(core, ret_backup);
    TEXT_COPY(ret_backup->record.claim, pvc->key);
    return true;
}

bool core_backup_record_is_stale(const struct core *core, const struct store_object *record)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_backup_record decoded;
    struct store_object pvc;
    if (!string_has_prefix(record->key, MODEL_BACKUP_VOLUME_PREFIX))
        return false;
    model_backup_record_decode(record->body, &decoded);
    if (!core_raw_object(core, decoded.claim, &pvc))
        return true;
    (void)subject_of(&pvc, key);
    return !string_equal(key, record->key);
}

const struct core_hooks backups_core = {.sealed_prefix = MODEL_BACKUP_SETTINGS_KEY};
