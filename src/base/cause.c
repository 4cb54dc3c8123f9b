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
