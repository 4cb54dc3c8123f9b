#include "src/api/events/event_store.h"

#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"

void event_store_init(struct event_store *store)
{
    TAILQ_INIT(&store->namespaces);
    store->recent = NULL;
    store->size_bytes = 0;
}

static void remove_event(struct event_store *store, struct event_namespace *namespace,
                         struct text_entry *entry)
{
    store->size_bytes -= namespace->events.size_bytes;
    text_table_remove(&namespace->events, entry);
    store->size_bytes += namespace->events.size_bytes;
}

static void free_if_empty(struct event_store *store, struct event_namespace *namespace)
{
    if (namespace->events.count > 0)
        return;
    TAILQ_REMOVE(&store->namespaces, namespace, link);
    store->recent = NULL;
    mem_free(namespace);
}

void event_store_fini(struct event_store *store)
{
    struct event_namespace *next = NULL;
    for (struct event_namespace *namespace = TAILQ_FIRST(&store->namespaces); namespace != NULL;
         namespace = next) {
        next = TAILQ_NEXT(namespace, link);
        text_table_fini(&namespace->events);
        mem_free(namespace);
    }
    event_store_init(store);
}

struct event_namespace *event_store_namespace(struct event_store *store, const char *name)
{
    if (store->recent != NULL && string_equal(store->recent->name, name))
        return store->recent;
    TAILQ_FOREACH (store->recent, &store->namespaces, link)
        if (string_equal(store->recent->name, name))
            break;
    return store->recent;
}

struct text_entry *event_store_find(struct event_store *store, const char *key)
{
    struct model_key parsed;
    struct event_namespace *namespace =
        model_key_parse(key, &parsed) ? event_store_namespace(store, parsed.namespace_name) : NULL;
    return namespace != NULL ? text_table_find(&namespace->events, key) : NULL;
}

static struct event_namespace *largest_namespace(struct event_store *store)
{
    struct event_namespace *largest = TAILQ_FIRST(&store->namespaces), *namespace = NULL;
    TAILQ_FOREACH (namespace, &store->namespaces, link)
        if (namespace->events.size_bytes > largest->events.size_bytes)
            largest = namespace;
    return largest;
}

static void enforce_limits(struct event_store *store, struct event_namespace *grown)
{
    while (grown->events.count > EVENTS_NAMESPACE_COUNT_MAX ||
           grown->events.size_bytes > EVENTS_NAMESPACE_BYTES_MAX)
        remove_event(store, grown, TAILQ_FIRST(&grown->events.by_arrival));
    while (store->size_bytes > EVENTS_NODE_BYTES_MAX) {
        struct event_namespace *largest = largest_namespace(store);
        remove_event(store, largest, TAILQ_FIRST(&largest->events.by_arrival));
        free_if_empty(store, largest);
    }
}

bool event_store_merge(struct event_store *store, const struct text_object *event, uint64_t mark,
                       boot_ms_t now_boot_ms)
{
    struct model_key key;
    if (!model_key_parse(event->key, &key) || key.kind != MODEL_KIND_EVENT ||
        strlen(event->text) > EVENT_BYTES_MAX || event->age_ms >= EVENT_KEEP_MS)
        return false;
    struct event_namespace *namespace = event_store_namespace(store, key.namespace_name);
    if (namespace == NULL) {
        namespace = MEM_NEW(struct event_namespace);
        ARRAY_COPY(namespace->name, key.namespace_name);
        text_table_init(&namespace->events);
        TAILQ_INSERT_TAIL(&store->namespaces, namespace, link);
    }
    store->size_bytes -= namespace->events.size_bytes;
    struct text_entry *entry = text_table_merge(&namespace->events, event, now_boot_ms);
    store->size_bytes += namespace->events.size_bytes;
    if (entry == NULL)
        return false;
    entry->mark = mark;
    namespace->common_mark =
        namespace->events.count == 1 || namespace->common_mark == mark ? mark : 0;
    namespace->undelivered = true;
    enforce_limits(store, namespace);
    return true;
}

void event_store_drop(struct event_store *store, struct event_namespace *namespace,
                      bool (*drops)(void *context, const struct event_namespace *namespace,
                                    const struct text_entry *entry),
                      void *context)
{
    struct text_entry *next = NULL;
    for (struct text_entry *entry = TAILQ_FIRST(&namespace->events.by_arrival); entry != NULL;
         entry = next) {
        next = TAILQ_NEXT(entry, by_arrival);
        if (drops(context, namespace, entry))
            remove_event(store, namespace, entry);
    }
    free_if_empty(store, namespace);
}
