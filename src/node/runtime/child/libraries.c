/* Lists a device's libraries in the container's linker cache. */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/bytes.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/node/runtime/child/setup.h"
#include "src/node/runtime/policy/linker_cache.h"

#define CACHE_PATH "/etc/ld.so.cache"

int setup_libraries(const struct runtime_container *container, int root_fd,
                    struct step_failure *failure)
{
    const char *paths[RUNTIME_FILES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < container->files_count; i++)
        if (container->files[i].is_library)
            paths[count++] = container->files[i].target;
    if (count == 0)
        return 0;
    struct stat status;
    fd_auto_t place_fd = root_open_file(root_fd, CACHE_PATH);
    if (place_fd < 0 || fstat(place_fd, &status) < 0)
        return step_fail(failure, STEP_LIBRARIES, errno, CACHE_PATH);
    if (!S_ISREG(status.st_mode))
        return step_fail(failure, STEP_LIBRARIES, 0,
                         CACHE_PATH " in the image is not a regular file");
    char path[FD_PATH_BYTES_MAX];
    struct error error = ERROR_INIT;
    buf_auto_t old = BUF_INIT;
    buf_auto_t cache = BUF_INIT;
    if (file_read(AT_FDCWD, fd_path(place_fd, path), 0, LINKER_CACHE_BYTES_MAX, &old, &error) < 0)
        return step_fail(failure, STEP_LIBRARIES, 0, CACHE_PATH ": %s", error.message);
    linker_cache_add(bytes_of_buf(&old), paths, count, &cache);
    fd_auto_t fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    if (fd < 0 || fd_write_all(fd, cache.data, cache.size_bytes) < 0)
        return step_fail(failure, STEP_LIBRARIES, errno, "cannot write " CACHE_PATH);
    return 0;
}
