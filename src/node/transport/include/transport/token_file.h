/* Reads and writes join token files and key files, which must be readable only by their owner. */
#ifndef SHOAL_TRANSPORT_TOKEN_FILE_H
#define SHOAL_TRANSPORT_TOKEN_FILE_H

#include "base/error.h"
#include "seal/cluster.h"

/* Reads a token from a regular file or a pipe ("-", /dev/stdin or process substitution). Fails with
 * ERROR_DENIED if other users can access the file. For ERROR_INVALID, see `seal_token_parse`. */
int net_token_file_read(const char *path, struct seal_cluster *ret_cluster, struct error *error);
/* Reads the agent's key file, with the same checks as net_token_file_read(). */
int net_key_file_read(const char *path, struct seal_cluster *ret_cluster, struct error *error);
/* Atomically and durably replaces the key file at `path`, with mode 0600. */
int net_key_file_write(const char *path, const struct seal_cluster *cluster, struct error *error);

#endif
