/* The client side of a TLS connection, without I/O. The caller moves the encrypted bytes in and
 * out. */
#ifndef SHOAL_TLS_SESSION_H
#define SHOAL_TLS_SESSION_H

#include "base/buf.h"

struct tls_session;

enum tls_state {
    TLS_WAITING, /* More bytes are needed from the peer. */
    TLS_OPEN,    /* The handshake is complete. */
    TLS_ENDED,   /* The peer sent close_notify. */
    TLS_FAILED,  /* Protocol error; an alert may be waiting to be sent. */
};

/* Creates a client that does not verify the server's certificate. Use it only where the response
 * need not be trusted. */
struct tls_session *tls_session_new_client(void);
void tls_session_free(struct tls_session *session); /* Accepts NULL. */

/* Buffers received ciphertext for the next handshake or read call. */
void tls_session_put(struct tls_session *session, struct bytes sealed);
/* Advances the handshake as far as the buffered input allows. */
enum tls_state tls_session_handshake(struct tls_session *session);
/* Decrypts the buffered input and appends it to `plain`. Returns TLS_OPEN, TLS_ENDED or
 * TLS_FAILED. */
enum tls_state tls_session_read(struct tls_session *session, struct buf *plain);
/* Encrypts `plain`. Returns false if the connection has failed. */
bool tls_session_write(struct tls_session *session, struct bytes plain);
/* Moves the pending ciphertext for the peer to the end of `sealed`. */
void tls_session_take(struct tls_session *session, struct buf *sealed);

#endif
