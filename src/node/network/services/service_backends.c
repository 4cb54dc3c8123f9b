/* Assigns Service backends to load-balancing buckets and applies changes incrementally. A
 * connection picks a bucket at random or by client IP. Each backend has an even share of the
 * buckets and keeps them as other backends come and go, so one pod change updates only a few map
 * elements, regardless of the number of Services. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/node/network/services/frontend_writer.h"

/* The lock is released after this many owners, so that pods can be attached. */
#define TRANSACTION_OWNERS_MAX 16

/* ---- Buckets */

/* A hash table of backends. Each cell is 0, or 1 + the first index of a backend. */
struct backend_index {
    const struct podnet_backend *backends;
    uint32_t *cells, mask;
};

static uint32_t *cell_of(const struct backend_index *index, const struct podnet_backend *backend)
{
    uint32_t at = (uint32_t)hash64_pair(backend->ip, backend->port) & index->mask;
    while (index->cells[at] != 0 &&
           !is_same_backend(&index->backends[index->cells[at] - 1], backend))
        at = (at + 1) & index->mask;
    return &index->cells[at];
}

/* Gives each backend an even share while reassigning as few buckets as possible. */
static void spread(const struct podnet_frontend *wanted, const struct podnet_backend *before,
                   struct podnet_backend *buckets, uint32_t count)
{
    uint32_t n = (uint32_t)(wanted->backends_count < count ? wanted->backends_count : count);
    MEM_AUTO uint32_t *held = MEM_NEW_ARRAY(uint32_t, n + 1);
    MEM_AUTO bool *filled = MEM_NEW_ARRAY(bool, count + 1);
    uint32_t larger = count % n; /* Number of backends with an extra bucket. */
    MEM_AUTO uint32_t *cells = MEM_NEW_ARRAY(uint32_t, 2 * count);
    const struct backend_index index = {wanted->backends, cells, 2 * count - 1};
    ASSERT((count & (count - 1)) == 0);
    for (uint32_t j = n; j > 0; j--)
        *cell_of(&index, &wanted->backends[j - 1]) = j;
    for (uint32_t i = 0; i < count && before != NULL; i++) {
        const uint32_t j = *cell_of(&index, &before[i]) - 1;
        if (j < n && (held[j] < count / n || (held[j] == count / n && larger > 0))) {
            larger -= held[j]++ == count / n;
            buckets[i] = before[i];
            filled[i] = true;
        }
    }
    for (uint32_t i = 0, j = 0; i < count; i++) {
        if (filled[i])
            continue;
        while (held[j] >= count / n && !(held[j] == count / n && larger > 0))
            j++;
        ASSERT(j < n);
        larger -= held[j]++ == count / n;
        buckets[i] = wanted->backends[j];
    }
}

/* ---- Updates */

static void free_frontend(struct frontend *frontend)
{
    mem_free(frontend->buckets);
    mem_free(frontend->sources);
    mem_free(frontend->port_owner);
}

void podnet_free_frontends(struct podnet *podnet)
{
    for (size_t i = 0; i < podnet->frontends_count; i++)
        free_frontend(&podnet->frontends[i]);
    mem_free(podnet->frontends);
}

/* Returns the index of the owner's first frontend. */
static size_t index_of(const struct podnet *podnet, const uint8_t owner[static 16])
{
    size_t at;
    BISECT(at, podnet->frontends_count, memcmp(podnet->frontends[at].owner, owner, 16) < 0);
    return at;
}

static size_t count_of(const struct podnet *podnet, size_t place, const uint8_t owner[static 16])
{
    size_t count = 0;
    while (place + count < podnet->frontends_count &&
           memcmp(podnet->frontends[place + count].owner, owner, 16) == 0)
        count++;
    return count;
}

/* Returns the frontend with this address and port, or NULL. */
static const struct frontend *find(const struct frontend *frontends, size_t count, uint32_t ip,
                                   uint8_t protocol, uint16_t port)
{
    for (size_t i = 0; i < count; i++)
        if (frontends[i].ip == ip && frontends[i].protocol == protocol && frontends[i].port == port)
            return &frontends[i];
    return NULL;
}

