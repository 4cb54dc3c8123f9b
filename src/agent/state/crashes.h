/* Attributes the agent's crashes and hangs to versions of objects, and counts them in a file that
 * the next agent reads (docs/adr/0051). SIGKILL, power loss and signals sent by other processes do
 * not count. A watchdog also aborts an agent whose event loop stalls outside of any object.
 *
 * The state is global, because signal handlers are. Call everything except `crashes_run` from the
 * event loop's thread. */
#ifndef SHOAL_AGENT_STATE_CRASHES_H
#define SHOAL_AGENT_STATE_CRASHES_H

#include <uv.h>

#include "base/error.h"
#include "base/trail.h"

/* Number of crashes after which an object version is quarantined. A single crash may be a
 * coincidence. */
#define CRASHES_PER_CULPRIT 2

/* Limits on how long the event loop may spend on one object, or in one iteration, before the agent
 * aborts. They are counted in watchdog intervals of `check_every_ms`. */
struct crashes_limits {
    uint32_t check_every_ms;
    /* Limits on CPU time, so that a slow or paused node does not trigger them. An iteration may
     * process many objects. */
    uint32_t busy_checks, iteration_busy_checks;
    /* Limit on time asleep in a system call, while no other thread runs or waits for a disk. */
    uint32_t blocked_checks;
};
#define CRASHES_LIMITS_DEFAULT                                                                     \
    ((struct crashes_limits){.check_every_ms = 1000,                                               \
                             .busy_checks = 3,                                                     \
                             .iteration_busy_checks = 10,                                          \
                             .blocked_checks = 30})

/* Reads or creates the file `crashes` in `data_dir`, installs handlers for fatal signals, and
 * starts the watchdog thread. `trail` must live until crashes_close. A damaged file counts as
 * empty. Fails with the errno of open(2) or write(2), and then installs nothing. */
int crashes_open(const char *data_dir, const struct trail *trail, struct crashes_limits limits,
                 struct error *error);
/* Does nothing unless open. */
void crashes_close(void);

/* Runs the loop like uv_run(UV_RUN_DEFAULT), while the watchdog covers each iteration. The loop
 * must run once more before it is closed. */
void crashes_run_loop(uv_loop_t *loop);
/* Returns when the watchdog last aborted an agent for a stall that no object explains, in seconds
 * since the epoch, or 0. */
int64_t crashes_last_stall_wall_s(void);

/* Visits the object versions that crashed or hung the agent at least CRASHES_PER_CULPRIT times, and
 * the requests that did so once. */
void crashes_each_culprit(void (*visit)(void *context, const struct trail_subject *culprit),
                          void *context);
/* Removes the blamed objects from the crash file. Call it once their quarantine records are on
 * disk. */
void crashes_forget_culprits(void);

/* Copies the object or request that the event loop is processing, for use with crashes_run. */
void crashes_capture(struct trail_subject *ret_subject);
/* Calls `run` on the calling worker thread, and attributes a crash in it to `subject`. */
void crashes_run(const struct trail_subject *subject, void (*run)(void *context), void *context);
/* The subject of any use of the state file after the start, even on the event loop. LMDB can crash
 * on a damaged page, so the agent then blames no object and restarts itself. */
extern const struct trail_subject crashes_state_file;

#endif
