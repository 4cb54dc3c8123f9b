/* Sizes the flow control windows of HTTP/2 request bodies (RFC 9113 5.2). Performs no I/O.
 *
 * A client can send one window per round trip, and the proxy must hold all of it if the pod stops
 * reading. A window therefore starts small and grows while the pod keeps up. The growth is charged
 * to three pools with fixed limits, each of which is shared equally by its uploads. */
#ifndef SHOAL_ROUTING_UPLOAD_WINDOW_H
#define SHOAL_ROUTING_UPLOAD_WINDOW_H

#include <stddef.h>
#include <stdint.h>

/* The initial window, which every request can have without a charge. */
#define UPLOAD_WINDOW_BYTES_MIN 65535

enum upload_level { UPLOAD_CONNECTION, UPLOAD_NAMESPACE, UPLOAD_TOTAL, UPLOAD_LEVELS_COUNT };
extern const size_t upload_pool_bytes_max[UPLOAD_LEVELS_COUNT];

/* A zeroed pool is empty. */
struct upload_pool {
    size_t charged_bytes, uploads_count;
};

struct upload_window {
    size_t wanted_bytes, charged_bytes;
    uint64_t period_start_ms;
    size_t period_bytes;                            /* Delivered since then. */
    struct upload_pool *pools[UPLOAD_LEVELS_COUNT]; /* NULL until the window first grows. */
};

void upload_window_init(struct upload_window *window, uint64_t now_ms);
/* Records that a part of the body was passed on to the pod. */
void upload_window_note(struct upload_window *window, size_t size_bytes, uint64_t now_ms);
/* Returns the increment for a WINDOW_UPDATE frame, or 0 if none is due. `promised_bytes` is what
 * the client may still send plus what waits for the pod. The window keeps using the `pools` with
 * which it first grows, and they must outlive it. */
size_t upload_window_refill(struct upload_window *window,
                            struct upload_pool *const pools[static UPLOAD_LEVELS_COUNT],
                            size_t promised_bytes);
/* Returns the window's share to its pools. Idempotent. */
void upload_window_release(struct upload_window *window);

#endif
