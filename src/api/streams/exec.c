#include "src/api/streams/exec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/auth/authorize.h"
#include "src/api/streams/channels.h"
#include "src/api/streams/streams.h"

#define SIZE_BYTES_MAX 128

static const struct api_host *host_of(const struct exec_session *session)
{
    return &session->request->api->host;
}

static const struct api_host_exec *operations_of(const struct exec_session *session)
{
    const struct api_host *host = host_of(session);
    return session->kind == API_EXEC_BUILD ? host->builds : host->exec;
}

bool exec_has_channel(const struct api_request *request, enum exec_channel channel)
{
    static const char *const flags[] = {[EXEC_INPUT] = "stdin",
                                        [EXEC_OUTPUT] = "stdout",
                                        [EXEC_ERROR] = "stderr",
                                        [EXEC_SIZE] = "tty"};
    /* A terminal has only one output. */
    return channel == EXEC_STATUS || (request_flag(request, flags[channel]) &&
                                      !(channel == EXEC_ERROR && request_flag(request, "tty")));
}

/* ---- Output to the client */

static void on_output(void *user, bool is_error, struct bytes data)
{
    struct exec_session *session = user;
    const enum exec_channel channel = is_error ? EXEC_ERROR : EXEC_OUTPUT;
    if (exec_has_channel(session->request, channel))
        session->wire->send(session->wire_state, channel, data);
}

static void session_pause(void *state, bool paused)
{
    struct exec_session *session = state;
    if (session->exec != NULL)
        operations_of(session)->pause(host_of(session)->context, session->exec, paused);
}

static json_t *status_of(int exit_code, const struct error *error)
{
    char code[16];
    TEXT_FORMAT(code, "%d", exit_code);
    /* The response's headers have been sent by now, so the cause is in the Status. */
    if (error != NULL)
        return json_pack(
            "{s:{}, s:s, s:o, s:s, s:o*, s:i}", "metadata", "status", "Failure", "message",
            present_text(bytes_of_string(error->message)), "reason", "InternalError", "details",
            cause_name(error->cause) != NULL
                ? json_pack("{s:[{s:s}]}", "causes", "reason", cause_name(error->cause))
                : NULL,
            "code", 500);
    if (exit_code == 0)
        return json_pack("{s:{}, s:s}", "metadata", "status", "Success");
    return json_pack("{s:{}, s:s, s:s+, s:s, s:{s:[{s:s, s:s}]}}", "metadata", "status", "Failure",
                     "message", "command terminated with non-zero exit code: ", code, "reason",
                     "NonZeroExitCode", "details", "causes", "reason", "ExitCode", "message", code);
}

/* Reports how the process ended. The subprotocols before v4 report only failures, as plain text. */
static void send_status(struct exec_session *session, const json_t *status)
{
    if (session->protocol[0] == 'v' && session->protocol[1] >= '4') {
        MEM_AUTO char *text = json_dump_text(status, JSON_COMPACT);
        session->wire->send(session->wire_state, EXEC_STATUS, bytes_of_string(text));
    } else if (field_at(status, "message") != NULL) {
        session->wire->send(session->wire_state, EXEC_STATUS,
                            bytes_of_string(field_text(status, "message")));
    }
}

static void on_ended(void *user, int exit_code, const struct error *error)
{
    struct exec_session *session = user;
    json_auto_t *status = status_of(exit_code, error);
    session->exec = NULL;
    send_status(session, status);
    exec_end(session);
}

static void session_fini(void *state)
{
    struct exec_session *session = state;
    if (session->exec != NULL)
        operations_of(session)->close(host_of(session)->context, session->exec);
    session->wire->free(session->wire_state);
    buf_fini(&session->size);
}

void exec_end(struct exec_session *session)
{
    if (session->wire->end != NULL)
        session->wire->end(session->wire_state);
    respond_raw_end(session->request);
}

/* ---- Input from the client */

static void on_input_sent(void *user)
{
    struct exec_session *session = user;
    request_pause_input(session->request, false);
}

static void resize(struct exec_session *session)
{
    const struct api_host *host = host_of(session);
    json_auto_t *size = json_parse_buf(&session->size);
    json_int_t columns = json_integer_value(json_object_get(size, "Width"));
    json_int_t rows = json_integer_value(json_object_get(size, "Height"));
    if (rows > 0 && rows <= UINT16_MAX && columns > 0 && columns <= UINT16_MAX)
        operations_of(session)->resize(host->context, session->exec, (uint16_t)rows,
                                       (uint16_t)columns);
    buf_clear(&session->size);
}

void exec_receive(struct exec_session *session, enum exec_channel channel, struct bytes data,
                  bool last)
{
    const struct api_host *host = host_of(session);
    if (channel == EXEC_INPUT) {
        operations_of(session)->write(host->context, session->exec, data);
        if (last)
            operations_of(session)->end_input(host->context, session->exec);
        if (operations_of(session)->queued_bytes(host->context, session->exec) >= WRITE_AHEAD_BYTES)
            request_pause_input(session->request, true);
    } else if (channel == EXEC_SIZE) {
        buf_append_bytes(&session->size, data);
        if (last)
            resize(session);
    }
}

/* ---- Starting a session */

/* Returns the name of the parameter whose values become `argv`. */
static const char *argv_parameter(const struct api_request *request, enum api_exec_kind kind)
{
    if (kind != API_EXEC_RUN)
        return "path";
    return exec_has_settings(request) ? "run" : "command";
}

