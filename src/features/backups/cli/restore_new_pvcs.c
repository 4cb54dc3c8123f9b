/* Restores the data of PVCs from an off-site backup. A PVC is created with an annotation that keeps
 * it from getting an empty volume. A node then restores the data, and the PVC adopts it. */
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"
#include "src/features/backups/cli/offsite.h"
#include "src/features/backups/cli/restore_owners.h"
#include "src/features/backups/model/backup.h"

#define ADOPTED_PATCH "{\"metadata\":{\"annotations\":{\"" MODEL_ANNOTATION_ADOPTING "\":null}}}"
/* The ID of the backup that the PVC got its data from, by which a repeated restore knows it. */
#define ANNOTATION_RESTORED_FROM "restore.shoal.dev/backup"

static bool is_dry_run(const struct volume_restore *restore)
{
    return cli_flag(restore->offsite->arguments, "dry-run", false);
}

static void print(const struct volume_restore *restore, const struct model_key *key,
                  const char *outcome)
{
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "persistentvolumeclaim/%s in %s ", key->name, key->namespace_name);
    output_plain(&line, outcome);
    cli_print(restore->offsite->cli, buf_text(&line));
}

static int patch_claim(const struct volume_restore *restore, const struct model_key *key,
                       const char *patch, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    resource_path(&model_kind_persistentvolumeclaim, key->namespace_name, key->name, &path);
    return is_dry_run(restore)
               ? 0
               : client_patch(restore->offsite->client, buf_text(&path), patch, error);
}

/* ---- Planning */

/* Sets the object's `snapshot`, unless the volume has no backup. `source` is the PVC's old key. */
static int find_snapshot(const struct volume_restore *restore, struct backup_object *pvc,
                         const char *source, struct error *error)
{
    json_t *snapshots = NULL;
    if (restore->snapshot == NULL && field_at(pvc->volume, "subject") != NULL &&
        offsite_operate(restore->offsite, "list", NULL,
                        json_pack("{s:s, s:O*, s:O, s:O*}", "claim", source, "cluster",
                                  field_at(restore->backup, "cluster"), "subject",
                                  field_at(pvc->volume, "subject"), "until",
                                  restore->is_latest ? NULL : field_at(restore->backup, "run")),
                        &snapshots, error) < 0)
        return -1;
    const json_t *found = restore->snapshot;
    JSON_ARRAY_FOREACH (snapshot, snapshots)
        if (field_true(snapshot, "selected"))
            found = snapshot;
    pvc->snapshot = json_deep_copy(found);
    json_object_set_new(pvc->snapshot, "source", json_string(source));
    json_decref(snapshots);
    return 0;
}

static json_t *adopting_patch(const struct volume_restore *restore)
{
    return json_pack("{s:{s:{s:s, s:s}}}", "metadata", "annotations", MODEL_ANNOTATION_ADOPTING,
                     "true", ANNOTATION_RESTORED_FROM, field_text(restore->backup, "id"));
}

/* Makes the PVC wait for its data. */
static void make_adopting(const struct volume_restore *restore, json_t *pvc)
{
    static const char *const sources[] = {"dataSource", "dataSourceRef", "selector", "volumeName"};
    json_t *metadata = json_object_get(pvc, "metadata");
    json_auto_t *patch = adopting_patch(restore);
    for (size_t i = 0; i < ARRAY_LENGTH(sources); i++)
        json_object_del(json_object_get(pvc, "spec"), sources[i]);
    json_object_del(json_object_get(metadata, "annotations"), MODEL_ANNOTATION_RESTORE);
    json_object_update_recursive(pvc, patch);
}

static bool is_adopting(const json_t *pvc)
{
    return json_object_get(field_at(pvc, "metadata.annotations"), MODEL_ANNOTATION_ADOPTING) !=
           NULL;
}

