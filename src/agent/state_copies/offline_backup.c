/* Backs up, restores and repairs the state while no agent is running. */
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
#include "src/agent/keys/key_ring_file.h"
#include "src/agent/state/repair.h"
#include "src/agent/state_copies/offline_backup.h"
#include "volume/manifest.h"
#include "volume/volume.h"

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
        edit = repair_omit_identity(changes);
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
 * disk, the node would mistake whatever is at the paths of its volumes for their data. Also returns
 * false if a volume has failed over since the backup, because its data here is outdated. */
static bool is_disk_of(const char *data_dir, uint64_t node)
{
    char path[4096];
    struct error ignored = ERROR_INIT;
    struct owner_search search = {.node = node};
    TEXT_FORMAT(path, "%s/state.mdb", data_dir);
    (void)volume_each(data_dir, note_owner, &search, &ignored);
    return !search.has_outdated_volume && (search.found || read_node_id(path) == node);
}

/* Returns the edit that turns the backup into the state of a new node. Every stored member becomes
 * its peer, including the node that has saved the backup. */
static struct disk_edit as_new_node(const char *file, struct disk_batch *changes)
{
    struct disk *disk = NULL;
    /* If the file cannot be opened, the restore reports that. */
    if (disk_open_backup(file, &disk, &ERROR_INIT) == 0 && disk_count(disk, DISK_MEMBERS) > 0)
        repair_keep_roster(disk, changes);
    disk_close(disk);
    return repair_omit_identity(changes);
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
        restore.edit = as_new_node(file, changes);
    int result = volume_distrust_records(directory, error) < 0
                     ? -1
                     : disk_restore_backup(directory, &restore, error);
    disk_batch_free(changes);
    return result < 0 ? -1
                      : backup_each_object(file, directory, note_sealed, ret_undecryptable, error);
}

int repair_offline(const char *data_dir, bool accepts_loss, struct buf *ret_report,
                   struct error *error)
{
    const char *directory = data_dir != NULL ? data_dir : AGENT_DATA_DIR_DEFAULT;
    return repair_state(directory, agent_has_peers(directory), accepts_loss, ret_report, error);
}
