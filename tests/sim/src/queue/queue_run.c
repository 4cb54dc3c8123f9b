/* The users and phases of the `--queue` mode. Work of all kinds arrives during the faults. Then no
 * pod ends for a while. Finally all of that work must finish, although small Jobs keep arriving.
 * A hostile tenant then has the cluster to itself and one neighbor. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "tests/sim/src/queue/queue.h"

#define RUN_MS_MAX 12000
/* The time for the nodes to restart and to agree after the faults. */
#define RECOVERY_S 30
/* A Job may wait for the pods of its namespace to end, then for the reservations of the others,
 * and then for its own. */
#define STARVED_MS (5 * RUN_MS_MAX)
/* A gang that has lost a rank keeps the places of the others (proto/placement.md 17). */
#define GANG_KEEPS_MS 120000
/* A Job that has lost a pod may also back off, or wait for that pod's node. */
#define STUCK_MS (STARVED_MS + SIM_BACK_OFF_MS_MAX)
/* All work ends in this time, even if it runs one pod after the other. */
#define PHASE_MS_MAX (QUEUE_WORKLOADS_MAX * RUN_MS_MAX)
/* If no pod has changed for this long, none is on its way to a node. */
#define QUIET_MS 6000

/* The class "pN" has the value N. The odd ones preempt. */
#define PRIORITIES_COUNT 4

struct submission {
    uint32_t units, count, parallelism, priority;
    bool is_service, is_gang, is_filler;
    const char *selector;
    uint32_t tenant; /* The number of its namespace, or 0 for any. */
};

static uint32_t roll(struct sim *sim, uint32_t low, uint32_t high)
{
    return (uint32_t)prng_between(&sim->queue->prng, low, high);
}

/* ---- Users */

static void submit(struct sim *sim, struct submission what)
{
    struct sim_queue *queue = sim->queue;
    struct sim_node *node = users_pick(sim);
    buf_auto_t text = BUF_INIT;
    if (node == NULL || queue->count == QUEUE_WORKLOADS_MAX)
        return;
    const uint32_t number = queue->count++,
                   tenant = what.tenant != 0 ? what.tenant : roll(sim, 1, queue->namespaces_count);
    struct queued *workload = &queue->all[number];
    queue->last_work = what.is_filler ? queue->last_work : number;
    *workload = (struct queued){.run_ms = roll(sim, 2000, RUN_MS_MAX - 2000),
                                .is_filler = what.is_filler,
                                .is_calm = queue->is_calm};
    TEXT_FORMAT(workload->key, "%s/t%u/q%u", what.is_service ? "deployments.apps" : "jobs.batch",
                tenant, number);
    buf_printf(&text, "{metadata: {name: q%u, namespace: t%u%s}, ", number, tenant,
               what.is_gang ? ", annotations: {shoal.dev/gang: 'true'}" : "");
    if (what.is_service)
        buf_printf(&text,
                   "apiVersion: apps/v1, kind: Deployment, spec: {replicas: %u, selector: {"
                   "matchLabels: {app: q%u}}, template: {metadata: {labels: {app: q%u}}, spec: {",
                   what.count, number, number);
    else
        buf_printf(&text,
                   "apiVersion: batch/v1, kind: Job, spec: {completions: %u, parallelism: %u, "
                   "completionMode: Indexed, backoffLimit: %d, template: {spec: {restartPolicy: "
                   "Never, ",
                   what.count, what.parallelism != 0 ? what.parallelism : what.count,
                   roll(sim, 0, 3) == 0 ? 0 : 3);
    buf_printf(&text,
               "priorityClassName: p%u, nodeSelector: {%s}, containers: [{name: c, image: i, "
               "resources: {limits: {%s: '%u'}}}]}}}}",
               what.priority, what.selector != NULL ? what.selector : "",
               queue->uses_cpus ? "cpu" : QUEUE_GPU, what.units);
    sim_trace(sim, "user creates on m%u: %s", node->index, buf_text(&text));
    request_write(sim, node, CORE_CREATE, workload->key, buf_text(&text));
}

/* Some of this work fits on no node, or not beside the services. */
static void submit_any(struct sim *sim)
{
    struct submission what = {.units = roll(sim, 1, 2), .count = 1};
    const uint32_t kind = roll(sim, 0, 11);
    what.priority = roll(sim, 0, 2) == 0 ? roll(sim, 1, PRIORITIES_COUNT - 1) : 0;
    what.selector = roll(sim, 0, 5) == 0 ? "zone: b" : NULL;
    if (kind < 4) {
        what.units = roll(sim, 2, kind == 0 ? 5 : 4);
    } else if (kind < 7) {
        what.is_gang = true;
        what.count = roll(sim, 2, sim->options.nodes < 4 ? 3 : 6);
    } else if (kind < 9) {
        what.count = roll(sim, 2, 4);
        what.parallelism = roll(sim, 2, what.count);
    } else if (kind == 9) {
        what.is_service = true;
    }
    submit(sim, what);
}

