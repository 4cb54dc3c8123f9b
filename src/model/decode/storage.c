/* Decodes PVCs and PersistentVolumes, and decides which can bind (model/object/volume.h). */
#include <string.h>

#include "base/json_foreach.h"
#include "decoder.h"
#include "encoding/json/json.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/reservation.h"
#include "model/object/storage_class.h"
#include "model/object/volume.h"
#include "model/pod/volume_type.h"
#include "schema/tables.h"

static json_t *begin(struct bytes canonical, struct model_decoder *ret_decoder)
{
    *ret_decoder = (struct model_decoder){.invalid_field = ""};
    model_json_prepare();
    return model_body_parse(canonical);
}

static model_access_modes_t decode_modes(const json_t *spec)
{
    model_access_modes_t modes = 0;
    JSON_ARRAY_FOREACH (item, json_object_get(spec, "accessModes"))
        for (uint32_t mode = 0; model_access_modes[mode] != NULL; mode++) {
            const char *text = json_string_value(item);
            if (text != NULL && strcmp(text, model_access_modes[mode]) == 0)
                modes |= UINT32_C(1) << mode;
        }
    return modes;
}

static const char *decode_class(struct model_decoder *decoder, const json_t *spec)
{
    const char *name = model_decode_text(decoder, spec, "storageClassName");
    return strcmp(name, MODEL_CLASS_BUILTIN) != 0 ? name : "";
}

model_access_modes_t model_claim_modes(struct bytes canonical)
{
    json_auto_t *json = model_body_parse(canonical);
    return decode_modes(json_object_get(json, "spec"));
}

bool model_claim_awaits_data(const json_t *claim)
{
    return strcmp(field_text(claim, "status.phase"), "Bound") != 0 ||
           field_true(claim, "status.shoal.reserved");
}

bool model_claim_decode(struct bytes canonical, struct model_claim *ret_claim)
{
    struct model_decoder decoder;
    struct error ignored = ERROR_INIT;
    json_auto_t *json = begin(canonical, &decoder);
    const json_t *spec = model_decode_object(&decoder, json, "spec");
    const json_t *selector = model_decode_object(&decoder, spec, "selector");
    const json_t *source = model_decode_object(&decoder, spec, "dataSource");
    if (source == NULL)
        source = model_decode_object(&decoder, spec, "dataSourceRef");
    *ret_claim = (struct model_claim){
        .size_bytes = model_decode_whole(&decoder, field_at(spec, "resources.requests"), "storage"),
        .modes = decode_modes(spec),
        .class = decode_class(&decoder, spec),
        .volume = model_decode_text(&decoder, spec, "volumeName"),
        .source = model_decode_text(&decoder, source, "name"),
        .snapshot = model_decode_text(&decoder, field_at(json, "metadata.annotations"),
                                      MODEL_ANNOTATION_RESTORE),
        .adopts = json_object_get(field_at(json, "metadata.annotations"),
                                  MODEL_ANNOTATION_ADOPTING) != NULL,
        .selects = selector != NULL,
        .selector = model_decode_selector(&decoder, spec, "selector"),
    };
    ret_claim->class_is_empty = json_object_get(spec, "storageClassName") != NULL &&
                                field_text(spec, "storageClassName")[0] == '\0';
    if (model_decode_end(&decoder, &ignored) < 0) {
        *ret_claim = (struct model_claim){.memory = NULL};
        return false;
    }
    ret_claim->memory = decoder.arena.chunks;
    return true;
}

void model_claim_fini(struct model_claim *claim)
{
    model_arena_free(claim->memory);
    *claim = (struct model_claim){.memory = NULL};
}

static void decode_node_selector(struct model_decoder *decoder, json_t *required,
                                 struct model_pv *disk)
{
    KUBE_LOCAL_TREE(node_selector, selector, required);
    if (selector->invalid_field != NULL)
        model_decode_fail(decoder, selector->invalid_field);
    disk->where.node_terms = KUBE_COPY(&decoder->arena, selector)->node_selector_terms;
}

