/* Takes the labels and taints that a restore has left for this node, which had not joined yet. */
#ifndef SHOAL_BACKUPS_AGENT_RESTORE_LABELS_H
#define SHOAL_BACKUPS_AGENT_RESTORE_LABELS_H

struct agent;

/* Does nothing if there are none. Steps the core otherwise. */
void restore_labels(struct agent *agent);

#endif
