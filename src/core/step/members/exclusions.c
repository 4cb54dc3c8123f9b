/* Which nodes are banned or removed. Both lists are derived solely from replicated objects.
 * cluster/bans.c and cluster/removals.c act on them. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/big_endian.h"
#include "base/bisect.h"
#include "base/compare.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/object/owner.h"
#include "src/core/step/members/members.h"

bool core_is_banned(const struct core *core, uint64_t node)
{
    const struct bans *bans = &core->bans;
    size_t at;
    BISECT(at, bans->count, bans->nodes[at] < node);
    return at < bans->count && bans->nodes[at] == node;
}

uint64_t node_of_key(const char *key, const char *prefix)
{
    uint64_t node = 0;
    if (!string_has_prefix(key, prefix))
        return 0;
    const char *id = key + strlen(prefix);
    return model_node_id_parse(id, 16, &node) == 16 && id[16] == '\0' ? node : 0;
}

uint64_t core_ban_node(const char *key)
{
    return node_of_key(key, CORE_BAN_PREFIX);
}

/* The UID of a notice has these bytes, 5 of the generation and 4 of salt (proto/gossip.md 5.6). */
static const uint8_t notice_mark[7] = {'o', 'u', 't', 'd', 'a', 't', 'e'};

void notice_uid(uint64_t generation, uint32_t salt, uint8_t ret_uid[static 16])
{
    memcpy(ret_uid, notice_mark, sizeof(notice_mark));
    store_be(ret_uid + 7, generation, 5);
    store_be(ret_uid + 12, salt, 4);
}

bool ban_is_notice(const struct store_object *ban)
{
    return memcmp(ban->uid, notice_mark, sizeof(notice_mark)) == 0;
}

/* Returns true if a stored notice, the ban that an outdated agent has received
 * (cluster/outdated_agents.c), should be deleted. A notice applies to one run of the agent, so it
 * is obsolete if the node is unknown or has another generation. It is also deleted by a node with a
 * newer schema than the subject's, which would be dropping the subject's packets if it were still
 * outdated. A node that is no newer than the subject cannot judge that, and keeps the notice. */
static bool notice_is_void(const struct core *core, uint64_t node, const struct store_object *ban)
{
    struct member_view subject;
    return !member_find(core->members, node, &subject) ||
           load_be(ban->uid + 7, 5) != subject.record->generation ||
           subject.record->schema < core->config.self.schema;
}

const char *core_removal_key(uint64_t node, char ret_key[static CORE_REMOVAL_KEY_BYTES])
{
    snprintf(ret_key, CORE_REMOVAL_KEY_BYTES, CORE_REMOVAL_PREFIX "%016" PRIx64, node);
    return ret_key;
}

bool removals_lists(const struct core *core, uint64_t node)
{
    char key[CORE_REMOVAL_KEY_BYTES];
    return store_object(core->store, core_removal_key(node, key)) != NULL;
}

void bans_load(struct core *core)
{
    struct bans before = core->bans;
    core->bans = (struct bans){.is_due = true};
    STORE_OBJECTS_FOREACH (object, core->store, CORE_BAN_PREFIX) {
        struct bans *bans = &core->bans;
        uint64_t node = core_ban_node(object->key);
        if (node == 0)
            continue;
        if (ban_is_notice(object) && notice_is_void(core, node, object))
            bans->void_notice = node;
        if (ban_is_notice(object) && (node != core->node || bans->void_notice == node))
            continue;
        if (bans->count == BANS_MAX) {
            bans->overflowed = true;
            break;
        }
        MEM_GROW(bans->nodes, bans->count, bans->capacity);
        bans->nodes[bans->count++] = node;
    }
    if (core->bans.count > 0)
        qsort(core->bans.nodes, core->bans.count, sizeof(uint64_t), compare_u64_items);
    if (core->bans.overflowed && !before.overflowed)
        effects_warn(core->effects, "more than %d nodes are banned: further bans are ignored",
                     BANS_MAX);
    core->candidates_stale = true;
    for (size_t i = 0; i < before.count; i++)
        if (!core_is_banned(core, before.nodes[i]))
            member_readmit(core->members, core->now, before.nodes[i], &core->member_output);
    mem_free(before.nodes);
}
