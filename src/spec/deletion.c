#include "spec/deletion.h"

#include <string.h>

#include "base/jsontext.h"
#include "base/memory.h"
#include "json.h"
#include "spec/stored.h"
#include "spec/when.h"

static json_t *parse(struct bytes body)
{
    spec_json_prepare();
    return spec_stored_parse(body.data, body.size_bytes);
}

static void dump(json_t *object, struct buf *ret_body)
{
    size_t size_bytes = 0;
    char *text = spec_json_dump(object, &size_bytes);
    buf_append(ret_body, text, size_bytes);
    mem_free(text);
    json_decref(object);
}

/* Returns the index of `text`, or the size of the list if it is missing. */
static size_t find(const json_t *list, const char *text)
{
    size_t i = 0;
    while (i < json_array_size(list) && strcmp(json_text(json_array_get(list, i)), text) != 0)
        i++;
    return i;
}

static bool has(const json_t *list, const char *text)
{
    return find(list, text) < json_array_size(list);
}

struct spec_deletion spec_deletion_of_metadata(const json_t *metadata)
{
    const json_t *finalizers = json_object_get(metadata, "finalizers");
    return (struct spec_deletion){.marked = json_object_get(metadata, "deletionTimestamp") != NULL,
                                  .waits = json_array_size(finalizers) > 0,
                                  .foreground = has(finalizers, SPEC_FINALIZER_FOREGROUND)};
}

struct spec_deletion spec_deletion_of(struct bytes body)
{
    /* A terminating object always has finalizers. */
    if (!spec_json_mentions(body, "\"finalizers\":[", 7))
        return (struct spec_deletion){.marked = false};
    json_t *object = parse(body);
    struct spec_deletion deletion = spec_deletion_of_metadata(json_object_get(object, "metadata"));
    json_decref(object);
    return deletion;
}

void spec_deletion_mark(struct bytes body, bool foreground, wall_ms_t now_wall_ms,
                        struct buf *ret_body)
{
    json_t *object = parse(body), *metadata = json_object_get(object, "metadata");
    json_t *finalizers = json_object_get(metadata, "finalizers");
    char text[WHEN_TEXT_BYTES_MAX];
    if (json_object_get(metadata, "deletionTimestamp") == NULL)
        spec_json_put(metadata, "deletionTimestamp",
                      spec_json_made(json_string(when_format(now_wall_ms, text))));
    if (foreground && finalizers == NULL) {
        finalizers = spec_json_made(json_array());
        spec_json_put(metadata, "finalizers", finalizers);
    }
    if (foreground && !has(finalizers, SPEC_FINALIZER_FOREGROUND))
        spec_json_push(finalizers, spec_json_made(json_string(SPEC_FINALIZER_FOREGROUND)));
    dump(object, ret_body);
}

int spec_deletion_keep(struct bytes before, struct bytes after, struct buf *ret_body,
                       struct error *error)
{
    json_t *old = parse(before), *object = parse(after);
    const json_t *old_metadata = json_object_get(old, "metadata");
    json_t *metadata = json_object_get(object, "metadata");
    const json_t *finalizers = json_object_get(metadata, "finalizers");
    int result = 0;
    for (size_t i = 0; i < json_array_size(finalizers) && result == 0; i++) {
        const char *name = json_text(json_array_get(finalizers, i));
        if (!has(json_object_get(old_metadata, "finalizers"), name))
            result = error_set(
                error, ERROR_DENIED,
                "metadata.finalizers: cannot add \"%.100s\": the object is being deleted", name);
    }
    spec_json_put(metadata, "deletionTimestamp",
                  json_incref(json_object_get(old_metadata, "deletionTimestamp")));
    json_decref(old);
    dump(object, ret_body);
    return result;
}

void spec_deletion_release(struct bytes body, const char *finalizer, struct buf *ret_body)
{
    json_t *object = parse(body), *metadata = json_object_get(object, "metadata");
    json_t *finalizers = json_object_get(metadata, "finalizers");
    if (has(finalizers, finalizer))
        (void)json_array_remove(finalizers, find(finalizers, finalizer));
    if (json_array_size(finalizers) == 0)
        (void)json_object_del(metadata, "finalizers");
    dump(object, ret_body);
}
