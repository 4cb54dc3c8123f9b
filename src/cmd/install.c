/* shoal install: installs this binary as a systemd service that joins or starts a cluster. Running
 * it again from a newer binary upgrades the agent without stopping pods. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/array.h"
#include "base/buf.h"
#include "base/text.h"
#include "os/program.h"
#include "src/cmd/cmd_internal.h"
#include "src/cmd/firewalls.h"
#include "src/cmd/installation.h"

static const unsigned char shoal_service[] = {
#embed "shoal.service"
};

static const unsigned char shoal_pods_service[] = {
#embed "shoal-pods.service"
};

#define START_TIMEOUT_MS 15000
#define PAUSE_MS         100
#define ACTIVE_CHECK_MS  1000 /* Interval for checking that the service is still active. */

/* ---- Service configuration */

/* Formats the options as given, except that --token-file points to the installed copy. The
 * saved data directory stays unless the user names another: it has the node's identity and volumes.
 */
static int format_flags(const struct cli_arguments *arguments, struct buf *text,
                        struct error *error)
{
    struct installation saved;
    if (installation_read(&saved, error) < 0)
        return -1;
    buf_append_text(text, "# Options for `shoal agent`; see `shoal agent --help`.\n"
                          "SHOAL_AGENT=\"");
    for (const struct cli_option *option = agent_command_options; option->name != NULL; option++)
        for (size_t i = 0; i < cli_values_count(arguments, option->name); i++) {
            const char *value = cli_value_at(arguments, option->name, i);
            if (value != NULL && strpbrk(value, " \t\r\n\"'`\\$") != NULL)
                return error_set(error, ERROR_INVALID,
                                 "--%s '%.100s': spaces, quotes and $ are not allowed in " FLAGS,
                                 option->name, value);
            if (string_equal(option->name, "token-file"))
                value = TOKEN;
            buf_printf(text, "%s--%s%s%s", text->data[text->size_bytes - 1] == '"' ? "" : " ",
                       option->name, option->value != NULL ? " " : "",
                       option->value != NULL ? value : "");
        }
    if (cli_value(arguments, "data-dir") == NULL &&
        !string_equal(saved.data_dir, AGENT_DATA_DIR_DEFAULT))
        buf_printf(text, " --data-dir %s", saved.data_dir);
    buf_append_text(text, "\"\n");
    return 0;
}

static bool has_flags(const struct cli_arguments *arguments)
{
    for (const struct cli_option *option = agent_command_options; option->name != NULL; option++)
        if (cli_values_count(arguments, option->name) > 0)
            return true;
    return false;
}

