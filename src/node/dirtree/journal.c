/* Runs the journal of a spooled delta (spool.h). There are three passes: one prepares, one applies
 * the changes, and one reads them back. A journal cannot reach outside the tree and the spool,
 * because it enters only directories, counts their depth, and opens only regular files. */
#include <string.h>
#include <sys/xattr.h>

#include "base/memory.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "src/node/dirtree/open.h"
#include "src/node/dirtree/receive.h"
#include "src/node/dirtree/spool.h"

/* The first pass sets all metadata on one of these in the spool. A size, attribute or time that
 * this file system cannot store then fails the delta while the tree is still intact. */
#define PROBE_FILE      "probe-file"
#define PROBE_DIRECTORY "probe-directory"

enum pass { PASS_PREPARE, PASS_APPLY, PASS_CHECK, PASSES_COUNT };

/* What the journal is in the middle of. These are bits, for use in sets. */
enum state { KEEPING = 1, NAMES = 2, CONTENTS = 4, METADATA = 8, DONE = 16 };

struct journal {
    enum pass pass;
    enum state state;
    const atomic_bool *cancelled;
    int fd, spool_fd, stage_fd;
    int dir_fd; /* The current directory, in the passes that need it. */
    uint64_t depth;
    int target_fd; /* The file or directory whose contents or metadata are being set, or -1. */
    uint64_t needed_bytes;
    struct record_reader in;
    char piece[RECORD_BYTES_MAX]; /* The buffer of `in`. */
    char bytes[RECORD_BYTES_MAX];
};

static int check(struct journal *journal, bool succeeded, const char *action)
{
    return succeeded ? 0
                     : error_set_errno(journal->in.error, errno, "cannot %s in the copy", action);
}

static int differs(struct journal *journal)
{
    return error_set(journal->in.error, ERROR_CORRUPT, DIRTREE_COPY_DIFFERS);
}

/* ---- Names */

