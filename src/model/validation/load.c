#include "model/load.h"

#include <stdarg.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/schema/limits.h"
#include "model/schema/unsupported_kinds.h"
#include "model/validation/canonical.h"
#include "model/validation/suggest.h"
#include "src/model/encoding/json/json.h"
#include "src/model/encoding/yaml/document.h"
#include "src/model/kinds/removed_versions.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

/* --- kind lookup --- */

/* Appends the names of the user-writable kinds. */
static void append_served(struct buf *text)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (model_kind_info((enum model_kind)i)->writable)
            buf_printf(text, "%s%s", text->size_bytes > 0 ? ", " : "",
                       model_kind_info((enum model_kind)i)->name);
}

static void report_kind(struct model_checker *checker, const char *kind,
                        const struct model_path *path)
{
    buf_auto_t served = BUF_INIT;
    struct model_nearest nearest;
    const char *instead = model_unsupported_advice(kind);
    append_served(&served);
    model_nearest_init(&nearest, kind);
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (model_kind_info((enum model_kind)i)->writable)
            model_nearest_offer(&nearest, model_kind_info((enum model_kind)i)->name);
    if (instead != NULL)
        model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED, "%s is not supported: %s",
                           kind, instead);
    else if (nearest.best != NULL)
        model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED,
                           "unknown kind '%.*s'; did you mean %s?", MODEL_SHOWN_CHARS_MAX, kind,
                           nearest.best);
    else
        model_check_report(checker, path, MODEL_REASON_NOT_SUPPORTED,
                           "unknown kind '%.*s'; supported kinds are %s", MODEL_SHOWN_CHARS_MAX,
                           kind, buf_text(&served));
}

static const struct model_kind_info *kind_by_name(const char *kind)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++)
        if (string_equal(model_kind_info((enum model_kind)i)->name, kind))
            return model_kind_info((enum model_kind)i);
    return NULL;
}

/* Returns the value of apiVersion or kind, or reports an error and returns NULL. */
static const char *type_field(struct model_checker *checker, json_t *json, const char *key,
                              const char *example)
{
    const json_t *value = json_object_get(json, key);
    const struct model_path *path = MODEL_PATH_KEY(MODEL_PATH_ROOT, key);
    const char *text = json_string_value(value);
    if (value == NULL || json_is_null(value) || (text != NULL && text[0] == '\0')) {
        model_check_report(checker, path, MODEL_REASON_REQUIRED, "is required, for example %s",
                           example);
        return NULL;
    }
    if (text == NULL)
        model_check_report(checker, path, MODEL_REASON_TYPE_INVALID, "must be a string, not %s",
                           model_json_type_name(value));
    return text;
}

/* Returns the document's kind, or reports an error and returns NULL. */
static const struct model_kind_info *kind_of(struct model_checker *checker, json_t *json)
{
    const char *kind = type_field(checker, json, "kind", "Deployment");
    const struct model_kind_info *info = kind != NULL ? kind_by_name(kind) : NULL;
    const char *api_version =
        type_field(checker, json, "apiVersion", info != NULL ? info->api_version : "apps/v1");
    const struct model_path *kind_path = MODEL_PATH_KEY(MODEL_PATH_ROOT, "kind");
    if (kind == NULL)
        return NULL;
    if (info == NULL) {
        report_kind(checker, kind, kind_path);
        return NULL;
    }
    if (!info->writable) {
        model_check_report(checker, kind_path, MODEL_REASON_FORBIDDEN,
                           "%s objects are managed by the cluster and cannot be applied", kind);
        return NULL;
    }
    if (api_version != NULL && info->legacy_version != NULL &&
        string_equal(api_version, info->legacy_version->api_version)) {
        info->legacy_version->to_current(json);
        checker->is_legacy_version = true;
        return info;
    }
    if (api_version != NULL && model_removed_version_convert(json, info)) {
        model_check_warn(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "apiVersion"),
                         "removed from Kubernetes; converted to %s with its defaults",
                         info->api_version);
        return info;
    }
    if (api_version != NULL && !string_equal(api_version, info->api_version)) {
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "apiVersion"),
                           MODEL_REASON_NOT_SUPPORTED, "'%.*s' is not served for kind %s; use %s",
                           MODEL_SHOWN_CHARS_MAX, api_version, kind, info->api_version);
        return NULL;
    }
    return api_version != NULL ? info : NULL;
}

