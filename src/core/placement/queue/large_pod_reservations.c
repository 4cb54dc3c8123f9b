/* Tracks reservations from one plan to the next (proto/queue.md 3).
 *
 * A large pod would never start if smaller ones took each bit of capacity as soon as it is freed.
 * The plan therefore reserves capacity for it. That costs nothing until a later pod is denied a
 * place because of it. From then on capacity is idle, and the reservation gets a *ticket*, of which
 * each namespace has at most one. The ticket has two purposes:
 *
 * - It limits the waste. The running Jobs may never end, so the reservation *lapses* unless its
 *   shortfall, the amount that it still lacks, keeps shrinking. The namespace must then pause
 *   before it reserves again.
 * - It protects what has accumulated. A namespace with a smaller share could arrive and take the
 *   idle capacity just before the pod fits. The ticket therefore goes *ahead* of the fair-share
 *   order, but only once no pod of another namespace and the same priority has a place or a
 *   reservation before it.
 *
 * Tickets are not replicated. Each node derives them from its own plans, and forgets them when it
 * restarts. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/placement/queue/queue_internal.h"

/* Returns how long the reservation may go without progress, which is also the length of the pause
 * after it lapses. */
static uint64_t patience_ms(const struct reservation *reservation)
{
    return PLACE_PATIENCE_MS << min_u64(reservation->lapses_count, PLACE_PATIENCE_DOUBLINGS_MAX);
}

bool reservation_adopt(struct entry *entry)
{
    const struct reservation *reservation = &entry->account->tenant->reservation;
    if (reservation->account != entry->account ||
        (reservation->ordinal != entry->ordinal && !entry->shape->traits.is_gang))
        return false;
    entry->ticket = reservation->ticket;
    return true;
}

static void release_ticket(struct reservation *reservation)
{
    const struct place_account *account = reservation->account;
    for (uint32_t i = 0; account != NULL && i < account->entries_count; i++)
        account->entries[i]->ticket = 0;
    reservation->account = NULL;
}

/* A ticket entitles a namespace to one turn ahead of the fair-share order. It also covers the pods
 * that precede its holder in the namespace. If it survived the start of such a pod, the namespace
 * could run any number of older Jobs, or of the holder's other pods, on the capacity that it keeps
 * idle. The first covered pod that is assigned therefore ends it. Only a gang that holds the ticket
 * keeps it, until its last pod. */
void reservation_spend(const struct place_account *account, int32_t priority)
{
    struct reservation *reservation = &account->tenant->reservation;
    const bool is_holder = reservation->account == account;
    if (reservation->account == NULL || reservation->priority != priority ||
        (is_holder && account->entries_count > 0 && account->entries[0]->shape->traits.is_gang))
        return;
    bool is_covered =
        is_holder || (account->is_batch && compare_ages(account, reservation->account) < 0);
    for (uint32_t i = 0; i < account->entries_count; i++)
        is_covered |= entry_ticket(account->entries[i]) != 0;
    if (!is_covered)
        return;
    release_ticket(reservation);
    reservation->until_boot_ms = 0;
    if (is_holder)
        reservation->lapses_count = 0;
    account->queue->has_plan = false;
}

void reservations_expire(struct place_queue *queue, boot_ms_t now_boot_ms)
{
    struct tenant *tenant = NULL;
    LIST_FOREACH (tenant, &queue->waiting, in_waiting) {
        struct reservation *reservation = &tenant->reservation;
        if (reservation->account == NULL || now_boot_ms < reservation->until_boot_ms)
            continue;
        release_ticket(reservation);
        reservation->until_boot_ms = now_boot_ms + patience_ms(reservation);
        reservation->lapses_count++;
    }
}

/* Gives the namespace's only ticket to the entry. A previous holder is later in the queue, and
 * loses it. If both have the same priority, the new holder inherits the deadline. Otherwise a
 * tenant could keep capacity idle forever, by resuming an older suspended Job just before each
 * lapse. */
