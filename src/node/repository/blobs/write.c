/* Collects new blobs in packs. The format requires separate packs for trees and data. */
#include "base/bytes.h"
#include "base/memory.h"
#include "src/node/repository/blobs/store.h"

#define PACK_BLOBS_MAX 10000 /* Keeps a pack's part of an index file below 2 MiB. */
/* A backup saves the index after this much, so that its successor can reuse the data if it fails.
 */
#define UNSAVED_PACKS_MAX 16
#define UNSAVED_BLOBS_MAX 20000

static int verify_pack(struct blob_store *store, const struct id *id, struct buf *scratch,
                       struct error *error)
{
    if (stored_read(store->repository, STORED_PACK, id, scratch, error) == 0)
        return 0;
    error->code = is_damage(error) ? ERROR_CORRUPT : error->code;
    return error_prefix(error, "cannot verify a new pack");
}

static int write_pack(struct blob_store *store, struct open_pack *open, struct error *error)
{
    struct repository *repository = store->repository;
    struct pack *pack = &store->packs[open->position];
    struct pack_blobs blobs = {.items = NULL};
    if (store->packs_count > STORED_PACKS_MAX)
        return error_set(error, ERROR_LIMIT, "the repository has %d packs; keep fewer snapshots",
                         STORED_PACKS_MAX);
    blob_store_list_pack(store, pack, &blobs);
    pack_append_header(&repository->codec.key, &blobs, &open->data);
    pack_blobs_fini(&blobs);
    ASSERT(!open->data.overflowed);
    pack->size_bytes = open->data.size_bytes;
    if (repository_keep_alive(repository, error) < 0 ||
        stored_write(repository, STORED_PACK, bytes_of_buf(&open->data), &pack->id, error) < 0 ||
        (store->verifies_packs && verify_pack(store, &pack->id, &open->data, error) < 0))
        return -1;
    pack->state = PACK_INTACT;
    pack->needs_saving = true;
    store->unsaved_packs_count++;
    store->unsaved_blobs_count += pack->blobs_count;
    buf_clear(&open->data);
    return 0;
}

static struct open_pack *open_pack(struct blob_store *store, enum blob_type type)
{
    struct open_pack *open = &store->open[type];
    if (open->data.size_bytes == 0) {
        MEM_GROW(store->packs, store->packs_count, store->packs_capacity);
        open->position = (uint32_t)store->packs_count++;
        open->data.limit_bytes = PACK_BYTES_MAX;
        store->packs[open->position] = (struct pack){.state = PACK_OPEN};
    }
    return open;
}

/* Indexes a blob that has been appended to `open`, and writes the pack if it is full. */
static int finish_blob(struct blob_store *store, struct open_pack *open, const struct blob *blob,
                       struct error *error)
{
    if (blob_store_index(store, open->position, blob, error) < 0)
        return -1;
    bool is_full = open->data.size_bytes >= PACK_TARGET_BYTES ||
                   store->packs[open->position].blobs_count == PACK_BLOBS_MAX;
    return is_full ? write_pack(store, open, error) : 0;
}

int blob_store_add(struct blob_store *store, enum blob_type type, struct bytes plain,
                   struct id *ret_id, struct error *error)
{
    struct blob blob = {.id = id_of(plain), .type = (uint8_t)type};
    *ret_id = blob.id;
    if (blob_store_find_intact(store, type, &blob.id) != NULL)
        return 0;
    struct open_pack *open = open_pack(store, type);
    codec_encode_blob(&store->repository->codec, plain, &open->data, &blob);
    if (finish_blob(store, open, &blob, error) < 0)
        return -1;
    bool is_due = store->unsaved_packs_count >= UNSAVED_PACKS_MAX ||
                  store->unsaved_blobs_count >= UNSAVED_BLOBS_MAX;
    return is_due ? blob_store_save_index(store, error) : 0;
}

int blob_store_copy(struct blob_store *store, const struct blob *blob, struct bytes pack,
                    struct error *error)
{
    struct blob copy = *blob;
    struct open_pack *open = open_pack(store, blob->type);
    copy.offset_bytes = (uint32_t)open->data.size_bytes;
    buf_append(&open->data, pack.data + blob->offset_bytes, blob->stored_bytes);
    return finish_blob(store, open, &copy, error);
}

int blob_store_flush(struct blob_store *store, struct error *error)
{
    for (size_t i = 0; i < BLOB_TYPES_COUNT; i++)
        if (store->open[i].data.size_bytes > 0 && write_pack(store, &store->open[i], error) < 0)
            return -1;
    return 0;
}
