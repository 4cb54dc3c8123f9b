/* Merges the untrusted files that come back from a run into a local directory. `sent` maps a path
 * to
 * {"size", "checksum"}, and for the file of --env-file also "setsVariables". */
#include "src/cli/run/result_merge.h"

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

#define REASON_OUTRANKED "a lower rank has written it too"
#define REASON_STALE                                                                               \
    "it is omitted, so the file here is still an earlier result; name it, or delete that"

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

int results_record_sent(json_t *sent, int dir_fd, const char *path, bool is_env_file,
                        struct error *error)
{
    errno = 0;
    const struct local local = inspect_local(dir_fd, path, true);
    const bool is_special = local.status.st_mode != 0 && !S_ISREG(local.status.st_mode);
    if (local.state == LOCAL_PRESENT)
        json_object_set_new(sent, path,
                            json_pack("{s:I, s:s, s:o*}", "size", (json_int_t)local.status.st_size,
                                      "checksum", local.checksum, "setsVariables",
                                      is_env_file ? json_true() : NULL));
    return local.state == LOCAL_PRESENT || is_special
               ? 0
               : error_set_errno(error, errno, "cannot read %s", path);
}

/* ---- Decisions */

static int reject_result(struct results *results, const char *path, const char *reason)
{
    json_object_set_new(results->rejected, path, json_string(reason));
    return 0;
}

static const char *sent_checksum(const struct results *results, const char *path)
{
    return field_text(json_object_get(results->sent, path), "checksum");
}

static bool is_overwritten(const struct results *results, const char *path)
{
    JSON_ARRAY_FOREACH (top, results->overwrites)
        if (json_string_length(top) == 0 || (string_has_prefix(path, json_text(top)) &&
                                             strcspn(path + json_string_length(top), "/") == 0))
            return true;
    return false;
}

/* Returns what the user would lose if a result took the place of the local file, or NULL. */
static const char *find_local_change(const struct results *results, const char *path,
                                     const struct local *local)
{
    const struct receipt receipt = receipts_find(results->receipts, path);
    const char *sent = sent_checksum(results, path);
    if (local->state == LOCAL_MISSING)
        return sent[0] != '\0' && !results->restores && receipt.source != results->source
                   ? "it was deleted here"
                   : NULL;
    if (results->spares_later_runs && receipt.run_created_s > results->run_created_s &&
        string_equal(local->checksum, receipt.checksum))
        return "the file here is the result of a later run";
    if (string_equal(local->checksum, sent) || string_equal(local->checksum, receipt.checksum))
        return NULL;
    return sent[0] != '\0' || receipt.checksum[0] != '\0'
               ? "it was changed here"
               : "the file here was not sent, and is no earlier result from this cluster";
}

/* Rejects the result if it returns false. `local` must have its checksum. */
static bool may_replace(struct results *results, const char *path, const struct local *local)
{
    const char *reason = NULL;
    if (local->state == LOCAL_OBSTRUCTED)
        reason = "a link, a directory or an unreadable file is in its way";
    else if (field_true(json_object_get(results->sent, path), "setsVariables"))
        reason = "it sets the variables of the run";
    else if (json_object_get(results->lower_ranks, path) != NULL)
        reason = REASON_OUTRANKED;
    else if (!is_overwritten(results, path) &&
             (reason = find_local_change(results, path, local)) != NULL)
        json_object_set_new(results->conflicts, path, json_true());
    if (reason != NULL)
        reject_result(results, path, reason);
    return reason == NULL;
}

/* Returns the version that an earlier fetch from this volume has brought, which is not an update
 * even if the user has edited it since. It is one if a command has just written it again, or if the
 * user's version has been sent to replace it. */
static struct receipt find_delivered(const struct results *results, const char *path,
                                     const struct local *local)
{
    const struct receipt receipt = receipts_find(results->receipts, path);
    const bool is_current = string_equal(local->checksum, receipt.checksum);
    const bool is_update = results->before != NULL || is_overwritten(results, path) ||
                           string_equal(local->checksum, sent_checksum(results, path));
    return receipt.source == results->source && local->state == LOCAL_PRESENT &&
                   (is_current || !is_update)
               ? receipt
               : (struct receipt){};
}

/* Returns true if the volume's file is no result as long as it has the version that was sent. That
 * version is one if the pod has gone back to it after a fetch. */
static bool may_be_as_sent(const struct results *results, const char *path, uint64_t size_bytes)
{
    if (field_number(json_object_get(results->sent, path), "size", -1) != (int64_t)size_bytes)
        return false;
    const struct receipt receipt = receipts_find(results->receipts, path);
    return receipt.source != results->source ||
           !string_equal(receipt.checksum,
                         inspect_local(destination_fd(results->destination), path, true).checksum);
}

static void want_result(struct results *results, const char *path, uint64_t size_bytes,
                        const char *unless)
{
    json_object_set_new(results->wanted, path, json_string(unless));
    json_object_set_new(results->sizes, path, json_integer((json_int_t)size_bytes));
}

/* Returns the receipt of a local file that is still as it has arrived, and otherwise an empty one.
 * Omitting its successor is a failure, because the user would take the old file for the new. */
static struct receipt find_earlier_result(const struct results *results, const char *path)
{
    const struct receipt receipt = receipts_find(results->receipts, path);
    return receipt.checksum[0] != '\0' &&
                   string_equal(
                       receipt.checksum,
                       inspect_local(destination_fd(results->destination), path, true).checksum)
               ? receipt
               : (struct receipt){};
}

static void plan_omitted(struct results *results, const char *path, uint64_t size_bytes)
{
    const struct receipt earlier = find_earlier_result(results, path);
    if (earlier.checksum[0] == '\0')
        return;
    if (earlier.size_bytes == size_bytes)
        want_result(results, path, size_bytes, earlier.checksum);
    else
        reject_result(results, path, REASON_STALE);
}

