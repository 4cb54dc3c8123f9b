/* Presents PersistentVolumeClaims and PersistentVolumes together with their bindings
 * (model/object/volume.h). */
#include <string.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/annotation.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/reservation.h"
#include "model/object/storage_class.h"
#include "model/object/volume.h"
#include "model/object/volume_attachment.h"
#include "model/object/volume_group.h"
#include "model/object/volume_policy.h"
#include "model/units/quantity.h"
#include "shoal/storage_classes.h"
#include "src/api/hooks.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/volumes/bindings.h"
#include "src/api/volumes/replicas.h"

/* ---- Protection finalizers. They are always shown, but only a PVC that was deleted while a pod
 * used it stores one (docs/adr/0165), and an external volume that was deleted while bound. A node
 * keeps the data of other volumes until no pod uses it, whatever happens to the objects. */

static void remove_protection(json_t *json, const char *finalizer)
{
    json_t *list = field_at(json, "metadata.finalizers");
    for (size_t i = json_array_size(list); i-- > 0;)
        if (json_is_string(json_array_get(list, i)) &&
            string_equal(json_text(json_array_get(list, i)), finalizer)) {
            json_array_remove(list, i);
            return;
        }
}

static void add_protection(json_t *json, const char *finalizer)
{
    json_t *metadata = json_object_get(json, "metadata");
    if (json_object_get(metadata, "finalizers") == NULL)
        json_object_set_new(metadata, "finalizers", json_array());
    remove_protection(json, finalizer); /* Never list it twice. */
    json_array_append_new(json_object_get(metadata, "finalizers"), json_string(finalizer));
}

/* Gives a field of the spec its stored value, or removes it if it has none. */
static void restore_stored(json_t *json, const json_t *stored, const char *field)
{
    json_t *value = json_object_get(json_object_get(stored, "spec"), field);
    if (value != NULL)
        json_object_set(json_object_get(json, "spec"), field, value);
    else
        json_object_del(json_object_get(json, "spec"), field);
}

/* ---- The built-in class, which objects do not store (docs/adr/0193) */

static void show_class(json_t *json)
{
    if (model_claim_lacks_class(json))
        model_spec_set(json, "storageClassName", json_string(MODEL_CLASS_BUILTIN));
}

static void hide_class(json_t *json, const json_t *stored)
{
    if (stored != NULL && model_claim_lacks_class(stored) &&
        string_equal(field_text(json, "spec.storageClassName"), MODEL_CLASS_BUILTIN))
        json_object_del(json_object_get(json, "spec"), "storageClassName");
}

/* A new PVC without a class gets the default one. A manifest that is applied again keeps it. */
static void choose_class(struct api *api, json_t *json, const json_t *stored)
{
    const char *name = stored == NULL
                           ? core_default_storage_class(api->host.core)
                           : json_string_value(field_at(stored, "spec.storageClassName"));
    if (name != NULL && model_claim_lacks_class(json))
        model_spec_set(json, "storageClassName", json_string(name));
    hide_class(json, stored);
}

/* A manifest that is applied again keeps the annotations for a CSI driver. A provisioner that
 * removes the selected node leaves the first one in place. */
static void keep_provisioner(json_t *json, const json_t *stored)
{
    static const char *const names[] = {MODEL_ANNOTATION_PROVISIONER,
                                        MODEL_ANNOTATION_PROVISIONER_BETA,
                                        MODEL_ANNOTATION_SELECTED_NODE};
    const json_t *before = field_at(stored, "metadata.annotations");
    if (!model_provisioner_is_external(json_text(json_object_get(before, names[0]))) ||
        json_object_get(field_at(json, "metadata.annotations"), names[0]) != NULL)
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (json_object_get(before, names[i]) != NULL)
            model_annotate(json, names[i], json_incref(json_object_get(before, names[i])));
}

/* ---- Bindings */

bool binding_find(struct api *api, const struct store_object *pvc,
                  struct model_binding *ret_binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return model_binding_key(pvc->key, pvc->uid, key) &&
           MODEL_BINDING_OF(core_get(api->host.core, key), ret_binding);
}

/* Gets the name of the volume that the PVC is bound to or has reserved. */
static bool find_volume_name(struct api *api, const struct store_object *pvc,
                             char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        model_binding_key(pvc->key, pvc->uid, key) ? core_get(api->host.core, key) : NULL;
    if (object == NULL && model_reservation_key(pvc->key, pvc->uid, key))
        object = core_get(api->host.core, key);
    return model_binding_read_volume(KUBE_OF(volume_binding, object), ret_name);
}

