#include "src/cli/images/upload_layers.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "base/utf8.h"
#include "compose/project.h"
#include "os/file.h"

/* The largest files have a layer each. The others share these, by the hashes of their paths. */
#define SHARED_LAYERS_COUNT 48
#define OWN_LAYER_BYTES_MIN ((uint64_t)64 << 10)

static int add_upload_entry(struct upload_files *files, const char *path, const struct stat *info,
                            struct error *error)
{
    files->size_bytes += (uint64_t)info->st_size;
    if (files->count == COMPOSE_UPLOAD_FILES_MAX ||
        files->size_bytes > (uint64_t)COMPOSE_UPLOAD_GIB_MAX << 30)
        return error_set(error, ERROR_LIMIT, "it has more than %d files or %d GiB",
                         COMPOSE_UPLOAD_FILES_MAX, COMPOSE_UPLOAD_GIB_MAX);
    if (utf8_valid_bytes(bytes_of_string(path)) < strlen(path))
        return error_set(error, ERROR_INVALID, "%s: the name is not UTF-8", path);
    MEM_GROW(files->entries, files->count, files->capacity);
    files->entries[files->count++] =
        (struct upload_entry){.path = mem_strdup(path),
                              .mode = info->st_mode,
                              .size_bytes = S_ISREG(info->st_mode) ? (uint64_t)info->st_size : 0,
                              .layer = hash64_string(path, 0) % SHARED_LAYERS_COUNT};
    return 0;
}

static int is_uploaded(const struct dirent *entry)
{
    static const char *const skipped[] = {".", "..", ".git", NULL};
    return !string_in_list(entry->d_name, skipped);
}

static int list_upload_directory(struct upload_files *files, const char *path, struct error *error);

/* The system's limit on the length of a path bounds the depth. */
static int list_upload_entry(struct upload_files *files, const char *path, struct error *error)
{
    const struct dockerfile_ignore *ignore = files->request->ignore;
    const char *relative = path + strlen(files->request->path) + 1;
    const bool is_left_out = ignore != NULL && dockerfile_ignores(ignore, relative);
    const size_t count = files->count;
    struct stat info;
    if (is_left_out && !dockerfile_may_except_below(ignore, relative))
        return 0;
    if (lstat(path, &info) < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    const struct upload_request *request = files->request;
    const int verdict = request->filter != NULL
                            ? request->filter(request->user, relative, S_ISDIR(info.st_mode), error)
                            : 0;
    if (verdict != 0)
        return verdict < 0 ? -1 : 0;
    if (string_has_prefix(strrchr(path, '/'), "/.wh."))
        return error_set(error, ERROR_INVALID, "%s: images reserve the prefix .wh.", path);
    if (S_ISDIR(info.st_mode) && list_upload_directory(files, path, error) < 0)
        return -1;
    const bool is_plain = S_ISDIR(info.st_mode) || S_ISREG(info.st_mode) || S_ISLNK(info.st_mode);
    return is_plain && !is_left_out && files->count == count
               ? add_upload_entry(files, relative, &info, error)
               : 0;
}

static int list_upload_directory(struct upload_files *files, const char *path, struct error *error)
{
    MEM_AUTO struct dirent **entries = NULL;
    const int count = scandir(path, &entries, is_uploaded, NULL);
    int result = count < 0 ? error_set_errno(error, errno, "cannot read %s", path) : 0;
    for (int i = 0; i < count; i++) {
        buf_auto_t child = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entries[i]->d_name);
        if (result == 0)
            result = list_upload_entry(files, buf_text(&child), error);
        free(entries[i]);
    }
    return result;
}

static int compare_entry_paths(const void *a, const void *b)
{
    const struct upload_entry *left = a, *right = b;
    return strcmp(left->path, right->path);
}

static int compare_largest_first(const void *a, const void *b)
{
    const struct upload_entry *left = a, *right = b;
    if (left->size_bytes == right->size_bytes)
        return compare_entry_paths(a, b);
    return left->size_bytes > right->size_bytes ? -1 : 1;
}

