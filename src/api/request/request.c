/* Parses the path and query string of a request. */
#include <string.h>
#include <strings.h>

#include "api/token.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/percent.h"
#include "base/share.h"
#include "base/text.h"
#include "src/api/request/request.h"
#include "wire/codec.h"

#define UNAUTHENTICATED_QUERIES_MAX 16

void request_clear(struct api_request *request)
{
    mem_free(request->target);
    mem_free(request->path);
    mem_free(request->tail);
    mem_free(request->subject_name);
    for (size_t i = 0; i < request->parts_count; i++)
        mem_free(request->parts[i]);
    for (size_t i = 0; i < request->queries_count; i++) {
        mem_free(request->queries[i].name);
        mem_free(request->queries[i].value);
    }
    mem_free(request->queries);
    buf_fini(&request->fields);
    buf_fini(&request->host);
    buf_fini(&request->upgrade);
    buf_fini(&request->websocket_key);
    buf_fini(&request->subprotocols);
    mem_free(request->websocket);
    buf_fini(&request->content_type);
    buf_fini(&request->accept);
    buf_fini(&request->if_none_match);
    buf_fini(&request->authorization);
    buf_fini(&request->on_behalf);
    buf_fini(&request->peer_groups);
    buf_fini(&request->creators);
    buf_fini(&request->unconfirmed);
    buf_fini(&request->forwarded_for);
    buf_fini(&request->audit_id);
    buf_fini(&request->as_user);
    buf_fini(&request->as_group);
    buf_fini(&request->user_agent);
    buf_fini(&request->confirm);
    json_decref(request->trust.host_ports);
    buf_fini(&request->body);
    json_decref(request->duplicates);

    buf_fini(&request->response.headers);
    buf_fini(&request->response.raw);
    buf_fini(&request->response.body);
}

/* The result must be valid UTF-8, because it is used in lookups, sent to peers and quoted in
 * responses. */
static char *decode(struct api_request *request, const char *text, size_t size_bytes, bool query)
{
    struct buf decoded = BUF_INIT;
    size_t length = 0;
    (void)percent_unescape(&decoded, (struct bytes){(const uint8_t *)text, size_bytes}, query);
    if (!wire_is_text(bytes_of_buf(&decoded)))
        request->malformed = "contains %-encoded bytes that are NUL or not valid UTF-8";
    return (char *)buf_take(&decoded, &length);
}

/* Returns an error for an invalid segment, or NULL. Paths are never normalized, to avoid
 * ambiguity. */
static const char *segment_problem(const char *segment)
{
    if (segment[0] == '\0')
        return "has two slashes in a row";
    if (STRING_IS_ONE_OF(segment, ".", ".."))
        return "has a path segment \".\" or \"..\"";
    for (; *segment != '\0'; segment++)
        if (*segment == '/' || (uint8_t)*segment < ' ' || *segment == 0x7f)
            return "has an encoded slash or a control character in its path";
    return NULL;
}

void request_parse_path(struct api_request *request, const char *path, size_t size_bytes)
{
    const char *end = path + size_bytes;
    buf_auto_t joined = BUF_INIT;
    if (size_bytes == 0 || path[0] != '/')
        request->malformed = "has a path that does not begin with a slash";
    /* Ignore one trailing slash, because the Python client requests "/version/" and "/apis/". */
    while (request->malformed == NULL && end - path > 1) {
        const char *begin = path + 1, *slash = memchr(begin, '/', (size_t)(end - begin));
        path = slash != NULL ? slash : end;
        if (request->parts_count == PATH_PARTS_MAX) {
            request->malformed = "has too many path segments";
            break;
        }
        char *segment = decode(request, begin, (size_t)(path - begin), false);
        request->parts[request->parts_count++] = segment;
        if (request->malformed == NULL)
            request->malformed = segment_problem(segment);
        buf_printf(&joined, "/%s", segment);
    }
    bool usable = request->malformed == NULL && joined.size_bytes > 0;
    request->path = mem_strdup(usable ? buf_text(&joined) : "/");
}

static void parse_query(struct api_request *request, const char *query, size_t count_max)
{
    const char *end = query + strlen(query);
    while (query < end && request->queries_count < count_max) {
        const char *ampersand = memchr(query, '&', (size_t)(end - query));
        const char *stop = ampersand != NULL ? ampersand : end;
        const char *equals = memchr(query, '=', (size_t)(stop - query));
        const char *name_end = equals != NULL ? equals : stop;
        MEM_GROW(request->queries, request->queries_count, request->queries_capacity);
        struct query *item = &request->queries[request->queries_count++];
        item->name = decode(request, query, (size_t)(name_end - query), true);
        item->value = equals != NULL
                          ? decode(request, equals + 1, (size_t)(stop - equals - 1), true)
                          : mem_strdup("");
        query = stop + 1;
    }
    request->unparsed_query = query < end ? query : NULL;
}

