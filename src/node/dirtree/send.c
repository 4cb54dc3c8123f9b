/* Reads a tree, computes its digest, and optionally writes it as a stream or an index. The digest
 * is a sum, so that the order of entries, attributes and blocks does not matter. */
#include <endian.h>
#include <string.h>
#include <sys/xattr.h>

#include "base/hash.h"
#include "base/memory.h"
#include "os/clock.h"
#include "src/node/dirtree/contents.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/walk.h"

/* The hash of an inode, in two parts that are added for the digest. */
struct hashes {
    uint64_t metadata, contents;
};

/* A hard-linked file that has been sent. */
struct linked {
    uint64_t inode; /* 0 if this hash table slot is empty. */
    struct hashes hashes;
};

struct sender {
    struct reading reading;
    struct record_writer out;
    struct error *error;
    struct dirtree_summary summary;
    uint64_t *paths; /* Path hashes of the directories from the root to the current one. */
    size_t depth, paths_capacity;
    dev_t device;     /* Of the top directory. */
    bool is_entering; /* A directory was visited but not entered. */
    /* Hash table with open addressing. Its capacity is 0 or a power of two. */
    struct linked *linked;
    size_t linked_count, linked_capacity;
    char names[ATTRIBUTE_BYTES];
    char bytes[RECORD_BYTES_MAX];
};

/* ---- Hard links */

/* Returns the inode's slot, or the free slot where it belongs. */
static struct linked *find_linked(const struct sender *sender, uint64_t inode)
{
    size_t mask = sender->linked_capacity - 1, at = hash64_pair(inode, 0) & mask;
    while (sender->linked[at].inode != 0 && sender->linked[at].inode != inode)
        at = (at + 1) & mask;
    return &sender->linked[at];
}

static int reserve_linked(struct sender *sender)
{
    struct linked *old = sender->linked;
    size_t old_capacity = sender->linked_capacity;
    if (sender->linked_count == DIRTREE_LINKED_FILES_MAX)
        return error_set(sender->error, ERROR_LIMIT, "more than %zu files have hard links",
                         DIRTREE_LINKED_FILES_MAX);
    if (sender->linked_count < old_capacity / 2)
        return 0;
    sender->linked_capacity = old_capacity > 0 ? old_capacity * 2 : 64;
    sender->linked = MEM_NEW_ARRAY(struct linked, sender->linked_capacity);
    for (size_t i = 0; i < old_capacity; i++)
        if (old[i].inode != 0)
            *find_linked(sender, old[i].inode) = old[i];
    mem_free(old);
    return 0;
}

/* ---- One inode; each function adds what it reads to the hashes */

static int send_attributes(struct sender *sender, int dir_fd, const char *name, uint64_t *hash)
{
    char path[RECORD_PATH_BYTES];
    ssize_t names_bytes =
        llistxattr(record_path(dir_fd, name, path), sender->names, sizeof(sender->names));
    if (names_bytes < 0 && errno != ENOTSUP && !reading_may_skip(&sender->reading, errno))
        return record_fail(sender->error, errno, "list the extended attributes of", name);
    for (ssize_t at = 0; at < names_bytes; at += (ssize_t)strlen(sender->names + at) + 1) {
        const char *key = sender->names + at;
        size_t key_bytes = strlen(key) + 1;
        if (record_attribute_is_local(key))
            continue;
        memcpy(sender->bytes, key, key_bytes);
        ssize_t value_bytes = lgetxattr(path, key, sender->bytes + key_bytes, ATTRIBUTE_BYTES);
        /* A symbolic link, which supports no ACL, may have replaced the entry. */
        if (value_bytes < 0 &&
            reading_may_skip(&sender->reading, errno == ENOTSUP ? ENOENT : errno))
            continue;
        if (value_bytes < 0)
            return record_fail(sender->error, errno, "read an extended attribute of", name);
        size_t size_bytes = key_bytes + (size_t)value_bytes;
        *hash += hash64(sender->bytes, size_bytes, RECORD_ATTRIBUTE);
        if (record_put(&sender->out, (struct record){RECORD_ATTRIBUTE, size_bytes, {0}},
                       sender->bytes) < 0)
            return -1;
    }
    return 0;
}

static bool is_linked(const struct stat *status)
{
    return !S_ISDIR(status->st_mode) && status->st_nlink > 1;
}

/* Sends the owner and mode, then the attributes. The order matters: a new owner clears set-ID bits
 * and capabilities, and an ACL changes the mode. */
