/* Online backup. A worker thread copies the state to a file in the data directory, which is
 * unlinked and then streamed to the client. */
#ifndef SHOAL_AGENT_STATE_ONLINE_BACKUP_H
#define SHOAL_AGENT_STATE_ONLINE_BACKUP_H

#include "base/buf.h"
#include "base/error.h"

/* These implement `struct api_host`. `context` is the agent. */
void backup_begin(void *context, bool with_keys,
                  void (*done)(void *user, void *backup, const struct error *error), void *user);
int backup_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                struct error *error);
void backup_close(void *context, void *handle);

#endif
