/* Matches, filters, walks and hashes the files of the context or of a stage. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/text.h"
#include "os/file.h"
#include "runtime/root.h"
#include "src/features/builds/agent/builder/files.h"

#define PIECE_BYTES ((size_t)256 << 10)

int source_list(int fd, struct image_strings *names, struct error *error)
{
    int copy = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = copy < 0 ? NULL : fdopendir(copy);
    const struct dirent *entry = NULL;
    if (dir == NULL) {
        error_set_errno(error, errno, "cannot open a directory");
        fd_close(copy);
        return -1;
    }
    while ((entry = readdir(dir)) != NULL)
        if (!string_equal(entry->d_name, ".") && !string_equal(entry->d_name, ".."))
            image_strings_add(names, entry->d_name);
    closedir(dir);
    image_strings_sort(names);
    return 0;
}

static int join(char path[static PATH_MAX], size_t length, const char *name, struct error *error)
{
    int added = snprintf(path + length, PATH_MAX - length, "%s%s", length > 0 ? "/" : "", name);
    return (size_t)added < PATH_MAX - length
               ? 0
               : error_set(error, ERROR_LIMIT, "a path is longer than %d bytes", PATH_MAX);
}

static bool is_ignored(const struct source *source, const char *path)
{
    return source->ignore != NULL && path[0] != '\0' && dockerfile_ignores(source->ignore, path);
}

/* ---- Pattern matching */

struct finder {
    const struct source *source;
    struct image_strings *paths;
    char path[PATH_MAX]; /* The part matched so far. */
};

static int note_entry(void *context, const struct source_entry *entry, struct error *error)
{
    *(bool *)context = true;
    return 0;
}

/* Returns true unless the path is missing or ignored. An ignored directory counts if a "!" pattern
 * includes something in it. */
static bool is_present(const struct source *source, const char *path)
{
    char resolved[PATH_MAX];
    struct error ignored = ERROR_INIT;
    bool has_entries = false;
    mode_t type = path_type(source->fd, path);
    if (type == 0 || path_resolve(source->fd, path, resolved, &ignored) < 0)
        return false;
    if (resolved[0] == '\0' || (!is_ignored(source, path) && !is_ignored(source, resolved + 1)))
        return true;
    if (S_ISDIR(type))
        (void)source_walk(source, path, note_entry, &has_entries, &ignored);
    return has_entries;
}

int source_check(const struct source *source, const char *path, struct error *error)
{
    return is_present(source, path)
               ? 0
               : error_set(error, ERROR_NOT_FOUND, "\"%s\" not found in %s%s", path,
                           source->has_owners ? "the stage or image" : "the build context",
                           source->ignore != NULL && source->ignore->count > 0
                               ? ", or excluded by .dockerignore"
                               : "");
}

/* Matches the pattern `rest` below the current path. Recurses once per component, at most
 * DIRECTORIES_DEPTH_MAX deep. */
static int find_below(struct finder *finder, const char *rest, struct error *error)
{
    char component[NAME_MAX + 1];
    size_t path_bytes = strlen(finder->path);
    rest += strspn(rest, "/");
    size_t length = strcspn(rest, "/");
    if (length == 0) {
        if (is_present(finder->source, finder->path))
            image_strings_add(finder->paths, path_bytes > 0 ? finder->path : ".");
        return 0;
    }
    if (length >= sizeof(component))
        return error_set(error, ERROR_LIMIT, "a source path component is longer than %d bytes",
                         NAME_MAX);
    memcpy(component, rest, length);
    component[length] = '\0';
    struct image_strings names = {.items = NULL};
    int result = 0;
    if (!dockerfile_is_pattern(component))
        image_strings_add(&names, component);
    else if (S_ISDIR(path_type(finder->source->fd, finder->path))) {
        fd_auto_t fd = root_open(finder->source->fd, path_bytes > 0 ? finder->path : ".", false);
        result = source_list(fd, &names, error);
    }
    for (size_t i = 0; result == 0 && i < names.count; i++) {
        if (!string_equal(names.items[i], component) &&
            !dockerfile_matches(component, names.items[i]))
            continue;
        result = join(finder->path, path_bytes, names.items[i], error);
        if (result == 0)
            result = find_below(finder, rest + length, error);
        finder->path[path_bytes] = '\0';
    }
    image_strings_fini(&names);
    return result;
}

