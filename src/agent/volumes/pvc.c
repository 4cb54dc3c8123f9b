#include "pvc.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "api/api.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "cluster/labels.h"
#include "host_info.h"
#include "jobs.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "model/pod/volume_type.h"
#include "model/validation/canonical.h"
#include "pvc_storage.h"
#include "state/persistence.h"
#include "transfer/predecessor.h"
#include "volume/disk.h"
#include "volume/manifest.h"
#include "volume/receipt.h"
#include "volume/volume.h"
#include "volume_facts.h"
#include "volume_reservation.h"
#include "volume_review.h"
#include "volumes_internal.h"

/* ---- Cluster state */

static json_t *read_object(const struct agent *agent, const char *key,
                           struct core_object *ret_object)
{
    return core_object(agent->core, key, ret_object)
               ? model_stored_parse(ret_object->body.data, ret_object->body.size_bytes)
               : NULL;
}

bool pvc_find(const struct agent *agent, const char *claim_key, struct bound_pvc *ret_bound)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    if (!core_object(agent->core, claim_key, &ret_bound->claim) ||
        !model_binding_key(claim_key, ret_bound->claim.uid, key) ||
        !core_object(agent->core, key, &object))
        return false;
    ret_bound->bound_wall_ms = object.created_wall_ms;
    ret_bound->version = object.version;
    return model_binding_read(object.body, &ret_bound->binding);
}

bool pvc_of_binding(const struct agent *agent, const struct core_object *binding,
                    struct bound_pvc *ret_bound)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    return model_binding_read(binding->body, &ret_bound->binding) && /* It is no reservation. */
           model_owners_of(binding->body, owners) > 0 &&
           pvc_find(agent, owners[0].key, ret_bound) &&
           memcmp(ret_bound->claim.uid, owners[0].uid, sizeof(owners[0].uid)) == 0;
}

bool pvc_binding_names_this_node(const struct agent *agent, const struct bound_pvc *bound)
{
    const struct model_binding *binding = &bound->binding;
    struct core_member owner;
    /* After a rename of either node, equal names no longer suggest the same host. */
    if (labels_renamed_at(agent) > bound->bound_wall_ms ||
        (core_member(agent->core, binding->node, &owner) &&
         !bytes_equal_string(owner.record->name, agent->name)))
        return false;
    return strncmp(binding->node_name, agent->name, sizeof(binding->node_name) - 1) == 0;
}

bool pvc_is_inherited(const struct agent *agent, const struct bound_pvc *bound)
{
    const struct state_origin *origin = state_origin(agent);
    char own[MODEL_NAME_CHARS_MAX + 1];
    const struct instant now = agent_now();
    model_binding_volume_name(bound->binding.claim_uid, own);
    if (bound->binding.node != agent->identity.id || strcmp(bound->binding.volume, own) != 0)
        return false;
    /* Check that the binding is older than the state load. The clock may have been changed since,
     * so compare using both its reading at the load and its reading now. */
    bool is_older =
        bound->bound_wall_ms < origin->restored_at.wall_ms &&
        bound->bound_wall_ms + (now.boot_ms - origin->restored_at.boot_ms) < now.wall_ms;
    bool was_forgotten =
        bound->version.node == agent->identity.id && bound->version.hlc > origin->restored_hlc;
    return bound->binding.moved_from != 0 || bound->binding.epoch != 0 ||
           (is_older && (origin->volumes_unrecorded || was_forgotten));
}

void pvc_event(struct agent *agent, const char *claim_key, bool is_warning, const char *reason,
               const char *message)
{
    char uid[MODEL_UID_TEXT_BYTES];
    struct core_object claim;
    struct model_key key;
    if (agent->api == NULL || !core_object(agent->core, claim_key, &claim) ||
        !model_key_parse(claim_key, &key))
        return;
    api_object_event(agent->api,
                     &(struct api_object_event){.kind = &model_kind_persistentvolumeclaim,
                                                .namespace_name = key.namespace_name,
                                                .name = key.name,
                                                .uid = model_uid_format(claim.uid, uid),
                                                .container = "",
                                                .warning = is_warning,
                                                .reason = reason,
                                                .message = message});
}

