#include "src/node/dirtree/extents.h"

#include <endian.h>
#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/hash.h"
#include "base/memory.h"

/* Holds about 750 extents, or the largest item. */
#define RESULTS_BYTES (((size_t)64 << 10) + sizeof(struct btrfs_ioctl_search_header))

struct extents {
    int fd;
    ino_t inode;
    uint64_t next_bytes; /* Where the next search begins in the file. */
    struct btrfs_ioctl_search_args_v2 *search;
    size_t at, left_count; /* The results that have not been read. */
};

struct extents *extents_new(int fd, ino_t inode)
{
    struct extents *extents = MEM_NEW(struct extents);
    *extents = (struct extents){.fd = fd, .inode = inode};
    extents->search = mem_alloc(1, sizeof(*extents->search) + RESULTS_BYTES);
    return extents;
}

void extents_free(struct extents *extents)
{
    mem_free(extents->search);
    mem_free(extents);
}

static int search_extents(struct extents *extents)
{
    struct btrfs_ioctl_search_args_v2 *search = extents->search;
    search->key = (struct btrfs_ioctl_search_key){.min_objectid = extents->inode,
                                                  .max_objectid = extents->inode,
                                                  .min_type = BTRFS_EXTENT_DATA_KEY,
                                                  .max_type = BTRFS_EXTENT_DATA_KEY,
                                                  .min_offset = extents->next_bytes,
                                                  .max_offset = UINT64_MAX,
                                                  .max_transid = UINT64_MAX,
                                                  .nr_items = UINT32_MAX};
    search->buf_size = RESULTS_BYTES;
    if (ioctl(extents->fd, BTRFS_IOC_TREE_SEARCH_V2, search) < 0)
        return -1;
    extents->at = 0;
    extents->left_count = search->key.nr_items;
    return 0;
}

/* An address can be allocated again, but not in the same transaction. */
static struct extent decode_extent(uint64_t start_bytes, const struct btrfs_file_extent_item *item)
{
    if (item->type == BTRFS_FILE_EXTENT_INLINE)
        return (struct extent){.start_bytes = start_bytes,
                               .end_bytes = start_bytes + le64toh(item->ram_bytes)};
    uint64_t allocation = hash64_pair(le64toh(item->disk_bytenr), le64toh(item->generation));
    return (struct extent){.start_bytes = start_bytes,
                           .end_bytes = start_bytes + le64toh(item->num_bytes),
                           .address = le64toh(item->disk_bytenr),
                           .allocated_bytes = le64toh(item->disk_num_bytes),
                           .skipped_bytes = le64toh(item->offset),
                           .identity = hash64_pair(allocation, start_bytes - le64toh(item->offset)),
                           .is_unwritten = item->type == BTRFS_FILE_EXTENT_PREALLOC};
}

int extents_next(struct extents *extents, struct extent *ret_extent)
{
    struct btrfs_ioctl_search_header header;
    struct btrfs_file_extent_item item = {.type = 0};
    do {
        if (extents->left_count == 0 && search_extents(extents) < 0)
            return -1;
        if (extents->left_count == 0)
            return 0;
        const char *result = (const char *)extents->search->buf + extents->at;
        memcpy(&header, result, sizeof(header));
        memcpy(&item, result + sizeof(header),
               header.len < sizeof(item) ? header.len : sizeof(item));
        extents->at += sizeof(header) + header.len;
        extents->left_count--;
        extents->next_bytes = header.offset + 1;
    } while (item.type != BTRFS_FILE_EXTENT_INLINE && item.disk_bytenr == 0); /* A hole. */
    *ret_extent = decode_extent(header.offset, &item);
    return 1;
}
