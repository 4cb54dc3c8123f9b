#include "dns/zone.h"

#include <string.h>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"

#define BUCKETS_MIN 64 /* Must be a power of two. */

/* A name that has records or descendants. */
struct node {
    struct node *next; /* Next in the hash bucket. */
    uint64_t hash;
    size_t below_count; /* Number of children. */
    uint8_t *records;   /* Owned. */
    uint32_t records_bytes;
    uint8_t name_bytes;
    uint8_t name[];
};

struct dns_zone {
    uint64_t seed;
    struct node **buckets;
    size_t buckets_count, nodes_count;
};

struct dns_zone *dns_zone_new(uint64_t seed)
{
    struct dns_zone *zone = MEM_NEW(struct dns_zone);
    zone->seed = seed;
    zone->buckets_count = BUCKETS_MIN;
    zone->buckets = MEM_NEW_ARRAY(struct node *, zone->buckets_count);
    return zone;
}

void dns_zone_free(struct dns_zone *zone)
{
    if (zone == NULL)
        return;
    for (size_t i = 0; i < zone->buckets_count; i++)
        while (zone->buckets[i] != NULL) {
            struct node *node = zone->buckets[i];
            zone->buckets[i] = node->next;
            mem_free(node->records);
            mem_free(node);
        }
    mem_free(zone->buckets);
    mem_free(zone);
}

/* Returns the link that points to the node, or where it would be inserted. */
static struct node **locate(const struct dns_zone *zone, const struct dns_name *name,
                            uint64_t *ret_hash)
{
    uint64_t hash = hash64(name->data, name->size_bytes, zone->seed);
    struct node **at = &zone->buckets[hash & (zone->buckets_count - 1)];
    while (*at != NULL && ((*at)->hash != hash || (*at)->name_bytes != name->size_bytes ||
                           memcmp((*at)->name, name->data, name->size_bytes) != 0))
        at = &(*at)->next;
    *ret_hash = hash;
    return at;
}

static void grow(struct dns_zone *zone)
{
    size_t count = 2 * zone->buckets_count;
    struct node **buckets = MEM_NEW_ARRAY(struct node *, count);
    for (size_t i = 0; i < zone->buckets_count; i++)
        while (zone->buckets[i] != NULL) {
            struct node *node = zone->buckets[i];
            zone->buckets[i] = node->next;
            node->next = buckets[node->hash & (count - 1)];
            buckets[node->hash & (count - 1)] = node;
        }
    mem_free(zone->buckets);
    zone->buckets = buckets;
    zone->buckets_count = count;
}

/* Returns the name's node, creating it if needed. The caller adds its ancestors. */
static struct node *find_or_add(struct dns_zone *zone, const struct dns_name *name)
{
    uint64_t hash;
    struct node **at = locate(zone, name, &hash);
    if (*at != NULL)
        return *at;
    if (zone->nodes_count >= zone->buckets_count) {
        grow(zone);
        at = locate(zone, name, &hash);
    }
    struct node *node = mem_alloc(1, sizeof(*node) + name->size_bytes);
    node->hash = hash;
    node->name_bytes = name->size_bytes;
    memcpy(node->name, name->data, name->size_bytes);
    *at = node;
    zone->nodes_count++;
    return node;
}

/* Removes the name if it has no records or children, and repeats this for its parent. */
static void drop_unneeded(struct dns_zone *zone, const struct dns_name *name)
{
    struct dns_name current = *name;
    for (;;) {
        uint64_t hash;
        struct node **at = locate(zone, &current, &hash);
        struct node *node = *at;
        ASSERT(node != NULL);
        if (node->records_bytes > 0 || node->below_count > 0)
            return;
        *at = node->next;
        zone->nodes_count--;
        mem_free(node);
        if (current.size_bytes == 1)
            return;
        dns_name_parent(&current, 1, &current);
        at = locate(zone, &current, &hash);
        ASSERT(*at != NULL && (*at)->below_count > 0);
        (*at)->below_count--;
    }
}

static void add_ancestors(struct dns_zone *zone, const struct dns_name *name)
{
    struct dns_name current = *name;
    bool is_new = true;
    while (is_new && current.size_bytes > 1) {
        uint64_t hash;
        dns_name_parent(&current, 1, &current);
        is_new = *locate(zone, &current, &hash) == NULL;
        find_or_add(zone, &current)->below_count++;
    }
}

static bool is_well_formed(struct bytes records)
{
    while (records.size_bytes >= 4) {
        size_t size_bytes = 4 + (size_t)(records.data[2] << 8 | records.data[3]);
        if (size_bytes > records.size_bytes)
            return false;
        records.data += size_bytes;
        records.size_bytes -= size_bytes;
    }
    return records.size_bytes == 0;
}

bool dns_zone_set(struct dns_zone *zone, const struct dns_name *name, struct bytes records)
{
    uint64_t hash;
    if (records.size_bytes > DNS_RECORDS_BYTES_MAX || !is_well_formed(records))
        return false;
    bool is_new = *locate(zone, name, &hash) == NULL;
    if (is_new && records.size_bytes == 0)
        return true;
    struct node *node = find_or_add(zone, name);
    if (is_new)
        add_ancestors(zone, name);
    mem_free(node->records);
    node->records_bytes = (uint32_t)records.size_bytes;
    node->records = records.size_bytes > 0 ? mem_dup(records.data, records.size_bytes) : NULL;
    drop_unneeded(zone, name);
    return true;
}

bool dns_zone_find(const struct dns_zone *zone, const struct dns_name *name,
                   struct bytes *ret_records)
{
    uint64_t hash;
    const struct node *node = *locate(zone, name, &hash);
    if (node == NULL)
        return false;
    *ret_records = (struct bytes){node->records, node->records_bytes};
    return true;
}

void dns_record_put(struct buf *records, enum dns_type type, struct bytes data)
{
    ASSERT(data.size_bytes <= UINT16_MAX);
    buf_append_be(records, type, 2);
    buf_append_be(records, data.size_bytes, 2);
    buf_append_bytes(records, data);
}

bool dns_record_take(struct bytes *records, uint16_t *ret_type, struct bytes *ret_data)
{
    if (records->size_bytes == 0)
        return false;
    const uint8_t *data = records->data;
    size_t data_bytes = (size_t)(data[2] << 8 | data[3]);
    ASSERT(records->size_bytes >= 4 + data_bytes);
    *ret_type = (uint16_t)(data[0] << 8 | data[1]);
    *ret_data = (struct bytes){data + 4, data_bytes};
    records->data += 4 + data_bytes;
    records->size_bytes -= 4 + data_bytes;
    return true;
}