static int send_metadata(struct sender *sender, int dir_fd, const char *name,
                         const struct stat *status, struct hashes *hashes)
{
    const struct record owner = {RECORD_OWNER,
                                 0,
                                 {status->st_uid, status->st_gid, status->st_mode,
                                  S_ISREG(status->st_mode) ? (uint64_t)status->st_size : 0}};
    const struct record finish = {
        RECORD_FINISH,
        sender->reading.kind == READING_INDEX ? sizeof(uint64_t) : 0,
        {(uint64_t)status->st_atim.tv_sec, (uint64_t)status->st_atim.tv_nsec,
         (uint64_t)status->st_mtim.tv_sec, (uint64_t)status->st_mtim.tv_nsec,
         is_linked(status) ? status->st_ino : 0}};
    uint64_t fields = hash64_pair(finish.numbers[FINISH_MTIME_S], finish.numbers[FINISH_MTIME_NS]);
    for (size_t i = 0; i < RECORD_NUMBERS_MAX; i++)
        fields = hash64_pair(fields, owner.numbers[i]);
    hashes->metadata += fields;
    if (record_put(&sender->out, owner, NULL) < 0 ||
        send_attributes(sender, dir_fd, name, &hashes->metadata) < 0)
        return -1;
    const uint64_t hash = htole64(hashes->metadata + hashes->contents);
    return record_put(&sender->out, finish, &hash);
}

static int send_entry(struct sender *sender, int dir_fd, const char *name,
                      const struct stat *status, struct hashes *hashes)
{
    size_t name_bytes = strlen(name) + 1;
    char *target = sender->bytes + name_bytes;
    ssize_t length = S_ISLNK(status->st_mode) ? readlinkat(dir_fd, name, target, PATH_MAX) : 0;
    uint64_t device = S_ISCHR(status->st_mode) || S_ISBLK(status->st_mode) ? status->st_rdev : 0;
    if (length < 0 && !reading_may_skip(&sender->reading, errno))
        return record_fail(sender->error, errno, "read", name);
    if (length < 0) { /* A link cannot be created without a target. */
        target[0] = '.';
        length = 1;
    }
    memcpy(sender->bytes, name, name_bytes);
    hashes->metadata += hash64_pair(hash64(target, (size_t)length, RECORD_ENTRY), device);
    const struct record entry = {
        RECORD_ENTRY,
        name_bytes + (size_t)length,
        {status->st_mode, device, status->st_ino, reading_stamp(&sender->reading, status)}};
    if (record_put(&sender->out, entry, sender->bytes) < 0)
        return -1;
    if (S_ISDIR(status->st_mode))
        return 0;
    if (S_ISREG(status->st_mode) &&
        reading_contents(&sender->reading, dir_fd, name, status, &hashes->contents) < 0)
        return -1;
    return send_metadata(sender, dir_fd, name, status, hashes);
}

/* ---- The walk */

static uint64_t path_hash(const struct sender *sender, const char *name)
{
    return hash64_string(name, sender->paths[sender->depth - 1]);
}

/* For a further name of a file, adds the file's hash a second time, so that a hard link changes the
 * digest differently than a copy, whichever name is visited first. */
static void add_to_digests(struct sender *sender, uint64_t path, struct hashes hashes, bool is_link)
{
    uint64_t whole = hashes.metadata + hashes.contents;
    sender->summary.digest += hash64_pair(path, whole) + (is_link ? whole : 0);
    sender->summary.metadata_digest +=
        hash64_pair(path, hashes.metadata) + (is_link ? hashes.metadata : 0);
}

static void finish_directory(struct sender *sender, int dir_fd, const struct stat *status,
                             uint64_t path)
{
    struct hashes hashes = {0};
    (void)send_metadata(sender, dir_fd, ".", status, &hashes);
    add_to_digests(sender, path, hashes, false);
}

/* Fails if the last directory could not be entered. In a live tree, it was probably removed, and is
 * sent as an empty one. */
static bool check_entered(struct sender *sender, int dir_fd)
{
    if (sender->is_entering && sender->reading.is_live) {
        sender->is_entering = false;
        finish_directory(sender, dir_fd, &(struct stat){.st_mode = S_IFDIR | 0700}, 0);
    }
    return !sender->is_entering && sender->error->code == ERROR_NONE;
}

static bool visit(void *context, int dir_fd, const char *name, const struct stat *status)
{
    struct sender *sender = context;
    struct hashes hashes = {0};
    if (!check_entered(sender, dir_fd) || reading_check_time(&sender->reading) < 0 ||
        (is_linked(status) && reserve_linked(sender) < 0))
        return false;
    /* Inode numbers, which identify hard links, repeat in each Btrfs subvolume. */
    if (S_ISDIR(status->st_mode) && status->st_dev != sender->device)
        return record_fail(sender->error, EXDEV, "send the subvolume or mount point", name) == 0;
    sender->summary.entries_count++;
    struct linked *linked = is_linked(status) ? find_linked(sender, status->st_ino) : NULL;
    if (linked != NULL && linked->inode != 0) {
        add_to_digests(sender, path_hash(sender, name), linked->hashes, true);
        return record_put(&sender->out,
                          (struct record){RECORD_LINK, strlen(name), {status->st_ino}}, name) == 0;
    }
    if (send_entry(sender, dir_fd, name, status, &hashes) < 0)
        return false;
    if (linked != NULL) {
        *linked = (struct linked){status->st_ino, hashes};
        sender->linked_count++;
    }
    sender->is_entering = S_ISDIR(status->st_mode);
    add_to_digests(sender, path_hash(sender, name), hashes, false);
    return true;
}

