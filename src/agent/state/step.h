/* Passes events to the core. Executes the effects that concern the network, the disk and the API,
 * and queues those of the subsystems. */
#ifndef SHOAL_AGENT_STATE_STEP_H
#define SHOAL_AGENT_STATE_STEP_H

#include <sys/queue.h>

#include "effect/replica_task.h"
#include "runtime/pod.h"
#include "shoal/problems.h"

struct agent;
struct identity_check;

/* An event to deliver to the core after the current step, or before the event loop waits. */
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

/* An effect that waits for dispatch.c. Its bytes are NUL-terminated. */
struct queued_effect {
    STAILQ_ENTRY(queued_effect) link;
    struct effect effect;
    struct replica_task replica_task;
    uint8_t data[];
};

void stepper_init(struct agent *agent);
void stepper_free(struct agent *agent);

/* Must not be called while the core is processing an event; use `agent_defer` instead. */
void agent_step(struct agent *agent, const struct event *event);
/* Like `agent_step` for a datagram, which waits in the inbox if the agent is busy. */
void agent_receive(struct agent *agent, const struct event *event);
uint64_t stepper_dropped_count(const struct agent *agent);
/* Queues an event for the caller to fill in. The result is valid until the next call. */
struct deferred *agent_defer(struct agent *agent, enum event_kind kind);
/* Unless `check` is NULL, sends only to the node `caller`, if any, and gives the other addresses to
 * the check. */
void stepper_restrict_sends(struct agent *agent, struct identity_check *check, uint64_t caller);
/* Counts bytes sent to clients or peers. The heap is trimmed after heavy traffic. */
void agent_count_traffic(struct agent *agent, size_t size_bytes);
/* Delivers the deferred events to the core. Returns false if there are none. */
bool agent_flush(struct agent *agent);
/* Removes the oldest queued effect. Returns NULL if there is none. */
struct queued_effect *stepper_take_effect(struct agent *agent);

#endif
