/* Lists, reads and writes the stored files, and verifies them. */
#include "src/node/repository/files.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"

#define SMALL_BYTES_MAX ((size_t)1 << 20)
/* Reading a pack's end shows that the pack exists and has at least the right size. */
#define PACK_END_BYTES 16

static const struct {
    const char *directory;
    size_t size_bytes_max, count_max;
} types[] = {
    [STORED_CONFIG] = {"config", SMALL_BYTES_MAX, 1},
    [STORED_KEY] = {"keys", SMALL_BYTES_MAX, 20}, /* restic tries no more either. */
    [STORED_LOCK] = {"locks", SMALL_BYTES_MAX, 10000},
    [STORED_SNAPSHOT] = {"snapshots", SMALL_BYTES_MAX, REPOSITORY_SNAPSHOTS_MAX},
    [STORED_INDEX] = {"index", BUF_LIMIT_BYTES_DEFAULT, 100000},
    [STORED_PACK] = {"data", PACK_BYTES_MAX, STORED_PACKS_MAX},
};

struct path {
    char text[STORAGE_FILE_PATH_BYTES];
};

static struct path path_of(const struct repository *repository, enum stored_type type,
                           const struct id *id)
{
    struct path path;
    const char *prefix = repository->prefix, *directory = types[type].directory;
    if (type == STORED_CONFIG || id == NULL)
        TEXT_FORMAT(path.text, "%s%s", prefix, directory);
    else if (type == STORED_PACK)
        TEXT_FORMAT(path.text, "%s%s/%02x/%s", prefix, directory, id->bytes[0], id_text(id).text);
    else
        TEXT_FORMAT(path.text, "%s%s/%s", prefix, directory, id_text(id).text);
    return path;
}

/* ---- Listing */

struct collector {
    const struct repository *repository;
    enum stored_type type;
    size_t directory_bytes;
    struct stored_files files;
};

/* Ignores what restic would not have put there. */
static int collect(void *context, const struct storage_entry *entry, struct error *error)
{
    struct collector *collector = context;
    struct stored_files *files = &collector->files;
    struct stored_file file = {.size_bytes = entry->size_bytes, .modified_ms = entry->modified_ms};
    const char *slash = strrchr(entry->name, '/');
    if (entry->is_directory ||
        !id_parse(bytes_of_string(slash != NULL ? slash + 1 : entry->name), &file.id))
        return 0;
    const struct path path = path_of(collector->repository, collector->type, &file.id);
    if (!string_equal(path.text + collector->directory_bytes + 1, entry->name))
        return 0;
    if (files->count == types[collector->type].count_max)
        return error_set(error, ERROR_LIMIT, "the repository has more than %zu files in %s/",
                         files->count, types[collector->type].directory);
    MEM_GROW(files->items, files->count, files->capacity);
    files->items[files->count++] = file;
    return 0;
}

int stored_list(struct repository *repository, enum stored_type type,
                struct stored_files *ret_files, struct error *error)
{
    struct storage *storage = repository->storage;
    const struct path path = path_of(repository, type, NULL);
    struct collector collector = {repository, type, strlen(path.text), {.items = NULL}};
    struct stored_files *files = &collector.files;
    const struct storage_listing listing = {path.text, type == STORED_PACK, collect, &collector};
    if (storage_check_cancelled(storage, error) < 0 ||
        storage->backend->list(storage, &listing, error) < 0) {
        stored_files_fini(files);
        return -1;
    }
    if (files->count > 0)
        qsort(files->items, files->count, sizeof(*files->items), id_compare);
    size_t unique_count = 0;
    for (size_t i = 0; i < files->count; i++)
        if (i == 0 || !id_equal(&files->items[i].id, &files->items[unique_count - 1].id))
            files->items[unique_count++] = files->items[i];
    files->count = unique_count;
    const int fill_percent = (int)(files->count * 100 / types[type].count_max);
    if (type != STORED_KEY && fill_percent > repository->fill_percent)
        repository->fill_percent = fill_percent;
    *ret_files = *files;
    return 0;
}

int repository_fill_percent(const struct repository *repository)
{
    return repository->fill_percent;
}

void stored_files_fini(struct stored_files *files)
{
    mem_free(files->items);
    *files = (struct stored_files){.items = NULL};
}

/* ---- Reading */

static int read_once(struct repository *repository, const struct path *path,
                     struct storage_range range, struct buf *out, struct error *error)
{
    struct storage *storage = repository->storage;
    buf_clear(out);
    if (storage_check_cancelled(storage, error) < 0 ||
        storage->backend->read(storage, path->text, range, out, error) < 0)
        return -1;
    repository->read_bytes += out->size_bytes;
    return 0;
}

