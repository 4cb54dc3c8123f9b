/* Builds and updates the records of the Ingress table. A record keeps only what decides ownership
 * and budgets, so that one change does not require decoding every Ingress. */
#include "src/core/service/ingress_table.h"

#include <string.h>

#include "base/bisect.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/kind.h"
#include "model/kube/kubernetes.h"
#include "src/core/service/sorted.h"
#include "store/loops.h"

/* Decoding this many bytes of JSON counts as one step of the refresh budget. */
#define STEP_BYTES 2048
/* The cost of a route or TLS host in the proxy's table, excluding its strings. */
#define ENTRY_BYTES 96
/* The same for a route with options, including the names of namespaces. */
#define OPTIONS_BYTES 384

struct ingress_usage ingress_usage_of(const struct model_ingress *ingress, size_t size_bytes)
{
    size_t hosts_bytes = 0;
    for (size_t i = 0; i < ingress->routes_count; i++) {
        const struct model_ingress_route *route = &ingress->routes[i];
        size_bytes += ENTRY_BYTES + strlen(route->host) + strlen(route->path) +
                      strlen(route->replacement) + strlen(route->service) + strlen(route->port);
    }
    for (size_t i = 0; i < ingress->hosts_count; i++)
        hosts_bytes += ENTRY_BYTES + strlen(ingress->hosts[i].name);
    for (size_t i = 0; i < ingress->certificates_count; i++) {
        size_t count = ingress->certificates[i].hosts_count;
        size_bytes += count > 0 ? count * ENTRY_BYTES : hosts_bytes;
    }
    const struct model_ingress_access *access = &ingress->access;
    size_bytes += (access->allowed.count + access->denied.count + access->unlimited.count) *
                  sizeof(struct cidr);
    /* The users for basic authentication can be as large as a certificate. */
    return (struct ingress_usage){ingress->routes_count > 0 ? ingress->routes_count : 1,
                                  ingress->certificates_count + (access->secret[0] != '\0'),
                                  size_bytes};
}

/* ---- Records */

static const char *keep(struct ingress_record *record, const char *text)
{
    size_t size_bytes = strlen(text) + 1;
    return memcpy(arena_alloc(&record->arena, 1, size_bytes), text, size_bytes);
}

/* Adds the routes that the rule has for each host: one for each match and backend. */
static void measure_rule(const struct model_gateway_rule *rule, struct gateway_record *route)
{
    const size_t backends_count = max_u64(rule->backends_count, 1);
    const size_t count = rule->matches_count * backends_count;
    route->entries_count += count;
    route->entries_bytes +=
        count * (OPTIONS_BYTES + strlen(rule->edits.request) + strlen(rule->edits.response) +
                 strlen(rule->replacement) + strlen(rule->location.host) +
                 (rule->mirror.name != NULL ? strlen(rule->mirror.name) : 0));
    for (size_t i = 0; i < rule->matches_count; i++) {
        const struct model_gateway_match *match = &rule->matches[i];
        route->entries_bytes +=
            backends_count *
            (strlen(match->path) + strlen(match->conditions.method) +
             strlen(match->conditions.headers) + strlen(match->conditions.parameters));
    }
    for (size_t i = 0; i < rule->backends_count; i++) {
        const struct model_gateway_backend *backend = &rule->backends[i];
        route->entries_bytes +=
            rule->matches_count * (strlen(backend->ref.name) + strlen(backend->edits.request) +
                                   strlen(backend->edits.response));
    }
}

/* The hostnames depend on nothing but the object itself (docs/adr/0246). */
static void list_hostnames(struct ingress_record *record, const struct model_gateway_object *spec)
{
    record->hosts = arena_alloc(&record->arena, spec->hostnames_count + spec->listeners_count + 1,
                                sizeof(record->hosts[0]));
    for (size_t i = 0; i < spec->hostnames_count; i++)
        record->hosts[record->hosts_count++].name = spec->hostnames[i];
    for (size_t i = 0; i < spec->listeners_count && spec->problem.reason == NULL; i++)
        if (spec->listeners[i].problem.reason == NULL && spec->listeners[i].hostname[0] != '\0')
            record->hosts[record->hosts_count++].name = spec->listeners[i].hostname;
}

/* An object whose definition has the wrong scope is ignored. */
static void read_gateway_object(struct ingress_record *record, enum model_gateway_kind kind,
                                struct bytes body)
{
    if ((record->namespace_name[0] == '\0') != (kind == MODEL_GATEWAY_CLASS))
        return;
    record->gateway = arena_alloc(&record->arena, 1, sizeof(*record->gateway));
    struct gateway_report *report = &record->gateway->report;
    const struct model_gateway_object *spec = &report->spec;
    model_gateway_decode(kind, record->namespace_name, body, &report->spec);
    report->listeners =
        arena_alloc(&record->arena, spec->listeners_count + 1, sizeof(report->listeners[0]));
    report->parents =
        arena_alloc(&record->arena, spec->parents_count + 1, sizeof(report->parents[0]));
    list_hostnames(record, spec);
    for (size_t i = 0; i < spec->rules_count; i++)
        measure_rule(&spec->rules[i], record->gateway);
    const size_t routes_count = spec->listeners_count + spec->address.is_wanted;
    record->usage =
        (struct ingress_usage){routes_count, 0, body.size_bytes + routes_count * OPTIONS_BYTES};
    for (size_t i = 0; i < spec->listeners_count; i++)
        record->usage.certificates_count += spec->listeners[i].is_https;
}

