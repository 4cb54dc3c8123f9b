/* The index in memory, and its files. */
#include <sodium.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "src/node/repository/blobs/store.h"
#include "src/node/repository/format/json_scan.h"

/* An index file is closed at this size. The format asks for less than 8 MiB. */
#define INDEX_FILE_BYTES ((size_t)4 << 20)

/* ---- The table */

/* The hash is keyed, because whoever writes the files chooses the IDs. */
static size_t first_slot(const struct blob_store *store, const struct id *id)
{
    return hash64(id->bytes, ID_BYTES, store->seed);
}

static void insert(struct blob_store *store, size_t position)
{
    size_t mask = store->slots_count - 1, at = first_slot(store, &store->blobs[position].id) & mask;
    while (store->slots[at] != 0)
        at = (at + 1) & mask;
    store->slots[at] = (uint32_t)position + 1;
}

struct blob *blob_store_find(const struct blob_store *store, enum blob_type type,
                             const struct id *id, size_t *cursor)
{
    size_t mask = store->slots_count - 1, first = first_slot(store, id);
    while (store->slots_count > 0 && store->slots[(first + *cursor) & mask] != 0) {
        struct blob *blob = &store->blobs[store->slots[(first + (*cursor)++) & mask] - 1];
        if (blob->type == type && id_equal(&blob->id, id) &&
            store->packs[blob->pack].state != PACK_DROPPED)
            return blob;
    }
    return NULL;
}

struct blob *blob_store_find_intact(const struct blob_store *store, enum blob_type type,
                                    const struct id *id)
{
    size_t cursor = 0;
    struct blob *blob = blob_store_find(store, type, id, &cursor);
    while (blob != NULL && store->packs[blob->pack].state == PACK_DAMAGED)
        blob = blob_store_find(store, type, id, &cursor);
    return blob;
}

int blob_store_index(struct blob_store *store, size_t position, const struct blob *blob,
                     struct error *error)
{
    struct pack *pack = &store->packs[position];
    if (store->blobs_count == BLOBS_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the repository has more than %zu pieces of data; keep fewer snapshots",
                         BLOBS_MAX);
    if (store->blobs_count >= store->slots_count / 2) {
        mem_free(store->slots);
        store->slots_count = store->slots_count > 0 ? store->slots_count * 2 : 1024;
        store->slots = MEM_NEW_ARRAY(uint32_t, store->slots_count);
        for (size_t i = 0; i < store->blobs_count; i++)
            insert(store, i);
    }
    MEM_GROW(store->blobs, store->blobs_count, store->blobs_capacity);
    uint32_t added = (uint32_t)store->blobs_count++;
    store->blobs[added] = *blob;
    store->blobs[added].pack = (uint32_t)position;
    if (pack->blobs_count++ == 0)
        pack->first_blob = added;
    else
        store->blobs[pack->last_blob].next = added;
    pack->last_blob = added;
    insert(store, added);
    return 0;
}

int blob_store_index_all(struct blob_store *store, size_t position, const struct pack_blobs *blobs,
                         struct error *error)
{
    struct pack *pack = &store->packs[position];
    pack->state = pack_size_bytes(blobs) == pack->size_bytes ? PACK_INTACT : PACK_DAMAGED;
    for (size_t i = 0; i < blobs->count; i++)
        if (blob_store_index(store, position, &blobs->items[i], error) < 0)
            return -1;
    return 0;
}

void blob_store_list_pack(const struct blob_store *store, const struct pack *pack,
                          struct pack_blobs *blobs)
{
    blobs->count = 0;
    for (uint32_t at = pack->first_blob; blobs->count < pack->blobs_count;
         at = store->blobs[at].next)
        pack_blobs_add(blobs, &store->blobs[at]);
}

/* ---- Loading */

static int load_pack(struct blob_store *store, const struct id *id, const struct pack_blobs *blobs,
                     struct error *error)
{
    const struct pack *pack =
        bsearch(id, store->packs, store->listed_count, sizeof(*store->packs), id_compare);
    if (pack == NULL)
        store->lost_files_count++;
    else if (pack->state != PACK_UNINDEXED)
        store->has_repeated_packs = true;
    else
        return blob_store_index_all(store, (size_t)(pack - store->packs), blobs, error);
    return 0;
}

static int malformed(struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "an index file is malformed");
}

static int parse_index(struct blob_store *store, struct bytes json, struct error *error)
{
    struct pack_blobs blobs = {.items = NULL};
    struct bytes packs, item;
    struct id id;
    int result = 0;
    if (!json_scan_fields(json, (const char *const[]){"packs", NULL}, &packs))
        return malformed(error);
    struct json_cursor cursor = json_scan_array(packs);
    while (result == 0 && json_scan_next(&cursor, &item))
        result = pack_parse_json(item, &id, &blobs) ? load_pack(store, &id, &blobs, error)
                                                    : malformed(error);
    pack_blobs_fini(&blobs);
    return result == 0 && cursor.is_malformed ? malformed(error) : result;
}

static int load_index_file(struct blob_store *store, const struct id *id, struct error *error)
{
    buf_auto_t json = BUF_INIT;
    if (repository_keep_alive(store->repository, error) < 0)
        return -1;
    int result = stored_read_document(store->repository, STORED_INDEX, id, &json, error);
    if (result == 0)
        result = parse_index(store, bytes_of_buf(&json), error);
    if (result < 0 && !is_damage(error))
        return -1;
    store->lost_files_count += result < 0;
    return 0;
}

