/* Compiles Localhost seccomp profiles, in the JSON format of Docker, containerd and the OCI runtime
 * spec (config-linux.md, "Seccomp"). Supports Docker's archMap, includes and excludes. Any other
 * key is an error, because ignoring it could weaken the profile. Like runc, it skips system calls
 * that libseccomp does not know. */
#ifndef SHOAL_RUNTIME_SECCOMP_LOCALHOST_PROFILE_H
#define SHOAL_RUNTIME_SECCOMP_LOCALHOST_PROFILE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

#define SECCOMP_LOCALHOST_BYTES_MAX ((size_t)1 << 20)

/* Appends the BPF program for a process with `caps_mask`. Fails with ERROR_INVALID if `text` is not
 * a valid profile; the message says where. */
int seccomp_localhost_compile(struct bytes text, uint64_t caps_mask, struct buf *out,
                              struct error *error);

#endif
