/* Counts the requests of each route by the API key that they have presented. */
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/ingress/http/http_internal.h"

/* A namespace chooses its routes and the names of its keys, so its counters are limited. */
#define COUNTERS_MAX 4096
/* Stands for all further keys. No Secret can have this name. */
#define OTHER_KEYS "(other)"

struct key_counter {
    char *name;
    uint64_t count;
};

static struct key_counter *find_counter(const struct key_counts *counts, const char *name)
{
    for (size_t i = 0; i < counts->count; i++)
        if (string_equal(counts->items[i].name, name))
            return &counts->items[i];
    return NULL;
}

void key_counts_note(struct target *target, const char *name)
{
    struct key_counts *counts = &target->keys;
    if (target->account->key_counters_count >= COUNTERS_MAX && find_counter(counts, name) == NULL)
        name = OTHER_KEYS;
    struct key_counter *counter = find_counter(counts, name);
    if (counter == NULL) {
        MEM_GROW(counts->items, counts->count, counts->capacity);
        counter = &counts->items[counts->count++];
        *counter = (struct key_counter){.name = mem_strdup(name)};
        target->account->key_counters_count++;
    }
    counter->count++;
    target->reported = false;
}

void key_counts_put(const struct target *target, struct buf *frames)
{
    const struct key_counts *counts = &target->keys;
    buf_auto_t value = BUF_INIT;
    if (counts->count == 0 && counts->wrong_count == 0)
        return;
    ingress_put_string(&value, string_or_empty(target->model));
    ingress_put_u64(&value, counts->wrong_count);
    for (size_t i = 0; i < counts->count; i++) {
        ingress_put_string(&value, counts->items[i].name);
        ingress_put_u64(&value, counts->items[i].count);
    }
    ingress_put_frame(frames, INGRESS_KEY_COUNTS, bytes_of_string(target->key),
                      bytes_of_buf(&value));
}

void key_counts_fini(struct target *target)
{
    for (size_t i = 0; i < target->keys.count; i++) {
        mem_free(target->keys.items[i].name);
        target->account->key_counters_count--;
    }
    mem_free(target->keys.items);
}
