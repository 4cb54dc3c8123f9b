/* What the parts of groups share. */
#ifndef SHOAL_RUNTIME_GROUPS_INTERNAL_H
#define SHOAL_RUNTIME_GROUPS_INTERNAL_H

#include "groups.h"
#include "limits.h"

/* Fills in the hierarchies. ERROR_UNSUPPORTED: no cgroups mounted. */
int groups_discover(struct groups *groups, struct error *error);
/* What libcgroup's `code` means, of the group `name`. Always -1. */
int groups_library_error(struct error *error, int code, const char *name);
/* Makes a group in the hierarchies that pods use (or in all of them), with values. */
int groups_make(const struct groups *groups, const char *name, bool everywhere,
                const struct limit_value *values, size_t values_count, struct error *error);
/* Whether containers can be kept from devices, tried where all pods will be (container.c). */
void groups_try_device_filter(struct groups *groups);
/* The name of a pod's group (`leaf` NULL) or of a leaf in it, below each hierarchy's root. */
void groups_name(const struct groups *groups, const char *pod_id, const char *leaf,
                 char name[static GROUPS_NAME_BYTES_MAX]);
void groups_keeper_name(const struct groups *groups, char name[static GROUPS_NAME_BYTES_MAX]);

#endif
