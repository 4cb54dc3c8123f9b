/* Lists backups, and reads the objects of one. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/agent/agent_internal.h"
#include "src/features/backups/agent/operations.h"
#include "src/features/backups/core/backups.h"

/* The number of digits that `shoal backup list` and restic show. */
#define ID_CHARS_MIN 8

static json_t *describe(const struct target *target, size_t index)
{
    const struct repository_snapshot *snapshot = &target->snapshots.items[index];
    const struct model_backup_mark *mark = &target->marks.items[index];
    json_t *json = json_pack(
        "{s:s, s:s, s:s?, s:s*, s:I, s:I, s:I, s:I}", "id", snapshot->id, "node", snapshot->host,
        "cluster", repository_snapshot_tag(snapshot, "cluster"), "request",
        repository_snapshot_tag(snapshot, "size"), "sequence", (json_int_t)mark->sequence, "run",
        (json_int_t)mark->run_wall_ms, "sizeBytes", (json_int_t)snapshot->size_bytes, "addedBytes",
        (json_int_t)snapshot->added_bytes);
    if (json != NULL)
        field_set_time(json, "time", snapshot->time_ms);
    if (repository_snapshot_tag(snapshot, "scheduled") != NULL)
        json_object_set_new(json, "scheduled", json_boolean(!mark->is_requested));
    return json;
}

static int enter_and_list(struct target *target, const char *path, struct error *error)
{
    return target_enter(target, path, false, error) < 0 ? -1 : target_list(target, error);
}

/* ---- Listing */

static const char *requested_subject(const struct operation *operation)
{
    return operation->request->existing ? operation->subject : operation->request->subject;
}

static wall_ms_t requested_until(const struct kube_backup_request *request)
{
    return request->has_until ? (wall_ms_t)request->until : INT64_MAX;
}

/* Fails if a restore would pass over a damaged snapshot that may be the one it asks for. */
static int check_selection(const struct target *target, const struct operation *operation,
                           size_t selected, struct error *error)
{
    const struct kube_backup_request *request = operation->request;
    const struct repository_snapshots *snapshots = &target->snapshots;
    wall_ms_t run_wall_ms = requested_until(request);
    if (requested_subject(operation)[0] == '\0' ||
        (selected < snapshots->count && target->marks.items[selected].run_wall_ms == run_wall_ms))
        return 0;
    for (size_t i = 0; i < snapshots->damaged_count; i++)
        if (selected == snapshots->count ||
            snapshots->damaged[i].time_ms > snapshots->items[selected].time_ms)
            return error_set(error, ERROR_CORRUPT,
                             "snapshot %.8s of %s is damaged and may be the latest; restore that "
                             "PVC first, with --snapshot and an ID from `shoal backup list`",
                             snapshots->damaged[i].id, request->claim);
    return 0;
}

/* Marks the backup that a restore of the request's `subject` would use as "selected". */
static int list_repository(struct operation *operation, struct target *target,
                           const struct model_key *claim, const char *cluster, struct error *error)
{
    const struct kube_backup_request *request = operation->request;
    buf_auto_t path = BUF_INIT;
    target_volume_path(claim, cluster, &path);
    int result = enter_and_list(target, buf_text(&path), error);
    if (result < 0)
        return error->code == ERROR_NOT_FOUND ? 0 : -1;
    size_t selected = model_backup_newest(
        target->marks, strtoull(requested_subject(operation), NULL, 16), requested_until(request));
    if (check_selection(target, operation, selected, error) < 0)
        return -1;
    for (size_t i = 0; i < target->marks.count; i++) {
        if (!target_has_tag(&target->snapshots.items[i], "pvc", strchr(request->claim, '/') + 1))
            continue;
        json_t *json = describe(target, i);
        json_object_set_new(json, "selected", json_boolean(i == selected));
        operation_print(operation, json);
    }
    return 0;
}

