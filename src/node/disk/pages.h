/* Version 1 of LMDB's file format (mdb.c: MDB_page, MDB_node, MDB_db and MDB_meta). */
#ifndef SHOAL_DISK_PAGES_H
#define SHOAL_DISK_PAGES_H

#include <stddef.h>
#include <stdint.h>

#define LMDB_MAGIC          0xBEEFC0DE
#define LMDB_HEADERS_COUNT  2
#define LMDB_PAGE_BYTES_MIN 4096
#define LMDB_PAGE_BYTES_MAX 32768
#define LMDB_DEPTH_MAX      32
#define LMDB_NO_PAGE        SIZE_MAX

enum { LMDB_BRANCH = 1, LMDB_LEAF = 2, LMDB_OVERFLOW = 4, LMDB_HEADER = 8 };
enum { LMDB_NODE_OVERFLOWS = 1, LMDB_NODE_IS_TREE = 2 };

/* The 16-bit offsets of the nodes follow, up to `lower`. The nodes begin at `upper`. */
struct lmdb_page {
    size_t number;
    uint16_t unused, type;
    union {
        struct {
            uint16_t lower, upper;
        };
        uint32_t overflow_count;
    };
};

/* The key follows, and in a leaf the value or the number of its first overflow page. */
struct lmdb_node {
    uint32_t size_or_child;
    uint16_t flags, key_bytes;
};

struct lmdb_tree {
    uint32_t page_bytes; /* Only in the free list's tree. */
    uint16_t flags, depth;
    size_t pages_counts[3], entries_count, root;
};

/* Commit N writes page N % 2. The catalog has the format record and the tree of each table. */
struct lmdb_header {
    struct lmdb_page page;
    uint32_t magic, version;
    size_t address, map_bytes;
    struct lmdb_tree free_list, catalog;
    size_t last_page, commit;
};

#endif
