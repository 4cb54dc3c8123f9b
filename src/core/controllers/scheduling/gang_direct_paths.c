/* Keeps a gang on nodes that reach each other directly. Its pods exchange much data, and traffic
 * between nodes without a direct path takes a detour through a relay. */
#include "src/core/controllers/scheduling/gang_direct_paths.h"

#include "base/minmax.h"
#include "src/core/controllers/state/members.h"

/* The penalty for a node outside the chosen site. It outweighs all preferences of a pod, but not
 * the penalty for a topology domain that is too small for the gang (SMALL_DOMAIN_POINTS). */
#define OTHER_SITE_POINTS (INT64_C(1) << 54)
#define SITES_MAX         16

/* A candidate that reaches some peers only through a relay, together with all nodes that it reaches
 * directly. */
struct site {
    uint64_t node;
    uint64_t strays_count; /* How many of the gang's pods are outside the site. */
    uint64_t places_count; /* How many of the gang's missing pods the site has room for. */
};

static bool lists_detour(const struct wire_node_status *status, uint64_t peer)
{
    for (size_t i = 0; status != NULL && i < status->detours_count; i++)
        if (status->detours[i].node == peer)
            return true;
    return false;
}

bool relays_separate(const struct control_view *view, uint64_t node, uint64_t peer)
{
    struct wire_node_status space;
    const struct control_member *member = member_of(view, node);
    return member != NULL && member->has_detours &&
           lists_detour(store_node_status_transient(view->store, node, &space), peer);
}

static struct site survey_site(const struct control_view *view, const struct candidates *candidates,
                               uint32_t pods_count, const struct preferences *list, uint64_t node)
{
    struct wire_node_status space;
    const struct wire_node_status *status = store_node_status_transient(view->store, node, &space);
    struct site site = {.node = node};
    for (size_t i = 0; i < candidates->count; i++)
        if (candidates->nodes[i].replicas > 0 && lists_detour(status, candidates->nodes[i].node))
            site.strays_count += candidates->nodes[i].replicas;
    for (size_t i = 0; i < list->count && site.places_count < pods_count; i++)
        if (!lists_detour(status, list->nodes[i].node))
            site.places_count =
                min_u64(site.places_count + list->nodes[i].places_count, pods_count);
    return site;
}

void relays_prefer_site(const struct control_view *view, const struct candidates *candidates,
                        uint32_t pods_count, struct preferences *list)
{
    struct site best = {.node = 0};
    for (size_t i = 0, sites_count = 0; i < candidates->count && sites_count < SITES_MAX; i++) {
        if (!view->members[candidates->members[i]].has_detours)
            continue;
        const struct site site =
            survey_site(view, candidates, pods_count, list, candidates->nodes[i].node);
        if (sites_count++ == 0 || site.strays_count < best.strays_count ||
            (site.strays_count == best.strays_count && site.places_count > best.places_count))
            best = site;
    }
    for (size_t i = 0; i < list->count && best.node != 0; i++)
        if (relays_separate(view, best.node, list->nodes[i].node))
            list->nodes[i].points -= OTHER_SITE_POINTS;
}
