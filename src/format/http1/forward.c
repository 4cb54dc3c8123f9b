/* Writes forwarded heads, redirects and error responses. */
#include "http1/forward.h"

#include <limits.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "src/format/http1/find_last.h"

/* Fields that are hop-by-hop or regenerated. */
static const char *const dropped[] = {"connection",        "keep-alive",     "proxy-connection",
                                      "upgrade",           "content-length", "transfer-encoding",
                                      "proxy-authenticate"};
/* Client fields that are removed or replaced. "Proxy" would become HTTP_PROXY in a CGI program
 * (httpoxy, CVE-2016-5385). */
static const char *const replaced[] = {"expect",
                                       "proxy",
                                       "x-forwarded-scheme",
                                       "x-scheme",
                                       "x-original-forwarded-for",
                                       "x-original-forwarded-host",
                                       "te",
                                       "proxy-authorization",
                                       "forwarded",
                                       "x-forwarded-for",
                                       "x-forwarded-host",
                                       "x-forwarded-port",
                                       "x-forwarded-proto",
                                       "x-real-ip"};

static bool is_one_of(struct bytes name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (http1_equals_nocase(name, names[i]))
            return true;
    return false;
}

/* Returns true if the field is in `replaced` or in the list `hidden`. '_' counts as '-', because
 * CGI and WSGI servers treat "X_Real_IP" as "X-Real-IP". PHP does the same with '.'. */
static bool is_replaced(struct bytes name, const char *hidden)
{
    uint8_t dashed[64];
    if (name.size_bytes > sizeof(dashed))
        return false;
    for (size_t i = 0; i < name.size_bytes; i++)
        dashed[i] = name.data[i] == '_' || name.data[i] == '.' ? '-' : name.data[i];
    name.data = dashed;
    return is_one_of(name, replaced, ARRAY_LENGTH(replaced)) ||
           (hidden != NULL && http1_list_has(bytes_of_string(hidden), name));
}

/* Returns true if a Connection field lists `name`, which makes it hop-by-hop. Host is exempt. */
static bool is_named_by_connection(const struct http1_head *head, struct bytes name)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, "connection") &&
            http1_list_has(head->fields[i].value, name))
            return !http1_equals_nocase(name, "host");
    return false;
}

bool http1_is_hop_by_hop(const struct http1_head *head, struct bytes name)
{
    static const char *const of_requests[] = {"expect", "proxy", "proxy-authorization", "te"};
    return is_one_of(name, dropped, ARRAY_LENGTH(dropped)) ||
           is_one_of(name, of_requests, ARRAY_LENGTH(of_requests)) ||
           is_named_by_connection(head, name);
}

static bool is_withheld(const struct http1_client *client, struct bytes name)
{
    if (client->is_proxied && http1_equals_nocase(name, "forwarded"))
        return false;
    return is_replaced(name, client->hidden_fields);
}

/* `client` is NULL for a response. */
static void put_fields(const struct http1_head *head, const struct http1_client *client,
                       struct buf *out)
{
    for (size_t i = 0; i < head->fields_count; i++) {
        const struct http1_field *field = &head->fields[i];
        if (is_one_of(field->name, dropped, ARRAY_LENGTH(dropped)) ||
            (client != NULL && is_withheld(client, field->name)) ||
            is_named_by_connection(head, field->name))
            continue;
        buf_append_bytes(out, field->name);
        buf_append_text(out, ": ");
        buf_append_bytes(out, field->value);
        buf_append_text(out, "\r\n");
    }
}

static void put_upgrade(const struct http1_head *head, struct buf *out)
{
    buf_append_text(out, "Connection: Upgrade\r\nUpgrade: ");
    buf_append_bytes(out, head->protocol);
    buf_append_text(out, "\r\n");
}

static const struct http1_field *find_field(const struct http1_head *head, const char *name)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, name))
            return &head->fields[i];
    return NULL;
}

static void put_field(const char *name, struct bytes value, struct buf *out)
{
    buf_append_text(out, name);
    buf_append_text(out, ": ");
    buf_append_bytes(out, value);
    buf_append_text(out, "\r\n");
}

/* Copies the fields named `from` under another name. */
static void put_renamed(const struct http1_head *head, const char *from, const char *to,
                        struct buf *out)
{
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, from))
            put_field(to, head->fields[i].value, out);
}

