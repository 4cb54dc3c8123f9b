/* The table of volumes and their mounts. */
#include <string.h>

#include "base/memory.h"
#include "base/share.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/node/csi/csi_internal.h"
#include "src/node/csi/messages.h"
#include "src/node/csi/records.h"

/* Also bounds what accumulates while a driver does not unmount. */
#define MOUNTS_MAX 4096

/* ---- The table */

static bool has_same(const json_t *a, const json_t *b, const char *member)
{
    return string_equal(field_text(a, member), field_text(b, member));
}

static struct csi_volume *find_volume(const struct csi *csi, const json_t *record)
{
    struct csi_volume *volume;
    LIST_FOREACH (volume, &csi->volumes, in_csi)
        if (has_same(volume->staging.record, record, CSI_RECORD_HANDLE) &&
            has_same(volume->staging.record, record, CSI_RECORD_DRIVER))
            break;
    return volume;
}

static struct csi_volume *ensure_volume(struct csi *csi, const json_t *record)
{
    buf_auto_t path = BUF_INIT;
    struct csi_volume *volume = find_volume(csi, record);
    if (volume != NULL)
        return volume;
    csi_staging_path(csi->options.dir, record, &path);
    volume = MEM_NEW(struct csi_volume);
    volume->csi = csi;
    volume->staging =
        (struct csi_point){.path = mem_strdup(buf_text(&path)), .record = json_deep_copy(record)};
    json_object_del(volume->staging.record, CSI_RECORD_POD);
    LIST_INSERT_HEAD(&csi->volumes, volume, in_csi);
    return volume;
}

static struct csi_mount *add_target(struct csi_volume *volume, const char *path, json_t *record)
{
    struct csi_mount *mount = MEM_NEW(struct csi_mount);
    mount->target = (struct csi_point){.path = mem_strdup(path), .record = json_incref(record)};
    mount->is_needed = true;
    LIST_INSERT_HEAD(&volume->mounts, mount, in_volume);
    return mount;
}

static void point_fini(struct csi_point *point)
{
    mem_free(point->path);
    json_decref(point->record);
}

static void free_mount(struct csi_volume *volume, struct csi_mount *mount)
{
    LIST_REMOVE(mount, in_volume);
    volume->csi->has_changed = true;
    point_fini(&mount->target);
    json_decref(mount->request);
    mem_free(mount);
}

static void free_volume(struct csi_volume *volume)
{
    while (!LIST_EMPTY(&volume->mounts))
        free_mount(volume, LIST_FIRST(&volume->mounts));
    LIST_REMOVE(volume, in_csi);
    volume->csi->has_changed = true;
    grpc_cancel(volume->call);
    point_fini(&volume->staging);
    json_decref(volume->expansion);
    mem_free(volume);
}

void csi_volumes_free(struct csi *csi)
{
    while (!LIST_EMPTY(&csi->volumes))
        free_volume(LIST_FIRST(&csi->volumes));
}

bool csi_point_inspect(struct csi_volume *volume, const struct csi_point *point)
{
    const enum csi_mount_kind kind = csi_mount_kind(CSI_MOUNT_TABLE, point->path);
    if (kind == CSI_MOUNT_NETWORK && point != &volume->staging)
        volume->is_network = true;
    return kind != CSI_MOUNT_NONE;
}

static void load_point(void *context, const char *path, json_t *record)
{
    struct csi_volume *volume = ensure_volume(context, record);
    struct csi_point *point = field_at(record, CSI_RECORD_POD) != NULL
                                  ? &add_target(volume, path, record)->target
                                  : &volume->staging;
    point->state = CSI_POINT_RECORDED;
    (void)csi_point_inspect(volume, point);
}

void csi_volumes_load(struct csi *csi)
{
    csi_records_each(csi->options.dir, csi->options.owner, load_point, csi);
}

void csi_volumes_advance(struct csi *csi)
{
    struct csi_volume *volume, *next_volume;
    struct csi_mount *mount, *next;
    LIST_FOREACH_SAFE(volume, &csi->volumes, in_csi, next_volume)
    {
        const bool is_unstaging = volume->is_draining && volume->staging.state != CSI_POINT_ABSENT;
        LIST_FOREACH_SAFE(mount, &volume->mounts, in_volume, next)
        if (!mount->is_needed && mount->target.state == CSI_POINT_ABSENT &&
            mount != volume->mount && !is_unstaging)
            free_mount(volume, mount);
        if (LIST_EMPTY(&volume->mounts) && volume->staging.state == CSI_POINT_ABSENT &&
            volume->operation == NULL)
            free_volume(volume);
        else
            csi_operation_start_next(volume);
    }
}

