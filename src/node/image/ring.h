/* Passes chunks of data from one thread to another, in order and without copying them. One thread
 * produces, and one consumes. */
#ifndef SHOAL_IMAGE_RING_H
#define SHOAL_IMAGE_RING_H

#include <stddef.h>
#include <stdint.h>

#define RING_CHUNK_BYTES_MAX ((size_t)256 << 10)
/* Less data than this is processed faster without a second thread. */
#define RING_WORTHWHILE_BYTES ((uint64_t)1 << 20)

struct ring;

struct ring *ring_new(void);
void ring_free(struct ring *ring); /* Accepts NULL. Both threads must be done with the ring. */
/* Ends the transfer. Either thread may call it. Submitted chunks can still be taken. */
void ring_close(struct ring *ring);

/* Waits for space, and returns RING_CHUNK_BYTES_MAX bytes to fill, or NULL if the ring is
 * closed. */
uint8_t *ring_reserve(struct ring *ring);
/* Passes the first `size_bytes` of the reserved space to the consumer. */
void ring_submit(struct ring *ring, size_t size_bytes);
/* Waits for the next chunk, which is valid until the next call. Returns false if the ring is closed
 * and empty. */
bool ring_take(struct ring *ring, const uint8_t **ret_data, size_t *ret_size_bytes);

#endif
