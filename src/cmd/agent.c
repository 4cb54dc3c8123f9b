/* shoal agent: parses the agent's options and runs it. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/status/log_throttle.h"
#include "base/text.h"
#include "model/units/quantity.h"
#include "model/units/timestamp.h"
#include "os/space.h"
#include "registry/registry.h"
#include "src/cmd/cmd_internal.h"
#include "transport/net.h"
#include "transport/resolve.h"

#define LOG_RETENTION_DEFAULT "7d"
#define LOG_BUDGET_DEFAULT    "1Gi"
#define LOG_FILE_SIZE_DEFAULT "10Mi"
#define LOG_RATE_DEFAULT      "8Mi"
#define AUDIT_BUDGET_DEFAULT  "200Mi"

const struct cli_option agent_command_options[] = {
    {.name = "name",
     .value = "NAME",
     .help = "Name of this node (default: its last name, or the host name)"},
    {.name = "join",
     .value = "HOST[:PORT],...",
     .help = "Nodes of the cluster to join (default: start a new cluster)",
     .repeatable = true},
    {.name = "token-file",
     .value = "FILE",
     .help = "Cluster token file, required when joining for the first time"},
    {.name = "listen",
     .value = "IP[:PORT]",
     .help = "Address for cluster traffic and the API (default: all addresses, port 7600)"},
    {.name = "advertise",
     .value = "IP[:PORT]",
     .help =
         "Address at which other nodes reach this node, such as a NAT address (default: detected)"},
    {.name = "interface",
     .value = "NAME",
     .help = "Interface of the cluster's network, such as eth1 or tailscale0 (default: detected)"},
    {.name = "api-port",
     .value = "PORT|none",
     .help = "HTTPS port of the Kubernetes API (default: 6443)"},
    {.name = "http-port",
     .value = "PORT|none",
     .help = "HTTP port for Ingresses, opened only if any exist (default: 80)"},
    {.name = "https-port", .value = "PORT|none", .help = "HTTPS port for Ingresses (default: 443)"},
    {.name = "trusted-proxies",
     .value = "CIDR,...",
     .help = "Upstream proxies whose X-Forwarded-* headers are trusted (default: none)",
     .repeatable = true},
    {.name = "proxy-protocol",
     .value = "CIDR,...",
     .help = "Load balancers that use the PROXY protocol for Ingresses (default: none)",
     .repeatable = true},
    {.name = "data-dir",
     .value = "DIR",
     .help =
         "Directory for the identity, objects, images and pods (default: " AGENT_DATA_DIR_DEFAULT
         ")"},
    {.name = "run-dir",
     .value = "DIR",
     .help = "Directory for the client socket (default: " AGENT_RUN_DIR_DEFAULT ")"},
    {.name = "log-dir",
     .value = "DIR",
     .help = "Directory for container and audit logs (default: " AGENT_LOG_DIR_DEFAULT
             ", or DIR/log with --data-dir DIR)"},
    {.name = "log-retention",
     .value = "DURATION",
     .help = "How long to keep the logs of deleted pods and earlier restarts "
             "(default: " LOG_RETENTION_DEFAULT ")"},
    {.name = "log-budget",
     .value = "SIZE",
     .help = "Disk space for those logs, or 0 to keep none (default: " LOG_BUDGET_DEFAULT ")"},
    {.name = "log-file-size",
     .value = "SIZE",
     .help = "Size of each of a container's five log files (default: " LOG_FILE_SIZE_DEFAULT ")"},
    {.name = "log-rate",
     .value = "SIZE",
     .help = "Log output per second above which a container has to wait (default: " LOG_RATE_DEFAULT
             ")"},
    {.name = "audit-policy",
     .value = "FILE",
     .help = "Kubernetes audit policy (default: writes, Secrets, exec and denied requests)"},
    {.name = "audit-budget",
     .value = "SIZE",
     .help = "Disk space for the audit log, or 0 to keep none (default: " AUDIT_BUDGET_DEFAULT ")"},
    {.name = "cgroup-parent",
     .value = "NAME",
     .help = "Parent cgroup of all pods (default: shoal)"},
    {.name = "pod-cidr",
     .value = "CIDR",
     .help = "Pod address range (default: a /24 of 10.128.0.0/9, based on the node ID)"},
    {.name = "service-cidr",
     .value = "CIDR",
     .help = "Service range of a new cluster (default: 10.96.0.0/12, unless the host uses it)"},
    {.name = "temporary",
     .help = "The node comes and goes, so it never votes and counts toward no majority"},
    {.name = "encrypt-pods", .help = "Require WireGuard for pod traffic between nodes"},
    {.name = "safe-mode",
     .help = "Run only gossip and the API, to edit or delete an object that crashes agents"},
    {.name = "take-over",
     .help = "Start from a rejected copy of a node's disk once the original is shut down"},
    {.name = "registries",
     .value = "FILE",
     .help = "Registry mirrors, credentials and CAs (default: " REGISTRY_CONFIG_FILE ")"},
    {.name = "disk-reserve",
     .value = "SIZE",
     .help = "Free disk space below which the node takes no new pods (default: a tenth of the "
             "disk, at most 10Gi)"},
    {.name = "prefetch-budget",
     .value = "SIZE",
     .help = "Disk space for images that a failover would need, such as 50Gi or 0 "
             "(default: " AGENT_PREFETCH_BUDGET_DEFAULT ")"},
    {.name = "zone", .value = "ZONE", .help = "Value of the topology.kubernetes.io/zone label"},
    {.name = "label",
     .value = "NAME=VALUE",
     .help = "Label to add to this node",
     .repeatable = true},
    {.name = "capacity",
     .value = "LIST",
     .help = "Resources for pods, such as cpu=4,memory=8Gi,pods=110 (default: detected)"},
    {.name = "time-slicing",
     .value = "RESOURCE=PODS",
     .help = "Let several pods share each device, such as nvidia.com/gpu=4 (default: none)",
     .repeatable = true},
    {.name = "no-devices", .help = "Do not offer the host's GPUs, CDI devices and huge pages"},
    {.name = "max-objects",
     .value = "COUNT",
     .help = "Maximum stored objects; the lowest value of all nodes applies (default: 100000)"},
    {.name = "forbid",
     .value = "LIST",
     .help = "Pod features to deny: privileged,hostPath,hostNetwork,... or all (default: none)"},
    {.name = NULL},
};

/* k3s takes the URL of the API. */
static int check_join_address(const char *text, struct error *error)
{
    const char *host = strstr(text, "://");
    if (host == NULL)
        return net_resolve_check(text, error) < 0 ? error_prefix(error, "--join") : 0;
    host += strlen("://");
    const size_t length = host[0] == '[' ? strcspn(host, "]") + 1 : strcspn(host, ":/");
    return error_set(error, ERROR_INVALID,
                     "--join takes a node's address, not a URL, because nodes join at port %d and "
                     "not through the API; use --join %.*s",
                     NET_PORT_DEFAULT, (int)length, host);
}

