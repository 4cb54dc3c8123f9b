/* Walks the sources, and skips files that the parent snapshot has. */
#include "src/node/repository/archiver.h"

#include <sys/xattr.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/record.h"
#include "src/node/dirtree/walk.h"
#include "src/node/repository/chunker.h"
#include "src/node/repository/format/rfc3339.h"
#include "src/node/repository/format/tree.h"
#include "src/node/repository/hard_links.h"

/* The blob lists of hard-linked files are remembered up to this size, so that each is read once. */
#define LINK_NOTES_BYTES_MAX ((size_t)32 << 20)
/* The total length of a snapshot's files. It bounds the time that sparse files can take. */
#define SNAPSHOT_TIB_MAX 64

/* A directory on the path from the snapshot's root to the current entry. */
struct level {
    char *name;
    struct tree_blob tree;
    struct tree_blob parent; /* The same directory in the parent snapshot, or empty. */
    size_t below_bytes;      /* The largest sum of tree sizes along a path below it. */
};

struct archiver {
    struct blob_store *store;
    struct chunker chunker;
    struct linked_files links;
    struct level *levels;
    size_t depth, levels_capacity;
    size_t trees_bytes, parents_bytes; /* Sums over `levels`. */
    bool is_entry_pending;             /* A directory was visited, but has not been entered. */
    wall_ms_t parent_started_ms;
    struct repository_backup_result *result;
    struct error *error;
    bool has_failed; /* The walker's callbacks cannot return errors. */
    struct tree_entry entry, old_entry;
    struct buf attributes;
    char attribute_names[ATTRIBUTE_BYTES], attribute_value[ATTRIBUTE_BYTES];
};

static int too_large(struct archiver *archiver)
{
    return error_set(archiver->error, ERROR_LIMIT,
                     "a directory has too many entries or too much data for a backup");
}

/* ---- Levels */

static struct level *top(struct archiver *archiver)
{
    return &archiver->levels[archiver->depth - 1];
}

/* Fills `old_entry` with the entry `name` of the current directory in the parent snapshot. */
static bool find_old_entry(struct archiver *archiver, const char *name)
{
    const struct tree_blob *parent = &top(archiver)->parent;
    size_t position = tree_blob_find(parent, name);
    return position < parent->count && tree_blob_get(parent, position, &archiver->old_entry);
}

/* `parent_id` may be NULL. */
static int push_level(struct archiver *archiver, const char *name, const struct id *parent_id)
{
    MEM_GROW(archiver->levels, archiver->depth, archiver->levels_capacity);
    struct level *level = &archiver->levels[archiver->depth++];
    *level = (struct level){.name = mem_strdup(name)};
    tree_blob_init(&level->tree);
    tree_blob_init(&level->parent);
    if (parent_id == NULL)
        return 0;
    int result = blob_store_read(archiver->store, BLOB_TREE, parent_id, &level->parent.text, NULL,
                                 archiver->error);
    if (result < 0 || archiver->parents_bytes + level->parent.text.size_bytes > TREE_BYTES_MAX ||
        !tree_blob_parse(&level->parent))
        tree_blob_fini(&level->parent);
    archiver->parents_bytes += level->parent.text.size_bytes;
    return result < 0 && !is_damage(archiver->error) ? -1 : 0;
}

static int enter_directory(struct archiver *archiver, const char *name)
{
    bool existed = find_old_entry(archiver, name) && S_ISDIR(archiver->old_entry.status.st_mode);
    return push_level(archiver, name, existed ? &archiver->old_entry.subtree : NULL);
}

/* Stores the current directory's tree. Fails if a restore could not hold all trees on a path. */
static int pop_level(struct archiver *archiver, struct id *ret_id)
{
    struct level *level = &archiver->levels[--archiver->depth];
    buf_auto_t blob = {.limit_bytes = TREE_BYTES_MAX};
    archiver->parents_bytes -= level->parent.text.size_bytes;
    archiver->trees_bytes -= level->tree.text.size_bytes;
    tree_blob_fini(&level->parent);
    bool is_unique = tree_blob_encode(&level->tree, &blob);
    tree_blob_fini(&level->tree);
    mem_free(level->name);
    size_t path_bytes = blob.size_bytes + level->below_bytes;
    if (archiver->depth > 0 && path_bytes > top(archiver)->below_bytes)
        top(archiver)->below_bytes = path_bytes;
    int result = 0;
    if (!is_unique)
        result = error_set(archiver->error, ERROR_CONFLICT, "a name appears twice in a directory");
    else if (blob.overflowed || path_bytes > TREE_BYTES_MAX)
        result = too_large(archiver);
    else
        result = blob_store_add(archiver->store, BLOB_TREE, bytes_of_buf(&blob), ret_id,
                                archiver->error);
    return result;
}

/* ---- Entries */

static void begin_entry(struct archiver *archiver, const char *name, const struct stat *status)
{
    TEXT_COPY(archiver->entry.name, name);
    archiver->entry.status = *status;
    buf_clear(&archiver->attributes);
}

