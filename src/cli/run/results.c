/* Merges the untrusted files that come back from a run into a local directory. A record maps a path
 * to {"size", "checksum", "sent"}, and for the file of --env-file also "setsVariables". */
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
#include "src/cli/download/partial.h"
#include "tar/members.h"

/* The minimum that a file takes from `spare_bytes`, which thus also limits the number of files. */
#define FILE_COST_BYTES_MIN ((uint64_t)16 << 10)

/* ---- Local files */

struct local {
    enum { LOCAL_MISSING, LOCAL_PRESENT, LOCAL_OBSTRUCTED } state;
    struct stat status;
    char checksum[TAR_CHECKSUM_BYTES]; /* "" until it is computed. */
};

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
    fd_auto_t parent_fd = path_open_directory(dir_fd, path);
    if (parent_fd < 0 ||
        fstatat(parent_fd, path_last_name(path), &local.status, AT_SYMLINK_NOFOLLOW) < 0)
        local.state = errno == ENOENT ? LOCAL_MISSING : LOCAL_OBSTRUCTED;
    else if ((S_ISREG(local.status.st_mode) || S_ISLNK(local.status.st_mode)) &&
             (!with_checksum || checksum_at(parent_fd, path_last_name(path), local.checksum) == 0))
        local.state = LOCAL_PRESENT;
    return local;
}

static void record_version(json_t *record, const char *path, uint64_t size_bytes,
                           const char *checksum, bool is_sent)
{
    json_object_set_new(record, path,
                        json_pack("{s:I, s:s, s:b, s:O*}", "size", (json_int_t)size_bytes,
                                  "checksum", checksum, "sent", is_sent, "setsVariables",
                                  field_at(json_object_get(record, path), "setsVariables")));
}

int results_record_sent(json_t *record, int dir_fd, const char *path, bool is_env_file,
                        struct error *error)
{
    errno = 0;
    const struct local local = inspect_local(dir_fd, path, true);
    const bool is_special = local.status.st_mode != 0 && !S_ISREG(local.status.st_mode);
    if (local.state == LOCAL_PRESENT)
        record_version(record, path, (uint64_t)local.status.st_size, local.checksum, true);
    if (local.state == LOCAL_PRESENT && is_env_file)
        json_object_set_new(json_object_get(record, path), "setsVariables", json_true());
    return local.state == LOCAL_PRESENT || is_special
               ? 0
               : error_set_errno(error, errno, "cannot read %s", path);
}

/* ---- Decisions */

/* `local` must have its checksum. */
static const char *why_local_stays(const struct results *results, const char *path,
                                   const struct local *local)
{
    const json_t *known = json_object_get(results->record, path);
    if (local->state == LOCAL_OBSTRUCTED)
        return "a link, a directory or an unreadable file is in its way";
    if (field_true(known, "setsVariables"))
        return "it sets the variables of the run";
    if (local->state == LOCAL_MISSING)
        return field_true(known, "sent") && !results->restores ? "it was deleted here" : NULL;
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
    if (!destination_path_is_plain(path)) {
        reject_result(results, path, "the path leaves the directory, or is too long");
        return;
    }
    if (!destination_admits(results->destination, path))
        return;
    const char *reason = NULL;
    const struct local local = inspect_local(destination_fd(results->destination), path, true);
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
    bool is_link;
};

static bool is_listed_result(const json_t *item)
{
    return STRING_IS_ONE_OF(field_text(item, "type"), "file", "link") &&
           !string_has_prefix(field_text(item, "path"), MODEL_WORKSPACE_STATE "/");
}

bool results_are_listed(const json_t *listing)
{
    JSON_ARRAY_FOREACH (item, json_object_get(listing, "items"))
        if (is_listed_result(item))
            return true;
    return !json_is_false(json_object_get(listing, "incomplete"));
}

/* Links are last, because they are judged by the files that have arrived. */
static int compare_smallest_first(const void *a, const void *b)
{
    const struct listed *left = a, *right = b;
    if (left->is_link != right->is_link)
        return left->is_link ? 1 : -1;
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
    JSON_ARRAY_FOREACH (item, items)
        if (is_listed_result(item))
            files[count++] =
                (struct listed){field_text(item, "path"),
                                min_u64((uint64_t)field_number(item, "sizeBytes", 0), INT64_MAX),
                                string_equal(field_text(item, "type"), "link")};
    JSON_OBJECT_FOREACH (path, unused, results->record)
        destination_note_sent(results->destination, path);
    ARRAY_SORT(files, count, compare_smallest_first);
    for (size_t i = 0; i < count; i++)
        plan_result(results, files[i].path, files[i].size_bytes);
}

/* ---- Receiving */

struct receiver {
    struct results *results;
    struct partial partial;
    json_t *links;   /* Maps the paths of the links in the stream to their targets. */
    struct buf path; /* The local one of the current member. */
};

/* Rejects the result if it cannot be stored. Results are not executable, whatever the pod says. */
static void create_partial(struct receiver *receiver, const char *path, const char *link)
{
    struct results *results = receiver->results;
    const struct local local = inspect_local(destination_fd(results->destination), path, false);
    const char *reason =
        local.state != LOCAL_PRESENT ? why_local_stays(results, path, &local) : NULL;
    MEM_AUTO char *directory = path_directory(path);
    if (reason == NULL &&
        partial_create(&receiver->partial,
                       destination_open_directory(results->destination, directory), link, 0666) < 0)
        reason = strerror(errno);
    if (reason != NULL)
        reject_result(results, path, reason);
}

