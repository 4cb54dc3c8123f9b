/* The names and IDs of nodes. */
#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "src/api/lookup/lookup.h"

uint64_t relay_self(struct api *api)
{
    return core_self(api->host.core);
}

size_t nodes_count_named(struct api *api, const char *name, bool only_alive, uint64_t *ret_node)
{
    size_t count = 0;
    *ret_node = 0;
    CORE_MEMBERS_FOREACH (member, api->host.core, .name = name)
        if ((member->status == CORE_MEMBER_ALIVE ||
             (core_member_is_listed(api->host.core, member) && !only_alive)) &&
            (count++ == 0 || core_member_is_listed(api->host.core, member)))
            *ret_node = member->node;
    return count;
}

const char *nodes_name(struct api *api, uint64_t node, char text[static 256])
{
    struct core_member member;
    if (core_member(api->host.core, node, &member))
        snprintf(text, 256, "%.*s", BYTES_ARGS(member.record->name));
    else
        snprintf(text, 256, "%016" PRIx64, node);
    return text;
}
