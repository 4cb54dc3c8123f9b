#include "src/model/patch/managed_view.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/protobuf_tables.h"
#include "model/object/implied_defaults.h"
#include "model/validation/status.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"

/* ---- API versions */

/* The schemas of the legacy versions list only the fields that are not atomic. */
#define METADATA                                                                                   \
    {.name = "metadata", .type = MODEL_TYPE_OBJECT, .object = &model_schema_object_meta}

static const struct model_schema_field autoscaler_fields[] = {
    METADATA,
    {.name = "spec", .type = MODEL_TYPE_OBJECT, .shape = MODEL_SHAPE_MAP},
};
static const struct model_schema_field event_fields[] = {
    METADATA,
    {.name = "deprecatedSource"},
    {.name = "series"},
};
static const struct model_schema_object autoscaler_schema = {
    "HorizontalPodAutoscaler", autoscaler_fields, ARRAY_LENGTH(autoscaler_fields), NULL};
static const struct model_schema_object event_schema = {"Event", event_fields,
                                                        ARRAY_LENGTH(event_fields), NULL};
static const struct model_schema_object *const legacy_schemas[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_EVENT] = &event_schema,
    [MODEL_KIND_HORIZONTALPODAUTOSCALER] = &autoscaler_schema,
};

bool managed_type_is_status(const struct managed_type *type)
{
    return type->kind->schema != NULL &&
           type->kind->schema->name == model_schema_status_document.name;
}

bool managed_type_has_status(const struct managed_type *type)
{
    const struct model_custom_version *version =
        type->foreign != NULL ? type->foreign : type->kind->custom;
    return managed_type_is_status(type) || (version != NULL && !version->has_status);
}

static struct managed_type converted_type(struct managed_type type, const char *api_version)
{
    const struct model_custom_version *version =
        model_definition_api_version(type.kind->custom->definition, api_version);
    if (version == NULL || version == type.kind->custom)
        return type;
    type.foreign = version;
    type.api_version = version->api_version;
    type.schema = managed_type_is_status(&type) ? version->status_schema : version->info.schema;
    return type;
}

struct managed_type managed_type_of(const struct model_kind_info *kind, const char *api_version)
{
    struct managed_type type = {
        .kind = kind, .api_version = kind->api_version, .schema = kind->schema};
    if (kind->custom != NULL && kind->custom->definition->webhook != NULL)
        return converted_type(type, api_version);
    if (kind->is_custom) /* Without a conversion webhook, all versions have the same fields. */
        type.api_version = api_version;
    if (kind->legacy_version == NULL ||
        !string_equal(api_version, kind->legacy_version->api_version))
        return type;
    type.legacy = kind->legacy_version;
    type.api_version = type.legacy->api_version;
    if (!managed_type_is_status(&type) && legacy_schemas[kind->kind] != NULL)
        type.schema = legacy_schemas[kind->kind];
    return type;
}

void managed_convert(const struct managed_type *type, json_t *document)
{
    const struct managed_type own = managed_type_of(type->kind, field_text(document, "apiVersion"));
    if (type->legacy != NULL && own.legacy == NULL)
        type->legacy->from_current(document);
    else if (type->legacy == NULL && own.legacy != NULL)
        own.legacy->to_current(document);
}

/* ---- Fields that nobody owns */

static const bool has_unowned_spec[MODEL_KINDS_COUNT] = {
    [MODEL_KIND_CERTIFICATESIGNINGREQUEST] = true,
};

json_t *managed_strip(const struct managed_type *type, json_t *document)
{
    static const char *const own[] = {"apiVersion", "kind", "shoal"};
    static const char *const owned[] = {"annotations", "finalizers", "generateName", "labels",
                                        "ownerReferences"};
    json_t *copy = model_json_require(document != NULL ? json_copy(document) : json_object());
    json_t *metadata = model_json_require(json_object());
    for (size_t i = 0; i < ARRAY_LENGTH(own); i++)
        json_object_del(copy, own[i]);
    if (!managed_type_has_status(type))
        json_object_del(copy, "status");
    if (has_unowned_spec[type->kind->kind])
        json_object_del(copy, "spec");
    for (size_t i = 0; i < ARRAY_LENGTH(owned); i++)
        json_object_set(metadata, owned[i],
                        json_object_get(json_object_get(copy, "metadata"), owned[i]));
    model_json_put(copy, "metadata", metadata);
    return copy;
}

