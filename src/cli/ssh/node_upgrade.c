/* shoal node upgrade: installs a new binary on each node over ssh, one node at a time. */
#include <string.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "os/clock.h"
#include "src/cli/output/output.h"
#include "src/cli/ssh/remote.h"

#define UPGRADE_TIMEOUT_TEXT "5m"
#define UPGRADE_PREVIOUS     "/usr/local/bin/shoal.previous"
#define UPGRADE_RESTORE                                                                            \
    "echo Restoring the previous binary.; " UPGRADE_PREVIOUS " install && rm " UPGRADE_PREVIOUS
/* Consecutive healthy reports, one second apart, so that an agent that keeps crashing fails. */
#define UPGRADE_HEALTHY_COUNT 5

/* The number of objects that `shoal status` lists under each heading. */
struct health {
    int64_t problems_count, warnings_count;
};

struct upgrade {
    struct cli *cli;
    const struct cli_arguments *arguments;
    uint64_t timeout_ms;
    struct inventory inventory;
    json_t *view;      /* The cluster before the upgrade. */
    json_t *names;     /* Maps the IDs of the nodes in `hosts` to their names. */
    struct ssh *hosts; /* Has room for every operand and every recorded node. */
    size_t hosts_count;
    struct health before;
    struct buf old_shims; /* The names of the nodes that keep one. */
};

/* ---- Health */

static int64_t count_subjects(const json_t *list)
{
    int64_t count = 0;
    JSON_ARRAY_FOREACH (item, list)
        count += (uint32_t)field_number(item, "count", 1);
    return count;
}

static bool read_health(struct ssh *host, struct health *ret_health)
{
    json_auto_t *report = remote_query(host, "shoal status --problems -o json 2>/dev/null");
    bool is_valid = json_is_array(field_at(report, "problems"));
    *ret_health = (struct health){count_subjects(field_at(report, "problems")),
                                  count_subjects(field_at(report, "warnings"))};
    return is_valid;
}

static void show_health(struct ssh *host)
{
    struct error ignored = ERROR_INIT;
    (void)ssh_show(host, "shoal status --problems", &ignored);
}

/* Waits until the cluster is no worse than before the upgrade. A restarted agent reports a warning
 * until it has caught up with its peers. Fails with ERROR_UNAVAILABLE if the agent does not respond
 * steadily, and otherwise with ERROR_TIMEOUT. */
static int await_health(const struct upgrade *upgrade, struct ssh *host, struct error *error)
{
    const uint64_t until_ms = monotonic_ms() + upgrade->timeout_ms;
    ssh_report(host, "waiting until the cluster is healthy");
    for (unsigned healthy_count = 0, responses_count = 0;; (void)sleep(1)) {
        struct health now;
        bool responds = read_health(host, &now);
        bool is_healthy = responds && now.problems_count <= upgrade->before.problems_count &&
                          now.warnings_count <= upgrade->before.warnings_count;
        responses_count = responds ? responses_count + 1 : 0;
        healthy_count = is_healthy ? healthy_count + 1 : 0;
        if (healthy_count == UPGRADE_HEALTHY_COUNT)
            return 0;
        if (is_healthy || monotonic_ms() < until_ms)
            continue;
        if (!responds)
            return error_set(error, ERROR_UNAVAILABLE,
                             "the agent does not respond; see `journalctl -u shoal` on the node");
        if (responses_count >= UPGRADE_HEALTHY_COUNT)
            break;
    }
    show_health(host);
    return error_set(error, ERROR_TIMEOUT, "the cluster has new problems, which are listed above");
}

static int check_health(struct upgrade *upgrade, struct error *error)
{
    if (read_health(&upgrade->hosts[0], &upgrade->before) &&
        (upgrade->before.problems_count == 0 || cli_flag(upgrade->arguments, "force", false)))
        return 0;
    show_health(&upgrade->hosts[0]);
    return error_set(error, ERROR_CONFLICT,
                     "the cluster is not healthy; fix the problems above, or use --force");
}

/* ---- Whether the node can run the uploaded binary, and return to the installed one */

static int read_formats(struct ssh *host, const char *script, struct remote_formats *ret_formats,
                        struct error *error)
{
    buf_auto_t version = BUF_INIT;
    if (ssh_run(host, script, (struct bytes){.data = NULL}, &version, error) < 0)
        return error_prefix(error, "%s", script);
    *ret_formats = remote_parse_formats(buf_text(&version));
    return 0;
}

