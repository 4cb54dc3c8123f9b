#include "src/cli/download/allowed_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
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
#include "src/cli/download/homes.h"
#include "src/cli/download/obeyed_files.h"
#include "src/cli/download/partial.h"
#include "src/cli/download/symlink_safety.h"
#include "src/cli/output/output.h"
#include "src/cli/run/gitignore.h"

#define OMISSIONS_SHOWN_MAX 50 /* For each reason. */

#define OMITTED_HIDDEN "Omitted, because they are hidden"
#define OMITTED_OBEYED "Omitted, because Shoal or Git would obey them"
#define OMITTED_LINK   "Omitted, because they link to something that a pod may not use"
#define OMITTED_LONG   "Omitted, because their paths are too long"
#define NOT_EXECUTABLE "Received without their executable bits"

static const char *const kind_headings[] = {
    [FILE_KIND_DATA] = NULL,
    [FILE_KIND_REPOSITORY] = "Omitted, because they belong to Git",
    [FILE_KIND_GIT_SETTINGS] = "Omitted, because they belong to Git",
    [FILE_KIND_BARE_REPOSITORY] = "Omitted, because they belong to Git",
    [FILE_KIND_COMPOSE] = "Omitted, because they are Compose files",
    [FILE_KIND_MANIFEST] = "Omitted, because they are manifests",
    [FILE_KIND_DOCKERFILE] = "Omitted, because they control image builds",
    [FILE_KIND_VARIABLES] = "Omitted, because they set variables",
    [FILE_KIND_RESERVED] = "Omitted, because their names are reserved",
};

struct destination {
    struct destination_options options;
    int fd;
    char *root;               /* Absolute, without links, and with a final "/". */
    json_t *homes;            /* From homes_list(). */
    struct gitignore *ignore; /* NULL until a link arrives. */
    struct survey *survey;    /* NULL until the first decision, which precedes the first write. */
    json_t *created;   /* The keys are the topmost directories that this download has created. */
    json_t *sent;      /* For the survey. */
    json_t *inspected; /* For links_lead_to_known(). */
    json_t *omissions; /* Maps each heading to a set of names. */
};

/* ---- Directories that came from a pod */

static bool has_origin(const struct destination *destination, const char *path, bool is_copy)
{
    return local_records_has_origin(
        &(struct local_origin){destination->options.environment, destination->root, path, is_copy});
}

static bool is_downloaded(void *user, const char *path)
{
    return has_origin(user, path, false) || has_origin(user, path, true);
}

