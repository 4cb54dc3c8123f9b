/* Restores a directory. It becomes the stream of records that `dirtree_receive`
 * expects, which confines it to the target.
 *
 * The stream is planned ahead by one batch of blobs, across files and directories, so that small
 * files do not cost one request each. */
#include "base/bytes.h"
#include "base/memory.h"
#include "dirtree/stream.h"
#include "src/node/dirtree/record.h"
#include "src/node/repository/hard_links.h"
#include "src/node/repository/snapshot_paths.h"

#define PLAN_BYTES ((size_t)4 << 20) /* Planning pauses at this size of metadata. */
#define DEPTH_MAX  65537             /* What the walker of a backup can reach. */

/* ---- Planning */

struct level {
    struct tree_blob tree;
    size_t position; /* Of the entry that is being restored, or is next. */
};

/* Where a blob of the batch belongs. */
struct placement {
    size_t records_bytes; /* The size of the metadata that precedes it. */
    uint64_t offset_bytes;
};

struct restore {
    struct origin origin;
    struct level *levels;
    size_t depth, levels_capacity, trees_bytes;
    struct linked_files links;
    /* The entry that is being planned. */
    struct tree_entry entry;
    bool is_in_file;
    struct json_cursor content;
    uint64_t file_bytes, link_number;
    /* The plan, and how much of it has been sent. */
    struct buf records;
    struct blob_batch batch;
    struct placement *placements;
    size_t placements_capacity, sent_blobs_count, sent_records_bytes;
    struct id zeros; /* The last blob that held only zeros. */
    struct buf piece, scratch;
};

/* Completes `entry`, and moves to the next one in its directory. */
static int plan_metadata(struct restore *restore, const struct tree_entry *entry,
                         struct error *error)
{
    const struct stat *status = &entry->status;
    struct json_cursor attributes = json_scan_array(entry->attributes);
    struct buf *scratch = &restore->scratch, *records = &restore->records;
    struct bytes item;
    record_append(
        records,
        (struct record){RECORD_OWNER,
                        0,
                        {status->st_uid, status->st_gid, status->st_mode, restore->file_bytes}},
        NULL);
    while (json_scan_next(&attributes, &item)) {
        if (!tree_attribute_parse(item, scratch))
            return tree_blob_malformed(error);
        record_append(records, (struct record){RECORD_ATTRIBUTE, scratch->size_bytes, {0}},
                      scratch->data);
    }
    record_append(
        records,
        (struct record){RECORD_FINISH,
                        0,
                        {(uint64_t)status->st_atim.tv_sec, (uint64_t)status->st_atim.tv_nsec,
                         (uint64_t)status->st_mtim.tv_sec, (uint64_t)status->st_mtim.tv_nsec,
                         restore->link_number}},
        NULL);
    restore->file_bytes = restore->link_number = 0;
    restore->is_in_file = false;
    if (restore->depth > 0)
        restore->levels[restore->depth - 1].position++;
    return attributes.is_malformed || records->overflowed ? tree_blob_malformed(error) : 0;
}

static int push_level(struct restore *restore, const struct id *id, struct error *error)
{
    MEM_GROW(restore->levels, restore->depth, restore->levels_capacity);
    struct level *level = &restore->levels[restore->depth++];
    level->position = 0;
    tree_blob_init(&level->tree);
    if (origin_read_tree(&restore->origin, *id, &level->tree, error) < 0)
        return -1;
    restore->trees_bytes += level->tree.text.size_bytes;
    if (restore->depth > DEPTH_MAX || restore->trees_bytes > TREE_BYTES_MAX)
        return error_set(error, ERROR_LIMIT,
                         "the snapshot's directories are too large or too deep");
    return 0;
}

static int pop_level(struct restore *restore, struct error *error)
{
    struct level *level = &restore->levels[--restore->depth];
    restore->trees_bytes -= level->tree.text.size_bytes;
    tree_blob_fini(&level->tree);
    if (restore->depth > 0)
        return tree_blob_get(&level[-1].tree, level[-1].position, &restore->entry)
                   ? plan_metadata(restore, &restore->entry, error)
                   : tree_blob_malformed(error);
    if (plan_metadata(restore, &restore->origin.entry, error) < 0)
        return -1;
    record_append(&restore->records, (struct record){.type = RECORD_END}, NULL);
    return 0;
}

/* Returns 1 if the current entry is a new name for a file that has been planned. */
static int plan_link(struct restore *restore, struct error *error)
{
    const struct tree_entry *entry = &restore->entry;
    if (S_ISDIR(entry->status.st_mode) || entry->status.st_nlink <= 1)
        return 0;
    const struct linked_file *linked = linked_files_find(&restore->links, &entry->status);
    if (linked != NULL) {
        record_append(&restore->records,
                      (struct record){RECORD_LINK, strlen(entry->name), {linked->number}},
                      entry->name);
        restore->levels[restore->depth - 1].position++;
        return 1;
    }
    if (restore->links.count == DIRTREE_LINKED_FILES_MAX)
        return error_set(error, ERROR_LIMIT, "more than %zu files have hard links",
                         DIRTREE_LINKED_FILES_MAX);
    restore->link_number =
        linked_files_add(&restore->links, &entry->status, (struct bytes){NULL, 0})->number;
    return 0;
}