uint64_t ingress_place_of(const struct model_ingress_route *route)
{
    size_t path_bytes = strlen(route->path);
    while (!route->exact && path_bytes > 1 && route->path[path_bytes - 1] == '/')
        path_bytes--;
    return secure_hash64((struct bytes){(const uint8_t *)route->path, path_bytes},
                         secure_hash64(bytes_of_string(route->host), route->exact));
}

static void read_endpoints(struct ingress_record *record, const struct model_ingress *ingress)
{
    const struct model_ingress_access *access = &ingress->access;
    record->model = keep(record, ingress->served_model);
    record->restricts_access = access->is_closed || access->secret[0] != '\0' ||
                               access->forward.path[0] != '\0' ||
                               access->allowed.count + access->denied.count > 0;
    record->places_count = ingress->canary.weight_total == 0 ? ingress->routes_count : 0;
    record->places = arena_alloc(&record->arena, record->places_count + 1, sizeof(uint64_t));
    for (size_t i = 0; i < record->places_count; i++)
        record->places[i] = ingress_place_of(&ingress->routes[i]);
}

struct ingress_record *ingress_record_new(const struct store_object *object)
{
    const enum model_gateway_kind kind = model_gateway_kind_of(object->key);
    struct ingress_record *record = MEM_NEW(struct ingress_record);
    struct model_ingress ingress;
    struct model_key key;
    struct error ignored = ERROR_INIT;
    arena_init(&record->arena, 0);
    record->key = keep(record, object->key);
    record->version_hlc = object->version.hlc;
    record->version_node = object->version.node;
    record->created_wall_ms = object->created_wall_ms;
    record->body_bytes = object->body.size_bytes;
    record->is_by_tenant = ingress_is_by_tenant(object->body);
    record->dates = ingress_read_dates(object->body);
    if (!model_key_parse(object->key, &key))
        return record;
    record->namespace_name = keep(record, key.namespace_name);
    if (kind < MODEL_GATEWAY_KINDS_COUNT)
        read_gateway_object(record, kind, object->body);
    else
        record->is_valid = model_ingress_decode(object->body, &ingress, &ignored) == 0;
    if (!record->is_valid)
        return record;
    record->class_name = keep(record, ingress.class_name);
    record->unenforced = keep(record, ingress.unenforced);
    record->usage = ingress_usage_of(&ingress, object->body.size_bytes);
    record->hosts_count = ingress.hosts_count;
    record->hosts = arena_alloc(&record->arena, ingress.hosts_count + 1, sizeof(record->hosts[0]));
    for (size_t i = 0; i < ingress.hosts_count; i++)
        record->hosts[i] = (struct model_ingress_host){keep(record, ingress.hosts[i].name),
                                                       ingress.hosts[i].is_fallback};
    read_endpoints(record, &ingress);
    model_ingress_fini(&ingress);
    return record;
}

struct ingress_record *ingress_record_draft(const struct ingress_record *stored, const char *key,
                                            struct bytes body)
{
    memo_auto_t memo = {.pool = NULL};
    return ingress_record_new(&(struct store_object){
        .memo = &memo,
        .key = key,
        .body = body,
        .created_wall_ms = stored != NULL ? stored->created_wall_ms : UINT64_MAX});
}

void ingress_record_free(struct ingress_record *record)
{
    if (record->gateway != NULL) {
        model_gateway_fini(&record->gateway->report.spec);
        mem_free(record->gateway->attachments);
    }
    json_decref(record->dates);
    arena_fini(&record->arena);
    mem_free(record);
}

uint32_t ingress_record_ip(const struct ingress_record *record)
{
    return record->gateway != NULL ? record->gateway->report.spec.address.assigned_ip : 0;
}

bool ingress_record_has_host(const struct ingress_record *record, const char *host)
{
    for (size_t i = 0; record != NULL && i < record->hosts_count; i++)
        if (!record->hosts[i].is_fallback && string_equal(record->hosts[i].name, host))
            return true;
    return false;
}

wall_ms_t ingress_record_since(const struct ingress_record *record, const char *host,
                               wall_ms_t start_wall_ms)
{
    const json_t *date = json_object_get(record->dates, host);
    const wall_ms_t recorded_wall_ms = (wall_ms_t)json_integer_value(json_array_get(date, 0));
    const wall_ms_t class_wall_ms = (wall_ms_t)json_integer_value(json_array_get(date, 1));
    const bool has_started_later = start_wall_ms > max_u64(record->created_wall_ms, class_wall_ms);
    return max_u64(recorded_wall_ms > 0 ? recorded_wall_ms : record->created_wall_ms,
                   has_started_later ? start_wall_ms : 0);
}

