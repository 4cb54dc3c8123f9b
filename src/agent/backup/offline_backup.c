#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/agent.h"
#include "agent/backup.h"
#include "agent/uninstall.h"
#include "api/host/keys.h"
#include "api/vault.h"
#include "base/bytes.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/status_register.h"
#include "seal/identity.h"
#include "shoal/durability.h"
#include "src/agent/backup/offline_backup.h"
#include "src/agent/keys/key_ring_file.h"
#include "volume/manifest.h"
#include "volume/volume.h"

/* Returns an edit that removes the node-specific state and keeps the cluster state. */
static struct disk_edit omit_identity(struct disk_batch *changes)
{
    disk_batch_delete(changes, DISK_META, bytes_of_string("node-seed"));
    disk_batch_delete(changes, DISK_META, bytes_of_string("generation"));
    return (struct disk_edit){.tables_emptied =
                                  1U << DISK_ASSIGNMENTS | 1U << DISK_PODS | 1U << DISK_REGISTERS,
                              .changes = changes};
}

/* Adds the key ring to the backup's state. On a node, the ring is a separate file. */
static int add_ring(const char *data_dir, struct disk_batch *changes, struct error *error)
{
    uint8_t cluster_id[SEAL_CLUSTER_ID_BYTES];
    buf_auto_t ring = BUF_INIT;
    int result = ring_file_read(data_dir, cluster_id, &ring, error);
    if (result == 0)
        disk_batch_put(changes, DISK_META, bytes_of_string("ring"),
                       (struct bytes){ring.data, ring.size_bytes});
    return result;
}

int backup_copy(struct disk *disk, const char *data_dir, const char *file, bool with_keys,
                struct error *error)
{
    struct disk_batch *changes = disk_batch_new();
    struct disk_edit edit = {.changes = changes};
    int result = 0;
    if (with_keys)
        result = add_ring(data_dir, changes, error);
    else
        edit = omit_identity(changes);
    if (result == 0)
        result = disk_backup(disk, file, &edit, error);
    disk_batch_free(changes);
    return result;
}

/* Returns 1 and sets `error` to a warning if the state has lost records. */
static int warn_of_losses(struct disk *disk, const char *file, struct error *error)
{
    buf_auto_t lines = BUF_INIT;
    if (disk_losses(disk, &lines) == 0)
        return 0;
    error_set(error, ERROR_CORRUPT, "skipped the damaged records of %.200s:%.700s%s", file,
              buf_text(&lines), lines.size_bytes > 700 ? "..." : "");
    return 1;
}

int backup_offline(const char *data_dir, const char *file, bool with_keys, struct error *error)
{
    char path[4096];
    struct disk *disk = NULL;
    TEXT_FORMAT(path, "%s/state.mdb", data_dir);
    if (access(path, F_OK) != 0)
        return error_set_errno(error, errno, "cannot find a state database to back up in %s",
                               data_dir);
    if (disk_salvage(path, data_dir, &disk, error) < 0)
        return -1;
    int result = backup_copy(disk, data_dir, file, with_keys, error);
    if (result == 0)
        result = warn_of_losses(disk, path, error);
    disk_close(disk);
    return result;
}

/* ---- Reading objects */

struct reading {
    struct wire_ring_key keys[2 * CORE_KEYS_MAX]; /* Data keys only. */
    size_t keys_count;
    backup_object_visit visit;
    void *context;
    int result;
    struct error *error;
};

static bool find_key(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                     struct wire_ring_key *ret_key)
{
    const struct reading *reading = context;
    for (size_t i = 0; i < reading->keys_count && purpose == WIRE_KEY_PURPOSE_DATA; i++)
        if (reading->keys[i].fingerprint == fingerprint) {
            *ret_key = reading->keys[i];
            return true;
        }
    return false;
}

static void add_keys(struct reading *reading, const struct buf *ring)
{
    reading->keys_count +=
        core_keys_of_purpose((struct bytes){ring->data, ring->size_bytes}, WIRE_KEY_PURPOSE_DATA,
                             reading->keys + reading->keys_count);
}

/* Loads the keys in the backup and those of this node. */
static void load_keys(struct disk *disk, const char *data_dir, struct reading *reading)
{
    uint8_t cluster_id[SEAL_CLUSTER_ID_BYTES];
    buf_auto_t ring = BUF_INIT;
    struct error ignored = ERROR_INIT;
    if (disk_get(disk, DISK_META, bytes_of_string("ring"), &ring, &ignored) == 0)
        add_keys(reading, &ring);
    buf_clear(&ring);
    if (ring_file_read(data_dir, cluster_id, &ring, &ignored) == 0)
        add_keys(reading, &ring);
}

