/* Writes a delta (spool.h). A staged file's number is that of its first name in the new index. */
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "os/file.h"
#include "src/node/dirtree/match.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/spool.h"

struct delta;

/* A current directory, in terms of an index. */
struct cursor {
    const struct dirtree_index *index;
    uint32_t node;
    int (*step)(struct delta *delta, const char *name); /* NULL means the parent. */
};

/* Consecutive blocks that are all sent, or all become holes. */
struct run {
    uint64_t first, count;
    uint64_t hash; /* The sum of the blocks' hashes. */
    bool is_hole;
};

struct delta {
    const struct dirtree_delta_options *options;
    struct match match;
    struct record_writer out;
    struct cursor receiver; /* The journal's current directory. */
    struct cursor sender;   /* The directory `dir_fd`. */
    int dir_fd;             /* -1 to start again from the top. */
    ino_t top_inode;
    uint32_t *path; /* The directories that a cursor has yet to enter, last one first. */
    size_t path_capacity;
    char bytes[RECORD_BYTES_MAX + STAGED_NAME_BYTES];
};

/* ---- Moving between directories */

static int move(struct delta *delta, struct cursor *cursor, uint32_t to)
{
    const struct index_node *nodes = cursor->index->nodes;
    char name[NAME_MAX + 1];
    size_t count = 0;
    while (cursor->node != to) {
        if (nodes[cursor->node].depth < nodes[to].depth) {
            MEM_GROW(delta->path, count, delta->path_capacity);
            delta->path[count++] = to;
            to = nodes[to].parent;
        } else if (cursor->step(delta, NULL) == 0) {
            cursor->node = nodes[cursor->node].parent;
        } else {
            return -1;
        }
    }
    while (count > 0) {
        cursor->node = delta->path[--count];
        if (cursor->step(delta, index_name(cursor->index, cursor->node, name)) < 0)
            return -1;
    }
    return 0;
}

static int step_receiver(struct delta *delta, const char *name)
{
    return name == NULL
               ? record_put(&delta->out, (struct record){RECORD_LEAVE, 0, {0}}, NULL)
               : record_put(&delta->out, (struct record){RECORD_ENTER, strlen(name), {0}}, name);
}

