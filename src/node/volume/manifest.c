#include "volume/manifest.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/volume_internal.h"

uint64_t volume_decode_id(const json_t *json)
{
    return strtoull(json_text(json), NULL, 16);
}

json_t *volume_encode_id(uint64_t id)
{
    char text[17];
    TEXT_FORMAT(text, "%016" PRIx64, id);
    return json_string(text);
}

void volume_decode_text(const json_t *json, char *text, size_t size_bytes)
{
    if (strlen(json_text(json)) < size_bytes)
        snprintf(text, size_bytes, "%s", json_text(json));
}

void volume_manifest_decode(struct bytes text, struct volume_manifest *ret_manifest)
{
    json_auto_t *json = json_loadb((const char *)text.data, text.size_bytes, 0, NULL);
    const json_t *nodes = json_object_get(json, "nodes");
    struct volume_manifest manifest = {
        .retain = json_is_true(json_object_get(json, "retain")),
        .policy_version = volume_decode_id(json_object_get(json, "policyVersion")),
        .inode = volume_decode_id(json_object_get(json, "inode")),
        .moved_digest = volume_decode_id(json_object_get(json, "movedDigest")),
        .history = {.created_wall_ms = volume_decode_id(json_object_get(json, "created")),
                    .revision = (uint32_t)volume_decode_id(json_object_get(json, "revision")),
                    .epoch = (uint32_t)volume_decode_id(json_object_get(json, "epoch"))},
        .stale = json_is_true(json_object_get(json, "stale")),
        .cause = (enum volume_cause)min_u64(volume_decode_id(json_object_get(json, "cause")),
                                            VOLUME_CAUSE_REPLICA),
        .unused_wall_ms = volume_decode_id(json_object_get(json, "unused")),
        .differs = json_is_true(json_object_get(json, "differs")),
        .loss = (enum volume_loss)min_u64(volume_decode_id(json_object_get(json, "loss")),
                                          VOLUME_LOST_LAST),
        .released = json_is_true(json_object_get(json, "released"))};
    volume_decode_text(json_object_get(json, "claim"), manifest.pvc, sizeof(manifest.pvc));
    volume_decode_text(json_object_get(json, "uid"), manifest.uid, sizeof(manifest.uid));
    volume_decode_text(json_object_get(json, "size"), manifest.size, sizeof(manifest.size));
    volume_decode_text(json_object_get(json, "restoreOf"), manifest.restore_of,
                       sizeof(manifest.restore_of));
    JSON_ARRAY_FOREACH (node, nodes)
        volume_manifest_add_node(&manifest, volume_decode_id(node));
    *ret_manifest = manifest;
}

static json_t *encode(const struct volume_manifest *manifest)
{
    json_t *nodes = json_array();
    for (size_t i = 0; i < VOLUME_NODES_MAX && manifest->nodes[i] != 0; i++)
        json_array_append_new(nodes, volume_encode_id(manifest->nodes[i]));
    return json_pack("{s:s, s:s, s:s, s:b, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:b, s:b, s:o, s:s*, "
                     "s:o, s:o, s:b}",
                     "claim", manifest->pvc, "uid", manifest->uid, "size", manifest->size, "retain",
                     (int)manifest->retain, "policyVersion",
                     volume_encode_id(manifest->policy_version), "nodes", nodes, "inode",
                     volume_encode_id(manifest->inode), "movedDigest",
                     volume_encode_id(manifest->moved_digest), "created",
                     volume_encode_id(manifest->history.created_wall_ms), "revision",
                     volume_encode_id(manifest->history.revision), "epoch",
                     volume_encode_id(manifest->history.epoch), "stale", (int)manifest->stale,
                     "released", (int)manifest->released, "loss", volume_encode_id(manifest->loss),
                     "restoreOf", manifest->restore_of[0] != '\0' ? manifest->restore_of : NULL,
                     "cause", volume_encode_id(manifest->cause), "unused",
                     volume_encode_id(manifest->unused_wall_ms), "differs", (int)manifest->differs);
}

void volume_manifest_read(const char *data_dir, const char *name,
                          struct volume_manifest *ret_manifest)
{
    uint8_t data[VOLUME_ABOUT_BYTES_MAX];
    volume_manifest_decode(volume_about(data_dir, name, data), ret_manifest);
}

int volume_manifest_write(const char *data_dir, const char *name,
                          const struct volume_manifest *manifest, struct error *error)
{
    char text[VOLUME_ABOUT_BYTES_MAX];
    json_auto_t *json = encode(manifest);
    size_t size_bytes = json_dumpb(json, text, sizeof(text), JSON_COMPACT);
    if (size_bytes == 0 || size_bytes > sizeof(text))
        return error_set(error, ERROR_INVALID, "cannot encode the manifest of volume %s", name);
    return volume_set_about(data_dir, name, (struct bytes){(const uint8_t *)text, size_bytes},
                            error);
}

wall_ms_t volume_changed_time(const char *data_dir, const char *name)
{
    struct stat status;
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, &ERROR_INIT);
    return fd >= 0 && fstatat(fd, name, &status, 0) == 0 ? (wall_ms_t)status.st_ctim.tv_sec * 1000
                                                         : 0;
}

bool volume_manifest_equal(const struct volume_manifest *a, const struct volume_manifest *b)
{
    json_auto_t *first = encode(a), *second = encode(b);
    return json_equal(first, second);
}

bool volume_manifest_has_node(const struct volume_manifest *manifest, uint64_t node)
{
    for (size_t i = 0; i < VOLUME_NODES_MAX && node != 0; i++)
        if (manifest->nodes[i] == node)
            return true;
    return false;
}

void volume_manifest_add_node(struct volume_manifest *manifest, uint64_t node)
{
    size_t end = 0;
    if (node == 0 || volume_manifest_has_node(manifest, node))
        return;
    while (end < VOLUME_NODES_MAX && manifest->nodes[end] != 0)
        end++;
    if (end == VOLUME_NODES_MAX)
        memmove(manifest->nodes, manifest->nodes + 1, --end * sizeof(manifest->nodes[0]));
    manifest->nodes[end] = node;
}
