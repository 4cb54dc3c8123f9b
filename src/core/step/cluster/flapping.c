/* Notices that this node keeps leaving and returning (docs/adr/0306).
 *
 * Each return ends the waits of the other nodes and renews this node's leases. A node that is back
 * for a few seconds every minute would therefore keep its work, and do almost none of it. Only the
 * node itself can end a lease early, so it keeps the history: its peers tell it how long it was
 * absent, and it damps itself as routers damp a flapping route (RFC 2439). The controllers then
 * give up the pods that another node can run (controllers/failover/flapping_node.c). */
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/minmax.h"
#include "shoal/features.h"
#include "src/core/step/cluster/cluster.h"
#include "src/core/step/members/members.h"
#include "src/core/step/problems.h"
#include "src/core/step/records/records.h"

/* The penalty falls by one second for each second that the node is present. Each second of an
 * absence adds four, but one absence adds at most `PENALTY_STEP_MS_MAX`. That is below the
 * threshold, so a single absence never counts as flapping. */
#define PENALTY_PER_ABSENT_MS 4
#define PENALTY_STEP_MS_MAX   100000
#define PENALTY_THRESHOLD_MS  120000
#define PENALTY_MS_MAX        160000
/* The node counts as flapping only if its absences span at least this long. One disturbance of up
 * to 45 s is thus not flapping, even if the node returns briefly several times during it. */
#define EPISODE_MS_MIN 50000
/* The node stops counting as flapping at this penalty, after at most two minutes. */
#define PENALTY_REUSE_MS 40000

/* The value has the four times of `struct flapping`, and a byte for the verdict. */
#define FLAPPING_KEY   EFFECT_META_PREFIX "flapping"
#define FLAPPING_BYTES 33
/* A decaying penalty is written to disk each time it has fallen by this much. After a restart, it
 * is therefore too high by at most this amount. */
#define STORE_EVERY_MS 10000

void flapping_restore(struct core *core, struct bytes key, struct bytes payload)
{
    if (bytes_equal_string(key, FLAPPING_KEY) && payload.size_bytes == FLAPPING_BYTES)
        core->flapping =
            (struct flapping){.penalty_ms = min_u64(load_be(payload.data, 8), PENALTY_MS_MAX),
                              .absent_ms = load_be(payload.data + 8, 8),
                              .episode_ms = load_be(payload.data + 16, 8),
                              .present_ms = load_be(payload.data + 24, 8),
                              .is_flapping = payload.data[32] != 0};
}

static void store_flapping(struct core *core)
{
    const struct flapping *state = &core->flapping;
    uint8_t record[FLAPPING_BYTES] = {[32] = state->is_flapping};
    store_be(record, state->penalty_ms, 8);
    store_be(record + 8, state->absent_ms, 8);
    store_be(record + 16, state->episode_ms, 8);
    store_be(record + 24, state->present_ms, 8);
    effects_persist(core->effects, ++core->persist_sequence, EFFECT_TABLE_META,
                    bytes_of_string(FLAPPING_KEY),
                    (struct bytes){record, state->penalty_ms > 0 ? sizeof(record) : 0});
}

/* Adds the absence that a peer has reported to the penalty. If a cluster splits into two equal
 * halves, each reports the other as absent, and all nodes would end up flapping. With an even
 * number of permanent nodes, a report therefore counts only if this node was in a minority, paused
 * or not running. */
