/* Validates a written status and normalizes a computed one, by the types in
 * `proto/kubernetes.schema`. */
#include "model/validation/status.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/protobuf_tables.h"
#include "model/units/quantity.h"
#include "model/units/timestamp.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

/* ---- Merging. A field that is not listed is replaced as a whole. */

#define CONDITIONS_MAX 100

static const struct model_schema_field condition_fields[] = {
    {.name = "type", .type = MODEL_TYPE_STRING},
};
static const struct model_schema_object schema_condition = {"Condition", condition_fields,
                                                            ARRAY_LENGTH(condition_fields), NULL};
static const struct model_schema_field balancer_fields[] = {{.name = "ingress"}};
static const struct model_schema_object schema_balancer = {"LoadBalancerStatus", balancer_fields,
                                                           ARRAY_LENGTH(balancer_fields), NULL};
static const struct model_schema_field error_fields[] = {
    {.name = "time"}, {.name = "message"}, {.name = "errorCode"}};
static const struct model_schema_object schema_error = {"VolumeError", error_fields,
                                                        ARRAY_LENGTH(error_fields), NULL};
static const struct model_schema_field status_fields[] = {
    {.name = "conditions",
     .type = MODEL_TYPE_OBJECT,
     .shape = MODEL_SHAPE_LIST,
     .object = &schema_condition,
     .items_max = CONDITIONS_MAX,
     .merge_key = "type"},
    {.name = "capacity", .type = MODEL_TYPE_QUANTITY, .shape = MODEL_SHAPE_MAP},
    {.name = "allocatedResources", .type = MODEL_TYPE_QUANTITY, .shape = MODEL_SHAPE_MAP},
    {.name = "allocatedResourceStatuses", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_MAP},
    {.name = "attachmentMetadata", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_MAP},
    {.name = "attachError", .type = MODEL_TYPE_OBJECT, .object = &schema_error},
    {.name = "detachError", .type = MODEL_TYPE_OBJECT, .object = &schema_error},
    {.name = "disruptedPods", .type = MODEL_TYPE_STRING, .shape = MODEL_SHAPE_MAP},
    {.name = "loadBalancer", .type = MODEL_TYPE_OBJECT, .object = &schema_balancer},
};
static const struct model_schema_object schema_status = {"Status", status_fields,
                                                         ARRAY_LENGTH(status_fields), NULL};
static const struct model_schema_field document_fields[] = {
    {.name = "metadata", .type = MODEL_TYPE_OBJECT, .object = &model_schema_object_meta},
    {.name = "status", .type = MODEL_TYPE_OBJECT, .object = &schema_status},
};
const struct model_schema_object model_schema_status_document = {
    "StatusDocument", document_fields, ARRAY_LENGTH(document_fields), NULL};

/* ---- Scalars */

#define SECONDS_CHARS 19 /* "2026-01-31T12:00:00" */

/* Accepts "Z" and offsets such as "+01:00". */
static bool is_time_zone(const char *text)
{
    if (string_equal(text, "Z"))
        return true;
    return strlen(text) == 6 && strchr("+-", text[0]) != NULL && text[3] == ':' &&
           strspn(text + 1, "0123456789") == 2 && strspn(text + 4, "0123456789") == 2 &&
           strncmp(text + 1, "24", 2) < 0 && text[4] < '6';
}

/* Accepts RFC 3339. Formatting the time again rejects dates such as February 31. */
static bool is_time(const char *text)
{
    char seconds[TIMESTAMP_TEXT_BYTES_MAX], again[TIMESTAMP_TEXT_BYTES_MAX];
    wall_ms_t wall_ms = 0;
    TEXT_FORMAT(seconds, "%.*sZ", SECONDS_CHARS, text);
    if (strlen(text) <= SECONDS_CHARS || !timestamp_parse(seconds, &wall_ms) ||
        !string_equal(timestamp_format(wall_ms, again), seconds))
        return false;
    const char *rest = text + SECONDS_CHARS;
    size_t digits = rest[0] == '.' ? strspn(rest + 1, "0123456789") : 0;
    return is_time_zone(digits > 0 ? rest + 1 + digits : rest);
}

static json_t *quantity_of(const json_t *json)
{
    char number[40];
    uint64_t value = 0;
    const char *text = json_is_number(json) ? model_number_text(json, number) : json_text(json);
    bool valid = model_quantity_parse_milli(text, &value) == MODEL_QUANTITY_OK ||
                 model_quantity_parse_whole(text, &value) == MODEL_QUANTITY_OK;
    return valid ? json_string(text) : NULL;
}

