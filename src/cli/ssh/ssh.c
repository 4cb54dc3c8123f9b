#include "src/cli/ssh/ssh.h"

#include <errno.h>
#include <sodium.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/arguments.h"
#include "src/cli/output/output.h"

#define SSH_FAILED 255 /* The exit status of ssh itself; see ssh(1). */
/* The largest output is the member list of a large cluster. */
#define SSH_OUTPUT_BYTES_MAX ((size_t)16 << 20)
#define SSH_WORDS_MAX        (2 * ARGUMENTS_GIVEN_MAX + 16)
#define SSH_NAME_CHARS_MAX   300
/* Separates a script's output from anything that the user's shell prints when it starts. */
#define SSH_MARKER "shoal-output-follows"
/* Some distributions leave /usr/local/bin out of sudo's PATH. */
#define SSH_PROLOGUE                                                                               \
    "echo " SSH_MARKER "; export PATH=/usr/local/bin:$PATH SHOAL_SERVER=" CLI_SERVER_DEFAULT "; "

bool ssh_destination_is_valid(const char *destination)
{
    size_t length = strspn(destination, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                        "0123456789.-_@:/[]%+");
    return length > 0 && length <= SSH_NAME_CHARS_MAX && destination[length] == '\0' &&
           destination[0] != '-' && strstr(destination, "@-") == NULL;
}

void ssh_quote(struct buf *script, const char *word)
{
    buf_append_byte(script, '\'');
    for (; *word != '\0'; word++)
        if (*word == '\'' || *word == '\\') /* fish interprets a backslash inside quotes. */
            buf_printf(script, "'\\%c'", *word);
        else
            buf_append_byte(script, (uint8_t)*word);
    buf_append_byte(script, '\'');
}

/* ---- Processes */

extern char **environ; /* No header declares it on macOS. */

/* Returns an anonymous file with the input. Unlike a pipe, it never blocks its writer. */
static int open_input(const struct buf *password, struct bytes input)
{
    int fd = file_open_anonymous();
    if (fd >= 0 && fd_write_all(fd, password->data, password->size_bytes) == 0 &&
        fd_write_all(fd, input.data, input.size_bytes) == 0 && lseek(fd, 0, SEEK_SET) == 0)
        return fd;
    fd_close(fd);
    return -1;
}

static void read_output(int fd, struct buf *out)
{
    char piece[4096];
    ssize_t size_bytes = 0;
    while (out->size_bytes < SSH_OUTPUT_BYTES_MAX &&
           (size_bytes = fd_read_full(fd, piece, sizeof(piece))) > 0)
        buf_append(out, piece, (size_t)size_bytes);
}

/* Returns the program's exit status, or -1 if it cannot be started. */
static int spawn(const struct ssh *ssh, const char *const *words, struct bytes input,
                 struct buf *out, struct error *error)
{
    /* posix_spawn() does not change its arguments, although its prototype allows that. */
    const union {
        const char *const *constant;
        char *const *writable;
    } arguments = {.constant = words};
    posix_spawn_file_actions_t actions;
    int output[2] = {-1, -1}, status = 0;
    pid_t child = 0;
    int input_fd = open_input(&ssh->password, input);
    int code = input_fd < 0 || pipe_open(output) < 0 ? errno : 0;
    buf_clear(out);
    if (code == 0 && (code = posix_spawn_file_actions_init(&actions)) == 0) {
        (void)posix_spawn_file_actions_adddup2(&actions, input_fd, STDIN_FILENO);
        (void)posix_spawn_file_actions_adddup2(&actions, output[1], STDOUT_FILENO);
        code = posix_spawnp(&child, words[0], &actions, NULL, arguments.writable, environ);
        posix_spawn_file_actions_destroy(&actions);
    }
    fd_close(input_fd);
    fd_close(output[1]);
    if (code == 0)
        read_output(output[0], out);
    fd_close(output[0]);
    if (code != 0)
        return error_set_errno(error, code, "cannot run %s", words[0]);
    while (waitpid(child, &status, 0) < 0)
        if (errno != EINTR)
            return SSH_FAILED;
    return WIFEXITED(status) ? WEXITSTATUS(status) : SSH_FAILED;
}

