/* What this node knows about the other members. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/object/status_register.h"
#include "placement/eligibility.h"
#include "shoal/majority.h"
#include "src/core/step/members/members.h"

/* After a restart, how long previously known members have to respond before their slots are
 * reassigned. */
#define START_HOLD_MS 10000

/* From this many live members on, writers send their records in batches
 * (replication/batch_relay.c). In a smaller cluster, one gossip flush already reaches most members
 * directly. */
#define RELAY_MEMBERS_MIN (2 * GOSSIP_FANOUT + 1)

struct address swim_address_of(const struct wire_address *address)
{
    struct address result = {.port = address->port};
    ARRAY_COPY(result.ip, address->ip);
    return result;
}

bool swim_address(const struct core *core, uint64_t node, struct address *ret_address)
{
    struct member_view view;
    if (!member_find(core->members, node, &view) || view.record == NULL)
        return false;
    *ret_address = swim_address_of(&view.record->address);
    return address_is_set(ret_address);
}

bool member_is_counted(const struct core *core, uint64_t node, enum member_status status)
{
    return status != MEMBER_LEFT && !core_is_banned(core, node) &&
           (is_live_status(status) || !member_is_superseded(core->members, node));
}

bool member_is_temporary(const struct core *core, const struct wire_member *record)
{
    return record->temporary &&
           !register_roster_has(registers_roster(core->registers), record->node);
}

const struct wire_member *members_oldest(const struct core *core)
{
    const uint16_t required = store_required_schema(core->store);
    const struct wire_member *oldest = &core->config.self;
    for (size_t i = 0, count = member_count(core->members); i < count; i++) {
        enum member_status status;
        const struct wire_member *record = member_record_at(core->members, i, &status);
        if (record->schema < oldest->schema && record->schema >= required &&
            member_is_counted(core, record->node, status))
            oldest = record;
    }
    return oldest;
}

bool core_all_support(const struct core *core, uint16_t schema)
{
    return members_oldest(core)->schema >= schema;
}

size_t core_permanent_count(const struct core *core)
{
    return core->permanent_count;
}

bool core_has_temporary_nodes(const struct core *core)
{
    return core->permanent_count < core->expected_count;
}

bool swim_has_successor(const struct core *core, const struct member_view *down, uint64_t alive_ms)
{
    const struct wire_member *old = down->record;
    if (old == NULL || old->name.size_bytes == 0)
        return false;
    struct member_view view;
    for (size_t i = 0; member_named(core->members, old->name, i, &view); i++) {
        const struct wire_member *other = view.record;
        if (other != NULL && view.status == MEMBER_ALIVE &&
            core->now.boot_ms - view.since_boot_ms >= alive_ms &&
            other->address.port == old->address.port &&
            ARRAY_EQUAL(old->address.ip, other->address.ip))
            return true;
    }
    return false;
}

bool swim_start_hold_over(const struct core *core)
{
    return core->now.boot_ms >= core->start_boot_ms + START_HOLD_MS;
}

bool swim_may_heal(const struct core *core)
{
    return core->adoption_done && core->synced && !core->leaving && !core->is_banned &&
           (core->unknown_count == 0 || swim_start_hold_over(core));
}

boot_ms_t swim_hold_deadline(const struct core *core)
{
    if (swim_start_hold_over(core) || (core->synced && core->unknown_count == 0))
        return BOOT_MS_NEVER;
    return core->start_boot_ms + START_HOLD_MS;
}

bool peer_lacks_streams(const struct core *core, uint64_t node)
{
    for (size_t i = 0; i < core->streamless_count; i++)
        if (core->streamless[i] == node)
            return true;
    return false;
}

bool peer_is_behind_nat(const struct core *core, uint64_t node)
{
    struct member_view view;
    return member_find(core->members, node, &view) && view.record->behind_nat;
}

bool peer_is_remote(const struct core *core, const struct member_view *view)
{
    struct wire_node_status space;
    const struct wire_node_status *status =
        store_node_status_transient(core->store, view->node, &space);
    return view->record->behind_nat || (status != NULL && status->is_remote);
}

bool peer_lacks_state(const struct core *core, uint64_t node)
{
    struct wire_node_status space;
    const struct wire_node_status *status = store_node_status_transient(core->store, node, &space);
    return status != NULL && status->lacks_state;
}

bool peer_has_state(const struct core *core, uint64_t node)
{
    struct member_view view;
    struct wire_node_status space;
    const struct wire_node_status *status = store_node_status_transient(core->store, node, &space);
    return status != NULL && !status->lacks_state && member_find(core->members, node, &view) &&
           status->generation == view.record->generation;
}

bool is_leaving_taint(const struct wire_taint *taint)
{
    return taint->name.size_bytes == strlen(PLACE_TAINT_LEAVING) &&
           memcmp(taint->name.data, PLACE_TAINT_LEAVING, taint->name.size_bytes) == 0;
}

bool leaving_is_announced(const struct wire_member *record)
{
    for (size_t i = 0; record != NULL && i < record->taints_count; i++)
        if (is_leaving_taint(&record->taints[i]))
            return true;
    return false;
}

bool relay_is_enabled(const struct core *core)
{
    return member_live_count(core->members) >= RELAY_MEMBERS_MIN;
}

const char *own_status_key(const struct core *core, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    char uid[17];
    TEXT_FORMAT(uid, "%016" PRIx64, core->node);
    return model_status_key("", uid, text);
}
