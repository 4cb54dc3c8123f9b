/*
 * Keeps a cgroup v2 from using devices: a BPF program that stays with the group until that is
 * removed, whatever becomes of the agent or of systemd's own programs (BPF_F_ALLOW_MULTI: all of
 * them must agree).
 */
#ifndef SHOAL_RUNTIME_DEVICE_FILTER_H
#define SHOAL_RUNTIME_DEVICE_FILTER_H

#include "base/error.h"
#include "device_rules.h"

/* Only the rules' devices can be used in the group with this directory and below.
 * ERROR_UNSUPPORTED: this kernel has no such programs; ERROR_DENIED, ERROR_IO. */
int device_filter_attach(const char *directory, const struct device_rule *rules, size_t count,
                         struct error *error);
/* Whether it would work there; leaves nothing. */
int device_filter_try(const char *directory, struct error *error);

#endif
