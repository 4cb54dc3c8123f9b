/* A table of versioned objects as JSON text, ordered both by key and by when they were stored. */
#ifndef SHOAL_API_LOOKUP_TEXT_TABLE_H
#define SHOAL_API_LOOKUP_TEXT_TABLE_H

#include <jansson.h>
#include <sys/queue.h>

#include "base/buf.h"
#include "base/time.h"
#include "base/tree.h"

/* One version of an object. The strings are borrowed. */
struct text_object {
    const char *key;  /* As `model_key_format` writes it. */
    const char *text; /* Compact JSON with sorted keys. */
    uint64_t version; /* The resourceVersion in `text`. */
    uint64_t age_ms;  /* Time since this version was written. */
    bool deleted;     /* A tombstone, whose `text` is the final state. */
};

struct text_entry {
    RB_ENTRY(text_entry) by_key;
    TAILQ_ENTRY(text_entry) by_arrival;
    struct text_object object; /* Owns its strings. The age is as of `stored_boot_ms`. */
    boot_ms_t stored_boot_ms;
    uint64_t first_version; /* The first version that was stored under this key. */
    /* For the table's owner; zero after each `text_table_put`. */
    uint64_t mark;
    bool reported;
};

struct text_table {
    RB_HEAD(text_keys, text_entry) by_key;
    TAILQ_HEAD(text_arrivals, text_entry) by_arrival; /* Oldest first. */
    size_t count, size_bytes;
};

void text_table_init(struct text_table *table);
void text_table_fini(struct text_table *table);
struct text_entry *text_table_find(struct text_table *table, const char *key);
/* Returns the first entry whose key sorts after `key`, or NULL. */
struct text_entry *text_table_after(struct text_table *table, const char *key);
struct text_entry *text_table_next(struct text_entry *entry);
/* Stores a copy of `object` in place of any other version. */
struct text_entry *text_table_put(struct text_table *table, const struct text_object *object,
                                  boot_ms_t now_boot_ms);
/* Stores a copy of `object` if it is newer than the stored version. Otherwise returns NULL. */
struct text_entry *text_table_merge(struct text_table *table, const struct text_object *object,
                                    boot_ms_t now_boot_ms);
void text_table_remove(struct text_table *table, struct text_entry *entry);

/* Returns the entry's object with its current age. */
struct text_object text_entry_object(const struct text_entry *entry, boot_ms_t now_boot_ms);
/* Returns the object as a new reference. Text that is not a JSON object yields an empty one. */
json_t *text_object_parse(const struct text_object *object);

#endif
