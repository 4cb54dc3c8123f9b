#include "src/features/builds/cli/context_files_to_send.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "tar/tarball.h"

#define LINKS_MAX 40 /* As in the builder and the kernel. */
/* With links to parent directories, a pattern can reach a file in exponentially many ways. */
#define MATCHES_MAX 4000000

/* Applies to the paths below a match, relative to it. */
struct selection_filter {
    const char *include; /* NULL includes everything. */
    struct dockerfile_ignore exclude;
};

/* An exception can match something in an ignored directory, so that directory is sent without its
 * ignored files. */
static bool is_ignored(const struct dockerfile_ignore *ignore, const char *path, bool is_directory)
{
    return dockerfile_ignores(ignore, path) &&
           !(is_directory && dockerfile_may_except_below(ignore, path));
}

/* ---- Matching the sources */

struct search {
    struct selection *selection;
    int root_fd;
    size_t index; /* Of the current source. */
    size_t matches_count;
};

/* A file of the context. Its path has no symbolic links, and is "" for the context itself. */
struct place {
    char path[PATH_MAX];
    bool is_directory;
};

static bool join(char ret_path[static PATH_MAX], const char *directory, const char *name)
{
    return snprintf(ret_path, PATH_MAX, "%s%s%s", directory, directory[0] != '\0' ? "/" : "",
                    name) < PATH_MAX;
}

/* Moves `place` along a relative path, and selects the directories and links on the way. Returns
 * false if the path leads nowhere, which the builder reports if it is a mistake. */
static bool follow(const struct search *search, struct place *place, const char *path)
{
    char pending[PATH_MAX], next[PATH_MAX], target[PATH_MAX];
    unsigned int links_count = 0;
    for (char *rest = join(pending, "", path) ? pending : NULL; rest != NULL;) {
        struct stat status;
        const char *name = strsep(&rest, "/");
        char *slash = strrchr(place->path, '/');
        if (string_equal(name, ".."))
            *(slash != NULL ? slash : place->path) = '\0';
        if (STRING_IS_ONE_OF(name, "", ".", ".."))
            continue;
        if (!join(next, place->path, name) ||
            fstatat(search->root_fd, next, &status, AT_SYMLINK_NOFOLLOW) < 0 ||
            is_ignored(search->selection->ignore, next, S_ISDIR(status.st_mode)))
            return false;
        if (S_ISDIR(status.st_mode) || S_ISLNK(status.st_mode))
            json_object_set_new_nocheck(search->selection->passed, next, json_true());
        if (!S_ISLNK(status.st_mode)) {
            TEXT_COPY(place->path, next);
            place->is_directory = S_ISDIR(status.st_mode);
            continue;
        }
        const ssize_t length = readlinkat(search->root_fd, next, target, sizeof(target) - 1);
        target[length > 0 ? length : 0] = '\0';
        if (++links_count > LINKS_MAX || !join(next, target, string_or_empty(rest)))
            return false;
        rest = memcpy(pending, next, strlen(next) + 1);
        if (target[0] == '/')
            place->path[0] = '\0';
    }
    return true;
}

static void add_match(const struct search *search, const struct place *place)
{
    char index[24];
    json_t *matches = search->selection->matches;
    if (json_object_get(matches, place->path) == NULL)
        json_object_set_new_nocheck(matches, place->path, json_object());
    TEXT_FORMAT(index, "%zu", search->index);
    json_object_set_new(json_object_get(matches, place->path), index,
                        json_integer((json_int_t)search->index));
}

static int match(struct search *search, const struct place *place, const char *pattern,
                 struct error *error);

/* Continues with `rest` in the entry `name` of a directory. */
static int match_entry(struct search *search, const struct place *directory, const char *name,
                       const char *rest, struct error *error)
{
    struct place place = *directory;
    const struct dockerfile_ignore *exclude = &search->selection->filters[search->index].exclude;
    if (++search->matches_count > MATCHES_MAX)
        return error_set(error, ERROR_LIMIT, "the sources of the steps match more than %d paths",
                         MATCHES_MAX);
    if (!follow(search, &place, name) || (!place.is_directory && dockerfile_ignores(exclude, name)))
        return 0;
    return match(search, &place, rest, error);
}

