/* Random access to an index. An index is a stream in which block hashes replace the data. */
#ifndef SHOAL_DIRTREE_INDEX_H
#define SHOAL_DIRTREE_INDEX_H

#include <sys/stat.h>

#include "dirtree/delta.h"
#include "src/node/dirtree/record.h"
#include "src/node/dirtree/scratch.h"

/* One name. Nodes are numbered in the order of the walk. Node 0 is the top directory, so 0 also
 * serves as "no node" for anything else. */
struct index_node {
    uint64_t name_at; /* Offset of the entry or link record. */
    uint32_t parent, depth;
    uint32_t first; /* The node of the inode's first name. */
    mode_t type;    /* The S_IFMT bits. */
    /* Set only for first names: */
    uint64_t blocks_at, metadata_at; /* Offsets of the first block record and the owner record. */
    uint64_t hash;                   /* Covers the inode's metadata and contents. */
    uint64_t ends[2];                /* Hashes of the first and last block that is not zero. */
};

struct dirtree_index {
    char *data;
    size_t size_bytes;
    struct dirtree_summary summary;
    struct index_node *nodes;
    uint32_t nodes_count;
    struct scratch_table inodes; /* Maps inode numbers to first names, except for directories. */
};

/* Decodes the record at `*at`, advances past it, and returns its payload. */
const char *index_record(const struct dirtree_index *index, uint64_t *at,
                         struct record *ret_record);
/* Decodes one hash of a payload. */
uint64_t index_decode_hash(const char *bytes);
/* Returns `ret_name`. */
const char *index_name(const struct dirtree_index *index, uint32_t node,
                       char ret_name[static NAME_MAX + 1]);
/* Returns the file with the inode number and size of `status` and this stamp (contents.h), or 0. */
uint32_t index_find_file(const struct dirtree_index *index, const struct stat *status,
                         uint64_t stamp_ns);

/* Iterates over the blocks of a file that are not zero. */
struct index_blocks {
    uint64_t number; /* UINT64_MAX after the last block. */
    uint64_t hash;
    const struct dirtree_index *index;
    uint64_t at, end; /* The remaining records. */
    const char *hashes;
    size_t hashes_count; /* The remaining hashes of the current record. */
};

/* Starts before the first block. Anything but a regular file has no blocks. */
struct index_blocks index_blocks_of(const struct dirtree_index *index, uint32_t node);
bool index_blocks_next(struct index_blocks *blocks);

#endif
