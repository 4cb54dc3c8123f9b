/* Finds the blobs that snapshots need. */
#include "base/memory.h"
#include "src/node/repository/blobs/store.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/tree.h"

struct marker {
    struct blob_store *store;
    struct id *pending; /* Trees to visit. */
    size_t pending_count, pending_capacity;
    struct tree_blob tree;
    struct tree_entry entry;
    struct buf data;
};

/* Counts the copies of a blob, and reports whether one is marked. */
static size_t count_copies(const struct blob_store *store, enum blob_type type, const struct id *id,
                           bool *ret_is_marked)
{
    size_t cursor = 0, count = 0;
    *ret_is_marked = false;
    for (const struct blob *blob; (blob = blob_store_find(store, type, id, &cursor)) != NULL;
         count++)
        *ret_is_marked |= blob->is_used;
    return count;
}

static int mark_data(struct marker *marker, const struct id *id, struct error *error)
{
    bool is_marked = false;
    size_t count = count_copies(marker->store, BLOB_DATA, id, &is_marked);
    if (is_marked)
        return 0;
    /* The other copies may be deleted, so the one that stays must be known to be good. */
    struct blob *blob = count == 1 ? blob_store_find_intact(marker->store, BLOB_DATA, id) : NULL;
    if (blob == NULL &&
        blob_store_read(marker->store, BLOB_DATA, id, &marker->data, &blob, error) < 0)
        return -1;
    blob->is_used = true;
    return 0;
}

static int mark_entry(struct marker *marker, const struct tree_entry *entry, struct error *error)
{
    struct json_cursor cursor = json_scan_array(entry->content);
    struct bytes item;
    struct id id;
    while (json_scan_next(&cursor, &item)) {
        if (!json_scan_id(item, &id))
            return tree_blob_malformed(error);
        if (mark_data(marker, &id, error) < 0)
            return -1;
    }
    if (cursor.is_malformed)
        return tree_blob_malformed(error);
    if (!S_ISDIR(entry->status.st_mode))
        return 0;
    if (marker->pending_count == BLOBS_MAX)
        return error_set(error, ERROR_LIMIT, "a snapshot has too many directories");
    MEM_GROW(marker->pending, marker->pending_count, marker->pending_capacity);
    marker->pending[marker->pending_count++] = entry->subtree;
    return 0;
}

static int mark_tree(struct marker *marker, struct id id, struct error *error)
{
    struct blob *blob = NULL;
    bool is_marked = false;
    (void)count_copies(marker->store, BLOB_TREE, &id, &is_marked);
    if (is_marked)
        return 0;
    if (blob_store_read(marker->store, BLOB_TREE, &id, &marker->tree.text, &blob, error) < 0)
        return -1;
    blob->is_used = true;
    if (!tree_blob_parse(&marker->tree))
        return tree_blob_malformed(error);
    for (size_t i = 0; i < marker->tree.count; i++) {
        if (!tree_blob_get(&marker->tree, i, &marker->entry))
            return tree_blob_malformed(error);
        if (mark_entry(marker, &marker->entry, error) < 0)
            return -1;
    }
    return 0;
}

int blob_store_mark_snapshot(struct blob_store *store, const struct id *snapshot,
                             struct error *error)
{
    struct snapshot_root root;
    struct marker marker = {.store = store};
    if (repository_keep_alive(store->repository, error) < 0)
        return -1;
    tree_blob_init(&marker.tree);
    int result = snapshot_read_root(store->repository, snapshot, &root, error);
    if (result == 0)
        result = mark_tree(&marker, root.tree, error);
    while (result == 0 && marker.pending_count > 0)
        result = mark_tree(&marker, marker.pending[--marker.pending_count], error);
    tree_blob_fini(&marker.tree);
    buf_fini(&marker.data);
    mem_free(marker.pending);
    if (result == 0 || !is_damage(error))
        return result;
    blob_store_clear_marks(store); /* A marked tree must imply that all below it is marked. */
    error->code = ERROR_CORRUPT;
    return error_prefix(error, "snapshot %.8s is incomplete", id_text(snapshot).text);
}

void blob_store_clear_marks(struct blob_store *store)
{
    for (size_t i = 0; i < store->blobs_count; i++)
        store->blobs[i].is_used = false;
}

bool blob_store_verify(struct blob_store *store, const struct blob *blob, struct bytes pack)
{
    buf_auto_t plain = {.limit_bytes = TREE_BYTES_MAX};
    return (uint64_t)blob->offset_bytes + blob->stored_bytes <= pack.size_bytes &&
           codec_decode_blob(&store->repository->codec, blob,
                             (struct bytes){pack.data + blob->offset_bytes, blob->stored_bytes},
                             &plain);
}
