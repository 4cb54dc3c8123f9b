/* Builds the routing table from the agent's entries, and counts the requests of each route. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "htpasswd/htpasswd.h"
#include "ingress/feed.h"
#include "src/ingress/http/http_internal.h"

/* The routes of one Ingress as received. `struct route` and the policies point into `value`. */
struct route_set {
    RB_ENTRY(route_set) node;
    struct canary canary; /* `weight_total` is 0 unless this is a canary. */
    struct access_policy access;
    struct cors_policy cors;
    uint8_t *value;
    size_t value_bytes;
    struct route_set *next_changed;
    bool is_changed, is_removed;
    char key[];
};

RB_HEAD(route_sets, route_set);
TREE_GENERATE_BY_STRING(route_sets, route_set, node, key)
TREE_GENERATE_BY_STRING(targets, target, node, key)

void targets_init(struct http *http)
{
    http->sets = MEM_NEW(struct route_sets);
    RB_INIT(http->sets);
    RB_INIT(&http->targets);
}

void target_count(struct target *target, unsigned status, uint64_t duration_ms)
{
    size_t bucket = 0;
    while (bucket < INGRESS_BUCKETS_COUNT && duration_ms > ingress_buckets_ms[bucket])
        bucket++;
    target->codes[status / 100 < INGRESS_CODES_COUNT ? status / 100 : 0]++;
    target->buckets[bucket]++;
    target->duration_ms += duration_ms;
    target->reported = false;
}

static void add_open_time(const struct http *http, struct target *target)
{
    target->open_ms += target->open_count * (uv_now(http->loop) - target->open_changed_ms);
    target->open_changed_ms = uv_now(http->loop);
}

void target_open_request(struct http *http, struct target *target)
{
    const bool was_idle = target->reported && target->open_count == 0;
    add_open_time(http, target);
    target->admitted_count++;
    target->open_count++;
    if (was_idle && target->is_on_demand)
        target_report(http, target); /* Its autoscaler may be about to remove the last pod. */
}

void target_close_request(struct http *http, struct target *target)
{
    ASSERT(target->open_count > 0);
    add_open_time(http, target);
    target->open_count--;
    target->reported = false;
}

static void put_counts(const struct http *http, struct target *target, struct buf *frames)
{
    buf_auto_t value = BUF_INIT;
    add_open_time(http, target);
    for (size_t i = 0; i < INGRESS_CODES_COUNT; i++)
        ingress_put_u64(&value, target->codes[i]);
    for (size_t i = 0; i <= INGRESS_BUCKETS_COUNT; i++)
        ingress_put_u64(&value, target->buckets[i]);
    ingress_put_u64(&value, target->duration_ms);
    ingress_put_u64(&value, target->admitted_count);
    ingress_put_u64(&value, target->open_ms);
    ingress_put_u32(&value, (uint32_t)target->open_count);
    ingress_put_u32(&value, target->held.waiting_count);
    ingress_put_u32(&value, target->queued_count);
    ingress_put_frame(frames, INGRESS_COUNTS, bytes_of_string(target->key), bytes_of_buf(&value));
}

void http_on_report(struct http *http, http_report_fn *report, void *context)
{
    http->report = report;
    http->report_context = context;
}

void target_report(struct http *http, struct target *target)
{
    buf_auto_t frames = BUF_INIT;
    put_counts(http, target, &frames);
    if (http->report != NULL)
        http->report(http->report_context, bytes_of_buf(&frames));
}

void http_counts(struct http *http, bool all, struct buf *frames)
{
    struct target *target;
    buf_append(frames, http->dropped.data, http->dropped.size_bytes);
    buf_fini(&http->dropped);
    RB_FOREACH (target, targets, &http->targets) {
        if (target->reported && target->open_count == 0 && !all)
            continue;
        put_counts(http, target, frames);
        key_counts_put(target, frames);
        target->reported = true;
        target->held.is_reported = false;
    }
}

static struct target *find_or_add(struct http *http, const char *set, const struct route *route,
                                  const char *label, const char *backend)
{
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s %s %s%s %s", set, route->host, route->path, label, backend);
    struct target *target = mem_alloc(1, sizeof(*target) + key.size_bytes + 1);
    memcpy(target->key, key.data, key.size_bytes);
    target->folded_path = BUF_INIT;
    struct target *old = RB_INSERT(targets, &http->targets, target);
    if (old != NULL)
        mem_free(target);
    return old != NULL ? old : target;
}