static void visit_object(struct reading *reading, const struct wire_object *object)
{
    static const struct api_host_keys keys = {.find = find_key};
    const struct api_host host = {.context = reading, .keys = &keys};
    struct error ignored = ERROR_INIT;
    buf_auto_t key = BUF_INIT;
    buf_append(&key, object->key.data, object->key.size_bytes);
    const struct model_kind_info *kind = model_key_kind(buf_text(&key));
    json_auto_t *json = model_stored_parse(object->body.data, object->body.size_bytes);
    if ((kind != NULL || model_status_is_key(buf_text(&key))) && json_is_object(json)) {
        bool is_sealed =
            kind != NULL && kind->sealed && vault_open(&host, buf_text(&key), json, &ignored) < 0;
        reading->visit(reading->context, buf_text(&key), object->uid, object->created_wall_ms,
                       object->version.hlc >> 16, json, is_sealed);
    }
}

static bool read_record(void *context, struct bytes key, struct bytes value)
{
    struct reading *reading = context;
    struct wire_arena arena;
    struct wire_object object;
    wire_arena_init(&arena, value.size_bytes * WIRE_EXPANSION_MAX);
    if (wire_object_decode(value, &arena, &object) != WIRE_OK)
        reading->result = error_set(reading->error, ERROR_CORRUPT, "cannot decode object %.*s",
                                    (int)key.size_bytes, (const char *)key.data);
    else if (!object.deleted)
        visit_object(reading, &object);
    wire_arena_fini(&arena);
    return reading->result == 0;
}

int backup_each_object(const char *file, const char *data_dir, backup_object_visit visit,
                       void *context, struct error *error)
{
    struct reading reading = {.visit = visit, .context = context, .error = error};
    struct disk *disk = NULL;
    if (disk_salvage(file, NULL, &disk, error) < 0)
        return error_prefix(error, "the backup");
    load_keys(disk, data_dir != NULL ? data_dir : AGENT_DATA_DIR_DEFAULT, &reading);
    int result = disk_each(disk, DISK_OBJECTS, read_record, &reading, error);
    explicit_bzero(reading.keys, sizeof(reading.keys));
    result = result < 0 || reading.result < 0 ? -1 : warn_of_losses(disk, file, error);
    disk_close(disk);
    return result;
}

/* ---- Restoring a whole node */

static void note_sealed(void *context, const char *key, const uint8_t uid[static 16],
                        wall_ms_t created_wall_ms, wall_ms_t written_wall_ms, json_t *object,
                        bool is_sealed)
{
    struct buf *names = context;
    if (is_sealed)
        buf_printf(names, "%s%s", names->size_bytes > 0 ? ", " : "", strchr(key, '/') + 1);
}

/* Returns the ID of the node whose key is in a state file or backup, or 0 if it has no key or
 * cannot be read. */
static uint64_t read_node_id(const char *file)
{
    struct disk *disk = NULL;
    buf_auto_t seed = BUF_INIT;
    struct error ignored = ERROR_INIT;
    struct seal_identity identity;
    bool found = disk_open_backup(file, &disk, &ignored) == 0 &&
                 disk_get(disk, DISK_META, bytes_of_string("node-seed"), &seed, &ignored) == 0 &&
                 seed.size_bytes == SEAL_SEED_BYTES &&
                 seal_identity_from_seed(seed.data, &identity);
    uint64_t id = found ? identity.id : 0;
    explicit_bzero(&identity, sizeof(identity));
    disk_close(disk);
    return id;
}

struct owner_search {
    uint64_t node;
    bool found, has_outdated_volume;
};

static bool note_owner(void *context, const char *name, struct bytes about)
{
    struct owner_search *search = context;
    struct volume_manifest manifest;
    uint8_t uid[16];
    volume_manifest_decode(about, &manifest);
    if (!volume_manifest_has_node(&manifest, search->node))
        return true;
    search->found = true;
    /* A copy that was renamed cannot be mistaken for a PVC's volume. */
    search->has_outdated_volume =
        manifest.stale && string_has_prefix(name, "pvc-") && model_uid_parse(name + 4, uid);
    return !search->has_outdated_volume;
}

/* Returns true if the state file or a volume shows that this disk belongs to `node`. On any other
 * disk, the node would take whatever it finds at the paths of its volumes for their data. So it
 * would on its own disk, if a volume has failed over since the backup. */
static bool is_disk_of(const char *data_dir, uint64_t node)
{
    char path[4096];
    struct error ignored = ERROR_INIT;
    struct owner_search search = {.node = node};
    TEXT_FORMAT(path, "%s/state.mdb", data_dir);
    (void)volume_each(data_dir, note_owner, &search, &ignored);
    return !search.has_outdated_volume && (search.found || read_node_id(path) == node);
}

