/* The settings that protect a volume's data. Each is a StorageClass parameter and a PVC annotation
 * of the same name, and the annotation wins. */
#ifndef SHOAL_MODEL_OBJECT_VOLUME_POLICY_H
#define SHOAL_MODEL_OBJECT_VOLUME_POLICY_H

#include "base/buf.h"
#include "model/kind.h"
#include "model/kube/kubernetes.h"
#include "model/units/cron.h"

#define MODEL_VOLUME_REPLICAS              "shoal.dev/replicas"
#define MODEL_VOLUME_REPLICATION_INTERVAL  "shoal.dev/replication-interval"
#define MODEL_VOLUME_FAILOVER              "shoal.dev/failover"
#define MODEL_VOLUME_FAILOVER_SECONDS      "shoal.dev/failover-seconds"
#define MODEL_VOLUME_FAILOVER_MAX_AGE      "shoal.dev/failover-max-age"
#define MODEL_VOLUME_FAILOVER_OUTAGE_DELAY "shoal.dev/failover-outage-delay"
#define MODEL_VOLUME_SNAPSHOT_SCHEDULE     "shoal.dev/snapshot-schedule"
#define MODEL_VOLUME_SNAPSHOT_KEEP         "shoal.dev/snapshot-keep"
#define MODEL_VOLUME_BACKUP                "shoal.dev/backup"
#define MODEL_VOLUME_SNAPSHOT_FREEZE       "shoal.dev/snapshot-freeze-limit"
#define MODEL_VOLUME_FILESYSTEM            "shoal.dev/filesystem"

/* The limits of a lease, and thus of the failover delay. */
#define MODEL_LEASE_S_MIN 15U
#define MODEL_LEASE_S_MAX 600U
/* The lease of a node that is confirmed as off ends once it has had no renewal for this long. */
#define MODEL_LEASE_QUIET_MS 5000

#define MODEL_VOLUME_REPLICAS_MAX      4
#define MODEL_VOLUME_SNAPSHOT_KEEP_MAX 1000

enum model_filesystem { MODEL_FILESYSTEM_AUTO, MODEL_FILESYSTEM_DEDICATED, MODEL_FILESYSTEM_HOST };

struct model_volume_policy {
    uint32_t replicas;                /* Copies on other nodes; by default 0. */
    bool sets_replicas;               /* `replicas` was set, even if to 0. */
    uint64_t replication_interval_ms; /* The age that a replica should not exceed; by default 1m. */
    bool fails_over;                  /* Failover is automatic. */
    uint32_t failover_s;              /* The silence after which it happens; 0 for the default. */
    /* The oldest replica that is promoted automatically; by default three intervals. */
    uint64_t failover_age_ms_max;
    /* How long the volume's node is waited for after the cluster was down; by default 15m. */
    uint64_t outage_delay_ms;
    bool has_snapshot_schedule;
    struct model_schedule snapshot_schedule; /* In UTC. */
    uint32_t snapshot_keep;                  /* Snapshots to retain; by default 7. */
    bool sets_snapshot_keep;                 /* `snapshot_keep` was set. */
    uint32_t freeze_ms_max; /* How long a snapshot may freeze the pods; by default 900. */
    enum model_filesystem filesystem;
    bool is_for_compose; /* The PVC belongs to a Compose project. */
    bool backs_up;       /* Off-site backups include the volume (default). */
    bool sets_backup;    /* `backs_up` was set. */
};

/* Builds the key of the StorageClass that a PVC names. Returns false if it names none. */
bool model_claim_class_key(const struct kube_persistent_volume_claim *claim,
                           char ret_key[static MODEL_KEY_TEXT_BYTES_MAX]);
/* Decodes the settings of a PVC and its StorageClass, which is unset if there is none. An invalid
 * value is skipped. Callers that have a core use `core_volume_policy` (shoal/volume_replicas.h). */
void model_volume_policy_decode(const struct kube_persistent_volume_claim *claim,
                                const struct kube_storage_class *class,
                                struct model_volume_policy *ret_policy);

/* Where a volume's data is kept (docs/adr/0191). */
struct model_volume_storage {
    bool is_dedicated; /* New data gets a file system of its own instead of a directory. */
    bool is_advised;   /* Its copies need one, so a directory deserves a warning. */
    bool is_limit;     /* Such a file system enforces the size. */
    /* When data is moved from a directory into one, which restarts the pods. */
    enum { MODEL_CONVERSION_NEVER, MODEL_CONVERSION_IF_NEEDED, MODEL_CONVERSION_NOW } conversion;
};

/* `size_bytes` is the PVC's request, and `has_backups` says whether the cluster makes any. */
struct model_volume_storage model_volume_storage_of(const struct model_volume_policy *policy,
                                                    uint64_t size_bytes, bool has_backups);
/* Converts a stored length to one within the limits. */
uint32_t model_lease_ms(int64_t seconds);

#endif
