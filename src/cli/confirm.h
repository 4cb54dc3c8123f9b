/* Asks the user before an action that is likely to lose data or cause an outage. */
#ifndef SHOAL_CLI_CONFIRM_H
#define SHOAL_CLI_CONFIRM_H

#include "src/cli/cli_internal.h"

/* Names the cluster, and fails unless the user answers yes. Without a terminal, the error says "add
 * " and `flag`. */
int confirm_ask(struct cli *cli, const char *question, const char *flag, struct error *error);
/* Makes the client ask before each request that the agent considers harmful (model/object/harm.h).
 * Does nothing for a command without CLI_OPTION_YES, and with --yes or --dry-run. */
void confirm_requests(struct cli *cli, const struct cli_arguments *arguments);
/* Returns true if `confirm_requests` has taken effect. */
bool confirm_is_active(const struct cli *cli);

#endif
