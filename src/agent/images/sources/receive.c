/* Carries out the core's plan for one source, in rounds. A round ends when the plan changes, for
 * example because the node that it reads from has failed. */
#include "src/agent/images/sources/receive.h"

#include <poll.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "image/digest.h"
#include "image/repair.h"
#include "os/clock.h"
#include "os/space.h"
#include "source/download.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/sources/copies.h"
#include "src/agent/images/sources/download_from_peers.h"
#include "src/agent/images/sources/fetch_pod.h"

/* Nodes that join the queue together learn of each other within this time. If they do not, the
 * second download stops as soon as they do. */
#define SETTLE_MS 500
/* A node whose download has failed joins later than the others, so that another one tries. */
#define YIELD_MS 3000

struct reception {
    struct agent *agent;
    const struct fetch_request *request;
    struct image_progress *progress;
    struct peers_progress *peer_progress;
    struct model_source_copy own;
    struct model_source_plan plan;
    bool avoids_holders;
    /* The following belong to a round, which has one step of the plan and one listing. */
    struct buf listing;
    char listing_id[IMAGE_DIGEST_BYTES_MAX]; /* "" until the listing is complete. */
    struct follower follower;
    struct source_client *client; /* NULL unless this node is downloading. */
    uint64_t planned_ms;
    atomic_bool has_used_peers, has_lost_peer;
    bool is_outdated; /* The plan has changed. */
};

/* ---- On the event loop */

static void plan_on_loop(void *owner, void *context)
{
    const struct agent *agent = owner;
    struct reception *reception = context;
    if (!agent->closing)
        core_source_plan(agent->core, &reception->own, &reception->plan);
}

