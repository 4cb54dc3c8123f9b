/* Builds a container's arguments and environment from the pod, image and node, as Kubernetes does.
 * Validation runs the same code, assuming the maximum length for run-time values. An accepted pod
 * is therefore never too large for execve(2) and never lacks a command. */
#ifndef SHOAL_MODEL_POD_COMMAND_AND_ENV_H
#define SHOAL_MODEL_POD_COMMAND_AND_ENV_H

#include "base/arena.h"
#include "base/pod_rules.h"
#include "model/decode/pod.h"
#include "model/pod/downward_api.h"

/* Arena size for a whole pod: the limit for its containers plus overhead. */
#define MODEL_PROCESS_ARENA_BYTES ((size_t)64 << 20)

/* The image's configuration; empty if the image is unknown. */
struct model_process_image {
    struct model_strings entrypoint;
    struct model_strings command;
    struct model_strings env; /* "NAME=value" */
};

struct model_process {
    const struct model_pair *env; /* Names are unique. */
    size_t env_count;
    const char *const *argv;
    size_t argv_count; /* 0 if neither the pod nor the image sets a command. */
    /* Exec commands of probes, with $(NAME) expanded. Empty if unset. */
    struct model_strings startup, readiness, liveness;
    /* The `sub_path` of each mount, with $(NAME) expanded. */
    const char *const *sub_paths;
    size_t size_bytes; /* Size of the strings that the pod adds to those of the image. */
};

/* The field that caused an error. */
struct model_process_fault {
    const char *field; /* "env", "command", "args", "volumeMounts", ... */
    size_t index;      /* Index of the list item, or SIZE_MAX for the field as a whole. */
};

/* Returns 0, or -1 with `ret_fault` set. Fails with ERROR_LIMIT if a string exceeds
 * POD_ARGUMENT_BYTES_MAX or the total exceeds POD_PROCESS_BYTES_MAX. Fails with ERROR_INVALID if a
 * probe or hook has no command or a subpath uses an undefined variable. The result lives as long as
 * `arena` and the arguments. O(n log n). */
int model_process_build(const struct model_pod *pod, const struct kube_container *container,
                        const struct model_process_image *image,
                        const struct model_pod_facts *facts, struct arena *arena,
                        struct model_process *ret_process, struct model_process_fault *ret_fault,
                        struct error *error);

#endif
