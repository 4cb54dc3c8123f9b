/* Reuses or receives one file of a tree, and verifies it. */
#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/ascii.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "image/digest.h"
#include "src/node/image/files.h"
#include "src/node/image/tree/tree_internal.h"

#define HASHED_BYTES ((size_t)128 << 10)
/* The digits of SHA-256 that are stored for a file with a tag. So many fit in an inode. */
#define STORED_CHECKSUM_CHARS 56

struct file_copy {
    struct partial_tree *tree;
    struct tree_file *file;
    struct image_tree_transfer transfer;
    bool has_tag, may_retry;
    const char *part;
    char verified[TREE_ENTRY_BYTES], direct[TREE_ENTRY_BYTES + 8];
    int fd;
    const char *algorithm;
    EVP_MD_CTX *hash;
    char found[2 * EVP_MAX_MD_SIZE + 1];
};

const char *tree_verified_name(const struct partial_tree *tree, const char *id,
                               char ret_name[static TREE_ENTRY_BYTES])
{
    snprintf(ret_name, TREE_ENTRY_BYTES, "%.64s.%s", digest_hex(id), tree->epoch);
    return ret_name;
}

void tree_count_bytes(const struct partial_tree *tree, struct tree_file *file, uint64_t have_bytes)
{
    atomic_fetch_add(&tree->progress->done_bytes, have_bytes);
    atomic_fetch_sub(&tree->progress->done_bytes, file->counted_bytes);
    file->counted_bytes = have_bytes;
}

static int fail_to_store(struct error *error)
{
    return error_set_errno(error, errno, "cannot write to the image store");
}

/* ---- Checksums */

/* Opens an entry of the partial tree, and starts the hash with its contents. */
static int open_and_hash(struct file_copy *copy, const char *name, int flags, const char *checksum,
                         struct error *error)
{
    MEM_AUTO char *data = mem_alloc(HASHED_BYTES, 1);
    const bool is_git = string_has_prefix(checksum, "git:");
    ssize_t size = 0;
    fd_close(copy->fd);
    copy->fd = files_open_beneath(copy->tree->fd, name, flags, 0600);
    if (copy->fd < 0)
        return fail_to_store(error);
    copy->algorithm = is_git ? "SHA1" : string_has_prefix(checksum, "md5:") ? "MD5" : "SHA256";
    if (EVP_DigestInit_ex(copy->hash, EVP_get_digestbyname(copy->algorithm), NULL) != 1)
        return error_set(error, ERROR_UNSUPPORTED, "OpenSSL lacks %s", copy->algorithm);
    snprintf(data, HASHED_BYTES, "blob %" PRIu64, copy->file->size_bytes);
    (void)EVP_DigestUpdate(copy->hash, data, is_git ? strlen(data) + 1 : 0);
    copy->transfer.have_bytes = 0;
    while ((size = fd_read_full(copy->fd, data, HASHED_BYTES)) > 0) {
        if (atomic_load(&copy->tree->stopped))
            return error_set(error, ERROR_DENIED, "canceled");
        (void)EVP_DigestUpdate(copy->hash, data, (size_t)size);
        copy->transfer.have_bytes += (uint64_t)size;
    }
    return size < 0 || copy->transfer.have_bytes > copy->file->size_bytes
               ? error_set(error, ERROR_CORRUPT, "the stored data is damaged")
               : 0;
}

static void finish_hash(struct file_copy *copy)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned int size_bytes = 0;
    ASSERT(EVP_DigestFinal_ex(copy->hash, hash, &size_bytes) == 1);
    hex_encode(hash, size_bytes, copy->found);
    if (copy->has_tag)
        copy->found[STORED_CHECKSUM_CHARS] = '\0';
}

static int check_hash(struct file_copy *copy, struct error *error)
{
    const char *checksum = copy->has_tag ? copy->transfer.checksum : copy->file->checksum;
    const char *colon = strchr(checksum, ':'), *hex = colon != NULL ? colon + 1 : checksum;
    finish_hash(copy);
    return string_has_prefix(hex, copy->found)
               ? 0
               : error_set(error, ERROR_CORRUPT, "the %s checksum is %s, not %.*s", copy->algorithm,
                           copy->found, (int)strcspn(hex, " "), hex);
}

