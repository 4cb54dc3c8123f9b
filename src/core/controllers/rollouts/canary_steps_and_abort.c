/* The controller for canaries with steps (model/object/canary.h). The first step begins when all
 * pods behind the canary's Services are Ready. Each later step begins when the pause is over and
 * all pods are Ready. A new pod template restarts the steps, unless the canary already receives all
 * requests.
 *
 * The progress object lists the pods that were seen Ready. If one of them fails a probe or
 * restarts, the canary is stopped with an annotation, as it is for too many errors. A node failure
 * is not the new version's fault and does not stop the canary. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bisect.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "controllers/canaries.h"
#include "model/decode/ingress.h"
#include "model/decode/service.h"
#include "model/encoding/json_parser.h"
#include "model/object/annotation.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "src/core/controllers/reconcile/object_controller.h"
#include "src/core/controllers/state/workloads.h"

/* Interval for polling the canary's pods, because pod changes do not trigger this controller.
 * Equals the shortest probe period. */
#define POLL_MS 1000
/* Maximum pods listed in a progress object. It is small because every node stores the object, yet
 * enough to detect a bad version. */
#define WATCHED_PODS_MAX 64

struct survey {
    struct kube_canary_pod_map watched_before; /* Pods listed in the progress object. */
    json_t *watched; /* The pods of `watched_before` that still exist, plus newly Ready pods. */
    uint64_t template_hash; /* Template hash of the workload being visited. */
    uint64_t version;       /* A hash of all templates. */
    size_t pods_count, ready_count, new_count;
    char failure[MODEL_NAME_CHARS_MAX + 64]; /* Empty if no pod failed. */
};

/* ---- Pods */

static json_int_t restarts_of(const struct wire_assignment *assignment)
{
    json_int_t count = 0;
    for (size_t i = 0; i < assignment->containers_count; i++)
        count += assignment->containers[i].restarts;
    return count;
}

/* Describes the failure of a pod that was Ready, or returns NULL. Ignores assignments that are not
 * newer than `seen`, because they can arrive late. */
static const char *failure_of(const struct wire_assignment *assignment,
                              const struct kube_canary_pod *seen)
{
    if (assignment->seq <= (uint64_t)seen->sequence)
        return NULL;
    if (restarts_of(assignment) > seen->restarts)
        return "has restarted";
    return assignment->ready ? NULL : "is no longer Ready";
}

static void survey_pod(struct survey *survey, const struct wire_assignment *assignment)
{
    char uid[MODEL_UID_TEXT_BYTES], id[MODEL_UID_TEXT_BYTES + 24];
    if (!state_is_active(assignment->state))
        return;
    survey->pods_count++;
    survey->ready_count += assignment->ready && assignment->template_hash == survey->template_hash;
    /* Include the node's generation, so that a pod counts as new after a reboot. */
    TEXT_FORMAT(id, "%s.%" PRIu64, model_uid_format(assignment->pod_uid, uid),
                assignment->node_generation);
    const struct kube_canary_pod_map before = survey->watched_before;
    size_t at;
    BISECT(at, before.count, strcmp(before.items[at].key, id) < 0);
    if (at < before.count && string_equal(before.items[at].key, id)) {
        const struct kube_canary_pod *seen = before.items[at].value;
        const char *failure = failure_of(assignment, seen);
        if (failure != NULL)
            TEXT_FORMAT(survey->failure, "pod %.*s %s", BYTES_ARGS(assignment->pod_name), failure);
        json_object_set_new(survey->watched, id, model_body_parse(seen->json));
    } else if (assignment->ready && survey->pods_count <= WATCHED_PODS_MAX) {
        survey->new_count++;
        json_object_set_new(survey->watched, id,
                            json_pack("{s:I, s:I}", "sequence", (json_int_t)assignment->seq,
                                      "restarts", restarts_of(assignment)));
    }
}