/* Keeps a few small Jobs waiting. Those that have had no pod count even if they may be held back,
 * or every second of a fault would add more. */
static void submit_fillers(struct sim *sim, const struct queue_view *view, uint32_t priority,
                           uint32_t tenant)
{
    uint32_t count = 0;
    VIEW_FOREACH (entry, view) {
        const struct queued *job = entry->workload;
        if (job->is_filler && job->priority == priority &&
            (entry->waits || job->assigned_slots == 0))
            count += entry->missing_count;
    }
    while (count < 3 + sim->options.nodes) {
        const uint32_t pods = roll(sim, 1, 3);
        submit(sim, (struct submission){1, pods, .priority = priority, .is_filler = true,
                                        .tenant = tenant});
        count += pods;
    }
}

/* ---- Phases */

/* Runs for a second. The pods whose time is up end together, except for the seed's jitter. */
static bool play_second(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->nodes[i]); pod != NULL;
             pod = sim_pods_next(pod)) {
            if (pod->ends_ms == 0 || pod->ends_ms > sim->now_ms)
                continue;
            struct sim_event end = {.kind = SIM_POD_ENDED, .to = i, .from = i};
            end.at_ms = sim->now_ms + roll(sim, 0, sim->queue->jitter_ms);
            memcpy(end.pod_uid, pod->uid, sizeof(end.pod_uid));
            sim_schedule(sim, &end);
            pod->ends_ms = 0;
        }
    if (sim_run_until(sim, sim->now_ms + 1000) && sim->queue->is_calm)
        queue_check_idle(sim, &sim->nodes[sim->options.seed % sim->options.nodes], false);
    return !sim->result->broken;
}

static bool prepare_cluster(struct sim *sim)
{
    char key[64], text[192];
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        sim->queue->capacities[i] = (struct wire_device_count){
            .name = bytes_of_string(QUEUE_GPU), .count = i > 0 && roll(sim, 0, 1) == 0 ? 2 : 4};
        node_boot(sim, &sim->nodes[i]);
    }
    (void)sim_run_until(sim, sim->now_ms + 10000);
    for (uint32_t i = 1; i <= sim->queue->namespaces_count; i++) {
        TEXT_FORMAT(key, "namespaces//t%u", i);
        TEXT_FORMAT(text, "{apiVersion: v1, kind: Namespace, metadata: {name: t%u}}", i);
        request_write(sim, &sim->nodes[0], CORE_CREATE, key, text);
    }
    for (uint32_t i = 0; i < PRIORITIES_COUNT; i++) {
        TEXT_FORMAT(key, "priorityclasses.scheduling.k8s.io//p%u", i);
        TEXT_FORMAT(text,
                    "{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: "
                    "p%u}, value: %u, preemptionPolicy: %s}",
                    i, i, i % 2 == 1 ? "PreemptLowerPriority" : "Never");
        request_write(sim, &sim->nodes[0], CORE_CREATE, key, text);
    }
    if (requests_await(sim) && sim_run_until(sim, sim->now_ms + 3000))
        submit(sim, (struct submission){1, 1 + sim->options.nodes / 3, .is_service = true});
    return play_second(sim);
}

static bool submit_during_faults(struct sim *sim)
{
    const uint64_t end_ms = sim->now_ms + sim->options.duration_ms;
    if (sim->options.faults != 0)
        sim_schedule(sim, &(struct sim_event){.kind = SIM_FAULT, .at_ms = sim->now_ms + 3000});
    while (sim->now_ms < end_ms && play_second(sim)) {
        const struct sim_node *node = users_pick(sim);
        MEM_AUTO struct queue_view *view = node != NULL ? view_read(sim, node) : NULL;
        if (view != NULL)
            submit_fillers(sim, view, 0, 0);
        for (; sim->writes_left > 0 && roll(sim, 0, 2) == 0; sim->writes_left--)
            submit_any(sim);
    }
    if (!sim->result->broken && !sim->queue->is_calm) {
        faults_end(sim);
        sim->queue->is_calm = sim_run_until(sim, sim->now_ms + RECOVERY_S * 1000);
    }
    return !sim->result->broken;
}

static bool stand_still(struct sim *sim)
{
    sim_trace(sim, "no pod ends for a while");
    queue_check_silence(sim);
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        queue_check_idle(sim, &sim->nodes[i], true);
    return !sim->result->broken;
}

