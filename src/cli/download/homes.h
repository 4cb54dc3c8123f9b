/* Finds the home directories, which have private keys and the settings of programs. */
#ifndef SHOAL_CLI_DOWNLOAD_HOMES_H
#define SHOAL_CLI_DOWNLOAD_HOMES_H

#include <jansson.h>

/* Returns a new array of absolute paths without links, each with a final "/". It has `own`, which
 * is the value of HOME or NULL, and those of all users, because HOME is root's under sudo. */
json_t *homes_list(const char *own);

#endif
