#include "src/cli/run/git.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "os/file.h"
#include "os/platform.h"

#define GIT_OUTPUT_BYTES_MAX ((size_t)256 << 20) /* The names of a few million tracked files. */
#define GIT_WORDS_MAX        16

extern char **environ;

/* posix_spawn() does not change its arguments, although its prototype allows that. */
union git_strings {
    const char **constant;
    char **writable;
};

static bool stat_repository(const char *directory, struct stat *ret_status)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s.git", directory);
    return stat(buf_text(&path), ret_status) == 0;
}

bool git_is_repository(const char *directory)
{
    return stat_repository(directory, &(struct stat){0});
}

/* Git checks the owner only of a repository that it has found by itself. Without this check,
 * another user could create /tmp/.git, and so configure the git of everyone who works below it. */
static bool has_own_repository(const char *directory)
{
    const char *sudo_uid = geteuid() == 0 ? getenv("SUDO_UID") : NULL;
    struct stat status;
    return stat_repository(directory, &status) &&
           (status.st_uid == geteuid() ||
            (sudo_uid != NULL && status.st_uid == strtoul(sudo_uid, NULL, 10)));
}

/* Even listing files makes git fetch the objects that a partial clone lacks, with a command that
 * the repository names. The first setting prevents that, and the second makes the fetch fail in
 * versions that do not know the first. Returns a new array of borrowed strings. */
static const char **git_environment(void)
{
    static const char *const settings[] = {"GIT_NO_LAZY_FETCH=1", "GIT_ALLOW_PROTOCOL=none"};
    size_t count = 0;
    while (environ[count] != NULL)
        count++;
    const char **variables = MEM_NEW_ARRAY(const char *, ARRAY_LENGTH(settings) + count + 1);
    memcpy(variables, settings, sizeof(settings));
    count = ARRAY_LENGTH(settings);
    for (char **variable = environ; *variable != NULL; variable++) {
        bool is_replaced = false;
        for (size_t i = 0; i < ARRAY_LENGTH(settings); i++)
            is_replaced |= strncmp(*variable, settings[i], strcspn(settings[i], "=") + 1) == 0;
        if (!is_replaced)
            variables[count++] = *variable;
    }
    return variables;
}

/* Returns 0 or an error number. The file system monitor is another program that a repository can
 * name. Git starts in "/", because an empty or relative entry of PATH or LD_LIBRARY_PATH would make
 * it load a program or a library from the current directory. */
static int spawn_git(const char *directory, const char *const *words, int out_fd, pid_t *ret_child)
{
    const char *repository =
        has_own_repository(directory) ? "--git-dir=.git" : "--git-dir=/dev/null";
    const char *all[GIT_WORDS_MAX] = {"git",           "-C", directory,        repository,
                                      "--work-tree=.", "-c", "core.fsmonitor="};
    size_t count = 0;
    while (all[count] != NULL)
        count++;
    for (; *words != NULL; words++) {
        ASSERT(count + 1 < GIT_WORDS_MAX);
        all[count++] = *words;
    }
    MEM_AUTO const char **variables = git_environment();
    posix_spawn_file_actions_t actions;
    ASSERT(posix_spawn_file_actions_init(&actions) == 0);
    ASSERT(posix_spawn_file_actions_addchdir_np(&actions, "/") == 0);
    (void)posix_spawn_file_actions_adddup2(&actions, out_fd, STDOUT_FILENO);
    (void)posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    const int code =
        posix_spawnp(ret_child, "git", &actions, NULL, (union git_strings){all}.writable,
                     (union git_strings){variables}.writable);
    posix_spawn_file_actions_destroy(&actions);
    return code;
}

bool git_query(const char *directory, const char *const *words, struct buf *out)
{
    int fds[2], status = 1;
    pid_t child = 0;
    char piece[4096];
    buf_clear(out);
    if (pipe_open(fds) < 0)
        return false;
    const int code = spawn_git(directory, words, fds[1], &child);
    close(fds[1]);
    for (ssize_t count; out->size_bytes < GIT_OUTPUT_BYTES_MAX &&
                        (count = fd_read_full(fds[0], piece, sizeof(piece))) > 0;)
        buf_append(out, piece, (size_t)count);
    close(fds[0]);
    while (code == 0 && waitpid(child, &status, 0) < 0 && errno == EINTR)
        ;
    if (out->size_bytes > 0 && out->data[out->size_bytes - 1] == '\n')
        out->data[--out->size_bytes] = '\0';
    return status == 0;
}