void exec_begin(struct exec_session *session)
{
    const struct api_host *host = host_of(session);
    const struct api_request *request = session->request;
    struct error error = ERROR_INIT;
    MEM_AUTO const char **argv = MEM_NEW_ARRAY(const char *, request->queries_count + 1);
    MEM_AUTO const char **env = MEM_NEW_ARRAY(const char *, request->queries_count + 1);
    const struct api_exec_callbacks callbacks = {
        .user = session,
        .on_output = on_output,
        .on_input_sent = on_input_sent,
        .on_ended = on_ended,
    };
    struct api_exec_options options = {
        .kind = session->kind,
        .input = request_flag(request, "stdin"),
        .container = target_container(request),
        .argv = argv,
        .terminal = request_flag(request, "tty"),
        .cluster_wide = request_flag(request, "clusterWide"),
        .reads_cluster_cache = request_flag(request, "clusterCache"),
    };
    if (session->kind == API_EXEC_RUN && exec_has_settings(request))
        exec_read_settings(request, env, &options);
    const char *words = argv_parameter(request, session->kind);
    for (size_t i = 0; i < request->queries_count && session->kind != API_EXEC_ATTACH; i++)
        if (string_equal(request->queries[i].name, words))
            argv[options.argv_count++] = request->queries[i].value;
    if (session->kind == API_EXEC_COPY_IN) {
        argv[1] = request_query(request, "copy");
        options.argv_count = string_equal(argv[1], "update") ? 2 : 1;
    }
    bool begun = operations_of(session)->open(host->context, session->pod_uid, &options, &callbacks,
                                              &session->exec, &error) == 0;
    if (!begun)
        on_ended(session, -1, &error);
    else if (!request_flag(request, "stdin"))
        operations_of(session)->end_input(host->context, session->exec);
}

/* Responds with an error if it returns NULL. */
static const char *choose_protocol(struct api_request *request)
{
    static const char *const newest[] = {"v5.channel.k8s.io", NULL};
    static const char *const websocket[] = {CHANNEL_PROTOCOLS_V4, "channel.k8s.io",
                                            "base64.channel.k8s.io", NULL};
    static const char *const spdy[] = {"v4.channel.k8s.io", "v3.channel.k8s.io",
                                       "v2.channel.k8s.io", "channel.k8s.io", NULL};
    if (upgrade_kind(request) == UPGRADE_SPDY)
        return upgrade_choose(request, spdy);
    /* kube-apiserver serves v5 itself, and leaves only the others to the client's preference. */
    return upgrade_choose(request, upgrade_find(request, newest) != NULL ? newest : websocket);
}

void exec_serve(struct api_request *request, const struct wire_assignment *assignment,
                enum api_exec_kind kind)
{
    const char *protocol =
        kind == API_EXEC_BUILD || target_check_container(request) ? choose_protocol(request) : NULL;
    if (protocol == NULL)
        return;
    if (!exec_has_channel(request, EXEC_INPUT) && !exec_has_channel(request, EXEC_OUTPUT) &&
        !exec_has_channel(request, EXEC_ERROR)) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "you must specify at least 1 of stdin, stdout, stderr");
        return;
    }
    if (kind != API_EXEC_ATTACH && kind != API_EXEC_BUILD &&
        request_query(request, argv_parameter(request, kind)) == NULL) {
        respond_failure(request, 400, "BadRequest", NULL,
                        kind == API_EXEC_RUN ? "a command is required"
                                             : "a path to copy is required");
        return;
    }
    struct exec_session *session =
        request_suspend(request, sizeof(*session),
                        (struct pending){.release = session_fini, .pause = session_pause});
    session->request = request;
    session->protocol = protocol;
    session->kind = kind;
    ARRAY_COPY(session->pod_uid, assignment->pod_uid);
    buf_init(&session->size, SIZE_BYTES_MAX);
    upgrade_accept(request, protocol);
    if (upgrade_kind(request) == UPGRADE_SPDY)
        exec_spdy(session);
    else
        exec_websocket(session);
}

/* Also serves `shoal cp` ("copy=out&path=/etc/hosts") and `shoal up --watch` ("copy=update"), which
 * need the same permission as exec. */
static void serve_exec(struct api_request *request, const struct wire_assignment *assignment)
{
    const char *copy = request_query(request, "copy");
    if (copy == NULL)
        exec_serve(request, assignment, API_EXEC_RUN);
    else if (STRING_IS_ONE_OF(copy, "out", "in", "update"))
        exec_serve(request, assignment, copy[0] == 'o' ? API_EXEC_COPY_OUT : API_EXEC_COPY_IN);
    else
        respond_failure(request, 400, "BadRequest", NULL,
                        "copy must be \"in\", \"out\" or \"update\"");
}

void exec_handle(struct api_request *request, const struct resource_path *path)
{
    if (!exec_has_settings(request) || exec_allows_settings(request))
        target_route(request, path, "exec", "no command can run in it", serve_exec);
}

static void serve_attach(struct api_request *request, const struct wire_assignment *assignment)
{
    exec_serve(request, assignment, API_EXEC_ATTACH);
}

void attach_handle(struct api_request *request, const struct resource_path *path)
{
    target_route(request, path, "attach", "there is nothing to attach to", serve_attach);
}