/* Equal sizes prove nothing, so the node is asked to compare checksums. */
static void plan_result(struct results *results, const char *path, uint64_t size_bytes)
{
    if (may_be_as_sent(results, path, size_bytes)) {
        want_result(results, path, size_bytes, sent_checksum(results, path));
        return;
    }
    json_object_set_new(results->written, path, json_true());
    if (!destination_path_is_plain(path)) {
        reject_result(results, path, "the path leaves the directory, or is too long");
        return;
    }
    if (!destination_admits(results->destination, path)) {
        plan_omitted(results, path, size_bytes);
        return;
    }
    const struct local local = inspect_local(destination_fd(results->destination), path, true);
    const struct receipt delivered = find_delivered(results, path, &local);
    const uint64_t cost_bytes = max_u64(size_bytes, FILE_COST_BYTES_MIN);
    if (delivered.checksum[0] != '\0' && delivered.size_bytes == size_bytes) {
        want_result(results, path, size_bytes, delivered.checksum);
    } else if (local.state == LOCAL_PRESENT && (uint64_t)local.status.st_size == size_bytes) {
        want_result(results, path, size_bytes, local.checksum);
    } else if (!may_replace(results, path, &local)) {
        return;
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

bool results_may_include(const json_t *item)
{
    return STRING_IS_ONE_OF(field_text(item, "type"), "file", "link") &&
           !string_has_prefix(field_text(item, "path"), MODEL_WORKSPACE_STATE "/");
}

static bool is_listed_result(const struct results *results, const json_t *item)
{
    return results_may_include(item) &&
           !json_equal(item, json_object_get(results->before, field_text(item, "path")));
}

bool results_are_listed(const struct results *results, const json_t *listing)
{
    JSON_ARRAY_FOREACH (item, json_object_get(listing, "items"))
        if (is_listed_result(results, item))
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

static void find_known(struct results *results, const json_t *items)
{
    JSON_OBJECT_FOREACH (path, version, results->sent)
        json_object_set_new(results->known, path, json_true());
    JSON_ARRAY_FOREACH (item, items) {
        const char *path = field_text(item, "path");
        if (json_object_get(results->known, path) == NULL &&
            receipts_find(results->receipts, path).source == results->source)
            json_object_set_new(results->known, path, json_true());
    }
    JSON_OBJECT_FOREACH (path, unused, results->known)
        destination_note_sent(results->destination, path);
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
    results->conflicts = json_object();
    results->written = json_object();
    results->known = json_object();
    results->is_incomplete = !json_is_false(json_object_get(listing, "incomplete"));
    JSON_ARRAY_FOREACH (item, items)
        if (is_listed_result(results, item))
            files[count++] =
                (struct listed){field_text(item, "path"),
                                min_u64((uint64_t)field_number(item, "sizeBytes", 0), INT64_MAX),
                                string_equal(field_text(item, "type"), "link")};
    find_known(results, items);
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
    MEM_AUTO char *directory = path_directory(path);
    if ((local.state == LOCAL_PRESENT || may_replace(results, path, &local)) &&
        partial_create(&receiver->partial,
                       destination_open_directory(results->destination, directory), link, 0666) < 0)
        reject_result(results, path, strerror(errno));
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
    json_object_set_new(results->written, member->path, json_true());
    if (!destination_admits(results->destination, member->path))
        return find_earlier_result(results, member->path).checksum[0] != '\0'
                   ? reject_result(results, member->path, REASON_STALE)
                   : 0;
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
    const char *path = member->path;
    struct receipt arrived = {.size_bytes = member->size_bytes,
                              .source = results->source,
                              .run_created_s = results->run_created_s};
    if ((partial->fd >= 0 && fsync(partial->fd) < 0) ||
        checksum_at(partial->parent_fd, partial->name, arrived.checksum) < 0)
        return error_set_errno(error, errno, "cannot store a result");
    const struct local local = inspect_local(destination_fd(results->destination), path, true);
    /* An equal file may be the user's, which a receipt would let the next fetch replace. */
    if (string_equal(arrived.checksum, local.checksum) ||
        string_equal(arrived.checksum, find_delivered(results, path, &local).checksum) ||
        !may_replace(results, path, &local))
        return 0;
    if (place_partial(partial, path_last_name(path), &local) < 0)
        return reject_result(results, path, strerror(errno));
    receipts_add(results->receipts, path, &arrived);
    json_object_set_new(results->known, path, json_true());
    json_array_append_new(results->received, json_string(path));
    results->received_bytes += member->size_bytes;
    const bool was_executable =
        S_ISREG(local.status.st_mode) && (local.status.st_mode & S_IXUSR) != 0;
    if ((member->mode & S_IXUSR) != 0 && !was_executable)
        destination_note_not_executable(results->destination, path);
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
        if (destination_admits_link(results->destination, path, receiver->links, results->known))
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

bool results_are_current(const struct results *results)
{
    JSON_OBJECT_FOREACH (path, size, results->sizes)
        if (json_text(json_object_get(results->wanted, path))[0] == '\0')
            return false;
    JSON_OBJECT_FOREACH (path, reason, results->rejected)
        if (!string_equal(json_text(reason), REASON_OUTRANKED))
            return false;
    return !results->is_incomplete && results->deferred_count == 0;
}

bool results_are_complete(const struct results *results)
{
    return results_are_current(results) && json_object_size(results->rejected) == 0;
}

void results_fini(struct results *results)
{
    json_decref(results->wanted);
    json_decref(results->sizes);
    json_decref(results->received);
    json_decref(results->rejected);
    json_decref(results->conflicts);
    json_decref(results->written);
    json_decref(results->known);
}