int upload_files_list(struct upload_files *files, struct error *error)
{
    struct stat info;
    const char *path = files->request->path;
    if (stat(path, &info) < 0)
        return error_set_errno(error, errno, "cannot read %s", path);
    files->is_directory = !S_ISREG(info.st_mode);
    if ((files->is_directory ? list_upload_directory(files, path, error)
                             : add_upload_entry(files, "file", &info, error)) < 0)
        return -1;
    if (files->count == 0) {
        files->has_layer[0] = true; /* An image needs a layer. */
        return 0;
    }
    ARRAY_SORT(files->entries, files->count, compare_largest_first);
    for (size_t i = 0; i < files->count; i++) {
        struct upload_entry *entry = &files->entries[i];
        if (SHARED_LAYERS_COUNT + i < UPLOAD_LAYERS_MAX && entry->size_bytes >= OWN_LAYER_BYTES_MIN)
            entry->layer = SHARED_LAYERS_COUNT + i;
        files->has_layer[entry->layer] = true;
    }
    ARRAY_SORT(files->entries, files->count, compare_entry_paths);
    return 0;
}

void upload_files_fini(struct upload_files *files)
{
    for (size_t i = 0; i < files->count; i++)
        mem_free(files->entries[i].path);
    mem_free(files->entries);
}

/* Only a private entry needs its owner, which makes the image depend on the computer. */
static void copy_permissions(const struct upload_files *files, struct tar_member *member)
{
    buf_auto_t path = BUF_INIT;
    struct stat info;
    buf_append_text(&path, files->request->path);
    if (files->is_directory)
        buf_printf(&path, "/%s", member->path);
    if (!files->request->keeps_modes || stat(buf_text(&path), &info) < 0)
        return;
    member->mode = info.st_mode & 0777;
    member->uid = (info.st_mode & S_IROTH) == 0 ? info.st_uid : 0;
    member->gid = (info.st_mode & S_IROTH) == 0 ? info.st_gid : 0;
}

/* A layer that names all of its directories does not depend on those below it. */
static int pack_parents(const struct upload_files *files, struct tar_writer *writer,
                        const char *path, const char *previous, struct error *error)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        MEM_AUTO char *parent = mem_strndup(path, (size_t)(slash - path) + 1);
        if (string_has_prefix(previous, parent))
            continue;
        struct tar_member member = {.type = TAR_DIRECTORY, .path = parent, .mode = 0755};
        copy_permissions(files, &member);
        if (tar_writer_begin(writer, &member, error) < 0)
            return -1;
    }
    return 0;
}

static int pack_upload_entry(const struct upload_files *files, const struct upload_entry *entry,
                             struct tar_writer *writer, struct error *error)
{
    char target[PATH_MAX + 1] = "";
    buf_auto_t path = BUF_INIT;
    struct tar_member member = {.type = TAR_DIRECTORY, .path = entry->path, .mode = 0755};
    buf_append_text(&path, files->request->path);
    if (files->is_directory)
        buf_printf(&path, "/%s", entry->path);
    if (S_ISDIR(entry->mode))
        copy_permissions(files, &member);
    if (S_ISLNK(entry->mode)) {
        member.type = TAR_LINK;
        member.link = target;
        if (readlink(buf_text(&path), target, PATH_MAX) < 0)
            return error_set_errno(error, errno, "cannot read the link");
    }
    if (!S_ISREG(entry->mode))
        return tar_writer_begin(writer, &member, error);
    fd_auto_t fd = open(buf_text(&path),
                        O_RDONLY | O_NONBLOCK | O_CLOEXEC | (files->is_directory ? O_NOFOLLOW : 0));
    if (fd < 0)
        return error_set_errno(error, errno, "cannot read the file");
    member.type = TAR_FILE;
    member.mode = (entry->mode & S_IXUSR) ? 0755 : 0644;
    copy_permissions(files, &member);
    member.size_bytes = entry->size_bytes;
    return tar_writer_begin(writer, &member, error) < 0 ? -1 : tar_writer_copy(writer, fd, error);
}

int upload_files_pack(const struct upload_files *files, size_t layer, tar_sink_fn *sink, void *user,
                      struct error *error)
{
    struct tar_writer *writer = tar_writer_new(sink, user);
    const char *previous = "";
    int result = tar_writer_begin(
        writer, &(struct tar_member){.type = TAR_DIRECTORY, .path = "./", .mode = 0755}, error);
    for (size_t i = 0; i < files->count && result == 0; i++) {
        const struct upload_entry *entry = &files->entries[i];
        if (entry->layer != layer)
            continue;
        if (pack_parents(files, writer, entry->path, previous, error) < 0 ||
            pack_upload_entry(files, entry, writer, error) < 0)
            result = error_prefix(error, "%s", entry->path);
        previous = entry->path;
    }
    if (result == 0)
        result = tar_writer_finish(writer, error);
    tar_writer_free(writer);
    return result;
}
