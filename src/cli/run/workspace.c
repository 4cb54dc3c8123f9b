/* Fetches the results of a run from its workspace, and deletes the workspace. */
#include "src/cli/run/workspace.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "model/units/display.h"
#include "os/space.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"
#include "src/cli/run/results.h"
#include "src/cli/volumes/volume_read.h"

#define RANKS_MAX       64
#define BATCH_BYTES_MAX ((size_t)64 << 10) /* Of the names in one request. */
#define PATHS_SHOWN_MAX 10

/* ---- The Job */

const char *workspace_mount_path(const json_t *job)
{
    const json_t *container = json_array_get(field_at(job, "spec.template.spec.containers"), 0);
    const json_t *mount =
        field_find(field_at(container, "volumeMounts"), "name", MODEL_WORKSPACE_VOLUME);
    return mount != NULL &&
                   json_object_get(field_at(job, "metadata.labels"), MODEL_LABEL_RUN_JOB) != NULL
               ? field_text(mount, "mountPath")
               : NULL;
}

/* Returns a new array with the name of each rank's PVC. */
static json_t *claims_of(const json_t *job)
{
    json_t *names = json_array();
    const int64_t count =
        workspace_mount_path(job) != NULL ? field_number(job, "spec.completions", 1) : 0;
    for (int i = 0; i < count && i < RANKS_MAX; i++)
        json_array_append_new(names, json_sprintf(MODEL_WORKSPACE_VOLUME "-%s-%d",
                                                  field_text(job, "metadata.name"), i));
    return names;
}

/* ---- Records. They are on this computer, because a pod could forge one in its workspace. */

/* A record is valid for one rank of one Job, and for one directory. */
static bool record_path(const struct workspace *workspace, const char *pvc, struct buf *path)
{
    MEM_AUTO char *real = realpath(workspace->directory, NULL);
    buf_auto_t key = BUF_INIT;
    char name[32];
    if (real == NULL)
        return false;
    buf_printf(&key, "%s %s %s", field_text(workspace->job, "metadata.uid"), pvc, real);
    TEXT_FORMAT(name, "%016" PRIx64 ".json", hash64(key.data, key.size_bytes, 0));
    return local_records_path(workspace->cli->io.environment, name, path);
}

static int save_record(const struct workspace *workspace, const char *pvc, const json_t *record)
{
    buf_auto_t path = BUF_INIT;
    if (json_object_size(record) == 0)
        return 0;
    if (!record_path(workspace, pvc, &path))
        return -1;
    local_records_prune(workspace->cli->io.environment,
                        (int64_t)(workspace->cli->io.now_wall_ms() / 1000));
    MEM_AUTO char *text = json_dump_text(record, JSON_COMPACT);
    return local_records_write(buf_text(&path), text);
}

/* Returns a new record, which may be empty. */
static json_t *load_record(const struct workspace *workspace, const char *pvc)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *stored =
        record_path(workspace, pvc, &path) ? json_load_file(buf_text(&path), 0, NULL) : NULL;
    if (json_is_object(stored))
        return json_incref(stored);
    return workspace->sent != NULL ? json_copy(workspace->sent) : json_object();
}

void workspace_remember(const struct workspace *workspace)
{
    json_auto_t *claims = claims_of(workspace->job);
    JSON_ARRAY_FOREACH (claim, claims)
        if (save_record(workspace, json_text(claim), workspace->sent) < 0) {
            fprintf(workspace->cli->io.err,
                    "Warning: cannot record what was sent in ~/.local/state (%s), so a later "
                    "`shoal cp` will replace no file\n",
                    strerror(errno));
            return;
        }
}

/* ---- Fetching */

static int consume_results(void *user, int in_fd, struct error *error)
{
    return results_receive(user, in_fd, error);
}

