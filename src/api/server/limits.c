/* Timeouts and memory limits for remote clients. Root on this node (`transport.local`) is exempt
 * and has reserved connections, so it is served even under load. */
#include <string.h>

#include "api/token.h"
#include "auth/authorize.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"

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
/* The typical size of a parsed JSON value with its key, apart from the bytes of a string. */
#define VALUE_BYTES 128

/* Limits for open requests, such as watches, per tenant and for all tenants. The rest of
 * API_CONNECTIONS_REMOTE_MAX is reserved for cluster administrators and peers. */
#define TENANT_REQUESTS_MAX  384
#define TENANTS_REQUESTS_MAX (API_CONNECTIONS_REMOTE_MAX - 128)

static boot_ms_t now_of(const struct api_connection *connection)
{
    return connection->api->host.now(connection->api->host.context).boot_ms;
}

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
    connection->checked_boot_ms = now_of(connection);
    connection->checked_bytes = moved_bytes(connection);
}

void limits_enter(struct api_connection *connection, enum phase phase)
{
    connection->phase = phase;
    record_progress(connection);
}

void connection_send(struct api_connection *connection, struct bytes data)
{
    if (queued_bytes(connection) == 0)
        record_progress(connection);
    connection->written_bytes += data.size_bytes;
    connection->transport.write(connection->transport.context, data);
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
    if (now_of(connection) < limits_due(connection))
        return false;
    if (advance_bytes < wanted_bytes)
        return true;
    record_progress(connection);
    return false;
}

/* ---- Open requests */

static bool is_tenant(const struct api_connection *connection)
{
    return !connection->transport.local && connection->user.role != ACCESS_NOBODY &&
           !access_is_owner(&connection->user);
}

/* Returns the tenant that a user's requests count against: the credential's namespace, or else the
 * user's name. Limits are not per credential, because a tenant can create any number of
 * credentials. */
static struct bytes tenant_of(const struct access_user *user)
{
    const char *name = user->namespace_name[0] != '\0' ? user->namespace_name : user->name;
    if (!string_has_prefix(name, TOKEN_ACCOUNT))
        return bytes_of_string(name);
    name += strlen(TOKEN_ACCOUNT);
    return (struct bytes){(const uint8_t *)name, strcspn(name, ":")};
}

uint64_t limits_tenant(const struct api_connection *connection)
{
    if (!is_tenant(connection))
        return 0;
    const struct bytes name = tenant_of(&connection->user);
    return hash64(name.data, name.size_bytes, 0) | 1;
}

bool limits_admit(const struct api_connection *connection)
{
    if (!is_tenant(connection))
        return true;
    struct bytes tenant = tenant_of(&connection->user);
    size_t own_count = 0, all_count = 0;
    for (const struct api_connection *other = connection->api->connections; other != NULL;
         other = other->next) {
        /* The API proxy limits its idle channels. */
        if (!is_tenant(other) || (other->transport.needs_auth && other->phase == PHASE_IDLE &&
                                  !other->closing && queued_bytes(other) == 0))
            continue;
        struct bytes name = tenant_of(&other->user);
        own_count += bytes_equal(name, tenant);
        all_count++;
    }
    return own_count <= TENANT_REQUESTS_MAX && all_count <= TENANTS_REQUESTS_MAX;
}

/* ---- Time on the event loop */

/* The time per iteration for the requests of cluster administrators and peers. It keeps a burst
 * well below the limit of the agent's watchdog (docs/adr/0140). */
#define DIRECT_BUDGET_US 1000000

struct queued_request {
    struct work work;
    struct api_connection *connection;
};

static void queued_request_free(void *state)
{
    struct queued_request *queued = state;
    work_cancel(queued->connection->api, &queued->work);
    mem_free(queued);
}

static void queued_request_run(void *state)
{
    struct api_connection *connection = ((struct queued_request *)state)->connection;
    queued_request_free(state);
    connection->pending = (struct pending){.state = NULL};
    route(connection);
    connection_feed(connection);
}

void limits_route(struct api_connection *connection)
{
    struct api *api = connection->api;
    if (!is_tenant(connection)) {
        budget_start(api, &api->direct_budget);
        if (api->direct_budget.spent_us < DIRECT_BUDGET_US) {
            route(connection);
            (void)budget_charge(api, &api->direct_budget);
            return;
        }
    } else if (TAILQ_EMPTY(&api->work) && work_has_budget(api)) {
        route(connection);
        return;
    }
    struct queued_request *queued = MEM_NEW(struct queued_request);
    *queued = (struct queued_request){{.run = queued_request_run, .state = queued}, connection};
    connection->pending = (struct pending){.state = queued, .cancel = queued_request_free};
    work_later(api, &queued->work);
}

/* ---- Memory */

size_t limits_json_bytes(json_t *value)
{
    size_t size_bytes = value != NULL ? VALUE_BYTES + json_string_length(value) : 0;
    for (size_t i = 0; i < json_array_size(value); i++)
        size_bytes += limits_json_bytes(json_array_get(value, i));
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at))
        size_bytes += limits_json_bytes(json_object_iter_value(at));
    return size_bytes;
}

static size_t held_bytes(const struct api_connection *connection)
{
    if (connection->transport.local)
        return 0;
    return connection->waiting.size_bytes + connection->request.body.size_bytes +
           connection->request.held_bytes + queued_bytes(connection);
}

struct api_connection *limits_largest_connection(struct api *api)
{
    struct api_connection *largest = NULL;
    size_t sum_bytes = 0;
    for (struct api_connection *connection = api->connections; connection != NULL;
         connection = connection->next) {
        size_t bytes = held_bytes(connection);
        sum_bytes += bytes;
        if (bytes > 0 && (largest == NULL || bytes > held_bytes(largest)))
            largest = connection;
    }
    return sum_bytes > HELD_BYTES_MAX ? largest : NULL;
}

/* ---- Gauges */

static bool count_object(void *context, const struct core_object *object)
{
    (void)object;
    ++*(uint64_t *)context;
    return true;
}

void api_measure_limits(const struct api *api, struct limits *limits)
{
    uint64_t credentials_count = 0;
    core_each_object(api->host.core, ACCESS_PREFIX, count_object, &credentials_count);
    limits->of[LIMIT_CREDENTIALS] = (struct limit_usage){credentials_count, CREDENTIALS_MAX};
    limits->of[LIMIT_API_CONNECTIONS] =
        (struct limit_usage){api->connections_count, API_CONNECTIONS_REMOTE_MAX};
}
