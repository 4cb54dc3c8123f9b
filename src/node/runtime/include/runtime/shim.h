/* Entry point of the shim, a small single-threaded process (one per node) that forks and reaps
 * containers, holds their log pipes and outlives the agent. The shim is this executable, run from a
 * sealed memfd as `<argv0> shim ...`. */
#ifndef SHOAL_RUNTIME_SHIM_H
#define SHOAL_RUNTIME_SHIM_H

/* Returns true if this process was started as the shim. Call first in main(), before starting
 * threads, initializing libraries or printing. */
bool shim_wanted(int argc, char **argv);
/* Runs the shim and returns its exit code. */
int shim_main(int argc, char **argv);

#endif
