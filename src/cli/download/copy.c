#include "src/cli/download/copy.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/ignore.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/download/allowed_files.h"
#include "src/cli/download/partial.h"
#include "src/cli/download/receipts.h"
#include "src/cli/output/output.h"
#include "tar/members.h"

/* Limits the names that are kept in memory until the end: those of directories, of links, and of
 * the files in directories that existed. */
#define COPY_REMEMBERED_BYTES_MAX ((size_t)1 << 30)
#define COPY_ENTRY_COST_BYTES     256

struct copier {
    const struct copy_request *request;
    char *root_name;                 /* The first member's path, or NULL before it. */
    struct buf target;               /* The local path of the copy. */
    struct destination *destination; /* NULL unless the copy is a directory. */
    struct receipts *receipts;       /* Of that directory, or else of the file's. */
    struct partial partial;
    json_t *directories; /* {"path", "mode", "time"} of the new ones, parents first. */
    json_t *links;       /* Maps paths to targets. They are created last. */
    json_t *known;       /* The keys are the files that were written to existing directories. */
    size_t remembered_bytes;
    unsigned missed_count;
};

/* ---- The place of the copy */

/* Returns a new string with the name that the source has in a destination directory. It is "" if
 * the user has asked for the contents of a directory, as in "logs/." or "/". */
static char *source_name(const char *remote)
{
    MEM_AUTO char *clean = MEM_NEW_ARRAY(char, strlen(remote) + 1);
    size_t length = strlen(remote);
    while (length > 0 && remote[length - 1] == '/')
        length--;
    MEM_AUTO char *trimmed = mem_strndup(remote, length);
    (void)dockerfile_clean_path(remote, length, clean);
    return mem_strdup(string_equal(path_last_name(trimmed), ".") ? "" : path_last_name(clean));
}

/* Applies the rules of docker-container-cp(1). A link is followed if the user has named it as the
 * destination, but not if it has the name of the source. */
static int choose_target(struct copier *copier, bool is_tree, struct error *error)
{
    const char *local = copier->request->local;
    MEM_AUTO char *name = source_name(copier->request->remote), *real = realpath(local, NULL);
    struct stat status = {.st_mode = 0};
    if (!is_tree && name[0] == '\0')
        return error_set(error, ERROR_INVALID, "%s is not a directory", copier->request->remote);
    if (real != NULL ? stat(real, &status) < 0
                     : errno != ENOENT || (!is_tree && path_last_name(local)[0] == '\0'))
        return error_set_errno(error, errno, "%s", local);
    buf_append_text(&copier->target, real != NULL ? real : local);
    if (S_ISDIR(status.st_mode) && name[0] != '\0')
        buf_printf(&copier->target, "/%s", name);
    if (lstat(buf_text(&copier->target), &status) == 0 && S_ISDIR(status.st_mode) != is_tree)
        return error_set(error, ERROR_INVALID, "cannot overwrite %s with a %s",
                         buf_text(&copier->target), is_tree ? "directory" : "file");
    return 0;
}

/* Returns true for an empty directory other than the current one, in which the user's next command
 * would look for a Compose file. */
static bool is_unused_directory(const char *path)
{
    MEM_AUTO char *real = realpath(path, NULL), *here = realpath(".", NULL);
    DIR *listing =
        real != NULL && !string_equal(real, string_or_empty(here)) ? opendir(real) : NULL;
    const struct dirent *entry = NULL;
    if (listing == NULL)
        return false;
    while ((entry = readdir(listing)) != NULL && STRING_IS_ONE_OF(entry->d_name, ".", ".."))
        ;
    closedir(listing);
    return entry == NULL;
}

/* ---- Members */

static int remember_name(struct copier *copier, const struct tar_member *member,
                         struct error *error)
{
    copier->remembered_bytes += COPY_ENTRY_COST_BYTES + strlen(member->path) + strlen(member->link);
    return copier->remembered_bytes <= COPY_REMEMBERED_BYTES_MAX
               ? 0
               : error_set(error, ERROR_LIMIT,
                           "the directory has too many entries; copy it in parts");
}

static int miss_entry(struct copier *copier, const char *path, const char *reason)
{
    buf_auto_t name = BUF_INIT;
    output_plain(&name, path);
    fprintf(copier->request->err, "shoal: skipped %s: %s\n", buf_text(&name), reason);
    copier->missed_count++;
    return 0;
}

/* Ends the transfer if errno says that the following entries would fail too. */
static int fail_to_write(struct copier *copier, const char *path, struct error *error)
{
    if (copier->destination == NULL || errno == ENOSPC || errno == EDQUOT || errno == EIO ||
        errno == EROFS)
        return error_set_errno(error, errno, "cannot write %s", buf_text(&copier->target));
    return miss_entry(copier, path, errno == ELOOP ? "a link is in its way" : strerror(errno));
}

