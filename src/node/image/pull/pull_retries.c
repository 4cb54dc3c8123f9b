/* Transfers one blob of a pull, and resumes it with backoff after a temporary failure. */
#include <time.h>

#include "src/node/image/pull/pull.h"

/* Maximum consecutive attempts without progress. The pause between attempts doubles each time. The
 * pauses total 15 s, long enough for a registry to restart. */
#define TRIES_MAX      6
#define PAUSE_FIRST_MS 500U
#define CANCEL_MS      100

struct transfer {
    struct pull *pull;
    const struct descriptor *blob;
    const struct image_sink *sink;
    uint64_t have_bytes;
    bool rejected; /* The sink failed, not the source, so a retry would not help. */
};

static int on_bytes(void *context, const void *data, size_t size_bytes, struct error *error)
{
    struct transfer *transfer = context;
    struct image_progress *progress = transfer->pull->progress;
    transfer->rejected = true;
    if (atomic_load(&progress->cancelled))
        return error_set(error, ERROR_DENIED, "canceled");
    if (size_bytes > transfer->blob->size_bytes - transfer->have_bytes)
        return error_set(error, ERROR_CORRUPT, "the blob is longer than the expected %llu bytes",
                         (unsigned long long)transfer->blob->size_bytes);
    if (transfer->sink->write(transfer->sink->context, data, size_bytes, error) < 0)
        return -1;
    transfer->rejected = false;
    transfer->have_bytes += size_bytes;
    atomic_fetch_add(&progress->done_bytes, size_bytes);
    return 0;
}

bool pull_try_other_origin(const struct pull *pull, const char *digest, const struct error *error)
{
    return error->code == ERROR_CORRUPT && pull->source->report_corrupt != NULL &&
           pull->source->report_corrupt(pull->source->context, digest);
}

/* Returns false if the pull is canceled during the pause. */
static bool pause_for(const struct pull *pull, unsigned int pause_ms)
{
    const struct timespec piece = {.tv_nsec = CANCEL_MS * 1000000L};
    for (unsigned int waited_ms = 0; waited_ms < pause_ms; waited_ms += CANCEL_MS) {
        if (atomic_load(&pull->progress->cancelled))
            return false;
        nanosleep(&piece, NULL);
    }
    return true;
}

static bool is_transient(const struct error *error)
{
    return error->code == ERROR_UNAVAILABLE || error->code == ERROR_TIMEOUT ||
           error->code == ERROR_IO;
}

int pull_transfer(struct pull *pull, const struct descriptor *blob, uint64_t offset_bytes,
                  const struct image_sink *sink, struct error *error)
{
    struct transfer transfer = {
        .pull = pull, .blob = blob, .sink = sink, .have_bytes = offset_bytes};
    const struct image_sink counted = {.context = &transfer, .write = on_bytes};
    unsigned int tries = 0;
    while (transfer.have_bytes < blob->size_bytes) {
        uint64_t before_bytes = transfer.have_bytes;
        int result = pull->source->blob(pull->source->context, &pull->reference, blob->digest,
                                        blob->size_bytes, transfer.have_bytes, &counted, error);
        if (result < 0 && (transfer.rejected || !is_transient(error)))
            return -1;
        if (result == 0 && transfer.have_bytes < blob->size_bytes)
            error_set(
                error, ERROR_UNAVAILABLE, "the download is truncated after %llu of %llu bytes",
                (unsigned long long)transfer.have_bytes, (unsigned long long)blob->size_bytes);
        if (transfer.have_bytes > before_bytes)
            tries = 0;
        if (transfer.have_bytes == blob->size_bytes)
            break;
        /* A timeout counts as several attempts, because it takes so long. */
        tries += error->code == ERROR_TIMEOUT ? TRIES_MAX / 2 : 1;
        if (tries >= TRIES_MAX || !pause_for(pull, PAUSE_FIRST_MS << (tries - 1)))
            return -1;
    }
    return 0;
}

bool pull_is_relayed(const struct pull *pull, const char *digest)
{
    const struct image_source *source = pull->source;
    return source != NULL && source->is_relayed != NULL &&
           source->is_relayed(source->context, digest);
}

int pull_authorize(const struct pull *pull, const struct descriptor *blob, const char *diff_id,
                   bool is_received, struct error *error)
{
    const struct image_source *source = pull->source;
    const struct image_verified_blob verified = {blob->digest, diff_id, blob->size_bytes,
                                                 is_received &&
                                                     !pull_is_relayed(pull, blob->digest)};
    if (source == NULL || source->authorize == NULL)
        return 0;
    return source->authorize(source->context, &pull->reference, &verified, error);
}