struct target *target_new_unlisted(struct http *http, const char *backend_key, uint64_t timeout_ms)
{
    struct target *target = mem_alloc(1, sizeof(*target) + 1);
    target->backend = backends_hold(http->backends, backend_key);
    target->timeout_ms = timeout_ms;
    return target;
}

/* Returns the mirror, whose reference passes to the caller, or NULL. */
static struct target *clear_filters(struct filters *filters)
{
    struct target *mirror = filters->mirror;
    mem_free(filters->scheme);
    mem_free(filters->host);
    mem_free(filters->request_edits);
    mem_free(filters->response_edits);
    *filters = (struct filters){.status = 0};
    return mirror;
}

void target_release(struct http *http, struct target *target)
{
    while (target != NULL) {
        ASSERT(target->references > 0);
        if (--target->references > 0)
            return;
        if (target->key[0] != '\0') {
            RB_REMOVE(targets, &http->targets, target);
            ingress_put_frame(&http->dropped, INGRESS_COUNTS, bytes_of_string(target->key),
                              (struct bytes){0});
        }
        struct target *mirror = clear_filters(&target->filters);
        backend_release(http->backends, target->backend);
        key_counts_fini(target);
        account_release(target->account);
        mem_free(target->replacement);
        mem_free(target->model);
        mem_free(target->backoff.reason);
        affinity_configure(target, "", "", "");
        buf_fini(&target->folded_path);
        mem_free(target);
        target = mirror;
    }
}

static char *take_optional_string(struct ingress_reader *reader)
{
    const char *text = ingress_take_string(reader);
    return text[0] != '\0' ? mem_strdup(text) : NULL;
}

static void take_filters(struct http *http, struct target *target, struct ingress_reader *reader)
{
    struct filters *filters = &target->filters;
    filters->limit_ms = ingress_take_number(reader, 8);
    target->timeout_ms = max_u64(target->timeout_ms, filters->limit_ms);
    filters->status = (unsigned)ingress_take_number(reader, 2);
    filters->scheme = take_optional_string(reader);
    filters->host = take_optional_string(reader);
    filters->port = (uint16_t)ingress_take_number(reader, 2);
    filters->request_edits = take_optional_string(reader);
    filters->response_edits = take_optional_string(reader);
    const char *mirror_key = ingress_take_string(reader);
    const bool mirror_speaks_h2 = ingress_take_number(reader, 1) != 0;
    filters->mirror_share = (uint32_t)ingress_take_number(reader, 4);
    if (filters->mirror_share == 0)
        return;
    filters->mirror = target_new_unlisted(http, mirror_key, target->timeout_ms);
    filters->mirror->references++;
    filters->mirror->pods_speak_h2 = mirror_speaks_h2;
}

static void take_options(struct http *http, struct route *route, struct ingress_reader *reader)
{
    struct target *target = route->target;
    route->spans_labels = true;
    route->ip = (uint32_t)ingress_take_number(reader, 4);
    route->conditions.excludes_http = ingress_take_number(reader, 1) == 0;
    route->conditions.excludes_https = ingress_take_number(reader, 1) == 0;
    route->conditions.method = ingress_take_string(reader);
    route->conditions.headers = ingress_take_string(reader);
    route->conditions.parameters = ingress_take_string(reader);
    route->weight = (uint32_t)ingress_take_number(reader, 4);
    route->weight_total = (uint32_t)ingress_take_number(reader, 4);
    target->pods_speak_h2 = ingress_take_number(reader, 1) != 0;
    take_filters(http, target, reader);
}

/* `route` has the settings of the whole set, and so does `shared`. */
static struct route take_route(struct http *http, const char *set, struct route route,
                               const struct target *shared, struct ingress_reader *reader)
{
    route.host = ingress_take_string(reader);
    route.path = ingress_take_string(reader);
    route.exact = ingress_take_number(reader, 1) != 0;
    enum ingress_redirect redirect = (enum ingress_redirect)ingress_take_number(reader, 1);
    const char *backend_key = ingress_take_string(reader);
    struct backend *backend = backends_hold(http->backends, backend_key);
    char *replacement = take_optional_string(reader);
    const bool replaces_all = ingress_take_number(reader, 1) != 0;
    const bool has_options = ingress_take_number(reader, 1) != 0;
    if (has_options)
        route.owner = ingress_take_string(reader);
    struct target *target = route.target =
        find_or_add(http, set, &route, has_options ? ingress_take_string(reader) : "", backend_key);
    if (target->backend != NULL)
        backend_release(http->backends, target->backend);
    mem_free(target->replacement);
    target_release(http, clear_filters(&target->filters));
    target->backend = backend;
    target->replacement = replacement;
    target->replaces_all = replaces_all;
    target->redirect = redirect;
    holding_configure(http, target, set, backend_key);
    account_hold(shared->account);
    account_release(target->account);
    target->account = shared->account;
    target->pods_speak_h2 = shared->pods_speak_h2;
    target->pods_speak_tls = shared->pods_speak_tls;
    mem_free(target->model);
    target->model = route.model != NULL ? mem_strdup(route.model) : NULL;
    target->body_bytes_max = shared->body_bytes_max;
    target->timeout_ms = shared->timeout_ms;
    target->references++;
    if (has_options)
        take_options(http, &route, reader);
    return route;
}

