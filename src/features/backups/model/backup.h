/* The rules of off-site backups (docs/adr/0090): when a backup is due, and which backup is the
 * newest. retention.h says which ones stay. Only schedules read a clock. Backups are ordered by
 * their sequence numbers.
 *
 * The settings, the requests and the records are replicated objects that belong to no kind, so the
 * Kubernetes API cannot read or write them. */
#ifndef SHOAL_BACKUPS_MODEL_BACKUP_H
#define SHOAL_BACKUPS_MODEL_BACKUP_H

#include <jansson.h>

#include "base/buf.h"
#include "base/time.h"
#include "model/kind.h"
#include "model/object/backup_entry.h"
#include "model/units/cron.h"

/* {"url", "region", "schedule", "keep", "periods", "data"}. `data` holds the password and the
 * credentials, and is sealed like that of a Secret. An agent of 0.4.0 would ignore `periods` and
 * remove the backups that it keeps, so that field has a feature gate. */
#define MODEL_BACKUP_SETTINGS_KEY MODEL_BACKUP_PREFIX "settings"
/* The record of the objects and images, and the start of the key of a volume's record. */
#define MODEL_BACKUP_CLUSTER_KEY   MODEL_BACKUP_PREFIX "cluster"
#define MODEL_BACKUP_VOLUME_PREFIX MODEL_BACKUP_PREFIX "volume."

#define MODEL_BACKUP_NOT_CONFIGURED                                                                \
    "off-site backup is not configured; see `shoal backup configure`"

#define MODEL_BACKUP_SCHEDULE_DEFAULT "0 3 * * *"
/* For each count of the retention. Each backup reads the list of all snapshots of its repository.
 */
#define MODEL_BACKUP_KEEP_MAX          1000
#define MODEL_BACKUP_MESSAGE_BYTES_MAX 400

enum model_backup_task {
    MODEL_BACKUP_RUN,
    MODEL_BACKUP_VERIFY,
    MODEL_BACKUP_TASKS_COUNT,
    MODEL_BACKUP_IDLE = MODEL_BACKUP_TASKS_COUNT,
};

/* Returns true for PVCs, whose data is backed up. A StatefulSet owns volume data too, but only
 * through its PVCs. */
bool model_backup_is_claim(const struct model_kind_info *kind);

/* Returns the key of the object that an administrator writes to request the task now. */
const char *model_backup_request_key(enum model_backup_task task);

enum model_backup_period {
    MODEL_BACKUP_DAY,
    MODEL_BACKUP_WEEK,
    MODEL_BACKUP_MONTH,
    MODEL_BACKUP_PERIODS_COUNT,
};

/* The fields of `periods` in the settings: "daily", "weekly" and "monthly". */
extern const char *const model_backup_period_names[MODEL_BACKUP_PERIODS_COUNT];

/* How many backups stay; see retention.h. */
struct model_backup_retention {
    uint32_t last_count; /* At least 1. */
    uint32_t period_counts[MODEL_BACKUP_PERIODS_COUNT];
};

/* Returns the defaults for a first configuration with these settings. They have no periods if the
 * settings give only a count, which means just that in 0.4.0, or unless `has_feature`. */
struct model_backup_retention model_backup_retention_initial(const json_t *settings,
                                                             bool has_feature);
/* Replaces the counts that `keep` and `periods` of the object contain. Fails with ERROR_INVALID. */
int model_backup_retention_read(const json_t *settings, struct model_backup_retention *retention,
                                struct error *error);
/* Sets `keep` and `periods`. The latter is absent if all of its counts are 0. */
void model_backup_retention_write(const struct model_backup_retention *retention, json_t *settings);

/* What the administrator has asked for. Versions are hybrid logical clocks. */
struct model_backup_plan {
    struct model_schedule schedule;
    struct model_backup_retention retention;
    uint64_t storage;                            /* Hash of the URL. */
    uint64_t version;                            /* Of the settings. */
    uint64_t requests[MODEL_BACKUP_TASKS_COUNT]; /* The version of each request, or 0. */
};

