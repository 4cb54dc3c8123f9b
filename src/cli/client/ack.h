/* The --ack and --ack-timeout options of commands that write. */
#ifndef SHOAL_CLI_CLIENT_ACK_H
#define SHOAL_CLI_CLIENT_ACK_H

#include "base/buf.h"
#include "cli/command.h"

/* Entries for an option table. */
#define ACK_OPTIONS                                                                                \
    {.name = "ack",                                                                                \
     .value = "local|majority|all",                                                                \
     .help = "Wait until the write is on disk locally, on a majority of known nodes,\n"            \
             "or also on all live nodes (default: local)"},                                        \
        {.name = "ack-timeout",                                                                    \
         .value = "SECONDS",                                                                       \
         .help = "Time to wait for acknowledgments (default: 10)"}

/* Appends "&ack=...&ackTimeout=..." for the options that were given, starting with `first` instead
 * of '&'. Fails with ERROR_INVALID. */
int ack_put_query(const struct cli_arguments *arguments, char first, struct buf *path,
                  struct error *error);

#endif
