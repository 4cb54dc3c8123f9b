#include "tests/unit/cli/fake.h"

#include <errno.h>
#include <ftw.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/framing.h"
#include "tests/lib/fake_clock.h"

#define WRITABLE_BYTES ((size_t)64 << 10)

size_t fake_pieces;
const char *fake_input;
bool fake_terminal, fake_input_terminal;
const char *fake_server_variable;
const char *fake_user, *fake_home;
const char *fake_editor;
uint32_t fake_editor_takes_ms;
const char *fake_kubeconfig_variable;
const char *fake_namespaces;
bool fake_runs_on_node;
char fake_server[512];

/* The fake agent. All connections share one script. */
static struct {
    const struct fake_exchange *script;
    size_t script_count, next;
    size_t opened_count;
    size_t body_bytes;
    bool body_was_chunked;
    bool is_for_project;
    uv_loop_t *loop;
} agent;

struct connection {
    uv_timer_t timer;
    struct cli_stream_callbacks callbacks;
    struct buf input;   /* Unparsed input. */
    struct buf request; /* For example "GET /path"; empty until the head is complete. */
    struct http1_framing framing;
    struct buf body;
    struct buf response; /* Bytes not yet delivered. */
    bool hang_up;
    bool answered; /* An early response was sent. */
    bool closed;
    size_t unread_bytes; /* Written bytes that still count as queued. */
};

/* ---- responses */

static void put_response(struct connection *connection, const struct fake_exchange *exchange)
{
    struct buf *response = &connection->response;
    const char *body = exchange->body != NULL ? exchange->body : "";
    connection->hang_up = exchange->hang_up;
    if (exchange->status == 0) {
        buf_append_text(response, body);
        return;
    }
    buf_printf(response, "HTTP/1.1 %d X\r\nContent-Type: application/json\r\n%s", exchange->status,
               exchange->headers != NULL ? exchange->headers : "");
    if (!exchange->chunked) {
        buf_printf(response, "Content-Length: %zu\r\n\r\n%s", strlen(body), body);
        return;
    }
    buf_append_text(response, "Transfer-Encoding: chunked\r\n\r\n");
    for (const char *c = body; *c != '\0'; c++)
        buf_printf(response, "1\r\n%c\r\n", *c);
    buf_append_text(response, "0\r\n\r\n");
}

static const struct fake_exchange *next_exchange(const struct connection *connection)
{
    const char *request = buf_text(&connection->request);
    static struct fake_exchange namespaces = {.status = 200};
    namespaces.body = fake_namespaces != NULL ? fake_namespaces : "{\"items\":[]}";
    if (agent.is_for_project && string_equal(request, "GET /api/v1/namespaces"))
        return &namespaces;
    ck_assert_msg(agent.next < agent.script_count, "unexpected request: %s", request);
    const struct fake_exchange *exchange = &agent.script[agent.next++];
    if (exchange->request != NULL)
        ck_assert_str_eq(request, exchange->request);
    return exchange;
}

/* Returns false if the head is incomplete. */
static bool read_head(struct connection *connection)
{
    struct buf *input = &connection->input;
    struct http1_head head;
    unsigned status = 0;
    enum http1_verdict verdict = http1_read_request_as_server(
        (struct bytes){input->data, input->size_bytes}, &head, &status);
    ck_assert_msg(verdict != HTTP1_REJECTED, "the client does not speak HTTP: %s", buf_text(input));
    if (verdict == HTTP1_MORE)
        return false;
    buf_printf(&connection->request, "%.*s %.*s", (int)head.method.size_bytes, head.method.data,
               (int)head.target.size_bytes, head.target.data);
    http1_framing_init(&connection->framing, &head);
    buf_consume(input, head.size_bytes);
    agent.body_was_chunked = head.body == HTTP1_BODY_CHUNKED;
    if (agent.next < agent.script_count && agent.script[agent.next].early) {
        put_response(connection, next_exchange(connection));
        connection->answered = true;
    }
    return true;
}

/* Returns false if the body is incomplete. */
static bool read_body(struct connection *connection)
{
    struct buf *input = &connection->input;
    size_t used_bytes = 0, before_bytes = connection->body.size_bytes;
    ck_assert(http1_framing_decode(&connection->framing,
                                   (struct bytes){input->data, input->size_bytes},
                                   &connection->body, NULL, &used_bytes));
    buf_consume(input, used_bytes);
    agent.body_bytes += connection->body.size_bytes - before_bytes;
    return connection->framing.done;
}

