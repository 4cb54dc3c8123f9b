#include "src/api/lookup/rendered.h"

#include <stdlib.h>
#include <string.h>

#include "api/vault.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/api/changes/notes.h"

/* An entry that was used this recently is not evicted. A list that is larger than the cache would
 * otherwise displace each entry before it is used again. */
#define PROTECTED_MS 30000

#ifdef __SANITIZE_ADDRESS__
#define CHECKS_HITS true
#else
#define CHECKS_HITS false
#endif

/* ---- Texts */

static struct rendered *copy_text(const char *key, struct object_state state,
                                  struct bytes attributes, struct bytes text)
{
    const size_t key_offset = attributes.size_bytes + text.size_bytes;
    struct rendered *rendered = mem_alloc(1, sizeof(*rendered) + key_offset + strlen(key) + 1);
    uint8_t *data = (uint8_t *)(rendered + 1);
    state.text = (struct bytes){memcpy(data, text.data, text.size_bytes), text.size_bytes};
    state.attributes.data = memcpy(data + text.size_bytes, attributes.data, attributes.size_bytes);
    *rendered = (struct rendered){
        .users_count = 1, .key = memcpy(data + key_offset, key, strlen(key) + 1), .state = state};
    return rendered;
}

struct rendered *rendered_new(const struct model_kind_info *kind, const char *key,
                              const json_t *tree, struct bytes text)
{
    buf_auto_t attributes = BUF_INIT;
    const struct object_state state = render_state(kind, tree, &attributes);
    return copy_text(key, state, bytes_of_buf(&attributes), text);
}

struct rendered *rendered_hold(struct rendered *rendered)
{
    rendered->users_count++;
    return rendered;
}

void rendered_release(struct rendered *rendered)
{
    if (rendered == NULL || --rendered->users_count > 0)
        return;
    mem_free(rendered->body_copy);
    mem_free(rendered);
}

size_t rendered_own_bytes(const struct rendered *rendered)
{
    return sizeof(*rendered) + strlen(rendered->key) + rendered->state.attributes.size_bytes +
           rendered->state.text.size_bytes;
}

static void write_spliced(const struct rendered *rendered, size_t begin, size_t end,
                          struct buf *text)
{
    if (rendered->body_copy == NULL)
        core_verify_body(rendered->core, rendered->body);
    buf_append(text, rendered->body.data + begin, rendered->brace_offset - begin);
    buf_append_bytes(text, rendered->state.text);
    buf_append(text, rendered->body.data + rendered->brace_offset, end - rendered->brace_offset);
}

void rendered_write(const struct rendered *rendered, struct buf *text)
{
    if (rendered->body.size_bytes > 0)
        write_spliced(rendered, 0, rendered->body.size_bytes, text);
    else
        buf_append_bytes(text, rendered->state.text);
}

void presented_release(struct presented item)
{
    json_decref(item.tree);
    rendered_release(item.text);
}

const char *presented_key(const struct model_kind_info *kind, struct presented item,
                          char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    if (item.text != NULL)
        return item.text->key;
    return item.tree != NULL ? note_key_of(kind, item.tree, text) : "";
}

uint64_t presented_revision(struct presented item)
{
    return item.text != NULL
               ? item.text->state.revision
               : strtoull(field_text(item.tree, "metadata.resourceVersion"), NULL, 10);
}

static json_t *parse_part(const struct rendered *rendered, enum presented_part part)
{
    buf_auto_t text = BUF_INIT;
    if (part != PRESENTED_METADATA)
        rendered_write(rendered, &text);
    else if (rendered->body.size_bytes > 0)
        write_spliced(rendered, rendered->metadata_offset, rendered->brace_offset + 1, &text);
    else
        buf_append_bytes(&text, slice_member(rendered->state.text, "metadata"));
    json_t *tree = model_body_parse(bytes_of_buf(&text));
    if (tree != NULL && part != PRESENTED_METADATA)
        return tree;
    return json_pack("{s:o}", "metadata", tree != NULL ? tree : json_object());
}

/* Returns false if that fails for a version that is no longer stored. */
static bool decrypt_part(struct api *api, const struct rendered *rendered, enum presented_part part,
                         json_t *tree)
{
    json_auto_t *metadata = json_pack("{s:O}", "metadata", json_object_get(tree, "metadata"));
    json_t *sealed = part == PRESENTED_WHOLE ? tree : metadata;
    if (vault_open(&api->host, rendered->key, sealed, &ERROR_INIT) == 0)
        return true;
    struct store_object stored;
    return core_raw_object(api->host.core, rendered->key, &stored) &&
           bytes_equal(stored.body, rendered->body);
}

