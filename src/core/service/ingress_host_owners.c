/* Finds the owners of hosts, decides which Ingresses fit the budgets, and reports the problems
 * (service/ingress.h). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bisect.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "src/core/service/services_internal.h"

int ingress_compare_ages(const struct ingress_record *a, const struct ingress_record *b)
{
    if (a->created_wall_ms != b->created_wall_ms)
        return a->created_wall_ms < b->created_wall_ms ? -1 : 1;
    return strcmp(a->key, b->key);
}

/* ---- Hosts */

size_t ingress_table_host_index(const struct ingress_table *table, const char *host)
{
    size_t at;
    BISECT(at, table->owners_count, strcmp(table->owners[at].host.name, host) < 0);
    return at;
}

const struct host_owner *ingress_table_owner(const struct ingress_table *table, const char *host)
{
    const size_t at = ingress_table_host_index(table, host);
    return at < table->owners_count && string_equal(table->owners[at].host.name, host)
               ? &table->owners[at]
               : NULL;
}

static bool is_foreign(const struct host_owner *owner, const char *namespace_name)
{
    return owner != NULL && !string_equal(owner->namespace_name, namespace_name);
}

const char *services_host_owner(const struct services *services, const char *host)
{
    const struct host_owner *owner = ingress_table_owner(&services->ingresses, host);
    return owner != NULL ? owner->namespace_name : NULL;
}

/* Returns the narrowest wildcard that reserves the host, other than the host itself. One that spans
 * labels reserves them all, unless it is for a whole top-level domain. */
static const struct host_owner *find_wildcard(const struct ingress_table *table, const char *host)
{
    buf_auto_t copy = BUF_INIT;
    buf_printf(&copy, " %s", host); /* A wildcard replaces the byte before each dot in turn. */
    char *first = strchr((char *)(uintptr_t)buf_text(&copy), '.');
    for (char *dot = first; dot != NULL; dot = strchr(dot + 1, '.')) {
        dot[-1] = '*';
        const struct host_owner *owner = ingress_table_owner(table, dot - 1);
        if (owner != NULL &&
            (dot == first ? host[0] != '*' : owner->spans_labels && strchr(dot + 1, '.') != NULL))
            return owner;
    }
    return NULL;
}

const struct host_owner *ingress_table_receiver(const struct ingress_table *table, const char *host)
{
    const struct host_owner *owner = ingress_table_owner(table, host);
    if (owner == NULL)
        return find_wildcard(table, host);
    return owner->host.is_fallback ? NULL : owner;
}

bool ingress_table_is_covered(const struct ingress_table *table, const char *host,
                              const char *namespace_name)
{
    return is_foreign(find_wildcard(table, host), namespace_name);
}

bool ingress_table_is_enclave(const struct ingress_table *table,
                              const struct ingress_record *record, const char *host)
{
    const struct host_owner *owner = ingress_table_owner(table, host);
    return owner != NULL && owner->record == record &&
           ingress_table_is_covered(table, host, record->namespace_name);
}

bool ingress_wildcard_covers(const char *wildcard, const char *host)
{
    return wildcard[0] == '*' && string_equal(host + strcspn(host, "."), wildcard + 1);
}

const char *services_foreign_host_under(const struct services *services, const char *wildcard,
                                        const char *namespace_name)
{
    for (size_t i = 0; i < services->ingresses.owners_count; i++) {
        const struct host_owner *owner = &services->ingresses.owners[i];
        if (ingress_wildcard_covers(wildcard, owner->host.name) &&
            is_foreign(ingress_table_owner(&services->ingresses, owner->host.name), namespace_name))
            return owner->host.name;
    }
    return NULL;
}

/* ---- Budgets */

static struct ingress_usage add(struct ingress_usage a, struct ingress_usage b)
{
    return (struct ingress_usage){a.routes_count + b.routes_count,
                                  a.certificates_count + b.certificates_count,
                                  a.size_bytes + b.size_bytes};
}

static bool fits(struct ingress_usage usage, struct ingress_usage limit)
{
    return usage.routes_count <= limit.routes_count &&
           usage.certificates_count <= limit.certificates_count &&
           usage.size_bytes <= limit.size_bytes;
}

static const struct ingress_usage budget = {INGRESS_ROUTES_MAX, INGRESS_CERTIFICATES_MAX,
                                            INGRESS_BYTES_MAX};

