#include "podaccess.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "apiservice.h"
#include "base/base64.h"
#include "spec/config.h"
#include "spec/field.h"
#include "spec/kind.h"
#include "spec/stored.h"

#define VOLUME_NAME "kube-api-access"
#define CA_OBJECT   "configmaps/kube-root-ca.crt" /* Exists implicitly in every namespace. */
#define CA_KEY      "ca.crt"
#define MODE        0644

/* ---- the account */

/* Returns a new reference to the service account, or NULL if it does not exist. */
static json_t *find_account(const struct agent *agent, const struct spec_pod *spec,
                            uint8_t ret_uid[static 16])
{
    char text[SPEC_KEY_TEXT_BYTES_MAX];
    struct spec_key key;
    struct brain_object object;
    if (!spec_key_set(&key, SPEC_KIND_SERVICEACCOUNT, spec->namespace_name,
                      spec->service_account) ||
        !brain_object(agent->brain, spec_key_format(&key, text), &object))
        return NULL;
    memcpy(ret_uid, object.uid, sizeof(object.uid));
    return spec_stored_parse(object.body.data, object.body.size_bytes);
}

/* The pod's setting overrides its account's. */
static bool wants_token(const struct agent *agent, const struct spec_pod *spec)
{
    uint8_t uid[16];
    if (spec->token_mount != SPEC_MOUNT_DEFAULT)
        return spec->token_mount == SPEC_MOUNT_ALWAYS;
    json_t *account = find_account(agent, spec, uid);
    bool refused = json_is_false(json_object_get(account, "automountServiceAccountToken"));
    json_decref(account);
    return !refused;
}

/* ---- the volume */

static bool has_volume(const struct spec_pod *spec, const char *name)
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
    for (size_t turn = 1; has_volume(&podspec->spec, name); turn++)
        (void)snprintf(name, sizeof(name), VOLUME_NAME "-%zu", turn);
    return (const char *)arena_copy(&podspec->arena, name, strlen(name)).data;
}

static void add_volume(struct podspec *podspec)
{
    static const struct spec_volume_item items[] = {
        {.path = "token",
         .mode = MODE,
         .value = {.source = SPEC_VALUE_KEY,
                   .text = SPEC_CONFIG_TOKEN_KEY,
                   .object = SPEC_CONFIG_TOKENS "3607/"}},
        {.path = "ca.crt",
         .mode = MODE,
         .value = {.source = SPEC_VALUE_KEY, .text = CA_KEY, .object = CA_OBJECT}},
        {.path = "namespace", .mode = MODE, .value = {.source = SPEC_VALUE_POD_NAMESPACE}},
    };
    struct spec_pod *spec = &podspec->spec;
    const char *name = name_volume(podspec);
    struct spec_volume *volumes =
        arena_alloc(&podspec->arena, spec->volumes_count + 1, sizeof(*volumes));
    if (spec->volumes_count > 0)
        memcpy(volumes, spec->volumes, spec->volumes_count * sizeof(*volumes));
    volumes[spec->volumes_count++] =
        (struct spec_volume){.name = name,
                             .kind = SPEC_VOLUME_FILES,
                             .items = items,
                             .items_count = sizeof(items) / sizeof(items[0]),
                             .secret = true};
    spec->volumes = volumes;
}

/* ---- containers */

/* Returns false if the container mounts something at or below the path, and so has its own API
 * access. */
static bool is_free(const struct spec_container *container)
{
    const size_t length = strlen(PODACCESS_PATH);
    for (size_t i = 0; i < container->mounts_count; i++) {
        const char *path = container->mounts[i].path;
        if (strncmp(path, PODACCESS_PATH, length) == 0 &&
            (path[length] == '\0' || path[length] == '/'))
            return false;
    }
    return true;
}

static void add_mount(struct podspec *podspec, struct spec_container *container)
{
    struct spec_mount *mounts =
        arena_alloc(&podspec->arena, container->mounts_count + 1, sizeof(*mounts));
    if (container->mounts_count > 0)
        memcpy(mounts, container->mounts, container->mounts_count * sizeof(*mounts));
    mounts[container->mounts_count++] =
        (struct spec_mount){.volume = podspec->spec.volumes_count - 1,
                            .path = PODACCESS_PATH,
                            .sub_path = "",
                            .read_only = true};
    container->mounts = mounts;
}

