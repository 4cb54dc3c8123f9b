#include "pod_text.h"

#include "base/bytes.h"
#include "base/json_text.h"
#include "model/encoding/json_writer.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "model/pod/mirror.h"
#include "status/status.h"

/* Returns true if the Pod has never had a node, and shows nothing but its body and the reason why
 * it waits. */
static bool is_plain_pending(struct api *api, const struct store_object *object,
                             const char *namespace_name)
{
    char uid[MODEL_UID_TEXT_BYTES], key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object record;
    json_auto_t *recorded = core_workload_status(api->host.core, object->uid);
    bool has_ended = json_object_size(recorded) > 0;
    return !has_ended && !model_pod_is_mirror(object->body) &&
           !core_object(api->host.core, model_pod_record_key(object->uid, key), &record) &&
           !pods_is_assigned(api, object) &&
           !status_is_stored(api, namespace_name, model_uid_format(object->uid, uid));
}

/* Returns what follows `head` in the text of the Pod's tree, or null if that does not begin so. */
static json_t *make_pattern(struct api *api, const struct store_object *object,
                            const struct buf *head)
{
    buf_auto_t text = BUF_INIT;
    json_auto_t *json = pods_present_unassigned(api, object);
    if (json != NULL)
        model_json_write(json, &text);
    return bytes_have_prefix(bytes_of_buf(&text), buf_text(head))
               ? json_string_nocheck(buf_text(&text) + head->size_bytes)
               : json_null();
}

json_t *pod_text_of_pending(struct api *api, const struct list_cursor *cursor,
                            const struct store_object *object)
{
    char why[512];
    struct model_key key;
    buf_auto_t text = BUF_INIT;
    buf_auto_t shape = BUF_INIT; /* Everything that the pattern depends on. */
    if (!list_takes_text(api, cursor, &model_kind_pod, object->key) ||
        !model_key_parse(object->key, &key) || !is_plain_pending(api, object, key.namespace_name))
        return NULL;
    const struct bytes rest = present_head(api, object, &model_kind_pod, &text);
    if (rest.size_bytes == 0)
        return NULL;
    buf_append_text(&shape, key.namespace_name); /* The defaults of a spec depend on it. */
    buf_append_bytes(&shape, rest);
    buf_append_text(&shape, core_why_pending(api->host.core, object->uid, 0, why, sizeof(why)));
    json_t *pattern = json_object_get(cursor->memo, buf_text(&shape));
    if (pattern == NULL) {
        pattern = make_pattern(api, object, &text);
        (void)json_object_clear(cursor->memo);
        (void)json_object_set_new_nocheck(cursor->memo, buf_text(&shape), pattern);
    }
    if (json_string_length(pattern) == 0)
        return NULL;
    buf_append_text(&text, json_text(pattern));
    return json_stringn_nocheck(buf_text(&text), text.size_bytes);
}
