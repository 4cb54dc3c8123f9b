/* Reverts a failed `up` (docs/adr/0167). It returns to the objects that it found in the cluster,
 * not to a revision: those are what ran, whoever deployed or edited them. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "model/object/implied_defaults.h"
#include "model/object/revision.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/stopping.h"
#include "src/cli/project/up.h"
#include "src/cli/workloads/rollout.h"

/* A short --timeout limits the wait for the new version, but must not cut this short. */
#define TIMEOUT_MIN_MS 120000
#define TIMEOUT_MIN    "2m"

struct reversal {
    const struct up *failed;
    const json_t *recorded; /* The snapshot of the revision that worked before; may be NULL. */
    json_t *current;        /* The project's objects after the failure. */
    /* The manifests of all earlier workloads, and of the other objects to restore. */
    json_t *snapshot;
    json_t *changed; /* The manifests to restore. */
    json_t *added;   /* The objects to delete. */
    bool keeps_keys; /* A route keeps the token or keys of the failed run. */
};

/* Volumes stay, and so do the versions of ConfigMaps and Secrets. Restoring a Job would run it. */
static bool is_revertible(const json_t *object)
{
    const struct model_kind_info *kind = project_kind(object);
    return !kind->holds_data && !kind->owns_volume_data && !kind->runs_to_completion &&
           field_at(object, "metadata.deletionTimestamp") == NULL;
}

/* Returns true if restoring the Deployment would repeat a command that has ended, before the failed
 * run or during it. */
static bool has_ended(const struct up *up, const json_t *object)
{
    const struct up_service *service = up_service_of(up, object);
    return (stopping_has_exits(object) && field_number(object, "status.readyReplicas", 0) == 0) ||
           (service != NULL && service->has_old_exit && compose_is_workload(project_kind(object)));
}

/* Returns true if the workload's service is a Job among the `objects`. Since a Job is neither
 * restored nor deleted, the service would otherwise be left with both workloads, or with none. */
static bool is_job_in(const json_t *objects, const json_t *workload)
{
    JSON_ARRAY_FOREACH (other, objects)
        if (project_kind(other)->runs_to_completion && project_is_same_service(other, workload))
            return true;
    return false;
}

static bool has_ready_service(const json_t *objects)
{
    bool has_any = false;
    JSON_ARRAY_FOREACH (object, objects)
        has_any |= is_revertible(object) && (field_number(object, "status.readyReplicas", 0) > 0 ||
                                             field_number(object, "status.numberReady", 0) > 0);
    return has_any;
}

/* Returns a new manifest for a live object. It leaves out the annotations that others maintain. */
static json_t *manifest_of(const json_t *live)
{
    json_t *manifest = json_pack("{s:s, s:s, s:{s:s, s:o*, s:o}, s:o*}", "apiVersion",
                                 field_text(live, "apiVersion"), "kind", field_text(live, "kind"),
                                 "metadata", "name", project_name(live), "labels",
                                 json_deep_copy(field_at(live, "metadata.labels")), "annotations",
                                 json_object(), "spec", json_deep_copy(field_at(live, "spec")));
    json_t *annotations = field_at(manifest, "metadata.annotations");
    json_t *pod = field_at(compose_pod_template(manifest), "metadata");
    json_object_update(annotations, field_at(live, "metadata.annotations"));
    json_object_del(annotations, MODEL_ANNOTATION_REVISION);
    json_object_del(annotations, MODEL_ANNOTATION_TEMPLATE_GENERATION);
    json_object_del(annotations, ROLLOUT_ANNOTATION_REVERTED);
    json_object_del(json_object_get(pod, "annotations"), UP_ANNOTATION_RESTARTED);
    if (json_object_size(json_object_get(pod, "annotations")) == 0)
        json_object_del(pod, "annotations");
    if (json_object_size(annotations) == 0)
        json_object_del(json_object_get(manifest, "metadata"), "annotations");
    return manifest;
}

static const char *image_of(const json_t *workload)
{
    return field_text(
        json_array_get(field_at(compose_pod_template(workload), "spec.containers"), 0), "image");
}

/* A new image that has become ready may have upgraded its data, which the old one may be unable to
 * read. One that has not run, as in a scheduled or sleeping service, cannot have. */
static bool must_stay(const struct up_service *service, const json_t *before)
{
    const json_t *workload = service->compose->workload, *old = project_find(before, workload);
    return service->stage == UP_READY && service->has_run && old != NULL && is_revertible(old) &&
           up_writes_data(workload) && !string_equal(image_of(old), image_of(workload));
}

