/* Hands out captures, which are crash-consistent copies of volumes in use (capture.h). A *tree* is
 * the directory that holds one. If no tree is recent enough for a request, a *round* brings one up
 * to date (capture_freeze_and_copy.c). */
#include "src/agent/volumes/capture.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/object/key_namespace.h"
#include "runtime/freeze.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/capture_hooks.h"
#include "src/agent/volumes/capture_internal.h"
#include "src/agent/volumes/capture_report.h"
#include "src/agent/volumes/filesystem_choice.h"
#include "src/agent/volumes/filesystem_conversion.h"
#include "src/agent/volumes/volume_reservation.h"
#include "src/agent/volumes/volumes_internal.h"

/* Requests that arrive within this time of each other can share a round. */
#define GATHER_MS 50
/* That time is longer for clones, because their PVCs arrive one by one. */
#define GATHER_EXCLUSIVE_MS 500
#define REVIEW_MS           5000
/* A request waits in steps of this length while the volume's data is being replaced. */
#define REVIEW_SEALED_MS 100
/* The least time that `shoal status` shows a failure which nothing retries. */
#define PROBLEM_MS 600000
/* A snapshot that holds on to less than this is not worth giving up. */
#define PINNED_BYTES_MIN ((uint64_t)8 << 20)

static void on_timer(uv_timer_t *timer);

static void schedule(struct captures *captures, uint64_t delay_ms)
{
    uv_timer_t *timer = &captures->timer;
    if (uv_is_closing((uv_handle_t *)timer))
        return;
    if (!uv_is_active((uv_handle_t *)timer) || uv_timer_get_due_in(timer) > delay_ms)
        uv_timer_start(timer, on_timer, delay_ms, 0);
}

/* ---- Holds */

static void gather_exclusive(struct captures *captures, const char *claim_key)
{
    struct capture_hold *hold;
    TAILQ_FOREACH (hold, &captures->holds, in_captures)
        if (hold->is_exclusive && model_keys_share_namespace(claim_key, hold->source.claim_key))
            hold->start_boot_ms = agent_now().boot_ms + GATHER_EXCLUSIVE_MS;
}

struct capture_hold *capture_acquire(struct agent *agent, const struct capture_request *request,
                                     capture_done_fn *done, void *user)
{
    struct capture_hold *hold = MEM_NEW(struct capture_hold);
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    *hold = (struct capture_hold){
        .captures = agent->volumes->captures,
        .after_boot_ms = now_boot_ms > request->age_ms_max ? now_boot_ms - request->age_ms_max : 0,
        .keep_ms = request->keep_ms,
        .sizing = request->sizing,
        .is_exclusive = request->is_exclusive,
        .on_revoked = request->on_revoked,
        .done = done,
        .user = user};
    TEXT_COPY(hold->source.claim_key, request->claim_key);
    TAILQ_INSERT_TAIL(&hold->captures->holds, hold, in_captures);
    if (hold->is_exclusive)
        gather_exclusive(hold->captures, hold->source.claim_key);
    schedule(hold->captures, GATHER_MS);
    return hold;
}

void capture_release(struct capture_hold *hold)
{
    if (hold == NULL)
        return;
    if (hold->tree != NULL) {
        hold->tree->holds_count--;
        capture_tree_keep(hold->tree, hold->keep_ms);
    }
    TAILQ_REMOVE(&hold->captures->holds, hold, in_captures);
    schedule(hold->captures, GATHER_MS);
    mem_free(hold->source.path);
    mem_free(hold);
}

static bool waits_for(const struct capture_hold *hold, const struct capture_tree *tree)
{
    return hold->state == CAPTURE_WAITING && hold->is_exclusive == tree->is_exclusive &&
           hold->source.path != NULL && capture_tree_mirrors(tree, &hold->source);
}

