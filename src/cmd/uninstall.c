/* shoal uninstall: the inverse of `shoal install`. It never writes to the data directory, so it
 * cannot lose volume data (docs/adr/0061). The installed files are removed last, so that the
 * command can be repeated after a failure. */
#include "agent/uninstall.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/ascii.h"
#include "base/buf.h"
#include "cmd_internal.h"
#include "installation.h"

/* The Debian package installs this unit, and the package manager removes it. */
#define PACKAGED_UNIT   "/lib/systemd/system/shoal.service"
#define FLAGS_VARIABLE  "SHOAL_AGENT="
#define FLAGS_BYTES_MAX 65536
#define SEPARATORS      " \t\r\n\\\"'"

/* The agent options that say where to clean up. They point into `text` or to constants. */
struct installation {
    const char *data_dir, *run_dir, *cgroup_parent;
    const char *log_dir; /* NULL for the default. */
    char text[FLAGS_BYTES_MAX];
};

static const char **find_setting(struct installation *installation, const char *option)
{
    if (strcmp(option, "--data-dir") == 0)
        return &installation->data_dir;
    if (strcmp(option, "--run-dir") == 0)
        return &installation->run_dir;
    if (strcmp(option, "--log-dir") == 0)
        return &installation->log_dir;
    return strcmp(option, "--cgroup-parent") == 0 ? &installation->cgroup_parent : NULL;
}

/* Parses the agent's options, which may be edited by hand: "--name value" or "--name=value". */
static void parse_flags(struct installation *installation)
{
    const char **pending = NULL;
    char *rest = NULL;
    for (char *word = strtok_r(installation->text, SEPARATORS, &rest); word != NULL;
         word = strtok_r(NULL, SEPARATORS, &rest)) {
        if (pending != NULL) {
            *pending = word;
            pending = NULL;
            continue;
        }
        pending = find_setting(installation, strsep(&word, "="));
        if (pending != NULL && word != NULL && word[0] != '\0') {
            *pending = word;
            pending = NULL;
        }
    }
}

/* Reads the last assignment of SHOAL_AGENT, which is the one that systemd uses. */
static int read_installation(struct installation *installation, struct error *error)
{
    char line[FLAGS_BYTES_MAX];
    bool continued = false;
    FILE *file = fopen(FLAGS, "re");
    if (file == NULL && errno != ENOENT)
        return error_set_errno(error, errno, "cannot read " FLAGS);
    if (file == NULL && access(UNIT, F_OK) != 0 && access(PACKAGED_UNIT, F_OK) != 0)
        return error_set(error, ERROR_NOT_FOUND,
                         "Shoal is not installed on this host: " FLAGS " does not exist");
    if (file == NULL)
        return 0;
    while (fgets(line, sizeof(line), file) != NULL) {
        const char *start = line + strspn(line, " \t");
        size_t used = continued ? strlen(installation->text) : 0;
        if (!continued && !string_has_prefix(start, FLAGS_VARIABLE))
            continue;
        (void)snprintf(installation->text + used, sizeof(installation->text) - used, "%s",
                       continued ? start : start + strlen(FLAGS_VARIABLE));
        continued = strstr(line, "\\\n") != NULL;
    }
    (void)fclose(file);
    parse_flags(installation);
    return 0;
}

static int stop_agent(const char *run_dir, struct error *error)
{
    bool has_unit = access(UNIT, F_OK) == 0 || access(PACKAGED_UNIT, F_OK) == 0;
    if (has_unit && access(SYSTEMD_DIR, F_OK) == 0 &&
        service_control("systemctl disable --now shoal", error) < 0)
        return -1;
    if (agent_is_listening(run_dir))
        return error_set(error, ERROR_CONFLICT,
                         "an agent that systemd does not manage is running; stop it and try again");
    return 0;
}

static int remove_files(struct error *error)
{
    static const char *const paths[] = {UNIT, TOKEN, FLAGS, BINARY};
    for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++)
        if (access(paths[i], F_OK) == 0 && unlink(paths[i]) < 0)
            return error_set_errno(error, errno, "cannot remove %s", paths[i]);
    /* The directory stays if it holds other files, such as registries.yaml. */
    (void)rmdir(SETTINGS);
    return access(SYSTEMD_DIR, F_OK) == 0 ? service_control("systemctl daemon-reload", error) : 0;
}

static int uninstall(struct installation *installation, bool force, struct error *error)
{
    if (geteuid() != 0)
        return error_set(error, ERROR_DENIED, "uninstalling requires root: sudo shoal uninstall");
    if (read_installation(installation, error) < 0)
        return -1;
    if (!force && agent_has_peers(installation->data_dir))
        return error_set(error, ERROR_CONFLICT,
                         "this node is still a member of a cluster with other nodes. Run `shoal "
                         "leave` first, or use --force to stop it as if it had failed");
    if (stop_agent(installation->run_dir, error) < 0 ||
        agent_clean_host(installation->data_dir, installation->run_dir, installation->cgroup_parent,
                         error) < 0)
        return -1;
    return remove_files(error);
}

static int run_uninstall(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct buf message = BUF_INIT;
    struct installation installation = {.data_dir = AGENT_DATA_DIR_DEFAULT,
                                        .run_dir = AGENT_RUN_DIR_DEFAULT,
                                        .cgroup_parent = "shoal"};
    if (uninstall(&installation, cli_flag(arguments, "force", false), &error) < 0)
        return cli_fail(cli, &error);
    buf_printf(&message,
               "Shoal is uninstalled. The node's state, keys and volumes are still in %s.",
               installation.data_dir);
    const char *log_dir = installation.log_dir;
    if (log_dir == NULL && strcmp(installation.data_dir, AGENT_DATA_DIR_DEFAULT) == 0)
        log_dir = AGENT_LOG_DIR_DEFAULT;
    if (log_dir != NULL)
        buf_printf(&message, " Container logs are still in %s/{pods,containers,shoal}.", log_dir);
    cli_print(cli, buf_text(&message));
    buf_fini(&message);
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
        "tables and cgroups, and then the files that `shoal install` created.\n"
        "\n"
        "The data directory, which holds the node's volumes, is never deleted. Installing again\n"
        "with the same options brings the node back. If the cluster has other nodes, run\n"
        "`shoal leave` first. With --force, they treat this node as failed.",
    .examples =
        "shoal leave --move-volumes && shoal uninstall   # remove one node of a cluster\n"
        "shoal uninstall --force                         # on each node, to remove a cluster",
    .options = options,
    .run = run_uninstall,
};
