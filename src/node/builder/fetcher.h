/* The builder's other task: the download of a source volume (docs/adr/0201). */
#ifndef SHOAL_NODE_BUILDER_FETCHER_H
#define SHOAL_NODE_BUILDER_FETCHER_H

#include <jansson.h>

#include "base/error.h"

/* Gives up root, installs the seccomp filter of a network worker, and serves the client on stdin.
 * Call it in the sandbox. */
int builder_fetch(const json_t *setup, struct error *error);

#endif
