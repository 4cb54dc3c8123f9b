/* Jobs that users create during faults. Invariant 13: once all nodes have seen a Job finish, no
 * part of it runs again. A CronJob, whose Jobs have no pods, must also keep up with its
 * schedule. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "tests/sim/src/sim_internal.h"

#define KEY_PREFIX     "jobs.batch/default/j"
#define CRONJOB_KEY    "cronjobs.batch/default/c"
#define CRONJOB_PREFIX "jobs.batch/default/c-"
#define MINUTE_MS      60000
/* A Job may be this late if the first nodes of its preference list died or cannot write. */
#define LATE_MS 20000
/* Maximum failures per Job index or gang. It is low, because each failure lengthens the backoff. */
#define FAILURES_MAX 2

bool jobs_has(const struct wire_assignment *assignment)
{
    return assignment->workload_key.size_bytes > strlen(KEY_PREFIX) &&
           memcmp(assignment->workload_key.data, KEY_PREFIX, strlen(KEY_PREFIX)) == 0;
}

static struct sim_job *job_of(struct sim *sim, const struct wire_assignment *assignment)
{
    uint32_t number = assignment->workload_key.data[strlen(KEY_PREFIX)] - (uint32_t)'0';
    ASSERT(number < SIM_JOBS_MAX && assignment->slot.ordinal < SIM_COMPLETIONS_MAX);
    return &sim->jobs[number];
}

static void write_cronjob(struct sim *sim, struct sim_node *node)
{
    if (sim->has_cronjob)
        return;
    sim->has_cronjob = true;
    sim_trace(sim, "user creates %s at m%u", CRONJOB_KEY, node->index);
    request_write(
        sim, node, CORE_CREATE, CRONJOB_KEY,
        "{\"apiVersion\":\"batch/v1\",\"kind\":\"CronJob\",\"metadata\":{\"name\":\"c\"},\"spec\":{"
        "\"schedule\":\"* * * * *\",\"jobTemplate\":{\"spec\":{\"parallelism\":0,\"template\":{"
        "\"spec\":{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"c\",\"image\":\"i:0\"}]"
        "}}}}}}");
}

static void create(struct sim *sim, struct sim_node *node, uint64_t completions,
                   uint64_t parallelism, bool gang, bool expires)
{
    char key[64], text[1024];
    TEXT_FORMAT(key, KEY_PREFIX "%u", sim->jobs_count);
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"batch/v1\",\"kind\":\"Job\",\"metadata\":{\"name\":\"j%u\"%s},\"spec\":{"
        "\"completions\":%u,\"parallelism\":%u,\"completionMode\":\"Indexed\",%s\"backoffLimit\":"
        "99,"
        "\"template\":{\"spec\":{\"restartPolicy\":\"Never\",\"containers\":[{\"name\":\"c\","
        "\"image\":\"i:0\",\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":\"128Mi\"}}}]}}"
        "}}",
        sim->jobs_count, gang ? ",\"annotations\":{\"shoal.dev/gang\":\"true\"}" : "",
        (unsigned)completions, (unsigned)parallelism,
        expires ? "\"ttlSecondsAfterFinished\":5," : "");
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    sim->jobs[sim->jobs_count++].gang = gang ? (uint8_t)completions : 0;
    sim_trace(sim, "user creates %s at m%u: %u completions", key, node->index,
              (unsigned)completions);
    request_write(sim, node, CORE_CREATE, key, text);
}

void jobs_write(struct sim *sim, struct sim_node *node)
{
    uint64_t completions = prng_between(&sim->job_prng, 1, SIM_COMPLETIONS_MAX);
    uint64_t parallelism = prng_between(&sim->job_prng, 1, 3);
    bool expires = prng_below(&sim->job_prng, 3) == 0;
    bool gang = prng_below(&sim->job_prng, 3) == 0;
    if (gang)
        parallelism = completions;
    write_cronjob(sim, node);
    if (sim->jobs_count == SIM_JOBS_MAX || prng_below(&sim->job_prng, 3) != 0)
        return;
    if (completions == 1) {
        runs_write(sim, node, sim->jobs_count++);
        return;
    }
    create(sim, node, completions, parallelism, gang, expires);
}

void jobs_create_pair(struct sim *sim, struct sim_node *node)
{
    write_cronjob(sim, node);
    if (sim->jobs_count + 2 > SIM_JOBS_MAX)
        return;
    create(sim, node, SIM_COMPLETIONS_MAX, 3, false, false);
    create(sim, node, 3, 3, true, false);
}

/* Parses a list such as "0,2-3" into a bit mask. */
static uint32_t indexes_of(const char *text)
{
    uint32_t set = 0;
    for (char *end = NULL; *text != '\0'; text = *end == ',' ? end + 1 : end) {
        unsigned long first = strtoul(text, &end, 10);
        unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : first;
        for (unsigned long i = first; i <= last; i++)
            set |= 1U << i;
    }
    return set;
}

