#include "src/cli/download/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/download/file_kinds.h"
#include "src/cli/download/links.h"
#include "src/cli/download/partial.h"
#include "src/cli/download/survey.h"
#include "src/cli/output/output.h"

#define OMISSIONS_SHOWN_MAX 50 /* For each reason. */

#define OMITTED_HIDDEN "Omitted, because they are hidden"
#define OMITTED_OBEYED "Omitted, because Shoal or Git would obey them"
#define OMITTED_LINK   "Omitted, because they link to something that the pod did not have"
#define NOT_EXECUTABLE "Received without their executable bits"

static const char *const kind_headings[] = {
    [FILE_KIND_DATA] = NULL,
    [FILE_KIND_REPOSITORY] = "Omitted, because they belong to Git",
    [FILE_KIND_GIT_SETTINGS] = "Omitted, because they belong to Git",
    [FILE_KIND_BARE_REPOSITORY] = "Omitted, because they belong to Git",
    [FILE_KIND_COMPOSE] = "Omitted, because they are Compose files",
    [FILE_KIND_DOCKERFILE] = "Omitted, because they control image builds",
    [FILE_KIND_VARIABLES] = "Omitted, because they set variables",
    [FILE_KIND_RESERVED] = "Omitted, because their names are reserved",
};

struct destination {
    struct destination_options options;
    int fd;
    char *root;            /* Absolute, without links, and with a final "/". */
    char *home;            /* The same for the user's home directory, or NULL. */
    struct survey *survey; /* NULL until the first decision, which precedes the first write. */
    json_t *created;   /* The keys are the topmost directories that this download has created. */
    json_t *inspected; /* For links_lead_to_known(). */
    json_t *omissions; /* Maps each heading to a set of names. */
};

/* ---- Directories that came from a pod */

/* Gets the path of the empty record which says that a run, or else a copy, has created a directory.
 * The pod chooses the directory's name, so the hash must resist collisions. The inode number tells
 * it from a directory that the user has created in its place, if the file system does not reuse it.
 */
static bool origin_record(const struct destination *destination, const char *path, bool is_copy,
                          struct buf *record)
{
    uint8_t hash[crypto_generichash_BYTES_MIN];
    char name[2 * sizeof(hash) + 1];
    struct stat status;
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, "%s%s%s", destination->root, path, path[0] != '\0' ? "/" : "");
    if (stat(buf_text(&key), &status) < 0)
        return false;
    buf_printf(&key, " %ju %s", (uintmax_t)status.st_ino, is_copy ? "copy" : "run");
    ASSERT(sodium_init() >= 0);
    ASSERT(crypto_generichash(hash, sizeof(hash), key.data, key.size_bytes, NULL, 0) == 0);
    return local_records_path(destination->options.environment,
                              sodium_bin2hex(name, sizeof(name), hash, sizeof(hash)), record);
}

/* Also renews the record, so that it lasts as long as it is used. */
static bool has_origin(const struct destination *destination, const char *path, bool is_copy)
{
    buf_auto_t record = BUF_INIT;
    return origin_record(destination, path, is_copy, &record) &&
           utimensat(AT_FDCWD, buf_text(&record), NULL, 0) == 0;
}

static bool is_downloaded(void *user, const char *path)
{
    return has_origin(user, path, false) || has_origin(user, path, true);
}

static void note_created(struct destination *destination, const char *path)
{
    buf_auto_t record = BUF_INIT;
    json_object_set_new_nocheck(destination->created, path, json_true());
    if (origin_record(destination, path, destination->options.is_copy, &record))
        (void)local_records_write(buf_text(&record), "");
}

bool destination_has_created(const struct destination *destination, const char *path)
{
    for (size_t length = 0, end = strlen(path); length <= end; length++)
        if ((length == 0 || path[length] == '/' || path[length] == '\0') &&
            json_object_getn(destination->created, path, length) != NULL)
            return true;
    return false;
}

/* Returns true if the directory has, or will have, only files of this download. */
static bool is_new_directory(const struct destination *destination, const char *path)
{
    return destination_has_created(destination, path) ||
           (path[0] != '\0' &&
            fstatat(destination->fd, path, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) < 0 &&
            errno == ENOENT);
}

/* Returns true if a run has created the directory, or one between it and the root. */
static bool is_directory_of_run(const struct destination *destination, const char *path)
{
    MEM_AUTO char *rest = mem_strdup(path);
    if (is_new_directory(destination, path))
        return true;
    while (rest[0] != '\0' && !has_origin(destination, rest, false)) {
        char *slash = strrchr(rest, '/');
        *(slash != NULL ? slash : rest) = '\0';
    }
    return rest[0] != '\0';
}

/* ---- The directory */

