/* Exports a libseccomp filter as a BPF program. Private to this directory. */
#ifndef SHOAL_RUNTIME_SECCOMP_BPF_EXPORT_H
#define SHOAL_RUNTIME_SECCOMP_BPF_EXPORT_H

#include <seccomp.h>

#include "base/buf.h"
#include "base/error.h"

/* Appends an array of `struct sock_filter`. Fails with ERROR_LIMIT if it exceeds the kernel's
 * maximum. */
int seccomp_program_export(scmp_filter_ctx context, struct buf *out, struct error *error);

#endif