static bool end_pv(struct model_decoder *decoder, struct model_pv *disk)
{
    struct error ignored = ERROR_INIT;
    if (model_decode_end(decoder, &ignored) < 0) {
        *disk = (struct model_pv){.memory = NULL};
        return false;
    }
    disk->memory = decoder->arena.chunks;
    return true;
}

/* Returns a new node selector, or NULL if the class allows all nodes. */
static json_t *selector_of_class(const json_t *class)
{
    json_auto_t *terms = json_array();
    JSON_ARRAY_FOREACH (topology, json_object_get(class, "allowedTopologies")) {
        json_t *expressions = json_deep_copy(json_object_get(topology, "matchLabelExpressions"));
        JSON_ARRAY_FOREACH (expression, expressions)
            (void)json_object_set_new(expression, "operator", json_string("In"));
        (void)json_array_append_new(terms, json_pack("{s:o*}", "matchExpressions", expressions));
    }
    return json_array_size(terms) > 0 ? json_pack("{s:O}", "nodeSelectorTerms", terms) : NULL;
}

bool model_topology_decode(struct bytes canonical, struct model_pv *ret_pv)
{
    struct model_decoder decoder;
    json_auto_t *json = begin(canonical, &decoder);
    json_auto_t *allowed = selector_of_class(json);
    *ret_pv = (struct model_pv){.memory = NULL};
    decode_node_selector(
        &decoder, allowed != NULL ? allowed : field_at(json, "spec.nodeAffinity.required"), ret_pv);
    return end_pv(&decoder, ret_pv);
}

bool model_capacity_decode(struct bytes canonical, struct model_pv *ret_pv)
{
    struct model_decoder decoder;
    json_auto_t *json = begin(canonical, &decoder);
    json_t *topology = json_object_get(json, "nodeTopology");
    json_t *expressions = json_object_get(topology, "matchExpressions");
    const bool has_maximum = json_object_get(json, "maximumVolumeSize") != NULL;
    *ret_pv = (struct model_pv){.class = model_decode_text(&decoder, json, "storageClassName")};
    if (topology != NULL)
        ret_pv->size_bytes =
            model_decode_whole(&decoder, json, has_maximum ? "maximumVolumeSize" : "capacity");
    ret_pv->where.node_selector = model_decode_pairs(&decoder, topology, "matchLabels");
    json_auto_t *selector =
        json_pack("{s:[{s:O}]}", "nodeSelectorTerms", "matchExpressions", expressions);
    decode_node_selector(&decoder, selector, ret_pv);
    return end_pv(&decoder, ret_pv);
}

static bool names_one_node(const json_t *required)
{
    const json_t *terms = json_object_get(required, "nodeSelectorTerms");
    bool is_named = field_at(json_array_get(terms, 0), "matchFields") != NULL;
    JSON_ARRAY_FOREACH (item, field_at(json_array_get(terms, 0), "matchFields"))
        is_named = is_named && strcmp(field_text(item, "operator"), "In") == 0;
    JSON_ARRAY_FOREACH (item, field_at(json_array_get(terms, 0), "matchExpressions"))
        is_named = is_named || (strcmp(field_text(item, "key"), "kubernetes.io/hostname") == 0 &&
                                strcmp(field_text(item, "operator"), "In") == 0 &&
                                json_array_size(json_object_get(item, "values")) == 1);
    return is_named && json_array_size(terms) == 1;
}

