/* The last words of pods that are gone: DATA_DIR/ended/<id>/ has the folders of their logs and a
 * file `pod` that says whose they are. Only the newest are kept, and not much of them. */
#ifndef SHOAL_RUNTIME_ENDED_H
#define SHOAL_RUNTIME_ENDED_H

#include <stdint.h>

#include "base/error.h"
#include "runtime/pod.h"

#define ENDED_PODS_MAX  200
#define ENDED_BYTES_MAX ((uint64_t)64 << 20)

/* Takes the logs out of the pod's directory, before that is discarded. Nothing but logs is lost by
 * a failure. */
void ended_keep(const char *data_dir, const struct runtime_pod *pod);
/* Removes what is too old or too much. */
void ended_prune(const char *data_dir);

/* The folder of a container's logs; of several pods of that name, of the last one. `container`
 * NULL: the only main one. ERROR_NOT_FOUND; ERROR_INVALID: which container? */
int ended_find(const char *data_dir, const char *namespace_name, const char *name,
               const char *container, char *ret_path, size_t size_bytes, struct error *error);
/* When the last pod of that name ended here; 0: none is kept. */
wall_ms_t ended_when(const char *data_dir, const char *namespace_name, const char *name);

#endif
