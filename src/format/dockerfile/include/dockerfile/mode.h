/* The value of COPY --chmod. */
#ifndef SHOAL_DOCKERFILE_MODE_H
#define SHOAL_DOCKERFILE_MODE_H

/* Returns the permission bits that a file with `mode` (as in stat(2)) has after applying `text`, or
 * -1 if `text` is invalid. It is an octal number or a symbolic mode such as "u=rwX,go-w" (POSIX
 * chmod, with a umask of 0). */
long dockerfile_chmod(const char *text, unsigned int mode);

#endif
