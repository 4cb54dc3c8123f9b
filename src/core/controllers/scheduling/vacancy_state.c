/* Decides what this node does about a missing pod, and until when (proto/placement.md 3, 4).
 *
 * A proposer spreads pods better than turns do, and starts them sooner. But it may have failed, and
 * its offers are not stored, so other nodes cannot tell whether it is at work. If they began their
 * turns at once, they would race with its offers and start duplicates. They therefore give it a
 * head start, whose length each node derives from what it knows about the slot.
 *
 * A vacancy has up to two periods of offers: one when it appears, and one when it gets a place
 * after waiting in the queue. The turns begin after the head starts of both.
 *
 *   Vacancy                       Proposer                   Offers for   Head start
 *   The first pod of its slot     The writer                 10 s         1 s
 *   A planned replacement         The node of the old pod    3 s          4 s
 *   A pod lost with its node      None                                    None
 *   Any of these, after waiting   The writer or coordinator  3 s          1 s
 *
 * INVARIANTS
 *
 * - A pod that is blocked or lacks room is neither offered nor taken in turn.
 * - A node does not take a vacancy in turn while it is offering it, or before it has caught up.
 * - The turns do not begin before the offers of a period have begun, or during a backoff.
 * - A deadline is in the future, except in VACANCY_OPEN. A workload that sleeps until then
 * therefore misses no change of state, and is not reconciled in a loop. */
#include "src/core/controllers/scheduling/vacancy_state.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/controllers/scheduling/scheduling.h"

/* How long a proposer offers a planned replacement, or a pod that has waited in the queue. */
#define PROPOSAL_MS 3000

/* A time in which this node is the proposer. It excludes its end, so a zeroed period is empty. */
struct period {
    boot_ms_t begin_boot_ms, end_boot_ms;
};

/* What will happen to a vacancy if no pod fills it, and the facts stay the same. */
struct timeline {
    struct period first_offers, offers_after_queue;
    boot_ms_t turns_boot_ms; /* When the turns begin. Known only if the view has `may_heal`. */
};

static bool period_contains(struct period period, boot_ms_t boot_ms)
{
    return period.begin_boot_ms <= boot_ms && boot_ms < period.end_boot_ms;
}

/* Returns when the period begins, or BOOT_MS_NEVER if it is not ahead. */
static boot_ms_t period_next_begin(struct period period, boot_ms_t now_boot_ms)
{
    return now_boot_ms < period.begin_boot_ms ? period.begin_boot_ms : BOOT_MS_NEVER;
}

static struct period proposal_from(const struct control_view *view, boot_ms_t begin_boot_ms)
{
    return (struct period){begin_boot_ms, begin_boot_ms + stretched_ms(view, PROPOSAL_MS)};
}

/* Returns true if the vacancy has a second period of offers, on this node or another. */
static bool is_offered_after_queue(const struct vacancy *vacancy, const struct vacancy_facts *facts)
{
    return facts->can_be_offered && vacancy->room == ROOM_GAINED && !vacancy->is_optional;
}

/* Returns when this node offers the vacancy because it was the first to know of it. */
static struct period first_offers_of(const struct control_view *view, const struct vacancy *vacancy,
                                     const struct vacancy_facts *facts)
{
    if (!facts->can_be_offered)
        return (struct period){};
    if (facts->has_old_pod && vacancy->is_optional)
        return (struct period){.end_boot_ms = facts->moves_anywhere ? BOOT_MS_NEVER : 0};
    if (facts->has_old_pod)
        return proposal_from(view, facts->open_boot_ms);
    /* A client may have written the workload through this node, and then through another. That node
     * offers the pods that have waited, and two proposers could send one pod to two nodes. */
    if (facts->is_first_pod && (facts->is_writer || !is_offered_after_queue(vacancy, facts)))
        return (struct period){.end_boot_ms = facts->submitted_until_boot_ms};
    return (struct period){};
}

/* Returns how long the turns wait for the first offers, whichever node makes them. */
static uint64_t head_start_ms(const struct vacancy *vacancy, const struct vacancy_facts *facts)
{
    if (!facts->can_be_offered)
        return 0;
    if (vacancy->previous_node != 0)
        return PROPOSAL_MS + FIRST_PLACEMENT_WAIT_MS;
    /* A node that joined while the slot was empty believes that it never had a pod, and so waits
     * for an offer. The others wait too, or they would overtake it when an edit lets the slot be
     * filled. */
    return facts->is_write_recent && (facts->is_first_pod || facts->is_empty_since_edit)
               ? FIRST_PLACEMENT_WAIT_MS
               : 0;
}

