/* Timeouts and memory limits for remote clients. Root on this node (`transport.local`) is exempt
 * and has reserved connections, so it is served even under load. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/rate_limiter.h"
#include "base/share.h"
#include "src/api/auth/authorize.h"
#include "src/api/server/connection.h"

/* Time to receive all request headers, measured from the first byte. */
#define HEAD_MS_MAX 10000
/* A client must send at least BODY_BYTES_MIN of a request body in this time, which is long to allow
 * slow uploads. */
#define BODY_MS_MAX    120000
#define BODY_BYTES_MIN ((uint64_t)16 << 10)
/* Maximum time that a client may go without reading, such as when a user pauses in a pager. */
#define UNREAD_MS_MAX 900000
/* Maximum idle time between requests. */
#define IDLE_MS_MAX 300000
/* Maximum total size of pending requests and unread responses, across all clients. */
#define HELD_BYTES_MAX ((size_t)64 << 20)

/* Requests per second of one user, and of all users of a tenant. Either may be ahead of its rate by
 * BURST_S. client-go defaults to 5 per second, and controller-runtime to 20. */
#define USER_REQUESTS_PER_S   200
#define TENANT_REQUESTS_PER_S 400
#define BURST_S               10
/* Failed authentications have the rate of a user for each address. Addresses are hashed to this
 * many zones, which bounds their memory. */
#define ADDRESS_ZONES_COUNT 1024

static size_t queued_bytes(const struct api_connection *connection)
{
    return connection->transport.queued_bytes(connection->transport.context);
}

/* Returns the bytes transferred in both directions, which grow while the client makes progress. */
static uint64_t moved_bytes(const struct api_connection *connection)
{
    size_t queued = queued_bytes(connection);
    uint64_t written = connection->written_bytes;
    return connection->received_bytes + (written > queued ? written - queued : 0);
}

static void record_progress(struct api_connection *connection)
{
    connection->checked_boot_ms = api_now(connection->api).boot_ms;
    connection->checked_bytes = moved_bytes(connection);
}

void limits_enter(struct api_connection *connection, enum phase phase)
{
    connection->phase = phase;
    record_progress(connection);
}

void limits_count_output(struct api_connection *connection, size_t size_bytes)
{
    if (queued_bytes(connection) == 0)
        record_progress(connection);
    connection->written_bytes += size_bytes;
}

/* Returns the current timeout, or 0 if there is none. */
static uint64_t limit_ms(const struct api_connection *connection)
{
    if (connection->transport.local)
        return 0;
    if (queued_bytes(connection) > 0)
        return UNREAD_MS_MAX;
    if (connection->closing)
        return HEAD_MS_MAX; /* Give the client time to disconnect. */
    switch (connection->phase) {
    case PHASE_IDLE:
        return IDLE_MS_MAX;
    case PHASE_HEAD:
        return HEAD_MS_MAX;
    case PHASE_BODY:
        return BODY_MS_MAX;
    case PHASE_RESPONSE:
        return 0;
    }
    UNREACHABLE();
}

boot_ms_t limits_due(const struct api_connection *connection)
{
    uint64_t ms = limit_ms(connection);
    return ms == 0 ? BOOT_MS_NEVER : connection->checked_boot_ms + ms;
}

bool limits_expired(struct api_connection *connection)
{
    uint64_t advance_bytes = moved_bytes(connection) - connection->checked_bytes;
    uint64_t wanted_bytes = queued_bytes(connection) > 0      ? 1
                            : connection->phase == PHASE_BODY ? BODY_BYTES_MIN
                                                              : UINT64_MAX;
    const boot_ms_t due_boot_ms = limits_due(connection);
    if (due_boot_ms == BOOT_MS_NEVER || api_now(connection->api).boot_ms < due_boot_ms)
        return false;
    if (advance_bytes < wanted_bytes)
        return true;
    record_progress(connection);
    return false;
}

/* ---- Open requests */

