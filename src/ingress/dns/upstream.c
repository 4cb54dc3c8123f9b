#include "src/ingress/dns/upstream.h"

#include <string.h>

#include <bsd/sys/queue.h>
#include <sys/random.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/ingress/dns/server_socket.h"

/* How long to wait for a server before the next is tried as well. The third server still responds
 * before a pod gives up. */
#define NEXT_MS 2000
/* The same for a server that has been silent. It keeps its place in the order, because servers can
 * have different records. */
#define NEXT_AFTER_SILENT_MS 200
/* Each server gets at least a second query, which has no EDNS if the first one failed. */
#define ATTEMPTS_MIN  2
#define WAIT_MS_MAX   30000
#define BUCKETS_COUNT 256

struct question;

/* The state of one question at one server. */
struct attempt {
    struct question *question;
    struct server_socket *socket; /* NULL unless a response is awaited. */
    bool uses_edns, uses_tcp;
    uint64_t sent_ms;
};

struct caller {
    STAILQ_ENTRY(caller) entry;
    upstream_fn *done;
    void *user;
};

struct question {
    uv_timer_t timer;
    LIST_ENTRY(question) in_bucket;
    struct upstream *upstream;
    struct dns_query query;
    uint64_t wait_ms_max, config_revision;
    struct attempt attempts[DNS_SERVERS_MAX]; /* By the index of the server. */
    size_t first, sent_count;
    struct attempt *latest;
    uint64_t deadline_ms;
    struct buf fallback; /* The result if no final response arrives. */
    STAILQ_HEAD(, caller) callers;
};

struct upstream {
    uv_loop_t *loop;
    struct dns_config config; /* Has no servers until configured. */
    uint64_t config_revision, seed;
    struct {
        uint64_t heard_ms;
        bool is_silent;
    } servers[DNS_SERVERS_MAX];
    LIST_HEAD(, question) buckets[BUCKETS_COUNT]; /* By name. */
    size_t rotation;
};

struct upstream *upstream_new(uv_loop_t *loop, uint64_t seed)
{
    struct upstream *upstream = MEM_NEW(struct upstream);
    upstream->loop = loop;
    upstream->seed = seed;
    return upstream;
}

bool upstream_configure(struct upstream *upstream, const struct dns_config *config)
{
    bool changed = !ARRAY_EQUAL(config->servers, upstream->config.servers);
    upstream->config = *config;
    upstream->config_revision++;
    if (changed)
        memset(upstream->servers, 0, sizeof(upstream->servers));
    return changed;
}

static size_t server_of(const struct attempt *attempt)
{
    return (size_t)(attempt - attempt->question->attempts);
}

static void stop_attempt(struct attempt *attempt)
{
    server_socket_close(attempt->socket);
    attempt->socket = NULL;
}

static void on_timer_closed(uv_handle_t *handle)
{
    struct question *question = handle->data;
    buf_fini(&question->fallback);
    mem_free(question);
}

static void finish(struct question *question, struct bytes answer)
{
    for (size_t i = 0; i < DNS_SERVERS_MAX; i++)
        stop_attempt(&question->attempts[i]);
    LIST_REMOVE(question, in_bucket);
    uv_close((uv_handle_t *)&question->timer, on_timer_closed);
    while (!STAILQ_EMPTY(&question->callers)) {
        struct caller *caller = STAILQ_FIRST(&question->callers);
        STAILQ_REMOVE_HEAD(&question->callers, entry);
        caller->done(caller->user, answer);
        mem_free(caller);
    }
}

static void on_response(void *user, struct bytes packet);
static void on_timer(uv_timer_t *timer);

/* Sends the query, or repeats it over UDP. Returns false if the server is unreachable. */
static bool send_query(struct attempt *attempt)
{
    struct question *question = attempt->question;
    struct upstream *upstream = question->upstream;
    struct dns_query query = question->query;
    buf_auto_t packet = BUF_INIT;
    if (attempt->socket != NULL && attempt->uses_tcp)
        return true;
    if (attempt->socket == NULL)
        attempt->socket =
            server_socket_open(upstream->loop, &upstream->config.servers[server_of(attempt)],
                               attempt->uses_tcp, on_response, attempt);
    query.has_edns = attempt->uses_edns;
    dns_query_write(&query, &packet);
    if (attempt->socket != NULL && !server_socket_send(attempt->socket, bytes_of_buf(&packet)))
        stop_attempt(attempt);
    attempt->sent_ms = uv_now(upstream->loop);
    return attempt->socket != NULL;
}

static bool is_awaited(const struct question *question)
{
    for (size_t i = 0; i < DNS_SERVERS_MAX; i++)
        if (question->attempts[i].socket != NULL)
            return true;
    return false;
}

/* Sends the query to the next server, or else waits for the earlier ones or gives up. */
static void try_next(struct question *question)
{
    const struct upstream *upstream = question->upstream;
    const struct dns_config *config = &upstream->config;
    size_t rounds = config->attempts_count > ATTEMPTS_MIN ? config->attempts_count : ATTEMPTS_MIN;
    uint64_t now_ms = uv_now(upstream->loop), next_ms = question->deadline_ms;
    question->latest = NULL;
    while (question->latest == NULL && now_ms < question->deadline_ms &&
           question->sent_count < rounds * config->servers_count) {
        size_t server = (question->first + question->sent_count++) % config->servers_count;
        if (!send_query(question->attempts + server))
            continue;
        bool is_skipped =
            upstream->servers[server].is_silent && question->sent_count < config->servers_count;
        uint64_t half_ms = (question->deadline_ms - now_ms + 1) / 2;
        question->latest = &question->attempts[server];
        next_ms = now_ms + (is_skipped          ? NEXT_AFTER_SILENT_MS
                            : half_ms < NEXT_MS ? half_ms
                                                : NEXT_MS);
    }
    if (now_ms >= question->deadline_ms || !is_awaited(question))
        finish(question, bytes_of_buf(&question->fallback));
    else
        uv_timer_start(&question->timer, on_timer, next_ms - now_ms, 0);
}

