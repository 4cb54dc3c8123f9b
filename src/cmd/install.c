/* shoal install: installs this binary as a systemd service that joins or starts a cluster. Running
 * it again from a newer binary upgrades the agent without stopping pods. */
#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "agent/agent.h"
#include "base/buf.h"
#include "cmd_internal.h"
#include "installation.h"
#include "service.h"

#define COMMAND_BYTES_MAX 128
#define START_TIMEOUT_MS  15000
#define PAUSE_MS          100
#define ACTIVE_CHECK_MS   1000 /* Interval for checking that the service is still active. */

/* ---- Atomic file replacement */

static int finish_file(int fd, const char *temporary, const char *path, struct error *error)
{
    bool written = fsync(fd) == 0;
    written = close(fd) == 0 && written && rename(temporary, path) == 0;
    if (written)
        return 0;
    int code = errno;
    (void)unlink(temporary);
    return error_set_errno(error, code, "cannot write %s", path);
}

static int begin_file(const char *path, mode_t mode, char temporary[static PATH_MAX],
                      struct error *error)
{
    (void)snprintf(temporary, PATH_MAX, "%s.new", path);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0 || fchmod(fd, mode) < 0)
        return error_set_errno(error, errno, "cannot write %s", path);
    return fd;
}

static int write_file(const char *path, const void *data, size_t size_bytes, mode_t mode,
                      struct error *error)
{
    char temporary[PATH_MAX];
    int fd = begin_file(path, mode, temporary, error);
    if (fd < 0)
        return -1;
    if (write(fd, data, size_bytes) != (ssize_t)size_bytes) {
        int code = errno;
        (void)close(fd);
        (void)unlink(temporary);
        return error_set_errno(error, code, "cannot write %s", path);
    }
    return finish_file(fd, temporary, path, error);
}

static int copy_file(const char *from, const char *to, mode_t mode, struct error *error)
{
    char temporary[PATH_MAX];
    struct stat source, target;
    int source_fd = open(from, O_RDONLY | O_CLOEXEC);
    if (source_fd < 0 || fstat(source_fd, &source) < 0)
        return error_set_errno(error, errno, "cannot read %s", from);
    bool same =
        stat(to, &target) == 0 && target.st_dev == source.st_dev && target.st_ino == source.st_ino;
    int fd = same ? -1 : begin_file(to, mode, temporary, error);
    int result = fd < 0 && !same ? -1 : 0;
    off_t done = 0;
    while (fd >= 0 && done < source.st_size)
        if (sendfile(fd, source_fd, &done, (size_t)(source.st_size - done)) <= 0)
            break;
    (void)close(source_fd);
    if (fd < 0)
        return result;
    if (done == source.st_size)
        return finish_file(fd, temporary, to, error);
    (void)close(fd);
    (void)unlink(temporary);
    return error_set(error, ERROR_IO, "cannot copy %s to %s", from, to);
}

/* ---- Service configuration */

