/* The storage of off-site backups, and the repositories in it:
 *
 * - cluster: the objects and images of every cluster that uses the storage. Only `shoal backup
 *   configure` creates it, so its absence shows that a directory is not mounted.
 * - volumes/NAMESPACE/PVC/CLUSTER: the volumes that one cluster has had under that name. */
#ifndef SHOAL_BACKUPS_AGENT_STORAGE_SETTINGS_H
#define SHOAL_BACKUPS_AGENT_STORAGE_SETTINGS_H

#include "repository/repository.h"
#include "src/features/backups/model/backup.h"

#define TARGET_CLUSTER_PATH "cluster"
/* The entries in the snapshots of objects and of volumes. */
#define TARGET_OBJECTS_FILE "objects.jsonl"
#define TARGET_VOLUME_DIR   "data"

struct agent;

/* ---- Settings: {"url", "region", "ca", "schedule", "keep", "periods", "password", "accessKeyId",
 * "secretAccessKey", "sessionToken"}. Call these functions on the event loop. */

/* Returns a new reference to the decrypted settings. Fails with ERROR_NOT_FOUND if there are
 * none. */
json_t *backup_settings_read(struct agent *agent, struct error *error);
/* Appends the body of the object that stores the settings. */
int backup_settings_seal(struct agent *agent, const json_t *settings, struct buf *body,
                         struct error *error);

/* ---- The storage. These functions block. */

struct target {
    const char *url, *password; /* Borrowed from the settings. */
    bool is_on_local_disk;      /* A directory on the file system of / or of the data directory. */
    uint64_t lock_wait_ms;      /* For `target_enter`. 0 after `target_open`. */
    struct storage *storage;
    struct repository *repository; /* NULL until `target_enter`. */
    /* After `target_list`. The two lists have the same order. */
    struct repository_snapshots snapshots;
    struct model_backup_marks marks;
};

/* Always call `target_close` afterward. */
int target_open(const struct agent *agent, const json_t *settings, const atomic_bool *cancelled,
                struct target *ret_target, struct error *error);
void target_close(struct target *target);
/* Opens the repository at `path`, in place of the current one. Fails like `repository_open`. */
int target_enter(struct target *target, const char *path, bool may_create, struct error *error);
int target_list(struct target *target, struct error *error);

/* Appends the path of a PVC's repository, or of their directory if `cluster` is NULL. */
void target_volume_path(const struct model_key *claim, const char *cluster, struct buf *path);

/* ---- Tags. A list of tags is a JSON array of strings. */

void target_add_tag(json_t *tags, const char *format, ...) __attribute__((format(printf, 2, 3)));
void target_add_mark(json_t *tags, const struct model_backup_mark *mark);
/* Returns true if the snapshot has the tag "key=value". */
bool target_has_tag(const struct repository_snapshot *snapshot, const char *key, const char *value);
/* Like `repository_backup`, with `tags` in place of those in the options. */
int target_store(struct target *target, struct repository_backup_options options,
                 const json_t *tags, struct repository_backup_result *ret_result,
                 struct error *error);

#endif