static void find_holders_on_loop(void *owner, void *context)
{
    const struct agent *agent = owner;
    struct reception *reception = context;
    struct follower *follower = &reception->follower;
    if (!agent->closing && !reception->own.avoids_peers && !reception->avoids_holders)
        follower->holders_count = core_source_holders(agent->core, reception->own.name,
                                                      follower->holders, FOLLOW_HOLDERS_MAX);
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

/* ---- Watching the plan and the disk */

static uint64_t remaining_source_bytes(const struct image_progress *progress)
{
    const uint64_t total_bytes = atomic_load(&progress->total_bytes);
    return total_bytes - min_u64(total_bytes, atomic_load(&progress->done_bytes));
}

static int check_space(const struct reception *reception, struct error *error)
{
    struct space disk;
    const uint64_t rest_bytes = remaining_source_bytes(reception->progress);
    if (space_of_path(reception->agent->options->data_dir, &disk) < 0 ||
        (space_keeps_bytes(&disk, SPACE_COPIES, rest_bytes) &&
         space_keeps_files(&disk, SPACE_COPIES)))
        return 0;
    return error_set(error, ERROR_NO_SPACE,
                     "node %s needs %llu MB more, beyond the reserve of its disk; `shoal "
                     "image prune` removes unused data",
                     reception->agent->name, (unsigned long long)(rest_bytes / 1000000));
}

uint64_t source_missing_bytes(const struct agent *agent, const struct image_progress *progress)
{
    struct space disk;
    if (space_of_path(agent->options->data_dir, &disk) < 0)
        return 0;
    const uint64_t needed_bytes =
        remaining_source_bytes(progress) + space_level_bytes(disk.total_bytes, SPACE_COPIES);
    return needed_bytes > disk.free_bytes ? needed_bytes - disk.free_bytes : 0;
}

/* Fails if the round must end. */
static int replan(void *context, struct error *error)
{
    struct reception *reception = context;
    const struct model_source_copy *upstream = &reception->plan.upstream;
    const enum model_source_step step = reception->plan.step;
    if (atomic_load(&reception->progress->cancelled))
        return error_set(error, ERROR_DENIED, "canceled");
    jobs_call(reception->agent->jobs, plan_on_loop, reception);
    reception->planned_ms = monotonic_ms();
    reception->is_outdated = reception->plan.step != step ||
                             (reception->listing_id[0] != '\0' && upstream->listing[0] != '\0' &&
                              !string_equal(reception->listing_id, upstream->listing));
    if (reception->is_outdated)
        return error_set(error, ERROR_UNAVAILABLE, "the plan has changed");
    atomic_store(&reception->follower.upstream, upstream->node);
    atomic_store(&reception->follower.is_upstream_receiving,
                 upstream->state == MODEL_COPY_RECEIVING);
    atomic_store(&reception->peer_progress->is_limited,
                 reception->client != NULL &&
                     atomic_load(&reception->client->resume_ms) > reception->planned_ms);
    return 0;
}

/* ---- The files */

static int watch_files(void *context, struct error *error)
{
    struct reception *reception = context;
    if (replan(reception, error) < 0 || check_space(reception, error) < 0)
        return -1;
    if (!string_equal(reception->own.listing, reception->listing_id)) {
        memcpy(reception->own.listing, reception->listing_id, sizeof(reception->listing_id));
        jobs_call(reception->agent->jobs, publish_on_loop, &reception->own);
    }
    return 0;
}

static uint64_t locate_source_file(void *context, const struct image_tree_transfer *file)
{
    return follower_locate(&((struct reception *)context)->follower, file);
}

static int read_source_file(void *context, struct image_tree_transfer *file, struct error *error)
{
    struct reception *reception = context;
    atomic_store(&reception->peer_progress->node, file->node);
    if (file->node == 0)
        return source_client_read(reception->client, file, error);
    atomic_store(&reception->has_used_peers, true);
    const int result = follower_read(&reception->follower, file, error);
    if (result < 0 && !atomic_load(file->stopped))
        atomic_store(&reception->has_lost_peer, true);
    return result;
}

static int receive_source_files(struct reception *reception, struct error *error)
{
    const struct image_tree tree = {.name = reception->request->image,
                                    .listing = bytes_of_buf(&reception->listing),
                                    .context = reception,
                                    .locate = locate_source_file,
                                    .read = read_source_file,
                                    .poll = watch_files};
    image_tree_id(tree.name, tree.listing, reception->listing_id);
    return image_tree_receive(reception->agent->image_store, &tree, reception->progress, error);
}

/* ---- Rounds */

static int follow_peer(struct reception *reception, struct error *error)
{
    const struct model_source_copy *upstream = &reception->plan.upstream;
    uint64_t heard_ms = monotonic_ms();
    atomic_store(&reception->has_used_peers, true);
    while (replan(reception, error) == 0) {
        if (upstream->listing[0] == '\0')
            heard_ms = monotonic_ms(); /* The upstream node is still waiting for the listing. */
        else if (follower_list(&reception->follower, upstream->listing,
                               &reception->progress->cancelled, &reception->listing, error) == 0)
            return receive_source_files(reception, error);
        else if (error->code == ERROR_CORRUPT || monotonic_ms() > heard_ms + FOLLOW_STALL_MS_MAX)
            return error_prefix(error, "the node that has the data does not send it");
        (void)poll(NULL, 0, IMAGE_TREE_POLL_MS);
    }
    return -1;
}

static int take_source_listing(void *context, const void *data, size_t size_bytes,
                               struct error *error)
{
    struct reception *reception = context;
    buf_append(&reception->listing, data, size_bytes);
    if (reception->listing.overflowed)
        return error_set(error, ERROR_LIMIT, "the list of a source's files is limited to %zu MiB",
                         IMAGE_TREE_LISTING_BYTES_MAX >> 20);
    return monotonic_ms() >= reception->planned_ms + IMAGE_TREE_POLL_MS ? replan(reception, error)
                                                                        : 0;
}

static int download_source(void *context, struct source_client *client, struct error *error)
{
    struct reception *reception = context;
    reception->client = client;
    jobs_call(reception->agent->jobs, find_holders_on_loop, reception);
    int result =
        source_client_list(client, &(struct image_sink){reception, take_source_listing}, error);
    if (result == 0)
        result = receive_source_files(reception, error);
    reception->client = NULL;
    atomic_store(&reception->peer_progress->is_limited, false);
    return result;
}

static int run_source_round(struct reception *reception, struct error *error)
{
    const struct model_source_plan *plan = &reception->plan;
    const struct fetch_pod_request request = {.copy = &reception->own,
                                              .description = reception->request->source,
                                              .context = reception,
                                              .poll = replan,
                                              .download = download_source};
    reception->listing_id[0] = '\0';
    reception->is_outdated = false;
    atomic_store(&reception->has_used_peers, false);
    atomic_store(&reception->has_lost_peer, false);
    jobs_call(reception->agent->jobs, plan_on_loop, reception);
    if (plan->step == MODEL_SOURCE_FAIL)
        return error_set(error, ERROR_UNAVAILABLE, "%s", plan->upstream.error);
    atomic_store(&reception->peer_progress->node, plan->upstream.node);
    buf_init(&reception->listing, IMAGE_TREE_LISTING_BYTES_MAX);
    follower_init(&reception->follower, reception->request->image, reception->agent->jobs,
                  reception->peer_progress);
    const int result = plan->step == MODEL_SOURCE_FOLLOW
                           ? follow_peer(reception, error)
                           : fetch_pod_run(reception->agent, &request, error);
    follower_fini(&reception->follower);
    buf_fini(&reception->listing);
    if (result < 0)
        source_clean_message(error);
    return result;
}

/* Returns true if another round can do better than the one that has failed. */
static bool needs_source_round(struct reception *reception, const struct error *error)
{
    if (reception->is_outdated)
        return true;
    if (!atomic_load(&reception->has_used_peers) || reception->own.avoids_peers)
        return false;
    if (reception->plan.step == MODEL_SOURCE_DOWNLOAD) {
        reception->avoids_holders =
            error->code == ERROR_CORRUPT || atomic_load(&reception->has_lost_peer);
        return reception->avoids_holders;
    }
    /* Nothing repairs a copy that is in use, so asking again could fail forever. */
    reception->own.avoids_peers = error->code == ERROR_CORRUPT || error->code == ERROR_NOT_FOUND;
    if (reception->own.avoids_peers)
        agent_warn("source volume %s: the copy of another node is damaged (%s); reading the source "
                   "instead",
                   reception->own.name, error->message);
    return reception->own.avoids_peers;
}

/* ---- The queue */

static void pause_unless_canceled(const struct reception *reception, int pause_ms)
{
    for (; pause_ms > 0 && !atomic_load(&reception->progress->cancelled); pause_ms -= 100)
        (void)poll(NULL, 0, 100);
}

/* Each round gets another name for its pod, because the previous one may still be terminating. */
static void announce_round(struct reception *reception)
{
    uint8_t random[32];
    randombytes_buf(random, sizeof(random));
    digest_of(random, sizeof(random), reception->own.blob);
    reception->own.listing[0] = '\0';
    jobs_call(reception->agent->jobs, publish_on_loop, &reception->own);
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
    announce_round(reception);
    pause_unless_canceled(reception, reception->plan.complete.node == 0 ? SETTLE_MS : 0);
}

static void leave_queue(struct reception *reception, const struct error *error)
{
    struct model_source_copy *own = &reception->own;
    /* The other nodes would fail in the same way. */
    const bool is_sources_fault = reception->plan.step == MODEL_SOURCE_DOWNLOAD &&
                                  error->code != ERROR_NO_SPACE && error->code != ERROR_IO &&
                                  !atomic_load(&reception->progress->cancelled);
    own->state = MODEL_COPY_FAILED;
    own->position = reception->plan.position_max;
    TEXT_FORMAT(own->error, "%.*s", (int)sizeof(own->error) - 1, error->message);
    jobs_call(reception->agent->jobs, is_sources_fault ? publish_on_loop : withdraw_on_loop, own);
}

int source_receive(struct agent *agent, const struct fetch_request *request,
                   struct image_progress *progress, struct peers_progress *peer_progress,
                   struct error *error)
{
    struct image_reference reference;
    struct image_known known;
    struct reception reception = {.agent = agent,
                                  .request = request,
                                  .progress = progress,
                                  .peer_progress = peer_progress,
                                  .own.node = agent->identity.id};
    if (image_reference_parse(request->image, &reference, error) < 0)
        return -1;
    if (image_store_has_layers(agent->image_store, &reference, &known))
        return 0;
    source_copy_name(request->image, reception.own.name);
    join_queue(&reception);
    while (run_source_round(&reception, error) < 0) {
        if (!needs_source_round(&reception, error)) {
            leave_queue(&reception, error);
            return -1;
        }
        announce_round(&reception);
    }
    reception.own.state = MODEL_COPY_COMPLETE;
    jobs_call(agent->jobs, publish_on_loop, &reception.own);
    return 0;
}
