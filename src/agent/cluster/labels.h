/* The node's labels, annotations, taints and cordon state. The agent's flags set the initial
 * values. Changes by users (`kubectl label node`, `taint`, `cordon`) are stored as a diff against
 * the flags, so that flags added later still take effect. */
#ifndef SHOAL_AGENT_CLUSTER_LABELS_H
#define SHOAL_AGENT_CLUSTER_LABELS_H

#include <jansson.h>

#include "base/error.h"
#include "base/time.h"
#include "wire/wire.h"

struct agent;

/* Loads the labels and taints that users have set. */
int labels_load(struct agent *agent, struct error *error);
/* Storage for the record that `labels_fill` fills in. */
struct labels {
    struct wire_label labels[WIRE_MEMBER_LABELS_COUNT_MAX];
    struct wire_taint taints[WIRE_MEMBER_TAINTS_COUNT_MAX];
};
/* Puts labels, taints and the cordon into the record. They point into `labels` and are valid until
 * the next `labels_set` or `labels_detect_gpus`. */
void labels_fill(const struct agent *agent, struct labels *labels, struct wire_member *ret_record);
/* Returns a new {"metadata": {"labels", "annotations"}, "spec": {"taints", "unschedulable"}}, as in
 * a Node. */
json_t *labels_describe(const struct wire_member *record);
/* Updates the labels of the GPUs after a scan, and returns true if they have changed. They are
 * stored, because a restart that dropped them until the next scan would stop DaemonSets' pods. */
bool labels_detect_gpus(struct agent *agent);
/* Implements `struct api_host_node`. `context` is the agent. */
void labels_set(void *context, const json_t *node);
/* Adds labels as a user would, unless they are invalid or the node has other values for them. */
int labels_add(struct agent *agent, json_t *labels, struct error *error);
/* Reports the current labels, taints and devices to the core. */
void labels_report(struct agent *agent);
/* Sets MODEL_LABEL_RENAMED_AT like a user's label, so that a user can remove it. */
void labels_note_rename(struct agent *agent);
/* Returns 0 without that label. */
wall_ms_t labels_renamed_at(const struct agent *agent);

#endif
