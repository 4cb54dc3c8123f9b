/* What `shoal node add` and `shoal node upgrade` do on a host (docs/adr/0160). */
#ifndef SHOAL_CLI_SSH_REMOTE_H
#define SHOAL_CLI_SSH_REMOTE_H

#include <jansson.h>

#include "src/cli/ssh/ssh.h"

/* Where the binary is copied before it installs itself. /tmp may be mounted with noexec. */
#define REMOTE_UPLOAD "/usr/local/bin/shoal.upload"

#define REMOTE_FLAGS_FILE "/etc/shoal/agent.conf"
/* Prints the options of the last assignment. The file has systemd's syntax, so a shell must never
 * evaluate it. `tr` removes double quotes, single quotes and backslashes. */
#define REMOTE_PRINT_FLAGS                                                                         \
    "grep -shv '^ *[#;]' " REMOTE_FLAGS_FILE " | tac | sed '/^ *SHOAL_AGENT=/q' | tac | "          \
    "sed -E 's/^ *SHOAL_AGENT=//; /^ *[A-Za-z_]+=/d' | tr -d '\\042\\047\\134'"

/* clang-format off */
#define REMOTE_OPTION_BINARY \
    {"binary", "FILE", "Binary for hosts of its architecture (default: this binary)", '\0', true}
#define REMOTE_OPTION_CONTEXT \
    {"context", "NAME", "Kubeconfig context of the cluster (default: the current one, or shoal)", '\0', false}
/* clang-format on */

/* ---- Decisions */

/* Returns true if an ELF executable runs on `system`, which is the output of `uname -sm`. */
bool remote_binary_fits(struct bytes binary, const char *system);
/* Returns true if a 64-bit ELF executable needs a dynamic loader. */
bool remote_binary_is_dynamic(struct bytes binary);
/* Fails with ERROR_CONFLICT unless a binary may run next to, or replace, an agent: it must not skip
 * a minor release (docs/reference/compatibility.md), or be older unless `may_be_older` is set. Each
 * string contains a version, as in "shoal 0.2.1". */
int remote_check_version(const char *agent, const char *binary, bool may_be_older,
                         struct error *error);

/* The formats of 0.4.0, which does not print them. */
#define REMOTE_FIRST_SCHEMA      13
#define REMOTE_FIRST_DISK_FORMAT 6

struct remote_formats {
    unsigned long schema, disk;
};

/* Reads a binary's formats from the output of its `shoal version`. */
struct remote_formats remote_parse_formats(const char *version);

/* ---- The binary. The command must have REMOTE_OPTION_BINARY. */

/* Copies the binary that fits the host to REMOTE_UPLOAD, verifies the copy, and checks its version
 * against the live nodes in `view`, which may be NULL. */
int remote_upload(struct ssh *ssh, const json_t *view, bool may_be_older, struct error *error);
void remote_remove_upload(struct ssh *ssh);

/* ---- The agent */

/* Runs a script that prints a JSON object, and returns a new reference. Returns NULL on failure. */
json_t *remote_query(struct ssh *ssh, const char *script);
/* Returns the output of `shoal gossip status` as a new reference, or NULL if no agent responds. */
json_t *remote_view(struct ssh *ssh);
/* Returns the borrowed member that a view came from, or NULL. */
const json_t *remote_self(const json_t *view);
bool remote_is_alive(const json_t *member);

/* ---- The user's record of a cluster, in their kubeconfig */

struct inventory {
    struct buf path;    /* The kubeconfig file. */
    struct buf context; /* The name of the cluster's context. */
    bool exists;        /* The file has that context. */
    json_t *hosts;      /* Maps node IDs to ssh destinations. */
};

/* The command must have REMOTE_OPTION_CONTEXT. Call inventory_fini() even after a failure. */
int inventory_load(struct inventory *inventory, struct cli *cli,
                   const struct cli_arguments *arguments, struct error *error);
void inventory_fini(struct inventory *inventory);
/* Records that the session leads to the node that `view` came from, and to no other. */
void inventory_note(struct inventory *inventory, const struct ssh *ssh, const json_t *view);
/* Connects to the first recorded node that responds, and returns its view as a new reference.
 * Returns NULL, with the session closed, if there is none. */
json_t *inventory_connect(const struct inventory *inventory, struct ssh *ssh, struct cli *cli,
                          const struct cli_arguments *arguments, struct error *error);
/* Writes the record to the kubeconfig file, with a new credential from the session's node. Fails
 * with ERROR_EXISTS if the context belongs to another cluster, unless `replace` is set. */
int inventory_save(const struct inventory *inventory, struct ssh *ssh, bool replace,
                   struct error *error);

#endif
