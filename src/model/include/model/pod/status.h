/* Summarizes a pod's status as kubectl does (kubernetes/pkg/printers, printPod). */
#ifndef SHOAL_MODEL_POD_STATUS_H
#define SHOAL_MODEL_POD_STATUS_H

#include <jansson.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/table/tone.h"

struct pod_state {
    char status[96]; /* "Running", "CrashLoopBackOff", "Init:0/1", "Terminating", ... */
    size_t ready_count, containers_count;
    int64_t restarts;
    char restarted[32]; /* Time since the last restart, such as "5m"; "" if unknown. */
    bool done;          /* Succeeded or Failed. */
    bool healthy;       /* Running and ready, or succeeded. */
    enum tone tone;
};

/* Returns the container of any kind with this name, or NULL. The result is borrowed. */
const json_t *model_pod_container(const json_t *spec, struct bytes name);
/* Returns true if an init container keeps running beside the main containers. */
bool model_container_is_sidecar(const json_t *container);

void pod_state_of(const json_t *pod, wall_ms_t now_wall_ms, struct pod_state *ret_state);
/* Returns why the pod is unhealthy: the first container message, or else the pod's. May be "". */
const char *pod_state_message(const json_t *pod);
/* Returns a container's imageID, such as "docker.io/library/nginx@sha256:...". Returns only
 * `digest` if `image` names no repository. */
json_t *model_image_id(const char *image, const char *digest);

#endif
