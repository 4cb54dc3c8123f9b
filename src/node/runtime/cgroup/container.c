/* Creates a container's cgroup with its resource limits and device filter. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "src/node/runtime/cgroup/device_filter.h"
#include "src/node/runtime/cgroup/groups_internal.h"
#include "src/node/runtime/cgroup/limits.h"

static bool has_controller(const struct groups *groups, const char *controller)
{
    for (unsigned i = 0; i < groups->hierarchies_count; i++)
        if (string_equal(groups->hierarchies[i].controller, controller))
            return true;
    return false;
}

void groups_try_device_filter(struct groups *groups)
{
    char path[GROUPS_NAME_BYTES_MAX + 600];
    groups->no_device_filter = ERROR_INIT;
    groups->filters_devices = false;
    if (has_controller(groups, "devices"))
        return;
    if (groups->unified[0] == 0) {
        error_set(&groups->no_device_filter, ERROR_UNSUPPORTED,
                  "neither cgroup v2 nor the devices controller is mounted");
        return;
    }
    TEXT_FORMAT(path, "%s/%s", groups->unified, groups->pods);
    groups->filters_devices = device_filter_try(path, &groups->no_device_filter) == 0;
}

/* Returns false for an optional setting that this kernel does not support. */
static bool is_supported(const struct groups *groups, const char *pod_id,
                         const struct limit_value *value)
{
    char path[GROUPS_NAME_BYTES_MAX + 600];
    bool v2;
    if (!value->is_optional)
        return true;
    if (!groups_directory(groups, value->controller, pod_id, NULL, path, sizeof(path), &v2))
        return false;
    size_t used = strlen(path);
    snprintf(path + used, sizeof(path) - used, "/%s", value->file);
    return access(path, F_OK) == 0;
}

/* Attaches the device filter, unless the container is privileged or filtering is unavailable. */
static int filter_devices(const struct groups *groups, const char *name,
                          const struct runtime_container *container, struct error *error)
{
    struct device_rule rules[DEVICE_RULES_MAX];
    char path[GROUPS_NAME_BYTES_MAX + 600];
    if (!groups->filters_devices || container->privileged)
        return 0;
    TEXT_FORMAT(path, "%s/%s", groups->unified, name);
    return device_filter_attach(path, rules, device_rules_of(container, rules), error);
}

int groups_create_container(const struct groups *groups, const char *pod_id, const char *leaf,
                            const struct runtime_container *container, struct error *error)
{
    struct limit_value values[2 * LIMIT_VALUES_MAX];
    size_t kept = 0;
    for (int version = 1; version <= 2; version++) {
        struct limit_value candidates[LIMIT_VALUES_MAX];
        size_t count =
            version == 1 ? limits_v1(container, candidates) : limits_v2(container, candidates);
        for (size_t i = 0; i < count; i++) {
            char path[GROUPS_NAME_BYTES_MAX + 600];
            bool v2;
            if (!has_controller(groups, candidates[i].controller)) {
                if (candidates[i].is_limit)
                    return error_set(
                        error, ERROR_UNSUPPORTED,
                        "container %s has a limit, but this node has no %s cgroup controller",
                        container->name, candidates[i].controller);
                continue;
            }
            groups_directory(groups, candidates[i].controller, pod_id, leaf, path, sizeof(path),
                             &v2);
            if (v2 == (version == 2) && is_supported(groups, pod_id, &candidates[i]))
                values[kept++] = candidates[i];
        }
    }
    char name[GROUPS_NAME_BYTES_MAX];
    groups_name(groups, pod_id, leaf, name);
    return groups_create(groups, name, GROUPS_USED, values, kept, error) < 0
               ? -1
               : filter_devices(groups, name, container, error);
}
