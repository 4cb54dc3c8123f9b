/* The workloads of the `--blips` mode. Their names subject them to invariants 3, 45, 46 and 51. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/sim/src/blips/blips.h"
#include "tests/sim/src/workloads/replicas.h"

#define VOLUMES_TICK_MS 500

uint32_t blips_draw(struct sim *sim, uint32_t low, uint32_t high)
{
    return (uint32_t)prng_between(&sim->blips->prng, low, high);
}

bool blips_pass(struct sim *sim, uint64_t duration_ms)
{
    const uint64_t end_ms = sim->now_ms + duration_ms;
    for (uint64_t tick_ms = (sim->now_ms / VOLUMES_TICK_MS + 1) * VOLUMES_TICK_MS;
         tick_ms <= end_ms && sim_run_until(sim, tick_ms); tick_ms += VOLUMES_TICK_MS) {
        replica_disks_tick(sim);
        blips_note_absences(sim, VOLUMES_TICK_MS);
    }
    return sim_run_until(sim, end_ms);
}

static void apply_anywhere(struct sim *sim, const char *key, const char *manifest)
{
    struct sim_node *node = users_pick(sim);
    if (node == NULL)
        return;
    sim_trace(sim, "user applies at m%u: %s", node->index, manifest);
    request_write(sim, node, CORE_APPLY, key, manifest);
}

static void apply_volumes(struct sim *sim, const struct blip_app *app)
{
    char delay[64] = "", text[512];
    if (app->failover_delay_s > 0)
        TEXT_FORMAT(delay, ", shoal.dev/failover-seconds: '%u'", app->failover_delay_s);
    for (size_t volume = 0; volume < REPLICAS_REPLICATED_COUNT; volume++) {
        TEXT_FORMAT(text,
                    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: %s, "
                    "annotations: {shoal.dev/replicas: '1', shoal.dev/replication-interval: 20s, "
                    "shoal.dev/failover: %s%s}}, spec: {accessModes: [ReadWriteOnce], resources: "
                    "{requests: {storage: 1Gi}}}}",
                    strrchr(replicas_claim_keys[volume], '/') + 1,
                    app->fails_over ? "automatic" : "manual", delay);
        if (app->replicas > 0 && app->role == (volume < 2 ? BLIP_DATABASE : BLIP_DATA_SET))
            apply_anywhere(sim, replicas_claim_keys[volume], text);
    }
}

static void append_blip_template(const struct blip_app *app, struct buf *text)
{
    buf_printf(text, "template: {metadata: {labels: {app: %s, tier: all}}, spec: {", app->name);
    if (app->toleration_s > 0)
        buf_printf(text,
                   "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, "
                   "effect: NoExecute, tolerationSeconds: %u}], ",
                   app->toleration_s);
    if (app->role == BLIP_MODEL)
        buf_append_text(text, "priorityClassName: system-cluster-critical, ");
    if (app->role == BLIP_DATABASE)
        buf_append_text(text, "volumes: [{name: a, persistentVolumeClaim: {claimName: data}}, "
                              "{name: b, persistentVolumeClaim: {claimName: log}}], ");
    buf_printf(text,
               "restartPolicy: %s, containers: [{name: c, image: 'i:%u', resources: {requests: "
               "{cpu: %s}}}]}}",
               app->role >= BLIP_JOB ? "Never" : "Always", app->version,
               app->role == BLIP_MODEL || app->role == BLIP_TRAINING ? "5000m" : "10m");
}

static void apply_blip_app(struct sim *sim, const struct blip_app *app)
{
    const bool is_job = app->role >= BLIP_JOB, is_set = !is_job && app->role >= BLIP_SET;
    struct buf text = BUF_INIT;
    if (is_job)
        buf_printf(&text,
                   "{apiVersion: batch/v1, kind: Job, metadata: {name: %s, annotations: {%s}}, "
                   "spec: {completions: %u, parallelism: %u, completionMode: Indexed, "
                   "backoffLimit: 999, ",
                   app->name, app->role == BLIP_GANG ? "shoal.dev/gang: 'true'" : "", app->replicas,
                   app->replicas);
    else
        buf_printf(&text,
                   "{apiVersion: apps/v1, kind: %s, metadata: {name: %s}, spec: {replicas: %u, "
                   "selector: {matchLabels: {app: %s}}, ",
                   is_set ? "StatefulSet" : "Deployment", app->name, app->replicas, app->name);
    if (app->role == BLIP_MODEL && sim->options.nodes == 1) /* A surge would never fit. */
        buf_append_text(&text, "strategy: {type: Recreate}, ");
    if (is_set && sim->options.seed % 2 == 0)
        buf_append_text(&text, "podManagementPolicy: Parallel, ");
    if (app->role == BLIP_DATA_SET)
        buf_append_text(&text, "volumeClaimTemplates: [{metadata: {name: v}, spec: {accessModes: "
                               "[ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}], ");
    append_blip_template(app, &text);
    buf_append_text(&text, "}}");
    if (app->replicas > 0)
        apply_anywhere(sim, app->key, buf_text(&text));
    buf_fini(&text);
}

