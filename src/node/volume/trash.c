#include "volume/trash.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/volume/filesystem_internal.h"

/* The proof in a trash entry is a symbolic link to "AGE_SECONDS-KIND". A short link needs no free
 * block, so the trash also works on a full disk. */
#define PROOF           "proof"
#define PROOF_BYTES_MAX 48
#define ENTRY_BYTES_MAX (VOLUME_NAME_BYTES_MAX + 32)

enum reason { REASON_DELETED, REASON_MOVED, REASON_FAILOVER, REASON_REPLICA };

struct volume_proof {
    char name[VOLUME_NAME_BYTES_MAX];
    enum reason reason;
};

static struct volume_proof *proof_new(const char *name, enum reason reason)
{
    if (!volume_is_name(name))
        return NULL;
    struct volume_proof *proof = MEM_NEW(struct volume_proof);
    proof->reason = reason;
    TEXT_COPY(proof->name, name);
    return proof;
}

struct volume_proof *volume_proof_of_tombstone(const char *name,
                                               const struct volume_manifest *manifest,
                                               const struct volume_facts *facts)
{
    return volume_is_deleted(manifest, facts) ? proof_new(name, REASON_DELETED) : NULL;
}

struct volume_proof *volume_proof_of_move(const char *name, const struct volume_manifest *manifest,
                                          const struct volume_facts *facts)
{
    return volume_is_moved(manifest, facts) ? proof_new(name, REASON_MOVED) : NULL;
}

struct volume_proof *volume_proof_of_failover(const char *name,
                                              const struct volume_manifest *manifest,
                                              const struct volume_facts *facts, uint64_t digest)
{
    return volume_may_be_redundant(manifest, facts) && digest == facts->failover.digest
               ? proof_new(name, REASON_FAILOVER)
               : NULL;
}

/* A delta would overwrite the replica under the same condition (update.c). */
static bool is_superseded(const struct replica *replica, const struct replica_facts *facts)
{
    return facts->moved.origin != 0 && facts->moved.origin == replica->source.origin &&
           facts->moved.node == replica->source.node && facts->epoch == replica->epoch;
}

/* A binding from an earlier epoch is outdated, and says nothing about this replica's data. */
struct volume_proof *volume_proof_of_replica(const struct replica *replica,
                                             const struct replica_facts *facts)
{
    bool is_proven = facts->pvc_deleted || (facts->is_surplus && facts->epoch >= replica->epoch) ||
                     is_superseded(replica, facts);
    return is_proven ? proof_new(replica->volume, REASON_REPLICA) : NULL;
}