/* --- one document --- */

static void default_namespace(struct model_checker *checker, const struct model_kind_info *info,
                              json_t *object, const char *namespace_default)
{
    json_t *meta = json_object_get(object, "metadata");
    const struct model_path *path =
        MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, "metadata"), "namespace");
    if (!json_is_object(meta)) /* Its type has been reported. */
        return;
    bool given = json_object_get(meta, "namespace") != NULL;
    if (!info->namespaced && given) {
        if (checker->unknown == MODEL_UNKNOWN_REJECTED)
            model_check_warn(checker, path, "ignored: a %s is not namespaced", info->name);
        json_object_del(meta, "namespace");
    } else if (info->namespaced && !given) {
        if (model_format_fits(MODEL_FORMAT_LABEL_NAME, namespace_default))
            model_json_put(meta, "namespace", json_string(namespace_default));
        else
            model_check_report(checker, path, MODEL_REASON_INVALID,
                               "invalid value '%.*s': must be %s", MODEL_SHOWN_CHARS_MAX,
                               namespace_default, model_format_expected(MODEL_FORMAT_LABEL_NAME));
    }
}

void model_check_finish_object(struct model_checker *checker, const struct model_kind_info *info,
                               json_t *object, const char *namespace_default,
                               struct model_object *ret_object)
{
    default_namespace(checker, info, object, namespace_default);
    if (checker->errors_count > 0)
        return;
    const json_t *meta = json_object_get(object, "metadata");
    struct model_object object_out = {.canonical = NULL};
    if (!model_key_of(&object_out.key, info, model_json_text(meta, "namespace"),
                      field_text(meta, "name"))) {
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "metadata"),
                           MODEL_REASON_INVALID,
                           "the namespace or name is not valid for this kind");
        return;
    }
    object_out.canonical = model_json_dump(object, &object_out.size_bytes);
    size_t bytes_max = info->holds_data ? MODEL_DATA_OBJECT_BYTES_MAX : MODEL_OBJECT_BYTES_MAX;
    if (object_out.size_bytes > bytes_max) {
        model_check_report(checker, MODEL_PATH_ROOT, MODEL_REASON_TOO_LONG,
                           "the object is %zu bytes; the limit is %zu", object_out.size_bytes,
                           bytes_max);
        mem_free(object_out.canonical);
        return;
    }
    if (info->pod_keys != NULL && !checker->is_minimal)
        model_check_processes(checker, &object_out);
    if (checker->errors_count > 0) {
        mem_free(object_out.canonical);
        return;
    }
    if (checker->documents != NULL)
        object_out.position =
            model_documents_locate(checker->documents, checker->document, MODEL_PATH_ROOT);
    object_out.tree = checker->keeps_tree ? json_incref(object) : NULL;
    *ret_object = object_out;
}

/* Rejects an object with generateName but no name. Names are generated only for API create
 * requests. */
static void check_generated_name(struct model_checker *checker, json_t *json)
{
    const json_t *meta = json_object_get(json, "metadata");
    if (json_object_get(meta, "name") == NULL && json_object_get(meta, "generateName") != NULL)
        model_check_report(
            checker, MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, "metadata"), "generateName"),
            MODEL_REASON_INVALID,
            "would create a new object on every apply; set a name, or use `kubectl create -f`");
}

/* Validates the metadata of a custom object in a manifest, and keeps the rest for the server to
 * validate. It counts as namespaced, because only its definition says whether it is. */
static bool check_custom(struct model_checker *checker, json_t *json, const char *key_type,
                         const char *namespace_default, struct model_object *ret_object)
{
    struct model_kind_info info = model_kind_custom;
    json_auto_t *given = model_json_require(json_object());
    json_auto_t *object = model_json_require(json_copy(json));
    info.key_type = key_type;
    checker->kind = info.kind;
    for (size_t i = 0; i < info.schema->fields_count; i++)
        json_object_set(given, info.schema->fields[i].name,
                        json_object_get(json, info.schema->fields[i].name));
    check_generated_name(checker, json);
    json_auto_t *head = model_check_object(checker, info.schema, given, MODEL_PATH_ROOT);
    json_object_update(object, head);
    model_check_finish_object(checker, &info, object, namespace_default, ret_object);
    return checker->errors_count == 0;
}

