/* Moves a volume toward what its pods need, one operation at a time. All of a driver's calls are
 * idempotent, so whatever may not have happened is done again. */
#include <errno.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json/list.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "pool/child.h"
#include "pool/pool.h"
#include "src/node/csi/csi_internal.h"
#include "src/node/csi/messages.h"
#include "src/node/csi/records.h"

#define CALL_MS_MAX 120000 /* As in the kubelet. */

enum operation_kind {
    RECORD_TARGET,
    RECORD_STAGING,
    STAGE,
    PUBLISH,
    SET_GROUP,
    EXPAND,
    UNPUBLISH,
    REMOVE_TARGET,
    UNSTAGE,
    REMOVE_STAGING,
    NO_OPERATION,
};

struct csi_operation {
    const char *name;
    void (*start)(struct csi_volume *volume, const json_t *driver);
    void (*write)(const struct csi_arguments *arguments, struct buf *message); /* For a call. */
    bool is_for_staging; /* It changes the volume's staging path, instead of the mount's target. */
    enum csi_point_state success, failure; /* The state of that point afterward. */
};

static void start_record(struct csi_volume *volume, const json_t *driver);
static void start_call(struct csi_volume *volume, const json_t *driver);
static void start_set_group(struct csi_volume *volume, const json_t *driver);

static const struct csi_operation operations[NO_OPERATION] = {
    [RECORD_TARGET] = {NULL, start_record, NULL, false, CSI_POINT_RECORDED, CSI_POINT_ABSENT},
    [RECORD_STAGING] = {NULL, start_record, NULL, true, CSI_POINT_RECORDED, CSI_POINT_ABSENT},
    [STAGE] = {"NodeStageVolume", start_call, csi_write_stage, true, CSI_POINT_MOUNTED,
               CSI_POINT_RECORDED},
    [PUBLISH] = {"NodePublishVolume", start_call, csi_write_publish, false, CSI_POINT_MOUNTED,
                 CSI_POINT_RECORDED},
    [SET_GROUP] = {"fsGroup", start_set_group, NULL, false, CSI_POINT_READY, CSI_POINT_RECORDED},
    [EXPAND] = {.name = "NodeExpandVolume", .start = start_call, .write = csi_write_expand},
    [UNPUBLISH] = {"NodeUnpublishVolume", start_call, csi_write_unpublish, false,
                   CSI_POINT_UNMOUNTED, CSI_POINT_RECORDED},
    [REMOVE_TARGET] = {NULL, start_record, NULL, false, CSI_POINT_ABSENT, CSI_POINT_RECORDED},
    [UNSTAGE] = {"NodeUnstageVolume", start_call, csi_write_unstage, true, CSI_POINT_UNMOUNTED,
                 CSI_POINT_RECORDED},
    [REMOVE_STAGING] = {NULL, start_record, NULL, true, CSI_POINT_ABSENT, CSI_POINT_RECORDED},
};

const char *csi_operation_name(const struct csi_volume *volume)
{
    return volume->operation != NULL ? volume->operation->name : NULL;
}

static bool is_running(const struct csi_volume *volume, enum operation_kind kind)
{
    return volume->operation == &operations[kind];
}

static struct csi_point *point_of(struct csi_volume *volume)
{
    return volume->operation->is_for_staging ? &volume->staging : &volume->mount->target;
}

static bool is_persistent(const struct csi_volume *volume)
{
    return field_text(volume->staging.record, CSI_RECORD_CLAIM)[0] != '\0';
}

static bool is_staged_by(const struct csi_volume *volume, const json_t *driver)
{
    return csi_driver_can(driver, CSI_CAN_STAGE) && is_persistent(volume);
}

/* ---- Finishing */

static void finish_expansion(struct csi_volume *volume)
{
    volume->expanded_bytes = volume->wanted_bytes;
    json_decref(volume->expansion);
    volume->expansion = NULL;
}

/* A backoff lasts until the whole sequence has succeeded, because a failure may repeat earlier
 * operations. */
static void finish_operation(struct csi_volume *volume, const struct error *failure)
{
    const struct csi_operation *operation = volume->operation;
    const bool is_expansion = is_running(volume, EXPAND);
    struct csi_retry *retry =
        volume->mount != NULL && !is_expansion ? &volume->mount->retry : &volume->retry;
    if (!is_expansion)
        point_of(volume)->state = failure == NULL ? operation->success : operation->failure;
    else if (failure == NULL)
        finish_expansion(volume);
    if (failure != NULL) {
        struct error error = *failure;
        if (operation->name != NULL)
            error_prefix(&error, "%s failed for volume %s of CSI driver %s", operation->name,
                         field_text(volume->staging.record, CSI_RECORD_NAME),
                         field_text(volume->staging.record, CSI_RECORD_DRIVER));
        csi_retry_note(volume->csi, retry, &error);
    } else if (is_expansion || operation->success == CSI_POINT_ABSENT) {
        csi_retry_note(volume->csi, retry, NULL);
    }
    volume->operation = NULL;
    volume->mount = NULL;
    volume->call = NULL;
    volume->group_task = NULL;
    csi_note_change(volume->csi);
}