static int request_wanted(const struct workspace *workspace, const struct volume_source *source,
                          struct results *results, struct error *error)
{
    json_auto_t *batch = json_object();
    size_t batch_bytes = 0, left = json_object_size(results->wanted);
    JSON_OBJECT_FOREACH (path, unless, results->wanted) {
        json_object_set(batch, path, unless);
        batch_bytes += strlen(path) + strlen(json_text(unless));
        if (--left > 0 && batch_bytes < BATCH_BYTES_MAX)
            continue;
        output_progress(workspace->cli, "%s: fetching results", source->pvc);
        const int result = volume_read_files(source, "", batch, consume_results, results, error);
        output_progress_end(workspace->cli);
        if (result < 0)
            return -1;
        json_object_clear(batch);
        batch_bytes = 0;
    }
    return 0;
}

static void print_received(FILE *err, const struct results *results)
{
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    const size_t count = json_array_size(results->received);
    for (size_t i = 0; i < count && i < PATHS_SHOWN_MAX; i++) {
        buf_append_text(&text, i > 0 ? ", " : "");
        output_plain(&text, json_text(json_array_get(results->received, i)));
    }
    if (count > PATHS_SHOWN_MAX)
        buf_printf(&text, " and %zu more", count - PATHS_SHOWN_MAX);
    if (count > 0)
        fprintf(err, "Received %s (%sB)\n", buf_text(&text),
                model_amount_bytes(results->received_bytes, size));
}

static void print_left(FILE *err, const struct volume_source *source, const struct results *results)
{
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX];
    size_t count = 0;
    JSON_OBJECT_FOREACH (path, reason, results->rejected) {
        buf_auto_t name = BUF_INIT;
        output_plain(&name, path);
        if (++count <= PATHS_SHOWN_MAX)
            fprintf(err, "Not received: %s: %s\n", buf_text(&name), json_text(reason));
    }
    if (count > PATHS_SHOWN_MAX)
        fprintf(err, "Not received: %zu more files\n", count - PATHS_SHOWN_MAX);
    if (count > 0)
        fprintf(err, "To get them elsewhere, run: shoal cp -n %s pvc/%s:/ ../%s\n",
                source->namespace_name, source->pvc, source->pvc);
    if (results->deferred_count > 0)
        fprintf(err, "Not received because of their size: %zu file%s (%sB)\n",
                results->deferred_count, results->deferred_count > 1 ? "s" : "",
                model_amount_bytes(results->deferred_bytes, size));
}

static int fetch_rank(const struct workspace *workspace, const char *pvc, struct results *results,
                      struct error *error)
{
    const struct volume_source source = {workspace->client,
                                         field_text(workspace->job, "metadata.namespace"), pvc};
    struct error refusal = ERROR_INIT;
    json_auto_t *listing = NULL;
    if (volume_read_listing(&source, &listing, error) < 0)
        return -1;
    if (results_are_listed(listing) &&
        workspace_check_directory(workspace->cli, workspace->directory, &refusal) < 0) {
        fprintf(workspace->cli->io.err, "Not received: %s\n", refusal.message);
        results->is_incomplete = true;
        return 0;
    }
    results_plan(results, listing);
    const int result = request_wanted(workspace, &source, results, error);
    if (results->has_any)
        (void)save_record(workspace, pvc, results->record);
    print_received(workspace->cli->io.err, results);
    print_left(workspace->cli->io.err, &source, results);
    if (field_true(listing, "incomplete"))
        fprintf(workspace->cli->io.err,
                "Not all files could be listed. To copy everything, run: shoal cp -n %s pvc/%s:/ "
                "../%s\n",
                source.namespace_name, pvc, pvc);
    return result;
}

