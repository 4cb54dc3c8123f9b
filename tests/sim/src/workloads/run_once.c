/* Workloads that must not run twice, created during faults. Invariant 45: a Pod with restartPolicy
 * Never, or a slot of a Job with backoffLimit 0, starts at most once, and the Pod or Job
 * terminates. Invariant 46: with concurrencyPolicy Forbid, a CronJob's runs never overlap, and
 * neither do two pods of one slot. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/sim/src/sim_internal.h"

#define POD_PREFIX  "pods/default/o"
#define JOB_PREFIX  "jobs.batch/default/b"
#define RUN_PREFIX  "jobs.batch/default/f-"
#define CRONJOB_KEY "cronjobs.batch/default/f"
#define PODS_MAX    256
/* Pod numbers reserved for checks/tolerations.c. */
#define PODS_SPARE 8
/* Time allowed to converge: 300 s to give up on a lost node, up to 80 s for a CronJob run, and a
 * minute until the next one. */
#define SETTLE_MS 480000

/* Further starts are compared with these, but not remembered. */
#define JOB_STARTS_MAX 1024

struct job_start {
    uint8_t job_uid[16];
    uint32_t ordinal;
    /* For a CronJob's run, the version. Two nodes can create it just as a partition begins. */
    uint64_t creation;
};

struct sim_once {
    struct job_start job_starts[JOB_STARTS_MAX];
    uint32_t job_starts_count, jobs_count;
    uint32_t pods_count;
    bool has_started[PODS_MAX], is_endless[PODS_MAX];
    uint64_t run_started_ms; /* Start of the CronJob's newest pod. */
};

static struct sim_once *once_of(struct sim *sim)
{
    if (sim->once == NULL)
        sim->once = MEM_NEW(struct sim_once);
    return sim->once;
}

static void apply_pod(struct sim *sim, struct sim_node *node, uint32_t number, uint64_t image)
{
    char key[64], text[512];
    TEXT_FORMAT(key, POD_PREFIX "%u", number);
    TEXT_FORMAT(text,
                "{apiVersion: v1, kind: Pod, metadata: {name: o%u}, spec: {restartPolicy: Never, "
                "containers: [{name: c, image: 'i:%u'}]}}",
                number, (unsigned)image);
    sim_trace(sim, "user applies %s at m%u: i:%u", key, node->index, (unsigned)image);
    request_write(sim, node, CORE_APPLY, key, text);
}

uint32_t once_create(struct sim *sim, struct sim_node *node, bool ends)
{
    uint32_t number = once_of(sim)->pods_count++;
    ASSERT(number < PODS_MAX);
    sim->once->is_endless[number] = !ends;
    apply_pod(sim, node, number, 0);
    return number;
}

void once_create_cronjob(struct sim *sim, struct sim_node *node, const char *policy,
                         uint32_t parallelism, uint32_t retries)
{
    char text[512];
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: CronJob, metadata: {name: f}, spec: {schedule: "
                "'* * * * *', concurrencyPolicy: %s, jobTemplate: {spec: {backoffLimit: %u, "
                "parallelism: %u, completions: %u, template: {spec: {restartPolicy: Never, "
                "containers: [{name: c, image: 'i:0'}]}}}}}}",
                policy, retries, parallelism, parallelism);
    request_write(sim, node, CORE_CREATE, CRONJOB_KEY, text);
}

static void create_job(struct sim *sim, struct sim_node *node)
{
    char key[64], text[512];
    const uint32_t number = sim->once->jobs_count++;
    const bool is_indexed = prng_below(&sim->job_prng, 2) == 0;
    const unsigned completions = (unsigned)prng_between(&sim->job_prng, 1, 3);
    const unsigned parallelism = (unsigned)prng_between(&sim->job_prng, 1, completions);
    TEXT_FORMAT(key, JOB_PREFIX "%u", number);
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: Job, metadata: {name: b%u}, spec: {%s: 0, "
                "completionMode: %s, completions: %u, parallelism: %u, template: {spec: "
                "{restartPolicy: Never, containers: [{name: c, image: 'i:0'}]}}}}",
                number, is_indexed && number % 2 == 0 ? "backoffLimitPerIndex" : "backoffLimit",
                is_indexed ? "Indexed" : "NonIndexed", completions, parallelism);
    sim_trace(sim, "user creates %s at m%u", key, node->index);
    request_write(sim, node, CORE_CREATE, key, text);
}