/* ---- Records, in a thread */

struct record_task {
    struct csi_volume *volume;
    const char *path;
    char *text; /* NULL to remove the record. */
    struct error error;
};

static void run_record_task(void *context)
{
    struct record_task *task = context;
    if (task->text != NULL)
        (void)csi_record_write(task->path, task->text, &task->error);
    else
        (void)csi_record_remove(task->path, &task->error);
}

static void on_record_task_done(void *context)
{
    struct record_task *task = context;
    task->volume->csi->writes_count--;
    finish_operation(task->volume, task->error.code != ERROR_NONE ? &task->error : NULL);
    mem_free(task->text);
    mem_free(task);
}

static void start_record(struct csi_volume *volume, const json_t *driver)
{
    const struct csi_point *point = point_of(volume);
    struct record_task *task = MEM_NEW(struct record_task);
    *task = (struct record_task){.volume = volume, .path = point->path};
    if (volume->operation->success != CSI_POINT_ABSENT)
        task->text = json_dump_text(point->record, JSON_COMPACT);
    volume->csi->writes_count++;
    if (pool_spawn(volume->csi->options.loop, run_record_task, on_record_task_done, task))
        return;
    error_set(&task->error, ERROR_LIMIT, "cannot start a thread");
    on_record_task_done(task);
}

/* ---- Calls */

static void on_call_response(void *user, struct bytes message)
{
    /* Only the status of the call matters. */
}

/* A driver may write the files of an inline volume directly, and may stage in its own way. */
static int check_mount(struct csi_volume *volume, struct error *error)
{
    struct csi_point *point = point_of(volume);
    const bool is_plain = !csi_point_inspect(volume, point);
    if (is_plain && is_running(volume, PUBLISH) && is_persistent(volume))
        return error_set(error, ERROR_IO,
                         "the driver reported success, but nothing is mounted; check that its pod "
                         "has mountPropagation: Bidirectional");
    point->is_plain = is_plain;
    return 0;
}

static void on_call_done(void *user, const struct error *error)
{
    struct csi_volume *volume = user;
    struct error failure = ERROR_INIT;
    if (error == NULL && volume->operation->success == CSI_POINT_MOUNTED &&
        check_mount(volume, &failure) < 0)
        error = &failure;
    finish_operation(volume, error);
}

static void start_call(struct csi_volume *volume, const json_t *driver)
{
    const struct csi_mount *mount = volume->mount;
    buf_auto_t method = BUF_INIT, message = BUF_INIT;
    const struct csi_arguments arguments = {
        .driver = driver,
        .request = is_running(volume, EXPAND) ? volume->expansion
                   : mount != NULL            ? mount->request
                                              : NULL,
        .handle = field_text(volume->staging.record, CSI_RECORD_HANDLE),
        .staging_path = volume->staging.state != CSI_POINT_ABSENT ? volume->staging.path : "",
        .target_path = mount != NULL ? mount->target.path : "",
        .size_bytes = volume->wanted_bytes};
    volume->operation->write(&arguments, &message);
    buf_printf(&method, CSI_NODE_SERVICE "%s", volume->operation->name);
    volume->call = grpc_call(volume->csi->options.loop,
                             &(struct grpc_call_options){.path = field_text(driver, "endpoint"),
                                                         .method = buf_text(&method),
                                                         .request = bytes_of_buf(&message),
                                                         .timeout_ms = CALL_MS_MAX,
                                                         .user = volume,
                                                         .on_message = on_call_response,
                                                         .on_done = on_call_done});
}

/* ---- fsGroup */

/* Follows the kubelet's rules (pkg/volume/csi/csi_mounter.go, supportsFSGroup). */
static bool needs_group(const json_t *request, const json_t *driver)
{
    const char *policy = field_text(request, "fsGroupPolicy");
    const json_t *modes = field_at(request, "accessModes");
    if (field_at(request, "fsGroup") == NULL || field_true(request, "readOnly") ||
        csi_driver_can(driver, CSI_CAN_SET_GROUP) || string_equal(policy, "None"))
        return false;
    return string_equal(policy, "File") ||
           (field_text(request, "fsType")[0] != '\0' &&
            (modes == NULL || json_list_has(modes, "ReadWriteOnce") ||
             json_list_has(modes, "ReadWriteOncePod")));
}

