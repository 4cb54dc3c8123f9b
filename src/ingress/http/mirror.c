/* Traffic mirroring. Each copy of a request is a separate client whose stream discards the
 * response. */
#include "base/memory.h"
#include "http_internal.h"

/* Limits on concurrent mirrored requests, each at most 64 KiB. Further copies are skipped. */
#define MIRRORS_MAX       256
#define MIRRORS_BYTES_MAX ((size_t)4 << 20)

struct mirror {
    struct http *http;
    size_t size_bytes; /* Size of the request. */
};

static void drop(void *user, struct bytes data)
{
    (void)user;
    (void)data;
}

static void on_end(void *user)
{
    struct mirror *mirror = user;
    mirror->http->mirrors_count--;
    mirror->http->mirrors_bytes -= mirror->size_bytes;
    mem_free(mirror);
}

static const struct stream_part part = {.write = drop, .finish = on_end, .close = on_end};

void mirror_request(const struct downstream *client, struct target *version)
{
    struct http *http = client->http;
    if (http->mirrors_count >= MIRRORS_MAX || http->stopping ||
        http->mirrors_bytes + client->sent.size_bytes > MIRRORS_BYTES_MAX)
        return;
    struct mirror *mirror = MEM_NEW(struct mirror);
    *mirror = (struct mirror){http, client->sent.size_bytes};
    struct stream *stream = stream_new_part(http->loop, &part, mirror);
    http->mirrors_bytes += mirror->size_bytes;
    http->mirrors_count++;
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
