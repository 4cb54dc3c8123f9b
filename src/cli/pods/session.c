/* The client of exec and attach sessions, which run over a WebSocket. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/percent.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/pods/pod_select.h"
#include "src/cli/pods/session.h"
#include "websocket/websocket.h"

#define READ_BYTES       ((size_t)16 << 10)
#define STATUS_BYTES_MAX ((size_t)64 << 10)

/* Must match src/api/streams/exec.c. */
enum channel { CHANNEL_INPUT, CHANNEL_OUTPUT, CHANNEL_ERROR, CHANNEL_STATUS, CHANNEL_SIZE };
#define CHANNEL_CLOSE 255

struct session {
    struct cli *cli;
    struct client *client;
    FILE *in, *out, *err;
    struct error *failure; /* Receives the agent's error message. If NULL, that is printed. */
    bool input, terminal;
    int input_fd;
    bool is_file; /* Always readable. epoll rejects a file, and kqueue does not report its end. */
    uv_poll_t poll;
    uv_signal_t resized;
    bool polling, listening; /* True if the corresponding handle is open. */
    bool begun;
    struct termios normal;
    bool is_raw;
    struct websocket_reader reader;
    uint8_t channel; /* Channel of the message being received. */
    struct buf status;
    int code;
};

/* ---- Sending */

static void send_channel(struct session *session, uint8_t channel, struct bytes data)
{
    buf_auto_t frame = BUF_INIT;
    uint8_t mask[4];
    ASSERT(getentropy(mask, sizeof(mask)) == 0);
    websocket_write(&frame, WEBSOCKET_BINARY, (struct bytes){&channel, 1}, data, mask);
    client_send(session->client, bytes_of_buf(&frame));
}

static void send_size(struct session *session)
{
    struct winsize size;
    buf_auto_t text = BUF_INIT;
    if (!session->terminal || ioctl(session->input_fd, TIOCGWINSZ, &size) < 0)
        return;
    buf_printf(&text, "{\"Width\":%u,\"Height\":%u}", size.ws_col, size.ws_row);
    send_channel(session, CHANNEL_SIZE, bytes_of_buf(&text));
}

static void on_resized(uv_signal_t *signal, int number)
{
    send_size(signal->data);
}

static void end_input(struct session *session)
{
    const uint8_t input = CHANNEL_INPUT;
    session->input = false;
    if (session->polling)
        uv_poll_stop(&session->poll);
    send_channel(session, CHANNEL_CLOSE, (struct bytes){&input, 1});
}

/* Forwards one read. Returns false if no data is available or the input is closed. */
static bool forward_input(struct session *session)
{
    uint8_t bytes[READ_BYTES];
    ssize_t count = read(session->input_fd, bytes, sizeof(bytes));
    if (count > 0)
        send_channel(session, CHANNEL_INPUT, (struct bytes){bytes, (size_t)count});
    else if (count == 0 || (errno != EAGAIN && errno != EINTR))
        end_input(session);
    return count > 0;
}

static void on_readable(uv_poll_t *poll, int status, int events);

/* Reads input for as long as the connection is writable. */
static void pump_input(void *context)
{
    struct session *session = context;
    if (!session->begun)
        send_size(session);
    session->begun = true;
    if (!session->input)
        return;
    if (session->is_file)
        while (client_can_send(session->client) && forward_input(session))
            ;
    else if (client_can_send(session->client))
        (void)uv_poll_start(&session->poll, UV_READABLE, on_readable);
    else
        uv_poll_stop(&session->poll);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    (void)forward_input(poll->data);
    pump_input(poll->data);
}

/* ---- Receiving */

static void take_status(struct session *session)
{
    json_auto_t *status = json_parse_buf(&session->status);
    const json_t *cause = json_array_get(field_at(status, "details.causes"), 0);
    if (string_equal(field_text(status, "status"), "Success"))
        session->code = CLI_OK;
    else if (string_equal(field_text(cause, "reason"), "ExitCode"))
        session->code = atoi(field_text(cause, "message"));
    else if (session->failure != NULL)
        error_set_cause(session->failure, ERROR_INVALID, cause_parse(field_text(cause, "reason")),
                        "%s", field_text(status, "message"));
    else
        fprintf(session->cli->io.err, "shoal: %s\r\n", field_text(status, "message"));
}

