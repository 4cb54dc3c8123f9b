/* Runs programs of the host, such as systemctl. */
#include "os/program.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/text.h"
#include "os/file.h"

#define COMMAND_BYTES_MAX 256

/* Returns 0 or an error number. */
static int spawn_program(char *const *words, enum program_output output, int input_fd,
                         int output_fd, pid_t *ret_pid)
{
    char path[sizeof("/usr/sbin/") + COMMAND_BYTES_MAX];
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none; /* The caller may be a thread that blocks signals. */
    sigemptyset(&none);
    ASSERT(posix_spawnattr_init(&attributes) == 0);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    ASSERT(posix_spawn_file_actions_init(&actions) == 0);
    if (output != PROGRAM_SHOW_ALL)
        (void)posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    if (output == PROGRAM_SHOW_NOTHING)
        (void)posix_spawn_file_actions_adddup2(&actions, STDOUT_FILENO, STDERR_FILENO);
    if (input_fd >= 0)
        (void)posix_spawn_file_actions_adddup2(&actions, input_fd, STDIN_FILENO);
    if (output_fd >= 0)
        (void)posix_spawn_file_actions_adddup2(&actions, output_fd, STDOUT_FILENO);
    (void)posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    int errnum = posix_spawnp(ret_pid, words[0], &actions, &attributes, words, environ);
    if (errnum == ENOENT) { /* `su` keeps the user's PATH. */
        TEXT_FORMAT(path, "/usr/sbin/%s", words[0]);
        errnum = posix_spawn(ret_pid, path, &actions, &attributes, words, environ);
    }
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return errnum;
}

/* Kills the child unless it exits within `timeout_ms`. */
static void limit_program(pid_t child, int timeout_ms)
{
    struct pollfd exit = {.fd = pidfd_open(child, 0), .events = POLLIN};
    if (exit.fd < 0)
        return;
    if (TEMP_FAILURE_RETRY(poll(&exit, 1, timeout_ms)) == 0)
        (void)kill(child, SIGKILL);
    close(exit.fd);
}

static int run_program(const char *command, enum program_output output, int input_fd, int output_fd,
                       int timeout_ms, struct error *error)
{
    char text[COMMAND_BYTES_MAX];
    char *words[COMMAND_BYTES_MAX / 2 + 1] = {NULL};
    size_t count = 0;
    pid_t child = 0;
    int status = 0;
    ASSERT(strlen(command) < sizeof(text));
    TEXT_COPY(text, command);
    TOKENS_FOREACH (word, text, " ")
        words[count++] = word;
    ASSERT(count > 0);
    int errnum = spawn_program(words, output, input_fd, output_fd, &child);
    if (errnum != 0)
        return error_set_errno(error, errnum, "cannot run %s", words[0]);
    if (timeout_ms >= 0)
        limit_program(child, timeout_ms);
    if (TEMP_FAILURE_RETRY(waitpid(child, &status, 0)) != child || !WIFEXITED(status))
        return 1;
    return WEXITSTATUS(status);
}

int program_run(const char *command, enum program_output output, struct error *error)
{
    return run_program(command, output, -1, -1, -1, error);
}

int program_read(const char *command, struct buf *ret_output, struct error *error)
{
    return program_read_within(command, -1, ret_output, error);
}

int program_read_within(const char *command, int timeout_ms, struct buf *ret_output,
                        struct error *error)
{
    return program_query(command, NULL, timeout_ms, ret_output, error);
}

int program_query(const char *command, const char *input, int timeout_ms, struct buf *ret_output,
                  struct error *error)
{
    char block[4096];
    fd_auto_t input_fd = input != NULL ? memfd_create("input", MFD_CLOEXEC) : -1;
    fd_auto_t fd = memfd_create("output", MFD_CLOEXEC);
    if (fd < 0 || (input != NULL && fd_write_all_at(input_fd, input, strlen(input), 0) < 0))
        return error_set_errno(error, errno, "cannot run %s", command);
    const int status = run_program(command, PROGRAM_SHOW_NOTHING, input_fd, fd, timeout_ms, error);
    ssize_t count = 0;
    for (off_t at = 0; (count = pread(fd, block, sizeof(block), at)) > 0; at += count)
        buf_append(ret_output, block, (size_t)count);
    return status;
}
