/* Sends the changed files of a rule to the containers of its service (tar/update.h). */
#ifndef SHOAL_CLI_WATCH_SYNC_H
#define SHOAL_CLI_WATCH_SYNC_H

#include "src/cli/watch/develop_watch.h"

/* Returns a new string that identifies the pod's container until it restarts. */
json_t *watch_container_id(const json_t *pod);

enum {
    WATCH_SYNC_PENDING, /* No container runs. */
    WATCH_SYNC_DONE,
    WATCH_SYNC_CRASHED, /* The container has exited, so only a new image can have the files. */
};

/* Brings each destination among the project's `pods` up to date: the service's volume, or each of
 * its running containers. A new container gets all changes since the start. What fails is sent
 * again by the next call. Returns one of the above, or -1. */
int watch_sync(const struct project *project, struct watch_rule *rule, const json_t *pods,
               struct error *error);
/* Makes the volumes of a service record the files that were synced to them as sent, and makes the
 * next deployment replace its pods. Changes neither its pods nor its settings. */
int watch_sync_record(const struct up *up, const struct compose_service *service,
                      struct error *error);

#endif
