/* Traffic mirroring. Each copy of a request is a separate client whose stream discards the
 * response. */
#include "base/memory.h"
#include "base/minmax.h"
#include "base/share.h"
#include "src/ingress/http/http_internal.h"

/* A small request counts as this much, which also bounds their number. */
#define MIRROR_BYTES_MIN (16 << 10)

struct mirror {
    struct http *http;
    size_t *owner_bytes;
    size_t size_bytes;
};

static void drop(void *user, struct bytes data)
{
}

static void on_end(void *user)
{
    struct mirror *mirror = user;
    *mirror->owner_bytes -= mirror->size_bytes;
    mirror->http->mirrors_bytes -= mirror->size_bytes;
    mem_free(mirror);
}

static const struct stream_part part = {.write = drop, .finish = on_end, .close = on_end};

void mirror_request(const struct downstream *client, struct target *version)
{
    struct http *http = client->http;
    size_t *owner_bytes = &http->mirrors_bytes_by_owner[version->owner_hash % OWNER_BUCKETS_COUNT];
    const size_t size_bytes = max_u64(client->sent.size_bytes, MIRROR_BYTES_MIN);
    /* A copy must not displace a client, which the caller may be about to visit. */
    if (http->stopping || http->clients_count >= http->clients_max ||
        !share_allows(SHARED_MIRRORED_BYTES,
                      (struct share_usage){*owner_bytes, http->mirrors_bytes}, size_bytes))
        return;
    struct mirror *mirror = MEM_NEW(struct mirror);
    *mirror = (struct mirror){http, owner_bytes, size_bytes};
    struct stream *stream = stream_new_part(http->loop, &part, mirror);
    http->mirrors_bytes += mirror->size_bytes;
    *owner_bytes += size_bytes;
    struct downstream *copy = downstream_begin(http, stream, client->secure, client->address);
    if (copy == NULL) {
        stream_close(stream);
        return;
    }
    copy->idempotent = client->idempotent;
    copy->head_only = client->head_only;
    buf_append(&copy->sent, client->sent.data, client->sent.size_bytes);
    exchange_begin_internal(copy, version);
}