/* Splits the comma-separated `list` in place into `agent->join`. `list` must stay allocated. */
static int add_join(struct agent_options *agent, char *list, struct error *error)
{
    TOKENS_FOREACH (host, list, ", ") {
        if (agent->join_count == AGENT_JOIN_MAX)
            return error_set(error, ERROR_LIMIT, "--join takes at most %d addresses",
                             AGENT_JOIN_MAX);
        if (check_join_address(host, error) < 0)
            return -1;
        agent->join[agent->join_count++] = host;
    }
    return 0;
}

static int add_ranges(struct agent_ranges *ranges, const char *option, char *list,
                      struct error *error)
{
    TOKENS_FOREACH (range, list, ", ") {
        if (ranges->count == AGENT_RANGES_MAX)
            return error_set(error, ERROR_LIMIT, "%s takes at most %d ranges", option,
                             AGENT_RANGES_MAX);
        if (cidr_parse(range, &ranges->items[ranges->count++], error) < 0)
            return error_prefix(error, "%s", option);
    }
    return 0;
}

static int add_trusted_proxies(struct agent_options *agent, char *list, struct error *error)
{
    return add_ranges(&agent->trusted_proxies, "--trusted-proxies", list, error);
}

static int add_proxy_protocol(struct agent_options *agent, char *list, struct error *error)
{
    return add_ranges(&agent->proxy_protocol, "--proxy-protocol", list, error);
}

