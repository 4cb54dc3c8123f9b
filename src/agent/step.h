/* Passes events to the core and executes the resulting effects. */
#ifndef SHOAL_AGENT_STEP_H
#define SHOAL_AGENT_STEP_H

#include "runtime/pod.h"
#include "shoal/problems.h"

struct agent;

/* An event to deliver to the core after the current step. */
struct deferred {
    /* EVENT_UNREACHABLE, EVENT_STREAM_FAILED, EVENT_WATCH_LOST, EVENT_POD_STATUS or EVENT_PROBLEM.
     */
    enum event_kind kind;
    uint64_t node;
    struct address address;
    struct core_problem problem;
    struct core_pod pod;
    char reason[RUNTIME_REASON_BYTES_MAX];
    char message[RUNTIME_MESSAGE_BYTES_MAX];
};

void stepper_init(struct agent *agent);
void stepper_free(struct agent *agent);

/* Must not be called while the core is processing an event; use `agent_defer` instead. */
void agent_step(struct agent *agent, const struct event *event);
/* Queues an event for the caller to fill in. The result is valid until the next call. */
struct deferred *agent_defer(struct agent *agent, enum event_kind kind);
/* Delivers deferred events to the core, unless `core_step` is running. */
void agent_flush(struct agent *agent);
/* Counts bytes sent to clients or peers. The heap is trimmed after heavy traffic. */
void agent_count_traffic(struct agent *agent, size_t size_bytes);

#endif
