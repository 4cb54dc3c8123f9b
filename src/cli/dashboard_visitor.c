#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "dashboard.h"
#include "dashboard/files.h"

struct output {
    uv_write_t write;
    uint8_t data[];
};

/* ---- closing */

static void on_closed(uv_handle_t *handle)
{
    struct visitor *visitor = handle->data;
    LIST_REMOVE(visitor, link);
    buf_fini(&visitor->input);
    mem_free(visitor);
}

void visitor_end(struct visitor *visitor)
{
    if (uv_is_closing((uv_handle_t *)&visitor->tcp))
        return;
    void (*on_end)(struct visitor *) = visitor->on_end;
    visitor->on_end = NULL;
    visitor->on_input = NULL;
    if (on_end != NULL)
        on_end(visitor);
    uv_close((uv_handle_t *)&visitor->tcp, on_closed);
}

static void on_shut_down(uv_shutdown_t *shutdown, int status)
{
    struct visitor *visitor = shutdown->data;
    (void)status;
    mem_free(shutdown);
    visitor_end(visitor);
}

void visitor_finish(struct visitor *visitor)
{
    if (visitor->ending || uv_is_closing((uv_handle_t *)&visitor->tcp))
        return;
    visitor->ending = true;
    uv_shutdown_t *shutdown = MEM_NEW(uv_shutdown_t);
    shutdown->data = visitor;
    if (uv_shutdown(shutdown, (uv_stream_t *)&visitor->tcp, on_shut_down) < 0) {
        mem_free(shutdown);
        visitor_end(visitor);
    }
}

/* ---- writing */

static void on_written(uv_write_t *write, int status)
{
    (void)status;
    mem_free(write->data);
}

void visitor_write(struct visitor *visitor, struct bytes data)
{
    if (visitor->ending || data.size_bytes == 0 || uv_is_closing((uv_handle_t *)&visitor->tcp))
        return;
    struct output *output = mem_alloc(1, sizeof(*output) + data.size_bytes);
    memcpy(output->data, data.data, data.size_bytes);
    output->write.data = output;
    uv_buf_t buffer = uv_buf_init((char *)output->data, (unsigned)data.size_bytes);
    if (uv_write(&output->write, (uv_stream_t *)&visitor->tcp, &buffer, 1, on_written) < 0)
        mem_free(output);
}

size_t visitor_queued_bytes(const struct visitor *visitor)
{
    return uv_stream_get_write_queue_size((const uv_stream_t *)&visitor->tcp);
}

void visitor_answer(struct visitor *visitor, unsigned status, const char *type,
                    const char *more_headers, struct bytes body)
{
    struct buf head = BUF_INIT;
    buf_printf(&head,
               "HTTP/1.1 %u %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\n%s"
               "Connection: close\r\n\r\n",
               status, status < 400 ? "OK" : "Refused", type, body.size_bytes, more_headers);
    visitor_write(visitor, (struct bytes){head.data, head.size_bytes});
    visitor_write(visitor, body);
    buf_fini(&head);
    visitor_finish(visitor);
}

/* ---- routing */

static void refuse(struct visitor *visitor, unsigned status, const char *text)
{
    visitor_answer(visitor, status, "text/plain; charset=utf-8", "",
                   (struct bytes){(const uint8_t *)text, strlen(text)});
}

static bool begins(struct bytes target, const char *prefix)
{
    return target.size_bytes >= strlen(prefix) && memcmp(target.data, prefix, strlen(prefix)) == 0;
}

/* Restricts the page to its own resources and forbids embedding it in other pages. */
#define POLICY                                                                                     \
    "Content-Security-Policy: default-src 'self'; style-src 'self' 'unsafe-inline'; "              \
    "img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'; form-action 'none'\r\n"        \
    "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\nCache-Control: no-cache"   \
    "\r\n"

static bool serve_file(struct visitor *visitor, struct bytes target)
{
    const uint8_t *query = memchr(target.data, '?', target.size_bytes);
    size_t path_bytes = query != NULL ? (size_t)(query - target.data) : target.size_bytes;
    for (const struct dashboard_file *file = dashboard_files; file->path != NULL; file++) {
        if (strlen(file->path) != path_bytes || memcmp(file->path, target.data, path_bytes) != 0)
            continue;
        visitor_answer(visitor, 200, file->type, "Content-Encoding: gzip\r\n" POLICY,
                       (struct bytes){file->data, file->size_bytes});
        return true;
    }
    return false;
}