static bool find_job(const struct sim_node *node, uint32_t number, struct store_object *ret_object)
{
    char key[64];
    TEXT_FORMAT(key, JOB_PREFIX "%u", number);
    const struct store_object *object = node->core != NULL ? core_get(node->core, key) : NULL;
    if (object != NULL)
        *ret_object = *object;
    return object != NULL;
}

/* Deletes a running pod of the newest Job, if it has one. */
static void delete_job_pod(struct sim *sim, struct sim_node *node)
{
    struct store_object job;
    struct buf key = BUF_INIT;
    if (sim->once->jobs_count > 0 && find_job(node, sim->once->jobs_count - 1, &job))
        STORE_ASSIGNMENTS_FOREACH (assignment, core_store(node->core), .workload_uid = job.uid) {
            if (assignment->state == WIRE_ASSIGNMENT_STATE_RUNNING)
                buf_printf(&key, "pods/default/%.*s", (int)assignment->pod_name.size_bytes,
                           (const char *)assignment->pod_name.data);
            if (assignment->state == WIRE_ASSIGNMENT_STATE_RUNNING)
                break;
        }
    if (key.size_bytes > 0)
        request_delete(sim, node, buf_text(&key));
    buf_fini(&key);
}

static bool find_pod(const struct sim_node *node, uint32_t number, struct store_object *ret_object)
{
    char key[64];
    TEXT_FORMAT(key, POD_PREFIX "%u", number);
    const struct store_object *object = node->core != NULL ? core_get(node->core, key) : NULL;
    if (object != NULL)
        *ret_object = *object;
    return object != NULL;
}

void once_write(struct sim *sim)
{
    struct sim_once *once = once_of(sim);
    struct sim_node *node = users_pick(sim);
    struct store_object object;
    if (node == NULL || sim->writes_left == 0)
        return;
    sim->writes_left--;
    if (once->pods_count == 0)
        once_create_cronjob(sim, node, "Forbid", 1 + (uint32_t)(sim->options.seed % 2), 0);
    else if (prng_below(&sim->job_prng, 4) == 0 && find_pod(node, once->pods_count - 1, &object))
        apply_pod(sim, node, once->pods_count - 1, sim->requests);
    if (once->pods_count < PODS_MAX - PODS_SPARE)
        (void)once_create(sim, node, true);
    if (prng_below(&sim->job_prng, 4) == 0)
        delete_job_pod(sim, node);
    else if (once->jobs_count < PODS_MAX)
        create_job(sim, node);
}

static bool has_prefix(struct bytes key, const char *prefix)
{
    return key.size_bytes > strlen(prefix) && memcmp(key.data, prefix, strlen(prefix)) == 0;
}

static void check_overlap(struct sim *sim, const struct sim_pod *pod,
                          const struct wire_assignment *assignment)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *other = sim_pods_first(&sim->nodes[i]); other != NULL;
             other = sim_pods_next(other)) {
            bool same_run = memcmp(other->slot.workload_uid, pod->slot.workload_uid, 16) == 0;
            if (other != pod && other->is_cron_run && !other->finished && !other->late &&
                (!same_run || other->slot.ordinal == pod->slot.ordinal))
                sim_break(sim, "invariant 46: %.*s starts while %s runs on m%u",
                          (int)assignment->pod_name.size_bytes,
                          (const char *)assignment->pod_name.data,
                          same_run ? "another pod of its slot" : "another run", i);
        }
}

static void check_job_start(struct sim *sim, const struct sim_pod *pod,
                            const struct wire_assignment *assignment)
{
    struct sim_once *once = once_of(sim);
    struct job_start start = {.ordinal = pod->slot.ordinal,
                              .creation =
                                  pod->is_cron_run && !sim->options.slow ? pod->generation : 0};
    memcpy(start.job_uid, pod->slot.workload_uid, sizeof(start.job_uid));
    for (uint32_t i = 0; i < once->job_starts_count; i++) {
        const struct job_start *other = &once->job_starts[i];
        if (memcmp(other->job_uid, start.job_uid, sizeof(start.job_uid)) == 0 &&
            other->ordinal == start.ordinal && other->creation == start.creation)
            sim_break(sim, "invariant 45: slot %u of %.*s starts a second time", start.ordinal,
                      (int)assignment->workload_key.size_bytes,
                      (const char *)assignment->workload_key.data);
    }
    if (once->job_starts_count < JOB_STARTS_MAX)
        once->job_starts[once->job_starts_count++] = start;
}

