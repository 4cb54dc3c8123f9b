/* Adds libraries to an image's /etc/ld.so.cache. The format is that of glibc's
 * sysdeps/generic/dl-cache.h, in the host's byte order. */
#include "src/node/runtime/policy/linker_cache.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"

#define CACHE_MAGIC        "glibc-ld.so.cache1.1"
#define LEGACY_MAGIC       "ld.so-1.7.0"
#define LEGACY_COUNT_AT    12
#define LEGACY_ENTRIES_AT  16
#define LEGACY_ENTRY_BYTES 12
/* Marks an optimized variant of a library, which refers to an extension that is not copied. */
#define HWCAP_EXTENSION (UINT64_C(1) << 62)
#if defined(__x86_64__)
#define NATIVE_LIBRARY 0x0303 /* FLAG_X8664_LIB64 | FLAG_ELF_LIBC6 */
#else
#define NATIVE_LIBRARY 0x0a03 /* FLAG_AARCH64_LIB64 | FLAG_ELF_LIBC6 */
#endif

struct cache_header {
    [[gnu::nonstring]] char magic[sizeof(CACHE_MAGIC) - 1];
    uint32_t count, strings_bytes;
    uint32_t unused[5];
};

struct cache_entry {
    int32_t flags;
    uint32_t name_at, path_at; /* Offsets of strings from the header. */
    uint32_t os_version;
    uint64_t hwcap;
};

struct named_entry {
    const char *name;
    size_t position;
    struct cache_entry entry;
};

/* Before glibc 2.32, a table in a legacy format comes first. Loaders do not need it. */
static struct bytes skip_legacy(struct bytes cache)
{
    uint32_t count;
    if (cache.size_bytes < LEGACY_ENTRIES_AT ||
        memcmp(cache.data, LEGACY_MAGIC, strlen(LEGACY_MAGIC)) != 0)
        return cache;
    memcpy(&count, cache.data + LEGACY_COUNT_AT, sizeof(count));
    const size_t end = (LEGACY_ENTRIES_AT + (size_t)count * LEGACY_ENTRY_BYTES + 7) / 8 * 8;
    return end < cache.size_bytes ? (struct bytes){cache.data + end, cache.size_bytes - end}
                                  : (struct bytes){NULL, 0};
}

static size_t entries_count(struct bytes cache)
{
    struct cache_header header;
    if (cache.size_bytes < sizeof(header))
        return 0;
    memcpy(&header, cache.data, sizeof(header));
    const bool fits =
        header.count <= (cache.size_bytes - sizeof(header)) / sizeof(struct cache_entry);
    return fits && ARRAY_EQUAL(header.magic, CACHE_MAGIC) ? header.count : 0;
}

/* Returns NULL unless a string of at most `chars_max` starts at `at`. */
static const char *string_at(struct bytes cache, size_t at, size_t chars_max)
{
    if (at >= cache.size_bytes)
        return NULL;
    const size_t rest_bytes = cache.size_bytes - at;
    return memchr(cache.data + at, 0, rest_bytes > chars_max ? chars_max + 1 : rest_bytes) != NULL
               ? (const char *)cache.data + at
               : NULL;
}

/* The loader searches by bisection, and expects the order of _dl_cache_libcmp(). Numbers compare by
 * value, and come after all other characters. */
static int compare_library_names(const char *a, const char *b)
{
    while (*a != '\0') {
        if (is_digit(*a) != is_digit(*b))
            return is_digit(*a) ? 1 : -1;
        if (is_digit(*a)) {
            char *a_end, *b_end;
            const int order = compare_u64(strtoull(a, &a_end, 10), strtoull(b, &b_end, 10));
            if (order != 0)
                return order;
            a = a_end;
            b = b_end;
        } else if (*a++ != *b++) {
            return a[-1] - b[-1];
        }
    }
    return -*b;
}

/* Sorts by descending name. Among entries of one name, the loader takes the first that suits it. */
static int compare_cache_entries(const void *a, const void *b)
{
    const struct named_entry *left = a, *right = b;
    const int order = compare_library_names(right->name, left->name);
    return order != 0 ? order : compare_u64(left->position, right->position);
}

/* Adds the valid entries of `old` to the `added_count` new ones, and returns the total. */
static size_t keep_entries(struct bytes old, struct named_entry *entries, size_t added_count)
{
    size_t count = added_count;
    for (size_t i = 0, old_count = entries_count(old); i < old_count; i++) {
        struct cache_entry entry;
        memcpy(&entry, old.data + sizeof(struct cache_header) + i * sizeof(entry), sizeof(entry));
        const char *name = string_at(old, entry.name_at, NAME_MAX);
        bool is_kept = name != NULL && string_at(old, entry.path_at, PATH_MAX) != NULL &&
                       (entry.hwcap & HWCAP_EXTENSION) == 0;
        for (size_t j = 0; j < added_count && is_kept; j++)
            is_kept = entry.flags != NATIVE_LIBRARY || !string_equal(entries[j].name, name);
        if (is_kept) {
            entries[count] = (struct named_entry){name, count, entry};
            count++;
        }
    }
    return count;
}

void linker_cache_add(struct bytes old, const char *const *paths, size_t count, struct buf *out)
{
    ASSERT(old.size_bytes <= LINKER_CACHE_BYTES_MAX);
    old = skip_legacy(old);
    MEM_AUTO struct named_entry *entries =
        MEM_NEW_ARRAY(struct named_entry, count + entries_count(old) + 1);
    /* The whole old cache becomes the start of the string table, so its offsets only shift. */
    buf_auto_t strings = BUF_INIT;
    buf_append_bytes(&strings, old);
    for (size_t i = 0; i < count; i++) {
        const char *name = strrchr(paths[i], '/') + 1;
        const uint32_t at = (uint32_t)strings.size_bytes;
        entries[i] = (struct named_entry){
            name, i, {NATIVE_LIBRARY, .name_at = at + (uint32_t)(name - paths[i]), .path_at = at}};
        buf_append(&strings, paths[i], strlen(paths[i]) + 1);
    }
    const struct cache_header header = {.magic = CACHE_MAGIC,
                                        .count = (uint32_t)keep_entries(old, entries, count),
                                        .strings_bytes = (uint32_t)strings.size_bytes};
    const uint32_t shift = (uint32_t)(sizeof(header) + header.count * sizeof(struct cache_entry));
    ARRAY_SORT(entries, header.count, compare_cache_entries);
    buf_append(out, &header, sizeof(header));
    for (size_t i = 0; i < header.count; i++) {
        entries[i].entry.name_at += shift;
        entries[i].entry.path_at += shift;
        buf_append(out, &entries[i].entry, sizeof(entries[i].entry));
    }
    buf_append(out, strings.data, strings.size_bytes);
}