void pvc_warn(struct agent *agent, const char *claim_key, const char *reason, const char *message)
{
    pvc_event(agent, claim_key, true, reason, message);
}

json_t *pvc_static_volume_data(const struct agent *agent, const char *name, struct error *error)
{
    model_privileges_t forbidden = 0;
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct core_object object;
    json_auto_t *volume = model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", name)
                              ? read_object(agent, model_key_format(&key, text), &object)
                              : NULL;
    json_t *path = field_at(volume, "spec.local.path");
    if (path == NULL)
        path = field_at(volume, "spec.hostPath.path");
    json_t *data = path != NULL ? json_incref(path) : NULL;
    const struct model_volume_type *remote = model_volume_remote_type_of(field_at(volume, "spec"));
    if (remote != NULL)
        data = model_volume_describe_remote(remote, field_at(volume, "spec"), error);
    else if (host_forbidden(agent->options->forbid, &forbidden, error) == 0 &&
             (forbidden & model_privilege_find("hostPath")) != 0)
        (void)error_set(error, ERROR_DENIED,
                        "node %s forbids hostPath, which persistentvolume %s requires", agent->name,
                        name);
    if (error->code == ERROR_NONE)
        return data;
    json_decref(data);
    return NULL;
}

/* Checks which PVC owns the volume. The volume's name is no proof: the UID of a StatefulSet's PVC
 * is a hash of its key, so another namespace could force a collision. */
int pvc_check_owner(const struct agent *agent, const char *claim_key,
                    const uint8_t claim_uid[static 16], const char *volume, struct error *error)
{
    char own[MODEL_NAME_CHARS_MAX + 1];
    struct volume_manifest manifest;
    model_binding_volume_name(claim_uid, own);
    if (strcmp(volume, own) != 0)
        return 0;
    volume_manifest_read(agent->options->data_dir, volume, &manifest);
    if (manifest.pvc[0] == '\0' || strcmp(manifest.pvc, claim_key) == 0)
        return 0;
    return error_set(error, ERROR_DENIED,
                     "volume %s holds the data of another claim; delete this claim to get a new "
                     "volume",
                     volume);
}

json_t *pvc_data(const struct agent *agent, const char *claim_key,
                 const struct model_binding *binding, struct error *error)
{
    char own[MODEL_NAME_CHARS_MAX + 1];
    buf_auto_t path = BUF_INIT;
    json_t *text = NULL;
    model_binding_volume_name(binding->claim_uid, own);
    if (binding->is_external) {
        (void)error_set(error, ERROR_UNSUPPORTED,
                        "a CSI driver manages the data of persistentvolume %s", binding->volume);
        return NULL;
    }
    if (pvc_check_owner(agent, claim_key, binding->claim_uid, binding->volume, error) < 0)
        return NULL;
    if (binding->promoting) {
        (void)error_set(error, ERROR_UNAVAILABLE, "the volume is failing over to this node");
    } else if (volume_find(agent->options->data_dir, binding->volume, &path)) {
        /* The PVC's own volume, or one retained from an earlier PVC. */
        text = json_string(buf_text(&path));
    } else if (strcmp(binding->volume, own) != 0) {
        text = pvc_static_volume_data(agent, binding->volume, error);
        if (text == NULL && error->code == ERROR_NONE)
            (void)error_set(error, ERROR_NOT_FOUND,
                            volume_was_created(agent->options->data_dir, binding->volume)
                                ? VOLUME_MISSING
                                : "persistentvolume \"%s\" not found",
                            binding->volume);
    }
    return text;
}

/* ---- Creating a volume */

json_t *pvc_first_manifest(const struct core_object *claim)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_auto_t *json = model_stored_parse(claim->body.data, claim->body.size_bytes);
    return json_pack("{s:s, s:s, s:O*}", "claim", claim->key, "uid",
                     model_uid_format(claim->uid, uid), "restoreOf",
                     json_object_get(field_at(json, "metadata.labels"), MODEL_LABEL_RESTORE_OF));
}

struct creation {
    struct agent *agent;
    char name[MODEL_NAME_CHARS_MAX + 1];
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    char *metadata;
    size_t metadata_bytes;
    uint64_t dedicated_bytes;
    struct error error;
};

