/* Creates a directory tree from a stream of records. A stream cannot write outside the tree,
 * because the receiver never reuses an existing name and enters only directories that it
 * created. */
#include "src/node/dirtree/receive.h"

#include <inttypes.h>
#include <string.h>
#include <sys/xattr.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/space.h"
#include "src/node/dirtree/open.h"

/* Bytes written between two checks of the free space. */
#define CHECK_BYTES ((uint64_t)4 << 20)

struct receiver {
    const struct dirtree_receive_options *options;
    struct record_reader *in;
    int dir_fd;
    size_t depth; /* Directory depth: 1 at the root, and 0 once the root is complete. */
    int file_fd;  /* The file being written, or -1. */
    bool is_link; /* The current entry is a symbolic link. */
    struct space_check space;
    char name[NAME_MAX + 1]; /* The current entry; "." is the directory itself. */
};

static int malformed(struct receiver *receiver)
{
    return record_malformed(receiver->in->error);
}

static int fail(struct receiver *receiver, const char *action)
{
    return record_fail(receiver->in->error, errno, action, receiver->name);
}

int space_check_ahead(const struct space_check *check, uint64_t size_bytes, struct error *error)
{
    struct space disk;
    if (space_of_fd(check->fd, &disk) < 0 ||
        (space_keeps_bytes(&disk, check->free_level, size_bytes) &&
         space_keeps_files(&disk, check->free_level)))
        return 0;
    return error_set(error, ERROR_NO_SPACE, "the received data " SPACE_TOO_LITTLE);
}

int space_check_add(struct space_check *check, uint64_t written_bytes, struct error *error)
{
    if (written_bytes < check->allowance_bytes) {
        check->allowance_bytes -= written_bytes;
        return 0;
    }
    check->allowance_bytes = CHECK_BYTES;
    return space_check_ahead(check, 0, error);
}

/* ---- Records */

static bool is_in_directory(const struct receiver *receiver)
{
    return string_equal(receiver->name, ".");
}

static int take_name(struct receiver *receiver)
{
    const char *name = receiver->in->bytes;
    if (!is_in_directory(receiver) || !record_is_name(name))
        return malformed(receiver);
    memcpy(receiver->name, name, strlen(name) + 1);
    return space_check_add(&receiver->space, INODE_BYTES, receiver->in->error);
}

static void end_entry(struct receiver *receiver)
{
    memcpy(receiver->name, ".", sizeof("."));
    receiver->is_link = false;
}