/* Returns the member with its local path, which is "" if it has none. */
static struct tar_member localize_member(struct receiver *receiver, const struct tar_member *member)
{
    const char *remote = string_or_empty(receiver->results->remote);
    struct tar_member local = *member;
    buf_clear(&receiver->path);
    if (string_has_prefix(member->path, remote))
        buf_printf(&receiver->path, "%s%s", string_or_empty(receiver->results->local),
                   member->path + strlen(remote));
    local.path = buf_text(&receiver->path);
    return local;
}

static int begin_result(void *user, const struct tar_member *sent, int *ret_fd, struct error *error)
{
    struct receiver *receiver = user;
    struct results *results = receiver->results;
    const struct tar_member local = localize_member(receiver, sent), *member = &local;
    const json_t *listed = json_object_get(results->sizes, member->path);
    if (listed == NULL || !destination_path_is_plain(member->path))
        return error_set(error, ERROR_CORRUPT, "the node sent a file that was not requested");
    const uint64_t growth_bytes =
        member->size_bytes - min_u64(member->size_bytes, (uint64_t)json_integer_value(listed));
    if (growth_bytes > results->spare_bytes)
        return error_set(error, ERROR_LIMIT, "a file has grown too much since it was listed");
    results->spare_bytes -= growth_bytes;
    results->has_any = true;
    if (!destination_admits(results->destination, member->path))
        return 0;
    if (member->type == TAR_LINK)
        json_object_set_new(receiver->links, member->path, json_string_nocheck(member->link));
    else if (member->type == TAR_FILE)
        create_partial(receiver, member->path, NULL);
    else
        reject_result(results, member->path, "it is not a regular file");
    *ret_fd = receiver->partial.fd;
    return 0;
}

/* A link fails if the name has been taken meanwhile, but some file systems have none. */
static int place_partial(const struct partial *partial, const char *name, const struct local *local)
{
    const int fd = partial->parent_fd;
    if (local->state == LOCAL_MISSING) {
        if (linkat(fd, partial->name, fd, name, 0) == 0)
            return fsync(fd);
        if (errno == EEXIST)
            return -1;
    } else if (S_ISREG(local->status.st_mode) && partial->fd >= 0) {
        (void)fchmod(partial->fd, local->status.st_mode & 0777);
    }
    return renameat(fd, partial->name, fd, name) < 0 ? -1 : fsync(fd);
}

/* The local file is read last, because the user may have edited it during the transfer. */
static int commit_partial(struct receiver *receiver, const struct tar_member *member,
                          struct error *error)
{
    struct results *results = receiver->results;
    const struct partial *partial = &receiver->partial;
    char checksum[TAR_CHECKSUM_BYTES];
    if ((partial->fd >= 0 && fsync(partial->fd) < 0) ||
        checksum_at(partial->parent_fd, partial->name, checksum) < 0)
        return error_set_errno(error, errno, "cannot store a result");
    const struct local local =
        inspect_local(destination_fd(results->destination), member->path, true);
    if (!string_equal(local.checksum, checksum)) {
        const char *reason = why_local_stays(results, member->path, &local);
        if (reason != NULL || place_partial(partial, path_last_name(member->path), &local) < 0)
            return reject_result(results, member->path, reason != NULL ? reason : strerror(errno));
        json_array_append_new(results->received, json_string(member->path));
        results->received_bytes += member->size_bytes;
        const bool was_executable =
            S_ISREG(local.status.st_mode) && (local.status.st_mode & S_IXUSR) != 0;
        if ((member->mode & S_IXUSR) != 0 && !was_executable)
            destination_note_not_executable(results->destination, member->path);
    } else if (json_object_get(results->record, member->path) == NULL) {
        return 0; /* The file is still the user's. A record would let the next fetch replace it. */
    }
    record_version(results->record, member->path, member->size_bytes, checksum, false);
    return 0;
}

static int end_result(void *user, const struct tar_member *sent, struct error *error)
{
    struct receiver *receiver = user;
    struct results *results = receiver->results;
    const struct tar_member local = localize_member(receiver, sent), *member = &local;
    const bool is_wanted =
        receiver->partial.fd >= 0 &&
        destination_admits_contents(results->destination, member->path, receiver->partial.fd);
    const int result = is_wanted ? commit_partial(receiver, member, error) : 0;
    partial_discard(&receiver->partial);
    if (result == 0)
        json_object_del(results->sizes, member->path);
    return result;
}

static int place_links(struct receiver *receiver, struct error *error)
{
    struct results *results = receiver->results;
    JSON_OBJECT_FOREACH (path, to, receiver->links) {
        const struct tar_member member = {.path = path, .size_bytes = strlen(json_text(to))};
        if (destination_admits_link(results->destination, path, receiver->links, results->record))
            create_partial(receiver, path, json_text(to));
        const int result =
            receiver->partial.parent_fd >= 0 ? commit_partial(receiver, &member, error) : 0;
        partial_discard(&receiver->partial);
        if (result < 0)
            return -1;
    }
    return 0;
}

int results_receive(struct results *results, int in_fd, struct error *error)
{
    json_auto_t *links = json_object();
    struct receiver receiver = {.results = results, .partial = PARTIAL_INIT, .links = links};
    int result =
        tar_members_read(in_fd, &(struct tar_visitor){&receiver, begin_result, end_result}, error);
    partial_discard(&receiver.partial);
    if (result == 0)
        result = place_links(&receiver, error);
    buf_fini(&receiver.path);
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