/* A directory that cannot be read is reported when it is packed. */
static int match_wildcard(struct search *search, const struct place *place, const char *component,
                          const char *rest, struct error *error)
{
    const int fd = openat(search->root_fd, place->path[0] != '\0' ? place->path : ".",
                          O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    int result = 0;
    if (directory == NULL) {
        fd_close(fd);
        return 0;
    }
    for (const struct dirent *entry = NULL; result == 0 && (entry = readdir(directory)) != NULL;) {
        const char *name = entry->d_name;
        if (!STRING_IS_ONE_OF(name, ".", "..") &&
            (string_equal(component, name) || dockerfile_matches(component, name)))
            result = match_entry(search, place, name, rest, error);
    }
    closedir(directory);
    return result;
}

/* Recurses once for each component of the pattern. */
static int match(struct search *search, const struct place *place, const char *pattern,
                 struct error *error)
{
    char component[NAME_MAX + 1];
    const size_t length = strcspn(pattern, "/");
    const char *rest = pattern + length + (pattern[length] == '/');
    if (pattern[0] == '\0')
        add_match(search, place);
    if (length == 0 || length >= sizeof(component) || !place->is_directory)
        return 0;
    TEXT_FORMAT(component, "%.*s", (int)length, pattern);
    if (dockerfile_is_pattern(component))
        return match_wildcard(search, place, component, rest, error);
    struct place next = *place;
    return follow(search, &next, component) ? match(search, &next, rest, error) : 0;
}

static void read_filter(struct selection *selection, const json_t *source,
                        struct selection_filter *filter)
{
    const json_t *patterns = json_object_get(source, "exclude");
    const json_t *include = json_object_get(source, "include");
    struct dockerfile_ignore *exclude = &filter->exclude;
    *filter = (struct selection_filter){
        .include = json_is_string(include) ? json_text(include) : NULL,
        .exclude.patterns =
            arena_alloc(&selection->arena, json_array_size(patterns) + 1, sizeof(const char *))};
    JSON_ARRAY_FOREACH (pattern, patterns) {
        exclude->patterns[exclude->count++] = json_text(pattern);
        exclude->has_exceptions |= json_text(pattern)[0] == '!';
    }
}

static int add_source(struct search *search, const json_t *source, struct error *error)
{
    char cleaned[PATH_MAX];
    const char *path = field_text(source, "path");
    size_t depth = 0;
    for (const char *c = path; *c != '\0'; c++)
        depth += *c == '/';
    if (strlen(path) >= sizeof(cleaned) || depth >= TARBALL_DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "the source %.60s is too long", path);
    (void)dockerfile_clean_path(path, strlen(path), cleaned);
    read_filter(search->selection, source, &search->selection->filters[search->index]);
    return match(search, &(const struct place){.is_directory = true}, cleaned, error);
}

int selection_init(struct selection *selection, const char *directory,
                   const struct dockerfile_ignore *ignore, const json_t *sources,
                   struct error *error)
{
    *selection =
        (struct selection){.ignore = ignore, .passed = json_object(), .matches = json_object()};
    arena_init(&selection->arena, 0);
    selection->filters =
        arena_alloc(&selection->arena, json_array_size(sources) + 1, sizeof(selection->filters[0]));
    fd_auto_t fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open the directory");
    struct search search = {.selection = selection, .root_fd = fd};
    for (; search.index < json_array_size(sources); search.index++)
        if (add_source(&search, json_array_get(sources, search.index), error) < 0)
            return -1;
    return 0;
}

void selection_fini(struct selection *selection)
{
    json_decref(selection->passed);
    json_decref(selection->matches);
    arena_fini(&selection->arena);
}

/* ---- Queries */

static bool passes(const struct selection_filter *filter, const char *path, bool is_directory)
{
    const char *include = filter->include;
    if (is_ignored(&filter->exclude, path, is_directory))
        return false;
    if (include == NULL ||
        dockerfile_ignores(&(const struct dockerfile_ignore){.patterns = &include, .count = 1},
                           path))
        return true;
    /* A directory may contain a match if it agrees with the pattern up to the first wildcard. */
    return is_directory && strncmp(include, path, strnlen(path, strcspn(include, "*?[\\"))) == 0;
}

bool selection_names(const struct selection *selection, const char *path)
{
    return json_object_get(selection->matches, path) != NULL;
}

bool selection_has(const struct selection *selection, const char *path, bool is_directory)
{
    if (selection_names(selection, path) || json_object_get(selection->passed, path) != NULL)
        return true;
    for (const char *end = path; end != NULL; end = strchr(end + 1, '/')) {
        json_t *indexes = json_object_getn(selection->matches, path, (size_t)(end - path));
        JSON_OBJECT_FOREACH (key, index, indexes)
            if (passes(&selection->filters[json_integer_value(index)], end + (end > path),
                       is_directory))
                return !is_ignored(selection->ignore, path, is_directory);
    }
    return false;
}