static int add_label(struct agent_options *agent, char *label, struct error *error)
{
    char *equals = strchr(label, '=');
    if (equals == NULL || equals == label)
        return error_set(error, ERROR_INVALID, "--label must be NAME=VALUE, not '%.200s'", label);
    if (agent->labels_count == AGENT_LABELS_MAX)
        return error_set(error, ERROR_LIMIT, "at most %d labels are allowed", AGENT_LABELS_MAX);
    *equals = '\0';
    agent->labels[agent->labels_count++] = (struct agent_label){.name = label, .value = equals + 1};
    return 0;
}

static int add_shared_kind(struct agent_options *agent, char *text, struct error *error)
{
    char *equals = strchr(text, '='), *end = NULL;
    const long shares = equals != NULL ? strtol(equals + 1, &end, 10) : 0;
    if (shares < 1 || shares > AGENT_SHARES_MAX || *end != '\0' || strchr(text, '/') == NULL)
        return error_set(error, ERROR_INVALID,
                         "--time-slicing must be a resource and 1 to %d pods, such as "
                         "nvidia.com/gpu=4, not '%.200s'",
                         AGENT_SHARES_MAX, text);
    *equals = '\0';
    agent->shared_kinds[agent->shared_kinds_count++] =
        (struct agent_shared_kind){.name = text, .shares = (uint32_t)shares};
    return 0;
}

/* Owned copies of the option values that are split in place. */
struct pieces {
    char *texts[AGENT_JOIN_MAX + AGENT_LABELS_MAX + 2 * AGENT_RANGES_MAX + AGENT_SHARED_KINDS_MAX];
    size_t count;
};

static int add_each(const struct cli_arguments *arguments, const char *name, size_t count_max,
                    int (*add)(struct agent_options *agent, char *text, struct error *error),
                    struct agent_options *agent, struct pieces *pieces, struct error *error)
{
    size_t count = cli_values_count(arguments, name);
    if (count > count_max)
        return error_set(error, ERROR_LIMIT, "--%s can be given at most %zu times", name,
                         count_max);
    for (size_t i = 0; i < count; i++) {
        char *text = mem_strdup(cli_value_at(arguments, name, i));
        pieces->texts[pieces->count++] = text;
        if (add(agent, text, error) < 0)
            return -1;
    }
    return 0;
}

int agent_check_join(const struct cli_arguments *arguments, struct error *error)
{
    struct agent_options agent = {.join_count = 0};
    struct pieces pieces = {.count = 0};
    int result = add_each(arguments, "join", AGENT_JOIN_MAX, add_join, &agent, &pieces, error);
    for (size_t i = 0; i < pieces.count; i++)
        mem_free(pieces.texts[i]);
    return result;
}

int agent_parse_port(const char *option, const char *text, uint16_t *ret_port, struct error *error)
{
    char *close_stream = NULL;
    if (text == NULL)
        return 0;
    long port = string_equal(text, "none") ? 0 : strtol(text, &close_stream, 10);
    if (close_stream != NULL &&
        (close_stream == text || *close_stream != '\0' || port < 1 || port > UINT16_MAX))
        return error_set(error, ERROR_INVALID, "--%s must be 1 to 65535 or none, not '%.40s'",
                         option, text);
    *ret_port = (uint16_t)port;
    return 0;
}

static int parse_port(const struct cli_arguments *arguments, const char *option, uint16_t fallback,
                      uint16_t *ret_port, struct error *error)
{
    *ret_port = fallback;
    return agent_parse_port(option, cli_value(arguments, option), ret_port, error);
}

/* Valid range of --max-objects. With a value near the maximum, the store usually reaches its 512
 * MiB limit first. */
#define OBJECTS_MIN 100
#define OBJECTS_MAX 1000000

static int parse_objects_max(const char *text, size_t *ret_count, struct error *error)
{
    char *close_stream = NULL;
    if (text == NULL)
        return 0;
    long count = strtol(text, &close_stream, 10);
    if (*close_stream != '\0' || count < OBJECTS_MIN || count > OBJECTS_MAX)
        return error_set(error, ERROR_INVALID, "--max-objects must be %d to %d, not '%.40s'",
                         OBJECTS_MIN, OBJECTS_MAX, text);
    *ret_count = (size_t)count;
    return 0;
}

