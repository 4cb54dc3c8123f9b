/* Multiplexes several watches into one response, because browsers limit connections per server. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "client/resource.h"
#include "dashboard.h"
#include "http/response.h"
#include "model/pod/status.h"

#define KINDS_MAX        24
#define QUEUED_BYTES_MAX ((size_t)64 << 20)

struct feed;

struct watched {
    struct feed *feed;
    const struct model_kind_info *kind;
    size_t position;
    void *stream; /* NULL once closed. */
    struct http_response http;
    struct buf line; /* The incomplete last line. */
};

struct feed {
    struct browser *browser;
    const struct cli_transport *transport;
    struct watched kinds[KINDS_MAX];
    size_t count;
};

static void on_end(struct browser *browser)
{
    struct feed *feed = browser->state;
    for (size_t i = 0; i < feed->count; i++) {
        if (feed->kinds[i].stream != NULL)
            feed->transport->close(feed->kinds[i].stream);
        http_response_fini(&feed->kinds[i].http);
        buf_fini(&feed->kinds[i].line);
    }
    mem_free(feed);
}

/* Adds "summary" to the pod in the current line: its state as `shoal get pods` shows it. */
static void add_pod_summary(struct watched *watched)
{
    static const char *const tones[] = {
        [TONE_DIM] = "dim", [TONE_GOOD] = "good", [TONE_WARN] = "warn", [TONE_BAD] = "bad"};
    json_t *event = json_loadb((const char *)watched->line.data, watched->line.size_bytes, 0, NULL);
    json_t *pod = json_object_get(event, "object");
    struct pod_state state;
    pod_state_of(pod, watched->feed->browser->dashboard->cli->io.now_wall_ms(), &state);
    (void)json_object_set_new(pod, "summary",
                              json_pack("{s:s, s:s, s:s, s:I, s:I, s:I, s:b, s:b}", "status",
                                        state.status, "message", pod_state_message(pod), "tone",
                                        tones[state.tone], "ready", (json_int_t)state.ready_count,
                                        "containers", (json_int_t)state.containers_count,
                                        "restarts", (json_int_t)state.restarts, "done",
                                        (int)state.done, "healthy", (int)state.healthy));
    char *text = json_dumps(event, JSON_COMPACT);
    if (text != NULL) {
        buf_clear(&watched->line);
        buf_printf(&watched->line, "%s\n", text);
    }
    free(text);
    json_decref(event);
}

static void send_line(struct watched *watched)
{
    struct browser *browser = watched->feed->browser;
    char position[16];
    int chars = snprintf(position, sizeof(position), "%zu ", watched->position);
    if (watched->kind->standalone)
        add_pod_summary(watched);
    browser_write(browser, (struct bytes){(const uint8_t *)position, (size_t)chars});
    browser_write(browser, (struct bytes){watched->line.data, watched->line.size_bytes});
    buf_clear(&watched->line);
}

static void on_body(void *context, struct bytes data)
{
    struct watched *watched = context;
    while (data.size_bytes > 0) {
        const uint8_t *end = memchr(data.data, '\n', data.size_bytes);
        size_t part_bytes = end != NULL ? (size_t)(end - data.data) + 1 : data.size_bytes;
        buf_append(&watched->line, data.data, part_bytes);
        data.data += part_bytes;
        data.size_bytes -= part_bytes;
        if (end != NULL)
            send_line(watched);
    }
}

/* Closes the response, which makes the page restart all watches. */
static void give_up(struct watched *watched)
{
    browser_finish(watched->feed->browser);
}

static void on_data(void *context, struct bytes data)
{
    struct watched *watched = context;
    struct error error = ERROR_INIT;
    int result = http_response_feed(&watched->http, data, &error);
    if (result == 0 && watched->http.complete && watched->http.status != 200) {
        /* The body is a Status that explains the rejection. */
        buf_append_byte(&watched->line, '\n');
        send_line(watched);
        return;
    }
    if (result < 0 || watched->http.complete ||
        browser_queued_bytes(watched->feed->browser) > QUEUED_BYTES_MAX)
        give_up(watched);
}

static void on_closed(void *context, const struct error *error)
{
    struct watched *watched = context;
    (void)error;
    watched->stream = NULL;
    if (watched->http.status == 0 || watched->http.status == 200)
        give_up(watched);
}

static bool watch(struct feed *feed, const struct model_kind_info *kind, struct error *error)
{
    struct watched *watched = &feed->kinds[feed->count];
    const struct cli_stream_callbacks callbacks = {
        .context = watched, .on_data = on_data, .on_closed = on_closed};
    struct buf head = BUF_INIT;
    if (feed->transport->open(feed->transport->context, &callbacks, &watched->stream, error) < 0)
        return false;
    watched->feed = feed;
    watched->kind = kind;
    watched->position = feed->count++;
    http_response_init(&watched->http);
    watched->http.on_body = on_body;
    watched->http.context = watched;
    buf_append_text(&head, "GET ");
    resource_path(kind, NULL, NULL, &head);
    /* With sendInitialEvents, a bookmark event follows the existing objects and tells the page that
     * its list is complete. */
    buf_append_text(&head, "?watch=1&sendInitialEvents=true HTTP/1.1\r\nHost: shoal\r\n"
                           "Connection: close\r\n\r\n");
    feed->transport->write(watched->stream, (struct bytes){head.data, head.size_bytes});
    buf_fini(&head);
    return true;
}

void feed_begin(struct browser *browser, const struct http1_head *head)
{
    static const char response[] = "HTTP/1.1 200 OK\r\nContent-Type: application/x-ndjson\r\n"
                                   "Cache-Control: no-store\r\nConnection: close\r\n\r\n";
    const char *const first = "/watch/";
    struct feed *feed = MEM_NEW(struct feed);
    struct error error = ERROR_INIT;
    char *names = mem_strndup((const char *)head->target.data + strlen(first),
                              head->target.size_bytes - strlen(first));
    char *rest = NULL;
    feed->browser = browser;
    feed->transport = client_transport(browser->dashboard->client);
    browser->state = feed;
    browser->on_end = on_end;
    for (char *name = strtok_r(names, ",", &rest); name != NULL && error.code == ERROR_NONE;
         name = strtok_r(NULL, ",", &rest)) {
        const struct model_kind_info *kind = NULL;
        if (feed->count == KINDS_MAX)
            (void)error_set(&error, ERROR_LIMIT, "at most %d kinds can be watched", KINDS_MAX);
        else if (resource_find_kind(name, &kind, &error) == 0)
            (void)watch(feed, kind, &error);
    }
    mem_free(names);
    if (error.code != ERROR_NONE)
        browser_respond(browser, 400, "text/plain; charset=utf-8", "",
                        bytes_of_string(error.message));
    else
        browser_write(browser, (struct bytes){(const uint8_t *)response, sizeof(response) - 1});
}