int restore_offline(const char *data_dir, const char *file, bool force, bool *new_identity,
                    struct buf *ret_undecryptable, struct error *error)
{
    struct disk_restore restore = {.file = file, .force = force};
    const char *directory = data_dir != NULL ? data_dir : AGENT_DATA_DIR_DEFAULT;
    uint64_t node = read_node_id(file);
    if (node == 0 || !is_disk_of(directory, node))
        *new_identity = true;
    struct disk_batch *changes = disk_batch_new();
    if (*new_identity)
        restore.edit = omit_identity(changes);
    int result = volume_distrust_records(directory, error) < 0
                     ? -1
                     : disk_restore_backup(directory, &restore, error);
    disk_batch_free(changes);
    return result < 0 ? -1
                      : backup_each_object(file, directory, note_sealed, ret_undecryptable, error);
}

/* ---- Repairing a node's state (docs/adr/0268) */

/* Tells a repaired node from one that has only received part of its first state. The value of
 * CORE_UNSYNCHRONIZED_KEY cannot do that, because the core keeps its progress there. */
#define REPAIRED_KEY "repaired"
#define LOSS_EFFECTS                                                                               \
    "A lost policy, quota, webhook or namespace label no longer restricts anyone, a Job may "      \
    "run again, and the volume of a lost PVC must be adopted"

struct repair {
    struct disk *disk;
    struct disk_batch *changes;
};

static bool has_record(struct disk *disk, enum disk_table table, struct bytes key)
{
    buf_auto_t value = BUF_INIT;
    return disk_get(disk, table, key, &value, &ERROR_INIT) == 0;
}

/* A UID that is not current has its newest version in the history, where it may have been lost. A
 * version that has dropped its body (proto/state.md 3.5) would then be an empty object. */
static bool may_become_empty_object(struct bytes earlier_record, struct bytes current_record)
{
    struct wire_object earlier, current;
    struct wire_arena arena;
    wire_arena_init(&arena, 1); /* Objects have no lists. */
    const bool result = wire_object_decode(earlier_record, &arena, &earlier) == WIRE_OK &&
                        !earlier.deleted && earlier.body.size_bytes == 0 &&
                        wire_object_decode(current_record, &arena, &current) == WIRE_OK &&
                        memcmp(earlier.uid, current.uid, sizeof(current.uid)) != 0;
    wire_arena_fini(&arena);
    return result;
}

/* An earlier version or tombstone must not take the place of a lost object. */
static bool drop_history_of_lost(void *context, struct bytes key, struct bytes value)
{
    const struct repair *repair = context;
    const struct bytes object = {key.data, strnlen((const char *)key.data, key.size_bytes)};
    buf_auto_t current = BUF_INIT;
    if (disk_get(repair->disk, DISK_OBJECTS, object, &current, &ERROR_INIT) < 0 ||
        may_become_empty_object(value, bytes_of_buf(&current)))
        disk_batch_delete(repair->changes, DISK_HISTORY, key);
    return true;
}

static bool restore_lost_ban(void *context, struct bytes key, struct bytes copy)
{
    const struct repair *repair = context;
    if (bytes_have_prefix(key, CORE_BAN_PREFIX) && !has_record(repair->disk, DISK_OBJECTS, key))
        disk_batch_put(repair->changes, DISK_OBJECTS, key, copy);
    return true;
}

static int write_repaired(struct disk *disk, const char *directory, bool is_new, bool rejoins,
                          struct error *error)
{
    struct repair repair = {disk, disk_batch_new()};
    const uint32_t emptied = is_new ? omit_identity(repair.changes).tables_emptied : 0;
    const struct bytes roster_key = bytes_of_string("r");
    buf_auto_t roster = BUF_INIT;
    if (rejoins) {
        disk_batch_put(repair.changes, DISK_META, bytes_of_string(REPAIRED_KEY),
                       bytes_of_string("1"));
        disk_batch_put(repair.changes, DISK_META, bytes_of_string(CORE_UNSYNCHRONIZED_KEY),
                       bytes_of_string("1"));
    }
    /* The roster holds no vote. Without it, the node would accept all writes, and could found a
     * second one. */
    if (rejoins && disk_get(disk, DISK_REGISTERS, roster_key, &roster, &ERROR_INIT) == 0)
        disk_batch_put(repair.changes, DISK_REGISTERS, roster_key, bytes_of_buf(&roster));
    int result = disk_each(disk, DISK_HISTORY, drop_history_of_lost, &repair, error);
    if (result == 0)
        result = disk_each(disk, DISK_META, restore_lost_ban, &repair, error);
    if (result == 0)
        result = disk_repair(disk, directory, emptied, repair.changes, error);
    disk_batch_free(repair.changes);
    return result;
}

