#include "src/agent/state/repair.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "os/file.h"
#include "shoal/durability.h"
#include "volume/volume.h"

/* The reports of all repairs, the latest first. */
#define REPORT_FILE      "damage-report"
#define REPORT_BYTES_MAX ((size_t)1 << 20)

/* The objects whose absence neither deletes data nor grants access. */
static const char *const dispensable_prefixes[] = {
    "configmaps/",
    "secrets/",
    "services/",
    "deployments.apps/",
    "daemonsets.apps/",
    "statefulsets.apps/",
    "horizontalpodautoscalers.autoscaling/",
    "roles.rbac.authorization.k8s.io/",
    "rolebindings.rbac.authorization.k8s.io/",
    "clusterroles.rbac.authorization.k8s.io/",
    "clusterrolebindings.rbac.authorization.k8s.io/",
    NULL,
};

struct disk_edit repair_omit_identity(struct disk_batch *changes)
{
    disk_batch_delete(changes, DISK_META, bytes_of_string("node-seed"));
    disk_batch_delete(changes, DISK_META, bytes_of_string("generation"));
    return (struct disk_edit){.tables_emptied =
                                  1U << DISK_ASSIGNMENTS | 1U << DISK_COPIES | 1U << DISK_REGISTERS,
                              .changes = changes};
}

/* ---- The report */

void repair_read_summary(const char *data_dir, struct buf *ret_summary)
{
    char path[4096], text[512];
    TEXT_FORMAT(path, "%s/" REPORT_FILE, data_dir);
    if (file_read_string(AT_FDCWD, path, text, sizeof(text)) > 0)
        buf_append(ret_summary, text, strcspn(text, "\n"));
}

static int save_report(const char *data_dir, const struct buf *report, struct error *error)
{
    char path[4096], draft[4096];
    buf_auto_t text = BUF_INIT, earlier = BUF_INIT;
    TEXT_FORMAT(path, "%s/" REPORT_FILE, data_dir);
    TEXT_FORMAT(draft, "%s/" REPORT_FILE ".new", data_dir);
    (void)file_read_optional(path, REPORT_BYTES_MAX, &earlier, &ERROR_INIT);
    buf_printf(&text, "%s\n%s", buf_text(report), buf_text(&earlier));
    fd_auto_t fd = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 || fd_write_all(fd, text.data, min_u64(text.size_bytes, REPORT_BYTES_MAX)) < 0 ||
        fsync(fd) < 0 || rename(draft, path) < 0)
        return error_set_errno(error, errno, "cannot write %s", path);
    return 0;
}

/* The first line is the summary. */
static void describe_losses(const struct buf *lines, bool has_peers, struct buf *report)
{
    const char *first = buf_text(lines) + strspn(buf_text(lines), "\n ");
    const size_t first_bytes = strcspn(first, "\n");
    if (lines->size_bytes == 0) {
        buf_append_text(report, "state.mdb was damaged, but no record was lost\n");
        return;
    }
    buf_printf(
        report, "state.mdb was damaged; %s (%.*s%s)\n",
        has_peers ? "the node gets what it lost from its peers" : "no other node has what it lost",
        (int)min_u64(first_bytes, 150), first, first[first_bytes] != '\0' ? ", and more" : "");
    buf_printf(report, "These records were lost, and their names may be damaged too:%s\n",
               buf_text(lines));
}

/* ---- Records that depend on lost ones */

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

static bool restore_lost_meta(void *context, struct bytes key, struct bytes copy)
{
    const struct repair *repair = context;
    if (!has_record(repair->disk, DISK_META, key))
        disk_batch_put(repair->changes, DISK_META, key, copy);
    return true;
}

/* ---- Peers */

struct census {
    struct disk *disk;
    size_t members_count;
};

/* Leaves out the nodes that have left or were removed, whose records are kept for a while. */
static bool count_current_member(void *context, struct bytes key, struct bytes value)
{
    struct census *census = context;
    char removal_key[CORE_REMOVAL_KEY_BYTES];
    buf_auto_t record = BUF_INIT;
    struct wire_member member;
    struct wire_object removal;
    struct wire_arena arena;
    wire_arena_init(&arena, value.size_bytes * WIRE_EXPANSION_MAX + 1);
    const bool is_gone = wire_member_decode(value, &arena, &member) == WIRE_OK &&
                         (member.status == WIRE_MEMBER_STATUS_LEFT ||
                          (disk_get(census->disk, DISK_OBJECTS,
                                    bytes_of_string(core_removal_key(member.node, removal_key)),
                                    &record, &ERROR_INIT) == 0 &&
                           wire_object_decode(bytes_of_buf(&record), &arena, &removal) == WIRE_OK &&
                           !removal.deleted));
    wire_arena_fini(&arena);
    census->members_count += !is_gone;
    return true;
}

