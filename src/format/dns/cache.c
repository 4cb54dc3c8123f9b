#include "dns/cache.h"

#include <string.h>

#include <bsd/sys/queue.h>

#include "base/hash.h"
#include "base/integer.h"
#include "base/memory.h"

#define BUCKETS_COUNT 4096 /* Must be a power of two. */
/* Maximum TTL of a cached answer, so that upstream corrections take effect soon. */
#define TTL_S_MAX 300
/* Caps the SOA's TTL for negative answers (RFC 2308 5). */
#define NEGATIVE_TTL_S_MAX 30
#define SOA_NUMBERS_BYTES  20

struct entry {
    LIST_ENTRY(entry) in_bucket;
    TAILQ_ENTRY(entry) in_use; /* Most recently used last. */
    struct dns_name name;
    uint16_t type;
    boot_ms_t put_boot_ms, end_boot_ms;
    size_t size_bytes;
    uint8_t answer[];
};

LIST_HEAD(entry_list, entry);
TAILQ_HEAD(entry_queue, entry);

struct dns_cache {
    uint64_t seed;
    struct entry_list buckets[BUCKETS_COUNT];
    struct entry_queue used;
    size_t entries_count, size_bytes;
};

struct dns_cache *dns_cache_new(uint64_t seed)
{
    struct dns_cache *cache = MEM_NEW(struct dns_cache);
    cache->seed = seed;
    TAILQ_INIT(&cache->used);
    return cache;
}

static void drop(struct dns_cache *cache, struct entry *entry)
{
    LIST_REMOVE(entry, in_bucket);
    TAILQ_REMOVE(&cache->used, entry, in_use);
    cache->entries_count--;
    cache->size_bytes -= entry->size_bytes;
    mem_free(entry);
}

void dns_cache_free(struct dns_cache *cache)
{
    if (cache == NULL)
        return;
    while (!TAILQ_EMPTY(&cache->used))
        drop(cache, TAILQ_FIRST(&cache->used));
    mem_free(cache);
}

static struct entry_list *bucket_of(struct dns_cache *cache, const struct dns_name *name,
                                    uint16_t type)
{
    uint64_t hash = hash64(name->data, name->size_bytes, cache->seed + type);
    return &cache->buckets[hash & (BUCKETS_COUNT - 1)];
}

static struct entry *find(struct dns_cache *cache, const struct dns_name *name, uint16_t type)
{
    struct entry *entry;
    LIST_FOREACH (entry, bucket_of(cache, name, type), in_bucket)
        if (entry->type == type && dns_name_equal(&entry->name, name))
            return entry;
    return NULL;
}

/* Subtracts the elapsed time from each record's TTL. */
static void age(uint8_t *answer, size_t size_bytes, uint64_t passed_s)
{
    struct dns_reader reader;
    struct dns_record record;
    if (!dns_reader_init(&reader, (struct bytes){answer, size_bytes}))
        return;
    while (dns_reader_next(&reader, &record)) {
        uint32_t ttl_s = record.ttl_s > passed_s ? (uint32_t)(record.ttl_s - passed_s) : 0;
        for (int i = 0; i < 4 && record.type != DNS_TYPE_OPT; i++)
            answer[record.ttl_at + (size_t)i] = (uint8_t)(ttl_s >> (24 - 8 * i));
    }
}

bool dns_cache_get(struct dns_cache *cache, const struct dns_name *name, uint16_t type,
                   boot_ms_t now_boot_ms, struct buf *out)
{
    struct entry *entry = find(cache, name, type);
    if (entry == NULL)
        return false;
    if (entry->end_boot_ms <= now_boot_ms) {
        drop(cache, entry);
        return false;
    }
    TAILQ_REMOVE(&cache->used, entry, in_use);
    TAILQ_INSERT_TAIL(&cache->used, entry, in_use);
    size_t start = out->size_bytes;
    buf_append(out, entry->answer, entry->size_bytes);
    if (out->overflowed)
        return false;
    age(out->data + start, entry->size_bytes, (now_boot_ms - entry->put_boot_ms) / 1000);
    return true;
}

/* Returns the TTL of a negative answer: the lesser of the SOA's MINIMUM field and its own TTL. */
static uint32_t negative_ttl_s(const struct dns_reader *reader, const struct dns_record *soa)
{
    if (soa->data_bytes < SOA_NUMBERS_BYTES)
        return 0;
    const uint8_t *minimum = reader->packet.data + soa->data_at + soa->data_bytes - 4;
    uint32_t ttl_s = load_be32(minimum);
    ttl_s = ttl_s < soa->ttl_s ? ttl_s : soa->ttl_s;
    return ttl_s < NEGATIVE_TTL_S_MAX ? ttl_s : NEGATIVE_TTL_S_MAX;
}

static uint32_t ttl_s_of(struct bytes answer)
{
    struct dns_reader reader;
    struct dns_record record;
    if (!dns_reader_init(&reader, answer) || reader.truncated ||
        (reader.code != DNS_CODE_OK && reader.code != DNS_CODE_NO_NAME))
        return 0;
    bool positive = reader.code == DNS_CODE_OK && reader.answers_count > 0;
    uint32_t ttl_s = positive ? TTL_S_MAX : 0;
    while (dns_reader_next(&reader, &record)) {
        if (positive && record.type != DNS_TYPE_OPT && record.ttl_s < ttl_s)
            ttl_s = record.ttl_s;
        if (!positive && record.type == DNS_TYPE_SOA)
            ttl_s = negative_ttl_s(&reader, &record);
    }
    /* An answer with malformed (unread) records is not cached. */
    return reader.records_count > 0 ? 0 : ttl_s;
}

void dns_cache_put(struct dns_cache *cache, const struct dns_name *name, uint16_t type,
                   boot_ms_t now_boot_ms, struct bytes answer)
{
    uint32_t ttl_s = ttl_s_of(answer);
    struct entry *entry = find(cache, name, type);
    if (entry != NULL)
        drop(cache, entry);
    if (ttl_s == 0 || answer.size_bytes > DNS_MESSAGE_BYTES_MAX)
        return;
    while (cache->entries_count >= DNS_CACHE_ANSWERS_MAX ||
           cache->size_bytes + answer.size_bytes > DNS_CACHE_BYTES_MAX)
        drop(cache, TAILQ_FIRST(&cache->used));
    entry = mem_alloc(1, sizeof(*entry) + answer.size_bytes);
    entry->name = *name;
    entry->type = type;
    entry->put_boot_ms = now_boot_ms;
    entry->end_boot_ms = now_boot_ms + (uint64_t)1000 * ttl_s;
    entry->size_bytes = answer.size_bytes;
    memcpy(entry->answer, answer.data, answer.size_bytes);
    LIST_INSERT_HEAD(bucket_of(cache, name, type), entry, in_bucket);
    TAILQ_INSERT_TAIL(&cache->used, entry, in_use);
    cache->entries_count++;
    cache->size_bytes += answer.size_bytes;
}
