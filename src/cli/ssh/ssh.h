/* Runs shell commands as root on another host, through the user's own `ssh` and the host's `sudo`.
 * Secrets travel only on standard input, because any user can read a command line. */
#ifndef SHOAL_CLI_SSH_SSH_H
#define SHOAL_CLI_SSH_SSH_H

#include "base/buf.h"
#include "src/cli/cli_internal.h"

/* clang-format off */
#define SSH_OPTION \
    {"ssh-option", "NAME=VALUE", "Option for ssh, such as Port=2222 or IdentityFile=FILE", 'o', true}
/* clang-format on */

struct ssh {
    struct cli *cli;
    const struct cli_arguments *arguments; /* Of a command that has SSH_OPTION. */
    const char *destination;               /* Borrowed. NULL runs commands on this host. */
    const char *name;                      /* For messages. */
    char system[64];                       /* The output of `uname -sm`. */
    char control_dir[32];                  /* Holds the socket of the shared connection. */
    bool needs_sudo;
    struct buf password; /* A line for sudo, or empty. */
};

/* Returns true if `destination` cannot be mistaken for an option of ssh or for shell syntax. */
bool ssh_destination_is_valid(const char *destination);
/* Appends `word` as one word of a shell command. */
void ssh_quote(struct buf *script, const char *word);

/* Logs in and becomes root. ssh and sudo each prompt at most once. Call ssh_close() even after a
 * failure. */
int ssh_open(struct ssh *ssh, struct cli *cli, const struct cli_arguments *arguments,
             const char *destination, struct error *error);
/* Accepts a zeroed or closed session. */
void ssh_close(struct ssh *ssh);

/* Runs a one-line `sh` script as root and replaces `out` with its standard output. Its standard
 * error is the user's. In the script, `shoal` is the installed binary and talks to the host's own
 * agent. Fails with ERROR_UNAVAILABLE if the connection fails, and ERROR_IO if the script does. */
int ssh_run(struct ssh *ssh, const char *script, struct bytes input, struct buf *out,
            struct error *error);
/* Like ssh_run() without input, but prints all output, indented. */
int ssh_show(struct ssh *ssh, const char *script, struct error *error);
/* Returns true if the script succeeds. Discards all output. */
bool ssh_test(struct ssh *ssh, const char *script);
/* Appends the name or address that ssh connects to, after applying the user's configuration. */
int ssh_host_name(struct ssh *ssh, struct buf *name, struct error *error);

/* Prints a line of progress that starts with the host's name. */
void ssh_report(const struct ssh *ssh, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
