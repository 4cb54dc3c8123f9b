/* Measures the memory and the traffic of streams, for load_shedding.c. */
#include <netinet/in.h>
#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/ingress/http/stream_internal.h"

static LIST_HEAD(, stream) accepted;
static size_t accepted_count;
static struct {
    size_t left_bytes;
    void (*due)(void *context); /* NULL if no callback is pending. */
    void *context;
} traffic;

/* Only the /64 of an IPv6 address counts, because a client controls that prefix. */
void stream_set_client(struct stream *stream, const uint8_t ip[static 16])
{
    struct in6_addr v6;
    memcpy(&v6, ip, sizeof(v6));
    stream->address_hash = hash64(ip, IN6_IS_ADDR_V4MAPPED(&v6) ? 16 : 8, 0);
}

void stream_track(struct stream *stream)
{
    uint8_t ip[16];
    stream->accepted = true;
    stream_peer_ip(stream, ip);
    stream_set_client(stream, ip);
    stream_note_progress(stream);
    LIST_INSERT_HEAD(&accepted, stream, entry);
    accepted_count++;
}

void stream_untrack(struct stream *stream)
{
    LIST_REMOVE(stream, entry);
    accepted_count--;
}

static size_t tls_state_bytes(const struct stream *stream)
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
           tls_state_bytes(stream) + stream->postponed.capacity_bytes;
}

void stream_note_progress(struct stream *stream)
{
    if (stream != NULL)
        stream->progress_ms = uv_now(stream->linger.loop);
}

void stream_after_traffic(size_t size_bytes, void (*due)(void *context), void *context)
{
    traffic.left_bytes = size_bytes;
    traffic.due = due;
    traffic.context = context;
}

void stream_note_traffic(size_t size_bytes)
{
    traffic.left_bytes -= size_bytes < traffic.left_bytes ? size_bytes : traffic.left_bytes;
}

void stream_check_traffic(void)
{
    void (*due)(void *context) = traffic.due;
    if (due != NULL && traffic.left_bytes == 0) {
        traffic.due = NULL;
        due(traffic.context);
    }
}

struct budget_usage *stream_measure_begin(size_t *ret_count)
{
    struct budget_usage *usages = MEM_NEW_ARRAY(struct budget_usage, accepted_count);
    struct stream *stream;
    size_t count = 0;
    LIST_FOREACH (stream, &accepted, entry) {
        stream->usage = &usages[count++];
        *stream->usage = (struct budget_usage){
            .bytes = {[BUDGET_BUFFERS] = stream_buffered_bytes(stream),
                      [BUDGET_STATE] = sizeof(*stream) + tls_state_bytes(stream)},
            .stalled_ms = uv_now(stream->linger.loop) - stream->progress_ms,
            .address_hash = stream->address_hash,
            .is_preferred = stream->owner != NULL && stream->owner->is_preferred,
            .connection = stream};
    }
    *ret_count = count;
    return usages;
}

struct budget_usage *stream_usage(const struct stream *stream)
{
    ASSERT(stream->accepted && !stream->closed);
    return stream->usage;
}
