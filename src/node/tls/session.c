#include "tls/session.h"

#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/assert.h"
#include "base/memory.h"
#include "tls/policy.h"

/* Maximum plaintext size of a TLS record. */
#define RECORD_BYTES 16384

struct tls_session {
    SSL *ssl;
    BIO *input, *output; /* Owned by `ssl`. */
};

static struct tls_session *session_new(SSL_CTX *context)
{
    struct tls_session *session = MEM_NEW(struct tls_session);
    session->ssl = SSL_new(context);
    session->input = BIO_new(BIO_s_mem());
    session->output = BIO_new(BIO_s_mem());
    ASSERT(session->ssl != NULL && session->input != NULL && session->output != NULL);
    SSL_set_bio(session->ssl, session->input, session->output);
    return session;
}

struct tls_session *tls_session_new_client(void)
{
    SSL_CTX *context = tls_policy_context_new(TLS_CLIENT);
    struct tls_session *session = session_new(context);
    SSL_CTX_free(context); /* The session keeps its own reference to the context. */
    SSL_set_verify(session->ssl, SSL_VERIFY_NONE, NULL);
    SSL_set_connect_state(session->ssl);
    return session;
}

void tls_session_free(struct tls_session *session)
{
    if (session == NULL)
        return;
    SSL_free(session->ssl);
    mem_free(session);
}

void tls_session_put(struct tls_session *session, struct bytes sealed)
{
    ASSERT(sealed.size_bytes <= INT_MAX);
    if (sealed.size_bytes > 0)
        ASSERT(BIO_write(session->input, sealed.data, (int)sealed.size_bytes) ==
               (int)sealed.size_bytes);
}

/* Converts the result of a failed SSL call to a `tls_state`, and clears the thread's error
 * queue. */
static enum tls_state state_after(const struct tls_session *session, int result)
{
    int error = SSL_get_error(session->ssl, result);
    ERR_clear_error();
    return error == SSL_ERROR_WANT_READ     ? TLS_WAITING
           : error == SSL_ERROR_ZERO_RETURN ? TLS_ENDED
                                            : TLS_FAILED;
}

enum tls_state tls_session_handshake(struct tls_session *session)
{
    ERR_clear_error();
    int result = SSL_do_handshake(session->ssl);
    return result == 1 ? TLS_OPEN : state_after(session, result);
}

enum tls_state tls_session_read(struct tls_session *session, struct buf *plain)
{
    char record[RECORD_BYTES];
    int size_bytes = 0;
    ERR_clear_error();
    while ((size_bytes = SSL_read(session->ssl, record, sizeof(record))) > 0)
        buf_append(plain, record, (size_t)size_bytes);
    enum tls_state state = state_after(session, size_bytes);
    return state == TLS_WAITING ? TLS_OPEN : state;
}

bool tls_session_write(struct tls_session *session, struct bytes plain)
{
    size_t written_bytes = 0;
    if (plain.size_bytes == 0)
        return true;
    ERR_clear_error();
    bool written = SSL_write_ex(session->ssl, plain.data, plain.size_bytes, &written_bytes) == 1;
    ERR_clear_error();
    return written;
}

void tls_session_take(struct tls_session *session, struct buf *sealed)
{
    char *data = NULL;
    long size_bytes = BIO_get_mem_data(session->output, &data);
    if (size_bytes > 0)
        buf_append(sealed, data, (size_t)size_bytes);
    (void)BIO_reset(session->output);
}
