#include "model/object/volume_attachment.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "base/ascii.h"
#include "base/text.h"
#include "model/object/owner.h"

bool model_volume_is_external(const struct kube_persistent_volume *volume)
{
    return model_driver_is_external(volume->spec->csi->driver);
}

bool model_volume_is_exclusive(const struct kube_persistent_volume *volume)
{
    KUBE_FOREACH (mode, volume->spec->access_modes)
        if (mode == KUBE_ACCESS_MODE_READ_WRITE_MANY || mode == KUBE_ACCESS_MODE_READ_ONLY_MANY)
            return false;
    return true;
}

bool model_volume_is_released(const struct kube_persistent_volume *volume)
{
    const char *uid = model_pairs_text(&volume->metadata->annotations, MODEL_ANNOTATION_RELEASED);
    return uid[0] != '\0' && string_equal(uid, volume->spec->claim_ref->uid);
}

uint64_t model_volume_pinned_node(const struct kube_persistent_volume *volume,
                                  char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    const char *text =
        model_pairs_text(&volume->metadata->annotations, MODEL_ANNOTATION_PINNED_NODE);
    uint64_t node = 0;
    const bool is_valid = strlen(text) <= 17 + MODEL_NAME_CHARS_MAX &&
                          model_node_id_parse(text, 16, &node) == 16 && text[16] == '/';
    snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "%s", is_valid ? text + 17 : "");
    return is_valid ? node : 0;
}

bool model_volume_sources_match(const struct kube_csi_persistent_volume_source *a,
                                const struct kube_csi_persistent_volume_source *b)
{
    return string_equal(a->volume_handle, b->volume_handle) && string_equal(a->driver, b->driver);
}

static void hash_volume(const struct kube_persistent_volume *volume, const char *suffix,
                        char ret_hash[static MODEL_VOLUME_ID_BYTES])
{
    uint8_t digest[crypto_hash_sha256_BYTES];
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s%s%s", volume->spec->csi->volume_handle, volume->spec->csi->driver,
               suffix);
    crypto_hash_sha256(digest, text.data, text.size_bytes);
    hex_encode(digest, sizeof(digest), ret_hash);
}

void model_volume_id(const struct kube_persistent_volume *volume,
                     char ret_id[static MODEL_VOLUME_ID_BYTES])
{
    hash_volume(volume, "", ret_id);
}

const char *model_attachment_key(const struct kube_persistent_volume *volume, const char *node_name,
                                 char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key = {.kind = MODEL_KIND_VOLUMEATTACHMENT, .name = "csi-"};
    hash_volume(volume, node_name, key.name + strlen(key.name));
    return model_key_format(&key, text);
}
