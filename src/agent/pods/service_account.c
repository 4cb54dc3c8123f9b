#include "service_account.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "api/token.h"
#include "base/ascii.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "listeners/api_port.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/kind.h"
#include "model/pod/config_refs.h"
#include "podspec/pod_table.h"

#define VOLUME_NAME "kube-api-access"
#define CA_OBJECT   "configmaps/kube-root-ca.crt" /* Exists implicitly in every namespace. */
#define CA_KEY      "ca.crt"
#define MODE        0644

/* ---- The account */

/* Returns a new reference to the service account, or NULL if it does not exist. */
static json_t *find_account(const struct agent *agent, const struct model_pod *spec,
                            uint8_t ret_uid[static 16])
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct store_object object;
    if (!model_key_set(&key, MODEL_KIND_SERVICEACCOUNT, spec->namespace_name,
                       spec->service_account) ||
        !core_object(agent->core, model_key_format(&key, text), &object))
        return NULL;
    memcpy(ret_uid, object.uid, sizeof(object.uid));
    return model_stored_parse(object.body.data, object.body.size_bytes);
}

/* Returns true if a token should be mounted. The pod's setting overrides its service account's. */
static bool wants_token(const struct agent *agent, const struct model_pod *spec)
{
    uint8_t uid[16];
    if (spec->token_mount != MODEL_MOUNT_DEFAULT)
        return spec->token_mount == MODEL_MOUNT_ALWAYS;
    json_auto_t *account = find_account(agent, spec, uid);
    bool rejected = json_is_false(json_object_get(account, "automountServiceAccountToken"));
    return !rejected;
}

/* ---- The volume */

static bool has_volume(const struct model_pod *spec, const char *name)
{
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (strcmp(spec->volumes[i].name, name) == 0)
            return true;
    return false;
}

/* Returns a volume name that the pod does not use. */
static const char *name_volume(struct podspec *podspec)
{
    char name[64] = VOLUME_NAME;
    for (size_t suffix = 1; has_volume(&podspec->spec, name); suffix++)
        (void)snprintf(name, sizeof(name), VOLUME_NAME "-%zu", suffix);
    return (const char *)arena_copy(&podspec->arena, name, strlen(name)).data;
}

static void add_volume(struct podspec *podspec)
{
    static const struct model_volume_item items[] = {
        {.path = "token",
         .mode = MODE,
         .value = {.source = MODEL_VALUE_KEY,
                   .text = MODEL_CONFIG_TOKEN_KEY,
                   .object = MODEL_CONFIG_TOKENS "3607/"}},
        {.path = "ca.crt",
         .mode = MODE,
         .value = {.source = MODEL_VALUE_KEY, .text = CA_KEY, .object = CA_OBJECT}},
        {.path = "namespace", .mode = MODE, .value = {.source = MODEL_VALUE_POD_NAMESPACE}},
    };
    struct model_pod *spec = &podspec->spec;
    const char *name = name_volume(podspec);
    struct model_volume *volumes =
        arena_alloc(&podspec->arena, spec->volumes_count + 1, sizeof(*volumes));
    if (spec->volumes_count > 0)
        memcpy(volumes, spec->volumes, spec->volumes_count * sizeof(*volumes));
    volumes[spec->volumes_count++] =
        (struct model_volume){.name = name,
                              .kind = MODEL_VOLUME_FILES,
                              .read_only = true,
                              .items = items,
                              .items_count = sizeof(items) / sizeof(items[0]),
                              .secret = true};
    spec->volumes = volumes;
}

/* ---- Containers */

/* Returns false if the container mounts something at or below the token's path, and so provides its
 * own API credentials. */
static bool is_path_free(const struct model_container *container)
{
    const size_t length = strlen(SERVICE_ACCOUNT_PATH);
    for (size_t i = 0; i < container->mounts_count; i++) {
        const char *path = container->mounts[i].path;
        if (strncmp(path, SERVICE_ACCOUNT_PATH, length) == 0 &&
            (path[length] == '\0' || path[length] == '/'))
            return false;
    }
    return true;
}

static void add_mount(struct podspec *podspec, struct model_container *container)
{
    struct model_mount *mounts =
        arena_alloc(&podspec->arena, container->mounts_count + 1, sizeof(*mounts));
    if (container->mounts_count > 0)
        memcpy(mounts, container->mounts, container->mounts_count * sizeof(*mounts));
    mounts[container->mounts_count++] =
        (struct model_mount){.volume = podspec->spec.volumes_count - 1,
                             .path = SERVICE_ACCOUNT_PATH,
                             .sub_path = "",
                             .read_only = true};
    container->mounts = mounts;
}

/* Prepends the API address variables, so that the container's own variables take precedence. */
static void add_variables(struct podspec *podspec, const char *api_ip,
                          struct model_container *container)
{
    const struct {
        const char *name, *value;
    } variables[] = {{"KUBERNETES_SERVICE_HOST", api_ip},
                     {"KUBERNETES_SERVICE_PORT", "443"},
                     {"KUBERNETES_SERVICE_PORT_HTTPS", "443"}};
    const size_t count = sizeof(variables) / sizeof(variables[0]);
    struct model_env *env =
        arena_alloc(&podspec->arena, container->env_count + count, sizeof(*env));
    for (size_t i = 0; i < count; i++)
        env[i] =
            (struct model_env){.name = variables[i].name, .value = {.text = variables[i].value}};
    if (container->env_count > 0)
        memcpy(env + count, container->env, container->env_count * sizeof(*env));
    container->env = env;
    container->env_count += count;
}