int source_find(const struct source *source, const char *pattern, struct image_strings *paths,
                struct error *error)
{
    struct finder finder = {.source = source, .paths = paths};
    char cleaned[PATH_MAX];
    size_t depth = 0;
    for (const char *c = pattern; *c != '\0'; c++)
        depth += *c == '/';
    if (strlen(pattern) >= sizeof(cleaned) || depth >= DIRECTORIES_DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "a source path of the build step is too long");
    /* ".." cannot go above the root. */
    (void)dockerfile_clean_path(pattern, strlen(pattern), cleaned);
    return find_below(&finder, cleaned, error);
}

/* ---- Walking */

/* A directory that the walk is in. One that is filtered out is visited only when something in it
 * is. */
struct ancestor {
    struct ancestor *parent;
    struct source_entry entry;
    size_t path_bytes;
    bool is_visited;
};

struct walk {
    const struct source *source;
    source_visit *visit;
    void *context;
    char path[PATH_MAX]; /* Relative to the source. */
    /* Length of the part of `path` where the walk started, including its '/'. */
    size_t start_bytes;
    unsigned int depth;
    struct ancestor *ancestor;
};

static int walk_directory(struct walk *walk, int dir_fd, struct error *error);

static bool is_excluded(const struct dockerfile_ignore *patterns, const char *path,
                        bool *may_contain)
{
    bool excluded = patterns != NULL && dockerfile_ignores(patterns, path);
    *may_contain = *may_contain && (!excluded || patterns->has_exceptions);
    return excluded;
}

/* Returns true if the current path passes the filters. `ret_may_contain` is false if nothing below
 * it can. */
static bool is_selected(const struct walk *walk, bool *ret_may_contain)
{
    const char *relative = walk->path + walk->start_bytes;
    const char *include = walk->source->include;
    const struct dockerfile_ignore included = {.patterns = &include, .count = 1};
    size_t literal_bytes = include != NULL ? strcspn(include, "*?[\\") : 0;
    size_t compared_bytes = strnlen(relative, literal_bytes);
    *ret_may_contain = include == NULL || strncmp(include, relative, compared_bytes) == 0;
    bool is_ignored = is_excluded(walk->source->ignore, walk->path, ret_may_contain);
    return !is_excluded(walk->source->exclude, relative, ret_may_contain) && !is_ignored &&
           (include == NULL || dockerfile_ignores(&included, relative));
}

/* Visits the pending directories from the top down, and then the current entry. */
static int visit_pending(struct walk *walk, struct error *error)
{
    int result = 0;
    while (result == 0 && !walk->ancestor->is_visited) {
        struct ancestor *top = walk->ancestor;
        while (top->parent != NULL && !top->parent->is_visited)
            top = top->parent;
        char saved = walk->path[top->path_bytes];
        walk->path[top->path_bytes] = '\0';
        top->is_visited = true;
        result = walk->visit(walk->context, &top->entry, error);
        walk->path[top->path_bytes] = saved;
    }
    return result;
}

