/* An inquiry is the liveness check in progress on one member: a probe, a contact, a verification, a
 * suspicion, or the wait before an eviction. A member has at most one, so checks never compete. All
 * inquiries are in one tree, ordered by due time, and `inquiry_run` calls the next step of each. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/state_table.h"
#include "src/core/membership/table.h"

/* A live member dies only through a suspicion. No inquiry turns back into a probe or a
 * verification, because a sign of life closes it instead. */
static const struct state_row inquiry_kinds[] = {
    [INQUIRY_PROBE] = {"probe", STATE_BIT(INQUIRY_SUSPECT)},
    [INQUIRY_CONTACT] = {"contact", STATE_BIT(INQUIRY_DEAD)},
    [INQUIRY_VERIFY] = {"verify", STATE_BIT(INQUIRY_SUSPECT)},
    [INQUIRY_SUSPECT] = {"suspect", STATE_BIT(INQUIRY_DEAD)},
    [INQUIRY_DEAD] = {"dead", STATE_BIT(INQUIRY_CONTACT)},
};

static int inquiry_compare(const struct inquiry *a, const struct inquiry *b)
{
    if (a->due_ms != b->due_ms)
        return a->due_ms < b->due_ms ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

RB_GENERATE(member_inquiries, inquiry, by_due, inquiry_compare)

struct inquiry *inquiry_open(struct member_table *table, uint32_t slot, enum inquiry_kind kind)
{
    struct entry *entry = roster_at(&table->roster, slot);
    ASSERT(entry_inquiry(entry) == NULL && slot != table->roster.self);
    struct inquiry *inquiry = MEM_NEW(struct inquiry);
    inquiry->node = entry_node(entry);
    inquiry->slot = slot;
    inquiry->kind = kind;
    inquiry->timeout_ms = clock_timeout_ms(table, entry);
    inquiry->period_ms = clock_stretch_ms(table, entry, clock_period_ms(table));
    inquiry->started_ms = table->now_ms;
    inquiry->due_ms = table->now_ms;
    entry_peer(entry)->inquiry = inquiry;
    table->contacts_count += kind == INQUIRY_CONTACT;
    ASSERT(RB_INSERT(member_inquiries, &table->inquiries, inquiry) == NULL);
    return inquiry;
}

void inquiry_close(struct member_table *table, uint32_t slot)
{
    struct entry *entry = roster_at(&table->roster, slot);
    struct inquiry *inquiry = entry_inquiry(entry);
    if (inquiry == NULL)
        return;
    ASSERT(inquiry->slot == slot && inquiry->node == entry_node(entry));
    table->contacts_count -= inquiry->kind == INQUIRY_CONTACT;
    RB_REMOVE(member_inquiries, &table->inquiries, inquiry);
    entry->peer->inquiry = NULL;
    mem_free(inquiry);
}

void inquiry_due(struct member_table *table, struct inquiry *inquiry, protocol_ms_t due_ms)
{
    RB_REMOVE(member_inquiries, &table->inquiries, inquiry);
    inquiry->due_ms = due_ms;
    ASSERT(RB_INSERT(member_inquiries, &table->inquiries, inquiry) == NULL);
}

void inquiry_become(struct member_table *table, struct inquiry *inquiry, enum inquiry_kind kind)
{
    ASSERT(inquiry->kind != INQUIRY_CONTACT || table->contacts_count > 0);
    table->contacts_count -= inquiry->kind == INQUIRY_CONTACT;
    table->contacts_count += kind == INQUIRY_CONTACT;
    STATE_SET(inquiry_kinds, inquiry->kind, kind);
    inquiry->step = 0;
}

bool inquiry_accuse(struct inquiry *inquiry, uint64_t accuser, bool refused)
{
    ASSERT(accuser != inquiry->node);
    ASSERT(inquiry->accusers_count <= MEMBER_ACCUSERS_MAX);
    uint32_t i = 0;
    while (i < inquiry->accusers_count && inquiry->accusers[i] != accuser)
        i++;
    bool is_new = i == inquiry->accusers_count;
    if (i == MEMBER_ACCUSERS_MAX) {
        /* The list is full. An accuser whose pings were refused still has to be recorded, because
         * three of those end the suspicion (proto/gossip.md 4.6). It replaces an accuser whose
         * pings were not refused. The number of confirmations stays the same. */
        i = 0;
        while (i < MEMBER_ACCUSERS_MAX && (inquiry->refused_mask >> i & 1) != 0)
            i++;
        if (!refused || i == MEMBER_ACCUSERS_MAX)
            return false;
    } else if (is_new) {
        inquiry->accusers_count++;
    }
    uint32_t bit = refused ? (uint32_t)1 << i : 0;
    is_new = is_new || (inquiry->refused_mask | bit) != inquiry->refused_mask;
    inquiry->accusers[i] = accuser;
    inquiry->refused_mask |= bit;
    return is_new;
}

void inquiry_run(struct member_table *table, struct inquiry *inquiry, struct member_output *output)
{
    ASSERT(inquiry->due_ms <= table->now_ms);
    ASSERT(entry_inquiry(roster_at(&table->roster, inquiry->slot)) == inquiry);
    static void (*const steps[])(struct member_table *, struct inquiry *,
                                 struct member_output *) = {
        [INQUIRY_PROBE] = probe_step,   [INQUIRY_CONTACT] = contact_step,
        [INQUIRY_VERIFY] = verify_step, [INQUIRY_SUSPECT] = suspect_step,
        [INQUIRY_DEAD] = dead_step,
    };
    steps[inquiry->kind](table, inquiry, output);
}