/* Returns a new string, or NULL. */
static char *real_directory(const char *path)
{
    MEM_AUTO char *real = path != NULL ? realpath(path, NULL) : NULL;
    buf_auto_t text = BUF_INIT;
    if (real == NULL)
        return NULL;
    buf_printf(&text, "%s%s", real, string_equal(real, "/") ? "" : "/");
    return mem_strdup(buf_text(&text));
}

struct destination *destination_open(const char *directory,
                                     const struct destination_options *options, struct error *error)
{
    struct destination *destination = MEM_NEW(struct destination);
    *destination = (struct destination){.options = *options,
                                        .fd = -1,
                                        .home = real_directory(options->environment("HOME")),
                                        .created = json_object(),
                                        .inspected = json_object(),
                                        .omissions = json_object()};
    if ((destination->root = real_directory(directory)) == NULL ||
        (destination->fd = open(destination->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0) {
        error_set_errno(error, errno, "%s", directory);
        destination_free(destination);
        return NULL;
    }
    if (options->is_new)
        note_created(destination, "");
    return destination;
}

void destination_free(struct destination *destination)
{
    if (destination == NULL)
        return;
    fd_close(destination->fd);
    mem_free(destination->root);
    mem_free(destination->home);
    survey_free(destination->survey);
    json_decref(destination->created);
    json_decref(destination->inspected);
    json_decref(destination->omissions);
    mem_free(destination);
}

int destination_fd(const struct destination *destination)
{
    return destination->fd;
}

bool destination_path_is_plain(const char *path)
{
    if (strlen(path) >= PATH_MAX)
        return false;
    for (const char *at = path;; at++) {
        const size_t length = strcspn(at, "/");
        if (length <= 2 && strspn(at, ".") >= length)
            return false;
        at += length;
        if (*at == '\0')
            return true;
    }
}

int destination_open_directory(struct destination *destination, const char *path)
{
    const int existing_fd = directory_open_below(destination->fd, path, true);
    if (existing_fd >= 0 || errno != ENOENT)
        return existing_fd;
    int fd = directory_open_below(destination->fd, "", true);
    for (size_t start = 0, end; fd >= 0 && start < strlen(path); start = end + 1) {
        end = start + strcspn(path + start, "/");
        MEM_AUTO char *part = mem_strndup(path, end);
        const fd_auto_t parent_fd = fd;
        if (mkdirat(parent_fd, part + start, 0777) == 0) {
            if (!destination_has_created(destination, part))
                note_created(destination, part);
            if (!destination->options.is_copy && fsync(parent_fd) < 0)
                return -1;
        } else if (errno != EEXIST) {
            return -1;
        }
        fd = directory_open_below(parent_fd, part + start, true);
    }
    return fd;
}

/* ---- The policy */

static const struct survey *survey_of(struct destination *destination)
{
    if (destination->survey == NULL)
        destination->survey =
            survey_new(&(struct survey_request){.root = destination->root,
                                                .environment = destination->options.environment,
                                                .kubeconfig = destination->options.kubeconfig,
                                                .is_downloaded = is_downloaded,
                                                .user = destination});
    return destination->survey;
}

/* A copy of a source tree needs its Dockerfile and its Compose file. In a new directory, Shoal does
 * not read those until the user goes there. It does enter a nested repository by itself, and a
 * nested ".gitignore" can take back the rules above it. */
static const char *why_kind_is_omitted(struct destination *destination, enum file_kind kind,
                                       const char *directory)
{
    const bool is_read_from_above =
        kind == FILE_KIND_REPOSITORY || kind == FILE_KIND_RESERVED ||
        (kind == FILE_KIND_GIT_SETTINGS && survey_has_git_rules(survey_of(destination)));
    return kind == FILE_KIND_DATA || (destination->options.is_copy && !is_read_from_above &&
                                      is_new_directory(destination, directory))
               ? NULL
               : kind_headings[kind];
}

/* The hidden entries of the home directory configure Git, ssh and Shoal itself. */
static bool may_be_hidden(const struct destination *destination, const char *directory)
{
    buf_auto_t path = BUF_INIT;
    if (!destination->options.is_copy)
        return is_directory_of_run(destination, directory);
    buf_printf(&path, "%s%s%s", destination->root, directory, directory[0] != '\0' ? "/" : "");
    MEM_AUTO char *folded = file_path_fold(buf_text(&path)),
                  *home = file_path_fold(string_or_empty(destination->home));
    return !string_equal(folded, home);
}

/* Returns a heading, or NULL. `*ret_length` receives the length of the part of `path` that is
 * omitted with everything below it. Windows also takes a backslash for a separator. */
static const char *why_name_is_omitted(struct destination *destination, const char *path,
                                       size_t *ret_length)
{
    const char *heading = NULL;
    for (size_t start = 0; heading == NULL && start < strlen(path); start = *ret_length + 1) {
        *ret_length = start + strcspn(path + start, "/\\");
        MEM_AUTO char *given = mem_strndup(path + start, *ret_length - start),
                      *name = file_path_fold(given),
                      *directory = mem_strndup(path, start > 0 ? start - 1 : 0);
        heading = why_kind_is_omitted(destination, file_kind_of_name(name), directory);
        if (heading == NULL && name[0] == '.' && !may_be_hidden(destination, directory))
            heading = OMITTED_HIDDEN;
    }
    return heading;
}

static const char *why_contents_are_omitted(struct destination *destination, const char *path,
                                            int fd)
{
    MEM_AUTO char *name = file_path_fold(path_last_name(path)), *directory = path_directory(path);
    return why_kind_is_omitted(destination, file_kind_of_contents(name, fd), directory);
}

static const char *why_path_is_omitted(struct destination *destination, const char *path,
                                       size_t *ret_length)
{
    const struct survey *survey = survey_of(destination);
    const char *heading = why_name_is_omitted(destination, path, ret_length);
    buf_auto_t absolute = BUF_INIT;
    struct stat status;
    if (heading != NULL)
        return heading;
    *ret_length = strlen(path);
    buf_printf(&absolute, "%s%s", destination->root, path);
    if (survey_has(survey, buf_text(&absolute)))
        return OMITTED_OBEYED;
    if (stat(buf_text(&absolute), &status) < 0 || !S_ISREG(status.st_mode))
        return NULL;
    fd_auto_t fd = open(buf_text(&absolute), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return why_contents_are_omitted(destination, path, fd);
}

/* Notes the first `length` bytes of `path` under `heading`. Returns true if that is NULL. */
static bool conclude_decision(struct destination *destination, const char *heading,
                              const char *path, size_t length)
{
    if (heading == NULL)
        return true;
    if (json_object_get(destination->omissions, heading) == NULL)
        json_object_set_new(destination->omissions, heading, json_object());
    json_t *names = json_object_get(destination->omissions, heading);
    if (json_object_size(names) <= OMISSIONS_SHOWN_MAX)
        json_object_setn_new_nocheck(names, path, length, json_true());
    return false;
}

bool destination_admits(struct destination *destination, const char *path)
{
    size_t length = 0;
    ASSERT(destination_path_is_plain(path));
    const char *heading = why_path_is_omitted(destination, path, &length);
    return conclude_decision(destination, heading, path, length);
}

bool destination_admits_contents(struct destination *destination, const char *path, int fd)
{
    return conclude_decision(destination, why_contents_are_omitted(destination, path, fd), path,
                             strlen(path));
}

static enum link_target classify_target(void *user, const char *path)
{
    size_t length = 0;
    if (path[0] != '\0' && why_path_is_omitted(user, path, &length) != NULL)
        return LINK_TARGET_FORBIDDEN;
    return destination_has_created(user, path) ? LINK_TARGET_NEW : LINK_TARGET_OTHER;
}

/* A link in the place of a directory would redirect the references to the files below it. Git also
 * accepts a "HEAD" that is a link into "refs". */
bool destination_admits_link(struct destination *destination, const char *path, const json_t *links,
                             const json_t *known)
{
    const struct links_context context = {.dir_fd = destination->fd,
                                          .arriving = links,
                                          .known = known,
                                          .inspected = destination->inspected,
                                          .classify = classify_target,
                                          .user = destination};
    MEM_AUTO char *name = file_path_fold(path_last_name(path));
    const char *heading = links_lead_to_known(&context, path) ? NULL : OMITTED_LINK;
    buf_auto_t absolute = BUF_INIT;
    buf_printf(&absolute, "%s%s", destination->root, path);
    if (survey_has_below(survey_of(destination), buf_text(&absolute)))
        heading = OMITTED_OBEYED;
    if (string_equal(name, "head") &&
        string_has_prefix(json_text(json_object_get(links, path)), "refs/"))
        heading = kind_headings[FILE_KIND_BARE_REPOSITORY];
    return conclude_decision(destination, heading, path, strlen(path));
}

void destination_note_not_executable(struct destination *destination, const char *path)
{
    (void)conclude_decision(destination, NOT_EXECUTABLE, path, strlen(path));
}

bool destination_has_omitted(const struct destination *destination)
{
    return json_object_size(destination->omissions) >
           (json_object_get(destination->omissions, NOT_EXECUTABLE) != NULL ? 1 : 0);
}

bool destination_print_omissions(const struct destination *destination, FILE *out)
{
    JSON_OBJECT_FOREACH (heading, names, destination->omissions) {
        buf_auto_t text = BUF_INIT;
        size_t count = 0;
        JSON_OBJECT_FOREACH (name, unused, names) {
            buf_append_text(&text, count > 0 ? ", " : "");
            output_plain(&text, ++count <= OMISSIONS_SHOWN_MAX ? name : "and more");
        }
        fprintf(out, "%s: %s\n", heading, buf_text(&text));
    }
    return json_object_size(destination->omissions) > 0;
}
