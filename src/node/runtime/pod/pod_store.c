#include "src/node/runtime/pod/pod_store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <linux/fs.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/big_endian.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "runtime/pod.h"
#include "src/node/runtime/codecs.h"
#include "src/node/runtime/common/fs.h"

#define MAGIC          "shoalpod"
#define MAGIC_BYTES    8
#define FORMAT_VERSION 1u
#define HEADER_BYTES   24 /* Magic, u32 version, u32 size and u64 hash, big-endian. */
#define LOCK_TRIES     40
#define LOCK_PAUSE_MS  10
#define FILE_BYTES_MAX (RUNTIME_POD_BYTES_MAX + HEADER_BYTES)
/* Versions start in separate blocks, so that a torn write cannot damage an earlier one. */
#define BLOCK_BYTES 4096
/* Holds the versions of a typical pod's whole life. */
#define APPENDED_BYTES_MAX ((size_t)8 * BLOCK_BYTES)

static const struct pod_store_tail no_tail = {.offset = 0};

void pod_store_path(char *path, size_t size_bytes, const char *data_dir, const char *pod_id,
                    const char *rest)
{
    snprintf(path, size_bytes, "%s/pods/%s%s%s", data_dir, pod_id, rest ? "/" : "",
             rest ? rest : "");
}

/* Writes one version of a file, with its header, and syncs it. */
static int write_version(int fd, const struct buf *contents, uint64_t hash)
{
    uint8_t header[HEADER_BYTES];
    memcpy(header, MAGIC, MAGIC_BYTES);
    store_be(header + 8, FORMAT_VERSION, 4);
    store_be(header + 12, contents->size_bytes, 4);
    store_be(header + 16, hash, 8);
    if (fd_write_all(fd, header, sizeof(header)) < 0 ||
        fd_write_all(fd, contents->data, contents->size_bytes) < 0)
        return -1;
    return fdatasync(fd);
}

/* Returns the tail of a file after a version of `size_bytes` is added at `tail`. Each hash seeds
 * the next, so that a stale block that a power failure exposes is not mistaken for a version. */
static struct pod_store_tail advance(struct pod_store_tail tail, const void *data,
                                     size_t size_bytes)
{
    size_t blocks_count = (HEADER_BYTES + size_bytes + BLOCK_BYTES - 1) / BLOCK_BYTES;
    return (struct pod_store_tail){
        .offset = tail.offset + blocks_count * BLOCK_BYTES,
        .hash = hash64(data, size_bytes, tail.offset == 0 ? FORMAT_VERSION : tail.hash)};
}

static int write_fresh(int dir_fd, const char *name, const struct buf *contents)
{
    uint64_t hash = advance(no_tail, contents->data, contents->size_bytes).hash;
    fd_auto_t fd =
        openat(dir_fd, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    return fd < 0 ? -1 : write_version(fd, contents, hash);
}

static int replace(const char *data_dir, const char *pod_id, const char *name,
                   const struct buf *contents, bool syncs_name, struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    char temporary[64];
    if (contents->overflowed || contents->size_bytes > RUNTIME_POD_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "pod %s is larger than %zu bytes", pod_id,
                         RUNTIME_POD_BYTES_MAX);
    pod_store_path(path, sizeof(path), data_dir, pod_id, NULL);
    TEXT_FORMAT(temporary, "%s.new", name);
    int dir_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0)
        return error_set_errno(error, errno, "%s", path);
    int result = 0;
    if (write_fresh(dir_fd, temporary, contents) < 0 ||
        renameat(dir_fd, temporary, dir_fd, name) < 0 || (syncs_name && fsync(dir_fd) < 0)) {
        result = error_set_errno(error, errno, "cannot write %s/%s", path, name);
        (void)unlinkat(dir_fd, temporary, 0);
    }
    close(dir_fd);
    return result;
}

int pod_store_write(const char *data_dir, const char *pod_id, const char *name,
                    const struct buf *contents, struct error *error)
{
    return replace(data_dir, pod_id, name, contents, true, error);
}

int pod_store_create(const char *data_dir, const char *pod_id, const struct buf *spec,
                     struct error *error)
{
    return replace(data_dir, pod_id, "pod", spec, false, error);
}

