/* Encodes and compares the bindings of PersistentVolumeClaims, which say which node has the data
 * and where it is moving. */
#include "model/object/volume.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/owner.h"
#include "model/object/volume_policy.h"
#include "model/units/quantity.h"
#include "src/model/encoding/json/json.h"

bool model_driver_is_external(const char *driver)
{
    return driver[0] != '\0' && !string_equal(driver, MODEL_VOLUME_DRIVER);
}

bool model_binding_key(const char *claim_key, const uint8_t claim_uid[static 16],
                       char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    if (!model_key_parse(claim_key, &key) ||
        strlen(key.name) + MODEL_UID_TEXT_BYTES > MODEL_NAME_CHARS_MAX)
        return false;
    model_progress_key(&key, MODEL_KIND_VOLUMEBINDING, claim_uid);
    model_key_format(&key, ret_key);
    return true;
}

bool model_reservation_key(const char *claim_key, const uint8_t claim_uid[static 16],
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    if (!model_key_parse(claim_key, &key))
        return false;
    key.kind = MODEL_KIND_VOLUMEBINDING;
    model_uid_format(claim_uid, key.name);
    model_key_format(&key, ret_key);
    return true;
}

bool model_binding_read_volume(const struct kube_volume_binding *binding,
                               char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    const struct kube_volume_binding_spec *spec = binding->spec;
    const bool is_valid = spec->has_volume && strlen(spec->volume) <= MODEL_NAME_CHARS_MAX;
    snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "%s", is_valid ? spec->volume : "");
    return is_valid;
}

void model_binding_volume_name(const uint8_t claim_uid[static 16],
                               char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    char uid[MODEL_UID_TEXT_BYTES];
    snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "pvc-%s", model_uid_format(claim_uid, uid));
}

bool model_binding_volume_key(const char *binding_key,
                              char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key binding, volume;
    uint8_t uid[16];
    char name[MODEL_NAME_CHARS_MAX + 1];
    if (model_key_kind(binding_key) != &model_kind_volumebinding ||
        !model_key_parse(binding_key, &binding))
        return false;
    const char *dot = strrchr(binding.name, '.');
    if (!model_uid_parse(dot != NULL ? dot + 1 : binding.name, uid))
        return false;
    model_binding_volume_name(uid, name);
    if (!model_key_set(&volume, MODEL_KIND_PERSISTENTVOLUME, "", name))
        return false;
    model_key_format(&volume, ret_key);
    return true;
}

json_t *model_binding_encode(const struct model_binding *binding)
{
    char uid[MODEL_UID_TEXT_BYTES], node[17];
    TEXT_FORMAT(node, "%016" PRIx64, binding->node);
    json_t *json =
        json_pack("{s:s, s:I, s:s, s:s, s:s}", "claim", model_uid_format(binding->claim_uid, uid),
                  "claimCreated", (json_int_t)binding->claim_created_wall_ms, "node", node,
                  "nodeName", binding->node_name, "volume", binding->volume);
    if (binding->moving_to != 0) {
        TEXT_FORMAT(node, "%016" PRIx64, binding->moving_to);
        json_object_set_new(json, "movingTo", json_string(node));
        json_object_set_new(json, "movingToName", json_string(binding->moving_to_name));
    }
    if (binding->revision != 0)
        json_object_set_new(json, "revision", json_integer(binding->revision));
    if (binding->moved_from != 0) {
        TEXT_FORMAT(node, "%016" PRIx64, binding->moved_from);
        json_object_set_new(json, "movedFrom", json_string(node));
        TEXT_FORMAT(node, "%016" PRIx64, binding->moved_digest);
        json_object_set_new(json, "movedDigest", json_string(node));
    }
    if (binding->epoch != 0)
        json_object_set_new(json, "epoch", json_integer(binding->epoch));
    if (binding->adopted_epoch != 0)
        json_object_set_new(json, "adopted", json_integer(binding->adopted_epoch));
    if (binding->restored_epoch != 0)
        json_object_set_new(json, "restored", json_integer(binding->restored_epoch));
    if (binding->promoting)
        json_object_set_new(json, "promoting", json_true());
    if (binding->leased)
        json_object_set_new(json, "lease", json_integer(binding->lease_ms / 1000));
    if (binding->anywhere)
        json_object_set_new(json, "anywhere", json_true());
    if (binding->is_external)
        json_object_set_new(json, "external", json_true());
    return model_json_require(json);
}

static bool parse_node(const char *text, uint64_t *ret_node)
{
    return text[model_node_id_parse(text, SIZE_MAX, ret_node)] == '\0' && *ret_node != 0;
}

