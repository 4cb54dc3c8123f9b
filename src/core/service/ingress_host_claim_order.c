/* Orders the claims to each host. An Ingress that is over budget keeps its hosts. Otherwise another
 * namespace could take one, only to lose it when the Ingress fits again. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/integer.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"

static int compare_owners(const void *left, const void *right)
{
    const struct host_owner *a = left, *b = right;
    int order = strcmp(a->host.name, b->host.name);
    if (order == 0)
        order = (int)a->host.is_fallback - (int)b->host.is_fallback;
    if (order == 0)
        order = (int)a->is_guest - (int)b->is_guest;
    if (order == 0)
        order = compare_u64(a->since_wall_ms, b->since_wall_ms);
    if (order == 0)
        order = compare_u64(a->origin_wall_ms, b->origin_wall_ms);
    if (order == 0)
        order = strcmp(a->namespace_name, b->namespace_name);
    return order != 0 ? order : ingress_compare_ages(a->record, b->record);
}

/* `record` may be NULL. */
static size_t count_claims(const struct ingress_record *record)
{
    return record != NULL && record->gateway == NULL && record->is_served ? record->hosts_count : 0;
}

static struct host_owner claim_of(const struct ingress_record *record, size_t index)
{
    const wall_ms_t wall_ms = ingress_record_since(record, record->hosts[index].name, 0);
    return (struct host_owner){.host = record->hosts[index],
                               .namespace_name = record->namespace_name,
                               .since_wall_ms = wall_ms,
                               .origin_wall_ms = wall_ms,
                               .record = record};
}

static bool is_claim_to(const struct ingress_table *table, size_t index, const char *host)
{
    return index < table->owners_count && string_equal(table->owners[index].host.name, host);
}

/* Sets `spans_labels` of the winner at `first`. Returns the index of the next host. */
static size_t settle_host(struct ingress_table *table, size_t first)
{
    struct host_owner *winner = &table->owners[first];
    size_t i = first;
    for (winner->spans_labels = false; is_claim_to(table, i, winner->host.name); i++)
        winner->spans_labels |=
            table->owners[i].record->gateway != NULL &&
            string_equal(table->owners[i].namespace_name, winner->namespace_name);
    return i;
}

void ingress_table_settle(struct ingress_table *table)
{
    for (size_t i = 0; i < table->records_count; i++)
        for (size_t j = 0; j < count_claims(table->records[i]); j++)
            ingress_table_add_claim(table, claim_of(table->records[i], j));
    if (table->owners_count > 0)
        ARRAY_SORT(table->owners, table->owners_count, compare_owners);
    for (size_t i = 0; i < table->owners_count;)
        i = settle_host(table, i);
    (void)ingress_table_admit(table, NULL);
    for (size_t i = 0; i < table->records_count; i++)
        ingress_table_review(table, table->records[i]);
    table->is_settled = true;
}

/* Returns true if the host passes from one namespace to another. */
static bool change_claim(struct ingress_table *table, struct host_owner claim, bool is_added)
{
    const size_t first = ingress_table_host_index(table, claim.host.name);
    const char *before =
        is_claim_to(table, first, claim.host.name) ? table->owners[first].namespace_name : NULL;
    size_t at;
    BISECT(at, table->owners_count, compare_owners(&table->owners[at], &claim) < 0);
    while (!is_added && table->owners[at].record != claim.record)
        at++; /* The next version of the Ingress has an equal claim. */
    if (is_added)
        SORTED_INSERT(table->owners, at, claim);
    else
        SORTED_REMOVE(table->owners, at);
    if (at != first || !is_claim_to(table, first, claim.host.name))
        return false;
    (void)settle_host(table, first);
    return before != NULL && !string_equal(before, table->owners[first].namespace_name);
}

bool ingress_table_settle_one(struct ingress_table *table, const struct ingress_record *before,
                              struct ingress_record *after)
{
    bool affects_others = false;
    if (count_claims(before) > INGRESS_CHANGES_MAX || count_claims(after) > INGRESS_CHANGES_MAX)
        return false;
    for (size_t i = 0; i < count_claims(after); i++)
        affects_others |= change_claim(table, claim_of(after, i), true);
    for (size_t i = 0; i < count_claims(before); i++)
        affects_others |= change_claim(table, claim_of(before, i), false);
    if (after != NULL)
        after->is_admitted = after->is_served;
    if (affects_others ||
        ingress_table_admit(table, (after != NULL ? after : before)->namespace_name))
        return false;
    if (after != NULL)
        ingress_table_review(table, after);
    return true;
}