static void take_message(struct session *session, const struct websocket_part *part)
{
    struct bytes data = part->data;
    if (part->first && data.size_bytes > 0) {
        session->channel = *data.data++;
        data.size_bytes--;
    }
    if (session->channel == CHANNEL_STATUS) {
        buf_append_bytes(&session->status, data);
        if (part->last)
            take_status(session);
        return;
    }
    FILE *out = session->channel == CHANNEL_ERROR ? session->err : session->out;
    fwrite(data.data, 1, data.size_bytes, out);
    (void)fflush(out);
}

/* Handles data from the agent. Returns false when the session is over. */
static bool on_data(void *context, struct bytes data)
{
    struct session *session = context;
    struct websocket_part part;
    int result = 0;
    while ((result = websocket_read(&session->reader, &data, &part)) > 0) {
        if (part.opcode == WEBSOCKET_CLOSE)
            return false;
        if (part.opcode == WEBSOCKET_BINARY || part.opcode == WEBSOCKET_TEXT)
            take_message(session, &part);
    }
    return result == 0 && !ferror(session->out); /* Also stop if stdout was closed. */
}

/* ---- The local terminal */

static int open_input(struct session *session, struct error *error)
{
    session->input_fd = fileno(session->in);
    if (session->terminal && !isatty(session->input_fd))
        return error_set(error, ERROR_INVALID,
                         "-t requires stdin to be a terminal; use -i instead");
    if (session->terminal) {
        struct termios raw;
        ASSERT(tcgetattr(session->input_fd, &session->normal) == 0);
        raw = session->normal;
        cfmakeraw(&raw);
        session->is_raw = tcsetattr(session->input_fd, TCSADRAIN, &raw) == 0;
        ASSERT(uv_signal_init(client_loop(session->client), &session->resized) == 0);
        session->resized.data = session;
        session->listening = true;
        uv_signal_start(&session->resized, on_resized, SIGWINCH);
    }
    struct stat status;
    session->is_file =
        (fstat(session->input_fd, &status) == 0 && S_ISREG(status.st_mode)) ||
        uv_poll_init(client_loop(session->client), &session->poll, session->input_fd) < 0;
    session->polling = !session->is_file;
    session->poll.data = session;
    if (session->is_file && isatty(session->input_fd)) /* kqueue rejects /dev/tty. */
        return error_set(error, ERROR_UNSUPPORTED,
                         "cannot wait for input; do not redirect stdin from /dev/tty");
    return 0;
}

static void restore_terminal(struct session *session)
{
    if (session->is_raw)
        (void)tcsetattr(session->input_fd, TCSADRAIN, &session->normal);
    if (session->polling)
        uv_close((uv_handle_t *)&session->poll, NULL);
    if (session->listening)
        uv_close((uv_handle_t *)&session->resized, NULL);
    uv_run(client_loop(session->client), UV_RUN_NOWAIT);
    buf_fini(&session->status);
}

/* ---- The request */

static int interact(struct session *session, const char *path, struct error *error)
{
    struct client_response response;
    const struct client_request request = {
        .method = "GET",
        .path = path,
        .websocket_protocol = "v5.channel.k8s.io",
        .on_body = on_data,
        .on_writable = pump_input,
        .context = session,
        .idle_timeout_ms = CLIENT_IDLE_TIMEOUT_NEVER,
    };
    if (client_request(session->client, &request, &response, error) < 0)
        return -1;
    int result = response.status == 101 ? 0 : client_response_check(&response, error);
    client_response_fini(&response);
    return result;
}

void session_path(const char *namespace_name, const char *pod, const char *verb, bool input,
                  bool terminal, const char *container, struct buf *path)
{
    resource_path(model_kind_info(MODEL_KIND_POD), namespace_name, pod, path);
    buf_printf(path, "/%s?stdout=true&stderr=%s&stdin=%s&tty=%s", verb, terminal ? "false" : "true",
               input ? "true" : "false", terminal ? "true" : "false");
    percent_append(path, "&container=", container);
}

static int run(struct session *session, const char *path, int *ret_code, struct error *error)
{
    session->status = (struct buf){.limit_bytes = STATUS_BYTES_MAX};
    session->code = SESSION_NOT_RUN;
    int result = session->input || session->terminal ? open_input(session, error) : 0;
    if (result == 0)
        result = interact(session, path, error);
    restore_terminal(session);
    *ret_code = session->code;
    return result;
}

