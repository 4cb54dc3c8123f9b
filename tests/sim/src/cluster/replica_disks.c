/* The simulated volumes and replicas of the `--replicas` mode. Checks that a volume never has two
 * writers (invariant 51), that its epochs only rise (52), that a promoted replica is as new as it
 * was shown to be (53), that no needed copy is removed (54), that an automatic failover loses a
 * bounded amount (144), that nothing else loses a write (174), and that each failover reports at
 * least what it has lost (187). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "tests/sim/src/workloads/replicas.h"

/* How long a transfer from an unreachable node takes to fail. */
#define HANG_MS 20000
/* A move's last copy fails if its source is unreachable or unwilling for this long. */
#define SOURCE_WAIT_MS 10000
/* A request for a failover, and the takeover of the rest of its group, end within this time. */
#define REQUEST_LASTS_MS 90000

struct sim_copies *replica_disks_copies(struct sim *sim, const struct sim_node *node, size_t volume)
{
    return &sim->replicas->nodes[node->index].copies[volume];
}

bool replica_disks_binding(const struct sim_node *node, size_t volume,
                           struct model_binding *ret_binding)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = NULL;
    return node->core != NULL &&
           (object = core_get(node->core, replicas_claim_keys[volume])) != NULL &&
           model_binding_key(object->key, object->uid, key) &&
           (object = core_get(node->core, key)) != NULL && MODEL_BINDING_OF(object, ret_binding);
}

wall_ms_t replica_disks_shown(struct sim *sim, const struct sim_node *observer,
                              const struct sim_node *holder, size_t volume)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object = NULL;
    struct model_replica replica;
    bool is_shown = observer->core != NULL &&
                    model_replica_key(replicas_claim_keys[volume], sim->replicas->uids[volume],
                                      holder->node_id, key) &&
                    (object = core_get(observer->core, key)) != NULL &&
                    MODEL_REPLICA_OF(object, &replica);
    return is_shown ? replica.instant_wall_ms : 0;
}

/* ---- Pods */

static bool find_mounter(struct sim_node *node, size_t volume, bool counts_late, char *ret_key)
{
    static const char *const workloads[REPLICAS_VOLUMES_COUNT] = {
        REPLICAS_DEPLOYMENT, REPLICAS_DEPLOYMENT, REPLICAS_STATEFULSET, REPLICAS_PLAIN};
    bool found = false;
    for (struct sim_pod *pod = sim_pods_first(node); pod != NULL && !found;
         pod = sim_pods_next(pod)) {
        struct wire_arena arena;
        struct wire_assignment assignment;
        wire_arena_init(&arena, (size_t)1 << 20);
        ASSERT(wire_assignment_decode(pod->tag, &arena, &assignment) == WIRE_OK);
        found = (counts_late || !pod->late) &&
                bytes_equal_string(assignment.workload_key, workloads[volume]);
        if (found && ret_key != NULL)
            snprintf(ret_key, MODEL_KEY_TEXT_BYTES_MAX, "pods/default/%.*s",
                     (int)assignment.pod_name.size_bytes, assignment.pod_name.data);
        wire_arena_fini(&arena);
    }
    return found;
}

bool replica_disks_find_pod(struct sim_node *node, size_t volume,
                            char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    return find_mounter(node, volume, true, ret_key);
}

bool replica_disks_is_in_use(struct sim_node *node, size_t volume)
{
    return find_mounter(node, volume, true, NULL);
}

struct sim_node *replica_disks_writer(struct sim *sim, size_t volume)
{
    struct sim_node *writer = NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        if (!find_mounter(&sim->nodes[i], volume, false, NULL))
            continue;
        if (writer != NULL)
            sim_break(sim, "invariant 51: m%u and m%u both run a pod with %s", writer->index, i,
                      replicas_claim_keys[volume]);
        writer = &sim->nodes[i];
    }
    return writer;
}

static size_t count_copies(struct sim *sim, size_t volume, const struct sim_node *but)
{
    size_t count = 0;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct sim_copies *copies = replica_disks_copies(sim, &sim->nodes[i], volume);
        count += &sim->nodes[i] != but && (copies->has_volume || copies->has_replica);
    }
    return count;
}