static int list_volume(struct operation *operation, struct target *target, struct error *error)
{
    const char *cluster = operation->request->cluster;
    struct storage_names clusters = {.count = 0};
    struct model_key claim;
    buf_auto_t path = BUF_INIT;
    if (!model_key_parse(operation->request->claim, &claim))
        return error_set(error, ERROR_INVALID, "the name of the PVC is invalid");
    if (cluster[0] != '\0')
        return list_repository(operation, target, &claim, cluster, error);
    target_volume_path(&claim, NULL, &path);
    int result = storage_list_directories(target->storage, buf_text(&path), &clusters, error);
    for (size_t i = 0; i < clusters.count && result == 0; i++)
        result = list_repository(operation, target, &claim, clusters.items[i], error);
    storage_names_fini(&clusters);
    return result;
}

static int list(struct operation *operation, struct target *target, struct error *error)
{
    if (operation->request->has_claim)
        return list_volume(operation, target, error);
    if (enter_and_list(target, TARGET_CLUSTER_PATH, error) < 0)
        return -1;
    for (size_t i = 0; i < target->marks.count; i++)
        if (target->marks.items[i].sequence != 0)
            operation_print(operation, describe(target, i));
    return 0;
}

/* With "existing", selects the newest backup of the PVC that now has the name. */
static int prepare_list(struct operation *operation, struct error *error)
{
    if (!operation->request->existing)
        return 0;
    const struct store_object *pvc = core_get(operation->agent->core, operation->request->claim);
    if (pvc == NULL)
        return error_set(error, ERROR_NOT_FOUND, "the PVC does not exist");
    TEXT_FORMAT(operation->subject, "%016" PRIx64, core_backup_subject(pvc));
    return 0;
}

const struct operation_type operation_list = {.name = "list", .prepare = prepare_list, .run = list};

/* ---- Objects */

/* Chooses among the newest backups of the clusters that share the storage. This cluster's own comes
 * first, unless it is empty, as it is before a restore onto new nodes. Considers only the clusters
 * whose IDs start with `wanted`. */
static size_t find_latest(const struct target *target, const char *cluster_id, const char *wanted)
{
    const struct model_backup_marks marks = target->marks;
    size_t best = marks.count;
    int best_rank = 0;
    for (size_t i = 0; i < marks.count; i++) {
        const struct repository_snapshot *snapshot = &target->snapshots.items[i];
        const char *cluster = repository_snapshot_tag(snapshot, "cluster");
        if (cluster == NULL || !string_has_prefix(cluster, wanted) ||
            model_backup_newest(marks, marks.items[i].subject, UINT64_MAX) != i)
            continue;
        int rank = 1 + 2 * !target_has_tag(snapshot, "empty", "true") +
                   string_has_prefix(cluster_id, cluster);
        if (rank > best_rank ||
            (rank == best_rank && marks.items[i].sequence > marks.items[best].sequence)) {
            best = i;
            best_rank = rank;
        }
    }
    return best;
}

static size_t find_named(const struct target *target, const char *id)
{
    size_t i = 0;
    while (i < target->marks.count &&
           (strlen(id) < ID_CHARS_MIN || target->marks.items[i].sequence == 0 ||
            !string_has_prefix(target->snapshots.items[i].id, id)))
        i++;
    return i;
}

static int read_objects(struct operation *operation, struct target *target, struct error *error)
{
    const char *id = operation->request->backup;
    bool is_latest = string_equal(id, "latest");
    if (enter_and_list(target, TARGET_CLUSTER_PATH, error) < 0)
        return -1;
    if (is_latest && target->snapshots.damaged_count > 0)
        return error_set(error, ERROR_CORRUPT,
                         "snapshot %.8s is damaged and may be the latest; choose a backup from "
                         "`shoal backup list`",
                         target->snapshots.damaged[0].id);
    size_t index =
        is_latest ? find_latest(target, operation->agent->cluster_id, operation->request->cluster)
                  : find_named(target, id);
    if (index == target->marks.count)
        return error_set(error, ERROR_NOT_FOUND,
                         "there is no backup '%.64s'; see `shoal backup list`", id);
    operation_print(operation, describe(target, index));
    return repository_read_file(target->repository, target->snapshots.items[index].id,
                                TARGET_OBJECTS_FILE, &operation->output, error);
}

const struct operation_type operation_objects = {.name = "objects", .run = read_objects};