static void add_reported_absence(struct core *core)
{
    struct flapping *state = &core->flapping;
    const uint64_t absent_ms = state->reported_ms;
    state->reported_ms = 0;
    if (!state->was_down && core->side.state == SIDE_MAJORITY && core->permanent_count % 2 == 0)
        return;
    /* A node takes some seconds to notice that it is cut off. `decay_penalty` has counted that part
     * of the absence as time present, and has taken half of it off `absent_ms`. Add that back. */
    const uint64_t unnoticed_ms = state->was_down || state->absent_ms == 0
                                      ? 0
                                      : absent_ms - min_u64(absent_ms, state->noticed_ms);
    state->absent_ms += absent_ms + min_u64(unnoticed_ms, state->present_ms) / 2;
    state->last_ms = absent_ms;
    state->calm_ms = state->present_ms;
    state->present_ms = state->noticed_ms = 0;
    /* While there is a penalty and the agent runs, `decay_penalty` adds all time to the episode.
     * Add the absence only if it was not counted in that way. */
    if (state->penalty_ms == 0 || state->was_down)
        state->episode_ms += absent_ms;
    state->penalty_ms =
        min_u64(state->penalty_ms + min_u64(PENALTY_PER_ABSENT_MS * absent_ms, PENALTY_STEP_MS_MAX),
                PENALTY_MS_MAX);
    state->is_flapping |=
        state->penalty_ms >= PENALTY_THRESHOLD_MS && state->episode_ms >= EPISODE_MS_MIN;
    store_flapping(core);
    core->members_changed |= state->is_flapping;
}

static void decay_penalty(struct core *core, uint64_t elapsed_ms)
{
    struct flapping *state = &core->flapping;
    const uint64_t before_ms = state->penalty_ms;
    state->episode_ms += elapsed_ms;
    if (core->side.state == SIDE_MINORITY || elapsed_ms >= SIDE_PAUSE_MS) {
        state->noticed_ms += elapsed_ms;
        return;
    }
    state->penalty_ms -= min_u64(elapsed_ms, before_ms);
    const uint64_t relief_ms = (state->present_ms + elapsed_ms) / 2 - state->present_ms / 2;
    state->absent_ms -= min_u64(relief_ms, state->absent_ms);
    state->present_ms += elapsed_ms;
    state->is_flapping &= state->penalty_ms > PENALTY_REUSE_MS;
    if (state->penalty_ms == 0)
        state->absent_ms = state->episode_ms = 0;
    if (state->penalty_ms == 0 || before_ms / STORE_EVERY_MS != state->penalty_ms / STORE_EVERY_MS)
        store_flapping(core);
}

static void publish_flapping(struct core *core)
{
    struct member_view self;
    const bool is_flapping = core->flapping.is_flapping;
    (void)problems_set(core, "Flapping", PROBLEM_WARNING,
                       is_flapping ? "it keeps leaving and returning, so it gives up the pods that "
                                     "other nodes can run until it has been stable for two minutes"
                                   : NULL);
    /* Set the flag in the member record only if all agents understand it. A flapping node gives up
     * its volumes, and an older agent would not take them over. */
    const bool is_shown = is_flapping && core->oldest_schema >= CORE_FEATURE_FLAPPING_NODES;
    if (!member_find(core->members, core->node, &self) || self.record->flapping == is_shown)
        return;
    struct wire_member record = *self.record;
    record.flapping = is_shown;
    swim_update_self(core, &record);
    core->members_changed = true;
}

/* Updates the penalty, and publishes whether this node is flapping. No timer is set for the decay,
 * because probes cause several steps per second anyway. */
void flapping_settle(struct core *core)
{
    struct flapping *state = &core->flapping;
    const boot_ms_t since_boot_ms = max_u64(state->step_boot_ms, core->start_boot_ms);
    state->step_boot_ms = core->now.boot_ms;
    if (state->penalty_ms == 0 && state->reported_ms == 0)
        return;
    if (state->penalty_ms > 0)
        decay_penalty(core, core->now.boot_ms - since_boot_ms);
    if (state->reported_ms > 0)
        add_reported_absence(core);
    if (core->leave.step <= LEAVE_HANDOVER)
        publish_flapping(core);
    /* A flapping node gives up a pod only if another node can run it. Review its pods when the
     * membership changes, because such a node may have come back. */
    if (state->is_flapping && core->members_changed)
        records_schedule_node(core, core->node);
}
