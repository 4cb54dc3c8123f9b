/* core/v1 Event: a report about an object. Nodes generate events, and users cannot write them. */
#include <string.h>

#include "kinds/common.h"
#include "model/units/timestamp.h"

static void fill_last_seen(const json_t *event, wall_ms_t now_wall_ms, struct model_cell *cell)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    buf_append_text(&cell->text,
                    timestamp_format_age(field_text(event, "lastTimestamp"), now_wall_ms, text));
}

static void fill_first_seen(const json_t *event, wall_ms_t now_wall_ms, struct model_cell *cell)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    buf_append_text(&cell->text,
                    timestamp_format_age(field_text(event, "firstTimestamp"), now_wall_ms, text));
}

static void fill_type(const json_t *event, wall_ms_t now_wall_ms, struct model_cell *cell)
{
    (void)now_wall_ms;
    buf_append_text(&cell->text, field_text(event, "type"));
    cell->tone = strcmp(field_text(event, "type"), "Warning") == 0 ? TONE_WARN : TONE_NONE;
}

/* Shows the object in lowercase, as kubectl does: "pod/web-1". */
static void fill_object(const json_t *event, wall_ms_t now_wall_ms, struct model_cell *cell)
{
    (void)now_wall_ms;
    for (const char *c = field_text(event, "involvedObject.kind"); *c != '\0'; c++)
        buf_append_byte(&cell->text, (uint8_t)(*c >= 'A' && *c <= 'Z' ? *c - 'A' + 'a' : *c));
    buf_printf(&cell->text, "/%s", field_text(event, "involvedObject.name"));
}

static void fill_source(const json_t *event, wall_ms_t now_wall_ms, struct model_cell *cell)
{
    (void)now_wall_ms;
    buf_printf(&cell->text, "%s, %s", field_text(event, "source.component"),
               field_text(event, "source.host"));
}

static const struct model_column columns[] = {
    {"Last Seen", "string", false, fill_last_seen, NULL},
    {"Type", "string", false, fill_type, NULL},
    {"Reason", "string", false, NULL, "reason"},
    {"Object", "string", false, fill_object, NULL},
    {"Subobject", "string", true, NULL, "involvedObject.fieldPath"},
    {"Source", "string", true, fill_source, NULL},
    {"Message", "string", false, NULL, "message"},
    {"First Seen", "string", true, fill_first_seen, NULL},
    {"Count", "integer", true, NULL, "count"},
    {"Name", "string", true, NULL, "metadata.name"},
};

static const char *const selectable[] = {"involvedObject.kind",
                                         "involvedObject.namespace",
                                         "involvedObject.name",
                                         "involvedObject.uid",
                                         "involvedObject.apiVersion",
                                         "involvedObject.resourceVersion",
                                         "involvedObject.fieldPath",
                                         "reason",
                                         "reportingComponent",
                                         "source",
                                         "type",
                                         NULL};

const struct model_kind_info model_kind_event = {
    .kind = MODEL_KIND_EVENT,
    .group = "",
    .version = "v1",
    .api_version = "v1",
    .name = "Event",
    .plural = "events",
    .singular = "event",
    .short_name = "ev",
    .namespaced = true,
    .selectable = selectable,
    .unnamed = true,
    MODEL_LIST(columns),
};
