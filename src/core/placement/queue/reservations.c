/* Tracks reservations from one plan to the next. A reservation holds capacity for a pod that does
 * not fit yet, and is free until that denies a later pod a place. It then gets a *ticket*, which
 * lapses unless the shortfall keeps shrinking. Once no competitor precedes it, the
 * ticket also ranks it ahead of the fair-share order. Otherwise a newcomer could take the capacity
 * that was kept idle. */
#include "base/minmax.h"
#include "src/core/placement/queue/queue_internal.h"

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

/* A ticket is one turn ahead of the shares. If it outlasted the start of a pod that it covers, a
 * namespace could pass any number of older Jobs, or of the holder's other pods, through the
 * capacity that it keeps idle. A gang needs it until its last pod. */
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

/* Gives the namespace's only ticket to the entry. Any previous holder is later in the queue, and
 * loses it. At the same priority, its deadline stays. Otherwise a namespace could keep capacity
 * idle for good, by resuming another old Job before each lapse. */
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

/* Handles a reservation that keeps capacity idle. A namespace can cause that at will, with a small
 * pod of its own. The ticket therefore only keeps a place at the front, and never gains one. */
static void update_ticket(struct place_queue *queue, struct entry *entry)
{
    struct reservation *reservation = &entry->account->tenant->reservation;
    if (entry->ticket == 0)
        issue_ticket(queue, entry);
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
        if (entry->plan.keeps_idle && !entry->plan.yields && reservation->ticket <= tickets_count)
            update_ticket(queue, entry);
        if (reservation->account != NULL && reservation->priority == entry->priority &&
            compare_ages(entry->account, reservation->account) < 0 &&
            entry->standing == PLACE_NEW) {
            release_ticket(reservation); /* It must not keep the older pod ahead of the shares. */
            reservation->until_boot_ms = 0;
            has_released = true;
        }
        if (entry->ticket != 0 && entry->plan.shortfall < reservation->shortfall) {
            reservation->shortfall = entry->plan.shortfall;
            reservation->until_boot_ms = now_boot_ms + patience_ms(reservation);
        }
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
