/* Reads what a pod is built from: its Pod object, the objects that it refers to, and the
 * description that is kept with its files. */
#ifndef SHOAL_AGENT_PODSPEC_OBJECTS_H
#define SHOAL_AGENT_PODSPEC_OBJECTS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "src/agent/agent_internal.h"
#include "src/agent/podspec/podspec.h"

struct agent;

/* File that holds "namespace/name", a newline, and the workload's canonical JSON. */
#define CONFIGS_DESCRIPTION "pod"

/* Returns a new reference to an object, decrypted if it is a Secret. Returns NULL if it does not
 * exist (ERROR_NOT_FOUND) or cannot be decrypted. */
json_t *configs_object(struct agent *agent, const char *key, struct error *error);
/* Appends the canonical JSON with which the pod started. It outlives the agent, but is saved only
 * for a pod that has config files or a token. */
void configs_read_body(struct agent *agent, const uint8_t uid[static 16], struct buf *body);
int configs_open_directory(const struct agent *agent, struct error *error);
/* Reads the pod's description. Returns false if the pod has no config files. */
bool configs_read_description(int pod_fd, struct buf *text);
/* Gives the podspec the UID and the current labels, annotations and deadline of the pod's object.
 * Does nothing if there is no such object. */
void pod_object_read(struct agent *agent, const struct podspec_place *place,
                     struct podspec *podspec);
/* Like `pod_object_describe`. `name` has the form "namespace/name". */
struct podspec *pod_object_describe_uid(struct agent *agent, const uint8_t uid[static 16],
                                        const char *name);
/* Returns the spec of a pod that runs here, after pod_object_read(). Returns NULL if the pod is
 * terminating or its template is no longer stored. */
struct podspec *pod_object_describe(struct agent *agent, const struct runtime_pod *running);
/* Returns the local pod that the object describes, or NULL. The object has the UID of that pod, or
 * is the pod's workload. It may be NULL. */
struct agent_pod *pod_object_of(struct agent *agent, const struct store_object *object,
                                const uint8_t *pod_uid);
/* Returns the Pod object of a pod that no workload created, or NULL. */
const struct store_object *pod_object_find_standalone(struct agent *agent,
                                                      const uint8_t uid[static 16],
                                                      char key[static MODEL_KEY_TEXT_BYTES_MAX]);
bool pod_object_has_build_image(struct agent *agent, const uint8_t uid[static 16]);

#endif
