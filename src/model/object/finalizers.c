#include "model/object/finalizers.h"

#include "base/bytes.h"
#include "base/json/list.h"
#include "base/json_text.h"
#include "model/encoding/json_slice.h"
#include "model/units/timestamp.h"
#include "src/model/encoding/json/json.h"

static struct model_deletion deletion_of(bool marked, const json_t *finalizers)
{
    return (struct model_deletion){
        .marked = marked,
        .has_finalizers = json_array_size(finalizers) > 0,
        .foreground = json_list_has(finalizers, MODEL_FINALIZER_FOREGROUND),
        .orphans = json_list_has(finalizers, MODEL_FINALIZER_ORPHAN),
        .protects = json_list_has(finalizers, MODEL_FINALIZER_PVC_PROTECTION)};
}

struct model_deletion model_deletion_of_metadata(const json_t *metadata)
{
    return deletion_of(json_object_get(metadata, "deletionTimestamp") != NULL,
                       json_object_get(metadata, "finalizers"));
}

struct model_deletion model_deletion_of(struct bytes body)
{
    /* An object without finalizers cannot be terminating, so skip parsing it. */
    if (!model_json_contains(body, "\"finalizers\":[", 7))
        return (struct model_deletion){.marked = false};
    const struct bytes metadata = slice_member(body, "metadata");
    json_auto_t *finalizers = slice_parse(slice_member(metadata, "finalizers"));
    return deletion_of(slice_member(metadata, "deletionTimestamp").size_bytes > 0, finalizers);
}

void model_deletion_mark(struct bytes body, bool foreground, wall_ms_t now_wall_ms,
                         struct buf *ret_body)
{
    json_t *object = slice_parse_hollow(body, false);
    if (!json_is_object(json_object_get(object, "metadata"))) /* A peer may store any body. */
        model_json_put(object, "metadata", model_json_require(json_object()));
    json_t *metadata = json_object_get(object, "metadata");
    json_t *finalizers = json_object_get(metadata, "finalizers");
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    if (json_object_get(metadata, "deletionTimestamp") == NULL)
        model_json_put(metadata, "deletionTimestamp",
                       model_json_require(json_string(timestamp_format(now_wall_ms, text))));
    if (foreground && finalizers == NULL) {
        finalizers = model_json_require(json_array());
        model_json_put(metadata, "finalizers", finalizers);
    }
    if (foreground && !json_list_has(finalizers, MODEL_FINALIZER_FOREGROUND))
        model_json_push(finalizers, model_json_require(json_string(MODEL_FINALIZER_FOREGROUND)));
    model_json_dump_into(object, ret_body);
}

int model_deletion_keep(struct bytes before, struct bytes after, struct buf *ret_body,
                        struct error *error)
{
    json_t *old = slice_parse_hollow(before, false), *object = slice_parse_hollow(after, false);
    const json_t *old_metadata = json_object_get(old, "metadata");
    json_t *metadata = json_object_get(object, "metadata");
    const json_t *finalizers = json_object_get(metadata, "finalizers");
    int result = 0;
    for (size_t i = 0; i < json_array_size(finalizers) && result == 0; i++) {
        const char *name = json_text(json_array_get(finalizers, i));
        if (!json_list_has(json_object_get(old_metadata, "finalizers"), name))
            result = error_set(error, ERROR_INVALID,
                               "metadata.finalizers: Forbidden: cannot add \"%.100s\": the object "
                               "is being deleted",
                               name);
    }
    model_json_put(metadata, "deletionTimestamp",
                   json_incref(json_object_get(old_metadata, "deletionTimestamp")));
    json_decref(old);
    model_json_dump_into(object, ret_body);
    return result;
}

void model_deletion_mark_with(struct bytes body, const char *finalizer, wall_ms_t now_wall_ms,
                              struct buf *ret_body)
{
    buf_auto_t marked = BUF_INIT;
    model_deletion_mark(body, false, now_wall_ms, &marked);
    json_t *object = slice_parse_hollow(bytes_of_buf(&marked), false);
    json_t *metadata = json_object_get(object, "metadata");
    if (json_object_get(metadata, "finalizers") == NULL)
        model_json_put(metadata, "finalizers", model_json_require(json_array()));
    json_t *finalizers = json_object_get(metadata, "finalizers");
    if (!json_list_has(finalizers, finalizer))
        model_json_push(finalizers, model_json_require(json_string(finalizer)));
    model_json_dump_into(object, ret_body);
}

void model_deletion_release(struct bytes body, const char *finalizer, struct buf *ret_body)
{
    json_t *object = slice_parse_hollow(body, false),
           *metadata = json_object_get(object, "metadata");
    json_t *finalizers = json_object_get(metadata, "finalizers");
    if (json_list_has(finalizers, finalizer))
        json_array_remove(finalizers, json_list_index(finalizers, finalizer));
    if (json_array_size(finalizers) == 0)
        json_object_del(metadata, "finalizers");
    model_json_dump_into(object, ret_body);
}