/* Containers often make a directory writable for everyone, because they run as several users. Here
 * that would let the computer's other users plant files. */
static uint32_t mode_of_new(const struct tar_member *member)
{
    return member->mode & ~(uint32_t)S_IWOTH;
}

/* The mode may deny access, and each new entry changes the time, so both are applied last. */
static void defer_metadata(struct copier *copier, const char *path, const struct tar_member *member)
{
    json_array_append_new(copier->directories,
                          json_pack("{s:o, s:i, s:I}", "path", json_string_nocheck(path), "mode",
                                    (int)mode_of_new(member), "time", (json_int_t)member->mtime_s));
}

static void apply_metadata(int fd, uint32_t mode, int64_t mtime_s)
{
    const struct timespec times[2] = {{.tv_nsec = UTIME_NOW}, {.tv_sec = mtime_s}};
    (void)fchmod(fd, (mode_t)(mode & 0777));
    (void)futimens(fd, times);
}

static int begin_single_file(struct copier *copier, struct error *error)
{
    const char *target = buf_text(&copier->target);
    MEM_AUTO char *parent = mem_strndup(target, (size_t)(path_last_name(target) - target)),
                  *real = realpath(parent[0] != '\0' ? parent : ".", NULL);
    buf_auto_t root = BUF_INIT;
    if (real == NULL || partial_create(&copier->partial, directory_open_path(real), NULL, 0600) < 0)
        return fail_to_write(copier, target, error);
    buf_printf(&root, "%s%s", real, string_equal(real, "/") ? "" : "/");
    copier->receipts =
        receipts_new(copier->request->environment, copier->request->cluster, buf_text(&root));
    return 0;
}

static int begin_root(struct copier *copier, const struct tar_member *member, struct error *error)
{
    const struct copy_request *request = copier->request;
    copier->root_name = mem_strdup(member->path);
    if (member->type != TAR_DIRECTORY && member->type != TAR_FILE)
        return error_set(error, ERROR_INVALID, "%s is not a file or directory", request->remote);
    if (choose_target(copier, member->type == TAR_DIRECTORY, error) < 0)
        return -1;
    const char *target = buf_text(&copier->target);
    if (member->type == TAR_FILE)
        return begin_single_file(copier, error);
    if (mkdir(target, 0700) == 0)
        defer_metadata(copier, "", member);
    else if (errno != EEXIST)
        return fail_to_write(copier, target, error);
    const struct destination_options options = {.environment = request->environment,
                                                .kubeconfig = request->kubeconfig,
                                                .is_copy = true,
                                                .is_new = is_unused_directory(target)};
    copier->destination = destination_open(target, &options, error);
    if (copier->destination == NULL)
        return -1;
    copier->receipts =
        receipts_new(request->environment, request->cluster, destination_root(copier->destination));
    return 0;
}

/* Returns the member's path relative to the root, or NULL if it is not below that. */
static const char *path_in_copy(const struct copier *copier, const struct tar_member *member)
{
    const size_t length = strlen(copier->root_name);
    return copier->destination != NULL && string_has_prefix(member->path, copier->root_name) &&
                   member->path[length] == '/' &&
                   destination_path_is_plain(member->path + length + 1)
               ? member->path + length + 1
               : NULL;
}

static int begin_partial(struct copier *copier, const char *path, const char *link)
{
    MEM_AUTO char *directory = path_directory(path);
    return partial_create(&copier->partial,
                          destination_open_directory(copier->destination, directory), link, 0600);
}

static int begin_copied(void *user, const struct tar_member *member, int *ret_fd,
                        struct error *error)
{
    struct copier *copier = user;
    const char *path = copier->root_name != NULL ? path_in_copy(copier, member) : NULL;
    int result = 0;
    if (copier->root_name == NULL) {
        result = begin_root(copier, member, error);
    } else if (path == NULL) {
        result = miss_entry(copier, member->path, "it is outside the copied tree");
    } else if (!destination_admits(copier->destination, path)) {
        return 0;
    } else if (member->type == TAR_FILE) {
        result = begin_partial(copier, path, NULL) < 0 ? fail_to_write(copier, path, error) : 0;
    } else if (member->type == TAR_LINK) {
        json_object_set_new_nocheck(copier->links, path, json_string_nocheck(member->link));
        result = remember_name(copier, member, error);
    } else if (member->type == TAR_DIRECTORY) {
        fd_auto_t fd = destination_open_directory(copier->destination, path);
        if (fd >= 0 && destination_has_created(copier->destination, path))
            defer_metadata(copier, path, member);
        result = fd < 0 ? fail_to_write(copier, path, error) : remember_name(copier, member, error);
    } else {
        result = miss_entry(copier, path, "it is not a regular file, directory or symbolic link");
    }
    *ret_fd = copier->partial.fd;
    return result;
}