/* ---- Fields that the server chooses */

#define STEPS_MAX 5

/* Kubernetes sets these fields after it has recorded the manager, so a client owns one only if its
 * request has it. */
static const struct chosen {
    enum model_kind kind;
    const char *steps[STEPS_MAX + 1]; /* A list stands for all of its items. */
    const char *default_of; /* It is an ordinary default if the request has this string. */
    bool is_reserved;       /* Only the server sets it, so nobody ever owns it. */
} chosen[] = {
    {MODEL_KIND_DEPLOYMENT,
     .steps = {"metadata", "annotations", "deployment.kubernetes.io/revision"}},
    {MODEL_KIND_JOB, .steps = {"spec", "selector"}},
    {MODEL_KIND_JOB,
     .steps = {"spec", "template", "metadata", "labels", "batch.kubernetes.io/job-name"}},
    {MODEL_KIND_JOB, .steps = {"spec", "template", "metadata", "labels", "job-name"}},
    {MODEL_KIND_LEASE, {"metadata", "annotations", "shoal.dev/fencing-token"}, .is_reserved = true},
    {MODEL_KIND_NAMESPACE,
     {"metadata", "labels", "kubernetes.io/metadata.name"},
     .default_of = "metadata.name"},
    {MODEL_KIND_NAMESPACE, .steps = {"spec", "finalizers"}},
    {MODEL_KIND_POD, .steps = {"spec", "overhead"}},
    {MODEL_KIND_POD, {"spec", "serviceAccount"}, .default_of = "spec.serviceAccountName"},
    {MODEL_KIND_POD, {"spec", "serviceAccountName"}, .default_of = "spec.serviceAccount"},
    {MODEL_KIND_SERVICE, .steps = {"spec", "clusterIP"}},
    {MODEL_KIND_SERVICE, .steps = {"spec", "clusterIPs"}},
    {MODEL_KIND_SERVICE, .steps = {"spec", "healthCheckNodePort"}},
    {MODEL_KIND_SERVICE, .steps = {"spec", "ipFamilies"}},
    {MODEL_KIND_SERVICE, .steps = {"spec", "ipFamilyPolicy"}},
    {MODEL_KIND_SERVICE, .steps = {"spec", "ports", "nodePort"}},
};

static void drop_unrequested(json_t *parent, const json_t *request, const char *const *steps)
{
    json_t *child = json_object_get(parent, steps[0]);
    const json_t *requested = json_object_get(request, steps[0]);
    if (steps[1] == NULL) {
        if (model_status_is_same(requested, NULL))
            json_object_del(parent, steps[0]);
        return;
    }
    for (size_t i = 0; i < json_array_size(child); i++)
        drop_unrequested(json_array_get(child, i), json_array_get(requested, i), steps + 1);
    drop_unrequested(child, requested, steps + 1);
}

static void drop_chosen(const struct chosen *row, json_t *view, const json_t *request)
{
    bool is_default = row->default_of != NULL && field_text(request, row->default_of)[0] != '\0';
    if (row->is_reserved)
        drop_unrequested(view, NULL, row->steps);
    else if (request != NULL && !is_default)
        drop_unrequested(view, request, row->steps);
}

/* ---- Go's zero values */

