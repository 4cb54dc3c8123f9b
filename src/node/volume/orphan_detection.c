/* Decides whether a volume is bound, orphaned or deletable, from facts that the agent supplies. */
#include "volume/orphan_detection.h"

#include "src/node/volume/volume_internal.h"

bool volume_is_deleted(const struct volume_manifest *manifest, const struct volume_facts *facts)
{
    /* Trust the Delete policy only if this node saw the PersistentVolume's final version. A missed
     * version could have changed the policy to Retain. */
    bool policy_is_delete =
        manifest->policy_version != 0 && manifest->policy_version == facts->pv.deleted_version;
    /* An interrupted restore can delete its PVC before that has a binding or a PersistentVolume. */
    bool is_temporary = manifest->restore_of[0] != '\0';
    return facts->pvc.deleted && !facts->pvc.exists && facts->pv.version == 0 && !facts->in_use &&
           !manifest->retain && (is_temporary || (policy_is_delete && !manifest->stale));
}

bool volume_is_moved(const struct volume_manifest *manifest, const struct volume_facts *facts)
{
    /* A binding to one of this node's former IDs does not count as elsewhere. */
    bool is_elsewhere = facts->binding.node != 0 && facts->binding.node != facts->self &&
                        !volume_manifest_has_node(manifest, facts->binding.node);
    return facts->pvc.exists && facts->binding.names_volume && facts->binding.confirms_receipt &&
           is_elsewhere && !manifest->stale && !facts->in_use && !facts->has_snapshots;
}

/* Records the reclaim policy in the manifest. Retain changes back to Delete only if a user edits
 * the PersistentVolume. A PersistentVolume that was recreated or restored, or whose PVC adopted the
 * volume, does not change it. */
static void note_policy(struct volume_manifest *manifest, const struct volume_facts *facts)
{
    if (facts->pv.version == 0)
        return;
    bool undone = facts->pv.edited && manifest->policy_version != 0 &&
                  facts->pv.version > manifest->policy_version;
    if (manifest->retain && !facts->pv.retains && !undone)
        return;
    manifest->retain = facts->pv.retains;
    manifest->policy_version = facts->pv.version;
}

static struct volume_verdict in_state(enum volume_state state)
{
    return (struct volume_verdict){.state = state, .reason = ""};
}

static struct volume_verdict orphaned(const char *reason)
{
    return (struct volume_verdict){.state = VOLUME_ORPHANED, .reason = reason};
}

static bool is_ahead_of_binding(const struct volume_manifest *manifest,
                                const struct volume_facts *facts)
{
    const struct volume_history *own = &manifest->history, *bound = &facts->binding.history;
    return facts->binding.names_volume && own->created_wall_ms == bound->created_wall_ms &&
           own->revision > bound->revision;
}

/* Returns the reason why this node must not take over the volume from its bound node. Returns NULL
 * if it may, because that node is a former ID of this one. */
static const char *find_obstacle(const struct volume_manifest *manifest,
                                 const struct volume_facts *facts)
{
    bool is_old_format = manifest->nodes[0] == 0;
    bool was_here = is_old_format ? facts->binding.names_host
                                  : volume_manifest_has_node(manifest, facts->binding.node);
    if (!facts->binding.names_volume)
        return "its PVC has another volume";
    if (facts->binding.confirms_receipt && facts->has_snapshots)
        return "its PVC has moved to another node, and this copy has its snapshots";
    if (!was_here)
        return "its PVC is bound to another node";
    if (facts->binding.presence == VOLUME_NODE_UP)
        return "it is a copy of a volume on another node";
    if (manifest->stale || manifest->moved_digest != facts->binding.moved_digest)
        return "it may be older than the data of its PVC";
    if (manifest->inode != facts->inode && !facts->binding.names_host)
        return "it is a copy of a volume on another node";
    return NULL;
}

/* Compares the binding with the last one under which this copy was the PVC's data. */
static enum volume_cause find_cause(const struct volume_manifest *manifest,
                                    const struct volume_facts *facts)
{
    const struct volume_history *own = &manifest->history, *bound = &facts->binding.history;
    if (!volume_manifest_has_node(manifest, facts->self) ||
        own->created_wall_ms != bound->created_wall_ms || own->epoch >= bound->epoch)
        return VOLUME_CAUSE_UNKNOWN;
    return facts->binding.replaced_epoch > own->epoch && facts->failover.epoch <= own->epoch
               ? VOLUME_CAUSE_REPLACEMENT
               : VOLUME_CAUSE_FAILOVER;
}