static bool has_request_slot(const struct api_connection *connection)
{
    const struct api_connection *other = NULL;
    struct share_usage share = {0};
    LIST_FOREACH (other, &connection->api->connections, link) {
        /* The API proxy limits its idle channels. */
        const bool is_idle = other->transport.needs_auth && other->phase == PHASE_IDLE &&
                             !other->closing && queued_bytes(other) == 0;
        if (other != connection && other->tenant != 0 && !is_idle)
            share_count(&share, other->tenant == connection->tenant);
    }
    return share_allows(SHARED_REQUESTS, share, 1);
}

/* Counts a request, unless it exceeds the rate. The limiter forgets the least recent zones. */
static bool is_within_rate(struct api *api, uint64_t zone, uint32_t per_second)
{
    static const uint8_t any_address[16];
    const struct rate_limits limits = {
        .zone = zone, .per_second = per_second, .burst_multiplier = BURST_S};
    struct rate_client *client =
        rate_limiter_begin(api->rates, &limits, any_address, api_now(api).boot_ms);
    if (client != NULL)
        rate_limiter_end(api->rates, client);
    return client != NULL;
}

/* Valid tokens and health checks never count: behind a load balancer, they share their address with
 * an attacker. */
static bool exceeds_failures(const struct api_request *request)
{
    const char *address = buf_text(&request->forwarded_for);
    return request->client.needs_auth && request->user.role == ACCESS_NOBODY &&
           request->rule != RULE_PUBLIC &&
           !is_within_rate(request->api, hash64_string(address, 0) % ADDRESS_ZONES_COUNT,
                           USER_REQUESTS_PER_S);
}

const char *limits_admit(const struct api_connection *connection)
{
    const char *user = connection->request->user.name;
    const uint64_t tenant = connection->tenant;
    if (exceeds_failures(connection->request))
        return "this address has sent too many requests without a valid token; try again later";
    if (tenant == 0)
        return NULL;
    if (!is_within_rate(connection->api, secure_hash64(bytes_of_string(user), tenant),
                        USER_REQUESTS_PER_S))
        return "this user has sent too many requests; try again later";
    if (!is_within_rate(connection->api, tenant, TENANT_REQUESTS_PER_S))
        return "the users of this namespace have sent too many requests; try again later";
    return has_request_slot(connection)
               ? NULL
               : "too many open requests on this node; close some watches or use another node";
}

/* ---- Memory */

static size_t held_bytes(const struct api_connection *connection)
{
    if (connection->transport.local)
        return 0;
    const struct api_request *request = connection->request;
    return connection->input.size_bytes + queued_bytes(connection) +
           (request != NULL ? request->body.size_bytes + request->held_bytes : 0);
}

/* Adds up the memory of a tenant's connections, or of all connections if `tenant` is NULL. */
static size_t held_by(const struct api *api, const uint64_t *tenant)
{
    const struct api_connection *connection = NULL;
    size_t sum_bytes = 0;
    LIST_FOREACH (connection, &api->connections, link)
        if (tenant == NULL || connection->tenant == *tenant)
            sum_bytes += held_bytes(connection);
    return sum_bytes;
}

struct api_connection *limits_largest_connection(struct api *api)
{
    struct api_connection *largest = NULL, *connection = NULL;
    size_t largest_tenant_bytes = 0;
    if (held_by(api, NULL) <= HELD_BYTES_MAX)
        return NULL;
    LIST_FOREACH (connection, &api->connections, link) {
        if (held_bytes(connection) == 0)
            continue;
        const bool is_same = largest != NULL && connection->tenant == largest->tenant;
        const size_t bytes = is_same ? largest_tenant_bytes : held_by(api, &connection->tenant);
        if (is_same ? held_bytes(connection) > held_bytes(largest) : bytes > largest_tenant_bytes) {
            largest = connection;
            largest_tenant_bytes = bytes;
        }
    }
    return largest;
}

/* ---- Gauges */

void api_measure_limits(const struct api *api, struct limits *limits)
{
    uint64_t credentials_count = 0;
    CORE_OBJECTS_FOREACH (credential, api->host.core, ACCESS_PREFIX)
        credentials_count++;
    limits->of[LIMIT_CREDENTIALS] = (struct limit_usage){credentials_count, CREDENTIALS_MAX};
    limits->of[LIMIT_API_CONNECTIONS] =
        (struct limit_usage){api->connections_count, API_CONNECTIONS_REMOTE_MAX};
}