static const struct frontend *find_same(const struct frontend *frontends, size_t count,
                                        const struct frontend *other)
{
    return find(frontends, count, other->ip, other->protocol, other->port);
}

/* Another number of buckets replaces all elements. A frontend keeps its number while it has nearly
 * enough backends for it, because lost pods are soon replaced. */
static uint32_t count_buckets(size_t backends_count, const struct frontend *before)
{
    const uint32_t roomy = podnet_buckets_for(backends_count + backends_count * 2 / 3);
    return before != NULL && before->buckets_count == roomy ? roomy
                                                            : podnet_buckets_for(backends_count);
}

static struct frontend build_frontend(const uint8_t owner[static 16],
                                      const struct podnet_frontend *wanted,
                                      const struct frontend *before)
{
    struct frontend frontend = {.ip = wanted->ip,
                                .protocol = wanted->protocol,
                                .port = wanted->port,
                                .inside_only = wanted->inside_only,
                                .sticky = wanted->sticky,
                                .sticky_timeout_s = wanted->sticky ? wanted->sticky_timeout_s : 0,
                                .masqueraded = wanted->masqueraded,
                                .held = wanted->held,
                                .restricted = wanted->restricted,
                                .sources_count = wanted->sources_count,
                                .buckets_count = count_buckets(wanted->backends_count, before)};
    memcpy(frontend.owner, owner, sizeof(frontend.owner));
    frontend.buckets = MEM_NEW_ARRAY(struct podnet_backend, frontend.buckets_count + 1);
    if (frontend.sources_count > 0)
        frontend.sources =
            memcpy(MEM_NEW_ARRAY(struct podnet_source, frontend.sources_count), wanted->sources,
                   frontend.sources_count * sizeof(frontend.sources[0]));
    bool keeps = before != NULL && before->buckets_count == frontend.buckets_count;
    if (frontend.buckets_count > 0)
        spread(wanted, keeps ? before->buckets : NULL, frontend.buckets, frontend.buckets_count);
    return frontend;
}

/* Resizes the `old_count` entries at `place` to `count` entries. */
static void resize(struct podnet *podnet, size_t place, size_t old_count, size_t count)
{
    size_t rest = podnet->frontends_count - place - old_count;
    size_t all = podnet->frontends_count - old_count + count;
    if (all > podnet->frontends_capacity) {
        podnet->frontends_capacity = 2 * all;
        podnet->frontends = mem_realloc(podnet->frontends, podnet->frontends_capacity,
                                        sizeof(podnet->frontends[0]));
    }
    if (rest > 0)
        memmove(&podnet->frontends[place + count], &podnet->frontends[place + old_count],
                rest * sizeof(podnet->frontends[0]));
    podnet->frontends_count = all;
}

/* Asks for a port on the node's addresses. Returns the obstacle, or NULL. */
static const char *take_frontend_port(struct podnet *podnet, const struct podnet_owner *owner,
                                      bool is_confined, struct frontend *frontend)
{
    frontend->port_owner = MEM_NEW(struct port_owner);
    *frontend->port_owner = (struct port_owner){.kind = PORT_SERVICE,
                                                .ip = frontend->ip,
                                                .port = frontend->port,
                                                .protocol = frontend->protocol,
                                                .is_confined = is_confined};
    podnet_name_owner(frontend->port_owner, owner->namespace_name);
    return podnet_take_port(podnet, frontend->port_owner);
}

/* The old and new frontends of one owner. The struct owns both arrays and the frontends in `old`.
 */
struct change {
    struct frontend *old, *new;
    size_t old_count, new_count;
};

