/* Shared by connection.c (lifecycle) and the connection_*.c files. */
#ifndef SHOAL_TRANSPORT_CONNECTION_INTERNAL_H
#define SHOAL_TRANSPORT_CONNECTION_INTERNAL_H

#include "src/node/transport/connection.h"

/* connection.c. For an accepted connection, the caller must still set the socket and address. */
struct connection *connection_new(struct net *net, bool outgoing);
void connection_begin_handshake(struct connection *connection);
void connection_tune_socket(struct connection *connection);
/* Closes the connection with the error "WHAT ADDRESS: strerror(errnum)". */
void connection_fail_errno(struct connection *connection, int errnum, const char *what);
void connection_drop_handshake(struct connection *connection);
/* Counts a handle as closed, and frees the connection after the last one. */
void connection_release(struct connection *connection);

/* connection_write.c. A write request, followed by its data. */
struct write {
    uv_write_t request;
    size_t size_bytes;
    uint8_t data[];
};
/* Allocates a write request with uninitialized data. */
struct write *connection_write_new(size_t size_bytes);
/* Returns a write request with `data` in sealed chunks, of which the final one has the type `last`.
 */
struct write *connection_seal(struct seal_stream *stream, struct bytes data, enum seal_chunk last);
/* Takes ownership of `write`. */
void connection_submit(struct connection *connection, struct write *write);

/* connection_read.c */
void connection_start_reading(struct connection *connection);
/* Reads data that has already arrived. Call only from the event loop. May close the connection. */
void connection_read_early(struct connection *connection);
/* Passes buffered input to the handler, and then reads more, unless the connection is paused. */
void connection_deliver(struct connection *connection);

/* connection_bulk.c. Returns true if a read or write of this size belongs in the thread pool. */
bool connection_is_bulk(const struct connection *connection, size_t size_bytes);
/* Seals and sends `data` later, followed by the FIN chunk if `fin_sent` is set by then. */
void connection_seal_in_pool(struct connection *connection, struct bytes data);
/* Stops reading, decrypts the frames in `in`, and then calls connection_deliver(). */
void connection_open_in_pool(struct connection *connection);
/* Consumes the decrypted frame at `frame`, and returns its size. */
size_t connection_take_opened(struct connection *connection, const uint8_t *frame,
                              enum seal_chunk *ret_chunk, struct bytes *ret_plain);

#endif