static bool append(const char *path, const struct buf *contents, struct pod_store_tail *tail)
{
    struct pod_store_tail next = advance(*tail, contents->data, contents->size_bytes);
    if (tail->offset == 0 || contents->overflowed || next.offset > APPENDED_BYTES_MAX)
        return false;
    fd_auto_t fd = open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    bool written = fd >= 0 && lseek(fd, (off_t)tail->offset, SEEK_SET) >= 0 &&
                   write_version(fd, contents, next.hash) == 0;
    if (written)
        *tail = next;
    return written;
}

int pod_store_save_record(const char *data_dir, const char *pod_id, const struct buf *record,
                          struct pod_store_tail *tail, struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    pod_store_path(path, sizeof(path), data_dir, pod_id, "record");
    if (append(path, record, tail))
        return 0;
    int result = pod_store_write(data_dir, pod_id, "record", record, error);
    *tail = result < 0 ? no_tail : advance(no_tail, record->data, record->size_bytes);
    return result;
}

/* Reads the version at `tail` and moves past it. Returns false if there is no intact version. */
static bool read_version(const struct buf *file, struct pod_store_tail *tail,
                         struct bytes *ret_contents)
{
    if (file->size_bytes < tail->offset + HEADER_BYTES)
        return false;
    const uint8_t *header = file->data + tail->offset;
    size_t size_bytes = load_be(header + 12, 4);
    if (memcmp(header, MAGIC, MAGIC_BYTES) != 0 ||
        size_bytes > file->size_bytes - tail->offset - HEADER_BYTES)
        return false;
    struct pod_store_tail next = advance(*tail, header + HEADER_BYTES, size_bytes);
    if (load_be(header + 16, 8) != next.hash)
        return false;
    *tail = next;
    *ret_contents = (struct bytes){header + HEADER_BYTES, size_bytes};
    return true;
}

int pod_store_read(const char *data_dir, const char *pod_id, const char *name,
                   struct buf *ret_contents, struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    struct buf file;
    buf_init(&file, FILE_BYTES_MAX + 16384);
    pod_store_path(path, sizeof(path), data_dir, pod_id, name);
    if (file_read(AT_FDCWD, path, O_NONBLOCK, FILE_BYTES_MAX, &file, error) < 0) {
        buf_fini(&file);
        return -1;
    }
    struct pod_store_tail tail = no_tail;
    struct bytes last = {.size_bytes = 0};
    while (read_version(&file, &tail, &last)) {
    }
    int result = 0;
    if (tail.offset == 0)
        result = error_set(error, ERROR_CORRUPT, "%s is corrupt", path);
    else if (load_be(file.data + 8, 4) != FORMAT_VERSION)
        result = error_set(error, ERROR_UNSUPPORTED, "%s was written by a newer version", path);
    else
        buf_append_bytes(ret_contents, last);
    buf_fini(&file);
    return result;
}

/* Moves a pod's directory to DATA_DIR/<place>/<id>.N, using the first free N. */
static int move_away(const char *data_dir, const char *pod_id, const char *place,
                     struct error *error)
{
    char from[FS_PATH_BYTES_MAX];
    char to[FS_PATH_BYTES_MAX];
    pod_store_path(from, sizeof(from), data_dir, pod_id, NULL);
    for (unsigned i = 0; i < 10000; i++) {
        TEXT_FORMAT(to, "%s/%s/%s.%u", data_dir, place, pod_id, i);
        if (rename(from, to) == 0 || errno == ENOENT)
            break;
        if (errno != ENOTEMPTY && errno != EEXIST)
            return error_set_errno(error, errno, "cannot move %s to %s", from, to);
    }
    TEXT_FORMAT(from, "%s/pods", data_dir);
    if (directory_sync(from) < 0)
        return error_set_errno(error, errno, "%s", from);
    return 0;
}

int pod_store_discard(const char *data_dir, const char *pod_id, struct error *error)
{
    return move_away(data_dir, pod_id, "trash", error);
}

int pod_store_set_aside(const char *data_dir, const char *pod_id, struct error *error)
{
    return move_away(data_dir, pod_id, "corrupt", error);
}

int pod_store_empty_trash(const char *data_dir, uint32_t time_ms_max, struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/trash", data_dir);
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int result = fd < 0 ? -1 : dirtree_remove_contents(fd, time_ms_max);
    if (result < 0)
        error_set_errno(error, errno, "cannot empty the directory %s", path);
    return result;
}

