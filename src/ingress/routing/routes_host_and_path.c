/* Matches a host and path to a route; normalizes and rewrites paths. */
#include "routing/routes.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/text.h"

/* Returns the length without trailing slashes, because "/a/" equals "/a" for pathType Prefix. */
static size_t named_bytes(const char *path)
{
    size_t size_bytes = strlen(path);
    while (size_bytes > 0 && path[size_bytes - 1] == '/')
        size_bytes--;
    return size_bytes;
}

static bool is_default(const struct route *route)
{
    return route->path[0] == '\0';
}

/* Orders by address and host, then longer paths first, then exact before prefix, with defaults
 * last, and then by conditions. */
static int compare_places(const struct route *a, const struct route *b)
{
    int order = a->ip != b->ip ? compare_u64(a->ip, b->ip) : strcmp(a->host, b->host);
    if (order != 0)
        return order;
    size_t a_bytes = a->exact ? strlen(a->path) : named_bytes(a->path);
    size_t b_bytes = b->exact ? strlen(b->path) : named_bytes(b->path);
    if (a_bytes != b_bytes)
        return a_bytes > b_bytes ? -1 : 1;
    order = memcmp(a->path, b->path, a_bytes);
    if (order != 0)
        return order;
    if (a->exact != b->exact)
        return a->exact ? -1 : 1;
    order = (int)is_default(a) - (int)is_default(b);
    return order != 0 ? order : compare_u64(b->conditions.rank, a->conditions.rank);
}

static int compare(const void *left, const void *right)
{
    const struct route *a = left, *b = right;
    if ((a->rules != NULL) != (b->rules != NULL))
        return a->rules != NULL ? 1 : -1;
    int order = compare_places(a, b);
    if (order == 0)
        order = compare_u64(a->order, b->order);
    if (order == 0 && a->source != NULL && b->source != NULL)
        order = strcmp(a->source, b->source);
    return order != 0 ? order : compare_u64(a->position, b->position);
}

static void merge_added(struct route *routes, size_t sorted_count, size_t added_count)
{
    MEM_AUTO struct route *added = mem_dup(routes + sorted_count, added_count * sizeof(*added));
    for (size_t i = 0; i < added_count; i++) {
        added[i].position = i;
        added[i].conditions.rank = route_conditions_rank(&added[i].conditions);
    }
    ARRAY_SORT(added, added_count, compare);
    for (size_t at; added_count > 0; sorted_count = at) {
        BISECT(at, sorted_count, compare(&routes[at], &added[added_count - 1]) < 0);
        memmove(&routes[at + added_count], &routes[at], (sorted_count - at) * sizeof(routes[0]));
        added_count--;
        routes[at + added_count] = added[added_count];
    }
}

static bool has_same_model(const struct route *a, const struct route *b)
{
    return a->model != NULL && b->model != NULL ? string_equal(a->model, b->model)
                                                : a->model == b->model;
}

size_t routes_sort(struct route *routes, size_t sorted_count, size_t count)
{
    size_t found_count = count, route;
    for (size_t i = 0; i < sorted_count; i++)
        routes[i].canary = NULL;
    if (count > sorted_count)
        merge_added(routes, sorted_count, count - sorted_count);
    while (found_count > 0 && routes[found_count - 1].rules != NULL)
        found_count--;
    for (size_t i = found_count; i < count; i++) {
        BISECT(route, found_count, compare_places(&routes[route], &routes[i]) < 0);
        while (route < found_count && routes[route].model != NULL &&
               compare_places(&routes[route], &routes[i]) == 0 &&
               !has_same_model(&routes[route], &routes[i]))
            route++;
        if (route < found_count && compare_places(&routes[route], &routes[i]) == 0 &&
            has_same_model(&routes[route], &routes[i]) && routes[route].canary == NULL &&
            string_equal(routes[route].owner, routes[i].owner))
            routes[route].canary = &routes[i];
    }
    return found_count;
}

const struct route *routes_at(const struct route *routes, size_t *count, uint32_t ip)
{
    size_t first, end;
    BISECT(first, *count, routes[first].ip < ip);
    if (first == *count || routes[first].ip != ip)
        first = ip = 0;
    BISECT(end, *count, routes[end].ip <= ip);
    *count = end - first;
    return first > 0 ? routes + first : routes;
}