static void survey_workload(const struct object_view *view, const struct model_service *service,
                            const struct control_workload *workload, struct survey *survey)
{
    struct model_key key;
    if (workload->deleted || workload->is_mirror ||
        !model_pairs_contain(&workload->labels, &service->selector) ||
        !model_key_parse(workload->key, &key) ||
        !string_equal(key.namespace_name, service->namespace_name))
        return;
    survey->template_hash = workload->template_hash;
    survey->version = hash64_pair(survey->version, workload->template_hash);
    STORE_ASSIGNMENTS_FOREACH (assignment, view->store, .workload_uid = workload->uid)
        survey_pod(survey, assignment);
}

/* Surveys the pods behind one Service. O(workloads). */
static void survey_service(const struct object_view *view, const char *namespace_name,
                           const char *name, struct survey *survey)
{
    struct error ignored = ERROR_INIT;
    struct model_service service;
    const struct store_object *object =
        object_named(view->store, MODEL_KIND_SERVICE, namespace_name, name);
    if (object == NULL || model_service_decode(object->body, &service, &ignored) < 0)
        return;
    if (service.selector.count > 0)
        UNFINISHED_FOREACH (workload, view->control, "")
            survey_workload(view, &service, workload, survey);
    model_service_fini(&service);
}

static void survey_ingress(const struct object_view *view, const struct model_ingress *ingress,
                           struct survey *survey)
{
    json_auto_t *visited = json_object();
    for (size_t i = 0; i < ingress->routes_count; i++) {
        const char *name = ingress->routes[i].service;
        if (json_object_get(visited, name) == NULL)
            survey_service(view, ingress->namespace_name, name, survey);
        json_object_set_new(visited, name, json_true());
    }
    ASSERT(survey->ready_count <= survey->pods_count);
}

/* ---- Steps */

struct canary {
    const struct object_view *view;
    const struct object_writer *writer;
    struct model_ingress ingress;
    struct model_key progress_key;
    const struct kube_canary_progress *progress; /* Unset before the first step. */
    struct survey survey;
};

/* Returns the later of this node's clock and the store's HLC time. A slow clock would otherwise
 * date a step too early and shorten its pause. */
static wall_ms_t cluster_wall_ms(const struct object_view *view)
{
    wall_ms_t seen_wall_ms = hlc_wall_ms(store_hlc(view->store));
    return seen_wall_ms > view->now.wall_ms && !hlc_is_future(seen_wall_ms, view->now.wall_ms)
               ? seen_wall_ms
               : view->now.wall_ms;
}

static void write_progress(const struct canary *canary, size_t step, wall_ms_t since_wall_ms)
{
    const struct model_canary_steps *steps = &canary->ingress.canary.steps;
    ASSERT(step < steps->count);
    json_t *status =
        json_pack("{s:s, s:I, s:I, s:I, s:O}", "ingress", canary->ingress.name, "weight",
                  (json_int_t)steps->items[step].weight, "since", (json_int_t)since_wall_ms,
                  "version", (json_int_t)canary->survey.version, "pods", canary->survey.watched);
    object_write(canary->writer,
                 json_pack("{s:s, s:s, s:{s:s, s:s}, s:o}", "apiVersion", "shoal.dev/v1", "kind",
                           "CanaryProgress", "metadata", "name", canary->progress_key.name,
                           "namespace", canary->progress_key.namespace_name, "status", status),
                 false);
}

static void delete_progress(const struct canary *canary)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (canary->progress->is_set)
        object_delete(canary->writer, model_key_format(&canary->progress_key, text));
}

/* Returns a copy of the Ingress with the annotation that stops the canary on all ingress proxies.
 * The annotation's value is `reason`. */
static json_t *stopped(const struct store_object *ingress, const char *reason)
{
    ASSERT(reason[0] != '\0');
    json_t *json = model_body_parse(ingress->body);
    model_annotate(json, MODEL_ANNOTATION_CANARY_STOPPED, json_string(reason));
    return json;
}

static bool all_ready(const struct survey *survey)
{
    return survey->pods_count > 0 && survey->ready_count == survey->pods_count;
}

