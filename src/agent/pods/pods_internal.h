/* The private state of pods/: the queue of pods to start, and the timers and jobs that serve
 * pods. */
#ifndef SHOAL_AGENT_PODS_INTERNAL_H
#define SHOAL_AGENT_PODS_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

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

#endif
