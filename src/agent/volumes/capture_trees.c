/* Creates and removes the trees of captures. */
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dirtree/mirror.h"
#include "os/file.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/volumes/capture_internal.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/volumes_internal.h"
#include "volume/filesystem.h"
#include "volume/import.h"

/* How long a volume's second tree is kept, in case two readers overlap again. A snapshot is kept
 * for as long, because it holds on to overwritten data. */
#define SECOND_TREE_MS 600000

int capture_source_find(const struct agent *agent, struct capture_source *source,
                        bool allows_host_path, struct error *error)
{
    struct bound_pvc bound;
    buf_auto_t path = BUF_INIT;
    if (!pvc_find(agent, source->claim_key, &bound) ||
        (bound.binding.node != agent->identity.id && !bound.binding.anywhere))
        return error_set(error, ERROR_NOT_FOUND, "the PVC is not bound to node %s", agent->name);
    json_auto_t *data = pvc_data(agent, source->claim_key, &bound.binding, error);
    if (data == NULL)
        return error->code != ERROR_NONE
                   ? -1
                   : error_set(error, ERROR_NOT_FOUND, "the PVC has no data yet");
    const bool is_managed = volume_find(agent->options->data_dir, bound.binding.volume, &path);
    const bool is_supported = json_is_string(data) && (allows_host_path || is_managed);
    if (is_supported) {
        mem_free(source->path);
        source->path = mem_strdup(json_text(data));
        source->binding_hlc = bound.version.hlc;
        /* A host path could block the event loop. */
        source->filesystem_id = is_managed ? volume_fs_of(AT_FDCWD, source->path) : 0;
    }
    return is_supported ? 0
                        : error_set(error, ERROR_UNSUPPORTED,
                                    "Shoal does not manage the data of persistentvolume %s",
                                    bound.binding.volume);
}

bool capture_tree_mirrors(const struct capture_tree *tree, const struct capture_source *source)
{
    return string_equal(tree->source.claim_key, source->claim_key) &&
           string_equal(tree->source.path, source->path) &&
           tree->source.filesystem_id == source->filesystem_id;
}

struct capture_tree *capture_tree_new(struct captures *captures,
                                      const struct capture_source *source, bool is_exclusive)
{
    struct capture_tree *tree = MEM_NEW(struct capture_tree);
    *tree = (struct capture_tree){.agent = captures->agent,
                                  .source = *source,
                                  .id = capture_new_id(),
                                  .fd = -1,
                                  .is_exclusive = is_exclusive};
    tree->source.path = mem_strdup(source->path);
    tree->capture.tree_id = tree->id;
    tree->capture.is_exclusive = is_exclusive;
    LIST_INSERT_HEAD(&captures->trees, tree, in_captures);
    return tree;
}

void capture_tree_free(struct capture_tree *tree)
{
    dirtree_mirror_free(tree->mirror);
    fd_close(tree->fd);
    mem_free(tree->source.path);
    mem_free(tree);
}

void capture_tree_keep(struct capture_tree *tree, uint64_t keep_ms)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    boot_ms_t until_boot_ms =
        keep_ms < BOOT_MS_NEVER - now_boot_ms ? now_boot_ms + keep_ms : BOOT_MS_NEVER;
    if (!tree->is_exclusive && until_boot_ms > tree->keep_boot_ms)
        tree->keep_boot_ms = until_boot_ms;
}

static void remove_files(void *context)
{
    struct capture_tree *tree = context;
    dirtree_mirror_free(tree->mirror);
    tree->mirror = NULL;
    capture_copy_drop(tree);
    if (tree->source.filesystem_id != 0)
        (void)volume_fs_flush(tree->agent->options->data_dir, tree->source.filesystem_id,
                              &ERROR_INIT);
    (void)volume_capture_remove(tree->agent->options->data_dir, tree->id, &tree->removal_error);
}

static void on_removed(void *context)
{
    struct capture_tree *tree = context;
    tree->agent->volumes->captures->removals_count--;
    if (tree->removal_error.code != ERROR_NONE)
        agent_warn("%s", tree->removal_error.message);
    capture_tree_free(tree);
}

static bool is_superseded(const struct captures *captures, const struct capture_tree *tree)
{
    const struct capture_tree *other;
    LIST_FOREACH (other, &captures->trees, in_captures)
        if (!other->is_exclusive && capture_tree_mirrors(other, &tree->source) &&
            other->capture.generation > tree->capture.generation)
            return agent_now().boot_ms > tree->capture.instant.boot_ms + SECOND_TREE_MS;
    return false;
}

static bool is_needed(const struct captures *captures, const struct capture_tree *tree)
{
    struct capture_source source = tree->source;
    struct error ignored = ERROR_INIT;
    if (tree->holds_count > 0 || tree->round != NULL)
        return true;
    source.path = NULL;
    bool needed =
        tree->keep_boot_ms > agent_now().boot_ms && !is_superseded(captures, tree) &&
        capture_source_find(captures->agent, &source, false, &ignored) == 0 &&
        capture_tree_mirrors(tree, &source) &&
        (tree->mirror == NULL || volume_available_bytes(captures->agent->options->data_dir) > 0);
    mem_free(source.path);
    return needed;
}

static bool has_stale_snapshot(const struct capture_tree *tree)
{
    return tree->holds_count == 0 && tree->round == NULL && tree->snapshot_id != 0 &&
           (atomic_load(&tree->capture.is_revoked) ||
            agent_now().boot_ms > tree->capture.instant.boot_ms + SECOND_TREE_MS);
}

/* An empty tree replaces a stale snapshot, so that the volume still shares its group's freeze. */
void capture_trees_expire(struct captures *captures)
{
    struct capture_tree *tree, *next;
    LIST_FOREACH_SAFE(tree, &captures->trees, in_captures, next)
    {
        bool is_kept = is_needed(captures, tree);
        if ((is_kept && !has_stale_snapshot(tree)) ||
            !jobs_start(captures->agent->jobs, remove_files, on_removed, tree))
            continue;
        LIST_REMOVE(tree, in_captures);
        captures->removals_count++;
        if (is_kept)
            capture_tree_new(captures, &tree->source, false)->keep_boot_ms = tree->keep_boot_ms;
    }
}

bool captures_remove_mirrors(struct agent *agent, const char *claim_key)
{
    struct captures *captures = agent->volumes->captures;
    struct capture_tree *tree;
    bool are_gone = true;
    LIST_FOREACH (tree, &captures->trees, in_captures)
        if (!tree->is_exclusive && string_equal(tree->source.claim_key, claim_key)) {
            tree->keep_boot_ms = 0;
            are_gone = false;
        }
    capture_trees_expire(captures);
    return are_gone && captures->removals_count == 0;
}
