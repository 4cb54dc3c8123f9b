/* Keeps the set of versions that have crashed an agent, which object_read.c hides. */
#include "store/quarantine.h"

#include <stdlib.h>
#include <string.h>

#include "base/bisect.h"
#include "base/memory.h"
#include "src/core/store/objects/entries.h"

static int compare_versions(const void *left, const void *right)
{
    const struct wire_version *a = left, *b = right;
    if (a->hlc != b->hlc)
        return a->hlc < b->hlc ? -1 : 1;
    return (a->node > b->node) - (a->node < b->node);
}

void store_set_quarantined(struct store *store, const struct wire_version *versions, size_t count)
{
    mem_free(store->quarantined);
    store->quarantined = NULL;
    store->quarantined_count = count;
    if (count == 0)
        return;
    store->quarantined = MEM_NEW_ARRAY(struct wire_version, count);
    memcpy(store->quarantined, versions, count * sizeof(*versions));
    qsort(store->quarantined, count, sizeof(*versions), compare_versions);
}

bool store_has_quarantines(const struct store *store)
{
    return store->quarantined_count > 0;
}

bool store_is_quarantined(const struct store *store, const struct wire_version *version)
{
    size_t at;
    BISECT(at, store->quarantined_count, compare_versions(&store->quarantined[at], version) < 0);
    return at < store->quarantined_count && compare_versions(&store->quarantined[at], version) == 0;
}

uint64_t store_hidden_count(const struct store *store)
{
    return store->reads->hidden_count;
}

bool store_holds_version(const struct store *store, const char *key,
                         const struct wire_version *version)
{
    uint32_t ids[UIDS_MAX];
    size_t count = entry_live(store, key, ids);
    for (size_t i = 0; i < count; i++)
        for (const struct version *held = entry_at(store, ids[i])->head; held != NULL;
             held = held->next)
            if (compare_versions(&held->view.version, version) == 0)
                return true;
    return false;
}

uint64_t store_objects_epoch(const struct store *store)
{
    return store->quarantined_count > 0 ? 0 : (uint64_t)store->entries_by_key.changes_count + 1;
}
