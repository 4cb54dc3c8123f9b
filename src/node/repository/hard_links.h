/* Remembers the files of a tree that have several names. */
#ifndef SHOAL_REPOSITORY_HARD_LINKS_H
#define SHOAL_REPOSITORY_HARD_LINKS_H

#include <sys/stat.h>

#include "base/buf.h"
#include "base/tree.h"

struct linked_file {
    RB_ENTRY(linked_file) link;
    uint64_t key[2]; /* The device and the inode. */
    size_t number;   /* Counts from 1, in the order of addition. */
    size_t note_bytes;
    uint8_t note[];
};

/* A zeroed struct is empty. */
struct linked_files {
    RB_HEAD(linked_file_tree, linked_file) tree;
    size_t count, notes_bytes;
};

const struct linked_file *linked_files_find(struct linked_files *files, const struct stat *status);
/* Copies `note`. The file must not have been added. */
const struct linked_file *linked_files_add(struct linked_files *files, const struct stat *status,
                                           struct bytes note);
void linked_files_fini(struct linked_files *files);

#endif