void ingress_table_add_claim(struct ingress_table *table, struct host_owner claim)
{
    MEM_GROW(table->owners, table->owners_count, table->owners_capacity);
    table->owners[table->owners_count++] = claim;
}

void ingress_table_fini(struct ingress_table *table)
{
    for (size_t i = 0; i < table->records_count; i++)
        ingress_record_free(table->records[i]);
    mem_free(table->records);
    mem_free(table->owners);
    mem_free(table->grants);
    ingress_table_mark(table, NULL);
}

size_t ingress_table_index(const struct ingress_table *table, const char *key)
{
    size_t at;
    BISECT(at, table->records_count, strcmp(table->records[at]->key, key) < 0);
    return at;
}

struct ingress_record *ingress_table_find(const struct ingress_table *table, const char *key)
{
    const size_t at = ingress_table_index(table, key);
    return at < table->records_count && string_equal(table->records[at]->key, key)
               ? table->records[at]
               : NULL;
}

/* ---- Following the store */

static struct ingress_record *read_record(const struct store_object *object, size_t *steps)
{
    *steps -= min_u64(1 + object->body.size_bytes / STEP_BYTES, *steps);
    return ingress_record_new(object);
}

static bool is_record_of(const struct ingress_record *record, const struct store_object *object)
{
    return string_equal(record->key, object->key) && record->version_hlc == object->version.hlc &&
           record->version_node == object->version.node;
}

/* Walks the store and the old records side by side; both are in key order. */
struct merge {
    const struct ingress_table *old;
    size_t next, steps;
    struct ingress_record **records;
    size_t count, capacity;
    bool is_complete;
};

static void merge_object(struct merge *merge, const struct store_object *object)
{
    struct ingress_record *record = NULL;
    while (merge->next < merge->old->records_count && record == NULL &&
           strcmp(merge->old->records[merge->next]->key, object->key) <= 0) {
        record = merge->old->records[merge->next++];
        if (!is_record_of(record, object)) {
            ingress_record_free(record);
            record = NULL;
        }
    }
    if (record == NULL && merge->steps == 0) {
        merge->is_complete = false;
        return;
    }
    if (record == NULL)
        record = read_record(object, &merge->steps);
    MEM_GROW(merge->records, merge->count, merge->capacity);
    merge->records[merge->count++] = record;
}

static bool is_served(const struct store *store, const char *class_name)
{
    struct model_key key;
    if (class_name[0] == '\0' || !model_key_set(&key, MODEL_KIND_INGRESSCLASS, "", class_name))
        return true;
    const struct store_object *object = store_object(store, MODEL_KEY_TEXT(&key));
    return object == NULL ||
           string_equal(KUBE_OF(ingress_class, object)->spec->controller, MODEL_INGRESS_CONTROLLER);
}

bool ingress_table_refresh(struct ingress_table *table, const struct store *store, size_t *steps)
{
    struct merge merge = {.old = table, .steps = *steps, .is_complete = true};
    table->owners_count = table->grants_count = table->gateway_records_count = 0;
    for (size_t i = 0; i < MODEL_GATEWAY_KINDS_COUNT; i++)
        STORE_OBJECTS_FOREACH (object, store, model_gateway_kinds[i].key_prefix)
            merge_object(&merge, object);
    STORE_OBJECTS_FOREACH (object, store, MODEL_KEY_PREFIX(&model_kind_ingress, NULL))
        merge_object(&merge, object);
    while (merge.next < table->records_count)
        ingress_record_free(table->records[merge.next++]);
    mem_free(table->records);
    table->records = merge.records;
    table->records_count = merge.count;
    table->records_capacity = merge.capacity;
    *steps = merge.steps;
    if (!merge.is_complete)
        return false;
    for (size_t i = 0; i < table->records_count; i++) {
        struct ingress_record *record = table->records[i];
        table->gateway_records_count += record->gateway != NULL;
        if (record->is_valid)
            record->is_served = is_served(store, record->class_name);
    }
    return true;
}

void ingress_table_mark(struct ingress_table *table, const char *key)
{
    table->is_settled &= key != NULL && table->changed_count < INGRESS_CHANGES_MAX;
    if (key != NULL && table->is_settled)
        table->changed[table->changed_count++] = mem_strdup(key);
    while (!table->is_settled && table->changed_count > 0)
        mem_free(table->changed[--table->changed_count]);
}

struct ingress_record *ingress_table_replace(struct ingress_table *table, const struct store *store,
                                             const char *key, size_t *steps)
{
    const struct store_object *object = store_object(store, key);
    struct ingress_record *before = ingress_table_find(table, key);
    const size_t at = ingress_table_index(table, key);
    if (before != NULL && object != NULL && is_record_of(before, object))
        return before;
    if (before != NULL)
        SORTED_REMOVE(table->records, at);
    if (object != NULL) {
        struct ingress_record *record = read_record(object, steps);
        record->is_served = record->is_valid && is_served(store, record->class_name);
        SORTED_INSERT(table->records, at, record);
    }
    return before;
}
