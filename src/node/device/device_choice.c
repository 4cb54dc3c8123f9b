/* Chooses devices, or shares of them, for a pod, and combines their edits. */
#include "device/device_choice.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"

#define SHARE_SEPARATOR "::"

/* Returns true if `part` is `whole` or one of its shares. */
static bool is_part_of(const char *part, const char *whole)
{
    const size_t chars = strlen(whole);
    return strncmp(part, whole, chars) == 0 &&
           (part[chars] == '\0' || string_has_prefix(part + chars, SHARE_SEPARATOR));
}

bool device_holder_overlaps(const struct device_holder *holder, const char *name)
{
    for (size_t i = 0; i < holder->names_count; i++)
        if (is_part_of(holder->names[i], name) || is_part_of(name, holder->names[i]))
            return true;
    return false;
}

/* Returns true if no other device of the kind has the device file. The MIG slices of a GPU, for
 * example, all have the GPU's file. */
static bool is_exclusive(const struct device_kind *kind, const struct device *device,
                         const struct runtime_device *node)
{
    for (const struct device *other = kind->items; other < kind->items + kind->count; other++)
        if (other != device && !other->is_alias &&
            device_nodes_contain(other->edits.nodes, other->edits.nodes_count, node))
            return false;
    return true;
}

/* Returns true if the holder has a device of the kind, and a file that only `device` provides. */
static bool can_open(const struct device_holder *holder, const struct device_kind *kind,
                     const struct device *device)
{
    bool has_kind = false;
    for (size_t i = 0; i < holder->names_count && !has_kind; i++)
        has_kind = string_has_prefix(holder->names[i], kind->name) &&
                   holder->names[i][strlen(kind->name)] == '=';
    for (size_t i = 0; i < device->edits.nodes_count && has_kind; i++)
        if (device_nodes_contain(holder->nodes, holder->nodes_count, &device->edits.nodes[i]) &&
            is_exclusive(kind, device, &device->edits.nodes[i]))
            return true;
    return false;
}

/* Returns true if the holder has a device of the kind under a name that the kind does not use. */
static bool has_foreign_name(const struct device_holder *holder, const struct device_kind *kind)
{
    const size_t chars = strlen(kind->name);
    for (size_t i = 0; i < holder->names_count; i++) {
        const char *held = holder->names[i];
        bool is_foreign = strncmp(held, kind->name, chars) == 0 && held[chars] == '=';
        for (size_t j = 0; j < kind->count && is_foreign; j++)
            is_foreign = !is_part_of(held + chars + 1, kind->items[j].name);
        if (is_foreign)
            return true;
    }
    return false;
}

/* A plugin that takes over a resource renames its devices, and seldom says which files they have.
 * An earlier holder can then have any of them. */
static bool may_hold(const struct device_holder *holder, const struct device *device)
{
    for (size_t i = 0; i < device->edits.nodes_count; i++)
        if (device_nodes_contain(holder->nodes, holder->nodes_count, &device->edits.nodes[i]))
            return true;
    return device->edits.nodes_count == 0;
}

/* Returns a bit for each share of the device that the holder has. A whole device uses all. */
static uint64_t held_shares(const struct device_holder *holder, const struct device_kind *kind,
                            const struct device *device)
{
    buf_auto_t name = BUF_INIT;
    uint64_t used = 0;
    buf_printf(&name, "%s=%s", kind->name, device->name);
    for (size_t i = 0; i < holder->names_count; i++) {
        const char *held = holder->names[i];
        if (is_part_of(buf_text(&name), held))
            return UINT64_MAX;
        if (is_part_of(held, buf_text(&name)))
            used |= UINT64_C(1) << (strtoul(held + name.size_bytes + strlen(SHARE_SEPARATOR), NULL,
                                            10) %
                                    DEVICE_SHARES_MAX);
    }
    return used == 0 && can_open(holder, kind, device) ? UINT64_MAX : used;
}

static const char *name_of(const struct device_kind *kind, const struct device *device,
                           uint32_t shares, int number, struct arena *arena)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "%s=%s", kind->name, device->name);
    if (shares > 1)
        buf_printf(&text, SHARE_SEPARATOR "%d", number);
    return (const char *)arena_copy(arena, text.data, text.size_bytes).data;
}

