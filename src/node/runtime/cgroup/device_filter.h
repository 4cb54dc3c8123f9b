/* Restricts device access in cgroup v2 with a BPF program. The program stays attached until the
 * cgroup is removed, regardless of the agent or of systemd's programs (with BPF_F_ALLOW_MULTI,
 * every program must allow an access). */
#ifndef SHOAL_RUNTIME_CGROUP_DEVICE_FILTER_H
#define SHOAL_RUNTIME_CGROUP_DEVICE_FILTER_H

#include "base/error.h"
#include "src/node/runtime/cgroup/device_rules.h"

/* Limits the cgroup at `directory` and its descendants to the devices in `rules`. Fails with
 * ERROR_UNSUPPORTED (no kernel support), ERROR_DENIED or ERROR_IO. */
int device_filter_attach(const char *directory, const struct device_rule *rules, size_t count,
                         struct error *error);
/* Tests whether a filter can be attached to `directory`, and detaches it again. */
int device_filter_try(const char *directory, struct error *error);

#endif
