/* Manages RUN_DIR/secrets, a private tmpfs that keeps Secret files off the disk. It outlives the
 * agent, and is removed when an agent stops with no pods left. */
#ifndef SHOAL_AGENT_PODS_SECRET_DIR_H
#define SHOAL_AGENT_PODS_SECRET_DIR_H

#include "base/error.h"

#define SECRET_DIR_NAME "secrets"

/* Opens the directory, mounting it if needed. Returns a descriptor or -1. */
int secret_dir_open(const char *run_dir, struct error *error);
void secret_dir_remove(const char *run_dir);

#endif