int pod_store_each(const char *data_dir, void (*each)(void *user, const char *pod_id), void *user,
                   struct error *error)
{
    char path[FS_PATH_BYTES_MAX];
    TEXT_FORMAT(path, "%s/pods", data_dir);
    DIR *dir = opendir(path);
    if (dir == NULL)
        return error_set_errno(error, errno, "%s", path);
    struct dirent *entry;
    while ((entry = readdir(dir)) != NULL)
        if (strlen(entry->d_name) == RUNTIME_POD_ID_CHARS && entry->d_name[0] != '.')
            each(user, entry->d_name);
    closedir(dir);
    return 0;
}

/* Takes the lock and returns 0 or an errno. Retries briefly, because if an agent was killed while
 * starting its shim, the forked child holds the lock until execve(). */
static int lock(int fd)
{
    const struct timespec pause = {.tv_nsec = LOCK_PAUSE_MS * 1000000L};
    for (int tries = 1; flock(fd, LOCK_EX | LOCK_NB) < 0; tries++) {
        if (errno != EWOULDBLOCK || tries >= LOCK_TRIES)
            return errno;
        nanosleep(&pause, NULL);
    }
    return 0;
}

/* Tells ext4 that the pods' directories are unrelated (chattr +T), so that it spreads them over
 * block groups. Without a journal, each new file searches past all recently deleted ones in its
 * group. */
static void spread_pods(const char *data_dir)
{
    char path[FS_PATH_BYTES_MAX];
    int flags[2] = {0}; /* The requests are declared with a long, but the kernel uses an int. */
    TEXT_FORMAT(path, "%s/pods", data_dir);
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, flags) == 0) {
        flags[0] |= FS_TOPDIR_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, flags);
    }
}

int pod_store_open(const char *data_dir, struct error *error)
{
    /* See logs/log_archive.h for "ended", and lifecycle/finished_pods.h for "retired". */
    static const char *const places[] = {"pods", "trash", "corrupt", "ended", "retired"};
    char path[FS_PATH_BYTES_MAX];
    for (size_t i = 0; i < ARRAY_LENGTH(places); i++) {
        TEXT_FORMAT(path, "%s/%s", data_dir, places[i]);
        if (fs_create_dirs(path, 0755) < 0 || chmod(path, 0711) < 0)
            return error_set_errno(error, errno, "%s", path);
    }
    spread_pods(data_dir);
    TEXT_FORMAT(path, "%s/pods/lock", data_dir);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return error_set_errno(error, errno, "%s", path);
    int errnum = lock(fd);
    if (errnum != 0) {
        close(fd);
        if (errnum == EWOULDBLOCK)
            return error_set(error, ERROR_UNAVAILABLE, "another agent is using %s", data_dir);
        return error_set_errno(error, errnum, "cannot lock %s", path);
    }
    return fd;
}

int pod_spec_decode(const struct buf *contents, struct arena *arena, struct runtime_pod *ret_pod,
                    struct error *error)
{
    struct runtime_pod pod;
    if (runtime_pod_decode(bytes_of_buf(contents), arena, &pod) != CODEC_OK)
        return error_set(error, ERROR_CORRUPT, "the pod spec is malformed");
    if (runtime_pod_validate(&pod, error) < 0) {
        error->code = ERROR_CORRUPT;
        return -1;
    }
    *ret_pod = pod;
    return 0;
}

int pod_record_restore(const struct buf *contents, struct pod_record *record, struct error *error)
{
    struct arena arena;
    struct pod_record stored;
    arena_init(&arena, 0);
    /* The record may have fewer containers than the spec, if an ephemeral container was added
     * since. */
    bool is_valid = pod_record_decode(bytes_of_buf(contents), &arena, &stored) == CODEC_OK &&
                    stored.containers_count <= record->containers_count;
    if (is_valid) {
        for (size_t i = 0; i < record->containers_count; i++)
            record->containers[i] =
                i < stored.containers_count ? stored.containers[i] : (struct container_record){0};
        stored.containers = record->containers;
        stored.containers_count = record->containers_count;
        *record = stored;
    }
    arena_fini(&arena);
    return is_valid ? 0
                    : error_set(error, ERROR_CORRUPT,
                                "the pod's stored state does not match the pod spec");
}
