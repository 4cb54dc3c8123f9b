/* core/v1 Event: a report about an object. Its second API version is in event_v1.c. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/units/timestamp.h"
#include "src/model/kinds/cluster/event_v1.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"
#include "src/model/validation/times.h"

/* ---- Schema */

/* Kubernetes' limits for an Event that has an eventTime. */
#define WORD_BYTES_MAX    128
#define MESSAGE_BYTES_MAX 1024

void model_check_event_series(struct model_checker *checker, json_t *series,
                              const struct model_path *path)
{
    model_check_micro_time(checker, series, "lastObservedTime", path);
}

/* clang-format off */
/* clang-format on */

/* Validates the fields that an Event with an eventTime must have. */
static void check_reporter(struct model_checker *checker, const json_t *event,
                           const struct model_path *path)
{
    static const char *const words[] = {"reportingInstance", "action", "reason"};
    const char *component = field_text(event, "reportingComponent");
    /* Kubernetes uses the field's other name in both versions. */
    const struct model_path *at = MODEL_PATH_KEY(path, "reportingController");
    if (component[0] == '\0')
        model_check_report(checker, at, MODEL_REASON_REQUIRED, "is required if eventTime is set");
    if (!model_format_fits(MODEL_FORMAT_QUALIFIED, component))
        model_check_report(checker, at, MODEL_REASON_INVALID, "must be %s",
                           model_format_expected(MODEL_FORMAT_QUALIFIED));
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++) {
        size_t size_bytes = strlen(field_text(event, words[i]));
        if (size_bytes == 0)
            model_check_report(checker, MODEL_PATH_KEY(path, words[i]), MODEL_REASON_REQUIRED,
                               "is required if eventTime is set");
        else if (size_bytes > WORD_BYTES_MAX)
            model_check_report(checker, MODEL_PATH_KEY(path, words[i]), MODEL_REASON_INVALID,
                               "must be at most %d bytes", WORD_BYTES_MAX);
    }
    if (strlen(field_text(event, "message")) > MESSAGE_BYTES_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "message"), MODEL_REASON_INVALID,
                           "must be at most %d bytes", MESSAGE_BYTES_MAX);
}

void model_check_event(struct model_checker *checker, json_t *event, const struct model_path *path)
{
    model_check_time(checker, event, "firstTimestamp", path);
    model_check_time(checker, event, "lastTimestamp", path);
    model_check_micro_time(checker, event, "eventTime", path);
    if (json_object_get(event, "eventTime") != NULL)
        check_reporter(checker, event, path);
}

/* ---- Columns */

static const char *first_time(const json_t *event)
{
    const char *time = field_text(event, "firstTimestamp");
    return time[0] != '\0' ? time : field_text(event, "eventTime");
}

static void fill_last_seen(const json_t *event, struct model_cell *cell)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    const char *time = field_text(event, "series.lastObservedTime");
    if (time[0] == '\0')
        time = field_text(event, "lastTimestamp");
    buf_append_text(&cell->text, timestamp_format_age(time[0] != '\0' ? time : first_time(event),
                                                      cell->now_wall_ms, text));
}

static void fill_first_seen(const json_t *event, struct model_cell *cell)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    buf_append_text(&cell->text, timestamp_format_age(first_time(event), cell->now_wall_ms, text));
}

static void fill_count(const json_t *event, struct model_cell *cell)
{
    buf_printf(&cell->text, "%lld",
               (long long)field_number(event, "series.count", field_number(event, "count", 1)));
}

static void fill_type(const json_t *event, struct model_cell *cell)
{
    buf_append_text(&cell->text, field_text(event, "type"));
    cell->tone = string_equal(field_text(event, "type"), "Warning") ? TONE_WARN : TONE_NONE;
}

/* Shows the object in lowercase, as kubectl does: "pod/web-1". */
static void fill_object(const json_t *event, struct model_cell *cell)
{
    for (const char *c = field_text(event, "involvedObject.kind"); *c != '\0'; c++)
        buf_append_byte(&cell->text, (uint8_t)(*c >= 'A' && *c <= 'Z' ? *c - 'A' + 'a' : *c));
    buf_printf(&cell->text, "/%s", field_text(event, "involvedObject.name"));
}

static void fill_source(const json_t *event, struct model_cell *cell)
{
    const char *component = field_text(event, "source.component");
    const char *host = field_text(event, "source.host");
    if (component[0] == '\0')
        component = field_text(event, "reportingComponent");
    if (host[0] == '\0')
        host = field_text(event, "reportingInstance");
    buf_printf(&cell->text, "%s%s%s", component, host[0] != '\0' ? ", " : "", host);
}

static const struct model_column columns[] = {
    {"Last Seen", "string", false, fill_last_seen, NULL},
    {"Type", "string/blank", false, fill_type, NULL},
    {"Reason", "string/blank", false, NULL, "reason"},
    {"Object", "string", false, fill_object, NULL},
    {"Subobject", "string/blank", true, NULL, "involvedObject.fieldPath"},
    {"Source", "string/blank", true, fill_source, NULL},
    {"Message", "string/blank", false, NULL, "message"},
    {"First Seen", "string", true, fill_first_seen, NULL},
    {"Count", "string/integer", true, fill_count, NULL},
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
                                         "regarding.kind",
                                         "regarding.namespace",
                                         "regarding.name",
                                         "regarding.uid",
                                         "regarding.apiVersion",
                                         "regarding.resourceVersion",
                                         "regarding.fieldPath",
                                         "reportingController",
                                         NULL};

const struct model_kind_info model_kind_event = {
    .kind = MODEL_KIND_EVENT,
    MODEL_CORE_V1,
    .name = "Event",
    .plural = "events",
    .singular = "event",
    .short_name = "ev",
    .namespaced = true,
    .writable = true,
    .unreplicated = true,
    .name_is_segment = true,
    .legacy_version = &model_event_v1,
    .allows_plain_finalizers = true,
    .schema = &model_schema_event,
    .selectable = selectable,
    .unnamed = true,
    MODEL_LIST(columns),
};
