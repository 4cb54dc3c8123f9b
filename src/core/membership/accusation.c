/* Handles and encodes accusations (proto/gossip.md 4.4, 4.5), which correspond to the Suspect and
 * Confirm messages of SWIM 4.2.
 *
 * An accusation cites the generation and incarnation of its subject's record. If this node has a
 * newer record, the accusation has been refuted and is dropped. If this node has an older record or
 * none, it requests the cited one and keeps the accusation until then. Otherwise the effect depends
 * on the subject's status here:
 *
 * - An alive member is verified (suspect.c), even if the accusation says that it is dead.
 * - For a suspect, each new accuser is a confirmation that shortens the timeout.
 * - An unknown member is marked dead if the accusation says so. This node has no evidence to the
 *   contrary, and does not make the member evictable before it has tried to contact it. */
#include "base/assert.h"
#include "base/minmax.h"
#include "src/core/membership/table.h"

/* Returns true if an accusation by `accuser` counts. Accusations are not signed, so a peer could
 * invent accusers to shorten a suspicion. The accuser must therefore be a live member or the
 * authenticated sender of the message. This node's own accusation does not count when a peer sends
 * it back, because only its own failed check may add it. */
static bool may_accuse(struct member_table *table, uint64_t from_node, uint64_t accuser,
                       uint64_t subject)
{
    if (accuser == 0 || accuser == subject || accuser == member_self(table))
        return false;
    return accuser == from_node || member_is_live(table, accuser);
}

/* Adds the accuser and the confirmers that it lists. Returns how many are new. */
static uint32_t add_accusers(struct member_table *table, struct inquiry *inquiry,
                             uint64_t from_node, const struct wire_accuse *accuse,
                             struct member_output *output)
{
    ASSERT(inquiry != NULL && inquiry->node == accuse->subject);
    uint32_t new_count = 0;
    for (size_t i = 0; i <= accuse->accusers_count; i++) {
        uint64_t accuser = i == 0 ? accuse->accuser : accuse->accusers[i - 1];
        uint32_t index = inquiry->accusers_count;
        if (!may_accuse(table, from_node, accuser, accuse->subject) ||
            !inquiry_accuse(inquiry, accuser, i == 0 && accuse->connection_refused))
            continue;
        new_count++;
        /* Forward only the accusations that can still shorten the timeout, and none before this
         * node's own verification has failed. `suspect_enter` forwards those that arrive
         * earlier. */
        bool spread = index < inquiry->accusers_count && index <= inquiry->confirmations_wanted;
        if (inquiry->kind == INQUIRY_SUSPECT && spread)
            suspect_spread(table, inquiry, index, output);
    }
    return new_count;
}

static enum member_verdict against_alive(struct member_table *table, uint32_t slot,
                                         uint64_t from_node, const struct wire_accuse *accuse,
                                         struct member_output *output)
{
    if (!may_accuse(table, from_node, accuse->accuser, accuse->subject))
        return MEMBER_STALE;
    verify_open(table, slot, output);
    struct inquiry *inquiry = entry_inquiry(roster_at(&table->roster, slot));
    uint32_t new_count = add_accusers(table, inquiry, from_node, accuse, output);
    return new_count > 0 ? MEMBER_OK : MEMBER_DUPLICATE;
}

static enum member_verdict against_suspect(struct member_table *table, uint32_t slot,
                                           uint64_t from_node, const struct wire_accuse *accuse,
                                           struct member_output *output)
{
    struct inquiry *inquiry = entry_inquiry(roster_at(&table->roster, slot));
    ASSERT(inquiry != NULL && inquiry->kind == INQUIRY_SUSPECT);
    if (add_accusers(table, inquiry, from_node, accuse, output) == 0)
        return MEMBER_DUPLICATE;
    suspect_update_deadline(table, inquiry, output);
    return MEMBER_OK;
}

/* Backdates the member's death or departure by the age that a peer reports. Otherwise each node
 * that learns of it would remember it for another `dead_memory_ms`, and pass it on to further
 * nodes. */
static void set_age(struct member_table *table, struct entry *entry, uint32_t age_s)
{
    ASSERT(entry->status == MEMBER_DEAD || entry->status == MEMBER_LEFT);
    uint64_t age_ms = (uint64_t)age_s * 1000;
    entry->settled_ms = table->now_ms - min_u64(age_ms, table->now_ms);
}

/* Continues the absence of a member whose death this node did not see, from the age in the
 * accusation. That age is the time for which the accuser has waited, which leaves out its time in a
 * minority (absence.c). When a partition heals, the reports of the smaller side therefore do not
 * make the members of the larger side seem long dead. */
static void continue_absence(struct member_table *table, struct entry *entry,
                             const struct wire_accuse *accuse)
{
    const uint64_t age_ms = (uint64_t)accuse->age_s * 1000;
    absence_begin(table, entry, age_ms, age_ms);
}

static enum member_verdict against_unknown(struct member_table *table, uint32_t slot,
                                           uint64_t from_node, const struct wire_accuse *accuse,
                                           struct member_output *output)
{
    if (accuse->status != WIRE_MEMBER_STATUS_DEAD)
        return MEMBER_DUPLICATE; /* The member is already being contacted. */
    struct entry *entry = roster_at(&table->roster, slot);
    (void)add_accusers(table, entry_inquiry(entry), from_node, accuse, output);
    change_dead(table, slot, MEMBER_CHANGE_REPORTED, output);
    set_age(table, entry, accuse->age_s);
    continue_absence(table, entry, accuse);
    /* A member that died less than `restart_hold_ms` ago may only be restarting its agent while its
     * pods keep running, so only an older death is presumed to be real. */
    entry->presumed_dead = accuse->age_s >= table->timing.restart_hold_ms / 1000;
    return MEMBER_OK;
}

