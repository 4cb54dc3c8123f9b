#include "src/node/registry/config_mirrors_credential_order.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/buf.h"
#include "base/json/parse.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/yaml_reader.h"
#include "os/file.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)

#define HUB_ADDRESS "https://registry-1.docker.io"

struct config {
    json_t *root;   /* Validated registries.yaml, or NULL. */
    json_t *docker; /* Docker's config.json, or NULL. */
    json_t *logins; /* Array of config.json objects from Secrets, or NULL. */
};

/* ---- Reading the files */

/* The allowed keys. Unknown keys are rejected, because a typo would otherwise show up as "access
 * denied". */
struct rule {
    const char *path; /* "*" matches any key. */
    json_type type;
};

static const struct rule rules[] = {
    {"mirrors", JSON_OBJECT},
    {"mirrors.*", JSON_OBJECT},
    {"mirrors.*.endpoint", JSON_ARRAY},
    {"configs", JSON_OBJECT},
    {"configs.*", JSON_OBJECT},
    {"configs.*.auth", JSON_OBJECT},
    {"configs.*.auth.username", JSON_STRING},
    {"configs.*.auth.password", JSON_STRING},
    {"configs.*.auth.auth", JSON_STRING},
    {"configs.*.auth.identity_token", JSON_STRING},
    {"configs.*.tls", JSON_OBJECT},
    {"configs.*.tls.ca_file", JSON_STRING},
    {"configs.*.tls.cert_file", JSON_STRING},
    {"configs.*.tls.key_file", JSON_STRING},
    {"configs.*.tls.insecure_skip_verify", JSON_TRUE},
};

static bool has_type(const json_t *value, json_type type)
{
    return type == JSON_TRUE ? json_is_boolean(value) : json_typeof(value) == type;
}

/* Validates the keys of `object` against the `rules` under the path `pattern`. Recurses no deeper
 * than the rules are nested. */
static int check(const json_t *object, const char *pattern, struct error *error)
{
    JSON_OBJECT_FOREACH (key, value, (json_t *)(uintptr_t)object) {
        const struct rule *found = NULL;
        char path[64];
        for (size_t i = 0; i < ARRAY_LENGTH(rules) && found == NULL; i++) {
            size_t pattern_bytes = strlen(pattern);
            const char *last = rules[i].path + pattern_bytes;
            if (strncmp(rules[i].path, pattern, pattern_bytes) == 0 && strchr(last, '.') == NULL &&
                (string_equal(last, "*") || string_equal(last, key)))
                found = &rules[i];
        }
        if (found == NULL)
            return error_set(error, ERROR_INVALID, "%s%.100s is not a known key", pattern, key);
        if (!has_type(value, found->type))
            return error_set(error, ERROR_INVALID, "the value of %s%.100s has the wrong type",
                             pattern, key);
        TEXT_FORMAT(path, "%s.", found->path);
        if (json_is_object(value) && check(value, path, error) < 0)
            return -1;
    }
    return 0;
}

static int read_yaml(const char *path, json_t **ret_root, struct error *error)
{
    buf_auto_t text = {.limit_bytes = FILE_BYTES_MAX};
    struct model_documents documents;
    const struct model_limits limits = MODEL_LIMITS_DEFAULT;
    int result = path == NULL ? 0 : file_read_optional(path, FILE_BYTES_MAX, &text, error);
    if (result == 0 && text.size_bytes > 0) {
        result = model_documents_parse(text.data, text.size_bytes, &limits, &documents, error);
        if (result == 0 && documents.count > 0) {
            const json_t *root = documents.items[0].json;
            result = json_is_object(root)
                         ? check(root, "", error)
                         : error_set(error, ERROR_INVALID,
                                     "expected a map with the keys \"mirrors\" and \"configs\"");
            if (result == 0)
                *ret_root = json_deep_copy(root);
            model_documents_fini(&documents);
        }
        if (result < 0)
            error_prefix(error, "%s", path);
    }
    return result;
}

static int read_docker(const char *path, json_t **ret_root, struct error *error)
{
    buf_auto_t text = {.limit_bytes = FILE_BYTES_MAX};
    int result = path == NULL ? 0 : file_read_optional(path, FILE_BYTES_MAX, &text, error);
    if (result == 0 && text.size_bytes > 0) {
        *ret_root = json_parse_buf(&text);
        if (*ret_root == NULL)
            result = error_set(error, ERROR_INVALID, "%s is not valid JSON", path);
    }
    return result;
}

int config_new(const struct registry_options *options, struct config **ret_config,
               struct error *error)
{
    struct config *config = MEM_NEW(struct config);
    config->logins = json_incref(options->logins);
    if (read_yaml(options->config_file, &config->root, error) < 0 ||
        read_docker(options->docker_config_file, &config->docker, error) < 0) {
        config_free(config);
        return -1;
    }
    *ret_config = config;
    return 0;
}

void config_free(struct config *config)
{
    if (config == NULL)
        return;
    json_decref(config->root);
    json_decref(config->docker);
    json_decref(config->logins);
    mem_free(config);
}

json_t *registry_list_addresses(const char *config_file)
{
    json_t *addresses = json_array();
    json_auto_t *root = NULL;
    (void)read_yaml(config_file, &root, &ERROR_INIT);
    JSON_OBJECT_FOREACH (host, mirror, json_object_get(root, "mirrors")) {
        json_array_append_new(addresses, json_string(host));
        JSON_ARRAY_FOREACH (endpoint, json_object_get(mirror, "endpoint"))
            if (json_is_string(endpoint))
                json_array_append(addresses, endpoint);
    }
    JSON_OBJECT_FOREACH (host, unused, json_object_get(root, "configs"))
        json_array_append_new(addresses, json_string(host));
    return addresses;
}

