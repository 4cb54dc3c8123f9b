/* Receives the data of a PVC that moves to this node. A move first copies the data while the pods
 * still run. Once they have stopped, it fetches the last delta and promotes the copy. If there can
 * be no delta, it streams the whole volume. */
#include "src/agent/volumes/transfer/move_receive.h"

#include "base/memory.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "volume/import.h"

/* The early copy is repeated until a round is this small. Another round would hardly be smaller. */
#define SMALL_ROUND_BYTES ((uint64_t)4 << 20)
#define ROUNDS_MAX        3

/* Returns true if the failure would not also affect a stream of the whole volume. For example, the
 * sender's disk has no space for an index, or this node has a replica that rejects the data. */
static bool is_only_for_deltas(const struct fetch *fetch, const struct error *error)
{
    bool has_sender_failed = fetch->was_refused || (error->code == ERROR_IO && error->errnum == 0);
    return has_sender_failed || error->code == ERROR_CONFLICT;
}

static void close_update(struct fetch *fetch, bool has_failed)
{
    if (has_failed && fetch->update != NULL)
        replica_update_discard(fetch->update);
    replica_update_close(fetch->update);
}

/* ---- While the pods run */

/* Copies live data, which needs neither a freeze nor space for a capture. */
static int copy_live(struct fetch *fetch, struct error *error)
{
    uint64_t round_bytes = UINT64_MAX;
    for (int i = 0; i < ROUNDS_MAX && round_bytes > SMALL_ROUND_BYTES; i++) {
        uint64_t before_bytes = atomic_load(&fetch->received_bytes);
        *error = ERROR_INIT;
        /* The sender's scan fails if a pod moves the directory that it is in. */
        if (fetch_delta(fetch, API_VOLUME_LIVE, error) == 0)
            round_bytes = atomic_load(&fetch->received_bytes) - before_bytes;
        else if (!fetch->was_refused)
            return -1;
    }
    return round_bytes != UINT64_MAX ? 0 : -1;
}

/* Reads this node's whole copy back from the disk, and leaves the sender with indexes of both
 * trees. The last delta then reads and verifies only what has changed since. A replica must stay
 * consistent, so it is updated from a capture, or not at all. */
static int copy_early(struct fetch *fetch, struct error *error)
{
    struct error ignored = ERROR_INIT;
    if (fetch_open(fetch, 0, error) < 0 ||
        replica_update_base(fetch->update, false, &fetch->base, error) < 0)
        return -1;
    bool is_replica = fetch->base.is_replica;
    if (is_replica ? fetch_delta(fetch, API_VOLUME_NOTHING, error) < 0
                   : copy_live(fetch, error) < 0)
        return -1;
    *error = ERROR_INIT;
    (void)fetch_delta(fetch, is_replica ? API_VOLUME_CAPTURE : API_VOLUME_NOTHING, &ignored);
    return 0;
}

int volume_receive_early(struct fetch *fetch, struct error *error)
{
    bool has_failed = copy_early(fetch, error) < 0;
    close_update(fetch, has_failed || atomic_load(&fetch->cancelled));
    /* An approximate delta can contradict itself, which says nothing about the last one. */
    if (has_failed && (is_only_for_deltas(fetch, error) || error->code == ERROR_CORRUPT))
        error->code = ERROR_UNSUPPORTED;
    return has_failed ? -1 : 0;
}

/* ---- After the pods have stopped */

static int copy_last_delta(struct fetch *fetch, uint64_t *ret_digest, struct error *error)
{
    bool copied = fetch_open(fetch, UINT64_MAX, error) == 0 &&
                  fetch_delta(fetch, API_VOLUME_STOPPED, error) == 0 &&
                  replica_update_promote(fetch->update, error) == 0;
    *ret_digest = fetch->header.digest;
    close_update(fetch, !copied);
    return copied ? 0 : -1;
}

static int copy_whole(struct fetch *fetch, uint64_t *ret_digest, struct error *error)
{
    struct peer_target target = PEER_TARGET("/shoal/v1/volumes/data");
    size_t about_bytes = 0;
    int result = fetch_request(fetch, &target, true, error);
    peer_target_fini(&target);
    if (result < 0)
        return -1;
    json_auto_t *json = json_pack("{s:s, s:s}", "claim", fetch->pvc, "uid", fetch->uid);
    MEM_AUTO char *about = model_dump_generated(json, &about_bytes);
    const struct volume_arrival arrival = {.source = {fetch_read, fetch},
                                           .about = {(const uint8_t *)about, about_bytes},
                                           .dedicated_bytes = fetch->dedicated_bytes,
                                           .cancelled = &fetch->cancelled};
    result = volume_import(fetch->agent->options->data_dir, fetch->binding.volume, &arrival,
                           ret_digest, error);
    http_end(fetch->exchange);
    return result;
}

/* A delta would have used up this node's replica. After a stream, it is only an earlier state of
 * the new volume, unless the sender's directory was replaced. It is then kept as an orphaned
 * volume. */
static void drop_superseded_replica(struct fetch *fetch)
{
    const struct replica_facts facts = {.moved = {fetch->binding.node, fetch->origin},
                                        .epoch = fetch->binding.epoch};
    (void)replica_remove(fetch->agent->options->data_dir, fetch->binding.volume, fetch->uid, &facts,
                         agent_now().wall_ms / 1000, &fetch->cancelled, &ERROR_INIT);
}

int volume_receive_last(struct fetch *fetch, uint64_t *ret_digest, struct error *error)
{
    volume_forget_received(fetch->agent->options->data_dir); /* Left by a killed agent. */
    if (copy_last_delta(fetch, ret_digest, error) == 0)
        return 0;
    if (!is_only_for_deltas(fetch, error))
        return -1;
    const bool has_replica_objected = error->code == ERROR_CONFLICT;
    *error = ERROR_INIT;
    if (copy_whole(fetch, ret_digest, error) < 0)
        return -1;
    if (!has_replica_objected)
        drop_superseded_replica(fetch);
    return 0;
}