/* The installed agent lists the objects, because an earlier binary does not know their features. */
static int check_objects(struct ssh *host, unsigned long schema, struct error *error)
{
    buf_auto_t script = BUF_INIT;
    buf_printf(&script, "shoal admin rollback check --schema %lu", schema);
    ssh_report(host, "looking for objects that the binary cannot read");
    if (ssh_show(host, buf_text(&script), error) < 0)
        return error_prefix(error, "the check above did not pass");
    return 0;
}

/* With --help, the agent only parses its options. */
static int check_options(struct ssh *host, struct error *error)
{
    if (ssh_show(host, REMOTE_PRINT_FLAGS " | xargs " REMOTE_UPLOAD " agent --help >/dev/null",
                 error) < 0)
        return error_prefix(error, "the binary rejects the options in " REMOTE_FLAGS_FILE);
    return 0;
}

static int check_binary(struct ssh *host, struct error *error)
{
    struct remote_formats installed = {0}, uploaded = {0};
    if (read_formats(host, "shoal version --client", &installed, error) < 0 ||
        read_formats(host, REMOTE_UPLOAD " version --client", &uploaded, error) < 0)
        return -1;
    if (uploaded.disk != installed.disk)
        return error_set(error, ERROR_CONFLICT,
                         "the node has disk format %lu and the binary has %lu, so %s; see the "
                         "changelog of the later version",
                         installed.disk, uploaded.disk,
                         uploaded.disk < installed.disk
                             ? "its agent would not start"
                             : "the node could not go back, not even after a failed upgrade");
    if (uploaded.schema < installed.schema && check_objects(host, uploaded.schema, error) < 0)
        return -1;
    return check_options(host, error);
}

/* ---- Connecting to every node before changing any */

static int check_identity(struct upgrade *upgrade, struct ssh *host, json_t *view,
                          struct error *error)
{
    if (view == NULL)
        return error_set(
            error, ERROR_UNAVAILABLE,
            "no agent responds; start it, or name the other hosts on the command line");
    if (upgrade->view == NULL)
        upgrade->view = json_incref(view);
    const char *id = field_text(remote_self(view), "id");
    if (!string_equal(field_text(view, "clusterId"), field_text(upgrade->view, "clusterId")))
        return error_set(error, ERROR_CONFLICT, "the host belongs to another cluster");
    if (json_object_get(upgrade->names, id) != NULL)
        return error_set(error, ERROR_INVALID, "node %s is named twice", field_text(view, "node"));
    json_object_set(upgrade->names, id, field_at(view, "node"));
    inventory_note(&upgrade->inventory, host, view);
    return 0;
}

static int connect_host(struct upgrade *upgrade, const char *destination, struct error *error)
{
    struct ssh *host = &upgrade->hosts[upgrade->hosts_count++];
    json_auto_t *view = NULL;
    int result = ssh_open(host, upgrade->cli, upgrade->arguments, destination, error);
    if (result == 0)
        result = check_identity(upgrade, host, view = remote_view(host), error);
    return result < 0 ? error_prefix(error, "%s", host->name) : 0;
}

/* `recorded` is a copy of the inventory, whose strings stay valid while the inventory changes. */
static int connect_recorded(struct upgrade *upgrade, const json_t *recorded, struct error *error)
{
    struct error reason = ERROR_INIT;
    upgrade->view = inventory_connect(&upgrade->inventory, &upgrade->hosts[0], upgrade->cli,
                                      upgrade->arguments, &reason);
    if (upgrade->view == NULL)
        return error_set(error, reason.code, "%s; name the hosts: shoal node upgrade USER@HOST...",
                         reason.message);
    upgrade->hosts_count = 1;
    int result = check_identity(upgrade, &upgrade->hosts[0], upgrade->view, error);
    const json_t *members = field_at(upgrade->view, "members");
    for (size_t i = 0; result == 0 && i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *id = field_text(member, "id");
        if (remote_is_alive(member) && json_object_get(recorded, id) != NULL &&
            json_object_get(upgrade->names, id) == NULL &&
            upgrade->hosts_count < json_object_size(recorded))
            result = connect_host(upgrade, json_text(json_object_get(recorded, id)), error);
    }
    return result;
}

