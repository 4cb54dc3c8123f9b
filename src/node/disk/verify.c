/* Reads a state file without LMDB, which trusts its pages and may crash on a damaged one. Checks
 * the structure and each record's checksum, and continues after damage (docs/adr/0268). */
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "os/file.h"
#include "src/node/disk/disk_internal.h"
#include "src/node/disk/pages.h"

/* Pseudo table numbers for LMDB's own trees, which have no checksums. */
#define FREE_LIST DISK_TABLES_COUNT
#define CATALOG   (DISK_TABLES_COUNT + 1)
/* Bounds the last page's distance from the end of the file, apart from free pages. */
#define UNWRITTEN_PAGES_MAX 1024

struct walk {
    struct state_scan *scan;
    int fd;
    size_t page_bytes, pages_count, free_count;
    uint8_t *taken; /* A bit for each page that is free or was read. This bounds the work. */
    struct lmdb_header header;
    struct lmdb_tree trees[DISK_TABLES_COUNT];
    uint32_t found_tables, format;
    bool has_valid_record;
    /* The current tree. */
    int table;
    size_t entries_count;
    struct buf last_key;
    bool follows_branch; /* `last_key` is a lower bound from a branch page. */
};

static bool fault(struct walk *walk, const char *what)
{
    if (walk->scan->fault == NULL)
        walk->scan->fault = what;
    return false;
}

static void lose(struct walk *walk, int table, const char *what, struct bytes key)
{
    (void)fault(walk, "records are missing");
    if (table < DISK_TABLES_COUNT && walk->scan->lose != NULL)
        walk->scan->lose(walk->scan->context, (enum disk_table)table, what, key);
}

static bool read_at(const struct walk *walk, size_t offset, void *ret_data, size_t size_bytes)
{
    return pread(walk->fd, ret_data, size_bytes, (off_t)offset) == (ssize_t)size_bytes;
}

static bool take_page(struct walk *walk, size_t number)
{
    if (number > walk->header.last_page)
        (void)fault(walk, "a page number is out of range");
    if (number >= walk->pages_count)
        return false;
    if (number < LMDB_HEADERS_COUNT || (walk->taken[number / 8] >> number % 8 & 1) != 0)
        return fault(walk, "a page is used twice");
    walk->taken[number / 8] |= (uint8_t)(1U << number % 8);
    return true;
}

/* ---- Records */

/* LMDB cannot find keys that are out of order. */
static void check_order(struct walk *walk, struct bytes key, bool is_branch)
{
    struct buf *last = &walk->last_key;
    uint8_t sortable[sizeof(size_t)];
    if (walk->table == FREE_LIST && key.size_bytes == sizeof(size_t)) {
        size_t commit = 0;
        memcpy(&commit, key.data, sizeof(commit));
        store_be(sortable, commit, sizeof(sortable));
        key.data = sortable;
    }
    int order = memcmp(key.data, buf_text(last), min_u64(key.size_bytes, last->size_bytes));
    if (order == 0)
        order = (int)key.size_bytes - (int)last->size_bytes;
    if (order < 0 || (order == 0 && !walk->follows_branch))
        (void)fault(walk, "its records are out of order");
    buf_clear(last);
    buf_append_bytes(last, key);
    walk->follows_branch = is_branch;
}

/* The record is a count, followed by page numbers in descending order. */
static bool take_free_pages(struct walk *walk, struct bytes key, struct bytes record)
{
    size_t count = 0, number = 0, previous = SIZE_MAX;
    if (key.size_bytes != sizeof(size_t) || record.size_bytes < sizeof(count))
        return false;
    memcpy(&count, record.data, sizeof(count));
    if (count >= record.size_bytes / sizeof(count))
        return false;
    for (size_t i = 1; i <= count; i++, previous = number) {
        memcpy(&number, record.data + i * sizeof(number), sizeof(number));
        if (number >= previous)
            return false;
        (void)take_page(walk, number); /* A free page may never have been written. */
    }
    walk->free_count += count;
    return true;
}