static const struct model_container *add_api_access(struct podspec *podspec, const char *api_ip,
                                                    const struct model_container *containers,
                                                    size_t count, bool mounted)
{
    struct model_container *changed = arena_alloc(&podspec->arena, count + 1, sizeof(*changed));
    for (size_t i = 0; i < count; i++) {
        changed[i] = containers[i];
        add_variables(podspec, api_ip, &changed[i]);
        if (mounted && is_path_free(&changed[i]))
            add_mount(podspec, &changed[i]);
    }
    return changed;
}

void service_account_add(const struct agent *agent, struct podspec *podspec)
{
    struct model_pod *spec = &podspec->spec;
    if (agent->options->api_port == 0)
        return;
    char text[MODEL_IPV4_TEXT_BYTES];
    const char *api_ip = podspec_strdup(
        podspec, model_ipv4_format(model_api_service_ip(agent->service_range), text));
    bool mounted = wants_token(agent, spec);
    if (mounted)
        add_volume(podspec);
    spec->init_containers = add_api_access(podspec, api_ip, spec->init_containers,
                                           spec->init_containers_count, mounted);
    spec->containers =
        add_api_access(podspec, api_ip, spec->containers, spec->containers_count, mounted);
}

/* ---- File contents */

static void put_authority(const struct agent *agent, json_t *configs)
{
    buf_auto_t text = BUF_INIT, pem = BUF_INIT;
    if (api_port_authority((void *)(uintptr_t)agent, &text)) {
        base64_decode(buf_text(&text), &pem);
        model_config_put_text(configs, CA_OBJECT, CA_KEY, buf_text(&pem));
    }
}

static void remember_token(struct agent_pod *pod, const char *name, const char *token)
{
    if (pod == NULL)
        return;
    if (pod->tokens == NULL)
        pod->tokens = json_object();
    (void)json_object_set_new(pod->tokens, name, json_string(token));
}

/* The issue time is rounded down, so that the token rarely changes. */
json_t *service_account_token(struct agent *agent, const struct model_pod *spec,
                              const struct podspec_place *place, const char *audience,
                              uint64_t ttl_s, struct error *error)
{
    struct agent_pod *pod = agent_pod_find(agent, place->uid);
    char pod_uid[37], account_uid[37] = "";
    uint8_t uid[16];
    uint64_t step_s = ttl_s / 5;
    uint64_t issued_wall_s = agent_now().wall_ms / 1000 / step_s * step_s;
    buf_auto_t text = BUF_INIT, name = BUF_INIT;
    json_auto_t *account = find_account(agent, spec, uid);
    json_auto_t *audiences = audience[0] != '\0' ? json_pack("[s]", audience) : NULL;
    buf_printf(&name, "%llu/%s", (unsigned long long)ttl_s, audience);
    const json_t *previous = json_object_get(pod != NULL ? pod->tokens : NULL, buf_text(&name));
    podspec_format_uid(place->uid, pod_uid);
    if (account != NULL)
        podspec_format_uid(uid, account_uid);
    const struct token_claims claims = {.namespace_name = spec->namespace_name,
                                        .account = spec->service_account,
                                        .account_uid = account_uid,
                                        .pod_name = strchr(place->key, '/') + 1,
                                        .pod_uid = pod_uid,
                                        .audiences = audiences,
                                        .issued_wall_s = issued_wall_s,
                                        .expires_wall_s = issued_wall_s + ttl_s};
    if (account == NULL && strcmp(spec->service_account, "default") != 0) {
        (void)error_set(error, ERROR_NOT_FOUND, "serviceaccount \"%s\" not found",
                        spec->service_account);
        return NULL;
    }
    if (!token_issue(agent->api, &claims, json_text(previous), &text)) {
        (void)error_set(error, ERROR_UNAVAILABLE, TOKEN_NO_KEY);
        return NULL;
    }
    remember_token(pod, buf_text(&name), buf_text(&text));
    json_t *status = json_pack("{s:s}", "token", buf_text(&text));
    field_set_time(status, "expirationTimestamp", claims.expires_wall_s * 1000);
    return status;
}

static void put_token(struct agent *agent, const struct model_pod *spec,
                      const struct podspec_place *place, const char *name, json_t *configs)
{
    struct error error = ERROR_INIT;
    const struct model_config_token wanted = model_config_token(name);
    json_auto_t *status =
        service_account_token(agent, spec, place, wanted.audience, wanted.ttl_s, &error);
    if (status != NULL)
        model_config_put_text(configs, name, MODEL_CONFIG_TOKEN_KEY, field_text(status, "token"));
    else
        model_config_put_broken(configs, name, error.message);
}

bool service_account_read(struct agent *agent, const struct model_pod *spec,
                          const struct podspec_place *place, const char *name, json_t *configs)
{
    bool is_token = string_has_prefix(name, MODEL_CONFIG_TOKENS);
    if (is_token)
        put_token(agent, spec, place, name, configs);
    else if (strcmp(name, CA_OBJECT) == 0)
        put_authority(agent, configs);
    else
        return false;
    return true;
}