static int change_directory(struct receiver *receiver, const char *name)
{
    int fd = openat(receiver->dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return fail(receiver, "open");
    close(receiver->dir_fd);
    receiver->dir_fd = fd;
    end_entry(receiver);
    return 0;
}

static int take_entry(struct receiver *receiver)
{
    const struct record *record = &receiver->in->record;
    const char *name = receiver->name;
    mode_t type = (mode_t)record->numbers[ENTRY_MODE] & S_IFMT;
    size_t name_bytes = strlen(receiver->in->bytes) + 1;
    int result = 0;
    if (name_bytes > record->size_bytes)
        return malformed(receiver);
    if (take_name(receiver) < 0)
        return -1;
    receiver->is_link = S_ISLNK(type);
    if (S_ISREG(type))
        result = receiver->file_fd =
            openat(receiver->dir_fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    else if (S_ISDIR(type))
        result = mkdirat(receiver->dir_fd, name, 0700);
    else if (S_ISLNK(type))
        result = symlinkat(receiver->in->bytes + name_bytes, receiver->dir_fd, name);
    else
        result = mknodat(receiver->dir_fd, name, type | 0600, (dev_t)record->numbers[ENTRY_DEVICE]);
    if (result < 0)
        return fail(receiver, "create");
    receiver->depth += S_ISDIR(type);
    return S_ISDIR(type) ? change_directory(receiver, name) : 0;
}

/* Formats the name under which a hard-linked file is kept in `links_fd`. */
static const char *link_name(uint64_t inode, char ret_name[static 17])
{
    snprintf(ret_name, 17, "%" PRIx64, inode);
    return ret_name;
}

static int take_link(struct receiver *receiver)
{
    char from[17];
    if (take_name(receiver) < 0)
        return -1;
    if (linkat(receiver->options->links_fd,
               link_name(receiver->in->record.numbers[LINK_INODE], from), receiver->dir_fd,
               receiver->name, 0) < 0)
        return fail(receiver, "create the hard link");
    end_entry(receiver);
    return 0;
}

static int take_data(struct receiver *receiver)
{
    const struct record *record = &receiver->in->record;
    if (receiver->file_fd < 0 || record->numbers[RANGE_OFFSET] > INT64_MAX - record->size_bytes)
        return malformed(receiver);
    if (fd_write_all_at(receiver->file_fd, receiver->in->bytes, record->size_bytes,
                        record->numbers[RANGE_OFFSET]) < 0)
        return fail(receiver, "write");
    return space_check_add(&receiver->space, record->size_bytes + INODE_BYTES, receiver->in->error);
}

static int take_owner(struct receiver *receiver)
{
    const uint64_t *numbers = receiver->in->record.numbers;
    int fd = receiver->file_fd;
    if (fd >= 0 && ftruncate(fd, (off_t)numbers[OWNER_SIZE]) < 0)
        return fail(receiver, "write");
    receiver->file_fd = -1;
    if (fd >= 0 && close(fd) < 0)
        return fail(receiver, "write");
    if (fchownat(receiver->dir_fd, receiver->name, (uid_t)numbers[OWNER_USER],
                 (gid_t)numbers[OWNER_GROUP], AT_SYMLINK_NOFOLLOW) < 0 ||
        (!receiver->is_link &&
         fchmodat(receiver->dir_fd, receiver->name, (mode_t)numbers[OWNER_MODE] & 07777, 0) < 0))
        return fail(receiver, "set the owner and mode of");
    return 0;
}

static int take_attribute(struct receiver *receiver)
{
    char path[RECORD_PATH_BYTES];
    size_t key_bytes = strlen(receiver->in->bytes) + 1;
    if (key_bytes > receiver->in->record.size_bytes)
        return malformed(receiver);
    if (lsetxattr(record_path(receiver->dir_fd, receiver->name, path), receiver->in->bytes,
                  receiver->in->bytes + key_bytes, receiver->in->record.size_bytes - key_bytes,
                  0) < 0)
        return fail(receiver, "set an extended attribute of");
    return 0;
}

static int take_finish(struct receiver *receiver)
{
    const uint64_t *numbers = receiver->in->record.numbers;
    const struct timespec times[2] = {
        {(time_t)numbers[FINISH_ATIME_S], (long)numbers[FINISH_ATIME_NS]},
        {(time_t)numbers[FINISH_MTIME_S], (long)numbers[FINISH_MTIME_NS]}};
    char link[17];
    if (receiver->file_fd >= 0)
        return malformed(receiver);
    if (utimensat(receiver->dir_fd, receiver->name, times, AT_SYMLINK_NOFOLLOW) < 0)
        return fail(receiver, "set the times of");
    if (is_in_directory(receiver))
        return --receiver->depth > 0 ? change_directory(receiver, "..") : 0;
    if (numbers[FINISH_INODE] != 0 &&
        linkat(receiver->dir_fd, receiver->name, receiver->options->links_fd,
               link_name(numbers[FINISH_INODE], link), 0) < 0)
        return fail(receiver, "create a hard link to");
    end_entry(receiver);
    return 0;
}

static int (*const takers[RECORD_TYPES_END])(struct receiver *receiver) = {
    [RECORD_ENTRY] = take_entry, [RECORD_LINK] = take_link,     [RECORD_DATA] = take_data,
    [RECORD_OWNER] = take_owner, [RECORD_FINISH] = take_finish, [RECORD_ATTRIBUTE] = take_attribute,
};

static int take_all(struct receiver *receiver)
{
    /* Remove ACLs that the root inherited from its parent directory. */
    (void)fremovexattr(receiver->dir_fd, "system.posix_acl_default");
    (void)fremovexattr(receiver->dir_fd, "system.posix_acl_access");
    while (receiver->depth > 0) {
        if (record_get(receiver->in) < 0)
            return -1;
        if (takers[receiver->in->record.type] == NULL)
            return malformed(receiver);
        if (takers[receiver->in->record.type](receiver) < 0)
            return -1;
    }
    return record_expect(receiver->in, RECORD_END);
}

int receive_records(struct record_reader *in, const struct dirtree_receive_options *options,
                    uint64_t *ret_digest)
{
    struct receiver receiver = {.options = options,
                                .in = in,
                                .dir_fd = fcntl(options->to_fd, F_DUPFD_CLOEXEC, 0),
                                .depth = 1,
                                .file_fd = -1,
                                .space = {.fd = options->to_fd, .free_level = options->free_level},
                                .name = "."};
    int result = receiver.dir_fd < 0 ? fail(&receiver, "open") : take_all(&receiver);
    if (result == 0)
        *ret_digest = in->record.numbers[END_DIGEST];
    fd_close(receiver.file_fd);
    fd_close(receiver.dir_fd);
    return result;
}

int dirtree_receive(const struct dirtree_receive_options *options, uint64_t *ret_digest,
                    struct error *error)
{
    MEM_AUTO struct record_reader *in = MEM_NEW(struct record_reader);
    in->source = options->source;
    in->error = error;
    return receive_records(in, options, ret_digest);
}
