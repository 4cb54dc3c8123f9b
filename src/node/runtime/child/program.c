/* Builds a container's environment and executes its command. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <stdlib.h>
#include <sys/mman.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/child/sys.h"

#define PATH_DEFAULT "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define PATHS_MAX    256 /* Maximum number of $PATH entries to search. */

char *program_variable(const char *name, const char *value)
{
    size_t name_bytes = strlen(name);
    size_t value_bytes = strlen(value);
    char *text = mem_alloc(1, name_bytes + value_bytes + 2);
    memcpy(text, name, name_bytes);
    text[name_bytes] = '=';
    memcpy(text + name_bytes + 1, value, value_bytes);
    return text;
}

static const char *value_of(const struct runtime_container *container, const char *name)
{
    for (size_t i = container->env_count; i > 0; i--)
        if (string_equal(container->env[i - 1].name, name))
            return container->env[i - 1].value;
    return NULL;
}

/* Orders by name, then by position. */
static int compare_variables(const void *a, const void *b)
{
    const struct runtime_env *left = *(const struct runtime_env *const *)a;
    const struct runtime_env *right = *(const struct runtime_env *const *)b;
    int order = strcmp(left->name, right->name);
    return order != 0 ? order : (left > right) - (left < right);
}

/* Returns, for each variable, whether a later one has the same name. The last one wins, as it does
 * in a shell's `env`. */
static bool *find_shadowed(const struct runtime_container *container)
{
    size_t count = container->env_count;
    bool *shadowed = MEM_NEW_ARRAY(bool, count + 1);
    const struct runtime_env **sorted = MEM_NEW_ARRAY(const struct runtime_env *, count + 1);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &container->env[i];
    ARRAY_SORT(sorted, count, compare_variables);
    for (size_t i = 0; i + 1 < count; i++)
        shadowed[sorted[i] - container->env] = string_equal(sorted[i]->name, sorted[i + 1]->name);
    mem_free(sorted);
    return shadowed;
}

static char **build_environment(const struct runtime_container *container, const char *hostname,
                                const char *home)
{
    char **environment = MEM_NEW_ARRAY(char *, container->env_count + 4);
    bool *shadowed = find_shadowed(container);
    const char *own_home = value_of(container, "HOME");
    bool has_home = own_home != NULL && own_home[0] != '\0'; /* runc replaces an empty HOME. */
    size_t count = 0;
    for (size_t i = 0; i < container->env_count; i++)
        if (!shadowed[i] && (has_home || !string_equal(container->env[i].name, "HOME")))
            environment[count++] =
                program_variable(container->env[i].name, container->env[i].value);
    mem_free(shadowed);
    if (value_of(container, "PATH") == NULL)
        environment[count++] = program_variable("PATH", PATH_DEFAULT);
    if (!has_home)
        environment[count++] = program_variable("HOME", home);
    if (value_of(container, "HOSTNAME") == NULL)
        environment[count++] = program_variable("HOSTNAME", hostname);
    return environment;
}

void program_reset_signals(void)
{
    sigset_t none;
    struct sigaction action = {.sa_handler = SIG_DFL};
    for (int number = 1; number < NSIG; number++)
        /* Harmlessly fails for SIGKILL, SIGSTOP and libc's signals. */
        sigaction(number, &action, NULL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* Lists the paths that execvp(3) would try and returns their number. */
static size_t list_paths(const struct runtime_container *container, const char *program,
                         char *paths[static PATHS_MAX])
{
    const char *path_list = value_of(container, "PATH");
    size_t count = 0;
    if (program[0] == 0 || strchr(program, '/') != NULL) {
        paths[0] = mem_strdup(program);
        return 1;
    }
    for (const char *at = path_list ? path_list : PATH_DEFAULT; count < PATHS_MAX; at++) {
        size_t length = strcspn(at, ":");
        char path[PATH_MAX];
        int chars = snprintf(path, sizeof(path), "%.*s/%s", length ? (int)length : 1,
                             length ? at : ".", program);
        if (chars > 0 && (size_t)chars < sizeof(path))
            paths[count++] = mem_strdup(path);
        at += length;
        if (*at == 0)
            break;
    }
    return count;
}

void program_explain(struct step_failure *failure)
{
    const char *text = NULL;
    int errnum = failure->errnum;
    char program[STEP_TEXT_BYTES_MAX];
    ARRAY_COPY(program, failure->text);
    if (errnum == ENOENT)
        text = "no such file or directory in the image";
    else if (errnum == ELIBBAD)
        text = "the file exists, but its interpreter or loader is not in the image";
    else if (errnum == EBADMSG)
        text = "the script has Windows line endings (CRLF); convert them to LF";
    else if (errnum == EACCES)
        text = "permission denied: not an executable file for this user";
    else if (errnum == ENOEXEC)
        text = "not an executable for this architecture or a script that starts with #!";
    else if (errnum == E2BIG)
        text = "arguments and environment are too long";
    else
        text = strerror(errnum);
    step_fail(failure, STEP_EXEC, 0, "exec \"%s\": %s", program, text);
    failure->errnum = errnum;
}

/* Returns a memfd with the filter for pause.c, or 0 if there is no filter. */
static int write_filter(const struct setup_program *how)
{
    if (how->bpf == NULL)
        return 0;
    int fd = memfd_create("filter", 0); /* Inherited across exec. */
    if (fd < 0 || write(fd, how->bpf, how->bpf_bytes) != (ssize_t)how->bpf_bytes ||
        lseek(fd, 0, SEEK_SET) < 0)
        return -1;
    return fd;
}

int setup_exec(const struct runtime_container *container, const struct setup_program *how,
               const struct child_fds *fds, struct step_failure *failure)
{
    char error_fd[16], filter[16], paths_count[16];
    char profile[POD_APP_ARMOR_BYTES_MAX + 8] = "";
    char *paths[PATHS_MAX];
    char **environment = build_environment(container, how->hostname, how->home);
    size_t count = list_paths(container, how->path != NULL ? how->path : container->argv[0], paths);
    char **argv = MEM_NEW_ARRAY(char *, container->argv_count + count + 6);
    size_t at = 0;
    int filter_fd = write_filter(how);
    if (filter_fd < 0)
        return step_fail(failure, STEP_SECCOMP, errno,
                         "cannot pass the seccomp filter to the container process");
    TEXT_FORMAT(filter, "%d", filter_fd);
    if (container->app_armor != NULL)
        TEXT_FORMAT(profile, "exec %s", container->app_armor);
    TEXT_FORMAT(error_fd, "%d", fds->error_fd);
    TEXT_FORMAT(paths_count, "%zu", count);
    argv[at++] = mem_strdup(how->with_init ? "init" : "exec");
    argv[at++] = error_fd;
    argv[at++] = filter;
    argv[at++] = profile;
    argv[at++] = paths_count;
    for (size_t i = 0; i < count; i++)
        argv[at++] = paths[i];
    for (size_t i = 0; i < container->argv_count; i++)
        argv[at++] = mem_strdup(container->argv[i]);
    program_reset_signals();
    (void)fcntl(fds->error_fd, F_SETFD, 0); /* Keep `error_fd` open for the helper (pause.c). */
    sys_execveat(fds->pause_image_fd, argv, environment, AT_EMPTY_PATH);
    int errnum = errno;
    step_fail(failure, STEP_PROGRAM, 0, "%s", container->argv[0]);
    failure->errnum = errnum;
    program_explain(failure);
    return -1;
}
