/* Fetches what a service has written to the project's bind mounts (docs/adr/0092), as the results
 * of a run are fetched. The functions return 0, or -1 and set `error`. */
#ifndef SHOAL_CLI_RUN_BIND_RESULTS_H
#define SHOAL_CLI_RUN_BIND_RESULTS_H

#include <jansson.h>

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

struct bind_results {
    struct cli *cli;
    const struct cli_arguments *arguments;
    struct client *client;
    const char *namespace_name;
    const char *service; /* For hints. */
    json_t *mounts;      /* From local_files_writable(). Borrowed, and updated. */
};

/* Call these around a command, to fetch only what has changed meanwhile. The second one prints its
 * errors, and returns the command's exit `code`, or FETCH_CODE_INCOMPLETE if that was 0 and a
 * result was left behind. */
int bind_results_begin(const struct bind_results *binds, struct error *error);
int bind_results_end(const struct bind_results *binds, int code);

/* Fetches everything. `ret_is_complete` is false if a file was left behind that the user need not
 * name. */
int bind_results_fetch(const struct bind_results *binds, bool *ret_is_complete,
                       struct error *error);
/* Prints how to fetch everything later, unless the service has no such mounts. */
void bind_results_print_command(const struct bind_results *binds);

#endif
