/* Finds the requests in progress, such as watches, whose credentials have expired or were revoked
 * after they began. */
#include "src/api/auth/authorize.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/rbac_index.h"
#include "src/api/auth/sessions.h"
#include "src/api/request/routes.h"

/* Checking all open requests is cheap up to about 5 ms. */
#define RECHECK_CHEAP_WORK_MAX (RBAC_WORK_MAX / 10)
/* The longest delay of a revocation. It is several times what the most expensive pass takes. */
#define RECHECK_PAUSE_MS 500

/* A request is authenticated when its headers arrive, and its body can follow hours later. Logging
 * out and using a login link end the request's own token, and still need a response. So may a
 * revocation, which is the only deletion on a route for administrators. */
static bool is_revocable(const struct api_request *request)
{
    const struct route *route = request->route;
    const bool is_revoking = request->state == REQUEST_RUNNING && request->rule == RULE_ADMIN &&
                             request->method == HTTP1_DELETE;
    return request->state < REQUEST_RESPONDED && request->client.needs_auth && !is_revoking &&
           (route == NULL || (route->handle != session_create && route->handle != session_delete));
}

static bool needs_recheck(const struct credentials *credentials)
{
    return credentials->rechecked_generation != credentials->generation;
}

boot_ms_t access_due(const struct api_request *request, struct instant now)
{
    const struct api *api = request->api;
    wall_ms_t ends_wall_ms = request->user.ends_wall_ms;
    if (!is_revocable(request) || (ends_wall_ms == 0 && !needs_recheck(&api->credentials)))
        return BOOT_MS_NEVER;
    if (ends_wall_ms != 0 && ends_wall_ms <= now.wall_ms)
        return now.boot_ms;
    const boot_ms_t ends_boot_ms =
        ends_wall_ms != 0 ? now.boot_ms + (ends_wall_ms - now.wall_ms) : BOOT_MS_NEVER;
    const boot_ms_t recheck_boot_ms = api->credentials.recheck_boot_ms > now.boot_ms
                                          ? api->credentials.recheck_boot_ms
                                          : now.boot_ms;
    return needs_recheck(&api->credentials) && recheck_boot_ms < ends_boot_ms ? recheck_boot_ms
                                                                              : ends_boot_ms;
}

uint64_t access_begin_recheck(struct api *api)
{
    struct credentials *credentials = &api->credentials;
    credentials->is_rechecking =
        needs_recheck(credentials) && api_now(api).boot_ms >= credentials->recheck_boot_ms;
    if (credentials->is_rechecking)
        credentials->rechecked_generation = credentials->generation;
    return rbac_index_charge(api, 0);
}

/* Pauses after an expensive pass. A tenant with large roles and many watches could otherwise cause
 * one pass with each small write. */
void access_end_recheck(struct api *api, uint64_t began_work_count)
{
    struct credentials *credentials = &api->credentials;
    if (credentials->is_rechecking &&
        rbac_index_charge(api, 0) - began_work_count > RECHECK_CHEAP_WORK_MAX)
        credentials->recheck_boot_ms = api_now(api).boot_ms + RECHECK_PAUSE_MS;
    credentials->is_rechecking = false;
}

/* Checks a request in progress, including a watch, for a revoked or expired credential. */
bool access_lost(struct api_request *request)
{
    wall_ms_t ends_wall_ms = request->user.ends_wall_ms;
    const struct api *api = request->api;
    bool ended = ends_wall_ms != 0 && ends_wall_ms <= api_now(api).wall_ms;
    if (!is_revocable(request) || (!api->credentials.is_rechecking && !ended))
        return false;
    access_authenticate(request);
    /* Routing will authorize such a request again, and tell its client what is forbidden. */
    const bool is_unrouted = request->state < REQUEST_RUNNING && request->pending.state == NULL;
    if (is_unrouted && request->user.role != ACCESS_NOBODY)
        return false;
    return !access_is_allowed(request);
}