static struct access_ranges take_ranges(struct ingress_reader *reader)
{
    const struct bytes data = ingress_take_bytes(reader);
    return (struct access_ranges){(const void *)data.data, data.size_bytes / sizeof(struct cidr)};
}

/* Returns the set's access rules, or NULL if it has none. */
static const struct access_policy *take_access(struct http *http, struct route_set *set,
                                               struct ingress_reader *reader)
{
    struct access_policy *access = &set->access;
    struct rate_limits *limits = &access->limits;
    access->is_closed = ingress_take_number(reader, 1) != 0;
    access->allowed = take_ranges(reader);
    access->denied = take_ranges(reader);
    access->needs_password = ingress_take_number(reader, 1) != 0;
    access->users = ingress_take_bytes(reader);
    access->users_source = ingress_take_string(reader);
    access->takes_keys =
        access->needs_password && (access->users.size_bytes == 0 ||
                                   htpasswd_find(access->users, bytes_of_string(HTPASSWD_KEY_USER),
                                                 (char[HTPASSWD_HASH_BYTES_MAX]){}));
    access->revision = ++http->policies_count;
    access->realm = ingress_take_string(reader);
    access->forward.path = ingress_take_string(reader);
    access->forward.host = ingress_take_string(reader);
    access->forward.backend = ingress_take_string(reader);
    access->forward.method = ingress_take_string(reader);
    access->forward.response_fields = ingress_take_string(reader);
    access->forward.signin = ingress_take_string(reader);
    access->needs_server = access->forward.path[0] != '\0';
    access->satisfy_any = ingress_take_number(reader, 1) != 0;
    limits->per_second = (uint32_t)ingress_take_number(reader, 4);
    limits->per_minute = (uint32_t)ingress_take_number(reader, 4);
    limits->burst_multiplier = (uint32_t)ingress_take_number(reader, 4);
    limits->open_requests = (uint32_t)ingress_take_number(reader, 4);
    /* A new rate gets a new zone, so that no client keeps waiting under the old one. */
    limits->zone = hash64_pair(hash64_string(set->key, http->seed),
                               (uint64_t)limits->per_second << 32 | limits->per_minute);
    access->unlimited = take_ranges(reader);
    return access_restricts(access) || rate_limits_exist(limits) ? access : NULL;
}

/* Returns true for a route that only responds with a server error. It may replace an unsupported
 * filter that restricts access. */
static bool is_closed_route(const struct route *route)
{
    return route->weight == 0 && ((const struct target *)route->target)->filters.status >= 500;
}

static void protect_route(struct http *http, struct route *route,
                          const struct access_policy *access)
{
    struct target *target = route->target;
    if (target->folded_path.size_bytes == 0)
        (void)routes_fold(bytes_of_string(route->path), &target->folded_path);
    route->access = access;
    route->folded_path = buf_text(&target->folded_path);
    http->has_access_rules = true;
}

