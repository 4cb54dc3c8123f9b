#include "src/agent/images/pull_secrets.h"

#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/json/parse.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/kind.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/objects.h"

/* Maximum size of a Docker config file; enough for 50 registries with very long tokens. */
#define CONFIG_BYTES_MAX ((size_t)256 << 10)

static void append(const char *namespace_name, const char *name, struct buf *secrets)
{
    /* Skip names with other characters, which could inject list entries or request lines. */
    if (name[0] != '\0' && name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-")] == '\0')
        buf_printf(secrets, "%s%s/%s", secrets->size_bytes > 0 ? "," : "", namespace_name, name);
}

void pull_secrets_list(struct agent *agent, const struct model_pod *pod, struct buf *secrets)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct error ignored = ERROR_INIT;
    KUBE_FOREACH (secret, pod->fields.image_pull_secrets)
        append(pod->namespace_name, secret->name, secrets);
    if (pod->fields.image_pull_secrets.count > 0)
        return;
    TEXT_FORMAT(key, "serviceaccounts/%s/%s", pod->namespace_name,
                pod->fields.service_account_name);
    json_auto_t *account = configs_object(agent, key, &ignored);
    KUBE_LOCAL_TREE(service_account, typed, account);
    for (size_t i = 0; i < typed->image_pull_secrets.count && i < POD_PULL_SECRETS_MAX; i++)
        append(pod->namespace_name, typed->image_pull_secrets.items[i]->name, secrets);
}

void pull_secrets_list_default(struct agent *agent, const char *namespace_name, struct buf *secrets)
{
    const struct model_pod pod = {.namespace_name = namespace_name,
                                  .fields.service_account_name = "default"};
    if (namespace_name != NULL)
        pull_secrets_list(agent, &pod, secrets);
}

/* Parses the value of a key as JSON. Returns NULL if it is missing or invalid. */
static json_t *load_key(const json_t *secret, const char *key)
{
    buf_auto_t text = BUF_INIT;
    KUBE_LOCAL_TREE(secret, opened, secret);
    const char *encoded = model_pairs_get(&opened->data, key);
    if (encoded != NULL)
        base64_decode(encoded, &text);
    return text.size_bytes <= CONFIG_BYTES_MAX ? json_parse_buf(&text) : NULL;
}

static void read_one(struct agent *agent, const char *name, json_t *logins, struct buf *missing)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct error error = ERROR_INIT;
    TEXT_FORMAT(key, "secrets/%s", name);
    json_auto_t *secret = configs_object(agent, key, &error);
    json_t *config = load_key(secret, ".dockerconfigjson");
    json_t *hosts = config == NULL ? load_key(secret, ".dockercfg") : NULL;
    if (hosts != NULL) /* The legacy format has only the contents of "auths". */
        config = json_pack("{s:o}", "auths", hosts);
    if (secret == NULL)
        buf_printf(missing, "; imagePullSecrets: %s", error.message);
    else if (config == NULL)
        buf_printf(
            missing,
            "; imagePullSecrets: secret \"%s\" has no valid .dockerconfigjson of at most %zu KiB",
            name, CONFIG_BYTES_MAX >> 10);
    else
        json_array_append_new(logins, config);
}

struct query {
    char name[MODEL_KEY_TEXT_BYTES_MAX]; /* "namespace/name" */
    json_t *logins;
    struct buf *missing;
};

static void read_on_loop(void *owner, void *context)
{
    const struct query *query = context;
    read_one(owner, query->name, query->logins, query->missing);
}

json_t *pull_secrets_read(struct agent *agent, const char *secrets, struct buf *missing)
{
    struct query query = {.logins = json_array(), .missing = missing};
    /* Read one Secret per event loop iteration, because each may be a megabyte. */
    for (size_t i = 0; i < POD_PULL_SECRETS_MAX && secrets[0] != '\0'; i++) {
        size_t size_bytes = strcspn(secrets, ",");
        TEXT_FORMAT(query.name, "%.*s", (int)size_bytes, secrets);
        jobs_call(agent->jobs, read_on_loop, &query);
        secrets += size_bytes + (secrets[size_bytes] == ',');
    }
    return query.logins;
}