static int verify_part(struct file_copy *copy, struct error *error)
{
    if (!copy->has_tag || copy->transfer.node != 0)
        return check_hash(copy, error);
    finish_hash(copy);
    if (copy->transfer.checksum[0] == '\0')
        return 0;
    struct file_copy again = *copy; /* The origin has named another algorithm. */
    again.fd = -1;
    const int result = open_and_hash(&again, copy->part, O_RDONLY, copy->transfer.checksum, error);
    fd_close(again.fd);
    return result < 0 ? -1 : check_hash(&again, error);
}

/* ---- Shared files */

/* Links the stored file, if it is intact. Returns 1 if it is not. */
static int reuse_file(struct file_copy *copy, struct error *error)
{
    struct image_store *store = copy->tree->store;
    struct image_tree_transfer *transfer = &copy->transfer;
    const int dir_fd = copy->tree->fd;
    char name[TREE_ENTRY_BYTES];
    TEXT_FORMAT(name, "%.64s.stored", copy->part);
    pthread_mutex_lock(&store->slow);
    (void)unlinkat(dir_fd, name, 0);
    const bool has =
        linkat(store->files_fd, copy->part, dir_fd, name, 0) == 0 &&
        (!copy->has_tag || readlinkat(store->files_fd, digest_hex(transfer->checksum_id),
                                      transfer->checksum, STORED_CHECKSUM_CHARS) > 0);
    if (!has) /* It may exist, without its checksum or with too many links. */
        (void)unlinkat(store->files_fd, copy->part, 0);
    pthread_mutex_unlock(&store->slow);
    if (!has)
        return 1;
    if (open_and_hash(copy, name, O_RDONLY, copy->file->checksum, error) == 0 &&
        check_hash(copy, error) == 0)
        return renameat(dir_fd, name, dir_fd, copy->verified) < 0 ? fail_to_store(error) : 0;
    if (error->code != ERROR_CORRUPT)
        return -1;
    (void)unlinkat(dir_fd, name, 0);
    (void)unlinkat(store->files_fd, copy->part, 0);
    return 1;
}

/* Keeps the same file of another tree, if that has arrived first. */
static int share_part(const struct file_copy *copy, struct error *error)
{
    static const struct timespec times[2]; /* The same on all nodes. */
    struct image_store *store = copy->tree->store;
    if (fchmod(copy->fd, 0644) < 0 || futimens(copy->fd, times) < 0)
        return fail_to_store(error);
    pthread_mutex_lock(&store->slow);
    int result = linkat(copy->tree->fd, copy->part, store->files_fd, copy->part, 0);
    if (result == 0 && copy->has_tag) {
        const char *checksum = digest_hex(copy->transfer.checksum_id);
        (void)unlinkat(store->files_fd, checksum, 0);
        result = symlinkat(copy->found, store->files_fd, checksum);
    }
    if (result == 0 || errno == EEXIST)
        result = linkat(store->files_fd, copy->part, copy->tree->fd, copy->verified, 0);
    if (result < 0)
        (void)fail_to_store(error);
    pthread_mutex_unlock(&store->slow);
    return result;
}

/* Overwrites the same listing of another tree in place, which keeps its links and repairs it. */
int tree_store_listing(const struct partial_tree *tree, struct error *error)
{
    struct image_store *store = tree->store;
    const struct bytes listing = tree->request->listing;
    const char *hex = digest_hex(tree->listing_id);
    char name[TREE_ENTRY_BYTES];
    int result = 0;
    pthread_mutex_lock(&store->slow);
    fd_auto_t fd = files_open_beneath(store->files_fd, hex, O_WRONLY | O_CREAT, 0600);
    if (fd < 0 || fd_write_all(fd, listing.data, listing.size_bytes) < 0 ||
        linkat(store->files_fd, hex, tree->fd, tree_verified_name(tree, tree->listing_id, name),
               0) < 0)
        result = fail_to_store(error);
    pthread_mutex_unlock(&store->slow);
    return result;
}

/* ---- Receiving */

