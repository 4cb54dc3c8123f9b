/* Drops the copies and records of sources that the core finds expired or orphaned. */
#ifndef SHOAL_AGENT_IMAGES_SOURCES_UNUSED_COPIES_H
#define SHOAL_AGENT_IMAGES_SOURCES_UNUSED_COPIES_H

struct agent;

/* Call it every few seconds. Also reconciles the records with the store, after a prune or crash. */
void source_expiry_run(struct agent *agent);

#endif
