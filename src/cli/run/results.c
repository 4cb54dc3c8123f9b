/* Merges the untrusted files that come back from a run into a local directory. A record maps a path
 * to {"size", "checksum", "sent"}. */
#include "src/cli/run/results.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "os/file.h"
#include "os/platform.h"
#include "tar/members.h"

/* The minimum that a file takes from `spare_bytes`, which thus also limits the number of files. */
#define FILE_COST_BYTES_MIN ((uint64_t)16 << 10)

/* ---- Local files */

struct local {
    enum { LOCAL_MISSING, LOCAL_PRESENT, LOCAL_OBSTRUCTED } state;
    struct stat status;
    char checksum[TAR_CHECKSUM_BYTES]; /* "" until it is computed. */
};

static const char *name_in(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

static int open_directory_of(int dir_fd, const char *path, bool creates)
{
    const char *name = name_in(path);
    MEM_AUTO char *parent = mem_strndup(path, name > path ? (size_t)(name - path) - 1 : 0);
    const int fd = directory_open_below(dir_fd, parent, true);
    if (fd >= 0 || errno != ENOENT || !creates || parent[0] == '\0')
        return fd;
    fd_auto_t above_fd = open_directory_of(dir_fd, parent, true);
    if (above_fd < 0 || (mkdirat(above_fd, name_in(parent), 0777) < 0 && errno != EEXIST) ||
        fsync(above_fd) < 0)
        return -1;
    return directory_open_below(dir_fd, parent, true);
}

static int checksum_at(int parent_fd, const char *name, char ret[static TAR_CHECKSUM_BYTES])
{
    char to[PATH_MAX] = "";
    if (readlinkat(parent_fd, name, to, sizeof(to) - 1) > 0) {
        tar_checksum_link(to, ret);
        return 0;
    }
    fd_auto_t fd = openat(parent_fd, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd < 0 ? -1 : tar_checksum_file(fd, NULL, ret);
}

static struct local inspect_local(int dir_fd, const char *path, bool with_checksum)
{
    struct local local = {.state = LOCAL_OBSTRUCTED};
    fd_auto_t parent_fd = open_directory_of(dir_fd, path, false);
    if (parent_fd < 0 || fstatat(parent_fd, name_in(path), &local.status, AT_SYMLINK_NOFOLLOW) < 0)
        local.state = errno == ENOENT ? LOCAL_MISSING : LOCAL_OBSTRUCTED;
    else if ((S_ISREG(local.status.st_mode) || S_ISLNK(local.status.st_mode)) &&
             (!with_checksum || checksum_at(parent_fd, name_in(path), local.checksum) == 0))
        local.state = LOCAL_PRESENT;
    return local;
}

static void record_version(json_t *record, const char *path, uint64_t size_bytes,
                           const char *checksum, bool is_sent)
{
    json_object_set_new(record, path,
                        json_pack("{s:I, s:s, s:b}", "size", (json_int_t)size_bytes, "checksum",
                                  checksum, "sent", is_sent));
}

int results_record_sent(json_t *record, int dir_fd, const char *path, struct error *error)
{
    errno = 0;
    const struct local local = inspect_local(dir_fd, path, true);
    const bool is_special = local.status.st_mode != 0 && !S_ISREG(local.status.st_mode);
    if (local.state == LOCAL_PRESENT)
        record_version(record, path, (uint64_t)local.status.st_size, local.checksum, true);
    return local.state == LOCAL_PRESENT || is_special
               ? 0
               : error_set_errno(error, errno, "cannot read %s", path);
}

/* ---- Decisions */

static const char *why_path_is_unsafe(const char *path)
{
    if (strlen(path) >= PATH_MAX || string_has_prefix(name_in(path), RESULTS_PARTIAL_PREFIX))
        return "the name cannot be used";
    for (const char *at = path;; at++) {
        const size_t length = strcspn(at, "/");
        if (length <= 2 && strspn(at, ".") >= length)
            return "the path leaves the directory";
        at += length;
        if (*at == '\0')
            return tar_path_has_git(path) ? "it belongs to Git" : NULL;
    }
}

/* `local` must have its checksum. */
static const char *why_local_stays(const struct results *results, const char *path,
                                   const struct local *local)
{
    const json_t *known = json_object_get(results->record, path);
    if (local->state == LOCAL_OBSTRUCTED)
        return "a link, a directory or an unreadable file is in its way";
    if (local->state == LOCAL_MISSING)
        return field_true(known, "sent") ? "it was deleted here" : NULL;
    if (!string_equal(local->checksum, field_text(known, "checksum")) &&
        string_equal(local->checksum,
                     field_text(json_object_get(results->lower_ranks, path), "checksum")))
        return "a lower rank has written another version";
    if (known == NULL)
        return "the file here was not sent; move it away, and fetch again";
    return string_equal(local->checksum, field_text(known, "checksum"))
               ? NULL
               : "it was changed here; move it away, and fetch again";
}

static int reject_result(struct results *results, const char *path, const char *reason)
{
    json_object_set_new(results->rejected, path, json_string(reason));
    return 0;
}

static void want_result(struct results *results, const char *path, uint64_t size_bytes,
                        const char *unless)
{
    json_object_set_new(results->wanted, path, json_string(unless));
    json_object_set_new(results->sizes, path, json_integer((json_int_t)size_bytes));
}

/* Equal sizes prove nothing, so the node is asked to compare checksums. */
static void plan_result(struct results *results, const char *path, uint64_t size_bytes)
{
    const json_t *known = json_object_get(results->record, path);
    const bool has_known_size = field_number(known, "size", -1) == (int64_t)size_bytes;
    if (has_known_size && field_true(known, "sent")) {
        want_result(results, path, size_bytes, field_text(known, "checksum"));
        return;
    }
    results->has_any = true;
    const char *reason = why_path_is_unsafe(path);
    if (reason != NULL) {
        reject_result(results, path, reason);
        return;
    }
    const struct local local = inspect_local(results->dir_fd, path, true);
    const uint64_t cost_bytes = max_u64(size_bytes, FILE_COST_BYTES_MIN);
    if (local.state == LOCAL_PRESENT && has_known_size) {
        want_result(results, path, size_bytes, field_text(known, "checksum"));
    } else if (local.state == LOCAL_PRESENT && (uint64_t)local.status.st_size == size_bytes) {
        want_result(results, path, size_bytes, local.checksum);
    } else if ((reason = why_local_stays(results, path, &local)) != NULL) {
        reject_result(results, path, reason);
    } else if (cost_bytes > results->spare_bytes) {
        results->deferred_count++;
        results->deferred_bytes = min_u64(results->deferred_bytes + size_bytes, INT64_MAX);
    } else {
        results->spare_bytes -= cost_bytes;
        want_result(results, path, size_bytes, "");
    }
}

struct listed {
    const char *path;
    uint64_t size_bytes;
};

static int compare_smallest_first(const void *a, const void *b)
{
    const struct listed *left = a, *right = b;
    if (left->size_bytes == right->size_bytes)
        return strcmp(left->path, right->path);
    return left->size_bytes < right->size_bytes ? -1 : 1;
}

void results_plan(struct results *results, const json_t *listing)
{
    const json_t *items = json_object_get(listing, "items");
    MEM_AUTO struct listed *files = MEM_NEW_ARRAY(struct listed, json_array_size(items) + 1);
    size_t count = 0;
    results->wanted = json_object();
    results->sizes = json_object();
    results->received = json_array();
    results->rejected = json_object();
    results->has_any = results->is_incomplete =
        !json_is_false(json_object_get(listing, "incomplete"));
    JSON_ARRAY_FOREACH (item, items) {
        const char *path = field_text(item, "path"), *type = field_text(item, "type");
        if (STRING_IS_ONE_OF(type, "file", "link") &&
            !string_has_prefix(path, MODEL_WORKSPACE_STATE "/"))
            files[count++] = (struct listed){
                path, min_u64((uint64_t)field_number(item, "sizeBytes", 0), INT64_MAX)};
    }
    ARRAY_SORT(files, count, compare_smallest_first);
    for (size_t i = 0; i < count; i++)
        plan_result(results, files[i].path, files[i].size_bytes);
}

/* ---- Receiving */

struct receiver {
    struct results *results;
    char partial[64];
    int parent_fd; /* The directory with the partial file, or -1 if the member is discarded. */
    int fd;
};

static void discard_partial(struct receiver *receiver)
{
    if (receiver->parent_fd >= 0)
        (void)unlinkat(receiver->parent_fd, receiver->partial, 0);
    fd_close(receiver->parent_fd);
    fd_close(receiver->fd);
    receiver->parent_fd = receiver->fd = -1;
}

static const char *why_member_is_unsafe(const struct results *results,
                                        const struct tar_member *member)
{
    const struct local local = inspect_local(results->dir_fd, member->path, false);
    if (member->type == TAR_LINK &&
        (!tar_link_stays_inside(member->path, member->link) || tar_path_has_git(member->link)))
        return "the link points outside the directory, or into .git";
    if (member->type != TAR_LINK && member->type != TAR_FILE)
        return "it is not a regular file";
    return local.state != LOCAL_PRESENT ? why_local_stays(results, member->path, &local) : NULL;
}

static int create_partial(struct receiver *receiver, const struct tar_member *member)
{
    receiver->parent_fd = open_directory_of(receiver->results->dir_fd, member->path, true);
    if (receiver->parent_fd < 0)
        return -1;
    (void)unlinkat(receiver->parent_fd, receiver->partial, 0);
    if (member->type == TAR_LINK)
        return symlinkat(member->link, receiver->parent_fd, receiver->partial);
    return receiver->fd = openat(receiver->parent_fd, receiver->partial,
                                 O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                                 (member->mode & S_IXUSR) != 0 ? 0777 : 0666);
}

static int begin_result(void *user, const struct tar_member *member, int *ret_fd,
                        struct error *error)
{
    struct receiver *receiver = user;
    struct results *results = receiver->results;
    const json_t *listed = json_object_get(results->sizes, member->path);
    if (listed == NULL || why_path_is_unsafe(member->path) != NULL)
        return error_set(error, ERROR_CORRUPT, "the node sent a file that was not requested");
    const uint64_t growth_bytes =
        member->size_bytes - min_u64(member->size_bytes, (uint64_t)json_integer_value(listed));
    if (growth_bytes > results->spare_bytes)
        return error_set(error, ERROR_LIMIT, "a file has grown too much since it was listed");
    results->spare_bytes -= growth_bytes;
    results->has_any = true;
    const char *reason = why_member_is_unsafe(results, member);
    if (reason == NULL && create_partial(receiver, member) < 0) {
        reason = strerror(errno);
        discard_partial(receiver);
    }
    *ret_fd = receiver->fd;
    return reason != NULL ? reject_result(results, member->path, reason) : 0;
}

/* A link fails if the name has been taken meanwhile, but some file systems have none. */
static int place_partial(const struct receiver *receiver, const char *name,
                         const struct local *local)
{
    const int fd = receiver->parent_fd;
    if (local->state == LOCAL_MISSING) {
        if (linkat(fd, receiver->partial, fd, name, 0) == 0)
            return fsync(fd);
        if (errno == EEXIST)
            return -1;
    } else if (S_ISREG(local->status.st_mode) && receiver->fd >= 0) {
        (void)fchmod(receiver->fd, local->status.st_mode & 0777);
    }
    return renameat(fd, receiver->partial, fd, name) < 0 ? -1 : fsync(fd);
}

/* The local file is read last, because the user may have edited it during the transfer. */
static int commit_partial(struct receiver *receiver, const struct tar_member *member,
                          struct error *error)
{
    struct results *results = receiver->results;
    char checksum[TAR_CHECKSUM_BYTES];
    if ((receiver->fd >= 0 && fsync(receiver->fd) < 0) ||
        checksum_at(receiver->parent_fd, receiver->partial, checksum) < 0)
        return error_set_errno(error, errno, "cannot store a result");
    const struct local local = inspect_local(results->dir_fd, member->path, true);
    const uint64_t size_bytes =
        member->type == TAR_LINK ? strlen(member->link) : member->size_bytes;
    if (!string_equal(local.checksum, checksum)) {
        const char *reason = why_local_stays(results, member->path, &local);
        if (reason != NULL || place_partial(receiver, name_in(member->path), &local) < 0)
            return reject_result(results, member->path, reason != NULL ? reason : strerror(errno));
        json_array_append_new(results->received, json_string(member->path));
        results->received_bytes += size_bytes;
    }
    record_version(results->record, member->path, size_bytes, checksum, false);
    return 0;
}

static int end_result(void *user, const struct tar_member *member, struct error *error)
{
    struct receiver *receiver = user;
    const int result = receiver->parent_fd >= 0 ? commit_partial(receiver, member, error) : 0;
    discard_partial(receiver);
    if (result == 0)
        json_object_del(receiver->results->sizes, member->path);
    return result;
}

int results_receive(struct results *results, int in_fd, struct error *error)
{
    struct receiver receiver = {.results = results, .parent_fd = -1, .fd = -1};
    TEXT_FORMAT(receiver.partial, RESULTS_PARTIAL_PREFIX "%ld", (long)getpid());
    const int result =
        tar_members_read(in_fd, &(struct tar_visitor){&receiver, begin_result, end_result}, error);
    discard_partial(&receiver);
    results->is_incomplete |= result < 0;
    return result;
}

bool results_are_complete(const struct results *results)
{
    JSON_OBJECT_FOREACH (path, size, results->sizes)
        if (json_text(json_object_get(results->wanted, path))[0] == '\0')
            return false;
    return !results->is_incomplete && results->deferred_count == 0 &&
           json_object_size(results->rejected) == 0;
}

void results_fini(struct results *results)
{
    json_decref(results->wanted);
    json_decref(results->sizes);
    json_decref(results->received);
    json_decref(results->rejected);
}
