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
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "model/units/timestamp.h"
#include "src/cli/client/resource.h"
#include "src/cli/run/result_download.h"
#include "src/cli/run/suggested_commands.h"

#define RANKS_MAX 64
/* Follows the hash in MODEL_ANNOTATION_RUN_RETURNED if some of the files were omitted. */
#define OMISSIONS_SUFFIX "-with-omissions"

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

json_t *workspace_claims(const json_t *job)
{
    json_t *names = json_array();
    const int64_t count =
        workspace_mount_path(job) != NULL ? field_number(job, "spec.completions", 1) : 0;
    for (int i = 0; i < count && i < RANKS_MAX; i++)
        json_array_append_new(names, json_sprintf(MODEL_WORKSPACE_VOLUME "-%s-%d",
                                                  field_text(job, "metadata.name"), i));
    return names;
}

int64_t workspace_created_s(const json_t *job)
{
    wall_ms_t created_wall_ms = 0;
    (void)timestamp_parse(field_text(job, "metadata.creationTimestamp"), &created_wall_ms);
    return (int64_t)(created_wall_ms / 1000);
}

/* 0.4.0 has recorded only the login name, and so does a dry run, which contacts no cluster. */
bool workspace_is_own_run(const struct cli *cli, const char *owner, const json_t *job)
{
    const char *recorded = json_text(
        json_object_get(field_at(job, "metadata.annotations"), MODEL_ANNOTATION_RUN_USER));
    return string_equal(recorded, owner) ||
           string_equal(recorded, string_or_empty(cli->io.environment("USER")));
}

/* ---- What was sent */

static bool sent_path(const struct workspace *workspace, struct buf *path)
{
    json_auto_t *claims = workspace_claims(workspace->job);
    MEM_AUTO char *real = realpath(workspace->directory, NULL);
    buf_auto_t key = BUF_INIT;
    char name[32];
    if (real == NULL)
        return false;
    buf_printf(&key, "%s %s %s", field_text(workspace->job, "metadata.uid"),
               json_text(json_array_get(claims, 0)), real);
    TEXT_FORMAT(name, "%016" PRIx64 ".json", hash64(key.data, key.size_bytes, 0));
    return local_records_path(workspace->cli->io.environment, name, path);
}

void workspace_remember(const struct workspace *workspace)
{
    buf_auto_t path = BUF_INIT;
    if (json_object_size(workspace->sent) == 0)
        return;
    MEM_AUTO char *text = json_dump_text(workspace->sent, JSON_COMPACT);
    if (!sent_path(workspace, &path) || local_records_write(buf_text(&path), text) < 0)
        fprintf(workspace->cli->io.err,
                "Warning: cannot record what was sent in ~/.local/state (%s), so a later "
                "`shoal cp` or run will replace no file\n",
                strerror(errno));
}

/* Returns a new reference, or NULL if the directory has not sent anything to this run. */
static json_t *recall_sent(const struct workspace *workspace)
{
    buf_auto_t path = BUF_INIT;
    if (workspace->sent != NULL)
        return json_incref(workspace->sent);
    return sent_path(workspace, &path) ? json_load_file(buf_text(&path), 0, NULL) : NULL;
}

/* ---- Fetching */

/* Returns a new string that changes with the name, size or time of any file, in whichever order
 * they are listed. */
static json_t *hash_listing(const json_t *listing)
{
    uint64_t sum = 0;
    JSON_ARRAY_FOREACH (item, field_at(listing, "items")) {
        const int64_t numbers[] = {field_number(item, "sizeBytes", 0),
                                   field_number(item, "modifiedMs", 0)};
        if (results_may_include(item))
            sum += hash64_string(field_text(item, "path"), hash64(numbers, sizeof(numbers), 0));
    }
    return json_sprintf("%016" PRIx64, sum);
}

/* A home or system directory gets no results, so they go to a new one. */
const char *workspace_fetch_command(const struct workspace *workspace)
{
    const char *name = field_text(workspace->job, "metadata.name");
    const bool is_home =
        workspace_check_directory(workspace->cli, workspace->directory, &ERROR_INIT) < 0;
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "%s job/%s:",
               advice_command(workspace->cli, workspace->arguments, "cp",
                              field_text(workspace->job, "metadata.namespace")),
               name);
    advice_add_word(&line, is_home ? name : workspace->directory);
    return cli_keep(workspace->cli, "%s", buf_text(&line));
}

static int fetch_rank(const struct workspace *workspace, const char *pvc, struct results *results,
                      struct error *error)
{
    const struct fetch fetch = {
        .cli = workspace->cli,
        .arguments = workspace->arguments,
        .source = {workspace->client, field_text(workspace->job, "metadata.namespace"), pvc},
        .owner_uid = field_text(workspace->job, "metadata.uid"),
        .directory = workspace->directory,
        .command = workspace_fetch_command(workspace)};
    json_auto_t *listing = NULL;
    if (volume_read_listing(&fetch.source, &listing, error) < 0)
        return -1;
    json_object_set_new(workspace->fetched, pvc, hash_listing(listing));
    if (!results_are_listed(results, listing))
        return 0;
    if (fetch_may_receive(&fetch, results))
        return fetch_listed(&fetch, listing, results, error);
    fprintf(workspace->cli->io.err, "To fetch the results, run: %s\n", fetch.command);
    return 0;
}