static void enter(void *context, const char *name)
{
    struct sender *sender = context;
    uint64_t hash = path_hash(sender, name);
    MEM_GROW(sender->paths, sender->depth, sender->paths_capacity);
    sender->paths[sender->depth++] = hash;
    sender->is_entering = false;
}

/* Sends a directory's metadata after its entries. Otherwise, creating the entries would change its
 * times, and they would inherit its default ACL. */
static void leave(void *context, int dir_fd)
{
    struct sender *sender = context;
    struct stat status;
    uint64_t path = sender->paths[--sender->depth];
    if (!check_entered(sender, dir_fd))
        return;
    if (fstat(dir_fd, &status) < 0)
        record_fail(sender->error, errno, "examine", ".");
    else
        finish_directory(sender, dir_fd, &status, path);
}

static void walk(struct sender *sender, int dir_fd)
{
    const struct tree_visitor visitor = {
        .visit = visit, .enter = enter, .leave = leave, .context = sender};
    struct stat top;
    int fd = fstat(dir_fd, &top) < 0 ? -1 : open_beneath(dir_fd, ".", O_DIRECTORY);
    sender->device = fd >= 0 ? top.st_dev : 0;
    MEM_GROW(sender->paths, sender->depth, sender->paths_capacity);
    sender->paths[sender->depth++] = 0;
    if (fd >= 0 && tree_walk(fd, UINT64_MAX, &visitor) && check_entered(sender, dir_fd))
        leave(sender, dir_fd);
    else if (sender->error->code == ERROR_NONE)
        error_set(sender->error, ERROR_IO,
                  "cannot send the files: a directory cannot be read, is a mount point, or "
                  "is nested too deeply");
}

static int run(struct reading reading, int dir_fd, int out_fd, const atomic_bool *cancelled,
               struct dirtree_summary *ret_summary, struct error *error)
{
    MEM_AUTO struct sender *sender = MEM_NEW(struct sender);
    struct dirtree_summary *summary = &sender->summary;
    struct error failure = ERROR_INIT;
    sender->error = &failure;
    sender->out = (struct record_writer){.fd = out_fd, .cancelled = cancelled, .error = &failure};
    sender->reading = reading;
    sender->reading.out = &sender->out;
    sender->reading.bytes = sender->bytes;
    walk(sender, dir_fd);
    summary->digest = summary->digest != 0 ? summary->digest : 1;
    const struct record end = {
        RECORD_END, 0, {summary->digest, summary->metadata_digest, summary->entries_count}};
    if (failure.code == ERROR_NONE && record_put(&sender->out, end, NULL) == 0 &&
        reading.kind == READING_INDEX)
        (void)record_put_checksum(&sender->out);
    int result = record_finish(&sender->out);
    *ret_summary = *summary;
    mem_free(sender->linked);
    mem_free(sender->paths);
    if (result < 0)
        *error = failure;
    return result;
}

static int run_for_digest(struct reading reading, int dir_fd, int out_fd,
                          const atomic_bool *cancelled, uint64_t *ret_digest, struct error *error)
{
    struct dirtree_summary summary;
    if (run(reading, dir_fd, out_fd, cancelled, &summary, error) < 0)
        return -1;
    *ret_digest = reading.kind == READING_METADATA ? summary.metadata_digest : summary.digest;
    return 0;
}

int dirtree_send(int dir_fd, int out_fd, uint64_t *ret_digest, struct error *error)
{
    const struct reading reading = {.kind = READING_DATA};
    return run_for_digest(reading, dir_fd, out_fd, NULL, ret_digest, error);
}

int dirtree_digest(int dir_fd, const atomic_bool *cancelled, uint64_t *ret_digest,
                   struct error *error)
{
    const struct reading reading = {.kind = READING_DATA, .from_disk = true};
    return run_for_digest(reading, dir_fd, -1, cancelled, ret_digest, error);
}

int dirtree_digest_within(int dir_fd, uint32_t time_ms_max, const atomic_bool *cancelled,
                          uint64_t *ret_digest, struct error *error)
{
    const struct reading reading = {
        .kind = READING_DATA, .from_disk = true, .end_ms = monotonic_ms() + time_ms_max};
    return run_for_digest(reading, dir_fd, -1, cancelled, ret_digest, error);
}

int dirtree_metadata_digest(int dir_fd, const atomic_bool *cancelled, uint64_t *ret_digest,
                            struct error *error)
{
    const struct reading reading = {.kind = READING_METADATA};
    return run_for_digest(reading, dir_fd, -1, cancelled, ret_digest, error);
}

int dirtree_scan(const struct dirtree_scan_options *options, struct dirtree_summary *ret_summary,
                 struct error *error)
{
    const struct reading reading = {.kind = READING_INDEX,
                                    .is_live = options->is_live,
                                    .from_disk = options->from_disk,
                                    .cache = options->cache,
                                    .btrfs_id = options->btrfs_id,
                                    .settled_ns = reading_settled_ns(options)};
    return run(reading, options->dir_fd, options->out_fd, options->cancelled, ret_summary, error);
}