static const char *describe_cause(enum volume_cause cause, const char *otherwise)
{
    static const char *const reasons[] = {
        [VOLUME_CAUSE_FAILOVER] = "its PVC failed over, and it may have the writes that were lost",
        [VOLUME_CAUSE_REPLACEMENT] = "an adoption or a restore gave its PVC other data",
        [VOLUME_CAUSE_REPLICA] = "it was a replica that could no longer be refreshed"};
    return cause != VOLUME_CAUSE_UNKNOWN ? reasons[cause] : otherwise;
}

static struct volume_verdict assess_elsewhere(struct volume_manifest *manifest,
                                              const struct volume_facts *facts)
{
    const char *obstacle = find_obstacle(manifest, facts);
    if (volume_is_moved(manifest, facts))
        return in_state(VOLUME_MOVED);
    if (obstacle == NULL)
        return in_state(facts->binding.presence == VOLUME_NODE_GONE && !facts->in_use
                            ? VOLUME_RECOVERED
                            : VOLUME_UNDECIDED);
    if (facts->binding.names_volume && facts->binding.moving_to == facts->self)
        return in_state(VOLUME_INCOMING);
    if (!manifest->stale)
        manifest->cause = find_cause(manifest, facts);
    manifest->stale = true;
    if (is_ahead_of_binding(manifest, facts))
        return orphaned("it is newer than the data that its PVC is bound to");
    manifest->history = (struct volume_history){.revision = 0};
    return orphaned(describe_cause(manifest->cause, obstacle));
}

static struct volume_verdict assess_deleted(const struct volume_manifest *manifest,
                                            const struct volume_facts *facts)
{
    if (volume_is_deleted(manifest, facts))
        return in_state(VOLUME_DELETED);
    if (manifest->stale)
        return orphaned("it is an earlier copy of a PVC that no longer exists");
    if (facts->pv.version != 0 || facts->in_use)
        return in_state(VOLUME_RELEASED);
    if (!facts->pvc.deleted)
        return orphaned("its PVC is not known in this cluster");
    return orphaned(manifest->retain ? "its PVC was deleted, and its reclaim policy is Retain"
                                     : "its PVC was deleted, and its reclaim policy is not known");
}

void volume_note_loss(struct volume_manifest *manifest, const struct volume_facts *facts)
{
    /* A StatefulSet's new PVC has the UID of the lost one, but not its binding. */
    const uint64_t created_wall_ms = manifest->history.created_wall_ms;
    const bool is_gone =
        !facts->pvc.exists ||
        (created_wall_ms != 0 ? created_wall_ms != facts->binding.history.created_wall_ms
                              : manifest->loss != VOLUME_NOT_LOST);
    manifest->released = is_gone && (manifest->released || facts->pvc.deleted);
    if (!is_gone || manifest->released || manifest->pvc[0] == '\0')
        manifest->loss = VOLUME_NOT_LOST;
    else if (manifest->loss == VOLUME_NOT_LOST)
        manifest->loss = manifest->stale ? VOLUME_LOST_COPY : VOLUME_LOST_LAST;
}

static struct volume_verdict classify(struct volume_manifest *manifest,
                                      const struct volume_facts *facts)
{
    note_policy(manifest, facts);
    volume_note_loss(manifest, facts);
    if (!facts->pvc.exists)
        return manifest->pvc[0] != '\0' ? assess_deleted(manifest, facts)
                                        : orphaned("it has no manifest");
    if (facts->binding.node == 0)
        return facts->pvc.is_copy ? in_state(VOLUME_INCOMING)
                                  : orphaned("its PVC is not bound to it");
    if (facts->binding.node != facts->self || !facts->binding.names_volume) {
        struct volume_verdict verdict = assess_elsewhere(manifest, facts);
        verdict.is_displaced = true;
        verdict.is_ahead = is_ahead_of_binding(manifest, facts);
        return verdict;
    }
    if (facts->binding.promoting && manifest->stale)
        return orphaned("it is an earlier copy of a PVC that is failing over to this node");
    volume_manifest_add_node(manifest, facts->self);
    manifest->inode = facts->inode;
    manifest->moved_digest = facts->binding.moved_digest;
    manifest->stale = manifest->released = manifest->differs = false;
    manifest->cause = VOLUME_CAUSE_UNKNOWN;
    manifest->loss = VOLUME_NOT_LOST;
    struct volume_verdict verdict = in_state(VOLUME_BOUND);
    /* After an adoption, the binding can have caught up in revisions but not in epochs. */
    verdict.is_ahead =
        is_ahead_of_binding(manifest, facts) ||
        (manifest->history.created_wall_ms == facts->binding.history.created_wall_ms &&
         manifest->history.epoch > facts->binding.history.epoch);
    if (!verdict.is_ahead)
        manifest->history = facts->binding.history;
    return verdict;
}