static struct change begin(struct podnet *podnet, const struct podnet_owner *owner,
                           bool *knows_ports)
{
    size_t place = index_of(podnet, owner->id);
    struct change change = {.old_count = count_of(podnet, place, owner->id)};
    change.old = MEM_NEW_ARRAY(struct frontend, change.old_count + 1);
    change.new = MEM_NEW_ARRAY(struct frontend, owner->frontends_count + 1);
    for (size_t i = 0; i < change.old_count; i++)
        change.old[i] = podnet->frontends[place + i];
    for (size_t i = 0; i < owner->frontends_count; i++) {
        struct podnet_frontend *wanted = &owner->frontends[i];
        const struct frontend *before =
            find(change.old, change.old_count, wanted->ip, wanted->protocol, wanted->port);
        const bool is_on_node = wanted->ip == 0 || wanted->ip == INADDR_LOOPBACK;
        struct frontend after = build_frontend(owner->id, wanted, before);
        if (is_on_node && before == NULL && !*knows_ports) {
            (void)podnet_update_ports(podnet);
            *knows_ports = true;
        }
        wanted->rejected =
            is_on_node ? take_frontend_port(podnet, owner, wanted->is_confined, &after) : NULL;
        if (wanted->rejected == NULL)
            change.new[change.new_count++] = after;
        else
            free_frontend(&after);
    }
    return change;
}

static void finish(struct podnet *podnet, const uint8_t id[static 16], const struct change *change)
{
    size_t place = index_of(podnet, id);
    resize(podnet, place, change->old_count, change->new_count);
    if (change->new_count > 0)
        memcpy(&podnet->frontends[place], change->new, change->new_count * sizeof(change->new[0]));
}

/* Frontends are removed first, because an address may move between owners. */
static int write_changes(struct podnet *podnet, const struct change *changes, size_t count,
                         struct error *error)
{
    struct frontend_writer writer;
    frontend_writer_init(&writer, podnet, error);
    for (const struct change *change = changes; change < changes + count; change++)
        for (size_t i = 0; i < change->old_count; i++)
            if (find_same(change->new, change->new_count, &change->old[i]) == NULL)
                frontend_writer_replace(&writer, &change->old[i], NULL);
    for (const struct change *change = changes; change < changes + count; change++)
        for (size_t i = 0; i < change->new_count; i++)
            frontend_writer_replace(&writer,
                                    find_same(change->old, change->old_count, &change->new[i]),
                                    &change->new[i]);
    return frontend_writer_finish(&writer);
}

static bool has_lost_buckets(const struct frontend *before, const struct frontend *after)
{
    for (uint32_t i = 0; before != NULL && i < before->buckets_count; i++)
        if (!frontend_keeps_bucket(before, after, i))
            return true;
    return false;
}

static bool has_udp(const struct frontend *frontend)
{
    return frontend->protocol == IPPROTO_UDP || frontend->protocol == PODNET_ALL_PORTS;
}

/* Deletes the UDP flows of removed backends. */
static void forget_flows(struct podnet *podnet, const struct change *change)
{
    for (size_t i = 0; i < change->new_count; i++) {
        const struct frontend *after = &change->new[i];
        /* Each search walks the kernel's whole table, and frontends for all ports are common. */
        if (after->protocol == IPPROTO_UDP ||
            (after->protocol == PODNET_ALL_PORTS &&
             has_lost_buckets(find_same(change->old, change->old_count, after), after)))
            podnet_forget_frontend_flows(podnet, after);
    }
    for (size_t i = 0; i < change->old_count; i++) {
        struct frontend gone = change->old[i];
        gone.buckets_count = 0;
        if (has_udp(&gone) && find_same(change->new, change->new_count, &gone) == NULL)
            podnet_forget_frontend_flows(podnet, &gone);
    }
}

static bool has_lost_all_backends(const struct frontend *before, const struct frontend *after)
{
    for (uint32_t i = 0; i < before->buckets_count; i++)
        for (uint32_t j = 0; j < after->buckets_count; j++)
            if (before->buckets[i].ip == after->buckets[j].ip)
                return false;
    return true;
}

/* A Service keeps its last backends while their nodes are silent. Once they are replaced, the
 * clients that are still connecting to them choose again with their next SYN. */
