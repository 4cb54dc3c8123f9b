/* Applies a route to the head of a request, and writes the head that its pod gets. */
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "src/ingress/http/http_internal.h"

bool request_head_is_idempotent(struct bytes method)
{
    static const char *const methods[] = {"GET", "HEAD", "OPTIONS", "PUT", "DELETE"};
    for (size_t i = 0; i < ARRAY_LENGTH(methods); i++)
        if (http1_equals_nocase(method, methods[i]))
            return true;
    return false;
}

void request_head_write(struct downstream *client, const struct http1_head *head,
                        struct http1_client from, const struct route *route, struct bytes normal)
{
    buf_auto_t target = BUF_INIT, type = BUF_INIT;
    const struct target *options = route != NULL ? route->target : NULL;
    const char *hidden_fields = access_hidden_fields(route != NULL ? route->access : NULL);
    if (hidden_fields != NULL)
        buf_printf(&client->clearance.hidden_fields, "%s,", hidden_fields);
    if (client->state == CLIENT_MODEL)
        models_write_type(client, &type);
    if (type.size_bytes > 0)
        buf_append_text(&client->clearance.hidden_fields, "content-type,");
    from.hidden_fields = buf_text(&client->clearance.hidden_fields);
    if (options != NULL && options->replacement != NULL)
        routes_rewrite(route, options->replacement, options->replaces_all, normal, &target);
    else if (route != NULL && route->model != NULL)
        buf_append_bytes(&target, normal);
    buf_clear(&client->sent);
    http1_forward_request(head, &from, target.size_bytes > 0 ? bytes_of_buf(&target) : head->target,
                          &client->sent);
    http1_add_fields(&client->sent, bytes_of_buf(&type));
}

bool request_head_apply_cors(struct downstream *client, const struct route *route,
                             const struct http1_head *head)
{
    if (route->cors == NULL || client->state == CLIENT_MODEL ||
        !cors_write_edits(route->cors, head, &client->clearance.cors_edits))
        return false;
    if (route->model != NULL) /* Ollama would reject the origin, which it does not know. */
        buf_append_text(&client->clearance.hidden_fields, "origin,");
    return bytes_equal_string(head->method, "OPTIONS");
}

bool request_head_needs_https(const struct downstream *client, const struct route *route,
                              const struct http1_head *head)
{
    const struct target *target = route->target;
    if (target->redirect == INGRESS_REDIRECT_NONE || routes_is_acme_challenge(head->target))
        return false;
    return target->redirect == INGRESS_REDIRECT_ALL ||
           certificates_cover(client->http->certificates, route->owner, head->host,
                              route->host[0] == '\0');
}

bool request_head_may_leave_route(const struct route *route, struct bytes target)
{
    buf_auto_t folded = BUF_INIT;
    const struct target *options = route->target;
    return (strlen(route->path) > 1 || options->replacement != NULL) &&
           !routes_fold(target, &folded);
}
