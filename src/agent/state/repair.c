/* Copies the intact records of a damaged state file to a new one, and reports what was lost. It
 * then decides whether the node may start, or must first fetch its objects from a peer, because a
 * missing object could delete data or grant access. */
#include "src/agent/state/repair.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "disk/salvage.h"
#include "os/file.h"
#include "shoal/durability.h"
#include "src/agent/state/second_copies.h"
#include "volume/volume.h"

/* The reports of all repairs, the latest first. */
#define REPORT_FILE      "damage-report"
#define REPORT_BYTES_MAX ((size_t)1 << 20)
/* Leaves space in the report for the lines after these names. */
#define RESTORED_NAMES_MAX 500
/* This line marks a report about objects that no peer can supply. A report stays until the
 * administrator deletes it, so it may be of 0.4.0, which wrote only a sentence. */
#define LOST_FOR_GOOD          CORE_PROBLEM_OBJECTS_LOST "\n"
#define LOST_FOR_GOOD_IN_0_4_0 "No other node has the lost objects."

/* The objects whose absence neither deletes data nor grants access. */
static const char *const dispensable_prefixes[] = {
    "configmaps/",
    "secrets/",
    "services/",
    "deployments.apps/",
    "replicasets.apps/",
    "controllerrevisions.apps/",
    "daemonsets.apps/",
    "statefulsets.apps/",
    "horizontalpodautoscalers.autoscaling/",
    "roles.rbac.authorization.k8s.io/",
    "rolebindings.rbac.authorization.k8s.io/",
    "clusterroles.rbac.authorization.k8s.io/",
    "clusterrolebindings.rbac.authorization.k8s.io/",
    NULL,
};

struct repair {
    struct disk *disk; /* The intact records. */
    uint32_t lost;     /* A bit for each table that has lost records. */
    bool has_peers;
    struct disk_batch *changes;
    char **restored; /* The keys of the objects that are restored from their copies, and NULL. */
    size_t restored_count;
};

struct disk_edit repair_omit_identity(struct disk_batch *changes)
{
    disk_batch_delete(changes, DISK_META, bytes_of_string("node-seed"));
    disk_batch_delete(changes, DISK_META, bytes_of_string("generation"));
    return (struct disk_edit){.tables_emptied =
                                  1U << DISK_ASSIGNMENTS | 1U << DISK_COPIES | 1U << DISK_REGISTERS,
                              .changes = changes};
}

void repair_keep_roster(struct disk *disk, struct disk_batch *changes)
{
    const struct bytes roster_key = bytes_of_string("r");
    buf_auto_t roster = BUF_INIT;
    if (disk_get(disk, DISK_REGISTERS, roster_key, &roster, &ERROR_INIT) == 0)
        disk_batch_put(changes, DISK_REGISTERS, roster_key, bytes_of_buf(&roster));
}

/* ---- The report */

static void read_reports(const char *data_dir, struct buf *ret_text)
{
    char path[4096];
    TEXT_FORMAT(path, "%s/" REPORT_FILE, data_dir);
    (void)file_read_optional(path, REPORT_BYTES_MAX, ret_text, &ERROR_INIT);
}

bool repair_read_summary(const char *data_dir, struct buf *ret_summary)
{
    buf_auto_t text = BUF_INIT;
    read_reports(data_dir, &text);
    buf_append(ret_summary, buf_text(&text), strcspn(buf_text(&text), "\n"));
    return strstr(buf_text(&text), "\n" LOST_FOR_GOOD) != NULL ||
           strstr(buf_text(&text), "\n" LOST_FOR_GOOD_IN_0_4_0) != NULL;
}

static int save_report(const char *data_dir, const struct buf *report, struct error *error)
{
    char path[4096], draft[4096];
    buf_auto_t text = BUF_INIT, earlier = BUF_INIT;
    TEXT_FORMAT(path, "%s/" REPORT_FILE, data_dir);
    TEXT_FORMAT(draft, "%s/" REPORT_FILE ".new", data_dir);
    read_reports(data_dir, &earlier);
    if (string_has_prefix(buf_text(&earlier), buf_text(report)))
        return 0; /* A repair that fails is repeated at every start. */
    buf_printf(&text, "%s\n%s", buf_text(report), buf_text(&earlier));
    fd_auto_t fd = open(draft, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0 || fd_write_all(fd, text.data, min_u64(text.size_bytes, REPORT_BYTES_MAX)) < 0 ||
        fsync(fd) < 0 || rename(draft, path) < 0)
        return error_set_errno(error, errno, "cannot write %s", path);
    return 0;
}

