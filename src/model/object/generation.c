#include "model/object/generation.h"

#include <string.h>

#include "base/bytes.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/revision.h"

/* Returns true if the two objects have identical bytes, apart from their metadata. */
static bool same_around_metadata(struct bytes a, struct bytes b)
{
    const struct bytes in_a = slice_member(a, "metadata"), in_b = slice_member(b, "metadata");
    if (in_a.size_bytes == 0 || in_b.size_bytes == 0)
        return false;
    size_t head_a = (size_t)(in_a.data - a.data), head_b = (size_t)(in_b.data - b.data);
    size_t tail_a = head_a + in_a.size_bytes, tail_b = head_b + in_b.size_bytes;
    return slice_equal((struct bytes){a.data, head_a}, (struct bytes){b.data, head_b}) &&
           slice_equal((struct bytes){a.data + tail_a, a.size_bytes - tail_a},
                       (struct bytes){b.data + tail_b, b.size_bytes - tail_b});
}

/* Returns the object with empty metadata, which often has most of its values. */
static json_t *parse_around_metadata(struct bytes body)
{
    const struct bytes metadata = slice_member(body, "metadata");
    if (metadata.size_bytes == 0)
        return model_folded_parse(body);
    const size_t head_bytes = (size_t)(metadata.data - body.data);
    buf_auto_t text = BUF_INIT;
    buf_append(&text, body.data, head_bytes);
    buf_append_text(&text, "{}");
    buf_append(&text, metadata.data + metadata.size_bytes,
               body.size_bytes - head_bytes - metadata.size_bytes);
    return model_folded_parse(bytes_of_buf(&text));
}

/* Compares the labels or the annotations, apart from the revision, which the server adds. */
static bool same_map(struct bytes a, struct bytes b, const char *name)
{
    json_t *maps[] = {slice_parse(slice_member(slice_from_member(a, "metadata"), name)),
                      slice_parse(slice_member(slice_from_member(b, "metadata"), name))};
    for (size_t i = 0; i < 2; i++)
        json_object_del(maps[i], MODEL_ANNOTATION_REVISION);
    bool same =
        json_object_size(maps[0]) + json_object_size(maps[1]) == 0 || json_equal(maps[0], maps[1]);
    json_decref(maps[0]);
    json_decref(maps[1]);
    return same;
}

bool model_changed(struct bytes canonical_old, struct bytes canonical_new)
{
    if (canonical_old.size_bytes == canonical_new.size_bytes &&
        memcmp(canonical_old.data, canonical_new.data, canonical_old.size_bytes) == 0)
        return false;
    const struct bytes kind = slice_member(canonical_new, "kind");
    if (bytes_equal_string(kind, "\"PriorityClass\"") &&
        bytes_have_prefix(slice_member(canonical_new, "apiVersion"), "\"scheduling.k8s.io/"))
        return false;
    const char *map = bytes_equal_string(kind, "\"EndpointSlice\"") ? "labels"
                      : bytes_equal_string(kind, "\"Deployment\"")  ? "annotations"
                                                                    : NULL;
    if (map != NULL && !same_map(canonical_old, canonical_new, map))
        return true;
    if (same_around_metadata(canonical_old, canonical_new))
        return false;
    json_auto_t *before = parse_around_metadata(canonical_old);
    json_auto_t *after = parse_around_metadata(canonical_new);
    bool changed = true;
    if (field_at(after, "shoal.definition") != NULL) {
        /* The two bodies of a custom object may be in different versions, so the API counts. */
        changed =
            field_number(before, "shoal.changes", 0) != field_number(after, "shoal.changes", 0);
    } else if (json_is_object(before) && json_is_object(after)) {
        json_object_del(before, "metadata");
        json_object_del(after, "metadata");
        changed = !json_equal(before, after);
    }
    return changed;
}