/* Returns true if the failed run was to apply the object, and that is to be undone. A service that
 * stays keeps its ports, but its policy must admit the earlier clients. The policy of a skipped
 * service may have got other peers. */
static bool is_applied_in_vain(const struct up *up, const json_t *before, const json_t *object)
{
    const json_t *manifest = project_find(up->project.compose->objects, object);
    if (project_is_policy_kind(project_kind(object)))
        return manifest != NULL || project_find(before, object) != NULL;
    if (manifest == NULL || !up_is_selected(up, manifest))
        return false;
    const struct up_service *service = up_service_of(up, manifest);
    return service == NULL || !must_stay(service, before);
}

static void plan_object(struct reversal *reversal, const json_t *before, const json_t *old,
                        bool is_involved)
{
    const json_t *live = project_find(reversal->current, old);
    json_auto_t *manifest = manifest_of(old), *now = live != NULL ? manifest_of(live) : NULL;
    /* The count is the autoscaler's. Applying its 0 would turn the service off. */
    if (field_find(before, "spec.scaleTargetRef.name", project_name(old)) != NULL) {
        json_object_del(field_at(manifest, "spec"), "replicas");
        json_object_del(field_at(now, "spec"), "replicas");
    }
    json_auto_t *restored = json_pack("[O]", manifest),
                *states = json_pack("[O]", reversal->current);
    reversal->keeps_keys |= is_involved && route_keys_keep(restored, states);
    bool is_changed = is_involved && !json_equal(manifest, now);
    char key[24];
    TEXT_FORMAT(key, "%zu", json_object_size(reversal->snapshot));
    if (is_changed)
        json_array_append(reversal->changed, manifest);
    /* A service without a health check is ready before it listens, so its ports must be known. */
    json_auto_t *recorded_key = compose_snapshot_key(old);
    const json_t *entry =
        is_changed ? json_object_get(reversal->recorded, json_text(recorded_key)) : NULL;
    if (is_changed || compose_is_workload(project_kind(old)))
        json_object_set_new(reversal->snapshot, key,
                            json_pack("{s:s, s:O*, s:O}", "service",
                                      project_service_name(&reversal->failed->project, old),
                                      "endpoints", field_at(entry, "endpoints"), "object",
                                      manifest));
}

static void plan(struct reversal *reversal, const json_t *before, const json_t *orphans)
{
    JSON_ARRAY_FOREACH (object, before) {
        if (is_revertible(object) && !has_ended(reversal->failed, object) &&
            !is_job_in(reversal->current, object))
            plan_object(reversal, before, object,
                        project_find(orphans, object) != NULL ||
                            is_applied_in_vain(reversal->failed, before, object));
    }
    JSON_ARRAY_FOREACH (object, reversal->current) {
        if (is_revertible(object) && project_find(before, object) == NULL &&
            !is_job_in(before, object) && is_applied_in_vain(reversal->failed, before, object))
            json_array_append(reversal->added, object);
    }
}

/* Keeps `rollout undo` from returning to the failed template. This is only a convenience, so a
 * failure does not stop the reversal. */
static void mark_failed_template(const struct project *project, const struct up_service *service)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *now = manifest_of(service->live);
    long number =
        json_equal(compose_pod_template(now), compose_pod_template(service->compose->workload))
            ? 0
            : rollout_find_revision(project->client, project_kind(now), project->namespace_name,
                                    service->live);
    json_auto_t *patch = json_pack("{s:{s:{s:o}}}", "metadata", "annotations",
                                   ROLLOUT_ANNOTATION_REVERTED, json_sprintf("%ld", number));
    if (number > 0)
        (void)project_write(project, "PATCH", now, PATCH_MERGE, patch, &ignored);
}

static int carry_out(const struct reversal *reversal, struct error *error)
{
    const struct up *failed = reversal->failed;
    struct up up = {.project = failed->project,
                    .arguments = failed->arguments,
                    .is_rollback = true,
                    .is_reversal = true,
                    .is_named = failed->is_named,
                    .waits = failed->waits};
    if (up.project.timeout_ms < TIMEOUT_MIN_MS) {
        up.project.timeout_ms = TIMEOUT_MIN_MS;
        up.project.timeout = TIMEOUT_MIN;
    }
    up.project.compose =
        compose_project_restore(failed->project.compose->label, reversal->snapshot);
    if (up.project.compose == NULL)
        return error_set(error, ERROR_LIMIT, "the project has too many workloads");
    up_add_services(&up, UP_READY);
    for (size_t i = 0; i < up.services_count; i++) {
        struct up_service *service = &up.services[i];
        service->live = json_incref(project_find(reversal->current, service->compose->workload));
        service->is_new = service->live == NULL;
        if (project_find(reversal->changed, service->compose->workload) == NULL)
            continue;
        service->stage = UP_WAITING;
        if (service->live != NULL)
            mark_failed_template(&up.project, service);
    }
    int result = up_replace_objects(&up, reversal->current, reversal->added, error);
    up_fini(&up);
    return result;
}