static int plan_entry(struct restore *restore, struct error *error)
{
    const struct level *level = &restore->levels[restore->depth - 1];
    const struct tree_entry *entry = &restore->entry;
    struct buf *payload = &restore->scratch;
    if (level->position == level->tree.count)
        return pop_level(restore, error);
    if (!tree_blob_get(&level->tree, level->position, &restore->entry))
        return tree_blob_malformed(error);
    int linked = plan_link(restore, error);
    if (linked != 0)
        return linked < 0 ? -1 : 0;
    buf_clear(payload);
    buf_append(payload, entry->name, strlen(entry->name) + 1);
    buf_append_text(payload, entry->target);
    record_append(&restore->records,
                  (struct record){RECORD_ENTRY,
                                  payload->size_bytes,
                                  {entry->status.st_mode, entry->status.st_rdev}},
                  payload->data);
    if (S_ISDIR(entry->status.st_mode))
        return push_level(restore, &entry->subtree, error);
    restore->is_in_file = S_ISREG(entry->status.st_mode);
    restore->content = json_scan_array(entry->content);
    return restore->is_in_file ? 0 : plan_metadata(restore, entry, error);
}

/* As in restic, the blobs determine a file's size. */
static int plan_content(struct restore *restore, struct error *error)
{
    uint32_t plain_bytes = 0;
    size_t position = restore->batch.count;
    int added = origin_add_next_blob(&restore->origin, &restore->batch, &restore->content,
                                     &plain_bytes, error);
    if (added <= 0)
        return added < 0 ? -1 : plan_metadata(restore, &restore->entry, error);
    MEM_GROW(restore->placements, position, restore->placements_capacity);
    restore->placements[position] =
        (struct placement){restore->records.size_bytes, restore->file_bytes};
    restore->file_bytes += plain_bytes;
    return 0;
}

static int plan(struct restore *restore, struct error *error)
{
    buf_clear(&restore->records);
    blob_batch_clear(&restore->batch);
    restore->sent_blobs_count = restore->sent_records_bytes = 0;
    while (restore->depth > 0 && restore->records.size_bytes < PLAN_BYTES &&
           !blob_batch_is_full(&restore->batch))
        if ((restore->is_in_file ? plan_content : plan_entry)(restore, error) < 0)
            return -1;
    return blob_batch_fetch(&restore->batch, &restore->origin.store, error);
}

/* ---- Sending */

/* Appends records for the parts of a blob that are not zeros. */
static void put_data(struct buf *out, struct bytes blob, uint64_t offset_bytes)
{
    size_t start = 0;
    for (size_t at = 0, size_bytes = 0; at < blob.size_bytes; at += size_bytes) {
        size_bytes = BLOCK_BYTES - (offset_bytes + at) % BLOCK_BYTES;
        size_bytes = size_bytes < blob.size_bytes - at ? size_bytes : blob.size_bytes - at;
        const uint8_t *block = blob.data + at;
        bool is_hole = block[0] == 0 && memcmp(block, block + 1, size_bytes - 1) == 0;
        size_t end = is_hole ? at : at + size_bytes;
        if (!is_hole && end < blob.size_bytes && end - start + BLOCK_BYTES <= RECORD_BYTES_MAX)
            continue;
        if (end > start)
            record_append(out, (struct record){RECORD_DATA, end - start, {offset_bytes + start}},
                          blob.data + start);
        start = at + size_bytes;
    }
}

static int send_blob(struct restore *restore, size_t position, struct error *error)
{
    const struct id *id = blob_batch_id(&restore->batch, position);
    if (id_equal(id, &restore->zeros))
        return 0;
    if (blob_batch_read(&restore->batch, &restore->origin.store, position, &restore->scratch,
                        error) < 0)
        return -1;
    put_data(&restore->piece, bytes_of_buf(&restore->scratch),
             restore->placements[position].offset_bytes);
    if (restore->piece.size_bytes == 0)
        restore->zeros = *id;
    return 0;
}

static int next_piece(void *context, struct bytes *ret_piece, struct error *error)
{
    struct restore *restore = context;
    *ret_piece = (struct bytes){.data = NULL};
    while (ret_piece->size_bytes == 0) {
        size_t position = restore->sent_blobs_count, sent_bytes = restore->sent_records_bytes;
        bool has_blob = position < restore->batch.count;
        size_t end =
            has_blob ? restore->placements[position].records_bytes : restore->records.size_bytes;
        if (repository_keep_alive(restore->origin.store.repository, error) < 0)
            return -1;
        if (sent_bytes < end) {
            *ret_piece = (struct bytes){restore->records.data + sent_bytes, end - sent_bytes};
            restore->sent_records_bytes = end;
        } else if (has_blob) {
            buf_clear(&restore->piece);
            if (send_blob(restore, restore->sent_blobs_count++, error) < 0)
                return -1;
            *ret_piece = bytes_of_buf(&restore->piece);
        } else if (restore->depth == 0) {
            break;
        } else if (plan(restore, error) < 0) {
            return -1;
        }
    }
    return 0;
}

int repository_restore(struct repository *repository,
                       const struct repository_restore_options *options, struct error *error)
{
    MEM_AUTO struct restore *restore = MEM_NEW(struct restore);
    const struct dirtree_receive_options receiving = {.source = {next_piece, restore},
                                                      .to_fd = options->to_fd,
                                                      .links_fd = options->links_fd,
                                                      .free_level = options->free_level};
    uint64_t unused_digest = 0;
    int result = origin_open(&restore->origin, repository, options->snapshot_id, options->path,
                             S_IFDIR, error);
    if (result == 0)
        result = push_level(restore, &restore->origin.entry.subtree, error);
    if (result == 0)
        result = dirtree_receive(&receiving, &unused_digest, error);
    for (size_t i = 0; i < restore->depth; i++)
        tree_blob_fini(&restore->levels[i].tree);
    mem_free(restore->levels);
    mem_free(restore->placements);
    buf_fini(&restore->records);
    buf_fini(&restore->piece);
    buf_fini(&restore->scratch);
    blob_batch_fini(&restore->batch);
    linked_files_fini(&restore->links);
    origin_fini(&restore->origin);
    return result;
}