static bool lists_peers(struct disk *disk)
{
    struct census census = {.disk = disk};
    return disk_each(disk, DISK_MEMBERS, count_current_member, &census, &ERROR_INIT) < 0 ||
           census.members_count > 1;
}

/* ---- The repair */

static bool has_meta(struct disk *disk, const char *key)
{
    return has_record(disk, DISK_META, bytes_of_string(key));
}

static void put_mark(struct disk_batch *changes, enum disk_table table, const char *key,
                     const char *value)
{
    disk_batch_put(changes, table, bytes_of_string(key), bytes_of_string(value));
}

/* A ValidatingAdmissionPolicyBinding can admit everything once its parameters are missing. */
static bool note_lenient_binding(void *is_found, struct bytes key, struct bytes value)
{
    static const char field[] = "\"parameterNotFoundAction\":\"Allow\"";
    *(bool *)is_found = bytes_have_prefix(key, "validatingadmissionpolicybindings.") &&
                        memmem(value.data, value.size_bytes, field, strlen(field)) != NULL;
    return !*(bool *)is_found;
}

static bool can_run_without_lost_objects(struct disk *disk, uint32_t lost)
{
    bool has_lenient_binding = false;
    return (lost & 1U << DISK_OBJECTS) == 0 ||
           (disk_lost_only(disk, DISK_OBJECTS, dispensable_prefixes) &&
            disk_each(disk, DISK_OBJECTS, note_lenient_binding, &has_lenient_binding,
                      &ERROR_INIT) == 0 &&
            !has_lenient_binding);
}

/* Only the loss of the node's own assignments, votes or copies leaves its replica complete. */
static bool must_wait_for_peer(struct disk *disk, uint32_t lost, bool has_peers)
{
    if (has_peers)
        return (lost & ~(1U << DISK_ASSIGNMENTS | 1U << DISK_REGISTERS | 1U << DISK_COPIES)) != 0;
    return !can_run_without_lost_objects(disk, lost) || has_meta(disk, CORE_LOST_OBJECTS_KEY);
}

static bool has_lost_identity(struct disk *disk, uint32_t lost)
{
    return (lost & 1U << DISK_META) != 0 && !has_meta(disk, "node-seed") &&
           !has_record(disk, DISK_COPIES, bytes_of_string("node-seed"));
}

/* Without its latest commit, a node merely resembles one that stopped a moment earlier. */
static bool may_lack_bans(struct disk *disk)
{
    static const char *const commit[] = {DISK_LOST_COMMIT, NULL};
    return !disk_lost_only(disk, DISK_OBJECTS, commit) && !disk_lost_only(disk, DISK_META, commit);
}

/* Fails for the losses with which no agent may start by itself. */
static int check_startable(struct disk *disk, uint32_t lost, struct error *error)
{
    const bool is_new = has_lost_identity(disk, lost);
    if (!is_new && !may_lack_bans(disk))
        return 0;
    return error_set(error, ERROR_CONFLICT,
                     "state.mdb is damaged, and nothing was changed. %s%sTo continue, run `shoal "
                     "admin state repair --accept-loss` and start the agent",
                     is_new ? "The node's key is lost, and a new identity kills its pods. " : "",
                     may_lack_bans(disk) ? "Both copies of a ban may be lost, so make sure that no "
                                           "banned node can reach this one. "
                                         : "");
}

/* Returns the tables to empty. The roster holds no vote. Without it, a node with peers would accept
 * all writes, and could found a second one. */
static uint32_t start_as_new_node(const struct repair *repair, bool has_peers)
{
    const struct bytes roster_key = bytes_of_string("r");
    buf_auto_t roster = BUF_INIT;
    if (has_peers && disk_get(repair->disk, DISK_REGISTERS, roster_key, &roster, &ERROR_INIT) == 0)
        disk_batch_put(repair->changes, DISK_REGISTERS, roster_key, bytes_of_buf(&roster));
    return repair_omit_identity(repair->changes).tables_emptied;
}