static int read_verified(struct repository *repository, enum stored_type type, const struct id *id,
                         struct buf *out, struct error *error)
{
    const struct path path = path_of(repository, type, id);
    if (read_once(repository, &path, (struct storage_range){0, 0}, out, error) < 0)
        return -1;
    const struct id actual = id_of(bytes_of_buf(out));
    if (type != STORED_CONFIG && !id_equal(&actual, id))
        return error_set(error, ERROR_CORRUPT, "%s is damaged", path.text);
    return 0;
}

int stored_read(struct repository *repository, enum stored_type type, const struct id *id,
                struct buf *out, struct error *error)
{
    out->limit_bytes = types[type].size_bytes_max;
    if (read_verified(repository, type, id, out, error) == 0)
        return 0;
    /* The damage may have happened in transit. */
    return error->code == ERROR_CORRUPT ? read_verified(repository, type, id, out, error) : -1;
}

int stored_read_range(struct repository *repository, const struct id *id,
                      struct storage_range range, struct buf *out, struct error *error)
{
    const struct path path = path_of(repository, STORED_PACK, id);
    out->limit_bytes = range.size_bytes;
    if (read_once(repository, &path, range, out, error) == 0)
        return 0;
    return error->code == ERROR_NOT_FOUND
               ? error_set(error, ERROR_CORRUPT, "%s is missing", path.text)
               : -1;
}

int stored_read_document(struct repository *repository, enum stored_type type, const struct id *id,
                         struct buf *json, struct error *error)
{
    buf_auto_t sealed = BUF_INIT;
    json->limit_bytes = types[type].size_bytes_max;
    int result = stored_read(repository, type, id, &sealed, error);
    if (result == 0 && !codec_decode_document(&repository->codec, bytes_of_buf(&sealed), json))
        result = error_set(error, ERROR_CORRUPT, "%s does not belong to this repository",
                           path_of(repository, type, id).text);
    return result;
}

/* ---- Writing */

static int read_back(struct repository *repository, enum stored_type type, const struct id *id,
                     struct bytes contents, struct error *error)
{
    buf_auto_t stored = BUF_INIT;
    const struct storage_range end = {contents.size_bytes - PACK_END_BYTES, PACK_END_BYTES};
    if (type == STORED_PACK)
        contents = (struct bytes){contents.data + end.offset_bytes, end.size_bytes};
    int result = type == STORED_PACK ? stored_read_range(repository, id, end, &stored, error)
                                     : stored_read(repository, type, id, &stored, error);
    if (result < 0 ? is_damage(error) : !bytes_equal(contents, bytes_of_buf(&stored)))
        result =
            error_set(error, ERROR_CORRUPT, "the storage accepted %s but did not keep it intact",
                      path_of(repository, type, id).text);
    return result;
}

int stored_write(struct repository *repository, enum stored_type type, struct bytes contents,
                 struct id *ret_id, struct error *error)
{
    struct storage *storage = repository->storage;
    struct error ignored = ERROR_INIT;
    const struct id id = id_of(contents);
    const struct path path = path_of(repository, type, &id);
    if (storage_check_cancelled(storage, error) < 0)
        return -1;
    if (storage->backend->write(storage, path.text, contents, type != STORED_PACK, error) < 0 ||
        read_back(repository, type, &id, contents, error) < 0) {
        /* Another process may have written the config. Any other name is ours alone. */
        if (type != STORED_CONFIG)
            (void)storage->backend->remove(storage, path.text, &ignored);
        return -1;
    }
    repository->written_bytes += contents.size_bytes;
    *ret_id = id;
    return 0;
}

int stored_write_document(struct repository *repository, enum stored_type type,
                          const struct buf *json, struct id *ret_id, struct error *error)
{
    buf_auto_t sealed = BUF_INIT;
    codec_encode_document(&repository->codec, bytes_of_buf(json), &sealed);
    return json->overflowed || sealed.overflowed || json->size_bytes >= types[type].size_bytes_max
               ? error_set(error, ERROR_LIMIT, "a file in %s/ would be too large",
                           types[type].directory)
               : stored_write(repository, type, bytes_of_buf(&sealed), ret_id, error);
}

int stored_remove(struct repository *repository, enum stored_type type, const struct id *id,
                  struct error *error)
{
    struct storage *storage = repository->storage;
    if (type != STORED_LOCK && storage_check_cancelled(storage, error) < 0)
        return -1;
    if (type != STORED_LOCK && repository->lock.is_held && repository->lock.overrides_stale)
        return error_set(error, ERROR_DENIED, "the storage refuses to delete stale locks");
    return storage->backend->remove(storage, path_of(repository, type, id).text, error);
}
