/* The directories files/ and partial/, which hold the data of trees (image/tree.h). A file stays in
 * files/ while a layer or a partial tree links to it. */
#ifndef SHOAL_IMAGE_STORE_TREE_FILES_H
#define SHOAL_IMAGE_STORE_TREE_FILES_H

#include "src/node/image/store/store_internal.h"

/* The last digit of an ID. A checksum is a symbolic link, whose ID is otherwise that of its file.
 */
#define TREE_KIND_INDEX    63
#define TREE_KIND_FILE     '0'
#define TREE_KIND_CHECKSUM '1'

struct partial_names {
    char directory[IMAGE_REFERENCE_BYTES_MAX];
    char hold[IMAGE_DIGEST_BYTES_MAX]; /* Gives the right to write the directory. */
};
struct partial_names store_partial_names(const char *name);

/* Adds the names in a directory, except those that start with a dot. */
void store_list_directory(int dir_fd, struct image_strings *names);
/* These require `slow`. The first returns false if there is no such tree, or it is not idle. */
bool store_remove_partial(struct image_store *store, const char *name);
void store_sweep_files(struct image_store *store);

#endif
