/* Decodes PVCs and PersistentVolumes, and decides which can bind (model/object/volume.h). */
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/reservation.h"
#include "model/object/storage_class.h"
#include "model/object/volume.h"
#include "model/units/quantity.h"
static model_access_modes_t mask_of_modes(struct kube_access_mode_list list)
{
    model_access_modes_t modes = 0;
    KUBE_FOREACH (mode, list)
        modes |= (UINT32_C(1) << mode) >> 1;
    return modes;
}

json_t *model_access_modes_encode(struct kube_access_mode_list modes)
{
    json_t *names = modes.count > 0 ? json_array() : NULL;
    KUBE_FOREACH (mode, modes)
        json_array_append_new(names, json_string(kube_access_mode_names[mode]));
    return names;
}

static const char *class_or_empty(const char *name)
{
    return !string_equal(name, MODEL_CLASS_BUILTIN) ? name : "";
}

static bool parse_storage(const struct model_pairs *resources, uint64_t *size_bytes)
{
    const char *text = model_pairs_get(resources, "storage");
    return text == NULL || model_quantity_parse_whole(text, size_bytes) == MODEL_QUANTITY_OK;
}

uint64_t model_storage_bytes(const struct model_pairs *resources)
{
    uint64_t size_bytes = 0;
    return parse_storage(resources, &size_bytes) ? size_bytes : 0;
}

model_access_modes_t model_claim_modes(const struct kube_persistent_volume_claim *pvc)
{
    return mask_of_modes(pvc->spec->access_modes);
}

bool model_claim_awaits_data(const json_t *claim)
{
    return !string_equal(field_text(claim, "status.phase"), "Bound") ||
           field_true(claim, "status.shoal.reserved");
}

bool model_claim_decode(const struct kube_persistent_volume_claim *pvc,
                        struct model_claim *ret_claim)
{
    const struct kube_persistent_volume_claim_spec *spec = pvc->spec;
    const struct model_pairs *annotations = &pvc->metadata->annotations;
    *ret_claim = (struct model_claim){
        .modes = model_claim_modes(pvc),
        .class = class_or_empty(spec->storage_class_name),
        .class_is_empty = spec->has_storage_class_name && spec->storage_class_name[0] == '\0',
        .volume = spec->volume_name,
        .source = spec->data_source->is_set ? spec->data_source->name : spec->data_source_ref->name,
        .snapshot = model_pairs_text(annotations, MODEL_ANNOTATION_RESTORE),
        .adopts = model_pairs_get(annotations, MODEL_ANNOTATION_ADOPTING) != NULL,
        .selects = spec->selector->is_set,
        .selector = spec->selector,
    };
    return pvc->invalid_field == NULL &&
           parse_storage(&spec->resources->requests, &ret_claim->size_bytes);
}

static bool names_one_node(const struct kube_node_selector_term *term)
{
    bool is_named = term->match_fields.count > 0;
    KUBE_FOREACH (item, term->match_fields)
        is_named = is_named && item->operator == KUBE_OPERATOR_IN;
    KUBE_FOREACH (item, term->match_expressions)
        is_named = is_named || (string_equal(item->key, "kubernetes.io/hostname") &&
                                item->operator == KUBE_OPERATOR_IN && item->values.count == 1);
    return is_named;
}

bool model_pv_decode(const struct kube_persistent_volume *pv, struct model_pv *ret_pv)
{
    const struct kube_persistent_volume_spec *spec = pv->spec;
    const struct kube_node_selector_term_list terms =
        spec->node_affinity->required->node_selector_terms;
    const bool is_external = model_driver_is_external(spec->csi->driver);
    *ret_pv = (struct model_pv){
        .name = pv->metadata->name,
        .modes = mask_of_modes(spec->access_modes),
        .class = class_or_empty(spec->storage_class_name),
        .labels = pv->metadata->labels,
        .is_provisioned = spec->csi->is_set && !is_external,
        .is_external = is_external,
        .is_remote = spec->nfs->is_set,
        .is_on_one_node = terms.count == 1 && names_one_node(terms.items[0]),
        .claim = spec->claim_ref,
        .node_terms = terms,
    };
    if (pv->invalid_field != NULL || !parse_storage(&spec->capacity, &ret_pv->size_bytes))
        return false;
    /* Its node sets the capacity, and raises it toward any request once the space exists. */
    if (ret_pv->is_provisioned &&
        model_pairs_get(&pv->metadata->annotations, MODEL_ANNOTATION_CAPACITY) != NULL)
        ret_pv->size_bytes = UINT64_MAX;
    return true;
}

bool model_pv_deletes_data(const struct kube_persistent_volume *pv)
{
    if (pv->spec->persistent_volume_reclaim_policy != KUBE_RECLAIM_DELETE)
        return false;
    json_auto_t *json = model_body_parse(pv->json); /* The decoder skips what it cannot read. */
    return json != NULL;
}

static bool is_reserved_for(const struct model_pv *disk, const struct model_key *key,
                            const char *uid)
{
    bool same_namespace = string_equal(disk->claim->namespace_name, key->namespace_name);
    if (disk->claim->name[0] == '\0')
        return same_namespace || disk->claim->namespace_name[0] == '\0';
    return same_namespace && string_equal(disk->claim->name, key->name) &&
           (disk->claim->uid[0] == '\0' || string_equal(disk->claim->uid, uid));
}

bool model_pv_fits(const struct model_pv *disk, const struct model_claim *claim,
                   const struct model_key *key, const char *uid)
{
    const bool named = claim->volume[0] != '\0';
    if (disk->is_external && disk->claim->uid[0] != '\0') /* The request may have grown since. */
        return is_reserved_for(disk, key, uid) && string_equal(disk->claim->uid, uid) &&
               (!named || string_equal(claim->volume, disk->name));
    /* As in Kubernetes, a volume that names its PVC is exempt from the class and the selector. A
     * PVC may also name a volume without a class, even if it was given the default class. */
    const bool is_wanted =
        disk->claim->name[0] != '\0' ||
        ((string_equal(claim->class, disk->class) || (named && disk->class[0] == '\0')) &&
         (!claim->selects || model_selector_matches(claim->selector, &disk->labels)));
    return is_wanted && is_reserved_for(disk, key, uid) &&
           (!named || string_equal(claim->volume, disk->name)) &&
           claim->size_bytes <= disk->size_bytes && (claim->modes & ~disk->modes) == 0;
}

bool model_reservation_holds(const struct kube_persistent_volume *volume,
                             const struct kube_persistent_volume_claim *claim,
                             const char *claim_key, const uint8_t claim_uid[static 16])
{
    struct model_pv disk;
    struct model_claim pvc;
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES], own[MODEL_NAME_CHARS_MAX + 1];
    model_binding_volume_name(claim_uid, own);
    if (!model_key_parse(claim_key, &key) || !model_pv_decode(volume, &disk) ||
        !model_claim_decode(claim, &pvc))
        return false;
    /* The PVC's requirements matter only when a volume is chosen. As in Kubernetes, the volume
     * stays bound if it no longer meets them. */
    const struct model_claim any = {.class = pvc.class, .volume = pvc.volume};
    return (string_equal(disk.name, own) && !disk.is_external) ||
           model_pv_fits(&disk, &any, &key, model_uid_format(claim_uid, uid));
}

bool model_pv_is_shared(const struct model_pv *disk, model_access_modes_t claim_modes)
{
    return disk->is_remote || disk->is_external ||
           (!disk->is_provisioned && !disk->is_on_one_node &&
            (claim_modes & (MODEL_ACCESS_MANY | MODEL_ACCESS_READ_MANY)) != 0);
}
