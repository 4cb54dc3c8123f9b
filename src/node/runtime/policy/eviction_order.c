#include "src/node/runtime/policy/eviction_order.h"

#include <stdio.h>

#include "base/array.h"
#include "base/minmax.h"
#include "os/space.h"

/* A pod that uses less than 1/100 of the threshold is not evicted, because that would not help. */
#define MIN_SHARE_DIVISOR 100

/* A pod that takes this fraction of the threshold during disk pressure is making it worse. */
#define GROWTH_DIVISOR 4

#define QUANTITY_BYTES 32

/* Formats a quantity in manifest notation, such as "512Mi" or "1.5Gi". */
static const char *format(uint64_t bytes, char text[static QUANTITY_BYTES])
{
    static const char *const units[] = {"", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"};
    size_t unit = 0;
    uint64_t rest = 0;
    while (bytes >= 1024 && unit + 1 < ARRAY_LENGTH(units)) {
        rest = bytes % 1024;
        bytes /= 1024;
        unit++;
    }
    if (rest * 10 / 1024 == 0)
        snprintf(text, QUANTITY_BYTES, "%llu%s", (unsigned long long)bytes, units[unit]);
    else
        snprintf(text, QUANTITY_BYTES, "%llu.%llu%s", (unsigned long long)bytes,
                 (unsigned long long)(rest * 10 / 1024), units[unit]);
    return text;
}

static bool is_low_on_bytes(const struct evict_disk *disk)
{
    return disk->free_bytes < space_level_bytes(disk->total_bytes, SPACE_PODS);
}

bool evict_is_low(const struct evict_disk *disk)
{
    return is_low_on_bytes(disk) ||
           disk->free_files < space_level_files(disk->total_files, SPACE_CRITICAL);
}

uint64_t evict_used_bytes(const struct evict_pod *pod)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < pod->parts_count; i++)
        bytes += pod->parts[i].used_bytes;
    return bytes;
}

/* Returns the sum of the containers' limits. */
static uint64_t limit_of_all(const struct evict_pod *pod)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < pod->parts_count; i++)
        if (!pod->parts[i].is_volume)
            bytes += pod->parts[i].limit_bytes;
    return bytes;
}

bool evict_beyond_limit(const struct evict_pod *pod, char *why, size_t why_bytes)
{
    char limit[QUANTITY_BYTES];
    for (size_t i = 0; i < pod->parts_count; i++) {
        const struct evict_part *part = &pod->parts[i];
        if (part->limit_bytes == 0 || part->used_bytes <= part->limit_bytes)
            continue;
        snprintf(why, why_bytes,
                 part->is_volume
                     ? "Usage of EmptyDir volume \"%s\" exceeds the limit \"%s\"."
                     : "Container %s exceeded its local ephemeral storage limit \"%s\".",
                 part->name, format(part->limit_bytes, limit));
        return true;
    }
    uint64_t all_bytes = limit_of_all(pod);
    if (all_bytes == 0 || evict_used_bytes(pod) <= all_bytes)
        return false;
    snprintf(why, why_bytes,
             "Pod ephemeral local storage usage exceeds the total limit of containers %s.",
             format(all_bytes, limit));
    return true;
}

uint64_t evict_spare_bytes(const struct evict_pod *pod)
{
    uint64_t all_bytes = limit_of_all(pod);
    uint64_t used = evict_used_bytes(pod);
    uint64_t spare = all_bytes == 0 ? UINT64_MAX : all_bytes > used ? all_bytes - used : 0;
    for (size_t i = 0; i < pod->parts_count; i++) {
        const struct evict_part *part = &pod->parts[i];
        uint64_t left =
            part->limit_bytes > part->used_bytes ? part->limit_bytes - part->used_bytes : 0;
        if (part->limit_bytes != 0 && left < spare)
            spare = left;
    }
    return spare;
}

/* Returns the disk statistics after the trash and terminating pods are deleted. */
static struct evict_disk project_free_space(const struct evict_disk *disk,
                                            const struct evict_pod *pods, size_t count)
{
    struct evict_disk later = *disk;
    later.free_bytes += disk->trash_bytes;
    later.free_files += disk->trash_files;
    for (size_t i = 0; i < count; i++) {
        if (!pods[i].is_terminating)
            continue;
        later.free_bytes += evict_used_bytes(&pods[i]);
        later.free_files += pods[i].files_count;
    }
    return later;
}

/* The bytes or the inodes of a disk that is low on them. */
struct shortage {
    bool is_files;
    uint64_t total, free, threshold;
    uint64_t of_volumes, of_pods; /* Usage beyond requests. */
};

static uint64_t excess_of(const struct shortage *shortage, const struct evict_pod *pod)
{
    const uint64_t bytes = evict_used_bytes(pod);
    if (pod->is_terminating)
        return 0;
    if (shortage->is_files)
        return pod->files_count;
    return bytes > pod->request_bytes ? bytes - pod->request_bytes : 0;
}

static struct shortage shortage_of(const struct evict_disk *disk, const struct evict_pod *pods,
                                   size_t count)
{
    const bool is_files = !is_low_on_bytes(disk);
    struct shortage shortage = {
        .is_files = is_files,
        .total = is_files ? disk->total_files : disk->total_bytes,
        .free = is_files ? disk->free_files : disk->free_bytes,
        .of_volumes = is_files ? disk->volume_files : disk->volume_bytes,
    };
    shortage.threshold = is_files ? space_level_files(shortage.total, SPACE_CRITICAL)
                                  : space_level_bytes(shortage.total, SPACE_PODS);
    for (size_t i = 0; i < count; i++)
        shortage.of_pods += excess_of(&shortage, &pods[i]);
    return shortage;
}

