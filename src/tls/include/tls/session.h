/*
 * The client side of a TLS connection, without any I/O: encrypted bytes from the server go in, and
 * encrypted bytes for it come out.
 */
#ifndef SHOAL_TLS_SESSION_H
#define SHOAL_TLS_SESSION_H

#include <stdbool.h>

#include "base/buf.h"

struct tls_session;

enum tls_state {
    TLS_WAITING, /* for more bytes of the peer */
    TLS_OPEN,    /* the handshake is done */
    TLS_ENDED,   /* the peer has said that it sends no more */
    TLS_FAILED,  /* this is no TLS, or none that both understand; an alert may have to be sent */
};

/* The client's side, whoever the server is: its certificate is not looked at, so this is for
 * questions whose answers need no trust. */
struct tls_session *tls_session_new_client(void);
void tls_session_free(struct tls_session *session); /* NULL is fine */

/* Sealed bytes that have arrived; they are kept until the next call of shake or read. */
void tls_session_put(struct tls_session *session, struct bytes sealed);
/* Goes on with the handshake, as far as the bytes reach. */
enum tls_state tls_session_shake(struct tls_session *session);
/* Opens what has arrived and appends it to `plain`: TLS_OPEN, TLS_ENDED or TLS_FAILED. */
enum tls_state tls_session_read(struct tls_session *session, struct buf *plain);
/* Seals `plain`. False: the connection has failed. */
bool tls_session_write(struct tls_session *session, struct bytes plain);
/* Moves the sealed bytes for the peer to the end of `sealed`. */
void tls_session_take(struct tls_session *session, struct buf *sealed);

#endif