static int compare_age(const struct wire_accuse *accuse, const struct wire_member *value)
{
    struct wire_member cited = {.generation = accuse->generation,
                                .incarnation = accuse->incarnation};
    return record_compare_age(&cited, value);
}

/* Drops an accusation that cites an outdated record. If it came directly from the accuser, replies
 * with the newer record. */
static enum member_verdict stale(struct member_table *table, uint32_t slot, uint64_t from_node,
                                 const struct address *from_address,
                                 const struct wire_accuse *accuse, struct member_output *output)
{
    table->stats.stale_messages++;
    if (from_node == accuse->accuser)
        send_record(table, slot, from_node, from_address, MEMBER_VIA_DATAGRAM, output);
    return MEMBER_STALE;
}

enum member_verdict accuse_receive(struct member_table *table, uint64_t from_node,
                                   const struct address *from_address,
                                   const struct wire_accuse *accuse, struct member_output *output)
{
    if (accuse->status == WIRE_MEMBER_STATUS_ALIVE || accuse->accuser == accuse->subject)
        return MEMBER_REJECTED;
    if (accuse->subject == member_self(table))
        return self_accused(table, from_node, from_address, accuse, output);
    uint32_t slot = roster_find(&table->roster, accuse->subject);
    if (slot == SLOT_NONE ||
        compare_age(accuse, &roster_at(&table->roster, slot)->record->value) > 0) {
        unknown_node_note(table, accuse->subject, from_node, from_address, accuse, 0);
        return MEMBER_UNKNOWN_NODE;
    }
    struct entry *entry = roster_at(&table->roster, slot);
    if (compare_age(accuse, &entry->record->value) < 0)
        return stale(table, slot, from_node, from_address, accuse, output);
    /* Only a member's own signed record can make it leave. This message merely follows such a
     * record, to say how long ago that was. */
    if (accuse->status == WIRE_MEMBER_STATUS_LEFT) {
        if (entry->status == MEMBER_LEFT)
            set_age(table, entry, accuse->age_s);
        return MEMBER_DUPLICATE;
    }
    switch ((enum member_status)entry->status) {
    case MEMBER_UNKNOWN:
        return against_unknown(table, slot, from_node, accuse, output);
    case MEMBER_ALIVE:
        return against_alive(table, slot, from_node, accuse, output);
    case MEMBER_SUSPECT:
        return against_suspect(table, slot, from_node, accuse, output);
    case MEMBER_DEAD:
        /* This node saw an earlier incarnation die, and was checking whether the member is back
         * under its newer record. The peer reports that the newer incarnation has died too. */
        if (entry->renewed && accuse->status == WIRE_MEMBER_STATUS_DEAD) {
            entry->renewed = false;
            continue_absence(table, entry, accuse);
        }
        if (entry_inquiry(entry) != NULL)
            (void)add_accusers(table, entry_inquiry(entry), from_node, accuse, output);
        return MEMBER_DUPLICATE;
    case MEMBER_LEFT:
        return MEMBER_DUPLICATE;
    }
    UNREACHABLE();
}

/* ---- Outgoing accusations */

/* Returns true if this node has an accusation to send along with the member's record, or with a
 * ping to the member. While it verifies an alive member, that is the peer's accusation, so that the
 * member can refute it. A dead member that is `renewed` is not accused, because the death that this
 * node saw was that of an earlier incarnation. */
static bool is_accused(const struct entry *entry)
{
    const struct inquiry *inquiry = entry_inquiry(entry);
    if (entry->status == MEMBER_ALIVE)
        return inquiry != NULL && inquiry->kind == INQUIRY_VERIFY && inquiry->accusers_count > 0;
    return entry->status != MEMBER_UNKNOWN && !entry->renewed;
}

bool accuse_put(struct member_table *table, uint32_t slot, struct buf *buf)
{
    const struct entry *entry = roster_at(&table->roster, slot);
    const struct inquiry *inquiry = entry_inquiry(entry);
    if (!is_accused(entry))
        return false;
    uint64_t accusers[MEMBER_ACCUSERS_MAX];
    struct wire_accuse accuse = {
        .subject = entry_node(entry),
        .generation = entry->record->value.generation,
        .incarnation = entry->record->value.incarnation,
        .status = WIRE_MEMBER_STATUS_SUSPECT,
        .accuser = member_self(table),
        .accusers = accusers,
    };
    if (entry->status == MEMBER_ALIVE) {
        /* Pass on the peer's accusation; this node has none yet. */
        accuse.accuser = inquiry->accusers[0];
    } else if (entry->status != MEMBER_SUSPECT) {
        bool dead = entry->status == MEMBER_DEAD;
        accuse.status = dead ? WIRE_MEMBER_STATUS_DEAD : WIRE_MEMBER_STATUS_LEFT;
        const uint64_t age_ms =
            dead ? absence_waited_ms(table, entry) : table->now_ms - entry->settled_ms;
        accuse.age_s = (uint32_t)min_u64(age_ms / 1000, UINT32_MAX);
    }
    for (uint32_t i = 0; inquiry != NULL && i < inquiry->accusers_count; i++) {
        if (inquiry->accusers[i] != accuse.accuser)
            accusers[accuse.accusers_count++] = inquiry->accusers[i];
        else
            accuse.connection_refused = (inquiry->refused_mask >> i & 1) != 0;
    }
    wire_put_accuse(buf, &accuse);
    return true;
}
