/* Copies files into or out of a container. The copying process has the container's user, root,
 * limits and seccomp filter. Like the parent of an exec (child.h), it stays outside the container's
 * PID namespace. */
#include <stdio.h>
#include <unistd.h>

#include <sys/syscall.h>

#include "src/node/runtime/child/setup.h"
#include "tar/tarball.h"

static void print_note(void *user, const char *text)
{
    (void)dprintf(STDERR_FILENO, "%s\n", text);
}

void child_copy(const struct launch_exec *launch)
{
    struct error error = ERROR_INIT;
    const struct tarball_notes notes = {.warn = print_note};
    const struct tarball_target target = {.path = launch->copy_in, .into = true};
    (void)close_range(STDERR_FILENO + 1, ~0u, 0);
    /* The arguments are a placeholder, the path, and for an update the word "update". */
    const bool is_update = launch->copy_in != NULL && launch->container.argv_count > 2;
    int result = is_update ? child_update_files(&error)
                 : launch->copy_out != NULL
                     ? tarball_pack(STDOUT_FILENO, launch->copy_out, &notes, &error)
                     : tarball_unpack(STDIN_FILENO, &target, &notes, &error);
    if (result < 0)
        print_note(NULL, error.message);
    _exit(result < 0 ? 1 : result);
}
