/* Computes the capacity that the node offers to pods, and measures this process's resource
 * usage. */
#include "src/agent/node_capacity.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/admission/pod_security.h"
#include "model/units/quantity.h"
#include "os/space.h"
#include "runtime/huge_pages.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/devices.h"

#define PODS_DEFAULT 250
/* Memory reserved for the system and the agent: 5% of the total, within these bounds. */
#define RESERVE_SHARE            20
#define RESERVE_MEMORY_BYTES_MIN ((uint64_t)100 << 20)
#define RESERVE_MEMORY_BYTES_MAX ((uint64_t)1 << 30)
/* The kubelet's threshold for available memory. On a tiny host it would leave nothing for pods, so
 * it is at most a quarter of their memory. */
#define EVICTION_MEMORY_BYTES ((uint64_t)100 << 20)
#define EVICTION_MEMORY_SHARE 4

static int set_amount(struct wire_resources *capacity, const char *name, const char *value,
                      struct error *error)
{
    uint64_t amount = 0;
    if (string_equal(name, "cpu")) {
        if (model_quantity_parse_milli(value, &amount) != MODEL_QUANTITY_OK)
            return error_set(error, ERROR_INVALID,
                             "--capacity: invalid cpu quantity '%s'; examples: 4, 500m", value);
        capacity->cpu_milli = amount;
        return 0;
    }
    if (model_quantity_parse_whole(value, &amount) != MODEL_QUANTITY_OK)
        return error_set(error, ERROR_INVALID,
                         "--capacity: invalid quantity '%s' for %s; examples: 8Gi, 500M", value,
                         name);
    if (string_equal(name, "memory"))
        capacity->memory_bytes = amount;
    else if (string_equal(name, "ephemeral-storage"))
        capacity->ephemeral_bytes = amount;
    else if (string_equal(name, "pods") && amount <= RUNTIME_PODS_MAX)
        capacity->pods = (uint32_t)amount;
    else
        return error_set(error, ERROR_INVALID,
                         "--capacity: invalid resource '%s'; expected cpu, memory, "
                         "ephemeral-storage or pods (at most %d)",
                         name, RUNTIME_PODS_MAX);
    return 0;
}

static int apply_option(const char *option, struct wire_resources *capacity, struct error *error)
{
    MEM_AUTO char *copy = mem_strdup(option);
    char *rest = NULL;
    int result = 0;
    for (char *part = strtok_r(copy, ",", &rest); part != NULL && result == 0;
         part = strtok_r(NULL, ",", &rest)) {
        char *equals = strchr(part, '=');
        if (equals == NULL) {
            result = error_set(error, ERROR_INVALID,
                               "--capacity: '%s' has no value; example: cpu=4,memory=8Gi,pods=110",
                               part);
            break;
        }
        *equals = '\0';
        result = set_amount(capacity, part, equals + 1, error);
    }
    return result;
}

int host_forbidden(const char *list, model_privileges_t *ret_forbidden, struct error *error)
{
    MEM_AUTO char *copy = mem_strdup(string_or_empty(list));
    char *rest = NULL;
    int result = 0;
    *ret_forbidden = 0;
    for (char *name = strtok_r(copy, ", ", &rest); name != NULL && result == 0;
         name = strtok_r(NULL, ", ", &rest)) {
        model_privileges_t found = model_privilege_find(name);
        *ret_forbidden |= found;
        if (found != 0)
            continue;
        buf_auto_t names = BUF_INIT;
        model_privileges_list(&names);
        result =
            error_set(error, ERROR_INVALID, "--forbid: unknown value '%.64s'; valid values are %s",
                      name, buf_text(&names));
    }
    return result;
}