/* Runs `ssh MODE DESTINATION [COMMAND]`. The first value of an option wins, so the user's come
 * first. */
static int spawn_ssh(const struct ssh *ssh, const char *mode, const char *command,
                     struct bytes input, struct buf *out, struct error *error)
{
    char control_path[64];
    const char *words[SSH_WORDS_MAX] = {"ssh"};
    size_t count = 1;
    TEXT_FORMAT(control_path, "-oControlPath=%s/s", ssh->control_dir);
    const char *const rest[] = {control_path,
                                "-oControlMaster=auto",
                                "-oControlPersist=5m",
                                "-oConnectTimeout=30",
                                "-oRemoteCommand=none",
                                "-oServerAliveInterval=15",
                                mode,
                                "--",
                                ssh->destination,
                                command};
    for (size_t i = 0; i < cli_values_count(ssh->arguments, "ssh-option"); i++) {
        words[count++] = "-o";
        words[count++] = cli_value_at(ssh->arguments, "ssh-option", i);
    }
    ASSERT(count + ARRAY_LENGTH(rest) < SSH_WORDS_MAX);
    memcpy(&words[count], rest, sizeof(rest));
    return spawn(ssh, words, input, out, error);
}

/* ---- Scripts */

int ssh_run(struct ssh *ssh, const char *script, struct bytes input, struct buf *out,
            struct error *error)
{
    buf_auto_t whole = BUF_INIT, command = BUF_INIT;
    /* With -k, sudo always consumes the password, so that it never reaches the script. */
    if (ssh->needs_sudo)
        buf_append_text(&command, ssh->password.size_bytes > 0 ? "sudo -kS -p '' " : "sudo -n ");
    buf_append_text(&command, "sh -c ");
    buf_printf(&whole, SSH_PROLOGUE "%s", script);
    ssh_quote(&command, buf_text(&whole));
    const char *const local[] = {"sh", "-c", buf_text(&command), NULL};
    (void)fflush(ssh->cli->io.out);
    int status = ssh->destination != NULL
                     ? spawn_ssh(ssh, "-T", buf_text(&command), input, out, error)
                     : spawn(ssh, local, input, out, error);
    const char *marker = strstr(buf_text(out), SSH_MARKER "\n");
    if (marker != NULL)
        buf_consume(out, (size_t)(marker - buf_text(out)) + strlen(SSH_MARKER "\n"));
    if (status == SSH_FAILED)
        return error_set(error, ERROR_UNAVAILABLE,
                         "the connection failed; check that `ssh %s` works", ssh->name);
    return status <= 0 ? status
                       : error_set(error, ERROR_IO, "a command failed with status %d", status);
}

int ssh_show(struct ssh *ssh, const char *script, struct error *error)
{
    buf_auto_t merged = BUF_INIT, out = BUF_INIT, line = BUF_INIT;
    char *rest = NULL;
    buf_printf(&merged, "exec 2>&1; %s", script);
    int result = ssh_run(ssh, buf_text(&merged), (struct bytes){.data = NULL}, &out, error);
    for (char *text = out.size_bytes > 0 ? strtok_r((char *)out.data, "\n", &rest) : NULL;
         text != NULL; text = strtok_r(NULL, "\n", &rest)) {
        buf_clear(&line);
        output_plain(&line, text);
        fprintf(ssh->cli->io.out, "    %s\n", buf_text(&line));
    }
    return result;
}

bool ssh_test(struct ssh *ssh, const char *script)
{
    buf_auto_t merged = BUF_INIT, out = BUF_INIT;
    struct error ignored = ERROR_INIT;
    buf_printf(&merged, "exec 2>&1; %s", script);
    int result = ssh_run(ssh, buf_text(&merged), (struct bytes){.data = NULL}, &out, &ignored);
    return result == 0;
}

