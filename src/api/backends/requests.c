/* Holds a request until the cache has what it needs, and then restarts it. */
#include <stdlib.h>

#include "base/text.h"
#include "src/api/backends/cache.h"
#include "src/api/watch/watches.h"

struct waiter {
    TAILQ_ENTRY(waiter) link;
    struct cache *cache;
    struct api_request *request;
    const struct scope *scope; /* The scope whose fetch it awaits; NULL once it can continue. */
    uint64_t since_clock;      /* Only a fetch that begins later is recent enough. */
};

static void waiter_fini(void *state)
{
    struct waiter *waiter = state;
    TAILQ_REMOVE(&waiter->cache->waiters, waiter, link);
}

static void resume(struct api_request *request, enum error_code code, const char *message)
{
    request->is_cached = true;
    if (code != ERROR_NONE)
        respond_error(request, code, message);
    else
        request_restart(request);
}

void waiters_resume(struct cache *cache, const struct backend_listing *listing)
{
    struct waiter *waiter = NULL;
    TAILQ_FOREACH (waiter, &cache->waiters, link) {
        if (waiter->scope != cache->fetching || waiter->since_clock >= cache->fetch_clock)
            continue;
        waiter->scope = NULL;
        resume(waiter->request, listing->code, listing->message);
    }
}

/* ---- Collections */

/* Returns the version from which the request resumes a watch, or 0. */
static uint64_t resumed_version(const struct api_request *request)
{
    const char *text = request_query(request, "resourceVersion");
    bool resumes = request_flag(request, "watch") && !request_flag(request, "sendInitialEvents");
    return resumes && text != NULL ? strtoull(text, NULL, 10) : 0;
}

/* Returns true if `version` can be that of an object that was recently read or written here. */
static bool has_seen(struct cache *cache, const char *namespace_name, uint64_t version)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    model_key_prefix(cache->kind, namespace_name[0] != '\0' ? namespace_name : NULL, prefix);
    for (struct text_entry *entry = text_table_after(&cache->objects, prefix);
         entry != NULL && string_has_prefix(entry->object.key, prefix);
         entry = text_table_next(entry))
        if (entry->first_version <= version && version <= entry->object.version)
            return true;
    return false;
}

static bool is_complete_since(const struct cache *cache, const char *namespace_name,
                              uint64_t version)
{
    uint64_t since = scopes_complete_since(cache, namespace_name);
    return since != 0 && since >> 16 <= version >> 16;
}

/* Returns true if a watch can resume from `version`. Before a scope is complete, this node does not
 * learn of deletions through other nodes. A client that keeps a copy of the collection, and
 * therefore asks for bookmarks, must then list again. */
static bool can_resume(struct cache *cache, const struct api_request *request, uint64_t version)
{
    const char *namespace_name = request->subject.namespace_name;
    return is_complete_since(cache, namespace_name, version) ||
           (!request_flag(request, "allowWatchBookmarks") &&
            has_seen(cache, namespace_name, version));
}

static void await_collection(struct cache *cache, struct api_request *request)
{
    uint64_t version = resumed_version(request);
    if (version != 0 && !can_resume(cache, request, version)) {
        watch_respond_expired(request);
        return;
    }
    struct scope *scope = scope_use(cache, request->subject.namespace_name);
    if (scope == NULL) {
        respond_error(request, ERROR_LIMIT,
                      "too many namespaces are being listed or watched on this node; try again");
        return;
    }
    if (version != 0 && !is_complete_since(cache, scope->namespace_name, version) &&
        (scope->report_after == 0 || version < scope->report_after))
        scope->report_after = version;
    scope->wanted = true;
    scope->watched = scope->watched || request_flag(request, "watch");
    struct waiter *waiter = request_suspend(
        request, sizeof(*waiter), (struct pending){.release = waiter_fini, .times_out = true});
    *waiter = (struct waiter){
        .cache = cache, .request = request, .scope = scope, .since_clock = cache->clock};
    TAILQ_INSERT_TAIL(&cache->waiters, waiter, link);
    cache->api->host.wake(cache->api->host.context);
}

/* ---- Single objects */

struct reading {
    struct cache *cache;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    uint64_t began;
};

static void on_read(void *user, const struct backend_reply *reply)
{
    struct api_request *request = request_resume(user);
    if (request == NULL)
        return;
    const struct reading *reading = request->pending.state;
    if (reply->code == ERROR_NONE)
        cache_observe(reading->cache, reading->key, reply->object, reading->began, false);
    resume(request, reply->code, reply->message);
}

static void await_object(struct cache *cache, struct api_request *request,
                         const struct model_key *key)
{
    struct reading *reading =
        request_suspend(request, sizeof(*reading), (struct pending){.state = NULL});
    reading->cache = cache;
    reading->began = cache_begin_read(cache);
    model_key_format(key, reading->key);
    cache->backend->get(cache->api, reading->key, on_read, request_await(request, true));
}

void backend_handle(struct api_request *request, const struct resource_path *path)
{
    struct cache *cache = cache_of(request->api, path->kind);
    enum http1_method method = request->method;
    struct model_key key;
    if (method == HTTP1_GET && path->name != NULL && cache->backend->serve_implicit != NULL &&
        cache->backend->serve_implicit(request, path))
        return;
    if (path->name == NULL &&
        (method == HTTP1_GET || method == HTTP1_HEAD || method == HTTP1_DELETE))
        await_collection(cache, request);
    else if (path->name != NULL &&
             model_key_set(&key, path->kind->kind, path->namespace_name, path->name))
        await_object(cache, request, &key);
    else
        resume(request, ERROR_NONE, "");
}
