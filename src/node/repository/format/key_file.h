/* A key file holds the master key, encrypted with a key that scrypt (RFC 7914) derives from a
 * password. */
#ifndef SHOAL_REPOSITORY_KEY_FILE_H
#define SHOAL_REPOSITORY_KEY_FILE_H

#include "base/error.h"
#include "src/node/repository/format/cipher.h"

int key_file_encode(const struct cipher_key *master, const char *password, struct buf *out,
                    struct error *error);
/* Fails with ERROR_DENIED for a wrong password, and with ERROR_CORRUPT if the file is malformed or
 * asks for unreasonable amounts of memory or time. */
int key_file_decode(struct bytes file, const char *password, struct cipher_key *ret_master,
                    struct error *error);

#endif
