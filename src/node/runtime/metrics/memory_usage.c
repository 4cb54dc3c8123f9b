/* Reads the used and the available memory of a cgroup. */
#include "src/node/runtime/metrics/memory_usage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/text.h"
#include "os/file.h"

#define MEMORY_PATH_BYTES 512
#define MEMORY_TEXT_BYTES 8192
/* Without a limit, v1 reports a value just below 2^63. */
#define MEMORY_UNLIMITED_BYTES ((uint64_t)1 << 62)

/* The lines of memory.stat that the kernel cannot reclaim without swap. Files on tmpfs are on the
 * lists of anonymous pages. Subtracting the caches from the usage counter would be wrong while they
 * grow, because the statistics lag behind that counter. */
static const char *const unreclaimable_v1[] = {"\ntotal_active_anon ", "\ntotal_inactive_anon ",
                                               "\ntotal_unevictable ", NULL};
static const char *const unreclaimable_v2[] = {"\nactive_anon ", "\ninactive_anon ",
                                               "\nunevictable ", "\nsock ", NULL};
/* The parts of "kernel" that are listed before Linux 5.18, which added it. Pipes are in none. */
static const char *const kernel_parts_v2[] = {"\nslab_unreclaimable ", "\nkernel_stack ",
                                              "\npagetables ", NULL};

/* Avoids libcgroup, which a node without pods has not initialized. */
static bool read_memory_file(bool v2, const char *name, const char *file,
                             char text[static MEMORY_TEXT_BYTES])
{
    char path[MEMORY_PATH_BYTES];
    TEXT_FORMAT(path, "/sys/fs/cgroup/%s%s/%s", v2 ? "" : "memory/", name, file);
    return file_read_string(AT_FDCWD, path, text, MEMORY_TEXT_BYTES) > 0;
}

static uint64_t line_value(const char *text, const char *line_start, uint64_t otherwise)
{
    const char *at = strstr(text, line_start);
    return at != NULL ? strtoull(at + strlen(line_start), NULL, 10) : otherwise;
}

static uint64_t sum_lines(const char *text, const char *const *lines)
{
    uint64_t sum = 0;
    for (; *lines != NULL; lines++)
        sum += line_value(text, *lines, 0);
    return sum;
}

static uint64_t excess_over(uint64_t value, uint64_t base)
{
    return value > base ? value - base : 0;
}

uint64_t memory_usage_parse_v1_bytes(const char *stat, const char *kmem_usage, const char *meminfo)
{
    const uint64_t slab_kib = line_value(meminfo, "\nSReclaimable:", UINT64_MAX / 1024);
    return sum_lines(stat, unreclaimable_v1) +
           excess_over(strtoull(kmem_usage, NULL, 10), slab_kib * 1024);
}

uint64_t memory_usage_parse_v2_bytes(const char *stat)
{
    const uint64_t parts_bytes = sum_lines(stat, kernel_parts_v2);
    const uint64_t kernel_bytes =
        excess_over(line_value(stat, "\nkernel ", 0), line_value(stat, "\nslab_reclaimable ", 0));
    return sum_lines(stat, unreclaimable_v2) +
           (kernel_bytes > parts_bytes ? kernel_bytes : parts_bytes);
}

uint64_t memory_usage_unreclaimable_bytes(const char *name)
{
    char stat[MEMORY_TEXT_BYTES], kmem_usage[MEMORY_TEXT_BYTES] = "",
                                  meminfo[MEMORY_TEXT_BYTES] = "";
    if (!read_memory_file(false, name, "memory.stat", stat))
        return read_memory_file(true, name, "memory.stat", stat) ? memory_usage_parse_v2_bytes(stat)
                                                                 : 0;
    (void)read_memory_file(false, name, "memory.kmem.usage_in_bytes", kmem_usage);
    (void)file_read_string(AT_FDCWD, "/proc/meminfo", meminfo, sizeof(meminfo));
    return memory_usage_parse_v1_bytes(stat, kmem_usage, meminfo);
}

uint64_t memory_usage_available_bytes(const char *name)
{
    char text[MEMORY_TEXT_BYTES];
    const bool exists = read_memory_file(false, name, "memory.limit_in_bytes", text) ||
                        read_memory_file(true, name, "memory.max", text);
    const uint64_t limit_bytes =
        exists && is_digit(text[0]) ? strtoull(text, NULL, 10) : UINT64_MAX;
    if (limit_bytes >= MEMORY_UNLIMITED_BYTES)
        return UINT64_MAX;
    return excess_over(limit_bytes, memory_usage_unreclaimable_bytes(name));
}

bool memory_usage_is_nested(void)
{
    /* The real root lacks the first file in v2, and is the only cgroup with the last one in v1. */
    char text[MEMORY_TEXT_BYTES];
    return read_memory_file(true, "", "memory.current", text) ||
           (read_memory_file(false, "", "memory.usage_in_bytes", text) &&
            !read_memory_file(false, "", "cgroup.sane_behavior", text));
}

uint64_t memory_usage_host_available_bytes(void)
{
    char text[MEMORY_TEXT_BYTES];
    (void)file_read_string(AT_FDCWD, "/proc/meminfo", text, sizeof(text));
    const uint64_t kib = line_value(text, "\nMemAvailable:", UINT64_MAX);
    return kib == UINT64_MAX ? UINT64_MAX : kib * 1024;
}
