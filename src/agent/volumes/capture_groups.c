/* Chooses the trees that a round updates. Volumes that share a pod are captured under one freeze,
 * so that they show the same instant. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/object/key_namespace.h"
#include "runtime/active_pods.h"
#include "runtime/freeze.h"
#include "src/agent/agent_internal.h"
#include "src/agent/volumes/capture_hooks.h"
#include "src/agent/volumes/capture_internal.h"
#include "src/agent/volumes/filesystem_choice.h"

#define TREES_PER_VOLUME_MAX 2
/* Limits the threads and the disk bandwidth that one tenant can occupy. */
#define ROUNDS_PER_NAMESPACE_MAX 4

/* Volumes that are connected by the pods that write to them. */
struct group {
    const char **paths;
    size_t count, capacity;
    bool has_writer;
};

static bool has_path(const char *const *paths, size_t count, const char *path)
{
    for (size_t i = 0; i < count; i++)
        if (string_equal(paths[i], path))
            return true;
    return false;
}

static void add_path(struct group *group, const char *path)
{
    if (has_path(group->paths, group->count, path))
        return;
    MEM_GROW(group->paths, group->count, group->capacity);
    group->paths[group->count++] = path;
}

static struct group find_group(struct agent *agent, const char *path)
{
    struct group group = {.count = 0};
    add_path(&group, path);
    for (size_t i = 0; i < group.count; i++) {
        RUNTIME_ACTIVE_PODS_FOREACH (pod, agent->runtime) {
            if (!runtime_pod_writes_to(pod, group.paths[i]))
                continue;
            group.has_writer = true;
            for (size_t k = 0; k < pod->volumes_count; k++)
                if (pod->volumes[k].persistent && pod->volumes[k].host_path != NULL &&
                    runtime_pod_writes_volume(pod, &pod->volumes[k]))
                    add_path(&group, pod->volumes[k].host_path);
        }
    }
    return group;
}

bool capture_needs_round(const struct capture_hold *hold)
{
    return hold->state == CAPTURE_WAITING && hold->source.path != NULL &&
           hold->start_boot_ms <= agent_now().boot_ms;
}

static bool is_namespace_busy(const struct captures *captures, const char *claim_key)
{
    size_t count = 0;
    const struct capture_round *round;
    LIST_FOREACH (round, &captures->rounds, in_captures)
        count += model_keys_share_namespace(claim_key, round->trees[0]->source.claim_key);
    return count >= ROUNDS_PER_NAMESPACE_MAX;
}

/* Two rounds in one group would interleave their hooks and freezes. */
static bool is_group_busy(const struct captures *captures, const struct group *group)
{
    const struct capture_round *round;
    LIST_FOREACH (round, &captures->rounds, in_captures)
        for (size_t i = 0; i < round->trees_count; i++)
            if (has_path(group->paths, group->count, round->paths[i]))
                return true;
    return false;
}

/* Returns the newest shared tree of the volume that nobody reads, or NULL. */
static struct capture_tree *find_idle(const struct captures *captures,
                                      const struct capture_source *source, size_t *ret_count)
{
    struct capture_tree *tree, *best = NULL;
    *ret_count = 0;
    LIST_FOREACH (tree, &captures->trees, in_captures) {
        if (tree->is_exclusive || !capture_tree_mirrors(tree, source))
            continue;
        ++*ret_count;
        if (tree->holds_count == 0 &&
            (best == NULL || tree->capture.instant.boot_ms > best->capture.instant.boot_ms))
            best = tree;
    }
    return best;
}

static void add_tree(struct capture_round *round, struct capture_tree *tree)
{
    struct pvc_storage storage = {.size_bytes = 0};
    if (pvc_storage_read(round->agent, tree->source.claim_key, &storage) &&
        storage.freeze_ms_max > round->freeze_ms_max)
        round->freeze_ms_max = storage.freeze_ms_max;
    tree->limit_bytes = storage.plan.is_limit ? storage.size_bytes : 0;
    tree->was_revoked = atomic_exchange(&tree->capture.is_revoked, false);
    tree->round = round;
    tree->capture.generation = 0;
    round->paths[round->trees_count] = tree->source.path;
    round->trees[round->trees_count++] = tree;
}

static void add_request(struct captures *captures, struct capture_round *round,
                        const struct capture_hold *hold)
{
    size_t count = 0;
    struct capture_tree *tree =
        hold->is_exclusive ? NULL : find_idle(captures, &hold->source, &count);
    if (tree == NULL && count < TREES_PER_VOLUME_MAX)
        tree = capture_tree_new(captures, &hold->source, hold->is_exclusive);
    if (tree == NULL)
        return;
    tree->source.binding_hlc = hold->source.binding_hlc;
    tree->sizing = hold->is_exclusive ? hold->sizing : (struct volume_sizing){0};
    capture_tree_keep(tree, hold->keep_ms);
    add_tree(round, tree);
}

static bool lacks(const struct capture_round *round, const struct group *group, const char *path)
{
    return has_path(group->paths, group->count, path) &&
           !has_path(round->paths, round->trees_count, path);
}

/* Adds the group's other volumes that are waited for, or that a recurring consumer reads. */
static void add_companions(struct captures *captures, struct capture_round *round,
                           const struct group *group)
{
    const struct capture_hold *hold;
    struct capture_tree *tree;
    size_t count;
    TAILQ_FOREACH (hold, &captures->holds, in_captures)
        if (capture_needs_round(hold) && lacks(round, group, hold->source.path))
            add_request(captures, round, hold);
    LIST_FOREACH (tree, &captures->trees, in_captures)
        if (lacks(round, group, tree->source.path) &&
            find_idle(captures, &tree->source, &count) == tree)
            add_tree(round, tree);
}

struct capture_round *capture_round_new(struct captures *captures, const struct capture_hold *hold)
{
    if (is_namespace_busy(captures, hold->source.claim_key))
        return NULL;
    struct group group = find_group(captures->agent, hold->source.path);
    struct capture_round *round = MEM_NEW(struct capture_round);
    round->agent = captures->agent;
    round->trees = MEM_NEW_ARRAY(struct capture_tree *, group.count);
    round->paths = MEM_NEW_ARRAY(const char *, group.count);
    (void)uv_sem_init(&round->step_done, 0);
    if (!is_group_busy(captures, &group))
        add_request(captures, round, hold);
    if (round->trees_count > 0)
        add_companions(captures, round, &group);
    for (size_t i = 0; i < round->trees_count; i++)
        round->trees[i]->is_idle = !group.has_writer && !round->trees[i]->is_exclusive;
    mem_free(group.paths);
    if (round->trees_count > 0)
        return round;
    capture_round_free(round);
    return NULL;
}

void capture_round_free(struct capture_round *round)
{
    for (size_t i = 0; i < round->trees_count; i++)
        round->trees[i]->round = NULL;
    capture_hooks_free(round->hooks);
    uv_sem_destroy(&round->step_done);
    mem_free(round->trees);
    mem_free(round->paths);
    mem_free(round);
}