static int compare_by_namespace(const void *left, const void *right)
{
    const struct ingress_record *const *a = left, *const *b = right;
    int order = strcmp((*a)->namespace_name, (*b)->namespace_name);
    return order != 0 ? order : ingress_compare_ages(*a, *b);
}

struct ingress_usage ingress_table_largest(const struct ingress_table *table)
{
    struct ingress_usage largest = {0};
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_usage *wanted = &table->records[i]->wanted;
        largest =
            (struct ingress_usage){max_u64(largest.routes_count, wanted->routes_count),
                                   max_u64(largest.certificates_count, wanted->certificates_count),
                                   max_u64(largest.size_bytes, wanted->size_bytes)};
    }
    return largest;
}

/* Lists the records of a namespace, or with NULL, of all. The caller frees the list. */
static struct ingress_record **list_records(const struct ingress_table *table,
                                            const char *namespace_name, size_t *ret_count)
{
    char ingresses[MODEL_KEY_TEXT_BYTES_MAX], prefix[2 * MODEL_KEY_TEXT_BYTES_MAX];
    size_t capacity = 1;
    struct ingress_record **records = MEM_NEW(struct ingress_record *);
    *ret_count = 0;
    for (size_t kind = 0; kind <= MODEL_GATEWAY_KINDS_COUNT; kind++) {
        TEXT_FORMAT(prefix, "%s%s%s",
                    kind < MODEL_GATEWAY_KINDS_COUNT
                        ? model_gateway_kinds[kind].key_prefix
                        : model_key_prefix(&model_kind_ingress, NULL, ingresses),
                    string_or_empty(namespace_name), namespace_name != NULL ? "/" : "");
        for (size_t i = ingress_table_index(table, prefix);
             i < table->records_count && string_has_prefix(table->records[i]->key, prefix); i++) {
            MEM_GROW(records, *ret_count, capacity);
            records[*ret_count] = table->records[i];
            *ret_count += table->records[i]->namespace_name != NULL;
        }
    }
    return records;
}

bool ingress_table_admit(struct ingress_table *table, const char *namespace_name)
{
    size_t count;
    MEM_AUTO struct ingress_record **records = list_records(table, namespace_name, &count);
    struct ingress_usage used = {0}, wanted = {0};
    bool has_changed = false;
    ARRAY_SORT(records, count, compare_by_namespace);
    for (size_t i = 0; i < count; i++) {
        struct ingress_record *record = records[i];
        if (i > 0 && !string_equal(records[i - 1]->namespace_name, record->namespace_name))
            used = wanted = (struct ingress_usage){0};
        const bool is_admitted = record->is_served && fits(add(used, record->usage), budget);
        record->wanted = wanted = record->is_served ? add(wanted, record->usage) : wanted;
        used = is_admitted ? add(used, record->usage) : used;
        has_changed |= is_admitted != record->is_admitted;
        record->is_admitted = is_admitted;
    }
    return has_changed;
}

bool services_ingress_is_admitted(const struct services *services, const char *key)
{
    const struct ingress_record *record = ingress_table_find(&services->ingresses, key);
    return record != NULL && record->is_admitted;
}

/* ---- Model endpoints */

static bool has_place(const struct ingress_record *record, uint64_t place)
{
    for (size_t i = 0; i < record->places_count; i++)
        if (record->places[i] == place)
            return true;
    return false;
}

static const struct ingress_record *older_of(const struct ingress_record *a,
                                             const struct ingress_record *b)
{
    return ingress_compare_ages(a, b) < 0 ? a : b;
}

struct endpoint_rivals services_endpoint_rivals(const struct services *services, const char *key,
                                                const struct model_ingress_route *route)
{
    const struct ingress_record *own = ingress_table_find(&services->ingresses, key);
    const struct ingress_record *oldest = own, *namesake = own, *rules = own;
    const uint64_t place = ingress_place_of(route);
    if (own == NULL || !has_place(own, place))
        return (struct endpoint_rivals){.receiver = NULL};
    size_t count;
    MEM_AUTO struct ingress_record **records =
        list_records(&services->ingresses, own->namespace_name, &count);
    for (size_t i = 0; i < count; i++) {
        const struct ingress_record *other = records[i];
        if (!other->is_admitted || !has_place(other, place))
            continue;
        oldest = older_of(oldest, other);
        if (string_equal(other->model, own->model))
            namesake = older_of(namesake, other);
        if (other->model[0] != '\0' && other->restricts_access && own->restricts_access)
            rules = older_of(rules, other);
    }
    const struct ingress_record *receiver = oldest->model[0] == '\0' ? oldest : namesake;
    return (struct endpoint_rivals){.receiver = receiver != own ? receiver->key : NULL,
                                    .rules = rules != own ? rules->key : NULL};
}