/* The container's own variables come later and take precedence. */
static void add_variables(struct podspec *podspec, struct spec_container *container)
{
    static const struct {
        const char *name, *value;
    } variables[] = {{"KUBERNETES_SERVICE_HOST", SPEC_API_SERVICE_IP_TEXT},
                     {"KUBERNETES_SERVICE_PORT", "443"},
                     {"KUBERNETES_SERVICE_PORT_HTTPS", "443"}};
    const size_t count = sizeof(variables) / sizeof(variables[0]);
    struct spec_env *env = arena_alloc(&podspec->arena, container->env_count + count, sizeof(*env));
    for (size_t i = 0; i < count; i++)
        env[i] =
            (struct spec_env){.name = variables[i].name, .value = {.text = variables[i].value}};
    if (container->env_count > 0)
        memcpy(env + count, container->env, container->env_count * sizeof(*env));
    container->env = env;
    container->env_count += count;
}

static const struct spec_container *
change(struct podspec *podspec, const struct spec_container *containers, size_t count, bool mounted)
{
    struct spec_container *changed = arena_alloc(&podspec->arena, count + 1, sizeof(*changed));
    for (size_t i = 0; i < count; i++) {
        changed[i] = containers[i];
        add_variables(podspec, &changed[i]);
        if (mounted && is_free(&changed[i]))
            add_mount(podspec, &changed[i]);
    }
    return changed;
}

void podaccess_add(const struct agent *agent, struct podspec *podspec)
{
    struct spec_pod *spec = &podspec->spec;
    if (agent->options->api_port == 0)
        return;
    bool mounted = wants_token(agent, spec);
    if (mounted)
        add_volume(podspec);
    spec->init_containers =
        change(podspec, spec->init_containers, spec->init_containers_count, mounted);
    spec->containers = change(podspec, spec->containers, spec->containers_count, mounted);
}

/* ---- file contents */

static void put_authority(const struct agent *agent, json_t *configs)
{
    struct buf text = BUF_INIT, pem = BUF_INIT;
    if (gate_authority((void *)(uintptr_t)agent, &text)) {
        base64_decode(buf_text(&text), &pem);
        spec_config_put_text(configs, CA_OBJECT, CA_KEY, buf_text(&pem));
    }
    buf_fini(&text);
    buf_fini(&pem);
}

/* Rounds the issue time down, so that the token and its file stay the same for a while. */
static void put_token(const struct agent *agent, const struct spec_pod *spec,
                      const struct podspec_place *place, const char *name, json_t *configs)
{
    struct wire_ring_key authority;
    struct spec_config_token wanted = spec_config_token(name);
    char pod_uid[37], account_uid[37] = "";
    uint8_t uid[16];
    uint64_t step_s = wanted.ttl_s / 5;
    uint64_t issued_wall_s = agent_now().wall_ms / 1000 / step_s * step_s;
    struct buf text = BUF_INIT;
    json_t *account = find_account(agent, spec, uid);
    json_t *audiences = wanted.audience[0] != '\0' ? json_pack("[s]", wanted.audience) : NULL;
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
                                        .expires_wall_s = issued_wall_s + wanted.ttl_s};
    if (account == NULL && strcmp(spec->service_account, "default") != 0) {
        buf_printf(&text, "serviceaccount \"%s\" not found", spec->service_account);
        spec_config_put_broken(configs, name, buf_text(&text));
    } else if (!keys_secret(agent, WIRE_KEY_PURPOSE_AUTHORITY, 0, &authority)) {
        spec_config_put_broken(configs, name, "the cluster has no token signing key yet");
    } else {
        token_format(&authority, &claims, &text);
        spec_config_put_text(configs, name, SPEC_CONFIG_TOKEN_KEY, buf_text(&text));
        explicit_bzero(&authority, sizeof(authority));
    }
    json_decref(audiences);
    json_decref(account);
    buf_fini(&text);
}

bool podaccess_read(const struct agent *agent, const struct spec_pod *spec,
                    const struct podspec_place *place, const char *name, json_t *configs)
{
    bool is_token = strncmp(name, SPEC_CONFIG_TOKENS, strlen(SPEC_CONFIG_TOKENS)) == 0;
    if (is_token)
        put_token(agent, spec, place, name, configs);
    else if (strcmp(name, CA_OBJECT) == 0)
        put_authority(agent, configs);
    else
        return false;
    return true;
}