uint64_t host_pods_memory_bytes(void)
{
    struct sysinfo info;
    if (sysinfo(&info) != 0)
        return 0;
    uint64_t total_bytes = (uint64_t)info.totalram * info.mem_unit;
    struct runtime_huge_pages pools[RUNTIME_PAGE_SIZES_MAX];
    for (size_t i = 0, count = runtime_host_huge_pages(pools); i < count; i++)
        total_bytes -= pools[i].bytes < total_bytes ? pools[i].bytes : 0;
    uint64_t reserve_bytes = total_bytes / RESERVE_SHARE;
    if (reserve_bytes < RESERVE_MEMORY_BYTES_MIN)
        reserve_bytes = RESERVE_MEMORY_BYTES_MIN;
    if (reserve_bytes > RESERVE_MEMORY_BYTES_MAX)
        reserve_bytes = RESERVE_MEMORY_BYTES_MAX;
    return total_bytes > 2 * reserve_bytes ? total_bytes - reserve_bytes : total_bytes / 2;
}

uint64_t host_eviction_memory_bytes(void)
{
    const uint64_t share_bytes = host_pods_memory_bytes() / EVICTION_MEMORY_SHARE;
    return share_bytes < EVICTION_MEMORY_BYTES ? share_bytes : EVICTION_MEMORY_BYTES;
}

static uint64_t read_number(const char *path)
{
    unsigned long long number = 0;
    FILE *file = fopen(path, "re");
    if (file != NULL && fscanf(file, "%llu", &number) != 1)
        number = 0;
    if (file != NULL)
        (void)fclose(file);
    return number;
}

uint64_t host_pods_pids(void)
{
    uint64_t pids_max = read_number("/proc/sys/kernel/pid_max");
    uint64_t threads_max = read_number("/proc/sys/kernel/threads-max");
    uint64_t most = threads_max != 0 && threads_max < pids_max ? threads_max : pids_max;
    return most / 4 * 3;
}

int host_capacity(const struct agent *agent, struct wire_resources *ret_capacity,
                  struct error *error)
{
    /* Pods that stay within their requests must not reach the eviction threshold. */
    struct wire_resources capacity = {.pods = PODS_DEFAULT,
                                      .memory_bytes =
                                          host_pods_memory_bytes() - host_eviction_memory_bytes()};
    struct space disk;
    cpu_set_t cpus;
    long online = sysconf(_SC_NPROCESSORS_ONLN);
    if (sched_getaffinity(0, sizeof(cpus), &cpus) == 0)
        online = CPU_COUNT(&cpus);
    capacity.cpu_milli = (uint64_t)(online > 0 ? online : 1) * 1000;
    if (space_of_path(agent->options->data_dir, &disk) == 0)
        capacity.ephemeral_bytes =
            disk.total_bytes - space_level_bytes(disk.total_bytes, SPACE_PODS);
    if (agent->options->capacity != NULL &&
        apply_option(agent->options->capacity, &capacity, error) < 0)
        return -1;
    devices_advertise(agent, &capacity);
    *ret_capacity = capacity;
    return 0;
}

static uint64_t open_files_count(void)
{
    uint64_t count = 0;
    DIR *directory = opendir("/proc/self/fd");
    if (directory == NULL)
        return 0;
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;)
        count += entry->d_name[0] != '.';
    closedir(directory);
    return count > 0 ? count - 1 : 0; /* Excludes the directory's own descriptor. */
}

/* /proc/self/statm starts with the total and resident sizes, in pages. */
static void read_memory(struct api_process *process)
{
    unsigned long long pages = 0, resident_pages = 0;
    uint64_t page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);
    FILE *file = fopen("/proc/self/statm", "re");
    if (file == NULL)
        return;
    if (fscanf(file, "%llu %llu", &pages, &resident_pages) == 2) {
        process->virtual_bytes = pages * page_bytes;
        process->resident_bytes = resident_pages * page_bytes;
    }
    (void)fclose(file);
}

static uint64_t microseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

void metrics_process(void *context, struct api_process *ret_process)
{
    const struct agent *agent = context;
    struct rusage usage = {.ru_maxrss = 0};
    struct rlimit files = {.rlim_cur = 0};
    (void)getrusage(RUSAGE_SELF, &usage);
    (void)getrlimit(RLIMIT_NOFILE, &files);
    *ret_process = (struct api_process){
        .cpu_us = microseconds(usage.ru_utime) + microseconds(usage.ru_stime),
        .files_count = open_files_count(),
        .files_max = files.rlim_cur,
        .started_boot_ms = agent->opened_boot_ms,
    };
    read_memory(ret_process);
}
