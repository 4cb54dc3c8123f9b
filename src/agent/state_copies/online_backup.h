/* Online backup. A worker thread copies the state to a file in the data directory, which is
 * unlinked and then streamed to the client. */
#ifndef SHOAL_AGENT_STATE_COPIES_ONLINE_BACKUP_H
#define SHOAL_AGENT_STATE_COPIES_ONLINE_BACKUP_H

#include "api/host/backup.h"

extern const struct api_host_backup host_backup;

#endif