static int parse_prefetch_budget(const char *text, struct agent_options *agent, struct error *error)
{
    if (text == NULL)
        text = AGENT_PREFETCH_BUDGET_DEFAULT;
    char *end = NULL;
    unsigned long percent = strtoul(text, &end, 10);
    if (end != text && string_equal(end, "%") && percent <= 100)
        agent->prefetch_percent = (uint32_t)percent;
    else if (model_quantity_parse_whole(text, &agent->prefetch_bytes) != MODEL_QUANTITY_OK)
        return error_set(error, ERROR_INVALID,
                         "--prefetch-budget must be a size such as 50Gi, a share of the disk such "
                         "as 20%%, or 0, not '%.40s'",
                         text);
    return 0;
}

static int parse_size(const struct cli_arguments *arguments, const char *option,
                      const char *fallback, uint64_t *ret_bytes, struct error *error)
{
    const char *text = cli_value(arguments, option);
    if (model_quantity_parse_whole(text != NULL ? text : fallback, ret_bytes) == MODEL_QUANTITY_OK)
        return 0;
    return error_set(error, ERROR_INVALID, "--%s must be a size such as %s, not '%.40s'", option,
                     fallback, text);
}

static int apply_disk_reserve(const struct cli_arguments *arguments, struct error *error)
{
    uint64_t size_bytes = 0;
    if (parse_size(arguments, "disk-reserve", "10Gi", &size_bytes, error) < 0)
        return -1;
    if (cli_value(arguments, "disk-reserve") != NULL)
        space_set_reserve(size_bytes);
    return 0;
}

static int parse_logs(const struct cli_arguments *arguments, struct agent_options *agent,
                      struct error *error)
{
    const char *retention = cli_value(arguments, "log-retention");
    agent->log_dir = cli_value(arguments, "log-dir");
    if (agent->log_dir != NULL && agent->log_dir[0] != '/')
        return error_set(error, ERROR_INVALID, "--log-dir must be an absolute path");
    if (duration_parse(retention != NULL ? retention : LOG_RETENTION_DEFAULT,
                       &agent->log_retention_ms, error) < 0)
        return error_prefix(error, "--log-retention");
    if (parse_size(arguments, "log-budget", LOG_BUDGET_DEFAULT, &agent->log_budget_bytes, error) <
            0 ||
        parse_size(arguments, "log-file-size", LOG_FILE_SIZE_DEFAULT, &agent->log_file_bytes,
                   error) < 0 ||
        parse_size(arguments, "log-rate", LOG_RATE_DEFAULT, &agent->log_bytes_per_s, error) < 0)
        return -1;
    if (agent->log_bytes_per_s < LOG_BYTES_PER_S_MIN ||
        agent->log_bytes_per_s > LOG_BYTES_PER_S_MAX)
        return error_set(error, ERROR_INVALID, "--log-rate must be between 1Mi and 16Gi");
    return agent->log_file_bytes < (32 << 10)
               ? error_set(error, ERROR_INVALID, "--log-file-size must be at least 32Ki")
               : 0;
}

static int parse_audit(const struct cli_arguments *arguments, struct agent_options *agent,
                       struct error *error)
{
    agent->audit_policy_file = cli_value(arguments, "audit-policy");
    if (parse_size(arguments, "audit-budget", AUDIT_BUDGET_DEFAULT, &agent->audit_budget_bytes,
                   error) < 0)
        return -1;
    if (agent->audit_budget_bytes == 0 && agent->audit_policy_file != NULL)
        return error_set(error, ERROR_INVALID,
                         "--audit-policy has no effect with --audit-budget 0");
    return agent->audit_budget_bytes != 0 && agent->audit_budget_bytes < (10 << 20)
               ? error_set(error, ERROR_INVALID, "--audit-budget must be 0, or at least 10Mi")
               : 0;
}

