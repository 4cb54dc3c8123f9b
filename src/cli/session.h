/* A program in a container that has this terminal, or these pipes, as its own. */
#ifndef SHOAL_CLI_SESSION_H
#define SHOAL_CLI_SESSION_H

#include "cli_internal.h"
#include "client.h"

/* As in a shell: it was found and could not be run. */
#define SESSION_NOT_RUN 126

/* Appends the path that asks for it. `verb`: "exec" or "attach"; `container` NULL: the only one. */
void session_path(const char *namespace_name, const char *pod, const char *verb, bool input,
                  bool terminal, const char *container, struct buf *path);
/* Until the program ends with `*ret_code`. ERROR_INVALID: `terminal`, and there is none here. */
int session_run(struct cli *cli, struct client *client, const char *path, bool input, bool terminal,
                int *ret_code, struct error *error);
/* The same between the program and other files than the standard ones: one of them is NULL. */
int session_copy(struct cli *cli, struct client *client, const char *path, FILE *in, FILE *out,
                 int *ret_code, struct error *error);

#endif