static void redirect_attempts(struct podnet *podnet, const struct change *changes, size_t count)
{
    MEM_AUTO uint32_t *ips = NULL;
    size_t ips_count = 0, capacity = 0;
    for (const struct change *change = changes; change < changes + count; change++)
        for (size_t i = 0; i < change->new_count; i++) {
            const struct frontend *after = &change->new[i];
            const struct frontend *before = find_same(change->old, change->old_count, after);
            if (before == NULL || !has_lost_all_backends(before, after))
                continue;
            for (uint32_t j = 0; j < before->buckets_count; j++) {
                MEM_GROW(ips, ips_count, capacity);
                ips[ips_count++] = before->buckets[j].ip;
            }
        }
    podnet_forget_attempts(podnet, ips, ips_count);
}

/* Routes the cluster IPs that the changes have added, and stops routing the removed ones. */
static int route_changes(struct podnet *podnet, const struct change *changes, size_t count,
                         struct error *error)
{
    bool has_added = false;
    for (const struct change *change = changes; change < changes + count; change++) {
        for (size_t i = 0; i < change->old_count; i++) {
            const uint32_t ip = change->old[i].ip;
            if (podnet_is_in_service_range(podnet, ip) &&
                !podnet_has_frontend_at(change->new, change->new_count, ip) &&
                !podnet_is_cluster_ip(podnet, ip) &&
                podnet_remove_service_route(podnet, ip, error) < 0)
                return -1;
        }
        for (size_t i = 0; i < change->new_count; i++) {
            const uint32_t ip = change->new[i].ip;
            if (!podnet_is_in_service_range(podnet, ip) ||
                podnet_has_frontend_at(change->old, change->old_count, ip))
                continue;
            if (podnet_add_service_route(podnet, ip, error) < 0)
                return -1;
            has_added = true;
        }
    }
    if (has_added)
        podnet_forget_unanswered_flows(podnet);
    return 0;
}

/* Lets the new backends of 127.0.0.1 reply, as podnet_connect_link() does. A pod whose link is
 * missing is exiting. */
static void route_loopback(const struct podnet *podnet, const struct change *change)
{
    for (size_t i = 0; i < podnet->attached_count; i++) {
        const struct podnet_attached *pod = &podnet->attached[i];
        if (podnet_is_loopback_backend(change->new, change->new_count, pod->ip))
            (void)podnet_sysctl("ipv4", pod->link, "route_localnet", "1", &ERROR_INIT);
    }
}

static void free_change(struct change *change)
{
    for (size_t i = 0; i < change->old_count; i++)
        free_frontend(&change->old[i]);
    mem_free(change->old);
    mem_free(change->new);
}

static int compare_owners(const void *left, const void *right)
{
    const struct podnet_owner *a = *(const struct podnet_owner *const *)left;
    const struct podnet_owner *b = *(const struct podnet_owner *const *)right;
    const int order = memcmp(a->id, b->id, sizeof(a->id));
    return order != 0 ? order : (a > b) - (a < b);
}

/* Lists the last entry for each ID, because a change takes over its owner's old frontends. Returns
 * their number. */
static size_t list_distinct(const struct podnet_owner *all, size_t all_count,
                            const struct podnet_owner **ret_owners)
{
    size_t count = 0;
    for (size_t i = 0; i < all_count; i++)
        ret_owners[i] = &all[i];
    qsort(ret_owners, all_count, sizeof(ret_owners[0]), compare_owners);
    for (size_t i = 0; i < all_count; i++)
        if (i + 1 == all_count ||
            memcmp(ret_owners[i]->id, ret_owners[i + 1]->id, sizeof(all->id)) != 0)
            ret_owners[count++] = ret_owners[i];
    return count;
}

