#include "receive.h"

#include <inttypes.h>
#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/minmax.h"
#include "cluster/peer_request.h"
#include "copies.h"
#include "fetch_pod.h"
#include "image/digest.h"
#include "image/stream.h"
#include "os/space.h"

/* Nodes that join the queue together learn of each other within this time. If they do not, the
 * second download stops as soon as they do. */
#define SETTLE_MS 500
/* A node whose download has failed joins later than the others, so that another one tries. */
#define YIELD_MS    3000
#define PLAN_MS     FETCH_POD_POLL_MS
#define HEAD_MS_MAX 5000
/* After this much silence, the connection to a peer is opened again. */
#define SILENCE_MS_MAX 10000
/* The transfer fails if a peer cannot be reached, or sends none of its copy, for this long. */
#define STALL_MS_MAX    30000
#define LAYER_BYTES_MAX ((uint64_t)3 << 40) /* More than any download. */

/* The result of a transfer that was stopped because the plan has changed. */
#define REPLANNED 1

struct reception {
    struct agent *agent;
    const char *description;
    struct image_progress *progress;
    struct peers_progress *peer_progress;
    struct model_source_copy own;
    struct model_source_plan plan;
    boot_ms_t planned_boot_ms, responded_boot_ms;
    const struct image_sink *sink;
    uint64_t have_bytes;
    bool has_downloaded; /* This node has read the whole source. */
    bool must_restart;
    bool is_sources_fault; /* The other nodes would fail in the same way. */
};

/* ---- On the event loop */

static void plan_on_loop(void *owner, void *context)
{
    const struct agent *agent = owner;
    struct reception *reception = context;
    if (!agent->closing)
        core_source_plan(agent->core, &reception->own, &reception->plan);
}

static void publish_on_loop(void *owner, void *context)
{
    struct agent *agent = owner;
    if (!agent->closing)
        source_copy_publish(agent, context);
}

static void withdraw_on_loop(void *owner, void *context)
{
    struct agent *agent = owner;
    if (!agent->closing)
        source_copy_withdraw(agent, context);
}

/* ---- Receiving */

static bool has_all(const struct reception *reception)
{
    const struct model_source_copy *complete = &reception->plan.complete;
    return complete->node != 0 && reception->have_bytes >= complete->size_bytes;
}

/* The store keeps both the blob and the unpacked files. */
static int check_space(const struct reception *reception, struct error *error)
{
    struct space disk;
    const uint64_t total_bytes = atomic_load(&reception->progress->total_bytes);
    const uint64_t rest_bytes =
        total_bytes > reception->have_bytes ? total_bytes - reception->have_bytes : 0;
    if (space_of_path(reception->agent->options->data_dir, &disk) < 0 ||
        (space_keeps_bytes(&disk, SPACE_COPIES, 2 * rest_bytes) &&
         space_keeps_files(&disk, SPACE_COPIES)))
        return 0;
    return error_set(error, ERROR_NO_SPACE,
                     "node %s needs %llu MB more, beyond the reserve of its disk; `shoal "
                     "image prune` removes unused data",
                     reception->agent->name, (unsigned long long)(2 * rest_bytes / 1000000));
}

uint64_t source_missing_bytes(const struct agent *agent, uint64_t size_bytes)
{
    struct space disk;
    if (space_of_path(agent->options->data_dir, &disk) < 0)
        return 0;
    const uint64_t needed_bytes = 2 * min_u64(size_bytes, disk.total_bytes) +
                                  space_level_bytes(disk.total_bytes, SPACE_COPIES);
    return needed_bytes > disk.free_bytes ? needed_bytes - disk.free_bytes : 0;
}

static int replan(struct reception *reception, struct error *error)
{
    const struct model_source_plan *plan = &reception->plan;
    const enum model_source_step step = plan->step;
    const uint64_t node = plan->upstream.node;
    jobs_call(reception->agent->jobs, plan_on_loop, reception);
    reception->planned_boot_ms = agent_now().boot_ms;
    if (plan->size_bytes > 0)
        atomic_store(&reception->progress->total_bytes, plan->size_bytes);
    atomic_store(&reception->peer_progress->node, plan->upstream.node);
    if (check_space(reception, error) < 0)
        return -1;
    if (plan->step == step && plan->upstream.node == node)
        return 0;
    reception->responded_boot_ms = reception->planned_boot_ms;
    return REPLANNED;
}