static void advance(const struct canary *canary)
{
    const struct model_canary_steps *steps = &canary->ingress.canary.steps;
    uint32_t weight = canary->progress->status->weight;
    wall_ms_t since_wall_ms = canary->progress->status->since_wall_ms;
    wall_ms_t now_wall_ms = cluster_wall_ms(canary->view);
    size_t step = model_canary_step_at(steps, weight);
    bool is_due =
        step + 1 < steps->count && now_wall_ms >= since_wall_ms + steps->items[step].pause_ms;
    /* Restart the step if the steps were edited or its start time is in the future. */
    if (steps->items[step].weight != weight || hlc_is_future(since_wall_ms, now_wall_ms))
        write_progress(canary, step, now_wall_ms);
    else if (weight == canary->ingress.canary.weight_total)
        return; /* Fully rolled out. Do not stop it: the old version may have no pods. */
    else if (canary->survey.failure[0] != '\0')
        object_change(canary->writer, stopped(canary->view->object, canary->survey.failure));
    else if (is_due && all_ready(&canary->survey))
        write_progress(canary, step + 1, now_wall_ms);
    else if (canary->survey.new_count > 0)
        write_progress(canary, step, since_wall_ms);
}

static void follow(struct canary *canary)
{
    struct survey *survey = &canary->survey;
    survey->watched_before = canary->progress->status->pods;
    survey->watched = json_object();
    survey_ingress(canary->view, &canary->ingress, survey);
    if (!canary->progress->is_set) {
        if (all_ready(survey))
            write_progress(canary, 0, cluster_wall_ms(canary->view));
    } else if (survey->version == (uint64_t)canary->progress->status->version ||
               canary->progress->status->weight == canary->ingress.canary.weight_total) {
        advance(canary);
    } else {
        delete_progress(canary);
    }
    json_decref(survey->watched);
}

static boot_ms_t reconcile(const struct object_view *view, const struct object_writer *writer)
{
    struct canary canary = {.view = view, .writer = writer};
    struct error ignored = ERROR_INIT;
    if (model_ingress_decode(view->object->body, &canary.ingress, &ignored) < 0)
        return BOOT_MS_NEVER;
    canary.progress_key =
        model_canary_progress_key(canary.ingress.namespace_name, view->object->uid);
    canary.progress =
        KUBE_OF(canary_progress, store_object(view->store, MODEL_KEY_TEXT(&canary.progress_key)));
    bool runs = canary.ingress.canary.steps.count > 0 && canary.ingress.canary.stopped[0] == '\0';
    if (runs)
        follow(&canary);
    else
        delete_progress(&canary);
    model_ingress_fini(&canary.ingress);
    return runs ? view->now.boot_ms + POLL_MS : BOOT_MS_NEVER;
}

const struct object_controller object_controller_canary = {.kind = &model_kind_ingress,
                                                           .reconcile = reconcile};

/* ---- Failed requests */

/* Returns the canary's error limit in percent, or UINT32_MAX unless it is a running canary. */
static uint32_t error_limit(const struct store_object *object)
{
    struct model_ingress ingress;
    struct error ignored = ERROR_INIT;
    if (object == NULL || model_ingress_decode(object->body, &ingress, &ignored) < 0)
        return UINT32_MAX;
    bool runs = ingress.canary.weight_total > 0 && ingress.canary.stopped[0] == '\0';
    uint32_t max_percent = runs ? ingress.canary.errors_max_percent : UINT32_MAX;
    model_ingress_fini(&ingress);
    return max_percent;
}

void control_report_canary(const struct control_view *view, const struct canary_errors *errors,
                           const struct control_output *output)
{
    const struct store_object *object = store_object(view->store, errors->ingress_key);
    const uint32_t max_percent = error_limit(object);
    const uint64_t count =
        errors->requests_count > CANARY_REQUESTS_MIN ? errors->requests_count : CANARY_REQUESTS_MIN;
    char reason[128];
    size_t size_bytes = 0;
    if (max_percent == UINT32_MAX || 100 * errors->failed_count <= max_percent * count)
        return;
    TEXT_FORMAT(reason,
                "%" PRIu64 " of %" PRIu64 " requests failed on one node; the limit is %" PRIu32
                "%%",
                errors->failed_count, errors->requests_count, max_percent);
    json_auto_t *json = stopped(object, reason);
    MEM_AUTO char *body = model_dump_generated(json, &size_bytes);
    (void)output->write_object(
        output->context, &(struct control_write){.key = errors->ingress_key,
                                                 .body = {(const uint8_t *)body, size_bytes}});
}
