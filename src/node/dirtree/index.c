/* Loads an index. It may come from another node or be left over from a power loss, so the loader
 * checks everything that the accessors rely on. */
#include "src/node/dirtree/index.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/memory.h"

/* An index ends with an end record and a checksum record. */
#define TRAILER_BYTES (2 * sizeof(struct record))

uint64_t index_decode_hash(const char *bytes)
{
    uint64_t hash = 0;
    memcpy(&hash, bytes, sizeof(hash));
    return le64toh(hash);
}

const char *index_record(const struct dirtree_index *index, uint64_t *at, struct record *ret_record)
{
    const char *payload = index->data + *at + sizeof(*ret_record);
    *ret_record = record_decode(index->data + *at);
    *at += sizeof(*ret_record) + ret_record->size_bytes;
    return payload;
}

const char *index_name(const struct dirtree_index *index, uint32_t node,
                       char ret_name[static NAME_MAX + 1])
{
    struct record record;
    const char *name = index_record(index, &(uint64_t){index->nodes[node].name_at}, &record);
    size_t length = strnlen(name, record.size_bytes < NAME_MAX ? record.size_bytes : NAME_MAX);
    memcpy(ret_name, name, length);
    ret_name[length] = '\0';
    return ret_name;
}

uint32_t index_find_file(const struct dirtree_index *index, const struct stat *status,
                         uint64_t stamp_ns)
{
    uint32_t node = scratch_table_get(&index->inodes, status->st_ino);
    if (node == 0 || stamp_ns == 0 || !S_ISREG(index->nodes[node].type))
        return 0;
    const struct record entry = record_decode(index->data + index->nodes[node].name_at);
    const struct record owner = record_decode(index->data + index->nodes[node].metadata_at);
    return entry.numbers[ENTRY_CTIME_NS] == stamp_ns &&
                   owner.numbers[OWNER_SIZE] == (uint64_t)status->st_size
               ? node
               : 0;
}

struct index_blocks index_blocks_of(const struct dirtree_index *index, uint32_t node)
{
    const struct index_node *file = &index->nodes[node];
    return (struct index_blocks){
        .index = index, .at = file->blocks_at, .end = S_ISREG(file->type) ? file->metadata_at : 0};
}

bool index_blocks_next(struct index_blocks *blocks)
{
    while (blocks->hashes_count > 0 || blocks->at < blocks->end) {
        if (blocks->hashes_count == 0) {
            struct record record;
            blocks->hashes = index_record(blocks->index, &blocks->at, &record);
            blocks->hashes_count = record.size_bytes / sizeof(uint64_t);
            blocks->number = record.numbers[BLOCKS_FIRST] - 1;
            continue;
        }
        blocks->number++;
        blocks->hash = index_decode_hash(blocks->hashes);
        blocks->hashes += sizeof(uint64_t);
        blocks->hashes_count--;
        if (blocks->hash != 0)
            return true;
    }
    blocks->number = UINT64_MAX;
    return false;
}

/* ---- Loading */

struct loader {
    struct dirtree_index *index;
    uint32_t count;   /* Nodes so far. */
    uint32_t current; /* The file or directory whose records are being read. */
    bool is_done;     /* The top directory is finished. */
};

static bool add_node(struct loader *loader, uint64_t at, const struct record *record,
                     const char *payload)
{
    struct dirtree_index *index = loader->index;
    const struct index_node *parent = &index->nodes[loader->current];
    bool is_link = record->type == RECORD_LINK;
    uint32_t number = loader->count;
    uint32_t first =
        is_link ? scratch_table_get(&index->inodes, record->numbers[LINK_INODE]) : number;
    if (!S_ISDIR(parent->type) || number == index->nodes_count || first == 0 ||
        (!is_link && memchr(payload, '\0', record->size_bytes) == NULL))
        return false;
    mode_t type = is_link ? index->nodes[first].type : (mode_t)record->numbers[ENTRY_MODE] & S_IFMT;
    index->nodes[loader->count++] =
        (struct index_node){.name_at = at,
                            .parent = loader->current,
                            .depth = parent->depth + 1,
                            .first = first,
                            .type = type,
                            .blocks_at = at + sizeof(*record) + record->size_bytes};
    if (!is_link && !S_ISDIR(type))
        scratch_table_set(&index->inodes, record->numbers[ENTRY_INODE], number);
    if (!is_link)
        loader->current = number;
    return true;
}