/* Returns what Go encodes for a field that is not set, or NULL if it omits the field. */
static json_t *zero_value(const struct protobuf_message *message,
                          const struct protobuf_field *field)
{
    /* The only list of named items that is not marked omitempty. */
    if (field->form == PROTOBUF_LIST && string_equal(message->name, "PodSpec"))
        return string_equal(field->name, "containers") ? json_null() : NULL;
    if (field->form != PROTOBUF_ALWAYS && field->form != PROTOBUF_OMITEMPTY)
        return NULL;
    switch (field->type) {
    case PROTOBUF_MESSAGE:
        return json_object();
    case PROTOBUF_QUANTITY:
        return json_string("0");
    case PROTOBUF_INT_OR_STRING:
        return json_integer(0);
    case PROTOBUF_TIME:
    case PROTOBUF_MICRO_TIME:
        return !string_equal(field->name, "creationTimestamp") ? json_null() : NULL;
    case PROTOBUF_STRING:
        return field->form == PROTOBUF_ALWAYS ? json_string("") : NULL;
    case PROTOBUF_BOOL:
        return field->form == PROTOBUF_ALWAYS ? json_false() : NULL;
    case PROTOBUF_INT32:
    case PROTOBUF_INT64:
        return field->form == PROTOBUF_ALWAYS ? json_integer(0) : NULL;
    case PROTOBUF_BYTES:
    case PROTOBUF_DOUBLE:
    case PROTOBUF_RAW_JSON:
    case PROTOBUF_STRINGS:
        break;
    }
    return NULL;
}

/* Returns true if Go cannot tell the value from one that is not set. */
static bool is_unset(const struct protobuf_field *field, const json_t *value)
{
    if (json_is_null(value))
        return true;
    if (field->form == PROTOBUF_LIST || field->form == PROTOBUF_MAP)
        return json_array_size(value) + json_object_size(value) == 0;
    return field->form == PROTOBUF_OMITEMPTY && field->type != PROTOBUF_MESSAGE &&
           model_status_is_same(value, NULL);
}

static void set_zero_values(json_t *object, const struct protobuf_message *message)
{
    for (size_t i = 0; i < message->fields_count && json_is_object(object); i++) {
        const struct protobuf_field *field = &model_protobuf_fields[message->first_field_index + i];
        json_t *value =
            field->form == PROTOBUF_INLINE ? object : json_object_get(object, field->name);
        if (value != object && (value == NULL || is_unset(field, value))) {
            if (value != NULL)
                json_object_del(object, field->name);
            value = zero_value(message, field);
            if (value != NULL)
                model_json_put(object, field->name, value);
        }
        if (field->type != PROTOBUF_MESSAGE || field->form == PROTOBUF_MAP)
            continue;
        const struct protobuf_message *inner = &model_protobuf_messages[field->message_index];
        JSON_ARRAY_FOREACH (item, value)
            set_zero_values(item, inner);
        set_zero_values(value, inner);
    }
}

/* Returns NULL for Shoal's own kinds. */
static const struct protobuf_message *message_of(const struct managed_type *type)
{
    for (size_t i = 0; i < model_protobuf_messages_count; i++) {
        const struct protobuf_message *message = &model_protobuf_messages[i];
        if (message->api_version[0] != '\0' && string_equal(message->name, type->kind->name) &&
            string_equal(message->api_version, type->api_version))
            return message;
    }
    return NULL;
}

/* ---- Views */

/* Returns the member of the spec that holds the pod template, or NULL. */
static const char *template_key(const struct model_kind_info *kind)
{
    return kind->pod_keys != NULL && kind->pod_keys[0] != NULL ? kind->pod_keys[1] : NULL;
}

bool managed_same_template(const struct model_kind_info *kind, const json_t *a, const json_t *b)
{
    const char *key = template_key(kind);
    return key != NULL && json_equal(json_object_get(json_object_get(a, "spec"), key),
                                     json_object_get(json_object_get(b, "spec"), key));
}

json_t *managed_view(const struct managed_type *type, json_t *document, const json_t *request,
                     bool skips_template)
{
    const struct protobuf_message *message = message_of(type);
    json_auto_t *stripped = managed_strip(type, document);
    if (skips_template) {
        json_object_set_new(stripped, "spec", json_copy(json_object_get(stripped, "spec")));
        json_object_del(json_object_get(stripped, "spec"), template_key(type->kind));
    }
    json_t *view = model_json_copy(stripped);
    if (document != NULL && !managed_type_is_status(type))
        model_implied_add(type->kind, view);
    for (size_t i = 0; i < ARRAY_LENGTH(chosen); i++)
        if (chosen[i].kind == type->kind->kind)
            drop_chosen(&chosen[i], view, request);
    json_object_set(view, "apiVersion", json_object_get(document, "apiVersion"));
    managed_convert(type, view);
    json_object_del(view, "apiVersion");
    if (message != NULL)
        set_zero_values(view, message);
    return view;
}