static bool path_fits(const struct route *route, struct bytes path)
{
    size_t size_bytes = strlen(route->path);
    if (route->exact)
        return path.size_bytes == size_bytes && memcmp(path.data, route->path, size_bytes) == 0;
    size_bytes = named_bytes(route->path);
    return path.size_bytes >= size_bytes && memcmp(path.data, route->path, size_bytes) == 0 &&
           (path.size_bytes == size_bytes || path.data[size_bytes] == '/');
}

/* Returns the index of the host's first route, or `count`. */
static size_t first_of_host(const struct route *routes, size_t count, const char *host)
{
    size_t at;
    BISECT(at, count, strcmp(routes[at].host, host) < 0);
    return at < count && string_equal(routes[at].host, host) ? at : count;
}

void routes_clean_host(struct bytes host, char text[static ROUTE_HOST_BYTES_MAX])
{
    size_t size_bytes = 0;
    while (size_bytes < host.size_bytes && host.data[size_bytes] != ':' &&
           size_bytes < ROUTE_HOST_BYTES_MAX - 1) {
        uint8_t byte = host.data[size_bytes];
        text[size_bytes++] = (char)(byte >= 'A' && byte <= 'Z' ? byte + ('a' - 'A') : byte);
    }
    if (size_bytes > 0 && text[size_bytes - 1] == '.')
        size_bytes--;
    text[size_bytes] = '\0';
}

static struct bytes path_of(struct bytes target)
{
    const uint8_t *query =
        target.size_bytes > 0 ? memchr(target.data, '?', target.size_bytes) : NULL;
    return (struct bytes){target.data,
                          query != NULL ? (size_t)(query - target.data) : target.size_bytes};
}

/* A position among the routes whose host matches a name: first those for the name itself, then
 * those of each wildcard from the longest to the shortest, and then those for any host. The most
 * specific host that has routes decides whose routes the wider ones can add. */
struct host_cursor {
    const struct route *routes;
    const struct route *nearest; /* The first route that it returned, or NULL. */
    size_t count, first, next;
    char name[ROUTE_HOST_BYTES_MAX];
    char *rest;           /* The part of `name` that has the remaining wildcards, or NULL. */
    size_t skipped_count; /* The labels that the current wildcard stands for. */
};

static void cursor_init(struct host_cursor *cursor, const struct route *routes, size_t count,
                        struct bytes host)
{
    char *name = cursor->name;
    routes_clean_host(host, name);
    cursor->routes = routes;
    cursor->nearest = NULL;
    cursor->count = count;
    cursor->first = cursor->next =
        name[0] != '\0' && name[0] != '*' ? first_of_host(routes, count, name) : count;
    cursor->rest = name;
    cursor->skipped_count = 0;
}

static bool cursor_widen(struct host_cursor *cursor)
{
    if (cursor->rest == NULL)
        return false;
    char *dot = strchr(cursor->rest, '.');
    const bool has_label = dot != NULL && dot != cursor->rest;
    if (has_label)
        dot[-1] = '*';
    cursor->first = cursor->next =
        first_of_host(cursor->routes, cursor->count, has_label ? dot - 1 : "");
    cursor->rest = has_label ? dot + 1 : NULL;
    cursor->skipped_count = has_label ? cursor->skipped_count + 1 : 0;
    return true;
}

static bool cursor_admits(const struct host_cursor *cursor, const struct route *route)
{
    const struct route *nearest = cursor->nearest;
    if (cursor->skipped_count > 1 && !route->spans_labels)
        return false;
    return nearest == NULL || (string_equal(route->owner, nearest->owner) &&
                               (!route->is_guest || string_equal(route->host, nearest->host)));
}

/* Returns NULL after the last route. */
static const struct route *cursor_next(struct host_cursor *cursor)
{
    const struct route *routes = cursor->routes;
    do {
        while (cursor->next < cursor->count &&
               string_equal(routes[cursor->next].host, routes[cursor->first].host)) {
            const struct route *route = &routes[cursor->next++];
            if (!cursor_admits(cursor, route))
                continue;
            cursor->nearest = cursor->nearest != NULL ? cursor->nearest : route;
            return route;
        }
    } while (cursor_widen(cursor));
    return NULL;
}

