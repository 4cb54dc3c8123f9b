/* Fuzzes HTTP from clients and pods. Checks that a forwarded head parses again as one message with
 * the same meaning, that a body ends at the same byte however it is fragmented, and that target
 * normalization is idempotent. A response also passes through the API's rewriting of links.
 *
 * The input is one byte (even for a request, odd for a response), followed by the connection's
 * bytes. */
#include <string.h>

#include "base/assert.h"
#include "http1/forward.h"
#include "http1/framing.h"
#include "routing/routes.h"
#include "src/api/proxy/html_links.h"

static bool same(struct bytes a, struct bytes b)
{
    return a.size_bytes == b.size_bytes &&
           (a.size_bytes == 0 || memcmp(a.data, b.data, a.size_bytes) == 0);
}

/* Reads the body `piece_bytes` at a time and returns its size. */
static size_t measure(const struct http1_head *head, struct bytes data, size_t piece_bytes,
                      bool *ret_good)
{
    struct http1_framing framing;
    size_t at = 0;
    http1_framing_init(&framing, head);
    *ret_good = true;
    while (!framing.done && at < data.size_bytes && *ret_good) {
        size_t taken_bytes = 0;
        size_t size_bytes = data.size_bytes - at < piece_bytes ? data.size_bytes - at : piece_bytes;
        *ret_good =
            http1_framing_take(&framing, (struct bytes){data.data + at, size_bytes}, &taken_bytes);
        ASSERT(taken_bytes <= size_bytes);
        at += taken_bytes;
    }
    return *ret_good ? at : 0;
}

static void normalize(struct bytes target)
{
    struct buf space = BUF_INIT, space_again = BUF_INIT;
    struct bytes normal = routes_normalize(target, &space);
    ASSERT(normal.size_bytes > 0 && normal.size_bytes <= target.size_bytes);
    ASSERT(same(routes_normalize(normal, &space_again), normal));
    buf_clear(&space_again);
    (void)routes_fold(target, &space_again);
    ASSERT(space_again.size_bytes <= target.size_bytes);
    buf_fini(&space);
    buf_fini(&space_again);
}

static void rewrite_links(struct bytes page)
{
    struct links links = {.prefix = "/P", .client_host = "a", .pod_host = "b"};
    buf_auto_t out = BUF_INIT;
    links_rewrite_url(&links, page, &out);
    links_rewrite_page(&links, page, &out);
    links_end(&links, &out);
    links_fini(&links);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct http1_client client = {.address = "192.0.2.1", .request_id = "1"};
    static struct http1_head head, again;
    struct buf out = BUF_INIT;
    unsigned status;
    bool good, good_again;
    if (size < 1)
        return 0;
    bool request = data[0] % 2 == 0;
    struct bytes input = {data + 1, size - 1};
    const struct bytes method = {(const uint8_t *)"GET", 3};
    enum http1_verdict verdict = request ? http1_read_request(input, &head, &status)
                                         : http1_read_response(input, method, &head);
    if (verdict != HTTP1_COMPLETE)
        return 0;
    struct bytes rest = {input.data + head.size_bytes, input.size_bytes - head.size_bytes};
    ASSERT(measure(&head, rest, 1, &good) == measure(&head, rest, SIZE_MAX, &good_again));
    ASSERT(good == good_again);
    if (request)
        normalize(head.target);
    else
        rewrite_links(rest);
    if (request)
        http1_forward_request(&head, &client, head.target, &out);
    else
        http1_forward_response(&head, head.closes ? HTTP1_CLOSE : HTTP1_PERSIST, &out);
    struct bytes sent = {out.data, out.size_bytes};
    /* The fields that the proxy adds may exceed the limit. */
    if (head.fields_count + 9 <= HTTP1_FIELDS_MAX && sent.size_bytes < HTTP1_HEAD_BYTES_MAX) {
        verdict = request ? http1_read_request(sent, &again, &status)
                          : http1_read_response(sent, method, &again);
        ASSERT(verdict == HTTP1_COMPLETE && again.size_bytes == sent.size_bytes);
        ASSERT(again.body == head.body && again.body_bytes == head.body_bytes);
        ASSERT(same(again.method, head.method) && same(again.target, head.target));
        ASSERT(same(again.host, head.host) && again.status == head.status);
    }
    buf_fini(&out);
    return 0;
}