/* ---- Problems */

static void put_foreign(const char *host, const struct host_owner *owner, struct buf *text)
{
    if (host[0] == '\0')
        buf_append_text(text, "requests for hosts that no rule names belong");
    else if (string_equal(host, owner->host.name))
        buf_printf(text, "the host %s belongs", host);
    else
        buf_printf(text, "the host %s is covered by %s, which belongs", host, owner->host.name);
    buf_printf(text, " to the namespace %s", owner->namespace_name);
}

static void put_budget(struct buf *text)
{
    buf_printf(
        text,
        "the Ingresses of a namespace can have %d routes, %d certificates and %zu MiB in total",
        INGRESS_ROUTES_MAX, INGRESS_CERTIFICATES_MAX, INGRESS_BYTES_MAX >> 20);
}

static void each_problem(const struct ingress_table *table, const struct ingress_record *record,
                         ingress_problem_visit *visit, void *context)
{
    buf_auto_t text = BUF_INIT;
    if (record == NULL || !record->is_served || record->gateway != NULL)
        return;
    if (!record->is_admitted) {
        buf_append_text(&text, "the Ingress is not served: ");
        put_budget(&text);
        visit(context, "OverBudget", buf_text(&text));
    }
    for (size_t i = 0; i < record->hosts_count; i++) {
        const struct model_ingress_host *host = &record->hosts[i];
        const struct host_owner *owner = ingress_table_owner(table, host->name);
        if (!is_foreign(owner, record->namespace_name))
            continue;
        buf_clear(&text);
        put_foreign(host->name, owner, &text);
        buf_append_text(&text, host->is_fallback ? "; defaultBackend serves only the named hosts"
                                                 : "; these routes are not served");
        visit(context, "HostTaken", buf_text(&text));
    }
    if (record->unenforced[0] != '\0') {
        buf_clear(&text);
        buf_printf(&text, "the annotation %s is not enforced: all clients are allowed",
                   record->unenforced);
        visit(context, "NotEnforced", buf_text(&text));
    }
}

void services_each_ingress_problem(const struct services *services, const char *key,
                                   ingress_problem_visit *visit, void *context)
{
    each_problem(&services->ingresses, ingress_table_find(&services->ingresses, key), visit,
                 context);
}

static void hash_problem(void *context, const char *reason, const char *message)
{
    uint64_t *hash = context;
    *hash = hash64_string(message, *hash);
}

void ingress_table_review(struct ingress_table *table, struct ingress_record *record)
{
    uint64_t hash = 0;
    if (record->gateway != NULL)
        return;
    each_problem(table, record, hash_problem, &hash);
    if (hash != record->problems_hash)
        record->revision = ++table->revision;
    record->problems_hash = hash;
}

uint64_t services_each_changed_ingress(const struct services *services, uint64_t revision,
                                       void (*visit)(void *context, const char *key), void *context)
{
    const struct ingress_table *table = &services->ingresses;
    for (size_t i = 0; i < table->records_count && table->revision > revision; i++)
        if (table->records[i]->revision > revision)
            visit(context, table->records[i]->key);
    return table->revision;
}

/* ---- Writes */

static bool hosts_are_free(const struct ingress_table *table, const struct ingress_record *stored,
                           const struct model_ingress *ingress, struct buf *reason)
{
    for (size_t i = 0; i < ingress->hosts_count; i++) {
        const struct model_ingress_host *host = &ingress->hosts[i];
        const struct host_owner *owner = ingress_table_receiver(table, host->name);
        if (host->is_fallback || !is_foreign(owner, ingress->namespace_name) ||
            ingress_record_has_host(stored, host->name))
            continue;
        put_foreign(host->name, owner, reason);
        buf_printf(reason, "; %s, or create the Ingress in that namespace",
                   host->name[0] != '\0' ? "use another host" : "give each rule a host");
        return false;
    }
    return true;
}

