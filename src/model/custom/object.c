#include "model/custom/object.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/schema/limits.h"
#include "src/model/custom/rules.h"

/* Each field appears this much deeper in metadata.managedFields, which clients send back. */
#define MANAGED_DEPTH 6
/* The largest magnitude up to which a double holds every integer. */
#define EXACT_MAX 9007199254740992.0

/* Returns a deep copy. As in Kubernetes, a number such as 1.0 becomes an integer. */
static json_t *copy_value(json_t *value)
{
    const double number = json_real_value(value);
    if (json_is_real(value) && number > -EXACT_MAX && number < EXACT_MAX &&
        !((double)(json_int_t)number < number || (double)(json_int_t)number > number))
        return model_json_require(json_integer((json_int_t)number));
    if (!json_is_object(value) && !json_is_array(value))
        return json_incref(value);
    json_t *copy = model_json_require(json_is_object(value) ? json_object() : json_array());
    JSON_ARRAY_FOREACH (item, value)
        model_json_push(copy, copy_value(item));
    JSON_OBJECT_FOREACH (name, member, value)
        model_json_put(copy, name, copy_value(member));
    return copy;
}

static void begin(const struct model_custom_write *write, struct model_checker *checker,
                  struct model_issues *ret_issues)
{
    model_json_prepare();
    *ret_issues = (struct model_issues){.items = NULL};
    model_checker_init(checker, NULL, NULL, 0, ret_issues);
    checker->kind = MODEL_KIND_CUSTOM;
    checker->unknown = write->unknown;
}

/* Returns a pruned and defaulted copy of the document, without metadata. */
static json_t *coerce(struct model_checker *checker, const struct model_custom_write *write)
{
    struct error error = ERROR_INIT;
    json_auto_t *content = model_json_require(json_copy(write->document));
    json_object_del(content, "metadata");
    json_object_del(content, "shoal");
    json_t *object = copy_value(content);
    structural_prune(checker, write->version->schema, true, object, MODEL_PATH_ROOT);
    if (!structural_default(write->version->schema, object))
        model_check_report(checker, MODEL_PATH_ROOT, MODEL_REASON_TOO_MANY,
                           "the object is too large with the defaults of its schema");
    else if (model_measure(object, MANAGED_DEPTH, MODEL_OBJECT_VALUES_MAX, &(size_t){0}, &error) <
             0)
        model_check_report(checker, MODEL_PATH_ROOT, MODEL_REASON_DOCUMENT, "%s", error.message);
    return object;
}

/* Checks the field that the scale subresource reads through `name`, such as "specReplicasPath". */
static void check_replicas(struct model_checker *checker,
                           const struct model_custom_version *version, const json_t *object,
                           const char *name)
{
    const char *path = field_text(field_at(version->spec, "subresources.scale"), name);
    const json_t *count = path[0] == '.' ? field_at(object, path + 1) : NULL;
    if (count != NULL && (!json_is_integer(count) || json_integer_value(count) < 0 ||
                          json_integer_value(count) > INT32_MAX))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, path), MODEL_REASON_INVALID,
                           "should be a non-negative 32-bit integer");
}

static void add_metadata(struct model_checker *checker, const struct model_custom_write *write,
                         json_t *object)
{
    json_auto_t *given = model_json_require(json_pack(
        "{s:O*, s:O*, s:O*}", "apiVersion", json_object_get(write->document, "apiVersion"), "kind",
        json_object_get(write->document, "kind"), "metadata",
        json_object_get(write->document, "metadata")));
    json_auto_t *head =
        model_check_object(checker, model_kind_custom.schema, given, MODEL_PATH_ROOT);
    if (!string_equal(field_text(head, "apiVersion"), write->version->api_version))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "apiVersion"),
                           MODEL_REASON_INVALID, "must be %s, as in the URL",
                           write->version->api_version);
    json_object_update(object, head);
}

int model_custom_load(const struct model_custom_write *write, const char *namespace_default,
                      struct model_object *ret_object, struct model_issues *ret_issues)
{
    const struct model_custom_version *version = write->version;
    int64_t steps_left = STRUCTURAL_STEPS_MAX;
    struct model_checker checker;
    begin(write, &checker, ret_issues);
    json_auto_t *object = coerce(&checker, write);
    add_metadata(&checker, write, object);
    if (version->has_status) { /* The write leaves the status as it is. */
        json_object_del(object, "status");
        json_object_set(object, "status", json_object_get(write->old, "status"));
    }
    if (!write->skips_schema)
        structural_validate(&checker, version->schema, object, write->old, MODEL_PATH_ROOT,
                            &steps_left);
    check_replicas(&checker, version, object, "specReplicasPath");
    if (version->has_rules && !write->skips_schema)
        rules_validate(&checker, version->schema, object, write->old);
    if (version->has_status)
        json_object_del(object, "status");
    else
        check_replicas(&checker, version, object, "statusReplicasPath");
    model_check_finish_object(
        &checker, &version->info, object,
        namespace_default != NULL ? namespace_default : MODEL_NAMESPACE_DEFAULT, ret_object);
    return checker.errors_count == 0 ? 0 : -1;
}

