#include "src/ingress/http/password_cache.h"

#include <bsd/sys/queue.h>
#include <netinet/in.h>
#include <openssl/sha.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"

/* Addresses take turns by a keyed hash. A collision only makes two share their turn. */
#define GROUPS_COUNT 1024
/* The cache of correct passwords is set-associative. */
#define CACHE_SETS 1024
#define CACHE_WAYS 4

/* A salted digest of an attempt. It covers the hash, so changing a password ends its validity. */
struct fingerprint {
    uint8_t bytes[SHA256_DIGEST_LENGTH];
};

struct login {
    LIST_ENTRY(login) entry;
    struct password_attempt attempt;
    struct fingerprint fingerprint;
    uint64_t *namespace_turn, *address_turn; /* Their last turns. */
    void *user;
};
LIST_HEAD(login_list, login);

struct logins {
    struct password_worker *worker;
    void (*done)(void *user, bool matches);
    uint64_t seed;
    struct login_list waiting; /* Newest first. */
    bool is_busy;
    struct fingerprint current; /* What the worker is verifying. */
    uint64_t turns_count;
    uint64_t address_turns[GROUPS_COUNT];
    struct fingerprint cache[CACHE_SETS][CACHE_WAYS]; /* Most recently used first. */
};

/* ---- The cache */

static struct fingerprint fingerprint_of(const struct logins *logins,
                                         const struct password_attempt *attempt)
{
    struct fingerprint fingerprint;
    uint8_t input[sizeof(logins->seed) + sizeof(*attempt)];
    memcpy(input, &logins->seed, sizeof(logins->seed));
    char *end = stpcpy((char *)input + sizeof(logins->seed), attempt->hash) + 1;
    end = stpcpy(end, attempt->password);
    (void)SHA256(input, (size_t)(end - (char *)input), fingerprint.bytes);
    explicit_bzero(input, sizeof(input));
    return fingerprint;
}

static bool fingerprints_equal(const struct fingerprint *a, const struct fingerprint *b)
{
    return ARRAY_EQUAL(a->bytes, b->bytes);
}

/* Moves the fingerprint to the front of its set. Returns false if it is absent and `adds` is not
 * set. */
static bool cache_touch(struct logins *logins, const struct fingerprint *fingerprint, bool adds)
{
    struct fingerprint *set =
        logins->cache[(fingerprint->bytes[0] << 8 | fingerprint->bytes[1]) % CACHE_SETS];
    size_t way = 0;
    while (way < CACHE_WAYS - 1 && !fingerprints_equal(&set[way], fingerprint))
        way++;
    if (!adds && !fingerprints_equal(&set[way], fingerprint))
        return false;
    memmove(&set[1], &set[0], way * sizeof(set[0]));
    set[0] = *fingerprint;
    return true;
}

bool logins_is_known(struct logins *logins, const struct password_attempt *attempt)
{
    const struct fingerprint fingerprint = fingerprint_of(logins, attempt);
    return cache_touch(logins, &fingerprint, false);
}

/* ---- The queue */

static bool has_waited_longer(const struct login *a, const struct login *b)
{
    if (*a->namespace_turn != *b->namespace_turn)
        return *a->namespace_turn < *b->namespace_turn;
    return *a->address_turn <= *b->address_turn;
}

static void verify_next(struct logins *logins)
{
    struct login *next = LIST_FIRST(&logins->waiting), *login = NULL;
    if (logins->is_busy || next == NULL)
        return;
    LIST_FOREACH (login, &logins->waiting, entry)
        if (has_waited_longer(login, next))
            next = login;
    *next->namespace_turn = *next->address_turn = ++logins->turns_count;
    logins->is_busy = true;
    logins->current = next->fingerprint;
    password_worker_verify(logins->worker, &next->attempt);
}

void logins_cancel(struct logins *logins, struct login *login)
{
    LIST_REMOVE(login, entry);
    explicit_bzero(login, sizeof(*login));
    mem_free(login);
}

/* Reports the result to all logins with the same attempt. */
static void on_verified(void *context, bool matches)
{
    struct logins *logins = context;
    struct login_list decided = LIST_HEAD_INITIALIZER(decided);
    struct login *login = NULL, *next = NULL;
    if (matches)
        (void)cache_touch(logins, &logins->current, true);
    for (login = LIST_FIRST(&logins->waiting); login != NULL; login = next) {
        next = LIST_NEXT(login, entry);
        if (!fingerprints_equal(&login->fingerprint, &logins->current))
            continue;
        LIST_REMOVE(login, entry);
        LIST_INSERT_HEAD(&decided, login, entry);
    }
    logins->is_busy = false;
    verify_next(logins);
    while ((login = LIST_FIRST(&decided)) != NULL) {
        void *user = login->user;
        logins_cancel(logins, login);
        logins->done(user, matches);
    }
}

struct login *logins_add(struct logins *logins, const struct password_attempt *attempt,
                         struct account *account, const uint8_t ip[static 16], void *user)
{
    struct in6_addr address;
    memcpy(&address, ip, sizeof(address));
    /* An IPv6 /64 counts as one address. */
    const uint64_t hash = hash64(ip, IN6_IS_ADDR_V4MAPPED(&address) ? 16 : 8,
                                 hash64_pair(logins->seed, (uintptr_t)account));
    struct login *login = MEM_NEW(struct login);
    *login = (struct login){.attempt = *attempt,
                            .fingerprint = fingerprint_of(logins, attempt),
                            .namespace_turn = &account->password_turn,
                            .address_turn = &logins->address_turns[hash % GROUPS_COUNT],
                            .user = user};
    LIST_INSERT_HEAD(&logins->waiting, login, entry);
    verify_next(logins);
    return login;
}

struct logins *logins_new(struct password_worker *worker, uv_loop_t *loop, uint64_t seed,
                          void (*done)(void *user, bool matches))
{
    struct logins *logins = MEM_NEW(struct logins);
    logins->worker = worker;
    logins->done = done;
    logins->seed = seed;
    LIST_INIT(&logins->waiting);
    password_worker_attach(worker, loop, on_verified, logins);
    return logins;
}