static bool take_catalog_entry(struct walk *walk, struct bytes key, struct bytes record)
{
    if (bytes_equal_string(key, FORMAT_KEY) && record.size_bytes == FORMAT_BYTES)
        walk->format = (uint32_t)load_be(record.data, FORMAT_BYTES);
    for (int table = 0; table < DISK_TABLES_COUNT; table++)
        if (bytes_equal_string(key, disk_table_name((enum disk_table)table)) &&
            record.size_bytes == sizeof(walk->trees[table])) {
            memcpy(&walk->trees[table], record.data, record.size_bytes);
            walk->found_tables |= 1U << table;
        }
    return true;
}

static bool take_record(struct walk *walk, struct bytes key, struct bytes record)
{
    const enum disk_table table = (enum disk_table)walk->table;
    struct bytes value;
    if (walk->table >= DISK_TABLES_COUNT)
        return (walk->table == CATALOG ? take_catalog_entry : take_free_pages)(walk, key, record);
    if (!record_read(table, lmdb_key(key.data, key.size_bytes),
                     lmdb_key(record.data, record.size_bytes), &value))
        return false;
    walk->has_valid_record = true;
    if (walk->scan->intact != NULL)
        disk_batch_put(walk->scan->intact, table, key, value);
    return true;
}

/* Returns the value whose first page number is at the start of `rest`, or NULL. */
static uint8_t *read_overflow(struct walk *walk, struct bytes rest, size_t size_bytes)
{
    struct lmdb_page page;
    size_t first = 0;
    if (rest.size_bytes < sizeof(first) || size_bytes > 2 * DISK_VALUE_BYTES_MAX)
        return NULL;
    memcpy(&first, rest.data, sizeof(first));
    if (!take_page(walk, first) || !read_at(walk, first * walk->page_bytes, &page, sizeof(page)))
        return NULL;
    if (page.number != first || page.type != LMDB_OVERFLOW ||
        page.overflow_count * walk->page_bytes < sizeof(page) + size_bytes ||
        page.overflow_count > walk->pages_count - first)
        (void)fault(walk, "a page is torn");
    else
        for (size_t i = 1; i < page.overflow_count && take_page(walk, first + i); i++)
            continue;
    uint8_t *value = mem_alloc(size_bytes + 1, 1);
    if (read_at(walk, first * walk->page_bytes + sizeof(page), value, size_bytes))
        return value;
    mem_free(value);
    return NULL;
}

static void walk_record(struct walk *walk, const struct lmdb_node *node, struct bytes key,
                        struct bytes rest)
{
    const size_t size_bytes = node->size_or_child;
    const bool overflows = node->flags == LMDB_NODE_OVERFLOWS;
    const bool is_tree = walk->table == CATALOG && !bytes_equal_string(key, FORMAT_KEY);
    MEM_AUTO uint8_t *large = overflows ? read_overflow(walk, rest, size_bytes) : NULL;
    if (!overflows && node->flags != (is_tree ? LMDB_NODE_IS_TREE : 0))
        (void)fault(walk, "a page is torn");
    walk->entries_count++;
    if ((overflows ? large != NULL : size_bytes <= rest.size_bytes) &&
        take_record(walk, key, (struct bytes){overflows ? large : rest.data, size_bytes})) {
        check_order(walk, key, false);
        return;
    }
    (void)fault(walk, "a record failed verification");
    lose(walk, walk->table, "", key);
}

/* ---- Trees */

