/* The parts of a storage that do not depend on its backend. */
#include <stdlib.h>
#include <string.h>

#include "base/compare.h"
#include "base/memory.h"
#include "src/node/repository/storage/backend.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

int storage_open(const struct storage_options *options, struct storage **ret_storage,
                 struct error *error)
{
    if ((options->directory != NULL ? storage_open_directory(options, ret_storage, error)
                                    : storage_open_s3(&options->s3, ret_storage, error)) < 0)
        return -1;
    (*ret_storage)->cancelled = options->cancelled;
    return 0;
}

void storage_close(struct storage *storage)
{
    if (storage != NULL)
        storage->backend->close(storage);
}

int storage_check_cancelled(const struct storage *storage, struct error *error)
{
    if (storage->cancelled != NULL && atomic_load(storage->cancelled))
        return error_set(error, ERROR_UNAVAILABLE, "canceled");
    return 0;
}

/* Returns the length of the component that starts `path`, or 0 if it is not valid. */
static size_t component_bytes(const char *path)
{
    size_t size_bytes = strspn(path, NAME_CHARACTERS);
    return size_bytes <= 2 && strspn(path, ".") == size_bytes ? 0 : size_bytes;
}

int storage_check_path(const char *path, struct error *error)
{
    const char *end = path + component_bytes(path);
    while (end > path && *end == '/' && component_bytes(end + 1) > 0)
        end += 1 + component_bytes(end + 1);
    if (*end == '\0' && end - path <= STORAGE_PATH_BYTES_MAX)
        return 0;
    return error_set(error, ERROR_INVALID,
                     "\"%.100s\" is not a valid path: use at most %d letters, digits, \".\", \"_\" "
                     "and \"-\", with \"/\" between names",
                     path, STORAGE_PATH_BYTES_MAX);
}

struct collector {
    struct storage_names names;
    size_t capacity;
};

static int collect_directory(void *context, const struct storage_entry *entry, struct error *error)
{
    struct collector *collector = context;
    struct storage_names *names = &collector->names;
    size_t size_bytes = component_bytes(entry->name);
    if (!entry->is_directory || size_bytes == 0 || entry->name[size_bytes] != '\0')
        return 0;
    if (names->count == STORAGE_NAMES_MAX)
        return error_set(error, ERROR_LIMIT, "the storage has more than %d directories",
                         STORAGE_NAMES_MAX);
    MEM_GROW(names->items, names->count, collector->capacity);
    names->items[names->count++] = mem_strdup(entry->name);
    return 0;
}

int storage_list_directories(struct storage *storage, const char *path,
                             struct storage_names *ret_names, struct error *error)
{
    struct collector collector = {.capacity = 0};
    const struct storage_listing listing = {
        .path = path, .visit = collect_directory, .context = &collector};
    if (storage_check_path(path, error) < 0 ||
        storage->backend->list(storage, &listing, error) < 0) {
        storage_names_fini(&collector.names);
        return -1;
    }
    if (collector.names.count > 0)
        qsort(collector.names.items, collector.names.count, sizeof(char *), compare_string_items);
    *ret_names = collector.names;
    return 0;
}

void storage_names_fini(struct storage_names *names)
{
    for (size_t i = 0; i < names->count; i++)
        mem_free(names->items[i]);
    mem_free(names->items);
    *names = (struct storage_names){.items = NULL};
}
