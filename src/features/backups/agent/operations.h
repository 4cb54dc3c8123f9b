/* Operations on off-site storage that an administrator requests through the API. The request is a
 * JSON object. If it has "storage", those settings (storage_settings.h) are used instead of the
 * cluster's.
 *
 * The output is an empty line every second, and then lines of JSON once the operation has ended.
 * The last is {"done": true} or {"error": MESSAGE}.
 *
 * | Operation | Request                                         | Other lines              |
 * |-----------|-------------------------------------------------|--------------------------|
 * | configure | settings, force                                 |                          |
 * | list      | For a volume: claim, cluster, subject, until,   | One for each backup      |
 * |           | existing                                        |                          |
 * | objects   | backup, and cluster if it is "latest"           | The backup, and export.h |
 * | image     | image, digest                                   | {"result"}               |
 * | volume    | claim, source, cluster, snapshot                | {"volume"}               | */
#ifndef SHOAL_BACKUPS_AGENT_OPERATIONS_H
#define SHOAL_BACKUPS_AGENT_OPERATIONS_H

#include <sys/queue.h>

#include "model/kube/shoal.h"
#include "src/features/backups/agent/storage_settings.h"
#include "src/features/backups/api/offsite.h"

/* For `struct api_host_offsite`. `context` is the agent. */
int operation_open(void *context, const char *name, const json_t *request,
                   void (*on_more)(void *user), void *user, void **ret_operation,
                   struct error *error);
int operation_read(void *context, void *handle, struct buf *out, size_t size_bytes_max,
                   enum api_log_state *ret_state, struct error *error);
void operation_close(void *context, void *handle);
/* Cancels all operations, and waits for their threads. */
void operations_close(struct agent *agent);

/* ---- For the implementations */

struct operation {
    LIST_ENTRY(operation) link;
    struct agent *agent;
    const struct operation_type *type;
    const struct kube_backup_request *request;
    /* What `prepare` adds to the request of list, image and volume respectively. */
    char subject[17];
    const char *result;
    struct {
        char name[MODEL_NAME_CHARS_MAX + 1];
        json_t *about;
        uint64_t dedicated_bytes, replaced_id;
    } volume;
    json_t *settings;
    atomic_bool cancelled;
    struct error error;
    struct buf output;
    size_t sent_bytes;
    bool is_running, has_ended, owes_heartbeat;
    void (*on_more)(void *user); /* NULL once the client has left. */
    void *user;
};

struct operation_type {
    const char *name;
    /* Checks the request on the event loop. May be NULL. If it leaves `settings` NULL, they are set
     * afterward. */
    int (*prepare)(struct operation *operation, struct error *error);
    /* Runs on a job's thread. */
    int (*run)(struct operation *operation, struct target *target, struct error *error);
    /* Runs on the event loop if `prepare` has succeeded, even after a later failure. It must lead
     * to `operation_end`. May be NULL. */
    void (*finish)(struct operation *operation);
};

extern const struct operation_type operation_configure, operation_list, operation_objects,
    operation_image, operation_volume;

/* Adds a line to the output. Takes ownership of `json`. */
void operation_print(struct operation *operation, json_t *json);
/* Ends the output according to `error`. Takes a `struct operation`, which it may free. */
void operation_end(void *context);

#endif
