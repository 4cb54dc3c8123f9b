/* Declarations shared by the files of this module. */
#ifndef SHOAL_CMD_INTERNAL_H
#define SHOAL_CMD_INTERNAL_H

#include "cli/cli.h"

/* Shared by `shoal agent` and `shoal install`. */
extern const struct cli_option agent_command_options[];
extern const struct cli_command command_doctor, command_install, command_shutdown,
    command_uninstall;
extern const struct cli_command command_agent, command_token;
extern const struct cli_command command_local_up, command_local_status, command_local_add,
    command_local_power_off, command_local_power_on, command_local_stop, command_local_down;

#define DOCTOR_IMAGE_DEFAULT "python:3.12-slim"
/* Implements `shoal doctor --gpu`, and returns the exit code. */
int doctor_check_gpu(struct cli *cli, const struct cli_arguments *arguments);

/* Parses the value of a port option, in which "none" is 0. Does nothing if `text` is NULL. */
int agent_parse_port(const char *option, const char *text, uint16_t *ret_port, struct error *error);

/* Fails if a value of --join is malformed. */
int agent_check_join(const struct cli_arguments *arguments, struct error *error);

/* Fails with ERROR_DENIED, and names the fix, if this process lacks a capability that every agent
 * needs. */
int capabilities_check(struct error *error);

/* Returns a connection to the local agent's socket in `run_dir`, or -1. The caller closes it. */
int agent_connect(const char *run_dir);
/* Returns true if a local agent accepts connections on its socket in `run_dir`. */
bool agent_is_listening(const char *run_dir);

/* Implements `cli_program.runs_on_node`. The agent may be stopped. */
bool agent_is_installed(void);

/* Implements `cli_program.print_build`. */
void build_info_print(FILE *out);
/* Prints the section "packages" of `shoal version`. */
void inventory_print(FILE *out);

/* Implements `cli_program.fetch`. */
int https_fetch(const struct cli_fetch *fetch, struct buf *body, struct error *error);
/* Implements `cli_program.image_push`. */
int image_push(const struct cli_push *push, struct buf *digest, struct error *error);

/* Implementations of `cli_transport_factory`. The first dispatches to the others. */
int transport_create(uv_loop_t *loop, const struct cli_server *server,
                     struct cli_transport *ret_transport, struct error *error);
int transport_unix_create(uv_loop_t *loop, const struct cli_server *server,
                          struct cli_transport *ret_transport, struct error *error);
int transport_https_create(uv_loop_t *loop, const struct cli_server *server,
                           struct cli_transport *ret_transport, struct error *error);

/* The commit that the binary was built from, as commit.sh prints it. */
extern const char build_commit[];

#endif
