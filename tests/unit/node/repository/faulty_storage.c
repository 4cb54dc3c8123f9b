#include "tests/unit/node/repository/faulty_storage.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"

/* Returns the fault of the next operation. */
static enum fault begin(struct faulty_storage *faulty)
{
    size_t at = faulty->operations_count++;
    if (faulty->fault >= FAULT_CRASH ? at < faulty->fault_at : at != faulty->fault_at)
        return FAULT_NONE;
    if (faulty->fault == FAULT_CANCEL)
        atomic_store(&faulty->cancelled, true);
    return faulty->fault;
}

static bool is_prevented(enum fault fault)
{
    return fault == FAULT_ERROR || fault == FAULT_CRASH;
}

static int finish(enum fault fault, struct error *error)
{
    return is_prevented(fault) || fault == FAULT_AMBIGUOUS
               ? error_set(error, ERROR_UNAVAILABLE, "injected")
               : 0;
}

struct faulty_file *faulty_storage_find(struct faulty_storage *storage, const char *part,
                                        size_t nth)
{
    for (size_t i = 0; i < storage->files_count; i++)
        if (strstr(storage->files[i].path, part) != NULL && nth-- == 0)
            return &storage->files[i];
    return NULL;
}

void faulty_storage_delete(struct faulty_storage *storage, struct faulty_file *file)
{
    buf_fini(&file->contents);
    memmove(file, file + 1,
            (size_t)(&storage->files[--storage->files_count] - file) * sizeof(*file));
}

static struct buf *create(struct faulty_storage *faulty, const char *path, struct bytes contents)
{
    struct faulty_file *file = faulty_storage_find(faulty, path, 0);
    if (file != NULL)
        faulty_storage_delete(faulty, file);
    ASSERT(faulty->files_count < FAULTY_FILES_MAX);
    file = &faulty->files[faulty->files_count++];
    TEXT_COPY(file->path, path);
    file->contents = BUF_INIT;
    buf_append_bytes(&file->contents, contents);
    return &file->contents;
}

static int faulty_read(struct storage *storage, const char *path, struct storage_range range,
                       struct buf *out, struct error *error)
{
    struct faulty_storage *faulty = (struct faulty_storage *)storage;
    enum fault fault = begin(faulty);
    const struct faulty_file *file = faulty_storage_find(faulty, path, 0);
    buf_clear(out);
    if (finish(fault, error) < 0)
        return -1;
    if (file == NULL || fault == FAULT_LOST)
        return error_set(error, ERROR_NOT_FOUND, "%s does not exist", path);
    if (range.offset_bytes + range.size_bytes > file->contents.size_bytes)
        return error_set(error, ERROR_CORRUPT, "%s is too short", path);
    buf_append(out, file->contents.data + range.offset_bytes,
               range.size_bytes > 0 ? range.size_bytes : file->contents.size_bytes);
    if (fault == FAULT_CORRUPT || (fault == FAULT_GARBLED && strstr(path, "/data/") != NULL))
        out->data[out->size_bytes / 2] ^= 1;
    return 0;
}

static int faulty_write(struct storage *storage, const char *path, struct bytes contents,
                        bool may_use_reserve, struct error *error)
{
    struct faulty_storage *faulty = (struct faulty_storage *)storage;
    enum fault fault = begin(faulty);
    if (fault == FAULT_FULL)
        return error_set(error, ERROR_NO_SPACE, "injected");
    if (is_prevented(fault) || fault == FAULT_LOST)
        return finish(fault, error);
    struct buf *stored = create(faulty, path, contents);
    if (fault == FAULT_CORRUPT) {
        stored->data[stored->size_bytes / 2] ^= 1;
        faulty->has_corrupted_pack = !may_use_reserve;
    }
    return finish(fault, error);
}

static int faulty_remove(struct storage *storage, const char *path, struct error *error)
{
    struct faulty_storage *faulty = (struct faulty_storage *)storage;
    enum fault fault = begin(faulty);
    struct faulty_file *file = faulty_storage_find(faulty, path, 0);
    if (faulty->undeletable != NULL && strstr(path, faulty->undeletable) != NULL)
        return error_set(error, ERROR_DENIED, "refused");
    if (file != NULL && !is_prevented(fault) && fault != FAULT_LOST)
        faulty_storage_delete(faulty, file);
    return finish(fault, error);
}

static int faulty_list(struct storage *storage, const struct storage_listing *listing,
                       struct error *error)
{
    struct faulty_storage *faulty = (struct faulty_storage *)storage;
    enum fault fault = begin(faulty);
    bool omits_next = fault == FAULT_LOST;
    for (size_t i = faulty->files_count; i-- > 0 && !is_prevented(fault);) {
        const struct faulty_file *file = &faulty->files[i];
        if (!string_has_prefix(file->path, listing->path))
            continue;
        const struct storage_entry entry = {.name = file->path + strlen(listing->path) + 1,
                                            .size_bytes = file->contents.size_bytes +
                                                          (fault == FAULT_CORRUPT),
                                            .modified_ms = wall_now_ms() + i};
        if (!omits_next && listing->visit(listing->context, &entry, error) < 0)
            return -1;
        omits_next = false;
    }
    return finish(fault, error);
}

static void clear(struct faulty_storage *faulty)
{
    while (faulty->files_count > 0)
        buf_fini(&faulty->files[--faulty->files_count].contents);
}

static void faulty_close(struct storage *storage)
{
    clear((struct faulty_storage *)storage);
    mem_free(storage);
}

struct faulty_storage *faulty_storage_new(void)
{
    static const struct storage_backend backend = {faulty_read, faulty_write, faulty_remove,
                                                   faulty_list, faulty_close};
    struct faulty_storage *faulty = MEM_NEW(struct faulty_storage);
    faulty->storage = (struct storage){&backend, &faulty->cancelled};
    return faulty;
}

void faulty_storage_copy(const struct faulty_storage *from, struct faulty_storage *to)
{
    clear(to);
    to->has_corrupted_pack = false;
    for (size_t i = 0; i < from->files_count; i++)
        (void)create(to, from->files[i].path, bytes_of_buf(&from->files[i].contents));
}

void faulty_storage_plan(struct faulty_storage *storage, enum fault fault, size_t fault_at)
{
    storage->fault = fault;
    storage->fault_at = fault_at;
    storage->operations_count = 0;
    atomic_store(&storage->cancelled, false);
}
