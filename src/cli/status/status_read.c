/* Reads the problems that the agent has found, and as much of the cluster as the user may see. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/status/quarantine.h"
#include "src/cli/status/status.h"

const struct model_kind_info *const status_kinds[STATUS_KINDS_COUNT] = {
    &model_kind_deployment,
    &model_kind_statefulset,
    &model_kind_daemonset,
    &model_kind_replicaset,
    &model_kind_replicationcontroller,
    &model_kind_persistentvolumeclaim,
    &model_kind_job,
    &model_kind_ingress,
    &model_kind_service};

bool status_is_revision(const struct model_kind_info *kind, const json_t *workload)
{
    return kind->revision_label != NULL && field_at(workload, "metadata.ownerReferences") != NULL;
}

long long status_desired_count(const struct model_kind_info *kind, const json_t *workload)
{
    const char *path = kind->runs_per_node ? "status.desiredNumberScheduled" : "spec.replicas";
    return (long long)(field_number(workload, path, 1) -
                       field_number(workload, "status.completedReplicas", 0));
}

long long status_ready_count(const struct model_kind_info *kind, const json_t *workload)
{
    const char *path = kind->runs_per_node ? "status.numberReady" : "status.readyReplicas";
    return (long long)field_number(workload, path, 0);
}

/* ---- Requests */

/* Turns the denial of a request into a success. A credential that is not valid at all has already
 * failed the first request. */
static int unless_denied(struct status *status, int result, struct error *error)
{
    if (result == 0 || error->code != ERROR_DENIED)
        return result;
    status->is_partial = true;
    *error = ERROR_INIT;
    return 0;
}

static int read_report(struct status *status, struct client *client, const char *namespace_name,
                       struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_append_text(&path, "/shoal/v1/problems");
    percent_append(&path, "?namespace=", namespace_name);
    int result = client_get(client, buf_text(&path), &status->report, error);
    if (result < 0)
        return -1;
    status->namespace_name =
        namespace_name != NULL ? namespace_name : field_text(status->report, "namespace");
    return 0;
}

static int read_nodes(struct status *status, struct client *client, struct error *error)
{
    int result = client_get(client, "/shoal/v1/gossip", &status->gossip, error);
    if (unless_denied(status, result, error) < 0)
        return -1;
    result = resource_list(client, &model_kind_node, NULL, &status->nodes, error);
    if (unless_denied(status, result, error) < 0)
        return -1;
    return unless_denied(status, quarantine_read(client, &status->quarantines, error), error);
}

static int read_queue(struct status *status, struct client *client, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    buf_append_text(&path, "/shoal/v1/queue");
    percent_append(&path, "?namespace=", status->namespace_name);
    if (client_get(client, buf_text(&path), &status->queue, error) < 0 &&
        error->code != ERROR_NOT_FOUND && error->code != ERROR_DENIED)
        return -1;
    *error = ERROR_INIT; /* An older agent does not have the path. */
    return 0;
}

/* Lists a kind. A user who may not list it in all namespaces may still have a binding in
 * `fallback`. */
static int read_objects(struct status *status, struct client *client,
                        const struct model_kind_info *kind, const char *fallback, const char *query,
                        json_t **ret_list, struct error *error)
{
    const char *namespace_name = status->namespace_name[0] != '\0' ? status->namespace_name : NULL;
    /* The request would block instead of showing that the node has no state yet. */
    if (json_is_false(json_object_get(status->gossip, "hasState"))) {
        *ret_list = json_array();
        return 0;
    }
    int result = resource_select(client, kind, namespace_name, query, ret_list, error);
    if (result < 0 && namespace_name == NULL && unless_denied(status, result, error) == 0)
        result = resource_select(client, kind, fallback, query, ret_list, error);
    return unless_denied(status, result, error);
}

/* ---- Problems */

static void take_report(struct status *status)
{
    JSON_ARRAY_FOREACH (item, json_object_get(status->report, "items")) {
        const json_t *details = json_object_get(item, "details");
        const char *severity = field_text(item, "severity");
        struct problems *section = string_equal(severity, "note")      ? &status->notes
                                   : string_equal(severity, "warning") ? &status->warnings
                                                                       : &status->problems;
        status->has_failure |= section == &status->problems && !field_true(item, "routine");
        JSON_ARRAY_FOREACH (detail, details)
            problems_add(section, detail);
    }
}

int status_read(struct status *status, struct client *client, const struct cli_arguments *arguments,
                struct error *error)
{
    const char *fallback = resource_namespace(arguments);
    const bool needs_all =
        cli_value(arguments, "output") != NULL && !cli_flag(arguments, "problems", false);
    const char *query = needs_all ? "" : "summary=true&";
    if (read_report(status, client, cli_value(arguments, "namespace"), error) < 0 ||
        (status->namespace_name[0] == '\0' && read_nodes(status, client, error) < 0))
        return -1;
    for (size_t i = 0; i < (needs_all ? STATUS_KINDS_COUNT : STATUS_SHOWN_KINDS_COUNT); i++) {
        json_t *list = NULL;
        if (read_objects(status, client, status_kinds[i], fallback,
                         i < STATUS_WORKLOAD_KINDS_COUNT ? query : "", &list, error) < 0)
            return -1;
        json_object_set_new(status->lists, status_kinds[i]->plural, list);
    }
    if (read_objects(status, client, &model_kind_pod, fallback, query, &status->pods, error) < 0 ||
        read_queue(status, client, error) < 0)
        return -1;
    take_report(status);
    return 0;
}

void status_fini(struct status *status)
{
    json_decref(status->report);
    json_decref(status->gossip);
    json_decref(status->nodes);
    json_decref(status->lists);
    json_decref(status->pods);
    json_decref(status->quarantines);
    json_decref(status->queue);
    problems_fini(&status->problems);
    problems_fini(&status->warnings);
    problems_fini(&status->notes);
}