static int skip_bound(struct volume_restore *restore, struct backup_object *pvc,
                      const json_t *current, struct error *error)
{
    char uid[MODEL_UID_TEXT_BYTES];
    json_object_set(restore->placed, field_text(pvc->volume, "node"),
                    field_at(current, "status.shoal.node"));
    /* An earlier run was interrupted just after it had bound the PVC. */
    if (is_adopting(current))
        return patch_claim(restore, &pvc->key, ADOPTED_PATCH, error);
    if (pvc->is_named && field_at(current, "metadata.deletionTimestamp") != NULL)
        return error_set(error, ERROR_CONFLICT,
                         "it is being deleted, and stays while a pod uses it; stop its pods, and "
                         "run the command again");
    if (pvc->is_named)
        return error_set(error, ERROR_EXISTS,
                         "it has a volume, which is never overwritten; use --as NAME, or `shoal "
                         "volume restore %s --backup latest --replace -n %s`",
                         pvc->key.name, pvc->key.namespace_name);
    /* The PVC from which the backup was made has its own data, which is newer. Any other PVC of
     * this name lacks that data, unless an earlier run has restored it. */
    if (string_equal(field_text(current, "metadata.uid"), model_uid_format(pvc->uid, uid))) {
        print(restore, &pvc->key,
              "kept: it still has its volume; `shoal volume restore` sets its data back");
        return 0;
    }
    pvc->is_skipped = !json_equal(
        field_at(restore->backup, "id"),
        json_object_get(field_at(current, "metadata.annotations"), ANNOTATION_RESTORED_FROM));
    print(restore, &pvc->key,
          pvc->is_skipped ? "skipped: it has a volume, which is never overwritten; `shoal volume "
                            "restore` replaces its data"
                          : "unchanged: this backup has filled it");
    return 0;
}

static int skip_missing(struct volume_restore *restore, struct backup_object *pvc,
                        struct error *error)
{
    bool is_expected =
        field_at(pvc->volume, "subject") == NULL || field_true(pvc->volume, "excluded");
    if (pvc->is_named)
        return error_set(error, ERROR_NOT_FOUND,
                         "this backup has no data for it; see `shoal backup list pvc/%s`",
                         pvc->key.name);
    restore->missing_count += !is_expected;
    pvc->is_skipped = true;
    print(restore, &pvc->key,
          is_expected ? "skipped: its volume is not part of backups; create the PVC to start empty"
                      : "skipped: this backup has no data for it; choose another with --snapshot, "
                        "or create the PVC to start empty");
    return 0;
}

static int plan_data(struct volume_restore *restore, struct backup_object *pvc, const char *source,
                     const json_t *current, struct error *error)
{
    pvc->is_handled = true;
    if (!model_claim_awaits_data(current))
        return skip_bound(restore, pvc, current, error);
    if (find_snapshot(restore, pvc, source, error) < 0)
        return -1;
    if (pvc->snapshot == NULL && field_true(pvc->volume, "unbound") && !is_adopting(pvc->json)) {
        pvc->is_handled = false; /* It never had data. */
        return 0;
    }
    if (pvc->snapshot == NULL)
        return skip_missing(restore, pvc, error);
    if (current != NULL) {
        json_auto_t *patch = adopting_patch(restore);
        buf_auto_t text = BUF_INIT;
        model_json_write(patch, &text);
        return patch_claim(restore, &pvc->key, buf_text(&text), error);
    }
    pvc->is_handled = false;
    make_adopting(restore, pvc->json);
    return 0;
}