static void take_set(struct http *http, struct route_set *set)
{
    struct ingress_reader reader = {set->value, set->value + set->value_bytes, false};
    uint64_t order = ingress_take_number(&reader, 8);
    struct target options = {.references = 0};
    options.pods_speak_h2 = ingress_take_number(&reader, 1) != 0;
    options.pods_speak_tls = ingress_take_number(&reader, 1) != 0;
    options.body_bytes_max = ingress_take_number(&reader, 8);
    options.timeout_ms = ingress_take_number(&reader, 8);
    const char *owner = ingress_take_string(&reader);
    options.account = budget_hold_account(http->budget, owner);
    set->canary.weight_total = (uint32_t)ingress_take_number(&reader, 4);
    set->canary.weight = (uint32_t)ingress_take_number(&reader, 4);
    set->canary.mirrors = ingress_take_number(&reader, 1) != 0;
    set->canary.header = ingress_take_string(&reader);
    set->canary.header_value = ingress_take_string(&reader);
    set->canary.cookie = ingress_take_string(&reader);
    const char *model = ingress_take_string(&reader);
    const char *model_paths = ingress_take_string(&reader);
    const char *cookie = ingress_take_string(&reader);
    const char *cookie_path = ingress_take_string(&reader);
    const char *cookie_attributes = ingress_take_string(&reader);
    set->cors.origins = ingress_take_string(&reader);
    set->cors.edits = ingress_take_string(&reader);
    const struct route common = {.order = order,
                                 .owner = owner,
                                 .source = set->key,
                                 .model = model[0] != '\0' ? model : NULL,
                                 .model_paths = model_paths};
    const struct access_policy *access = take_access(http, set, &reader);
    while (ingress_has_more(&reader)) {
        struct route route = take_route(http, set->key, common, &options, &reader);
        route.rules = set->canary.weight_total > 0 ? &set->canary : NULL;
        route.cors = set->cors.origins[0] != '\0' ? &set->cors : NULL;
        affinity_configure(route.target, cookie, cookie_path[0] != '\0' ? cookie_path : route.path,
                           cookie_attributes);
        route.is_guest = !string_equal(route.owner, owner);
        if (access != NULL || is_closed_route(&route))
            protect_route(http, &route, access);
        MEM_GROW(http->routes, http->routes_count, http->routes_capacity);
        http->routes[http->routes_count++] = route;
    }
    account_release(options.account);
}

static void note_change(struct http *http, struct route_set *set)
{
    if (set->is_changed)
        return;
    set->is_changed = true;
    set->next_changed = http->changed_sets;
    http->changed_sets = set;
}

/* The routes stay stale until `http_commit`, which runs before the next lookup. */
bool http_set_routes(void *context, struct bytes key, struct bytes value)
{
    struct http *http = context;
    struct route_set *set = mem_alloc(1, sizeof(*set) + key.size_bytes + 1);
    memcpy(set->key, key.data, key.size_bytes);
    struct route_set *old = RB_FIND(route_sets, http->sets, set);
    if (old != NULL) {
        RB_REMOVE(route_sets, http->sets, old);
        old->is_removed = true;
        note_change(http, old);
    }
    if (value.size_bytes == 0) {
        mem_free(set);
        return true;
    }
    set->value = mem_dup(value.data, value.size_bytes);
    set->value_bytes = value.size_bytes;
    RB_INSERT(route_sets, http->sets, set);
    note_change(http, set);
    return true;
}

/* Removes the routes of the changed sets, and returns their targets. */
static struct target **remove_changed_routes(struct http *http, size_t *ret_count)
{
    struct target **targets = NULL;
    size_t kept = 0, capacity = 0;
    *ret_count = 0;
    http->has_access_rules = false;
    for (size_t i = 0; i < http->routes_count; i++) {
        const struct route *route = &http->routes[i];
        const struct route_set *set =
            (const void *)(route->source - offsetof(struct route_set, key));
        if (set->is_changed) {
            MEM_GROW(targets, *ret_count, capacity);
            targets[(*ret_count)++] = route->target;
            continue;
        }
        http->has_access_rules |= route->folded_path != NULL;
        if (kept++ != i)
            http->routes[kept - 1] = *route;
    }
    http->routes_count = kept;
    return targets;
}

void http_commit(struct http *http)
{
    struct route_set *set;
    size_t old_count;
    certificates_reindex(http->certificates);
    holding_retry(http);
    tickets_review(http);
    if (http->are_all_routes_stale)
        RB_FOREACH (set, route_sets, http->sets)
            note_change(http, set);
    http->are_all_routes_stale = false;
    if (http->changed_sets == NULL)
        return;
    MEM_AUTO struct target **old = remove_changed_routes(http, &old_count);
    const size_t sorted_count = http->routes_count;
    while ((set = http->changed_sets) != NULL) {
        http->changed_sets = set->next_changed;
        set->is_changed = false;
        if (set->is_removed) {
            mem_free(set->value);
            mem_free(set);
        } else {
            take_set(http, set);
        }
    }
    http->found_count = routes_sort(http->routes, sorted_count, http->routes_count);
    for (size_t i = 0; i < old_count;
         i++) /* Last, so that a route that stays keeps its counters. */
        target_release(http, old[i]);
}
