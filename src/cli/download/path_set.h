/* A set of local paths that a download must not change. It recognizes a path in any spelling, and
 * the file need not exist. In a name, "*" matches anything, and no other character is special. */
#ifndef SHOAL_CLI_DOWNLOAD_PATH_SET_H
#define SHOAL_CLI_DOWNLOAD_PATH_SET_H

struct path_set;

struct path_set *path_set_new(void);
void path_set_free(struct path_set *set); /* Accepts NULL. */

/* `name` is absolute, or relative to `directory`. That ends with "/", or is "" for the current one.
 * Adds the path, the links on its way, and where they lead. An empty name adds nothing. */
void path_set_add(struct path_set *set, const char *directory, const char *name);
/* Adds everything below that path. */
void path_set_add_tree(struct path_set *set, const char *directory, const char *name);
/* Adds every path that ends with the components `ending`. */
void path_set_add_ending(struct path_set *set, const char *ending);

/* Returns true if the absolute `path` is in the set. */
bool path_set_has(const struct path_set *set, const char *path);
/* Returns true if the set has a path below the absolute `path`. */
bool path_set_has_below(const struct path_set *set, const char *path);

#endif
