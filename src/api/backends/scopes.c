/* Keeps the cache current for the namespaces that clients list or watch. A list causes one fetch
 * from the backend. While a namespace is watched, it is polled, once for all of its watches. */
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "src/api/backends/cache.h"
#include "src/api/changes/change_log.h"
#include "src/api/changes/changes.h"

#define SCOPES_MAX 1024
/* The pause between two polls of a scope is POLL_MS plus POLL_FACTOR times the duration of the
 * fetch, so that polling uses a bounded share of the backend. */
#define POLL_MS     200
#define POLL_FACTOR 4
#define POLL_MS_MAX 5000
/* Polls that ask only for recent changes cannot show that an object expired. A complete listing at
 * this interval does. */
#define COMPLETE_MS 30000
/* Successive polls overlap by this much, to allow for the time that a request is in transit. */
#define OVERLAP_MS 2000
/* Above this size, the cache keeps unused objects only briefly and fetches every scope, so that a
 * flood of writes does not fill it with objects that the backend has already dropped. */
#define CROWDED_BYTES   ((size_t)32 << 20)
#define CROWDED_KEEP_MS 1000
#define SWEEP_MS        (CACHE_KEEP_MS / 2)

static bool covers(const struct scope *scope, const char *namespace_name)
{
    return scope->namespace_name[0] == '\0' || string_equal(scope->namespace_name, namespace_name);
}

struct scope *scope_use(struct cache *cache, const char *namespace_name)
{
    struct scope *scope = TAILQ_FIRST(&cache->scopes);
    while (scope != NULL && !string_equal(scope->namespace_name, namespace_name))
        scope = TAILQ_NEXT(scope, link);
    if (scope == NULL && cache->scopes_count == SCOPES_MAX)
        return NULL;
    if (scope == NULL) {
        scope = MEM_NEW(struct scope);
        TEXT_COPY(scope->namespace_name, namespace_name);
        TAILQ_INSERT_TAIL(&cache->scopes, scope, link);
        cache->scopes_count++;
    }
    scope->used_boot_ms = api_now(cache->api).boot_ms;
    return scope;
}

static void scope_free(struct cache *cache, struct scope *scope)
{
    TAILQ_REMOVE(&cache->scopes, scope, link);
    cache->scopes_count--;
    mem_free(scope);
}

void scopes_free(struct cache *cache)
{
    struct scope *next = NULL;
    for (struct scope *scope = TAILQ_FIRST(&cache->scopes); scope != NULL; scope = next) {
        next = TAILQ_NEXT(scope, link);
        scope_free(cache, scope);
    }
}

uint64_t scopes_complete_since(const struct cache *cache, const char *namespace_name)
{
    const struct scope *scope = NULL;
    uint64_t since = 0;
    TAILQ_FOREACH (scope, &cache->scopes, link)
        if (scope->complete_since != 0 && covers(scope, namespace_name) &&
            (since == 0 || scope->complete_since < since))
            since = scope->complete_since;
    return since;
}

/* Returns true if a request for the scope's collection is in progress. O(requests). */
static bool is_in_use(const struct cache *cache, const struct scope *scope)
{
    const struct api_request *request = NULL;
    LIST_FOREACH (request, &cache->api->requests, link) {
        const struct resource_path *subject = &request->subject;
        if (request_is_running(request) && subject->kind == cache->kind && subject->name == NULL &&
            request->method != HTTP1_POST &&
            string_equal(subject->namespace_name, scope->namespace_name))
            return true;
    }
    return false;
}

/* ---- Fetching */

/* Deletes the scope's cached objects that a complete listing lacks. */
static void observe_absences(struct cache *cache, const struct scope *scope,
                             struct text_table *listed)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct text_entry *next = NULL;
    model_key_prefix(cache->kind, scope->namespace_name[0] != '\0' ? scope->namespace_name : NULL,
                     prefix);
    for (struct text_entry *entry = text_table_after(&cache->objects, prefix);
         entry != NULL && string_has_prefix(entry->object.key, prefix); entry = next) {
        next = text_table_next(entry);
        if (text_table_find(listed, entry->object.key) == NULL)
            cache_observe(cache, entry->object.key, NULL, cache->fetch_clock, false);
    }
}

static void observe_listing(struct cache *cache, struct scope *scope,
                            const struct backend_listing *listing)
{
    const struct text_entry *entry = NULL;
    /* A partial listing may come from a node that lags, so it can only raise versions. */
    uint64_t began = listing->complete ? cache->fetch_clock : 0;
    TAILQ_FOREACH (entry, &listing->objects->by_arrival, by_arrival)
        cache_observe(cache, entry->object.key, &entry->object, began,
                      scope->report_after != 0 && entry->object.version > scope->report_after);
    if (listing->complete) {
        observe_absences(cache, scope, listing->objects);
        scope->completed_boot_ms = cache->fetch_boot_ms;
    }
    if (scope->complete_since == 0)
        scope->complete_since = revision_now(cache->api);
    if (!scope->wanted)
        scope->report_after = 0;
    scope->fetched_boot_ms = cache->fetch_boot_ms;
    json_decref(cache->fields);
    cache->fields = json_incref(listing->fields);
}