static int prepare_hosts(struct upgrade *upgrade, const json_t *recorded, struct error *error)
{
    const struct cli_arguments *arguments = upgrade->arguments;
    int result =
        cli_operands_count(arguments) == 0 ? connect_recorded(upgrade, recorded, error) : 0;
    for (size_t i = 0; result == 0 && i < cli_operands_count(arguments); i++)
        result = connect_host(upgrade, cli_operand(arguments, i), error);
    if (result == 0 && !json_equal(recorded, upgrade->inventory.hosts))
        result = inventory_save(&upgrade->inventory, &upgrade->hosts[0], false, error);
    if (result == 0)
        result = check_health(upgrade, error);
    const bool may_be_older = cli_flag(arguments, "rollback", false);
    for (size_t i = 0; result == 0 && i < upgrade->hosts_count; i++)
        if (remote_upload(&upgrade->hosts[i], upgrade->view, may_be_older, error) < 0)
            result = error_prefix(error, "%s", upgrade->hosts[i].name);
    /* This follows the slow uploads, because users can write new objects until an earlier agent
     * has started and closed the feature gates. */
    for (size_t i = 0; result == 0 && i < upgrade->hosts_count; i++)
        if (check_binary(&upgrade->hosts[i], error) < 0)
            result = error_prefix(error, "%s", upgrade->hosts[i].name);
    return result;
}

/* ---- Upgrading one node */

static int install_binary(struct ssh *host, struct error *error)
{
    ssh_report(host, "restarting the agent with the new binary");
    /* One script, so that it also restores the node if the connection breaks. */
    int result = ssh_show(host,
                          "trap '' HUP PIPE; ln -f /usr/local/bin/shoal " UPGRADE_PREVIOUS
                          " || exit; " REMOTE_UPLOAD " install; status=$?; "
                          "if [ $status -ne 0 ]; then " UPGRADE_RESTORE "; fi; exit $status",
                          error);
    return result < 0 ? error_prefix(error, "shoal install") : 0;
}

/* Removes the previous binary only when the cluster is healthy or that binary runs again. */
static int confirm_binary(const struct upgrade *upgrade, struct ssh *host, struct error *error)
{
    struct error ignored = ERROR_INIT;
    if (await_health(upgrade, host, error) == 0) {
        (void)ssh_test(host, "rm " UPGRADE_PREVIOUS);
        return 0;
    }
    if (error->code != ERROR_UNAVAILABLE ||
        ssh_show(host, "trap '' HUP PIPE; " UPGRADE_RESTORE, &ignored) < 0)
        ssh_report(host, "to go back, run `" UPGRADE_PREVIOUS " install` on the node");
    return -1;
}

/* A shim is the parent of its containers, so they must stop with it. Leaving moves them first. */
static int replace_shim(const struct upgrade *upgrade, struct ssh *host, struct error *error)
{
    ssh_report(host, "moving the pods away to replace the shim");
    if (ssh_show(host,
                 "trap '' HUP PIPE; shoal leave --keep-volumes; status=$?; "
                 "shoal install && exit $status",
                 error) < 0)
        return error_prefix(error, "cannot replace the shim");
    return await_health(upgrade, host, error);
}

static bool has_old_shim(struct ssh *host)
{
    json_auto_t *view = remote_view(host);
    return field_true(view, "shimOutdated");
}

static int upgrade_host(struct upgrade *upgrade, struct ssh *host, struct error *error)
{
    if (install_binary(host, error) < 0 || confirm_binary(upgrade, host, error) < 0)
        return -1;
    if (cli_flag(upgrade->arguments, "replace-shims", false) && has_old_shim(host) &&
        replace_shim(upgrade, host, error) < 0)
        return -1;
    if (has_old_shim(host))
        buf_printf(&upgrade->old_shims, " %s", host->name);
    ssh_report(host, "upgraded");
    return 0;
}

/* ---- The command */

/* Fails if the user asked for the whole cluster, but some of its nodes were not reached. */
static int report_rest(const struct upgrade *upgrade, struct error *error)
{
    const json_t *members = field_at(upgrade->view, "members");
    buf_auto_t text = BUF_INIT;
    if (upgrade->old_shims.size_bytes > 0) {
        buf_printf(&text,
                   "containers still use the old shim on%s, so fixes to container isolation do not "
                   "apply yet; --replace-shims replaces it, and restarts those pods",
                   buf_text(&upgrade->old_shims));
        output_warning(upgrade->cli, buf_text(&text));
        buf_clear(&text);
    }
    JSON_ARRAY_FOREACH (member, members) {
        const char *state = field_text(member, "state");
        if (!STRING_IS_ONE_OF(state, "left", "banned", "removed") &&
            json_object_get(upgrade->names, field_text(member, "id")) == NULL)
            buf_printf(&text, " %s", field_text(member, "name"));
    }
    int result = 0;
    if (text.size_bytes > 0 && cli_operands_count(upgrade->arguments) == 0)
        result = error_set(error, ERROR_NOT_FOUND,
                           "these nodes are down or have no known ssh destination:%.600s; upgrade "
                           "them with `shoal node upgrade USER@HOST...`",
                           buf_text(&text));
    return result;
}

