/* Adds the service account's volume and variables to a pod, and issues its tokens. */
#include "src/agent/pods/service_account.h"

#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/array.h"
#include "base/base64.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/address_pool.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"
#include "model/pod/config_refs.h"
#include "src/agent/agent_internal.h"
#include "src/agent/listeners/api_port_and_certificate.h"
#include "src/agent/podspec/pod_table.h"

#define VOLUME_NAME "kube-api-access"
#define CA_KEY      "ca.crt"
#define MODE        0644

/* ---- The account */

/* Returns NULL if the service account does not exist. */
static const struct store_object *find_account(const struct agent *agent,
                                               const struct model_pod *spec)
{
    struct model_key key;
    return model_key_set(&key, MODEL_KIND_SERVICEACCOUNT, spec->namespace_name,
                         spec->fields.service_account_name)
               ? core_get(agent->core, MODEL_KEY_TEXT(&key))
               : NULL;
}

/* Returns true if a token should be mounted. The pod's setting overrides its service account's. */
static bool wants_token(const struct agent *agent, const struct model_pod *spec)
{
    if (spec->fields.has_automount_service_account_token)
        return spec->fields.automount_service_account_token;
    const struct kube_service_account *account =
        KUBE_OF(service_account, find_account(agent, spec));
    return !account->has_automount_service_account_token ||
           account->automount_service_account_token;
}

/* ---- The volume and the variables */

static void add_volume(struct podspec *podspec)
{
    static const struct model_volume_item items[] = {
        {"token", MODE, {.object = MODEL_CONFIG_TOKENS "3607/", .key = MODEL_CONFIG_TOKEN_KEY}},
        {"ca.crt", MODE, {.object = MODEL_CONFIG_ROOT_CA, .key = CA_KEY}},
        {"namespace", MODE, {.field_path = "metadata.namespace"}},
    };
    char name[64] = VOLUME_NAME;
    for (size_t suffix = 1; model_pod_volume(&podspec->spec, name) != NULL; suffix++)
        TEXT_FORMAT(name, VOLUME_NAME "-%zu", suffix);
    const struct model_volume volume = {.name = podspec_strdup(podspec, name),
                                        .kind = MODEL_VOLUME_FILES,
                                        .read_only = true,
                                        .items = items,
                                        .items_count = ARRAY_LENGTH(items),
                                        .secret = true};
    /* A container that mounts something at or below the path provides its own credentials. */
    podspec_add_volume(podspec, &volume, SERVICE_ACCOUNT_PATH, true);
}

void service_account_add(const struct agent *agent, struct podspec *podspec)
{
    char ip[MODEL_IPV4_TEXT_BYTES];
    if (agent->options->api_port == 0)
        return;
    (void)model_ipv4_format(model_api_service_ip(agent->service_range), ip);
    const struct model_pair variables[] = {{"KUBERNETES_SERVICE_HOST", podspec_strdup(podspec, ip)},
                                           {"KUBERNETES_SERVICE_PORT", "443"},
                                           {"KUBERNETES_SERVICE_PORT_HTTPS", "443"}};
    podspec_add_variables(podspec, variables, ARRAY_LENGTH(variables));
    if (wants_token(agent, &podspec->spec))
        add_volume(podspec);
}

/* ---- File contents */

static void put_authority(const struct agent *agent, json_t *configs)
{
    buf_auto_t text = BUF_INIT, pem = BUF_INIT;
    if (api_port_authority((void *)(uintptr_t)agent, &text)) {
        base64_decode(buf_text(&text), &pem);
        model_config_put_text(configs, MODEL_CONFIG_ROOT_CA, CA_KEY, buf_text(&pem));
    }
}

static void remember_token(struct agent_pod *pod, const char *name, const char *token)
{
    if (pod == NULL)
        return;
    if (pod->tokens == NULL)
        pod->tokens = json_object();
    json_object_set_new(pod->tokens, name, json_string(token));
}

/* The issue time is rounded down, so that the token rarely changes. */
json_t *service_account_token(struct agent *agent, const struct model_pod *spec,
                              const struct podspec_place *place, const char *audience,
                              uint64_t ttl_s, struct error *error)
{
    struct agent_pod *pod = agent_pod_find(agent, place->uid);
    char pod_uid[37], account_uid[37] = "";
    uint64_t step_s = ttl_s / 5;
    uint64_t issued_wall_s = agent_now().wall_ms / 1000 / step_s * step_s;
    buf_auto_t text = BUF_INIT, name = BUF_INIT;
    const struct store_object *account = find_account(agent, spec);
    json_auto_t *audiences = audience[0] != '\0' ? json_pack("[s]", audience) : NULL;
    buf_printf(&name, "%llu/%s", (unsigned long long)ttl_s, audience);
    const json_t *previous = json_object_get(pod != NULL ? pod->tokens : NULL, buf_text(&name));
    podspec_format_uid(place->uid, pod_uid);
    if (account != NULL)
        podspec_format_uid(account->uid, account_uid);
    const struct token_claims claims = {.namespace_name = spec->namespace_name,
                                        .account = spec->fields.service_account_name,
                                        .account_uid = account_uid,
                                        .pod_name = strchr(place->key, '/') + 1,
                                        .pod_uid = pod_uid,
                                        .audiences = audiences,
                                        .issued_wall_s = issued_wall_s,
                                        .expires_wall_s = issued_wall_s + ttl_s};
    if (account == NULL && !string_equal(spec->fields.service_account_name, "default")) {
        error_set(error, ERROR_NOT_FOUND, "serviceaccount \"%s\" not found",
                  spec->fields.service_account_name);
        return NULL;
    }
    if (!token_issue(agent->api, &claims, json_text(previous), &text)) {
        error_set(error, ERROR_UNAVAILABLE, TOKEN_NO_KEY);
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
    KUBE_LOCAL_TREE(token_request_status, issued, status);
    if (status != NULL)
        model_config_put_text(configs, name, MODEL_CONFIG_TOKEN_KEY, issued->token);
    else
        model_config_put_broken(configs, name, error.message);
}

bool service_account_read(struct agent *agent, const struct model_pod *spec,
                          const struct podspec_place *place, const char *name, json_t *configs)
{
    bool is_token = string_has_prefix(name, MODEL_CONFIG_TOKENS);
    if (is_token)
        put_token(agent, spec, place, name, configs);
    else if (string_equal(name, MODEL_CONFIG_ROOT_CA))
        put_authority(agent, configs);
    else
        return false;
    return true;
}
