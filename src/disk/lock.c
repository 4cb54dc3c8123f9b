/* One process a data directory. flock, because it also tells two openings within one process apart
 * and ends with the process however that ends. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#include "disk_internal.h"

/* A busy disk makes a thread wait for seconds. */
#define ENDING_MS_MAX  10000
#define ENDING_STEP_MS 10

/* For people, and for has_ended; 0: not known. */
static long read_owner(int fd)
{
    char text[32] = "";
    ssize_t size_bytes = pread(fd, text, sizeof(text) - 1, 0);
    return size_bytes > 0 ? strtol(text, NULL, 10) : 0;
}

/* It is gone, or a zombie: proc(5), /proc/[pid]/stat. */
static bool has_ended(long pid)
{
    char path[64], state = 'X';
    (void)snprintf(path, sizeof(path), "/proc/%ld/stat", pid);
    FILE *file = fopen(path, "re");
    if (file == NULL)
        return errno == ENOENT;
    bool known = fscanf(file, "%*d (%*[^)]) %c", &state) == 1;
    (void)fclose(file);
    return known && (state == 'Z' || state == 'X');
}

/* Returns an errno. An owner that was killed keeps the lock as long as one of its threads waits for
 * the disk, or a process that it had just forked has not begun its program. */
static int lock(int fd)
{
    const struct timespec pause = {.tv_nsec = ENDING_STEP_MS * 1000000L};
    for (int waited_ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0; waited_ms += ENDING_STEP_MS) {
        int errnum = errno;
        long owner = errnum == EWOULDBLOCK ? read_owner(fd) : 0;
        if (owner == 0 || !has_ended(owner) || waited_ms >= ENDING_MS_MAX)
            return errnum;
        (void)nanosleep(&pause, NULL);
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
    (void)snprintf(path, sizeof(path), "%s/lock", directory);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open %s", path);
    int errnum = lock(fd);
    if (errnum != 0) {
        if (errnum == EWOULDBLOCK)
            (void)held_by_another(fd, directory, error);
        else
            (void)error_set_errno(error, errnum, "cannot lock %s", path);
        (void)close(fd);
        return -1;
    }
    /* A full disk must not be a reason not to start and read. */
    char text[32];
    int text_bytes = snprintf(text, sizeof(text), "%ld\n", (long)getpid());
    if (ftruncate(fd, 0) == 0 && pwrite(fd, text, (size_t)text_bytes, 0) != text_bytes)
        (void)!ftruncate(fd, 0);
    return fd;
}