static void end_request(struct connection *connection)
{
    if (!connection->answered) {
        const struct fake_exchange *exchange = next_exchange(connection);
        if (exchange->contains != NULL)
            EXPECT_HAS(buf_text(&connection->body), exchange->contains);
        fake_clock_advance_ms(exchange->takes_ms);
        if (exchange->interrupts)
            ck_assert_int_eq(raise(SIGINT), 0);
        put_response(connection, exchange);
    }
    connection->answered = false;
    buf_clear(&connection->request);
    buf_clear(&connection->body);
}

/* ---- the transport */

static void on_timer_closed(uv_handle_t *handle)
{
    struct connection *connection = handle->data;
    buf_fini(&connection->input);
    buf_fini(&connection->request);
    buf_fini(&connection->body);
    buf_fini(&connection->response);
    mem_free(connection);
}

static void fake_close(void *stream)
{
    struct connection *connection = stream;
    connection->closed = true;
    uv_close((uv_handle_t *)&connection->timer, on_timer_closed);
}

/* Delivers one event per loop iteration. */
static void on_timer(uv_timer_t *timer)
{
    struct connection *connection = timer->data;
    size_t size_bytes = connection->response.size_bytes;
    if (fake_pieces > 0 && size_bytes > fake_pieces)
        size_bytes = fake_pieces;
    if (size_bytes > 0) {
        uint8_t *piece = mem_dup(connection->response.data, size_bytes);
        buf_consume(&connection->response, size_bytes);
        connection->callbacks.on_data(connection->callbacks.context,
                                      (struct bytes){piece, size_bytes});
        mem_free(piece);
        return;
    }
    if (connection->unread_bytes > 0) {
        connection->unread_bytes = 0;
        connection->callbacks.on_writable(connection->callbacks.context);
        return;
    }
    if (connection->hang_up) {
        struct cli_stream_callbacks callbacks = connection->callbacks;
        fake_close(connection);
        callbacks.on_closed(callbacks.context, NULL);
    }
}

static int fake_open(void *context, const struct cli_stream_callbacks *callbacks, void **ret_stream,
                     struct error *error)
{
    struct connection *connection = MEM_NEW(struct connection);
    connection->callbacks = *callbacks;
    ASSERT(uv_timer_init(agent.loop, &connection->timer) == 0);
    connection->timer.data = connection;
    uv_timer_start(&connection->timer, on_timer, 0, 1);
    agent.opened_count++;
    *ret_stream = connection;
    return 0;
}

static void fake_write(void *stream, struct bytes data)
{
    struct connection *connection = stream;
    connection->unread_bytes += data.size_bytes;
    buf_append(&connection->input, data.data, data.size_bytes);
    while ((connection->request.size_bytes > 0 || read_head(connection)) && read_body(connection))
        end_request(connection);
}

static bool fake_is_writable(void *stream)
{
    const struct connection *connection = stream;
    return connection->unread_bytes < WRITABLE_BYTES;
}

static void fake_fini(void *context)
{
}

static bool fake_fail_over(void *context)
{
    return true;
}

static void describe_server(const struct cli_server *server)
{
    struct buf text = BUF_INIT;
    buf_append_text(&text, server->address);
    for (size_t i = 1; i < server->urls_count; i++)
        buf_printf(&text, " %s", server->urls[i]);
    if (server->token != NULL)
        buf_printf(&text, " token=%s", server->token);
    if (server->tls_name != NULL)
        buf_printf(&text, " name=%s", server->tls_name);
    TEXT_COPY(fake_server, buf_text(&text));
    buf_fini(&text);
}

int fake_transport_make(uv_loop_t *loop, const struct cli_server *server,
                        struct cli_transport *ret_transport, struct error *error)
{
    if (string_equal(server->address, "nowhere"))
        return error_set(error, ERROR_UNAVAILABLE, "no agent answers at nowhere");
    agent.loop = loop;
    describe_server(server);
    *ret_transport = (struct cli_transport){
        .open = fake_open,
        .write = fake_write,
        .is_writable = fake_is_writable,
        .fail_over = server->urls_count > 1 ? fake_fail_over : NULL,
        .close = fake_close,
        .fini = fake_fini,
    };
    return 0;
}

void fake_script(const struct fake_exchange *script, size_t script_count)
{
    fake_clock_skip_idle_time();
    memset(&agent, 0, sizeof(agent));
    agent.script = script;
    agent.script_count = script_count;
}

