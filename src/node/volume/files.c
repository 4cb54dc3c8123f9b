#include "volume/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/platform.h"
#include "os/service_files.h"
#include "tar/members.h"
#include "tar/tarball.h"

#define LISTING_FLUSH_BYTES ((size_t)64 << 10)
#define LISTING_TOTAL_BYTES ((size_t)128 << 20) /* Half of what a client accepts. */

struct files_output {
    const struct volume_files_request *request;
    int out_fd;
    const atomic_bool *cancelled;
    struct error *error;
    struct tar_writer *writer; /* NULL for a list. */
    struct buf text;           /* The part of a list that is not written yet. */
    size_t listed_count, listed_bytes;
    bool is_incomplete;
    int volume_fd, record_fd; /* The latter is -1 until a file is recorded. */
    const char *base;         /* Precedes `path` in the volume. */
    char path[PATH_MAX];      /* The current entry's name in the output. */
};

static const char *last_component(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* Returns an O_PATH descriptor for the entry itself, even if it is a link. */
static int locate_in_volume(int volume_fd, const char *path)
{
    const char *name = last_component(path);
    MEM_AUTO char *parent = mem_strndup(path, (size_t)(name - path));
    if (string_equal(name, "..")) {
        errno = EXDEV;
        return -1;
    }
    fd_auto_t parent_fd = directory_open_below(volume_fd, parent, false);
    return parent_fd < 0
               ? -1
               : openat(parent_fd, name[0] != '\0' ? name : ".", O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

/* Opens the very file that `path_fd` has located, whatever has its name by now. */
static int reopen_located(int path_fd)
{
    char path[32];
    TEXT_FORMAT(path, "/proc/self/fd/%d", path_fd);
    return open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

static int fail_entry(const struct files_output *output)
{
    return error_set_errno(output->error, errno, "cannot read %.200s", output->path);
}

/* ---- One entry */

static int flush_listing(struct files_output *output)
{
    if (fd_write_all(output->out_fd, output->text.data, output->text.size_bytes) < 0)
        return error_set_errno(output->error, errno, "cannot send the list of files");
    buf_clear(&output->text);
    return 0;
}

static int list_located(struct files_output *output, const struct stat *status)
{
    const char *type = S_ISREG(status->st_mode)   ? "file"
                       : S_ISDIR(status->st_mode) ? "directory"
                       : S_ISLNK(status->st_mode) ? "link"
                                                  : "other";
    const bool has_time = status->st_mtime > 0 && status->st_mtime < INT64_MAX / 1000;
    json_auto_t *item = json_pack(
        "{s:s, s:s, s:I, s:I}", "path", output->path, "type", type, "sizeBytes",
        (json_int_t)(type[0] == 'd' ? 0 : status->st_size), "modifiedMs",
        has_time ? (json_int_t)status->st_mtime * 1000 + status->st_mtim.tv_nsec / 1000000 : 0);
    output->is_incomplete |= item == NULL;
    if (item == NULL)
        return 0;
    MEM_AUTO char *text = json_dump_text(item, JSON_COMPACT);
    buf_printf(&output->text, "%s%s", output->listed_count++ > 0 ? "," : "", text);
    output->listed_bytes += strlen(text);
    return output->text.size_bytes >= LISTING_FLUSH_BYTES ? flush_listing(output) : 0;
}

/* A full volume must still give up its files, so a failure is ignored. */
static void record_leaving(struct files_output *output, const struct stat *status)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s%s", output->base,
               output->path + (string_has_prefix(output->path, "./") ? 2 : 0));
    if (!output->request->records || S_ISDIR(status->st_mode) ||
        string_has_prefix(buf_text(&path), SERVICE_FILES_STATE "/"))
        return;
    if (output->record_fd < 0)
        output->record_fd = service_files_create(output->volume_fd, status->st_uid, status->st_gid);
    service_files_add(output->record_fd, buf_text(&path));
}

/* Omits an entry that has the checksum `unless`, and those that tar has no use for. */
static int pack_located(struct files_output *output, int path_fd, const struct stat *status,
                        const char *unless)
{
    char link[PATH_MAX] = "", checksum[TAR_CHECKSUM_BYTES] = "-";
    struct tar_member member = {.type = TAR_DIRECTORY,
                                .path = output->path,
                                .mode = status->st_mode & 0777,
                                .mtime_s = status->st_mtime <= UINT32_MAX ? status->st_mtime : 0};
    fd_auto_t fd = S_ISREG(status->st_mode) ? reopen_located(path_fd) : -1;
    if (S_ISREG(status->st_mode)) {
        member.type = TAR_FILE;
        member.size_bytes = (uint64_t)status->st_size;
        if (fd < 0 ||
            (unless[0] != '\0' && tar_checksum_file(fd, output->cancelled, checksum) < 0) ||
            lseek(fd, 0, SEEK_SET) < 0)
            return fail_entry(output);
    } else if (S_ISLNK(status->st_mode)) {
        member.type = TAR_LINK;
        member.link = link;
        if (readlinkat(path_fd, "", link, sizeof(link) - 1) < 0)
            return fail_entry(output);
        tar_checksum_link(link, checksum);
    } else if (!S_ISDIR(status->st_mode)) {
        return 0;
    }
    if (string_equal(checksum, unless))
        return 0;
    record_leaving(output, status);
    if (tar_writer_begin(output->writer, &member, output->error) < 0)
        return -1;
    return fd >= 0 ? tar_writer_copy(output->writer, fd, output->error) : 0;
}

/* ---- Trees */

static int output_children(struct files_output *output, int path_fd, size_t depth);

static int output_located(struct files_output *output, int path_fd, size_t depth)
{
    struct stat status;
    if (fstat(path_fd, &status) < 0)
        return fail_entry(output);
    if ((output->writer != NULL ? pack_located(output, path_fd, &status, "")
                                : list_located(output, &status)) < 0)
        return -1;
    return S_ISDIR(status.st_mode) && output->request->format != VOLUME_FILES_LIST
               ? output_children(output, path_fd, depth + 1)
               : 0;
}

/* A list says that it lacks something. An archive cannot, so it fails. */
static int give_up_on_entry(struct files_output *output)
{
    output->is_incomplete = true;
    errno = ENAMETOOLONG;
    return output->writer != NULL ? fail_entry(output) : 0;
}

static int output_child(struct files_output *output, DIR *directory, const char *name, size_t depth)
{
    const size_t length = strlen(output->path), left = sizeof(output->path) - length;
    fd_auto_t fd = openat(dirfd(directory), name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int result = 0;
    if ((size_t)snprintf(output->path + length, left, "%s%s", length > 0 ? "/" : "", name) >= left)
        result = give_up_on_entry(output);
    else if (fd >= 0)
        result = output_located(output, fd, depth);
    else if (errno != ENOENT)
        result = fail_entry(output);
    output->path[length] = '\0';
    return result;
}

static int output_children(struct files_output *output, int path_fd, size_t depth)
{
    if (depth >= TARBALL_DEPTH_MAX)
        return give_up_on_entry(output);
    const int fd = reopen_located(path_fd);
    DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;
    if (directory == NULL) {
        fd_close(fd);
        return fail_entry(output);
    }
    int result = 0;
    while (result == 0) {
        errno = atomic_load(output->cancelled) ? ECANCELED : 0;
        const struct dirent *entry = errno == 0 ? readdir(directory) : NULL;
        const bool is_full = output->listed_count == VOLUME_FILES_LISTED_MAX ||
                             output->listed_bytes >= LISTING_TOTAL_BYTES;
        if (entry == NULL || is_full) {
            output->is_incomplete |= entry != NULL;
            result = errno != 0 ? fail_entry(output) : 0;
            break;
        }
        if (!STRING_IS_ONE_OF(entry->d_name, ".", "..") &&
            !(output->request->records && string_equal(entry->d_name, SERVICE_FILES_STATE)))
            result = output_child(output, directory, entry->d_name, depth);
    }
    closedir(directory);
    return result;
}

/* ---- Requests */

static int write_listing(struct files_output *output, int path_fd)
{
    buf_append_text(&output->text, "{\"items\":[");
    if (output_children(output, path_fd, 0) < 0)
        return -1;
    buf_printf(&output->text, "],\"incomplete\":%s}\n", output->is_incomplete ? "true" : "false");
    return flush_listing(output);
}

static int pack_selection(struct files_output *output, int volume_fd)
{
    JSON_OBJECT_FOREACH (path, unless, output->request->selection) {
        struct stat status;
        fd_auto_t fd = locate_in_volume(volume_fd, path);
        TEXT_COPY(output->path, path);
        if (fd < 0 && (errno == ENOENT || errno == ENOTDIR))
            continue;
        if (fd < 0 || fstat(fd, &status) < 0)
            return fail_entry(output);
        if (!S_ISDIR(status.st_mode) && pack_located(output, fd, &status, json_text(unless)) < 0)
            return -1;
    }
    return 0;
}

static int write_files_archive(struct files_output *output, int volume_fd, int path_fd)
{
    const char *name = last_component(output->request->path);
    TEXT_COPY(output->path, name[0] != '\0' ? name : ".");
    const bool is_selection = output->request->format == VOLUME_FILES_SELECTION;
    MEM_AUTO char *base = mem_strndup(output->request->path,
                                      is_selection ? 0 : (size_t)(name - output->request->path));
    output->base = base;
    output->writer = tar_writer_new(tar_sink_fd, &output->out_fd);
    int result =
        is_selection ? pack_selection(output, volume_fd) : output_located(output, path_fd, 0);
    (void)fsync(output->record_fd);
    fd_close(output->record_fd);
    if (result == 0)
        result = tar_writer_finish(output->writer, output->error);
    tar_writer_free(output->writer);
    return result;
}

static bool wants_listing(const struct volume_files_request *request)
{
    return request->format == VOLUME_FILES_LIST || request->format == VOLUME_FILES_LIST_TREE;
}

int volume_files_check(int volume_fd, const struct volume_files_request *request,
                       struct error *error)
{
    struct stat status;
    fd_auto_t fd = locate_in_volume(volume_fd, request->path);
    if (fd < 0 && errno == ENOENT)
        return error_set(error, ERROR_NOT_FOUND, "the volume has no /%.200s", request->path);
    if (fd < 0 || fstat(fd, &status) < 0)
        return error_set(error, ERROR_INVALID,
                         "/%.200s leaves the volume, or leads through a link or a file",
                         request->path);
    if (wants_listing(request) && !S_ISDIR(status.st_mode))
        return error_set(error, ERROR_INVALID, "/%.200s is not a directory", request->path);
    if (!S_ISDIR(status.st_mode) && !S_ISREG(status.st_mode))
        return error_set(error, ERROR_INVALID,
                         "/%.200s is a link or a special file; specify a file or a directory",
                         request->path);
    return 0;
}

int volume_files_write(int volume_fd, const struct volume_files_request *request, int out_fd,
                       const atomic_bool *cancelled, struct error *error)
{
    struct files_output output = {.request = request,
                                  .out_fd = out_fd,
                                  .cancelled = cancelled,
                                  .error = error,
                                  .volume_fd = volume_fd,
                                  .record_fd = -1};
    fd_auto_t fd = locate_in_volume(volume_fd, request->path);
    const int result = fd < 0                   ? fail_entry(&output)
                       : wants_listing(request) ? write_listing(&output, fd)
                                                : write_files_archive(&output, volume_fd, fd);
    buf_fini(&output.text);
    return result;
}