static int append_to_part(void *context, const void *data, size_t size_bytes, struct error *error)
{
    struct file_copy *copy = context;
    struct image_tree_transfer *transfer = &copy->transfer;
    if (size_bytes > transfer->size_bytes - transfer->have_bytes)
        return error_set(error, ERROR_CORRUPT, "the size is not the expected %" PRIu64 " bytes",
                         transfer->size_bytes);
    if (files_write_behind(copy->fd, data, size_bytes, transfer->have_bytes) < 0)
        return fail_to_store(error);
    (void)EVP_DigestUpdate(copy->hash, data, size_bytes);
    transfer->have_bytes += size_bytes;
    tree_count_bytes(copy->tree, copy->file, transfer->have_bytes);
    return 0;
}

/* Nothing verifies a file with a tag that the origin completes, so its first bytes must neither
 * come from a peer nor be older than a power loss. */
static void note_sender(const struct file_copy *copy)
{
    const int dir_fd = copy->tree->fd;
    if (copy->transfer.node != 0) {
        (void)unlinkat(dir_fd, copy->direct, 0);
    } else if (copy->has_tag && faccessat(dir_fd, copy->direct, F_OK, 0) < 0) {
        (void)unlinkat(dir_fd, copy->part, 0);
        (void)mknodat(dir_fd, copy->direct, S_IFREG | 0600, 0);
    }
}

static int receive_file(struct file_copy *copy, struct error *error)
{
    const struct image_tree *request = copy->tree->request;
    struct image_tree_transfer *transfer = &copy->transfer;
    transfer->checksum[0] = '\0';
    transfer->node = transfer->size_bytes > 0 ? request->locate(request->context, transfer) : 0;
    note_sender(copy);
    int result = open_and_hash(copy, copy->part, O_RDWR | O_CREAT, copy->file->checksum, error);
    const bool is_indirect = transfer->have_bytes > 0 || transfer->node != 0;
    if (result == 0 && transfer->size_bytes > 0) {
        tree_count_bytes(copy->tree, copy->file, transfer->have_bytes);
        if (request->read(request->context, transfer, error) < 0)
            return -1;
        if (transfer->have_bytes < transfer->size_bytes)
            return error_set(error, ERROR_CORRUPT, "the size is not the expected %" PRIu64 " bytes",
                             transfer->size_bytes);
    }
    if (result == 0 && verify_part(copy, error) == 0)
        return share_part(copy, error);
    if (error->code == ERROR_CORRUPT) {
        (void)unlinkat(copy->tree->fd, copy->part, 0);
        copy->may_retry = is_indirect; /* The wrong bytes may be those of an earlier sender. */
    }
    return -1;
}

int tree_get_file(struct partial_tree *tree, size_t index, size_t lane, struct error *error)
{
    struct tree_file *file = &tree->files[index];
    struct file_copy copy = {.tree = tree,
                             .file = file,
                             .transfer = {.lane = lane,
                                          .index = index,
                                          .size_bytes = file->size_bytes,
                                          .sink = {.context = &copy, .write = append_to_part},
                                          .stopped = &tree->stopped},
                             .has_tag = string_has_prefix(file->checksum, "tag:"),
                             .part = digest_hex(file->id),
                             .fd = -1,
                             .hash = EVP_MD_CTX_new()};
    memcpy(copy.transfer.id, file->id, sizeof(file->id));
    if (copy.has_tag)
        stpcpy(copy.transfer.checksum_id, file->id)[-1] = TREE_KIND_CHECKSUM;
    (void)tree_verified_name(tree, file->id, copy.verified);
    TEXT_FORMAT(copy.direct, "%s.direct", copy.verified);
    int result = faccessat(tree->fd, copy.verified, F_OK, 0) == 0 ? 0 : reuse_file(&copy, error);
    if (result > 0)
        result = receive_file(&copy, error);
    if (copy.may_retry)
        result = receive_file(&copy, error);
    EVP_MD_CTX_free(copy.hash);
    fd_close(copy.fd);
    if (result < 0)
        return error_prefix(error, "%.200s", file->path);
    (void)unlinkat(tree->fd, copy.part, 0);
    (void)unlinkat(tree->fd, copy.direct, 0);
    tree_count_bytes(tree, file, file->size_bytes);
    return 0;
}
