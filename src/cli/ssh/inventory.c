/* Remembers in the user's kubeconfig how to reach each node with ssh. The cluster does not store
 * this, because destinations depend on the user's own ssh configuration. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/client.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/cluster/kubeconfig.h"
#include "src/cli/output/output.h"
#include "src/cli/ssh/remote.h"

static const char *choose_context(const json_t *config, const struct cli_arguments *arguments,
                                  struct buf *name)
{
    const char *current = field_text(config, "current-context");
    const json_t *context = field_find(field_at(config, "contexts"), "name", current);
    /* A merged cluster, its user and its main context have one name, also in a node's context. */
    const char *cluster = field_text(context, "context.user");
    buf_append_text(name, cli_value(arguments, "context") != NULL ? cli_value(arguments, "context")
                          : kubeconfig_is_merged(config, cluster) ? cluster
                                                                  : KUBECONFIG_SHARED_CONTEXT);
    return buf_text(name);
}

int inventory_load(struct inventory *inventory, struct cli *cli,
                   const struct cli_arguments *arguments, struct error *error)
{
    json_auto_t *config = NULL;
    *inventory = (struct inventory){.hosts = json_object()};
    if (kubeconfig_find_destination(cli, NULL, &inventory->path) < 0)
        return error_set(error, ERROR_INVALID, "set $HOME or $KUBECONFIG for the kubeconfig file");
    if (kubeconfig_read(buf_text(&inventory->path), &config, error) < 0)
        return -1;
    const char *name = choose_context(config, arguments, &inventory->context);
    inventory->exists = field_find(field_at(config, "contexts"), "name", name) != NULL;
    json_object_update(inventory->hosts, kubeconfig_ssh_hosts(config, name));
    return kubeconfig_name_is_valid(name)
               ? 0
               : error_set(error, ERROR_INVALID,
                           "--context may contain only letters, digits and .-_@");
}

void inventory_fini(struct inventory *inventory)
{
    buf_fini(&inventory->path);
    buf_fini(&inventory->context);
    json_decref(inventory->hosts);
}

void inventory_note(struct inventory *inventory, const struct ssh *ssh, const json_t *view)
{
    const char *id = NULL, *own_id = field_text(remote_self(view), "id");
    json_t *destination = NULL;
    void *next = NULL;
    if (ssh->destination == NULL ||
        string_equal(json_text(json_object_get(inventory->hosts, own_id)), ssh->destination))
        return;
    json_object_foreach_safe(inventory->hosts, next, id, destination)
    {
        if (string_equal(json_text(destination), ssh->destination))
            json_object_del(inventory->hosts, id);
    }
    json_object_set_new(inventory->hosts, own_id, json_string(ssh->destination));
}

json_t *inventory_connect(const struct inventory *inventory, struct ssh *ssh, struct cli *cli,
                          const struct cli_arguments *arguments, struct error *error)
{
    JSON_OBJECT_FOREACH (id, destination, inventory->hosts) {
        struct error ignored = ERROR_INIT;
        json_t *view = ssh_open(ssh, cli, arguments, json_text(destination), &ignored) == 0
                           ? remote_view(ssh)
                           : NULL;
        /* The host may have been reinstalled for another cluster. */
        if (view != NULL && string_equal(field_text(remote_self(view), "id"), id))
            return view;
        json_decref(view);
        ssh_close(ssh);
    }
    error_set(error, ERROR_UNAVAILABLE, "no node of the context \"%s\" %s",
              buf_text(&inventory->context),
              json_object_size(inventory->hosts) > 0 ? "responds over ssh"
                                                     : "has a known ssh destination");
    return NULL;
}

/* ---- Saving */

/* Returns true if the server of the current context responds and has the right certificate. A
 * compromised host could name a local file as its token, so this uses only what merging keeps. */
static bool is_reachable(const struct cli *cli, const json_t *untrusted)
{
    struct error ignored = ERROR_INIT;
    struct kubeconfig_context context = {.namespace_name = NULL};
    json_auto_t *config = json_pack("{s:[], s:[], s:[]}", "clusters", "contexts", "users");
    struct client *client = NULL;
    if (kubeconfig_merge(config, untrusted, KUBECONFIG_SHARED_CONTEXT, false, &ignored) == 0 &&
        kubeconfig_select(config, NULL, &context, &ignored) == 0) {
        context.server.urls_count = 1;
        client = client_new(cli->program->transport_factory, &context.server, &ignored);
    }
    bool responds = client != NULL && client_get(client, "/version", NULL, &ignored) == 0;
    client_free(client);
    kubeconfig_context_fini(&context);
    return responds;
}

/* A cloud host advertises a private address. Tries the address that ssh uses instead. */
static void choose_server(struct ssh *ssh, json_t *config)
{
    struct error ignored = ERROR_INIT;
    buf_auto_t host = BUF_INIT;
    json_t *entry =
        field_find(field_at(config, "clusters"), "name", field_text(config, "current-context"));
    json_auto_t *advertised = json_incref(field_at(entry, "cluster"));
    const char *port = strrchr(field_text(advertised, "server"), ':');
    bool works = is_reachable(ssh->cli, config);
    if (!works && port != NULL && ssh->destination != NULL &&
        ssh_host_name(ssh, &host, &ignored) == 0) {
        bool is_ipv6 = strchr(buf_text(&host), ':') != NULL;
        json_t *other = json_copy(advertised);
        json_object_set_new(other, "server",
                            json_sprintf("https://%s%s%s%s", is_ipv6 ? "[" : "", buf_text(&host),
                                         is_ipv6 ? "]" : "", port));
        json_object_set_new(other, "tls-server-name", json_string(KUBECONFIG_COMMON_NAME));
        json_object_set_new(entry, "cluster", other);
        works = is_reachable(ssh->cli, config);
    }
    if (!works) {
        json_object_set(entry, "cluster", advertised);
        buf_clear(&host);
        buf_printf(&host,
                   "the Kubernetes API at %s is not reachable from here; open that port, "
                   "or run shoal commands on a node",
                   field_text(advertised, "server"));
        output_warning(ssh->cli, buf_text(&host));
    }
}

int inventory_save(const struct inventory *inventory, struct ssh *ssh, bool replace,
                   struct error *error)
{
    buf_auto_t text = BUF_INIT;
    json_auto_t *config = NULL;
    int result = ssh_run(ssh, "shoal kubeconfig", (struct bytes){.data = NULL}, &text, error);
    if (result == 0)
        result = kubeconfig_parse(&text, &config, error);
    if (result == 0) {
        choose_server(ssh, config);
        result = kubeconfig_merge_file(buf_text(&inventory->path),
                                       &(struct kubeconfig_change){
                                           .name = buf_text(&inventory->context),
                                           .added = config,
                                           .replace = replace,
                                           .ssh_hosts = inventory->hosts,
                                       },
                                       error);
    }
    if (result < 0 && error->code == ERROR_EXISTS) {
        *error = ERROR_INIT;
        error_set(error, ERROR_EXISTS,
                  "the context \"%s\" belongs to another cluster; choose another name with "
                  "--context",
                  buf_text(&inventory->context));
    }
    return result < 0 ? error_prefix(error, "cannot update %s", buf_text(&inventory->path)) : 0;
}