/* Returns the value as a new reference. Otherwise returns NULL, and `*ret_expected` describes the
 * type. */
static json_t *scalar_of(enum protobuf_type type, json_t *json, const char **ret_expected)
{
    json_int_t number = json_integer_value(json);
    bool is_int32 = json_is_integer(json) && number >= INT32_MIN && number <= INT32_MAX;
    bool valid = false;
    *ret_expected = "a string";
    switch (type) {
    case PROTOBUF_STRING:
        valid = json_is_string(json);
        break;
    case PROTOBUF_BYTES:
        *ret_expected = "a base64 string";
        valid = json_is_string(json) && model_format_fits(MODEL_FORMAT_BASE64, json_text(json));
        break;
    case PROTOBUF_BOOL:
        *ret_expected = "true or false";
        valid = json_is_boolean(json);
        break;
    case PROTOBUF_INT32:
    case PROTOBUF_INT64:
        *ret_expected = "an integer";
        valid = type == PROTOBUF_INT32 ? is_int32 : json_is_integer(json);
        break;
    case PROTOBUF_INT_OR_STRING:
        valid = is_int32 || json_is_string(json);
        break;
    case PROTOBUF_QUANTITY:
        *ret_expected = "a quantity that is not negative";
        return quantity_of(json);
    case PROTOBUF_TIME:
        *ret_expected = "an RFC 3339 time";
        valid = is_time(json_text(json));
        break;
    case PROTOBUF_DOUBLE:
    case PROTOBUF_MICRO_TIME:
    case PROTOBUF_RAW_JSON:
    case PROTOBUF_STRINGS:
    case PROTOBUF_MESSAGE:
        *ret_expected = "omitted"; /* No status has such a field. */
        break;
    }
    return valid ? json_incref(json) : NULL;
}

/* ---- Messages */

static const struct protobuf_field *find_field(const struct protobuf_message *message,
                                               const char *name)
{
    for (size_t i = 0; i < message->fields_count; i++) {
        const struct protobuf_field *field = &model_protobuf_fields[message->first_field_index + i];
        if (field->form == PROTOBUF_INLINE)
            field = find_field(&model_protobuf_messages[field->message_index], name);
        if (field != NULL && string_equal(field->name, name))
            return field;
    }
    return NULL;
}

static void require_format(struct model_checker *checker, const json_t *object, const char *name,
                           enum model_format format, const struct model_path *path)
{
    const char *text = model_json_text(object, name);
    if (text != NULL && text[0] != '\0' && !model_format_fits(format, text))
        model_check_report(checker, MODEL_PATH_KEY(path, name), MODEL_REASON_INVALID, "must be %s",
                           model_format_expected(format));
}

static void check_meaning(struct model_checker *checker, const char *message, const json_t *object,
                          const struct model_path *path)
{
    if (strstr(message, "LoadBalancerIngress") != NULL) {
        require_format(checker, object, "ip", MODEL_FORMAT_IP, path);
        require_format(checker, object, "hostname", MODEL_FORMAT_SUBDOMAIN, path);
    }
    if (json_array_size(json_object_get(object, "conditions")) > CONDITIONS_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "conditions"), MODEL_REASON_TOO_MANY,
                           "must have at most %d items", CONDITIONS_MAX);
}

static json_t *check_message(struct model_checker *checker, const struct protobuf_message *message,
                             json_t *json, const struct model_path *path);

static json_t *check_value(struct model_checker *checker, const struct protobuf_field *field,
                           json_t *json, const struct model_path *path)
{
    const char *expected = "a map";
    json_t *checked = NULL;
    if (field->type != PROTOBUF_MESSAGE)
        checked = scalar_of(field->type, json, &expected);
    else if (json_is_object(json))
        checked =
            check_message(checker, &model_protobuf_messages[field->message_index], json, path);
    if (checked == NULL)
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be %s", expected);
    return checked;
}

static json_t *check_field(struct model_checker *checker, const struct protobuf_field *field,
                           json_t *json, const struct model_path *path)
{
    bool is_list = field->form == PROTOBUF_LIST;
    if (!is_list && field->form != PROTOBUF_MAP)
        return check_value(checker, field, json, path);
    if (is_list ? !json_is_array(json) : !json_is_object(json)) {
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be a %s",
                           is_list ? "list" : "map");
        return NULL;
    }
    json_t *checked = model_json_require(is_list ? json_array() : json_object());
    for (size_t i = 0; i < json_array_size(json); i++)
        json_array_append_new(checked, check_value(checker, field, json_array_get(json, i),
                                                   MODEL_PATH_INDEX(path, i)));
    JSON_OBJECT_FOREACH (key, value, json)
        json_object_set_new(checked, key,
                            check_value(checker, field, value, MODEL_PATH_MAP_KEY(path, key)));
    return checked;
}

