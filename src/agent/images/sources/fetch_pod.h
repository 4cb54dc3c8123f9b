/* Downloads a source in a pod of its namespace, on this node. The pod is admitted like any other,
 * and only sleeps. A builder does the work in its network and cgroup (build/builder.h). */
#ifndef SHOAL_AGENT_IMAGES_SOURCES_FETCH_POD_H
#define SHOAL_AGENT_IMAGES_SOURCES_FETCH_POD_H

#include "model/object/source_copy.h"

struct agent;
struct source_client;

struct fetch_pod_request {
    const struct model_source_copy *copy; /* This node's record, which names the pod. */
    const char *description;
    void *context;
    /* Called every IMAGE_TREE_POLL_MS while the pod starts. A failure stops it. */
    int (*poll)(void *context, struct error *error);
    int (*download)(void *context, struct source_client *client, struct error *error);
};

/* Creates the pod, calls `download` and deletes the pod. Call it from a job's thread. */
int fetch_pod_run(struct agent *agent, const struct fetch_pod_request *request,
                  struct error *error);

/* Deletes the pod that belongs to a record of any node, if it exists. */
void fetch_pod_delete(struct agent *agent, const struct model_source_copy *copy);
/* Returns true if a download is using the pod, given as "NAMESPACE/NAME" or NULL. */
bool fetch_pod_is_in_use(const struct agent *agent, const char *pod_key);

#endif
