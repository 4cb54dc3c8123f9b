/* Runs the stages of a scan in slices. Causes come before their consequences. */
#include "src/api/problems/scan.h"
#include "shoal/majority.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/gateway.h"
#include "shoal/finished.h"
#include "shoal/quarantine.h"
#include "src/api/hooks.h"

/* The Services to refresh between two checks of the budget. */
#define SERVICES_MAX 50
/* Allows for differences between clocks. */
#define SLACK_MS 2000
/* A Job that fails this close to the failure of a node is assumed to have lost a pod there. */
#define JOB_OUTAGE_MS 120000

static void refresh_services(struct problem_scan *scan)
{
    while (scan_may_continue(scan) && !core_refresh_services(scan->api->host.core, SERVICES_MAX))
        continue;
}

static void diagnose_features(struct problem_scan *scan)
{
    HOOKS_CALL(features_api, diagnose, scan);
}

static const struct stage {
    /* Either `run` is set, or `diagnose` for each stored object of `kind`. */
    void (*run)(struct problem_scan *scan);
    const struct model_kind_info *kind;
    void (*diagnose)(struct problem_scan *scan, const struct store_object *object,
                     struct finding base);
    bool works_without_objects;
} stages[] = {
    {.run = diagnose_quarantines, .works_without_objects = true},
    {.run = diagnose_membership, .works_without_objects = true},
    {.run = diagnose_nodes, .works_without_objects = true},
    {.run = diagnose_features},
    {.run = diagnose_credentials},
    {.run = diagnose_authority},
    {.kind = &model_kind_secret, .diagnose = diagnose_secret},
    {.run = diagnose_rotation},
    {.run = diagnose_provider},
    {.run = diagnose_assignments},
    {.kind = &model_kind_pod, .diagnose = diagnose_pod},
    {.kind = &model_kind_deployment, .diagnose = diagnose_workload},
    {.kind = &model_kind_statefulset, .diagnose = diagnose_workload},
    {.kind = &model_kind_daemonset, .diagnose = diagnose_workload},
    {.kind = &model_kind_replicaset, .diagnose = diagnose_workload},
    {.kind = &model_kind_replicationcontroller, .diagnose = diagnose_workload},
    {.run = attribute_clients},
    {.kind = &model_kind_horizontalpodautoscaler, .diagnose = diagnose_autoscaler},
    {.kind = &model_kind_job, .diagnose = diagnose_workload},
    {.kind = &model_kind_cronjob, .diagnose = diagnose_schedule},
    {.kind = &model_kind_pipeline, .diagnose = diagnose_schedule},
    {.kind = &model_kind_persistentvolumeclaim, .diagnose = diagnose_pvc},
    {.kind = &model_kind_volumeattachment, .diagnose = diagnose_attachment},
    {.run = refresh_services},
    {.kind = &model_kind_ingress, .diagnose = diagnose_ingress},
    {.kind = &model_gateway_kinds[MODEL_GATEWAY].info, .diagnose = diagnose_ingress},
    {.kind = &model_gateway_kinds[MODEL_HTTP_ROUTE].info, .diagnose = diagnose_ingress},
    {.kind = &model_gateway_kinds[MODEL_GRPC_ROUTE].info, .diagnose = diagnose_ingress},
    {.kind = &model_kind_service, .diagnose = diagnose_service},
};
#define STAGES_COUNT ARRAY_LENGTH(stages)

bool scan_may_continue(struct problem_scan *scan)
{
    scan->is_paused = !work_has_budget(scan->api) && scan->has_advanced;
    scan->has_advanced = true;
    return !scan->is_paused;
}

wall_ms_t scan_now_wall_ms(const struct problem_scan *scan)
{
    return api_now(scan->api).wall_ms;
}

uint64_t scan_outage_after(const struct problem_scan *scan, const struct store_object *object)
{
    return object->version.hlc >> 16 <= scan->down_wall_ms + SLACK_MS ? scan->down_node : 0;
}

bool scan_is_near_outage(const struct problem_scan *scan, wall_ms_t failed_wall_ms)
{
    return failed_wall_ms <= scan->down_wall_ms + JOB_OUTAGE_MS &&
           failed_wall_ms + JOB_OUTAGE_MS >= scan->down_wall_ms;
}

static bool is_known_healthy(const struct core *core, const struct model_kind_info *kind,
                             const struct store_object *object)
{
    return model_kind_is_workload(kind) &&
           (core_is_passive(core, object->uid) || core_steady_replicas(core, object) >= 0);
}

static void run_stage(struct problem_scan *scan, const struct stage *stage)
{
    const struct core *core = scan->api->host.core;
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    if (!stage->works_without_objects &&
        (core_is_in_safe_mode(core) || core_is_locked_out(core) || !core_has_synchronized(core)))
        return;
    if (stage->run != NULL) {
        stage->run(scan);
        return;
    }
    model_key_prefix(stage->kind, scan->namespace_name[0] != '\0' ? scan->namespace_name : NULL,
                     prefix);
    CORE_OBJECTS_FOREACH (object, core, prefix, .after = scan->after) {
        struct model_key key;
        if (!scan_may_continue(scan))
            break;
        TEXT_COPY(scan->after, object->key);
        scan->list.visited_count++;
        if (!is_known_healthy(core, stage->kind, object) && model_key_parse(object->key, &key))
            stage->diagnose(scan, object,
                            (struct finding){.kind = stage->kind,
                                             .namespace_name = key.namespace_name,
                                             .name = key.name});
    }
}

const struct problem_list *problem_scan_continue(struct problem_scan *scan)
{
    scan->has_advanced = scan->is_paused = false;
    for (; scan->stage < STAGES_COUNT; scan->stage++) {
        run_stage(scan, &stages[scan->stage]);
        if (scan->is_paused)
            return NULL;
        scan->after[0] = '\0';
        scan->after_node = 0;
    }
    return &scan->list;
}

struct problem_scan *problem_scan_new(struct api *api, const char *namespace_name,
                                      const struct access_user *user)
{
    struct problem_scan *scan = MEM_NEW(struct problem_scan);
    scan->api = api;
    TEXT_COPY(scan->namespace_name, namespace_name);
    if (user != NULL)
        scan->user = *user;
    problem_list_init(&scan->list);
    scan->workload_problems = json_object();
    scan->disrupted_namespaces = json_object();
    scan->client_problems = json_array();
    scan->needs = json_object();
    return scan;
}

void problem_scan_free(struct problem_scan *scan)
{
    if (scan == NULL)
        return;
    problem_list_fini(&scan->list);
    json_decref(scan->workload_problems);
    json_decref(scan->disrupted_namespaces);
    json_decref(scan->client_problems);
    json_decref(scan->needs);
    mem_free(scan);
}