static const struct kube_persistent_volume *read_volume(struct api *api, const char *name)
{
    return KUBE_OF(persistent_volume,
                   lookup_get(api->host.core, &model_kind_persistentvolume, "", name));
}

/* Returns true for a volume that Shoal has not provisioned. */
static bool is_user_defined(const struct kube_persistent_volume *volume)
{
    return volume->is_set && (!volume->spec->csi->is_set || model_volume_is_external(volume));
}

void pvc_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    char volume[MODEL_NAME_CHARS_MAX + 1];
    add_protection(json, MODEL_FINALIZER_PVC_PROTECTION);
    show_class(json);
    if (find_volume_name(api, object, volume))
        model_spec_set(json, "volumeName", json_string(volume));
}

/* Removes the values that `pvc_enrich` added, if the client only sent them back. */
bool pvc_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    char volume[MODEL_NAME_CHARS_MAX + 1];
    const struct store_object *pvc =
        path->name != NULL ? lookup_get(request->api->host.core, &model_kind_persistentvolumeclaim,
                                        path->namespace_name, path->name)
                           : NULL;
    const bool exists = pvc != NULL;
    json_auto_t *stored = exists ? present_body(request->api, pvc) : NULL;
    choose_class(request->api, json, stored);
    keep_provisioner(json, stored);
    if (!exists || !model_deletion_of(pvc->body).protects)
        remove_protection(json, MODEL_FINALIZER_PVC_PROTECTION);
    if (exists && find_volume_name(request->api, pvc, volume) &&
        string_equal(field_text(json, "spec.volumeName"), volume))
        restore_stored(json, stored, "volumeName");
    return true;
}

/* ---- Sizes */

static uint64_t requested_bytes(const struct kube_persistent_volume_claim *pvc)
{
    return model_storage_bytes(&pvc->spec->resources->requests);
}

static const struct kube_storage_class *
class_of_claim(struct api *api, const struct kube_persistent_volume_claim *pvc)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return KUBE_OF(storage_class,
                   model_claim_class_key(pvc, key) ? core_get(api->host.core, key) : NULL);
}

/* If the PVC's StorageClass does not exist, allows expansion only of a volume that Shoal has
 * provisioned, as the built-in class does. */
static bool allows_expansion(struct api *api, const struct store_object *pvc, const char *name)
{
    const struct kube_storage_class *class =
        class_of_claim(api, KUBE_OF(persistent_volume_claim, pvc));
    return class->is_set ? model_class_decode(class).allows_expansion
                         : !is_user_defined(read_volume(api, name));
}

/* Warns about the settings that the PVC's class does not apply. */
static void warn_of_class(struct api_request *request,
                          const struct kube_persistent_volume_claim *pvc)
{
    struct model_volume_policy policy;
    const bool is_external = model_class_decode(class_of_claim(request->api, pvc)).is_external;
    model_volume_policy_decode(pvc, &kube_storage_class_unset, &policy);
    if (is_external && (policy.replicas > 0 || policy.has_snapshot_schedule ||
                        (policy.sets_backup && policy.backs_up)))
        respond_warning(request, "Shoal makes no replicas, snapshots or backups of the volumes of "
                                 "a CSI driver");
    if (!is_external && pvc->spec->has_volume_attributes_class_name)
        respond_warning(request, "spec.volumeAttributesClassName: ignored, unless the volume "
                                 "belongs to a CSI driver");
}

bool pvc_admit(struct api_request *request, const struct model_object *object)
{
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    char volume[MODEL_NAME_CHARS_MAX + 1];
    KUBE_LOCAL(persistent_volume_claim, wanted, body);
    const struct store_object *pvc =
        core_get(request->api->host.core, MODEL_KEY_TEXT(&object->key));
    warn_of_class(request, wanted);
    if (pvc == NULL || !find_volume_name(request->api, pvc, volume) ||
        requested_bytes(wanted) <= requested_bytes(KUBE_OF(persistent_volume_claim, pvc)) ||
        allows_expansion(request->api, pvc, volume))
        return true;
    respond_failure(request, 403, "Forbidden", NULL,
                    "persistentvolumeclaims \"%s\" is forbidden: only dynamically provisioned pvc "
                    "can be resized and the storageclass that provisions the pvc must support "
                    "resize; set allowVolumeExpansion in the StorageClass",
                    object->key.name);
    return false;
}

