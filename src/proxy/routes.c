#include "proxy/routes.h"

#include <stdlib.h>
#include <string.h>

/* By host; longer paths first; of the same path the exact one first. */
static int compare_places(const struct route *a, const struct route *b)
{
    int order = strcmp(a->host, b->host);
    if (order != 0)
        return order;
    size_t a_bytes = strlen(a->path), b_bytes = strlen(b->path);
    if (a_bytes != b_bytes)
        return a_bytes > b_bytes ? -1 : 1;
    order = strcmp(a->path, b->path);
    if (order != 0)
        return order;
    return a->exact == b->exact ? 0 : a->exact ? -1 : 1;
}

static int compare(const void *left, const void *right)
{
    const struct route *a = left, *b = right;
    if ((a->rules != NULL) != (b->rules != NULL))
        return a->rules != NULL ? 1 : -1;
    int order = compare_places(a, b);
    return order != 0 ? order : a->order < b->order ? -1 : a->order > b->order;
}

size_t routes_sort(struct route *routes, size_t count)
{
    size_t found_count = count, route = 0;
    if (count > 0)
        qsort(routes, count, sizeof(routes[0]), compare);
    while (found_count > 0 && routes[found_count - 1].rules != NULL)
        found_count--;
    for (size_t i = found_count; i < count; i++) {
        while (route < found_count && compare_places(&routes[route], &routes[i]) < 0)
            route++;
        if (route < found_count && compare_places(&routes[route], &routes[i]) == 0 &&
            routes[route].canary == NULL && strcmp(routes[route].owner, routes[i].owner) == 0)
            routes[route].canary = &routes[i];
    }
    return found_count;
}

/* "/a/" is "/a" (Ingress, pathType Prefix). */
static size_t named_bytes(const char *path)
{
    size_t size_bytes = strlen(path);
    while (size_bytes > 0 && path[size_bytes - 1] == '/')
        size_bytes--;
    return size_bytes;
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

static const struct route *find_of_host(const struct route *routes, size_t count, const char *host,
                                        struct bytes path)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(routes[middle].host, host) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < count && strcmp(routes[low].host, host) == 0; low++)
        if (path_fits(&routes[low], path))
            return &routes[low];
    return NULL;
}

/* In lower case, without port and without the dot at the end. */
static void clean_host(struct bytes host, char text[static ROUTE_HOST_BYTES_MAX])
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

const struct route *routes_find(const struct route *routes, size_t count, struct bytes host,
                                struct bytes target)
{
    char name[ROUTE_HOST_BYTES_MAX];
    const uint8_t *query =
        target.size_bytes > 0 ? memchr(target.data, '?', target.size_bytes) : NULL;
    struct bytes path = {target.data, query ? (size_t)(query - target.data) : target.size_bytes};
    const struct route *route = NULL;
    clean_host(host, name);
    if (name[0] != '\0' && name[0] != '*')
        route = find_of_host(routes, count, name, path);
    char *dot = strchr(name, '.');
    if (route == NULL && dot != NULL && dot != name) {
        dot[-1] = '*';
        route = find_of_host(routes, count, dot - 1, path);
    }
    return route != NULL ? route : find_of_host(routes, count, "", path);
}

void routes_rewrite(const struct route *route, const char *replacement, bool replaces_all,
                    struct bytes target, struct buf *out)
{
    const uint8_t *query = memchr(target.data, '?', target.size_bytes);
    size_t path_bytes = query != NULL ? (size_t)(query - target.data) : target.size_bytes;
    size_t at = replaces_all ? path_bytes : named_bytes(route->path);
    if (replacement == NULL) {
        buf_append(out, target.data, target.size_bytes);
        return;
    }
    size_t replacement_bytes = strlen(replacement);
    bool ends = replacement_bytes > 0 && replacement[replacement_bytes - 1] == '/';
    buf_append(out, replacement, replacement_bytes);
    if (ends && at < path_bytes && target.data[at] == '/')
        at++;
    buf_append(out, target.data + at, target.size_bytes - at);
}
