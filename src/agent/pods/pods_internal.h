/* The private state of pods/: the queue of pods to start, and the timers and jobs that serve
 * pods. */
#ifndef SHOAL_AGENT_PODS_INTERNAL_H
#define SHOAL_AGENT_PODS_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

struct agent;
struct agent_pod;

struct pods {
    TAILQ_HEAD(, agent_pod) start_queue; /* The pods that are waiting to start, oldest first. */
    uint64_t starts_cpu_us; /* CPU time spent starting pods since `start_timer` last ran. */
    uv_timer_t start_timer;
    uv_timer_t gang_timer;    /* Runs while a pod waits for the other ranks of its gang. */
    uv_timer_t unmount_timer; /* Runs while a stop waits for CSI volumes to be unmounted. */

    uv_timer_t watch_timer, drain_timer;
    uint32_t drain_polls_left;
    LIST_HEAD(, pod_fetch) fetches;

    uv_timer_t configs_timer, renewal_timer;
    struct writing *configs_job; /* The job that is writing a pod's files, or NULL. */
    bool configs_changed;        /* Set if anything changed since the last pass began. */
    bool is_refreshing_configs;  /* A pass over the pods is unfinished. */
};

/* ---- pods.c, for runtime_reports.c */

bool pods_is_leftover(const struct agent_pod *pod);
/* Adds a pod to the start queue, unless it is there already. */
void pods_enqueue(struct agent *agent, struct agent_pod *pod);
void pods_start_soon(struct agent *agent);
/* Records the address that the runtime reports, for the DNS server. */
void pods_set_ip(struct agent *agent, struct agent_pod *pod, uint32_t ip);
void pods_drop(struct agent *agent, struct agent_pod *pod);
void pods_release_inputs(struct agent *agent, const uint8_t uid[static 16]);
/* Releases the pod's image pins, config files, and what features keep for it. */
void pods_unpin(struct agent *agent, const uint8_t uid[static 16]);
/* Keeps a pod without processes terminating until its CSI volumes are unmounted, because it keeps
 * its PVCs from being deleted. Returns false if the pod is to be released now. */
bool pods_delay_release(struct agent *agent, struct agent_pod *pod);

#endif