bool model_binding_decode(const struct kube_volume_binding_spec *spec,
                          struct model_binding *ret_binding)
{
    *ret_binding = (struct model_binding){.claim_created_wall_ms = (wall_ms_t)spec->claim_created,
                                          .anywhere = spec->anywhere};
    TEXT_COPY(ret_binding->node_name, spec->node_name);
    TEXT_COPY(ret_binding->volume, spec->volume);
    TEXT_COPY(ret_binding->moving_to_name, spec->moving_to_name);
    ret_binding->revision = (uint32_t)spec->revision;
    ret_binding->epoch = (uint32_t)spec->epoch;
    ret_binding->adopted_epoch = (uint32_t)spec->adopted;
    ret_binding->restored_epoch = (uint32_t)spec->restored;
    ret_binding->promoting = spec->promoting;
    ret_binding->is_external = spec->external;
    ret_binding->leased = spec->lease != 0;
    ret_binding->lease_ms = model_lease_ms(spec->lease);
    if (!parse_node(spec->moved_from, &ret_binding->moved_from) ||
        !parse_node(spec->moved_digest, &ret_binding->moved_digest))
        ret_binding->moved_from = ret_binding->moved_digest = 0;
    /* A destination of the wrong type reads as missing, but must not pass for the end of a move. */
    if (slice_member(spec->json, "movingTo").size_bytes > 0 &&
        !parse_node(spec->moving_to, &ret_binding->moving_to))
        return false;
    return ret_binding->volume[0] != '\0' && parse_node(spec->node, &ret_binding->node) &&
           model_uid_parse(spec->claim, ret_binding->claim_uid);
}

bool model_binding_parse(struct bytes text, struct model_binding *ret_binding)
{
    KUBE_LOCAL(volume_binding_spec, spec, text);
    return model_binding_decode(spec, ret_binding);
}

bool model_binding_is_current(const struct model_binding *stored, const struct model_binding *known)
{
    if (!ARRAY_EQUAL(known->claim_uid, stored->claim_uid))
        return false;
    if (stored->revision != known->revision)
        return stored->revision > known->revision;
    /* Compare the nodes, because earlier versions of Shoal moved volumes without incrementing the
     * revision. */
    return stored->node == known->node || stored->node == known->moving_to;
}

bool model_binding_has_replaced(const struct model_binding *binding, uint32_t epoch)
{
    return epoch < binding->adopted_epoch || epoch < binding->restored_epoch;
}

bool model_binding_confirms_move(const struct model_binding *binding, uint64_t node,
                                 uint32_t revision, uint64_t digest)
{
    /* After a failover, later moves carried a replica's data instead of the data of `node`. */
    if (binding->node == node || binding->moving_to == node || binding->moved_from == 0 ||
        binding->epoch > revision)
        return false;
    if (binding->moved_from == node)
        return binding->revision > revision && binding->moved_digest == digest;
    /* The data has moved again, so expect three more revisions: one that completed the first move,
     * and two for the next move. */
    return binding->revision >= (uint64_t)revision + 3;
}

bool model_pv_set_node(json_t *volume, const char *node_name)
{
    json_t *terms = field_at(volume, "spec.nodeAffinity.required.nodeSelectorTerms");
    json_t *expressions = field_at(json_array_get(terms, 0), "matchExpressions");
    json_t *values = field_at(json_array_get(expressions, 0), "values");
    const char *now = json_string_value(json_array_get(values, 0));
    return now != NULL && field_at(volume, "spec.csi") != NULL &&
           !model_driver_is_external(field_text(volume, "spec.csi.driver")) &&
           !string_equal(now, node_name) &&
           json_array_set_new(values, 0, json_string(node_name)) == 0;
}

void model_cell_access_modes(const json_t *modes, struct model_cell *cell)
{
    static const char *const names[][2] = {{"ReadWriteOnce", "RWO"},
                                           {"ReadOnlyMany", "ROX"},
                                           {"ReadWriteMany", "RWX"},
                                           {"ReadWriteOncePod", "RWOP"}};
    for (size_t name = 0; name < ARRAY_LENGTH(names); name++)
        JSON_ARRAY_FOREACH (item, modes) {
            const char *mode = json_string_value(item);
            if (mode != NULL && string_equal(mode, names[name][0]))
                buf_printf(&cell->text, "%s%s", cell->text.size_bytes > 0 ? "," : "",
                           names[name][1]);
        }
}

bool model_volume_set_capacity(json_t *volume, uint64_t size_bytes)
{
    char text[MODEL_QUANTITY_TEXT_BYTES_MAX];
    json_t *metadata = json_object_get(volume, "metadata");
    if (size_bytes == 0)
        return model_unannotate(volume, MODEL_ANNOTATION_CAPACITY);
    json_auto_t *size = json_string(model_quantity_format_whole(size_bytes, text));
    if (json_equal(size,
                   json_object_get(field_at(metadata, "annotations"), MODEL_ANNOTATION_CAPACITY)))
        return false;
    json_object_set(field_at(volume, "spec.capacity"), "storage", size);
    json_auto_t *patch = json_pack("{s:{s:O}}", "annotations", MODEL_ANNOTATION_CAPACITY, size);
    return json_object_update_recursive(metadata, patch) == 0;
}