/* Returns the newest capture that satisfies the request, or NULL. */
static struct capture_tree *find_capture(const struct captures *captures,
                                         const struct capture_hold *hold)
{
    struct capture_tree *tree, *best = NULL;
    LIST_FOREACH (tree, &captures->trees, in_captures)
        if (waits_for(hold, tree) && tree->source.binding_hlc == hold->source.binding_hlc &&
            !atomic_load(&tree->capture.is_revoked) &&
            tree->capture.generation > (best != NULL ? best->capture.generation : 0) &&
            tree->capture.instant.boot_ms > hold->after_boot_ms)
            best = tree;
    return best;
}

static void decide(struct captures *captures, struct capture_hold *hold)
{
    const struct agent *agent = captures->agent;
    if (agent->closing || agent->options->safe_mode)
        error_set(&hold->error, ERROR_UNAVAILABLE, "the agent on node %s is %s", agent->name,
                  agent->closing ? "stopping" : "in safe mode");
    else if (volume_is_sealed(agent, hold->source.claim_key) ||
             conversions_block_captures(agent, hold->source.claim_key))
        hold->start_boot_ms = agent_now().boot_ms + REVIEW_SEALED_MS;
    else if (capture_source_find(agent, &hold->source, hold->is_exclusive, &hold->error) == 0) {
        hold->is_exclusive = hold->is_exclusive && hold->source.filesystem_id == 0;
        hold->tree = find_capture(captures, hold);
    }
    if (hold->tree != NULL) {
        hold->tree->holds_count++;
        if (hold->is_exclusive) /* The reader may move the tree, so never reuse it. */
            hold->tree->source.binding_hlc = 0;
    }
    if (hold->tree != NULL || hold->error.code != ERROR_NONE)
        hold->state = CAPTURE_DECIDED;
}

static void answer_holds(struct captures *captures)
{
    struct capture_hold *hold;
    TAILQ_FOREACH (hold, &captures->holds, in_captures)
        if (hold->state == CAPTURE_WAITING)
            decide(captures, hold);
    /* Start over after each callback, since it may release any hold. */
    for (hold = TAILQ_FIRST(&captures->holds); hold != NULL;) {
        if (hold->state != CAPTURE_DECIDED) {
            hold = TAILQ_NEXT(hold, in_captures);
            continue;
        }
        const struct error error = hold->error;
        hold->state = CAPTURE_ANSWERED;
        hold->done(hold->user, hold->tree != NULL ? &hold->tree->capture : NULL,
                   hold->tree != NULL ? NULL : &error);
        hold = TAILQ_FIRST(&captures->holds);
    }
}

/* ---- Revoking */

int capture_check(const struct capture *capture, struct error *error)
{
    if (!atomic_load(&capture->is_revoked))
        return 0;
    return error_set(error, ERROR_UNAVAILABLE, "%s",
                     capture->tree.filesystem_id != 0
                         ? "the volume is almost full, so its snapshot was given up; raise the "
                           "PVC's size"
                         : "a pod began to write to the volume while it was read");
}

/* Starts over after each callback, since it may release any hold. */
static void notify_revoked(struct captures *captures)
{
    for (struct capture_hold *hold = TAILQ_FIRST(&captures->holds); hold != NULL;) {
        void (*on_revoked)(void *user) = hold->on_revoked;
        if (on_revoked == NULL || hold->state != CAPTURE_ANSWERED || hold->tree == NULL ||
            !atomic_load(&hold->tree->capture.is_revoked)) {
            hold = TAILQ_NEXT(hold, in_captures);
            continue;
        }
        hold->on_revoked = NULL;
        on_revoked(hold->user);
        hold = TAILQ_FIRST(&captures->holds);
    }
}

/* A round may still be choosing the method, so every tree of an idle volume is revoked. */
void captures_note_pod(struct agent *agent, const struct runtime_pod *pod)
{
    struct capture_tree *tree;
    LIST_FOREACH (tree, &agent->volumes->captures->trees, in_captures)
        if (tree->is_idle && (tree->round != NULL || tree->method == CAPTURE_IN_PLACE) &&
            runtime_pod_writes_to(pod, tree->source.path))
            atomic_store(&tree->capture.is_revoked, true);
}

