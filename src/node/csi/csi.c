/* Opens and closes the CSI module, and schedules its work and its retries. */
#include <errno.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/backoff.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "base/text.h"
#include "pool/child.h"
#include "src/node/csi/csi_internal.h"
#include "src/node/csi/records.h"

/* The kubelet waits for up to 2 minutes, which a pod spends idle once its driver has recovered. */
#define RETRY_MS_MIN 250
#define RETRY_MS_MAX 30000

static const char *const served_dirs[] = {CSI_REGISTRY_NAME, "plugins", "pods"};

static void on_csi_timer(uv_timer_t *timer)
{
    struct csi *csi = timer->data;
    csi_drivers_advance(csi);
    csi_volumes_advance(csi);
    if (!csi->has_changed)
        return;
    csi->has_changed = false;
    csi->options.on_change(csi->options.user);
}

static void run_within(struct csi *csi, uint64_t delay_ms)
{
    if (!csi->is_closing &&
        (!uv_is_active((uv_handle_t *)&csi->timer) || uv_timer_get_due_in(&csi->timer) > delay_ms))
        uv_timer_start(&csi->timer, on_csi_timer, delay_ms, 0);
}

void csi_note_change(struct csi *csi)
{
    csi->has_changed = true;
    run_within(csi, 1); /* With 0, libuv would run the timer again before it polls for I/O. */
}

bool csi_retry_is_due(struct csi *csi, const struct csi_retry *retry)
{
    const uint64_t now_ms = uv_now(csi->options.loop);
    if (retry->at_ms > now_ms)
        run_within(csi, retry->at_ms - now_ms);
    return retry->at_ms <= now_ms;
}

void csi_retry_note(struct csi *csi, struct csi_retry *retry, const struct error *error)
{
    csi_note_change(csi);
    if (error == NULL) {
        *retry = (struct csi_retry){.error = ERROR_INIT};
        return;
    }
    retry->pause_ms = backoff_next_ms(retry->pause_ms, RETRY_MS_MIN, RETRY_MS_MAX);
    retry->at_ms = uv_now(csi->options.loop) + retry->pause_ms;
    if (!string_equal(retry->error.message, error->message) && !csi->is_closing)
        csi->options.on_failure(csi->options.user, error);
    retry->error = *error;
}

struct csi *csi_open(const struct csi_options *options)
{
    struct csi *csi = MEM_NEW(struct csi);
    csi->options = *options;
    ASSERT(uv_timer_init(options->loop, &csi->timer) == 0);
    ASSERT(uv_fs_event_init(options->loop, &csi->watch) == 0);
    csi->timer.data = csi->watch.data = csi;
    csi_volumes_load(csi);
    return csi;
}

static void on_registry_changed(uv_fs_event_t *watch, const char *name, int events, int status)
{
    struct csi *csi = watch->data;
    csi->needs_scan = true;
    run_within(csi, 1);
}

static const char *served_path(const char *dir, const char *name, struct buf *path)
{
    buf_clear(path);
    buf_printf(path, "%s/%s", dir, name);
    return buf_text(path);
}

int csi_serve(struct csi *csi, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    for (size_t i = 0; i < ARRAY_LENGTH(served_dirs); i++)
        if (mkdir(served_path(csi->options.dir, served_dirs[i], &path), 0750) < 0 &&
            errno != EEXIST)
            return error_set_errno(error, errno, "cannot create %s", buf_text(&path));
    const int result =
        uv_fs_event_start(&csi->watch, on_registry_changed,
                          served_path(csi->options.dir, CSI_REGISTRY_NAME, &path), 0);
    if (result < 0)
        return error_set_errno(error, -result, "cannot watch %s", buf_text(&path));
    on_registry_changed(&csi->watch, NULL, 0, 0);
    return 0;
}

static void on_watch_closed(uv_handle_t *watch)
{
    mem_free(watch->data);
}

static void on_timer_closed(uv_handle_t *timer)
{
    struct csi *csi = timer->data;
    uv_close((uv_handle_t *)&csi->watch, on_watch_closed);
}

void csi_close(struct csi *csi)
{
    if (csi == NULL)
        return;
    csi->is_closing = true;
    uv_timer_stop(&csi->timer);
    (void)uv_fs_event_stop(&csi->watch);
    csi_drivers_free(csi);
    while (csi->writes_count > 0)
        uv_run(csi->options.loop, UV_RUN_ONCE);
    csi_volumes_free(csi);
    pool_children_close(csi->options.loop, csi_set_group);
    uv_close((uv_handle_t *)&csi->timer, on_timer_closed);
}

static void detach_point(void *context, const char *path, json_t *record)
{
    (void)umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW);
}

void csi_purge(const char *dir, const char *owner)
{
    buf_auto_t path = BUF_INIT;
    csi_records_each(dir, owner, detach_point, NULL);
    if (grpc_is_served(served_path(dir, "device-plugins/kubelet.sock", &path)))
        return; /* The directories are those of a kubelet or of another agent. */
    for (size_t i = 0; i < ARRAY_LENGTH(served_dirs); i++)
        (void)rmdir(served_path(dir, served_dirs[i], &path));
}