/* Returns the number of the namespace whose services have the most units. */
static uint32_t largest_tenant(const struct sim *sim, const struct queue_view *view)
{
    uint32_t largest = 1, most = 0;
    for (uint32_t tenant = 1; tenant <= sim->queue->namespaces_count; tenant++) {
        uint32_t units = 0;
        VIEW_FOREACH (entry, view)
            if (!entry->workload->is_job &&
                entry->workload->namespace_name[1] == (char)('0' + tenant))
                units += entry->workload->units * entry->active_count;
        largest = units > most ? tenant : largest;
        most = units > most ? units : most;
    }
    return largest;
}

/* Pods that keep restarting would otherwise pass for progress. */
static bool play_until(struct sim *sim, uint64_t give_up_ms)
{
    if (sim->now_ms > give_up_ms)
        sim_break(sim, "invariant 264: pods keep starting, but the work does not end");
    return play_second(sim);
}

/* Invariant 264. The work other than fillers is finite, so none of it starves if some of it keeps
 * starting. New fillers have the lowest priority of what remains. They belong to the namespace
 * whose services have the largest share, because a smaller share may rightly go first forever. */
static void outlast_fillers(struct sim *sim)
{
    uint32_t priority = 0;
    uint64_t waits_since_ms = sim->queue->progress_ms = sim->now_ms;
    const uint64_t give_up_ms = sim->now_ms + PHASE_MS_MAX;
    while (priority != PRIORITIES_COUNT && play_until(sim, give_up_ms)) {
        MEM_AUTO struct queue_view *view = view_read(sim, &sim->nodes[0]);
        const uint64_t stalled_ms = sim->now_ms - sim->queue->progress_ms;
        bool waits = false;
        priority = PRIORITIES_COUNT;
        VIEW_FOREACH (entry, view) {
            const struct queued *job = entry->workload;
            if (job->is_filler || !job->is_job ||
                (entry->missing_count > 0 && !view_fits(view, entry, VIEW_EVENTUAL)))
                continue;
            priority = job->priority < priority ? (uint32_t)job->priority : priority;
            waits |= entry->waits;
            if (stalled_ms > STUCK_MS || (entry->waits && stalled_ms > STARVED_MS &&
                                          sim->now_ms > waits_since_ms + STARVED_MS))
                sim_break(sim,
                          "invariant 264: %s waits, and only later fillers have started for %u s",
                          job->key, (unsigned)(stalled_ms / 1000));
        }
        const bool gang_keeps =
            sim->queue->regrouped_ms != 0 && sim->now_ms < sim->queue->regrouped_ms + GANG_KEEPS_MS;
        waits_since_ms = waits && !gang_keeps ? waits_since_ms : sim->now_ms;
        if (waits && !sim->result->broken)
            submit_fillers(sim, view, priority, largest_tenant(sim, view));
    }
}

/* Returns the free units once all other Jobs that can run have ended. */
static uint32_t await_free_units(struct sim *sim)
{
    const uint64_t give_up_ms = sim->now_ms + PHASE_MS_MAX;
    while (play_until(sim, give_up_ms)) {
        MEM_AUTO struct queue_view *view = view_read(sim, &sim->nodes[0]);
        bool is_busy = sim->now_ms < sim->queue->changed_ms + QUIET_MS;
        VIEW_FOREACH (entry, view)
            is_busy |= view_fits(view, entry, VIEW_EVENTUAL) ||
                       (entry->workload->is_job && entry->active_count > 0);
        if (!is_busy)
            return view_places(view, &(struct queued){.units = 1}, VIEW_UNUSED);
        if (sim->now_ms > sim->queue->changed_ms + 2 * SIM_BACK_OFF_MS_MAX)
            sim_break(sim, "invariant 264: work remains, but no pod starts or ends");
    }
    return 0;
}

void queue_mode_run(struct sim *sim)
{
    static const uint32_t jitters_ms[] = {0, 20, 900};
    MEM_AUTO struct sim_queue *queue = MEM_NEW(struct sim_queue);
    json_auto_t *assigned = json_object();
    sim->queue = queue;
    prng_seed(&queue->prng, hash64_pair(sim->options.seed, 263));
    queue->assigned = assigned;
    queue->is_calm = sim->options.faults == 0;
    queue->uses_cpus = roll(sim, 0, 3) == 0;
    queue->namespaces_count = roll(sim, 1, 3);
    queue->jitter_ms = jitters_ms[roll(sim, 0, 2)];
    if (prepare_cluster(sim) && submit_during_faults(sim) && stand_still(sim))
        outlast_fillers(sim);
    if (!sim->result->broken)
        queue_check_hostile(sim, await_free_units(sim));
    if (sim->result->broken)
        views_trace(sim);
    sim->queue = NULL;
}