/* ---- Publishing */

/* Finds the mount at a target path, in any volume. O(mounts). */
static struct csi_mount *find_mount_at(const struct csi *csi, const char *path)
{
    struct csi_volume *volume;
    struct csi_mount *mount;
    LIST_FOREACH (volume, &csi->volumes, in_csi)
        LIST_FOREACH (mount, &volume->mounts, in_volume)
            if (string_equal(mount->target.path, path))
                return mount;
    return NULL;
}

static struct csi_mount *find_target(const struct csi *csi, const json_t *request, struct buf *path)
{
    csi_target_path(csi->options.dir, field_text(request, "podUID"), field_text(request, "name"),
                    path);
    return find_mount_at(csi, buf_text(path));
}

/* Returns true if the mount is gone, as after a FUSE server exits. Its driver must then be called
 * again, because whatever is written to the bare directory would stay on this node. */
static bool note_loss(struct csi_point *point)
{
    if (point->is_plain || csi_mount_kind(CSI_MOUNT_TABLE, point->path) != CSI_MOUNT_NONE)
        return false;
    if (point->state == CSI_POINT_MOUNTED || point->state == CSI_POINT_READY)
        point->state = CSI_POINT_RECORDED;
    return true;
}

static bool is_mount_of(const struct csi_mount *mount, const json_t *record)
{
    return has_same(mount->target.record, record, CSI_RECORD_POD) &&
           has_same(mount->target.record, record, CSI_RECORD_HANDLE) &&
           has_same(mount->target.record, record, CSI_RECORD_DRIVER);
}

static bool has_room(const struct csi *csi, const json_t *record)
{
    const struct csi_volume *volume;
    const struct csi_mount *mount;
    struct share_usage share = {0};
    LIST_FOREACH (volume, &csi->volumes, in_csi)
        LIST_FOREACH (mount, &volume->mounts, in_volume)
            share_count(&share, has_same(mount->target.record, record, CSI_RECORD_TENANT));
    return share_fits(MOUNTS_MAX, share, 1);
}

static void replace_request(json_t **slot, const json_t *request)
{
    json_decref(*slot);
    *slot = json_deep_copy(request);
}

static int explain_wait(const struct csi_volume *volume, const struct csi_mount *mount,
                        struct error *error)
{
    const char *driver = field_text(volume->staging.record, CSI_RECORD_DRIVER);
    const char *operation = csi_operation_name(volume);
    if (csi_driver_find(volume->csi, driver, error) == NULL)
        return -1;
    if (mount->retry.error.code != ERROR_NONE)
        return error_set(error, ERROR_IO, "%s", mount->retry.error.message);
    if (operation != NULL)
        return error_set(error, ERROR_UNAVAILABLE, "waiting for %s (CSI driver %s)", operation,
                         driver);
    return error_set(error, ERROR_UNAVAILABLE, "waiting for CSI driver %s%s", driver,
                     volume->is_draining ? " to unmount the volume for an earlier pod" : "");
}

int csi_publish(struct csi *csi, const json_t *request, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *record = csi_record_new(request, csi->options.owner);
    struct csi_mount *mount = find_target(csi, request, &path);
    if (!csi_is_driver_name(field_text(request, "driver")))
        return error_set(error, ERROR_INVALID, "the name of the CSI driver is invalid");
    if (mount != NULL && !(mount->is_needed && is_mount_of(mount, record)))
        return error_set(error, ERROR_UNAVAILABLE, "%s is still in use", buf_text(&path));
    if (mount == NULL && !has_room(csi, record))
        return error_set(error, ERROR_LIMIT,
                         "the namespace has too many mounts of CSI volumes on this node");
    struct csi_volume *volume = ensure_volume(csi, record);
    if (mount == NULL)
        mount = add_target(volume, buf_text(&path), record);
    if (mount->target.state == CSI_POINT_READY)
        return 0;
    if (mount->request == NULL) {
        (void)note_loss(&volume->staging);
        csi_note_change(csi);
    }
    replace_request(&mount->request, request);
    return explain_wait(volume, mount, error);
}

bool csi_confirm_mount(struct csi *csi, const char *path)
{
    struct csi_mount *mount = find_mount_at(csi, path);
    if (mount == NULL || !mount->is_needed)
        return false;
    mount->is_lost = mount->is_lost || note_loss(&mount->target);
    return !mount->is_lost;
}

