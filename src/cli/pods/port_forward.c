/* shoal port-forward: forwards local ports to a pod. */
#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/forwarder.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/pods/service_port.h"
#include "src/cli/project/context.h"

#define PORTS_MAX 32

static const struct cli_option options[] = {
    CLI_OPTION_NAMESPACE,
    {.name = "address", .value = "IP", .help = "Local address to listen on (default: 127.0.0.1)"},
    {.name = NULL},
};

struct port_pair {
    uint16_t local, remote;
};

struct forward {
    struct client *client;
    const char *namespace_name;
    struct buf pod;
    struct port_pair ports[PORTS_MAX];
    size_t count;
};

/* Parses "80" or "8080:80". A local port of 0 selects any free port. */
static int parse_port(const char *text, struct port_pair *port, struct error *error)
{
    char *end = NULL;
    long local = strtol(text, &end, 10);
    long remote = *end == ':' ? strtol(end + 1, &end, 10) : local;
    if (end == text || *end != '\0' || local < 0 || local > UINT16_MAX || remote < 1 ||
        remote > UINT16_MAX)
        return error_set(error, ERROR_INVALID,
                         "invalid port '%.60s': expected REMOTE or LOCAL:REMOTE", text);
    port->local = (uint16_t)local;
    port->remote = (uint16_t)remote;
    return 0;
}

/* Translates a Service's ports to the pod's target ports. */
static int translate_ports(struct forward *forward, const char *typed, struct error *error)
{
    const struct model_kind_info *kind = NULL;
    json_auto_t *service = NULL, *pod = NULL;
    const char *slash = strchr(typed, '/');
    MEM_AUTO char *word = mem_strndup(typed, slash != NULL ? (size_t)(slash - typed) : 0);
    int result = slash != NULL ? resource_find_kind(word, &kind, error) : 0;
    if (result < 0 || kind == NULL || !kind->routes_to_pods)
        return result;
    if (resource_get(forward->client, kind, forward->namespace_name, slash + 1, &service, error) <
            0 ||
        resource_get(forward->client, model_kind_info(MODEL_KIND_POD), forward->namespace_name,
                     buf_text(&forward->pod), &pod, error) < 0)
        result = -1;
    for (size_t i = 0; result == 0 && i < forward->count; i++)
        result = service_port_find(service, pod, forward->ports[i].remote,
                                   &forward->ports[i].remote, error);
    return result;
}

/* Runs until SIGINT or SIGTERM. */
static int serve(struct cli *cli, const struct forward *forward, const char *ip,
                 struct error *error)
{
    struct forwarder *forwarder = forwarder_new(cli, forward->client, forward->namespace_name);
    int result = 0;
    forwarder_set_pod(forwarder, buf_text(&forward->pod));
    client_catch_signals(forward->client);
    for (size_t i = 0; result == 0 && i < forward->count; i++)
        result = forwarder_listen(forwarder, ip, forward->ports[i].local, forward->ports[i].remote,
                                  error);
    while (result == 0 && !client_is_interrupted(forward->client))
        uv_run(client_loop(forward->client), UV_RUN_ONCE);
    forwarder_free(forwarder);
    return result;
}

static int run(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    MEM_AUTO struct forward *forward = MEM_NEW(struct forward);
    const char *ip = cli_value(arguments, "address");
    int result = 0;
    forward->namespace_name = resource_namespace(arguments);
    forward->count = cli_operands_count(arguments) > 0 ? cli_operands_count(arguments) - 1 : 0;
    if (forward->count == 0 || forward->count > PORTS_MAX)
        return cli_usage_error(cli, arguments,
                               "specify a pod and its ports: shoal port-forward web-0 80");
    for (size_t i = 0; result == 0 && i < forward->count; i++)
        result = parse_port(cli_operand(arguments, i + 1), &forward->ports[i], &error);
    if (result == 0)
        result = cli_connect(cli, arguments, &forward->client, &error);
    if (result == 0)
        result = pod_select(cli, forward->client, forward->namespace_name,
                            cli_operand(arguments, 0), &forward->pod, &error);
    if (result == 0)
        result = translate_ports(forward, cli_operand(arguments, 0), &error);
    if (result == 0)
        result = serve(cli, forward, ip != NULL ? ip : "127.0.0.1", &error);
    buf_fini(&forward->pod);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_port_forward = {
    .name = "port-forward",
    .synopsis = "SERVICE | POD | KIND/NAME [LOCAL:]REMOTE...",
    .summary = "Forward local ports to a pod",
    .description = "Runs until Ctrl-C. Ports that listen only on the pod's loopback address are "
                   "reachable too.\n"
                   "For a Service, REMOTE is a port of the Service.",
    .examples = "shoal port-forward web-0 8080:80              # then open http://localhost:8080\n"
                "shoal port-forward service/web 8080:80\n"
                "shoal port-forward deployment/db 5432",
    .options = options,
    .operands = CLI_OPERANDS_OTHER,
    .remote = true,
    .resolve = context_resolve_pod,
    .run = run,
};