static int commit_owners(struct podnet *podnet, const struct podnet_owner *const *distinct,
                         size_t count, struct error *error)
{
    MEM_AUTO struct change *changes = MEM_NEW_ARRAY(struct change, count + 1);
    bool knows_ports = false;
    int result = 0;
    pthread_mutex_lock(&podnet->lock);
    for (size_t i = 0; i < count; i++)
        changes[i] = begin(podnet, distinct[i], &knows_ports);
    for (size_t i = 0; i < count; i++) {
        finish(podnet, distinct[i]->id, &changes[i]);
        route_loopback(podnet, &changes[i]);
    }
    /* If the update fails, another program has modified the table, so rewrite it. */
    if (podnet->frontends_synced && write_changes(podnet, changes, count, &ERROR_INIT) < 0)
        result = podnet_write_frontends(podnet, error);
    if (podnet->frontends_synced && result == 0)
        result = route_changes(podnet, changes, count, error);
    podnet->service_routes_dirty |= result < 0;
    if (podnet->frontends_synced && result == 0)
        redirect_attempts(podnet, changes, count);
    for (size_t i = 0; i < count; i++) {
        if (podnet->frontends_synced && result == 0)
            forget_flows(podnet, &changes[i]);
        free_change(&changes[i]);
    }
    pthread_mutex_unlock(&podnet->lock);
    return result;
}

/* Returns true if the owner neither takes nor frees an address or port, and so affects no other. */
static bool keeps_frontends(struct podnet *podnet, const struct podnet_owner *owner)
{
    pthread_mutex_lock(&podnet->lock);
    const size_t place = index_of(podnet, owner->id), count = count_of(podnet, place, owner->id);
    bool keeps = count == owner->frontends_count;
    for (size_t i = 0; keeps && i < count; i++) {
        const struct podnet_frontend *wanted = &owner->frontends[i];
        keeps = find(&podnet->frontends[place + i], 1, wanted->ip, wanted->protocol,
                     wanted->port) != NULL;
    }
    pthread_mutex_unlock(&podnet->lock);
    return keeps;
}

int podnet_set_frontends(struct podnet *podnet, const struct podnet_owner *owners,
                         size_t owners_count, struct error *error)
{
    MEM_AUTO const struct podnet_owner **rest =
        MEM_NEW_ARRAY(const struct podnet_owner *, owners_count + 1);
    const struct podnet_owner *group[TRANSACTION_OWNERS_MAX];
    const size_t count = list_distinct(owners, owners_count, rest);
    size_t group_count = 0, rest_count = 0;
    int result = 0;
    for (size_t i = 0; i < count; i++) {
        if (result == 0 && keeps_frontends(podnet, rest[i]))
            group[group_count++] = rest[i];
        else
            rest[rest_count++] = rest[i];
        if (group_count == TRANSACTION_OWNERS_MAX) {
            result = commit_owners(podnet, group, group_count, error);
            group_count = 0;
        }
    }
    memcpy(rest + rest_count, group, group_count * sizeof(group[0]));
    return commit_owners(podnet, rest, rest_count + group_count,
                         result == 0 ? error : &ERROR_INIT) < 0
               ? -1
               : result;
}

void podnet_begin_frontends(struct podnet *podnet)
{
    pthread_mutex_lock(&podnet->lock);
    podnet_free_frontends(podnet);
    podnet->frontends = NULL;
    podnet->frontends_count = podnet->frontends_capacity = 0;
    podnet->frontends_synced = false;
    pthread_mutex_unlock(&podnet->lock);
}

int podnet_sync_frontends(struct podnet *podnet, struct error *error)
{
    pthread_mutex_lock(&podnet->lock);
    bool is_new = !podnet->frontends_synced;
    int result = is_new ? podnet_write_frontends(podnet, error) : 0;
    if (is_new && result == 0)
        result = podnet_write_service_routes(podnet, error);
    podnet->frontends_synced = result == 0;
    for (size_t i = 0; i < podnet->frontends_count && is_new && result == 0; i++)
        if (has_udp(&podnet->frontends[i]))
            podnet_forget_frontend_flows(podnet, &podnet->frontends[i]);
    pthread_mutex_unlock(&podnet->lock);
    return result;
}