/* Fills in the schedule, `retention` and `storage`. Fails with ERROR_INVALID. */
int model_backup_plan_decode(const json_t *settings, struct model_backup_plan *ret_plan,
                             struct error *error);

/* The state of the backups of one volume, or of the cluster's objects and images. The node that
 * runs a task writes it. Numbers are 0 until there is something to record. */
struct model_backup_record {
    char claim[MODEL_KEY_TEXT_BYTES_MAX]; /* The PVC's key, or "" for the cluster. */

    /* The last attempt, and the plan that it followed. */
    uint64_t node, storage, version, requests[MODEL_BACKUP_TASKS_COUNT];
    struct model_backup_retention retention; /* Only in the cluster's record. */
    wall_ms_t attempt_wall_ms;
    uint64_t failures_count; /* Consecutive failures. */
    uint64_t failed_task;    /* The `enum model_backup_task` that caused `error`. */
    char error[MODEL_BACKUP_MESSAGE_BYTES_MAX];

    /* The last backup: its place in the repository, when it began, and the time of its data. */
    uint64_t series, sequence;
    wall_ms_t begun_wall_ms, data_wall_ms;
    char warning[MODEL_BACKUP_MESSAGE_BYTES_MAX]; /* What that backup left undone. */
    uint64_t undeleted_count; /* Expired snapshots that the storage then refused to delete. */

    /* The last check that reached a result, and the last one that completed a cycle, in which
     * successive checks read all data. */
    wall_ms_t checked_wall_ms, verified_wall_ms;
    /* Where the next check continues, and the newest backup when its cycle began. */
    uint64_t cycle_position, cycle_sequence;
    char damage[MODEL_BACKUP_MESSAGE_BYTES_MAX]; /* What the last check found wrong. */
    /* The newest backup that is known to be good, and the newest one that may be damaged. */
    uint64_t good_sequence, suspect_sequence;
    uint64_t damaged_days_count; /* The days with a scheduled backup since damage was last found. */
};

/* Returns a new JSON string for a message. Messages quote file names and responses of the storage,
 * so all but printable ASCII is replaced. */
json_t *model_backup_text(const char *text);
/* Returns a new reference. */
json_t *model_backup_record_encode(const struct model_backup_record *record);
/* Missing and invalid fields are 0 or "". */
void model_backup_record_decode(struct bytes body, struct model_backup_record *ret_record);

/* ---- When */

/* Returns the task to start now. Any number of missed times cause one backup. A failed task is
 * retried with exponential backoff, and at once after a request or a change of the settings. */
enum model_backup_task model_backup_due(const struct model_backup_plan *plan,
                                        const struct model_backup_record *record,
                                        wall_ms_t now_wall_ms);
/* Returns true if a backup that begins now is one that the schedule calls for, even if it was also
 * requested. A repair is not, and neither is another attempt at a requested backup. */
bool model_backup_is_scheduled(const struct model_backup_plan *plan,
                               const struct model_backup_record *record, wall_ms_t now_wall_ms);
/* Returns true if two scheduled times have passed since the last backup began, or since
 * `since_wall_ms` if that is later. */
bool model_backup_is_late(const struct model_backup_plan *plan,
                          const struct model_backup_record *record, wall_ms_t since_wall_ms,
                          wall_ms_t now_wall_ms);
/* Returns the last scheduled or requested time. All nodes mark the backups of one run with it. */
wall_ms_t model_backup_run_time(const struct model_backup_plan *plan, wall_ms_t now_wall_ms);
/* Notes in the record that `node` attempts the task. Forgets the backups on other storage. */
void model_backup_begin(const struct model_backup_plan *plan, enum model_backup_task task,
                        uint64_t node, wall_ms_t now_wall_ms, struct model_backup_record *record);
/* Notes the task's `failure`, or NULL. Only a backup replaces the error of a backup. */
void model_backup_end(enum model_backup_task task, const char *failure,
                      struct model_backup_record *record);

/* ---- Checks (docs/adr/0196) */