/* ---- Endpoints */

/* Returns true for a registry on localhost, which is assumed to lack TLS, as in containerd and
 * Docker. */
static bool is_localhost(const char *host)
{
    size_t size_bytes = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":");
    return (size_bytes == 9 && memcmp(host, "localhost", 9) == 0) ||
           (size_bytes == 5 && memcmp(host, "[::1]", 5) == 0) || string_has_prefix(host, "127.");
}

static int add_endpoint(const char *address, struct http_url *endpoints, size_t *count,
                        struct error *error)
{
    if (*count == CONFIG_ENDPOINTS_MAX)
        return error_set(error, ERROR_LIMIT, "a registry can have at most %d endpoints",
                         CONFIG_ENDPOINTS_MAX - 1);
    struct http_url *url = &endpoints[*count];
    if (http_url_parse(address, url, error) < 0)
        return -1;
    size_t target_bytes = strlen(url->target);
    if (url->target[target_bytes - 1] == '/')
        url->target[--target_bytes] = '\0';
    if (target_bytes == 0)
        memcpy(url->target, "/v2", sizeof("/v2"));
    (*count)++;
    return 0;
}

int config_endpoints(const struct config *config, const char *host,
                     struct http_url endpoints[static CONFIG_ENDPOINTS_MAX], size_t *ret_count,
                     size_t *ret_listed_count, struct error *error)
{
    char own[HTTP_AUTHORITY_BYTES_MAX + 16];
    size_t count = 0;
    const json_t *mirrors = json_object_get(config->root, "mirrors");
    const json_t *mirror = json_object_get(mirrors, host);
    const json_t *list =
        json_object_get(mirror != NULL ? mirror : json_object_get(mirrors, "*"), "endpoint");
    JSON_ARRAY_FOREACH (item, list) {
        const char *address = json_string_value(item);
        if (add_endpoint(string_or_empty(address), endpoints, &count, error) < 0)
            return error_prefix(error, "registries.yaml: mirrors.%s.endpoint", host);
    }
    bool listed =
        mirror != NULL || json_object_get(json_object_get(config->root, "configs"), host) != NULL;
    size_t mirrors_count = count;
    TEXT_FORMAT(own, "%s://%s", listed && is_localhost(host) ? "http" : "https", host);
    /* Do not add the registry's own HTTPS endpoint if a mirror already has its address, for example
     * over plain HTTP. */
    struct http_url url;
    if (http_url_parse(registry_is_hub(host) ? HUB_ADDRESS : own, &url, error) < 0)
        return -1;
    bool named = false;
    for (size_t i = 0; i < count; i++) {
        char authority[HTTP_AUTHORITY_BYTES_MAX];
        named = named || string_equal(http_url_authority(&endpoints[i], authority), host);
    }
    if (!named &&
        add_endpoint(registry_is_hub(host) ? HUB_ADDRESS : own, endpoints, &count, error) < 0)
        return -1;
    *ret_count = count;
    *ret_listed_count = listed ? count : mirrors_count;
    return 0;
}

int config_push_endpoint(const struct config *config, const char *host, struct http_url *ret_url,
                         struct error *error)
{
    char authority[HTTP_AUTHORITY_BYTES_MAX];
    MEM_AUTO struct http_url *urls = MEM_NEW_ARRAY(struct http_url, CONFIG_ENDPOINTS_MAX);
    size_t count = 0, listed_count = 0, own = 0;
    int result = config_endpoints(config, host, urls, &count, &listed_count, error);
    while (own + 1 < count && !string_equal(http_url_authority(&urls[own], authority), host))
        own++;
    if (result == 0) {
        *ret_url = urls[own];
        ret_url->tls = ret_url->tls && (own < listed_count || !is_localhost(host));
    }
    return result;
}

/* ---- Credentials and TLS */

void config_credentials(const struct config *config, const char *authority, const char *repository,
                        struct credentials_list *ret_list)
{
    *ret_list = (struct credentials_list){.count = 0};
    JSON_ARRAY_FOREACH (login, config->logins)
        credentials_add(ret_list, json_object_get(login, "auths"), authority, repository);
    credentials_add(ret_list, json_object_get(config->root, "configs"), authority, repository);
    credentials_add(ret_list, json_object_get(config->docker, "auths"), authority, repository);
}

const char *config_helper(const struct config *config, const char *authority, bool is_listed)
{
    const json_t *docker = config->docker;
    const json_t *name = registry_find_host(json_object_get(docker, "credHelpers"), authority);
    /* A tenant can name any host, and some helpers return the same token for every host. */
    if (name == NULL && (is_listed || registry_is_hub(authority) ||
                         registry_find_host(json_object_get(docker, "auths"), authority) != NULL))
        name = json_object_get(docker, "credsStore");
    return json_string_value(name);
}

static const char *file_or_null(const json_t *tls, const char *key)
{
    return json_string_value(json_object_get(tls, key));
}

struct http_tls_options config_tls(const struct config *config, const char *authority)
{
    const json_t *entry = registry_find_host(json_object_get(config->root, "configs"), authority);
    const json_t *tls = json_object_get(entry, "tls");
    return (struct http_tls_options){
        .ca_file = file_or_null(tls, "ca_file"),
        .cert_file = file_or_null(tls, "cert_file"),
        .key_file = file_or_null(tls, "key_file"),
        .skip_verify = json_is_true(json_object_get(tls, "insecure_skip_verify")),
    };
}
