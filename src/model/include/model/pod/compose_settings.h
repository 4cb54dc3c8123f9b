/* Settings of a Compose service that a pod spec cannot express (docs/adr/0091 and 0225).
 * They apply to the pod's first container. */
#ifndef SHOAL_MODEL_POD_COMPOSE_SETTINGS_H
#define SHOAL_MODEL_POD_COMPOSE_SETTINGS_H

/* With "true", the image's HEALTHCHECK is the readiness probe, unless the container has one. */
#define MODEL_ANNOTATION_IMAGE_HEALTH_CHECK "shoal.dev/image-health-check"

/* Compose's `start_period` in seconds. It delays the report that a health check is exhausted. */
#define MODEL_ANNOTATION_START_PERIOD "shoal.dev/start-period-seconds"

/* Host names, separated by commas, that /etc/hosts maps to the node's address in the pod network.
 */
#define MODEL_ANNOTATION_HOST_GATEWAY "shoal.dev/host-gateway"

/* A list of TCP ports (base/status/port_list.h). A container without a startup or readiness probe
 * has started only once the pod listens on one of them. */
#define MODEL_ANNOTATION_AWAIT_PORTS "shoal.dev/await-ports"

/* With "true", a Deployment's pod is not restarted after it exits with 0. It keeps its slot, and
 * counts in `status.completedReplicas`. */
#define MODEL_ANNOTATION_MAY_COMPLETE "shoal.dev/may-complete"
/* How often such a pod is restarted after a failure. It then fails, is not replaced, and counts in
 * `status.failedReplicas`. With "0", it also waits for a silent node, as the pod of a Job does. */
#define MODEL_ANNOTATION_RESTART_LIMIT "shoal.dev/restart-limit"

/* On a Deployment. With "true", an old pod stops before its replacement starts if nothing else
 * keeps the replacement from fitting. */
#define MODEL_ANNOTATION_MAKE_ROOM "shoal.dev/make-room"

/* With "true", Swarm's templates (task_template.h) are expanded in the values of variables. */
#define MODEL_ANNOTATION_EXPAND_TEMPLATES "shoal.dev/expand-templates"
/* Such a template, which replaces the pod's host name. */
#define MODEL_ANNOTATION_HOSTNAME_TEMPLATE "shoal.dev/hostname-template"

/* A hostPath volume whose name starts with this stands for devices that the container may open. In
 * Kubernetes, only a privileged container may, so the volume needs the same permission. */
#define MODEL_DEVICE_VOLUME_PREFIX "shoal-device-"

/* No Service selects a pod with this label, although it has the labels of a service. */
#define MODEL_LABEL_COMPOSE_ONE_OFF "compose.shoal.dev/one-off"

/* A pod with this label gets an Event if nothing is mounted at a VOLUME of its image. Its node
 * reports that in the message of the ready container. */
#define MODEL_LABEL_COMPOSE_PROJECT   "shoal.dev/compose-project"
#define MODEL_LABEL_COMPOSE_REVISION  "shoal.dev/compose-revision"
#define MODEL_UNMOUNTED_VOLUME_REASON "UnmountedVolume"

#endif