static int change_directory(struct journal *journal, const char *name)
{
    int fd = openat(journal->dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return record_fail(journal->in.error, errno, "open", name);
    close(journal->dir_fd);
    journal->dir_fd = fd;
    return 0;
}

static bool follows_directories(const struct journal *journal)
{
    return journal->state == (journal->pass == PASS_PREPARE ? KEEPING : NAMES);
}

static int enter(struct journal *journal)
{
    if (!follows_directories(journal))
        return 0;
    if (journal->pass == PASS_APPLY && mkdirat(journal->dir_fd, journal->in.bytes, 0700) < 0 &&
        errno != EEXIST)
        return record_fail(journal->in.error, errno, "create", journal->in.bytes);
    return change_directory(journal, journal->in.bytes);
}

static int leave(struct journal *journal)
{
    return follows_directories(journal) ? change_directory(journal, "..") : 0;
}

static int keep(struct journal *journal)
{
    char staged[STAGED_NAME_BYTES];
    if (linkat(journal->dir_fd, journal->in.bytes, journal->stage_fd,
               staged_name(journal->in.record.numbers[STAGED_NUMBER], staged), 0) < 0)
        return record_fail(journal->in.error, errno, "find", journal->in.bytes);
    return 0;
}

static int remove_name(struct journal *journal)
{
    if (dirtree_remove(journal->dir_fd, journal->in.bytes) < 0)
        return record_fail(journal->in.error, errno, "remove", journal->in.bytes);
    return 0;
}

static int place(struct journal *journal)
{
    char staged[STAGED_NAME_BYTES];
    if (remove_name(journal) < 0)
        return -1;
    if (linkat(journal->stage_fd, staged_name(journal->in.record.numbers[STAGED_NUMBER], staged),
               journal->dir_fd, journal->in.bytes, 0) < 0)
        return record_fail(journal->in.error, errno, "create", journal->in.bytes);
    return 0;
}

/* Checks that the record's staged file exists, and is a regular file if it is to be patched. */
static int check_staged(struct journal *journal)
{
    const struct record *record = &journal->in.record;
    char staged[STAGED_NAME_BYTES];
    struct stat status;
    if (fstatat(journal->stage_fd, staged_name(record->numbers[STAGED_NUMBER], staged), &status,
                AT_SYMLINK_NOFOLLOW) < 0)
        return check(journal, false, "find a received file");
    bool is_valid =
        record->type == RECORD_PATCH ? S_ISREG(status.st_mode) : !S_ISDIR(status.st_mode);
    return is_valid ? 0 : record_malformed(journal->in.error);
}

/* ---- Contents */

static int open_staged(struct journal *journal)
{
    char staged[STAGED_NAME_BYTES];
    if (check_staged(journal) < 0)
        return -1;
    journal->target_fd =
        journal->pass == PASS_PREPARE
            ? openat(journal->spool_fd, PROBE_FILE, O_RDWR | O_CREAT | O_CLOEXEC, 0600)
            : openat(journal->stage_fd,
                     staged_name(journal->in.record.numbers[STAGED_NUMBER], staged),
                     O_RDWR | O_NOATIME | O_NOFOLLOW | O_CLOEXEC);
    if (journal->target_fd >= 0 && journal->pass == PASS_CHECK) {
        posix_fadvise(journal->target_fd, 0, 0, POSIX_FADV_DONTNEED);
        posix_fadvise(journal->target_fd, 0, 0, POSIX_FADV_RANDOM);
    }
    return check(journal, journal->target_fd >= 0, "open a file");
}

static uint64_t range_bytes(const struct record *record)
{
    return record->type == RECORD_HOLE ? record->numbers[RANGE_SIZE] : record->size_bytes;
}

/* Even an overwritten block needs space, on a copy-on-write file system. A hole replaces existing
 * data, and needs space only to split an extent. */
static int count_range(struct journal *journal)
{
    const struct record *record = &journal->in.record;
    journal->needed_bytes += record->type == RECORD_HOLE ? BLOCK_BYTES : record->size_bytes;
    return 0;
}

static int write_range(struct journal *journal)
{
    const struct record *record = &journal->in.record;
    if (record->type == RECORD_HOLE &&
        fallocate(journal->target_fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                  (off_t)record->numbers[RANGE_OFFSET], (off_t)range_bytes(record)) == 0)
        return 0;
    return check(journal,
                 fd_write_all_at(journal->target_fd, journal->in.bytes, range_bytes(record),
                                 record->numbers[RANGE_OFFSET]) == 0,
                 "write to a file");
}

static int compare_range(struct journal *journal)
{
    const struct record *record = &journal->in.record;
    ssize_t count = pread(journal->target_fd, journal->bytes, range_bytes(record),
                          (off_t)record->numbers[RANGE_OFFSET]);
    if (count < 0)
        return check(journal, false, "read a file");
    /* A hole may extend beyond the end of the file. */
    bool is_equal = (record->type == RECORD_HOLE || (uint64_t)count == record->size_bytes) &&
                    memcmp(journal->bytes, journal->in.bytes, (size_t)count) == 0;
    return is_equal ? 0 : differs(journal);
}

/* ---- Metadata */

static bool remove_attributes(struct journal *journal)
{
    char *names = journal->bytes;
    ssize_t names_bytes = flistxattr(journal->target_fd, names, ATTRIBUTE_BYTES);
    for (ssize_t at = 0; at < names_bytes; at += (ssize_t)strlen(names + at) + 1)
        if (!record_attribute_is_local(names + at) &&
            fremovexattr(journal->target_fd, names + at) < 0)
            return false;
    return names_bytes >= 0 || errno == ENOTSUP;
}

static int set_owner(struct journal *journal)
{
    const uint64_t *numbers = journal->in.record.numbers;
    bool is_file = journal->state == CONTENTS;
    if (!is_file)
        journal->target_fd = journal->pass == PASS_PREPARE
                                 ? open_beneath(journal->spool_fd, PROBE_DIRECTORY, O_DIRECTORY)
                                 : fcntl(journal->dir_fd, F_DUPFD_CLOEXEC, 0);
    int fd = journal->target_fd;
    return check(journal,
                 fd >= 0 && (!is_file || ftruncate(fd, (off_t)numbers[OWNER_SIZE]) == 0) &&
                     remove_attributes(journal) &&
                     fchown(fd, (uid_t)numbers[OWNER_USER], (gid_t)numbers[OWNER_GROUP]) == 0 &&
                     fchmod(fd, (mode_t)numbers[OWNER_MODE] & 07777) == 0,
                 "set the size, owner or mode of a file");
}

static int set_attribute(struct journal *journal)
{
    const char *key = journal->in.bytes;
    size_t key_bytes = strlen(key) + 1, size_bytes = journal->in.record.size_bytes;
    if (key_bytes > size_bytes)
        return record_malformed(journal->in.error);
    return check(journal,
                 fsetxattr(journal->target_fd, key, key + key_bytes, size_bytes - key_bytes, 0) ==
                     0,
                 "set an extended attribute");
}

static int set_times(struct journal *journal)
{
    const uint64_t *numbers = journal->in.record.numbers;
    const struct timespec times[2] = {
        {(time_t)numbers[FINISH_ATIME_S], (long)numbers[FINISH_ATIME_NS]},
        {(time_t)numbers[FINISH_MTIME_S], (long)numbers[FINISH_MTIME_NS]}};
    struct stat status;
    if (futimens(journal->target_fd, times) < 0 || fstat(journal->target_fd, &status) < 0)
        return check(journal, false, "set the times of a file");
    return status.st_mtim.tv_sec == times[1].tv_sec && status.st_mtim.tv_nsec == times[1].tv_nsec
               ? 0
               : differs(journal);
}

/* ---- The passes */

static const struct step {
    unsigned int states; /* The states in which the record is valid. */
    enum state next;     /* 0 if the state stays the same. */
    bool has_name;
    int (*run[PASSES_COUNT])(struct journal *journal);
} steps[RECORD_TYPES_END] = {
    [RECORD_ENTER] = {KEEPING | NAMES, 0, true, {enter, enter}},
    [RECORD_LEAVE] = {KEEPING | NAMES, 0, false, {leave, leave}},
    [RECORD_KEEP] = {KEEPING, 0, true, {keep}},
    [RECORD_CHANGES] = {KEEPING, NAMES, false, {NULL}},
    [RECORD_REMOVE] = {NAMES, 0, true, {NULL, remove_name}},
    [RECORD_PLACE] = {NAMES, 0, true, {check_staged, place}},
    [RECORD_PATCH] = {NAMES, CONTENTS, false, {open_staged, open_staged, open_staged}},
    [RECORD_DATA] = {CONTENTS, 0, false, {count_range, write_range, compare_range}},
    [RECORD_HOLE] = {CONTENTS, 0, false, {count_range, write_range, compare_range}},
    [RECORD_OWNER] = {NAMES | CONTENTS, METADATA, false, {set_owner, set_owner}},
    [RECORD_ATTRIBUTE] = {METADATA, 0, false, {set_attribute, set_attribute}},
    [RECORD_FINISH] = {METADATA, NAMES, false, {set_times, set_times}},
    [RECORD_CHECKSUM] = {NAMES, DONE, false, {NULL}},
};

static bool is_valid(const struct journal *journal, const struct step *step)
{
    const struct record *record = &journal->in.record;
    if ((step->states & journal->state) == 0 ||
        (step->has_name && !record_is_name(journal->in.bytes)))
        return false;
    if (record->type == RECORD_DATA || record->type == RECORD_HOLE)
        return range_bytes(record) <= RECORD_BYTES_MAX &&
               record->numbers[RANGE_OFFSET] <= INT64_MAX - RECORD_BYTES_MAX;
    return record->type == RECORD_LEAVE ? journal->depth > 0
                                        : record->type != RECORD_CHANGES || journal->depth == 0;
}

static int run_step(struct journal *journal)
{
    const struct record *record = &journal->in.record;
    const struct step *step = &steps[record->type];
    if (!is_valid(journal, step))
        return record_malformed(journal->in.error);
    if (record->type == RECORD_HOLE) /* Treat it as data that consists of zeros. */
        memset(journal->in.bytes, 0, range_bytes(record));
    if (step->run[journal->pass] != NULL && step->run[journal->pass](journal) < 0)
        return -1;
    journal->depth += record->type == RECORD_ENTER;
    journal->depth -= record->type == RECORD_LEAVE;
    /* A staged file already has its inode, and needs only a directory entry. */
    journal->needed_bytes += record->type == RECORD_PLACE ? 4 * (record->size_bytes + 16) : 0;
    journal->needed_bytes += record->type == RECORD_OWNER ? 2 * INODE_BYTES : 0;
    journal->state = step->next != 0 ? step->next : journal->state;
    if (record->type == RECORD_FINISH) {
        fd_close(journal->target_fd);
        journal->target_fd = -1;
    }
    return 0;
}

static int read_piece(void *context, struct bytes *ret_piece, struct error *error)
{
    struct journal *journal = context;
    if (journal->cancelled != NULL && atomic_load(journal->cancelled))
        return error_set(error, ERROR_UNAVAILABLE, "canceled");
    ssize_t count = fd_read_full(journal->fd, journal->piece, sizeof(journal->piece));
    *ret_piece = (struct bytes){(const uint8_t *)journal->piece, count > 0 ? (size_t)count : 0};
    return count < 0 ? record_fail(error, errno, "read", SPOOL_JOURNAL) : 0;
}

static int run_pass(enum pass pass, const struct dirtree_spool_options *options,
                    uint64_t *ret_needed_bytes, struct error *error)
{
    MEM_AUTO struct journal *journal = MEM_NEW(struct journal);
    journal->pass = pass;
    journal->state = KEEPING;
    journal->cancelled = options->cancelled;
    journal->spool_fd = options->spool_fd;
    journal->target_fd = -1;
    journal->in.source = (struct dirtree_source){read_piece, journal};
    journal->in.error = error;
    journal->fd = open_beneath(options->spool_fd, SPOOL_JOURNAL, 0);
    journal->stage_fd = open_beneath(options->spool_fd, SPOOL_STAGE, O_DIRECTORY);
    journal->dir_fd = fcntl(options->tree_fd, F_DUPFD_CLOEXEC, 0);
    int result = check(journal, journal->fd >= 0 && journal->stage_fd >= 0 && journal->dir_fd >= 0,
                       "open the received changes");
    if (result == 0 && pass == PASS_PREPARE)
        posix_fadvise(journal->fd, 0, 0, POSIX_FADV_DONTNEED);
    while (result == 0 && journal->state != DONE)
        result = record_get(&journal->in) < 0 ? -1 : run_step(journal);
    *ret_needed_bytes = journal->needed_bytes + INODE_BYTES;
    fd_close(journal->target_fd);
    fd_close(journal->dir_fd);
    fd_close(journal->stage_fd);
    fd_close(journal->fd);
    return result;
}

int journal_prepare(const struct dirtree_spool_options *options, uint64_t *ret_needed_bytes,
                    struct error *error)
{
    if (mkdirat(options->spool_fd, PROBE_DIRECTORY, 0700) < 0)
        return record_fail(error, errno, "create", PROBE_DIRECTORY);
    return run_pass(PASS_PREPARE, options, ret_needed_bytes, error);
}

int dirtree_delta_apply(int tree_fd, int spool_fd, struct error *error)
{
    const struct dirtree_spool_options options = {.tree_fd = tree_fd, .spool_fd = spool_fd};
    uint64_t unused = 0;
    (void)unlinkat(spool_fd, SPOOL_RESERVE, 0);
    if (run_pass(PASS_APPLY, &options, &unused, error) < 0)
        return -1;
    if (syncfs(tree_fd) < 0)
        return error_set_errno(error, errno, "cannot sync the copy");
    return run_pass(PASS_CHECK, &options, &unused, error);
}
