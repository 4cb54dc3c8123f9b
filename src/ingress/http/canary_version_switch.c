/* Chooses between a route's main version and its canary for each request. */
#include "base/hash.h"
#include "src/ingress/http/http_internal.h"

/* A client with an affinity cookie stays with its version, unless the canary has been stopped. */
static bool wants_canary(const struct downstream *client, const struct route *canary,
                         const struct http1_head *head)
{
    const struct target *target = canary->target;
    if (canary->rules->weight > 0 && !canary->rules->mirrors) {
        if (backend_has_pod(client->target->backend, client->affinity))
            return false;
        if (backend_has_pod(target->backend, client->affinity))
            return true;
    }
    return canary_selects(canary->rules, head, hash64_pair(client->request, client->http->seed));
}

struct target *canary_choose_version(struct downstream *client, const struct route *route,
                                     const struct http1_head *head)
{
    const struct route *canary = route->canary;
    /* Only the main route's access rules are applied, so they must cover those of the canary. */
    if (canary == NULL || !wants_canary(client, canary, head) ||
        !access_implies(route->access, canary->access))
        return route->target;
    if (!canary->rules->mirrors)
        return canary->target;
    if (client->shadow == NULL) {
        client->shadow = canary->target;
        client->shadow->references++;
    }
    return route->target;
}