void blips_apply_all(struct sim *sim)
{
    BLIP_APPS_FOREACH (sim, app)
        apply_volumes(sim, app);
    /* Otherwise the StatefulSet might create a PVC of its own. */
    (void)(requests_await(sim) && blips_pass(sim, 3000));
    for (size_t volume = 0; volume < REPLICAS_REPLICATED_COUNT && !sim->result->broken; volume++) {
        const struct store_object *claim =
            core_get(sim->nodes[0].core, replicas_claim_keys[volume]);
        if (claim != NULL)
            memcpy(sim->replicas->uids[volume], claim->uid, sizeof(claim->uid));
    }
    BLIP_APPS_FOREACH (sim, app)
        apply_blip_app(sim, app);
}

static void draw_workload_settings(struct sim *sim, struct blip_app *app)
{
    static const uint32_t tolerations_s[] = {0, 0, 0, 0, 0, 15, 30, 120, 400};
    app->toleration_s = tolerations_s[blips_draw(sim, 0, ARRAY_LENGTH(tolerations_s) - 1)];
    app->replicas = app->has_volume || app->role == BLIP_MODEL
                        ? 1
                        : blips_draw(sim, app->role == BLIP_GANG ? 2 : 1, 4);
    app->version++;
}

static void draw_volume_settings(struct sim *sim, struct blip_app *app)
{
    static const uint32_t delays_s[] = {0, 0, 15, BLIP_DELAY_S_MAX};
    app->fails_over = app->has_volume && blips_draw(sim, 0, 3) > 0;
    app->failover_delay_s = delays_s[blips_draw(sim, 0, ARRAY_LENGTH(delays_s) - 1)];
}

void blips_create(struct sim *sim)
{
    static const char *const keys[BLIP_ROLES_COUNT] = {"deployments.apps/default/web",
                                                       "deployments.apps/default/model",
                                                       REPLICAS_DEPLOYMENT,
                                                       "statefulsets.apps/default/s",
                                                       REPLICAS_STATEFULSET,
                                                       "jobs.batch/default/task",
                                                       "jobs.batch/default/ranks",
                                                       "jobs.batch/default/train"};
    struct blip_app *apps = sim->blips->apps;
    for (enum blip_role role = 0; role < BLIP_ROLES_COUNT; role++) {
        apps[role] =
            (struct blip_app){.role = role,
                              .key = keys[role],
                              .name = strrchr(keys[role], '/') + 1,
                              .has_volume = role == BLIP_DATABASE || role == BLIP_DATA_SET};
        draw_volume_settings(sim, &apps[role]);
        if (blips_draw(sim, 0, 1 + apps[role].has_volume) == 0)
            draw_workload_settings(sim, &apps[role]);
    }
    apps[BLIP_TRAINING].replicas = apps[BLIP_MODEL].replicas * (sim->options.nodes - 1);
    apply_anywhere(sim, "services/default/all",
                   "{apiVersion: v1, kind: Service, metadata: {name: all}, spec: {selector: "
                   "{tier: all}, ports: [{port: 80}]}}");
    if (blips_draw(sim, 0, 2) == 0) {
        once_create_cronjob(sim, &sim->nodes[0], "Forbid", blips_draw(sim, 1, 2), 0);
        (void)once_create(sim, &sim->nodes[0], false);
    }
    blips_apply_all(sim);
}

void blips_edit(struct sim *sim)
{
    struct blip_app *app = &sim->blips->apps[blips_draw(sim, 0, BLIP_JOB - 1)];
    struct sim_node *node = users_pick(sim);
    const uint32_t choice = blips_draw(sim, 0, 3);
    if (app->replicas == 0 || node == NULL)
        return;
    if (choice == 0 && app->role >= BLIP_SET) {
        request_delete(sim, node, app->has_volume ? "pods/default/set-0" : "pods/default/s-0");
    } else if (choice < 3 && app->has_volume) {
        draw_volume_settings(sim, app);
        apply_volumes(sim, app);
    } else {
        draw_workload_settings(sim, app);
        apply_blip_app(sim, app);
    }
}
