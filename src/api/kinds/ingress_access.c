/* Reads the users and API keys of an Ingress, and finds the access rules that cannot be applied. */
#include "src/api/kinds/ingress_access.h"

#include <string.h>

#include "api/ingress.h"
#include "api/vault.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "htpasswd/htpasswd.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/api_key.h"
#include "service/ingress.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"

#define KEY_LINE_START HTPASSWD_KEY_USER ":" HTPASSWD_KEY_SCHEME
static_assert(sizeof(KEY_LINE_START ":\n") - 1 == MODEL_API_KEY_OVERHEAD_BYTES &&
                  MODEL_API_KEYS_BYTES_MAX <= INGRESS_USERS_BYTES_MAX,
              "the keys that the CLI accepts must fit");

/* Maximum total size of the Secrets of a group of keys, which are read in one event loop iteration.
 */
#define KEY_SECRETS_BYTES_MAX ((size_t)2 << 20)
/* Maximum routes of one Ingress whose endpoints are checked. Each may need another Ingress and its
 * Secrets. */
#define CHECKED_ROUTES_MAX 16

/* Returns the decrypted Secret, or NULL. */
static json_t *open_secret(const struct api_host *host, const struct store_object *object,
                           struct error *error)
{
    json_auto_t *secret = model_stored_parse(object->body.data, object->body.size_bytes);
    return vault_open(host, object->key, secret, error) == 0 ? json_incref(secret) : NULL;
}

/* ---- API keys */

/* Appends the line for an API key, or returns false if it is not valid. The trailing line break
 * of a file is not part of the key. */
static bool take_api_key(const json_t *secret, const char *name, struct buf *users)
{
    buf_auto_t key = BUF_INIT;
    base64_decode(field_text(secret, "data." MODEL_API_KEY_ENTRY), &key);
    while (key.size_bytes > 0 && memchr("\r\n", key.data[key.size_bytes - 1], 2) != NULL)
        key.data[--key.size_bytes] = '\0';
    if (strlen(buf_text(&key)) != key.size_bytes || !model_is_api_key(buf_text(&key)))
        return false;
    buf_printf(users, KEY_LINE_START "%s:%s\n", buf_text(&key), name);
    return true;
}

/* A key is revoked even if a finalizer keeps its Secret. */
static bool is_live_key(const struct store_object *object)
{
    char type[sizeof(MODEL_API_KEY_SECRET_TYPE)];
    return slice_text(slice_member(object->body, "type"), type, sizeof(type)) &&
           string_equal(type, MODEL_API_KEY_SECRET_TYPE) &&
           slice_member(slice_from_member(object->body, "metadata"), "deletionTimestamp")
                   .size_bytes == 0;
}

/* An invalid key is left out and added to `faults`, which may be NULL. */
static int read_api_keys(const struct api_host *host, const struct model_ingress *ingress,
                         struct buf *users, struct ingress_faults *faults, struct error *error)
{
    const char *group = ingress->access.secret;
    buf_auto_t prefix = BUF_INIT;
    size_t read_bytes = 0;
    buf_printf(&prefix, "%s%s.", MODEL_KEY_PREFIX(&model_kind_secret, ingress->namespace_name),
               group);
    CORE_OBJECTS_FOREACH (object, host->core, buf_text(&prefix)) {
        const char *name = model_api_key_name(group, strrchr(object->key, '/') + 1);
        if ((read_bytes += object->body.size_bytes) > KEY_SECRETS_BYTES_MAX)
            return error_set(error, ERROR_LIMIT,
                             "the Secrets named %s.* are limited to %zu MiB in total", group,
                             KEY_SECRETS_BYTES_MAX >> 20);
        if (name == NULL || !is_live_key(object))
            continue;
        json_auto_t *secret = open_secret(host, object, error);
        if (secret == NULL)
            return -1;
        if (!take_api_key(secret, name, users) && faults != NULL)
            ingress_fault_add(faults, INGRESS_FAULT_KEYS, group,
                              "Secret %s.%s: the entry " MODEL_API_KEY_ENTRY " must have 1 to %d "
                              "ASCII characters, without spaces and colons",
                              group, name, MODEL_API_KEY_CHARS_MAX);
    }
    return 0;
}

/* ---- Users */

static int read_passwords(const struct api_host *host, const struct model_ingress *ingress,
                          struct buf *users, struct error *error)
{
    const struct store_object *object =
        lookup_get(host->core, &model_kind_secret, ingress->namespace_name, ingress->access.secret);
    if (object == NULL)
        return error_set(error, ERROR_NOT_FOUND, "it does not exist");
    json_auto_t *secret = open_secret(host, object, error);
    if (secret == NULL)
        return -1;
    if (ingress->access.secret_format == MODEL_AUTH_SECRET_USERS) {
        JSON_OBJECT_FOREACH (name, hash, field_at(secret, "data")) {
            buf_printf(users, "%s:", name);
            base64_decode(json_text(hash), users);
            buf_append_byte(users, '\n');
        }
        return 0;
    }
    if (field_at(secret, "data.auth") == NULL)
        return error_set(error, ERROR_NOT_FOUND, "it has no key named auth");
    base64_decode(field_text(secret, "data.auth"), users);
    return 0;
}