/* Lists the index files before the packs, because a concurrent backup writes them after. */
int blob_store_load(struct blob_store *store, struct repository *repository, struct error *error)
{
    struct stored_files packs;
    *store = (struct blob_store){.repository = repository};
    randombytes_buf(&store->seed, sizeof(store->seed));
    if (stored_list(repository, STORED_INDEX, &store->index_files, error) < 0 ||
        stored_list(repository, STORED_PACK, &packs, error) < 0)
        return -1;
    store->packs_capacity = packs.count + 1;
    store->packs = MEM_NEW_ARRAY(struct pack, store->packs_capacity);
    store->packs_count = store->listed_count = packs.count;
    for (size_t i = 0; i < packs.count; i++)
        store->packs[i] = (struct pack){packs.items[i].id, .size_bytes = packs.items[i].size_bytes};
    stored_files_fini(&packs);
    for (size_t i = 0; i < store->index_files.count; i++)
        if (load_index_file(store, &store->index_files.items[i].id, error) < 0)
            return -1;
    return 0;
}

static int read_end(struct blob_store *store, const struct pack *pack, size_t size_bytes,
                    struct buf *out, struct error *error)
{
    if (size_bytes == 0 || size_bytes > pack->size_bytes || pack->size_bytes > PACK_BYTES_MAX)
        return error_set(error, ERROR_CORRUPT, "a pack has no header");
    const struct storage_range range = {pack->size_bytes - size_bytes, size_bytes};
    return stored_read_range(store->repository, &pack->id, range, out, error);
}

/* Leaves a pack whose header is damaged out of the index. */
static int load_header(struct blob_store *store, size_t position, struct error *error)
{
    const struct pack *pack = &store->packs[position];
    struct pack_blobs blobs = {.items = NULL};
    buf_auto_t end = BUF_INIT;
    int result = read_end(store, pack, PACK_FOOTER_BYTES, &end, error);
    if (result == 0)
        result = read_end(store, pack, pack_trailer_bytes(bytes_of_buf(&end), pack->size_bytes),
                          &end, error);
    if (result == 0 && pack_parse_header(&store->repository->codec.key, bytes_of_buf(&end),
                                         pack->size_bytes, &blobs))
        result = blob_store_index_all(store, position, &blobs, error);
    pack_blobs_fini(&blobs);
    return result < 0 && !is_damage(error) ? -1 : 0;
}

int blob_store_reload(struct blob_store *store, struct error *error)
{
    struct repository *repository = store->repository;
    unsigned int reloads_left = store->reloads_left - 1;
    blob_store_fini(store);
    if (blob_store_load(store, repository, error) < 0)
        return -1;
    store->reloads_left = reloads_left;
    for (size_t i = 0; i < store->packs_count; i++)
        if (store->packs[i].state == PACK_UNINDEXED && load_header(store, i, error) < 0)
            return -1;
    return 0;
}

void blob_store_fini(struct blob_store *store)
{
    for (size_t i = 0; i < BLOB_TYPES_COUNT; i++)
        buf_fini(&store->open[i].data);
    for (size_t i = 0; i < TREE_WINDOWS_COUNT; i++)
        buf_fini(&store->windows[i].data);
    stored_files_fini(&store->index_files);
    mem_free(store->packs);
    mem_free(store->blobs);
    mem_free(store->slots);
    *store = (struct blob_store){.repository = NULL};
}

/* ---- Saving */

static int write_index_file(struct blob_store *store, struct buf *json, struct error *error)
{
    struct id id;
    buf_append_text(json, "]}\n");
    if (repository_keep_alive(store->repository, error) < 0 ||
        stored_write_document(store->repository, STORED_INDEX, json, &id, error) < 0)
        return -1;
    buf_clear(json);
    return 0;
}

int blob_store_save_index(struct blob_store *store, struct error *error)
{
    struct pack_blobs blobs = {.items = NULL};
    buf_auto_t json = BUF_INIT;
    int result = 0;
    for (size_t i = 0; i < store->packs_count && result == 0; i++) {
        struct pack *pack = &store->packs[i];
        if (!pack->needs_saving)
            continue;
        pack->needs_saving = false;
        buf_append_text(&json, json.size_bytes == 0 ? "{\"packs\":[" : ",");
        blob_store_list_pack(store, pack, &blobs);
        pack_append_json(&pack->id, &blobs, &json);
        if (json.size_bytes >= INDEX_FILE_BYTES)
            result = write_index_file(store, &json, error);
    }
    if (result == 0 && json.size_bytes > 0)
        result = write_index_file(store, &json, error);
    store->unsaved_packs_count = store->unsaved_blobs_count = 0;
    pack_blobs_fini(&blobs);
    return result;
}

int blob_store_replace_index(struct blob_store *store, struct error *error)
{
    struct repository *repository = store->repository;
    for (size_t i = 0; i < store->packs_count; i++)
        store->packs[i].needs_saving = store->packs[i].state == PACK_INTACT;
    if (blob_store_save_index(store, error) < 0 || repository_confirm_lock(repository, error) < 0)
        return -1;
    for (size_t i = 0; i < store->index_files.count; i++)
        if (repository_keep_alive(repository, error) < 0 ||
            stored_remove(repository, STORED_INDEX, &store->index_files.items[i].id, error) < 0)
            return -1;
    return 0;
}
