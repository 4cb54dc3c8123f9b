#include "tests/unit/api/watcher.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"

void watcher_open(struct rig *rig, struct rig_connection *watch, const char *url, const char *query,
                  const char *headers)
{
    struct buf request = BUF_INIT;
    buf_printf(&request, "GET %s?watch=1%s HTTP/1.1\r\n%s\r\n", url, query, headers);
    rig_connect(rig, watch);
    rig_put(watch, request.data, request.size_bytes);
    buf_fini(&request);
}

json_t *watcher_take(struct rig_connection *watch, bool *ret_ended)
{
    json_t *events = json_array();
    api_flush(watch->rig->api);
    const char *text = buf_text(&watch->output);
    unsigned long size_bytes = 1;
    if (string_has_prefix(text, "HTTP/")) {
        ck_assert_msg(string_has_prefix(text, "HTTP/1.1 200 "), "%s", text);
        text = strstr(text, "\r\n\r\n") + 4;
    }
    while (*text != '\0' && size_bytes > 0) {
        char *end = NULL;
        size_bytes = strtoul(text, &end, 16);
        if (size_bytes > 0)
            ck_assert(json_array_append_new(events, json_loadb(end + 2, size_bytes, 0, NULL)) == 0);
        text = end + 2 + size_bytes + 2;
    }
    if (ret_ended != NULL)
        *ret_ended = size_bytes == 0;
    buf_clear(&watch->output);
    return events;
}

void watcher_apply(json_t *known, const json_t *event)
{
    const char *name = field_text(event, "object.metadata.name"), *type = field_text(event, "type");
    if (string_equal(type, "DELETED"))
        json_object_del(known, name);
    else if (!string_equal(type, "BOOKMARK"))
        json_object_set(known, name, json_object_get(event, "object"));
}

void watcher_add_items(json_t *known, const json_t *list)
{
    size_t i = 0;
    json_t *item = NULL;
    json_array_foreach(json_object_get(list, "items"), i, item)
    {
        /* Unlike the objects of a watch, items take their type from the list. */
        const char *kind = field_text(list, "kind");
        json_object_set_new(item, "kind", json_stringn(kind, strlen(kind) - strlen("List")));
        json_object_set(item, "apiVersion", json_object_get(list, "apiVersion"));
        json_object_set(known, field_text(item, "metadata.name"), item);
    }
}