int ssh_host_name(struct ssh *ssh, struct buf *name, struct error *error)
{
    static const char key[] = "\nhostname ";
    buf_auto_t out = BUF_INIT;
    ASSERT(ssh->destination != NULL);
    int status = spawn_ssh(ssh, "-TG", NULL, (struct bytes){.data = NULL}, &out, error);
    const char *found = status == 0 ? strstr(buf_text(&out), key) : NULL;
    if (found != NULL)
        buf_append(name, found + strlen(key), strcspn(found + strlen(key), "\n"));
    return found != NULL ? 0 : error_set(error, ERROR_IO, "`ssh -G` prints no host name");
}

void ssh_report(const struct ssh *ssh, const char *format, ...)
{
    buf_auto_t text = BUF_INIT, plain = BUF_INIT;
    va_list list;
    va_start(list, format);
    buf_vprintf(&text, format, list);
    va_end(list);
    output_plain(&plain, buf_text(&text));
    fprintf(ssh->cli->io.out, "%s: %s\n", ssh->name, buf_text(&plain));
}

/* ---- Sessions */

static int ask_password(struct ssh *ssh, struct error *error)
{
    char prompt[SSH_NAME_CHARS_MAX + 32];
    TEXT_FORMAT(prompt, "[sudo] password for %s: ", ssh->name);
    char *password = getpass(prompt);
    if (password != NULL && password[0] != '\0') {
        buf_printf(&ssh->password, "%s\n", password);
        sodium_memzero(password, strlen(password));
        if (ssh_test(ssh, "true"))
            return 0;
    }
    return error_set(error, ERROR_DENIED,
                     "sudo failed; check the password, or log in as root or as a user who may run "
                     "any command with sudo");
}

static int become_root(struct ssh *ssh, struct error *error)
{
    buf_auto_t out = BUF_INIT;
    char access[16] = "";
    /* -k ignores a recent authentication, which could expire between two scripts. */
    int result = ssh_run(ssh,
                         "uname -sm; if [ $(id -u) = 0 ]; then echo root; "
                         "elif sudo -kn sh -c true 2>/dev/null; then echo sudo; "
                         "elif command -v sudo >/dev/null; then echo password; fi",
                         (struct bytes){.data = NULL}, &out, error);
    (void)sscanf(buf_text(&out), "%63[^\n] %15s", ssh->system, access);
    if (result < 0)
        return -1;
    if (access[0] == '\0')
        return error_set(error, ERROR_DENIED, "sudo is not installed; log in as root instead");
    ssh->needs_sudo = !string_equal(access, "root");
    return string_equal(access, "password") ? ask_password(ssh, error) : 0;
}

int ssh_open(struct ssh *ssh, struct cli *cli, const struct cli_arguments *arguments,
             const char *destination, struct error *error)
{
    *ssh = (struct ssh){.cli = cli,
                        .arguments = arguments,
                        .destination = destination,
                        .name = destination != NULL ? destination : "this node"};
    if (destination == NULL)
        return become_root(ssh, error);
    if (!ssh_destination_is_valid(destination))
        return error_set(error, ERROR_INVALID, "expected [USER@]HOST or ssh://[USER@]HOST:PORT");
    /* $TMPDIR could be too long for the path of a socket. */
    char directory[sizeof(ssh->control_dir)] = "/tmp/shoal-ssh-XXXXXX";
    if (mkdtemp(directory) == NULL)
        return error_set_errno(error, errno, "cannot create a directory in /tmp");
    memcpy(ssh->control_dir, directory, sizeof(directory));
    return become_root(ssh, error);
}

void ssh_close(struct ssh *ssh)
{
    struct error ignored = ERROR_INIT;
    buf_auto_t out = BUF_INIT;
    char path[sizeof(ssh->control_dir) + 2];
    TEXT_FORMAT(path, "%s/s", ssh->control_dir);
    if (ssh->password.size_bytes > 0)
        sodium_memzero(ssh->password.data, ssh->password.size_bytes);
    buf_fini(&ssh->password);
    if (ssh->control_dir[0] != '\0') {
        if (access(path, F_OK) == 0)
            (void)spawn_ssh(ssh, "-qOexit", NULL, (struct bytes){.data = NULL}, &out, &ignored);
        (void)unlink(path);
        (void)rmdir(ssh->control_dir);
    }
    ssh->control_dir[0] = '\0';
}