/* A provisioned volume has the requested size at once, unless its node reports less. */
static const char *capacity_of(const struct kube_persistent_volume_claim *pvc,
                               const struct kube_persistent_volume *volume)
{
    const struct model_pairs *capacity = &volume->spec->capacity;
    const char *provided =
        model_pairs_text(&volume->metadata->annotations, MODEL_ANNOTATION_CAPACITY);
    uint64_t provided_bytes = 0;
    (void)model_quantity_parse_whole(provided, &provided_bytes);
    if (provided_bytes > 0 && provided_bytes < requested_bytes(pvc))
        return provided;
    const bool has_own =
        is_user_defined(volume) || model_storage_bytes(capacity) > requested_bytes(pvc);
    return model_pairs_get(has_own ? capacity : &pvc->spec->resources->requests, "storage");
}

/* ---- The status of PVCs */

/* Returns the node's current name, which may differ from the name stored in the binding. */
static const char *node_name_of(struct api *api, const struct model_binding *binding,
                                char text[static 256])
{
    struct core_member member;
    bool is_known = core_member(api->host.core, binding->node, &member);
    return is_known ? nodes_name(api, binding->node, text) : binding->node_name;
}

static json_t *placement_status(struct api *api, const struct store_object *object)
{
    struct model_binding binding;
    char name[256];
    if (!binding_find(api, object, &binding))
        return json_pack("{s:b}", "reserved", 1);
    json_t *status = json_pack("{s:s*, s:o*}", "node",
                               binding.anywhere ? NULL : node_name_of(api, &binding, name),
                               "replication", replicas_status(api, object, &binding));
    if (binding.epoch != 0)
        json_object_set_new(status, "epoch", json_integer(binding.epoch));
    HOOKS_CALL(features_api, describe_pvc, api, object, status);
    return status;
}

json_t *pvc_status(struct api *api, const struct store_object *object)
{
    char name[MODEL_NAME_CHARS_MAX + 1];
    if (!find_volume_name(api, object, name))
        return json_pack("{s:s}", "phase", "Pending");
    const struct kube_persistent_volume_claim *pvc = KUBE_OF(persistent_volume_claim, object);
    const struct kube_persistent_volume *volume = read_volume(api, name);
    json_t *placement = placement_status(api, object);
    if (model_volume_is_external(volume))
        json_object_set_new(placement, "driver", json_string(volume->spec->csi->driver));
    return json_pack(
        "{s:s, s:o*, s:{s:s*}, s:s*, s:o}", "phase", "Bound", "accessModes",
        model_access_modes_encode(is_user_defined(volume) ? volume->spec->access_modes
                                                          : pvc->spec->access_modes),
        "capacity", "storage", capacity_of(pvc, volume), "currentVolumeAttributesClassName",
        volume->spec->has_volume_attributes_class_name ? volume->spec->volume_attributes_class_name
                                                       : NULL,
        "shoal", placement);
}

/* ---- PersistentVolumes */

static bool is_lapsed_reservation(struct api *api, const struct store_object *object)
{
    struct model_binding binding;
    struct model_owner owners[MODEL_OWNERS_MAX];
    if (MODEL_BINDING_OF(object, &binding) || model_owners_of(object->body, owners) == 0)
        return false;
    const struct store_object *pvc = core_get(api->host.core, owners[0].key);
    const struct kube_persistent_volume *pv =
        read_volume(api, KUBE_OF(volume_binding, object)->spec->volume);
    return pvc != NULL && pv->is_set &&
           !model_reservation_holds(pv, KUBE_OF(persistent_volume_claim, pvc), pvc->key, pvc->uid);
}

/* Finds a binding or a reservation that refers to this user-created volume. O(bindings). */
static const struct store_object *find_holder(struct api *api,
                                              const struct kube_persistent_volume *volume)
{
    CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(&model_kind_volumebinding, NULL))
        if (string_equal(KUBE_OF(volume_binding, object)->spec->volume, volume->metadata->name) &&
            !is_lapsed_reservation(api, object))
            return object;
    return NULL;
}

/* Returns a new claimRef for a user-defined volume that is bound, or NULL. It is not stored,
 * because the volume passes on to the namespace's next PVC. */
static json_t *claim_ref_of(struct api *api, const struct kube_persistent_volume *volume)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES];
    if (model_volume_is_external(volume) && volume->spec->claim_ref->uid[0] != '\0')
        return NULL;
    const struct store_object *binding = is_user_defined(volume) ? find_holder(api, volume) : NULL;
    if (binding == NULL || model_owners_of(binding->body, owners) == 0 ||
        !model_key_parse(owners[0].key, &key))
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:s, s:s}", "apiVersion", "v1", "kind",
                     model_kind_persistentvolumeclaim.name, "name", key.name, "namespace",
                     key.namespace_name, "uid", model_uid_format(owners[0].uid, uid));
}

