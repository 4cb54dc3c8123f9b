/* Slow disks for tests/lib/slow_flushes.sh, which links this file into the binary with --wrap.
 * Every flush takes as many more milliseconds as /etc/shoal/flush-ms says. A slow flush on a
 * process's main thread is noted in /etc/shoal/blocked, with the process's first argument. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void note_blocked(const char *call)
{
    char arguments[256] = "";
    FILE *in = fopen("/proc/self/cmdline", "re"), *out = fopen("/etc/shoal/blocked", "ae");
    if (in != NULL && out != NULL && fread(arguments, 1, sizeof(arguments) - 2, in) > 0)
        fprintf(out, "%s %s %s\n", arguments, arguments + strlen(arguments) + 1, call);
    if (in != NULL)
        fclose(in);
    if (out != NULL)
        fclose(out);
}

static void delay(const char *call)
{
    unsigned ms = 0;
    FILE *file = fopen("/etc/shoal/flush-ms", "re");
    if (file == NULL)
        return;
    if (fscanf(file, "%u", &ms) == 1 && ms > 0 && gettid() == getpid())
        note_blocked(call);
    fclose(file);
    usleep(ms * 1000);
}

#define WRAP(call)                                                                                 \
    int __real_##call(int fd);                                                                     \
    int __wrap_##call(int fd);                                                                     \
    int __wrap_##call(int fd)                                                                      \
    {                                                                                              \
        delay(#call);                                                                              \
        return __real_##call(fd);                                                                  \
    }
WRAP(fsync)
WRAP(fdatasync)
WRAP(syncfs)

ssize_t __real_pwrite(int fd, const void *data, size_t size_bytes, off_t offset);
ssize_t __wrap_pwrite(int fd, const void *data, size_t size_bytes, off_t offset);

/* LMDB ends each commit with a second flush, by writing to a descriptor that has O_DSYNC. */
ssize_t __wrap_pwrite(int fd, const void *data, size_t size_bytes, off_t offset)
{
    if ((fcntl(fd, F_GETFL) & O_DSYNC) != 0)
        delay("pwrite");
    return __real_pwrite(fd, data, size_bytes, offset);
}
