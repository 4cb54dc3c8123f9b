/* Serves pod logs, either locally or by forwarding the request to the pod's node. */
#include <stdlib.h>
#include <string.h>

#include "api/host/logs.h"
#include "base/array.h"
#include "base/bytes.h"
#include "model/units/rfc3339.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/upgrade.h"
#include "src/api/streams/streams.h"

#define READ_BYTES ((size_t)32 << 10)

/* ---- Local logs */

struct local_log {
    struct api_request *request;
    void *log;            /* NULL if it could not be opened. */
    struct buf why_none;  /* The error to return if the log is empty. May be empty. */
    const char *protocol; /* The WebSocket subprotocol; NULL for a plain response. */
};

static void local_fini(void *state)
{
    struct local_log *local = state;
    struct api *api = local->request->api;
    if (local->log != NULL)
        api->host.logs->close(api->host.context, local->log);
    buf_fini(&local->why_none);
}

static void end(struct local_log *local)
{
    struct api_request *request = local->request;
    if (request->response.is_chunked)
        respond_end(request);
    else if (local->why_none.size_bytes > 0)
        respond_failure(request, 400, "BadRequest", NULL, "%s", buf_text(&local->why_none));
    else
        respond(request, 200, "text/plain", (struct bytes){.data = NULL});
}

static void put_head(struct api_request *request, const char *protocol)
{
    const struct bytes none = {.data = NULL};
    if (protocol == NULL) {
        respond_begin(request, 200, "text/plain");
        return;
    }
    const bool is_base64 = strstr(protocol, "base64.") != NULL;
    upgrade_begin_messages(request, protocol, is_base64 ? MESSAGES_BASE64 : MESSAGES_BINARY);
    /* As in Kubernetes, the first message is empty. */
    upgrade_send_frame(request, is_base64 ? WEBSOCKET_TEXT : WEBSOCKET_BINARY, none, none);
}

static bool pump(void *user)
{
    struct local_log *local = user;
    const struct api_host *host = &local->request->api->host;
    enum api_log_state state = API_LOG_MORE;
    struct error error = ERROR_INIT;
    buf_auto_t text = BUF_INIT;
    if (host->logs->read(host->context, local->log, &text, READ_BYTES, &state, &error) < 0) {
        buf_printf(&text, "shoal: cannot read the rest of the log: %s\n", error.message);
        state = API_LOG_END;
    }
    /* A WebSocket client needs the handshake even if the log is empty. */
    if (!local->request->response.is_chunked &&
        (text.size_bytes > 0 || state == API_LOG_WAIT ||
         (local->protocol != NULL && local->why_none.size_bytes == 0)))
        put_head(local->request, local->protocol);
    respond_chunk(local->request, bytes_of_buf(&text));
    if (state == API_LOG_END)
        end(local);
    return state == API_LOG_MORE;
}

static void local_more(void *user)
{
    request_produce(user);
}

static int64_t number(const struct api_request *request, const char *name, int64_t otherwise)
{
    const char *text = request_query(request, name);
    return text != NULL ? strtoll(text, NULL, 10) : otherwise;
}

/* ---- Explaining an empty log */

static void append_reason(struct buf *why, struct bytes reason, struct bytes message)
{
    const struct bytes parts[] = {reason, message};
    for (size_t i = 0; i < 2; i++)
        if (parts[i].size_bytes > 0) {
            buf_append_text(why, ": ");
            buf_append(why, parts[i].data, parts[i].size_bytes);
        }
}

/* Returns the status of the requested container, or NULL if it has none yet. */
static const struct wire_container_status *find_container(const struct wire_assignment *assignment,
                                                          const char *name)
{
    for (size_t i = 0; i < assignment->containers_count; i++)
        if (name != NULL ? bytes_equal_string(assignment->containers[i].name, name)
                         : !assignment->containers[i].init)
            return &assignment->containers[i];
    return NULL;
}

/* Sets `why` to the reason that a container never ran and so has no logs. Leaves it empty if the
 * container ran. */
static void explain_none(const struct wire_assignment *assignment, const char *container,
                         struct buf *why)
{
    const struct wire_container_status *status = find_container(assignment, container);
    struct bytes pod = assignment->pod_name;
    if (assignment->containers_count == 0) {
        buf_printf(why, "pod %.*s has not started, so it has no logs yet", BYTES_ARGS(pod));
        append_reason(why, assignment->reason, assignment->message);
        return;
    }
    if (status == NULL)
        return;
    bool failed = bytes_equal_string(status->reason, "StartError") ||
                  bytes_equal_string(status->last_reason, "StartError");
    bool waits =
        status->state == WIRE_CONTAINER_STATE_WAITING && status->last_reason.size_bytes == 0;
    if (!failed && !waits)
        return;
    buf_printf(why, "container %.*s of pod %.*s %s", BYTES_ARGS(status->name), BYTES_ARGS(pod),
               failed ? "could not start, so it has no logs"
                      : "has not started, so it has no logs yet");
    append_reason(why, status->reason, status->message);
}

/* ---- Log options */

static const char *const log_protocols[] = {"binary.k8s.io", "base64.binary.k8s.io", "", NULL};

