/* What libseccomp has made, as the kernel takes it. Internal to this folder. */
#ifndef SHOAL_RUNTIME_SECCOMP_PROGRAM_H
#define SHOAL_RUNTIME_SECCOMP_PROGRAM_H

#include <seccomp.h>

#include "base/buf.h"
#include "base/error.h"

/* Appends an array of struct sock_filter. ERROR_LIMIT: more than the kernel takes. */
int seccomp_program_export(scmp_filter_ctx context, struct buf *out, struct error *error);

#endif
