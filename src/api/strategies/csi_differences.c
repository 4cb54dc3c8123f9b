/* Checks objects that use a CSI driver in a way that Shoal treats differently from Kubernetes. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_search.h"
#include "model/object/storage_class.h"
#include "model/object/volume_attachment.h"
#include "shoal/csi.h"
#include "shoal/storage_classes.h"
#include "src/api/lookup/lookup.h"
#include "src/api/strategies/strategies.h"

void ephemeral_volumes_warn(struct api_request *request, const struct model_kind_info *kind,
                            struct bytes body)
{
    const struct core *core = request->api->host.core;
    json_auto_t *json =
        model_json_contains(body, "\"volumeClaimTemplate\":", 1) ? model_body_parse(body) : NULL;
    const json_t *template = json;
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        template = json_object_get(template, *key);
    JSON_ARRAY_FOREACH (volume, field_at(template, "spec.volumes")) {
        const json_t *claim = field_at(volume, "ephemeral.volumeClaimTemplate");
        const char *name = model_claim_lacks_class(claim)
                               ? core_default_storage_class(core)
                               : field_text(claim, "spec.storageClassName");
        const struct store_object *class =
            claim != NULL && name != NULL ? lookup_get(core, &model_kind_storageclass, "", name)
                                          : NULL;
        if (class != NULL && model_class_decode(KUBE_OF(storage_class, class)).is_external)
            respond_warning(request, "an ephemeral volume is a directory on the node's disk, also "
                                     "if its class belongs to a CSI driver");
    }
}

/* ---- PersistentVolumes with one handle, which all follow the strictest access mode */

struct handle_search {
    const struct core *core;
    const char *name; /* Of the volume that is written. */
    const struct kube_csi_persistent_volume_source *source;
    /* Names of stored volumes, or NULL. Only `used` can be the one that is written. */
    const char *other, *exclusive, *used;
};

static bool has_pods(const struct core *core, const struct kube_persistent_volume *volume)
{
    const struct store_object *pvc = volume_find_pvc(core, volume);
    return pvc != NULL && core_pvc_is_in_use(core, pvc->key);
}

static bool note_handle(struct handle_search *search, const struct store_object *pv)
{
    const char *name = model_key_name(pv->key);
    if (!model_volume_sources_match(KUBE_OF(persistent_volume, pv)->spec->csi, search->source))
        return true;
    const struct kube_persistent_volume *volume = KUBE_OF(persistent_volume, pv);
    if (!string_equal(name, search->name))
        search->other = name;
    if (model_volume_is_exclusive(volume))
        search->exclusive = !string_equal(name, search->name) ? name : search->exclusive;
    else if (search->used == NULL && has_pods(search->core, volume))
        search->used = name;
    return search->exclusive == NULL;
}

bool volume_admit(struct api_request *request, const struct model_object *object)
{
    const struct core *core = request->api->host.core;
    KUBE_LOCAL(persistent_volume, volume, model_object_body(object));
    struct handle_search search = {core, object->key.name, .source = volume->spec->csi};
    const struct kube_persistent_volume *stored =
        KUBE_OF(persistent_volume, lookup_get(core, &model_kind_persistentvolume, "", search.name));
    const bool is_exclusive = model_volume_is_exclusive(volume);
    if (!model_volume_is_external(volume) ||
        (stored->is_set && model_volume_is_exclusive(stored) == is_exclusive))
        return true;
    CORE_OBJECTS_FOREACH (pv, core, MODEL_KEY_PREFIX(&model_kind_persistentvolume, NULL))
        if (!note_handle(&search, pv))
            break;
    if (is_exclusive && search.exclusive == NULL && search.used != NULL) {
        respond_failure(
            request, 403, "Forbidden", NULL,
            "persistentvolumes \"%s\" is forbidden: its access modes would confine its "
            "volumeHandle to one node, and stop the pods that share it through persistentvolume "
            "%s; add ReadWriteMany or ReadOnlyMany to spec.accessModes, or stop those pods first",
            search.name, search.used);
        return false;
    }
    const char *alias = is_exclusive ? search.other : search.exclusive;
    buf_auto_t text = BUF_INIT;
    if (alias == NULL)
        return true;
    buf_printf(
        &text,
        "persistentvolume %s has the same volumeHandle, and only one node at a time can use the "
        "two; if nodes can share the storage, add ReadWriteMany to the access modes of both",
        alias);
    respond_warning(request, buf_text(&text));
    return true;
}