static int plan_claim(struct volume_restore *restore, struct backup_object *pvc,
                      struct error *error)
{
    const char *name = cli_value(restore->offsite->arguments, "as");
    const struct model_key original = pvc->key;
    char source[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *current = NULL;
    if (name != NULL &&
        (!model_key_set(&pvc->key, original.kind, original.namespace_name, name) ||
         json_object_set_new(field_at(pvc->json, "metadata"), "name", json_string(name)) < 0))
        return error_set(error, ERROR_INVALID, "--as must be the name of a PVC");
    if (name != NULL) /* An operator would take the copy for one of its volumes. */
        restore_owners_remove(pvc->json);
    pvc->has_data = true;
    bool needs_no_data =
        pvc->volume == NULL || field_true(pvc->volume, "remote") ||
        (!pvc->is_named && field_at(pvc->json, "metadata.deletionTimestamp") != NULL);
    if (needs_no_data && restore->snapshot == NULL)
        return 0;
    if (resource_get(restore->offsite->client, &model_kind_persistentvolumeclaim,
                     pvc->key.namespace_name, pvc->key.name, &current, error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        return -1;
    *error = ERROR_INIT;
    pvc->awaits_owners = restore_owners_are_pending(current);
    int result = plan_data(restore, pvc, model_key_format(&original, source), current, error);
    json_decref(current);
    return result;
}

void volume_restore_plan(struct volume_restore *restore, struct backup_objects *objects)
{
    for (size_t i = 0; i < objects->count; i++) {
        struct backup_object *object = &objects->items[i];
        const struct model_key key = object->key;
        const struct model_kind_info *kind = model_kind_info(key.kind);
        struct error error = ERROR_INIT;
        if (!model_backup_is_claim(kind) || plan_claim(restore, object, &error) == 0)
            continue;
        error_prefix(&error, "pvc/%s in %s", key.name, key.namespace_name);
        cli_fail(restore->offsite->cli, &error);
        object->is_handled = true;
        backup_objects_stop(objects, key.namespace_name);
    }
}

/* ---- Choosing a node */

enum {
    SCORE_SAME_NAME = 1,
    SCORE_UNUSED = 2,    /* It has taken over no other node's volumes. */
    SCORE_SUCCESSOR = 4, /* It has taken over other volumes of the same node. */
    SCORE_NO_DRAWBACK = 8,
    SCORE_HAS_SPACE = 16,
};

/* Volumes that shared a node share one again, and others stay apart. That satisfies the affinity
 * and anti-affinity between pods, which cannot be evaluated before the pods run. */
static int score_of(const struct volume_restore *restore, const struct backup_object *pvc,
                    const json_t *disk)
{
    const char *old = field_text(pvc->volume, "node"), *node = field_text(disk, "node");
    int score = SCORE_UNUSED + (string_equal(old, node) ? SCORE_SAME_NAME : 0);
    JSON_OBJECT_FOREACH (key, value, restore->placed) {
        if (string_equal(json_text(value), node))
            score = (score & ~SCORE_UNUSED) | (string_equal(key, old) ? SCORE_SUCCESSOR : 0);
    }
    if (field_number(disk, "availableBytes", 0) > field_number(pvc->snapshot, "sizeBytes", 0))
        score += SCORE_HAS_SPACE;
    return score;
}

static void format_query(const char *path, const struct model_key *key, const char *node,
                         struct buf *url)
{
    buf_printf(url, "%s?namespace=%s&claim=", path, key->namespace_name);
    percent_escape(url, key->name);
    percent_append(url, "&node=", node);
}

/* Returns SCORE_NO_DRAWBACK or 0, or -1 if the PVC's pods cannot run on the node. */
static int check_node(const struct volume_restore *restore, const struct backup_object *pvc,
                      const char *node, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    json_auto_t *response = NULL;
    format_query(OFFSITE_PATH "/placement", &pvc->key, node, &url);
    int result = client_get(restore->offsite->client, buf_text(&url), &response, error);
    if (result == 0 && field_text(response, "obstacle")[0] != '\0')
        result = error_set(error, ERROR_CONFLICT, "%s: %s", node, field_text(response, "obstacle"));
    if (result == 0 && field_text(response, "drawback")[0] == '\0')
        result = SCORE_NO_DRAWBACK;
    return result;
}

/* Returns an item of `disks`. Of equally good nodes, it takes the one with the most free space. */
static json_t *choose_disk(const struct volume_restore *restore, const struct backup_object *pvc,
                           const json_t *disks, struct error *error)
{
    const char *wanted = cli_value(restore->offsite->arguments, "node");
    struct error reason = {.message = "it is down or does not exist"};
    json_t *best = wanted != NULL ? field_find(disks, "node", wanted) : NULL;
    int best_score = -1;
    for (size_t i = 0; i < json_array_size(disks) && wanted == NULL; i++) {
        json_t *disk = json_array_get(disks, i);
        int score = score_of(restore, pvc, disk);
        int bonus = score + SCORE_NO_DRAWBACK < best_score
                        ? -1
                        : check_node(restore, pvc, field_text(disk, "node"), &reason);
        if (bonus < 0 || score + bonus < best_score ||
            (score + bonus == best_score &&
             field_number(disk, "availableBytes", 0) <= field_number(best, "availableBytes", 0)))
            continue;
        best = disk;
        best_score = score + bonus;
    }
    if (best == NULL)
        error_set(error, ERROR_CONFLICT, "%s (%s); label or add a node, or use --node",
                  wanted != NULL ? "cannot use that node" : "no node suits it", reason.message);
    return best;
}

/* ---- Restoring */

static int adopt(const struct volume_restore *restore, const struct backup_object *pvc,
                 const char *node, const char *volume, struct error *error)
{
    buf_auto_t url = BUF_INIT;
    format_query("/shoal/v1/volumes/adopt", &pvc->key, node, &url);
    percent_append(&url, "&volume=", volume);
    /* Without this, the data outlives the PVC, as it does under the reclaim policy Retain. */
    if (json_is_false(field_at(pvc->volume, "retain")))
        buf_append_text(&url, "&discard=true");
    int result =
        client_call_json(restore->offsite->client, "POST", buf_text(&url), NULL, NULL, error);
    return result < 0 ? -1 : patch_claim(restore, &pvc->key, ADOPTED_PATCH, error);
}

static int restore_one(struct volume_restore *restore, const struct backup_object *pvc,
                       const json_t *disks, struct buf *outcome, struct error *error)
{
    const json_t *snapshot = pvc->snapshot;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *disk = choose_disk(restore, pvc, disks, error), *lines = NULL;
    if (disk == NULL)
        return -1;
    const char *node = field_text(disk, "node");
    output_progress(restore->offsite->cli, "restoring the data of pvc/%s on %s", pvc->key.name,
                    node);
    int result = offsite_extract(restore->offsite, node, model_key_format(&pvc->key, key),
                                 pvc->snapshot, &lines, error);
    output_progress_end(restore->offsite->cli);
    if (result == 0)
        result = adopt(restore, pvc, node, field_text(json_array_get(lines, 0), "volume"), error);
    json_decref(lines);
    if (result < 0)
        return -1;
    json_object_set_new(restore->placed, field_text(pvc->volume, "node"), json_string(node));
    json_object_set_new(disk, "availableBytes",
                        json_integer(field_number(disk, "availableBytes", 0) -
                                     field_number(snapshot, "sizeBytes", 0)));
    buf_printf(outcome, " on %s", node);
    return 0;
}

/* Fails unless the backup is the newest copy, or the user has asked for it in particular. */
static int check_newest(const struct volume_restore *restore, const struct backup_object *pvc,
                        const json_t *disks, struct error *error)
{
    struct error newer = ERROR_INIT;
    if (restore->snapshot != NULL || cli_value(restore->offsite->arguments, "as") != NULL ||
        offsite_check_copies(restore->offsite, pvc->snapshot, disks, &newer) == 0)
        return 0;
    return error_set(error, newer.code,
                     "%.700s. To use the backup anyway, restore only pvc/%s, with --snapshot %.8s",
                     newer.message, pvc->key.name, field_text(pvc->snapshot, "id"));
}

/* Returns false after reporting a failure. */
static bool restore_and_report(struct volume_restore *restore, const struct backup_object *pvc,
                               json_t **disks)
{
    struct error error = ERROR_INIT;
    buf_auto_t outcome = BUF_INIT;
    buf_printf(&outcome, "has its data from %s%s", field_text(pvc->snapshot, "time"),
               is_dry_run(restore) ? " (dry run)" : "");
    bool restored = (*disks != NULL || client_get(restore->offsite->client, "/shoal/v1/volumes",
                                                  disks, &error) == 0) &&
                    check_newest(restore, pvc, field_at(*disks, "items"), &error) == 0 &&
                    (is_dry_run(restore) ||
                     restore_one(restore, pvc, field_at(*disks, "items"), &outcome, &error) == 0);
    if (restored) {
        print(restore, &pvc->key, buf_text(&outcome));
    } else {
        error_prefix(&error, "pvc/%s in %s", pvc->key.name, pvc->key.namespace_name);
        cli_fail(restore->offsite->cli, &error);
    }
    return restored;
}

int volume_restore_run(struct volume_restore *restore, const struct backup_objects *objects)
{
    struct error error = ERROR_INIT;
    json_auto_t *disks = NULL;
    size_t failed_count = restore->missing_count;
    for (size_t i = 0; i < objects->count; i++)
        if (objects->items[i].snapshot != NULL &&
            !backup_objects_is_stopped(objects, objects->items[i].key.namespace_name))
            failed_count += !restore_and_report(restore, &objects->items[i], &disks);
    if (failed_count == 0)
        return CLI_OK;
    error_set(&error, ERROR_INVALID,
              "the data of %zu volume%s was not restored, and no pod starts without it; fix "
              "the errors and run the command again",
              failed_count, failed_count == 1 ? "" : "s");
    return cli_fail(restore->offsite->cli, &error);
}