static int write_repaired(struct disk *disk, const char *data_dir, uint32_t lost, bool has_peers,
                          struct error *error)
{
    struct repair repair = {disk, disk_batch_new()};
    const bool is_new = has_lost_identity(disk, lost);
    const uint32_t emptied = is_new ? start_as_new_node(&repair, has_peers) : 0;
    if (must_wait_for_peer(disk, lost, has_peers)) {
        put_mark(repair.changes, DISK_META, CORE_UNSYNCHRONIZED_KEY, "1");
        put_mark(repair.changes, DISK_META, CORE_LOST_OBJECTS_KEY, "1");
    }
    if (!is_new && (lost & 1U << DISK_REGISTERS) != 0)
        put_mark(repair.changes, DISK_REGISTERS, REGISTER_LOSS_KEY, "1");
    int result = disk_each(disk, DISK_HISTORY, drop_history_of_lost, &repair, error);
    if (result == 0)
        result = disk_each(disk, DISK_META, restore_lost_ban, &repair, error);
    if (result == 0)
        result = disk_each(disk, DISK_COPIES, restore_lost_meta, &repair, error);
    if (result == 0 && (is_new || !can_run_without_lost_objects(disk, lost)))
        result = volume_distrust_records(data_dir, error);
    if (result == 0)
        result = disk_repair(disk, data_dir, emptied, repair.changes, error);
    disk_batch_free(repair.changes);
    return result;
}

static int repair_salvaged(struct disk *disk, const char *data_dir, bool has_peers,
                           bool accepts_loss, struct buf *report, struct error *error)
{
    buf_auto_t lines = BUF_INIT;
    const uint32_t lost = disk_losses(disk, &lines);
    describe_losses(&lines, has_peers, report);
    if ((!accepts_loss && check_startable(disk, lost, error) < 0) ||
        save_report(data_dir, report, error) < 0 ||
        write_repaired(disk, data_dir, lost, has_peers, error) < 0)
        return -1;
    if (has_lost_identity(disk, lost))
        buf_append_text(report, "This node gets a new identity, which restarts its pods.\n");
    return 0;
}

/* No peer will ever respond if there is none, or if they are waiting themselves. */
static int stop_waiting(const char *data_dir, struct buf *report, struct error *error)
{
    struct disk *disk = NULL;
    if (disk_open(&(struct disk_config){.path = data_dir}, &disk, error) < 0)
        return -1;
    struct disk_batch *changes = disk_batch_new();
    if (has_meta(disk, CORE_LOST_OBJECTS_KEY)) {
        disk_batch_delete(changes, DISK_META, bytes_of_string(CORE_UNSYNCHRONIZED_KEY));
        disk_batch_delete(changes, DISK_META, bytes_of_string(CORE_LOST_OBJECTS_KEY));
        buf_append_text(
            report, "This node no longer waits for its lost objects. A lost policy, quota, "
                    "webhook or namespace label no longer restricts anyone, a Job may run "
                    "again, and the volume of a lost PVC must be adopted. To apply the objects "
                    "again before any pod or rule changes, start the agent with --safe-mode.\n");
    }
    if (has_record(disk, DISK_REGISTERS, bytes_of_string(REGISTER_LOSS_KEY))) {
        put_mark(changes, DISK_REGISTERS, REGISTER_LOSS_KEY, REGISTER_LOSS_ACCEPTED);
        buf_append_text(report, "If this node is the only voter, it votes again, and may grant a "
                                "lease that it has forgotten to a second holder.\n");
    }
    const int result = disk_commit(disk, changes, error);
    disk_batch_free(changes);
    disk_close(disk);
    return result;
}

int repair_state(const char *data_dir, bool has_peers, bool accepts_loss, struct buf *ret_report,
                 struct error *error)
{
    char path[4096];
    struct disk *disk = NULL;
    TEXT_FORMAT(path, "%s/state.mdb", data_dir);
    int result = disk_salvage(path, data_dir, &disk, error);
    if (result < 0 && error->code == ERROR_CORRUPT)
        return error_set(error, ERROR_CORRUPT,
                         "%.500s is damaged, and has no readable record. If the cluster has other "
                         "nodes, move only this file away and start the agent with --join. "
                         "Otherwise run `shoal admin state restore`",
                         path);
    if (result < 0)
        return -1;
    const bool is_damaged = disk_needs_repair(disk);
    has_peers = has_peers || lists_peers(disk);
    if (is_damaged)
        result = repair_salvaged(disk, data_dir, has_peers, accepts_loss, ret_report, error);
    disk_close(disk);
    /* A node with peers first tries them. */
    if (result == 0 && accepts_loss && !(is_damaged && has_peers))
        result = stop_waiting(data_dir, ret_report, error);
    if (result == 0 && ret_report->size_bytes == 0)
        buf_printf(ret_report, "%s is not damaged.\n", path);
    return result;
}
