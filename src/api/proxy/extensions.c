/* Forwards requests to extensions. The request is built again from what the API has parsed, so the
 * extension sees the URL that was authorized, and none of the client's credentials or X-Remote
 * headers. */
#include <string.h>

#include "api/peer_target.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/percent.h"
#include "base/text.h"
#include "http1/request.h"
#include "model/encoding/json_field.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/auth/authorize.h"
#include "src/api/calls/destination.h"
#include "src/api/peers/peer_request.h"
#include "src/api/proxy/proxy.h"
#include "src/api/request/upgrade.h"

const struct extension *extension_of_request(struct api_request *request)
{
    const size_t at = string_has_prefix(request->path, "/openapi/v3/") ? 2 : 0;
    if (request->parts_count < at + 3 || !string_equal(request->parts[at], "apis") ||
        (at > 0 && request->route == NULL))
        return NULL;
    return extensions_find(request->api, request->parts[at + 1], request->parts[at + 2]);
}

static void add_target(const struct api_request *request, struct buf *head)
{
    peer_target_auto_t target = PEER_TARGET("");
    for (size_t i = 0; i < request->parts_count; i++)
        peer_target_segment(&target, request->parts[i]);
    for (size_t i = 0; i < request->queries_count; i++)
        peer_target_query(&target, request->queries[i].name, request->queries[i].value);
    http1_request_begin(head, http1_method_str(request->method), NULL, "%s",
                        buf_text(&target.text));
}

static void add_header(struct buf *head, const char *name, const char *value)
{
    (void)http1_request_field(head, name, value[0] != '\0' ? value : NULL);
}

/* An owner's rights may come from the way it connects, which an access review cannot see. */
static void add_user(const struct access_user *user, struct buf *head)
{
    json_auto_t *info = access_present_user(user);
    const json_t *groups = json_object_get(info, "groups");
    add_header(head, "X-Remote-User", field_text(info, "username"));
    JSON_ARRAY_FOREACH (group, groups)
        add_header(head, "X-Remote-Group", json_text(group));
    if (access_is_owner(user))
        add_header(head, "X-Remote-Group", AGGREGATION_MASTERS);
    JSON_OBJECT_FOREACH (key, values, json_object_get(info, "extra")) {
        buf_append_text(head, "X-Remote-Extra-");
        percent_escape(head, key);
        buf_printf(head, ": %s\r\n", json_text(json_array_get(values, 0)));
    }
}

static void add_upgrade(const struct api_request *request, struct buf *head)
{
    const bool is_websocket = request->websocket_key.size_bytes > 0;
    struct bytes offer;
    add_header(head, "Connection", "Upgrade");
    add_header(head, "Upgrade", buf_text(&request->upgrade));
    add_header(head, "Sec-WebSocket-Key", buf_text(&request->websocket_key));
    add_header(head, "Sec-WebSocket-Version", is_websocket ? "13" : "");
    for (const char *at = buf_text(&request->subprotocols); upgrade_next_offer(&at, &offer);)
        buf_printf(head, "%s: %.*s\r\n",
                   is_websocket ? "Sec-WebSocket-Protocol" : "X-Stream-Protocol-Version",
                   BYTES_ARGS(offer));
}

static void format_head(const struct api_request *request, const char *host, struct buf *head)
{
    add_target(request, head);
    add_header(head, "Host", host);
    add_header(head, "Accept", buf_text(&request->accept));
    add_header(head, "Content-Type", buf_text(&request->content_type));
    add_header(head, "User-Agent", buf_text(&request->user_agent));
    add_user(&request->user, head);
    if (peer_request_upgrades(request))
        add_upgrade(request, head);
    else
        add_header(head, "Connection", "close");
    http1_request_end(head, HTTP1_BODY_SIZED, request->body.size_bytes);
}

static void respond_unavailable(struct api_request *request, const struct extension *extension)
{
    respond_failure(request, 503, "ServiceUnavailable", NULL,
                    "the server is currently unable to handle the request: APIService %s.%s is not "
                    "available",
                    extension->version, extension->group);
}

/* Clients read the discovery of all groups, so it must not wait for any one server. */
static void respond_discovery(struct api_request *request, const struct extension *extension)
{
    if (extension->resources == NULL)
        respond_unavailable(request, extension);
    else
        respond_json(request, 200,
                     json_pack("{s:s, s:s, s:o, s:O}", "kind", "APIResourceList", "apiVersion",
                               "v1", "groupVersion",
                               json_sprintf("%s/%s", extension->group, extension->version),
                               "resources", extension->resources));
}

static void forward(struct api_request *request, const struct extension *extension)
{
    const struct call_server server = {.config = extension->spec, .as_front_proxy = true};
    struct call_destination destination;
    struct error error = ERROR_INIT;
    buf_auto_t head = BUF_INIT;
    if (call_destination_init(&destination, request->api, &server, &error) < 0) {
        respond_unavailable(request, extension);
    } else {
        const struct api_https_target target = call_destination_target(&destination);
        format_head(request, target.authority, &head);
        proxy_exchange_extension(request, &target, &head);
    }
    call_destination_fini(&destination);
}

void extension_serve(struct api_request *request, const struct extension *extension)
{
    static const char *const verbs[] = {"watch", "proxy", NULL};
    /* The server would take this segment for the verb, which is not what was authorized. */
    if (request->url.resource != NULL && string_in_list(request->parts[3], verbs))
        respond_failure(request, 400, "BadRequest", NULL,
                        "paths that begin with /%s are not supported", request->parts[3]);
    else if (!extension->is_available)
        respond_unavailable(request, extension);
    else if (request->parts_count == 3 && request->method == HTTP1_GET)
        respond_discovery(request, extension);
    else
        forward(request, extension);
}
