/* The `shoal` command line: the client commands, and the framework for the commands that the
 * program adds (agent, token). */
#ifndef SHOAL_CLI_CLI_H
#define SHOAL_CLI_CLI_H

#include <jansson.h>
#include <stdio.h>

#include "base/time.h"
#include "cli/command.h"
#include "cli/transport.h"

#define CLI_SERVER_DEFAULT "unix:/run/shoal/shoal.sock"

/* Inputs of `shoal image push`; see `struct registry_push`. */
struct cli_push {
    const char *reference, *temporary_dir;
    const char *docker_config_file; /* May be NULL. */
    struct bytes manifest;
    json_t *login;
    void *context;
    int (*write_blob)(void *context, const char *digest, uint64_t size_bytes, int fd,
                      struct error *error);
};

/* A request to a server other than an agent. */
struct cli_fetch {
    const char *url;    /* Must be an HTTPS URL. */
    const char *ca_pem; /* Trusted instead of the host's roots, unless it is "". */
    const char *form;   /* The body to POST, or NULL for a GET. */
};

struct cli_program {
    const char *version;
    /* The path of this binary, to install it on nodes. NULL in the client-only build, which also
     * lacks the last three functions. */
    const char *agent_binary;
    void (*print_build)(FILE *out); /* Prints build details for `shoal version`; may be NULL. */
    const struct cli_command *const *commands; /* Added to the client commands; NULL-terminated. */
    cli_transport_factory transport_factory;
    bool (*runs_on_node)(void); /* Whether this user administers an agent on this host. */
    /* Appends the body of the response, and returns its status or -1. A GET follows redirects. */
    int (*fetch)(const struct cli_fetch *fetch, struct buf *body, struct error *error);
    /* Implements `shoal image push`, and appends the manifest's digest. */
    int (*image_push)(const struct cli_push *push, struct buf *digest, struct error *error);
    /* Implements `shoal admin state save --data-dir`: writes the state of a stopped agent to a new
     * file.
     */
    int (*backup_offline)(const char *data_dir, const char *file, bool with_keys,
                          struct error *error);
    /* Implements `shoal admin state restore`; see agent/backup.h. */
    int (*restore_offline)(const char *data_dir, const char *file, bool force, bool *new_identity,
                           struct buf *ret_unopened, struct error *error);
    int (*repair_offline)(const char *data_dir, bool accepts_loss, struct buf *ret_report,
                          struct error *error);
    int (*backup_each_object)(const char *file, const char *data_dir,
                              void (*visit)(void *context, const char *key,
                                            const uint8_t uid[static 16], wall_ms_t created_wall_ms,
                                            wall_ms_t written_wall_ms, json_t *object,
                                            bool is_sealed),
                              void *context, struct error *error);
};

/* The streams, environment and clock of one invocation. */
struct cli_io {
    FILE *in, *out, *err;
    bool in_terminal, out_terminal, err_terminal;
    bool color;                                   /* Whether to use color on `out`. */
    const char *(*environment)(const char *name); /* Behaves like getenv(). */
    wall_ms_t (*now_wall_ms)(void);
};

/* Fills in the process's own streams and environment. Color depends on the terminal and
 * NO_COLOR. */
void cli_io_standard(struct cli_io *ret_io);

/* Adds the output of `shoal kubeconfig` to the file `path`, with its shared context as the current
 * context `name`. If `text` is NULL, removes it, and selects no other context. */
int cli_set_temporary_context(struct cli *cli, const char *path, const char *name,
                              const struct buf *text, struct error *error);

/* Runs one command line (argv[0] is the program) and returns the exit code. */
int cli_main(const struct cli_program *program, const struct cli_io *io, int argc, char **argv);

#endif