/* Invariant 16: in this node's view, every pod of the gang is assigned or complete. */
static void check_gang(struct sim *sim, const struct sim_node *node,
                       const struct wire_assignment *assignment, uint32_t size)
{
    uint32_t places = 0;
    json_t *status = core_workload_status(node->core, assignment->slot.workload_uid);
    const char *done = json_string_value(json_object_get(status, "completedIndexes"));
    STORE_ASSIGNMENTS_FOREACH (each, core_store(node->core),
                               .workload_uid = assignment->slot.workload_uid)
        places |= 1U << each->slot.ordinal;
    places |= indexes_of(done != NULL ? done : "");
    json_decref(status);
    if (places != (1U << size) - 1)
        sim_break(sim,
                  "invariant 16: m%u starts pod %u of gang %.*s, whose assigned mask is only %x",
                  node->index, assignment->slot.ordinal, (int)assignment->workload_key.size_bytes,
                  (const char *)assignment->workload_key.data, places);
}

void jobs_pod_started(struct sim *sim, const struct sim_node *node,
                      const struct wire_assignment *assignment)
{
    if (job_of(sim, assignment)->gang > 0)
        check_gang(sim, node, assignment, job_of(sim, assignment)->gang);
    if (job_of(sim, assignment)->seen)
        sim_break(sim, "invariant 13: m%u reruns index %u of finished %.*s", node->index,
                  assignment->slot.ordinal, (int)assignment->workload_key.size_bytes,
                  (const char *)assignment->workload_key.data);
}

bool jobs_pod_fails(struct sim *sim, const struct wire_assignment *assignment)
{
    struct sim_job *job = job_of(sim, assignment);
    uint8_t *failures = &job->failures[job->gang > 0 ? 0 : assignment->slot.ordinal];
    bool fails = *failures < FAILURES_MAX && prng_below(&sim->job_prng, 4) == 0;
    *failures += fails;
    return fails;
}

static bool is_complete(struct core *core, const uint8_t uid[static 16])
{
    json_t *status = core_workload_status(core, uid);
    const json_t *conditions = json_object_get(status, "conditions");
    bool complete = false;
    for (size_t i = 0; i < json_array_size(conditions); i++) {
        const char *type =
            json_string_value(json_object_get(json_array_get(conditions, i), "type"));
        complete = complete || (type != NULL && string_equal(type, "Complete"));
    }
    json_decref(status);
    return complete;
}

struct newest_job {
    /* Jobs after `minute_max` come from a wrong clock and are ignored. */
    uint64_t minute, minute_max;
};

static void note_minute(struct newest_job *newest, const struct store_object *object)
{
    uint64_t minute = strtoull(object->key + strlen(CRONJOB_PREFIX), NULL, 10);
    if (minute > newest->minute && minute <= newest->minute_max)
        newest->minute = minute;
}

/* Returns true if the CronJob is on schedule. Uses the slowest wall clock, because other nodes may
 * follow it. */
static bool cronjob_settled(struct sim *sim, char *reason)
{
    wall_ms_t wall_ms = UINT64_MAX;
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        wall_ms_t own_ms = node_now(sim, &sim->nodes[i]).wall_ms;
        if (sim->nodes[i].core != NULL && own_ms < wall_ms)
            wall_ms = own_ms;
    }
    for (uint32_t i = 0; i < sim->options.nodes; i++) {
        const struct core *core = sim->nodes[i].core;
        uint64_t minute = (wall_ms - LATE_MS) / MINUTE_MS;
        struct newest_job newest = {.minute_max = minute + 60};
        const struct store_object *object = NULL;
        if (core == NULL || (object = core_get(core, CRONJOB_KEY)) == NULL ||
            object->created_wall_ms / MINUTE_MS >= minute)
            continue;
        CORE_OBJECTS_FOREACH (each, core, CRONJOB_PREFIX)
            note_minute(&newest, each);
        if (newest.minute >= minute)
            continue;
        snprintf(reason, SIM_REASON_BYTES, "m%u has no Job of %s for minute %llu", i, CRONJOB_KEY,
                 (unsigned long long)minute);
        return false;
    }
    return true;
}

bool jobs_settled(struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->jobs_count; i++)
        for (uint32_t k = 0; k < sim->options.nodes; k++) {
            struct core *core = sim->nodes[k].core;
            const struct store_object *object = NULL;
            char key[64];
            if (!runs_settled(&sim->nodes[k], i, reason))
                return false;
            TEXT_FORMAT(key, KEY_PREFIX "%u", i);
            if (core == NULL || (object = core_get(core, key)) == NULL ||
                is_complete(core, object->uid))
                continue;
            snprintf(reason, SIM_REASON_BYTES, "%s is not complete according to m%u", key, k);
            return false;
        }
    for (uint32_t i = 0; i < sim->jobs_count; i++)
        sim->jobs[i].seen = true;
    return cronjob_settled(sim, reason);
}