static int fetch_ranks(const struct workspace *workspace, struct destination *destination,
                       uint64_t size_bytes_max, enum workspace_state *ret_state,
                       struct error *error)
{
    json_auto_t *claims = workspace_claims(workspace->job), *sent = recall_sent(workspace),
                *written = json_object();
    bool is_current = true, is_complete = true;
    JSON_ARRAY_FOREACH (claim, claims) {
        struct results results = {.destination = destination,
                                  .sent = sent,
                                  .spare_bytes = size_bytes_max,
                                  .lower_ranks = written,
                                  .run_created_s = workspace_created_s(workspace->job),
                                  .spares_later_runs = workspace->sent == NULL};
        const int result = fetch_rank(workspace, json_text(claim), &results, error);
        json_object_update(written, results.written);
        size_bytes_max = results.spare_bytes;
        is_current &= results_are_current(&results);
        is_complete &= results_are_complete(&results);
        results_fini(&results);
        if (result < 0)
            return error_prefix(error, "cannot fetch the results in %s", json_text(claim));
    }
    if (!is_complete)
        *ret_state = is_current ? WORKSPACE_DIVERGED : WORKSPACE_NEEDED;
    else if (destination_has_omitted(destination))
        *ret_state = WORKSPACE_FILTERED;
    else
        *ret_state = json_object_size(written) > 0 ? WORKSPACE_RETURNED : WORKSPACE_UNUSED;
    return 0;
}

int workspace_fetch(const struct workspace *workspace, uint64_t size_bytes_max,
                    enum workspace_state *ret_state, struct error *error)
{
    *ret_state = WORKSPACE_NEEDED;
    struct destination *destination = fetch_open_destination(
        workspace->cli, workspace->arguments, workspace->directory, &size_bytes_max, error);
    if (destination == NULL)
        return -1;
    const int result = fetch_ranks(workspace, destination, size_bytes_max, ret_state, error);
    if (destination_print_omissions(destination, workspace->cli->io.err))
        fprintf(workspace->cli->io.err,
                "While the Job exists, you can name such a file: %s job/%s:%s/PATH "
                "DESTINATION\n",
                advice_command(workspace->cli, workspace->arguments, "cp",
                               field_text(workspace->job, "metadata.namespace")),
                field_text(workspace->job, "metadata.name"), workspace_mount_path(workspace->job));
    destination_free(destination);
    return result;
}

/* ---- The end */

static json_t *references_to(const json_t *owner)
{
    return json_pack("[{s:s, s:s, s:s, s:s}]", "apiVersion", field_text(owner, "apiVersion"),
                     "kind", field_text(owner, "kind"), "name", field_text(owner, "metadata.name"),
                     "uid", field_text(owner, "metadata.uid"));
}

/* Takes ownership of `metadata`. The object is in the namespace of `neighbor`. */
static int patch_metadata(struct client *client, const struct model_kind_info *kind,
                          const char *name, const json_t *neighbor, json_t *metadata,
                          struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *patch = json_pack("{s:o}", "metadata", metadata);
    MEM_AUTO char *text = json_dump_text(patch, JSON_COMPACT);
    resource_path(kind, field_text(neighbor, "metadata.namespace"), name, &path);
    return client_patch(client, buf_text(&path), text, error);
}

int workspace_set_owner(struct client *client, const struct model_kind_info *kind, const char *name,
                        const json_t *owner, struct error *error)
{
    return patch_metadata(client, kind, name, owner,
                          json_pack("{s:o}", "ownerReferences", references_to(owner)), error);
}

int workspace_release(const struct workspace *workspace, enum workspace_state state,
                      bool has_finished, struct error *error)
{
    JSON_OBJECT_FOREACH (pvc, hash, workspace->fetched) {
        json_t *metadata =
            json_pack("{s:{s:s+}, s:o*}", "annotations", MODEL_ANNOTATION_RUN_RETURNED,
                      json_text(hash), state == WORKSPACE_FILTERED ? OMISSIONS_SUFFIX : "",
                      "ownerReferences", has_finished ? references_to(workspace->job) : NULL);
        if (patch_metadata(workspace->client, &model_kind_persistentvolumeclaim, pvc,
                           workspace->job, metadata, error) < 0)
            return -1;
    }
    return 0;
}

bool workspace_has_returned(struct client *client, const json_t *pvc, bool accepts_omissions)
{
    const struct volume_source source = {client, field_text(pvc, "metadata.namespace"),
                                         field_text(pvc, "metadata.name")};
    const char *returned = json_text(
        json_object_get(field_at(pvc, "metadata.annotations"), MODEL_ANNOTATION_RUN_RETURNED));
    json_auto_t *listing = NULL;
    if (string_equal(field_text(pvc, "status.phase"), "Pending")) /* No pod has ever had it. */
        return true;
    if (volume_read_listing(&source, &listing, &ERROR_INIT) < 0 ||
        field_true(listing, "incomplete"))
        return false;
    json_auto_t *hash = hash_listing(listing);
    return !results_are_listed(&(struct results){}, listing) ||
           string_equal(returned, json_text(hash)) ||
           (accepts_omissions && string_has_prefix(returned, json_text(hash)));
}

int workspace_delete(const struct workspace *workspace, struct error *error)
{
    json_auto_t *claims = workspace_claims(workspace->job);
    JSON_ARRAY_FOREACH (claim, claims) {
        buf_auto_t path = BUF_INIT;
        resource_path(&model_kind_persistentvolumeclaim,
                      field_text(workspace->job, "metadata.namespace"), json_text(claim), &path);
        if (client_delete(workspace->client, buf_text(&path), error) < 0)
            return -1;
    }
    buf_auto_t record = BUF_INIT;
    if (sent_path(workspace, &record))
        (void)unlink(buf_text(&record));
    return 0;
}