static void on_listed(void *user, const struct backend_listing *listing)
{
    struct cache *cache = user;
    struct scope *scope = cache->fetching;
    if (listing->code == ERROR_NONE)
        observe_listing(cache, scope, listing);
    uint64_t pause_ms =
        POLL_MS + POLL_FACTOR * (api_now(cache->api).boot_ms - cache->fetch_boot_ms);
    scope->poll_boot_ms =
        api_now(cache->api).boot_ms + (pause_ms < POLL_MS_MAX ? pause_ms : POLL_MS_MAX);
    waiters_resume(cache, listing);
    cache->fetching = NULL;
    cache->api->host.wake(cache->api->host.context);
}

static void fetch(struct cache *cache, struct scope *scope)
{
    boot_ms_t now_boot_ms = api_now(cache->api).boot_ms;
    bool whole = scope->wanted || scope->completed_boot_ms + COMPLETE_MS <= now_boot_ms;
    scope->wanted = false;
    if (scope->watched)
        scope->used_boot_ms = now_boot_ms;
    /* Move the scope to the end, so that the scopes take turns. */
    TAILQ_REMOVE(&cache->scopes, scope, link);
    TAILQ_INSERT_TAIL(&cache->scopes, scope, link);
    cache->fetching = scope;
    cache->fetch_clock = cache_begin_read(cache);
    cache->fetch_boot_ms = now_boot_ms;
    cache->backend->list(cache->api, scope->namespace_name,
                         whole ? 0 : now_boot_ms - scope->fetched_boot_ms + OVERLAP_MS, on_listed,
                         cache);
}

/* ---- Dropping what is no longer used */

static bool is_crowded(const struct cache *cache)
{
    return cache->objects.size_bytes > CROWDED_BYTES;
}

static boot_ms_t sweep_due(const struct cache *cache)
{
    return cache->swept_boot_ms + (is_crowded(cache) ? CROWDED_KEEP_MS : SWEEP_MS);
}

static bool is_needed(const struct cache *cache, const struct text_entry *entry, uint64_t keep_ms)
{
    struct model_key key;
    const struct scope *scope = NULL;
    if (entry->stored_boot_ms + keep_ms > api_now(cache->api).boot_ms)
        return true;
    if (entry->object.deleted || !model_key_parse(entry->object.key, &key))
        return false;
    TAILQ_FOREACH (scope, &cache->scopes, link)
        if (covers(scope, key.namespace_name))
            return true;
    return false;
}

static void sweep(struct cache *cache)
{
    struct scope *next_scope = NULL;
    struct text_entry *next = NULL;
    bool crowded = is_crowded(cache);
    for (struct scope *scope = TAILQ_FIRST(&cache->scopes); scope != NULL; scope = next_scope) {
        next_scope = TAILQ_NEXT(scope, link);
        if (scope->used_boot_ms + CACHE_KEEP_MS <= api_now(cache->api).boot_ms && !scope->wanted &&
            !is_in_use(cache, scope))
            scope_free(cache, scope);
        else
            scope->wanted = scope->wanted || crowded;
    }
    for (struct text_entry *entry = TAILQ_FIRST(&cache->objects.by_arrival); entry != NULL;
         entry = next) {
        next = TAILQ_NEXT(entry, by_arrival);
        if (is_needed(cache, entry, crowded ? CROWDED_KEEP_MS : CACHE_KEEP_MS))
            continue;
        /* Only a cached object is reported when it expires or another node deletes it. */
        change_log_untrack(cache->api->change_log, cache->kind->kind, entry->object.key);
        text_table_remove(&cache->objects, entry);
    }
    cache->swept_boot_ms = api_now(cache->api).boot_ms;
}

/* ---- Scheduling */

static boot_ms_t due_of(const struct scope *scope)
{
    return scope->wanted ? 0 : scope->watched ? scope->poll_boot_ms : BOOT_MS_NEVER;
}

void scopes_tick(struct cache *cache)
{
    struct scope *scope = NULL;
    if (cache->fetching != NULL)
        return;
    boot_ms_t now_boot_ms = api_now(cache->api).boot_ms;
    if (sweep_due(cache) <= now_boot_ms)
        sweep(cache);
    TAILQ_FOREACH (scope, &cache->scopes, link) {
        if (due_of(scope) > now_boot_ms)
            continue;
        scope->watched = scope->watched && is_in_use(cache, scope);
        if (scope->wanted || scope->watched) {
            fetch(cache, scope);
            return;
        }
    }
}

boot_ms_t scopes_deadline(const struct cache *cache)
{
    const struct scope *scope = NULL;
    if (cache->fetching != NULL || (cache->scopes_count == 0 && cache->objects.count == 0))
        return BOOT_MS_NEVER;
    boot_ms_t deadline_boot_ms = sweep_due(cache);
    TAILQ_FOREACH (scope, &cache->scopes, link)
        deadline_boot_ms = due_of(scope) < deadline_boot_ms ? due_of(scope) : deadline_boot_ms;
    return deadline_boot_ms;
}