static void finish_node(struct loader *loader, uint64_t hash)
{
    struct index_node *node = &loader->index->nodes[loader->current];
    struct index_blocks blocks = index_blocks_of(loader->index, loader->current);
    while (index_blocks_next(&blocks)) {
        node->ends[0] = node->ends[0] != 0 ? node->ends[0] : blocks.hash;
        node->ends[1] = blocks.hash;
        loader->index->summary.used_bytes += BLOCK_BYTES;
    }
    node->hash = hash;
    loader->is_done = loader->current == 0;
    loader->current = node->parent;
}

/* `previous` is the type of the preceding record. */
static bool load_record(struct loader *loader, uint64_t previous, uint64_t at,
                        const struct record *record, const char *payload)
{
    struct index_node *node = &loader->index->nodes[loader->current];
    bool follows_owner = previous == RECORD_OWNER || previous == RECORD_ATTRIBUTE;
    if (follows_owner != (record->type == RECORD_ATTRIBUTE || record->type == RECORD_FINISH))
        return false;
    switch (record->type) {
    case RECORD_ENTRY:
    case RECORD_LINK:
        return add_node(loader, at, record, payload);
    case RECORD_BLOCKS:
        return S_ISREG(node->type);
    case RECORD_OWNER:
        node->metadata_at = at;
        return true;
    case RECORD_FINISH:
        if (record->size_bytes != sizeof(uint64_t))
            return false;
        finish_node(loader, index_decode_hash(payload));
        return true;
    default:
        return record->type == RECORD_ATTRIBUTE;
    }
}

static bool load_nodes(struct dirtree_index *index)
{
    struct loader loader = {.index = index, .count = 1};
    struct record record = {.type = 0};
    uint64_t at = 0, end = index->size_bytes - TRAILER_BYTES, checksum = 0;
    index->nodes[0].type = S_IFDIR;
    while (!loader.is_done) {
        uint64_t start = at, previous = record.type;
        const char *payload = index_record(index, &at, &record);
        if (record.size_bytes > RECORD_BYTES_MAX || at > end ||
            !load_record(&loader, previous, start, &record, payload))
            return false;
        checksum = record_add_checksum(checksum, &record, payload);
    }
    record = record_decode(index->data + end);
    return at == end && loader.count == index->nodes_count &&
           record_decode(index->data + end + sizeof(record)).numbers[CHECKSUM_VALUE] ==
               record_add_checksum(checksum, &record, NULL);
}

static int corrupt(struct error *error)
{
    return error_set(error, ERROR_CORRUPT, "the index of the volume's files is corrupt");
}

static int load(struct dirtree_index *index, int scratch_fd, struct error *error)
{
    const struct record end = record_decode(index->data + index->size_bytes - TRAILER_BYTES);
    uint64_t count = end.numbers[END_NAMES];
    if (end.type != RECORD_END || end.size_bytes != 0 || count > index->size_bytes / sizeof(end))
        return corrupt(error);
    if (count > DIRTREE_INDEX_ENTRIES_MAX)
        return error_set(error, ERROR_LIMIT, "the volume has more than %" PRIu64 " files",
                         DIRTREE_INDEX_ENTRIES_MAX);
    index->summary = (struct dirtree_summary){
        end.numbers[END_DIGEST], end.numbers[END_METADATA_DIGEST], count, count * BLOCK_BYTES};
    index->nodes_count = (uint32_t)count + 1;
    index->nodes = scratch_new(scratch_fd, index->nodes_count * sizeof(index->nodes[0]), error);
    if (index->nodes == NULL || scratch_table_init(&index->inodes, scratch_fd, count, error) < 0)
        return -1;
    return load_nodes(index) ? 0 : corrupt(error);
}

int dirtree_index_open(int fd, int scratch_fd, struct dirtree_index **ret_index,
                       struct error *error)
{
    struct stat status;
    if (fstat(fd, &status) < 0)
        return error_set_errno(error, errno, "cannot read the index of the volume's files");
    if (status.st_size < (off_t)TRAILER_BYTES)
        return corrupt(error);
    void *data = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_SHARED, fd, 0);
    if (data == MAP_FAILED)
        return error_set_errno(error, errno, "cannot map the index of the volume's files");
    struct dirtree_index *index = MEM_NEW(struct dirtree_index);
    *index = (struct dirtree_index){.data = data, .size_bytes = (size_t)status.st_size};
    if (load(index, scratch_fd, error) < 0) {
        dirtree_index_close(index);
        return -1;
    }
    *ret_index = index;
    return 0;
}

struct dirtree_summary dirtree_index_summary(const struct dirtree_index *index)
{
    return index->summary;
}

void dirtree_index_close(struct dirtree_index *index)
{
    if (index == NULL)
        return;
    scratch_table_fini(&index->inodes);
    scratch_free(index->nodes, index->nodes_count * sizeof(index->nodes[0]));
    munmap(index->data, index->size_bytes);
    mem_free(index);
}
