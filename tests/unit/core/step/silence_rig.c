#include "tests/unit/core/step/silence_rig.h"

#include <string.h>

#include "base/text.h"
#include "model/load.h"
#include "shoal/problems.h"
#include "tests/unit/core/existing_object.h"

struct cluster c;
bool keeps_disks;
unsigned temporary_mask;

void run_s(uint64_t seconds)
{
    cluster_run(&c, seconds * 1000);
}

void start(size_t count)
{
    cluster_init(&c, count, 1000);
    c.pods_run = true;
    c.keeps_disks = keeps_disks;
    for (size_t i = 0; i < count; i++) {
        c.peers[i].is_temporary = temporary_mask >> i & 1;
        cluster_start(&c, i);
    }
    cluster_agree(&c, 10000);
    run_s(40);
}

void add_node(void)
{
    c.peers[c.peers_count].node = c.peers[0].node + c.peers_count;
    cluster_start(&c, c.peers_count++);
}

void tear_down(void)
{
    cluster_fini(&c);
}

void apply(const char *key, const char *text)
{
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_eq(model_load(text, strlen(text), NULL, NULL, &objects, &issues), 0);
    cluster_write(&c, 0, CORE_APPLY, key, objects.items[0].canonical, CORE_ACK_LOCAL, 0);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
    run_s(3);
}

void apply_deployment(int replicas, const char *pod)
{
    char text[1024];
    TEXT_FORMAT(
        text,
        "{apiVersion: apps/v1, kind: Deployment, metadata: {name: d}, spec: {replicas: %d, "
        "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {%s}}}}",
        replicas, pod);
    apply(DEPLOYMENT, text);
}

void apply_job(int count, bool is_gang, const char *pod)
{
    char text[1024];
    TEXT_FORMAT(text,
                "{apiVersion: batch/v1, kind: Job, metadata: {name: j, annotations: {%s}}, spec: {"
                "completionMode: Indexed, completions: %d, parallelism: %d, template: {spec: "
                "{restartPolicy: Never, %s}}}}",
                is_gang ? "shoal.dev/gang: 'true'" : "", count, count, pod);
    apply(JOB, text);
}

void apply_cronjob(void)
{
    apply("cronjobs.batch/default/c",
          "{apiVersion: batch/v1, kind: CronJob, metadata: {name: c}, spec: {schedule: "
          "'1 * * * *', jobTemplate: {spec: {template: {spec: {restartPolicy: Never, " SMALL
          "}}}}}}");
}

void isolate(size_t peer, bool is_cut)
{
    for (size_t i = 0; i < c.peers_count; i++)
        if (i != peer)
            cluster_cut(&c, peer, i, is_cut);
}

void cut_switch(bool is_cut)
{
    for (size_t i = 0; i < c.peers_count; i++)
        isolate(i, is_cut);
}

size_t runner_from(size_t peer)
{
    while (c.peers[peer].pods_count == 0)
        ck_assert_uint_lt(++peer, c.peers_count);
    return peer;
}

void report_pod(size_t peer, struct core_pod pod)
{
    memcpy(pod.pod_uid, c.peers[peer].pods[0].uid, sizeof(pod.pod_uid));
    cluster_step(&c, peer, &(struct event){.kind = EVENT_POD_STATUS, .pod = pod});
}

void expect_pods_at(int line, uint64_t started, uint64_t stopped)
{
    uint64_t starts = 0, stops = 0;
    for (size_t i = 0; i < c.peers_count; i++) {
        starts += c.peers[i].pods_started;
        stops += c.peers[i].pods_stopped;
    }
    ck_assert_msg(starts == started && stops == stopped, "line %d: %d pods started and %d stopped",
                  line, (int)starts, (int)stops);
}

void expect_why(size_t peer, const char *key, const char *part)
{
    char text[512];
    struct core *core = c.peers[peer].core;
    const struct store_object object = existing_object(core, key);
    ck_assert_msg(strstr(core_why_pending(core, object.uid, 0, text, sizeof(text)), part), "%s",
                  text);
}

void apply_statefulset(const char *pod)
{
    char text[1024];
    TEXT_FORMAT(
        text,
        "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: s}, spec: {"
        "selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {%s}}}}",
        pod);
    apply(STATEFULSET, text);
}

void report_running(size_t peer)
{
    const struct wire_container_status container = {.name = {(const uint8_t *)"c", 1},
                                                    .state = WIRE_CONTAINER_STATE_RUNNING,
                                                    .started_wall_ms =
                                                        cluster_now(&c, peer).wall_ms};
    report_pod(peer, (struct core_pod){.state = WIRE_ASSIGNMENT_STATE_RUNNING,
                                       .ready = true,
                                       .containers = &container,
                                       .containers_count = 1});
}

void restart(size_t peer, uint64_t downtime_ms)
{
    ck_assert_uint_eq(c.peers[peer].pods_count, 0);
    cluster_kill(&c, peer);
    cluster_run(&c, downtime_ms);
    cluster_start(&c, peer);
}

bool has_problem(size_t peer, const char *reason)
{
    return core_problem(c.peers[peer].core, reason).message[0] != '\0';
}
