/* Compiles the default seccomp profile to BPF. Like Docker's default (docs.docker.com, "Seccomp
 * security profiles"), it is an allowlist. Other calls fail with EPERM, some calls require a
 * capability, clone may not create namespaces, and clone3 returns ENOSYS so that libc falls back to
 * clone.
 *
 * There are two differences. Calls newer than the table return ENOSYS, because libc falls back only
 * on that error. 32-bit programs must use socket(2), because socketcall(2) would bypass the ban on
 * AF_ALG and AF_VSOCK. */
#ifndef SHOAL_RUNTIME_SECCOMP_DEFAULT_PROFILE_H
#define SHOAL_RUNTIME_SECCOMP_DEFAULT_PROFILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

/* Size of the largest filter (BPF_MAXINSNS instructions). */
#define SECCOMP_BPF_BYTES_MAX (4096 * 8)

/* Appends the program (an array of `struct sock_filter`) for `caps_mask`. Takes about 10 ms, so
 * cache the result. */
int seccomp_profile_compile(uint64_t caps_mask, struct buf *out, struct error *error);

/* Returns the bits of `caps_mask` that affect the program, for use as a cache key. */
uint64_t seccomp_profile_key(uint64_t caps_mask);

#endif