/* The first line is the summary. */
static void describe_losses(const struct repair *repair, const struct buf *lines,
                            struct buf *report)
{
    const char *first = buf_text(lines) + strspn(buf_text(lines), "\n ");
    const size_t first_bytes = strcspn(first, "\n");
    const bool has_all_objects =
        disk_lost_only(repair->disk, DISK_OBJECTS, (const char *const *)repair->restored);
    const char *outcome = "no other node has what it lost";
    if (lines->size_bytes == 0) {
        buf_append_text(report, "state.mdb was damaged, but no record was lost\n");
        return;
    }
    if (repair->has_peers)
        outcome = "the node gets what it lost from its peers";
    else if (has_all_objects)
        outcome = "no object was lost";
    buf_printf(report, "state.mdb was damaged; %s (%.*s%s)\n", outcome,
               (int)min_u64(first_bytes, 150), first,
               first[first_bytes] != '\0' ? ", and more" : "");
    buf_printf(report, "These records were unreadable, and their names may be damaged too:%s\n",
               buf_text(lines));
    if (repair->restored_count > 0)
        buf_append_text(report, "These objects were restored from their second copies:\n");
    for (size_t i = 0; i < min_u64(repair->restored_count, RESTORED_NAMES_MAX); i++)
        buf_printf(report, "  %s\n", repair->restored[i]);
    if (repair->restored_count > RESTORED_NAMES_MAX)
        buf_append_text(report, "  and more\n");
    if (!repair->has_peers && !has_all_objects)
        buf_append_text(report, LOST_FOR_GOOD
                        "No other node has the lost objects. Apply them again, or restore them.\n");
}

/* ---- Records that depend on lost ones */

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
                        !ARRAY_EQUAL(current.uid, earlier.uid);
    wire_arena_fini(&arena);
    return result;
}

/* Deletes a history entry if the current version of its object was lost. Otherwise an earlier
 * version or tombstone would take the place of the lost object. */
