/* Passes an in-place resize to the runtime (docs/adr/0239). */
#ifndef SHOAL_AGENT_PODS_POD_RESIZE_H
#define SHOAL_AGENT_PODS_POD_RESIZE_H

struct agent;
struct effect;

/* Executes EFFECT_POD_RESIZE. It also updates what the downward API says about the resources: files
 * at once, and variables at the next start of their container. */
void pod_resize(struct agent *agent, const struct effect *effect);

#endif
