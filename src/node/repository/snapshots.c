/* Snapshot files: writing, listing and forgetting them. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/integer.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/clock.h"
#include "src/node/repository/files.h"
#include "src/node/repository/format/json_scan.h"
#include "src/node/repository/format/rfc3339.h"

int snapshot_parse_id(const char *text, struct id *ret_id, struct error *error)
{
    if (!id_parse(bytes_of_string(text), ret_id))
        return error_set(error, ERROR_INVALID, "\"%.80s\" is not the ID of a snapshot", text);
    return 0;
}

int snapshot_write(struct repository *repository, const struct repository_backup_options *options,
                   const struct snapshot_root *root, const struct repository_backup_result *result,
                   struct id *ret_id, struct error *error)
{
    buf_auto_t json = BUF_INIT;
    char path[NAME_MAX + 2];
    buf_printf(&json, "{\"time\":\"%s\",\"tree\":\"%s\",\"paths\":[",
               rfc3339_text(rfc3339_from_ms(options->time_ms)).text, id_text(&root->tree).text);
    for (size_t i = 0; i < options->sources_count; i++) {
        TEXT_FORMAT(path, "/%s", options->sources[i].name);
        json_append_string(&json, i > 0 ? "," : "", path);
    }
    json_append_string(&json, "],\"hostname\":", options->host != NULL ? options->host : "");
    buf_append_text(&json, ",\"username\":\"shoal\",\"tags\":[");
    for (size_t i = 0; options->tags != NULL && options->tags[i] != NULL; i++)
        json_append_string(&json, i > 0 ? "," : "", options->tags[i]);
    buf_printf(&json,
               "],\"program_version\":\"shoal " SHOAL_VERSION "\",\"summary\":{\"backup_start\":"
               "\"%s\",\"backup_end\":\"%s\",\"data_added_packed\":%" PRIu64
               ",\"total_files_processed\":%" PRIu64 ",\"total_bytes_processed\":%" PRIu64 "}}",
               rfc3339_text(root->started).text, rfc3339_text(clock_read(CLOCK_REALTIME)).text,
               result->added_bytes, result->files_count, result->size_bytes);
    return stored_write_document(repository, STORED_SNAPSHOT, &json, ret_id, error);
}

/* ---- Reading */

static void snapshot_fini(struct repository_snapshot *snapshot)
{
    for (char **tag = snapshot->tags; tag != NULL && *tag != NULL; tag++)
        mem_free(*tag);
    mem_free(snapshot->tags);
    mem_free(snapshot->host);
}

/* Sets the host and the tags, also if it returns false. */
static bool parse_labels(struct bytes host, struct bytes tags, struct repository_snapshot *snapshot)
{
    buf_auto_t text = BUF_INIT;
    struct bytes tag;
    struct json_cursor cursor = json_scan_array(tags);
    size_t count = 0, capacity = 0;
    bool is_valid = json_scan_string(host, &text);
    snapshot->host = mem_strdup(buf_text(&text));
    for (bool has_more = true; has_more; count++) {
        has_more =
            is_valid && json_scan_next(&cursor, &tag) && (is_valid = json_scan_string(tag, &text));
        MEM_GROW(snapshot->tags, count, capacity);
        snapshot->tags[count] = has_more ? mem_strdup(buf_text(&text)) : NULL;
    }
    return is_valid && !cursor.is_malformed;
}

static bool parse_snapshot(struct bytes json, struct snapshot_root *ret_root,
                           struct repository_snapshot *snapshot)
{
    enum { TIME, TREE, HOST, TAGS, SUMMARY, FIELDS_COUNT };
    static const char *const names[] = {"time", "tree", "hostname", "tags", "summary", NULL};
    static const char *const summary_names[] = {"backup_start", "total_bytes_processed",
                                                "data_added_packed", NULL};
    struct bytes fields[FIELDS_COUNT], summary[3];
    if (!json_scan_fields(json, names, fields) || !json_scan_id(fields[TREE], &ret_root->tree) ||
        !json_scan_time(fields[TIME], &ret_root->started))
        return false;
    snapshot->time_ms = rfc3339_to_ms(ret_root->started);
    if (json_scan_fields(fields[SUMMARY], summary_names, summary)) {
        (void)json_scan_time(summary[0], &ret_root->started);
        (void)json_scan_number(summary[1], &snapshot->size_bytes);
        (void)json_scan_number(summary[2], &snapshot->added_bytes);
    }
    return parse_labels(fields[HOST], fields[TAGS], snapshot);
}

