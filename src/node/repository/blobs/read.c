/* Reads blobs. A request to remote storage costs as much as about a megabyte of data, so neighbors
 * in a pack are read together. */
#include <stdlib.h>

#include "base/integer.h"
#include "base/memory.h"
#include "src/node/repository/blobs/store.h"

#define TREE_WINDOW_BYTES ((uint64_t)512 << 10)
#define BATCH_BYTES       ((size_t)16 << 20)
#define BATCH_BLOBS_MAX   16384
#define GAP_BYTES_MAX     ((uint64_t)512 << 10) /* Read through a gap that is smaller. */

static struct storage_range range_of(const struct blob *blob)
{
    return (struct storage_range){blob->offset_bytes, blob->stored_bytes};
}

static uint64_t end_of(const struct blob *blob)
{
    return (uint64_t)blob->offset_bytes + blob->stored_bytes;
}

/* ---- Single blobs */

/* Returns the window that holds `blob`, or else the one that was used least recently. */
static struct tree_window *find_window(struct blob_store *store, const struct blob *blob,
                                       bool *ret_holds_blob)
{
    struct tree_window *oldest = store->windows;
    for (struct tree_window *at = store->windows; at < store->windows + TREE_WINDOWS_COUNT; at++) {
        *ret_holds_blob = id_equal(&at->pack, &store->packs[blob->pack].id) &&
                          at->offset_bytes <= blob->offset_bytes &&
                          end_of(blob) <= at->offset_bytes + at->data.size_bytes;
        if (*ret_holds_blob)
            return at;
        oldest = at->used_at < oldest->used_at ? at : oldest;
    }
    return oldest;
}

static int decode(struct blob_store *store, const struct blob *blob, const uint8_t *sealed,
                  struct buf *out, struct error *error)
{
    if (codec_decode_blob(&store->repository->codec, blob,
                          (struct bytes){sealed, blob->stored_bytes}, out))
        return 0;
    const struct id_text pack = id_text(&store->packs[blob->pack].id);
    return error_set(error, ERROR_CORRUPT, "%sdata/%.2s/%s is damaged", store->repository->prefix,
                     pack.text, pack.text);
}

static int read_through_window(struct blob_store *store, const struct blob *blob, struct buf *out,
                               struct error *error)
{
    bool holds_blob = false;
    const struct pack *pack = &store->packs[blob->pack];
    struct tree_window *window = find_window(store, blob, &holds_blob);
    window->used_at = ++store->window_uses_count;
    if (!holds_blob) {
        uint64_t start = blob->offset_bytes - blob->offset_bytes % TREE_WINDOW_BYTES;
        uint64_t end = start + TREE_WINDOW_BYTES;
        end = end < pack->size_bytes ? end : pack->size_bytes;
        end = end > end_of(blob) ? end : end_of(blob);
        window->pack = pack->id;
        window->offset_bytes = start;
        if (stored_read_range(store->repository, &pack->id,
                              (struct storage_range){start, end - start}, &window->data, error) < 0)
            return -1;
    }
    return decode(store, blob, window->data.data + (blob->offset_bytes - window->offset_bytes), out,
                  error);
}

static int read_directly(struct blob_store *store, const struct blob *blob, struct buf *out,
                         struct error *error)
{
    buf_auto_t sealed = BUF_INIT;
    int result = stored_read_range(store->repository, &store->packs[blob->pack].id, range_of(blob),
                                   &sealed, error);
    if (result == 0)
        result = decode(store, blob, sealed.data, out, error);
    return result;
}

/* Tries twice, because the damage may have happened in transit. */
static int read_copy(struct blob_store *store, const struct blob *blob, struct buf *out,
                     struct error *error)
{
    bool is_small_tree = blob->type == BLOB_TREE && blob->stored_bytes < TREE_WINDOW_BYTES;
    if (store->packs[blob->pack].state == PACK_OPEN)
        return error_set(error, ERROR_CORRUPT, "a blob has not been written yet");
    if ((is_small_tree ? read_through_window : read_directly)(store, blob, out, error) == 0 ||
        (error->code == ERROR_CORRUPT && read_directly(store, blob, out, error) == 0))
        return 0;
    if (error->code == ERROR_CORRUPT)
        store->packs[blob->pack].state = PACK_DAMAGED;
    return -1;
}

static int missing(const struct id *id, struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "blob %.8s is missing from the repository",
                     id_text(id).text);
}

static int read_any_copy(struct blob_store *store, enum blob_type type, const struct id *id,
                         struct buf *out, struct blob **ret_blob, struct error *error)
{
    size_t cursor = 0;
    struct blob *preferred = blob_store_find_intact(store, type, id), *blob = preferred;
    if (preferred == NULL)
        (void)missing(id, error);
    else if (read_copy(store, preferred, out, error) < 0)
        blob = NULL;
    while (blob == NULL) {
        if (error->code != ERROR_CORRUPT ||
            (blob = blob_store_find(store, type, id, &cursor)) == NULL)
            return -1;
        if (blob == preferred || read_copy(store, blob, out, error) < 0)
            blob = NULL;
    }
    if (ret_blob != NULL)
        *ret_blob = blob;
    return 0;
}

