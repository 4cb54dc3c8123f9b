#include "model/schema/unsupported_kinds.h"

#include <string.h>
#include <strings.h>

#include "model/kind.h"

static const struct model_unsupported kinds[] = {
    {"storage.k8s.io", "v1", "CSIDriver", "csidrivers", NULL, true},
    {"storage.k8s.io", "v1", "CSINode", "csinodes", NULL, true},
    {"storage.k8s.io", "v1", "VolumeAttachment", "volumeattachments", NULL, true},
};
#define KINDS_COUNT (sizeof(kinds) / sizeof(kinds[0]))

#define ADVICE_INGRESS  "use an Ingress for hosts, paths and certificates; every node serves it"
#define ADVICE_SNAPSHOT "use `shoal volume snapshot CLAIM` to copy a claim's data to a new claim"

/* Alternatives to suggest for unsupported kinds. Includes kinds that API discovery omits, because
 * Kubernetes removed them or only administrators write them. */
static const struct {
    const char *kind, *instead;
} advice[] = {
    {"CSIDriver", "storage drivers are not supported"},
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
    for (size_t i = 0; i < sizeof(advice) / sizeof(advice[0]); i++)
        if (strcmp(advice[i].kind, kind) == 0)
            return advice[i].instead;
    return NULL;
}

const struct model_unsupported *model_unsupported_next(size_t *index)
{
    while (*index < KINDS_COUNT) {
        const struct model_unsupported *unsupported = &kinds[(*index)++];
        if (model_kind_find_resource(unsupported->group, unsupported->version,
                                     unsupported->plural) == NULL)
            return unsupported;
    }
    return NULL;
}

const struct model_unsupported *model_unsupported_find(const char *name)
{
    const struct model_unsupported *unsupported = NULL;
    for (size_t index = 0; (unsupported = model_unsupported_next(&index)) != NULL;)
        if (strcmp(unsupported->name, name) == 0)
            return unsupported;
    return NULL;
}

const struct model_unsupported *model_unsupported_find_typed(const char *typed)
{
    const struct model_unsupported *unsupported = NULL;
    size_t length = strcspn(typed, ".");
    const char *group = typed[length] == '.' ? typed + length + 1 : "";
    for (size_t index = 0; (unsupported = model_unsupported_next(&index)) != NULL;) {
        const char *const words[] = {unsupported->plural, unsupported->name,
                                     unsupported->short_name};
        for (size_t i = 0; i < 3; i++)
            if (words[i] != NULL && strlen(words[i]) == length &&
                strncasecmp(words[i], typed, length) == 0 &&
                (group[0] == '\0' || strcasecmp(group, unsupported->group) == 0))
                return unsupported;
    }
    return NULL;
}

const struct model_unsupported *
model_unsupported_find_resource(const char *group, const char *version, const char *plural)
{
    const struct model_unsupported *unsupported = NULL;
    for (size_t index = 0; (unsupported = model_unsupported_next(&index)) != NULL;)
        if (strcmp(unsupported->group, group) == 0 && strcmp(unsupported->version, version) == 0 &&
            strcmp(unsupported->plural, plural) == 0)
            return unsupported;
    return NULL;
}
