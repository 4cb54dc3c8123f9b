/* Finds a PVC's binding and the directory of its data, and checks that the data really belongs to
 * that PVC. */
#include "src/agent/volumes/pvc.h"

#include <stdio.h>
#include <string.h>

#include "api/api.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "model/pod/volume_type.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/node_capacity.h"
#include "src/agent/state/persistence.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/manifest.h"
#include "volume/volume.h"

/* ---- Cluster state */

const struct store_object *pvc_find_volume(const struct agent *agent, const char *name)
{
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", name)
               ? core_get(agent->core, MODEL_KEY_TEXT(&key))
               : NULL;
}

bool pvc_find(const struct agent *agent, const char *claim_key, struct bound_pvc *ret_bound)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *claim = core_get(agent->core, claim_key);
    if (claim == NULL)
        return false;
    ret_bound->claim = *claim;
    const struct store_object *object =
        model_binding_key(claim_key, claim->uid, key) ? core_get(agent->core, key) : NULL;
    if (object == NULL)
        return false;
    ret_bound->bound_wall_ms = object->created_wall_ms;
    ret_bound->version = object->version;
    return MODEL_BINDING_OF(object, &ret_bound->binding);
}

bool pvc_of_binding(const struct agent *agent, const struct store_object *binding,
                    struct bound_pvc *ret_bound)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    return MODEL_BINDING_OF(binding, &ret_bound->binding) && /* Fails for a mere reservation. */
           model_owners_of(binding->body, owners) > 0 &&
           pvc_find(agent, owners[0].key, ret_bound) &&
           ARRAY_EQUAL(owners[0].uid, ret_bound->claim.uid);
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
    if (bound->binding.node != agent->identity.id || !string_equal(bound->binding.volume, own))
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
    const struct store_object *claim = agent->api != NULL ? core_get(agent->core, claim_key) : NULL;
    struct model_key key;
    if (claim == NULL || !model_key_parse(claim_key, &key))
        return;
    api_object_event(agent->api,
                     &(struct api_object_event){.kind = &model_kind_persistentvolumeclaim,
                                                .namespace_name = key.namespace_name,
                                                .name = key.name,
                                                .uid = model_uid_format(claim->uid, uid),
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
    const struct kube_persistent_volume_spec *spec =
        KUBE_OF(persistent_volume, pvc_find_volume(agent, name))->spec;
    const char *path = spec->local->path[0] != '\0' ? spec->local->path : spec->host_path->path;
    json_t *data = path[0] != '\0' ? json_string(path) : NULL;
    json_auto_t *source = slice_parse(spec->json);
    const struct model_volume_type *remote = model_volume_remote_type_of(source);
    if (remote != NULL)
        data = model_volume_describe_remote(remote, source, error);
    else if (host_forbidden(agent->options->forbid, &forbidden, error) == 0 &&
             (forbidden & model_privilege_find("hostPath")) != 0)
        error_set(error, ERROR_DENIED,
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
    if (!string_equal(volume, own))
        return 0;
    volume_manifest_read(agent->options->data_dir, volume, &manifest);
    if (manifest.pvc[0] == '\0' || string_equal(manifest.pvc, claim_key))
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
        error_set(error, ERROR_UNSUPPORTED, "a CSI driver manages the data of persistentvolume %s",
                  binding->volume);
        return NULL;
    }
    if (pvc_check_owner(agent, claim_key, binding->claim_uid, binding->volume, error) < 0)
        return NULL;
    if (binding->promoting) {
        error_set(error, ERROR_UNAVAILABLE, "the volume is failing over to this node");
    } else if (volume_find(agent->options->data_dir, binding->volume, &path)) {
        /* The PVC's own volume, or one retained from an earlier PVC. */
        text = json_string(buf_text(&path));
    } else if (!string_equal(binding->volume, own)) {
        text = pvc_static_volume_data(agent, binding->volume, error);
        if (text == NULL && error->code == ERROR_NONE)
            error_set(error, ERROR_NOT_FOUND,
                      volume_was_created(agent->options->data_dir, binding->volume)
                          ? VOLUME_MISSING
                          : "persistentvolume \"%s\" not found",
                      binding->volume);
    }
    return text;
}

json_t *pvc_first_manifest(const struct store_object *claim)
{
    char uid[MODEL_UID_TEXT_BYTES];
    return json_pack("{s:s, s:s, s:s*}", "claim", claim->key, "uid",
                     model_uid_format(claim->uid, uid), "restoreOf",
                     model_pairs_get(&KUBE_METADATA(claim)->labels, MODEL_LABEL_RESTORE_OF));
}
