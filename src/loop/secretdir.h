/* Manages RUN_DIR/secrets, a private tmpfs that keeps Secret files off the disk. It outlives the
 * agent, and is removed when an agent stops with no pods left. */
#ifndef SHOAL_LOOP_SECRETDIR_H
#define SHOAL_LOOP_SECRETDIR_H

#include "base/error.h"

#define SECRETDIR_NAME "secrets"

/* Opens the directory, mounting it if needed. Returns a descriptor or -1. */
int secretdir_open(const char *run_dir, struct error *error);
void secretdir_remove(const char *run_dir);

#endif
