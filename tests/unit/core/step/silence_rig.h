/* One cluster with a few workloads, for the tests of nodes that are silent, absent or temporary.
 * Each node has one CPU. Objects are written through peer 0. */
#ifndef SHOAL_TESTS_STEP_SILENCE_RIG_H
#define SHOAL_TESTS_STEP_SILENCE_RIG_H

#include "tests/unit/core/step/cluster.h"

#define STATEFULSET "statefulsets.apps/default/s"
#define DEPLOYMENT  "deployments.apps/default/d"
#define JOB         "jobs.batch/default/j"
#define SMALL       "containers: [{name: c, image: i}]"
#define WHOLE_NODE  "containers: [{name: c, image: i, resources: {requests: {cpu: 900m}}}]"
#define TOLERATES(s)                                                                               \
    "tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, "    \
    "tolerationSeconds: " #s "}], "

extern struct cluster c;
/* Set these before `start`. Bit i of the mask makes peer i temporary. */
extern bool keeps_disks;
extern unsigned temporary_mask;

/* Starts the nodes, and waits until the voters are chosen. */
void start(size_t count);
void tear_down(void);
void run_s(uint64_t seconds);
void add_node(void);
/* Restarts the agent of a peer that has no pods. */
void restart(size_t peer, uint64_t downtime_ms);

/* Each of these takes 3 s. `pod` has the fields of a pod's spec, in YAML. */
void apply(const char *key, const char *text);
void apply_deployment(int replicas, const char *pod);
void apply_job(int count, bool is_gang, const char *pod);
void apply_statefulset(const char *pod);
void apply_cronjob(void);

void isolate(size_t peer, bool is_cut);
void cut_switch(bool is_cut);
/* Returns the first peer from `peer` on that runs a pod. */
size_t runner_from(size_t peer);
/* These report the status of the peer's first pod. */
void report_pod(size_t peer, struct core_pod pod);
void report_running(size_t peer);

void expect_pods_at(int line, uint64_t started, uint64_t stopped);
#define EXPECT_PODS(started, stopped) expect_pods_at(__LINE__, started, stopped)
void expect_why(size_t peer, const char *key, const char *part);
bool has_problem(size_t peer, const char *reason);

#endif