static int read_users(const struct api_host *host, const struct model_ingress *ingress,
                      struct buf *users, struct ingress_faults *faults, struct error *error)
{
    int result = ingress->access.secret_format == MODEL_AUTH_SECRET_KEYS
                     ? read_api_keys(host, ingress, users, faults, error)
                     : read_passwords(host, ingress, users, error);
    if (result == 0 && users->size_bytes > INGRESS_USERS_BYTES_MAX)
        result = error_set(error, ERROR_LIMIT, "the users are limited to %zu KiB",
                           INGRESS_USERS_BYTES_MAX >> 10);
    if (result < 0)
        buf_clear(users);
    return result;
}

int ingress_users_read(const struct api_host *host, const struct model_ingress *ingress,
                       struct buf *users, struct error *error)
{
    return read_users(host, ingress, users, NULL, error);
}

void ingress_check_users(struct api *api, const struct model_ingress *ingress,
                         struct ingress_faults *faults)
{
    buf_auto_t users = BUF_INIT;
    struct error error = ERROR_INIT;
    const char *name = ingress->access.secret;
    const bool has_keys = ingress->access.secret_format == MODEL_AUTH_SECRET_KEYS;
    if (read_users(&api->host, ingress, &users, faults, &error) < 0)
        ingress_fault_add(faults, has_keys ? INGRESS_FAULT_KEYS : INGRESS_FAULT_USERS, name,
                          "all requests are rejected, because the %s %s cannot be read: %s",
                          has_keys ? "API keys of" : "users in Secret", name, error.message);
    else if (has_keys && users.size_bytes == 0)
        ingress_fault_add(faults, INGRESS_FAULT_KEYS, name,
                          "no API key is valid, because %s has none; run: shoal access key %s "
                          "--add NAME -n %s",
                          name, name, ingress->namespace_name);
    else if (!has_keys && htpasswd_check(bytes_of_buf(&users), &error) < 0)
        ingress_fault_add(faults, INGRESS_FAULT_USERS, name, "Secret %s: %s", name, error.message);
}

/* ---- Endpoints */

static bool have_same_ranges(struct model_ingress_ranges a, struct model_ingress_ranges b)
{
    return a.count == b.count &&
           (a.count == 0 || memcmp(a.items, b.items, a.count * sizeof(a.items[0])) == 0);
}

static bool have_same_server(const struct model_forward_auth *a, const struct model_forward_auth *b)
{
    return string_equal(a->path, b->path) && string_equal(a->host, b->host) &&
           string_equal(a->method, b->method) &&
           string_equal(a->response_fields, b->response_fields);
}

/* The routes of a Compose project store the same token in separate Secrets. */
static bool have_same_users(const struct api_host *host, const struct model_ingress *a,
                            const struct model_ingress *b)
{
    buf_auto_t a_users = BUF_INIT, b_users = BUF_INIT;
    if (a->access.secret_format == b->access.secret_format &&
        string_equal(a->access.secret, b->access.secret))
        return true;
    return a->access.secret[0] != '\0' && b->access.secret[0] != '\0' &&
           ingress_users_read(host, a, &a_users, &ERROR_INIT) == 0 &&
           ingress_users_read(host, b, &b_users, &ERROR_INIT) == 0 &&
           bytes_equal(bytes_of_buf(&a_users), bytes_of_buf(&b_users));
}

/* Agrees with `access_implies`, by which the proxy decides
 * (routing/address_lists_and_basic_auth.h). */
static bool has_rules_of(const struct api_host *host, const struct model_ingress *ingress,
                         const char *other_key)
{
    const struct store_object *object = core_get(host->core, other_key);
    struct model_ingress other;
    if (object == NULL || model_ingress_decode(object->body, &other, &ERROR_INIT) < 0)
        return true;
    const struct model_ingress_access *a = &ingress->access, *b = &other.access;
    const bool is_same =
        a->satisfy_any == b->satisfy_any && have_same_ranges(a->allowed, b->allowed) &&
        have_same_ranges(a->denied, b->denied) && have_same_server(&a->forward, &b->forward) &&
        have_same_users(host, ingress, &other);
    model_ingress_fini(&other);
    return is_same;
}

void ingress_check_endpoints(struct api *api, const char *key, const struct model_ingress *ingress,
                             struct ingress_faults *faults)
{
    const struct services *services = core_services(api->host.core);
    if (ingress->served_model[0] == '\0')
        return;
    for (size_t i = 0; i < ingress->routes_count && i < CHECKED_ROUTES_MAX; i++) {
        const struct endpoint_rivals rivals =
            services_endpoint_rivals(services, key, &ingress->routes[i]);
        if (rivals.receiver != NULL)
            ingress_fault_add(faults, INGRESS_FAULT_SETTING, "",
                              "the model is not served, and its access rules do not apply, because "
                              "the older Ingress %s has the same host and path and gets its "
                              "requests; delete that, or choose another host or model",
                              strrchr(rivals.receiver, '/') + 1);
        else if (rivals.rules != NULL && !has_rules_of(&api->host, ingress, rivals.rules))
            ingress_fault_add(faults, INGRESS_FAULT_SETTING, "",
                              "the model is not served, because its access rules differ from those "
                              "of the older Ingress %s; give all models of a host and path the "
                              "same rules, or choose another host",
                              strrchr(rivals.rules, '/') + 1);
    }
}