static int repair_salvaged(struct disk *disk, const char *directory, bool accepts_loss,
                           struct buf *report, struct error *error)
{
    buf_auto_t lines = BUF_INIT;
    const uint32_t lost = disk_losses(disk, &lines);
    const bool rejoins = lost != 0 && agent_has_peers(directory);
    const bool may_lack_bans = (lost & 1U << DISK_OBJECTS) != 0 && (lost & 1U << DISK_META) != 0;
    const bool is_new = rejoins || (lost & 1U << DISK_REGISTERS) != 0 ||
                        !has_record(disk, DISK_META, bytes_of_string("node-seed")) ||
                        !has_record(disk, DISK_META, bytes_of_string("generation"));
    if (lost != 0)
        buf_printf(report, "These records are lost, and their names may be damaged too:%s\n",
                   buf_text(&lines));
    if (may_lack_bans)
        buf_append_text(report,
                        "Both copies of a ban may be lost. A banned node that still has the "
                        "cluster key could then control this one.\n");
    if (may_lack_bans && rejoins && !accepts_loss)
        return error_set(
            error, ERROR_CONFLICT,
            "nothing was changed. If no banned node can reach this one, add --accept-loss");
    if (lost != 0 && !rejoins && !accepts_loss)
        return error_set(
            error, ERROR_CONFLICT,
            "nothing was changed, because no other node has these records. " LOSS_EFFECTS
            ". To continue without them, add --accept-loss");
    if ((lost != 0 && volume_distrust_records(directory, error) < 0) ||
        write_repaired(disk, directory, is_new, rejoins, error) < 0)
        return -1;
    buf_append_text(report, "Repaired the state, and kept the old file beside it.\n");
    if (is_new)
        buf_append_text(report, "This node gets a new identity, which restarts its pods. If its "
                                "vote was needed, run `shoal lease reset --voters-are-lost`.\n");
    buf_append_text(
        report,
        lost == 0 ? "No record was lost. Start the agent.\n"
        : rejoins ? "Start the agent. It gets the lost objects from the other nodes.\n"
                    "If they are all damaged or gone, run this command again with --accept-loss.\n"
                  : "Start the agent and apply the lost objects again. With "
                    "--safe-mode, no pod starts or stops in the meantime.\n");
    return 0;
}

static bool awaits_lost_records(struct disk *disk)
{
    return has_record(disk, DISK_META, bytes_of_string(REPAIRED_KEY)) &&
           has_record(disk, DISK_META, bytes_of_string(CORE_UNSYNCHRONIZED_KEY));
}

/* No peer will ever respond if they are all gone, or are waiting themselves. */
static int stop_waiting(struct disk *disk, const char *directory, struct buf *report,
                        struct error *error)
{
    struct disk_batch *changes = disk_batch_new();
    disk_batch_delete(changes, DISK_META, bytes_of_string(CORE_UNSYNCHRONIZED_KEY));
    disk_batch_delete(changes, DISK_META, bytes_of_string(REPAIRED_KEY));
    const int result = disk_repair(disk, directory, 0, changes, error);
    disk_batch_free(changes);
    if (result == 0)
        buf_append_text(report, "This node no longer waits for its lost records. " LOSS_EFFECTS
                                ".\nStart the agent, and follow `shoal status`.\n");
    return result;
}

int repair_offline(const char *data_dir, bool accepts_loss, struct buf *ret_report,
                   struct error *error)
{
    char path[4096];
    struct disk *disk = NULL;
    const char *directory = data_dir != NULL ? data_dir : AGENT_DATA_DIR_DEFAULT;
    TEXT_FORMAT(path, "%s/state.mdb", directory);
    int result = disk_salvage(path, directory, &disk, error);
    if (result < 0 && error->code == ERROR_CORRUPT)
        return error_set(error, ERROR_CORRUPT,
                         "%.500s has no readable record. If the cluster has other nodes, move only "
                         "this file away and start the agent with --join. Otherwise run `shoal "
                         "admin state restore`",
                         path);
    if (result == 0 && disk_needs_repair(disk))
        result = repair_salvaged(disk, directory, accepts_loss, ret_report, error);
    else if (result == 0 && accepts_loss && awaits_lost_records(disk))
        result = stop_waiting(disk, directory, ret_report, error);
    else if (result == 0)
        buf_printf(ret_report, "%s is not damaged.\n", path);
    disk_close(disk);
    return result;
}