void csi_republish(struct csi *csi, const json_t *request)
{
    buf_auto_t path = BUF_INIT;
    json_auto_t *record = csi_record_new(request, csi->options.owner);
    struct csi_mount *mount = find_target(csi, request, &path);
    if (mount == NULL || !mount->is_needed || !is_mount_of(mount, record))
        return;
    (void)note_loss(&ensure_volume(csi, record)->staging);
    replace_request(&mount->request, request);
    csi_note_change(csi);
}

void csi_expand(struct csi *csi, const json_t *request, uint64_t size_bytes)
{
    json_auto_t *record = csi_record_new(request, csi->options.owner);
    struct csi_volume *volume = find_volume(csi, record);
    if (volume == NULL || volume->is_draining || volume->operation != NULL ||
        volume->expanded_bytes >= size_bytes)
        return;
    if (volume->expansion == NULL)
        csi_note_change(csi);
    replace_request(&volume->expansion, request);
    volume->wanted_bytes = size_bytes;
}

void csi_retain(struct csi *csi, const json_t *pod_ids)
{
    struct csi_volume *volume;
    struct csi_mount *mount;
    LIST_FOREACH (volume, &csi->volumes, in_csi) {
        bool is_needed = false;
        LIST_FOREACH (mount, &volume->mounts, in_volume) {
            const char *id = field_text(mount->target.record, CSI_RECORD_POD);
            if (mount->is_needed && json_object_get(pod_ids, id) == NULL) {
                mount->is_needed = false;
                csi_retry_note(csi, &mount->retry, NULL);
            }
            is_needed = is_needed || mount->is_needed;
        }
        if (!is_needed && !volume->is_draining) {
            volume->is_draining = true;
            csi_retry_note(csi, &volume->retry, NULL);
        }
    }
}

/* ---- Queries */

struct volume_visitor {
    void (*visit)(void *context, const struct csi_volume_state *volume);
    void *context;
};

static void visit_point(const struct volume_visitor *visitor, const struct csi_volume *volume,
                        const struct csi_point *point, bool is_needed,
                        const struct csi_retry *retry)
{
    struct error missing = ERROR_INIT;
    struct csi_volume_state state = {.name = field_text(point->record, CSI_RECORD_NAME),
                                     .claim = field_text(point->record, CSI_RECORD_CLAIM),
                                     .is_needed = is_needed,
                                     .is_network = volume->is_network,
                                     .expanded_bytes = volume->expanded_bytes,
                                     .problem = retry->error.message};
    if (!is_needed && point->state != CSI_POINT_ABSENT &&
        csi_driver_find(volume->csi, field_text(point->record, CSI_RECORD_DRIVER), &missing) ==
            NULL) {
        error_prefix(&missing, "cannot unmount volume %s", state.name);
        state.problem = missing.message;
    }
    visitor->visit(visitor->context, &state);
}

void csi_each_volume(const struct csi *csi,
                     void (*visit)(void *context, const struct csi_volume_state *volume),
                     void *context)
{
    const struct volume_visitor visitor = {visit, context};
    const struct csi_volume *volume;
    const struct csi_mount *mount;
    LIST_FOREACH (volume, &csi->volumes, in_csi) {
        LIST_FOREACH (mount, &volume->mounts, in_volume) {
            const bool is_needed = mount->is_needed && !volume->is_draining;
            visit_point(&visitor, volume, &mount->target, is_needed,
                        is_needed ? &volume->retry : &mount->retry);
        }
        if (volume->is_draining || LIST_EMPTY(&volume->mounts))
            visit_point(&visitor, volume, &volume->staging, false, &volume->retry);
    }
}

struct limit_usage csi_mounts_usage(const struct csi *csi)
{
    struct limit_usage usage = {.max = MOUNTS_MAX};
    const struct csi_volume *volume = csi != NULL ? LIST_FIRST(&csi->volumes) : NULL;
    const struct csi_mount *mount = NULL;
    for (; volume != NULL; volume = LIST_NEXT(volume, in_csi))
        LIST_FOREACH (mount, &volume->mounts, in_volume)
            usage.used++;
    return usage;
}

bool csi_has_volumes(const struct csi *csi)
{
    return !LIST_EMPTY(&csi->volumes);
}

bool csi_has_pod(const struct csi *csi, const char *pod_id)
{
    const struct csi_volume *volume;
    const struct csi_mount *mount;
    LIST_FOREACH (volume, &csi->volumes, in_csi)
        LIST_FOREACH (mount, &volume->mounts, in_volume)
            if (string_equal(field_text(mount->target.record, CSI_RECORD_POD), pod_id))
                return true;
    return false;
}