const char *routes_owner(const struct route *routes, size_t count, struct bytes host)
{
    struct host_cursor cursor;
    cursor_init(&cursor, routes, count, host);
    const struct route *route = cursor_next(&cursor);
    return route != NULL ? route->owner : NULL;
}

const struct route *routes_find(const struct route *routes, size_t count, struct bytes host,
                                struct bytes target, struct route_request *request)
{
    struct host_cursor cursor;
    const struct route *route, *fallback = NULL;
    const struct bytes path = path_of(target);
    cursor_init(&cursor, routes, count, host);
    while ((route = cursor_next(&cursor)) != NULL) {
        if (!path_fits(route, path) || !route_conditions_hold(&route->conditions, request))
            continue;
        if (!is_default(route))
            return route;
        fallback = fallback != NULL ? fallback : route;
    }
    return fallback;
}

size_t routes_count_alike(const struct route *routes, size_t count, const struct route *found)
{
    const struct route *end = found + 1;
    while (end < routes + count && compare_places(found, end) == 0 &&
           string_equal(found->owner, end->owner))
        end++;
    return (size_t)(end - found);
}

const struct route *routes_draw(const struct route *routes, size_t count, const struct route *found,
                                uint64_t draw)
{
    if (found->weight_total == 0)
        return found;
    for (draw %= found->weight_total; draw >= found->weight && found + 1 < routes + count; found++)
        draw -= found->weight;
    return found;
}

bool routes_is_acme_challenge(struct bytes target)
{
    static const char prefix[] = ROUTES_ACME_CHALLENGE_PATH;
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    struct bytes path = path_of(target);
    size_t at = sizeof(prefix) - 1;
    if (path.size_bytes <= at || memcmp(path.data, prefix, at) != 0 || path.data[at] == '.')
        return false;
    while (at < path.size_bytes && memchr(letters, path.data[at], sizeof(letters) - 1) != NULL)
        at++;
    return at == path.size_bytes;
}

/* ---- Path normalization */

/* Returns the unreserved character (RFC 3986 2.3) that is percent-encoded at `at`, or 0. */
static uint8_t unreserved_at(struct bytes path, size_t at)
{
    const int byte = percent_escaped_at(path, at);
    return byte >= 0 && percent_is_kept((uint8_t)byte, "") ? (uint8_t)byte : 0;
}

/* Appends the segment with its slash. Empty and "." segments are dropped, but a trailing slash is
 * kept. */
static void put_segment(struct bytes segment, bool is_last, struct buf *out)
{
    bool is_dot = (segment.size_bytes == 1 && segment.data[0] == '.') ||
                  (segment.size_bytes == 3 && unreserved_at(segment, 0) == '.');
    bool decodes = true;
    if (is_dot)
        segment.size_bytes = 0;
    if (segment.size_bytes > 0 || is_last)
        buf_append_byte(out, '/');
    for (size_t i = 0; i < segment.size_bytes; i++) {
        uint8_t decoded = decodes ? unreserved_at(segment, i) : 0;
        /* Stop decoding after a stray "%", because decoded digits would turn it into a new
         * escape. */
        decodes = decodes && (segment.data[i] != '%' || percent_escaped_at(segment, i) >= 0);
        buf_append_byte(out, decoded != 0 ? decoded : segment.data[i]);
        i += decoded != 0 ? 2 : 0;
    }
}

static bool is_normal(struct bytes path)
{
    for (size_t i = 1; i < path.size_bytes; i++)
        if (path.data[i] == '%' ||
            (path.data[i - 1] == '/' && (path.data[i] == '/' || path.data[i] == '.')))
            return false;
    return true;
}

struct bytes routes_normalize(struct bytes target, struct buf *space)
{
    struct bytes path = path_of(target);
    if (is_normal(path))
        return target;
    for (size_t begin = 1, end = 1; end <= path.size_bytes; end++) {
        if (end < path.size_bytes && path.data[end] != '/')
            continue;
        put_segment((struct bytes){path.data + begin, end - begin}, end == path.size_bytes, space);
        begin = end + 1;
    }
    buf_append(space, target.data + path.size_bytes, target.size_bytes - path.size_bytes);
    return bytes_of_buf(space);
}

