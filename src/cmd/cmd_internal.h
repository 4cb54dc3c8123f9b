/* What the rooms of this module share. */
#ifndef SHOAL_CMD_INTERNAL_H
#define SHOAL_CMD_INTERNAL_H

#include "cli/cli.h"

extern const struct cli_option agent_command_options[]; /* of `shoal agent` */
extern const struct cli_command command_doctor, command_install;
extern const struct cli_command command_agent, command_token, command_sim;

/* An agent of this machine, with its socket in the usual place. */
bool agent_answers(void);

/* For struct cli_program. */
int image_build(const struct cli_build *build, struct error *error);

/* cli_transport_make for "unix:PATH" and "HOST[:PORT]". */
int transport_make(uv_loop_t *loop, const struct cli_server *server,
                   struct cli_transport *ret_transport, struct error *error);
int transport_unix_make(uv_loop_t *loop, const struct cli_server *server,
                        struct cli_transport *ret_transport, struct error *error);
int transport_tunnel_make(uv_loop_t *loop, const struct cli_server *server,
                          struct cli_transport *ret_transport, struct error *error);

#endif
