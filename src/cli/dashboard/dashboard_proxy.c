/* Proxies the page's API requests, including WebSockets, to an agent. Browser-specific headers are
 * removed, and all other bytes pass through unchanged. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "dashboard.h"

/* Maximum output queued for the browser. Above it, the connection is closed. */
#define QUEUED_BYTES_MAX ((size_t)64 << 20)

struct relay {
    struct browser *browser;
    const struct cli_transport *transport;
    void *stream; /* NULL once closed. */
};

static void on_end(struct browser *browser)
{
    struct relay *relay = browser->state;
    if (relay->stream != NULL)
        relay->transport->close(relay->stream);
    mem_free(relay);
}

static void on_input(struct browser *browser)
{
    struct relay *relay = browser->state;
    if (relay->stream == NULL || browser->input.size_bytes == 0)
        return;
    relay->transport->write(relay->stream,
                            (struct bytes){browser->input.data, browser->input.size_bytes});
    buf_clear(&browser->input);
    if (!relay->transport->is_writable(relay->stream))
        browser_pause(browser, true);
}

static void on_writable(void *context)
{
    struct relay *relay = context;
    browser_pause(relay->browser, false);
}

static void on_data(void *context, struct bytes data)
{
    struct relay *relay = context;
    if (browser_queued_bytes(relay->browser) > QUEUED_BYTES_MAX)
        browser_close(relay->browser);
    else
        browser_write(relay->browser, data);
}

static void on_closed(void *context, const struct error *error)
{
    struct relay *relay = context;
    relay->stream = NULL;
    if (error != NULL)
        (void)fprintf(relay->browser->dashboard->cli->io.err, "shoal: %s\n", error->message);
    browser_finish(relay->browser);
}

/* Returns true for headers that are forwarded. Cookies and other browser headers are not. */
static bool is_forwarded(struct bytes name)
{
    static const char *const passed[] = {
        "accept",  "content-type",      "content-length",        "transfer-encoding",
        "upgrade", "sec-websocket-key", "sec-websocket-version", "sec-websocket-protocol",
    };
    for (size_t i = 0; i < sizeof(passed) / sizeof(passed[0]); i++)
        if (http1_equals_nocase(name, passed[i]))
            return true;
    return false;
}

static void write_head(const struct http1_head *head, struct buf *text)
{
    buf_append_bytes(text, head->method);
    buf_append_byte(text, ' ');
    buf_append_bytes(text, head->target);
    buf_append_text(text, " HTTP/1.1\r\nHost: shoal\r\n");
    for (size_t i = 0; i < head->fields_count; i++) {
        if (!is_forwarded(head->fields[i].name))
            continue;
        buf_append_bytes(text, head->fields[i].name);
        buf_append_text(text, ": ");
        buf_append_bytes(text, head->fields[i].value);
        buf_append_text(text, "\r\n");
    }
    buf_printf(text, "Connection: %s\r\n\r\n", head->upgrades ? "Upgrade" : "close");
}

void relay_begin(struct browser *browser, const struct http1_head *head)
{
    struct relay *relay = MEM_NEW(struct relay);
    const struct cli_stream_callbacks callbacks = {
        .context = relay, .on_data = on_data, .on_writable = on_writable, .on_closed = on_closed};
    struct error error = ERROR_INIT;
    struct buf text = BUF_INIT;
    relay->browser = browser;
    relay->transport = client_transport(browser->dashboard->client);
    if (relay->transport->open(relay->transport->context, &callbacks, &relay->stream, &error) < 0) {
        mem_free(relay);
        browser_respond(browser, 502, "text/plain; charset=utf-8", "",
                        bytes_of_string(error.message));
        return;
    }
    browser->state = relay;
    browser->on_input = on_input;
    browser->on_end = on_end;
    write_head(head, &text);
    relay->transport->write(relay->stream, (struct bytes){text.data, text.size_bytes});
    buf_fini(&text);
}
