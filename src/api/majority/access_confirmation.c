#include "src/api/majority/access_confirmation.h"

#include <sys/param.h>

#include "base/json_foreach.h"
#include "shoal/coordinator.h"
#include "shoal/majority.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/trust.h"
#include "src/api/majority/access_sources.h"

/* Limits the fetches that the requests of one tenant start at a time. Most users need fewer, and so
 * a single round trip. */
#define FETCHES_MAX 16

struct confirmation {
    struct api_request *request;
    void (*proceed)(struct api_request *request);
    json_t *fetched; /* The set of keys, including those that are still awaited. */
    json_t *queued;  /* An array of the keys that are to be fetched next. */
    size_t awaited_count;
};

/* A node without live peers is either the only voter, or has no majority. */
static bool is_own_majority(const struct api *api)
{
    return !core_has_coordinators(api->host.core) &&
           core_require_majority(api->host.core, &ERROR_INIT) == 0;
}

static void confirmation_fini(void *state)
{
    struct confirmation *confirmation = state;
    json_decref(confirmation->fetched);
    json_decref(confirmation->queued);
}

static void confirmation_advance(void *state);

static void on_source_fetched(void *user, enum error_code code, const char *message,
                              struct bytes object)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    struct confirmation *confirmation = request->pending.state;
    if (code == ERROR_LIMIT)
        respond_header(request, "Retry-After", "1");
    if (code != ERROR_NONE)
        respond_error(request, ERROR_UNAVAILABLE, message);
    else if (--confirmation->awaited_count == 0)
        request_yield(request, confirmation_advance); /* The API follows the changes first. */
}

/* Returns how many fetches the request may start. A tenant can give itself thousands of bindings,
 * and must not fill the core's table with them. Each request gets at least one, as a read does. */
static size_t fetches_allowed(const struct api_request *request)
{
    const uint64_t tenant = access_tenant(request);
    const struct api_request *other = NULL;
    size_t count = 0;
    LIST_FOREACH (other, &request->api->requests, link)
        if (other->pending.release == confirmation_fini && access_tenant(other) == tenant)
            count += ((const struct confirmation *)other->pending.state)->awaited_count;
    return count < FETCHES_MAX ? FETCHES_MAX - count : 1;
}

static void queue_new_sources(struct confirmation *confirmation)
{
    json_auto_t *sources = access_sources(confirmation->request);
    JSON_OBJECT_FOREACH (key, unused, sources)
        if (json_object_get(confirmation->fetched, key) == NULL)
            json_array_append_new(confirmation->queued, json_string(key));
}

/* Starts to fetch the sources that have not been fetched yet. Returns false if there are none. */
static bool fetch_sources(struct confirmation *confirmation)
{
    struct api_request *request = confirmation->request;
    const struct api_host *host = &request->api->host;
    if (json_array_size(confirmation->queued) == 0)
        queue_new_sources(confirmation);
    const size_t queued_count = json_array_size(confirmation->queued);
    const size_t count = MIN(queued_count, fetches_allowed(request));
    confirmation->awaited_count = count;
    for (size_t i = queued_count; i-- > queued_count - count;) {
        const char *key = json_string_value(json_array_get(confirmation->queued, i));
        const struct core_request fetch = {
            .verb = CORE_FETCH, .key = key, .commit = CORE_COMMIT_QUORUM};
        json_object_set_new(confirmation->fetched, key, json_true());
        host->submit(host->context, &fetch, on_source_fetched, request_await(request, true));
        json_array_remove(confirmation->queued, i);
    }
    return count > 0;
}

/* What has arrived can name further sources, such as the role of a new binding. The access is
 * confirmed only when all of its current sources have been fetched. */
static void confirmation_advance(void *state)
{
    struct confirmation *confirmation = state;
    struct api_request *request = confirmation->request;
    void (*const proceed)(struct api_request *) = confirmation->proceed;
    access_authenticate(request);
    if (!access_is_allowed(request)) {
        request_restart(request); /* The router rejects it, and records that in the audit log. */
    } else if (!fetch_sources(confirmation)) {
        request_drop_pending(request);
        proceed(request);
    }
}

void confirm_access(struct api_request *request, void (*proceed)(struct api_request *request))
{
    if (is_own_majority(request->api)) {
        proceed(request);
        return;
    }
    struct confirmation *confirmation = request_suspend(
        request, sizeof(*confirmation), (struct pending){.release = confirmation_fini});
    *confirmation = (struct confirmation){
        .request = request, .proceed = proceed, .fetched = json_object(), .queued = json_array()};
    confirmation_advance(confirmation);
}

/* Only the origin of a forwarded write has the token. It cannot always tell that the write gives
 * access, because it may lack the object, and leaves the mutation to this node. */
bool confirm_writer(struct write *write)
{
    struct api_request *request = write->request;
    if (request->client.from_peer && request->unconfirmed.size_bytes > 0) {
        respond_failure(request, RELAY_STATUS_UNCONFIRMED, "MisdirectedRequest", NULL,
                        "the node that received this write has not confirmed your access; try "
                        "again");
        return false;
    }
    return write->is_confirmed || is_own_majority(write->api) ||
           write_needs(write, WRITE_NEEDS_CONFIRMATION);
}

bool confirm_trust(struct write *write)
{
    return !trust_is_pending(write->request) ||
           (confirm_writer(write) && write_needs(write, WRITE_NEEDS_TRUST));
}
