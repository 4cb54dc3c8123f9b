/* What `shoal up` does after the deployment if it stays in the foreground: it prints the logs of
 * the services, and with --watch it also forwards their ports and follows local changes
 * (docs/adr/0316). */
#ifndef SHOAL_CLI_WATCH_WATCH_H
#define SHOAL_CLI_WATCH_WATCH_H

#include "base/time.h"
#include "src/cli/project/up.h"

struct watch_options {
    bool follows_files;
    wall_ms_t started_wall_ms; /* Before the deployment read the first file. */
    /* Deploys one service again, and prints any error. */
    void (*deploy)(const struct up *up, const char *service);
    /* These are used once the service with `gives_exit_code` has exited. `stop` stops all services.
     */
    int (*stop)(const struct up *up);
    int *ret_exit_code;
};

/* Runs until a signal arrives, and returns true. Without `follows_files`, returns false once all
 * pods have finished or were removed, or `stop` has been called. */
bool watch_project(const struct up *up, const struct watch_options *options);

#endif
