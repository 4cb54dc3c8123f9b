#include "src/node/runtime/seccomp/filter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/bytes.h"
#include "base/text.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/node/runtime/policy/capabilities.h"
#include "src/node/runtime/seccomp/default_profile.h"
#include "src/node/runtime/seccomp/localhost_profile.h"

/* Name of the file that stores a container's compiled profile, next to its writable layer. Later
 * execs use it, because the profile's source may have changed. */
#define KEPT_NAME "seccomp"

static void name_kept(const struct managed_pod *pod, const struct runtime_container *container,
                      char path[static RUNTIME_PATH_BYTES_MAX])
{
    char text[RUNTIME_NAME_CHARS_MAX + 16];
    TEXT_FORMAT(text, "c/%s/" KEPT_NAME, container->name);
    managed_pod_path(pod, path, text);
}

static int keep(const char *path, const struct buf *program, struct error *error)
{
    fd_auto_t fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    ssize_t written = fd < 0 ? -1 : write(fd, program->data, program->size_bytes);
    int errnum = written < 0 ? errno : ENOSPC;
    return written == (ssize_t)program->size_bytes ? 0 : error_set_errno(error, errnum, "%s", path);
}

/* Opens a profile. Symbolic links cannot escape the profile directory. */
static int open_profile(const char *directory, const char *name, struct error *error)
{
    struct stat status;
    int directory_fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int place_fd = directory_fd < 0 ? -1 : root_open(directory_fd, name, false);
    int errnum = errno;
    fd_close(directory_fd);
    if (place_fd < 0)
        return error_set_errno(error, errnum, "not found in %s on this node", directory);
    char path[FD_PATH_BYTES_MAX];
    bool is_file = fstat(place_fd, &status) == 0 && S_ISREG(status.st_mode);
    int fd = is_file ? open(fd_path(place_fd, path), O_RDONLY | O_CLOEXEC) : -1;
    close(place_fd);
    return fd >= 0 ? fd
                   : error_set(error, ERROR_INVALID, "the profile is not a readable regular file");
}

static int read_profile(const char *directory, const char *name, struct buf *text,
                        struct error *error)
{
    char path[FD_PATH_BYTES_MAX];
    int fd = open_profile(directory, name, error);
    if (fd < 0)
        return -1;
    int result = file_read(AT_FDCWD, fd_path(fd, path), O_NONBLOCK, SECCOMP_LOCALHOST_BYTES_MAX,
                           text, error);
    close(fd);
    return result;
}

static int compile(const struct managed_pod *pod, const char *name, struct filter *filter,
                   struct error *error)
{
    char directory[RUNTIME_PATH_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    TEXT_FORMAT(directory, "%s/" RUNTIME_PROFILES_NAME, pod->runtime->data_dir);
    if (read_profile(directory, name, &text, error) < 0)
        return -1;
    return seccomp_localhost_compile(bytes_of_buf(&text), filter->caps_mask, &filter->own, error);
}

static int choose_localhost(const struct managed_pod *pod,
                            const struct runtime_container *container, enum filter_use use,
                            struct filter *filter, struct error *error)
{
    char kept[RUNTIME_PATH_BYTES_MAX];
    name_kept(pod, container, kept);
    int result = use == FILTER_START ? compile(pod, container->seccomp_profile, filter, error)
                                     : file_read(AT_FDCWD, kept, O_NONBLOCK, SECCOMP_BPF_BYTES_MAX,
                                                 &filter->own, error);
    if (result == 0 && use == FILTER_START)
        result = keep(kept, &filter->own, error);
    if (result < 0)
        return error_prefix(error, "seccomp profile %s", container->seccomp_profile);
    filter->bpf = filter->own.data;
    filter->bpf_bytes = filter->own.size_bytes;
    /* If possible, install the filter just before the command, so that it need not allow the setup
     * calls. This requires no_new_privs. It is not done with an init process, which must also be
     * filtered. */
    filter->bpf_last = container->no_new_privs && !container->init_process;
    return 0;
}

int filter_choose(const struct managed_pod *pod, const struct runtime_container *container,
                  enum filter_use use, struct filter *ret_filter, struct error *error)
{
    *ret_filter = (struct filter){.own = BUF_INIT};
    if (caps_resolve(container, &ret_filter->caps_mask, error) < 0)
        return -1;
    if (container->seccomp == RUNTIME_SECCOMP_LOCALHOST && !container->privileged &&
        use != FILTER_COPY)
        return choose_localhost(pod, container, use, ret_filter, error);
    struct seccomp_cache *cache =
        use == FILTER_START ? pod->runtime->seccomp : pod->runtime->exec_seccomp;
    return seccomp_cache_get(cache, container, ret_filter->caps_mask, &ret_filter->bpf,
                             &ret_filter->bpf_bytes, error);
}

void filter_fini(struct filter *filter)
{
    buf_fini(&filter->own);
}
