#include "model/object/volume_attachment.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"

bool model_volume_is_external(const json_t *volume)
{
    return model_driver_is_external(field_text(volume, "spec.csi.driver"));
}

bool model_volume_is_exclusive(const json_t *volume)
{
    JSON_ARRAY_FOREACH (mode, field_at(volume, "spec.accessModes"))
        if (strcmp(json_text(mode), "ReadWriteMany") == 0 ||
            strcmp(json_text(mode), "ReadOnlyMany") == 0)
            return false;
    return true;
}

bool model_volume_is_released(const json_t *volume)
{
    return json_equal(
        json_object_get(field_at(volume, "metadata.annotations"), MODEL_ANNOTATION_RELEASED),
        field_at(volume, "spec.claimRef.uid"));
}

uint64_t model_volume_pinned_node(struct bytes volume,
                                  char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    char text[17 + MODEL_NAME_CHARS_MAX + 1];
    uint64_t node = 0;
    const bool is_valid =
        slice_text(slice_annotation(volume, MODEL_ANNOTATION_PINNED_NODE), text, sizeof(text)) &&
        model_node_id_parse(text, 16, &node) == 16 && text[16] == '/';
    (void)snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "%s", is_valid ? text + 17 : "");
    return is_valid ? node : 0;
}

struct bytes model_volume_source(struct bytes volume)
{
    return slice_member(slice_from_member(volume, "spec"), "csi");
}

bool model_volume_sources_match(struct bytes a, struct bytes b)
{
    return bytes_equal(slice_member(a, "volumeHandle"), slice_member(b, "volumeHandle")) &&
           bytes_equal(slice_member(a, "driver"), slice_member(b, "driver"));
}

static void hash_volume(const json_t *volume, const char *suffix,
                        char ret_hash[static MODEL_VOLUME_ID_BYTES])
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s%s%s", field_text(volume, "spec.csi.volumeHandle"),
               field_text(volume, "spec.csi.driver"), suffix);
    (void)crypto_hash_sha256(digest, text.data, text.size_bytes);
    hex_encode(digest, sizeof(digest), ret_hash);
}

void model_volume_id(const json_t *volume, char ret_id[static MODEL_VOLUME_ID_BYTES])
{
    hash_volume(volume, "", ret_id);
}

const char *model_attachment_key(const json_t *volume, const char *node_name,
                                 char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key = {.kind = MODEL_KIND_VOLUMEATTACHMENT, .name = "csi-"};
    hash_volume(volume, node_name, key.name + strlen(key.name));
    return model_key_format(&key, text);
}
