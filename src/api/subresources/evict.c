/* The policy/v1 Eviction subresource, used by `kubectl drain`: a deletion that a
 * PodDisruptionBudget can defer. The core decides (shoal/evictions.h). */
#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/owner.h"
#include "shoal/evictions.h"
#include "src/api/admission/admit.h"
#include "src/api/kinds/disruption_budgets.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/failures.h"
#include "src/api/subresources/subresources.h"
#include "src/api/write/delete.h"
#include "src/api/write/drain_warning.h"
#include "src/api/write/write.h"

#include <string.h>

#define COORDINATOR_NAME "the coordinator of the pod's disruption budget"

/* Responds with 429 and the same message as Kubernetes, because clients check that message before
 * they retry. */
static void defer(struct api_request *request, const char *cause)
{
    respond_failure(request, 429, "TooManyRequests",
                    json_pack("[{s:s, s:s}]", "reason", "DisruptionBudget", "message", cause),
                    "Cannot evict pod as it would violate the pod's disruption budget.");
}

static void reject(struct api_request *request, const struct match *match)
{
    buf_auto_t cause = BUF_INIT;
    buf_printf(&cause, "The disruption budget %s needs %u healthy pods and has %u currently",
               match->name, match->state.desired_healthy, match->state.healthy);
    defer(request, buf_text(&cause));
}

static bool is_starting(const json_t *pod)
{
    return string_equal(field_text(pod, "status.phase"), "Pending") &&
           field_text(pod, "spec.nodeName")[0] != '\0';
}

/* Returns false if the request was rejected or forwarded to the budget's coordinator. */
static bool check_budget(struct api_request *request, const json_t *pod, const struct match *match,
                         bool dry_run)
{
    struct api *api = request->api;
    struct eviction eviction = {.is_ready = match->disrupts,
                                .is_starting = is_starting(pod) && !match->disrupts,
                                .budget = &match->budget,
                                .state = match->state};
    if (match->count > 1) {
        respond_failure(request, 500, "InternalError", NULL,
                        "This pod has more than one PodDisruptionBudget, which the eviction "
                        "subresource does not support.");
        return false;
    }
    ARRAY_COPY(eviction.budget_uid, match->uid);
    (void)model_uid_parse(field_text(pod, "metadata.uid"), eviction.pod_uid);
    const enum eviction_verdict verdict =
        core_eviction_verdict(api->host.core, api_now(api).boot_ms, &eviction, dry_run);
    if (verdict == EVICTION_OVER_BUDGET)
        reject(request, match);
    else if (verdict == EVICTION_TOO_MANY)
        defer(request, "too many evictions are in progress");
    else if (verdict == EVICTION_WARMING_UP)
        defer(request, "the budget's coordinator has just started");
    else if (verdict == EVICTION_NOT_COORDINATOR && request->client.from_peer)
        defer(request, "nodes do not agree on the budget's coordinator yet");
    else if (verdict == EVICTION_NOT_COORDINATOR)
        relay(request, core_budget_coordinator(api->host.core, match->uid), COORDINATOR_NAME);
    else if (!dry_run)
        api->host.report(api->host.context,
                         &(struct event){.kind = EVENT_EVICTION, .eviction = &eviction});
    return verdict == EVICTION_ALLOWED;
}

/* Returns true if the pod is unscheduled, finished or terminating, so evicting it disrupts
 * nothing. A pod that is starting may be Ready by now, so its budget's coordinator must know. */
static bool is_exempt(const json_t *pod)
{
    const bool is_running = string_equal(field_text(pod, "status.phase"), "Running");
    return (!is_running && !is_starting(pod)) ||
           field_at(pod, "metadata.deletionTimestamp") != NULL;
}

static bool budgets_allow(struct api_request *request, const struct resource_path *path,
                          bool dry_run)
{
    struct match match;
    json_auto_t *pod = pods_find(request->api, path->namespace_name, path->name);
    bool allowed = pod == NULL || is_exempt(pod);
    if (!allowed) {
        budget_find_match(request->api, pod, &match);
        const bool needs_no_budget = is_starting(pod) && match.count != 1;
        if (match.is_incomplete && !is_starting(pod))
            defer(request, "a PodDisruptionBudget of this namespace is quarantined; replace "
                           "or delete it");
        else
            allowed =
                match.count == 0 || needs_no_budget || check_budget(request, pod, &match, dry_run);
    }
    return allowed;
}

/* Forwards the request before webhooks see it, because the coordinator calls them too. */
static bool forwards_early(struct api_request *request, const struct resource_path *path)
{
    struct match match;
    const uint64_t self = relay_self(request->api);
    uint64_t coordinator = self;
    if (request->client.from_peer ||
        !admit_is_needed(request, ADMISSION_MUTATE | ADMISSION_VALIDATE, "CREATE"))
        return false;
    json_auto_t *pod = pods_find(request->api, path->namespace_name, path->name);
    if (pod != NULL && !is_exempt(pod)) {
        budget_find_match(request->api, pod, &match);
        if (match.count == 1)
            coordinator = core_budget_coordinator(request->api->host.core, match.uid);
    }
    if (coordinator != self)
        relay(request, coordinator, COORDINATOR_NAME);
    return coordinator != self;
}

static bool read_eviction(struct write *write)
{
    write->present = created_status;
    return write_keep(&write->body, body_document(write->request));
}

static bool admit_eviction(struct write *write)
{
    return !forwards_early(write->request, &write->path) &&
           admit_subresource(write, &write->body, NULL);
}

static bool check_eviction(struct write *write)
{
    struct delete_options options;
    if (!delete_options_read(write->request, write->path.kind,
                             json_object_get(write->body, "deleteOptions"), &options) ||
        !budgets_allow(write->request, &write->path,
                       options.dry_run || write->core_request.dry_run))
        return false;
    drain_warn_of_eviction(write->request, &write->path);
    write->core_request.evicts = true;
    return delete_submit(write, &options);
}

void evict_handle(struct api_request *request, const struct resource_path *path)
{
    static const struct write_stage stages[] = {
        {WRITE_READING, write_read_options},
        {WRITE_READING, read_eviction},
        {WRITE_REVIEWING, admit_eviction},
        {WRITE_VALIDATING, check_eviction},
        WRITE_STAGES_END,
    };
    write_start(request, stages);
}
