/* Runs the commands that pods ask for before and after a capture of their volumes
 * (model/pod/snapshot_hooks.h), one at a time. */
#ifndef SHOAL_AGENT_VOLUMES_CAPTURE_HOOKS_H
#define SHOAL_AGENT_VOLUMES_CAPTURE_HOOKS_H

#include <stddef.h>

#include "base/error.h"

struct agent;
struct capture_hooks;

/* Finds the pods that write to the directories. */
struct capture_hooks *capture_hooks_new(struct agent *agent, const char *const *paths,
                                        size_t count);
/* No hook may be running. Accepts NULL. */
void capture_hooks_free(struct capture_hooks *hooks);

/* Both call `done` once, possibly before returning, and store a failure in `error` unless it is set
 * already. The pre hooks stop at the first failure. The post hooks run for every pod that the pre
 * hooks reached, in reverse order. If the agent is stopping and they take long, the rest is left
 * to capture_hooks_resume(). */
void capture_hooks_run_pre(struct capture_hooks *hooks, struct error *error,
                           void (*done)(void *user), void *user);
void capture_hooks_run_post(struct capture_hooks *hooks, struct error *error,
                            void (*done)(void *user), void *user);

/* Runs the post hooks that the previous agent did not finish, all at the same time, and logs their
 * failures. Calls `done` once, possibly before returning. */
void capture_hooks_resume(struct agent *agent, void (*done)(void *user), void *user);

/* Any thread may call these two while no hook is running. */
size_t capture_hooks_pods_count(const struct capture_hooks *hooks);
bool capture_hooks_have_run(const struct capture_hooks *hooks);

/* Returns true while a hook of any pod in the namespace is running. */
bool capture_hooks_are_running(const struct agent *agent, const char *namespace_name);
/* Shortens the timeout of the running hook, because the agent is stopping. Accepts NULL. */
void capture_hooks_hurry(struct capture_hooks *hooks);

#endif
