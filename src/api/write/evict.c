/* The policy/v1 Eviction subresource, used by `kubectl drain`: a deletion that a
 * PodDisruptionBudget can defer. Each budget has one coordinator, so that concurrent drains through
 * different nodes cannot exceed it (docs/adr/0043). */
#include "admission/admit.h"
#include "base/hash.h"
#include "delete.h"
#include "disruption_budgets.h"
#include "drain_warning.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"

#include <string.h>

/* How long after startup a coordinator denies evictions. It may not yet know all pods, or which
 * evictions the previous coordinator allowed. */
#define COORDINATOR_WARMUP_MS 3000
#define COORDINATOR_NAME      "the coordinator of the pod's disruption budget"

/* ---- Choosing the coordinator */

struct coordinator {
    const uint8_t *budget_uid;
    uint64_t score, node;
    bool self;
    boot_ms_t since_boot_ms;
};

/* Visitor that finds the first live node in rendezvous hashing order. */
static bool compare_member(void *context, const struct core_member *member)
{
    struct coordinator *coordinator = context;
    uint64_t score = hash64(coordinator->budget_uid, 16, member->node);
    if (member->status != CORE_MEMBER_ALIVE ||
        (coordinator->node != 0 && score <= coordinator->score))
        return true;
    coordinator->score = score;
    coordinator->node = member->node;
    coordinator->self = member->self;
    coordinator->since_boot_ms = member->since_boot_ms;
    return true;
}

/* ---- The response */

static json_t *success(json_t *object)
{
    json_decref(object);
    return json_pack("{s:s, s:s, s:{}, s:s, s:i}", "kind", "Status", "apiVersion", "v1", "metadata",
                     "status", "Success", "code", 201);
}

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
    struct buf cause = BUF_INIT;
    buf_printf(&cause, "The disruption budget %s needs %u healthy pods and has %u currently",
               match->name, match->state.desired_healthy, match->state.healthy);
    defer(request, buf_text(&cause));
    buf_fini(&cause);
}

/* Checks the eviction against the budget. Sends an error response and returns false if it is
 * denied. */
static bool decide(struct api_request *request, const json_t *pod, const struct match *match,
                   bool dry_run)
{
    struct api *api = request->api;
    const char *uid = field_text(pod, "metadata.uid");
    bool healthy = budget_pod_is_healthy(api, pod);
    if (budget_was_evicted(api, uid))
        /* Allow a repeated eviction, since the pod's node may have missed the first. It is already
         * counted. */
        return true;
    if (!model_budget_allows(&match->budget, &match->state, healthy)) {
        reject(request, match);
        return false;
    }
    if (!healthy || dry_run || budget_note_evicted(api, uid))
        return true;
    defer(request, "too many evictions are in progress");
    return false;
}

/* Returns false if the request was rejected or forwarded to the budget's coordinator. */
static bool check_budget(struct api_request *request, const json_t *pod, const struct match *match,
                         bool dry_run)
{
    struct api *api = request->api;
    struct coordinator coordinator = {.budget_uid = match->uid};
    if (match->count > 1) {
        respond_failure(request, 500, "InternalError", NULL,
                        "This pod has more than one PodDisruptionBudget, which the eviction "
                        "subresource does not support.");
        return false;
    }
    core_each_member(api->host.core, compare_member, &coordinator);
    boot_ms_t now_boot_ms = api->host.now(api->host.context).boot_ms;
    if (coordinator.self && now_boot_ms >= coordinator.since_boot_ms + COORDINATOR_WARMUP_MS)
        return decide(request, pod, match, dry_run);
    if (coordinator.self)
        defer(request, "the budget's coordinator has just started");
    else if (request->client.from_peer)
        defer(request, "nodes do not agree on the budget's coordinator yet");
    else
        relay(request, coordinator.node, COORDINATOR_NAME);
    return false;
}

/* Returns true if the pod is not running or is terminating, so evicting it disrupts nothing. */
static bool is_exempt(const json_t *pod)
{
    const char *phase = field_text(pod, "status.phase");
    return strcmp(phase, "Running") != 0 || field_at(pod, "metadata.deletionTimestamp") != NULL;
}

static bool budgets_allow(struct api_request *request, const struct resource_path *path,
                          bool dry_run)
{
    struct match match;
    json_t *pod = pods_find(request->api, path->namespace_name, path->name);
    bool allowed = true;
    if (pod != NULL && !is_exempt(pod)) {
        budget_find_match(request->api, pod, &match);
        if (match.is_incomplete)
            defer(request, "a PodDisruptionBudget of this namespace is quarantined; replace "
                           "or delete it");
        allowed = !match.is_incomplete &&
                  (match.count == 0 || check_budget(request, pod, &match, dry_run));
        budget_match_fini(&match);
    }
    json_decref(pod);
    return allowed;
}

/* Forwards the request before webhooks see it, because the coordinator calls them too. */
static bool forwards_early(struct api_request *request, const struct resource_path *path)
{
    struct match match;
    struct coordinator coordinator = {.budget_uid = match.uid, .self = true};
    if (request->client.from_peer ||
        !admit_is_needed(request, ADMISSION_MUTATE | ADMISSION_VALIDATE, "CREATE"))
        return false;
    json_t *pod = pods_find(request->api, path->namespace_name, path->name);
    if (pod != NULL && !is_exempt(pod)) {
        budget_find_match(request->api, pod, &match);
        if (match.count == 1)
            core_each_member(request->api->host.core, compare_member, &coordinator);
        budget_match_fini(&match);
    }
    json_decref(pod);
    if (!coordinator.self)
        relay(request, coordinator.node, COORDINATOR_NAME);
    return !coordinator.self;
}

void evict_handle(struct api_request *request, const struct resource_path *path)
{
    struct delete_options options;
    const char *dry_run = request_query(request, "dryRun");
    json_t *eviction = body_document(request);
    if (eviction == NULL)
        return;
    if (!forwards_early(request, path) && admit_subresource(request, &eviction, NULL) &&
        delete_options_read(request, path->kind, json_object_get(eviction, "deleteOptions"),
                            &options) &&
        budgets_allow(request, path, options.dry_run || (dry_run != NULL && dry_run[0] != '\0'))) {
        drain_warn_of_eviction(request, path);
        delete_submit(request, path, &options, success);
    }
    json_decref(eviction);
}
