#include "src/cli/download/path_set.h"

#include <fnmatch.h>
#include <jansson.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/ignore.h"
#include "src/cli/download/file_kinds.h"

#define IDENTITY_BYTES 64

/* An identity is a device and an inode number. It covers all the names that a file has. */
struct path_set {
    json_t *patterns;   /* The keys are for fnmatch(3), and match folded absolute paths. */
    json_t *identities; /* The keys are the identities of the files that exist. */
    json_t *parents;    /* The same for the directories above the paths. */
};

struct path_set *path_set_new(void)
{
    struct path_set *set = MEM_NEW(struct path_set);
    *set = (struct path_set){json_object(), json_object(), json_object()};
    return set;
}

void path_set_free(struct path_set *set)
{
    if (set == NULL)
        return;
    json_decref(set->patterns);
    json_decref(set->identities);
    json_decref(set->parents);
    mem_free(set);
}

/* ---- Adding */

static bool identify_file(const char *path, char ret[static IDENTITY_BYTES])
{
    struct stat status;
    return stat(path, &status) == 0 &&
           snprintf(ret, IDENTITY_BYTES, "%ju %ju", (uintmax_t)status.st_dev,
                    (uintmax_t)status.st_ino) > 0;
}

static void add_identity(json_t *identities, const char *path)
{
    char identity[IDENTITY_BYTES];
    if (identify_file(path, identity))
        json_object_set_new(identities, identity, json_true());
}

static void add_pattern(struct path_set *set, const char *start, const char *path)
{
    buf_auto_t pattern = BUF_INIT;
    MEM_AUTO char *clean = MEM_NEW_ARRAY(char, strlen(path) + 1);
    (void)dockerfile_clean_path(path, strlen(path), clean);
    MEM_AUTO char *folded = file_path_fold(string_has_prefix(clean, "~/") ? clean + 2 : clean);
    if (folded[strspn(folded, "*/")] == '\0')
        return;
    buf_append_text(&pattern, start);
    for (const char *c = folded; *c != '\0'; c++)
        buf_append_byte(&pattern, (uint8_t)(*c == '[' ? '?' : *c));
    json_object_set_new_nocheck(set->patterns, buf_text(&pattern), json_true());
}

void path_set_add_ending(struct path_set *set, const char *ending)
{
    add_pattern(set, "*/", ending);
}

/* Returns a new copy of an absolute path, in which the part that exists has no links. */
static char *resolve_existing(const char *path)
{
    buf_auto_t whole = BUF_INIT;
    for (size_t length = strlen(path); whole.size_bytes == 0; length--) {
        if (length > 0 && path[length] != '/' && path[length] != '\0')
            continue;
        MEM_AUTO char *start = mem_strndup(path, length);
        MEM_AUTO char *real = realpath(length > 0 ? start : "/", NULL);
        if (real != NULL || length == 0)
            buf_printf(&whole, "%s%s", string_or_empty(real), path + length);
    }
    return mem_strdup(buf_text(&whole));
}

static void add_absolute(struct path_set *set, const char *path)
{
    add_pattern(set, "/", path);
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        MEM_AUTO char *parent = mem_strndup(path, (size_t)(slash - path));
        add_identity(set->parents, parent);
    }
}

void path_set_add(struct path_set *set, const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    if (name[0] == '\0')
        return;
    MEM_AUTO char *here = name[0] != '/' && directory[0] != '/' ? realpath(".", NULL) : NULL;
    buf_printf(&path, "%s/%s%s", string_or_empty(here), name[0] == '/' ? "" : directory, name);
    MEM_AUTO char *real = resolve_existing(buf_text(&path));
    add_absolute(set, buf_text(&path));
    add_absolute(set, real);
    add_identity(set->identities, buf_text(&path));
}

void path_set_add_tree(struct path_set *set, const char *directory, const char *name)
{
    buf_auto_t path = BUF_INIT;
    buf_printf(&path, "%s/*", name);
    path_set_add(set, directory, buf_text(&path));
}

/* ---- Queries */

bool path_set_has(const struct path_set *set, const char *path)
{
    char identity[IDENTITY_BYTES];
    struct stat status;
    MEM_AUTO char *folded = file_path_fold(path);
    JSON_OBJECT_FOREACH (pattern, unused, set->patterns)
        if (fnmatch(pattern, folded, FNM_NOESCAPE) == 0)
            return true;
    return identify_file(path, identity) &&
           (json_object_get(set->identities, identity) != NULL ||
            (json_object_get(set->parents, identity) != NULL && lstat(path, &status) == 0 &&
             S_ISLNK(status.st_mode)));
}

bool path_set_has_below(const struct path_set *set, const char *path)
{
    MEM_AUTO char *folded = file_path_fold(path);
    JSON_OBJECT_FOREACH (pattern, unused, set->patterns) {
        MEM_AUTO char *parent = mem_strdup(pattern);
        for (char *slash; (slash = strrchr(parent, '/')) != NULL;) {
            *slash = '\0';
            if (parent[strspn(parent, "*/")] != '\0' && fnmatch(parent, folded, FNM_NOESCAPE) == 0)
                return true;
        }
    }
    return false;
}
