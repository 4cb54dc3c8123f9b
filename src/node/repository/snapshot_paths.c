/* Finds a path in a snapshot, and reads single files. */
#include "src/node/repository/snapshot_paths.h"

#include <stdio.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

/* Enough for several prunes during one long restore. */
#define RELOADS_MAX 8

int origin_read_tree(struct origin *origin, struct id id, struct tree_blob *tree,
                     struct error *error)
{
    if (blob_store_read(&origin->store, BLOB_TREE, &id, &tree->text, NULL, error) < 0)
        return -1;
    return tree_blob_parse(tree) ? 0 : tree_blob_malformed(error);
}

static int descend(struct origin *origin, const char *path, struct error *error)
{
    for (const char *at = path + strspn(path, "/"); *at != '\0'; at += strspn(at, "/")) {
        char name[NAME_MAX + 2];
        size_t name_bytes = strcspn(at, "/");
        TEXT_FORMAT(name, "%.*s", (int)name_bytes, at);
        at += name_bytes;
        bool is_directory = S_ISDIR(origin->entry.status.st_mode);
        if (is_directory &&
            origin_read_tree(origin, origin->entry.subtree, &origin->tree, error) < 0)
            return -1;
        size_t position = tree_blob_find(&origin->tree, name);
        if (!is_directory || position == origin->tree.count)
            return error_set(error, ERROR_NOT_FOUND, "the snapshot does not contain %s", path);
        if (!tree_blob_get(&origin->tree, position, &origin->entry))
            return tree_blob_malformed(error);
    }
    return 0;
}

int origin_open(struct origin *origin, struct repository *repository, const char *snapshot_id,
                const char *path, mode_t type, struct error *error)
{
    struct snapshot_root root;
    struct id id;
    tree_blob_init(&origin->tree);
    if (snapshot_parse_id(snapshot_id, &id, error) < 0 ||
        snapshot_read_root(repository, &id, &root, error) < 0 ||
        blob_store_load(&origin->store, repository, error) < 0)
        return -1;
    origin->store.reloads_left = RELOADS_MAX;
    origin->entry.status.st_mode = S_IFDIR;
    origin->entry.subtree = root.tree;
    if (descend(origin, path, error) < 0)
        return -1;
    if (origin->entry.name[0] == '\0' || (origin->entry.status.st_mode & S_IFMT) != type)
        return error_set(error, ERROR_INVALID, "\"%s\" is not a %s in the snapshot", path,
                         S_ISDIR(type) ? "directory" : "regular file");
    return 0;
}

void origin_fini(struct origin *origin)
{
    tree_blob_fini(&origin->tree);
    blob_store_fini(&origin->store);
}

int origin_add_next_blob(struct origin *origin, struct blob_batch *batch,
                         struct json_cursor *content, uint32_t *ret_plain_bytes,
                         struct error *error)
{
    struct bytes item;
    struct id id;
    if (!json_scan_next(content, &item))
        return content->is_malformed ? tree_blob_malformed(error) : 0;
    if (!json_scan_id(item, &id))
        return tree_blob_malformed(error);
    return blob_batch_add(batch, &origin->store, &id, ret_plain_bytes, error) < 0 ? -1 : 1;
}

/* ---- Files */

int repository_stream_file(struct repository *repository, const char *snapshot_id, const char *path,
                           int (*write)(void *context, struct bytes piece, struct error *error),
                           void *context, struct error *error)
{
    struct origin *origin = MEM_NEW(struct origin);
    struct blob_batch batch = {.items = NULL};
    buf_auto_t blob = BUF_INIT;
    uint32_t plain_bytes = 0;
    int more = origin_open(origin, repository, snapshot_id, path, S_IFREG, error) < 0 ? -1 : 1;
    struct json_cursor content =
        json_scan_array(more > 0 ? origin->entry.content : (struct bytes){NULL, 0});
    while (more > 0) {
        blob_batch_clear(&batch);
        while (more > 0 && !blob_batch_is_full(&batch))
            more = origin_add_next_blob(origin, &batch, &content, &plain_bytes, error);
        if (more >= 0 && blob_batch_fetch(&batch, &origin->store, error) < 0)
            more = -1;
        for (size_t i = 0; i < batch.count && more >= 0; i++)
            if (blob_batch_read(&batch, &origin->store, i, &blob, error) < 0 ||
                write(context, bytes_of_buf(&blob), error) < 0)
                more = -1;
    }
    blob_batch_fini(&batch);
    origin_fini(origin);
    mem_free(origin);
    return more;
}

static int append_piece(void *context, struct bytes piece, struct error *error)
{
    struct buf *out = context;
    buf_append_bytes(out, piece);
    return out->overflowed ? error_set(error, ERROR_LIMIT, "the file in the snapshot is too large")
                           : 0;
}

int repository_read_file(struct repository *repository, const char *snapshot_id, const char *path,
                         struct buf *out, struct error *error)
{
    return repository_stream_file(repository, snapshot_id, path, append_piece, out, error);
}