void replicas_check_pods(struct sim *sim)
{
    for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++) {
        struct sim_node *writer = replica_disks_writer(sim, volume);
        if (writer == NULL)
            continue;
        struct sim_copies *copies = replica_disks_copies(sim, writer, volume);
        uint32_t *used_epoch = &sim->replicas->used_epochs[volume];
        copies->has_volume = copies->has_volume || count_copies(sim, volume, NULL) == 0;
        if (!copies->has_volume || copies->volume_epoch < *used_epoch)
            sim_break(sim, "invariant 52: a pod on m%u uses epoch %u of %s after epoch %u",
                      writer->index, copies->volume_epoch, replicas_claim_keys[volume],
                      *used_epoch);
        else if (copies->volume_epoch == *used_epoch &&
                 copies->written_ms != sim->replicas->written_ms[volume])
            sim_break(sim, "invariant 174: a pod on m%u uses a copy of %s that lacks writes",
                      writer->index, replicas_claim_keys[volume]);
        *used_epoch = copies->volume_epoch;
        copies->written_ms = sim->replicas->written_ms[volume] = sim->now_ms;
        copies->receipt_revision = 0;
        copies->stale_since_ms = 0;
        for (uint32_t i = 0; i < sim->options.nodes; i++) {
            struct sim_copies *other = replica_disks_copies(sim, &sim->nodes[i], volume);
            if (other != copies && other->stale_since_ms == 0)
                other->stale_since_ms = sim->now_ms;
        }
    }
}

/* ---- Tasks */

struct sim_node *replica_disks_source(struct sim *sim, const struct sim_node *node, size_t volume)
{
    struct model_binding binding, own;
    if (!replica_disks_binding(node, volume, &binding))
        return NULL;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *source = &sim->nodes[i];
        if (source->node_id == binding.node && !source->stalled &&
            sim_reaches(sim, i, node->index) && sim_reaches(sim, node->index, i) &&
            replica_disks_binding(source, volume, &own) && own.node == source->node_id &&
            !own.promoting && replica_disks_copies(sim, source, volume)->has_volume)
            return source;
    }
    return NULL;
}

static void refresh(struct sim *sim, struct sim_node *node, size_t volume, struct error *error)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    struct sim_node *source = replica_disks_source(sim, node, volume);
    if (sim->now_ms < sim->replicas->nodes[node->index].full_until_ms) {
        error_set(error, ERROR_NO_SPACE, "the disk is full");
    } else if (sim->now_ms < sim->replicas->captures_fail_until_ms) {
        error_set(error, ERROR_TIMEOUT, "the volume cannot be captured");
    } else if (source == NULL) {
        error_set(error, ERROR_UNAVAILABLE, "the volume's node is unreachable");
    } else if (copies->has_replica &&
               replica_disks_copies(sim, source, volume)->volume_epoch < copies->replica_epoch) {
        error_set(error, ERROR_CONFLICT, "the data is from an earlier epoch");
    } else {
        /* Instants are virtual time, so that they compare correctly whatever the clocks do. */
        copies->has_replica = true;
        copies->is_refreshed = copies->is_refreshed || copies->task.verb == REPLICA_REFRESH;
        copies->replica_epoch = replica_disks_copies(sim, source, volume)->volume_epoch;
        if (SIM_EPOCH_WALL_MS + copies->captured_ms > copies->instant_wall_ms)
            copies->instant_wall_ms = SIM_EPOCH_WALL_MS + copies->captured_ms;
        /* A source that has not heard of a move or a failover lacks the writes since then. */
        uint64_t stale_ms = replica_disks_copies(sim, source, volume)->stale_since_ms;
        copies->replica_until_ms = copies->instant_wall_ms - SIM_EPOCH_WALL_MS;
        if (stale_ms != 0 && stale_ms < copies->replica_until_ms)
            copies->replica_until_ms = stale_ms;
        const uint64_t written_ms = replica_disks_copies(sim, source, volume)->written_ms;
        copies->replica_written_ms = written_ms <= copies->replica_until_ms ? written_ms : 0;
    }
}

/* Only a replica keeps anything of the early copy. */
static void precopy(struct sim *sim, struct sim_node *node, size_t volume, struct error *error)
{
    if (replica_disks_source(sim, node, volume) == NULL)
        error_set(error, ERROR_UNAVAILABLE, "the volume's node is unreachable");
    else if (replica_disks_copies(sim, node, volume)->has_replica)
        refresh(sim, node, volume, &ERROR_INIT);
}

