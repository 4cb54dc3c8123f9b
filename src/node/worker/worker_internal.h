/* What the parent (process.c) and the worker (task.c, confine.c) agree on. */
#ifndef SHOAL_WORKER_INTERNAL_H
#define SHOAL_WORKER_INTERNAL_H

#include "worker/worker.h"

/* A worker is started as `shoal worker NAME`. */
#define WORKER_ROLE "worker"

/* The three standard streams are a pipe to the parent. */
enum { WORKER_FD_CHANNEL = 3, WORKER_FD_INPUT, WORKER_FD_DIRECTORY, WORKER_FD_END };

/* Enters the sandbox. The process must have one thread. */
int worker_confine(enum worker_access access, struct error *error);

#endif