/* Stores the next part of the layer, which may be empty. Returns 0 to continue the transfer. */
static int take_data(void *context, struct bytes data, struct error *error)
{
    struct reception *reception = context;
    const struct image_sink *sink = reception->sink;
    int result = 0;
    if (atomic_load(&reception->progress->cancelled))
        result = error_set(error, ERROR_DENIED, "canceled");
    else if (data.size_bytes > 0)
        result = sink->write(sink->context, data.data, data.size_bytes, error);
    reception->have_bytes += data.size_bytes;
    atomic_store(&reception->progress->done_bytes, reception->have_bytes);
    if (result == 0 && agent_now().boot_ms >= reception->planned_boot_ms + PLAN_MS)
        result = replan(reception, error);
    if (result < 0)
        reception->is_sources_fault = false;
    return result == 0 && has_all(reception) ? REPLANNED : result;
}

static int copy_from_peer(struct reception *reception, struct http_exchange *exchange,
                          struct error *error)
{
    boot_ms_t heard_boot_ms = agent_now().boot_ms;
    int result = 0;
    http_set_idle_timeout(exchange, PLAN_MS);
    while (result == 0 && agent_now().boot_ms < heard_boot_ms + SILENCE_MS_MAX) {
        struct bytes piece = {.data = NULL};
        const bool is_open = http_read(exchange, &piece, error) < 0 ? error->code == ERROR_TIMEOUT
                                                                    : piece.size_bytes > 0;
        if (!is_open)
            break;
        if (piece.size_bytes > 0)
            heard_boot_ms = reception->responded_boot_ms = agent_now().boot_ms;
        result = take_data(reception, piece, error);
    }
    return result;
}

/* Continues at the same offset with any peer, because every node has the same bytes. If the source
 * has changed between two downloads, they have not, and the digest shows it. */
static int follow_peer(struct reception *reception, struct error *error)
{
    const struct model_source_copy *upstream = &reception->plan.upstream;
    struct http_exchange *exchange = NULL;
    peer_target_auto_t target = PEER_TARGET("/shoal/v1/blobs");
    peer_target_segment(&target, upstream->blob);
    peer_target_number(&target, "offset", reception->have_bytes);
    const bool is_open = peer_get(reception->agent->jobs, upstream->node, &target, HEAD_MS_MAX,
                                  &reception->progress->cancelled, &exchange, error) == 0;
    if (upstream->state == MODEL_COPY_RECEIVING && (is_open || error->code == ERROR_NOT_FOUND))
        reception->responded_boot_ms = agent_now().boot_ms; /* It is waiting for data itself. */
    int result = is_open ? copy_from_peer(reception, exchange, error) : 0;
    http_end(exchange);
    if (result != 0)
        return result;
    if (agent_now().boot_ms > reception->responded_boot_ms + STALL_MS_MAX)
        return error_set(error, ERROR_UNAVAILABLE, "the node that has the data does not send it");
    (void)poll(NULL, 0, PLAN_MS);
    return take_data(reception, (struct bytes){.data = NULL}, error);
}

static void take_size(void *context, uint64_t size_bytes)
{
    struct reception *reception = context;
    reception->own.size_bytes = size_bytes < LAYER_BYTES_MAX ? size_bytes : LAYER_BYTES_MAX;
    reception->planned_boot_ms = 0; /* Checks the disk at once. */
    atomic_store(&reception->progress->total_bytes, reception->own.size_bytes);
    jobs_call(reception->agent->jobs, publish_on_loop, &reception->own);
}

static int download_source(struct reception *reception, struct error *error)
{
    const struct fetch_pod_request request = {.copy = &reception->own,
                                              .description = reception->description,
                                              .context = reception,
                                              .on_size = take_size,
                                              .on_data = take_data};
    /* Nothing has verified the bytes that came from a peer, so a download cannot extend them. */
    reception->must_restart = reception->have_bytes > 0;
    if (reception->must_restart)
        return error_set(error, ERROR_UNAVAILABLE, "the node that was downloading has stopped");
    reception->is_sources_fault = true;
    int result = fetch_pod_run(reception->agent, &request, error);
    reception->has_downloaded = result == 0;
    reception->is_sources_fault = reception->is_sources_fault && result < 0;
    return result;
}

