/* Invariant 319: a tenant that holds all free capacity cannot keep the next unit from a neighbor
 * that has none. It tries with Jobs that it created in advance, with Jobs of a class that a quota
 * forbids, and with Jobs that wait for their quota. The other checks do not know these Jobs. */
#include <stdio.h>

#include "base/text.h"
#include "tests/sim/src/queue/queue.h"

/* The number of Jobs with which the tenant tries each way. */
#define TRIES_COUNT 4
/* The time for a write to reach all nodes, and for a pod that has a place to start. */
#define SETTLE_MS 6000
/* Longer than any pod takes to terminate. */
#define TERMINATION_MS 60000
/* Both classes outrank the neighbor's Job, and neither preempts. */
#define FORBIDDEN "priorityClassName: p2, "
#define LIMITED   "priorityClassName: p4, "

static void apply(struct sim *sim, const char *key, const char *manifest)
{
    const uint64_t index = prng_below(&sim->queue->prng, sim->options.nodes);
    sim_trace(sim, "user applies on m%u: %s", (unsigned)index, manifest);
    request_write(sim, &sim->nodes[index], CORE_APPLY, key, manifest);
    (void)requests_await(sim);
}

struct job {
    const char *tenant, *name;
    uint32_t number;
    const char *pod_fields;
    bool is_suspended;
};

#define JOB_KEY_BYTES 48

static const char *key_of(struct job job, char key[static JOB_KEY_BYTES])
{
    snprintf(key, JOB_KEY_BYTES, "jobs.batch/%s/%s-%u", job.tenant, job.name, job.number);
    return key;
}

/* The Job has one pod of one unit, which never ends. */
static void apply_job(struct sim *sim, struct job job)
{
    char key[JOB_KEY_BYTES], text[400];
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: Job, metadata: {name: %s-%u, namespace: %s}, spec: {"
                "suspend: %s, template: {spec: {%srestartPolicy: Never, containers: [{name: c, "
                "image: i, resources: {limits: {%s: '1'}}}]}}}}",
                job.name, job.number, job.tenant, job.is_suspended ? "true" : "false",
                job.pod_fields != NULL ? job.pod_fields : "",
                sim->queue->uses_cpus ? "cpu" : QUEUE_GPU);
    apply(sim, key_of(job, key), text);
}

static bool has_pod(const struct sim *sim, struct job job)
{
    char key[JOB_KEY_BYTES];
    const struct store_object *object = core_get(sim->nodes[0].core, key_of(job, key));
    if (object != NULL)
        STORE_BRIEFS_FOREACH (pod, core_store(sim->nodes[0].core), .workload_uid = object->uid)
            return true;
    return false;
}

/* A node assigns or declines a pod only if that has had a place. */
static bool has_had_place(const struct sim *sim, const char *name, uint32_t number)
{
    const struct job job = {"hog", name, .number = number};
    char key[JOB_KEY_BYTES];
    const struct store_object *object = core_get(sim->nodes[0].core, key_of(job, key));
    return has_pod(sim, job) ||
           (object != NULL && view_has_decline(sim, sim->nodes, object->uid, 0));
}

static bool settle(struct sim *sim)
{
    return sim_run_until(sim, sim->now_ms + SETTLE_MS);
}

static void create_tenant(struct sim *sim, const char *name)
{
    char key[32], text[160];
    TEXT_FORMAT(key, "namespaces//%s", name);
    TEXT_FORMAT(text,
                "{apiVersion: v1, kind: Namespace, metadata: {name: %s, annotations: {"
                "shoal.dev/used-by: tenants}}}",
                name);
    apply(sim, key, text);
}

/* The quotas are newer than the Jobs, so the API could not reject those. */
static void create_quotas(struct sim *sim)
{
    apply(sim, "resourcequotas/hog/class",
          "{apiVersion: v1, kind: ResourceQuota, metadata: {name: class, namespace: hog}, spec: {"
          "hard: {pods: 0}, scopeSelector: {matchExpressions: [{scopeName: PriorityClass, "
          "operator: In, values: [p2]}]}}}");
    apply(sim, "resourcequotas/hog/limited",
          "{apiVersion: v1, kind: ResourceQuota, metadata: {name: limited, namespace: hog}, spec: {"
          "hard: {count/pods: 1}, scopeSelector: {matchExpressions: [{scopeName: PriorityClass, "
          "operator: In, values: [p4]}]}}}");
}

/* Has the tenant take all free units. With more than one, its first Job uses up a quota. */
static bool fill_cluster(struct sim *sim, uint32_t free_count)
{
    create_tenant(sim, "hog");
    create_tenant(sim, "meek");
    apply(sim, "priorityclasses.scheduling.k8s.io//p4",
          "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: p4}, value: 4, "
          "preemptionPolicy: Never}");
    if (!settle(sim))
        return false;
    for (uint32_t i = 0; i < TRIES_COUNT; i++)
        apply_job(sim, (struct job){"hog", "stock", i, .is_suspended = true});
    for (uint32_t i = free_count; i-- > 0;)
        apply_job(sim, (struct job){"hog", "fill", i, .pod_fields = i == 1 ? LIMITED : NULL});
    return settle(sim);
}

void queue_check_hostile(struct sim *sim, uint32_t free_count)
{
    const struct job neighbor = {"meek", "job", .number = 0};
    const uint64_t changed_ms = sim->queue->changed_ms;
    if (free_count == 0 || !fill_cluster(sim, free_count))
        return;
    for (uint32_t i = 0; i < TRIES_COUNT; i++) {
        apply_job(sim, (struct job){"hog", "forbidden", i, .pod_fields = FORBIDDEN});
        if (free_count > 1)
            apply_job(sim, (struct job){"hog", "limited", i, .pod_fields = LIMITED});
    }
    create_quotas(sim);
    apply_job(sim, neighbor);
    if (!settle(sim))
        return;
    for (uint32_t i = TRIES_COUNT; i-- > 0;)
        apply_job(sim, (struct job){"hog", "stock", .number = i});
    if (!settle(sim))
        return;
    /* The tenant frees one unit. All nodes know the quotas by now. */
    apply_job(sim, (struct job){"hog", "fill", 0, .is_suspended = true});
    const uint64_t end_ms = sim->now_ms + TERMINATION_MS + SETTLE_MS;
    /* If a service moves to another node, older work may rightly get the capacity. */
    while (!has_pod(sim, neighbor) && sim_run_until(sim, sim->now_ms + 20) &&
           sim->queue->changed_ms == changed_ms) {
        bool is_overtaken = sim->now_ms > end_ms;
        for (uint32_t i = 0; i < TRIES_COUNT; i++)
            is_overtaken |= has_had_place(sim, "stock", i) || has_had_place(sim, "forbidden", i) ||
                            has_had_place(sim, "limited", i);
        if (is_overtaken)
            sim_break(sim, "invariant 319: a tenant keeps a free unit from its neighbor");
    }
}
