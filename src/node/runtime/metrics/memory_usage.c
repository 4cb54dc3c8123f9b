#include "memory_usage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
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
static const char *const unreclaimable_v2[] = {
    "\nactive_anon ",  "\ninactive_anon ", "\nunevictable ", "\nslab_unreclaimable ",
    "\nkernel_stack ", "\npagetables ",    "\nsock ",        NULL};

/* Avoids libcgroup, which a node without pods has not initialized. */
static bool read_memory_file(bool v2, const char *name, const char *file,
                             char text[static MEMORY_TEXT_BYTES])
{
    char path[MEMORY_PATH_BYTES];
    snprintf(path, sizeof(path), "/sys/fs/cgroup/%s%s/%s", v2 ? "" : "memory/", name, file);
    return file_read_string(AT_FDCWD, path, text, MEMORY_TEXT_BYTES) > 0;
}

static uint64_t line_value(const char *text, const char *line_start, uint64_t otherwise)
{
    const char *at = strstr(text, line_start);
    return at != NULL ? strtoull(at + strlen(line_start), NULL, 10) : otherwise;
}

uint64_t memory_usage_unreclaimable_bytes(const char *name)
{
    char text[MEMORY_TEXT_BYTES];
    uint64_t sum_bytes = 0;
    const bool v2 = !read_memory_file(false, name, "memory.stat", text);
    if (v2 && !read_memory_file(true, name, "memory.stat", text))
        return 0;
    for (const char *const *line = v2 ? unreclaimable_v2 : unreclaimable_v1; *line != NULL; line++)
        sum_bytes += line_value(text, *line, 0);
    return sum_bytes;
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
    const uint64_t used_bytes = memory_usage_unreclaimable_bytes(name);
    return limit_bytes > used_bytes ? limit_bytes - used_bytes : 0;
}

uint64_t memory_usage_host_available_bytes(void)
{
    char text[MEMORY_TEXT_BYTES];
    (void)file_read_string(AT_FDCWD, "/proc/meminfo", text, sizeof(text));
    const uint64_t kib = line_value(text, "\nMemAvailable:", UINT64_MAX);
    return kib == UINT64_MAX ? UINT64_MAX : kib * 1024;
}
