/* Creates and frees the API server, and runs its periodic tasks. */
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/rate_limiter.h"
#include "src/api/admission/controller_objects.h"
#include "src/api/admission/webhook_call_order.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/oidc.h"
#include "src/api/auth/rbac_index.h"
#include "src/api/auth/token_issuer.h"
#include "src/api/auth/trust.h"
#include "src/api/autoscaling/metric_polls.h"
#include "src/api/autoscaling/rescaler.h"
#include "src/api/calls/call.h"
#include "src/api/changes/change_log.h"
#include "src/api/changes/changes.h"
#include "src/api/custom/definitions.h"
#include "src/api/events/events.h"
#include "src/api/events/recorder.h"
#include "src/api/history/history_store.h"
#include "src/api/hooks.h"
#include "src/api/lookup/rendered.h"
#include "src/api/pods/lost_pods.h"
#include "src/api/pods/missing_versions.h"
#include "src/api/read/paged_lists.h"
#include "src/api/server/connection.h"
#include "src/api/server/notifications.h"
#include "src/api/server/route.h"
#include "src/api/watch/recheck.h"
#include "src/api/watch/watches.h"

struct api *api_new(const struct api_host *host)
{
    struct api *api = MEM_NEW(struct api);
    api->host = *host;
    api->routes = &route_tables;
    api->change_log = change_log_new(host->now(host->context));
    host->random(host->context, api->change_log_key, sizeof(api->change_log_key));
    api->changes = changes_new(host->now(host->context));
    changes_know_nodes(api);
    TAILQ_INIT(&api->ready);
    TAILQ_INIT(&api->work);
    TAILQ_INIT(&api->watches);
    TAILQ_INIT(&api->paged_lists);
    wire_arena_init(&api->arena, 0);
    api->calls = calls_new();
    api->rates = rate_limiter_new();
    api->events = events_new(api);
    api->caches = backend_caches_new(api);
    api->recorder = recorder_new();
    api->history = MEM_NEW(struct history_store);
    api->definitions = definitions_new();
    api->extensions = extensions_new();
    api->metric_polls = metric_polls_new(api);
    api->rescaler = rescaler_new(api);
    api->request_seed = hash64_string(host->node_name, 0);
    api->documents_seed = hash64_pair(api->request_seed, host->now(host->context).wall_ms);
    api->webhooks = webhooks_new();
    HOOKS_FOREACH (table, features_api, create)
        api->feature_states[table - features_api] = (*table)->create(api);
    api->oidc = oidc_new();
    rbac_index_open(api);
    return api;
}

void api_free(struct api *api)
{
    if (api == NULL)
        return;
    ASSERT(LIST_EMPTY(&api->connections));
    while (!LIST_EMPTY(&api->requests))
        driver_end(LIST_FIRST(&api->requests));
    rate_limiter_free(api->rates);
    rescaler_free(api->rescaler);
    creations_free(api);
    events_free(api->events);
    backend_caches_free(api->caches);
    recorder_free(api->recorder);
    history_store_fini(api->history);
    mem_free(api->history);
    extensions_free(api->extensions);
    metric_polls_free(api->metric_polls);
    json_decref(api->local_apiservices);
    definitions_free(api->definitions);
    webhooks_free(api->webhooks);
    json_decref(api->policy_bindings);
    HOOKS_FOREACH (table, features_api, destroy)
        (*table)->destroy(api->feature_states[table - features_api]);
    oidc_free(api->oidc);
    calls_free(api); /* Must follow the modules above, which own calls. */
    credential_table_fini(&api->credentials);
    issuer_free(api->issuer);
    changes_free(api->changes);
    change_log_free(api->change_log);
    json_decref(api->node_names);
    json_decref(api->node_stamps);
    keyset_fini(&api->endpoints);
    wire_arena_fini(&api->arena);
    paged_lists_free(api);
    rendered_cache_free(api);
    rbac_index_close(api);
    missing_versions_free(api);
    lost_pods_free(api);
    mem_free(api);
}

/* Work can start reviews, which hold memory although their clients have sent nothing new. */
static void run_work(struct api *api)
{
    const bool has_work = !TAILQ_EMPTY(&api->work);
    struct api_connection *largest = NULL;
    while (work_run_next(api))
        api_flush(api);
    while (has_work && (largest = limits_largest_connection(api)) != NULL)
        largest->transport.abort(largest->transport.context);
}

static boot_ms_t work_deadline(const struct api *api)
{
    return TAILQ_EMPTY(&api->work) ? BOOT_MS_NEVER : 0;
}

/* Every tick runs all tasks, in this order. Watches come last, to report what the others changed.
 */
static const struct {
    void (*tick)(struct api *api);
    boot_ms_t (*deadline)(const struct api *api); /* NULL if the task never causes a tick. */
} tasks[] = {
    {driver_tick, driver_deadline},
    {connections_tick, connections_deadline},
    {events_tick, events_deadline},
    {backends_tick, backends_deadline},
    {oidc_tick, oidc_deadline},
    {trust_survey_tick, trust_survey_deadline},
    {calls_tick, calls_deadline},
    {run_work, work_deadline},
    {recorder_tick, recorder_deadline},
    {deleted_pods_tick, NULL},
    {early_pods_release, early_pods_deadline},
    {lost_pods_tick, lost_pods_deadline},
    {extensions_tick, extensions_deadline},
    {metric_polls_tick, metric_polls_deadline},
    {rescaler_tick, rescaler_deadline},
    {definitions_tick, definitions_deadline},
    {webhooks_tick, webhooks_deadline},
    {paged_lists_tick, paged_lists_deadline},
    {recheck_tick, recheck_deadline},
    {watches_tick, watches_deadline},
};

boot_ms_t api_deadline(const struct api *api)
{
    boot_ms_t deadline_boot_ms = BOOT_MS_NEVER;
    for (size_t i = 0; i < ARRAY_LENGTH(tasks); i++) {
        const boot_ms_t due_boot_ms =
            tasks[i].deadline != NULL ? tasks[i].deadline(api) : BOOT_MS_NEVER;
        if (due_boot_ms < deadline_boot_ms)
            deadline_boot_ms = due_boot_ms;
    }
    return deadline_boot_ms;
}

void api_tick(struct api *api)
{
    api_flush(api);
    for (size_t i = 0; i < ARRAY_LENGTH(tasks); i++) {
        tasks[i].tick(api);
        api_flush(api);
    }
}