/* Invalidates the one-time link, sets the cookie, and removes the key from the address bar. */
static void let_in(struct visitor *visitor)
{
    /* An HTTP redirect would count as cross-site, so the browser would omit the cookie. */
    static const char page[] = "<!doctype html><link rel=icon href=data:,>"
                               "<meta http-equiv=refresh content=\"0; url=/\">";
    struct dashboard *dashboard = visitor->dashboard;
    struct buf headers = BUF_INIT;
    dashboard->key[0] = '\0';
    buf_printf(&headers, "Set-Cookie: shoal-%u=%s; HttpOnly; SameSite=Strict; Path=/\r\n",
               dashboard->port, dashboard->cookie);
    visitor_answer(visitor, 200, "text/html", buf_text(&headers),
                   (struct bytes){(const uint8_t *)page, sizeof(page) - 1});
    buf_fini(&headers);
}

static void serve(struct visitor *visitor, const struct http_head *head)
{
    struct dashboard *dashboard = visitor->dashboard;
    struct bytes target = head->target;
    switch (gate_judge(head, dashboard->key, dashboard->cookie, dashboard->port)) {
    case GATE_STRANGE:
        refuse(visitor, 403,
               "This link is invalid or has already been used.\n"
               "Run `shoal dashboard` again and open the link that it prints.\n");
        return;
    case GATE_ENTER:
        let_in(visitor);
        return;
    case GATE_OPEN:
        break;
    }
    if (begins(target, "/api/") || begins(target, "/apis/") || begins(target, "/shoal/") ||
        begins(target, "/version"))
        relay_begin(visitor, head);
    else if (begins(target, "/watch/"))
        feed_begin(visitor, head);
    else if (begins(target, "/run") && http_text_is(head->method, "POST"))
        runner_begin(visitor, head);
    else if (!serve_file(visitor, target))
        refuse(visitor, 404, "Not found.\n");
}

/* ---- reading */

static void read_head(struct visitor *visitor)
{
    struct http_head *head = MEM_NEW(struct http_head);
    unsigned status = 400;
    const struct bytes input = {visitor->input.data, visitor->input.size_bytes};
    enum http_verdict verdict = http_read_request(input, head, &status);
    if (verdict == HTTP_REFUSED)
        refuse(visitor, status, "Invalid HTTP/1.1 request.\n");
    if (verdict == HTTP_COMPLETE) {
        visitor->headed = true;
        serve(visitor, head);
        buf_consume(&visitor->input, head->size_bytes);
        if (visitor->on_input != NULL)
            visitor->on_input(visitor);
    }
    mem_free(head);
}

static void on_alloc(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *ret_buffer)
{
    struct visitor *visitor = handle->data;
    (void)suggested_bytes;
    *ret_buffer = uv_buf_init(visitor->bytes, sizeof(visitor->bytes));
}

static void on_read(uv_stream_t *tcp, ssize_t count, const uv_buf_t *buffer)
{
    struct visitor *visitor = tcp->data;
    if (count < 0) {
        visitor_end(visitor);
        return;
    }
    if (visitor->ending)
        return;
    buf_append(&visitor->input, buffer->base, (size_t)count);
    if (!visitor->headed)
        read_head(visitor);
    else if (visitor->on_input != NULL)
        visitor->on_input(visitor);
}

void visitor_pause(struct visitor *visitor, bool pause)
{
    if (uv_is_closing((uv_handle_t *)&visitor->tcp))
        return;
    if (pause)
        (void)uv_read_stop((uv_stream_t *)&visitor->tcp);
    else
        (void)uv_read_start((uv_stream_t *)&visitor->tcp, on_alloc, on_read);
}

void visitor_accept(struct dashboard *dashboard, uv_stream_t *listener)
{
    struct visitor *visitor = MEM_NEW(struct visitor);
    visitor->dashboard = dashboard;
    LIST_INSERT_HEAD(&dashboard->visitors, visitor, link);
    ASSERT(uv_tcp_init(listener->loop, &visitor->tcp) == 0);
    visitor->tcp.data = visitor;
    if (uv_accept(listener, (uv_stream_t *)&visitor->tcp) < 0) {
        visitor_end(visitor);
        return;
    }
    visitor_pause(visitor, false);
}