void captures_give_way(struct agent *agent, uint64_t filesystem_id, uint64_t free_bytes,
                       bool is_urgent)
{
    struct capture_tree *tree;
    LIST_FOREACH (tree, &agent->volumes->captures->trees, in_captures)
        if (tree->source.filesystem_id == filesystem_id && tree->round == NULL &&
            (tree->holds_count == 0 ||
             (is_urgent && free_bytes + PINNED_BYTES_MIN < tree->free_bytes))) {
            atomic_store(&tree->capture.is_revoked, true);
            schedule(agent->volumes->captures, 0);
        }
}

bool captures_are_held(const struct agent *agent, uint64_t filesystem_id)
{
    const struct capture_tree *tree;
    LIST_FOREACH (tree, &agent->volumes->captures->trees, in_captures)
        if (tree->source.filesystem_id == filesystem_id && tree->holds_count > 0)
            return true;
    return false;
}

/* ---- Rounds */

static void publish(struct captures *captures, const struct capture_round *round,
                    struct capture_tree *tree)
{
    if (tree->method != CAPTURE_IN_PLACE)
        atomic_store(&tree->capture.is_revoked, false);
    tree->capture.tree.fd = tree->mirror != NULL ? dirtree_mirror_fd(tree->mirror) : tree->fd;
    tree->capture.instant = round->instant;
    tree->capture.generation = ++captures->generation;
    capture_report_success(captures->agent, tree->source.claim_key, CAPTURE_TAKING);
}

static void reject(struct captures *captures, const struct capture_round *round,
                   struct capture_tree *tree)
{
    struct capture_hold *hold;
    boot_ms_t until_boot_ms = agent_now().boot_ms + PROBLEM_MS;
    TAILQ_FOREACH (hold, &captures->holds, in_captures) {
        if (!waits_for(hold, tree))
            continue;
        capture_tree_keep(tree, hold->keep_ms);
        hold->error = round->error;
        hold->state = CAPTURE_DECIDED;
    }
    capture_report_failure(captures->agent, tree->source.claim_key, CAPTURE_TAKING, &round->error,
                           tree->keep_boot_ms > until_boot_ms ? tree->keep_boot_ms : until_boot_ms);
    if (round->error.code == ERROR_NO_SPACE || round->error.code == ERROR_LIMIT ||
        (tree->mirror == NULL && tree->method != CAPTURE_SNAPSHOT))
        tree->keep_boot_ms = 0;
}

/* Returns true if the costliest volume moves to a file system that can take snapshots. The requests
 * then continue to wait. */
static bool converts(const struct capture_round *round)
{
    const struct capture_tree *tree = round->trees[0];
    struct pvc_storage storage;
    for (size_t i = 1; i < round->trees_count; i++)
        tree = round->trees[i]->cpu_ms > tree->cpu_ms ? round->trees[i] : tree;
    return round->is_too_large && !tree->is_exclusive &&
           pvc_storage_read(round->agent, tree->source.claim_key, &storage) &&
           storage.plan.conversion != MODEL_CONVERSION_NEVER &&
           conversions_start(round->agent, tree->source.claim_key, CONVERSION_NEEDED);
}

static void on_round_ended(void *context)
{
    struct capture_round *round = context;
    struct captures *captures = round->agent->volumes->captures;
    const bool has_result = !atomic_load(&round->cancelled) && !converts(round);
    for (size_t i = 0; i < round->trees_count && has_result; i++)
        if (round->error.code == ERROR_NONE)
            publish(captures, round, round->trees[i]);
        else
            reject(captures, round, round->trees[i]);
    LIST_REMOVE(round, in_captures);
    capture_round_free(round);
    schedule(captures, 0);
}

static void start_round(struct captures *captures, const struct capture_hold *hold)
{
    struct capture_round *round = capture_round_new(captures, hold);
    if (round == NULL)
        return;
    LIST_INSERT_HEAD(&captures->rounds, round, in_captures);
    if (jobs_start(captures->agent->jobs, capture_round_run, on_round_ended, round))
        return;
    error_set(&round->error, ERROR_UNAVAILABLE, "node %s cannot start a thread",
              captures->agent->name);
    on_round_ended(round);
}