/* Validates one document. Returns true and sets `ret_object`, or adds issues and returns false. */
static bool check_document(struct model_checker *checker, json_t *json,
                           const char *namespace_default, struct model_object *ret_object)
{
    if (!json_is_object(json)) {
        model_check_report(checker, MODEL_PATH_ROOT, MODEL_REASON_DOCUMENT,
                           "a document must be a map with apiVersion, kind and metadata, not %s",
                           model_json_type_name(json));
        return false;
    }
    struct error error = ERROR_INIT;
    if (model_measure(json, 0, MODEL_LIMITS_DEFAULT.nodes_max, &(size_t){0}, &error) < 0) {
        model_check_report(checker, MODEL_PATH_ROOT, MODEL_REASON_DOCUMENT, "%s", error.message);
        return false;
    }
    struct model_key custom;
    if (model_check_is_manifest(checker) &&
        model_key_of_custom(&custom, field_text(json, "apiVersion"), field_text(json, "kind"), "",
                            "-"))
        return check_custom(checker, json, custom.type, namespace_default, ret_object);
    const struct model_kind_info *info = kind_of(checker, json);
    if (info == NULL)
        return false;
    checker->kind = info->kind;
    check_generated_name(checker, json);
    json_auto_t *object = model_check_object(checker, info->schema, json, MODEL_PATH_ROOT);
    model_check_finish_object(checker, info, object, namespace_default, ret_object);
    return checker->errors_count == 0;
}

int model_load_json(json_t *json, const char *namespace_default, struct model_object *ret_object,
                    struct model_issues *ret_issues)
{
    return model_load_json_as(json, namespace_default, MODEL_UNKNOWN_REJECTED, ret_object,
                              ret_issues);
}

enum load_form { LOAD_TEXT, LOAD_TREE, LOAD_MINIMAL };

static int load_json(json_t *json, const char *namespace_default, enum model_unknown unknown,
                     enum load_form form, struct model_object *ret_object,
                     struct model_issues *ret_issues)
{
    model_json_prepare();
    *ret_issues = (struct model_issues){.items = NULL};
    struct model_checker checker;
    model_checker_init(&checker, NULL, NULL, 0, ret_issues);
    checker.unknown = unknown;
    checker.is_minimal = form == LOAD_MINIMAL;
    checker.keeps_tree = form == LOAD_TREE;
    struct model_object object;
    if (!check_document(&checker, json,
                        namespace_default != NULL ? namespace_default : MODEL_NAMESPACE_DEFAULT,
                        &object))
        return -1;
    *ret_object = object;
    return 0;
}

int model_load_json_as(json_t *json, const char *namespace_default, enum model_unknown unknown,
                       struct model_object *ret_object, struct model_issues *ret_issues)
{
    return load_json(json, namespace_default, unknown, LOAD_TEXT, ret_object, ret_issues);
}

int model_load_json_tree(json_t *json, const char *namespace_default, enum model_unknown unknown,
                         struct model_object *ret_object, struct model_issues *ret_issues)
{
    return load_json(json, namespace_default, unknown, LOAD_TREE, ret_object, ret_issues);
}

int model_load_json_minimal(json_t *json, const char *namespace_default,
                            struct model_object *ret_object)
{
    struct model_issues issues;
    int result = load_json(json, namespace_default, MODEL_UNKNOWN_DROPPED, LOAD_MINIMAL, ret_object,
                           &issues);
    model_issues_fini(&issues);
    return result;
}

void model_check_derived(struct model_checker *checker, json_t *json,
                         struct model_issues *ret_issues)
{
    struct model_checker derived;
    struct model_object object;
    *ret_issues = (struct model_issues){.items = NULL};
    model_checker_init(&derived, NULL, NULL, 0, ret_issues);
    derived.process_bytes = checker->process_bytes;
    if (check_document(&derived, json, MODEL_NAMESPACE_DEFAULT, &object))
        model_object_fini(&object);
    checker->process_bytes = derived.process_bytes;
}

char *model_dump_generated(const json_t *json, size_t *ret_size_bytes)
{
    return model_json_dump(json, ret_size_bytes);
}

