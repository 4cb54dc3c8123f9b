/* Runs each operation in a thread, and streams its output to the client. The operations themselves
 * are in configure.c, list_backups.c, restore_image.c and restore_volume.c. */
#include "src/features/backups/agent/operations.h"

#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/validation/canonical.h"
#include "src/agent/agent_internal.h"
#include "src/agent/jobs.h"
#include "src/features/backups/agent/backup_internal.h"
#include "src/features/backups/agent/export.h"

/* Each operation has a thread, and needs 32 MiB to derive a key. */
#define OPERATIONS_MAX 4
#define HEARTBEAT_MS   1000

static const struct operation_type *const types[] = {
    &operation_configure, &operation_list, &operation_objects, &operation_image, &operation_volume,
};

static void free_operation(struct operation *operation)
{
    if (operation->output.data != NULL)
        explicit_bzero(operation->output.data, operation->output.size_bytes);
    buf_fini(&operation->output);
    kube_free(operation->request);
    json_decref(operation->volume.about);
    json_decref(operation->settings);
    LIST_REMOVE(operation, link);
    backups_of(operation->agent)->operations_count--;
    mem_free(operation);
}

void operation_print(struct operation *operation, json_t *json)
{
    size_t size_bytes = 0;
    if (json == NULL) /* A tag was not valid UTF-8. */
        return;
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    buf_printf(&operation->output, "%s\n", text);
    json_decref(json);
}

void operation_end(void *context)
{
    struct operation *operation = context;
    if (operation->error.code != ERROR_NONE)
        buf_clear(&operation->output);
    operation_print(operation,
                    operation->error.code == ERROR_NONE
                        ? json_pack("{s:b}", "done", 1)
                        : json_pack("{s:o}", "error", model_backup_text(operation->error.message)));
    operation->has_ended = true;
    if (operation->on_more != NULL)
        operation->on_more(operation->user);
    else
        free_operation(operation);
}

static void run(void *context)
{
    struct operation *operation = context;
    struct error error = ERROR_INIT;
    struct target target;
    if (target_open(operation->agent, operation->settings, &operation->cancelled, &target, &error) <
            0 ||
        operation->type->run(operation, &target, &error) < 0)
        operation->error = error;
    target_close(&target);
}

static void on_ended(void *context)
{
    struct operation *operation = context;
    operation->is_running = false;
    if (operation->agent->closing)
        error_set(&operation->error, ERROR_UNAVAILABLE, "the agent is stopping");
    if (operation->type->finish != NULL)
        operation->type->finish(operation);
    else
        operation_end(operation);
}

/* Only a write reveals that a client has left, and the client can tell that its node is alive. */
static void on_heartbeat(uv_timer_t *timer)
{
    const struct agent *agent = timer->data;
    struct operation *operation = NULL;
    if (LIST_EMPTY(&backups_of(agent)->operations))
        uv_timer_stop(timer);
    LIST_FOREACH (operation, &backups_of(agent)->operations, link) {
        operation->owes_heartbeat = !operation->has_ended && operation->on_more != NULL;
        if (operation->owes_heartbeat)
            operation->on_more(operation->user);
    }
}

static int choose_settings(struct operation *operation, struct error *error)
{
    const struct bytes given = operation->request->storage;
    if (operation->settings == NULL)
        operation->settings = given.size_bytes > 0 ? slice_parse(given)
                                                   : backup_settings_read(operation->agent, error);
    return operation->settings != NULL ? 0 : -1;
}

static int start(struct operation *operation, struct error *error)
{
    const struct operation_type *type = operation->type;
    if (type->prepare != NULL && type->prepare(operation, error) < 0) {
        free_operation(operation);
        return -1;
    }
    if (choose_settings(operation, error) == 0) {
        operation->is_running = jobs_start(operation->agent->jobs, run, on_ended, operation);
        if (operation->is_running)
            return 0;
        error_set(error, ERROR_UNAVAILABLE, "cannot start a thread");
    }
    operation->error = *error;
    on_ended(operation);
    return -1;
}

int operation_open(void *context, const char *name, const json_t *request,
                   void (*on_more)(void *user), void *user, void **ret_operation,
                   struct error *error)
{
    struct agent *agent = context;
    const struct operation_type *type = NULL;
    for (size_t i = 0; i < ARRAY_LENGTH(types); i++)
        if (string_equal(types[i]->name, name))
            type = types[i];
    if (type == NULL)
        return error_set(error, ERROR_NOT_FOUND, "unknown operation %.60s", name);
    if (agent->closing || agent->jobs == NULL ||
        backups_of(agent)->operations_count == OPERATIONS_MAX)
        return error_set(error, ERROR_UNAVAILABLE, "node %s is busy with other backups",
                         agent->name);
    struct operation *operation = MEM_NEW(struct operation);
    operation->agent = agent;
    operation->type = type;
    operation->request = kube_decode_tree(&kube_backup_request_layout, request);
    buf_init(&operation->output, EXPORT_BYTES_MAX + BUF_LIMIT_BYTES_DEFAULT);
    LIST_INSERT_HEAD(&backups_of(agent)->operations, operation, link);
    backups_of(agent)->operations_count++;
    if (start(operation, error) < 0)
        return -1;
    operation->on_more = on_more;
    operation->user = user;
    uv_timer_start(&backups_of(agent)->heartbeat_timer, on_heartbeat, HEARTBEAT_MS, HEARTBEAT_MS);
    *ret_operation = operation;
    return 0;
}

int operation_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                   enum api_log_state *ret_state, struct error *error)
{
    struct operation *operation = handle;
    *ret_state = API_LOG_WAIT;
    if (!operation->has_ended) {
        buf_append_text(out, operation->owes_heartbeat ? "\n" : "");
        operation->owes_heartbeat = false;
        return 0;
    }
    size_t left_bytes = operation->output.size_bytes - operation->sent_bytes;
    size_t size_bytes = left_bytes < size_bytes_max ? left_bytes : size_bytes_max;
    buf_append(out, operation->output.data + operation->sent_bytes, size_bytes);
    operation->sent_bytes += size_bytes;
    *ret_state = size_bytes < left_bytes ? API_LOG_MORE : API_LOG_END;
    return 0;
}

void operation_close(void *context, void *handle)
{
    struct operation *operation = handle;
    operation->on_more = NULL;
    atomic_store(&operation->cancelled, true);
    if (operation->has_ended)
        free_operation(operation);
}

static bool cancel_running(const struct agent *agent)
{
    struct operation *operation = NULL;
    bool any = false;
    LIST_FOREACH (operation, &backups_of(agent)->operations, link) {
        atomic_store(&operation->cancelled, true);
        any = any || operation->is_running;
    }
    return any;
}

void operations_close(struct agent *agent)
{
    while (cancel_running(agent))
        uv_run(agent->loop, UV_RUN_ONCE);
}
