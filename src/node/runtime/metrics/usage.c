/* Samples container and node resource usage from kernel counters. Each running container is read
 * every METER_STEP_MS, a few pods at a time, at about 30 us each on the event loop thread. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/node/runtime/metrics/memory_usage.h"
#include "src/node/runtime/runtime_internal.h"

/* Reads a file in the container's cgroup. Returns false if it is missing. */
static bool read_counter(const struct managed_container *container, const char *controller,
                         const char *v1_file, const char *v2_file, char *text, size_t size_bytes,
                         bool *ret_v2)
{
    char leaf[RUNTIME_NAME_CHARS_MAX + 16];
    char path[RUNTIME_PATH_BYTES_MAX];
    const struct managed_pod *pod = container->pod;
    groups_leaf_name(leaf, sizeof(leaf), container_spec(container)->name,
                     container_record(container)->attempt);
    if (!groups_directory(&pod->runtime->groups, controller, pod->spec.id, leaf, path, sizeof(path),
                          ret_v2))
        return false;
    size_t used = strlen(path);
    snprintf(path + used, sizeof(path) - used, "/%s", *ret_v2 ? v2_file : v1_file);
    return file_read_string(AT_FDCWD, path, text, size_bytes) > 0;
}

static uint64_t number_after(const char *text, const char *word)
{
    const char *at = strstr(text, word);
    return at ? strtoull(at + strlen(word), NULL, 10) : 0;
}

static uint64_t read_cpu_ns(const struct managed_container *container)
{
    char text[1024];
    bool v2;
    /* In v2, cpu.stat always exists and there is no separate cpuacct controller. */
    if (read_counter(container, "cpuacct", "cpuacct.usage", "cpu.stat", text, sizeof(text), &v2) &&
        !v2)
        return strtoull(text, NULL, 10);
    if (read_counter(container, "cpu", "cpu.stat", "cpu.stat", text, sizeof(text), &v2) && v2)
        return number_after(text, "usage_usec ") * 1000;
    return 0;
}

/* Returns the working set as the kubelet defines it: usage minus inactive file pages. */
static uint64_t read_memory_bytes(const struct managed_container *container)
{
    char text[8192];
    bool v2;
    if (!read_counter(container, "memory", "memory.usage_in_bytes", "memory.current", text,
                      sizeof(text), &v2))
        return 0;
    uint64_t used_bytes = strtoull(text, NULL, 10);
    if (!read_counter(container, "memory", "memory.stat", "memory.stat", text, sizeof(text), &v2))
        return used_bytes;
    uint64_t inactive_bytes =
        number_after(text, v2 ? "\ninactive_file " : "\ntotal_inactive_file ");
    return used_bytes > inactive_bytes ? used_bytes - inactive_bytes : 0;
}

static uint64_t read_processes_count(const struct managed_container *container)
{
    char text[64];
    bool v2;
    if (!read_counter(container, "pids", "pids.current", "pids.current", text, sizeof(text), &v2))
        return 0;
    return strtoull(text, NULL, 10);
}

/* ---- Network traffic */

struct traffic {
    uint64_t received_bytes, sent_bytes;
};

/* Sums the pod's interface counters, except loopback. Returns zero for host-network pods. */
static struct traffic read_pod_traffic(const struct managed_pod *pod)
{
    struct traffic traffic = {.sent_bytes = 0};
    char path[64], text[4096];
    if (pod->spec.host_network || pod->pause_pid <= 0)
        return traffic;
    TEXT_FORMAT(path, "/proc/%d/net/dev", (int)pod->pause_pid);
    if (file_read_string(AT_FDCWD, path, text, sizeof(text)) <= 0)
        return traffic;
    for (const char *at = strchr(text, ':'); at != NULL; at = strchr(at + 1, ':')) {
        unsigned long long received = 0, sent = 0;
        bool is_loopback = at - text >= 2 && string_has_prefix(at - 2, "lo");
        if (!is_loopback &&
            sscanf(at + 1, "%llu %*u %*u %*u %*u %*u %*u %*u %llu", &received, &sent) == 2) {
            traffic.received_bytes += received;
            traffic.sent_bytes += sent;
        }
    }
    return traffic;
}

static uint64_t read_interface(const char *name, const char *file)
{
    char path[128], text[32];
    TEXT_FORMAT(path, "/sys/class/net/%s/statistics/%s", name, file);
    return file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0 ? strtoull(text, NULL, 10) : 0;
}