/* Returns false for a wildcard of a whole top-level domain, such as "*.com", if another namespace
 * owns the catch-all route. A wildcard of the Gateway API matches any number of labels, so it would
 * take most of that route's requests. */
static bool spares_catch_all(const struct ingress_table *table, const char *host,
                             const char *namespace_name, struct buf *reason)
{
    const struct host_owner *owner = ingress_table_owner(table, "");
    if (host[0] != '*' || strchr(host + 2, '.') != NULL || !is_foreign(owner, namespace_name))
        return true;
    put_foreign("", owner, reason);
    buf_printf(reason, "; use a narrower wildcard than %s", host);
    return false;
}

bool ingress_table_host_is_free(const struct ingress_table *table, const char *host,
                                const char *namespace_name, struct buf *reason)
{
    const struct host_owner *owner = ingress_table_receiver(table, host);
    if (owner == NULL)
        return spares_catch_all(table, host, namespace_name, reason);
    if (!is_foreign(owner, namespace_name))
        return true;
    put_foreign(host, owner, reason);
    buf_append_text(reason, host[0] != '\0' ? "; use another host" : "; set a hostname");
    return false;
}

bool ingress_table_claim_loses(const struct ingress_table *table, const char *host,
                               wall_ms_t since_wall_ms)
{
    const struct host_owner *owner = ingress_table_owner(table, host);
    return owner != NULL && !owner->host.is_fallback && !owner->is_guest &&
           owner->since_wall_ms < since_wall_ms;
}

bool ingress_table_has_room(const struct ingress_table *table, const struct ingress_record *stored,
                            const char *namespace_name, struct ingress_usage usage,
                            struct buf *reason)
{
    struct ingress_usage total = usage;
    size_t count;
    MEM_AUTO struct ingress_record **others = list_records(table, namespace_name, &count);
    for (size_t i = 0; i < count; i++)
        if (others[i] != stored && others[i]->is_admitted)
            total = add(total, others[i]->usage);
    if (fits(total, budget) || (stored != NULL && stored->is_served && fits(usage, stored->usage)))
        return true;
    put_budget(reason);
    buf_printf(reason, "; this would make %zu routes, %zu certificates and %zu KiB",
               total.routes_count, total.certificates_count, total.size_bytes >> 10);
    return false;
}

bool services_ingress_allows(const struct services *services, const char *key,
                             const struct model_ingress *ingress, size_t size_bytes,
                             struct buf *reason)
{
    const struct ingress_table *table = &services->ingresses;
    const struct ingress_record *stored = ingress_table_find(table, key);
    if (stored != NULL && !stored->is_served)
        stored = NULL;
    if (ingress->unenforced[0] != '\0' &&
        (stored == NULL || !string_equal(stored->unenforced, ingress->unenforced))) {
        buf_printf(reason,
                   "the annotation %s is for another ingress controller, and Shoal would allow all "
                   "clients; remove it, or install that controller with its IngressClass first",
                   ingress->unenforced);
        return false;
    }
    if (!hosts_are_free(table, stored, ingress, reason))
        return false;
    return ingress_table_has_room(table, stored, ingress->namespace_name,
                                  ingress_usage_of(ingress, size_bytes), reason);
}

bool services_may_serve_class(const struct services *services, const char *class_name,
                              struct buf *reason)
{
    const struct ingress_table *table = &services->ingresses;
    for (size_t i = 0; i < table->records_count; i++) {
        const struct ingress_record *record = table->records[i];
        if (!record->is_valid || record->is_served ||
            (class_name != NULL && !string_equal(record->class_name, class_name)))
            continue;
        for (size_t j = 0; j < record->hosts_count; j++) {
            const char *host = record->hosts[j].name;
            const struct host_owner *owner = ingress_table_receiver(table, host);
            if (record->hosts[j].is_fallback || !is_foreign(owner, record->namespace_name) ||
                ingress_table_claim_loses(table, host, ingress_record_since(record, host, 0)))
                continue;
            buf_printf(reason, "Shoal would then serve the Ingress %s, but ",
                       strchr(record->key, '/') + 1);
            put_foreign(host, owner, reason);
            buf_append_text(reason, "; change or delete that Ingress first");
            return false;
        }
    }
    return true;
}
