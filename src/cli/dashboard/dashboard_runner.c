/* Runs shoal commands on behalf of the page, so that each button does exactly what a command does
 * and the page can display that command. */
#include <jansson.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "dashboard.h"

#define ARGUMENTS_MAX    64
#define OUTPUT_BYTES_MAX ((size_t)4 << 20)

struct runner {
    struct browser *browser; /* NULL after a disconnect, which terminates the command. */
    uint64_t body_bytes;
    json_t *request;
    uv_process_t process;
    uv_pipe_t input, outputs[2]; /* stdout and stderr are merged. */
    uv_write_t write;
    unsigned open_count; /* Handles not yet closed. */
    struct buf output;
    int64_t code;
    bool streams; /* Output is streamed to the page, as for `logs -f`. */
    char bytes[4096];
};

/* Returns true for the commands that the page may run. None of them is interactive. */
static bool is_allowed(const char *command)
{
    static const char *const allowed[] = {
        "annotate", "apply",  "autoscale", "cordon", "create",   "delete",  "describe",
        "diff",     "drain",  "label",     "plan",   "run",      "rollout", "scale",
        "set",      "top",    "uncordon",  "why",    "history",  "status",  "net",
        "get",      "events", "volume",    "logs",   "pipeline",
    };
    for (size_t i = 0; i < sizeof(allowed) / sizeof(allowed[0]); i++)
        if (strcmp(command, allowed[i]) == 0)
            return true;
    return false;
}

static void respond(struct runner *runner)
{
    json_t *json =
        json_pack("{s:I, s:o?}", "code", (json_int_t)runner->code, "output",
                  json_stringn((const char *)runner->output.data, runner->output.size_bytes));
    char *text = json != NULL ? json_dumps(json, JSON_COMPACT) : NULL;
    if (text != NULL && runner->browser != NULL)
        browser_respond(runner->browser, 200, "application/json", "Cache-Control: no-store\r\n",
                        bytes_of_string(text));
    free(text);
    json_decref(json);
}

static void runner_free(struct runner *runner)
{
    json_decref(runner->request);
    buf_fini(&runner->output);
    mem_free(runner);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct runner *runner = handle->data;
    if (--runner->open_count > 0)
        return;
    if (runner->browser != NULL) {
        runner->browser->on_end = runner->browser->on_input = NULL;
        if (runner->streams)
            browser_finish(runner->browser);
        else
            respond(runner);
    }
    runner_free(runner);
}

static void close_handle(uv_handle_t *handle)
{
    if (!uv_is_closing(handle))
        uv_close(handle, on_handle_closed);
}

/* Handles a browser disconnect while the command is running. */
static void on_end(struct browser *browser)
{
    struct runner *runner = browser->state;
    runner->browser = NULL;
    if (runner->open_count == 0)
        runner_free(runner);
    else
        (void)uv_process_kill(&runner->process, SIGTERM);
}

static void on_process_exit(uv_process_t *process, int64_t code, int number)
{
    struct runner *runner = process->data;
    runner->code = number != 0 ? 128 + number : code;
    close_handle((uv_handle_t *)&runner->input);
    close_handle((uv_handle_t *)process);
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct runner *runner = handle->data;
    (void)suggested_bytes;
    *ret_buffer = uv_buf_init(runner->bytes, sizeof(runner->bytes));
}

/* Streams output to the page, and disconnects a page that falls too far behind. */
static void forward(struct runner *runner, struct bytes data)
{
    if (browser_queued_bytes(runner->browser) > OUTPUT_BYTES_MAX)
        browser_close(runner->browser);
    else
        browser_write(runner->browser, data);
}

static void on_output(uv_stream_t *stream, ssize_t count, const uv_buf_t *buffer)
{
    struct runner *runner = stream->data;
    if (count < 0)
        close_handle((uv_handle_t *)stream);
    else if (runner->streams && runner->browser != NULL)
        forward(runner, (struct bytes){(const uint8_t *)buffer->base, (size_t)count});
    else if (runner->output.size_bytes < OUTPUT_BYTES_MAX)
        buf_append(&runner->output, buffer->base, (size_t)count);
}

static void on_written(uv_write_t *write, int status)
{
    struct runner *runner = write->data;
    (void)status;
    close_handle((uv_handle_t *)&runner->input);
}

