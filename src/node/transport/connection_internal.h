/* Shared by connection.c (lifecycle), connection_read.c and connection_write.c. */
#ifndef SHOAL_TRANSPORT_CONNECTION_INTERNAL_H
#define SHOAL_TRANSPORT_CONNECTION_INTERNAL_H

#include "connection.h"

/* connection.c. For an accepted connection, the caller must still set the socket and address. */
struct connection *connection_new(struct net *net, bool outgoing);
void connection_begin_handshake(struct connection *connection);
void connection_tune_socket(struct connection *connection);
/* Closes the connection with the error "WHAT ADDRESS: strerror(errnum)". */
void connection_fail_errno(struct connection *connection, int errnum, const char *what);
void connection_drop_handshake(struct connection *connection);

/* connection_write.c. A write request, followed by its data. */
struct write {
    uv_write_t request;
    size_t size_bytes;
    uint8_t data[];
};
/* Allocates a write request with uninitialized data. */
struct write *connection_write_new(size_t size_bytes);
/* Takes ownership of `write`. */
void connection_submit(struct connection *connection, struct write *write);

/* connection_read.c */
void connection_start_reading(struct connection *connection);
/* Reads data that has already arrived. Call only from the event loop. May close the connection. */
void connection_read_early(struct connection *connection);

#endif
