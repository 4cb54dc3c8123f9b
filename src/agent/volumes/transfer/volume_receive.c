/* A move first copies the data while the pods still run. Once they have stopped, it fetches the
 * last delta and promotes the copy. If there can be no delta, it streams the whole volume. */
#include "volume_receive.h"

#include "agent_internal.h"
#include "base/memory.h"
#include "fetch.h"
#include "jobs.h"
#include "model/validation/canonical.h"
#include "volume/import.h"
#include "volumes/pvc.h"
#include "volumes/volumes_internal.h"

/* The early copy is repeated until a round is this small, since the next one would not be. */
#define SMALL_ROUND_BYTES ((uint64_t)4 << 20)
#define ROUNDS_MAX        3

struct volume_receiver {
    struct fetch fetch;
    bool is_early;
    uint64_t digest;
    struct error error;
    void (*done)(void *user, uint64_t digest, const struct error *error); /* NULL if canceled. */
    void *user;
};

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

static void run_early(void *context)
{
    struct volume_receiver *copy = context;
    struct error *error = &copy->error;
    bool has_failed = copy_early(&copy->fetch, error) < 0;
    close_update(&copy->fetch, has_failed || atomic_load(&copy->fetch.cancelled));
    /* An approximate delta can contradict itself, which says nothing about the last one. */
    if (has_failed && (is_only_for_deltas(&copy->fetch, error) || error->code == ERROR_CORRUPT))
        error->code = ERROR_UNSUPPORTED;
}

/* ---- After the pods have stopped */

static int copy_last_delta(struct volume_receiver *copy)
{
    struct fetch *fetch = &copy->fetch;
    bool copied = fetch_open(fetch, UINT64_MAX, &copy->error) == 0 &&
                  fetch_delta(fetch, API_VOLUME_STOPPED, &copy->error) == 0 &&
                  replica_update_promote(fetch->update, &copy->error) == 0;
    copy->digest = fetch->header.digest;
    close_update(fetch, !copied);
    return copied ? 0 : -1;
}

static void copy_whole(struct volume_receiver *copy)
{
    struct fetch *fetch = &copy->fetch;
    struct peer_target target = PEER_TARGET("/shoal/v1/volumes/data");
    struct error ignored = ERROR_INIT;
    struct bytes end;
    size_t about_bytes = 0;
    int result = fetch_request(fetch, &target, true, &copy->error);
    peer_target_fini(&target);
    if (result < 0)
        return;
    json_t *json = json_pack("{s:s, s:s}", "claim", fetch->pvc, "uid", fetch->uid);
    char *about = model_dump_generated(json, &about_bytes);
    const struct volume_arrival arrival = {.source = {fetch_read, fetch},
                                           .about = {(const uint8_t *)about, about_bytes},
                                           .cancelled = &fetch->cancelled};
    /* The end of the response means that the sender has stored its receipt. */
    if (volume_import(fetch->agent->options->data_dir, fetch->binding.volume, &arrival,
                      &copy->digest, &copy->error) == 0)
        (void)fetch_read(fetch, &end, &ignored);
    http_end(fetch->exchange);
    mem_free(about);
    json_decref(json);
}

static void run_last(void *context)
{
    struct volume_receiver *copy = context;
    volume_forget_received(copy->fetch.agent->options->data_dir); /* After a killed agent. */
    if (copy_last_delta(copy) == 0 || !is_only_for_deltas(&copy->fetch, &copy->error))
        return;
    copy->error = ERROR_INIT;
    copy_whole(copy);
}

/* ---- On the event loop */

static void on_ended(void *context)
{
    struct volume_receiver *copy = context;
    if (!copy->is_early)
        copy->fetch.agent->volumes->copying = false;
    if (copy->done != NULL)
        copy->done(copy->user, copy->digest, copy->error.code != ERROR_NONE ? &copy->error : NULL);
    mem_free(copy);
}

/* Streams share a staging directory, so only one move at a time may be in its last phase. */
static int check(const struct agent *agent, const struct api_volume_copy *wanted,
                 struct error *error)
{
    const struct volumes *volumes = agent->volumes;
    bool is_busy = volumes->copying || (volumes->reviewing && !volumes->cleaned);
    if (agent->closing || (is_busy && !wanted->is_early))
        return error_set(error, ERROR_LIMIT, "node %s %s: try again", agent->name,
                         volumes->copying ? "is receiving another volume" : "has just started");
    if (pvc_check_owner(agent, wanted->pvc, wanted->binding->claim_uid, wanted->binding->volume,
                        error) < 0)
        return error_prefix(error, "node %s", agent->name);
    return 0;
}

int volume_receive_begin(void *context, const struct api_volume_copy *wanted,
                         void (*done)(void *user, uint64_t digest, const struct error *error),
                         void *user, void **ret_copy, struct error *error)
{
    struct agent *agent = context;
    if (check(agent, wanted, error) < 0)
        return -1;
    struct volume_receiver *copy = MEM_NEW(struct volume_receiver);
    *copy = (struct volume_receiver){.is_early = wanted->is_early, .done = done, .user = user};
    fetch_init(&copy->fetch, agent, wanted->pvc, wanted->binding);
    if (!jobs_start(agent->jobs, wanted->is_early ? run_early : run_last, on_ended, copy)) {
        mem_free(copy);
        return error_set(error, ERROR_UNAVAILABLE,
                         "cannot copy the volume: node %s cannot start a thread", agent->name);
    }
    if (!wanted->is_early)
        agent->volumes->copying = agent->volumes->cleaned = true;
    *ret_copy = copy;
    return 0;
}

uint64_t volume_receive_bytes(void *context, void *handle)
{
    struct volume_receiver *copy = handle;
    (void)context;
    return atomic_load(&copy->fetch.received_bytes);
}

void volume_receive_cancel(void *context, void *handle)
{
    struct volume_receiver *copy = handle;
    (void)context;
    atomic_store(&copy->fetch.cancelled, true);
    copy->done = NULL;
}
