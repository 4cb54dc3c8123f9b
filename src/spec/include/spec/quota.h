/*
 * What an object takes of a ResourceQuota. Kubernetes counts pods as they are made; here an object
 * counts with all pods that it may have, so that whoever writes it is told at once. Amounts are in
 * thousandths. Pure.
 */
#ifndef SHOAL_SPEC_QUOTA_H
#define SHOAL_SPEC_QUOTA_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "spec/kind.h"
#include "spec/quantity.h"

struct spec_quota_object {
    const struct spec_kind_info *info;
    json_t *json;        /* canonical; NULL where spec_quota_reads says no */
    uint32_t pods_count; /* that it has or may get; 0 also when another object answers for them */
};

/* Whether it matters what stands in objects of the kind; of others only their number counts. */
bool spec_quota_reads(const struct spec_kind_info *info);
/* The pods that a workload wants at once: replicas, or the parallelism of a Job; one for each of
 * `nodes_count` nodes if it says neither. 0 for other kinds. */
uint32_t spec_quota_pods(const struct spec_kind_info *info, const json_t *object,
                         uint32_t nodes_count);

/* Whether a quota may name it: "requests.cpu", "pods", "count/jobs.batch". */
bool spec_quota_counts(const char *resource);
/* How much of `resource` the object takes; nothing if the quota's scopes leave its pods out. */
uint64_t spec_quota_amount(const json_t *quota, const char *resource,
                           const struct spec_quota_object *object);
/* The container that says nothing of a resource that the quota limits, so that it cannot be
 * counted. NULL: there is none. */
const char *spec_quota_silent(const json_t *quota, const char *resource,
                              const struct spec_quota_object *object);

uint64_t spec_quota_milli(const json_t *quantity);
/* As people write it: "500m", "1Gi", "3". Returns `text`. */
const char *spec_quota_format(const char *resource, uint64_t milli,
                              char text[static SPEC_QUANTITY_TEXT_BYTES_MAX]);

#endif