/* ---- Paths that servers read differently */

/* What a path may contain unescaped: the characters of RFC 3986 3.3, and those that common clients
 * fail to escape. */
#define PATH_PUNCTUATION "/%!$&'()*+,;=:@[]{}|^\\"

/* Returns the byte at `*at` as a lenient server reads it, and advances `*at` past it. */
static uint8_t take_folded(struct bytes path, size_t *at)
{
    int escaped = percent_escaped_at(path, *at);
    uint8_t byte = escaped >= 0 ? (uint8_t)escaped : path.data[*at];
    *at += escaped >= 0 ? 3 : 1;
    return byte == '\\' ? '/' : byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
}

/* Returns true for what some servers trim: white space in ASCII, Latin-1 or its UTF-8 form. */
static bool is_trimmed(uint8_t byte)
{
    return byte <= ' ' || byte == 0x85 || byte == 0xa0 || byte == 0xc2;
}

bool routes_fold(struct bytes target, struct buf *folded)
{
    struct bytes path = path_of(target);
    size_t segment_at = folded->size_bytes;
    bool in_parameters = false, in_literal_parameters = false, is_unclear = false;
    for (size_t at = 0;;) {
        bool is_end = at == path.size_bytes;
        uint8_t literal = is_end ? '/' : path.data[at];
        /* Jetty and IIS decode "%u002e". */
        is_unclear = is_unclear || (literal == '%' && percent_escaped_at(path, at) < 0);
        uint8_t byte = is_end ? '/' : take_folded(path, &at);
        in_parameters = byte == ';' || byte == '?' || byte == '#' || (in_parameters && byte != '/');
        in_literal_parameters = literal == ';' || (in_literal_parameters && literal != '/');
        /* Only some servers stop at a NUL. Tomcat removes parameters before it decodes. */
        is_unclear = is_unclear || !percent_is_kept(literal, PATH_PUNCTUATION) || byte == 0 ||
                     (in_literal_parameters && byte == '/');
        if (byte != '/') {
            buf_append(folded, &byte, !in_parameters && !is_trimmed(byte));
            continue;
        }
        const char *segment = buf_text(folded) + segment_at;
        is_unclear = is_unclear || string_equal(segment, "/..");
        if (string_equal(segment, "/.") || (string_equal(segment, "/") && !is_end))
            folded->size_bytes = segment_at;
        if (is_end)
            return !is_unclear;
        segment_at = folded->size_bytes;
        buf_append_byte(folded, '/');
    }
}

static bool folded_path_fits(const struct route *route, const struct buf *folded)
{
    return path_fits(&(struct route){.path = route->folded_path, .exact = route->exact},
                     bytes_of_buf(folded));
}

bool routes_is_evasive(const struct route *routes, size_t count, struct bytes host,
                       struct bytes target, const struct route *matched)
{
    struct host_cursor cursor;
    const struct route *route;
    buf_auto_t folded = BUF_INIT;
    bool is_unclear = !routes_fold(target, &folded), is_past = false, is_evasive = false;
    cursor_init(&cursor, routes, count, host);
    while (!is_evasive && (route = cursor_next(&cursor)) != NULL) {
        /* The routes after the match would lose to it, unless it is a default route. */
        is_past = is_past || (route == matched && !is_default(matched));
        if (route->folded_path != NULL && route != matched &&
            (route->access == NULL || route->access != matched->access))
            is_evasive = is_unclear || (!is_past && !path_fits(route, path_of(target)) &&
                                        folded_path_fits(route, &folded));
    }
    return is_evasive;
}

void routes_rewrite(const struct route *route, const char *replacement, bool replaces_all,
                    struct bytes target, struct buf *out)
{
    size_t path_bytes = path_of(target).size_bytes;
    size_t at = replaces_all ? path_bytes : named_bytes(route->path);
    size_t replacement_bytes = strlen(replacement);
    bool ends = replacement_bytes > 0 && replacement[replacement_bytes - 1] == '/';
    buf_append(out, replacement, replacement_bytes);
    if (ends && at < path_bytes && target.data[at] == '/')
        at++;
    buf_append(out, target.data + at, target.size_bytes - at);
}