json_t *presented_tree(struct api *api, const struct model_kind_info *kind, struct presented item,
                       enum presented_part part)
{
    if (item.tree == NULL && item.text != NULL) {
        json_auto_t *tree = parse_part(item.text, part);
        if (!kind->sealed || decrypt_part(api, item.text, part, tree))
            item.tree = json_incref(tree);
    }
    rendered_release(item.text);
    return item.tree;
}

/* ---- The cache */

struct rendered_entry {
    RB_ENTRY(rendered_entry) by_key;
    TAILQ_ENTRY(rendered_entry) by_use;
    struct rendered_pool *pool;
    const char *key;
    struct rendered *text;
    char *other_key;
    uint64_t other_stamp;
    uint64_t epoch;      /* The `core_objects_epoch` at which all inputs were last compared. */
    bool is_expected;    /* A quick hit is being checked. */
    size_t inputs_bytes; /* The inputs follow this struct. */
    size_t size_bytes;
    boot_ms_t used_boot_ms;
};

struct rendered_cache {
    RB_HEAD(rendered_entries, rendered_entry) by_key;
    struct rendered_pool {
        TAILQ_HEAD(, rendered_entry) by_use; /* The least recently used one is first. */
        size_t size_bytes, limit_bytes;
    } objects, documents;
    boot_ms_t trimmed_boot_ms;
};

TREE_GENERATE_BY_STRING(rendered_entries, rendered_entry, by_key, key)

uint64_t rendered_hash(const struct api *api, struct bytes bytes)
{
    return hash64(bytes.data, bytes.size_bytes,
                  hash64(api->change_log_key, sizeof(api->change_log_key), 0));
}

uint64_t rendered_stamp(const struct api *api, const struct store_object *object)
{
    if (object == NULL)
        return 0;
    const uint64_t parts[] = {object->version.hlc, object->version.node, object->generation,
                              object->created_wall_ms, hash64(object->uid, sizeof(object->uid), 0)};
    return hash64(parts, sizeof(parts), rendered_hash(api, object->body));
}

static uint64_t stamp_at(const struct api *api, const char *key)
{
    return key[0] != '\0' ? rendered_stamp(api, core_get(api->host.core, key)) : 0;
}

/* Saves a look at the clock for each object. */
static boot_ms_t recent_boot_ms(const struct api *api)
{
    return max_u64(api->rendered->trimmed_boot_ms, api->iteration_began_us / 1000);
}

static void evict(struct rendered_cache *cache, struct rendered_entry *entry)
{
    RB_REMOVE(rendered_entries, &cache->by_key, entry);
    TAILQ_REMOVE(&entry->pool->by_use, entry, by_use);
    entry->pool->size_bytes -= entry->size_bytes;
    rendered_release(entry->text);
    mem_free(entry->other_key);
    mem_free(entry);
}

/* Evicts entries that were not used for `unused_ms`. Returns false if more than the limit remains.
 */
static bool shrink(struct api *api, struct rendered_pool *pool, size_t limit_bytes,
                   uint64_t unused_ms)
{
    while (pool->size_bytes > limit_bytes) {
        struct rendered_entry *oldest = TAILQ_FIRST(&pool->by_use);
        if (unused_ms > 0 && oldest->used_boot_ms + unused_ms > recent_boot_ms(api))
            return false;
        evict(api->rendered, oldest);
    }
    return true;
}

/* Creates the cache on first use. */
static struct rendered_entry *find_entry(struct api *api, const char *key)
{
    if (api->rendered == NULL) {
        api->rendered = MEM_NEW(struct rendered_cache);
        TAILQ_INIT(&api->rendered->objects.by_use);
        TAILQ_INIT(&api->rendered->documents.by_use);
        api->rendered->objects.limit_bytes = RENDERED_BYTES_MAX;
        api->rendered->documents.limit_bytes = RENDERED_DOCUMENTS_BYTES_MAX;
    }
    return RB_FIND(rendered_entries, &api->rendered->by_key, &(struct rendered_entry){.key = key});
}

static bool starts_with_inputs(const struct rendered_entry *entry, struct bytes inputs)
{
    return entry->inputs_bytes >= inputs.size_bytes &&
           memcmp(entry + 1, inputs.data, inputs.size_bytes) == 0;
}

static struct rendered *use_entry(struct api *api, struct rendered_entry *entry)
{
    entry->epoch = core_objects_epoch(api->host.core);
    entry->is_expected = false;
    entry->used_boot_ms = recent_boot_ms(api);
    TAILQ_REMOVE(&entry->pool->by_use, entry, by_use);
    TAILQ_INSERT_TAIL(&entry->pool->by_use, entry, by_use);
    return rendered_hold(entry->text);
}

