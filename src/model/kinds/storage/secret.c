/* core/v1 Secret: sensitive data that pods use as environment variables and files. It is never
 * written to disk in plaintext. */
#include <string.h>

#include "base/array.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/schema/limits.h"
#include "src/model/kinds/common.h"

/* The keys that each Secret type requires, as in Kubernetes. */
static const struct {
    const char *type;
    const char *keys[3]; /* NULL-terminated. */
    bool one_is_enough;
    bool json;
} types[] = {
    {"kubernetes.io/tls", {"tls.crt", "tls.key"}, false, false},
    {"kubernetes.io/dockerconfigjson", {".dockerconfigjson"}, false, true},
    {"kubernetes.io/dockercfg", {".dockercfg"}, false, true},
    {"kubernetes.io/basic-auth", {"username", "password"}, true, false},
    {"kubernetes.io/ssh-auth", {"ssh-privatekey"}, false, false},
};

static void check_json(struct model_checker *checker, const char *encoded,
                       const struct model_path *path)
{
    buf_auto_t text = BUF_INIT;
    base64_decode(encoded, &text);
    struct error ignored = ERROR_INIT;
    json_auto_t *json = model_parse_bounded(bytes_of_buf(&text), MODEL_OBJECT_VALUES_MAX, &ignored);
    if (!json_is_object(json))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must be a base64-encoded Docker configuration in JSON");
}

#define ACCOUNT_ANNOTATION "kubernetes.io/service-account.name"

static void check_type(struct model_checker *checker, const json_t *object,
                       const struct model_path *path)
{
    const char *type = model_json_text(object, "type");
    const json_t *data = json_object_get(object, "data");
    const struct model_path *at = MODEL_PATH_KEY(path, "data");
    const json_t *annotations = json_object_get(json_object_get(object, "metadata"), "annotations");
    if (type != NULL && string_equal(type, "kubernetes.io/service-account-token") &&
        model_json_text(annotations, ACCOUNT_ANNOTATION) == NULL)
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations"),
                           MODEL_REASON_REQUIRED,
                           "must name the token's service account in " ACCOUNT_ANNOTATION);
    for (size_t i = 0; i < ARRAY_LENGTH(types) && type != NULL; i++) {
        if (!string_equal(types[i].type, type))
            continue;
        bool has_enough = false;
        for (const char *const *key = types[i].keys; *key != NULL && types[i].one_is_enough; key++)
            has_enough = has_enough || json_object_get(data, *key) != NULL;
        for (const char *const *key = types[i].keys; *key != NULL && !has_enough; key++) {
            const char *value = model_json_text(data, *key);
            if (value == NULL)
                model_check_report(checker, MODEL_PATH_MAP_KEY(at, *key), MODEL_REASON_REQUIRED,
                                   "%s required for type %s",
                                   types[i].one_is_enough ? "one of the keys is" : "is", type);
            else if (types[i].json)
                check_json(checker, value, MODEL_PATH_MAP_KEY(at, *key));
        }
    }
}

/* Merges the write-only stringData into data and normalizes the base64 encoding. Returns the
 * decoded size. */
static size_t normalize_data(json_t *object)
{
    json_t *data = json_object_get(object, "data"),
           *strings = json_object_get(object, "stringData");
    json_t *normalized = model_json_require(json_object());
    size_t size_bytes = 0;
    buf_auto_t bytes = BUF_INIT, text = BUF_INIT;
    JSON_OBJECT_FOREACH (key, value, data) {
        buf_clear(&bytes);
        buf_clear(&text);
        base64_decode(json_text(value), &bytes);
        base64_encode(bytes_of_buf(&bytes), &text);
        size_bytes += json_object_get(strings, key) == NULL ? bytes.size_bytes : 0;
        model_json_put(normalized, key, json_string(buf_text(&text)));
    }
    JSON_OBJECT_FOREACH (key, value, strings) {
        const struct bytes plain = {(const uint8_t *)json_text(value), json_string_length(value)};
        buf_clear(&text);
        base64_encode(plain, &text);
        size_bytes += plain.size_bytes;
        model_json_put(normalized, key, json_string(buf_text(&text)));
    }
    json_object_del(object, "stringData");
    json_object_del(object, "data");
    if (json_object_size(normalized) > 0)
        model_json_put(object, "data", normalized);
    else
        json_decref(normalized);
    return size_bytes;
}

void model_check_secret(struct model_checker *checker, json_t *object,
                        const struct model_path *path)
{
    model_check_data_size(checker, normalize_data(object), path);
    check_type(checker, object, path);
}

static void check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    static const char *const fixed[] = {"data", "immutable"};
    model_check_immutable(checker, before, after, fixed, ARRAY_LENGTH(fixed), "Secret");
    const char *was = model_json_text(before, "type"), *is = model_json_text(after, "type");
    if (was != NULL && is != NULL && !string_equal(was, is))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, "type"), MODEL_REASON_INVALID,
                           "field is immutable (currently %.*s); delete the Secret first",
                           MODEL_SHOWN_CHARS_MAX, was);
}

static void fill_type(const json_t *object, struct model_cell *cell)
{
    const char *type = model_json_text(object, "type");
    buf_append_text(&cell->text, string_or_empty(type));
}

static void fill_data(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%zu", json_object_size(json_object_get(object, "data")));
}

static const struct model_column columns[] = {
    {"Type", "string", false, fill_type, NULL},
    {"Data", "string/integer", false, fill_data, NULL},
    MODEL_COLUMN_AGE,
};

static const char *const selectable[] = {"type", NULL};

const struct model_kind_info model_kind_secret = {
    .kind = MODEL_KIND_SECRET,
    MODEL_CORE_V1,
    .name = "Secret",
    .plural = "secrets",
    .singular = "secret",
    .namespaced = true,
    .writable = true,
    .sealed = true,
    .holds_data = true,
    .schema = &model_schema_secret,
    .check_update = check_update,
    .selectable = selectable,
    MODEL_LIST(columns),
};