/* Names the services that the failed run has changed, and the reversal does not. Returns true if
 * one of them is meant to keep running. */
static bool print_staying(const struct reversal *reversal, const json_t *before)
{
    const struct up *up = reversal->failed;
    bool has_any = false;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        const json_t *workload = service->compose->workload;
        if (!service->is_replaced || project_find(reversal->changed, workload) != NULL ||
            project_find(reversal->added, workload) != NULL)
            continue;
        const json_t *old = project_find(before, workload);
        if (must_stay(service, before)) {
            has_any = true;
            fprintf(up->project.cli->io.err,
                    "Service %s keeps its new image, because that has started and may have "
                    "upgraded its data.\n",
                    service->compose->name);
        } else if (old == NULL || !is_revertible(old) || has_ended(up, old)) {
            fprintf(up->project.cli->io.err,
                    "Service %s is not reverted, because it runs only once. What it has written "
                    "stays.\n",
                    service->compose->name);
        }
    }
    return has_any;
}

/* Returns a new, ready service that may be a removed one under another name and with a new image.
 * Reverting would start the old image on its data. */
static const char *find_renamed_upgrade(const struct up *up, const json_t *before,
                                        const json_t *orphans)
{
    for (size_t i = 0; i < up->services_count; i++) {
        const json_t *workload = up->services[i].compose->workload;
        if (up->services[i].stage != UP_READY || !up->services[i].has_run ||
            project_find(before, workload) != NULL || !is_revertible(workload) ||
            !up_writes_data(workload))
            continue;
        JSON_ARRAY_FOREACH (old, orphans) {
            if (up_writes_data(old) && !string_equal(image_of(old), image_of(workload)))
                return up->services[i].compose->name;
        }
    }
    return NULL;
}

/* Returns true if the only services that failed were failing before, and are unchanged. Reverting
 * would not repair them, and may undo a change that was meant to. */
static bool has_only_old_failures(const struct up *up)
{
    bool has_any = false;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage == UP_APPLIED || service->stage == UP_WAITING)
            return false;
        if (project_kind(service->compose->workload)->has_indirect_pods)
            continue; /* A schedule fails only because another service has. */
        if (service->stage == UP_FAILED && (service->is_replaced || !service->was_failing))
            return false;
        has_any |= service->stage == UP_FAILED;
    }
    return has_any;
}

bool up_revert(const struct up *up, const json_t *revision, const json_t *before,
               const json_t *orphans)
{
    struct cli *cli = up->project.cli;
    struct error error = ERROR_INIT;
    const char *renamed = find_renamed_upgrade(up, before, orphans);
    if (renamed != NULL)
        fprintf(cli->io.err,
                "Nothing is reverted, because service %s may have upgraded the data of a "
                "removed service.\n",
                renamed);
    if (renamed != NULL)
        return false;
    if (!has_ready_service(before)) {
        fprintf(cli->io.err, "Nothing is reverted, because no service was ready before.\n");
        return false;
    }
    if (has_only_old_failures(up)) {
        fprintf(cli->io.err, "Nothing is reverted, because the services that failed are unchanged, "
                             "and were failing before.\n");
        return false;
    }
    json_auto_t *recorded =
        project_history_has_succeeded(revision) ? project_history_snapshot(revision) : NULL;
    struct reversal reversal = {.failed = up,
                                .recorded = recorded,
                                .snapshot = json_object(),
                                .changed = json_array(),
                                .added = json_array()};
    int result = project_list(&up->project, &reversal.current, &error);
    if (result == 0)
        plan(&reversal, before, orphans);
    const bool has_staying = result == 0 && print_staying(&reversal, before);
    if (reversal.keeps_keys)
        fprintf(cli->io.err, "The routes keep their new token or keys.\n");
    if (json_array_size(reversal.changed) + json_array_size(reversal.added) > 0) {
        fprintf(cli->io.err, "Reverting the changes. To debug the failed version instead, "
                             "run `shoal up --keep-failed`.\n");
        result = carry_out(&reversal, &error);
    }
    if (result < 0) {
        error_prefix(&error, "the earlier version is not fully restored");
        output_warning(cli, error.message);
    }
    json_decref(reversal.current);
    json_decref(reversal.snapshot);
    json_decref(reversal.changed);
    json_decref(reversal.added);
    return !has_staying && result == 0;
}