/* Formats the options as given, except that --token-file points to the installed copy. */
static int format_flags(const struct cli_arguments *arguments, struct buf *text,
                        struct error *error)
{
    buf_append_text(text, "# Options for `shoal agent`; see `shoal agent --help`.\n"
                          "SHOAL_AGENT=\"");
    for (const struct cli_option *option = agent_command_options; option->name != NULL; option++)
        for (size_t i = 0; i < cli_values_count(arguments, option->name); i++) {
            const char *value = cli_value_at(arguments, option->name, i);
            if (value != NULL && strpbrk(value, " \t\r\n\"'`\\$") != NULL)
                return error_set(error, ERROR_INVALID,
                                 "--%s '%.100s': spaces, quotes and $ are not allowed in " FLAGS,
                                 option->name, value);
            if (strcmp(option->name, "token-file") == 0)
                value = TOKEN;
            buf_printf(text, "%s--%s%s%s", text->data[text->size_bytes - 1] == '"' ? "" : " ",
                       option->name, option->value != NULL ? " " : "",
                       option->value != NULL ? value : "");
        }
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

static int write_settings(const struct cli_arguments *arguments, struct error *error)
{
    const char *token = cli_value(arguments, "token-file");
    struct buf flags = BUF_INIT;
    if (mkdir(SETTINGS, 0755) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create " SETTINGS);
    if (token != NULL && strcmp(token, TOKEN) != 0 && copy_file(token, TOKEN, 0600, error) < 0)
        return -1;
    int result = format_flags(arguments, &flags, error);
    /* An upgrade without options keeps the existing ones. */
    if (result == 0 && (has_flags(arguments) || access(FLAGS, F_OK) != 0))
        result = write_file(FLAGS, flags.data, flags.size_bytes, 0644, error);
    buf_fini(&flags);
    return result;
}

/* ---- The service */

/* Runs a space-separated command line. Returns its exit status, or -1 if it cannot be started. */
static int run(const char *command, struct error *error)
{
    char text[COMMAND_BYTES_MAX];
    char *words[COMMAND_BYTES_MAX / 2 + 1] = {NULL}, *rest = NULL;
    size_t count = 0;
    pid_t child = 0;
    int status = 0;
    (void)snprintf(text, sizeof(text), "%s", command);
    for (char *word = strtok_r(text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest))
        words[count++] = word;
    int code = posix_spawnp(&child, words[0], NULL, NULL, words, environ);
    if (code != 0)
        return error_set_errno(error, code, "cannot run %s", words[0]);
    return waitpid(child, &status, 0) == child && WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

int service_control(const char *command, struct error *error)
{
    int status = run(command, error);
    return status <= 0 ? status
                       : error_set(error, ERROR_UNAVAILABLE,
                                   "%s failed; see `journalctl -u shoal -n 20`", command);
}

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
            runs = run("systemctl --quiet is-active shoal", &ignored) == 0;
        (void)nanosleep(&pause, NULL);
    }
    (void)run("journalctl --unit=shoal _COMM=shoal --lines=3 --output=cat --no-pager --quiet",
              &ignored);
    return error_set(error, ERROR_UNAVAILABLE,
                     runs ? "the service is running but has not joined yet and keeps retrying; its "
                            "latest log lines are above"
                          : "the service failed to start; its latest log lines are above, and "
                            "`shoal doctor` may show the cause");
}

static int start_service(const char *run_dir, struct error *error)
{
    if (access(SYSTEMD_DIR, F_OK) != 0)
        return error_set(error, ERROR_UNSUPPORTED,
                         "systemd is not running. " BINARY
                         " is installed: configure your service manager to run `shoal agent` with "
                         "the flags in " FLAGS);
    if (write_file(UNIT, shoal_service, sizeof(shoal_service), 0644, error) < 0 ||
        service_control("systemctl daemon-reload", error) < 0 ||
        service_control("systemctl enable shoal", error) < 0 ||
        service_control("systemctl restart shoal", error) < 0)
        return -1;
    return await_agent(run_dir != NULL ? run_dir : AGENT_RUN_DIR_DEFAULT, error);
}

static int run_install(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    if (geteuid() != 0) {
        (void)error_set(&error, ERROR_DENIED,
                        "installing the service requires root: sudo ./shoal install");
        return cli_fail(cli, &error);
    }
    if (copy_file("/proc/self/exe", BINARY, 0755, &error) < 0 ||
        write_settings(arguments, &error) < 0 ||
        start_service(cli_value(arguments, "run-dir"), &error) < 0)
        return cli_fail(cli, &error);
    cli_print(cli, "This node is in the cluster and will rejoin after a reboot. Next:\n"
                   "  shoal status   show the nodes and workloads\n"
                   "  shoal token    print a token for joining another node");
    return CLI_OK;
}

const struct cli_command command_install = {
    .name = "install",
    .synopsis = "",
    .summary = "Install the agent as a systemd service",
    .description =
        "Copies this binary to " BINARY " and configures systemd to run `shoal agent`\n"
        "with the given options, now and at every boot. Running it again from a newer binary\n"
        "upgrades the agent, keeps the existing options and leaves pods running.",
    .examples = "./shoal install                                   # on the first node\n"
                "./shoal install --join host1 --token-file token   # on each additional node",
    .options = agent_command_options,
    .run = run_install,
};
