/* Limits the request rate and the open requests of each client address. */
#include "base/rate_limiter.h"

#include <bsd/sys/queue.h>
#include <netinet/in.h>

#include "base/memory.h"
#include "base/tree.h"

#define NS_PER_MS     UINT64_C(1000000)
#define NS_PER_SECOND (1000 * NS_PER_MS)
#define NS_PER_MINUTE (60 * NS_PER_SECOND)
/* Clients that one sweep examines, which takes about a millisecond. */
#define SWEEP_COUNT 4096

struct rate_client {
    RB_ENTRY(rate_client) node;
    TAILQ_ENTRY(rate_client) in_idle; /* Linked while `open_count` is 0. */
    uint8_t key[8 + 16];              /* The zone and the address. */
    /* When the next request is due at the exact rate (the theoretical arrival time). */
    uint64_t second_due_ns, minute_due_ns;
    uint32_t open_count;
};

RB_HEAD(rate_clients, rate_client);
TREE_GENERATE_BY_ARRAY(rate_clients, rate_client, node, key)

struct rate_limiter {
    struct rate_clients clients;
    TAILQ_HEAD(, rate_client) idle; /* Longest idle first. */
    size_t idle_count;
};

struct rate_limiter *rate_limiter_new(void)
{
    struct rate_limiter *limiter = MEM_NEW(struct rate_limiter);
    RB_INIT(&limiter->clients);
    TAILQ_INIT(&limiter->idle);
    return limiter;
}

static void forget(struct rate_limiter *limiter, struct rate_client *client)
{
    TAILQ_REMOVE(&limiter->idle, client, in_idle);
    limiter->idle_count--;
    RB_REMOVE(rate_clients, &limiter->clients, client);
    mem_free(client);
}

void rate_limiter_free(struct rate_limiter *limiter)
{
    while (!TAILQ_EMPTY(&limiter->idle))
        forget(limiter, TAILQ_FIRST(&limiter->idle));
    mem_free(limiter);
}

/* Finds or adds the client, and counts one more open request. */
static struct rate_client *open_request(struct rate_limiter *limiter, uint64_t zone,
                                        const uint8_t ip[static 16])
{
    struct rate_client wanted = {.open_count = 0};
    struct in6_addr address;
    memcpy(&address, ip, sizeof(address));
    memcpy(wanted.key, &zone, sizeof(zone));
    memcpy(wanted.key + sizeof(zone), ip, IN6_IS_ADDR_V4MAPPED(&address) ? 16 : 8);
    struct rate_client *client = RB_FIND(rate_clients, &limiter->clients, &wanted);
    if (client == NULL) {
        client = mem_dup(&wanted, sizeof(wanted));
        RB_INSERT(rate_clients, &limiter->clients, client);
    } else if (client->open_count == 0) {
        TAILQ_REMOVE(&limiter->idle, client, in_idle);
        limiter->idle_count--;
    }
    client->open_count++;
    return client;
}

/* Advances `*due_ns` by one request. Returns false if the client is too far ahead of `rate`
 * requests per `period_ns`. */
static bool conforms(uint64_t *due_ns, uint32_t rate, uint64_t period_ns, uint32_t burst_multiplier,
                     uint64_t now_ns)
{
    if (rate == 0)
        return true;
    uint64_t interval_ns = period_ns / rate;
    uint64_t ahead_ns = *due_ns > now_ns ? *due_ns - now_ns : 0;
    *due_ns = now_ns + ahead_ns + interval_ns;
    return ahead_ns <= interval_ns * rate * burst_multiplier;
}

struct rate_client *rate_limiter_begin(struct rate_limiter *limiter,
                                       const struct rate_limits *limits,
                                       const uint8_t ip[static 16], uint64_t now_ms)
{
    struct rate_client *client = open_request(limiter, limits->zone, ip);
    uint64_t second_due_ns = client->second_due_ns, minute_due_ns = client->minute_due_ns;
    uint64_t now_ns = now_ms * NS_PER_MS;
    if ((limits->open_requests > 0 && client->open_count > limits->open_requests) ||
        !conforms(&second_due_ns, limits->per_second, NS_PER_SECOND, limits->burst_multiplier,
                  now_ns) ||
        !conforms(&minute_due_ns, limits->per_minute, NS_PER_MINUTE, limits->burst_multiplier,
                  now_ns)) {
        rate_limiter_end(limiter, client);
        return NULL;
    }
    client->second_due_ns = second_due_ns;
    client->minute_due_ns = minute_due_ns;
    return client;
}

void rate_limiter_end(struct rate_limiter *limiter, struct rate_client *client)
{
    if (--client->open_count > 0)
        return;
    TAILQ_INSERT_TAIL(&limiter->idle, client, in_idle);
    if (++limiter->idle_count > RATE_LIMITER_IDLE_MAX)
        forget(limiter, TAILQ_FIRST(&limiter->idle));
}

void rate_limiter_sweep(struct rate_limiter *limiter, uint64_t now_ms)
{
    uint64_t now_ns = now_ms * NS_PER_MS;
    struct rate_client *client = TAILQ_FIRST(&limiter->idle);
    for (size_t i = 0; i < SWEEP_COUNT && client != NULL; i++) {
        struct rate_client *next = TAILQ_NEXT(client, in_idle);
        if (client->second_due_ns <= now_ns && client->minute_due_ns <= now_ns)
            forget(limiter, client);
        client = next;
    }
}

size_t rate_limiter_idle_count(const struct rate_limiter *limiter)
{
    return limiter->idle_count;
}
