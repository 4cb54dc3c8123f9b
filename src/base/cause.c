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
    [CAUSE_INTERRUPTED] = "Interrupted",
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
    [CAUSE_SECRET_KEY_MISSING] = "SecretKeyMissing",
    [CAUSE_CONFIGMAP_KEY_MISSING] = "ConfigmapKeyMissing",
    [CAUSE_IMAGE_NOT_FOUND] = "ImageNotFound",
    [CAUSE_IMAGE_ACCESS] = "ImageAccess",
    [CAUSE_CANNOT_MOUNT] = "CannotMount",
    [CAUSE_EARLIER_CLAIM] = "EarlierClaim",
    [CAUSE_NO_MAJORITY] = "NoMajority",
    [CAUSE_AWAITS_GANG] = "AwaitsGang",
    [CAUSE_UPDATE_DOWNLOADS] = "UpdateDownloads",
    [CAUSE_UPDATE_DOWNLOAD_FAILED] = "UpdateDownloadFailed",
    [CAUSE_PROGRAM_MISSING] = "ProgramMissing",
    [CAUSE_PROGRAM_NOT_EXECUTABLE] = "ProgramNotExecutable",
    [CAUSE_POST_START_FAILED] = "PostStartFailed",
    [CAUSE_MEMORY_LIMIT] = "MemoryLimit",
    [CAUSE_LOW_MEMORY] = "LowMemory",
    [CAUSE_DISK_USAGE] = "DiskUsage",
    [CAUSE_LIVENESS_FAILED] = "LivenessFailed",
    [CAUSE_STARTUP_FAILED] = "StartupFailed",
    [CAUSE_STARTUP_OVERDUE] = "StartupOverdue",
    [CAUSE_READINESS_FAILED] = "ReadinessFailed",
    [CAUSE_READINESS_OVERDUE] = "ReadinessOverdue",
    [CAUSE_PORT_CLOSED] = "PortClosed",
    [CAUSE_PORT_OVERDUE] = "PortOverdue",
    [CAUSE_PROBE_WARNING] = "ProbeWarning",
    [CAUSE_LOGS_THROTTLED] = "LogsThrottled",
    [CAUSE_FILES_KEPT] = "FilesKept",
    [CAUSE_UNMOUNTED_VOLUME] = "UnmountedVolume",
    [CAUSE_NOT_ADMITTED] = "NotAdmitted",
    [CAUSE_GATED] = "Gated",
    [CAUSE_NODE_UNREACHABLE] = "NodeUnreachable",
    [CAUSE_PREDECESSOR] = "Predecessor",
    [CAUSE_KILLS_NODES] = "KillsNodes",
    [CAUSE_DEVICES_HELD] = "DevicesHeld",
    [CAUSE_DATA_NEWER] = "DataNewer",
    [CAUSE_DATA_AWAITS_NODE] = "DataAwaitsNode",
    [CAUSE_DATA_FAILS_OVER] = "DataFailsOver",
    [CAUSE_DATA_AWAITS_REMOVAL] = "DataAwaitsRemoval",
    [CAUSE_DATA_AWAITS_FAILOVER] = "DataAwaitsFailover",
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