static int upgrade_cluster(struct upgrade *upgrade, struct error *error)
{
    json_auto_t *recorded = json_copy(upgrade->inventory.hosts);
    upgrade->hosts = MEM_NEW_ARRAY(struct ssh, cli_operands_count(upgrade->arguments) +
                                                   json_object_size(recorded) + 1);
    int result = prepare_hosts(upgrade, recorded, error);
    if (result < 0)
        error_prefix(error, "no node was changed");
    for (size_t i = 0; result == 0 && i < upgrade->hosts_count; i++)
        if (upgrade_host(upgrade, &upgrade->hosts[i], error) < 0)
            result = error_prefix(error, "stopped after %zu of %zu nodes, at %s", i,
                                  upgrade->hosts_count, upgrade->hosts[i].name);
    if (result == 0)
        result = report_rest(upgrade, error);
    for (size_t i = 0; i < upgrade->hosts_count; i++) {
        if (i < json_object_size(upgrade->names)) /* Only the last connection can have failed. */
            remote_remove_upload(&upgrade->hosts[i]);
        ssh_close(&upgrade->hosts[i]);
    }
    mem_free(upgrade->hosts);
    return result;
}

static int run_node_upgrade(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct upgrade upgrade = {.cli = cli, .arguments = arguments};
    const char *timeout = cli_value(arguments, "timeout");
    if (duration_parse(timeout != NULL ? timeout : UPGRADE_TIMEOUT_TEXT, &upgrade.timeout_ms,
                       &error) < 0)
        return cli_usage_error(cli, arguments, "--timeout: %s", error.message);
    upgrade.names = json_object();
    int result = inventory_load(&upgrade.inventory, cli, arguments, &error);
    if (result == 0)
        result = upgrade_cluster(&upgrade, &error);
    inventory_fini(&upgrade.inventory);
    json_decref(upgrade.view);
    json_decref(upgrade.names);
    buf_fini(&upgrade.old_shims);
    return result == 0 ? CLI_OK : cli_fail(cli, &error);
}

static const struct cli_option node_upgrade_options[] = {
    REMOTE_OPTION_CONTEXT,
    {.name = "replace-shims", .help = "Also replace old shims, which restarts their pods"},
    {.name = "rollback", .help = "Accept a binary of the previous release"},
    {.name = "timeout",
     .value = "DURATION",
     .help = "Time for the cluster to become healthy after each node "
             "(default: " UPGRADE_TIMEOUT_TEXT ")"},
    {.name = "force", .help = "Start even if the cluster has problems"},
    REMOTE_OPTION_BINARY,
    SSH_OPTION,
    {.name = NULL},
};

const struct cli_command command_node_upgrade = {
    .name = "node upgrade",
    .synopsis = "[[USER@]HOST...]",
    .summary = "Upgrade the nodes to this binary over ssh, one at a time",
    .description =
        "Without hosts, upgrades the nodes that `shoal node add` added. Checks every host first.\n"
        "Then restarts one agent at a time, and waits until `shoal status` reports nothing new.\n"
        "Pods keep running. The command stops at the first failure, and restores the previous\n"
        "binary on a node whose new agent does not start.\n"
        "\n"
        "To go back, run the later release with --rollback, and pass the earlier one as --binary.\n"
        "If that one cannot read an object, the command lists the object and changes no node.\n"
        "\n"
        "Containers keep the shim that started them. With --replace-shims, each node with an old\n"
        "shim leaves the cluster as in `shoal node leave --keep-volumes`, and joins again.",
    .examples = "./shoal node upgrade\n"
                "./shoal node upgrade --replace-shims\n"
                "shoal node upgrade --rollback --binary previous/shoal\n"
                "./shoal node upgrade --binary amd64/shoal --binary arm64/shoal",
    .options = node_upgrade_options,
    .operands = CLI_OPERANDS_OTHER,
    .run = run_node_upgrade,
};