/* Finds a node of a page, its key, and the rest of the page. */
static bool find_node(struct bytes page, size_t index, struct lmdb_node *ret_node,
                      struct bytes *ret_key, struct bytes *ret_rest)
{
    const uint16_t *offsets = (const void *)(page.data + sizeof(struct lmdb_page));
    size_t at = offsets[index];
    for (size_t i = 0; i < index; i++)
        if (offsets[i] == at) /* A duplicate would be counted in place of a lost record. */
            return false;
    if (at + sizeof(*ret_node) > page.size_bytes)
        return false;
    memcpy(ret_node, page.data + at, sizeof(*ret_node));
    at += sizeof(*ret_node);
    if (ret_node->key_bytes > min_u64(DISK_KEY_BYTES_MAX, page.size_bytes - at))
        return false;
    *ret_key = (struct bytes){page.data + at, ret_node->key_bytes};
    at += ret_node->key_bytes;
    *ret_rest = (struct bytes){page.data + at, page.size_bytes - at};
    return true;
}

static void lose_range(struct walk *walk)
{
    const struct bytes last = bytes_of_buf(&walk->last_key);
    lose(walk, walk->table, last.size_bytes > 0 ? "unknown records near " : "the first records",
         last);
}

static void walk_page(struct walk *walk, const struct lmdb_tree *tree, size_t number, size_t depth)
{
    MEM_AUTO struct lmdb_page *page = mem_alloc(walk->page_bytes, 1);
    const struct bytes bytes = {(const uint8_t *)page, walk->page_bytes};
    if (depth > LMDB_DEPTH_MAX || !take_page(walk, number) ||
        !read_at(walk, number * bytes.size_bytes, page, bytes.size_bytes) ||
        page->number != number || page->lower <= sizeof(*page) || page->lower > bytes.size_bytes) {
        lose_range(walk);
        return;
    }
    if (page->type != (depth == tree->depth ? LMDB_LEAF : LMDB_BRANCH) || page->lower % 2 != 0)
        (void)fault(walk, "a page is torn");
    size_t lowest = bytes.size_bytes;
    for (size_t i = 0; i < (page->lower - sizeof(*page)) / sizeof(uint16_t); i++) {
        struct lmdb_node node;
        struct bytes key, rest;
        if (!find_node(bytes, i, &node, &key, &rest)) {
            lose_range(walk);
            continue;
        }
        lowest = min_u64(lowest, (size_t)(key.data - bytes.data) - sizeof(node));
        if ((page->type & LMDB_BRANCH) == 0) {
            walk_record(walk, &node, key, rest);
            continue;
        }
        if (i > 0) /* LMDB ignores the first key of a branch page. */
            check_order(walk, key, true);
        walk_page(walk, tree, node.size_or_child | (uint64_t)node.flags << 32, depth + 1);
    }
    if (page->upper > lowest || page->upper < page->lower)
        (void)fault(walk, "a page is torn");
}

static void walk_tree(struct walk *walk, int table, const struct lmdb_tree *tree)
{
    char what[64];
    walk->table = table;
    walk->entries_count = 0;
    buf_clear(&walk->last_key);
    if ((tree->flags & ~MDB_NOSUBDIR) != (table == FREE_LIST ? MDB_INTEGERKEY : 0) ||
        (tree->root == LMDB_NO_PAGE && tree->depth != 0))
        (void)fault(walk, "a table's header is invalid");
    if (tree->root != LMDB_NO_PAGE)
        walk_page(walk, tree, tree->root, 1);
    if (table == CATALOG || walk->entries_count == tree->entries_count)
        return;
    TEXT_FORMAT(what, "%zu records were found instead of %zu", walk->entries_count,
                tree->entries_count);
    lose(walk, table, what, (struct bytes){NULL, 0});
}

/* ---- The file */

static bool read_header(const struct walk *walk, size_t number, struct lmdb_header *ret_header)
{
    return read_at(walk, number * walk->page_bytes, ret_header, sizeof(*ret_header)) &&
           ret_header->page.type == LMDB_HEADER && ret_header->magic == LMDB_MAGIC &&
           ret_header->version == 1 && ret_header->free_list.page_bytes == walk->page_bytes;
}

