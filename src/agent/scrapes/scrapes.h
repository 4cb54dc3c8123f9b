/* Scrapes the Prometheus gauges that autoscalers need from this node's pods, and reports them to
 * the core (docs/adr/0122). */
#ifndef SHOAL_AGENT_SCRAPES_SCRAPES_H
#define SHOAL_AGENT_SCRAPES_SCRAPES_H

struct agent;

/* Starts a round of scrapes, unless one is running. Its values are reported when it ends. */
void scrapes_start(struct agent *agent);
/* Cancels the round. Its memory is freed when the event loop next runs. */
void scrapes_close(struct agent *agent);

#endif
