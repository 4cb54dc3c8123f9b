/* Computes the cgroup v1 and v2 file names and values for resource limits. Writes nothing. */
#include "src/node/runtime/cgroup/limits.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "src/node/runtime/cgroup/device_rules.h"

#define PERIOD_US      100000 /* The kernel's default CPU period. */
#define QUOTA_US_MIN   1000   /* The smallest CPU quota that the kernel accepts. */
#define SHARES_PER_CPU 1024
#define SHARES_MIN     2
#define SHARES_MAX     262144

struct list {
    struct limit_value *values;
    size_t count;
};

__attribute__((format(printf, 4, 5))) static struct limit_value *
add(struct list *list, const char *controller, const char *file, const char *format, ...)
{
    ASSERT(list->count < LIMIT_VALUES_MAX);
    struct limit_value *value = &list->values[list->count++];
    *value = (struct limit_value){.controller = controller, .file = file};
    va_list arguments;
    va_start(arguments, format);
    int chars = vsnprintf(value->text, sizeof(value->text), format, arguments);
    va_end(arguments);
    ASSERT(chars >= 0 && (size_t)chars < sizeof(value->text));
    return value;
}

static uint64_t shares_of(const struct runtime_resources *resources)
{
    uint64_t shares = (uint64_t)resources->cpu_request_milli * SHARES_PER_CPU / 1000;
    if (shares < SHARES_MIN)
        return SHARES_MIN;
    return shares > SHARES_MAX ? SHARES_MAX : shares;
}

static uint64_t quota_of(const struct runtime_resources *resources)
{
    uint64_t quota_us = (uint64_t)resources->cpu_limit_milli * (PERIOD_US / 1000);
    return quota_us < QUOTA_US_MIN ? QUOTA_US_MIN : quota_us;
}

static uint32_t pids_of(const struct runtime_resources *resources)
{
    return resources->pids_max ? resources->pids_max : RUNTIME_PIDS_MAX_DEFAULT;
}

static void allow_devices(const struct runtime_container *container, struct limit_value *value)
{
    struct device_rule rules[DEVICE_RULES_MAX];
    size_t rules_count = device_rules_of(container, rules);
    size_t size_bytes = 0;
    for (size_t i = 0; i < rules_count; i++) {
        char text[DEVICE_RULE_TEXT_BYTES];
        device_rule_text(&rules[i], text);
        int chars = snprintf(value->text + size_bytes, sizeof(value->text) - size_bytes, "%s%s",
                             i > 0 ? "\n" : "", text);
        ASSERT(chars > 0 && (size_t)chars < sizeof(value->text) - size_bytes);
        size_bytes += (size_t)chars;
    }
}

static void add_size_v1(struct list *list, const struct runtime_resources *resources)
{
    add(list, "cpu", "cpu.shares", "%llu", (unsigned long long)shares_of(resources));
    if (resources->cpu_limit_milli > 0)
        add(list, "cpu", "cpu.cfs_quota_us", "%llu", (unsigned long long)quota_of(resources))
            ->is_limit = true;
    if (resources->memory_limit_bytes > 0) {
        unsigned long long bytes = resources->memory_limit_bytes;
        add(list, "memory", "memory.limit_in_bytes", "%llu", bytes)->is_limit = true;
        /* Disable swap by giving memory plus swap the same limit as memory. The file exists only
         * with swap accounting. */
        add(list, "memory", "memory.memsw.limit_in_bytes", "%llu", bytes)->is_optional = true;
    }
}

static void add_size_v2(struct list *list, const struct runtime_resources *resources)
{
    /* Convert shares to a weight with the formula of runc and systemd, so that ratios match
     * theirs. */
    unsigned long long weight = 1 + (shares_of(resources) - 2) * 9999 / 262142;
    add(list, "cpu", "cpu.weight", "%llu", weight);
    if (resources->cpu_limit_milli > 0)
        add(list, "cpu", "cpu.max", "%llu %d", (unsigned long long)quota_of(resources), PERIOD_US)
            ->is_limit = true;
    if (resources->memory_limit_bytes > 0) {
        add(list, "memory", "memory.max", "%llu", (unsigned long long)resources->memory_limit_bytes)
            ->is_limit = true;
        add(list, "memory", "memory.swap.max", "0")->is_optional = true;
    }
}

size_t limits_v1(const struct runtime_container *container, struct limit_value *ret_values)
{
    const struct runtime_resources *resources = &container->resources;
    struct list list = {ret_values, 0};
    add_size_v1(&list, resources);
    add(&list, "pids", "pids.max", "%u", pids_of(resources));
    if (!container->privileged) {
        add(&list, "devices", "devices.deny", "a");
        allow_devices(container, add(&list, "devices", "devices.allow", "%s", ""));
    }
    return list.count;
}

/* Kills the whole container on OOM, as Kubernetes does. */
static void add_oom_group(struct list *list, const struct runtime_resources *resources)
{
    if (resources->memory_limit_bytes > 0)
        add(list, "memory", "memory.oom.group", "1")->is_optional = true;
}

size_t limits_v2(const struct runtime_container *container, struct limit_value *ret_values)
{
    const struct runtime_resources *resources = &container->resources;
    struct list list = {ret_values, 0};
    add_size_v2(&list, resources);
    add_oom_group(&list, resources);
    add(&list, "pids", "pids.max", "%u", pids_of(resources));
    return list.count;
}

size_t limits_of_size(const struct runtime_resources *resources, bool is_v2, bool is_container,
                      struct limit_value *ret_values)
{
    struct list list = {ret_values, 0};
    const char *none = is_v2 ? "max" : "-1";
    /* In v1, memory plus swap can never be limited to less than memory, so lift that first. */
    if (!is_v2 && is_container)
        add(&list, "memory", "memory.memsw.limit_in_bytes", "%s", none)->is_optional = true;
    (is_v2 ? add_size_v2 : add_size_v1)(&list, resources);
    if (is_v2 && is_container)
        add_oom_group(&list, resources);
    if (is_container && resources->cpu_limit_milli == 0)
        add(&list, "cpu", is_v2 ? "cpu.max" : "cpu.cfs_quota_us", "%s", none);
    if (is_container && resources->memory_limit_bytes == 0)
        add(&list, "memory", is_v2 ? "memory.max" : "memory.limit_in_bytes", "%s", none);
    return list.count;
}
