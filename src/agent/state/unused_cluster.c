#include "src/agent/state/unused_cluster.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "disk/disk.h"
#include "model/object/backup_entry.h"
#include "os/file.h"
#include "seal/cluster.h"
#include "src/agent/agent_internal.h"
#include "volume/volume.h"

/* The context of these visitors is a buffer, which receives a sign of usage. */
static bool note_used_object(void *usage, struct bytes key, struct bytes value)
{
    struct wire_arena arena;
    struct wire_object object;
    wire_arena_init(&arena, value.size_bytes * WIRE_EXPANSION_MAX);
    const bool is_unused =
        bytes_have_prefix(key, ACCESS_PREFIX) ||
        (wire_object_decode(value, &arena, &object) == WIRE_OK && object.deleted);
    wire_arena_fini(&arena);
    if (!is_unused)
        buf_printf(usage, "the object %.*s", BYTES_ARGS(key));
    return is_unused;
}

static bool note_used_volume(void *usage, const char *name, struct bytes about)
{
    buf_clear(usage);
    buf_printf(usage, "the volume %s", name);
    return false;
}

static void note_discarded_volume(void *usage, const char *name, uint64_t since_s,
                                  struct bytes about)
{
    (void)note_used_volume(usage, name, about);
}

static int check_unused(const struct agent *agent, struct error *error)
{
    const char *data_dir = agent->options->data_dir;
    buf_auto_t usage = BUF_INIT;
    if (disk_count(agent->disk, DISK_MEMBERS) > 1)
        buf_append_text(&usage, "other nodes");
    else if (disk_each(agent->disk, DISK_OBJECTS, note_used_object, &usage, error) < 0 ||
             volume_each_discarded(data_dir, note_discarded_volume, &usage, error) < 0 ||
             volume_each(data_dir, note_used_volume, &usage, error) < 0)
        return -1;
    if (usage.size_bytes == 0)
        return 0;
    return error_set(
        error, ERROR_CONFLICT,
        "%s and the token belong to different clusters, and this node's cluster has %.200s. To "
        "keep that cluster, start without --join and --token-file. To leave it behind, use another "
        "--data-dir, or move the files state.mdb and ring away",
        data_dir, buf_text(&usage));
}

/* The state moves last, so that the next start completes an interrupted move. */
static int move_cluster_files(const char *data_dir, const char *target, struct error *error)
{
    static const char *const names[] = {"key", "ring", "state.mdb"};
    if (mkdir(target, 0700) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create %s", target);
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        buf_auto_t from = BUF_INIT, to = BUF_INIT;
        buf_printf(&from, "%s/%s", data_dir, names[i]);
        buf_printf(&to, "%s/%s", target, names[i]);
        if ((rename(buf_text(&from), buf_text(&to)) < 0 && errno != ENOENT) ||
            directory_sync(target) < 0 || directory_sync(data_dir) < 0)
            return error_set_errno(error, errno, "cannot move %s to %s", buf_text(&from), target);
    }
    return 0;
}

int unused_cluster_set_aside(struct agent *agent, const struct seal_cluster *token,
                             struct error *error)
{
    const struct agent_options *options = agent->options;
    char hex[2 * SEAL_CLUSTER_ID_BYTES + 1] = "";
    buf_auto_t id = BUF_INIT, target = BUF_INIT;
    if (options->join_count == 0 ||
        disk_get(agent->disk, DISK_META, bytes_of_string("cluster-id"), &id, &ERROR_INIT) < 0 ||
        id.size_bytes != SEAL_CLUSTER_ID_BYTES)
        return 0;
    if (options->token_file == NULL && disk_count(agent->disk, DISK_MEMBERS) <= 1)
        agent_warn("this node already has a cluster; to join another one, add --token-file");
    if (token == NULL ||
        bytes_equal(bytes_of_buf(&id), (struct bytes){token->id, sizeof(token->id)}))
        return 0;
    hex_encode(id.data, id.size_bytes, hex);
    buf_printf(&target, "%s/cluster-%s", options->data_dir, hex);
    if (check_unused(agent, error) < 0 ||
        move_cluster_files(options->data_dir, buf_text(&target), error) < 0)
        return -1;
    agent_log("this node's own cluster was empty; its state and keys are now in %s",
              buf_text(&target));
    disk_close(agent->disk);
    agent->disk = NULL;
    return disk_open(&(struct disk_config){.path = options->data_dir}, &agent->disk, error);
}