static bool drop_history_of_lost(void *context, struct bytes key, struct bytes value)
{
    const struct repair *repair = context;
    const struct bytes object = {key.data, strnlen((const char *)key.data, key.size_bytes)};
    buf_auto_t current = BUF_INIT;
    if ((disk_get(repair->disk, DISK_OBJECTS, object, &current, &ERROR_INIT) < 0 &&
         !copies_get(repair->disk, object, &current)) ||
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

static bool restore_from_copy(void *context, struct bytes key, struct bytes copy)
{
    struct repair *repair = context;
    struct bytes object;
    if (!copies_parse_key(key, &object)) {
        if (!has_record(repair->disk, DISK_META, key))
            disk_batch_put(repair->changes, DISK_META, key, copy);
    } else if (object.size_bytes > 0 && !has_record(repair->disk, DISK_OBJECTS, object)) {
        buf_auto_t name = BUF_INIT;
        disk_batch_put(repair->changes, DISK_OBJECTS, object, copy);
        buf_append_bytes(&name, object);
        repair->restored[repair->restored_count++] = mem_strdup(buf_text(&name));
    }
    return true;
}

static int restore_from_copies(struct repair *repair, struct error *error)
{
    if ((repair->lost & 1U << DISK_COPIES) != 0)
        copies_invalidate(repair->changes);
    return disk_each(repair->disk, DISK_HISTORY, drop_history_of_lost, repair, error) < 0 ||
                   disk_each(repair->disk, DISK_META, restore_lost_ban, repair, error) < 0
               ? -1
               : disk_each(repair->disk, DISK_COPIES, restore_from_copy, repair, error);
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

/* Returns false if an object that is not dispensable may be lost together with its copy. */
static bool can_run_without_lost_objects(const struct repair *repair)
{
    return copies_are_complete(repair->disk, repair->lost) ||
           disk_lost_only(repair->disk, DISK_OBJECTS, dispensable_prefixes);
}

/* Only the loss of the node's own assignments, votes or copies leaves its replica complete. */
static bool must_wait(const struct repair *repair)
{
    const uint32_t own = 1U << DISK_ASSIGNMENTS | 1U << DISK_REGISTERS | 1U << DISK_COPIES;
    if (repair->has_peers)
        return (repair->lost & ~own) != 0;
    return !can_run_without_lost_objects(repair) || has_meta(repair->disk, CORE_LOST_OBJECTS_KEY);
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

/* Returns the tables to empty. */
static uint32_t start_as_new_node(const struct repair *repair)
{
    if (repair->has_peers)
        repair_keep_roster(repair->disk, repair->changes);
    return repair_omit_identity(repair->changes).tables_emptied;
}

static int write_repaired(const struct repair *repair, const char *data_dir, struct error *error)
{
    const bool is_new = has_lost_identity(repair->disk, repair->lost);
    const uint32_t emptied = is_new ? start_as_new_node(repair) : 0;
    if (must_wait(repair)) {
        put_mark(repair->changes, DISK_META, CORE_UNSYNCHRONIZED_KEY, "1");
        put_mark(repair->changes, DISK_META, CORE_LOST_OBJECTS_KEY,
                 repair->has_peers ? "1" : CORE_LOST_ALONE);
    }
    if (!is_new && (repair->lost & 1U << DISK_REGISTERS) != 0)
        put_mark(repair->changes, DISK_REGISTERS, REGISTER_LOSS_KEY, "1");
    if ((is_new || !can_run_without_lost_objects(repair)) &&
        volume_distrust_records(data_dir, error) < 0)
        return -1;
    return disk_repair(repair->disk, data_dir, emptied, repair->changes, error);
}

static int repair_salvaged(struct disk *disk, const char *data_dir, bool has_peers,
                           bool accepts_loss, struct buf *report, struct error *error)
{
    buf_auto_t lines = BUF_INIT;
    struct repair repair = {.disk = disk,
                            .lost = disk_losses(disk, &lines),
                            .has_peers = has_peers,
                            .changes = disk_batch_new(),
                            .restored = MEM_NEW_ARRAY(char *, disk_count(disk, DISK_COPIES) + 1)};
    int result = restore_from_copies(&repair, error);
    describe_losses(&repair, &lines, report);
    if (result < 0 || (!accepts_loss && check_startable(disk, repair.lost, error) < 0) ||
        save_report(data_dir, report, error) < 0 || write_repaired(&repair, data_dir, error) < 0)
        result = -1;
    else if (has_lost_identity(disk, repair.lost))
        buf_append_text(report, "This node gets a new identity, which restarts its pods.\n");
    for (size_t i = 0; i < repair.restored_count; i++)
        mem_free(repair.restored[i]);
    mem_free(repair.restored);
    disk_batch_free(repair.changes);
    return result;
}

static int explain_full_disk(const char *path, struct error *error)
{
    struct stat info = {.st_size = 0};
    (void)stat(path, &info);
    return error_set(error, ERROR_NO_SPACE,
                     "%.500s is damaged, and the disk is too full to repair it. Nothing was "
                     "changed. Free %" PRIu64 " MiB, and start the agent again. Keep the volumes. "
                     "If state.mdb.before-repair exists, it is an older copy that you can delete",
                     path, ((uint64_t)info.st_size >> 20) + 1);
}

/* Lets the node run without its lost objects. Otherwise it would wait forever if it has no peers,
 * or if they are all waiting too. */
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
            report,
            "This node no longer waits for its lost objects. A lost policy, quota, "
            "webhook or namespace label no longer restricts anyone, a Job may run "
            "again, and the volume of a lost PVC must be adopted. A revoked credential or a "
            "deleted role binding may be valid again: check `shoal access list` and the "
            "bindings, and revoke it again. To apply the objects "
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
    if (result < 0 && error->code == ERROR_NO_SPACE)
        return explain_full_disk(path, error);
    /* A node with peers first tries them. */
    if (result == 0 && accepts_loss && !(is_damaged && has_peers))
        result = stop_waiting(data_dir, ret_report, error);
    if (result == 0 && ret_report->size_bytes == 0)
        buf_printf(ret_report, "%s is not damaged.\n", path);
    return result;
}
