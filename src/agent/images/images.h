/* The node's image store, and the pulls and transfers that fill it. */
#ifndef SHOAL_AGENT_IMAGES_IMAGES_H
#define SHOAL_AGENT_IMAGES_IMAGES_H

#include "base/error.h"

struct agent;

void images_init(struct agent *agent);
/* Opens `agent->image_store`. */
int images_open_store(struct agent *agent, struct error *error);
/* Enables pulls and serves blobs to peers. Requires `agent->jobs`. */
void images_open(struct agent *agent);
/* Waits for transfers to stop. Close the API and the pods first. */
void images_close(struct agent *agent);
void images_free(struct agent *agent);

/* layer_scrub.c: starts the checks of stored layers that are due. */
void scrub_run(struct agent *agent);
/* Makes the image with this digest due, unless it was checked recently. */
void scrub_suspect(struct agent *agent, const char *digest);

#endif