static int open_directory(int dir_fd, const char *name)
{
    return openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

static int write_proof(int trash_fd, const char *entry, const char *text)
{
    fd_auto_t fd = open_directory(trash_fd, entry);
    if (fd < 0)
        return -1;
    (void)unlinkat(fd, PROOF ".new", 0);
    return symlinkat(text, fd, PROOF ".new") < 0 || renameat(fd, PROOF ".new", fd, PROOF) < 0
               ? -1
               : fsync(fd);
}

/* Forgets that the volume was ever created, so that a later PVC with the same name and UID can
 * start with an empty volume. */
static void forget_created(const char *data_dir, const char *name)
{
    struct error missing = ERROR_INIT;
    int fd = volume_open_below(data_dir, CREATED_DIR, false, &missing);
    if (fd < 0)
        return;
    (void)unlinkat(fd, name, 0);
    close(fd);
}

/* Moves the volume to the trash first, and writes the proof last. If the agent crashes in between,
 * `volume_rescue_trash` restores the volume. */
int volume_delete(const char *data_dir, struct volume_proof *proof, uint64_t now_seconds,
                  struct error *error)
{
    static const char *const texts[] = {[REASON_DELETED] = "0-deleted",
                                        [REASON_MOVED] = "0-moved",
                                        [REASON_FAILOVER] = "0-failover",
                                        [REASON_REPLICA] = "0-replica"};
    char from[ENTRY_BYTES_MAX], entry[ENTRY_BYTES_MAX];
    if (proof == NULL)
        return error_set(error, ERROR_DENIED,
                         "cannot delete the volume: it has not been confirmed to be unneeded");
    TEXT_FORMAT(from, "%s%s", proof->reason == REASON_REPLICA ? REPLICAS "/" : "", proof->name);
    TEXT_FORMAT(entry, "%" PRIu64 "-%s", now_seconds, proof->name);
    fd_auto_t fd = volume_open_below(data_dir, VOLUMES, false, error);
    fd_auto_t trash_fd = fd < 0 ? -1 : volume_open_below(data_dir, VOLUMES "/" TRASH, true, error);
    int result = trash_fd < 0 ? -1 : 0;
    if (result == 0 && (renameat(fd, from, trash_fd, entry) < 0 || fsync(fd) < 0 ||
                        write_proof(trash_fd, entry, texts[proof->reason]) < 0))
        result = error_set_errno(error, errno, "cannot delete volume %s", proof->name);
    if (result == 0 && proof->reason == REASON_DELETED)
        forget_created(data_dir, proof->name);
    mem_free(proof);
    return result;
}

/* The proof comes first, because this data must never be rescued as the volume. */
int volume_trash_converted(int volumes_fd, const char *from, const char *name, uint64_t now_seconds)
{
    char entry[ENTRY_BYTES_MAX];
    TEXT_FORMAT(entry, "%" PRIu64 "-%s", now_seconds, name);
    fd_auto_t trash_fd = volume_open_directory(volumes_fd, TRASH, true);
    return trash_fd < 0 || write_proof(volumes_fd, from, "0-converted") < 0
               ? -1
               : renameat(volumes_fd, from, trash_fd, entry);
}

/* Returns the kind of proof, which points into `text`, or NULL if the entry has no proof. */
static const char *read_proof(int trash_fd, const char *entry, char text[static PROOF_BYTES_MAX],
                              uint64_t *ret_age_seconds)
{
    char path[ENTRY_BYTES_MAX + sizeof(PROOF)], *end = NULL;
    TEXT_FORMAT(path, "%s/" PROOF, entry);
    ssize_t size_bytes = readlinkat(trash_fd, path, text, PROOF_BYTES_MAX - 1);
    text[size_bytes > 0 ? size_bytes : 0] = '\0';
    *ret_age_seconds = strtoull(text, &end, 10);
    return end != text && *end == '-' ? end + 1 : NULL;
}

static int age_entry(int trash_fd, const char *entry, uint64_t elapsed_seconds)
{
    char text[PROOF_BYTES_MAX], aged[PROOF_BYTES_MAX + 32], data[ENTRY_BYTES_MAX + sizeof(DATA)];
    uint64_t age_seconds = 0;
    const char *kind = read_proof(trash_fd, entry, text, &age_seconds);
    if (kind == NULL)
        return 0;
    age_seconds += elapsed_seconds;
    TEXT_FORMAT(aged, "%" PRIu64 "-%s", age_seconds, kind);
    if (age_seconds < VOLUME_TRASH_SECONDS)
        return write_proof(trash_fd, entry, aged);
    /* Remove the data before the proof. An entry without a proof would be restored, even if it was
     * partly deleted. */
    TEXT_FORMAT(data, "%s/" DATA, entry);
    fd_auto_t volumes_fd = open_directory(trash_fd, "..");
    return volumes_fd < 0 || volume_fs_release(volumes_fd, TRASH, entry) < 0 ||
                   dirtree_remove(trash_fd, data) < 0
               ? -1
               : dirtree_remove(trash_fd, entry);
}

static int is_entry(const struct dirent *entry)
{
    uint64_t since_seconds = 0;
    return volume_parse_discarded(entry->d_name, &since_seconds) != NULL;
}

/* Calls `visit` for each trash entry, newest first. `visit` returns -1 with errno set on
 * failure. */
static int each_entry(const char *data_dir, int (*visit)(int, const char *, uint64_t),
                      uint64_t argument, struct error *error)
{
    struct error missing = ERROR_INIT;
    MEM_AUTO struct dirent **entries = NULL;
    int fd = volume_open_below(data_dir, VOLUMES "/" TRASH, false, &missing);
    if (fd < 0)
        return 0;
    int count = scandirat(fd, ".", &entries, is_entry, versionsort);
    int result = count < 0
                     ? error_set_errno(error, errno,
                                       "cannot list the deleted volumes in the trash directory")
                     : 0;
    while (count-- > 0) {
        if (visit(fd, entries[count]->d_name, argument) < 0)
            result = error_set_errno(error, errno, "cannot process trash entry %s",
                                     entries[count]->d_name);
        free(entries[count]);
    }
    close(fd);
    return result;
}

int volume_age_trash(const char *data_dir, uint64_t elapsed_seconds, struct error *error)
{
    return each_entry(data_dir, age_entry, elapsed_seconds, error);
}

static int rescue_entry(int trash_fd, const char *entry, uint64_t unused)
{
    char text[PROOF_BYTES_MAX];
    uint64_t seconds = 0;
    const char *name = volume_parse_discarded(entry, &seconds);
    if (read_proof(trash_fd, entry, text, &seconds) != NULL || !volume_has_data(trash_fd, entry))
        return 0;
    fd_auto_t fd = open_directory(trash_fd, "..");
    if (fd < 0)
        return -1;
    return volume_has_data(fd, name)     ? volume_rename_aside(trash_fd, entry, fd, name)
           : volume_vacate(fd, name) < 0 ? -1
                                         : renameat(trash_fd, entry, fd, name);
}

int volume_rescue_trash(const char *data_dir, struct error *error)
{
    return each_entry(data_dir, rescue_entry, 0, error);
}
