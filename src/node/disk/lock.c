/* Locks a data directory with flock(2). The lock also prevents a second open in the same process,
 * and is released even if the process crashes. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/disk/disk_internal.h"

/* How long to wait for an exiting owner, whose threads may block on a busy disk for seconds. */
#define EXIT_WAIT_MS_MAX  10000
#define EXIT_WAIT_STEP_MS 10

/* Returns the PID in the lock file, or 0 if it is unknown. */
static long read_owner(int fd)
{
    char text[32] = "";
    ssize_t size_bytes = pread(fd, text, sizeof(text) - 1, 0);
    return size_bytes > 0 ? strtol(text, NULL, 10) : 0;
}

/* Returns true if the process is gone or a zombie (proc(5), /proc/[pid]/stat). */
static bool has_exited(long pid)
{
    char path[64], state = 'X';
    TEXT_FORMAT(path, "/proc/%ld/stat", pid);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return errno == ENOENT;
    bool known = fscanf(file, "%*d (%*[^)]) %c", &state) == 1;
    (void)fclose(file);
    return known && (state == 'Z' || state == 'X');
}

/* Takes the lock, and returns 0 or an errno. If the owner was killed, waits for the lock to be
 * released. That can take time if one of its threads is blocked on the disk, or if a child that it
 * forked has not yet called exec. */
static int lock(int fd)
{
    const struct timespec pause = {.tv_nsec = EXIT_WAIT_STEP_MS * 1000000L};
    for (int waited_ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0; waited_ms += EXIT_WAIT_STEP_MS) {
        int errnum = errno;
        long owner = errnum == EWOULDBLOCK ? read_owner(fd) : 0;
        if (owner == 0 || !has_exited(owner) || waited_ms >= EXIT_WAIT_MS_MAX)
            return errnum;
        nanosleep(&pause, NULL);
    }
    return 0;
}

static int held_by_another(int fd, const char *directory, struct error *error)
{
    long pid = read_owner(fd);
    if (pid > 0)
        return error_set(error, ERROR_EXISTS,
                         "the data directory %s is in use by process %ld; stop it, or choose "
                         "another with --data-dir",
                         directory, pid);
    return error_set(error, ERROR_EXISTS,
                     "the data directory %s is in use by another process; stop it, or choose "
                     "another with --data-dir",
                     directory);
}

int directory_lock(const char *directory, struct error *error)
{
    char path[PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/lock", directory);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open %s", path);
    int errnum = lock(fd);
    if (errnum != 0) {
        if (errnum == EWOULDBLOCK)
            (void)held_by_another(fd, directory, error);
        else
            error_set_errno(error, errnum, "cannot lock %s", path);
        close(fd);
        return -1;
    }
    /* Ignore write errors, so that the agent can start on a full disk. */
    char text[32];
    int text_bytes = snprintf(text, sizeof(text), "%ld\n", (long)getpid());
    if (ftruncate(fd, 0) == 0 && pwrite(fd, text, (size_t)text_bytes, 0) != text_bytes)
        (void)!ftruncate(fd, 0);
    return fd;
}