/* Writes the fields that ingress-nginx adds. */
static void put_forwarded(const struct http1_head *head, const struct http1_client *client,
                          struct buf *out)
{
    const struct bytes scheme = bytes_of_string(client->secure ? "https" : "http");
    unsigned default_port = client->secure ? 443 : 80;
    put_field("X-Forwarded-For", bytes_of_string(client->address), out);
    put_field("X-Real-IP", bytes_of_string(client->address), out);
    put_field("X-Forwarded-Proto", scheme, out);
    put_field("X-Forwarded-Scheme", scheme, out);
    put_field("X-Scheme", scheme, out);
    buf_printf(out, "X-Forwarded-Port: %u\r\n", client->port != 0 ? client->port : default_port);
    if (find_field(head, "x-request-id") == NULL)
        put_field("X-Request-ID", bytes_of_string(client->request_id), out);
    if (client->host.size_bytes > 0)
        put_field("X-Forwarded-Host", client->host, out);
    put_renamed(head, "x-forwarded-for", "X-Original-Forwarded-For", out);
    put_renamed(head, "x-forwarded-host", "X-Original-Forwarded-Host", out);
}

void http1_forward_request(const struct http1_head *head, const struct http1_client *client,
                           struct bytes target, struct buf *out)
{
    buf_append_bytes(out, head->method);
    buf_append_byte(out, ' ');
    buf_append_bytes(out, target);
    /* Keep HTTP/1.0, so that the pod sends no chunks, which such a client cannot read. */
    buf_append_text(out, head->is_1_0 ? " HTTP/1.0\r\n" : " HTTP/1.1\r\n");
    put_fields(head, client, out);
    put_forwarded(head, client, out);
    if (head->upgrades)
        put_upgrade(head, out);
    if (head->body == HTTP1_BODY_CHUNKED)
        buf_append_text(out, "Transfer-Encoding: chunked\r\n");
    else if (head->body_bytes > 0 || find_field(head, "content-length") != NULL)
        buf_printf(out, "Content-Length: %llu\r\n", (unsigned long long)head->body_bytes);
    buf_append_text(out, "\r\n");
}

void http1_add_fields(struct buf *head, struct bytes fields)
{
    if (fields.size_bytes == 0)
        return;
    head->size_bytes -= strlen("\r\n");
    buf_append_bytes(head, fields);
    buf_append_text(head, "\r\n");
}

/* Returns the offset after the line that starts at `at`. */
static size_t line_end(const struct buf *head, size_t at)
{
    const uint8_t *end = memchr(head->data + at, '\n', head->size_bytes - at);
    return end != NULL ? (size_t)(end + 1 - head->data) : head->size_bytes;
}

static void remove_fields(struct buf *head, const char *name, size_t name_bytes)
{
    size_t kept = line_end(head, 0);
    for (size_t at = kept, end; at < head->size_bytes; at = end) {
        end = line_end(head, at);
        if (end - at > name_bytes && head->data[at + name_bytes] == ':' &&
            strncasecmp((const char *)head->data + at, name, name_bytes) == 0)
            continue;
        memmove(head->data + kept, head->data + at, end - at);
        kept += end - at;
    }
    head->size_bytes = kept;
}

bool http1_edit_fields(struct buf *head, const char *edits)
{
    size_t lines_count = 0;
    head->size_bytes -= strlen("\r\n");
    for (const char *end; (end = strchr(edits, '\n')) != NULL; edits = end + 1) {
        if (edits[0] == '-')
            remove_fields(head, edits + 1, (size_t)(end - edits - 1));
        else if (edits[0] == '+')
            buf_printf(head, "%.*s\r\n", (int)(end - edits - 1), edits + 1);
    }
    for (size_t at = line_end(head, 0); at < head->size_bytes; at = line_end(head, at))
        lines_count++;
    buf_append_text(head, "\r\n");
    return lines_count <= HTTP1_FIELDS_MAX && head->size_bytes <= HTTP1_HEAD_BYTES_MAX;
}

void http1_forward_response(const struct http1_head *head, enum http1_persistence persistence,
                            struct buf *out)
{
    buf_printf(out, "HTTP/1.1 %u ", head->status);
    buf_append_bytes(out, head->reason);
    buf_append_text(out, "\r\n");
    put_fields(head, NULL, out);
    if (head->upgrades)
        put_upgrade(head, out);
    else if (persistence == HTTP1_CLOSE)
        buf_append_text(out, "Connection: close\r\n");
    else if (persistence == HTTP1_KEEP_ALIVE)
        buf_append_text(out, "Connection: keep-alive\r\n");
    /* Keep these fields even without a body: a 304, or a response to HEAD, still declares the
     * length. */
    if (head->body == HTTP1_BODY_CHUNKED)
        buf_append_text(out, "Transfer-Encoding: chunked\r\n");
    else if (find_field(head, "content-length") != NULL)
        buf_printf(out, "Content-Length: %llu\r\n", (unsigned long long)head->body_bytes);
    buf_append_text(out, "\r\n");
}

