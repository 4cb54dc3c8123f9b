#include "exec.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "access.h"
#include "base/memory.h"
#include "kinds.h"
#include "upgrade.h"

#define SIZE_BYTES_MAX 128

static const struct api_host *host_of(const struct exec_talk *talk)
{
    return &talk->connection->api->host;
}

/* ---- Output to the client */

static void on_output(void *user, bool is_error, struct bytes data)
{
    struct exec_talk *talk = user;
    const struct api_transport *transport = &talk->connection->transport;
    talk->wire->send(talk->wire_state, is_error ? EXEC_ERROR : EXEC_OUTPUT, data);
    if (transport->queued_bytes(transport->context) >= WRITE_AHEAD_BYTES)
        host_of(talk)->exec_pause(host_of(talk)->context, talk->exec, true);
}

static void talk_writable(void *state)
{
    struct exec_talk *talk = state;
    if (talk->exec != NULL)
        host_of(talk)->exec_pause(host_of(talk)->context, talk->exec, false);
}

static json_t *status_of(int exit_code, const struct error *error)
{
    char code[16];
    (void)snprintf(code, sizeof(code), "%d", exit_code);
    if (error != NULL)
        return json_pack(
            "{s:{}, s:s, s:o, s:s, s:i}", "metadata", "status", "Failure", "message",
            present_text((struct bytes){(const uint8_t *)error->message, strlen(error->message)}),
            "reason", "InternalError", "code", 500);
    if (exit_code == 0)
        return json_pack("{s:{}, s:s}", "metadata", "status", "Success");
    return json_pack("{s:{}, s:s, s:s+, s:s, s:{s:[{s:s, s:s}]}}", "metadata", "status", "Failure",
                     "message", "command terminated with non-zero exit code: ", code, "reason",
                     "NonZeroExitCode", "details", "causes", "reason", "ExitCode", "message", code);
}

static void free_talk(struct exec_talk *talk)
{
    if (talk->wire != NULL)
        talk->wire->free(talk->wire_state);
    buf_fini(&talk->size);
    mem_free(talk);
}

static void on_ended(void *user, int exit_code, const struct error *error)
{
    struct exec_talk *talk = user;
    struct api_connection *connection = talk->connection;
    json_t *status = status_of(exit_code, error);
    char *text = json_dumps(status, JSON_COMPACT);
    talk->wire->send(talk->wire_state, EXEC_STATUS,
                     (struct bytes){(const uint8_t *)text, strlen(text)});
    talk->wire->end(talk->wire_state);
    free(text);
    json_decref(status);
    free_talk(talk);
    respond_raw_end(connection);
}

static void talk_abandon(void *state)
{
    struct exec_talk *talk = state;
    if (talk->exec != NULL)
        host_of(talk)->exec_close(host_of(talk)->context, talk->exec);
    free_talk(talk);
}

void exec_hang_up(struct exec_talk *talk)
{
    struct api_connection *connection = talk->connection;
    talk->wire->end(talk->wire_state);
    connection->ongoing = (struct ongoing){.state = NULL};
    talk_abandon(talk);
    respond_raw_end(connection);
}

/* ---- Input from the client */

static void pause_client(struct exec_talk *talk, bool paused)
{
    const struct api_transport *transport = &talk->connection->transport;
    if (talk->paused != paused)
        transport->pause(transport->context, paused);
    talk->paused = paused;
}

static void on_input_taken(void *user)
{
    pause_client(user, false);
}

static void resize(struct exec_talk *talk)
{
    const struct api_host *host = host_of(talk);
    json_t *size = json_loadb(buf_text(&talk->size), talk->size.size_bytes, 0, NULL);
    json_int_t columns = json_integer_value(json_object_get(size, "Width"));
    json_int_t rows = json_integer_value(json_object_get(size, "Height"));
    if (rows > 0 && rows <= UINT16_MAX && columns > 0 && columns <= UINT16_MAX)
        host->exec_resize(host->context, talk->exec, (uint16_t)rows, (uint16_t)columns);
    json_decref(size);
    buf_clear(&talk->size);
}

void exec_take(struct exec_talk *talk, enum exec_channel channel, struct bytes data, bool last)
{
    const struct api_host *host = host_of(talk);
    if (channel == EXEC_INPUT) {
        host->exec_write(host->context, talk->exec, data);
        if (last)
            host->exec_end_input(host->context, talk->exec);
        if (host->exec_queued_bytes(host->context, talk->exec) >= WRITE_AHEAD_BYTES)
            pause_client(talk, true);
    } else if (channel == EXEC_SIZE) {
        buf_append(&talk->size, data.data, data.size_bytes);
        if (last)
            resize(talk);
    }
}