static int write_settings(const struct cli_arguments *arguments, const struct buf *flags,
                          struct error *error)
{
    const char *token = cli_value(arguments, "token-file");
    if (mkdir(SETTINGS, 0755) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create " SETTINGS);
    if (token != NULL && !string_equal(token, TOKEN) &&
        installation_copy(token, TOKEN, 0600, error) < 0)
        return -1;
    /* An upgrade without options keeps the existing ones. */
    if (!has_flags(arguments) && access(FLAGS, F_OK) == 0)
        return 0;
    return installation_write(FLAGS, flags->data, flags->size_bytes, 0644, error);
}

/* Fails if this version cannot use the existing data directory, so that an installation does not
 * replace a working agent with one that would reject its data. */
static int check_data_dir(const struct cli_arguments *arguments, struct error *error)
{
    const char *given = cli_value(arguments, "data-dir");
    struct installation saved;
    if (given != NULL)
        return agent_check_data_dir(given, error);
    return installation_read(&saved, &ERROR_INIT) < 0 ? 0
                                                      : agent_check_data_dir(saved.data_dir, error);
}

/* The binary comes last, so that rejected options or a missing token replace nothing. */
static int install_files(const struct cli_arguments *arguments, struct error *error)
{
    buf_auto_t flags = BUF_INIT;
    bool failed = check_data_dir(arguments, error) < 0 ||
                  format_flags(arguments, &flags, error) < 0 ||
                  write_settings(arguments, &flags, error) < 0 ||
                  installation_copy("/proc/self/exe", BINARY, 0755, error) < 0;
    return failed ? -1 : 0;
}

/* ---- The service */

static int await_agent(const char *run_dir, struct error *error)
{
    const struct timespec pause = {.tv_nsec = PAUSE_MS * 1000000L};
    struct error ignored = ERROR_INIT;
    bool runs = true;
    for (int waited_ms = 0; runs && waited_ms < START_TIMEOUT_MS; waited_ms += PAUSE_MS) {
        if (agent_is_listening(run_dir))
            return 0;
        /* Stop waiting if the agent has exited. */
        if (waited_ms % ACTIVE_CHECK_MS == ACTIVE_CHECK_MS - PAUSE_MS)
            runs =
                program_run("systemctl --quiet is-active shoal", PROGRAM_SHOW_ALL, &ignored) == 0;
        nanosleep(&pause, NULL);
    }
    (void)program_run(
        "journalctl --unit=shoal _COMM=shoal --lines=3 --output=cat --no-pager --quiet",
        PROGRAM_SHOW_ALL, &ignored);
    return error_set(error, ERROR_UNAVAILABLE,
                     runs ? "the service is running but has not joined yet and keeps retrying; its "
                            "latest log lines are above"
                          : "the service failed to start; its latest log lines are above, and "
                            "`shoal doctor` may show the cause");
}

/* The unit in the source tree waits for the mounts of the default directories only. */
static int write_agent_unit(const struct installation *installation, struct error *error)
{
    const char *const directories[] = {installation->data_dir, installation->log_dir};
    buf_auto_t unit = BUF_INIT;
    buf_append(&unit, shoal_service, sizeof(shoal_service));
    for (size_t i = 0; i < ARRAY_LENGTH(directories); i++)
        if (directories[i] != NULL && !string_equal(directories[i], AGENT_DATA_DIR_DEFAULT))
            buf_printf(&unit, "\n[Unit]\nRequiresMountsFor=%s%s\n",
                       directories[i][0] == '/' ? "" : "/", directories[i]);
    return installation_write(UNIT, unit.data, unit.size_bytes, 0644, error);
}

static int start_service(const struct installation *installation, struct error *error)
{
    if (access(SYSTEMD_DIR, F_OK) != 0)
        return error_set(error, ERROR_UNSUPPORTED,
                         "systemd is not running. " BINARY
                         " is installed: configure your service manager to run `shoal agent` with "
                         "the flags in " FLAGS);
    if (write_agent_unit(installation, error) < 0 ||
        installation_write(PODS_UNIT, shoal_pods_service, sizeof(shoal_pods_service), 0644, error) <
            0 ||
        service_control("systemctl daemon-reload", error) < 0 ||
        service_control("systemctl enable shoal", error) < 0)
        return -1;
    /* Ignore the exit status, because await_agent() explains a failed start. */
    if (program_run("systemctl restart shoal", PROGRAM_SHOW_NOTHING, error) < 0)
        return -1;
    return await_agent(installation->run_dir, error);
}

static int run_install(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct installation installation;
    if (agent_check_join(arguments, &error) < 0)
        return cli_usage_error(cli, arguments, "%s", error.message);
    if (geteuid() != 0) {
        error_set(&error, ERROR_DENIED,
                  "installing the service requires root: sudo ./shoal install");
        return cli_fail(cli, &error);
    }
    if (install_files(arguments, &error) < 0 || installation_read(&installation, &error) < 0 ||
        firewalls_configure(cli, &installation, &error) < 0 ||
        start_service(&installation, &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "This node is in the cluster and will rejoin after a reboot. Next:\n"
                   "  shoal status   show the nodes and workloads\n"
                   "  shoal token    print a token for joining another node");
    buf_auto_t address = BUF_INIT;
    buf_printf(&address, "unix:%s/shoal.sock", installation.run_dir);
    cli_print_voter_notice(cli, buf_text(&address));
    return CLI_OK;
}

const struct cli_command command_install = {
    .name = "install",
    .synopsis = "",
    .summary = "Install the agent as a systemd service",
    .description =
        "Copies this binary to " BINARY " and configures systemd to run `shoal agent`\n"
        "with the given options, now and at every boot. Running it again from a newer binary\n"
        "upgrades the agent, keeps the existing options and leaves pods running.\n"
        "\n"
        "If ufw or firewalld is active, the agent's ports and pod traffic are allowed in it.",
    .examples = "./shoal install                                   # on the first node\n"
                "./shoal install --join host1 --token-file token   # on each additional node",
    .options = agent_command_options,
    .run = run_install,
};
