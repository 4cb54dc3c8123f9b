/* Exec and attach sessions: connects a process in a container to the local terminal or pipes. */
#ifndef SHOAL_CLI_PODS_SESSION_H
#define SHOAL_CLI_PODS_SESSION_H

#include "src/cli/cli_internal.h"
#include "src/cli/client/client.h"

/* Exit code for a command that was found but could not be run, as in a shell. */
#define SESSION_NOT_RUN 126

/* Appends the request path. `verb` is "exec" or "attach". `container` may be NULL if the pod has
 * only one. */
void session_path(const char *namespace_name, const char *pod, const char *verb, bool input,
                  bool terminal, const char *container, struct buf *path);
/* Runs until the process exits with `*ret_code`. Fails with ERROR_INVALID if `terminal` is set but
 * stdin is not a terminal. */
int session_run(struct cli *cli, struct client *client, const char *path, bool input, bool terminal,
                int *ret_code, struct error *error);
/* Like session_run(), but fails if the node cannot attach, or detaches. */
int session_attach(struct cli *cli, struct client *client, const char *path, bool input,
                   bool terminal, struct error *error);
/* Like session_run(), but uses `in` or `out` instead of the standard streams. The other one is
 * NULL. */
int session_copy(struct cli *cli, struct client *client, const char *path, FILE *in, FILE *out,
                 int *ret_code, struct error *error);
/* Runs a session that either succeeds or fails with a message, which `error` then receives. */
int session_call(struct cli *cli, struct client *client, const char *path, FILE *in, FILE *out,
                 FILE *err, struct error *error);
/* Implements `shoal exec` and `shoal attach`, and returns the exit code. The first operand selects
 * the pod, and any others are the command. */
int session_command(struct cli *cli, const struct cli_arguments *arguments, const char *verb);

#endif