static struct timeline timeline_of(const struct control_view *view, const struct vacancy *vacancy,
                                   const struct vacancy_facts *facts)
{
    struct timeline timeline = {.first_offers = first_offers_of(view, vacancy, facts)};
    if (!view->may_heal)
        return timeline;
    /* A node that has just caught up may have known of the vacancy for long. If it counted from
     * then, its turn would have passed, and it would overtake the nodes before it in the list. */
    ASSERT(facts->heal_since_boot_ms <= view->now.boot_ms);
    timeline.turns_boot_ms = max_u64(facts->open_boot_ms, facts->heal_since_boot_ms) +
                             stretched_ms(view, head_start_ms(vacancy, facts));
    if (!is_offered_after_queue(vacancy, facts))
        return timeline;
    /* The node of an old pod may still be offering its replacement, so the second proposer begins
     * only when that node's head start is over. */
    const boot_ms_t begin_boot_ms =
        max_u64(vacancy->room_boot_ms,
                vacancy->previous_node != 0 ? timeline.turns_boot_ms : facts->open_boot_ms);
    if (facts->proposes_for_queue)
        timeline.offers_after_queue = proposal_from(view, begin_boot_ms);
    timeline.turns_boot_ms = max_u64(timeline.turns_boot_ms,
                                     begin_boot_ms + stretched_ms(view, FIRST_PLACEMENT_WAIT_MS));
    return timeline;
}

/* Finds the present on the timeline of a vacancy that is neither blocked nor queued. */
static struct vacancy_status status_on(const struct timeline *timeline,
                                       const struct control_view *view,
                                       const struct vacancy *vacancy)
{
    const boot_ms_t now_boot_ms = view->now.boot_ms;
    const struct period first = timeline->first_offers, second = timeline->offers_after_queue;
    const boot_ms_t next_boot_ms =
        min_u64(period_next_begin(first, now_boot_ms), period_next_begin(second, now_boot_ms));
    if (period_contains(second, now_boot_ms))
        return (struct vacancy_status){VACANCY_OFFERING, second.end_boot_ms};
    if (period_contains(first, now_boot_ms))
        return (struct vacancy_status){VACANCY_OFFERING, min_u64(first.end_boot_ms, next_boot_ms)};
    if (next_boot_ms != BOOT_MS_NEVER) {
        ASSERT(!view->may_heal || next_boot_ms < timeline->turns_boot_ms);
        return (struct vacancy_status){VACANCY_WILL_OFFER, next_boot_ms};
    }
    if (vacancy->is_optional)
        return (struct vacancy_status){VACANCY_OPTIONAL, BOOT_MS_NEVER};
    if (!view->may_heal)
        return (struct vacancy_status){VACANCY_CATCHING_UP, BOOT_MS_NEVER};
    return (struct vacancy_status){now_boot_ms < timeline->turns_boot_ms ? VACANCY_DEFERRED
                                                                         : VACANCY_OPEN,
                                   timeline->turns_boot_ms};
}

struct vacancy_status vacancy_status_of(const struct control_view *view,
                                        const struct vacancy *vacancy,
                                        const struct vacancy_facts *facts)
{
    ASSERT(vacancy->room != ROOM_LACKING || vacancy_is_due(vacancy));
    if (vacancy->is_blocked)
        return (struct vacancy_status){VACANCY_BLOCKED, BOOT_MS_NEVER};
    if (vacancy->room == ROOM_LACKING)
        return (struct vacancy_status){VACANCY_QUEUED, BOOT_MS_NEVER};
    const struct timeline timeline = timeline_of(view, vacancy, facts);
    const struct vacancy_status status = status_on(&timeline, view, vacancy);
    ASSERT((status.deadline_boot_ms <= view->now.boot_ms) == (status.state == VACANCY_OPEN));
    ASSERT(status.state != VACANCY_OPEN || facts->open_boot_ms <= view->now.boot_ms);
    return status;
}