/* Evicting any other pod would only hand a little space to whatever fills the disk. */
static bool is_cause(const struct shortage *shortage, const struct evict_pod *pod)
{
    const uint64_t excess = excess_of(shortage, pod);
    const uint64_t grown = shortage->is_files ? pod->grown_files_count : pod->grown_bytes;
    return grown >= shortage->threshold / GROWTH_DIVISOR ||
           shortage->of_pods > (shortage->total - shortage->free) / 2 ||
           (excess >= shortage->threshold && excess > shortage->of_volumes);
}

size_t evict_largest(const struct evict_disk *disk, const struct evict_pod *pods, size_t count,
                     char *why, size_t why_bytes)
{
    const struct evict_disk later = project_free_space(disk, pods, count);
    if (!evict_is_low(&later))
        return count;
    const struct shortage shortage = shortage_of(&later, pods, count);
    uint64_t most = shortage.threshold / MIN_SHARE_DIVISOR;
    size_t largest = count;
    for (size_t i = 0; i < count; i++) {
        if (excess_of(&shortage, &pods[i]) <= most || !is_cause(&shortage, &pods[i]))
            continue;
        most = excess_of(&shortage, &pods[i]);
        largest = i;
    }
    char threshold[QUANTITY_BYTES], available[QUANTITY_BYTES];
    char used[QUANTITY_BYTES], request[QUANTITY_BYTES];
    if (largest == count)
        return count;
    if (shortage.is_files)
        snprintf(why, why_bytes,
                 "The node was low on resource: inodes. Threshold quantity: %llu, available: %llu. "
                 "The pod was using %llu.",
                 (unsigned long long)shortage.threshold, (unsigned long long)disk->free_files,
                 (unsigned long long)most);
    else
        snprintf(why, why_bytes,
                 "The node was low on resource: ephemeral-storage. Threshold quantity: %s, "
                 "available: %s. The pod was using %s, request is %s.",
                 format(shortage.threshold, threshold), format(disk->free_bytes, available),
                 format(evict_used_bytes(&pods[largest]), used),
                 format(pods[largest].request_bytes, request));
    return largest;
}

/* ---- Memory */

/* The kubelet's evictionPressureTransitionPeriod, which keeps the condition from flapping. */
#define EVICT_TRANSITION_MS ((uint64_t)5 * 60 * 1000)
/* The priority of system-cluster-critical. The kubelet never evicts such pods for memory. */
#define EVICT_CRITICAL_PRIORITY 2000000000
/* A cgroup's memory.stat can still include what that of its child shows as freed, until the kernel
 * flushes all statistics (FLUSH_TIME in mm/memcontrol.c). */
#define STATISTICS_LAG_MS 2000

bool evict_pressure_update(struct evict_pressure *pressure, bool is_low, uint64_t now_ms)
{
    const bool was_active = pressure->is_active;
    if (is_low)
        pressure->low_ms = now_ms;
    pressure->is_active = is_low || (was_active && now_ms - pressure->low_ms < EVICT_TRANSITION_MS);
    return pressure->is_active != was_active;
}

/* The kubelet's rankMemoryPressure(). */
static bool goes_before(const struct evict_memory_pod *a, const struct evict_memory_pod *b)
{
    const bool a_exceeds = a->used_bytes > a->request_bytes;
    if (a_exceeds != (b->used_bytes > b->request_bytes))
        return a_exceeds;
    if (a->priority != b->priority)
        return a->priority < b->priority;
    return a_exceeds ? a->used_bytes - a->request_bytes > b->used_bytes - b->request_bytes
                     : a->request_bytes - a->used_bytes < b->request_bytes - b->used_bytes;
}

/* Returns the memory of evicted pods that the latest reading may still count as used. */
static uint64_t expected_bytes(struct memory_shortage *shortage, uint64_t held_bytes,
                               uint64_t now_ms)
{
    const uint64_t elapsed_ms = now_ms - shortage->period_ms;
    if (elapsed_ms >= STATISTICS_LAG_MS) {
        const bool is_over = held_bytes == 0 && elapsed_ms >= 2 * STATISTICS_LAG_MS;
        shortage->earlier_evicted_bytes = is_over ? 0 : shortage->evicted_bytes;
        shortage->evicted_bytes = 0;
        shortage->period_ms = now_ms;
    }
    shortage->evicted_bytes = max_u64(shortage->evicted_bytes, held_bytes);
    return max_u64(shortage->evicted_bytes, shortage->earlier_evicted_bytes);
}

size_t evict_choose_for_memory(struct memory_shortage *shortage, uint64_t now_ms,
                               const struct evict_memory_pod *pods, size_t count, char *why,
                               size_t why_bytes)
{
    char threshold[QUANTITY_BYTES], available[QUANTITY_BYTES];
    char used[QUANTITY_BYTES], request[QUANTITY_BYTES];
    uint64_t held_bytes = 0;
    size_t first = count;
    for (size_t i = 0; i < count; i++) {
        if (pods[i].is_evicted)
            held_bytes += pods[i].used_bytes;
        else if (pods[i].priority < EVICT_CRITICAL_PRIORITY &&
                 (first == count || goes_before(&pods[i], &pods[first])))
            first = i;
    }
    const uint64_t freed_bytes = expected_bytes(shortage, held_bytes, now_ms);
    if (first == count || shortage->available_bytes + freed_bytes >= shortage->threshold_bytes)
        return count;
    shortage->evicted_bytes = freed_bytes + pods[first].used_bytes;
    snprintf(why, why_bytes,
             "The node was low on resource: memory. Threshold quantity: %s, available: %s. The pod "
             "was using %s, request is %s.",
             format(shortage->threshold_bytes, threshold),
             format(shortage->available_bytes, available), format(pods[first].used_bytes, used),
             format(pods[first].request_bytes, request));
    return first;
}