void volume_enrich(struct api *api, const struct store_object *object, json_t *json)
{
    json_t *claim_ref = claim_ref_of(api, KUBE_OF(persistent_volume, object));
    add_protection(json, MODEL_FINALIZER_PV_PROTECTION);
    if (claim_ref != NULL)
        model_spec_set(json, "claimRef", claim_ref);
    if (!is_user_defined(KUBE_OF(persistent_volume, object)))
        show_class(json);
}

const struct store_object *volume_find_pvc(const struct core *core,
                                           const struct kube_persistent_volume *volume)
{
    const struct kube_object_reference *claim = volume->spec->claim_ref;
    const struct store_object *pvc =
        lookup_get(core, &model_kind_persistentvolumeclaim, claim->namespace_name, claim->name);
    uint8_t uid[16];
    return pvc != NULL && model_uid_parse(claim->uid, uid) && ARRAY_EQUAL(uid, pvc->uid) ? pvc
                                                                                         : NULL;
}

/* Only the agents change a pin. A manifest that is applied again must not drop it, or bring back an
 * old one. */
static void keep_pin(struct api_request *request, json_t *json, const json_t *stored)
{
    json_t *annotations = field_at(json, "metadata.annotations");
    const json_t *given = json_object_get(annotations, MODEL_ANNOTATION_PINNED_NODE);
    json_t *pin =
        json_object_get(field_at(stored, "metadata.annotations"), MODEL_ANNOTATION_PINNED_NODE);
    if (stored == NULL || given == pin || json_equal(given, pin))
        return;
    respond_warning(request, "the annotation " MODEL_ANNOTATION_PINNED_NODE
                             " is left as it is: a pin ends when its node unmounts the volume, or "
                             "with `shoal node remove`");
    if (pin != NULL)
        model_annotate(json, MODEL_ANNOTATION_PINNED_NODE, json_incref(pin));
    else
        json_object_del(annotations, MODEL_ANNOTATION_PINNED_NODE);
}

/* Removes the values that `volume_enrich` added, if the client only sent them back. */
bool volume_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    const struct store_object *object =
        path->name != NULL
            ? lookup_get(request->api->host.core, &model_kind_persistentvolume, "", path->name)
            : NULL;
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, object);
    json_auto_t *stored = object != NULL ? present_body(request->api, object) : NULL;
    json_auto_t *shown = claim_ref_of(request->api, volume);
    KUBE_LOCAL_TREE(persistent_volume, wanted, json);
    if (!model_volume_is_external(volume) ||
        field_at(stored, "metadata.deletionTimestamp") == NULL ||
        volume_find_pvc(request->api->host.core, volume) == NULL)
        remove_protection(json, MODEL_FINALIZER_PV_PROTECTION);
    if (json_equal(shown, field_at(json, "spec.claimRef")))
        restore_stored(json, stored, "claimRef");
    if (!is_user_defined(wanted))
        hide_class(json, stored);
    keep_pin(request, json, stored);
    return true;
}

/* A provisioner deletes a Released volume's data, so a missing PVC is not enough for that. */
static bool is_released(struct api *api, const struct kube_persistent_volume *volume)
{
    return model_volume_is_external(volume) &&
                   (volume->spec->persistent_volume_reclaim_policy != KUBE_RECLAIM_RETAIN ||
                    volume->invalid_field != NULL)
               ? model_volume_is_released(volume)
               : volume_find_pvc(api->host.core, volume) == NULL;
}

json_t *volume_status(struct api *api, const struct store_object *object)
{
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, object);
    const char *phase = "Available";
    const struct store_object *binding = NULL;
    wall_ms_t since_wall_ms = object->created_wall_ms;
    if (volume->spec->claim_ref->uid[0] != '\0') {
        phase = is_released(api, volume) ? "Released" : "Bound";
        since_wall_ms =
            object->version.hlc >> 16; /* The write that set claimRef, or a later one. */
    } else if ((binding = find_holder(api, volume)) != NULL) {
        phase = "Bound";
        since_wall_ms = binding->created_wall_ms;
    }
    return json_pack("{s:s, s:o}", "phase", phase, "lastPhaseTransitionTime",
                     present_time(since_wall_ms));
}
