/* The names and IDs of nodes. */
#include <inttypes.h>
#include <stdio.h>

#include "base/bytes.h"
#include "lookup.h"

static bool find_self(void *context, const struct core_member *member)
{
    uint64_t *node = context;
    if (member->self)
        *node = member->node;
    return !member->self;
}

uint64_t relay_self(struct api *api)
{
    uint64_t node = 0;
    core_each_member(api->host.core, find_self, &node);
    return node;
}

struct name_search {
    const char *name;
    bool only_alive;
    uint64_t first;
    size_t count;
};

static bool count_named(void *context, const struct core_member *member)
{
    struct name_search *search = context;
    if ((member->status == CORE_MEMBER_ALIVE || (member->listed && !search->only_alive)) &&
        bytes_equal_string(member->record->name, search->name) &&
        (search->count++ == 0 || member->listed))
        search->first = member->node;
    return true;
}

size_t nodes_count_named(struct api *api, const char *name, bool only_alive, uint64_t *ret_node)
{
    struct name_search search = {.name = name, .only_alive = only_alive};
    core_each_member(api->host.core, count_named, &search);
    *ret_node = search.first;
    return search.count;
}

const char *nodes_name(struct api *api, uint64_t node, char text[static 256])
{
    struct core_member member;
    if (core_member(api->host.core, node, &member))
        (void)snprintf(text, 256, "%.*s", (int)member.record->name.size_bytes,
                       (const char *)member.record->name.data);
    else
        (void)snprintf(text, 256, "%016" PRIx64, node);
    return text;
}
