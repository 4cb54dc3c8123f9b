/* Restores the entries of an off-site backup (model/object/backup_entry.h). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "model/object/backup_entry.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/features/backups/cli/offsite.h"

struct entries {
    const struct offsite *offsite;
    const json_t *backup; /* As the agent describes it. */
    struct backup_objects *objects;
    /* The lines of the same cluster's newest backup, or why they are unknown. */
    const json_t *newest;
    struct error newest_error;
    size_t restored_credentials_count;
};

/* Appends a result as in api/admin/restore_entries.h, or nothing if the entry is of no interest. */
typedef int entry_restore_fn(struct entries *entries, const json_t *entry, struct buf *result,
                             struct error *error);

static bool entries_flag(const struct entries *entries, const char *name)
{
    return cli_flag(entries->offsite->arguments, name, false);
}

static int post_entry(const struct entries *entries, const char *collection, const json_t *entry,
                      struct buf *result, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *response = NULL;
    percent_append(&path, collection, field_text(entry, "name"));
    buf_append_text(&path, "/restore");
    json_t *body = json_pack("{s:O?, s:s, s:b, s:b}", "value", field_at(entry, "value"), "cluster",
                             field_text(entries->backup, "cluster"), "overwrite",
                             (int)entries_flag(entries, "overwrite"), "dryRun",
                             (int)entries_flag(entries, "dry-run"));
    if (client_call_json(entries->offsite->client, "POST", buf_text(&path), body, &response,
                         error) < 0)
        return -1;
    buf_append_text(result, field_text(response, "result"));
    return 0;
}

static void restore_each_entry(struct entries *entries, const json_t *lines, const char *type,
                               entry_restore_fn *restore)
{
    JSON_ARRAY_FOREACH (entry, lines) {
        struct error error = ERROR_INIT;
        buf_auto_t result = BUF_INIT, line = BUF_INIT, plain = BUF_INIT;
        if (!string_equal(field_text(entry, "type"), type))
            continue;
        if (restore(entries, entry, &result, &error) < 0) {
            buf_clear(&result);
            buf_printf(&result, "skipped: %s", error.message);
        }
        entries->objects->skipped_count += string_has_prefix(buf_text(&result), "skipped");
        buf_printf(&line, "%s/%s %s%s", type, field_text(entry, "name"), buf_text(&result),
                   entries_flag(entries, "dry-run") ? " (dry run)" : "");
        output_plain(&plain, buf_text(&line));
        if (result.size_bytes > 0)
            cli_print(entries->offsite->cli, buf_text(&plain));
    }
}

/* ---- Nodes */

static int patch_node(const struct entries *entries, const json_t *node, struct error *error)
{
    buf_auto_t path = BUF_INIT, text = BUF_INIT;
    json_auto_t *patch =
        json_pack("{s:{s:O}, s:{s:O}}", "metadata", "labels", field_at(node, "metadata.labels"),
                  "spec", "taints", field_at(node, "spec.taints"));
    model_json_write(patch, &text);
    resource_path(&model_kind_node, "", field_text(node, "metadata.name"), &path);
    return entries_flag(entries, "dry-run")
               ? 0
               : client_patch(entries->offsite->client, buf_text(&path), buf_text(&text), error);
}

static int defer_node(const struct entries *entries, const json_t *entry, struct buf *result,
                      struct error *error)
{
    if (post_entry(entries, OFFSITE_PATH "/nodes/", entry, result, error) < 0)
        return -1;
    buf_clear(result);
    buf_printf(
        result,
        "deferred: a node of this name gets the labels and taints if it joins within %d days",
        MODEL_BACKUP_NODE_DAYS_MAX);
    return 0;
}

