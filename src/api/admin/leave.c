/* /shoal/v1/leave. POST makes this node leave the cluster and its agent exit. GET lists the volumes
 * that would be lost, because their only copy is on this node. */
#include <stdlib.h>

#include "api/host/ingress.h"
#include "api/host/node.h"
#include "api/host/volumes.h"
#include "base/memory.h"
#include "src/api/admin/admin.h"
#include "src/api/volumes/only_copy_check.h"

/* Default time to wait for the node's pods to start elsewhere, including image pulls. */
#define MOVE_S_DEFAULT 120
#define MOVE_S_MAX     3600

struct leaving {
    struct api *api;
    struct api_request *request; /* Awaited. The node leaves even if its client disconnects. */
    uint32_t move_ms;
    bool force, keeps_volumes;
};

static void on_reply(void *user, enum error_code code, const char *message, struct bytes object)
{
    struct leaving *leaving = user;
    const struct api_host *host = &leaving->api->host;
    struct api_request *request = request_resume(leaving->request);
    if (request != NULL && code == ERROR_NONE)
        respond_json(request, 200,
                     json_pack("{s:s, s:s}", "kind", "Left", "node", host->node_name));
    else if (request != NULL)
        respond_error(request, code, message);
    mem_free(leaving);
}

static void on_left(void *user, enum error_code code, const char *message, struct bytes object)
{
    const struct api_host *host = &((struct leaving *)user)->api->host;
    on_reply(user, code, message, object);
    if (code == ERROR_NONE)
        host->node->left(host->context);
    else
        host->ingress->resume(host->context);
}

/* If leaving would lose the only copy of a volume, calls `reply` and returns true. Takes ownership
 * of `disk`. */
static bool rejects(struct leaving *leaving, json_t *disk,
                    void (*reply)(void *user, enum error_code code, const char *message,
                                  struct bytes object))
{
    buf_auto_t why = BUF_INIT;
    json_decref(stranded_find(leaving->api, disk, &why));
    json_decref(disk);
    bool rejected = why.size_bytes > 0 && !leaving->keeps_volumes;
    if (rejected)
        reply(leaving, ERROR_CONFLICT, buf_text(&why), (struct bytes){0});
    return rejected;
}

static void on_last_request(void *user)
{
    struct leaving *leaving = user;
    const struct api_host *host = &leaving->api->host;
    const struct core_request request = {
        .verb = CORE_LEAVE, .ack_timeout_ms = leaving->move_ms, .force = leaving->force};
    if (!rejects(leaving, NULL, on_left)) /* A PVC may have been bound here during the drain. */
        host->submit(host->context, &request, on_left, leaving);
}

static void on_measured(void *user, json_t *disk)
{
    struct leaving *leaving = user;
    const struct api_host *host = &leaving->api->host;
    if (!request_is_running(leaving->request)) {
        json_decref(disk);
        on_reply(leaving, ERROR_UNAVAILABLE, "the client has left", (struct bytes){0});
    } else if (!rejects(leaving, disk, on_reply) &&
               !host->ingress->drain(host->context, on_last_request, leaving)) {
        on_reply(leaving, ERROR_CONFLICT, "this node is already leaving", (struct bytes){0});
    }
}

static void on_checked(void *user, json_t *disk)
{
    struct api_request *request = request_resume(user);
    buf_auto_t why = BUF_INIT;
    if (request != NULL) {
        json_t *volumes = stranded_find(request->api, disk, &why);
        respond_json(request, 200,
                     json_pack("{s:s, s:o, s:s*}", "node", request->api->host.node_name, "volumes",
                               volumes, "refusal", why.size_bytes > 0 ? buf_text(&why) : NULL));
    }
    json_decref(disk);
}

static void begin(struct api_request *request, uint32_t move_ms)
{
    struct api *api = request->api;
    struct leaving *leaving = MEM_NEW(struct leaving);
    *leaving = (struct leaving){.api = api,
                                .request = request_await(request, false),
                                .move_ms = move_ms,
                                .force = request_strict_flag(request, "force"),
                                .keeps_volumes = request_strict_flag(request, "keepVolumes")};
    api->host.volumes->measure(api->host.context, on_measured, leaving);
}

void leave_check(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    host->volumes->measure(host->context, on_checked, request_await(request, false));
}

void leave_handle(struct api_request *request)
{
    const char *text = request_query(request, "timeoutSeconds");
    long seconds = text != NULL ? strtol(text, NULL, 10) : MOVE_S_DEFAULT;
    if (seconds < 0 || seconds > MOVE_S_MAX)
        respond_failure(request, 400, "BadRequest", NULL, "timeoutSeconds must be between 0 and %d",
                        MOVE_S_MAX);
    else
        begin(request, (uint32_t)seconds * 1000);
}
