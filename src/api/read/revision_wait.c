/* Delays a list of revisions until it has those of the latest change.
 *
 * `kubectl rollout undo` reads the workload, lists the revisions that its selector matches, and
 * restores the second newest. Without the revision of the current template, it would go back one
 * step too far. In Kubernetes, that revision follows within milliseconds. Here it may come from
 * another node by gossip, whereas the workload itself has been fetched (`pending_fetch_workload`).
 */
#include "model/kube/shoal.h"
#include "shoal/durability.h"
#include "shoal/revisions.h"
#include "src/api/read/read.h"

/* Outlasts the replacement of the node that writes the revisions, if that has failed. */
#define REVISION_WAIT_MS 6000
#define REVISION_POLL_MS 50
/* A revision that is still missing after this long is not on its way. It may have been deleted, or
 * the store may be full. */
#define RECENT_MS 30000
/* Bounds the work for one request while very many workloads are written. */
#define EXAMINED_MAX 256

static bool is_selected(const struct view *view, const struct store_object *workload)
{
    const struct kube_workload_parts_spec *spec = KUBE_OF(workload_parts, workload)->spec;
    json_auto_t *template = json_pack("{s:{s:o}}", "metadata", "labels",
                                      model_pairs_json(&spec->template->metadata->labels));
    return model_query_matches(&view->query, template);
}

/* Returns a recently written workload whose revisions the list selects but lacks, or NULL. */
static const struct store_object *find_unrecorded(struct api *api, const char *namespace_name,
                                                  const struct view *view)
{
    const struct core *core = api->host.core;
    const struct instant now = api_now(api);
    size_t examined_count = 0;
    MODEL_KINDS_FOREACH (kind) {
        if (kind->revisions != view->kind)
            continue;
        CORE_OBJECTS_FOREACH (workload, core, MODEL_KEY_PREFIX(kind, namespace_name),
                              .is_unverified = true) {
            if (store_written_wall_ms(core_store(core), now, workload->version.hlc) + RECENT_MS <
                now.wall_ms)
                continue;
            if (examined_count++ == EXAMINED_MAX)
                return NULL;
            core_verify_body(core, workload->body);
            if (is_selected(view, workload) && core_lacks_revision(core, workload))
                return workload;
        }
    }
    return NULL;
}

static void retry(void *state)
{
    request_restart(*(struct api_request **)state);
}

bool revision_wait(struct api_request *request, const struct resource_path *path,
                   const struct view *view)
{
    if (view->query.labels_count == 0 || path->namespace_name[0] == '\0')
        return false;
    const struct store_object *workload = find_unrecorded(request->api, path->namespace_name, view);
    const boot_ms_t now_boot_ms = api_now(request->api).boot_ms;
    if (workload == NULL)
        return false;
    if (now_boot_ms >= request->began_boot_ms + REVISION_WAIT_MS) {
        buf_auto_t text = BUF_INIT;
        buf_printf(&text, "the latest revisions of %s may be missing from this list",
                   model_key_name(workload->key));
        respond_warning(request, buf_text(&text));
        return false;
    }
    struct api_request **state = request_suspend(
        request, sizeof(*state),
        (struct pending){.due = retry, .due_boot_ms = now_boot_ms + REVISION_POLL_MS});
    *state = request;
    return true;
}