/* The caller finishes `snapshot` even after a failure. */
static int read_snapshot(struct repository *repository, const struct id *id,
                         struct snapshot_root *ret_root, struct repository_snapshot *snapshot,
                         struct error *error)
{
    buf_auto_t json = BUF_INIT;
    int result = stored_read_document(repository, STORED_SNAPSHOT, id, &json, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND)
        error_set(error, ERROR_NOT_FOUND, "snapshot %.8s does not exist", id_text(id).text);
    if (result == 0 && !parse_snapshot(bytes_of_buf(&json), ret_root, snapshot))
        result = error_set(error, ERROR_CORRUPT, "snapshot %.8s is malformed", id_text(id).text);
    return result;
}

int snapshot_read_root(struct repository *repository, const struct id *id,
                       struct snapshot_root *ret_root, struct error *error)
{
    struct repository_snapshot snapshot = {.host = NULL};
    int result = read_snapshot(repository, id, ret_root, &snapshot, error);
    snapshot_fini(&snapshot);
    return result;
}

static int list_one(struct repository *repository, const struct stored_file *file,
                    struct repository_snapshots *snapshots, struct error *error)
{
    struct snapshot_root root;
    struct repository_snapshot snapshot = {.host = NULL};
    hex_encode(file->id.bytes, ID_BYTES, snapshot.id);
    if (read_snapshot(repository, &file->id, &root, &snapshot, error) == 0) {
        snapshots->items[snapshots->count++] = snapshot;
        return 0;
    }
    snapshot_fini(&snapshot);
    if (error->code != ERROR_CORRUPT)
        /* A snapshot that is not found has been deleted since the listing. */
        return error->code == ERROR_NOT_FOUND ? 0 : -1;
    struct repository_snapshot *damaged = &snapshots->damaged[snapshots->damaged_count++];
    *damaged = (struct repository_snapshot){
        .time_ms = file->modified_ms, .host = mem_strdup(""), .tags = MEM_NEW(char *)};
    memcpy(damaged->id, snapshot.id, sizeof(damaged->id));
    return 0;
}

static int compare_snapshots(const void *left, const void *right)
{
    const struct repository_snapshot *a = left, *b = right;
    return a->time_ms != b->time_ms ? compare_u64(a->time_ms, b->time_ms) : strcmp(a->id, b->id);
}

int repository_list(struct repository *repository, struct repository_snapshots *ret_snapshots,
                    struct error *error)
{
    struct stored_files files;
    int result = 0;
    if (stored_list(repository, STORED_SNAPSHOT, &files, error) < 0)
        return -1;
    struct repository_snapshots snapshots = {
        .items = MEM_NEW_ARRAY(struct repository_snapshot, files.count + 1),
        .damaged = MEM_NEW_ARRAY(struct repository_snapshot, files.count + 1)};
    for (size_t i = 0; i < files.count && result == 0; i++)
        result = list_one(repository, &files.items[i], &snapshots, error);
    stored_files_fini(&files);
    if (result < 0) {
        repository_snapshots_fini(&snapshots);
        return -1;
    }
    qsort(snapshots.items, snapshots.count, sizeof(*snapshots.items), compare_snapshots);
    *ret_snapshots = snapshots;
    return 0;
}

void repository_snapshots_fini(struct repository_snapshots *snapshots)
{
    for (size_t i = 0; i < snapshots->count; i++)
        snapshot_fini(&snapshots->items[i]);
    for (size_t i = 0; i < snapshots->damaged_count; i++)
        snapshot_fini(&snapshots->damaged[i]);
    mem_free(snapshots->items);
    mem_free(snapshots->damaged);
    *snapshots = (struct repository_snapshots){.items = NULL};
}

const char *repository_snapshot_tag(const struct repository_snapshot *snapshot, const char *key)
{
    for (char **tag = snapshot->tags; *tag != NULL; tag++)
        if (string_has_prefix(*tag, key) && (*tag)[strlen(key)] == '=')
            return *tag + strlen(key) + 1;
    return NULL;
}

int repository_forget(struct repository *repository, const char *const *ids, size_t ids_count,
                      struct error *error)
{
    struct id id;
    for (size_t i = 0; i < ids_count; i++)
        if (snapshot_parse_id(ids[i], &id, error) < 0)
            return -1;
    int result = ids_count > 0 ? repository_lock(repository, true, error) : 0;
    for (size_t i = 0; i < ids_count && result == 0; i++)
        if (snapshot_parse_id(ids[i], &id, error) < 0 ||
            repository_keep_alive(repository, error) < 0 ||
            stored_remove(repository, STORED_SNAPSHOT, &id, error) < 0)
            result = -1;
    repository_unlock(repository);
    return result;
}
