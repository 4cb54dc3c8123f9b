/* Finds the NVIDIA driver's files that a container needs. The selection follows the CDI generator
 * of the NVIDIA Container Toolkit (pkg/nvcdi/driver-nvml.go), without the files for graphics. */
#include <dirent.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/text.h"
#include "src/node/device/internal.h"

#define DEBIAN_LIBRARIES ARCHITECTURE_LIBRARIES "/nvidia/current"

/* A directory of the host whose files are added to `edits`. */
struct driver_dir {
    struct device_table *table;
    struct device_edits *edits;
    const char *root, *path;
};

const char *nvidia_find_libraries(const char *root, const char *version, bool *ret_matches)
{
    static const char *const dirs[] = {
        ARCHITECTURE_LIBRARIES,
        DEBIAN_LIBRARIES,
        "/usr/lib64",
        "/usr/lib64/nvidia",
        "/usr/lib",
        "/run/opengl-driver/lib",            /* NixOS */
        "/home/kubernetes/bin/nvidia/lib64", /* Container-Optimized OS */
        "/var/lib/nvidia/lib64",             /* Container-Optimized OS */
        "/usr/local/nvidia/lib64", /* Flatcar and other systems that use a driver container. */
        ("/run/nvidia/driver" ARCHITECTURE_LIBRARIES),
    };
    const char *found = NULL;
    char path[DEVICE_PATH_BYTES_MAX];
    *ret_matches = false;
    for (size_t i = 0; i < ARRAY_LENGTH(dirs) && !*ret_matches; i++) {
        TEXT_FORMAT(path, "%s%s/libcuda.so.%s", root, dirs[i], version);
        *ret_matches = access(path, R_OK) == 0;
        TEXT_FORMAT(path, "%s%s/libcuda.so.1", root, dirs[i]);
        if (*ret_matches || (found == NULL && access(path, R_OK) == 0))
            found = dirs[i];
    }
    return found;
}

/* Adds the host's file `dir`/`name` under the target of `file`, if it exists. */
static void add_host_file(const struct driver_dir *dir, const char *name, struct runtime_file file)
{
    char path[DEVICE_PATH_BYTES_MAX], source[PATH_MAX];
    TEXT_FORMAT(path, "%s%s/%s", dir->root, dir->path, name);
    file.source = realpath(path, source);
    if (file.source != NULL)
        device_edits_file(&dir->table->arena, dir->edits, file);
}

/* Calls `add` for each file name that matches `pattern`. */
static void add_matches(const struct driver_dir *dir, const char *pattern,
                        void (*add)(const struct driver_dir *dir, const char *name))
{
    char path[DEVICE_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s%s", dir->root, dir->path);
    DIR *listing = opendir(path);
    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (fnmatch(pattern, entry->d_name, 0) == 0)
            add(dir, entry->d_name);
    closedir(listing);
}

/* Adds a file at the path that it has on the host. */
static void add_in_place(const struct driver_dir *dir, const char *name)
{
    char target[DEVICE_PATH_BYTES_MAX];
    TEXT_FORMAT(target, "%s/%s", dir->path, name);
    add_host_file(dir, name, (struct runtime_file){.target = target});
}

/* Adds a library if it is the driver's, or a link to one. Links are mounted like files, so that
 * nothing has to be created in the image. */
static void add_library(const struct driver_dir *dir, const char *name)
{
    char path[DEVICE_PATH_BYTES_MAX], source[PATH_MAX], pattern[64];
    TEXT_FORMAT(path, "%s%s/%s", dir->root, dir->path, name);
    TEXT_FORMAT(pattern, "*.so.%s", dir->table->driver_version);
    /* This library does not have the driver's version number. */
    if (string_has_prefix(name, "libnvidia-nvvm70.") ||
        (realpath(path, source) != NULL && fnmatch(pattern, source, 0) == 0))
        add_host_file(dir, name, (struct runtime_file){.target = name, .is_library = true});
}

static void add_libraries(const struct driver_dir *dir)
{
    static const char *const cuda_names[] = {"libcuda.so", "libcuda.so.1"};
    char cuda[64];
    add_matches(dir, "libcuda*.so*", add_library);
    add_matches(dir, "libnv*.so*", add_library);
    /* Triton links with libcuda.so, which some hosts have only with the development files. */
    TEXT_FORMAT(cuda, "libcuda.so.%s", dir->table->driver_version);
    for (size_t i = 0; i < ARRAY_LENGTH(cuda_names); i++)
        add_host_file(dir, cuda,
                      (struct runtime_file){.target = cuda_names[i], .is_library = true});
}

/* Adds the GSP firmware, from the directories that the kernel searches. */
static void add_firmware(struct driver_dir dir)
{
    static const char *const bases[] = {"/lib/firmware", "/lib/firmware/updates"};
    const char *version = dir.table->driver_version;
    struct utsname system;
    uname(&system);
    for (size_t i = 0; i < ARRAY_LENGTH(bases); i++) {
        dir.path = device_format(dir.table, "%s/nvidia/%s", bases[i], version);
        add_matches(&dir, "gsp*.bin", add_in_place);
        dir.path = device_format(dir.table, "%s/%s/nvidia/%s", bases[i], system.release, version);
        add_matches(&dir, "gsp*.bin", add_in_place);
    }
}

void nvidia_add_files(struct device_table *table, struct device_edits *edits, const char *root,
                      const char *dir)
{
    static const char *const paths[] = {
        "usr/bin/nvidia-smi",
        "usr/bin/nvidia-debugdump",
        "usr/bin/nvidia-cuda-mps-control",
        "usr/bin/nvidia-cuda-mps-server",
        "run/nvidia-persistenced/socket",
        "run/nvidia-fabricmanager/socket",
    };
    const struct driver_dir top = {table, edits, root, ""};
    /* Debian keeps most of the libraries in a subdirectory, but not all. */
    if (string_equal(dir, DEBIAN_LIBRARIES))
        add_libraries(&(struct driver_dir){table, edits, root, ARCHITECTURE_LIBRARIES});
    add_libraries(&(struct driver_dir){table, edits, root, dir});
    add_firmware(top);
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        add_in_place(&top, paths[i]);
}