bool model_pv_decode(struct bytes canonical, struct model_pv *ret_pv)
{
    struct model_decoder decoder;
    json_auto_t *json = begin(canonical, &decoder);
    const json_t *metadata = model_decode_object(&decoder, json, "metadata");
    const json_t *spec = model_decode_object(&decoder, json, "spec");
    const json_t *claim = model_decode_object(&decoder, spec, "claimRef");
    const bool is_external = model_driver_is_external(field_text(spec, "csi.driver"));
    *ret_pv = (struct model_pv){
        .name = model_decode_text(&decoder, metadata, "name"),
        .size_bytes = model_decode_whole(&decoder, model_decode_object(&decoder, spec, "capacity"),
                                         "storage"),
        .modes = decode_modes(spec),
        .class = decode_class(&decoder, spec),
        .labels = model_decode_pairs(&decoder, metadata, "labels"),
        .is_provisioned = json_object_get(spec, "csi") != NULL && !is_external,
        .is_external = is_external,
        .is_remote = model_volume_remote_type_of(spec) != NULL,
        .is_on_one_node = names_one_node(field_at(spec, "nodeAffinity.required")),
        .claim_namespace = model_decode_text(&decoder, claim, "namespace"),
        .claim_name = model_decode_text(&decoder, claim, "name"),
        .claim_uid = model_decode_text(&decoder, claim, "uid"),
    };
    /* Its node sets the capacity, and raises it toward any request once the space exists. */
    if (ret_pv->is_provisioned && model_volume_capacity(json) != NULL)
        ret_pv->size_bytes = UINT64_MAX;
    decode_node_selector(&decoder, field_at(spec, "nodeAffinity.required"), ret_pv);
    return end_pv(&decoder, ret_pv);
}

void model_pv_fini(struct model_pv *disk)
{
    model_arena_free(disk->memory);
    *disk = (struct model_pv){.memory = NULL};
}

static bool is_reserved_for(const struct model_pv *disk, const struct model_key *key,
                            const char *uid)
{
    bool same_namespace = strcmp(disk->claim_namespace, key->namespace_name) == 0;
    if (disk->claim_name[0] == '\0')
        return same_namespace || disk->claim_namespace[0] == '\0';
    return same_namespace && strcmp(disk->claim_name, key->name) == 0 &&
           (disk->claim_uid[0] == '\0' || strcmp(disk->claim_uid, uid) == 0);
}

bool model_pv_fits(const struct model_pv *disk, const struct model_claim *claim,
                   const struct model_key *key, const char *uid)
{
    const bool named = claim->volume[0] != '\0';
    if (disk->is_external && disk->claim_uid[0] != '\0') /* The request may have grown since. */
        return is_reserved_for(disk, key, uid) && strcmp(disk->claim_uid, uid) == 0 &&
               (!named || strcmp(claim->volume, disk->name) == 0);
    /* As in Kubernetes, a volume that names its PVC is exempt from the class and the selector. A
     * PVC may also name a volume without a class, even if it was given the default class. */
    const bool is_wanted =
        disk->claim_name[0] != '\0' ||
        ((strcmp(claim->class, disk->class) == 0 || (named && disk->class[0] == '\0')) &&
         (!claim->selects || model_selector_matches(claim->selector, &disk->labels)));
    return is_wanted && is_reserved_for(disk, key, uid) &&
           (!named || strcmp(claim->volume, disk->name) == 0) &&
           claim->size_bytes <= disk->size_bytes && (claim->modes & ~disk->modes) == 0;
}

bool model_reservation_holds(struct bytes volume, struct bytes claim, const char *claim_key,
                             const uint8_t claim_uid[static 16])
{
    struct model_pv disk = {.memory = NULL};
    struct model_claim pvc = {.memory = NULL};
    struct model_key key;
    char uid[MODEL_UID_TEXT_BYTES], own[MODEL_NAME_CHARS_MAX + 1];
    model_binding_volume_name(claim_uid, own);
    const bool is_valid = model_key_parse(claim_key, &key) && model_pv_decode(volume, &disk) &&
                          model_claim_decode(claim, &pvc);
    /* What the PVC asks for only chooses a volume. As in Kubernetes, it may stop matching later. */
    const struct model_claim any = {.class = pvc.class, .volume = pvc.volume};
    const bool holds =
        is_valid && ((strcmp(disk.name, own) == 0 && !disk.is_external) ||
                     model_pv_fits(&disk, &any, &key, model_uid_format(claim_uid, uid)));
    model_claim_fini(&pvc);
    model_pv_fini(&disk);
    return holds;
}

bool model_pv_is_shared(const struct model_pv *disk, model_access_modes_t claim_modes)
{
    return disk->is_remote || disk->is_external ||
           (!disk->is_provisioned && !disk->is_on_one_node &&
            (claim_modes & (MODEL_ACCESS_MANY | MODEL_ACCESS_READ_MANY)) != 0);
}
