/* Unblocks pods whose file server is unreachable. The kernel does not let their processes exit,
 * even on SIGKILL, while writes to the server are pending. */
#ifndef SHOAL_RUNTIME_STORAGE_UNREACHABLE_FILE_SERVER_H
#define SHOAL_RUNTIME_STORAGE_UNREACHABLE_FILE_SERVER_H

#include "src/node/runtime/runtime_internal.h"

/* How long killed processes may spend flushing their writes. */
#define REMOTE_FLUSH_TIMEOUT_MS 5000

/* Fails the pod's pending requests to servers so that its processes can exit. Returns immediately.
 * May need to be repeated, because closing each file can issue new requests. */
void remote_abort_requests(const struct managed_pod *pod);

#endif
