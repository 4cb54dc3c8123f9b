#include "src/agent/images/striped_download.h"

#include "api/host/images.h"
#include "src/agent/cluster/peer_request.h"

/* Less than this is not worth the additional requests. */
#define REST_BYTES_MIN ((uint64_t)64 << 20)
#define HEAD_MS_MAX    1000
#define BODY_MS_MAX    10000

/* Returns NULL if the peer lacks the blob, does not respond, or does not support stripes. */
static struct http_exchange *request(const struct stripes *stripes, uint64_t node,
                                     uint64_t offset_bytes, size_t stride)
{
    struct http_exchange *exchange = NULL;
    struct error ignored = ERROR_INIT;
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/blobs");
    peer_target_segment(&target, stripes->digest);
    peer_target_number(&target, "offset", offset_bytes);
    peer_target_number(&target, "stride", stride);
    peer_target_query(&target, "complete", "1");
    if (peer_get(stripes->jobs, node, &target, HEAD_MS_MAX, stripes->cancelled, &exchange,
                 &ignored) == 0 &&
        http_header(exchange, API_BLOB_STRIDE_HEADER, 0) == NULL) {
        http_end(exchange);
        exchange = NULL;
    }
    return exchange;
}

static void close_lanes(struct stripes *stripes)
{
    for (size_t i = 0; i < stripes->lanes_count; i++)
        http_end(stripes->lanes[i].exchange);
}

bool stripes_open(struct stripes *stripes, const uint64_t *nodes, size_t nodes_count)
{
    if (nodes_count < 2 || stripes->size_bytes < stripes->offset_bytes + REST_BYTES_MIN)
        return false;
    /* The stride depends on the number of peers, so first ask each for an empty range. */
    for (size_t i = 0; i < nodes_count && i < STRIPES_PEERS_MAX; i++) {
        struct http_exchange *exchange = request(stripes, nodes[i], stripes->size_bytes, 1);
        if (exchange != NULL)
            stripes->lanes[stripes->lanes_count++] = (struct stripes_lane){.node = nodes[i]};
        http_end(exchange);
    }
    for (size_t i = 0; stripes->lanes_count >= 2 && i < stripes->lanes_count; i++) {
        struct stripes_lane *lane = &stripes->lanes[i];
        lane->exchange =
            request(stripes, lane->node, stripes->offset_bytes + i * API_BLOB_STRIPE_BYTES,
                    stripes->lanes_count);
        if (lane->exchange == NULL) {
            close_lanes(stripes);
            return false;
        }
        http_set_idle_timeout(lane->exchange, BODY_MS_MAX);
    }
    return stripes->lanes_count >= 2;
}

/* Takes up to `size_bytes_max` of the lane's response, and at least one byte. */
static int take(struct stripes_lane *lane, uint64_t size_bytes_max, struct bytes *ret_piece,
                struct error *error)
{
    struct bytes *unread = &lane->unread;
    if (unread->size_bytes == 0 &&
        (http_read(lane->exchange, unread, error) < 0 || unread->size_bytes == 0))
        return error_set(error, ERROR_UNAVAILABLE,
                         "another node interrupted the transfer of the image");
    size_t size_bytes =
        unread->size_bytes < size_bytes_max ? unread->size_bytes : (size_t)size_bytes_max;
    *ret_piece = (struct bytes){unread->data, size_bytes};
    *unread = (struct bytes){unread->data + size_bytes, unread->size_bytes - size_bytes};
    return 0;
}

int stripes_copy(struct stripes *stripes, const struct image_sink *sink, uint64_t *ret_node,
                 struct error *error)
{
    struct bytes piece = {.data = NULL};
    int result = 0;
    *ret_node = 0;
    for (uint64_t done_bytes = 0;
         result == 0 && stripes->offset_bytes + done_bytes < stripes->size_bytes;
         done_bytes += piece.size_bytes) {
        struct stripes_lane *lane =
            &stripes->lanes[done_bytes / API_BLOB_STRIPE_BYTES % stripes->lanes_count];
        result =
            take(lane, API_BLOB_STRIPE_BYTES - done_bytes % API_BLOB_STRIPE_BYTES, &piece, error);
        if (result < 0)
            *ret_node = lane->node;
        else
            result = sink->write(sink->context, piece.data, piece.size_bytes, error);
    }
    close_lanes(stripes);
    return result;
}