static int read_layer(void *context, const struct image_sink *sink, struct error *error)
{
    struct reception *reception = context;
    const struct model_source_plan *plan = &reception->plan;
    reception->sink = sink;
    reception->responded_boot_ms = agent_now().boot_ms;
    int result = replan(reception, error);
    while (result >= 0 && !reception->has_downloaded && !has_all(reception))
        if (plan->step == MODEL_SOURCE_FAIL)
            result = error_set(error, ERROR_UNAVAILABLE, "%s", plan->upstream.error);
        else
            result = plan->step == MODEL_SOURCE_FOLLOW ? follow_peer(reception, error)
                                                       : download_source(reception, error);
    return result < 0 ? -1 : 0;
}

/* Publishes the digest before the layer is on disk, so that the nodes sync it in parallel. */
static int verify_layer(void *context, const char *digest, uint64_t size_bytes, struct error *error)
{
    struct reception *reception = context;
    struct model_source_copy *own = &reception->own;
    if (!reception->has_downloaded && strcmp(digest, reception->plan.complete.blob) != 0) {
        /* Nothing repairs a copy that is in use, so asking again could fail forever. */
        own->avoids_peers = reception->must_restart = true;
        agent_warn("source volume %s: the data from node %016" PRIx64
                   " has the wrong digest; reading the source instead",
                   own->name, reception->plan.upstream.node);
        return error_set(error, ERROR_CORRUPT, "the data from another node has the wrong digest");
    }
    own->state = MODEL_COPY_COMPLETE;
    own->size_bytes = size_bytes;
    (void)snprintf(own->blob, sizeof(own->blob), "%s", digest);
    jobs_call(reception->agent->jobs, publish_on_loop, own);
    return 0;
}

/* ---- The queue */

static void pause_unless_canceled(const struct reception *reception, int pause_ms)
{
    for (; pause_ms > 0 && !atomic_load(&reception->progress->cancelled); pause_ms -= 100)
        (void)poll(NULL, 0, 100);
}

static void join_queue(struct reception *reception)
{
    struct jobs *jobs = reception->agent->jobs;
    jobs_call(jobs, plan_on_loop, reception);
    if (reception->plan.has_failed) {
        pause_unless_canceled(reception, YIELD_MS);
        jobs_call(jobs, plan_on_loop, reception);
    }
    reception->own.position = reception->plan.position_max + 1;
    jobs_call(jobs, publish_on_loop, &reception->own);
    pause_unless_canceled(reception, reception->plan.complete.node == 0 ? SETTLE_MS : 0);
}

static void leave_queue(struct reception *reception, const struct error *error)
{
    struct model_source_copy *own = &reception->own;
    own->state = MODEL_COPY_FAILED;
    own->position = reception->plan.position_max;
    (void)snprintf(own->error, sizeof(own->error), "%.*s", (int)sizeof(own->error) - 1,
                   error->message);
    jobs_call(reception->agent->jobs,
              reception->is_sources_fault ? publish_on_loop : withdraw_on_loop, own);
}

int source_receive(struct agent *agent, const struct fetch_request *request,
                   struct image_progress *progress, struct peers_progress *peer_progress,
                   struct error *error)
{
    uint8_t random[32];
    char temporary[IMAGE_DIGEST_BYTES_MAX];
    struct reception reception = {.agent = agent,
                                  .description = request->source,
                                  .progress = progress,
                                  .peer_progress = peer_progress,
                                  .own.node = agent->identity.id};
    const struct image_stream stream = {.name = request->image,
                                        .temporary_digest = temporary,
                                        .size_bytes_max = LAYER_BYTES_MAX,
                                        .context = &reception,
                                        .read = read_layer,
                                        .verify = verify_layer};
    randombytes_buf(random, sizeof(random));
    digest_of(random, sizeof(random), temporary);
    memcpy(reception.own.blob, temporary, sizeof(temporary));
    source_copy_name(request->image, reception.own.name);
    join_queue(&reception);
    int result = 0;
    do {
        reception.must_restart = false;
        reception.have_bytes = 0;
        result = image_store_receive(agent->image_store, &stream, progress, error);
    } while (result < 0 && reception.must_restart);
    if (result < 0)
        leave_queue(&reception, error);
    return result;
}