void request_finish_query(struct api_request *request)
{
    if (request->unparsed_query != NULL)
        parse_query(request, request->unparsed_query, SIZE_MAX);
}

/* Returns the length of the path of a proxy subresource at the start of `target`, or 0. The path
 * must be spelled without percent-encoding, except for the names. */
static size_t proxy_path_bytes(const char *target)
{
    static const char *const patterns[] = {"/api/v1/namespaces/*/pods/*/proxy",
                                           "/api/v1/namespaces/*/services/*/proxy",
                                           "/api/v1/nodes/*/proxy"};
    for (size_t i = 0; i < ARRAY_LENGTH(patterns); i++) {
        const char *at = target, *pattern = patterns[i];
        for (; *pattern == '*' || (*pattern != '\0' && *pattern == *at); pattern++)
            at += *pattern == '*' ? strcspn(at, "/?") : 1;
        if (*pattern == '\0' && (*at == '\0' || *at == '/' || *at == '?'))
            return (size_t)(at - target);
    }
    return 0;
}

void request_parse_target(struct api_request *request, const char *target)
{
    size_t proxy_bytes = proxy_path_bytes(target);
    size_t path_bytes = proxy_bytes > 0 ? proxy_bytes : strcspn(target, "?");
    const char *rest = target + path_bytes;
    request_parse_path(request, target, path_bytes);
    if (proxy_bytes > 0)
        request->tail = mem_strdup(rest);
    else if (*rest == '?')
        parse_query(request, rest + 1,
                    request->client.needs_auth ? UNAUTHENTICATED_QUERIES_MAX : SIZE_MAX);
}

const char *request_query(const struct api_request *request, const char *name)
{
    for (size_t i = 0; i < request->queries_count; i++)
        if (string_equal(request->queries[i].name, name))
            return request->queries[i].value;
    return NULL;
}

const char *request_query_text(const struct api_request *request, const char *name)
{
    const char *value = request_query(request, name);
    return string_or_empty(value);
}

void request_override_query(struct api_request *request, const char *name, const char *value)
{
    MEM_GROW(request->queries, request->queries_count, request->queries_capacity);
    memmove(request->queries + 1, request->queries,
            request->queries_count++ * sizeof(*request->queries));
    request->queries[0] = (struct query){mem_strdup(name), mem_strdup(value)};
}

bool request_flag(const struct api_request *request, const char *name)
{
    const char *value = request_query(request, name);
    return value != NULL && strcasecmp(value, "false") != 0 && !string_equal(value, "0");
}

bool request_strict_flag(const struct api_request *request, const char *name)
{
    const char *value = request_query(request, name);
    return value != NULL && (strcasecmp(value, "true") == 0 || string_equal(value, "1"));
}

/* The typical size of a parsed JSON value with its key, apart from the bytes of a string. */
#define VALUE_BYTES 128

size_t request_json_bytes(json_t *value)
{
    size_t size_bytes = value != NULL ? VALUE_BYTES + json_string_length(value) : 0;
    JSON_ARRAY_FOREACH (item, value)
        size_bytes += request_json_bytes(item);
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at))
        size_bytes += request_json_bytes(json_object_iter_value(at));
    return size_bytes;
}

const struct model_legacy_version *view_old_version(const struct api_request *request,
                                                    const struct model_kind_info *kind)
{
    const struct resource_url *url = &request->url;
    return url->resource != NULL ? model_kind_legacy_version(kind, url->group, url->version) : NULL;
}

enum upgrade_kind upgrade_kind(const struct api_request *request)
{
    const char *upgrade = buf_text(&request->upgrade);
    if (strcasecmp(upgrade, "websocket") == 0 && request->method == HTTP1_GET &&
        request->websocket_key.size_bytes > 0)
        return UPGRADE_WEBSOCKET;
    return strcasecmp(upgrade, "SPDY/3.1") == 0 ? UPGRADE_SPDY : UPGRADE_NONE;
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

uint64_t access_tenant(const struct api_request *request)
{
    const struct access_user *user = &request->user;
    if (request->client.local || user->role == ACCESS_NOBODY || access_is_owner(user))
        return 0;
    /* A user of the identity provider can have the name of a namespace. */
    const uint64_t tenant = share_tenant(tenant_of(user));
    return user->groups[0] != '\0' ? hash64_pair(tenant, 0) | 1 : tenant;
}
