/* Asks the server of an auth-url whether a request may pass (docs/adr/0215). The subrequest is a
 * separate client with a virtual stream, so it is balanced and retried like any request. That
 * stream's functions run in the middle of an exchange, so they only record what has happened. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "routing/forward_auth.h"
#include "src/ingress/http/http_internal.h"

/* A client whose sign-in URL would be longer gets status 401. */
#define SIGNIN_BYTES_MAX ((size_t)16 << 10)

/* The first write is the whole head of the response. The body does not matter. */
static void on_subresponse(void *user, struct bytes data)
{
    struct subrequest *subrequest = user;
    if (subrequest->response.size_bytes > 0)
        return;
    buf_append_bytes(&subrequest->response, data);
    downstream_ready(subrequest->client);
}

static void on_subrequest_end(void *user)
{
    struct subrequest *subrequest = user;
    subrequest->sender = NULL;
    if (subrequest->client != NULL)
        downstream_ready(subrequest->client);
}

static const struct stream_part subrequest_part = {
    .write = on_subresponse, .finish = on_subrequest_end, .close = on_subrequest_end};

/* Returns the server's target and appends the path to request from it, or returns NULL. */
static struct target *find_server(struct downstream *client, const struct route *route,
                                  struct bytes host, struct buf *path)
{
    struct http *http = client->http;
    const struct forward_auth *auth = &route->access->forward;
    if (auth->backend[0] != '\0') {
        buf_append_text(path, auth->path);
        return target_new_unlisted(http, auth->backend, client->target->timeout_ms);
    }
    size_t count = http->found_count;
    const struct route *routes = routes_at(http->routes, &count, route->ip);
    const struct route *found = forward_auth_find_route(routes, count, route, host);
    struct target *target = found != NULL ? found->target : NULL;
    if (target != NULL && target->replacement != NULL)
        routes_rewrite(found, target->replacement, target->replaces_all,
                       bytes_of_string(auth->path), path);
    else
        buf_append_text(path, auth->path);
    return target;
}

bool subrequest_begin(struct downstream *client, const struct route *route,
                      const struct http1_head *head, const struct http1_client *from)
{
    struct http *http = client->http;
    const struct forward_auth *auth = &route->access->forward;
    buf_auto_t path = BUF_INIT;
    struct subrequest *subrequest = MEM_NEW(struct subrequest);
    client->subrequest = subrequest;
    subrequest->client = client;
    subrequest->response_fields = mem_strdup(auth->response_fields);
    buf_init(&subrequest->signin, SIGNIN_BYTES_MAX);
    forward_auth_write_signin(auth, head, from->secure, &subrequest->signin);
    struct stream *stream = stream_new_part(http->loop, &subrequest_part, subrequest);
    /* The request has no pod while it waits, so its slot also covers the subrequest. */
    struct downstream *sender =
        downstream_begin(http, stream, client->charge, client->secure, client->address);
    subrequest->sender = sender;
    struct target *server = find_server(client, route, head->host, &path);
    if (server == NULL)
        return false;
    sender->connection = client->connection;
    sender->idempotent = true;
    sender->asks_access = true;
    sender->head_only = string_equal(auth->method, "HEAD");
    forward_auth_write_request(auth, head, from, bytes_of_buf(&path), &sender->sent);
    shedding_note_request(client);
    shedding_note_request(sender);
    exchange_begin_internal(sender, server);
    return true;
}

/* The sender is newer than its client and so precedes it in `http.clients`. A walk of that list may
 * therefore free the client. */
static void cancel_subrequest(struct subrequest *subrequest)
{
    if (subrequest->client != NULL)
        downstream_unready(subrequest->client);
    subrequest->client = NULL;
    if (subrequest->sender != NULL)
        downstream_free(subrequest->sender);
}

void subrequest_free(struct subrequest *subrequest)
{
    if (subrequest == NULL)
        return;
    cancel_subrequest(subrequest);
    mem_free(subrequest->response_fields);
    buf_fini(&subrequest->signin);
    buf_fini(&subrequest->response);
    mem_free(subrequest);
}

static void deny_request(struct downstream *client, unsigned status, const struct http1_head *head)
{
    const struct buf *signin = &client->subrequest->signin;
    buf_auto_t fields = BUF_INIT;
    exchange_choose(client, client->target); /* A canary must not count this request. */
    if (status != 401 && status != 403) {
        downstream_respond(client, 500, "The authentication server of this Ingress has failed.");
        return;
    }
    forward_auth_copy_fields(head, "set-cookie,www-authenticate", &fields);
    if (status == 401 && signin->size_bytes > 0 && !signin->overflowed) {
        buf_printf(&fields, "Location: %s\r\n", buf_text(signin));
        status = 302;
    }
    downstream_respond_with(client, status, "The authentication server has denied the request.",
                            buf_text(&fields));
}

void subrequest_conclude(struct downstream *client)
{
    static struct http1_head head; /* Static because it is large; never used reentrantly. */
    struct subrequest *subrequest = client->subrequest;
    struct clearance *clearance = &client->clearance;
    cancel_subrequest(subrequest);
    const bool has_head = http1_read_response(bytes_of_buf(&subrequest->response),
                                              bytes_of_string("HEAD"), &head) == HTTP1_COMPLETE;
    if (!has_head || head.status / 100 != 2) {
        deny_request(client, has_head ? head.status : 0, &head);
        return;
    }
    /* If the endpoint's server was asked before, the model's own server overrides it. */
    buf_clear(&clearance->identity);
    buf_clear(&clearance->cookies);
    forward_auth_copy_fields(&head, subrequest->response_fields, &clearance->identity);
    forward_auth_copy_fields(&head, "set-cookie", &clearance->cookies);
    buf_fini(&subrequest->signin);
    buf_fini(&subrequest->response);
    downstream_admit(client);
}