static void note_created(struct destination *destination, const char *path)
{
    json_object_set_new_nocheck(destination->created, path, json_true());
    local_records_note_origin(&(struct local_origin){
        destination->options.environment, destination->root, path, destination->options.is_copy});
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

/* Returns true if the directory came from a pod: this download has created it, or an earlier
 * download of the same command (`shoal cp` or `shoal run`) has created it or one of its parents.
 * The destination's root counts only for `shoal cp`. For `shoal run`, the root is the user's
 * project, whatever has created it. */
static bool is_directory_of_pod(const struct destination *destination, const char *path)
{
    const bool is_copy = destination->options.is_copy;
    MEM_AUTO char *rest = mem_strdup(path);
    if (is_new_directory(destination, path))
        return true;
    while (rest[0] != '\0' && !has_origin(destination, rest, is_copy)) {
        char *slash = strrchr(rest, '/');
        *(slash != NULL ? slash : rest) = '\0';
    }
    return rest[0] != '\0' || (is_copy && has_origin(destination, "", true));
}

/* ---- The directory */

/* Returns a new string, or NULL. */
static char *real_directory(const char *path)
{
    MEM_AUTO char *real = realpath(path, NULL);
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
                                        .homes = homes_list(options->environment("HOME")),
                                        .created = json_object(),
                                        .sent = json_object(),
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
    json_decref(destination->homes);
    gitignore_free(destination->ignore);
    survey_free(destination->survey);
    json_decref(destination->created);
    json_decref(destination->sent);
    json_decref(destination->inspected);
    json_decref(destination->omissions);
    mem_free(destination);
}

int destination_fd(const struct destination *destination)
{
    return destination->fd;
}

const char *destination_root(const struct destination *destination)
{
    return destination->root;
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

void destination_note_sent(struct destination *destination, const char *path)
{
    for (const char *slash = path; (slash = strchr(slash, '/')) != NULL; slash++)
        json_object_setn_new_nocheck(destination->sent, path, (size_t)(slash - path), json_true());
}

static const struct survey *survey_of(struct destination *destination)
{
    if (destination->survey == NULL)
        destination->survey =
            survey_new(&(struct survey_request){.root = destination->root,
                                                .environment = destination->options.environment,
                                                .kubeconfig = destination->options.kubeconfig,
                                                .sent = destination->sent,
                                                .is_downloaded = is_downloaded,
                                                .user = destination});
    return destination->survey;
}

/* A copy of a source tree needs its Dockerfile and its Compose file. In a new directory, Shoal does
 * not read those until the user goes there. It does enter a nested repository by itself, and a
 * nested ".gitignore" can take back the rules above it. Whoever applies a pod's directory knows
 * that the manifests are the pod's. */
static const char *why_kind_is_omitted(struct destination *destination, enum file_kind kind,
                                       const char *directory)
{
    const bool is_read_from_above =
        kind == FILE_KIND_REPOSITORY || kind == FILE_KIND_RESERVED ||
        (kind == FILE_KIND_GIT_SETTINGS && survey_has_git_rules(survey_of(destination)));
    if (kind == FILE_KIND_MANIFEST && is_directory_of_pod(destination, directory))
        return NULL;
    return kind == FILE_KIND_DATA || (destination->options.is_copy && !is_read_from_above &&
                                      is_new_directory(destination, directory))
               ? NULL
               : kind_headings[kind];
}

/* The hidden entries of a home directory configure Git, ssh and Shoal itself. */
static bool may_be_hidden(const struct destination *destination, const char *directory)
{
    buf_auto_t path = BUF_INIT;
    if (!destination->options.is_copy)
        return is_directory_of_pod(destination, directory);
    buf_printf(&path, "%s%s%s", destination->root, directory, directory[0] != '\0' ? "/" : "");
    MEM_AUTO char *folded = file_path_fold(buf_text(&path));
    JSON_ARRAY_FOREACH (home, destination->homes) {
        MEM_AUTO char *other = file_path_fold(json_text(home));
        if (string_equal(folded, other))
            return false;
    }
    return true;
}

/* Takes the first `length` bytes of `path`. Git runs the hooks there when the user pushes. */
static bool is_bare_repository(const struct destination *destination, const char *path,
                               size_t length)
{
    buf_auto_t head = BUF_INIT;
    buf_printf(&head, "%.*s/HEAD", (int)length, path);
    fd_auto_t fd = openat(destination->fd, buf_text(&head), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    return fd >= 0 && file_kind_of_contents("head", fd) == FILE_KIND_BARE_REPOSITORY;
}

/* Takes the first `length` bytes of `path`. A directory in the place of a file that a setting
 * refers to would fail each command that reads it. */
static bool is_missing_setting(struct destination *destination, const char *path, size_t length)
{
    buf_auto_t absolute = BUF_INIT;
    buf_printf(&absolute, "%s%.*s", destination->root, (int)length, path);
    return access(buf_text(&absolute), F_OK) < 0 &&
           path_set_has(survey_paths(survey_of(destination)), buf_text(&absolute));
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
        heading = why_kind_is_omitted(destination, file_kind_of_name(given), directory);
        if (heading == NULL && name[0] == '.' && !may_be_hidden(destination, directory))
            heading = OMITTED_HIDDEN;
        if (heading == NULL && path[*ret_length] == '/' &&
            is_missing_setting(destination, path, *ret_length))
            heading = OMITTED_OBEYED;
        if (heading == NULL && !destination->options.is_copy &&
            is_bare_repository(destination, path, *ret_length))
            heading = kind_headings[FILE_KIND_BARE_REPOSITORY];
    }
    return heading;
}

static const char *why_contents_are_omitted(struct destination *destination, const char *path,
                                            int fd)
{
    MEM_AUTO char *directory = path_directory(path);
    if (destination->options.is_copy && destination_has_created(destination, directory))
        return NULL; /* No contents are omitted there, so a large copy is not parsed. */
    return why_kind_is_omitted(destination, file_kind_of_contents(path_last_name(path), fd),
                               directory);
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
    if (absolute.size_bytes >= PATH_MAX) /* It cannot be checked, and would fail every upload. */
        return OMITTED_LONG;
    if (path_set_has(survey_paths(survey), buf_text(&absolute)))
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

static bool is_above_setting(struct destination *destination, const char *path)
{
    buf_auto_t absolute = BUF_INIT;
    buf_printf(&absolute, "%s%s", destination->root, path);
    return path_set_has_below(survey_paths(survey_of(destination)), buf_text(&absolute));
}

/* A link to an executable file would be an executable result, with a name of the pod's choice. */
static enum link_target classify_target(void *user, const char *path)
{
    struct destination *destination = user;
    struct stat status;
    size_t length = 0;
    if ((path[0] != '\0' && (why_path_is_omitted(destination, path, &length) != NULL ||
                             is_above_setting(destination, path))) ||
        (!destination->options.is_copy && fstatat(destination->fd, path, &status, 0) == 0 &&
         S_ISREG(status.st_mode) && (status.st_mode & 0111) != 0))
        return LINK_TARGET_FORBIDDEN;
    if (destination_has_created(destination, path))
        return LINK_TARGET_NEW;
    return is_directory_of_pod(destination, path) ? LINK_TARGET_EARLIER : LINK_TARGET_OTHER;
}

static bool is_link_harmless(struct destination *destination, const struct links_context *context,
                             const char *path)
{
    MEM_AUTO char *directory = path_directory(path);
    if (!links_lead_to_known(context, path))
        return false;
    if (destination->options.is_copy && is_directory_of_pod(destination, directory))
        return true;
    if (destination->ignore == NULL) {
        MEM_AUTO char *root = mem_strndup(destination->root, strlen(destination->root) - 1);
        destination->ignore = gitignore_new(root, &ERROR_INIT);
    }
    return destination->ignore != NULL && links_keep_ignored(context, destination->ignore, path);
}

/* A link in the place of a directory would redirect the references to the files below it. One with
 * the name of a document gives that name to a file whose contents nobody checks. Git also accepts a
 * "HEAD" that is a link into "refs". */
bool destination_admits_link(struct destination *destination, const char *path, const json_t *links,
                             const json_t *known)
{
    const struct links_context context = {.dir_fd = destination->fd,
                                          .arriving = links,
                                          .known = known,
                                          .inspected = destination->inspected,
                                          .classify = classify_target,
                                          .user = destination};
    MEM_AUTO char *name = file_path_fold(path_last_name(path)), *directory = path_directory(path);
    const char *heading = is_link_harmless(destination, &context, path) ? NULL : OMITTED_LINK;
    if (is_above_setting(destination, path) || (file_name_is_document(path_last_name(path)) &&
                                                !is_directory_of_pod(destination, directory)))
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
