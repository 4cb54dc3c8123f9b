/* Decides which agent a command talks to, and connects to it. The first of these applies:
 *
 * 1. --server, --kubeconfig or --context
 * 2. $SHOAL_SERVER
 * 3. $KUBECONFIG
 * 4. the local agent, for root on a node, except in the client-only build
 * 5. ~/.kube/config
 *
 * A kubeconfig often lists other clusters too. If the command line did not choose it, its server
 * must prove that it is a Shoal node before it receives a request. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/harm.h"
#include "src/cli/arguments.h"
#include "src/cli/cli_internal.h"
#include "src/cli/client/catalog.h"
#include "src/cli/client/client.h"
#include "src/cli/client/kubeconfig_file.h"
#include "src/cli/confirm.h"
#include "src/cli/login/id_token.h"
#include "src/cli/output/output.h"

struct cli_target {
    json_t *config; /* NULL unless the agent comes from a kubeconfig. */
    struct kubeconfig_context context;
    struct error error;     /* Reported only if the command connects. */
    const char *cluster_id; /* NULL until the agent has been asked. */
    bool is_announced;
};

static const char *environment(const struct cli *cli, const char *name)
{
    const char *value = cli->io.environment(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

bool cli_default_kubeconfig(const struct cli *cli, struct buf *paths)
{
    if (environment(cli, "KUBECONFIG") != NULL)
        buf_append_text(paths, environment(cli, "KUBECONFIG"));
    else if (environment(cli, "HOME") != NULL)
        buf_printf(paths, "%s/.kube/config", environment(cli, "HOME"));
    return paths->size_bytes > 0;
}

const char *cli_context_override(const struct cli *cli)
{
    if (environment(cli, "SHOAL_SERVER") != NULL)
        return "$SHOAL_SERVER is set";
    if (environment(cli, "KUBECONFIG") == NULL && cli->program->runs_on_node())
        return "root on a node uses that node's agent";
    return NULL;
}

static bool prefers_kubeconfig(const struct cli *cli, const struct cli_arguments *arguments,
                               const char *default_paths)
{
    if (cli_value(arguments, "server") != NULL || arguments->command->acts_on_one_node)
        return false;
    return (environment(cli, "KUBECONFIG") != NULL || access(default_paths, R_OK) == 0) &&
           cli_context_override(cli) == NULL;
}

static int use_kubeconfig(struct cli_target *target, const char *paths, const char *context)
{
    if (kubeconfig_read_list(paths, &target->config, &target->error) < 0)
        return -1;
    if (kubeconfig_select(target->config, context, &target->context, &target->error) < 0)
        return error_prefix(&target->error, "%s", paths);
    return 0;
}

static int require_context(const struct cli_command *command, struct error *error)
{
    return error_set(error, ERROR_INVALID,
                     "`shoal %s` acts on one node: choose that node's context with --context",
                     command->name);
}

static void reject_local_agent(const struct cli_command *command, struct error *error)
{
    if (command->acts_on_one_node)
        (void)require_context(command, error);
    else
        error_set(error, ERROR_NOT_FOUND,
                  "no cluster is configured: create one with `shoal node add`, or see "
                  "`shoal help kubeconfig merge`");
}

static void choose(const struct cli *cli, const struct cli_arguments *arguments,
                   struct cli_target *target)
{
    struct cli_server *server = &target->context.server;
    buf_auto_t paths = BUF_INIT;
    const char *file = cli_value(arguments, "kubeconfig");
    const char *context = cli_value(arguments, "context");
    (void)cli_default_kubeconfig(cli, &paths);
    if ((file != NULL || context != NULL) && cli_value(arguments, "server") != NULL) {
        error_set(&target->error, ERROR_INVALID,
                  "--server cannot be combined with --kubeconfig or --context");
    } else if (file != NULL && access(file, R_OK) < 0) {
        error_set_errno(&target->error, errno, "cannot read %s", file);
    } else if (file != NULL || context != NULL) {
        if (use_kubeconfig(target, file != NULL ? file : buf_text(&paths), context) == 0 &&
            arguments->command->acts_on_one_node)
            server->urls_count = 1;
    } else if (prefers_kubeconfig(cli, arguments, buf_text(&paths))) {
        (void)use_kubeconfig(target, buf_text(&paths), NULL);
        server->tls_name = KUBECONFIG_COMMON_NAME;
        server->skip_verify = false;
    } else {
        const char *address = cli_value(arguments, "server");
        address = address != NULL ? address : environment(cli, "SHOAL_SERVER");
        server->address = address != NULL ? address : CLI_SERVER_DEFAULT;
        if (address == NULL && cli->program->agent_binary == NULL)
            reject_local_agent(arguments->command, &target->error);
    }
}

void cli_choose_target(struct cli *cli, struct cli_arguments *arguments)
{
    cli->target = MEM_NEW(struct cli_target);
    choose(cli, arguments, cli->target);
    arguments->context_namespace = cli->target->context.namespace_name;
}

bool cli_target_is_local(const struct cli *cli)
{
    const char *address = cli->target->context.server.address;
    return cli->target->config == NULL && address != NULL && string_has_prefix(address, "unix:");
}

const char *cli_target_forwarded_address(const struct cli *cli)
{
    const char *url = cli->target->context.server.address;
    return url != NULL && string_has_prefix(url, "https://localhost:") ? url + strlen("https://")
                                                                       : NULL;
}

int cli_require_agent_code(const struct cli *cli, struct error *error)
{
    if (cli->program->agent_binary != NULL)
        return 0;
    return error_set(error, ERROR_UNSUPPORTED,
                     "this binary has only the client, and cannot open the state of a node: run "
                     "the command on a node");
}

static void report_wait(void *context, const char *reason)
{
    const struct cli *cli = context;
    fprintf(cli->io.err, "Waiting: %s\n", reason);
}

static void report_behind(void *context)
{
    const struct cli *cli = context;
    fprintf(cli->io.err, "Warning: %s\n", MODEL_WARNING_BEHIND);
}

static int get_id_token(struct cli *cli, bool starts_over, struct error *error)
{
    struct kubeconfig_context *context = &cli->target->context;
    const int result = id_token_get(cli, &context->provider, starts_over, &context->token, error);
    context->server.token = buf_text(&context->token);
    return result;
}

int cli_log_in(struct cli *cli, struct error *error)
{
    if (cli->target->context.provider.issuer_url != NULL && cli->target->error.code == ERROR_NONE)
        return get_id_token(cli, true, error);
    *error = cli->target->error;
    if (error->code == ERROR_NONE)
        error_set(error, ERROR_INVALID,
                  "this context does not use single sign-on; ask an administrator for the "
                  "output of `shoal kubeconfig --oidc`");
    return -1;
}

int cli_connect(struct cli *cli, const struct cli_arguments *arguments, struct client **ret_client,
                struct error *error)
{
    const struct cli_target *target = cli->target;
    *ret_client = NULL;
    if (target->error.code != ERROR_NONE) {
        *error = target->error;
        return -1;
    }
    if (arguments->command->acts_on_one_node && target->config != NULL &&
        (cli_value(arguments, "context") == NULL || !target->context.is_node))
        return require_context(arguments->command, error);
    if (target->context.provider.issuer_url != NULL && target->context.token.size_bytes == 0 &&
        get_id_token(cli, false, error) < 0)
        return -1;
    if (cli->client == NULL)
        cli->client = client_new(cli->program->transport_factory, &target->context.server, error);
    if (cli->client != NULL) {
        client_on_wait(cli->client, report_wait, cli);
        client_on_behind(cli->client, report_behind, cli);
        confirm_requests(cli, arguments);
    }
    *ret_client = cli->client;
    return cli->client != NULL ? 0 : -1;
}

int cli_get(struct cli *cli, const struct cli_arguments *arguments, const char *path,
            json_t **ret_json, struct error *error)
{
    struct client *client = NULL;
    if (cli_connect(cli, arguments, &client, error) < 0)
        return -1;
    return client_get(client, path, ret_json, error);
}

/* ---- The cluster behind the agent */

const char *cli_cluster_name(struct cli *cli)
{
    const struct kubeconfig_context *context = &cli->target->context;
    const char *address = string_or_empty(context->server.address);
    char host[256] = "";
    buf_auto_t plain = BUF_INIT;
    if (context->name == NULL)
        (void)gethostname(host, sizeof(host) - 1);
    if (string_equal(address, CLI_SERVER_DEFAULT))
        address = "this node";
    output_plain(&plain, cli_keep(cli, "%.200s (%.200s)",
                                  context->name != NULL ? context->name : host, address));
    return cli_keep(cli, "%s", buf_text(&plain));
}

void cli_announce_cluster(struct cli *cli)
{
    if (!cli->target->is_announced)
        fprintf(cli->io.err, "Cluster: %s\n", cli_cluster_name(cli));
    cli->target->is_announced = true;
}

const char *cli_cluster_option(struct cli *cli)
{
    const struct kubeconfig_context *context = &cli->target->context;
    return context->name != NULL ? cli_keep(cli, "--context %s", context->name)
                                 : cli_keep(cli, "--server %s", context->server.address);
}

const char *cli_cluster_id(struct cli *cli, struct error *error)
{
    struct cli_target *target = cli->target;
    json_auto_t *servers = NULL;
    if (target->context.is_temporary)
        return "local";
    if (string_or_empty(target->context.cluster_id)[0] != '\0')
        return target->context.cluster_id;
    if (target->cluster_id != NULL)
        return target->cluster_id;
    if (client_get(cli->client, "/shoal/v1/servers", &servers, error) < 0 &&
        error->code != ERROR_DENIED)
        return NULL;
    /* A service account may have no role that shows the ID. */
    const char *id =
        servers != NULL ? field_text(servers, "clusterId") : target->context.server.address;
    *error = ERROR_INIT;
    return target->cluster_id = cli_keep(cli, "%s", id);
}

void cli_disconnect(struct cli *cli)
{
    client_free(cli->client);
    catalog_free(cli->catalog);
    json_decref(cli->confirmed);
    if (cli->target == NULL)
        return;
    kubeconfig_context_fini(&cli->target->context);
    json_decref(cli->target->config);
    mem_free(cli->target);
}
