#ifndef SHOAL_AGENT_PODS_INTERNAL_H
#define SHOAL_AGENT_PODS_INTERNAL_H

#include <bsd/sys/queue.h>
#include <uv.h>

#include "base/time.h"
#include "base/tree.h"

struct agent_pod;
struct agent;

RB_HEAD(agent_pods, agent_pod);

struct pods {
    struct agent_pods by_uid;
    TAILQ_HEAD(, agent_pod) start_queue; /* The pods that are waiting to start, oldest first. */
    uint64_t starts_cpu_us; /* CPU time spent starting pods since `start_timer` last ran. */
    uv_timer_t start_timer;
    struct devices *devices;
    uv_timer_t periodic_timer;

    uv_timer_t configs_timer;
    struct writing *configs_job; /* The job that is writing a pod's files, or NULL. */
    bool configs_changed;        /* Set if anything changed since `configs_timer` ran. */

    uv_timer_t usage_timer;
    boot_ms_t usage_boot_ms; /* When pod usage was last reported. */
};

/* Defined in pod_table.c. */
struct agent_pod *pods_add(struct agent *agent, const uint8_t uid[static 16]);
void pods_drop(struct agent *agent, struct agent_pod *pod);
/* Add a pod to, or remove it from, the start queue. Both are idempotent. */
void pods_enqueue(struct agent *agent, struct agent_pod *pod);
void pods_dequeue(struct agent *agent, struct agent_pod *pod);
/* Releases the pod's image pins, config files and step files. */
void pods_unpin(struct agent *agent, const uint8_t uid[static 16]);
/* Releases the image pins and config files of pods that are not in the table. */
void pods_unpin_unknown(struct agent *agent);

#endif