int model_canonicalize(json_t *json, char **ret_text, size_t *ret_size_bytes, struct error *error)
{
    struct model_object object;
    struct model_issues issues;
    int result = model_load_json(json, NULL, &object, &issues);
    for (size_t i = 0; result != 0 && i < issues.count; i++) {
        if (issues.items[i].warning)
            continue;
        struct buf text;
        buf_init(&text, 8192);
        model_issue_format(&issues.items[i], NULL, &text);
        error_set(error, ERROR_INVALID, "%s", buf_text(&text));
        buf_fini(&text);
        break;
    }
    if (result == 0) {
        *ret_text = object.canonical;
        *ret_size_bytes = object.size_bytes;
    }
    model_issues_fini(&issues);
    return result;
}

/* --- a whole file --- */

__attribute__((format(printf, 3, 4))) static void
add_file_issue(struct model_issues *issues, struct model_position position, const char *format, ...)
{
    struct model_issue issue = {.reason = MODEL_REASON_DOCUMENT, .position = position};
    va_list arguments;
    va_start(arguments, format);
    model_issues_add(issues, &issue, "", format, arguments);
    va_end(arguments);
}

/* Reports an error and returns true if an earlier document in the file has the same key. */
static bool is_repeated(struct model_checker *checker, const struct model_objects *objects,
                        const struct model_object *object)
{
    for (size_t i = 0; i < objects->count; i++) {
        if (memcmp(&objects->items[i].key, &object->key, sizeof(object->key)) != 0)
            continue;
        model_check_report(checker,
                           MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, "metadata"), "name"),
                           MODEL_REASON_DUPLICATE, "%s '%s' is already defined on line %u",
                           model_kind_info(object->key.kind)->name, object->key.name,
                           objects->items[i].position.line);
        return true;
    }
    return false;
}

static void load_all(const struct model_documents *documents, const char *namespace_default,
                     struct model_objects *objects, struct model_issues *issues)
{
    for (size_t i = 0; i < documents->count; i++) {
        struct model_checker checker;
        struct model_object object;
        model_checker_init(&checker, documents, &documents->items[i], i, issues);
        bool good = check_document(&checker, documents->items[i].json, namespace_default, &object);
        if (good && is_repeated(&checker, objects, &object)) {
            model_object_fini(&object);
        } else if (good) {
            object.source = json_incref(documents->items[i].json);
            MEM_GROW(objects->items, objects->count, objects->capacity);
            objects->items[objects->count++] = object;
        }
        model_checker_finish(&checker);
    }
}

int model_load(const void *text, size_t size_bytes, const char *namespace_default,
               const struct model_limits *limits, struct model_objects *ret_objects,
               struct model_issues *ret_issues)
{
    const struct model_limits usual = MODEL_LIMITS_DEFAULT;
    *ret_objects = (struct model_objects){.items = NULL};
    *ret_issues = (struct model_issues){.items = NULL};
    struct model_documents documents;
    struct model_position position;
    struct error error = ERROR_INIT;
    if (model_documents_read(text, size_bytes, limits != NULL ? limits : &usual, &documents,
                             &position, &error) != 0) {
        add_file_issue(ret_issues, position, "%s", error.message);
        return -1;
    }
    if (documents.count == 0)
        add_file_issue(ret_issues, position, "no objects found");
    load_all(&documents, namespace_default != NULL ? namespace_default : MODEL_NAMESPACE_DEFAULT,
             ret_objects, ret_issues);
    model_documents_fini(&documents);
    if (ret_issues->errors_count == 0)
        return 0;
    model_objects_fini(ret_objects);
    return -1;
}

json_t *model_object_tree(struct model_object *object)
{
    if (object->tree == NULL)
        object->tree = model_body_parse(model_object_body(object));
    return object->tree;
}

void model_object_set(struct model_object *object, const json_t *json)
{
    mem_free(object->canonical);
    object->canonical = model_json_dump(json, &object->size_bytes);
}

void model_object_fini(struct model_object *object)
{
    json_decref(object->tree);
    json_decref(object->source);
    mem_free(object->canonical);
    *object = (struct model_object){.canonical = NULL};
}

void model_objects_fini(struct model_objects *objects)
{
    for (size_t i = 0; i < objects->count; i++)
        model_object_fini(&objects->items[i]);
    mem_free(objects->items);
    *objects = (struct model_objects){.items = NULL};
}
