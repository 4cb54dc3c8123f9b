#include "src/agent/volumes/volume_usage.h"

#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/volume_copy.h"
#include "model/units/timestamp.h"
#include "os/space.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/transfer/move_send.h"
#include "volume/import.h"
#include "volume/manifest.h"
#include "volume/replica.h"
#include "volume/snapshots.h"

/* Time limit for measuring all volumes. It must be below the 1.5 s that the requesting node
 * waits. */
#define MEASURE_MS_MAX 800

struct volume_usage {
    struct agent *agent;
    boot_ms_t until_boot_ms;
    json_t *volumes, *discarded, *replicated;
    json_t *filesystem;
    uint64_t available_bytes;
    void (*done)(void *user, json_t *volumes);
    void *user;
};

/* Measures a volume and adds it to `list`. Each volume gets half of the remaining time, so that a
 * large one does not starve the others. */
static json_t *add(const struct volume_usage *volume_usage, json_t *list, const char *name,
                   uint64_t since_seconds, struct bytes about)
{
    boot_ms_t now_boot_ms = agent_now().boot_ms;
    uint32_t left_ms = now_boot_ms + 2 < volume_usage->until_boot_ms
                           ? (uint32_t)(volume_usage->until_boot_ms - now_boot_ms) / 2
                           : 1;
    const struct dirtree_size size =
        volume_measure(volume_usage->agent->options->data_dir, name, since_seconds, left_ms);
    struct volume_manifest manifest;
    volume_manifest_decode(about, &manifest);
    json_t *item = json_pack("{s:s, s:s, s:s, s:I, s:b}", "name", name, "claim", manifest.pvc,
                             "size", manifest.size, "bytes", (json_int_t)size.bytes, "incomplete",
                             (int)size.is_incomplete);
    json_auto_t *stored = model_body_parse(about);
    /* A restored backup that was never bound has no changes of its own. */
    if (field_at(stored, "snapshot") == NULL)
        json_object_set_new(item, "changedMs",
                            json_integer(size.is_incomplete ? MODEL_COPY_UNKNOWN
                                                            : (json_int_t)size.changed_wall_ms));
    if (manifest.nodes[0] != 0 && !manifest.released &&
        (!manifest.stale || manifest.loss == VOLUME_LOST_LAST))
        json_object_set_new(item, "lastBound", json_true());
    if (since_seconds == 0)
        json_object_set_new(
            item, "diskBytes",
            json_integer((json_int_t)volume_disk_bytes(volume_usage->agent->options->data_dir, name,
                                                       size.bytes, left_ms / 4 + 1)));
    json_array_append_new(list, item);
    return item;
}

static bool add_volume(void *context, const char *name, struct bytes about)
{
    const struct volume_usage *volume_usage = context;
    buf_auto_t path = BUF_INIT;
    if (volume_find(volume_usage->agent->options->data_dir, name, &path))
        (void)add(volume_usage, volume_usage->volumes, name, 0, about);
    return true;
}

static void add_discarded(void *context, const char *name, uint64_t since_seconds,
                          struct bytes about)
{
    const struct volume_usage *volume_usage = context;
    char since[TIMESTAMP_TEXT_BYTES_MAX];
    json_t *item = add(volume_usage, volume_usage->discarded, name, since_seconds, about);
    json_object_set_new(item, "since", json_string(timestamp_format(since_seconds * 1000, since)));
}

static bool add_replica(void *context, const struct replica *replica)
{
    json_object_set_new(
        context, replica->volume,
        json_pack("{s:s, s:I}", "claim", replica->pvc, "changedMs",
                  (json_int_t)(replica->is_damaged ? 0 : replica->instant_wall_ms)));
    return true;
}

/* Returns a new object with the figures that df shows, or NULL if they are unknown. */
static json_t *describe_filesystem(const char *path)
{
    struct space disk;
    if (space_of_path(path, &disk) != 0 || disk.total_bytes == 0)
        return NULL;
    return json_pack("{s:I, s:I}", "capacityBytes", (json_int_t)disk.total_bytes, "usedBytes",
                     (json_int_t)(disk.total_bytes - disk.free_bytes));
}

static void work(void *context)
{
    struct volume_usage *volume_usage = context;
    const char *data_dir = volume_usage->agent->options->data_dir;
    struct error ignored = ERROR_INIT; /* Unreadable volumes are omitted. */
    replica_each(data_dir, add_replica, volume_usage->replicated);
    (void)volume_each(data_dir, add_volume, volume_usage, &ignored);
    volume_usage->available_bytes = volume_available_bytes(data_dir);
    volume_usage->filesystem = describe_filesystem(data_dir);
    (void)volume_each_discarded(data_dir, add_discarded, volume_usage, &ignored);
}

/* Adds the volume's state. Returns false if the volume was deleted after it was measured, as
 * happens after a move. This is checked last, because deleting a volume also deletes its move
 * receipt. */
static bool add_state(const struct agent *agent, json_t *volume)
{
    buf_auto_t path = BUF_INIT;
    volume_review_describe(agent, field_text(volume, "name"), volume);
    if (volume_send_has_moved(agent, field_text(volume, "name")) &&
        !volume_has_snapshots(agent->options->data_dir, field_text(volume, "name")))
        json_object_set_new(volume, "state", json_string("Moved"));
    return volume_find(agent->options->data_dir, field_text(volume, "name"), &path);
}

static void on_worked(void *context)
{
    struct volume_usage *volume_usage = context;
    for (size_t i = json_array_size(volume_usage->volumes); i > 0; i--)
        if (!add_state(volume_usage->agent, json_array_get(volume_usage->volumes, i - 1)))
            json_array_remove(volume_usage->volumes, i - 1);
    volume_usage->done(volume_usage->user,
                       json_pack("{s:s, s:o, s:o, s:o, s:I, s:o*}", "node",
                                 volume_usage->agent->name, "volumes", volume_usage->volumes,
                                 "discarded", volume_usage->discarded, "replicated",
                                 volume_usage->replicated, "availableBytes",
                                 (json_int_t)volume_usage->available_bytes, "filesystem",
                                 volume_usage->filesystem));
    mem_free(volume_usage);
}

void volume_usage_begin(void *context, void (*done)(void *user, json_t *volumes), void *user)
{
    struct agent *agent = context;
    struct volume_usage *volume_usage = MEM_NEW(struct volume_usage);
    *volume_usage = (struct volume_usage){.agent = agent,
                                          .until_boot_ms = agent_now().boot_ms + MEASURE_MS_MAX,
                                          .volumes = json_array(),
                                          .discarded = json_array(),
                                          .replicated = json_object(),
                                          .done = done,
                                          .user = user};
    pool_submit(agent->loop, POOL_DISK, work, on_worked, volume_usage);
}