static bool check_predecessor(void *context, const char *name, struct bytes about)
{
    struct creation *creation = context;
    struct volume_inquiry inquiry;
    buf_auto_t path = BUF_INIT;
    volume_manifest_decode(about, &inquiry.manifest);
    if (strcmp(inquiry.manifest.pvc, creation->claim_key) != 0 ||
        !volume_find(creation->agent->options->data_dir, name, &path))
        return true;
    if (!volume_facts_assess(creation->agent, name, &inquiry))
        (void)error_set(&creation->error, ERROR_UNAVAILABLE,
                        "volume %s may have earlier data of this PVC", name);
    else if (volume_has_lost_pvc(&inquiry.manifest, &inquiry.facts))
        predecessor_report(creation->claim_key, creation->agent->name, name, "", &creation->error);
    return creation->error.code == ERROR_NONE;
}

static void create(void *context)
{
    struct creation *creation = context;
    (void)volume_each(creation->agent->options->data_dir, check_predecessor, creation,
                      &creation->error);
    predecessor_ask_peers(creation->agent, creation->claim_key, &creation->error);
    if (creation->error.code != ERROR_NONE || atomic_load(jobs_closing(creation->agent->jobs)))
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
    if (creation->error.code != ERROR_NONE)
        agent_warn("%s", creation->error.message);
    memcpy(agent->volumes->failed_name, creation->name, sizeof(creation->name));
    (void)snprintf(agent->volumes->failed_message, sizeof(agent->volumes->failed_message), "%s",
                   creation->error.message);
    agent->volumes->creating = false;
    bool created = creation->error.code == ERROR_NONE;
    mem_free(creation->metadata);
    mem_free(creation);
    if (created && !agent->closing) {
        agent_due(agent, WORK_WAITING_PODS);
        volume_review_soon(agent); /* Reconciling fills in the new volume's manifest. */
    }
}

/* Starts creating the volume unless another creation is running. */
static int start_creation(struct agent *agent, const char *claim_key,
                          const struct model_binding *binding, struct error *error)
{
    char uid[MODEL_UID_TEXT_BYTES];
    if (!agent->volumes->creating) {
        struct creation *creation = MEM_NEW(struct creation);
        json_auto_t *metadata = json_pack("{s:s, s:s}", "claim", claim_key, "uid",
                                          model_uid_format(binding->claim_uid, uid));
        *creation = (struct creation){
            .agent = agent, .dedicated_bytes = pvc_sizing(agent, claim_key).dedicated_bytes};
        (void)snprintf(creation->name, sizeof(creation->name), "%s", binding->volume);
        (void)snprintf(creation->claim_key, sizeof(creation->claim_key), "%s", claim_key);
        creation->metadata = model_dump_generated(metadata, &creation->metadata_bytes);
        agent->volumes->creating = jobs_start(agent->jobs, create, on_created, creation);
        if (!agent->volumes->creating) {
            mem_free(creation->metadata);
            mem_free(creation);
        }
    }
    bool failed = agent->volumes->failed_message[0] != '\0' &&
                  strcmp(agent->volumes->failed_name, binding->volume) == 0;
    return error_set(error, ERROR_UNAVAILABLE, "%s",
                     failed ? agent->volumes->failed_message : "the volume is being created");
}

/* ---- A pod's PVCs */

static int read_claim(struct agent *agent, struct podspec *podspec, const char *name,
                      struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    struct model_key key;
    char claim_key[MODEL_KEY_TEXT_BYTES_MAX];
    struct bound_pvc bound;
    const struct model_binding *binding = &bound.binding;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, spec->namespace_name, name) ||
        !core_object(agent->core, model_key_format(&key, claim_key), &bound.claim))
        return error_set(error, ERROR_NOT_FOUND, "persistentvolumeclaim \"%s\" not found", name);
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
    if (volume_receipt_revoke(agent->options->data_dir, binding->volume, error) < 0)
        return -1;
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
    podspec->external_claims = json_object();
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_CLAIM &&
            read_claim(agent, podspec, spec->volumes[i].claim, error) < 0)
            return error_prefix(error, "volume %s", spec->volumes[i].name);
    if (json_object_size(podspec->claims) > 0)
        volume_spare_release(agent->options->data_dir);
    return 0;
}