/* Returns for how long pods have written since the data of the node's replica was captured. */
static uint64_t lost_ms(struct sim *sim, const struct sim_node *node, size_t volume)
{
    uint64_t captured_ms = replica_disks_copies(sim, node, volume)->replica_until_ms;
    uint64_t written_ms = sim->replicas->written_ms[volume];
    return written_ms > captured_ms ? written_ms - captured_ms : 0;
}

/* An agent that has restarted can measure a replica's age only by wall clocks. */
static uint64_t uncertainty_ms(struct sim *sim, const struct sim_node *node, size_t volume)
{
    return replica_disks_copies(sim, node, volume)->is_refreshed ? 0
                                                                 : sim->replicas->clock_error_ms;
}

/* The rest of a group follows its first volume, whatever that loses. */
static void check_loss(struct sim *sim, const struct sim_node *node, size_t volume)
{
    const struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    /* Pods keep writing until their lease ends. */
    struct model_binding other, own = {.lease_ms = REPLICAS_DELAY_S_MAX * 1000};
    (void)replica_disks_binding(node, volume, &own);
    const uint64_t lease_ms = min_u64(own.lease_ms, sim->replicas->delay_s_max * UINT64_C(1000));
    bool follows = volume == 1 || (volume == 0 && replica_disks_binding(node, 1, &other) &&
                                   other.node == node->node_id && !other.promoting);
    bool is_requested =
        copies->requested_ms != 0 &&
        copies->instant_wall_ms < SIM_EPOCH_WALL_MS + copies->requested_ms + REQUEST_LASTS_MS;
    if (!follows && !is_requested &&
        lost_ms(sim, node, volume) >
            REPLICAS_AGE_MS_MAX + lease_ms + uncertainty_ms(sim, node, volume))
        sim_break(sim, "invariant 144: m%u promotes a replica of %s that lacks %u s of writes",
                  node->index, replicas_claim_keys[volume],
                  (unsigned)(lost_ms(sim, node, volume) / 1000));
}

static void check_promotion(struct sim *sim, const struct sim_node *node, size_t volume)
{
    const struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct sim_copies *other = replica_disks_copies(sim, &sim->nodes[i], volume);
        if (copies->task.epoch <= copies->replica_epoch ||
            (other->has_volume && other->volume_epoch == copies->task.epoch))
            sim_break(sim, "invariant 52: m%u promotes %s with epoch %u, which is not new",
                      node->index, replicas_claim_keys[volume], copies->task.epoch);
        if (copies->instant_wall_ms < replica_disks_shown(sim, &sim->nodes[i], node, volume))
            sim_break(sim, "invariant 53: m%u promotes an older replica of %s than m%u shows",
                      node->index, replicas_claim_keys[volume], i);
    }
}

static void promote(struct sim *sim, struct sim_node *node, size_t volume, struct error *error)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    if (!copies->has_replica) {
        if (!copies->has_volume || copies->volume_epoch != copies->task.epoch)
            error_set(error, ERROR_NOT_FOUND, "there is no replica");
        return;
    }
    check_promotion(sim, node, volume);
    if (!copies->is_reported)
        sim_break(sim, "invariant 187: m%u does not report the failover of %s", node->index,
                  replicas_claim_keys[volume]);
    copies->is_reported = false;
    check_loss(sim, node, volume);
    copies->has_replica = false;
    copies->has_volume = true;
    copies->volume_epoch = copies->task.epoch;
    copies->written_ms = copies->replica_written_ms;
    copies->receipt_revision = 0;
    copies->stale_since_ms = 0;
}

/* Like the agent, this checks the binding and the pods again. */
static void demote(struct sim *sim, struct sim_node *node, size_t volume, struct error *error)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    struct model_binding binding;
    if (!copies->has_volume || copies->written_ms == 0 ||
        copies->written_ms != copies->task.data_digest)
        return;
    if (!replica_disks_binding(node, volume, &binding) || binding.node == node->node_id ||
        replica_disks_is_in_use(node, volume)) {
        error_set(error, ERROR_UNAVAILABLE, "the former volume is not released yet");
        return;
    }
    copies->has_volume = copies->is_refreshed = false;
    copies->has_replica = true;
    copies->replica_epoch = copies->task.epoch;
    copies->instant_wall_ms = copies->task.instant_wall_ms;
    copies->replica_until_ms = copies->replica_written_ms = copies->written_ms;
}