int session_run(struct cli *cli, struct client *client, const char *path, bool input, bool terminal,
                int *ret_code, struct error *error)
{
    struct session session = {.cli = cli,
                              .client = client,
                              .in = cli->io.in,
                              .out = cli->io.out,
                              .err = cli->io.err,
                              .input = input,
                              .terminal = terminal};
    return run(&session, path, ret_code, error);
}

int session_attach(struct cli *cli, struct client *client, const char *path, bool input,
                   bool terminal, struct error *error)
{
    struct error failure = ERROR_INIT;
    struct session session = {.cli = cli,
                              .client = client,
                              .in = cli->io.in,
                              .out = cli->io.out,
                              .err = cli->io.err,
                              .failure = &failure,
                              .input = input,
                              .terminal = terminal};
    int code = 0;
    int result = run(&session, path, &code, error);
    if (failure.code != ERROR_NONE)
        *error = failure;
    return failure.code != ERROR_NONE ? -1 : result;
}

int session_copy(struct cli *cli, struct client *client, const char *path, FILE *in, FILE *out,
                 int *ret_code, struct error *error)
{
    struct session session = {.cli = cli,
                              .client = client,
                              .in = in,
                              .out = out != NULL ? out : cli->io.out,
                              .err = cli->io.err,
                              .input = in != NULL};
    return run(&session, path, ret_code, error);
}

int session_call(struct cli *cli, struct client *client, const char *path, FILE *in, FILE *out,
                 FILE *err, struct error *error)
{
    struct error failure = ERROR_INIT;
    struct session session = {.cli = cli,
                              .client = client,
                              .in = in,
                              .out = out,
                              .err = err,
                              .failure = &failure,
                              .input = true};
    int code = 0;
    int result = run(&session, path, &code, error);
    if (failure.code != ERROR_NONE) {
        *error = failure;
        return -1;
    }
    if (code == CLI_OK)
        return 0;
    return result < 0 && !session.begun
               ? -1
               : error_set(error, ERROR_UNAVAILABLE, "lost the connection to the node");
}

/* Appends the command and the settings of `shoal exec`. With settings, the command is sent as
 * "run", so that a node that would ignore them rejects the request. */
static void append_command(const struct cli *cli, const struct cli_arguments *arguments,
                           struct buf *path)
{
    const size_t plain_bytes = path->size_bytes;
    percent_append(path, "&user=", cli_value(arguments, "user"));
    percent_append(path, "&workdir=", cli_value(arguments, "workdir"));
    for (size_t i = 0; i < cli_values_count(arguments, "env"); i++) {
        const char *text = cli_value_at(arguments, "env", i);
        const char *inherited = strchr(text, '=') == NULL ? cli->io.environment(text) : NULL;
        if (inherited != NULL || strchr(text, '=') != NULL)
            percent_append(path, "&env=", text);
        percent_append(path, "%3D", inherited);
    }
    const char *key = path->size_bytes > plain_bytes ? "&run=" : "&command=";
    for (size_t i = 1; i < cli_operands_count(arguments); i++)
        percent_append(path, key, cli_operand(arguments, i));
}

int session_command(struct cli *cli, const struct cli_arguments *arguments, const char *verb)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    buf_auto_t pod = BUF_INIT, path = BUF_INIT;
    bool input = cli_flag(arguments, "stdin", false);
    bool terminal = cli_flag(arguments, "tty", false);
    int code = SESSION_NOT_RUN;
    int result = cli_connect(cli, arguments, &client, &error);
    if (result == 0)
        result = pod_select(cli, client, resource_namespace(arguments), cli_operand(arguments, 0),
                            &pod, &error);
    if (result == 0) {
        session_path(resource_namespace(arguments), buf_text(&pod), verb, input, terminal,
                     cli_value(arguments, "container"), &path);
        if (string_equal(verb, "exec"))
            append_command(cli, arguments, &path);
        result = session_run(cli, client, buf_text(&path), input, terminal, &code, &error);
    }
    if (result < 0)
        code = cli_fail(cli, &error);
    return code;
}