static void issue_ticket(struct place_queue *queue, struct entry *entry)
{
    struct reservation *reservation = &entry->account->tenant->reservation;
    const bool continues = reservation->account != NULL && reservation->priority == entry->priority;
    release_ticket(reservation);
    *reservation = (struct reservation){.account = entry->account,
                                        .ordinal = entry->ordinal,
                                        .ticket = ++queue->tickets_count,
                                        .shortfall = continues ? entry->plan.shortfall : UINT64_MAX,
                                        .until_boot_ms = reservation->until_boot_ms,
                                        .lapses_count = reservation->lapses_count,
                                        .priority = entry->priority};
    entry->ticket = reservation->ticket;
}

/* Gives a ticket to a reservation that keeps capacity idle, and moves the ticket ahead of the
 * fair-share order if no competitor precedes the entry. A tenant can make its reservation keep
 * capacity idle at will, by submitting a small pod that is then denied a place. Going ahead must
 * therefore only preserve a position at the front, and never gain one. */
static void update_ticket(struct place_queue *queue, struct entry *entry)
{
    struct reservation *reservation = &entry->account->tenant->reservation;
    if (entry->ticket == 0)
        issue_ticket(queue, entry);
    ASSERT(reservation->account == entry->account); /* A namespace has only one ticket. */
    if (entry->plan.is_behind || entry_is_of_ticket_kind(entry))
        return;
    reservation->is_ahead = true;
    reservation->kinds = entry->shape->kinds;
    entry->ticket = reservation->ticket = ++queue->tickets_count;
}

bool reservations_update(struct place_queue *queue, boot_ms_t now_boot_ms)
{
    const uint64_t tickets_count = queue->tickets_count;
    const struct tenant *tenant = NULL;
    bool has_released = false;
    for (uint32_t i = 0; i < queue->allotments_count; i++) {
        struct entry *entry = queue->allotments[i].entry;
        struct reservation *reservation = &entry->account->tenant->reservation;
        if (!queue->allotments[i].is_reservation)
            continue;
        /* A ticket number above `tickets_count` was issued in this call, for an earlier allotment
         * of the namespace. A later one must not take it away. */
        if (entry->plan.keeps_idle && !entry->plan.yields && reservation->ticket <= tickets_count)
            update_ticket(queue, entry);
        /* An older pod of the holder's namespace is reserving, but has not taken over the ticket.
         * The ticket covers older pods, and would keep this one ahead of other namespaces although
         * it has not earned that. Release it, without a pause. */
        if (reservation->account != NULL && reservation->priority == entry->priority &&
            compare_ages(entry->account, reservation->account) < 0 &&
            entry->standing == PLACE_NEW) {
            release_ticket(reservation);
            reservation->until_boot_ms = 0;
            has_released = true;
        }
        /* A new lowest shortfall is progress, and renews the deadline. */
        if (entry->ticket != 0 && entry->plan.shortfall < reservation->shortfall) {
            reservation->shortfall = entry->plan.shortfall;
            reservation->until_boot_ms = now_boot_ms + patience_ms(reservation);
        }
        /* Patience grows to hours after several lapses. A pod that is not a batch pod must not be
         * kept waiting that long, so a reservation that delays one gets only the initial
         * patience. */
        if (entry->ticket != 0 && entry->plan.delays_service)
            reservation->until_boot_ms =
                min_u64(reservation->until_boot_ms, now_boot_ms + PLACE_PATIENCE_MS);
    }
    queue->planned_boot_ms = now_boot_ms;
    queue->deadline_boot_ms = BOOT_MS_NEVER;
    LIST_FOREACH (tenant, &queue->waiting, in_waiting)
        if (tenant->reservation.until_boot_ms > now_boot_ms)
            queue->deadline_boot_ms =
                min_u64(queue->deadline_boot_ms, tenant->reservation.until_boot_ms);
    return has_released || queue->tickets_count != tickets_count;
}
