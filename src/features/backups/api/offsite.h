/* What /shoal/v1/backups needs from the agent. */
#ifndef SHOAL_BACKUPS_API_OFFSITE_H
#define SHOAL_BACKUPS_API_OFFSITE_H

#include <jansson.h>

#include "api/host.h"

struct api_host_offsite {
    /* Starts the operation `name` on off-site storage (agent/operations.h). Its output is
     * read in the same way as a log, and closing it cancels the operation. Fails with
     * ERROR_UNAVAILABLE if the client should try again soon. */
    int (*operation_open)(void *context, const char *name, const json_t *request,
                          void (*on_more)(void *user), void *user, void **ret_operation,
                          struct error *error);
    int (*operation_read)(void *context, void *operation, struct buf *out, size_t size_bytes_max,
                          enum api_log_state *ret_state, struct error *error);
    void (*operation_close)(void *context, void *operation);
};

void metrics_put_backups(const struct api_host *host, struct buf *out);

#endif