static bool is_unused(enum volume_state state)
{
    return state == VOLUME_ORPHANED || state == VOLUME_RELEASED;
}

static bool is_marked_unused(const struct volume_manifest *manifest)
{
    return manifest->stale || manifest->released || manifest->loss != VOLUME_NOT_LOST;
}

/* A manifest that is marked already but has no time is from a replica or an earlier version. The
 * last change of its directory is then what made it an orphaned volume. */
static wall_ms_t find_unused_time(const struct volume_manifest *before,
                                  const struct volume_manifest *manifest,
                                  const struct volume_facts *facts)
{
    if (before->unused_wall_ms != 0)
        return before->unused_wall_ms;
    if (is_marked_unused(before) || !is_marked_unused(manifest))
        return facts->changed_wall_ms;
    return manifest->cause == VOLUME_CAUSE_FAILOVER && facts->failover.epoch > before->history.epoch
               ? facts->failover.wall_ms
               : facts->now_wall_ms;
}

struct volume_verdict volume_assess(struct volume_manifest *manifest,
                                    const struct volume_facts *facts)
{
    const struct volume_manifest before = *manifest;
    struct volume_verdict verdict = classify(manifest, facts);
    if (is_unused(verdict.state))
        verdict.unused_wall_ms = find_unused_time(&before, manifest, facts);
    /* A manifest without a mark may be empty because it could not be read, and must not be written.
     */
    if ((is_unused(verdict.state) && is_marked_unused(manifest)) || verdict.state == VOLUME_BOUND)
        manifest->unused_wall_ms = verdict.unused_wall_ms;
    return verdict;
}

/* The new data of a restore is orphaned for a moment, and may have borrowed its space. */
bool volume_needs_no_reservation(const struct volume_manifest *manifest,
                                 const struct volume_facts *facts, enum volume_state state)
{
    return is_unused(state) && !facts->in_use &&
           (manifest->restore_of[0] == '\0' || !facts->pvc.exists);
}

/* An adoption clears the manifest's nodes before it changes the binding. */
bool volume_may_demote(const struct volume_manifest *manifest, const struct volume_facts *facts)
{
    return facts->binding.names_volume && facts->binding.node != facts->self && manifest->stale &&
           volume_manifest_has_node(manifest, facts->self) &&
           !is_ahead_of_binding(manifest, facts) && !facts->in_use && !facts->has_snapshots;
}

/* After a later failover, adoption or restore, the PVC's data may no longer descend from these
 * files. Without a replica here, the volume is worth more as one (`volume_may_demote`). */
bool volume_may_be_redundant(const struct volume_manifest *manifest,
                             const struct volume_facts *facts)
{
    return volume_may_demote(manifest, facts) && !manifest->differs &&
           manifest->loss == VOLUME_NOT_LOST && facts->failover.epoch != 0 &&
           facts->failover.epoch == facts->binding.history.epoch && facts->failover.digest != 0 &&
           !facts->binding.promoting && facts->binding.moving_to == 0 && facts->has_current_replica;
}

bool volume_is_former(const struct volume_manifest *manifest, const struct volume_facts *facts)
{
    return manifest->stale && manifest->loss == VOLUME_NOT_LOST &&
           volume_manifest_has_node(manifest, facts->self) && !is_ahead_of_binding(manifest, facts);
}

const char *volume_state_name(enum volume_state state)
{
    static const char *const names[] = {
        [VOLUME_BOUND] = "Bound",          [VOLUME_INCOMING] = "Incoming",
        [VOLUME_RELEASED] = "Released",    [VOLUME_UNDECIDED] = "Recovering",
        [VOLUME_RECOVERED] = "Recovering", [VOLUME_DELETED] = "Deleted",
        [VOLUME_MOVED] = "Moved",          [VOLUME_ORPHANED] = "Orphaned"};
    return names[state];
}
