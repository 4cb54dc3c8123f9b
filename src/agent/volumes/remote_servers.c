#include "src/agent/volumes/remote_servers.h"

#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/kube/kubernetes.h"
#include "model/pod/volume_type.h"
#include "src/agent/agent_internal.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "src/agent/volumes/volumes_internal.h"
#include "transport/resolve.h"

#define SERVERS_MAX 64
/* How long successful and failed lookups are cached. */
#define KNOWN_MS  30000
#define FAILED_MS 5000

struct server {
    char name[MODEL_NAME_CHARS_MAX + 1];
    struct net_resolve *resolve;          /* The lookup in progress, or NULL. */
    char address[ADDRESS_TEXT_BYTES_MAX]; /* "" if the lookup failed with `error`. */
    struct error error;
    boot_ms_t until_boot_ms;
    struct agent *agent;
};

struct remote_servers {
    struct server servers[SERVERS_MAX]; /* Unused entries have an empty name. */
};

static void on_resolved(void *context, const struct address *addresses, size_t addresses_count,
                        const struct error *error)
{
    struct server *server = context;
    server->resolve = NULL;
    server->until_boot_ms = agent_now().boot_ms + (error == NULL ? KNOWN_MS : FAILED_MS);
    if (addresses_count > 0)
        address_format_ip(addresses[0].ip, server->address);
    else
        server->error = *error;
    if (!server->agent->closing)
        agent_due(server->agent, WORK_WAITING_PODS);
}

/* Returns the entry for the name, or a free or expired one. Returns NULL if all are in use. */
static struct server *entry_of(struct remote_servers *servers, const char *name)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    struct server *free_one = NULL;
    for (size_t i = 0; i < SERVERS_MAX; i++) {
        struct server *server = &servers->servers[i];
        bool is_old = server->resolve == NULL && server->until_boot_ms <= now_boot_ms;
        if (string_equal(server->name, name) && !is_old)
            return server;
        if (is_old && free_one == NULL)
            free_one = server;
    }
    if (free_one != NULL)
        free_one->name[0] = '\0';
    return free_one;
}

bool remote_servers_find_service(const struct agent *agent, const char *name,
                                 char text[static ADDRESS_TEXT_BYTES_MAX])
{
    char service[MODEL_NAME_CHARS_MAX + 1], namespace_name[MODEL_NAME_CHARS_MAX + 1], rest[64];
    struct model_key key;
    struct address address;
    struct error ignored = ERROR_INIT;
    if (sscanf(name, "%253[^.].%253[^.].%63s", service, namespace_name, rest) != 3 ||
        (!string_equal(rest, "svc") && !string_equal(rest, "svc." CLUSTER_DOMAIN)) ||
        !model_key_set(&key, MODEL_KIND_SERVICE, namespace_name, service))
        return false;
    const struct store_object *object = core_get(agent->core, MODEL_KEY_TEXT(&key));
    bool found = object != NULL && address_parse(KUBE_OF(service, object)->spec->cluster_ip, 0,
                                                 &address, &ignored) == 0;
    if (found)
        address_format_ip(address.ip, text);
    return found;
}

/* `title` names the file system in messages. */
static int find(struct agent *agent, const char *title, const char *name, json_t *found,
                struct error *error)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    char text[ADDRESS_TEXT_BYTES_MAX];
    const char *problem = model_volume_server_problem(name);
    if (problem != NULL)
        return error_set(error, ERROR_INVALID, "%s server '%.80s' %s", title, name, problem);
    if (json_object_get(found, name) != NULL)
        return 0;
    if (address_parse(name, 0, &address, &ignored) == 0)
        return json_object_set_new(found, name, json_string(name));
    if (remote_servers_find_service(agent, name, text))
        return json_object_set_new(found, name, json_string(text));
    if (agent->volumes->remote_servers == NULL)
        agent->volumes->remote_servers = MEM_NEW(struct remote_servers);
    struct server *server = entry_of(agent->volumes->remote_servers, name);
    if (server == NULL)
        return error_set(error, ERROR_UNAVAILABLE, "node %s is resolving too many %s servers",
                         agent->name, title);
    if (server->name[0] == '\0') {
        *server = (struct server){.agent = agent, .error = ERROR_INIT};
        TEXT_COPY(server->name, name);
        server->resolve = net_resolve(agent->loop, name, 0, on_resolved, server);
    }
    if (server->resolve != NULL)
        return error_set(error, ERROR_UNAVAILABLE, "still resolving %s server %s", title, name);
    if (server->address[0] != '\0')
        return json_object_set_new(found, name, json_string(server->address));
    *error = server->error;
    return error_prefix(error, "cannot resolve %s server %s", title, name);
}

int remote_servers_find(struct agent *agent, struct podspec *podspec, struct error *error)
{
    const struct model_pod *spec = &podspec->spec;
    podspec->servers = json_object();
    for (size_t i = 0; i < spec->volumes_count; i++) {
        const struct model_volume *volume = &spec->volumes[i];
        struct runtime_remote remote;
        if (!podspec_remote(podspec, volume, &remote))
            continue;
        const char *title = model_volume_type_find(remote.type)->title;
        if (!spec->fields.host_users)
            return error_set(error, ERROR_UNSUPPORTED,
                             "volume %s is on an %s server, which does not support user "
                             "namespaces: hostUsers must not be false",
                             volume->name, title);
        if (find(agent, title, remote.server, podspec->servers, error) < 0)
            return error_prefix(error, "volume %s", volume->name);
    }
    return 0;
}

void remote_servers_close(struct agent *agent)
{
    for (size_t i = 0; agent->volumes->remote_servers != NULL && i < SERVERS_MAX; i++)
        if (agent->volumes->remote_servers->servers[i].resolve != NULL)
            net_resolve_cancel(agent->volumes->remote_servers->servers[i].resolve);
    mem_free(agent->volumes->remote_servers);
    agent->volumes->remote_servers = NULL;
}
