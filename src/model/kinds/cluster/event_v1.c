#include "src/model/kinds/cluster/event_v1.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/model/kinds/common.h"
#include "src/model/validation/formats.h"

#define API_VERSION "events.k8s.io/v1"

static const struct {
    const char *core, *v1;
    bool deprecated;
} renamed[] = {
    {"involvedObject", "regarding", false},
    {"message", "note", false},
    {"reportingComponent", "reportingController", false},
    {"source", "deprecatedSource", true},
    {"firstTimestamp", "deprecatedFirstTimestamp", true},
    {"lastTimestamp", "deprecatedLastTimestamp", true},
    {"count", "deprecatedCount", true},
};

static void rename_field(json_t *event, const char *from, const char *to)
{
    json_t *value = json_object_get(event, from);
    if (value == NULL)
        return;
    model_json_put(event, to, json_incref(value));
    json_object_del(event, from);
}

static void to_current(json_t *event)
{
    for (size_t i = 0; i < ARRAY_LENGTH(renamed); i++)
        rename_field(event, renamed[i].v1, renamed[i].core);
    model_json_put(event, "apiVersion", json_string("v1"));
}

static void from_current(json_t *event)
{
    static const char *const omitted_if_empty[] = {"reportingController", "reportingInstance"};
    for (size_t i = 0; i < ARRAY_LENGTH(renamed); i++)
        rename_field(event, renamed[i].core, renamed[i].v1);
    for (size_t i = 0; i < ARRAY_LENGTH(omitted_if_empty); i++)
        if (field_text(event, omitted_if_empty[i])[0] == '\0')
            json_object_del(event, omitted_if_empty[i]);
    model_json_put(event, "apiVersion", json_string(API_VERSION));
}

/* Returns the field's value, or NULL if it is missing or empty. */
static const json_t *value_of(const json_t *event, const char *name)
{
    const json_t *value = json_object_get(event, name);
    bool empty = json_is_null(value) || (json_is_object(value) && json_object_size(value) == 0) ||
                 (json_is_string(value) && json_string_length(value) == 0);
    return empty ? NULL : value;
}

static bool is_unchanged(const json_t *before, const json_t *after, const char *name)
{
    const json_t *old = value_of(before, name), *new = value_of(after, name);
    return old == new || json_equal(old, new);
}

static const char *check_create(const json_t *event, const char **ret_field)
{
    const char *type = field_text(event, "type");
    *ret_field = "metadata.name";
    if (!model_format_fits(MODEL_FORMAT_SUBDOMAIN, field_text(event, *ret_field)))
        return "must be a lowercase RFC 1123 subdomain";
    *ret_field = "eventTime";
    if (value_of(event, "eventTime") == NULL)
        return "Required value";
    *ret_field = "type";
    if (!STRING_IS_ONE_OF(type, "Normal", "Warning"))
        return "must be Normal or Warning";
    for (size_t i = 0; i < ARRAY_LENGTH(renamed); i++) {
        *ret_field = renamed[i].core;
        if (renamed[i].deprecated && value_of(event, renamed[i].core) != NULL)
            return "must not be set";
    }
    return NULL;
}

/* Only the metadata and the series can change. */
static const char *check_update(const json_t *before, const json_t *after, const char **ret_field)
{
    const struct model_schema_object *schema = model_kind_event.schema;
    for (size_t i = 0; i < schema->fields_count; i++) {
        *ret_field = schema->fields[i].name;
        if (!string_equal(*ret_field, "metadata") && !string_equal(*ret_field, "series") &&
            !is_unchanged(before, after, *ret_field))
            return "field is immutable";
    }
    return NULL;
}

static const char *check_write(const json_t *before, const json_t *after, const char **ret_field)
{
    if (json_object_get(after, "series") != NULL && !is_unchanged(before, after, "series")) {
        *ret_field = "series.count";
        if (field_number(after, *ret_field, 0) < 2)
            return "must be at least 2";
        *ret_field = "series.lastObservedTime";
        if (field_at(after, *ret_field) == NULL)
            return "Required value";
    }
    return before != NULL ? check_update(before, after, ret_field) : check_create(after, ret_field);
}

const struct model_legacy_version model_event_v1 = {.group = "events.k8s.io",
                                                    .version = "v1",
                                                    .api_version = API_VERSION,
                                                    .to_current = to_current,
                                                    .from_current = from_current,
                                                    .check_write = check_write};