size_t device_choose(const struct device_kind *kind, uint32_t shares,
                     const struct device_holder *holders, size_t holders_count, size_t needed,
                     struct arena *arena, struct device_share **ret_chosen)
{
    ASSERT(shares >= 1 && shares <= DEVICE_SHARES_MAX && kind->count <= DEVICE_ITEMS_MAX);
    const size_t count_max = needed < kind->count * shares ? needed : kind->count * shares;
    struct device_share *chosen = arena_alloc(arena, count_max + 1, sizeof(*chosen));
    uint64_t used[DEVICE_ITEMS_MAX] = {0};
    size_t count = 0;
    for (size_t j = 0; j < holders_count && kind->source == DEVICE_SOURCE_PLUGIN; j++)
        if (has_foreign_name(&holders[j], kind))
            for (size_t i = 0; i < kind->count; i++)
                used[i] |= may_hold(&holders[j], &kind->items[i]) ? UINT64_MAX : 0;
    for (size_t i = 0; i < kind->count; i++) {
        used[i] |= device_is_offered(&kind->items[i]) ? 0 : UINT64_MAX;
        for (size_t j = 0; j < holders_count && used[i] != UINT64_MAX; j++)
            used[i] |= held_shares(&holders[j], kind, &kind->items[i]);
    }
    for (; count < count_max; count++) {
        size_t best = 0;
        for (size_t i = 1; i < kind->count; i++)
            if (__builtin_popcountll(used[i]) < __builtin_popcountll(used[best]))
                best = i;
        if ((uint32_t)__builtin_popcountll(used[best]) >= shares)
            break;
        const int number = __builtin_ctzll(~used[best]);
        used[best] |= UINT64_C(1) << number;
        chosen[count] = (struct device_share){
            &kind->items[best], name_of(kind, &kind->items[best], shares, number, arena)};
    }
    *ret_chosen = chosen;
    return count;
}

/* Returns the name of a holder's share that contains `mark`, or NULL. */
static const char *find_marked(const struct device_holder *holders, size_t holders_count,
                               const char *mark)
{
    for (size_t i = 0; i < holders_count; i++)
        for (size_t j = 0; j < holders[i].names_count; j++)
            if (strstr(holders[i].names[j], mark) != NULL)
                return holders[i].names[j];
    return NULL;
}

size_t device_choose_shared(const struct device_kind *kind, uint32_t shares,
                            const struct device_holder *holders, size_t holders_count,
                            uint64_t card, const char *pod_id, struct arena *arena,
                            struct device_share **ret_chosen)
{
    char mark[32];
    buf_auto_t name = BUF_INIT;
    TEXT_FORMAT(mark, SHARE_SEPARATOR "%016" PRIx64 "-", card);
    const char *held = find_marked(holders, holders_count, mark);
    if (held == NULL) {
        if (device_choose(kind, shares, holders, holders_count, 1, arena, ret_chosen) == 0)
            return 0;
        buf_printf(&name, "%s%s", (*ret_chosen)->name, shares > 1 ? "" : SHARE_SEPARATOR "0");
    } else {
        *ret_chosen = arena_alloc(arena, 1, sizeof(**ret_chosen));
        for (const struct device *device = kind->items; device < kind->items + kind->count;
             device++)
            if (device_is_offered(device) && is_part_of(held, name_of(kind, device, 1, 0, arena)))
                (*ret_chosen)->device = device;
        if ((*ret_chosen)->device == NULL)
            return 0;
        buf_append(&name, held, (size_t)(strstr(held, mark) - held));
    }
    buf_printf(&name, "%s%s", mark, pod_id);
    (*ret_chosen)->name = (const char *)arena_copy(arena, name.data, name.size_bytes).data;
    return 1;
}

size_t device_share_shown_chars(const char *name)
{
    const char *number = strstr(name, SHARE_SEPARATOR);
    const char *card = number != NULL ? strstr(number + 1, SHARE_SEPARATOR) : NULL;
    return card != NULL ? (size_t)(card - name) : strlen(name);
}

void device_shares_edits(const struct device_kind *kind, const struct device_share *shares,
                         size_t count, struct arena *arena, struct device_edits *edits)
{
    buf_auto_t list = BUF_INIT;
    for (size_t i = 0; i < count; i++) {
        const struct device *device = shares[i].device;
        bool has_device = false, has_common = device->common == NULL;
        for (size_t j = 0; j < i; j++) {
            has_device = has_device || shares[j].device == device;
            has_common = has_common || shares[j].device->common == device->common;
        }
        if (!has_common)
            device_edits_merge(arena, edits, device->common);
        if (has_device)
            continue;
        device_edits_merge(arena, edits, &device->edits);
        buf_printf(&list, "%s%s", i > 0 ? "," : "", device->listed_name);
    }
    if (kind->list_variable != NULL)
        device_edits_variable(arena, edits,
                              (struct runtime_env){kind->list_variable, buf_text(&list)});
}
