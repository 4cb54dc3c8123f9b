#include "spec/absent.h"

#include <string.h>
#include <strings.h>

#include "spec/kind.h"

#define ADMISSION "admissionregistration.k8s.io"

static const struct spec_absent kinds[] = {
    {"", "v1", "PodTemplate", "podtemplates", NULL, false},
    {"certificates.k8s.io", "v1", "CertificateSigningRequest", "certificatesigningrequests", "csr",
     true},
    {"node.k8s.io", "v1", "RuntimeClass", "runtimeclasses", NULL, true},
    {"storage.k8s.io", "v1", "CSIDriver", "csidrivers", NULL, true},
    {"storage.k8s.io", "v1", "CSINode", "csinodes", NULL, true},
    {"storage.k8s.io", "v1", "VolumeAttachment", "volumeattachments", NULL, true},
    {"apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", "crd",
     true},
    {ADMISSION, "v1", "MutatingWebhookConfiguration", "mutatingwebhookconfigurations", NULL, true},
    {ADMISSION, "v1", "ValidatingWebhookConfiguration", "validatingwebhookconfigurations", NULL,
     true},
};
#define KINDS_COUNT (sizeof(kinds) / sizeof(kinds[0]))

#define ROUTES_ARE_INGRESSES                                                                       \
    "write hosts, paths and certificates as an Ingress, which every machine serves"
#define COPIES_ARE_CLAIMS                                                                          \
    "a copy of a claim's data is a claim itself: `shoal volume snapshot CLAIM` makes one"

/* What to do instead, by the kind's name. Also of kinds that no version of Kubernetes has any more,
 * or that only its administrators write: discovery does not list those. */
static const struct {
    const char *kind, *instead;
} advice[] = {
    {"APIService", "requests are not passed on to other API servers; pods' use of processor and "
                   "memory is served at metrics.k8s.io without one"},
    {"CSIDriver", "there are no storage drivers"},
    {"CertificateSigningRequest", "`shoal access create NAME` lets somebody use the cluster"},
    {"CustomResourceDefinition",
     "operators do not work here; write the Deployments and Services that they would make"},
    {"DeviceClass", "name a device under a container's limits"},
    {"FlowSchema", "clients share each agent fairly without one"},
    {"GRPCRoute", ROUTES_ARE_INGRESSES},
    {"Gateway", ROUTES_ARE_INGRESSES},
    {"GatewayClass", ROUTES_ARE_INGRESSES},
    {"HTTPRoute", ROUTES_ARE_INGRESSES},
    {"Lease", "programs make them, not manifests"},
    {"MutatingAdmissionPolicy", "policies in CEL are not evaluated"},
    {"MutatingWebhookConfiguration",
     "objects are stored as they were sent; write what the webhook would add"},
    {"PodPreset", "Kubernetes has withdrawn it; name the variables in the pod template"},
    {"PodSecurityPolicy", "Kubernetes has withdrawn it; label the namespace "
                          "pod-security.kubernetes.io/enforce: baseline or restricted"},
    {"PriorityLevelConfiguration", "clients share each agent fairly without one"},
    {"ResourceClaim", "name a device under a container's limits"},
    {"ResourceClaimTemplate", "name a device under a container's limits"},
    {"RuntimeClass", "all containers have the same runtime; leave runtimeClassName out"},
    {"ValidatingAdmissionPolicy", "policies in CEL are not evaluated; the label "
                                  "pod-security.kubernetes.io/enforce of a namespace "
                                  "keeps privileged pods out"},
    {"ValidatingAdmissionPolicyBinding", "policies in CEL are not evaluated"},
    {"ValidatingWebhookConfiguration", "webhooks are not asked; roles and the label "
                                       "pod-security.kubernetes.io/enforce of a namespace "
                                       "say what may be written"},
    {"VolumeSnapshot", COPIES_ARE_CLAIMS},
    {"VolumeSnapshotClass", COPIES_ARE_CLAIMS},
    {"VolumeSnapshotContent", COPIES_ARE_CLAIMS},
};

const char *spec_absent_instead(const char *kind)
{
    for (size_t i = 0; i < sizeof(advice) / sizeof(advice[0]); i++)
        if (strcmp(advice[i].kind, kind) == 0)
            return advice[i].instead;
    return NULL;
}

const struct spec_absent *spec_absent_next(size_t *index)
{
    while (*index < KINDS_COUNT) {
        const struct spec_absent *absent = &kinds[(*index)++];
        if (spec_kind_find_resource(absent->group, absent->version, absent->plural) == NULL)
            return absent;
    }
    return NULL;
}

const struct spec_absent *spec_absent_find(const char *name)
{
    const struct spec_absent *absent = NULL;
    for (size_t index = 0; (absent = spec_absent_next(&index)) != NULL;)
        if (strcmp(absent->name, name) == 0)
            return absent;
    return NULL;
}

const struct spec_absent *spec_absent_find_typed(const char *typed)
{
    const struct spec_absent *absent = NULL;
    size_t length = strcspn(typed, ".");
    const char *group = typed[length] == '.' ? typed + length + 1 : "";
    for (size_t index = 0; (absent = spec_absent_next(&index)) != NULL;) {
        const char *const words[] = {absent->plural, absent->name, absent->short_name};
        for (size_t i = 0; i < 3; i++)
            if (words[i] != NULL && strlen(words[i]) == length &&
                strncasecmp(words[i], typed, length) == 0 &&
                (group[0] == '\0' || strcasecmp(group, absent->group) == 0))
                return absent;
    }
    return NULL;
}

const struct spec_absent *spec_absent_find_resource(const char *group, const char *version,
                                                    const char *plural)
{
    const struct spec_absent *absent = NULL;
    for (size_t index = 0; (absent = spec_absent_next(&index)) != NULL;)
        if (strcmp(absent->group, group) == 0 && strcmp(absent->version, version) == 0 &&
            strcmp(absent->plural, plural) == 0)
            return absent;
    return NULL;
}
