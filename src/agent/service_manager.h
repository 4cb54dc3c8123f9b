/* What the agent tells systemd: its readiness (sd_notify(3)) and the priority of each log line
 * (sd-daemon(3)). Without systemd, log lines have a timestamp instead and the rest has no effect.
 * `agent_log` and its variants in agent_internal.h are also defined here. */
#ifndef SHOAL_AGENT_SERVICE_MANAGER_H
#define SHOAL_AGENT_SERVICE_MANAGER_H

/* Reads NOTIFY_SOCKET and JOURNAL_STREAM. Removes the first from the environment, so that children
 * do not inherit it. Call it before any thread starts. */
void service_manager_init(void);
/* Reports that startup is over. `status` is the line that `systemctl status` shows, and a later
 * call replaces it. */
void service_manager_ready(const char *status);

#endif
