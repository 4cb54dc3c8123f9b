/* The names under which clients see causes. */
#include "base/status/cause.h"

#include "base/array.h"
#include "base/text.h"

static const char *const names[] = {
    [CAUSE_OTHER] = "Other",
    [CAUSE_NODE_BEHIND] = "NodeBehind",
    [CAUSE_VERSION_REQUIRED] = "VersionRequired",
    [CAUSE_NEEDS_USER_NAMESPACE] = "NeedsUserNamespace",
    [CAUSE_NEEDS_RESTRICTED_POD] = "NeedsRestrictedPod",
    [CAUSE_QUOTA_EXCEEDED] = "QuotaExceeded",
    [CAUSE_QUOTA_OF_LEFTOVERS] = "QuotaOfLeftovers",
    [CAUSE_QUOTA_TOO_SMALL] = "QuotaTooSmall",
    [CAUSE_UPLOADS_BUSY] = "UploadsBusy",
    [CAUSE_IMAGE_TOO_LARGE] = "ImageTooLarge",
    [CAUSE_VOLUME_NEEDS_POD] = "VolumeNeedsPod",
    [CAUSE_NOT_RUNNING] = "NotRunning",
    [CAUSE_CONNECTION_REFUSED] = "ConnectionRefused",
    [CAUSE_SHORTAGE] = "Shortage",
    [CAUSE_HOST_PORT] = "HostPort",
    [CAUSE_ANTI_AFFINITY] = "AntiAffinity",
    [CAUSE_CONSTRAINTS] = "Constraints",
    [CAUSE_CORDONED] = "Cordoned",
    [CAUSE_TAINTED] = "Tainted",
    [CAUSE_DRIVER_UNREGISTERED] = "DriverUnregistered",
    [CAUSE_SECRET_MISSING] = "SecretMissing",
    [CAUSE_CONFIGMAP_MISSING] = "ConfigmapMissing",
    [CAUSE_CLAIM_MISSING] = "ClaimMissing",
    [CAUSE_CLAIM_DELETING] = "ClaimDeleting",
    [CAUSE_CLAIM_UNMATCHED] = "ClaimUnmatched",
    [CAUSE_CLAIM_PROVISIONING] = "ClaimProvisioning",
    [CAUSE_CLAIM_BUSY] = "ClaimBusy",
};

const char *cause_name(enum cause cause)
{
    return cause < ARRAY_LENGTH(names) ? names[cause] : NULL;
}

enum cause cause_parse(const char *name)
{
    for (size_t i = 0; name != NULL && i < ARRAY_LENGTH(names); i++)
        if (names[i] != NULL && string_equal(names[i], name))
            return (enum cause)i;
    return CAUSE_NONE;
}