/* Responds with an error if the options are invalid in Kubernetes. */
static bool check_options(struct api_request *request)
{
    static const struct {
        const char *name;
        int min;
    } numbers[] = {{"tailLines", 0}, {"limitBytes", 1}, {"sinceSeconds", 1}};
    for (size_t i = 0; i < ARRAY_LENGTH(numbers); i++) {
        const char *name = numbers[i].name, *text = request_query(request, name);
        char *rest = NULL;
        if (text == NULL)
            continue;
        const long long value = strtoll(text, &rest, 10);
        if (rest == text || *rest != '\0')
            respond_failure(request, 400, "BadRequest", NULL, "%s must be a number", name);
        else if (value < numbers[i].min)
            respond_failure(request, 422, "Invalid", NULL, "%s must be at least %d", name,
                            numbers[i].min);
    }
    if (request_query(request, "sinceSeconds") != NULL &&
        request_query(request, "sinceTime") != NULL)
        respond_failure(request, 422, "Invalid", NULL,
                        "at most one of sinceTime and sinceSeconds may be specified");
    return request_is_running(request) && (upgrade_kind(request) != UPGRADE_WEBSOCKET ||
                                           upgrade_choose(request, log_protocols) != NULL);
}

bool logs_read_since(struct api_request *request, wall_ms_t *ret_wall_ms)
{
    const char *since = request_query(request, "sinceTime");
    int64_t since_s = number(request, "sinceSeconds", 0);
    wall_ms_t now_ms = api_now(request->api).wall_ms;
    int64_t time_s = 0;
    int32_t microseconds = 0;
    if (since != NULL && since[0] != '\0' &&
        !model_time_parse(since, false, &time_s, &microseconds)) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "sinceTime must be a time such as 2026-01-31T12:00:00Z, not %s", since);
        return false;
    }
    *ret_wall_ms = time_s > 0 ? (wall_ms_t)time_s * 1000 : 0;
    if (since_s > 0 && (uint64_t)since_s < now_ms / 1000 &&
        now_ms - (uint64_t)since_s * 1000 > *ret_wall_ms)
        *ret_wall_ms = now_ms - (uint64_t)since_s * 1000;
    return true;
}

/* Parses the log options. Sends an error response and returns false if they are invalid. */
static bool read_options(struct api_request *request, struct api_log_options *ret_options)
{
    wall_ms_t since_wall_ms = 0;
    if (!logs_read_since(request, &since_wall_ms) || !check_options(request))
        return false;
    *ret_options = (struct api_log_options){
        .container = target_container(request),
        .follow = request_flag(request, "follow"),
        .previous = request_flag(request, "previous"),
        .timestamps = request_flag(request, "timestamps"),
        .tail_lines = number(request, "tailLines", -1),
        .all_attempts = request_flag(request, "restarts"),
        .since_wall_ms = since_wall_ms,
        .limit_bytes = (uint64_t)number(request, "limitBytes", 0),
    };
    return true;
}

static struct local_log *begin(struct api_request *request)
{
    struct local_log *local = request_suspend(
        request, sizeof(*local), (struct pending){.release = local_fini, .produce = pump});
    local->request = request;
    if (upgrade_kind(request) == UPGRADE_WEBSOCKET)
        local->protocol = upgrade_find(request, log_protocols);
    request_produce(request);
    return local;
}

static void serve_local(struct api_request *request, const struct wire_assignment *assignment)
{
    struct api *api = request->api;
    struct error error = ERROR_INIT;
    struct api_log_options options;
    if (!read_options(request, &options) || !target_check_container(request))
        return;
    struct local_log *local = begin(request);
    if (!options.previous)
        explain_none(assignment, options.container, &local->why_none);
    if (api->host.logs->open(api->host.context, assignment->pod_uid, &options, local_more, request,
                             &local->log, &error) == 0)
        return;
    if (local->why_none.size_bytes > 0 && error.code != ERROR_INVALID)
        respond_failure(request, 400, "BadRequest", NULL, "%s", buf_text(&local->why_none));
    else if (options.previous &&
             error.code == ERROR_NOT_FOUND) /* 404 means that the pod is gone. */
        respond_failure(request, 400, "BadRequest", NULL, "%s", error.message);
    else
        respond_with_error(request, &error);
}

void logs_serve_archive(struct api_request *request, const char *namespace_name,
                        const char *archive)
{
    struct api *api = request->api;
    struct error error = ERROR_INIT;
    struct api_log_options options;
    if (!read_options(request, &options))
        return;
    if (api->host.logs->open_archive(api->host.context, namespace_name, archive, &options,
                                     &begin(request)->log, &error) < 0)
        respond_with_error(request, &error);
}

/* ---- Finding the pod's node */

void logs_handle(struct api_request *request, const struct resource_path *path)
{
    struct wire_assignment assignment;
    if (request_query(request, "archive") != NULL)
        logs_find_archive(request, path);
    else if (!pods_assignment(request->api, path->namespace_name, path->name, &assignment))
        logs_find_terminated(request, path);
    else
        target_serve(request, &assignment, serve_local);
}
