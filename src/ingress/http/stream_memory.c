/* Measures the memory and the traffic of streams, for load_shedding.c. */
#include "base/assert.h"
#include "src/ingress/http/stream_internal.h"

static LIST_HEAD(, stream) charged;
static uint64_t traffic_bytes;
static struct {
    void (*done)(void *context); /* May be NULL. */
    void *context;
} after_read;

void stream_track(struct stream *stream)
{
    LIST_INSERT_HEAD(&charged, stream, entry);
}

void stream_close_charge(struct stream *stream)
{
    if (stream->charge.account != NULL)
        LIST_REMOVE(stream, entry);
    charge_close(&stream->charge);
}

struct charge *stream_charge(struct stream *stream)
{
    ASSERT(stream->charge.account != NULL);
    return &stream->charge;
}

size_t stream_tls_state_bytes(const struct stream *stream)
{
    size_t size_bytes = stream->tls_bytes > 0 ? (size_t)stream->tls_bytes : 0;
    return size_bytes < TLS_STATE_BYTES ? size_bytes : TLS_STATE_BYTES;
}

size_t stream_buffered_bytes(const struct stream *stream)
{
    if (stream->part != NULL)
        return !stream->closed && stream->part->buffered_bytes != NULL
                   ? stream->part->buffered_bytes(stream->part_user)
                   : 0;
    size_t tls_bytes = stream->tls_bytes > 0 ? (size_t)stream->tls_bytes : 0;
    return stream->unsent_bytes + stream->writes_count * sizeof(struct stream_write) + tls_bytes -
           stream_tls_state_bytes(stream) + stream->postponed.capacity_bytes;
}

void stream_after_each_read(void (*done)(void *context), void *context)
{
    after_read.done = done;
    after_read.context = context;
}

void stream_end_read(void)
{
    if (after_read.done != NULL)
        after_read.done(after_read.context);
}

void stream_note_traffic(size_t size_bytes)
{
    traffic_bytes += size_bytes;
}

uint64_t stream_traffic_bytes(void)
{
    return traffic_bytes;
}

void stream_measure(void)
{
    struct stream *stream;
    LIST_FOREACH (stream, &charged, entry) {
        stream->charge.bytes[BUDGET_BUFFERS] += stream_buffered_bytes(stream);
        stream->charge.bytes[BUDGET_STATE] += sizeof(*stream) + stream_tls_state_bytes(stream);
    }
}
