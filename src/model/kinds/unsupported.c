/* Lists the Kubernetes kinds that Shoal does not support, so that an error can say what to use
 * instead. */
#include "model/schema/unsupported_kinds.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"

#define ADVICE_INGRESS  "use an Ingress for hosts, paths and certificates; every node serves it"
#define ADVICE_SNAPSHOT "use `shoal volume snapshot CLAIM` to copy a claim's data to a new claim"

static const struct {
    const char *kind, *instead;
} advice[] = {
    {"DeviceClass", "request devices in a container's resource limits"},
    {"FlowSchema", "each agent already serves its clients fairly"},
    {"GRPCRoute", ADVICE_INGRESS},
    {"Gateway", ADVICE_INGRESS},
    {"GatewayClass", ADVICE_INGRESS},
    {"HTTPRoute", ADVICE_INGRESS},
    {"MutatingAdmissionPolicy", "use a mutating admission webhook"},
    {"PodPreset", "it was removed from Kubernetes; set the variables in the pod template"},
    {"PodSecurityPolicy", "it was removed from Kubernetes; label the namespace "
                          "pod-security.kubernetes.io/enforce: baseline or restricted"},
    {"PriorityLevelConfiguration", "each agent already serves its clients fairly"},
    {"ResourceClaim", "request devices in a container's resource limits"},
    {"ResourceClaimTemplate", "request devices in a container's resource limits"},
    {"VolumeSnapshot", ADVICE_SNAPSHOT},
    {"VolumeSnapshotClass", ADVICE_SNAPSHOT},
    {"VolumeSnapshotContent", ADVICE_SNAPSHOT},
};

const char *model_unsupported_advice(const char *kind)
{
    for (size_t i = 0; i < ARRAY_LENGTH(advice); i++)
        if (string_equal(advice[i].kind, kind))
            return advice[i].instead;
    return NULL;
}