static json_t *check_message(struct model_checker *checker, const struct protobuf_message *message,
                             json_t *json, const struct model_path *path)
{
    json_t *object = model_json_require(json_object());
    JSON_OBJECT_FOREACH (key, value, json) {
        const struct protobuf_field *field = find_field(message, key);
        const struct model_path *at = MODEL_PATH_KEY(path, key);
        if (field == NULL)
            model_check_report(checker, at, MODEL_REASON_UNKNOWN_FIELD, "unknown field");
        else if (!json_is_null(value))
            json_object_set_new(object, key, check_field(checker, field, value, at));
    }
    check_meaning(checker, message->name, object, path);
    return object;
}

static const struct protobuf_field *find_status(const char *api_version, const char *kind)
{
    for (size_t i = 0; i < model_protobuf_messages_count; i++)
        if (string_equal(model_protobuf_messages[i].api_version, api_version) &&
            string_equal(model_protobuf_messages[i].name, kind))
            return find_field(&model_protobuf_messages[i], "status");
    return NULL;
}

json_t *model_status_check(const char *api_version, const char *kind, json_t *status,
                           enum model_unknown unknown, struct model_issues *ret_issues)
{
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "status");
    const struct protobuf_field *field = find_status(api_version, kind);
    struct model_checker checker;
    json_t *checked = NULL;
    model_json_prepare();
    *ret_issues = (struct model_issues){.items = NULL};
    model_checker_init(&checker, NULL, NULL, 0, ret_issues);
    checker.unknown = unknown;
    if (field == NULL)
        model_check_report(&checker, path, MODEL_REASON_FORBIDDEN, "this kind has no status");
    else if (status != NULL && !json_is_null(status))
        checked = check_value(&checker, field, status, path);
    return checked != NULL ? checked : model_json_require(json_object());
}

/* ---- Zero values */

static bool is_zero_scalar(const json_t *json)
{
    return json == NULL || json_is_null(json) || json_is_false(json) ||
           (json_is_integer(json) && json_integer_value(json) == 0) ||
           (json_is_string(json) && json_string_length(json) == 0);
}

static void normalize_field(const struct protobuf_field *field, json_t *parent)
{
    json_t *value = json_object_get(parent, field->name);
    bool is_integer = field->type == PROTOBUF_INT32 || field->type == PROTOBUF_INT64;
    if (field->form == PROTOBUF_ALWAYS && is_integer && value == NULL)
        json_object_set_new(parent, field->name, json_integer(0));
    else if (field->form == PROTOBUF_OMITEMPTY && field->type == PROTOBUF_MESSAGE && value == NULL)
        json_object_set_new(parent, field->name, json_object());
    else if (field->form == PROTOBUF_OMITEMPTY && is_zero_scalar(value))
        json_object_del(parent, field->name);
}

void model_status_normalize(const char *api_version, const char *kind, json_t *object)
{
    const struct protobuf_field *field = find_status(api_version, kind);
    if (field == NULL)
        return;
    const struct protobuf_message *message = &model_protobuf_messages[field->message_index];
    normalize_field(field, object);
    for (size_t i = 0; i < message->fields_count; i++)
        normalize_field(&model_protobuf_fields[message->first_field_index + i],
                        json_object_get(object, "status"));
}

bool model_status_is_same(const json_t *a, const json_t *b)
{
    json_t *left = (json_t *)(uintptr_t)a, *right = (json_t *)(uintptr_t)b;
    if (json_is_object(a) || json_is_object(b)) {
        JSON_OBJECT_FOREACH (key, value, left) {
            if (!model_status_is_same(value, json_object_get(b, key)))
                return false;
        }
        JSON_OBJECT_FOREACH (key, value, right) {
            if (json_object_get(a, key) == NULL && !model_status_is_same(NULL, value))
                return false;
        }
        return true;
    }
    if (!json_is_array(a) && !json_is_array(b))
        return json_equal(a, b) || (is_zero_scalar(a) && is_zero_scalar(b));
    for (size_t i = 0; i < json_array_size(a); i++)
        if (!model_status_is_same(json_array_get(a, i), json_array_get(b, i)))
            return false;
    return json_array_size(a) == json_array_size(b);
}
