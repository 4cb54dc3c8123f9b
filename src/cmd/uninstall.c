/* shoal uninstall: the inverse of `shoal install`. It never writes to the data directory, so it
 * cannot lose volume data (docs/adr/0061). The installed files are removed last, so that the
 * command can be repeated after a failure. */
#include "agent/uninstall.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/buf.h"
#include "base/text.h"
#include "os/program.h"
#include "src/cmd/cmd_internal.h"
#include "src/cmd/firewalls.h"
#include "src/cmd/installation.h"

/* The Debian package installs this unit, and the package manager removes it. */
#define PACKAGED_UNIT "/lib/systemd/system/shoal.service"

static int stop_agent(const char *run_dir, struct error *error)
{
    bool has_units = (access(UNIT, F_OK) == 0 || access(PACKAGED_UNIT, F_OK) == 0) &&
                     access(SYSTEMD_DIR, F_OK) == 0;
    if (has_units && service_control("systemctl disable --now shoal", error) < 0)
        return -1;
    if (agent_is_listening(run_dir))
        return error_set(error, ERROR_CONFLICT,
                         "an agent that systemd does not manage is running; stop it and try again");
    /* The unit is missing if an installation was interrupted. */
    if (has_units && program_run("systemctl stop shoal-pods", PROGRAM_SHOW_NOTHING, error) < 0)
        return -1;
    return 0;
}

static int remove_files(struct error *error)
{
    static const char *const paths[] = {UNIT, PODS_UNIT, TOKEN, FLAGS, BINARY ".previous", BINARY};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        if (access(paths[i], F_OK) == 0 && unlink(paths[i]) < 0)
            return error_set_errno(error, errno, "cannot remove %s", paths[i]);
    /* The directory stays if it holds other files, such as registries.yaml. */
    (void)rmdir(SETTINGS);
    return access(SYSTEMD_DIR, F_OK) == 0 ? service_control("systemctl daemon-reload", error) : 0;
}

static int uninstall(struct cli *cli, const struct installation *installation, bool force,
                     struct error *error)
{
    if (geteuid() != 0)
        return error_set(error, ERROR_DENIED, "uninstalling requires root: sudo shoal uninstall");
    if (access(FLAGS, F_OK) != 0 && access(UNIT, F_OK) != 0 && access(PACKAGED_UNIT, F_OK) != 0)
        return error_set(error, ERROR_NOT_FOUND,
                         "Shoal is not installed on this host: " FLAGS " does not exist");
    if (!force && agent_has_peers(installation->data_dir))
        return error_set(error, ERROR_CONFLICT,
                         "this node is still a member of a cluster with other nodes. Run `shoal "
                         "node leave` first, or use --force to stop it as if it had failed");
    if (stop_agent(installation->run_dir, error) < 0 ||
        agent_clean_host(installation->data_dir, installation->run_dir, installation->cgroup_parent,
                         error) < 0 ||
        firewalls_restore(cli, error) < 0)
        return -1;
    return remove_files(error);
}

static int run_uninstall(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    buf_auto_t message = BUF_INIT;
    struct installation installation;
    if (installation_read(&installation, &error) < 0 ||
        uninstall(cli, &installation, cli_flag(arguments, "force", false), &error) < 0)
        return cli_fail(cli, &error);
    buf_printf(&message,
               "Shoal is uninstalled. The node's state, keys and volumes are still in %s.",
               installation.data_dir);
    const char *log_dir = installation.log_dir;
    if (log_dir == NULL && string_equal(installation.data_dir, AGENT_DATA_DIR_DEFAULT))
        log_dir = AGENT_LOG_DIR_DEFAULT;
    if (log_dir != NULL)
        buf_printf(&message, " Logs are still in %s/{pods,containers,shoal,shoal-audit}.", log_dir);
    cli_print(cli, buf_text(&message));
    return CLI_OK;
}

static const struct cli_option options[] = {
    {.name = "force", .help = "Uninstall even if this node has not left its cluster"},
    {.name = NULL},
};

const struct cli_command command_uninstall = {
    .name = "uninstall",
    .synopsis = "",
    .summary = "Remove Shoal from this host and keep its data",
    .description =
        "Stops the service, the proxies and all pods. Containers get SIGTERM and 30 s to exit;\n"
        "preStop hooks do not run. Removes Shoal's mounts, network interfaces, routes, nftables\n"
        "tables and cgroups, and then the firewall rules and files that `shoal install` created.\n"
        "\n"
        "The data directory, which holds the node's volumes, is never deleted. Installing again\n"
        "with the same options brings the node back. If the cluster has other nodes, run\n"
        "`shoal node leave` first. With --force, they treat this node as failed.",
    .examples =
        "shoal node leave --move-volumes && shoal uninstall   # remove one node of a cluster\n"
        "shoal uninstall --force                         # on each node, to remove a cluster",
    .options = options,
    .run = run_uninstall,
};
