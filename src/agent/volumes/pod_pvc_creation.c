/* Finds the data of a pod's PVCs, and creates their volumes. */
#include <stdio.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "base/utf8.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/transfer/lost_pvc_search.h"
#include "src/agent/volumes/volume_reservation.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/disk.h"
#include "volume/receipt.h"
#include "volume/volume.h"

#define ROUND_PAUSE_MS 500

/* ---- Creating a volume */

struct creation {
    struct agent *agent;
    char name[MODEL_NAME_CHARS_MAX + 1];
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    char *metadata;
    size_t metadata_bytes;
    uint64_t dedicated_bytes;
    struct error error;
};

static void create(void *context)
{
    struct creation *creation = context;
    if (predecessor_check(creation->agent, creation->claim_key, &creation->error) < 0 ||
        atomic_load(jobs_closing(creation->agent->jobs)))
        return;
    (void)volume_create(
        creation->agent->options->data_dir, creation->name,
        (struct bytes){(const uint8_t *)creation->metadata, creation->metadata_bytes},
        creation->dedicated_bytes, &creation->error);
    volume_spare_keep(creation->agent->options->data_dir);
}

static void on_created(void *context)
{
    struct creation *creation = context;
    struct agent *agent = creation->agent;
    if (creation->error.code != ERROR_NONE) {
        agent_warn("%s", creation->error.message);
        utf8_repair(creation->error.message);
        json_object_set_new(
            agent->volumes->failures, creation->name,
            json_pack("[s, i]", creation->error.message, (int)creation->error.cause));
        agent->volumes->next_round_boot_ms = agent_now().boot_ms + ROUND_PAUSE_MS;
    } else {
        volume_review_soon(agent); /* Reconciling fills in the new volume's manifest. */
    }
    agent->volumes->creating = false;
    mem_free(creation->metadata);
    mem_free(creation);
    if (!agent->closing)
        agent_due(agent, WORK_WAITING_PODS);
}

/* Volumes are created one at a time. Each gets one attempt in a round, so that those that keep
 * failing do not starve the others. */
static bool take_creation_turn(struct volumes *volumes, const char *name)
{
    if (!volumes->creating && agent_now().boot_ms >= volumes->next_round_boot_ms) {
        json_decref(volumes->earlier_failures);
        volumes->earlier_failures = volumes->failures;
        volumes->failures = json_object();
    }
    return !volumes->creating && json_object_get(volumes->failures, name) == NULL;
}

static int start_creation(struct agent *agent, const char *claim_key,
                          const struct model_binding *binding, struct error *error)
{
    char uid[MODEL_UID_TEXT_BYTES];
    if (take_creation_turn(agent->volumes, binding->volume)) {
        struct creation *creation = MEM_NEW(struct creation);
        json_auto_t *metadata = json_pack("{s:s, s:s}", "claim", claim_key, "uid",
                                          model_uid_format(binding->claim_uid, uid));
        *creation = (struct creation){
            .agent = agent, .dedicated_bytes = pvc_sizing(agent, claim_key).dedicated_bytes};
        TEXT_COPY(creation->name, binding->volume);
        TEXT_COPY(creation->claim_key, claim_key);
        creation->metadata = model_dump_generated(metadata, &creation->metadata_bytes);
        agent->volumes->creating = jobs_start(agent->jobs, create, on_created, creation);
        if (!agent->volumes->creating) {
            mem_free(creation->metadata);
            mem_free(creation);
        }
    }
    /* A failure is stored as [message, cause]. */
    const json_t *failure = json_object_get(agent->volumes->failures, binding->volume);
    if (failure == NULL)
        failure = json_object_get(agent->volumes->earlier_failures, binding->volume);
    if (failure == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "the volume is being created");
    return error_set_cause(error, ERROR_UNAVAILABLE,
                           (enum cause)json_integer_value(json_array_get(failure, 1)), "%s",
                           json_text(json_array_get(failure, 0)));
}

/* ---- A pod's PVCs */

/* A full disk can keep a node from storing the bindings of a move. After a restart, its binding
 * then says that it still has the data, and only the receipt shows otherwise. */
static int revoke_receipt(const struct agent *agent, const struct model_binding *binding,
                          struct error *error)
{
    const char *data_dir = agent->options->data_dir;
    struct volume_receipt receipt;
    const int found = volume_receipt_read(data_dir, binding->volume, &receipt, error);
    if (found <= 0)
        return found;
    if (receipt.claim_created_wall_ms == binding->claim_created_wall_ms &&
        receipt.revision > binding->revision)
        return error_set(
            error, ERROR_UNAVAILABLE,
            "the data was sent to another node; waiting to learn the result of that move");
    return volume_receipt_revoke(data_dir, binding->volume, error);
}

static int read_claim(struct agent *agent, struct podspec *podspec, const char *name,
                      struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    struct model_key key;
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    struct bound_pvc bound;
    const struct model_binding *binding = &bound.binding;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, spec->namespace_name, name) ||
        core_get(agent->core, model_key_format(&key, claim_key)) == NULL)
        return error_set_cause(error, ERROR_NOT_FOUND, CAUSE_CLAIM_MISSING,
                               "persistentvolumeclaim \"%s\" not found", name);
    const bool is_bound = pvc_find(agent, claim_key, &bound);
    podspec->has_claim_elsewhere =
        is_bound && binding->node != agent->identity.id && !binding->anywhere;
    if (!is_bound || podspec->has_claim_elsewhere)
        return error_set(error, ERROR_CONFLICT, "the data of PVC \"%s\" is not on this node", name);
    if (binding->is_external)
        return json_object_set_new(podspec->external_claims, name, json_string(binding->volume));
    if (binding->moving_to != 0)
        return error_set(error, ERROR_CONFLICT, "the data of PVC \"%s\" is being moved to %s", name,
                         binding->moving_to_name);
    if (volume_is_reserved(agent, claim_key))
        return error_set(error, ERROR_UNAVAILABLE, "the data of PVC \"%s\" is being replaced",
                         name);
    if (revoke_receipt(agent, binding, error) < 0)
        return -1;
    json_object_set_new(podspec->claim_epochs, name, json_integer(binding->epoch));
    json_t *text = pvc_data(agent, claim_key, binding, error);
    if (text == NULL && error->code == ERROR_NONE && pvc_is_inherited(agent, &bound))
        return error_set(error, ERROR_UNAVAILABLE, VOLUME_MISSING, binding->volume);
    if (text == NULL && error->code == ERROR_NONE)
        (void)start_creation(agent, claim_key, binding, error);
    return text != NULL ? json_object_set_new(podspec->claims, name, text) : -1;
}

int pvc_read(struct agent *agent, struct podspec *podspec, struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    podspec->claims = json_object();
    podspec->claim_epochs = json_object();
    podspec->external_claims = json_object();
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_CLAIM &&
            read_claim(agent, podspec, spec->volumes[i].claim, error) < 0)
            return error_prefix(error, "volume %s", spec->volumes[i].name);
    if (json_object_size(podspec->claims) > 0)
        volume_spare_release(agent->options->data_dir);
    return 0;
}