int blob_store_read(struct blob_store *store, enum blob_type type, const struct id *id,
                    struct buf *out, struct blob **ret_blob, struct error *error)
{
    out->limit_bytes = TREE_BYTES_MAX;
    if (repository_keep_alive(store->repository, error) < 0)
        return -1;
    if (read_any_copy(store, type, id, out, ret_blob, error) == 0)
        return 0;
    if (error->code != ERROR_CORRUPT || store->reloads_left == 0 ||
        blob_store_reload(store, error) < 0)
        return -1;
    return read_any_copy(store, type, id, out, ret_blob, error);
}

int blob_store_locate(struct blob_store *store, enum blob_type type, const struct id *id,
                      struct blob **ret_blob, struct error *error)
{
    if (blob_store_find(store, type, id, &(size_t){0}) == NULL && store->reloads_left > 0 &&
        blob_store_reload(store, error) < 0)
        return -1;
    *ret_blob = blob_store_find_intact(store, type, id);
    if (*ret_blob == NULL)
        *ret_blob = blob_store_find(store, type, id, &(size_t){0});
    return *ret_blob != NULL ? 0 : missing(id, error);
}

/* ---- Batches */

/* Holds copies, because the index may be reloaded. */
struct batch_item {
    struct id pack;
    struct blob blob;
    bool is_fetched;
    size_t sealed_at;
};

int blob_batch_add(struct blob_batch *batch, struct blob_store *store, const struct id *id,
                   uint32_t *ret_plain_bytes, struct error *error)
{
    struct blob *blob = NULL;
    if (blob_store_locate(store, BLOB_DATA, id, &blob, error) < 0)
        return -1;
    MEM_GROW(batch->items, batch->count, batch->capacity);
    batch->items[batch->count++] = (struct batch_item){store->packs[blob->pack].id, .blob = *blob};
    batch->stored_bytes += blob->stored_bytes;
    *ret_plain_bytes = blob->plain_bytes;
    return 0;
}

bool blob_batch_is_full(const struct blob_batch *batch)
{
    return batch->count >= BATCH_BLOBS_MAX || batch->stored_bytes >= BATCH_BYTES;
}

static int compare_locations(const void *left, const void *right)
{
    const struct batch_item *a = *(struct batch_item *const *)left;
    const struct batch_item *b = *(struct batch_item *const *)right;
    int order = id_compare(&a->pack, &b->pack);
    return order != 0 ? order : compare_u64(a->blob.offset_bytes, b->blob.offset_bytes);
}

/* Returns how many of the sorted `items` one request should fetch, and its range. */
static size_t plan_request(struct batch_item *const *items, size_t items_count,
                           struct storage_range *ret_range)
{
    uint64_t start = items[0]->blob.offset_bytes, end = end_of(&items[0]->blob);
    size_t count = 1;
    for (; count < items_count && id_equal(&items[count]->pack, &items[0]->pack); count++) {
        const struct blob *blob = &items[count]->blob;
        if (blob->offset_bytes > end + GAP_BYTES_MAX || end_of(blob) - start > BATCH_BYTES)
            break;
        end = end > end_of(blob) ? end : end_of(blob);
    }
    *ret_range = (struct storage_range){start, end - start};
    return count;
}

/* Leaves what is damaged to `blob_batch_read`. */
int blob_batch_fetch(struct blob_batch *batch, struct blob_store *store, struct error *error)
{
    buf_auto_t data = BUF_INIT;
    struct storage_range range;
    MEM_AUTO struct batch_item **sorted = MEM_NEW_ARRAY(struct batch_item *, batch->count + 1);
    int result = 0;
    for (size_t i = 0; i < batch->count; i++)
        sorted[i] = &batch->items[i];
    qsort(sorted, batch->count, sizeof(*sorted), compare_locations);
    for (size_t at = 0, count = 0; at < batch->count && result == 0; at += count) {
        count = plan_request(sorted + at, batch->count - at, &range);
        if (stored_read_range(store->repository, &sorted[at]->pack, range, &data, error) < 0) {
            result = error->code == ERROR_CORRUPT ? 0 : -1;
            continue;
        }
        for (struct batch_item **item = sorted + at; item < sorted + at + count; item++) {
            const struct blob *blob = &(*item)->blob;
            (*item)->sealed_at = batch->sealed.size_bytes;
            buf_append(&batch->sealed, data.data + (blob->offset_bytes - range.offset_bytes),
                       blob->stored_bytes);
            (*item)->is_fetched = !batch->sealed.overflowed;
        }
    }
    return result;
}

const struct id *blob_batch_id(const struct blob_batch *batch, size_t position)
{
    return &batch->items[position].blob.id;
}

int blob_batch_read(const struct blob_batch *batch, struct blob_store *store, size_t position,
                    struct buf *out, struct error *error)
{
    const struct batch_item *item = &batch->items[position];
    if (repository_keep_alive(store->repository, error) < 0)
        return -1;
    if (item->is_fetched &&
        codec_decode_blob(
            &store->repository->codec, &item->blob,
            (struct bytes){batch->sealed.data + item->sealed_at, item->blob.stored_bytes}, out))
        return 0;
    if (blob_store_read(store, BLOB_DATA, &item->blob.id, out, NULL, error) < 0)
        return -1;
    if (out->size_bytes != item->blob.plain_bytes)
        return error_set(error, ERROR_CORRUPT, "the index has the wrong size for a blob");
    return 0;
}

void blob_batch_clear(struct blob_batch *batch)
{
    batch->count = batch->stored_bytes = 0;
    buf_clear(&batch->sealed);
}

void blob_batch_fini(struct blob_batch *batch)
{
    mem_free(batch->items);
    buf_fini(&batch->sealed);
}
