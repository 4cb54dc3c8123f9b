#include "src/node/runtime/seccomp/bpf_export.h"

#include <errno.h>
#include <unistd.h>

#include <sys/mman.h>

#include "src/node/runtime/seccomp/default_profile.h"

/* Goes through a memfd, because libseccomp exports only to a file descriptor. */
int seccomp_program_export(scmp_filter_ctx context, struct buf *out, struct error *error)
{
    int fd = memfd_create("seccomp", MFD_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot create an in-memory file");
    int result = seccomp_export_bpf(context, fd);
    uint8_t chunk[4096];
    ssize_t count = 0;
    off_t offset = 0;
    while (result == 0 && (count = pread(fd, chunk, sizeof(chunk), offset)) > 0) {
        buf_append(out, chunk, (size_t)count);
        offset += count;
    }
    int errnum = count < 0 ? errno : -result;
    close(fd);
    if (errnum != 0)
        return error_set_errno(error, errnum, "cannot export the seccomp profile");
    if (out->size_bytes > SECCOMP_BPF_BYTES_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the seccomp filter has %zu instructions; the kernel's limit is %zu",
                         out->size_bytes / 8, (size_t)SECCOMP_BPF_BYTES_MAX / 8);
    return 0;
}