static void remove_replica(struct sim *sim, struct sim_node *node, size_t volume)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    bool is_deleted =
        core_is_deleted(node->core, replicas_claim_keys[volume], sim->replicas->uids[volume]);
    /* Every volume asks for at least one replica. */
    if (copies->task.verb == REPLICA_DROP
            ? count_copies(sim, volume, node) < 2 && !durability_lost_disks(sim)
            : !is_deleted)
        sim_break(sim, "invariant 54: m%u removes a replica of %s that is needed", node->index,
                  replicas_claim_keys[volume]);
    copies->has_replica = false;
}

static void report(struct sim *sim, struct sim_node *node, size_t volume, uint64_t digest,
                   const struct error *error)
{
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    char name[MODEL_NAME_CHARS_MAX + 1];
    struct replica_report report = {.number = copies->task.number,
                                    .claim_key = replicas_claim_keys[volume],
                                    .volume = name,
                                    .exists = copies->has_replica,
                                    .epoch = copies->replica_epoch,
                                    .instant_wall_ms = copies->instant_wall_ms,
                                    .data_digest = copies->replica_written_ms,
                                    .digest = digest,
                                    .error = error};
    memcpy(report.claim_uid, sim->replicas->uids[volume], sizeof(report.claim_uid));
    model_binding_volume_name(report.claim_uid, name);
    copies->task.number = 0;
    const struct volume_event event = {.kind = VOLUME_REPLICA_REPORTED, .replica = &report};
    node_step(sim, node, &(struct event){.kind = EVENT_VOLUME, .volume = &event});
}

static void finish_task(struct sim *sim, struct sim_node *node, size_t volume)
{
    static const char *const verbs[] = {
        [REPLICA_REFRESH] = "refreshes",   [REPLICA_PRECOPY] = "precopies",
        [REPLICA_LAST_COPY] = "completes", [REPLICA_VERIFY] = "verifies",
        [REPLICA_PROMOTE] = "promotes",    [REPLICA_DROP] = "drops",
        [REPLICA_RECLAIM] = "reclaims",    [REPLICA_ORPHAN] = "orphans",
        [REPLICA_DEMOTE] = "recovers"};
    enum replica_verb verb = replica_disks_copies(sim, node, volume)->task.verb;
    struct error error = ERROR_INIT;
    uint64_t digest = 0;
    if (verb == REPLICA_REFRESH)
        refresh(sim, node, volume, &error);
    else if (verb == REPLICA_PRECOPY)
        precopy(sim, node, volume, &error);
    else if (verb == REPLICA_LAST_COPY)
        digest = move_copies_finish(sim, node, volume, &error);
    else if (verb == REPLICA_PROMOTE)
        promote(sim, node, volume, &error);
    else if (verb == REPLICA_DEMOTE)
        demote(sim, node, volume, &error);
    else if (verb != REPLICA_VERIFY)
        remove_replica(sim, node, volume);
    sim_trace(sim, "m%u %s its replica of %s: %s", node->index, verbs[verb],
              replicas_claim_keys[volume], error.code != ERROR_NONE ? error.message : "done");
    report(sim, node, volume, digest, error.code != ERROR_NONE ? &error : NULL);
}

static size_t volume_with_key(const char *claim_key)
{
    size_t volume = 0;
    while (!string_equal(claim_key, replicas_claim_keys[volume]))
        volume++;
    return volume;
}

