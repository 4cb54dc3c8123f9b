/* Writes to a stream, through its TLS session if it has one, and queues what the kernel does not
 * accept at once. */
#include <string.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "src/ingress/heaps/tls_memory.h"
#include "src/ingress/http/stream_internal.h"

/* Unsent bytes at which a stream is full; small, because the kernel has its own buffer. */
#define FULL_BYTES ((size_t)4 << 10)

static size_t sending_count; /* Streams with unsent bytes. */

size_t stream_sending_count(void)
{
    return sending_count;
}

static void on_written(uv_write_t *request, int status)
{
    struct stream_write *write = request->data;
    struct stream *stream = write->stream;
    stream->unsent_bytes -= write->size_bytes;
    stream->writes_count--;
    sending_count -= stream->unsent_bytes == 0;
    mem_free(write);
    if (stream->closed)
        return;
    /* A write error also shows up in the read callback. */
    if (stream->was_full && !stream_is_full(stream)) {
        stream->was_full = false;
        if (stream->events.drained != NULL)
            stream->events.drained(stream->events.user);
    }
}

/* Writes as much as the kernel accepts, which is usually everything, and queues the rest. */
static void send_raw(struct stream *stream, const uint8_t *data, size_t size_bytes)
{
    uv_buf_t buffer = uv_buf_init((char *)(uintptr_t)data, (unsigned)size_bytes);
    int sent =
        stream->unsent_bytes == 0 ? uv_try_write((uv_stream_t *)&stream->tcp, &buffer, 1) : 0;
    size_t sent_bytes = sent > 0 ? (size_t)sent : 0;
    if (sent_bytes == size_bytes)
        return;
    size_bytes -= sent_bytes;
    struct stream_write *write = mem_alloc(1, sizeof(*write) + size_bytes);
    write->stream = stream;
    write->size_bytes = size_bytes;
    write->request.data = write;
    memcpy(write->data, data + sent_bytes, size_bytes);
    buffer = uv_buf_init((char *)write->data, (unsigned)size_bytes);
    if (uv_write(&write->request, (uv_stream_t *)&stream->tcp, &buffer, 1, on_written) < 0) {
        mem_free(write); /* A write error also shows up in the read callback. */
        return;
    }
    sending_count += stream->unsent_bytes == 0;
    stream->unsent_bytes += size_bytes;
    stream->writes_count++;
    stream_note_traffic(sizeof(*write) + size_bytes);
    stream->was_full = stream->was_full || stream_is_full(stream);
}

BIO *stream_bio_new(void)
{
    BIO *bio = BIO_new(BIO_s_mem());
    ASSERT(bio != NULL);
    return bio;
}

void stream_charge_tls(struct stream *stream, int64_t before_bytes)
{
    static bool has_filled_caches;
    int64_t grown_bytes = tls_memory_bytes() - before_bytes;
    stream->tls_bytes += grown_bytes;
    /* The first handshake fills OpenSSL's global caches. Closing its stream would not free them. */
    if (!has_filled_caches && SSL_is_init_finished(stream->ssl)) {
        has_filled_caches = true;
        stream->tls_bytes = TLS_NEW_BYTES;
    }
    if (grown_bytes > 0)
        stream_note_traffic((size_t)grown_bytes);
}

void stream_flush_tls(struct stream *stream)
{
    BIO *out = SSL_get_wbio(stream->ssl);
    char *data;
    long size_bytes = BIO_get_mem_data(out, &data);
    if (size_bytes > 0)
        send_raw(stream, (const uint8_t *)data, (size_t)size_bytes);
    if (size_bytes > 0 && stream->owner != NULL)
        stream->owner->sent(stream->owner);
    (void)BIO_reset(out);
    if (size_bytes > BIO_KEPT_BYTES)
        SSL_set0_wbio(stream->ssl, stream_bio_new());
}

static void write_now(struct stream *stream, struct bytes data)
{
    if (stream->closed || data.size_bytes == 0)
        return;
    if (stream->part != NULL) {
        stream_note_traffic(data.size_bytes); /* It may keep all of it. */
        stream->part->write(stream->part_user, data);
        return;
    }
    if (stream->ssl == NULL) {
        send_raw(stream, data.data, data.size_bytes);
        return;
    }
    size_t written_bytes;
    int64_t before_bytes = tls_memory_bytes();
    ERR_clear_error();
    (void)SSL_write_ex(stream->ssl, data.data, data.size_bytes, &written_bytes);
    stream_flush_tls(stream);
    stream_charge_tls(stream, before_bytes);
}

void stream_cork(struct stream *stream)
{
    if (stream != NULL)
        stream->is_corked = stream->part == NULL;
}

void stream_uncork(struct stream *stream)
{
    if (stream == NULL || !stream->is_corked)
        return;
    stream->is_corked = false;
    write_now(stream, (struct bytes){stream->corked.data, stream->corked.size_bytes});
    buf_fini(&stream->corked);
}

void stream_write(struct stream *stream, struct bytes data)
{
    /* The limit keeps the result of `stream_is_full` about right. */
    if (stream->is_corked && stream->corked.size_bytes + data.size_bytes <= FULL_BYTES) {
        buf_append_bytes(&stream->corked, data);
        return;
    }
    stream_uncork(stream);
    write_now(stream, data);
}

bool stream_is_full(const struct stream *stream)
{
    if (stream->part != NULL)
        return !stream->closed && stream->part->is_full != NULL &&
               stream->part->is_full(stream->part_user);
    return stream->unsent_bytes > FULL_BYTES;
}
