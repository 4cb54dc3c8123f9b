/* A tree is the blob that describes one directory: a JSON array of its entries, sorted by name.
 * restic calls the entries nodes. */
#ifndef SHOAL_REPOSITORY_TREE_H
#define SHOAL_REPOSITORY_TREE_H

#include <limits.h>
#include <sys/stat.h>

#include "base/error.h"
#include "src/node/repository/format/codec.h"

struct tree_entry {
    char name[NAME_MAX + 1];
    /* The mode, owner, times, size, inode and number of links, and the two devices. */
    struct stat status;
    char target[PATH_MAX];   /* Of a symbolic link. */
    struct id subtree;       /* Of a directory. */
    struct bytes content;    /* Of a regular file: a JSON array of blob IDs. */
    struct bytes attributes; /* A JSON array of extended attributes, or empty. */
};

/* The position of an entry in `names` and `text`. */
struct tree_slot {
    uint32_t name_at, text_at, text_bytes;
};

/* A tree that is either being built or has been parsed. */
struct tree_blob {
    struct buf text, names;
    struct tree_slot *slots;
    size_t count, capacity;
};

void tree_blob_init(struct tree_blob *tree);
void tree_blob_fini(struct tree_blob *tree);

/* Adds entries in any order. Sets `text.overflowed` if the tree is too large. */
void tree_blob_add(struct tree_blob *tree, const struct tree_entry *entry);
/* Appends the blob. Returns false if a name is repeated. */
bool tree_blob_encode(struct tree_blob *tree, struct buf *out);

/* Finds the entries of the blob in `text`. Returns false unless their names are valid and in order.
 * The following functions need a parsed tree. */
bool tree_blob_parse(struct tree_blob *tree);
/* Returns the position of `name`, or `count` if there is none. */
size_t tree_blob_find(const struct tree_blob *tree, const char *name);
/* Returns false if the entry is malformed. The entry points into the tree. */
bool tree_blob_get(const struct tree_blob *tree, size_t position, struct tree_entry *ret_entry);

/* Sets ERROR_CORRUPT and returns -1. */
int tree_blob_malformed(struct error *error);

/* Appends an element to an array for `attributes`, starting the array if `out` is empty. The caller
 * appends the closing bracket. */
void tree_attribute_append(struct buf *out, const char *name, struct bytes value);
/* Decodes such an element, and replaces the contents of `out` with the name, a NUL and the value.
 */
bool tree_attribute_parse(struct bytes json, struct buf *out);

#endif