static int restore_node_entry(struct entries *entries, const json_t *entry, struct buf *result,
                              struct error *error)
{
    const json_t *saved = field_at(entry, "value");
    buf_auto_t kept = BUF_INIT;
    json_auto_t *node = NULL,
                *blank = json_pack("{s:{s:{}}, s:{s:[]}}", "metadata", "labels", "spec", "taints");
    if (!model_entry_merge_node(blank, saved, false, &kept))
        return 0;
    if (resource_get(entries->offsite->client, &model_kind_node, "", field_text(entry, "name"),
                     &node, error) < 0 &&
        error->code != ERROR_NOT_FOUND)
        return -1;
    if (node == NULL || string_equal(field_condition(node, "Ready"), "False"))
        return defer_node(entries, entry, result, error);
    bool has_changed =
        model_entry_merge_node(node, saved, entries_flag(entries, "overwrite"), &kept);
    if (has_changed && patch_node(entries, node, error) < 0)
        return -1;
    if (kept.size_bytes > 0)
        return error_set(error, ERROR_EXISTS,
                         "it has other values for %.600s; --overwrite replaces them",
                         buf_text(&kept));
    buf_append_text(result, has_changed ? "restored" : "unchanged");
    return 0;
}

void entries_restore_nodes(const struct offsite *offsite, const json_t *lines,
                           struct backup_objects *objects)
{
    struct entries entries = {
        .offsite = offsite, .backup = json_array_get(lines, 0), .objects = objects};
    restore_each_entry(&entries, lines, MODEL_ENTRY_NODE, restore_node_entry);
}

/* ---- Receivers, the identity provider and credentials */

/* Gets the entry's value in the newest backup, or NULL if that lacks the entry. */
static int find_newest(const struct entries *entries, const json_t *entry, const json_t **ret_value,
                       struct error *error)
{
    *ret_value = NULL;
    if (entries->newest_error.code != ERROR_NONE)
        return error_set(error, entries->newest_error.code,
                         "only the newest backup shows whether it was removed, so create it "
                         "yourself: %.600s",
                         entries->newest_error.message);
    JSON_ARRAY_FOREACH (line, entries->newest)
        if (json_equal(field_at(line, "type"), field_at(entry, "type")) &&
            json_equal(field_at(line, "name"), field_at(entry, "name")))
            *ret_value = field_at(line, "value");
    return 0;
}

static int restore_receiver(struct entries *entries, const json_t *entry, struct buf *result,
                            struct error *error)
{
    const json_t *newest = NULL;
    if (find_newest(entries, entry, &newest, error) < 0)
        return -1;
    if (newest == NULL) {
        buf_append_text(result, "omitted: it was removed before a later backup");
        return 0;
    }
    if (field_true(entry, "sealed"))
        return error_set(error, ERROR_UNAVAILABLE,
                         "it could not be decrypted when it was backed up; add it yourself");
    if (!string_equal(field_text(newest, "data.url"), field_text(entry, "value.data.url")))
        return error_set(error, ERROR_CONFLICT,
                         "a later backup does not have the same URL; add it yourself");
    return post_entry(entries, "/shoal/v1/alerts/", entry, result, error);
}

static int restore_record(struct entries *entries, const json_t *entry, struct buf *result,
                          struct error *error)
{
    /* Only a failure is of interest. */
    buf_auto_t ignored = BUF_INIT;
    return post_entry(entries, OFFSITE_PATH "/records/", entry, &ignored, error);
}

static bool is_provider_settings(const json_t *entry)
{
    return string_equal(field_text(entry, "name"), "oidc");
}

static int restore_revocation(struct entries *entries, const json_t *entry, struct buf *result,
                              struct error *error)
{
    return is_provider_settings(entry)
               ? 0
               : post_entry(entries, "/shoal/v1/oidc/", entry, result, error);
}

/* The provider admits users to every namespace, so it follows the rules of a cluster-wide
 * credential. */