/* Returns the last item of the last field with this name, which the nearest proxy wrote. */
static struct bytes last_item(const struct http1_head *head, const char *name)
{
    struct bytes value = bytes_of_string("");
    for (size_t i = 0; i < head->fields_count; i++)
        if (http1_equals_nocase(head->fields[i].name, name))
            value = head->fields[i].value;
    size_t start = value.size_bytes;
    while (start > 0 && strchr(", \t", value.data[start - 1]) == NULL)
        start--;
    return (struct bytes){value.data + start, value.size_bytes - start};
}

/* Returns the first item of X-Forwarded-Host, the host that the client requested. It is empty if
 * that is not a host name or an address, with an optional port. */
static struct bytes forwarded_host(const struct http1_head *head)
{
    static const char characters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:[]";
    const struct http1_field *field = find_field(head, "x-forwarded-host");
    struct bytes value = field != NULL ? field->value : (struct bytes){0};
    size_t end = 0;
    while (end < value.size_bytes && strchr(characters, value.data[end]) != NULL)
        end++;
    return (struct bytes){value.data, end == value.size_bytes || value.data[end] == ',' ? end : 0};
}

/* Returns 0 if the text is not a port number. */
static uint16_t parse_port(struct bytes text)
{
    unsigned port = 0;
    for (size_t i = 0; i < text.size_bytes && port <= UINT16_MAX; i++)
        port = is_digit((char)text.data[i]) ? 10 * port + (unsigned)(text.data[i] - '0') : UINT_MAX;
    return port <= UINT16_MAX ? (uint16_t)port : 0;
}

void http1_trust_forwarded(const struct http1_head *head, struct http1_client *client)
{
    const struct bytes scheme = last_item(head, "x-forwarded-proto"), host = forwarded_host(head);
    uint16_t port = parse_port(last_item(head, "x-forwarded-port"));
    client->is_proxied = true;
    if (http1_equals_nocase(scheme, "https") || http1_equals_nocase(scheme, "http")) {
        client->secure = http1_equals_nocase(scheme, "https");
        client->port = 0;
    }
    if (host.size_bytes > 0)
        client->host = host;
    if (port != 0)
        client->port = port;
}

void http1_redirect(const struct http1_location *to, bool closes, struct buf *out)
{
    struct bytes host = to->host;
    const uint8_t *colon = find_last(host, ':');
    const uint8_t *bracket = find_last(host, ']');
    if (colon != NULL && (bracket == NULL || bracket < colon))
        host.size_bytes = (size_t)(colon - host.data);
    buf_printf(out, "HTTP/1.1 %u %s\r\nLocation: %s://", to->status, http1_reason(to->status),
               to->secure ? "https" : "http");
    buf_append_bytes(out, host);
    if (to->port != 0 && to->port != (to->secure ? 443 : 80))
        buf_printf(out, ":%u", to->port);
    buf_append_bytes(out, to->target);
    buf_printf(out, "\r\nContent-Length: 0\r\n%s\r\n", closes ? "Connection: close\r\n" : "");
}

void http1_write_response_with(unsigned status, const char *text, const char *fields, bool closes,
                               bool with_body, struct buf *out)
{
    const char *reason = http1_reason(status);
    /* The body also has three status digits, a space and two newlines. */
    size_t size_bytes = strlen(reason) + strlen(text) + 6;
    buf_printf(out, "HTTP/1.1 %u %s\r\n%s", status, reason, fields);
    buf_printf(out, "Content-Type: text/plain; charset=utf-8\r\nContent-Length: %zu\r\n%s\r\n",
               size_bytes, closes ? "Connection: close\r\n" : "");
    if (with_body)
        buf_printf(out, "%03u %s\n%s\n", status, reason, text);
}

void http1_write_response(unsigned status, const char *text, bool closes, bool with_body,
                          struct buf *out)
{
    http1_write_response_with(status, text, "", closes, with_body, out);
}
