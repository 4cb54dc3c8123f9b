/*
 * Kubernetes' Pod Security Standards: what a pod asks for beyond an ordinary container, the levels
 * that forbid it, and the labels by which a Namespace chooses a level
 * (kubernetes.io/docs/concepts/security/pod-security-standards, .../pod-security-admission). Pure.
 */
#ifndef SHOAL_SPEC_PODSECURITY_H
#define SHOAL_SPEC_PODSECURITY_H

#include "base/buf.h"
#include "spec/load.h"
#include "spec/types.h"

#define SPEC_POD_SECURITY_PREFIX "pod-security.kubernetes.io/"

enum spec_pod_security_level {
    SPEC_POD_SECURITY_PRIVILEGED = 0, /* everything is allowed */
    SPEC_POD_SECURITY_BASELINE,
    SPEC_POD_SECURITY_RESTRICTED,
};

struct spec_pod_security {
    enum spec_pod_security_level level;
    uint32_t minor; /* of Kubernetes 1.x, whose rules hold; UINT32_MAX: the latest */
};

/* What a namespace's labels say for `mode`: "enforce" or "warn". Without a label, and for NULL
 * bytes (the namespace "default" needs no object), the level is privileged. */
struct spec_pod_security spec_pod_security_of(struct bytes canonical_namespace, const char *mode);
/* "restricted:latest"; appended. */
void spec_pod_security_format(const struct spec_pod_security *security, struct buf *text);

/* Adds an issue for each thing in the object's pod (or template) that the level forbids, with its
 * field and the name of the rule; as warnings or as errors. Returns how many there are. An object
 * without pods has none. */
size_t spec_pod_security_check(struct bytes canonical, const struct spec_pod_security *security,
                               bool warning, struct spec_issues *issues);

/* ---- what only administrators of the cluster may ask for */

/* Returns true if the object's pods would act with the rights of a node or of the system, and
 * appends to `reason` which field does so and what to use instead. */
bool spec_needs_administrator(struct bytes canonical, struct buf *reason);

/* ---- what a node can refuse to give: `shoal agent --forbid NAME,...` */

/* The privilege of that name, "hostPath", or of "all" of them; 0: no such name. */
spec_privileges_t spec_privilege_find(const char *name);
/* What the object's pods ask for; none for an object without pods. */
spec_privileges_t spec_privileges_of(struct bytes canonical);
/* The name of one that is in the set; "" for an empty one. */
const char *spec_privilege_name(spec_privileges_t privileges);
/* All names with commas between them, for messages. */
void spec_privileges_list(struct buf *text);

#endif