/* Reads the counters of the default route's interface. Adding bridges, tunnels and veths would
 * count traffic twice. */
static struct traffic read_node_traffic(void)
{
    char text[4096], name[64];
    /* /proc/net follows the main thread, which briefly enters the probe endpoints. */
    if (file_read_string(AT_FDCWD, "/proc/thread-self/net/route", text, sizeof(text)) <= 0)
        return (struct traffic){.sent_bytes = 0};
    for (const char *line = strchr(text, '\n'); line != NULL; line = strchr(line + 1, '\n')) {
        unsigned destination = 1, mask = 1;
        if (sscanf(line, " %63s %x %*x %*x %*d %*d %*d %x", name, &destination, &mask) == 3 &&
            destination == 0 && mask == 0)
            return (struct traffic){.received_bytes = read_interface(name, "rx_bytes"),
                                    .sent_bytes = read_interface(name, "tx_bytes")};
    }
    return (struct traffic){.sent_bytes = 0};
}

/* ---- Node usage */

/* Returns the busy time of all CPUs (proc(5), /proc/stat). */
static uint64_t read_node_cpu_ns(void)
{
    char text[512];
    unsigned long long user = 0, nice = 0, system = 0, idle = 0, wait = 0, irq = 0, softirq = 0;
    uint64_t tick_ns = 1000000000 / (uint64_t)sysconf(_SC_CLK_TCK);
    if (file_read_string(AT_FDCWD, "/proc/stat", text, sizeof(text)) <= 0 ||
        sscanf(text, "cpu %llu %llu %llu %llu %llu %llu %llu", &user, &nice, &system, &idle, &wait,
               &irq, &softirq) != 7)
        return 0;
    return (user + nice + system + irq + softirq) * tick_ns;
}

static uint64_t read_node_memory_bytes(void)
{
    char text[2048];
    if (memory_usage_is_nested())
        return memory_usage_unreclaimable_bytes("");
    if (file_read_string(AT_FDCWD, "/proc/meminfo", text, sizeof(text)) <= 0)
        return 0;
    uint64_t total_kib = number_after(text, "MemTotal:");
    uint64_t available_kib = number_after(text, "MemAvailable:");
    return total_kib > available_kib ? (total_kib - available_kib) << 10 : 0;
}

/* ---- Sampling */

/* Maximum pods sampled per event loop iteration. */
#define PODS_AT_ONCE 8

/* Samples the pod's running containers. If `unread` is set, samples only those without a CPU rate
 * yet. */
static void read_pod(struct managed_pod *pod, bool unread)
{
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        struct managed_container *container = pod->containers[i];
        if (container->stage != CONTAINER_RUN || (unread && container->meter.window_ms > 0))
            continue;
        const struct meter_reading reading = {
            .cpu_ns = read_cpu_ns(container),
            .memory_bytes = read_memory_bytes(container),
            .processes_count = read_processes_count(container),
        };
        meter_add(&container->meter, wall_now_ms(), container->started_wall_ms, &reading);
    }
}

static void read_node(struct runtime *runtime)
{
    const struct meter_reading reading = {
        .cpu_ns = read_node_cpu_ns(),
        .memory_bytes = read_node_memory_bytes(),
    };
    uint64_t now_ms = wall_now_ms();
    /* The average since boot is not useful, so the first sample is only a baseline. */
    if (runtime->meter.last_ms == 0) {
        runtime->meter.last = reading;
        runtime->meter.last_ms = now_ms;
    } else {
        meter_add(&runtime->meter, now_ms, 0, &reading);
    }
}

/* Adds the sum of the pod's latest container samples to its history. */
static void remember_pod(struct managed_pod *pod)
{
    struct history_reading reading = {.cpu_milli = 0};
    uint64_t cpu_nano = 0, memory_bytes = 0;
    bool runs = false;
    for (size_t i = 0; i < pod->spec.containers_count; i++) {
        const struct managed_container *container = pod->containers[i];
        if (container->stage != CONTAINER_RUN)
            continue;
        runs = true;
        cpu_nano += container->meter.cpu_nano;
        memory_bytes += container->meter.last.memory_bytes;
    }
    if (!runs)
        return;
    const struct traffic traffic = read_pod_traffic(pod);
    reading.cpu_milli = (cpu_nano + 999999) / 1000000;
    reading.memory_kib = memory_bytes >> 10;
    reading.received_bytes = traffic.received_bytes;
    reading.sent_bytes = traffic.sent_bytes;
    history_add(&pod->history, wall_now_ms(), &reading);
}

