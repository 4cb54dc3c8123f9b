/* Fetches the results of a run from its workspace, and deletes the workspace. */
#include "src/cli/run/workspace.h"

#include <errno.h>
#include <string.h>

#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/workspace.h"
#include "src/cli/client/resource.h"
#include "src/cli/run/fetch.h"

#define RANKS_MAX 64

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

static struct fetch fetch_of(const struct workspace *workspace, const json_t *pvc)
{
    return (struct fetch){.cli = workspace->cli,
                          .source = {workspace->client,
                                     field_text(workspace->job, "metadata.namespace"),
                                     json_text(pvc)},
                          .owner_uid = field_text(workspace->job, "metadata.uid"),
                          .directory = workspace->directory};
}

void workspace_remember(const struct workspace *workspace)
{
    json_auto_t *claims = claims_of(workspace->job);
    JSON_ARRAY_FOREACH (claim, claims) {
        const struct fetch fetch = fetch_of(workspace, claim);
        if (fetch_save_record(&fetch, workspace->sent) < 0) {
            fprintf(workspace->cli->io.err,
                    "Warning: cannot record what was sent in ~/.local/state (%s), so a later "
                    "`shoal cp` will replace no file\n",
                    strerror(errno));
            return;
        }
    }
}

/* ---- Fetching */

static int fetch_rank(const struct fetch *fetch, struct results *results, struct error *error)
{
    json_auto_t *listing = NULL;
    if (volume_read_listing(&fetch->source, &listing, error) < 0)
        return -1;
    return results_are_listed(listing) && !fetch_may_receive(fetch, results)
               ? 0
               : fetch_listed(fetch, listing, results, error);
}

static int fetch_ranks(const struct workspace *workspace, struct destination *destination,
                       uint64_t size_bytes_max, enum workspace_state *ret_state,
                       struct error *error)
{
    json_auto_t *claims = claims_of(workspace->job), *lower_ranks = json_object();
    bool has_any = false, is_complete = true;
    JSON_ARRAY_FOREACH (claim, claims) {
        const struct fetch fetch = fetch_of(workspace, claim);
        json_auto_t *record = fetch_load_record(&fetch);
        if (record == NULL)
            record = workspace->sent != NULL ? json_copy(workspace->sent) : json_object();
        struct results results = {.destination = destination,
                                  .record = record,
                                  .spare_bytes = size_bytes_max,
                                  .lower_ranks = lower_ranks};
        const int result = fetch_rank(&fetch, &results, error);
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
    *ret_state = WORKSPACE_NEEDED;
    struct destination *destination = fetch_open_destination(
        workspace->cli, workspace->arguments, workspace->directory, &size_bytes_max, error);
    if (destination == NULL)
        return -1;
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
        const struct fetch fetch = fetch_of(workspace, claim);
        buf_auto_t path = BUF_INIT;
        resource_path(&model_kind_persistentvolumeclaim,
                      field_text(workspace->job, "metadata.namespace"), json_text(claim), &path);
        if (client_delete(workspace->client, buf_text(&path), error) < 0)
            return -1;
        fetch_delete_record(&fetch);
    }
    return 0;
}