static int restore_identity_provider(struct entries *entries, const json_t *entry,
                                     struct buf *result, struct error *error)
{
    const json_t *newest = NULL;
    if (!is_provider_settings(entry))
        return 0;
    if (find_newest(entries, entry, &newest, error) < 0)
        return -1;
    if (!json_equal(newest, field_at(entry, "value"))) {
        buf_append_text(result, "omitted: it was removed or changed before a later backup");
        return 0;
    }
    if (backup_objects_lack_policy(entries->objects, "", false))
        return error_set(error, ERROR_CONFLICT,
                         "the objects that limit its users failed or were skipped; fix that, and "
                         "run this again");
    return post_entry(entries, "/shoal/v1/oidc/", entry, result, error);
}

/* Restores only the tokens that the newest backup has too, because the others were revoked. */
static int restore_credential(struct entries *entries, const json_t *entry, struct buf *result,
                              struct error *error)
{
    json_t *saved = field_at(entry, "value");
    const json_t *newest = NULL;
    if (find_newest(entries, entry, &newest, error) < 0)
        return -1;
    json_object_set_new(saved, "tokens", model_entry_select_tokens(saved, newest, true));
    if (json_array_size(field_at(saved, "tokens")) == 0) {
        buf_append_text(result, "omitted: it was revoked or expired before a later backup");
        return 0;
    }
    if (backup_objects_lack_policy(entries->objects, field_text(saved, "namespace"),
                                   string_equal(field_text(saved, "role"), "admin")))
        return error_set(error, ERROR_CONFLICT,
                         "the objects that limit its user failed or were skipped; fix that, and "
                         "run this again");
    if (post_entry(entries, "/shoal/v1/access/", entry, result, error) < 0)
        return -1;
    entries->restored_credentials_count += string_equal(buf_text(result), "restored");
    return 0;
}

/* Returns a new reference to the lines of the newest backup of the same cluster, or NULL. */
static json_t *read_newest(struct entries *entries)
{
    json_t *cluster = field_at(entries->backup, "cluster"), *lines = NULL;
    struct error error = ERROR_INIT;
    if (offsite_operate(entries->offsite, "objects", NULL,
                        json_pack("{s:s, s:O?}", "backup", "latest", "cluster", cluster), &lines,
                        &error) < 0)
        entries->newest_error = error;
    else if (field_find(lines, "type", MODEL_ENTRY_NODE) == NULL ||
             !json_equal(field_at(json_array_get(lines, 0), "cluster"), cluster))
        error_set(&entries->newest_error, ERROR_UNSUPPORTED, "version 0.2.0 made that backup");
    return lines;
}

void entries_restore_access(const struct offsite *offsite, const json_t *lines,
                            struct backup_objects *objects)
{
    struct entries entries = {
        .offsite = offsite, .backup = json_array_get(lines, 0), .objects = objects};
    const bool needs_newest = !string_equal(cli_value(offsite->arguments, "backup"), "latest");
    json_auto_t *newest = needs_newest ? read_newest(&entries) : NULL;
    entries.newest = needs_newest ? newest : lines;
    /* Records and revocations are never deleted, so the newest backup has them all. */
    const json_t *complete = entries.newest_error.code == ERROR_NONE ? entries.newest : lines;
    restore_each_entry(&entries, complete, MODEL_ENTRY_RECORD, restore_record);
    restore_each_entry(&entries, complete, MODEL_ENTRY_PROVIDER, restore_revocation);
    restore_each_entry(&entries, lines, MODEL_ENTRY_PROVIDER, restore_identity_provider);
    restore_each_entry(&entries, lines, MODEL_ENTRY_RECEIVER, restore_receiver);
    restore_each_entry(&entries, lines, MODEL_ENTRY_CREDENTIAL, restore_credential);
    if (entries.restored_credentials_count > 0)
        output_warning(offsite->cli,
                       "a credential that was revoked after the old cluster's last backup is valid "
                       "again; check `shoal access list`. Users keep their tokens, but need this "
                       "cluster's CA certificate from `shoal kubeconfig`");
}