static void on_group_set(void *user, int errnum)
{
    struct csi_volume *volume = user;
    struct csi_mount *mount = volume->mount;
    struct error error = ERROR_INIT;
    if (errnum != 0)
        error_set_errno(&error, errnum, "cannot change the group of all files in %s",
                        mount->target.path);
    if (errnum != 0 && !csi_group_is_refused(errnum)) {
        finish_operation(volume, &error);
        return;
    }
    if (errnum != 0) /* The kubelet also starts the pod, as on an export with root_squash. */
        volume->csi->options.on_failure(volume->csi->options.user, &error);
    finish_operation(volume, NULL);
    csi_retry_note(volume->csi, &mount->retry, NULL);
    json_decref(mount->request);
    mount->request = NULL;
    mount->is_lost = false;
}

static void start_set_group(struct csi_volume *volume, const json_t *driver)
{
    const struct csi_mount *mount = volume->mount;
    if (!needs_group(mount->request, driver)) {
        on_group_set(volume, 0);
        return;
    }
    volume->group_task =
        pool_child_start(volume->csi->options.loop, csi_set_group, on_group_set, volume);
    if (volume->group_task == NULL)
        on_group_set(volume, errno);
}

/* ---- Choosing */

static enum operation_kind next_to_unmount(const struct csi_point *point,
                                           enum operation_kind unmount, enum operation_kind remove)
{
    return point->state == CSI_POINT_ABSENT      ? NO_OPERATION
           : point->state == CSI_POINT_UNMOUNTED ? remove
                                                 : unmount;
}

/* `driver` is NULL if it is not registered. */
static enum operation_kind next_for_mount(const struct csi_volume *volume,
                                          const struct csi_mount *mount, const json_t *driver)
{
    if (!mount->is_needed || volume->is_draining)
        return next_to_unmount(&mount->target, UNPUBLISH, REMOVE_TARGET);
    if (mount->request == NULL || driver == NULL)
        return NO_OPERATION;
    if (mount->target.state == CSI_POINT_ABSENT)
        return RECORD_TARGET;
    /* Drivers count their mounts. An inline volume would be deleted by this. */
    if (mount->is_lost && mount->target.state == CSI_POINT_RECORDED && is_persistent(volume))
        return UNPUBLISH;
    if (is_staged_by(volume, driver) && volume->staging.state != CSI_POINT_MOUNTED)
        return volume->staging.state == CSI_POINT_ABSENT ? RECORD_STAGING : STAGE;
    return mount->target.state == CSI_POINT_MOUNTED ? SET_GROUP : PUBLISH;
}

/* Returns true if the operation has started. */
static bool try_operation(struct csi_volume *volume, enum operation_kind kind,
                          struct csi_mount *mount, const struct csi_retry *retry,
                          const json_t *driver)
{
    if (kind == NO_OPERATION || (driver == NULL && operations[kind].write != NULL) ||
        !csi_retry_is_due(volume->csi, retry))
        return false;
    volume->operation = &operations[kind];
    volume->mount = mount;
    if (kind != EXPAND && operations[kind].write != NULL)
        point_of(volume)->state = CSI_POINT_RECORDED;
    operations[kind].start(volume, driver);
    return true;
}

/* Any mount that a pod uses can serve as the volume's path. */
static void try_expansion(struct csi_volume *volume, const json_t *driver)
{
    struct csi_mount *mount;
    LIST_FOREACH (mount, &volume->mounts, in_volume)
        if (mount->is_needed && mount->request == NULL)
            break;
    if (mount == NULL || driver == NULL)
        return;
    if (csi_driver_can(driver, CSI_CAN_EXPAND)) {
        (void)try_operation(volume, EXPAND, mount, &volume->retry, driver);
        return;
    }
    finish_expansion(volume);
    csi_note_change(volume->csi);
}

void csi_operation_start_next(struct csi_volume *volume)
{
    const json_t *driver = csi_driver_find(
        volume->csi, field_text(volume->staging.record, CSI_RECORD_DRIVER), &ERROR_INIT);
    struct csi_mount *mount;
    bool has_targets = false;
    if (volume->group_task != NULL && !volume->mount->is_needed) {
        pool_child_cancel(volume->group_task);
        finish_operation(volume, NULL);
    }
    if (volume->operation != NULL)
        return;
    LIST_FOREACH (mount, &volume->mounts, in_volume) {
        if (try_operation(volume, next_for_mount(volume, mount, driver), mount, &mount->retry,
                          driver))
            return;
        has_targets = has_targets || mount->target.state != CSI_POINT_ABSENT;
    }
    if (!volume->is_draining && volume->expansion != NULL)
        try_expansion(volume, driver);
    if (!volume->is_draining || has_targets)
        return;
    if (volume->staging.state != CSI_POINT_ABSENT) {
        (void)try_operation(volume, next_to_unmount(&volume->staging, UNSTAGE, REMOVE_STAGING),
                            NULL, &volume->retry, driver);
        return;
    }
    volume->is_draining = false;
    csi_note_change(volume->csi);
}
