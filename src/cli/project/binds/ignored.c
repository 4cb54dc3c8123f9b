#include "src/cli/project/binds/ignored.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "os/platform.h"
#include "os/service_files.h"
#include "src/cli/download/partial.h"
#include "src/cli/run/result_merge.h"

bool ignored_has_file(const char *top, struct gitignore **rules, const char *path)
{
    MEM_AUTO char *real = realpath(top, NULL);
    if (real == NULL || !string_has_prefix(path, real) || path[strlen(real)] != '/')
        return false;
    if (*rules == NULL)
        *rules = gitignore_new(real, &ERROR_INIT);
    return *rules != NULL &&
           gitignore_check_file(*rules, path + strlen(real) + 1, &ERROR_INIT) == 1;
}

struct walk {
    struct gitignore *rules; /* NULL outside the project. */
    size_t top_length;       /* Of the project's directory, with a final "/". */
    size_t source_length, entries_count;
    struct ignored_files files;
};

static bool is_ignored(const struct walk *walk, const char *path, bool is_directory)
{
    return walk->rules != NULL && strlen(path) > walk->top_length &&
           gitignore_check(walk->rules, path + walk->top_length, is_directory, &ERROR_INIT) == 1;
}

static void add_ignored(struct walk *walk, const char *path, const struct stat *status)
{
    json_auto_t *versions = json_object();
    MEM_AUTO char *directory = path_directory(path);
    fd_auto_t fd = directory_open_path(directory);
    (void)results_record_sent(versions, fd, path_last_name(path), false, &ERROR_INIT);
    const char *checksum = field_text(json_object_get(versions, path_last_name(path)), "checksum");
    /* A sum does not depend on the order of the entries. */
    walk->files.digest += hash64_string(
        checksum, hash64_string(path + walk->source_length, (uint64_t)status->st_size));
    walk->files.count++;
}

/* The system's limit on the length of a path bounds the depth. */
static void visit(struct walk *walk, const char *path, bool is_in_ignored)
{
    struct stat status;
    if (++walk->entries_count > COMPOSE_UPLOAD_FILES_MAX || lstat(path, &status) < 0)
        return;
    const bool ignores = is_in_ignored || is_ignored(walk, path, S_ISDIR(status.st_mode));
    if (!S_ISDIR(status.st_mode)) {
        if (ignores)
            add_ignored(walk, path, &status);
        walk->files.has_others |= !ignores;
        return;
    }
    DIR *directory = opendir(path);
    for (const struct dirent *entry; directory != NULL && (entry = readdir(directory)) != NULL;) {
        buf_auto_t child = BUF_INIT;
        buf_printf(&child, "%s/%s", path, entry->d_name);
        if (!STRING_IS_ONE_OF(entry->d_name, ".", "..", ".git", SERVICE_FILES_STATE,
                              "__pycache__") &&
            !service_files_is_placeholder(entry->d_name))
            visit(walk, buf_text(&child), ignores);
    }
    if (directory != NULL)
        closedir(directory);
}

struct ignored_files ignored_survey(const char *top, const char *source)
{
    MEM_AUTO char *real_top = realpath(top, NULL), *real = realpath(source, NULL);
    if (real_top == NULL || real == NULL)
        return (struct ignored_files){};
    struct walk walk = {.top_length = strlen(real_top) + 1, .source_length = strlen(real)};
    if (string_has_prefix(real, real_top) && strcspn(real + strlen(real_top), "/") == 0)
        walk.rules = gitignore_new(real_top, &ERROR_INIT);
    bool is_in_ignored = false;
    for (const char *slash = real; !is_in_ignored && (slash = strchr(slash + 1, '/')) != NULL;) {
        MEM_AUTO char *parent = mem_strndup(real, (size_t)(slash - real));
        is_in_ignored = is_ignored(&walk, parent, true);
    }
    visit(&walk, real, is_in_ignored);
    gitignore_free(walk.rules);
    return walk.files;
}