void fake_script_end(void)
{
    ck_assert_msg(agent.next == agent.script_count, "only %zu of %zu requests were made",
                  agent.next, agent.script_count);
}

size_t fake_opened_count(void)
{
    return agent.opened_count;
}

/* ---- command lines */

static const char *fake_environment(const char *name)
{
    if (string_equal(name, "EDITOR"))
        fake_clock_advance_ms(fake_editor_takes_ms);
    return string_equal(name, "SHOAL_SERVER") ? fake_server_variable
           : string_equal(name, "HOME")       ? fake_home
           : string_equal(name, "USER")       ? fake_user
           : string_equal(name, "EDITOR")     ? fake_editor
           : string_equal(name, "KUBECONFIG") ? fake_kubeconfig_variable
                                              : NULL;
}

static wall_ms_t fake_now(void)
{
    return FAKE_NOW_WALL_MS;
}

static bool runs_on_node(void)
{
    return fake_runs_on_node;
}

struct cli_program fake_program = {.version = "9.9",
                                   .runs_on_node = runs_on_node,
                                   .agent_binary = "/proc/self/exe",
                                   .transport_factory = fake_transport_make};

struct fake_run fake_run_list(const struct fake_exchange *script, size_t script_count,
                              const char *const *arguments)
{
    static const struct cli_command *const no_commands[] = {NULL};
    static const char *const project_commands[] = {"compose", "down", "rollback",
                                                   "run",     "up",   NULL};
    struct cli_program program = fake_program;
    if (program.commands == NULL)
        program.commands = no_commands;
    struct fake_run run = {.code = -1};
    size_t out_bytes = 0;
    size_t err_bytes = 0;
    char *copies[64] = {mem_strdup("shoal")}, *argv[64]; /* The parser reorders `argv`. */
    int argc = 1;
    for (; *arguments != NULL; arguments++)
        copies[argc++] = mem_strdup(*arguments);
    memcpy(argv, copies, sizeof(argv));
    struct cli_io io = {
        .in = tmpfile(),
        .out = open_memstream(&run.out, &out_bytes),
        .err = open_memstream(&run.err, &err_bytes),
        .in_terminal = fake_input_terminal,
        .out_terminal = fake_terminal,
        .err_terminal = fake_terminal,
        .color = fake_terminal,
        .environment = fake_environment,
        .now_wall_ms = fake_now,
    };
    ASSERT(io.in != NULL && io.out != NULL && io.err != NULL);
    if (fake_input != NULL)
        fputs(fake_input, io.in);
    rewind(io.in);
    fake_script(script, script_count);
    agent.is_for_project = argc > 1 && string_in_list(copies[1], project_commands);
    run.code = cli_main(&program, &io, argc, argv);
    (void)fclose(io.in);
    (void)fclose(io.out);
    (void)fclose(io.err);
    ck_assert_msg(agent.next == script_count, "only %zu of %zu requests were made; stderr: %s",
                  agent.next, script_count, run.err);
    ck_assert_msg(run.code != 0 || argc < 2 || !string_equal(copies[1], "restore") ||
                      strstr(run.out, " skipped") == NULL,
                  "a restore that skipped something has succeeded: %s", run.out);
    run.opened_count = agent.opened_count;
    run.body_bytes = agent.body_bytes;
    run.body_was_chunked = agent.body_was_chunked;
    for (int i = 0; i < argc; i++)
        mem_free(copies[i]);
    return run;
}

void fake_run_fini(struct fake_run *run)
{
    free(run->out);
    free(run->err);
}

/* ---- files */

static char directory[64];
static char paths[16][256];
static size_t paths_count;

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    return remove(path);
}

/* Removes the temporary directory, including what commands created. */
static void remove_files(void)
{
    (void)nftw(directory, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

const char *fake_directory(void)
{
    if (directory[0] == '\0') {
        TEXT_FORMAT(directory, "/tmp/shoal-cli-XXXXXX");
        ASSERT(mkdtemp(directory) != NULL);
        (void)atexit(remove_files);
    }
    return directory;
}

const char *fake_file(const char *name, const char *text)
{
    ASSERT(paths_count < ARRAY_LENGTH(paths));
    char *path = paths[paths_count++];
    snprintf(path, sizeof(paths[0]), "%s/%s", fake_directory(), name);
    FILE *file = fopen(path, "wb");
    ASSERT(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
    return path;
}