static int walk_one(struct walk *walk, int dir_fd, const char *name, struct error *error)
{
    struct ancestor current = {.parent = walk->ancestor, .path_bytes = strlen(walk->path)};
    struct source_entry *entry = &current.entry;
    bool may_contain = false;
    entry->path = walk->path + walk->start_bytes;
    entry->is_only_parent = !is_selected(walk, &may_contain);
    if (entry->is_only_parent && !may_contain)
        return 0;
    entry->fd = openat(dir_fd, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int result = entry->fd < 0 || fstat(entry->fd, &entry->status) < 0
                     ? error_set_errno(error, errno, "%s", walk->path)
                     : 0;
    walk->ancestor = &current;
    if (result == 0 && !entry->is_only_parent)
        result = visit_pending(walk, error);
    if (result == 0 && S_ISDIR(entry->status.st_mode)) {
        result = walk_directory(walk, entry->fd, error);
        entry->leaving = true;
        if (result == 0 && current.is_visited)
            result = walk->visit(walk->context, entry, error);
    }
    walk->ancestor = current.parent;
    fd_close(entry->fd);
    return result;
}

/* Visits a directory's entries. Recurses at most DIRECTORIES_DEPTH_MAX deep. */
static int walk_directory(struct walk *walk, int dir_fd, struct error *error)
{
    struct image_strings names = {.items = NULL};
    size_t path_bytes = strlen(walk->path);
    if (++walk->depth >= DIRECTORIES_DEPTH_MAX)
        return error_set(error, ERROR_LIMIT, "directories are nested more than %d levels deep",
                         DIRECTORIES_DEPTH_MAX);
    int result = source_list(dir_fd, &names, error);
    for (size_t i = 0; result == 0 && i < names.count; i++) {
        result = join(walk->path, path_bytes, names.items[i], error);
        if (result == 0)
            result = walk_one(walk, dir_fd, names.items[i], error);
        walk->path[path_bytes] = '\0';
    }
    image_strings_fini(&names);
    walk->depth--;
    return result;
}

int source_walk(const struct source *source, const char *path, source_visit *visit, void *context,
                struct error *error)
{
    struct walk walk = {.source = source, .visit = visit, .context = context};
    struct source_entry entry = {.path = ""};
    char resolved[PATH_MAX];
    if (path_resolve(source->fd, path, resolved, error) < 0)
        return -1;
    entry.fd = root_open(source->fd, path, false);
    int result = entry.fd < 0 || fstat(entry.fd, &entry.status) < 0
                     ? error_set_errno(error, errno, "%s", path)
                     : 0;
    if (result == 0 && resolved[0] != '\0')
        result = join(walk.path, 0, resolved + 1, error);
    walk.start_bytes = walk.path[0] != '\0' ? strlen(walk.path) + 1 : 0;
    if (result == 0)
        result = S_ISDIR(entry.status.st_mode) ? walk_directory(&walk, entry.fd, error)
                                               : visit(context, &entry, error);
    fd_close(entry.fd);
    return result;
}

int source_each_attribute(const struct source_entry *entry,
                          int (*visit)(void *context, const char *name, struct bytes value,
                                       struct error *error),
                          void *context, struct error *error)
{
    static char names[XATTR_LIST_MAX];
    static uint8_t value[XATTR_SIZE_MAX];
    char path[FD_PATH_BYTES_MAX];
    ssize_t names_bytes = S_ISREG(entry->status.st_mode) || S_ISDIR(entry->status.st_mode)
                              ? listxattr(fd_path(entry->fd, path), names, sizeof(names))
                              : 0;
    for (ssize_t at = 0; at < names_bytes; at += (ssize_t)strlen(names + at) + 1) {
        const char *name = names + at;
        if (!string_equal(name, "security.capability") &&
            (!string_has_prefix(name, "user.") || string_has_prefix(name, "user.overlay.")))
            continue;
        ssize_t size_bytes = getxattr(path, name, value, sizeof(value));
        if (size_bytes >= 0 &&
            visit(context, name, (struct bytes){value, (size_t)size_bytes}, error) < 0)
            return -1;
    }
    return 0;
}

/* ---- Hashing */

static int hash_contents(struct digest *digest, int path_fd, struct error *error)
{
    static uint8_t piece[PIECE_BYTES];
    char path[FD_PATH_BYTES_MAX];
    ssize_t size_bytes = 0;
    fd_auto_t fd = open(fd_path(path_fd, path), O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open the file");
    while ((size_bytes = read(fd, piece, sizeof(piece))) > 0)
        digest_add(digest, piece, (size_t)size_bytes);
    return size_bytes < 0 ? error_set_errno(error, errno, "cannot read the file") : 0;
}

static int hash_attribute(void *context, const char *name, struct bytes value, struct error *error)
{
    digest_add(context, name, strlen(name) + 1);
    digest_add(context, &value.size_bytes, sizeof(value.size_bytes));
    digest_add(context, value.data, value.size_bytes);
    return 0;
}

struct hashing {
    struct digest *digest;
    bool has_owners;
};

static int hash_entry(void *context, const struct source_entry *entry, struct error *error)
{
    char text[PATH_MAX + 96];
    const struct hashing *hashing = context;
    struct digest *digest = hashing->digest;
    const struct stat *status = &entry->status;
    if (entry->leaving)
        return 0;
    int length =
        snprintf(text, sizeof(text), "%s%c%o %d %u %u %lld\n", entry->path, 0, status->st_mode,
                 entry->is_only_parent, hashing->has_owners ? status->st_uid : 0,
                 hashing->has_owners ? status->st_gid : 0,
                 S_ISDIR(status->st_mode) ? 0 : (long long)status->st_size);
    digest_add(digest, text, (size_t)length);
    if (S_ISREG(status->st_mode) && hash_contents(digest, entry->fd, error) < 0)
        return error_prefix(error, "%s", entry->path);
    if (S_ISLNK(status->st_mode)) {
        ssize_t size_bytes = readlinkat(entry->fd, "", text, sizeof(text));
        digest_add(digest, text, size_bytes > 0 ? (size_t)size_bytes : 0);
    }
    return hashing->has_owners ? source_each_attribute(entry, hash_attribute, digest, error) : 0;
}

int source_hash(const struct source *source, const char *path, struct digest *digest,
                struct error *error)
{
    struct hashing hashing = {.digest = digest, .has_owners = source->has_owners};
    return source_walk(source, path, hash_entry, &hashing, error);
}
