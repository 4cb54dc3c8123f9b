#include "routing/unauthenticated_clients.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"

/* IPv6 clients are counted by /64, because one host can usually use any address in it (RFC 4291
 * 2.5.1). */
#define IPV6_PREFIX_BYTES 8
/* A connection above this weight is closed first. Normal clients send only a few requests before
 * their first response. */
#define MODEST_WEIGHT_MAX 16

void anon_pool_init(struct anon_pool *pool, size_t weight_max, uint64_t seed)
{
    *pool = (struct anon_pool){.weight_max = weight_max, .seed = seed};
    TAILQ_INIT(&pool->members);
}

static void add_weight(struct anon_pool *pool, struct anon_pool_member *member)
{
    member->weight++;
    pool->buckets[member->bucket]++;
    pool->weight++;
}

void anon_pool_add(struct anon_pool *pool, struct anon_pool_member *member, const char *address,
                   uint64_t now_ms)
{
    uint8_t ip[16];
    uint64_t hash = inet_pton(AF_INET6, address, ip) == 1
                        ? hash64(ip, IPV6_PREFIX_BYTES, pool->seed)
                        : hash64_string(address, pool->seed);
    *member = (struct anon_pool_member){.since_ms = now_ms,
                                        .bucket = (uint16_t)(hash % ANON_POOL_BUCKETS_COUNT)};
    TAILQ_INSERT_TAIL(&pool->members, member, entry);
    pool->count++;
    add_weight(pool, member);
}

void anon_pool_charge(struct anon_pool *pool, struct anon_pool_member *member)
{
    if (member->weight > 0 && member->weight < ANON_POOL_MEMBER_WEIGHT_MAX)
        add_weight(pool, member);
}

void anon_pool_remove(struct anon_pool *pool, struct anon_pool_member *member)
{
    if (member->weight == 0)
        return;
    ASSERT(pool->count > 0 && pool->buckets[member->bucket] >= member->weight);
    TAILQ_REMOVE(&pool->members, member, entry);
    pool->count--;
    pool->buckets[member->bucket] -= member->weight;
    pool->weight -= member->weight;
    member->weight = 0;
}

/* Ranks a member for closing, highest first. The rank only breaks ties between addresses of equal
 * weight. */
static unsigned rank_of(const struct anon_pool_member *member, bool is_old)
{
    if (member->was_served || member->weight > MODEST_WEIGHT_MAX)
        return 2;
    return is_old && !member->sent_hello;
}

/* Chooses the member to close among the oldest `count`. */
static struct anon_pool_member *choose(const struct anon_pool *pool, size_t count,
                                       const struct anon_pool_member *spared)
{
    struct anon_pool_member *member = TAILQ_FIRST(&pool->members), *victim = NULL;
    uint64_t highest = 0;
    for (size_t i = 0; member != NULL && i < count; i++, member = TAILQ_NEXT(member, entry)) {
        uint64_t score =
            (uint64_t)pool->buckets[member->bucket] << 2 | rank_of(member, i < pool->count / 2);
        if (member != spared && score > highest) {
            victim = member;
            highest = score;
        }
    }
    return victim;
}

struct anon_pool_member *anon_pool_overflow(const struct anon_pool *pool,
                                            const struct anon_pool_member *spared)
{
    return pool->weight > pool->weight_max ? choose(pool, pool->count, spared) : NULL;
}

struct anon_pool_member *anon_pool_surplus(const struct anon_pool *pool, uint64_t now_ms)
{
    const struct anon_pool_member *member;
    size_t settled_count = 0;
    TAILQ_FOREACH (member, &pool->members, entry)
        settled_count += member->since_ms + ANON_POOL_GRACE_MS <= now_ms;
    return settled_count > ANON_POOL_SETTLED_MAX ? choose(pool, settled_count, NULL) : NULL;
}