/* Returns a new reference, or NULL. Then the cache has no entry for `key`. */
static struct rendered *find_current(struct api *api, const char *key, struct bytes inputs)
{
    struct rendered_entry *entry = find_entry(api, key);
    if (entry == NULL)
        return NULL;
    if (entry->is_expected ||
        (entry->inputs_bytes == inputs.size_bytes && starts_with_inputs(entry, inputs) &&
         entry->other_stamp == stamp_at(api, entry->other_key)))
        return use_entry(api, entry);
    evict(api->rendered, entry);
    return NULL;
}

struct rendered *rendered_find_quickly(struct api *api, const char *key, struct bytes first_inputs)
{
    struct rendered_entry *entry = find_entry(api, key);
    if (entry == NULL || entry->epoch == 0 || entry->epoch != core_objects_epoch(api->host.core) ||
        !starts_with_inputs(entry, first_inputs))
        return NULL;
    entry->is_expected = CHECKS_HITS;
    return CHECKS_HITS ? NULL : use_entry(api, entry);
}

struct rendered *rendered_find(struct api *api, const char *key, struct bytes inputs)
{
    return CHECKS_HITS ? NULL : find_current(api, key, inputs);
}

static void add_entry(struct api *api, struct rendered_pool *pool, struct rendered *text,
                      struct bytes inputs, const char *other_key)
{
    const size_t size_bytes = sizeof(struct rendered_entry) + inputs.size_bytes +
                              strlen(other_key) + rendered_own_bytes(text);
    if (size_bytes > pool->limit_bytes ||
        !shrink(api, pool, pool->limit_bytes - size_bytes, PROTECTED_MS))
        return;
    struct rendered_entry *entry = mem_alloc(1, sizeof(*entry) + inputs.size_bytes);
    *entry = (struct rendered_entry){.pool = pool,
                                     .key = text->key,
                                     .text = text,
                                     .other_key = mem_strdup(other_key),
                                     .other_stamp = stamp_at(api, other_key),
                                     .inputs_bytes = inputs.size_bytes,
                                     .size_bytes = size_bytes};
    memcpy(entry + 1, inputs.data, inputs.size_bytes);
    RB_INSERT(rendered_entries, &api->rendered->by_key, entry);
    TAILQ_INSERT_TAIL(&entry->pool->by_use, entry, by_use);
    pool->size_bytes += size_bytes;
    (void)use_entry(api, entry); /* The entry keeps this reference. */
}

struct presented rendered_add(struct api *api, const struct model_kind_info *kind, const char *key,
                              struct bytes inputs, const char *other_key, json_t *tree)
{
    static const char nul[] =
        "\\u0000"; /* A termination message can have it. The parser refuses. */
    buf_auto_t text = BUF_INIT;
    ASSERT(!kind->sealed);
    model_json_write(tree, &text);
    struct presented item = {.text = find_current(api, key, inputs)};
    if (item.text != NULL) {
        ASSERT(!CHECKS_HITS || bytes_equal(item.text->state.text, bytes_of_buf(&text)));
        json_decref(tree);
        return item;
    }
    item.tree = tree;
    if (!text.overflowed && strstr(buf_text(&text), nul) == NULL) {
        item.text = rendered_new(kind, key, tree, bytes_of_buf(&text));
        add_entry(api, &api->rendered->objects, item.text, inputs, other_key);
    }
    return item;
}

bool rendered_find_text(struct api *api, const char *key, uint64_t stamp, struct buf *text)
{
    struct rendered *found =
        rendered_find(api, key, (struct bytes){(const uint8_t *)&stamp, sizeof(stamp)});
    if (found == NULL)
        return false;
    rendered_write(found, text);
    rendered_release(found);
    return true;
}

void rendered_add_text(struct api *api, const char *key, uint64_t stamp, struct bytes text)
{
    const struct bytes inputs = {(const uint8_t *)&stamp, sizeof(stamp)};
    struct rendered *held = find_current(api, key, inputs);
    ASSERT(!CHECKS_HITS || held == NULL || bytes_equal(held->state.text, text));
    if (held == NULL && text.size_bytes > 0) {
        held = copy_text(key, (struct object_state){.revision = 0}, bytes_of_string(""), text);
        add_entry(api, &api->rendered->documents, held, inputs, "");
    }
    rendered_release(held);
}

void rendered_cache_trim(struct api *api, boot_ms_t now_boot_ms)
{
    if (api->rendered == NULL)
        return;
    api->rendered->trimmed_boot_ms = now_boot_ms;
    (void)shrink(api, &api->rendered->objects, 0, RENDERED_KEEP_MS);
    (void)shrink(api, &api->rendered->documents, 0, RENDERED_KEEP_MS);
}

void rendered_cache_free(struct api *api)
{
    while (api->rendered != NULL && !RB_EMPTY(&api->rendered->by_key))
        evict(api->rendered, RB_ROOT(&api->rendered->by_key));
    mem_free(api->rendered);
    api->rendered = NULL;
}