static int run_agent(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct pieces pieces = {.count = 0};
    struct agent_options agent = {
        .commit = build_commit,
        .name = cli_value(arguments, "name"),
        .data_dir = cli_value(arguments, "data-dir"),
        .run_dir = cli_value(arguments, "run-dir"),
        .listen = cli_value(arguments, "listen"),
        .advertise = cli_value(arguments, "advertise"),
        .interface = cli_value(arguments, "interface"),
        .token_file = cli_value(arguments, "token-file"),
        .cgroup_parent = cli_value(arguments, "cgroup-parent"),
        .pod_cidr = cli_value(arguments, "pod-cidr"),
        .service_cidr = cli_value(arguments, "service-cidr"),
        .registries_file = cli_value(arguments, "registries"),
        .zone = cli_value(arguments, "zone"),
        .safe_mode = cli_flag(arguments, "safe-mode", false),
        .take_over = cli_flag(arguments, "take-over", false),
        .hides_devices = cli_flag(arguments, "no-devices", false),
        .is_temporary = cli_flag(arguments, "temporary", false),
        .encrypts = cli_flag(arguments, "encrypt-pods", false),
        .capacity = cli_value(arguments, "capacity"),
        .forbid = cli_value(arguments, "forbid"),
    };
    if ((agent.data_dir != NULL && agent.data_dir[0] != '/') ||
        (agent.run_dir != NULL && agent.run_dir[0] != '/')) {
        error_set(&error, ERROR_INVALID, "--data-dir and --run-dir must be absolute paths");
        return cli_fail(cli, &error);
    }
    int code = CLI_OK;
    if (parse_port(arguments, "api-port", AGENT_API_PORT_DEFAULT, &agent.api_port, &error) < 0 ||
        parse_port(arguments, "http-port", AGENT_HTTP_PORT_DEFAULT, &agent.http_port, &error) < 0 ||
        parse_port(arguments, "https-port", AGENT_HTTPS_PORT_DEFAULT, &agent.https_port, &error) <
            0 ||
        parse_objects_max(cli_value(arguments, "max-objects"), &agent.objects_max, &error) < 0 ||
        parse_logs(arguments, &agent, &error) < 0 || parse_audit(arguments, &agent, &error) < 0 ||
        apply_disk_reserve(arguments, &error) < 0 ||
        parse_prefetch_budget(cli_value(arguments, "prefetch-budget"), &agent, &error) < 0 ||
        add_each(arguments, "join", AGENT_JOIN_MAX, add_join, &agent, &pieces, &error) < 0 ||
        add_each(arguments, "trusted-proxies", AGENT_RANGES_MAX, add_trusted_proxies, &agent,
                 &pieces, &error) < 0 ||
        add_each(arguments, "proxy-protocol", AGENT_RANGES_MAX, add_proxy_protocol, &agent, &pieces,
                 &error) < 0 ||
        add_each(arguments, "time-slicing", AGENT_SHARED_KINDS_MAX, add_shared_kind, &agent,
                 &pieces, &error) < 0 ||
        add_each(arguments, "label", AGENT_LABELS_MAX, add_label, &agent, &pieces, &error) < 0)
        code = cli_usage_error(cli, arguments, "%s", error.message);
    if (code == CLI_OK && geteuid() != 0) {
        error_set(&error, ERROR_DENIED,
                  "the agent must run as root to create namespaces, mounts and cgroups");
        code = cli_fail(cli, &error);
    } else if (code == CLI_OK &&
               (capabilities_check(&error) < 0 || agent_run(&agent, &error) < 0)) {
        fputs(agent_error_prefix(), stderr);
        code = cli_fail(cli, &error);
    }
    for (size_t i = 0; i < pieces.count; i++)
        mem_free(pieces.texts[i]);
    return code;
}

const struct cli_command command_agent = {
    .name = "agent",
    .synopsis = "",
    .summary = "Run the node agent",
    .description =
        "Runs until SIGTERM or SIGINT. Without --join, starts a single-node cluster and prints "
        "how\n"
        "to add nodes. State is kept in the data directory, so later starts do not need --join.\n"
        "Containers keep running when the agent exits, and the next agent adopts them.",
    .examples = "shoal agent                                   # on the first node\n"
                "shoal token > token; scp token host2:         # for the other nodes\n"
                "shoal agent --join host1 --token-file token   # on host2",
    .options = agent_command_options,
    .run = run_agent,
};
