/* Replaces a damaged state file with its intact records (docs/adr/0312). */
#ifndef SHOAL_AGENT_STATE_REPAIR_H
#define SHOAL_AGENT_STATE_REPAIR_H

#include "disk/disk.h"

/* Repairs the state file, and marks what the core must wait for. `accepts_loss` instead lets the
 * node continue without its lost records, also after an earlier repair. Appends lines for the user
 * to `ret_report`, even on failure. Fails with ERROR_CONFLICT if a loss must be accepted first. */
int repair_state(const char *data_dir, bool has_peers, bool accepts_loss, struct buf *ret_report,
                 struct error *error);
/* Appends one line about the latest repair, unless the administrator has deleted its report.
 * Returns true if that lists objects that no other node has. */
bool repair_read_summary(const char *data_dir, struct buf *ret_summary);

/* Returns an edit that removes the node-specific state and keeps the cluster state. */
struct disk_edit repair_omit_identity(struct disk_batch *changes);
/* Makes that edit keep the roster of `disk`, which holds no vote. A node that has peers but no
 * roster accepts all writes, and cannot take over from lost voters while another node is up. */
void repair_keep_roster(struct disk *disk, struct disk_batch *changes);

#endif
