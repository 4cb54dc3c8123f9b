/* Restores a snapshot as the volume of a PVC that waits to adopt one. The volume appears only when
 * it is complete, and the client then binds it (api/volumes/adopt.c). */
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/volume_reservation.h"
#include "src/features/backups/agent/operations.h"
#include "volume/volume.h"

/* Adds the name and the manifest of the new volume to the operation. */
static int prepare(struct operation *operation, struct error *error)
{
    struct agent *agent = operation->agent;
    const char *key = operation->request->claim;
    char *volume = operation->volume.name;
    struct bound_pvc bound;
    struct model_claim claim;
    const struct store_object *pvc = core_get(agent->core, key);
    if (pvc_find(agent, key, &bound))
        return error_set(error, ERROR_EXISTS, "the PVC already has a volume");
    if (pvc == NULL || !model_claim_decode(KUBE_OF(persistent_volume_claim, pvc), &claim) ||
        !claim.adopts)
        return error_set(error, ERROR_NOT_FOUND,
                         "node %s knows no such PVC that waits for a volume; try again",
                         agent->name);
    model_binding_volume_name(pvc->uid, volume);
    if (pvc_check_owner(agent, key, pvc->uid, volume, error) < 0)
        return -1;
    if (!volumes_begin_copy(agent))
        return error_set(error, ERROR_UNAVAILABLE, "node %s is copying another volume",
                         agent->name);
    json_t *about = pvc_first_manifest(pvc);
    json_object_set_new(about, "snapshot", json_string(operation->request->snapshot));
    const struct volume_sizing sizing = pvc_sizing(agent, key);
    operation->volume.about = about;
    operation->volume.dedicated_bytes = sizing.dedicated_bytes;
    operation->volume.replaced_id = sizing.replaced_id;
    return 0;
}

static int extract(const struct target *target, const char *snapshot_id,
                   const struct volume_staging *staging, struct error *error)
{
    const struct repository_restore_options options = {.snapshot_id = snapshot_id,
                                                       .path = TARGET_VOLUME_DIR,
                                                       .to_fd = staging->data_fd,
                                                       .links_fd = staging->links_fd,
                                                       .free_level = staging->free_level};
    return repository_restore(target->repository, &options, error);
}

static int create_volume(const struct operation *operation, const struct target *target,
                         struct error *error)
{
    const char *data_dir = operation->agent->options->data_dir;
    const char *volume = operation->volume.name;
    const struct volume_sizing sizing = {operation->volume.dedicated_bytes,
                                         operation->volume.replaced_id,
                                         jobs_closing(operation->agent->jobs)};
    struct volume_staging staging;
    size_t size_bytes = 0;
    MEM_AUTO char *about = model_dump_generated(operation->volume.about, &size_bytes);
    bool created = volume_receive(data_dir, volume, sizing, &staging, error) == 0 &&
                   extract(target, operation->request->snapshot, &staging, error) == 0 &&
                   volume_accept(data_dir, volume,
                                 (struct bytes){(const uint8_t *)about, size_bytes}, error) == 0;
    volume_staging_close(&staging);
    volume_forget_received(data_dir);
    return created ? 0 : -1;
}

/* Returns true if an earlier attempt was interrupted just before it could bind the volume. Other
 * data can have the same name, because a StatefulSet's PVC gets the UID of its predecessor. */
static bool is_restored(const struct operation *operation, const char *volume)
{
    uint8_t data[VOLUME_ABOUT_BYTES_MAX];
    json_auto_t *about =
        model_body_parse(volume_about(operation->agent->options->data_dir, volume, data));
    const char *snapshot = json_string_value(field_at(about, "snapshot"));
    return snapshot != NULL && operation->request->has_snapshot &&
           string_equal(snapshot, operation->request->snapshot);
}

static int run(struct operation *operation, struct target *target, struct error *error)
{
    const char *volume = operation->volume.name;
    struct model_key source;
    buf_auto_t path = BUF_INIT;
    operation_print(operation, json_pack("{s:s}", "volume", volume));
    if (!model_key_parse(operation->request->source, &source))
        return error_set(error, ERROR_INVALID, "the name of the original PVC is invalid");
    bool exists = volume_find(operation->agent->options->data_dir, volume, &path) &&
                  is_restored(operation, volume);
    buf_clear(&path);
    target_volume_path(&source, operation->request->cluster, &path);
    bool restored = exists || (target_enter(target, buf_text(&path), false, error) == 0 &&
                               create_volume(operation, target, error) == 0);
    return restored ? 0 : -1;
}

static void finish(struct operation *operation)
{
    volumes_end_copy(operation->agent);
    operation_end(operation);
}

const struct operation_type operation_volume = {
    .name = "volume", .prepare = prepare, .run = run, .finish = finish};
