/* Elects the sender of alerts: the first node in rendezvous order that can find problems. */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "src/core/step/core_internal.h"
#include "src/features/alerts/core/alerts_internal.h"

/* The first schema in which a node's status has the field `safe_mode`. */
#define SAFE_MODE_SCHEMA 14

/* An older agent reports safe mode as pressure. If its disk is merely full, it still sends alerts,
 * and so does the next node. That is better than each leaving them to the other. */
static bool may_be_in_safe_mode(const struct core_member *member,
                                const struct core_member_details *details)
{
    return details->is_in_safe_mode ||
           (member->record->schema < SAFE_MODE_SCHEMA && details->pressure.size_bytes > 0);
}

static bool can_send(const struct core *core, const struct core_member *member)
{
    const struct core_member_details details = core_member_details(core, member->node);
    for (size_t i = 0; i < details.problems_count; i++)
        if (bytes_equal_string(details.problems[i].reason, CORE_PROBLEM_UNSYNCHRONIZED))
            return false;
    return (member->status == CORE_MEMBER_ALIVE || member->status == CORE_MEMBER_SUSPECT) &&
           !member->banned && !may_be_in_safe_mode(member, &details);
}

uint64_t core_alerts_sender(const struct core *core)
{
    uint64_t best_node = 0, best_score = 0;
    CORE_MEMBERS_FOREACH (member, core) {
        uint64_t score = hash64(ALERTS_PREFIX, strlen(ALERTS_PREFIX), member->node);
        if ((best_node == 0 || score > best_score) && can_send(core, member)) {
            best_node = member->node;
            best_score = score;
        }
    }
    return best_node;
}

void core_alerts_status(const struct core *core, const char *key, struct alerts_status *ret_status)
{
    alerts_status_of(core->store, store_object(core->store, key), ret_status);
}
