#include "src/api/lookup/text_table.h"

#include <string.h>

#include "base/memory.h"
#include "model/encoding/json_parser.h"

static int compare(const struct text_entry *a, const struct text_entry *b)
{
    return strcmp(a->object.key, b->object.key);
}

TREE_GENERATE(text_keys, text_entry, by_key, compare)

static size_t size_of(const struct text_object *object)
{
    return sizeof(struct text_entry) + strlen(object->key) + 1 + strlen(object->text) + 1;
}

void text_table_init(struct text_table *table)
{
    *table = (struct text_table){.count = 0};
    RB_INIT(&table->by_key);
    TAILQ_INIT(&table->by_arrival);
}

void text_table_fini(struct text_table *table)
{
    while (!RB_EMPTY(&table->by_key))
        text_table_remove(table, RB_ROOT(&table->by_key));
}

struct text_entry *text_table_find(struct text_table *table, const char *key)
{
    struct text_entry probe = {.object.key = key};
    return RB_FIND(text_keys, &table->by_key, &probe);
}

struct text_entry *text_table_after(struct text_table *table, const char *key)
{
    struct text_entry probe = {.object.key = key};
    struct text_entry *entry = RB_NFIND(text_keys, &table->by_key, &probe);
    return entry != NULL && compare(entry, &probe) == 0 ? text_table_next(entry) : entry;
}

struct text_entry *text_table_next(struct text_entry *entry)
{
    return RB_NEXT(text_keys, NULL, entry);
}

static struct text_entry *replace(struct text_table *table, struct text_entry *old,
                                  const struct text_object *object, boot_ms_t now_boot_ms)
{
    struct text_entry *entry = mem_alloc(1, size_of(object));
    char *key = (char *)(entry + 1), *text = key + strlen(object->key) + 1;
    entry->object = *object;
    entry->object.key = memcpy(key, object->key, strlen(object->key) + 1);
    entry->object.text = memcpy(text, object->text, strlen(object->text) + 1);
    entry->stored_boot_ms = now_boot_ms;
    entry->first_version = old != NULL ? old->first_version : object->version;
    /* Remove the old entry last, because `object` may point into it. */
    if (old != NULL)
        text_table_remove(table, old);
    RB_INSERT(text_keys, &table->by_key, entry);
    TAILQ_INSERT_TAIL(&table->by_arrival, entry, by_arrival);
    table->count++;
    table->size_bytes += size_of(&entry->object);
    return entry;
}

struct text_entry *text_table_put(struct text_table *table, const struct text_object *object,
                                  boot_ms_t now_boot_ms)
{
    return replace(table, text_table_find(table, object->key), object, now_boot_ms);
}

/* Orders two versions of an object. Equal version numbers, which different nodes can assign, are
 * ordered by content so that every node keeps the same one. */
static bool supersedes(const struct text_object *a, const struct text_object *b)
{
    if (a->version != b->version)
        return a->version > b->version;
    return a->deleted != b->deleted ? a->deleted : strcmp(a->text, b->text) > 0;
}

struct text_entry *text_table_merge(struct text_table *table, const struct text_object *object,
                                    boot_ms_t now_boot_ms)
{
    struct text_entry *old = text_table_find(table, object->key);
    if (old != NULL && !supersedes(object, &old->object))
        return NULL;
    return replace(table, old, object, now_boot_ms);
}

void text_table_remove(struct text_table *table, struct text_entry *entry)
{
    RB_REMOVE(text_keys, &table->by_key, entry);
    TAILQ_REMOVE(&table->by_arrival, entry, by_arrival);
    table->count--;
    table->size_bytes -= size_of(&entry->object);
    mem_free(entry);
}

struct text_object text_entry_object(const struct text_entry *entry, boot_ms_t now_boot_ms)
{
    struct text_object object = entry->object;
    object.age_ms += now_boot_ms - entry->stored_boot_ms;
    return object;
}

json_t *text_object_parse(const struct text_object *object)
{
    json_t *json = model_stored_parse(object->text, strlen(object->text));
    if (json_is_object(json))
        return json;
    json_decref(json);
    return json_object();
}
