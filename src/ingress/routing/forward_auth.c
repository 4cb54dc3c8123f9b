/* Finds the server of an `auth-url`, and writes the request to it. */
#include "routing/forward_auth.h"

#include <string.h>

#include "base/ascii.h"
#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"

/* Fields from which some server learns what was requested, so a client must not supply them. */
#define DESCRIBING_FIELDS                                                                          \
    "host,x-original-url,x-original-uri,x-original-method,x-forwarded-uri,x-forwarded-method,"     \
    "x-auth-request-redirect,x-sent-from"

const struct route *forward_auth_find_route(const struct route *routes, size_t count,
                                            const struct route *route, struct bytes host)
{
    const struct forward_auth *auth = &route->access->forward;
    char requested[ROUTE_HOST_BYTES_MAX], named[ROUTE_HOST_BYTES_MAX];
    routes_clean_host(host, requested);
    routes_clean_host(auth->host[0] != '\0' ? bytes_of_string(auth->host) : host, named);
    const struct route *found =
        routes_find(routes, count, bytes_of_string(named), bytes_of_string(auth->path), NULL);
    if (found == NULL || found->is_guest || !string_equal(found->owner, route->owner) ||
        (found->access != NULL && access_restricts(found->access)))
        return NULL;
    /* If the server's Ingress is deleted, a catch-all route must not take its place: many
     * applications respond to any path with status 200. */
    const bool is_specific = strlen(found->path) > 1 ||
                             (!string_equal(named, requested) && string_equal(found->host, named));
    return is_specific ? found : NULL;
}

/* Appends the host in the form by which the request was routed, so that the server cannot take it
 * for another. */
static void put_routed_host(struct bytes host, bool with_port, struct buf *out)
{
    char name[ROUTE_HOST_BYTES_MAX];
    size_t port = host.size_bytes;
    while (port > 0 && is_digit((char)host.data[port - 1]))
        port--;
    const bool has_port = port > 0 && port < host.size_bytes && host.data[port - 1] == ':';
    routes_clean_host(host, name);
    if (name[0] == '[')
        buf_append(out, host.data, has_port ? port - 1 : host.size_bytes);
    else
        buf_append_text(out, name);
    if (has_port && with_port)
        buf_append(out, host.data + port - 1, host.size_bytes - port + 1);
}

static void put_variable(struct bytes name, const struct http1_head *head, bool is_secure,
                         struct buf *out)
{
    if (bytes_equal_string(name, "host"))
        put_routed_host(head->host, false, out);
    else if (bytes_equal_string(name, "http_host") || bytes_equal_string(name, "best_http_host"))
        put_routed_host(head->host, true, out);
    else if (bytes_equal_string(name, "scheme") || bytes_equal_string(name, "pass_access_scheme"))
        buf_append_text(out, is_secure ? "https" : "http");
    else if (bytes_equal_string(name, "request_uri"))
        buf_append_bytes(out, head->target);
    else if (bytes_equal_string(name, "escaped_request_uri"))
        percent_escape_except(out, head->target, "");
    else if (bytes_equal_string(name, "request_method"))
        buf_append_bytes(out, head->method);
}

static void expand_variables(const char *text, const struct http1_head *head, bool is_secure,
                             struct buf *out)
{
    while (*text != '\0' && !out->overflowed) {
        size_t length = strcspn(text, "$");
        buf_append(out, text, length);
        text += length;
        if (*text != '$')
            return;
        length = strspn(++text, "abcdefghijklmnopqrstuvwxyz_");
        put_variable((struct bytes){(const uint8_t *)text, length}, head, is_secure, out);
        text += length;
    }
}

void forward_auth_write_signin(const struct forward_auth *auth, const struct http1_head *head,
                               bool is_secure, struct buf *out)
{
    expand_variables(auth->signin, head, is_secure, out);
}

void forward_auth_write_request(const struct forward_auth *auth, const struct http1_head *head,
                                const struct http1_client *from, struct bytes target,
                                struct buf *out)
{
    buf_auto_t host = BUF_INIT, fields = BUF_INIT;
    struct http1_head request = *head;
    struct http1_client client = *from;
    request.method = bytes_of_string(auth->method);
    request.body = HTTP1_BODY_NONE;
    request.body_bytes = 0;
    request.upgrades = request.is_1_0 = false;
    put_routed_host(head->host, true, &host);
    client.host = bytes_of_buf(&host);
    client.hidden_fields = DESCRIBING_FIELDS;
    http1_forward_request(&request, &client, target, out);
    buf_printf(&fields, "Host: %s\r\n", auth->host[0] != '\0' ? auth->host : buf_text(&host));
    expand_variables("X-Original-URL: $scheme://$http_host$request_uri\r\n"
                     "X-Original-URI: $request_uri\r\n"
                     "X-Original-Method: $request_method\r\n"
                     "X-Auth-Request-Redirect: $request_uri\r\n"
                     "X-Sent-From: nginx-ingress-controller\r\n",
                     head, from->secure, &fields);
    http1_add_fields(out, bytes_of_buf(&fields));
}

void forward_auth_copy_fields(const struct http1_head *head, const char *names, struct buf *out)
{
    for (size_t i = 0; i < head->fields_count; i++) {
        const struct http1_field *field = &head->fields[i];
        if (http1_list_has(bytes_of_string(names), field->name))
            buf_printf(out, "%.*s: %.*s\r\n", BYTES_ARGS(field->name), BYTES_ARGS(field->value));
    }
}