static void start(struct runner *runner, char **arguments)
{
    struct dashboard *dashboard = runner->browser->dashboard;
    uv_loop_t *loop = client_loop(dashboard->client);
    uv_pipe_t *const pipes[3] = {&runner->input, &runner->outputs[0], &runner->outputs[1]};
    uv_stdio_container_t streams[3];
    const uv_process_options_t options = {.file = "/proc/self/exe",
                                          .args = arguments,
                                          .stdio = streams,
                                          .stdio_count = 3,
                                          .exit_cb = on_process_exit};
    runner->process.data = runner->write.data = runner;
    for (size_t i = 0; i < 3; i++) {
        (void)uv_pipe_init(loop, pipes[i], 0);
        pipes[i]->data = runner;
        streams[i] = (uv_stdio_container_t){.flags = UV_CREATE_PIPE |
                                                     (i == 0 ? UV_READABLE_PIPE : UV_WRITABLE_PIPE),
                                            .data.stream = (uv_stream_t *)pipes[i]};
    }
    runner->open_count = 4;
    int status = uv_spawn(loop, &runner->process, &options);
    if (status < 0) {
        buf_printf(&runner->output, "cannot run shoal: %s\n", uv_strerror(status));
        runner->code = 126;
        close_handle((uv_handle_t *)&runner->process);
        for (size_t i = 0; i < 3; i++)
            close_handle((uv_handle_t *)pipes[i]);
        return;
    }
    const char *input = json_string_value(json_object_get(runner->request, "input"));
    uv_buf_t buffer = uv_buf_init((char *)(uintptr_t)(input != NULL ? input : ""),
                                  input != NULL ? (unsigned)strlen(input) : 0);
    for (size_t i = 0; i < 2; i++)
        (void)uv_read_start((uv_stream_t *)&runner->outputs[i], on_alloc, on_output);
    if (uv_write(&runner->write, (uv_stream_t *)&runner->input, &buffer, 1, on_written) < 0)
        close_handle((uv_handle_t *)&runner->input);
}

/* Starts the requested command. Returns false if it is unknown or not allowed. */
static bool run_command(struct runner *runner)
{
    static const char head[] = "HTTP/1.1 200 OK\r\nContent-Type: text/plain; charset=utf-8\r\n"
                               "Cache-Control: no-store\r\nConnection: close\r\n\r\n";
    const struct dashboard *dashboard = runner->browser->dashboard;
    const json_t *command = json_object_get(runner->request, "command");
    char *arguments[ARGUMENTS_MAX + 6];
    size_t count = 0;
    arguments[count++] = mem_strdup("shoal");
    for (size_t i = 0; i < json_array_size(command) && i < ARGUMENTS_MAX; i++) {
        const char *text = json_string_value(json_array_get(command, i));
        arguments[count++] = mem_strdup(text != NULL ? text : "");
    }
    bool allowed = count > 1 && is_allowed(arguments[1]);
    runner->streams = allowed && json_is_true(json_object_get(runner->request, "stream"));
    if (runner->streams)
        browser_write(runner->browser, (struct bytes){(const uint8_t *)head, sizeof(head) - 1});
    const char *const more[][2] = {{"--server", dashboard->server},
                                   {"--token-file", dashboard->token_file}};
    for (size_t i = 0; i < 2; i++)
        for (size_t j = 0; j < 2 && more[i][1] != NULL; j++)
            arguments[count++] = mem_strdup(more[i][j]);
    arguments[count] = NULL;
    if (allowed)
        start(runner, arguments);
    for (size_t i = 0; i < count; i++)
        mem_free(arguments[i]);
    return allowed;
}

static void on_input(struct browser *browser)
{
    struct runner *runner = browser->state;
    static const char text[] = "the body must name a command: {\"command\": [\"scale\", ...]}";
    if (browser->input.size_bytes < runner->body_bytes || runner->request != NULL)
        return;
    runner->request = json_loadb((const char *)browser->input.data, runner->body_bytes, 0, NULL);
    if (runner->request == NULL || !run_command(runner))
        browser_respond(browser, 400, "text/plain", "",
                        (struct bytes){(const uint8_t *)text, sizeof(text) - 1});
}

void runner_begin(struct browser *browser, const struct http1_head *head)
{
    static const char text[] = "the body must have a Content-Length of at most 8 MiB";
    if (head->body != HTTP1_BODY_SIZED || head->body_bytes > DASHBOARD_BODY_BYTES_MAX) {
        browser_respond(browser, 413, "text/plain", "",
                        (struct bytes){(const uint8_t *)text, sizeof(text) - 1});
        return;
    }
    struct runner *runner = MEM_NEW(struct runner);
    runner->browser = browser;
    runner->body_bytes = head->body_bytes;
    browser->state = runner;
    browser->on_input = on_input;
    browser->on_end = on_end;
}
