/* Sets the CPU and memory of a cgroup that exists. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "os/file.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/metrics/memory_usage.h"

/* Fails if a new memory limit is less than the memory in use that cannot be reclaimed. If that
 * limit were written, the kernel would kill the container (cgroup v2), or reject the limit after it
 * has dropped the container's caches (v1). */
static int check_memory_usage(const struct groups *groups, const char *pod_id, const char *leaf,
                              uint64_t limit_bytes, struct error *error)
{
    char name[GROUPS_NAME_BYTES_MAX];
    groups_name(groups, pod_id, leaf, name);
    const uint64_t used_bytes = limit_bytes > 0 ? memory_usage_unreclaimable_bytes(name) : 0;
    return used_bytes > limit_bytes ? error_set(error, ERROR_CONFLICT,
                                                "cannot lower the memory limit to %" PRIu64
                                                " bytes while more are in use",
                                                limit_bytes)
                                    : 0;
}

/* Skips a value for the other version of cgroups. Only a limit must take effect. */
static int write_value(const struct groups *groups, const char *pod_id, const char *leaf,
                       const struct limit_value *value, bool is_for_v2, struct error *error)
{
    char path[GROUPS_NAME_BYTES_MAX + 600];
    bool is_v2 = false;
    if (!groups_directory(groups, value->controller, pod_id, leaf, path, sizeof(path), &is_v2))
        return value->is_limit
                   ? error_set(error, ERROR_UNSUPPORTED,
                               "there is a limit, but this node has no %s cgroup controller",
                               value->controller)
                   : 0;
    const size_t used = strlen(path);
    snprintf(path + used, sizeof(path) - used, "/%s", value->file);
    if (is_v2 != is_for_v2 || file_write_setting(path, value->text) == 0 ||
        (errno == ENOENT && !value->is_limit))
        return 0;
    return error_set_errno(error, errno, "cannot set %s to %.40s", value->file, value->text);
}

int groups_resize(const struct groups *groups, const char *pod_id, const char *leaf,
                  const struct runtime_resources *resources, struct error *error)
{
    struct limit_value values[LIMIT_VALUES_MAX];
    if (check_memory_usage(groups, pod_id, leaf, resources->memory_limit_bytes, error) < 0)
        return -1;
    for (int version = 1; version <= 2; version++) {
        const size_t count = limits_of_size(resources, version == 2, leaf != NULL, values);
        for (size_t i = 0; i < count; i++)
            if (write_value(groups, pod_id, leaf, &values[i], version == 2, error) < 0)
                return -1;
    }
    return 0;
}