static void check_report(struct sim *sim, const struct sim_node *node, size_t volume,
                         const char *message)
{
    static const char bound[] = "for up to ";
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    const char *found = strstr(message, bound);
    struct model_binding binding;
    if (found != NULL &&
        lost_ms(sim, node, volume) >
            1000 * strtoull(found + strlen(bound), NULL, 10) + uncertainty_ms(sim, node, volume))
        sim_break(sim, "invariant 187: m%u loses %u ms of %s, but reports: %s", node->index,
                  (unsigned)lost_ms(sim, node, volume), replicas_claim_keys[volume], message);
    if (replica_disks_binding(node, volume, &binding) && binding.promoting) {
        if (copies->reported_epoch == binding.epoch)
            sim_break(sim, "invariant 187: m%u reports a failover twice", node->index);
        copies->reported_epoch = binding.epoch;
    }
    copies->is_reported = true;
    sim->replicas->reports_counts[volume]++;
}

void replica_disks_check_event(struct sim *sim, const struct sim_node *node,
                               const struct effect *effect)
{
    const char *key = (const char *)effect->key.data;
    if (sim->replicas == NULL)
        return;
    sim->replicas->withheld_count +=
        string_equal((const char *)effect->payload.data, "FailoverWithheld");
    if (string_equal((const char *)effect->payload.data, "FailedOver"))
        check_report(sim, node, volume_with_key(key), (const char *)effect->text.data);
    if (strstr((const char *)effect->text.data, "has every write") != NULL &&
        lost_ms(sim, node, volume_with_key(key)) > 0)
        sim_break(sim, "invariant 144: m%u takes its replica of %s for complete", node->index, key);
}

void replica_disks_start_task(struct sim *sim, struct sim_node *node,
                              const struct replica_task *task)
{
    if (sim->replicas == NULL) /* The workload has ended. */
        return;
    struct prng *prng = &sim->replicas->prng;
    size_t volume = volume_with_key(task->claim_key);
    struct sim_copies *copies = replica_disks_copies(sim, node, volume);
    bool refreshes = task->verb == REPLICA_REFRESH;
    bool is_long = refreshes && !copies->has_replica && !sim->replicas->is_calm;
    if (task->verb == REPLICA_CANCEL) {
        move_copies_cancel(sim, copies, task);
        return;
    }
    ASSERT(copies->task.number == 0 || copies->task.verb == REPLICA_REFRESH);
    copies->has_received = false;
    copies->task = *task;
    copies->captured_ms = sim->now_ms - task->age_ms_max; /* The oldest capture that will do. */
    copies->done_ms = sim->now_ms + (refreshes && replica_disks_source(sim, node, volume) == NULL
                                         ? HANG_MS
                                         : prng_between(prng, 50, is_long ? 60000 : 2000));
    if (task->verb == REPLICA_LAST_COPY)
        copies->done_ms = sim->now_ms + SOURCE_WAIT_MS;
}

/* Tells an agent that has just started what is on its disk. */
static void load(struct sim *sim, struct sim_node *node)
{
    struct sim_replica_node *disk = &sim->replicas->nodes[node->index];
    disk->incarnation = node->incarnation;
    for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++) {
        disk->copies[volume].task.number = disk->copies[volume].reported_epoch = 0;
        disk->copies[volume].is_refreshed = false;
        if (disk->copies[volume].has_replica)
            report(sim, node, volume, 0, NULL);
    }
    const struct volume_event loaded = {.kind = VOLUME_REPLICAS_LOADED};
    node_step(sim, node, &(struct event){.kind = EVENT_VOLUME, .volume = &loaded});
}

void replica_disks_tick(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        struct sim_node *node = &sim->nodes[i];
        struct sim_replica_node *disk = &sim->replicas->nodes[i];
        if (disk->node_id != node->node_id) /* The disk was lost. */
            *disk = (struct sim_replica_node){.node_id = node->node_id};
        const uint64_t clock_error_ms = (uint64_t)llabs(
            (int64_t)(node_now(sim, node).wall_ms - SIM_EPOCH_WALL_MS - sim->now_ms));
        if (clock_error_ms > sim->replicas->clock_error_ms)
            sim->replicas->clock_error_ms = clock_error_ms;
        if (node->core == NULL || node->stalled)
            continue;
        if (disk->incarnation != node->incarnation)
            load(sim, node);
        for (size_t volume = 0; volume < REPLICAS_VOLUMES_COUNT; volume++) {
            move_copies_tick(sim, node, volume);
            if (disk->copies[volume].task.number != 0 &&
                disk->copies[volume].done_ms <= sim->now_ms)
                finish_task(sim, node, volume);
        }
    }
    replicas_check_pods(sim);
}
