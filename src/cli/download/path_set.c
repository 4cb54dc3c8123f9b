#include "src/cli/download/path_set.h"

#include <fnmatch.h>
#include <jansson.h>
#include <limits.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "dockerfile/ignore.h"
#include "src/cli/download/file_kinds.h"

#define IDENTITY_BYTES  64
#define ROUTE_LINKS_MAX 40 /* The number of symbolic links that Linux follows in one path. */

/* An identity is a device and an inode number. It covers all the names that a file has. */
struct path_set {
    json_t *patterns;   /* The keys are for fnmatch(3), and match folded absolute paths. */
    json_t *identities; /* The keys are the identities of the files that exist. */
};

struct path_set *path_set_new(void)
{
    struct path_set *set = MEM_NEW(struct path_set);
    *set = (struct path_set){json_object(), json_object()};
    return set;
}

void path_set_free(struct path_set *set)
{
    if (set == NULL)
        return;
    json_decref(set->patterns);
    json_decref(set->identities);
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

/* Resolves an absolute path as the kernel will once its missing parts exist. Adds each link on the
 * way, and the end. realpath() would give up at a link whose target a pod could still create. */
static void add_route(struct path_set *set, const char *path)
{
    buf_auto_t done = BUF_INIT, rest = BUF_INIT;
    buf_append_text(&rest, path);
    for (size_t at = 0, links_count = 0; at < rest.size_bytes;) {
        char to[PATH_MAX] = "";
        buf_auto_t joined = BUF_INIT;
        const size_t length = strcspn(buf_text(&rest) + at, "/");
        buf_printf(&joined, "%s/%.*s", buf_text(&done), (int)length, buf_text(&rest) + at);
        MEM_AUTO char *after = mem_strdup(buf_text(&rest) + at + length);
        if (links_count < ROUTE_LINKS_MAX && readlink(buf_text(&joined), to, sizeof(to) - 1) > 0) {
            add_pattern(set, "/", buf_text(&joined));
            if (to[0] == '/')
                buf_clear(&done);
            buf_clear(&rest);
            buf_printf(&rest, "%s%s", to, after);
            links_count++;
            at = 0;
        } else {
            buf_clear(&done);
            buf_append_text(&done, buf_text(&joined));
            at += length + 1;
        }
    }
    add_pattern(set, "/", buf_text(&done));
}

void path_set_add(struct path_set *set, const char *directory, const char *name)
{
    char identity[IDENTITY_BYTES];
    buf_auto_t path = BUF_INIT;
    if (name[0] == '\0')
        return;
    MEM_AUTO char *here = name[0] != '/' && directory[0] != '/' ? realpath(".", NULL) : NULL;
    buf_printf(&path, "%s/%s%s", string_or_empty(here), name[0] == '/' ? "" : directory, name);
    add_pattern(set, "/", buf_text(&path));
    add_route(set, buf_text(&path));
    if (identify_file(buf_text(&path), identity))
        json_object_set_new(set->identities, identity, json_true());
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
    MEM_AUTO char *folded = file_path_fold(path);
    JSON_OBJECT_FOREACH (pattern, unused, set->patterns)
        if (fnmatch(pattern, folded, FNM_NOESCAPE) == 0)
            return true;
    return identify_file(path, identity) && json_object_get(set->identities, identity) != NULL;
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