/* Finds the page size, and returns the number of valid headers. The latest comes first. */
static size_t read_headers(struct walk *walk, struct lmdb_header ret_headers[static 2])
{
    for (walk->page_bytes = LMDB_PAGE_BYTES_MIN; walk->page_bytes <= LMDB_PAGE_BYTES_MAX;
         walk->page_bytes *= 2) {
        struct lmdb_header found[LMDB_HEADERS_COUNT];
        size_t count = read_header(walk, 0, &found[0]);
        count += read_header(walk, 1, &found[count]);
        const size_t latest = count == 2 && found[1].commit > found[0].commit;
        for (size_t i = 0; i < count; i++)
            ret_headers[i] = found[i ^ latest];
        if (count > 0)
            return count;
    }
    return 0;
}

/* Reads the catalog of the latest commit that has one. Returns false if a later one may exist. */
static bool walk_catalog(struct walk *walk, size_t file_bytes)
{
    struct lmdb_header headers[LMDB_HEADERS_COUNT];
    const size_t count = read_headers(walk, headers);
    size_t tried = 0;
    walk->pages_count = file_bytes / walk->page_bytes;
    walk->taken = mem_alloc(walk->pages_count / 8 + 1, 1);
    for (; tried < count && walk->found_tables == 0; tried++) {
        walk->header = headers[tried];
        memset(walk->taken, 0, walk->pages_count / 8 + 1);
        walk_tree(walk, FREE_LIST, &walk->header.free_list);
        walk_tree(walk, CATALOG, &walk->header.catalog);
    }
    if (walk->header.last_page > walk->pages_count + walk->free_count + UNWRITTEN_PAGES_MAX)
        (void)fault(walk, "it is truncated");
    return (count == 2 && tried == 1 && headers[0].commit == headers[1].commit + 1) ||
           fault(walk, "its header is invalid");
}

int state_scan(const char *state_path, struct state_scan *scan, struct error *error)
{
    struct stat info;
    fd_auto_t fd = open(state_path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &info) != 0)
        return error_set_errno(error, errno, "cannot read %s", state_path);
    struct walk walk = {.scan = scan, .fd = fd, .last_key = BUF_INIT};
    const bool is_latest = walk_catalog(&walk, (size_t)info.st_size);
    if (walk.format != DISK_FORMAT)
        (void)fault(&walk, "it has no valid format record");
    for (int table = 0; table < DISK_TABLES_COUNT; table++) {
        const bool is_found = (walk.found_tables >> table & 1) != 0;
        if (!is_found || !is_latest)
            lose(&walk, table, is_found ? DISK_LOST_COMMIT : "all records",
                 (struct bytes){NULL, 0});
        if (is_found)
            walk_tree(&walk, table, &walk.trees[table]);
    }
    buf_fini(&walk.last_key);
    mem_free(walk.taken);
    const bool may_be_damage = walk.format > DISK_FORMAT && walk.has_valid_record;
    if (walk.format == 0 || (may_be_damage && scan->intact != NULL))
        return 0;
    const int result = format_check(state_path, walk.format, error);
    if (may_be_damage) {
        const struct error refusal = *error;
        return error_set(error, refusal.code,
                         "%.800s. If no newer version has used the file, it is damaged; run `shoal "
                         "admin state repair`",
                         refusal.message);
    }
    return result;
}

int state_verify(const char *state_path, struct error *error)
{
    struct state_scan scan = {.fault = NULL};
    if (state_scan(state_path, &scan, error) != 0)
        return -1;
    return scan.fault != NULL ? record_corrupt(state_path, scan.fault, error) : 0;
}

int disk_check_format(const char *directory, struct error *error)
{
    char path[PATH_BYTES_MAX];
    struct error found = ERROR_INIT;
    TEXT_FORMAT(path, "%s/%s", directory, STATE_FILE);
    /* Without the lock, a file that is being written can seem damaged. */
    if (state_verify(path, &found) == 0 || found.code != ERROR_UNSUPPORTED)
        return 0;
    *error = found;
    return -1;
}
