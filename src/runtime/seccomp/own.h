/*
 * Seccomp profiles of the machine's owner: JSON as Docker, containerd and the OCI's runtime-spec
 * (config-linux.md, "Seccomp") have it. Of Docker's additions there are archMap and what includes
 * and excludes say; a profile that says anything else is refused, because a rule that was meant
 * otherwise would confine nobody. Calls that libseccomp does not know are left out, as by runc.
 */
#ifndef SHOAL_RUNTIME_OWN_PROFILE_H
#define SHOAL_RUNTIME_OWN_PROFILE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

#define SECCOMP_OWN_BYTES_MAX ((size_t)1 << 20)

/* Appends the program for a process with these capabilities. ERROR_INVALID: the text is no profile;
 * the message says where. */
int seccomp_own_compile(struct bytes text, uint64_t caps_mask, struct buf *out,
                        struct error *error);

#endif