static void remember_node(struct runtime *runtime)
{
    const struct traffic traffic = read_node_traffic();
    const struct history_reading reading = {
        .cpu_milli = (runtime->meter.cpu_nano + 999999) / 1000000,
        .memory_kib = runtime->meter.last.memory_bytes >> 10,
        .received_bytes = traffic.received_bytes,
        .sent_bytes = traffic.sent_bytes,
    };
    if (runtime->meter.window_ms > 0)
        history_add(&runtime->history, wall_now_ms(), &reading);
}

/* Continues in ID order after the last pod that was sampled. */
void usage_on_timer(void *user)
{
    struct runtime *runtime = user;
    unsigned batches_count = runtime->pods_count / PODS_AT_ONCE + 1;
    size_t read_count = 0;
    struct managed_pod *pod = NULL;
    if (runtime->metered_id[0] == '\0') {
        read_node(runtime);
        remember_node(runtime);
    }
    RB_FOREACH (pod, pod_tree, &runtime->pods) {
        if (strcmp(pod->spec.id, runtime->metered_id) <= 0)
            continue;
        if (read_count++ == PODS_AT_ONCE)
            break;
        read_pod(pod, false);
        remember_pod(pod);
        TEXT_COPY(runtime->metered_id, pod->spec.id);
    }
    if (pod == NULL)
        runtime->metered_id[0] = '\0'; /* Start again from the first pod. */
    deadline_set(&runtime->deadlines, &runtime->usage_timer,
                 runtime->usage_interval_ms / batches_count);
}

/* ---- Queries */

static struct usage usage_of(const struct meter *meter)
{
    struct meter_point peak = meter_peak(meter);
    return (struct usage){
        .window_ms = meter->window_ms,
        .read_wall_ms = meter->last_ms,
        .cpu_nano = meter->cpu_nano,
        .cpu_ns = meter->last.cpu_ns,
        .memory_bytes = meter->last.memory_bytes,
        .processes_count = meter->last.processes_count,
        .cpu_milli_peak = peak.cpu_milli,
        .memory_bytes_peak = (uint64_t)peak.memory_kib << 10,
    };
}

void runtime_each_usage(struct runtime *runtime, bool traffic,
                        void (*each)(void *user, const struct pod_usage *usage), void *user)
{
    struct managed_pod *pod = NULL;
    RB_FOREACH (pod, pod_tree, &runtime->pods) {
        struct pod_usage usage = {
            .id = pod->spec.id, .name = pod->spec.name, .namespace_name = pod->spec.namespace_name};
        struct usage containers[RUNTIME_CONTAINERS_MAX];
        read_pod(pod, true);
        for (size_t i = 0; i < pod->spec.containers_count; i++) {
            const struct managed_container *container = pod->containers[i];
            if (container->stage != CONTAINER_RUN || container->meter.window_ms == 0)
                continue;
            containers[usage.containers_count] = usage_of(&container->meter);
            containers[usage.containers_count++].name = pod->spec.containers[i].name;
        }
        if (usage.containers_count == 0)
            continue;
        usage.containers = containers;
        if (traffic) {
            const struct traffic now = read_pod_traffic(pod);
            usage.received_bytes = now.received_bytes;
            usage.sent_bytes = now.sent_bytes;
        }
        each(user, &usage);
    }
}

struct usage runtime_node_usage(struct runtime *runtime)
{
    if (runtime->meter.window_ms == 0)
        read_node(runtime);
    return usage_of(&runtime->meter);
}

size_t runtime_usage_history(const struct runtime *runtime, const char *namespace_name,
                             const char *name, uint32_t since_s,
                             struct usage_point ret_points[static USAGE_POINTS_MAX])
{
    struct pod_tree pods = runtime->pods; /* RB_FOREACH does not modify the tree. */
    struct managed_pod *pod = NULL;
    if (name == NULL)
        return history_copy(&runtime->history, since_s, ret_points);
    RB_FOREACH (pod, pod_tree, &pods)
        if (string_equal(pod->spec.name, name) && pod->spec.namespace_name != NULL &&
            string_equal(pod->spec.namespace_name, namespace_name))
            return history_copy(&pod->history, since_s, ret_points);
    return 0;
}
