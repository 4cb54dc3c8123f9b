#include "src/agent/images/sources/download_from_peers.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/agent/cluster/peer_request.h"

#define FOLLOW_HEAD_MS_MAX  5000
#define FOLLOW_PAUSE_MS_MIN 25
#define FOLLOW_PAUSE_MS_MAX 800
/* A holder that lacks this many files in a row is not asked again. */
#define FOLLOW_MISSES_MAX 256

void follower_init(struct follower *follower, const char *image, struct jobs *jobs,
                   struct peers_progress *progress)
{
    *follower = (struct follower){.image = image};
    for (size_t i = 0; i < IMAGE_TREE_LANES; i++)
        follower->lanes[i] = (struct peer_transfer){
            .jobs = jobs, .progress = progress, .head_ms_max = FOLLOW_HEAD_MS_MAX};
}

void follower_fini(struct follower *follower)
{
    for (size_t i = 0; i < IMAGE_TREE_LANES; i++)
        http_end(follower->lanes[i].exchange);
}

/* Only the upstream node is waited for. Others could be waiting for this one. */
static int request_tree_file(struct follower *follower, const struct image_tree_transfer *file,
                             const char *id, struct error *error)
{
    struct peer_transfer *lane = &follower->lanes[file->lane];
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/blobs");
    peer_target_segment(&target, id);
    peer_target_number(&target, "offset", file->have_bytes);
    peer_target_query(&target, "image", follower->image);
    if (file->node != atomic_load(&follower->upstream))
        peer_target_query(&target, "complete", "1");
    lane->cancelled = file->stopped;
    return peers_transfer(lane, file->node, &target, &file->sink, error);
}

static int collect_from_peer(void *context, const void *data, size_t size_bytes,
                             struct error *error)
{
    struct buf *text = context;
    buf_append(text, data, size_bytes);
    return text->overflowed ? error_set(error, ERROR_CORRUPT, "the response is too long") : 0;
}

int follower_list(struct follower *follower, const char *id, const atomic_bool *cancelled,
                  struct buf *listing, struct error *error)
{
    char found[IMAGE_DIGEST_BYTES_MAX];
    const struct image_tree_transfer request = {.node = atomic_load(&follower->upstream),
                                                .sink = {listing, collect_from_peer},
                                                .stopped = cancelled};
    buf_clear(listing);
    if (request_tree_file(follower, &request, id, error) < 0)
        return -1;
    image_tree_id(follower->image, bytes_of_buf(listing), found);
    return string_equal(found, id)
               ? 0
               : error_set(error, ERROR_CORRUPT, "the list of files is damaged");
}

uint64_t follower_locate(struct follower *follower, const struct image_tree_transfer *file)
{
    buf_auto_t nothing = {.limit_bytes = 1};
    struct image_tree_transfer probe = *file;
    struct error error = ERROR_INIT;
    probe.have_bytes = file->size_bytes;
    probe.sink = (struct image_sink){&nothing, collect_from_peer};
    for (size_t i = 0; i < follower->holders_count; i++) {
        probe.node = follower->holders[i];
        if (atomic_load(&follower->misses[i]) >= FOLLOW_MISSES_MAX)
            continue;
        if (request_tree_file(follower, &probe, file->id, &error) == 0) {
            atomic_store(&follower->misses[i], 0);
            return probe.node;
        }
        atomic_fetch_add(&follower->misses[i],
                         error.code == ERROR_NOT_FOUND ? 1 : FOLLOW_MISSES_MAX);
    }
    return atomic_load(&follower->upstream);
}

static int request_checksum(struct follower *follower, struct image_tree_transfer *file,
                            struct error *error)
{
    buf_auto_t text = {.limit_bytes = sizeof(file->checksum)};
    struct image_tree_transfer request = *file;
    request.have_bytes = 0;
    request.sink = (struct image_sink){&text, collect_from_peer};
    if (file->checksum_id[0] != '\0' &&
        request_tree_file(follower, &request, file->checksum_id, error) < 0)
        return -1;
    TEXT_COPY(file->checksum, buf_text(&text));
    return 0;
}

/* A peer ends its response only when it has verified the file. The next peer continues at the same
 * offset. */
int follower_read(struct follower *follower, struct image_tree_transfer *file, struct error *error)
{
    const struct peer_transfer *lane = &follower->lanes[file->lane];
    uint64_t heard_ms = monotonic_ms(), pause_ms = FOLLOW_PAUSE_MS_MIN;
    while (request_tree_file(follower, file, file->id, error) < 0 ||
           request_checksum(follower, file, error) < 0) {
        const uint64_t upstream = atomic_load(&follower->upstream);
        const bool is_waiting = atomic_load(&follower->is_upstream_receiving) &&
                                (lane->exchange != NULL || error->code == ERROR_NOT_FOUND);
        if (lane->begun || is_waiting || upstream != file->node)
            heard_ms = monotonic_ms();
        if (lane->rejected || upstream == 0 || atomic_load(file->stopped))
            return -1;
        if (monotonic_ms() > heard_ms + FOLLOW_STALL_MS_MAX)
            return error_prefix(error, "the node that has the data does not send it");
        (void)poll(NULL, 0, (int)pause_ms);
        pause_ms = backoff_next_ms(pause_ms, FOLLOW_PAUSE_MS_MIN, FOLLOW_PAUSE_MS_MAX);
        file->node = upstream;
    }
    return 0;
}
