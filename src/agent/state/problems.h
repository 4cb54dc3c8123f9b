/* Reports the problems that the agent finds outside the core (shoal/problems.h). */
#ifndef SHOAL_AGENT_STATE_PROBLEMS_H
#define SHOAL_AGENT_STATE_PROBLEMS_H

#include "shoal/problems.h"

struct agent;

/* Sets a problem, or clears it if `message` is NULL or empty. Logs any change, and queues its
 * EVENT_PROBLEM. Never steps the core, so it may be called from anywhere on the event loop's thread
 * once the core exists. */
void agent_problem(struct agent *agent, const char *reason, enum problem_level level,
                   const char *message);
/* The same for a problem with subjects (base/status/subjects.h), which are truncated if necessary.
 */
void agent_problem_about(struct agent *agent, const char *reason, enum problem_level level,
                         const char *subjects, const char *message);
/* Sets the problem to `what` followed by the message of `error`, or clears it if the code is
 * ERROR_NONE. */
void agent_failure(struct agent *agent, const char *reason, const char *what,
                   const struct error *error);

#endif