/* The pod does not choose who may read or write a file that exists. */
static int commit_copied(struct copier *copier, const char *path, const struct tar_member *member)
{
    struct partial *partial = &copier->partial;
    const char *name = path_last_name(path);
    struct receipt receipt = {.size_bytes = member->size_bytes,
                              .run_created_s = copier->request->run_created_s};
    struct stat old;
    uint32_t mode = mode_of_new(member);
    if (lseek(partial->fd, 0, SEEK_SET) < 0 ||
        tar_checksum_file(partial->fd, NULL, receipt.checksum) < 0)
        return -1;
    if (fstatat(partial->parent_fd, name, &old, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(old.st_mode))
        mode = (old.st_mode & 0666U) | ((mode & S_IXUSR) != 0 ? (old.st_mode & 0444U) >> 2 : 0);
    apply_metadata(partial->fd, mode, member->mtime_s);
    const int result = close(partial->fd);
    partial->fd = -1;
    if (result < 0 || renameat(partial->parent_fd, partial->name, partial->parent_fd, name) < 0)
        return -1;
    receipts_add(copier->receipts, path, &receipt);
    return 0;
}

static int end_copied(void *user, const struct tar_member *member, struct error *error)
{
    struct copier *copier = user;
    const bool is_root = copier->destination == NULL;
    int result = 0;
    if (copier->partial.fd < 0)
        return 0;
    const char *path =
        is_root ? path_last_name(buf_text(&copier->target)) : path_in_copy(copier, member);
    if (is_root || destination_admits_contents(copier->destination, path, copier->partial.fd)) {
        if (commit_copied(copier, path, member) < 0) {
            result = fail_to_write(copier, path, error);
        } else if (!is_root && !destination_has_created(copier->destination, path)) {
            json_object_set_new_nocheck(copier->known, path, json_true());
            result = remember_name(copier, member, error);
        }
    }
    partial_discard(&copier->partial);
    return result;
}

/* ---- The end */

static int place_copied_links(struct copier *copier, struct error *error)
{
    struct partial *partial = &copier->partial;
    JSON_OBJECT_FOREACH (path, to, copier->links) {
        if (!destination_admits_link(copier->destination, path, copier->links, copier->known))
            continue;
        const bool is_placed = begin_partial(copier, path, json_text(to)) == 0 &&
                               renameat(partial->parent_fd, partial->name, partial->parent_fd,
                                        path_last_name(path)) == 0;
        partial_discard(partial);
        struct receipt receipt = {.size_bytes = json_string_length(to),
                                  .run_created_s = copier->request->run_created_s};
        tar_checksum_link(json_text(to), receipt.checksum);
        if (is_placed)
            receipts_add(copier->receipts, path, &receipt);
        else if (fail_to_write(copier, path, error) < 0)
            return -1;
    }
    return 0;
}

static void finish_directories(const struct copier *copier)
{
    for (size_t i = json_array_size(copier->directories); i-- > 0;) {
        const json_t *entry = json_array_get(copier->directories, i);
        fd_auto_t fd = directory_open_below(destination_fd(copier->destination),
                                            field_text(entry, "path"), true);
        if (fd >= 0)
            apply_metadata(fd, (uint32_t)field_number(entry, "mode", 0),
                           field_number(entry, "time", 0));
    }
}

int copy_receive(const struct copy_request *request, int in_fd, struct error *error)
{
    json_auto_t *directories = json_array(), *links = json_object(), *known = json_object();
    struct copier copier = {.request = request,
                            .partial = PARTIAL_INIT,
                            .directories = directories,
                            .links = links,
                            .known = known};
    int result =
        tar_members_read(in_fd, &(struct tar_visitor){&copier, begin_copied, end_copied}, error);
    partial_discard(&copier.partial);
    if (copier.destination != NULL) {
        if (result == 0)
            result = place_copied_links(&copier, error);
        finish_directories(&copier);
        if (destination_print_omissions(copier.destination, request->err))
            fputs("To copy such a file, name it as the source.\n", request->err);
    }
    if (result == 0 && copier.root_name == NULL)
        result = error_set(error, ERROR_CORRUPT, "the archive is empty");
    if (result == 0 && copier.missed_count > 0)
        result = error_set(error, ERROR_IO, "%u files or directories could not be copied",
                           copier.missed_count);
    destination_free(copier.destination);
    receipts_free(copier.receipts);
    mem_free(copier.root_name);
    buf_fini(&copier.target);
    return result;
}
