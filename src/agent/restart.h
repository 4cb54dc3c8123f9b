/* Restarts the agent in the same process, so that a damaged state file is repaired even without a
 * service manager (docs/adr/0312). */
#ifndef SHOAL_AGENT_RESTART_H
#define SHOAL_AGENT_RESTART_H

/* Runs this build again with the same arguments, or else exits with status 1. Nothing is shut down
 * or written, so the next run recovers as from a crash. Any thread may call it. */
[[noreturn]] void agent_restart(void);
/* Does not pause first. After a crash, memory may be corrupt, so no other thread may continue. */
[[noreturn]] void agent_restart_now(void);

#endif