static int step_sender(struct delta *delta, const char *name)
{
    struct stat status;
    int fd = -1;
    errno = ENOENT;
    if (name != NULL)
        fd = open_beneath(delta->dir_fd, name, O_DIRECTORY);
    /* A pod may have moved the directory up, so that ".." leads out of the tree too early. */
    else if (fstat(delta->dir_fd, &status) == 0 && status.st_ino != delta->top_inode)
        fd = openat(delta->dir_fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    fd_close(delta->dir_fd);
    delta->dir_fd = fd;
    return fd < 0 ? -1 : 0;
}

static int open_file(struct delta *delta, uint32_t node)
{
    const struct dirtree_index *index = delta->match.new;
    char name[NAME_MAX + 1];
    struct stat status;
    if (delta->dir_fd < 0) {
        delta->dir_fd = fcntl(delta->options->dir_fd, F_DUPFD_CLOEXEC, 0);
        delta->sender.node = 0;
    }
    if (move(delta, &delta->sender, index->nodes[node].parent) < 0)
        return -1;
    int fd = open_file_or_directory(delta->dir_fd, index_name(index, node, name), &status);
    if (fd >= 0)
        (void)fcntl(fd, F_SETFL, O_NOATIME);
    return fd;
}

/* Writes a record about the name of `node` in the receiver's current index. */
static int put_name(struct delta *delta, enum record_type type, uint32_t node, uint32_t staged)
{
    const struct dirtree_index *index = delta->receiver.index;
    char name[NAME_MAX + 1];
    if (move(delta, &delta->receiver, index->nodes[node].parent) < 0)
        return -1;
    index_name(index, node, name);
    return record_put(&delta->out, (struct record){type, strlen(name), {staged}}, name);
}

/* ---- One inode */

struct file {
    uint32_t node;
    uint64_t size_bytes;
    int fd; /* Opened on first use. */
};

static int put_run(struct delta *delta, struct file *file, const struct run *run)
{
    uint64_t offset = run->first * BLOCK_BYTES, size_bytes = run->count * BLOCK_BYTES, hash = 0;
    char name[NAME_MAX + 1];
    if (run->is_hole)
        return record_put(&delta->out, (struct record){RECORD_HOLE, 0, {offset, size_bytes}}, NULL);
    size_bytes = size_bytes < file->size_bytes - offset ? size_bytes : file->size_bytes - offset;
    file->fd = file->fd >= 0 ? file->fd : open_file(delta, file->node);
    ssize_t count = file->fd < 0 ? -1 : pread(file->fd, delta->bytes, size_bytes, (off_t)offset);
    if (count < 0 && delta->options->is_live)
        return 0;
    if (count < 0)
        return record_fail(delta->out.error, errno, "read",
                           index_name(delta->match.new, file->node, name));
    for (size_t at = 0, end = (size_t)count; at < end; at += BLOCK_BYTES)
        hash += record_hash_block(delta->bytes + at,
                                  end - at < BLOCK_BYTES ? end - at : BLOCK_BYTES, offset + at);
    if (hash != run->hash && !delta->options->is_live)
        return error_set(delta->out.error, ERROR_CONFLICT, "a file changed while it was sent");
    return record_put(&delta->out, (struct record){RECORD_DATA, (uint64_t)count, {offset}},
                      delta->bytes);
}

/* Writes the blocks of a file that differ from those of its partner, if it has one. */
static int put_blocks(struct delta *delta, struct file *file)
{
    const struct match *match = &delta->match;
    struct index_blocks old = index_blocks_of(match->old, match->of_new[file->node].partner);
    struct index_blocks new = index_blocks_of(match->new, file->node);
    uint64_t end = (file->size_bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
    struct run run = {.count = 0};
    (void)index_blocks_next(&old);
    (void)index_blocks_next(&new);
    for (uint64_t at; (at = old.number < new.number ? old.number : new.number) < end;) {
        uint64_t before = old.number == at ? old.hash : 0, after = new.number == at ? new.hash : 0;
        if (old.number == at)
            (void)index_blocks_next(&old);
        if (new.number == at)
            (void)index_blocks_next(&new);
        if (before == after)
            continue;
        if (run.count == 0 || at != run.first + run.count || run.is_hole != (after == 0) ||
            run.count == RECORD_BYTES_MAX / BLOCK_BYTES) {
            if (run.count > 0 && put_run(delta, file, &run) < 0)
                return -1;
            run = (struct run){.first = at, .is_hole = after == 0};
        }
        run.count++;
        run.hash += after;
    }
    return run.count > 0 ? put_run(delta, file, &run) : 0;
}

/* Writes the changed contents of an inode, and then all of its metadata. */
static int put_inode(struct delta *delta, uint32_t node)
{
    const struct dirtree_index *index = delta->match.new;
    uint64_t at = index->nodes[node].metadata_at;
    struct record record;
    const char *payload = index_record(index, &at, &record);
    struct file file = {.node = node, .size_bytes = record.numbers[OWNER_SIZE], .fd = -1};
    int result = put_blocks(delta, &file);
    fd_close(file.fd);
    for (; result == 0 && record.type != RECORD_FINISH; payload = index_record(index, &at, &record))
        result = record_put(&delta->out, record, payload);
    record.size_bytes = record.numbers[FINISH_INODE] = 0; /* The stage has no hard links. */
    return result < 0 ? -1 : record_put(&delta->out, record, NULL);
}

/* ---- The stage */

static int put_new_file(struct delta *delta, uint32_t node, uint64_t *digest)
{
    const struct index_node *file = &delta->match.new->nodes[node];
    struct record record;
    const char *name = index_record(delta->match.new, &(uint64_t){file->name_at}, &record);
    size_t length = strlen(staged_name(node, delta->bytes));
    size_t target_bytes = record.size_bytes - strlen(name) - 1;
    memcpy(delta->bytes + length + 1, name + strlen(name) + 1, target_bytes);
    record.size_bytes = length + 1 + target_bytes;
    *digest += hash64_pair(hash64(delta->bytes, length, 0), file->hash); /* As in send.c. */
    return record_put(&delta->out, record, delta->bytes) < 0 ? -1 : put_inode(delta, node);
}

static int put_stage(struct delta *delta)
{
    const struct dirtree_index *index = delta->match.new;
    uint64_t digest = hash64_pair(0, index->nodes[0].hash);
    for (uint32_t i = 1; i < index->nodes_count; i++)
        if (index->nodes[i].first == i && !S_ISDIR(index->nodes[i].type) &&
            delta->match.of_new[i].partner == 0 && put_new_file(delta, i, &digest) < 0)
            return -1;
    if (put_inode(delta, 0) < 0 ||
        record_put(&delta->out, (struct record){RECORD_END, 0, {digest}}, NULL) < 0)
        return -1;
    return record_put_checksum(&delta->out);
}

/* ---- The journal */

/* Stages the old files that are needed, and then removes the old names. */
static int put_old_tree(struct delta *delta)
{
    const struct match *match = &delta->match;
    delta->receiver.index = match->old;
    for (uint32_t i = 1; i < match->old->nodes_count; i++) {
        uint32_t partner = match->of_old[i].partner;
        if (partner != 0 && match->of_new[partner].is_changed &&
            put_name(delta, RECORD_KEEP, i, partner) < 0)
            return -1;
    }
    if (move(delta, &delta->receiver, 0) < 0 ||
        record_put(&delta->out, (struct record){RECORD_CHANGES, 0, {0}}, NULL) < 0)
        return -1;
    for (uint32_t i = 1; i < match->old->nodes_count; i++)
        if (match_is_removed(match, i) && put_name(delta, RECORD_REMOVE, i, 0) < 0)
            return -1;
    return move(delta, &delta->receiver, 0);
}

static int put_file(struct delta *delta, uint32_t node)
{
    const struct match *match = &delta->match;
    uint32_t partner = match->of_new[node].partner;
    if (partner != 0 && match->old->nodes[partner].hash != match->new->nodes[node].hash &&
        (record_put(&delta->out, (struct record){RECORD_PATCH, 0, {node}}, NULL) < 0 ||
         put_inode(delta, node) < 0))
        return -1;
    return match_is_placed(match, node)
               ? put_name(delta, RECORD_PLACE, node, match->new->nodes[node].first)
               : 0;
}

/* Patches and places the files. Entering a directory creates it, which changes its parent's times,
 * so the metadata of directories comes last, in reverse order. */
static int put_new_tree(struct delta *delta)
{
    const struct dirtree_index *index = delta->match.new;
    delta->receiver.index = index;
    for (uint32_t i = 1; i < index->nodes_count; i++)
        if (!S_ISDIR(index->nodes[i].type) && put_file(delta, i) < 0)
            return -1;
    for (uint32_t i = index->nodes_count; i-- > 0;)
        if (S_ISDIR(index->nodes[i].type) && delta->match.of_new[i].is_changed &&
            (move(delta, &delta->receiver, i) < 0 || put_inode(delta, i) < 0))
            return -1;
    return record_put_checksum(&delta->out);
}

int dirtree_delta_send(const struct dirtree_delta_options *options, struct error *error)
{
    struct stat status;
    struct error failure = ERROR_INIT;
    if (fstat(options->dir_fd, &status) < 0)
        return record_fail(error, errno, "examine", ".");
    MEM_AUTO struct delta *delta = MEM_NEW(struct delta);
    delta->options = options;
    delta->out = (struct record_writer){
        .fd = options->out_fd, .cancelled = options->cancelled, .error = &failure};
    delta->receiver.step = step_receiver;
    delta->sender = (struct cursor){.index = options->index, .step = step_sender};
    delta->dir_fd = -1;
    delta->top_inode = status.st_ino;
    if (match_init(&delta->match, options->base, options->index, options->scratch_fd, &failure) ==
            0 &&
        put_stage(delta) == 0 && put_old_tree(delta) == 0)
        (void)put_new_tree(delta);
    int result = record_finish(&delta->out);
    match_fini(&delta->match);
    fd_close(delta->dir_fd);
    mem_free(delta->path);
    if (result < 0)
        *error = failure;
    return result;
}