static int add_entry(struct archiver *archiver)
{
    struct tree_blob *tree = &top(archiver)->tree;
    size_t before_bytes = tree->text.size_bytes;
    archiver->entry.attributes = bytes_of_buf(&archiver->attributes);
    archiver->entry.content = bytes_of_buf(&archiver->chunker.content);
    tree_blob_add(tree, &archiver->entry);
    archiver->trees_bytes += tree->text.size_bytes - before_bytes;
    if (S_ISREG(archiver->entry.status.st_mode)) {
        archiver->result->files_count++;
        archiver->result->size_bytes += (uint64_t)archiver->entry.status.st_size;
    }
    if (archiver->result->size_bytes >> 40 >= SNAPSHOT_TIB_MAX)
        return error_set(archiver->error, ERROR_LIMIT, "the files are longer than %d TiB in total",
                         SNAPSHOT_TIB_MAX);
    if (tree->text.overflowed || archiver->attributes.overflowed ||
        archiver->trees_bytes > TREE_BYTES_MAX)
        return too_large(archiver);
    return repository_keep_alive(archiver->store->repository, archiver->error);
}

static int read_attributes(struct archiver *archiver, int dir_fd, const char *name)
{
    char path[RECORD_PATH_BYTES], *names = archiver->attribute_names;
    ssize_t names_bytes =
        llistxattr(record_path(dir_fd, name, path), names, sizeof(archiver->attribute_names));
    if (names_bytes < 0 && errno != ENOTSUP)
        return record_fail(archiver->error, errno, "list the extended attributes of", name);
    for (ssize_t at = 0; at < names_bytes; at += (ssize_t)strlen(names + at) + 1) {
        if (record_attribute_is_local(names + at))
            continue;
        ssize_t value_bytes = lgetxattr(path, names + at, archiver->attribute_value,
                                        sizeof(archiver->attribute_value));
        if (value_bytes < 0)
            return record_fail(archiver->error, errno, "read an extended attribute of", name);
        tree_attribute_append(
            &archiver->attributes, names + at,
            (struct bytes){(uint8_t *)archiver->attribute_value, (size_t)value_bytes});
    }
    if (archiver->attributes.size_bytes > 0)
        buf_append_byte(&archiver->attributes, ']');
    return 0;
}

static bool is_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static bool is_same_file(const struct stat *a, const struct stat *b)
{
    return a->st_mode == b->st_mode && a->st_ino == b->st_ino && a->st_size == b->st_size &&
           is_same_time(a->st_mtim, b->st_mtim) && is_same_time(a->st_ctim, b->st_ctim);
}

/* A file that changed just before the parent read it can have changed again with the same ctime.
 * File systems count in ticks of the kernel's timer, or in whole seconds. */
static bool is_unchanged(struct archiver *archiver, const struct tree_entry *entry)
{
    const struct timespec changed = entry->status.st_ctim;
    return rfc3339_to_ms(changed) + (changed.tv_nsec == 0 ? 2000 : 20) <=
               archiver->parent_started_ms &&
           find_old_entry(archiver, entry->name) &&
           is_same_file(&entry->status, &archiver->old_entry.status);
}

/* Fills the chunker's `content` if the current file need not be read. */
static bool reuse_content(struct archiver *archiver)
{
    const struct stat *status = &archiver->entry.status;
    const struct linked_file *linked = linked_files_find(&archiver->links, status);
    uint64_t size_bytes = (uint64_t)status->st_size;
    if (linked != NULL)
        return chunker_reuse(&archiver->chunker, (struct bytes){linked->note, linked->note_bytes},
                             size_bytes);
    return is_unchanged(archiver, &archiver->entry) &&
           chunker_reuse(&archiver->chunker, archiver->old_entry.content, size_bytes);
}

static int read_content(struct archiver *archiver, int fd)
{
    const struct tree_entry *entry = &archiver->entry;
    struct stat after;
    if (chunker_store_file(&archiver->chunker, fd, (uint64_t)entry->status.st_size, entry->name,
                           archiver->error) < 0)
        return -1;
    errno = EBUSY; /* Reported if the file has changed. */
    if (fstat(fd, &after) < 0 || !is_same_file(&entry->status, &after))
        return record_fail(archiver->error, errno, "get a stable copy of", entry->name);
    const struct bytes content = bytes_of_buf(&archiver->chunker.content);
    if (after.st_nlink > 1 && linked_files_find(&archiver->links, &after) == NULL &&
        archiver->links.notes_bytes + content.size_bytes <= LINK_NOTES_BYTES_MAX &&
        after.st_size > 0)
        (void)linked_files_add(&archiver->links, &after, content);
    return 0;
}

static int store_file(struct archiver *archiver, int dir_fd, const char *name)
{
    struct stat status;
    if (reuse_content(archiver))
        return 0;
    fd_auto_t fd = open_file_or_directory(dir_fd, name, &status);
    if (fd < 0)
        return record_fail(archiver->error, errno, "open", name);
    (void)fcntl(fd, F_SETFL, O_NOATIME);
    return read_content(archiver, fd);
}

