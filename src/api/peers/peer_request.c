#include "src/api/peers/peer_request.h"

#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"
#include "http1/request.h"
#include "model/object/harm.h"
#include "src/api/request/upgrade.h"
#include "src/api/write/stages.h"

struct head {
    struct buf text;
    bool invalid;
};

static void add_header(struct head *head, const char *name, const char *value)
{
    if (!http1_request_field(&head->text, name, value))
        head->invalid = true;
}

bool peer_request_upgrades(const struct api_request *request)
{
    return upgrade_kind(request) != UPGRADE_NONE && request->body.size_bytes == 0;
}

static void add_upgrade(struct head *head, const struct api_request *request)
{
    buf_auto_t offers = BUF_INIT; /* Without the client's token, which no other node may see. */
    struct bytes offer;
    for (const char *at = buf_text(&request->subprotocols); upgrade_next_offer(&at, &offer);)
        buf_printf(&offers, "%s%.*s", offers.size_bytes > 0 ? "," : "", BYTES_ARGS(offer));
    /* Add "close", so that the peer closes the tunnel if it does not switch protocols. */
    add_header(head, "Connection", "Upgrade, close");
    if (request->tail != NULL) { /* The other headers are in `fields`. */
        add_header(head, "Upgrade", buf_text(&request->upgrade));
        return;
    }
    if (upgrade_kind(request) == UPGRADE_SPDY) {
        add_header(head, "Upgrade", "SPDY/3.1");
        add_header(head, "X-Stream-Protocol-Version", buf_text(&offers));
        return;
    }
    add_header(head, "Upgrade", "websocket");
    add_header(head, "Sec-WebSocket-Version", "13");
    add_header(head, "Sec-WebSocket-Key", buf_text(&request->websocket_key));
    add_header(head, "Sec-WebSocket-Protocol", buf_text(&offers));
}

/* Adds the headers that the API itself reads. */
static void add_own_headers(struct head *head, const struct api_request *request)
{
    if (request->accept.size_bytes > 0)
        add_header(head, "Accept", buf_text(&request->accept));
    if (request->user_agent.size_bytes > 0) /* The default field manager's name. */
        add_header(head, "User-Agent", buf_text(&request->user_agent));
    if (request->confirm.size_bytes > 0)
        add_header(head, MODEL_CONFIRM_HEADER, MODEL_CONFIRM_VALUE);
    add_header(head, "Content-Type", buf_text(&request->content_type));
}

static void add_client(struct head *head, const struct api_request *request)
{
    const bool upgrades = peer_request_upgrades(request);
    char creators[CREATORS_TEXT_BYTES];
    buf_auto_t user = BUF_INIT, groups = BUF_INIT;
    access_format(&request->user, &user);
    add_header(head, "Shoal-User", buf_text(&user));
    ACCESS_GROUPS_FOREACH (group, &request->user)
        percent_append(&groups, groups.size_bytes > 0 ? "," : "", group);
    if (groups.size_bytes > 0)
        add_header(head, "Shoal-Groups", buf_text(&groups));
    if (request->user.creators.count > 0 && request->tail == NULL)
        add_header(head, "Shoal-Creators", creators_format(&request->user.creators, creators));
    if (request->client.needs_auth && request->write != NULL && !request->write->is_confirmed)
        add_header(head, "Shoal-Unconfirmed", "true");
    buf_append_text(&head->text, buf_text(&request->fields));
    if (request->audit_id.size_bytes > 0)
        add_header(head, "Audit-ID", buf_text(&request->audit_id));
    if (upgrades)
        add_upgrade(head, request);
    else
        add_header(head, "Connection", "close");
    if (request->tail == NULL)
        add_own_headers(head, request);
    http1_request_end(&head->text, upgrades ? HTTP1_BODY_NONE : HTTP1_BODY_SIZED,
                      request->body.size_bytes);
    buf_append_bytes(&head->text, bytes_of_buf(&request->body));
}

int peer_request_send(struct api *api, uint64_t node, const struct peer_request *outgoing,
                      const struct api_peer_callbacks *callbacks, void **ret_peer,
                      struct error *error)
{
    const struct api_host *host = &api->host;
    const struct api_request *client = outgoing->client;
    const char *target = peer_target_text(outgoing->target);
    struct head head = {.text = BUF_INIT, .invalid = target == NULL};
    const char *tail = client != NULL ? client->tail : NULL;
    const char *method = outgoing->method != NULL ? outgoing->method : "GET";
    http1_request_begin(&head.text, client != NULL ? http1_method_str(client->method) : method,
                        NULL, "%s%s", string_or_empty(target), string_or_empty(tail));
    add_header(&head, "Host",
               tail != NULL && client->host.size_bytes > 0 ? buf_text(&client->host) : "shoal");
    if (client != NULL) {
        add_client(&head, client);
    } else {
        add_header(&head, "Connection", "close");
        http1_request_end_with(&head.text, outgoing->body);
    }
    int result = head.invalid || head.text.overflowed
                     ? error_set(error, ERROR_INVALID,
                                 "cannot forward the request: its path or a header contains "
                                 "characters that HTTP does not allow")
                     : host->peers->open(host->context, node, callbacks, ret_peer, error);
    /* Write errors are reported through `on_closed`. */
    if (result == 0)
        (void)host->peers->write(host->context, *ret_peer, bytes_of_buf(&head.text), error);
    buf_fini(&head.text);
    return result;
}
