/* Password files as nginx reads them (auth_basic_user_file). Each line is "NAME:HASH" or
 * "NAME:HASH:COMMENT". Lines that are empty or start with "#" are skipped.
 *
 * As an extension, each line "Bearer:{PLAIN}KEY:NAME" is an API key. Its name is optional. */
#ifndef SHOAL_HTPASSWD_H
#define SHOAL_HTPASSWD_H

#include "base/buf.h"
#include "base/error.h"

/* Both sizes include the NUL. htpasswd(1) has the same limit for passwords. */
#define HTPASSWD_HASH_BYTES_MAX     272
#define HTPASSWD_PASSWORD_BYTES_MAX 256

#define HTPASSWD_KEY_USER   "Bearer"
#define HTPASSWD_KEY_SCHEME "{PLAIN}"

/* Returns true if the file has this API key. `ret_name` points into the file, and may be empty.
 * The time that it takes does not depend on how much of a key matches. */
[[nodiscard]] bool htpasswd_find_key(struct bytes file, struct bytes key, struct bytes *ret_name);

/* Fails with ERROR_INVALID if the file has no user, or a line that no password can match. The
 * message has the line's number but none of its contents. */
int htpasswd_check(struct bytes file, struct error *error);

/* Copies the hash in the user's first line. Returns false if there is no such user, or if the hash
 * is not supported. */
bool htpasswd_find(struct bytes file, struct bytes user,
                   char ret_hash[static HTPASSWD_HASH_BYTES_MAX]);

/* Returns true if the password matches a hash from `htpasswd_find`. It can take half a second.
 * Thread-safe, and allocates nothing through OpenSSL. */
bool htpasswd_verify(const char *hash, const char *password) __attribute__((warn_unused_result));

#endif