static void on_timer(uv_timer_t *timer)
{
    struct question *question = timer->data;
    const struct attempt *latest = question->latest;
    if (latest != NULL && question->upstream->servers[server_of(latest)].heard_ms < latest->sent_ms)
        question->upstream->servers[server_of(latest)].is_silent = true;
    try_next(question);
}

static void on_response(void *user, struct bytes packet)
{
    struct attempt *attempt = user;
    struct question *question = attempt->question;
    struct upstream *upstream = question->upstream;
    enum dns_response_kind kind = dns_response_classify(&question->query, packet);
    if (kind == DNS_RESPONSE_UNRELATED && packet.size_bytes > 0 && !attempt->uses_tcp)
        return;
    if (kind != DNS_RESPONSE_UNRELATED) {
        upstream->servers[server_of(attempt)].heard_ms = uv_now(upstream->loop);
        upstream->servers[server_of(attempt)].is_silent = false;
        buf_clear(&question->fallback);
        buf_append_bytes(&question->fallback, packet);
    }
    if (kind == DNS_RESPONSE_FINAL) {
        finish(question, packet);
        return;
    }
    stop_attempt(attempt);
    attempt->uses_edns = attempt->uses_edns && kind != DNS_RESPONSE_ERROR;
    if (kind == DNS_RESPONSE_TRUNCATED && !attempt->uses_tcp) {
        attempt->uses_tcp = true;
        if (send_query(attempt))
            return;
    }
    if (attempt == question->latest || !is_awaited(question))
        try_next(question);
}

static size_t bucket_of(const struct upstream *upstream, const struct dns_name *name)
{
    return hash64(name->data, name->size_bytes, upstream->seed) % BUCKETS_COUNT;
}

static struct question *find_same(const struct upstream *upstream, const struct dns_query *query,
                                  uint64_t wait_ms_max)
{
    struct question *question;
    LIST_FOREACH (question, &upstream->buckets[bucket_of(upstream, &query->name)], in_bucket) {
        const struct dns_query *other = &question->query;
        if (other->type == query->type && other->has_edns == query->has_edns &&
            other->wants_dnssec == query->wants_dnssec &&
            other->checking_disabled == query->checking_disabled &&
            question->wait_ms_max == wait_ms_max &&
            question->config_revision == upstream->config_revision &&
            dns_name_equal(&other->name, &query->name))
            return question;
    }
    return NULL;
}

static struct question *question_new(struct upstream *upstream, const struct dns_query *query,
                                     uint64_t wait_ms_max)
{
    const struct dns_config *config = &upstream->config;
    uint64_t wait_ms =
        (uint64_t)1000 * config->timeout_s * config->attempts_count * config->servers_count;
    wait_ms = wait_ms < wait_ms_max ? wait_ms : wait_ms_max;
    struct question *question = MEM_NEW(struct question);
    *question = (struct question){.upstream = upstream,
                                  .query = *query,
                                  .wait_ms_max = wait_ms_max,
                                  .config_revision = upstream->config_revision,
                                  .first = config->rotates ? upstream->rotation++ : 0,
                                  .deadline_ms = uv_now(upstream->loop) +
                                                 (wait_ms < WAIT_MS_MAX ? wait_ms : WAIT_MS_MAX)};
    for (size_t i = 0; i < DNS_SERVERS_MAX; i++)
        question->attempts[i] = (struct attempt){.question = question,
                                                 .uses_edns = config->uses_edns || query->has_edns,
                                                 .uses_tcp = config->uses_tcp};
    STAILQ_INIT(&question->callers);
    ASSERT(uv_timer_init(upstream->loop, &question->timer) == 0);
    question->timer.data = question;
    LIST_INSERT_HEAD(&upstream->buckets[bucket_of(upstream, &query->name)], question, in_bucket);
    return question;
}

static void add_caller(struct question *question, upstream_fn *done, void *user)
{
    struct caller *caller = MEM_NEW(struct caller);
    *caller = (struct caller){.done = done, .user = user};
    STAILQ_INSERT_TAIL(&question->callers, caller, entry);
}

void upstream_query(struct upstream *upstream, const struct dns_query *query, uint64_t wait_ms_max,
                    upstream_fn *done, void *user)
{
    struct question *question = find_same(upstream, query, wait_ms_max);
    if (question != NULL) {
        add_caller(question, done, user);
        return;
    }
    question = question_new(upstream, query, wait_ms_max);
    add_caller(question, done, user);
    if (getrandom(&question->query.id, sizeof(query->id), 0) == (ssize_t)sizeof(query->id))
        try_next(question);
    else
        finish(question, (struct bytes){0});
}

/* The port must match as well. Otherwise, the result would tell any pod that it has guessed the ID.
 */
bool upstream_is_own(const struct upstream *upstream, const struct dns_query *query,
                     uint16_t source_port)
{
    const struct question *question;
    LIST_FOREACH (question, &upstream->buckets[bucket_of(upstream, &query->name)], in_bucket)
        for (size_t i = 0; i < DNS_SERVERS_MAX && question->query.id == query->id; i++)
            if (question->attempts[i].socket != NULL &&
                server_socket_port(question->attempts[i].socket) == source_port)
                return true;
    return false;
}