static bool is_wanted(const struct captures *captures, const struct capture_round *round)
{
    const struct capture_hold *hold;
    for (size_t i = 0; i < round->trees_count; i++) {
        if (round->trees[i]->keep_boot_ms > agent_now().boot_ms)
            return true;
        TAILQ_FOREACH (hold, &captures->holds, in_captures)
            if (waits_for(hold, round->trees[i]))
                return true;
    }
    return false;
}

static void on_timer(uv_timer_t *timer)
{
    struct agent *agent = timer->data;
    struct captures *captures = agent->volumes->captures;
    struct capture_hold *hold;
    struct capture_round *round;
    if (captures->is_open || agent->closing || agent->options->safe_mode)
        answer_holds(captures);
    if (!captures->is_open || agent->closing)
        return;
    notify_revoked(captures);
    TAILQ_FOREACH (hold, &captures->holds, in_captures)
        if (capture_needs_round(hold))
            start_round(captures, hold);
        else if (hold->state == CAPTURE_WAITING)
            schedule(captures, GATHER_MS);
    LIST_FOREACH (round, &captures->rounds, in_captures)
        if (!is_wanted(captures, round))
            atomic_store(&round->cancelled, true);
    capture_trees_expire(captures);
    capture_report_expire(agent);
    if (!LIST_EMPTY(&captures->trees) || !LIST_EMPTY(&agent->volumes->capture_failures))
        schedule(captures, REVIEW_MS);
}

/* ---- Startup and shutdown */

void captures_init(struct agent *agent)
{
    struct captures *captures = agent->volumes->captures = MEM_NEW(struct captures);
    captures->agent = agent;
    TAILQ_INIT(&captures->holds);
    agent_timer_init(agent, &captures->timer);
}

/* Trees are never synced, so what an earlier agent left is of no use. */
static void remove_old_trees(void *context)
{
    struct captures *captures = context;
    (void)volume_capture_remove(captures->agent->options->data_dir, 0, &captures->open_error);
}

static void on_opened(void *context)
{
    struct captures *captures = context;
    if (captures->open_error.code != ERROR_NONE)
        agent_warn("%s", captures->open_error.message);
    captures->is_open = true;
    schedule(captures, 0);
}

static void on_resumed(void *context)
{
    struct captures *captures = context;
    captures->is_resuming = false;
    if (!jobs_start(captures->agent->jobs, remove_old_trees, on_opened, captures))
        on_opened(captures);
}

void captures_open(struct agent *agent)
{
    struct captures *captures = agent->volumes->captures;
    if (agent->closing)
        return;
    captures->is_resuming = true;
    capture_hooks_resume(agent, on_resumed, captures);
}

bool captures_are_open(const struct agent *agent)
{
    return agent->volumes->captures->is_open;
}

void captures_close(struct agent *agent)
{
    struct captures *captures = agent->volumes->captures;
    struct capture_round *round;
    struct capture_tree *tree;
    LIST_FOREACH (round, &captures->rounds, in_captures) {
        atomic_store(&round->cancelled, true);
        capture_hooks_hurry(round->hooks);
    }
    LIST_FOREACH (tree, &captures->trees, in_captures) /* Ends the copies of clones. */
        if (tree->source.filesystem_id != 0)
            atomic_store(&tree->capture.is_revoked, true);
    while (!LIST_EMPTY(&captures->rounds) || captures->is_resuming)
        uv_run(agent->loop, UV_RUN_ONCE);
    answer_holds(captures);
}

void captures_free(struct agent *agent)
{
    struct captures *captures = agent->volumes->captures;
    struct capture_tree *tree, *next;
    LIST_FOREACH_SAFE(tree, &captures->trees, in_captures, next)
    capture_tree_free(tree);
    capture_report_free(agent);
    mem_free(captures);
}