static int fetch_ranks(const struct workspace *workspace, struct destination *destination,
                       uint64_t size_bytes_max, enum workspace_state *ret_state,
                       struct error *error)
{
    json_auto_t *claims = claims_of(workspace->job), *lower_ranks = json_object();
    bool has_any = false, is_complete = true;
    JSON_ARRAY_FOREACH (claim, claims) {
        json_auto_t *record = load_record(workspace, json_text(claim));
        struct results results = {.destination = destination,
                                  .record = record,
                                  .spare_bytes = size_bytes_max,
                                  .lower_ranks = lower_ranks};
        const int result = fetch_rank(workspace, json_text(claim), &results, error);
        JSON_OBJECT_FOREACH (path, version, record)
            if (!field_true(version, "sent"))
                json_object_set(lower_ranks, path, version);
        size_bytes_max = results.spare_bytes;
        has_any |= results.has_any;
        is_complete &= results_are_complete(&results);
        results_fini(&results);
        if (result < 0)
            return error_prefix(error, "cannot fetch the results in %s", json_text(claim));
    }
    if (is_complete && destination_has_omitted(destination))
        *ret_state = WORKSPACE_FILTERED;
    else if (is_complete)
        *ret_state = has_any ? WORKSPACE_RETURNED : WORKSPACE_UNUSED;
    return 0;
}

int workspace_fetch(const struct workspace *workspace, uint64_t size_bytes_max,
                    enum workspace_state *ret_state, struct error *error)
{
    const struct destination_options options = {.environment = workspace->cli->io.environment,
                                                .kubeconfig =
                                                    cli_value(workspace->arguments, "kubeconfig")};
    struct space disk;
    *ret_state = WORKSPACE_NEEDED;
    struct destination *destination = destination_open(workspace->directory, &options, error);
    if (destination == NULL)
        return -1;
    if (space_of_fd(destination_fd(destination), &disk) == 0 && disk.total_bytes > 0)
        size_bytes_max = min_u64(size_bytes_max, space_available_bytes(&disk, SPACE_LAST));
    const int result = fetch_ranks(workspace, destination, size_bytes_max, ret_state, error);
    if (destination_print_omissions(destination, workspace->cli->io.err))
        fprintf(workspace->cli->io.err,
                "While the Job exists, you can name such a file: shoal cp -n %s job/%s:%s/PATH "
                "DESTINATION\n",
                field_text(workspace->job, "metadata.namespace"),
                field_text(workspace->job, "metadata.name"), workspace_mount_path(workspace->job));
    destination_free(destination);
    return result;
}

/* ---- The end */

int workspace_set_owner(struct client *client, const struct model_kind_info *kind, const char *name,
                        const json_t *owner, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *patch =
        json_pack("{s:{s:[{s:s, s:s, s:s, s:s}]}}", "metadata", "ownerReferences", "apiVersion",
                  field_text(owner, "apiVersion"), "kind", field_text(owner, "kind"), "name",
                  field_text(owner, "metadata.name"), "uid", field_text(owner, "metadata.uid"));
    MEM_AUTO char *text = json_dump_text(patch, JSON_COMPACT);
    resource_path(kind, field_text(owner, "metadata.namespace"), name, &path);
    return client_patch(client, buf_text(&path), text, error);
}

int workspace_release(const struct workspace *workspace, struct error *error)
{
    json_auto_t *claims = claims_of(workspace->job);
    JSON_ARRAY_FOREACH (claim, claims)
        if (workspace_set_owner(workspace->client, &model_kind_persistentvolumeclaim,
                                json_text(claim), workspace->job, error) < 0)
            return -1;
    return 0;
}

int workspace_delete(const struct workspace *workspace, struct error *error)
{
    json_auto_t *claims = claims_of(workspace->job);
    JSON_ARRAY_FOREACH (claim, claims) {
        buf_auto_t path = BUF_INIT, record = BUF_INIT;
        resource_path(&model_kind_persistentvolumeclaim,
                      field_text(workspace->job, "metadata.namespace"), json_text(claim), &path);
        if (client_delete(workspace->client, buf_text(&path), error) < 0)
            return -1;
        if (record_path(workspace, json_text(claim), &record))
            (void)unlink(buf_text(&record));
    }
    return 0;
}