/* ---- Starting a session */

bool exec_begin(struct exec_talk *talk)
{
    const struct api_host *host = host_of(talk);
    const struct request *request = &talk->connection->request;
    struct error error = ERROR_INIT;
    const char **argv = MEM_NEW_ARRAY(const char *, request->queries_count + 1);
    const struct api_exec_callbacks callbacks = {
        .user = talk,
        .on_output = on_output,
        .on_input_taken = on_input_taken,
        .on_ended = on_ended,
    };
    struct api_exec_options options = {
        .kind = talk->kind,
        .input = request_flag(request, "stdin"),
        .container = request_query(request, "container"),
        .argv = argv,
        .terminal = request_flag(request, "tty"),
    };
    const char *words = talk->kind == API_EXEC_RUN ? "command" : "path";
    for (size_t i = 0; i < request->queries_count && talk->kind != API_EXEC_ATTACH; i++)
        if (strcmp(request->queries[i].name, words) == 0)
            argv[options.argv_count++] = request->queries[i].value;
    bool begun = host->exec_open(host->context, talk->pod_uid, &options, &callbacks, &talk->exec,
                                 &error) == 0;
    mem_free(argv);
    if (!begun) {
        talk->connection->ongoing = (struct ongoing){.state = NULL};
        on_ended(talk, -1, &error);
    } else if (!request_flag(request, "stdin")) {
        host->exec_end_input(host->context, talk->exec);
    }
    return begun;
}

static void serve(struct api_connection *connection, const struct wire_claim *claim,
                  enum api_exec_kind kind)
{
    static const char *const protocols[] = {"v5.channel.k8s.io", "v4.channel.k8s.io"};
    const struct request *request = &connection->request;
    const char *protocol = upgrade_choose(request, protocols, 2);
    if (protocol == NULL) {
        respond_failure(connection, 400, "BadRequest", NULL,
                        "this request requires WebSocket or SPDY/3.1 with v4 or v5.channel.k8s.io, "
                        "as used by shoal and kubectl");
        return;
    }
    if (kind != API_EXEC_ATTACH &&
        request_query(request, kind == API_EXEC_RUN ? "command" : "path") == NULL) {
        respond_failure(connection, 400, "BadRequest", NULL,
                        kind == API_EXEC_RUN ? "a command is required"
                                             : "a path to copy is required");
        return;
    }
    struct exec_talk *talk = MEM_NEW(struct exec_talk);
    talk->connection = connection;
    talk->kind = kind;
    memcpy(talk->pod_uid, claim->pod_uid, sizeof(talk->pod_uid));
    buf_init(&talk->size, SIZE_BYTES_MAX);
    connection->ongoing =
        (struct ongoing){.state = talk, .abandon = talk_abandon, .writable = talk_writable};
    upgrade_accept(connection, protocol);
    if (upgrade_kind(request) == UPGRADE_SPDY)
        exec_spdy(talk);
    else
        exec_websocket(talk);
}

/* Also serves `shoal cp` ("copy=out&path=/etc/hosts"), which needs the same permission as exec. */
static void serve_exec(struct api_connection *connection, const struct wire_claim *claim)
{
    const char *copy = request_query(&connection->request, "copy");
    if (copy == NULL)
        serve(connection, claim, API_EXEC_RUN);
    else if (strcmp(copy, "out") == 0 || strcmp(copy, "in") == 0)
        serve(connection, claim, copy[0] == 'o' ? API_EXEC_COPY_OUT : API_EXEC_COPY_IN);
    else
        respond_failure(connection, 400, "BadRequest", NULL, "copy must be \"in\" or \"out\"");
}

void exec_handle(struct api_connection *connection, const struct resource_path *path)
{
    upgrade_lead(connection, path, "exec", "no command can run in it", serve_exec);
}

static void serve_attach(struct api_connection *connection, const struct wire_claim *claim)
{
    serve(connection, claim, API_EXEC_ATTACH);
}

void attach_handle(struct api_connection *connection, const struct resource_path *path)
{
    upgrade_lead(connection, path, "attach", "there is nothing to attach to", serve_attach);
}