/* A part of a repository's data, as positions from 0 to MODEL_BACKUP_POSITIONS_COUNT. */
#define MODEL_BACKUP_POSITIONS_COUNT (UINT64_C(1) << 32)
struct model_backup_sample {
    uint64_t from, until;
};
#define MODEL_BACKUP_SAMPLE_ALL ((struct model_backup_sample){0, MODEL_BACKUP_POSITIONS_COUNT})

/* Returns the time of the last check, or 0. */
wall_ms_t model_backup_checked_time(const struct model_backup_record *record,
                                    wall_ms_t now_wall_ms);
/* Returns true if there is a backup, and two days have passed without a check. */
bool model_backup_is_unchecked(const struct model_backup_record *record, wall_ms_t now_wall_ms);
/* Returns what the next check must read, so that a cycle takes at most a week. That is everything
 * the first time, and after damage. */
struct model_backup_sample model_backup_sample(const struct model_backup_record *record,
                                               wall_ms_t now_wall_ms);
/* Notes a check that has read `sample`. `has_new_damage` means that it found files missing or
 * corrupt, and not only backups that are incomplete because of damage that was found before. */
void model_backup_note_checked(struct model_backup_record *record,
                               struct model_backup_sample sample, bool has_new_damage,
                               wall_ms_t now_wall_ms);

/* ---- How many at a time (docs/adr/0195) */

#define MODEL_BACKUP_BATCHES_MAX 64

/* The tasks that a node has started together. */
struct model_backup_batch {
    const char *claim; /* As in the record of its first task. */
    uint64_t age_ms;
    bool awaits_hook; /* It waits for a pod's snapshot hook, and uses nothing of the node. */
};

struct model_backup_batches {
    struct model_backup_batch items[MODEL_BACKUP_BATCHES_MAX];
    size_t count;
};

/* Returns true if the namespace of `claim` has a batch, which its other tasks must wait for. The
 * cluster's objects count as a namespace. */
bool model_backup_namespace_is_busy(const struct model_backup_batches *running, const char *claim);
/* Returns true if another batch may start. Short ones run one after the other, a few long ones run
 * side by side, and those that wait for a hook delay none. */
bool model_backup_has_capacity(const struct model_backup_batches *running);

/* ---- Which */

/* What a backup's tags say about it. All fields are 0 for a snapshot that Shoal did not write. */
struct model_backup_mark {
    uint64_t subject;  /* Identifies the volume or the cluster. */
    uint64_t epoch;    /* Of the volume's binding, or higher; see model_backup_place(). */
    uint64_t sequence; /* One more than the highest number in the repository when it was written. */
    /* A random number that consecutive backups share. Retention only affects the current series. */
    uint64_t series;
    wall_ms_t run_wall_ms;
    /* It was not scheduled. Backups of 0.4.0 do not say, and count as scheduled. */
    bool is_requested;
    bool is_incomplete; /* It has lost data for good. This is not a tag. */
};

struct model_backup_marks {
    struct model_backup_mark *items;
    size_t count;
};

/* Returns the highest epoch among the subject's backups, or 0. */
uint64_t model_backup_highest_epoch(struct model_backup_marks marks, uint64_t subject);
/* Sets the `sequence` of a new backup. Replaces its `series`, a fresh number, with the record's
 * series, unless the repository shows that the record is from an older state of the cluster.
 *
 * `is_confirmed` means that the voters confirmed the volume's binding after `marks` were listed. A
 * higher epoch is then from a failover that was undone, and the new backup takes that epoch. */
void model_backup_place(const struct model_backup_record *record, struct model_backup_marks marks,
                        bool is_confirmed, struct model_backup_mark *mark);
/* Returns true if the repository has the record's last backup. */
bool model_backup_is_present(const struct model_backup_record *record,
                             struct model_backup_marks marks);
/* Returns the index of the subject's newest backup from a run up to `until_wall_ms`, or
 * `marks.count` if there is none. */
size_t model_backup_newest(struct model_backup_marks marks, uint64_t subject,
                           wall_ms_t until_wall_ms);

#endif