/* Rules anywhere in the schema can mention the status, so they see the whole object. */
static void check_status_rules(struct model_checker *checker,
                               const struct model_custom_write *write, json_t *status)
{
    json_auto_t *object = model_json_require(json_copy((json_t *)(uintptr_t)write->old));
    json_object_del(object, "shoal");
    json_object_del(object, "status");
    json_object_set(object, "status", status);
    rules_validate(checker, write->version->schema, object, write->old);
}

json_t *model_custom_check_status(const struct model_custom_write *write,
                                  struct model_issues *ret_issues)
{
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "status");
    int64_t steps_left = STRUCTURAL_STEPS_MAX;
    struct model_checker checker;
    begin(write, &checker, ret_issues);
    json_t *object = coerce(&checker, write), *status = json_object_get(object, "status");
    if (json_is_object(status) && !write->skips_schema)
        structural_validate(&checker, schema_property(write->version->schema, "status"), status,
                            json_object_get(write->old, "status"), path, &steps_left);
    else if (status != NULL && !json_is_null(status) && !json_is_object(status))
        model_check_report(&checker, path, MODEL_REASON_TYPE_INVALID, "must be of type object");
    check_replicas(&checker, write->version, object, "statusReplicasPath");
    if (write->version->has_rules && !write->skips_schema)
        check_status_rules(&checker, write, status);
    status = json_is_object(status) ? json_incref(status) : model_json_require(json_object());
    json_decref(object);
    return status;
}

/* ---- Versions */

void model_custom_prune(const struct model_custom_version *version, json_t *object)
{
    json_t *extension = json_incref(json_object_get(object, "shoal"));
    model_json_put(object, "apiVersion", json_string(version->api_version));
    structural_prune(NULL, version->schema, true, object, MODEL_PATH_ROOT);
    json_object_set_new(object, "shoal", extension);
}

void model_custom_complete(const struct model_custom_version *version, json_t *object)
{
    model_custom_prune(version, object);
    (void)structural_default(version->schema, object);
}

/* ---- What the core reads */

void model_custom_set_origin(const char *name, const uint8_t uid[static 16], json_t *object)
{
    char text[MODEL_UID_TEXT_BYTES];
    model_json_put(object, "shoal",
                   json_pack("{s:s, s:s}", "definition", name, "uid", model_uid_format(uid, text)));
}

bool model_custom_status_is_superseded(struct bytes body, uint64_t status_hlc)
{
    const struct bytes mark = slice_member(slice_from_member(body, "shoal"), "status");
    char text[24];
    return slice_text(mark, text, sizeof(text)) && strtoull(text, NULL, 10) == status_hlc;
}

void model_custom_supersede_status(uint64_t status_hlc, json_t *object)
{
    model_json_put(json_object_get(object, "shoal"), "status",
                   json_sprintf("%" PRIu64, status_hlc));
}

bool model_custom_origin(struct bytes body, struct model_owner *ret_definition)
{
    const struct bytes origin = slice_member(body, "shoal");
    char name[MODEL_NAME_CHARS_MAX + 1], uid[MODEL_UID_TEXT_BYTES];
    struct model_key key;
    if (!slice_text(slice_member(origin, "definition"), name, sizeof(name)) ||
        !slice_text(slice_member(origin, "uid"), uid, sizeof(uid)) ||
        !model_uid_parse(uid, ret_definition->uid) ||
        !model_key_set(&key, MODEL_KIND_CUSTOMRESOURCEDEFINITION, "", name))
        return false;
    model_key_format(&key, ret_definition->key);
    return true;
}

bool model_custom_cluster_key(const char *key, char ret_text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key parsed;
    if (!string_has_prefix(key, MODEL_CUSTOM_PREFIX) || !model_key_parse(key, &parsed) ||
        parsed.namespace_name[0] == '\0')
        return false;
    parsed.namespace_name[0] = '\0';
    model_key_format(&parsed, ret_text);
    return true;
}