/* Stores anything but a directory. */
static int store_entry(struct archiver *archiver, int dir_fd, const char *name,
                       const struct stat *status)
{
    char *target = archiver->entry.target;
    begin_entry(archiver, name, status);
    ssize_t length = S_ISLNK(status->st_mode) ? readlinkat(dir_fd, name, target, PATH_MAX - 1) : 0;
    if (length < 0)
        return record_fail(archiver->error, errno, "read", name);
    target[length] = '\0';
    if ((S_ISREG(status->st_mode) && store_file(archiver, dir_fd, name) < 0) ||
        read_attributes(archiver, dir_fd, name) < 0)
        return -1;
    return add_entry(archiver);
}

static int leave_directory(struct archiver *archiver, int dir_fd)
{
    struct stat status;
    if (fstat(dir_fd, &status) < 0)
        return record_fail(archiver->error, errno, "examine", top(archiver)->name);
    begin_entry(archiver, top(archiver)->name, &status);
    if (read_attributes(archiver, dir_fd, ".") < 0 ||
        pop_level(archiver, &archiver->entry.subtree) < 0)
        return -1;
    return add_entry(archiver);
}

/* ---- The walk */

static bool visit(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct archiver *archiver = context;
    if (archiver->has_failed || archiver->is_entry_pending)
        return false;
    archiver->is_entry_pending = S_ISDIR(status->st_mode);
    archiver->has_failed =
        !S_ISDIR(status->st_mode) && store_entry(archiver, dir_fd, name, status) < 0;
    return !archiver->has_failed;
}

static void enter(void *context, const char *name)
{
    struct archiver *archiver = context;
    archiver->is_entry_pending = false;
    archiver->has_failed = enter_directory(archiver, name) < 0;
}

static void leave(void *context, int dir_fd)
{
    struct archiver *archiver = context;
    archiver->has_failed = archiver->has_failed || leave_directory(archiver, dir_fd) < 0;
}

static int store_directory(struct archiver *archiver, const struct repository_source *source)
{
    const struct tree_visitor visitor = {visit, enter, leave, archiver};
    if (enter_directory(archiver, source->name) < 0)
        return -1;
    int fd = open_beneath(source->fd, ".", O_DIRECTORY);
    bool is_complete =
        fd >= 0 && tree_walk(fd, UINT64_MAX, &visitor) && !archiver->is_entry_pending;
    if (archiver->has_failed)
        return -1;
    if (!is_complete)
        return error_set(archiver->error, ERROR_IO,
                         "a directory cannot be read, is a mount point, or is nested too deeply");
    return leave_directory(archiver, source->fd);
}

static int store_source(struct archiver *archiver, const struct repository_source *source,
                        wall_ms_t time_ms)
{
    struct stat status = {.st_mode = S_IFREG | 0600, .st_mtim = rfc3339_from_ms(time_ms)};
    if (source->contents.data == NULL && fstat(source->fd, &status) < 0)
        return record_fail(archiver->error, errno, "examine", source->name);
    if (S_ISDIR(status.st_mode))
        return store_directory(archiver, source);
    if (!S_ISREG(status.st_mode))
        return error_set(archiver->error, ERROR_INVALID, "%s is not a regular file", source->name);
    begin_entry(archiver, source->name, &status);
    int result = 0;
    uint64_t size_bytes = (uint64_t)status.st_size;
    if (source->contents.data != NULL)
        result = chunker_store_bytes(&archiver->chunker, source, &size_bytes, archiver->error);
    else if (!reuse_content(archiver))
        result = read_content(archiver, source->fd);
    archiver->entry.status.st_size = (off_t)size_bytes;
    return result < 0 ? -1 : add_entry(archiver);
}

static void archiver_free(struct archiver *archiver)
{
    for (size_t i = 0; i < archiver->depth; i++) {
        mem_free(archiver->levels[i].name);
        tree_blob_fini(&archiver->levels[i].tree);
        tree_blob_fini(&archiver->levels[i].parent);
    }
    mem_free(archiver->levels);
    buf_fini(&archiver->attributes);
    linked_files_fini(&archiver->links);
    chunker_fini(&archiver->chunker);
    mem_free(archiver);
}

int archiver_store(struct blob_store *store, const struct repository_backup_options *options,
                   const struct snapshot_root *parent, struct repository_backup_result *result,
                   struct id *ret_tree, struct error *error)
{
    struct archiver *archiver = MEM_NEW(struct archiver);
    archiver->store = archiver->chunker.store = store;
    archiver->result = result;
    archiver->error = error;
    archiver->parent_started_ms = parent != NULL ? rfc3339_to_ms(parent->started) : 0;
    int status = push_level(archiver, "", parent != NULL ? &parent->tree : NULL);
    for (size_t i = 0; i < options->sources_count && status == 0; i++)
        status = store_source(archiver, &options->sources[i], options->time_ms);
    if (status == 0)
        status = pop_level(archiver, ret_tree);
    result->read_bytes = archiver->chunker.read_bytes;
    archiver_free(archiver);
    return status;
}
