#include "src/cli/download/symlink_safety.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/ignore.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/download/partial.h"
#include "tar/members.h"

#define LINK_HOPS_MAX 8 /* The longest common chain, that of a shared library, has two. */

/* Appends the subdirectories of `path` to `queue`. A link must stay below the first `top_length`
 * bytes of the path, which name the directory that is inspected. */
static bool lists_only_known(const struct links_context *context, const char *path,
                             size_t top_length, json_t *queue)
{
    const int fd = directory_open_below(context->dir_fd, path, true);
    DIR *listing = fd >= 0 ? fdopendir(fd) : NULL;
    bool is_known = true;
    if (listing == NULL) {
        fd_close(fd);
        return false;
    }
    for (const struct dirent *entry; is_known && (entry = readdir(listing)) != NULL;) {
        char to[PATH_MAX] = "";
        struct stat status;
        buf_auto_t child = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entry->d_name);
        if (STRING_IS_ONE_OF(entry->d_name, ".", ".."))
            continue;
        if (readlinkat(fd, entry->d_name, to, sizeof(to) - 1) > 0)
            is_known = tar_link_stays_inside(buf_text(&child) + top_length + 1, to);
        else if (fstatat(fd, entry->d_name, &status, 0) == 0 && S_ISDIR(status.st_mode))
            json_array_append_new(queue, json_string_nocheck(buf_text(&child)));
        else
            is_known = json_object_get(context->known, buf_text(&child)) != NULL;
    }
    closedir(listing);
    return is_known;
}

static bool has_only_known(const struct links_context *context, const char *path)
{
    if (json_object_get(context->inspected, path) == NULL) {
        json_auto_t *queue = json_array();
        bool is_known = true;
        json_array_append_new(queue, json_string_nocheck(path));
        JSON_ARRAY_FOREACH (directory, queue)
            is_known =
                is_known && lists_only_known(context, json_text(directory), strlen(path), queue);
        json_object_set_new_nocheck(context->inspected, path, json_boolean(is_known));
    }
    return json_is_true(json_object_get(context->inspected, path));
}

/* Replaces the path of a link with that of its target. */
static bool follow_link(char path[static PATH_MAX], const char *to)
{
    buf_auto_t joined = BUF_INIT;
    buf_printf(&joined, "%.*s%s", (int)(path_last_name(path) - path), path, to);
    return to[0] != '\0' && tar_link_stays_inside(path, to) && joined.size_bytes < PATH_MAX &&
           dockerfile_clean_path(buf_text(&joined), joined.size_bytes, path);
}

/* An arriving link may fail to replace a local entry, so the chain follows the local one. If it
 * does replace it, it has passed this check itself. No directory on the way may be a link. */
bool links_lead_to_known(const struct links_context *context, const char *path)
{
    char at[PATH_MAX], to[PATH_MAX];
    TEXT_COPY(at, path);
    TEXT_COPY(to, json_text(json_object_get(context->arriving, path)));
    for (int hop = 0; hop < LINK_HOPS_MAX && follow_link(at, to); hop++) {
        const enum link_target target = context->classify(context->user, at);
        if (target == LINK_TARGET_FORBIDDEN || target == LINK_TARGET_NEW || at[0] == '\0')
            return target == LINK_TARGET_NEW;
        struct stat status;
        fd_auto_t parent_fd = path_open_directory(context->dir_fd, at);
        memset(to, 0, sizeof(to));
        if (parent_fd < 0 ||
            fstatat(parent_fd, path_last_name(at), &status, AT_SYMLINK_NOFOLLOW) < 0) {
            if (errno != ENOENT)
                return false;
            TEXT_COPY(to, json_text(json_object_get(context->arriving, at)));
        } else if (S_ISDIR(status.st_mode)) {
            return target == LINK_TARGET_EARLIER && has_only_known(context, at);
        } else if (readlinkat(parent_fd, path_last_name(at), to, sizeof(to) - 1) <= 0) {
            return S_ISREG(status.st_mode) && json_object_get(context->known, at) != NULL;
        }
    }
    return false;
}

/* Returns what gitignore_check() does, for a file at `path`, or else for one in the directory
 * `path`, because a rule may name only the entries. */
static int check_ignored(struct gitignore *ignore, const char *path, bool is_directory)
{
    buf_auto_t file = BUF_INIT;
    int verdict = 0;
    buf_printf(&file, "%s%s%s", path, is_directory && path[0] != '\0' ? "/" : "",
               is_directory ? "entry" : "");
    const char *text = buf_text(&file);
    for (const char *end = text; verdict == 0 && *end != '\0';) {
        end += 1 + strcspn(end + 1, "/");
        MEM_AUTO char *start = mem_strndup(text, (size_t)(end - text));
        verdict = gitignore_check(ignore, start, *end == '/', &ERROR_INIT);
    }
    return verdict;
}

/* A later download may turn a file into a link to a directory, but a directory stays one. */
bool links_keep_ignored(const struct links_context *context, struct gitignore *ignore,
                        const char *path)
{
    char target[PATH_MAX];
    struct stat status = {.st_mode = 0};
    TEXT_COPY(target, path);
    if (!follow_link(target, json_text(json_object_get(context->arriving, path))))
        return false;
    (void)fstatat(context->dir_fd, target, &status, AT_SYMLINK_NOFOLLOW);
    for (int is_directory = S_ISDIR(status.st_mode); is_directory < 2; is_directory++)
        if (check_ignored(ignore, path, is_directory) != 0 &&
            check_ignored(ignore, target, is_directory) != 1)
            return false;
    return true;
}