uint64_t once_pod_started(struct sim *sim, struct sim_pod *pod,
                          const struct wire_assignment *assignment)
{
    pod->is_cron_run = has_prefix(assignment->workload_key, RUN_PREFIX);
    if (pod->is_cron_run && sim->options.cron_runs > 0)
        return prng_between(&sim->job_prng, 300, 2000);
    if (pod->is_cron_run) {
        check_overlap(sim, pod, assignment);
        check_job_start(sim, pod, assignment);
        once_of(sim)->run_started_ms = sim->now_ms;
        return prng_between(&sim->job_prng, 10000, 80000);
    }
    if (has_prefix(assignment->workload_key, JOB_PREFIX)) {
        check_job_start(sim, pod, assignment);
        return prng_between(&sim->job_prng, 300, 10000);
    }
    if (!has_prefix(assignment->workload_key, POD_PREFIX))
        return 0;
    uint32_t number = 0;
    for (size_t i = strlen(POD_PREFIX); i < assignment->workload_key.size_bytes; i++)
        number = number * 10 + (uint32_t)(assignment->workload_key.data[i] - '0');
    if (sim->once->has_started[number])
        sim_break(sim, "invariant 45: Pod o%u starts a second time", number);
    sim->once->has_started[number] = true;
    return sim->once->is_endless[number] ? 0 : prng_between(&sim->job_prng, 300, 15000);
}

bool once_has_ended(struct sim_node *node, uint32_t number, const char *phase)
{
    struct store_object object;
    if (!find_pod(node, number, &object))
        return phase == NULL; /* The Pod was lost before it reached a disk. */
    json_t *status = core_workload_status(node->core, object.uid);
    const char *shown = field_text(status, "phase");
    bool ended = phase != NULL ? string_equal(shown, phase)
                               : string_equal(shown, "Succeeded") || string_equal(shown, "Failed");
    json_decref(status);
    return ended;
}

static bool job_has_ended(struct sim_node *node, uint32_t number)
{
    struct store_object object;
    if (!find_job(node, number, &object))
        return true; /* The Job was lost before it reached a disk. */
    json_t *status = core_workload_status(node->core, object.uid);
    const bool ended = json_array_size(json_object_get(status, "conditions")) > 0;
    json_decref(status);
    return ended;
}

static bool is_settled(struct sim *sim, uint64_t since_ms, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (uint32_t number = 0; number < sim->once->pods_count; number++)
            if (sim->nodes[i].core == NULL || !once_has_ended(&sim->nodes[i], number, NULL)) {
                snprintf(reason, SIM_REASON_BYTES,
                         "invariant 45: Pod o%u has not terminated according to m%u", number, i);
                return false;
            }
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (uint32_t number = 0; number < sim->once->jobs_count; number++)
            if (!job_has_ended(&sim->nodes[i], number)) {
                snprintf(reason, SIM_REASON_BYTES,
                         "invariant 45: Job b%u has not finished according to m%u", number, i);
                return false;
            }
    snprintf(reason, SIM_REASON_BYTES, "invariant 46: the CronJob no longer runs");
    /* Accept a stalled CronJob if disks were lost, because the voters may lack a majority. */
    return sim->once->run_started_ms > since_ms || durability_lost_disks(sim) ||
           core_get(sim->nodes[0].core, CRONJOB_KEY) == NULL;
}

void once_settle(struct sim *sim)
{
    char reason[SIM_REASON_BYTES];
    uint64_t since_ms = sim->now_ms;
    (void)once_of(sim);
    while (sim_run_until(sim, sim->now_ms + 10000) && !is_settled(sim, since_ms, reason))
        if (sim->now_ms > since_ms + SETTLE_MS)
            sim_break(sim, "%s", reason);
    sim->result->settled_ms = sim->now_ms - since_ms;
    if (!sim->result->broken && !durability_lost_disks(sim))
        check_waits(sim);
}
