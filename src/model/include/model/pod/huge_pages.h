/* Huge pages, as in Kubernetes: the resources "hugepages-SIZE", and emptyDirs with the medium
 * "HugePages" or "HugePages-SIZE". Objects give amounts in bytes. Placement treats them as extended
 * resources, which count whole pages. */
#ifndef SHOAL_MODEL_POD_HUGE_PAGES_H
#define SHOAL_MODEL_POD_HUGE_PAGES_H

#include "model/kube/kubernetes.h"

#define MODEL_HUGE_PAGES_PREFIX "hugepages-"

/* Returns the page size of a resource such as "hugepages-2Mi", or 0 for any other name. */
uint64_t model_huge_page_bytes(const char *resource);
/* Returns the page size in "requests.hugepages-2Mi" or "limits.hugepages-2Mi", or 0 for a name of
 * any other form. */
uint64_t model_huge_page_bytes_of_amount(const char *amount);
bool model_is_huge_medium(const char *medium);
/* Returns the page size of an emptyDir with such a medium. Returns 0 if the pod does not request
 * that size, or if the medium names none and the pod does not request exactly one. */
uint64_t model_huge_page_bytes_of_medium(const struct kube_pod_spec *spec, const char *medium);
/* Returns the bytes that one count of huge pages or GPU memory stands for, or 0 for other names. */
uint64_t model_extended_unit_bytes(const char *resource);
/* Converts a count of an extended resource to the amount that objects show. Saturates. */
uint64_t model_extended_amount(const char *resource, uint64_t count);

#endif
