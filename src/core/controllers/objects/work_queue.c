#include "work_queue.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/memory.h"
#include "control_internal.h"
#include "controllers/quota_usage.h"
#include "custom_objects.h"
#include "model/encoding/json_field.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/scale_decision.h"
#include "model/object/status_register.h"
#include "model/object/volume.h"
#include "model/validation/canonical.h"
#include "namespaces.h"
#include "owner_index.h"
#include "scheduling/scheduling.h"
#include "status_collector.h"

/* Maximum objects per call, so that deleting a large namespace does not stall the agent. */
#define OBJECTS_PER_RUN 32
/* How much longer each successive node in an object's preference list waits. It therefore acts only
 * if the nodes before it are dead. */
#define RANK_MS  1000
#define RANK_MAX 10
/* Retry delay after a failed write, such as when this node's clock is ahead or the store is
 * full. */
#define RETRY_MS 5000
/* The work budget for writing one Pod, besides its size; see RUN_BYTES_MAX. */
#define POD_WRITE_BYTES 2048
/* ConfigMaps and Secrets that change within this time cause a single restart. */
#define RELOAD_DELAY_MS 200

static const struct object_controller *const controllers[] = {
    &object_controller_garbage,       &object_controller_adoption,
    &object_controller_revisions,     &object_controller_autoscaler,
    &object_controller_job,           &object_controller_cronjob,
    &object_controller_pipeline,      &object_controller_pipelinerun,
    &object_controller_volumes,       &object_controller_claim_templates,
    &object_controller_rollout,       &object_controller_canary,
    &object_controller_duplicates,    &object_controller_reloader,
    &object_controller_namespaces,    &object_controller_custom_objects,
    &object_controller_pvc_protection};
#define CONTROLLERS_COUNT (sizeof(controllers) / sizeof(controllers[0]))

struct object_task {
    RB_ENTRY(object_task) by_key;
    RB_ENTRY(object_task) by_due;
    const char *key;
    boot_ms_t due_boot_ms;
    bool waited;  /* This node has waited its turn in the preference list. */
    bool at_once; /* Run without waiting for earlier nodes in the preference list. */
    char text[];
};

static int compare_keys(const struct object_task *a, const struct object_task *b)
{
    return strcmp(a->key, b->key);
}

static int compare_due(const struct object_task *a, const struct object_task *b)
{
    if (a->due_boot_ms != b->due_boot_ms)
        return a->due_boot_ms < b->due_boot_ms ? -1 : 1;
    return compare_keys(a, b);
}

TREE_GENERATE(tasks_by_key, object_task, by_key, compare_keys)
TREE_GENERATE(tasks_by_due, object_task, by_due, compare_due)

static void plan(struct object_tasks *tasks, struct object_task *task, boot_ms_t due_boot_ms,
                 bool waited)
{
    RB_REMOVE(tasks_by_due, &tasks->by_due, task);
    task->due_boot_ms = due_boot_ms;
    task->waited = waited;
    RB_INSERT(tasks_by_due, &tasks->by_due, task);
}

/* Queues an object. With `at_once`, this node does not wait for its turn. */
static void task_due(struct object_tasks *tasks, const char *key, boot_ms_t due_boot_ms,
                     bool at_once)
{
    struct object_task probe = {.key = key};
    struct object_task *task = RB_FIND(tasks_by_key, &tasks->by_key, &probe);
    if (task != NULL) {
        task->at_once = task->at_once || at_once;
        plan(tasks, task, due_boot_ms < task->due_boot_ms ? due_boot_ms : task->due_boot_ms,
             task->at_once || (task->waited && due_boot_ms >= task->due_boot_ms));
        return;
    }
    size_t key_bytes = strlen(key) + 1;
    task = mem_alloc(1, sizeof(*task) + key_bytes);
    memcpy(task->text, key, key_bytes);
    task->key = task->text;
    task->due_boot_ms = due_boot_ms;
    task->waited = task->at_once = at_once;
    RB_INSERT(tasks_by_key, &tasks->by_key, task);
    RB_INSERT(tasks_by_due, &tasks->by_due, task);
}

static void task_free(struct object_tasks *tasks, struct object_task *task)
{
    RB_REMOVE(tasks_by_key, &tasks->by_key, task);
    RB_REMOVE(tasks_by_due, &tasks->by_due, task);
    mem_free(task);
}

void tasks_fini(struct object_tasks *tasks)
{
    struct object_task *task = NULL;
    while ((task = RB_ROOT(&tasks->by_key)) != NULL)
        task_free(tasks, task);
    owned_free(tasks);
}

boot_ms_t tasks_deadline(const struct object_tasks *tasks)
{
    struct tasks_by_due by_due = tasks->by_due;
    const struct object_task *task = RB_MIN(tasks_by_due, &by_due);
    return task == NULL ? BOOT_MS_NEVER : task->due_boot_ms;
}

/* ---- Change tracking */

struct marking {
    struct control *control;
    const struct store *store;
    struct instant now;
    bool here;
};

static bool concerns(const struct object_controller *controller, const struct object_view *view)
{
    return controller->kind != NULL ? model_key_kind(view->object->key) == controller->kind
                                    : controller->concerns(view);
}

static void mark(const struct marking *marking, const struct store_object *object)
{
    const struct object_view view = {
        .object = object, .store = marking->store, .now = marking->now};
    if (status_collector_concerns(marking->store, object))
        task_due(&marking->control->tasks, object->key, marking->now.boot_ms, false);
    for (size_t i = 0; i < CONTROLLERS_COUNT; i++)
        if (concerns(controllers[i], &view)) {
            task_due(&marking->control->tasks, object->key, marking->now.boot_ms, marking->here);
            return;
        }
}

static bool mark_content(void *context, const struct store_object *object)
{
    mark(context, object);
    return true;
}

static bool mark_condemned(void *context, const struct store_object *object)
{
    const struct marking *marking = context;
    if (object_controller_custom_objects.concerns(
            &(struct object_view){.object = object, .store = marking->store}))
        mark(marking, object);
    return true;
}

static void mark_key(const struct marking *marking, const char *key)
{
    const struct store_object *object = store_object(marking->store, key);
    store_enter(marking->store, key);
    if (object != NULL)
        mark(marking, object);
    store_leave(marking->store);
}

static void mark_related(void *context, const char *child)
{
    mark_key(context, child);
}

/* Queues the contents of a namespace that is terminating, or was deleted and possibly recreated. */
static void mark_contents(struct marking *marking, const char *namespace_name)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (info->namespaced)
            store_each_object(marking->store, model_key_prefix(info, namespace_name, prefix),
                              mark_content, marking);
    }
    custom_objects_each_in(marking->store, namespace_name, mark_content, marking);
}

/* Queues the namespace of a deleted object if it is waiting to become empty. */
static void mark_namespace(const struct marking *marking, const char *deleted_key)
{
    struct model_key key;
    const struct store_object *namespace =
        model_key_parse(deleted_key, &key)
            ? namespaces_find_terminating(marking->store, key.namespace_name)
            : NULL;
    if (namespace != NULL)
        mark(marking, namespace);
}

static bool mark_reloaded(void *context, const struct store_object *object)
{
    const struct marking *marking = context;
    if (object_controller_reloader.concerns(&(struct object_view){.object = object}))
        task_due(&marking->control->tasks, object->key, marking->now.boot_ms + RELOAD_DELAY_MS,
                 true);
    return true;
}

/* Queues the workloads that a change to this ConfigMap or Secret may restart. */
static void mark_config_users(struct marking *marking, const char *config_key)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_parse(config_key, &key))
        return;
    for (int kind = 0; kind < MODEL_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info((enum model_kind)kind);
        if (info->has_rollouts)
            store_each_object(marking->store, model_key_prefix(info, key.namespace_name, prefix),
                              mark_reloaded, marking);
    }
}

static void mark_owners(const struct marking *marking, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    for (size_t i = 0; i < count; i++)
        mark_key(marking, owners[i].key);
}

/* Queues an object's owners (see batch/outcomes.c) and their owners. For example, a CronJob is
 * reconciled when its Job's progress changes. */
static void wake_owners(const struct marking *marking, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    for (size_t i = 0; i < count; i++) {
        const struct store_object *owner = store_object(marking->store, owners[i].key);
        adopted_recount(marking->control, owners[i].uid, marking->now.boot_ms);
        if (owner != NULL)
            mark_owners(marking, owner);
    }
}

void control_object_written(struct control *control, const struct store *store, const char *key,
                            bool here, struct instant now)
{
    struct marking marking = {.control = control, .store = store, .now = now, .here = here};
    const struct store_object *object = store_object(store, key);
    char prefix[MODEL_KEY_TEXT_BYTES_MAX], target[MODEL_KEY_TEXT_BYTES_MAX];
    size_t prefix_bytes = strlen(model_key_prefix(&model_kind_namespace, "", prefix));
    const struct model_kind_info *kind = model_key_kind(key);
    if (object == NULL) { /* Queue the owners, which may have to recreate the deleted object. */
        owned_each_owner(&control->tasks, key, mark_related, &marking);
        claim_templates_each_set(key, mark_related, &marking);
        mark_namespace(&marking, key);
    }
    owned_note(&control->tasks, key, object);
    readiness_key_changed(control, key, now.boot_ms);
    if (model_decision_target(key, target)) {
        workloads_rescaled(control, target, now.boot_ms);
        mark_key(&marking, target);
    }
    if (object == NULL && kind != NULL && kind->standalone)
        waiting_note_deletion(control, key, now.boot_ms);
    if (kind != NULL && kind->affects_priority)
        priorities_changed(control, now.boot_ms);
    if (model_binding_volume_key(key, target))
        mark_key(&marking, target);
    if (kind != NULL && kind->affects_placement)
        workloads_schedule_unsettled(control, now.boot_ms);
    if (here && object != NULL && kind != NULL && kind->holds_data)
        mark_config_users(&marking, key);
    if (object != NULL) {
        replication_object_written(control, store, object);
        wake_owners(&marking, object);
        mark(&marking, object);
    }
    if (kind != NULL && kind->defines_resource)
        custom_objects_each_affected(store, key, mark_condemned, &marking);
    bool was_deleted = store_last_deletion(store, key) != 0;
    if (was_deleted)
        owned_each(&control->tasks, key, mark_related, &marking);
    if (strncmp(key, prefix, prefix_bytes) == 0 &&
        (was_deleted || namespaces_find_terminating(store, key + prefix_bytes) != NULL))
        mark_contents(&marking, key + prefix_bytes);
}

/* ---- Choosing the coordinator */

/* Maximum owner levels followed to choose an object's coordinator. Dependents share their owner's
 * coordinator, so a pipeline's steps follow each other without network traffic. */
#define OWNERS_DEPTH_MAX 4

static uint64_t preference_list_seed(const struct store *store, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    for (int depth = 0; depth < OWNERS_DEPTH_MAX && model_owners_of(object->body, owners) > 0;
         depth++) {
        const struct store_object *owner = store_object(store, owners[0].key);
        if (owner == NULL || memcmp(owner->uid, owners[0].uid, sizeof(owner->uid)) != 0)
            break;
        object = owner;
    }
    return hash64(object->uid, sizeof(object->uid), 5);
}

uint32_t object_rank(const struct reconcile_context *ctx, const struct store_object *object)
{
    uint64_t seed = preference_list_seed(ctx->view->store, object),
             self = ctx->control->config.node;
    uint64_t own = hash64_pair(seed, self);
    uint32_t rank = 0;
    for (size_t i = 0; i < ctx->view->members_count && rank < RANK_MAX; i++)
        rank += hash64_pair(seed, ctx->view->members[i].node) > own;
    return rank;
}

uint64_t object_coordinator(const struct control_view *view, const struct store_object *object)
{
    uint64_t seed = preference_list_seed(view->store, object), first = 0;
    for (size_t i = 0; i < view->members_count; i++)
        if (first == 0 || hash64_pair(seed, view->members[i].node) > hash64_pair(seed, first))
            first = view->members[i].node;
    return first;
}

/* ---- Writing */

struct object_writer {
    const struct reconcile_context *ctx;
    struct model_key key; /* The object being reconciled. */
    uint8_t uid[16];
    size_t run_bytes_before; /* `control.run_bytes` when the controller was called. */
    bool *failed;            /* Set when a write fails, so that the controller runs again. */
    bool *lacks_quota;       /* Set when a Job has to wait for a quota. */
    uint64_t hidden_count;   /* The value of `store_hidden_count` when the controller was called. */
};

/* Returns true if the controller's reads skipped a quarantined object. Its writes must then be
 * dropped. */
static bool has_missed_objects(const struct object_writer *writer)
{
    return store_hidden_count(writer->ctx->view->store) != writer->hidden_count;
}

void object_submit(const struct object_writer *writer, const struct control_write *write)
{
    const struct control_output *output = writer->ctx->output;
    const struct model_kind_info *kind = model_key_kind(write->key);
    if (kind != NULL && kind->standalone)
        writer->ctx->control->run_bytes += POD_WRITE_BYTES + write->body.size_bytes;
    if (has_missed_objects(writer) || !output->write_object(output->context, write))
        *writer->failed = true;
}

void object_derive_uid(const uint8_t owner_uid[static 16], const char *key, uint64_t follows_hlc,
                       uint8_t ret_uid[static 16])
{
    uint64_t seed = hash64(key, strlen(key), follows_hlc);
    for (uint64_t half = 0; half < 2; half++) {
        uint64_t hash = hash64(owner_uid, 16, hash64_pair(seed, half));
        for (int i = 0; i < 8; i++)
            ret_uid[half * 8 + (uint64_t)i] = (uint8_t)(hash >> (56 - 8 * i));
    }
    ret_uid[6] = (uint8_t)((ret_uid[6] & 0x0f) | 0x80); /* RFC 9562 5.8: version 8. */
    ret_uid[8] = (uint8_t)((ret_uid[8] & 0x3f) | 0x80);
}

static bool is_own(const struct object_writer *writer, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(object->body, owners);
    return count > 0 && memcmp(owners[0].uid, writer->uid, sizeof(writer->uid)) == 0;
}

/* Returns true for a revision of an earlier workload of the same name. If that workload's deletion
 * was lost, nothing else would remove the revision. */
static bool is_left_over(const struct object_writer *writer, const struct store_object *object)
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    return model_key_kind(object->key) == model_kind_info(writer->key.kind)->revisions &&
           model_owners_of(object->body, owners) > 0 &&
           strcmp(owners[0].key, model_key_format(&writer->key, text)) == 0;
}

/* Returns false if the write creates a Job that has to wait for a quota. The check is expensive, so
 * only the owner's coordinator makes it, and only until a Job does not fit. */
static bool quotas_admit(const struct object_writer *writer, const struct control_write *write)
{
    const struct reconcile_context *ctx = writer->ctx;
    const struct store *store = ctx->view->store;
    const struct model_kind_info *kind = model_key_kind(write->key);
    bool is_job = kind->pod_keys != NULL && !kind->standalone &&
                  kind != model_kind_info(writer->key.kind)->revisions;
    size_t cost_bytes = is_job ? control_quota_cost_bytes(store, writer->key.namespace_name) : 0;
    if (cost_bytes == 0)
        return true;
    const struct store_object *owner = store_object_by_uid(store, writer->uid);
    if (!*writer->lacks_quota && owner != NULL &&
        object_coordinator(ctx->view, owner) == ctx->control->config.node) {
        ctx->control->run_bytes += cost_bytes;
        if (control_quota_has_room(ctx->control, ctx->view, write->key, write->body))
            return true;
        object_report(writer, "cannot create a Job yet: it would exceed a ResourceQuota");
    }
    *writer->lacks_quota = true;
    return false;
}

/* Returns false if the creation has to wait for webhooks or policies, which may mutate it. */
static bool hooks_admit(const struct object_writer *writer, struct control_write *write)
{
    const bool is_allowed = reviews_allow_object(writer->ctx, write);
    *writer->failed = *writer->failed || !is_allowed;
    return is_allowed;
}

static void put(const struct object_writer *writer, const char *key, struct bytes body,
                bool never_again)
{
    const struct reconcile_context *ctx = writer->ctx;
    const struct store_object *current = store_object(ctx->view->store, key);
    char creator_key[MODEL_KEY_TEXT_BYTES_MAX];
    struct control_write write = {
        .key = key, .body = body, .creator_key = model_key_format(&writer->key, creator_key)};
    object_derive_uid(writer->uid, key,
                      never_again ? 0 : store_last_deletion(ctx->view->store, key), write.uid);
    /* Only its creation is admitted, so a Job is never replaced. That would undo a mutation, and a
     * user could create a harmless Job for the controller to overwrite. */
    if (current != NULL && !is_own(writer, current) && !is_left_over(writer, current))
        object_report(writer, "cannot create a dependent: a user's object has the same name");
    else if (current != NULL ? !model_key_kind(key)->runs_to_completion
                             : !store_has_tombstone(ctx->view->store, key, write.uid) &&
                                   hooks_admit(writer, &write) && quotas_admit(writer, &write))
        object_submit(writer, &write);
}

/* Returns the canonical body and sets `ret_key`, or reports the problem and returns NULL. Takes
 * ownership of `document`. Free the result with `mem_free`. */
static char *canonicalize(const struct object_writer *writer, json_t *document,
                          char ret_key[static MODEL_KEY_TEXT_BYTES_MAX], size_t *ret_size_bytes)
{
    const json_t *metadata = json_object_get(document, "metadata");
    const struct model_kind_info *info =
        model_kind_find_api(field_text(document, "apiVersion"), field_text(document, "kind"));
    struct model_key key;
    char *body = NULL;
    struct error error = ERROR_INIT;
    if (info == NULL)
        object_report(writer, "cannot build the object to be created");
    else if (!model_key_set(&key, info->kind, info->namespaced ? writer->key.namespace_name : "",
                            field_text(metadata, "name")))
        object_report(writer, "cannot create a dependent: its name is too long");
    else if (info->schema == NULL || info == model_kind_info(writer->key.kind)->revisions)
        /* Its contents are already canonical. */
        body = model_dump_generated(document, ret_size_bytes);
    else if (model_canonicalize(document, &body, ret_size_bytes, &error) < 0)
        object_report(writer, error.message);
    if (body != NULL) {
        writer->ctx->control->run_bytes += *ret_size_bytes;
        (void)model_key_format(&key, ret_key);
    }
    json_decref(document);
    return body;
}

void object_write(const struct object_writer *writer, json_t *document, bool never_again)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    (void)json_object_set_new(json_object_get(document, "metadata"), "ownerReferences",
                              json_pack("[o]", model_owner_reference(&writer->key, writer->uid)));
    char *body = canonicalize(writer, document, key, &size_bytes);
    if (body != NULL)
        put(writer, key, (struct bytes){(const uint8_t *)body, size_bytes}, never_again);
    mem_free(body);
}

void object_write_once(const struct object_writer *writer, json_t *document)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    char *body = canonicalize(writer, document, key, &size_bytes);
    /* Derive the UID from the name and the Namespace's UID alone. A node that has not seen the
     * object yet then creates the same object, which keeps its data. */
    struct object_writer nobody = *writer;
    const struct store *store = writer->ctx->view->store;
    uint8_t uid[16];
    memset(nobody.uid, 0, sizeof(nobody.uid));
    if (body != NULL && store_object(store, key) == NULL) {
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        const uint8_t *namespace_uid =
            store_namespace_uid(store, model_key_format(&writer->key, text));
        if (namespace_uid != NULL && model_key_kind(key)->namespaced)
            memcpy(nobody.uid, namespace_uid, sizeof(nobody.uid));
        /* If the name-derived UID is taken, derive one from the writer's UID too. A tenant can
         * craft a colliding name, but cannot choose that UID. */
        object_derive_uid(nobody.uid, key, store_last_deletion(store, key), uid);
        put(store_object_by_uid(store, uid) == NULL ? &nobody : writer, key,
            (struct bytes){(const uint8_t *)body, size_bytes}, false);
    }
    mem_free(body);
}

void object_create_owned(const struct reconcile_context *ctx, const struct store_object *owner,
                         json_t *document)
{
    bool failed = false, lacks_quota = false;
    struct object_writer writer = {.ctx = ctx,
                                   .failed = &failed,
                                   .lacks_quota = &lacks_quota,
                                   .hidden_count = store_hidden_count(ctx->view->store)};
    memcpy(writer.uid, owner->uid, sizeof(writer.uid));
    if (model_key_parse(owner->key, &writer.key))
        object_write(&writer, document, false);
    else
        json_decref(document);
}

void object_writer_charge(const struct object_writer *writer, size_t cost_bytes)
{
    writer->ctx->control->run_bytes += cost_bytes;
}

bool object_writer_is_spent(const struct object_writer *writer)
{
    return writer->ctx->control->run_bytes - writer->run_bytes_before > RUN_BYTES_MAX;
}

void object_report(const struct object_writer *writer, const char *message)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    if (has_missed_objects(writer))
        return;
    effects_trace(writer->ctx->output->effects, "%s: %s", model_key_format(&writer->key, text),
                  message);
}

void object_track(const struct object_writer *writer)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    effects_track(writer->ctx->output->effects, model_key_format(&writer->key, text));
}

void object_delete(const struct object_writer *writer, const char *key)
{
    object_submit(writer, &(struct control_write){.key = key});
}

void object_queue_contents(const struct object_writer *writer)
{
    const struct reconcile_context *ctx = writer->ctx;
    struct marking marking = {
        .control = ctx->control, .store = ctx->view->store, .now = ctx->view->now, .here = true};
    mark_contents(&marking, writer->key.name);
}

void object_expire(const struct object_writer *writer)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    object_submit(writer, &(struct control_write){.key = model_key_format(&writer->key, text),
                                                  .by_name = true});
}

void object_change(const struct object_writer *writer, json_t *document)
{
    const json_t *metadata = json_object_get(document, "metadata");
    const struct model_kind_info *info =
        model_kind_find_api(field_text(document, "apiVersion"), field_text(document, "kind"));
    struct model_key key;
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    size_t size_bytes = 0;
    bool named = info != NULL &&
                 model_key_set(&key, info->kind, info->namespaced ? writer->key.namespace_name : "",
                               field_text(metadata, "name"));
    if (!named) {
        object_report(writer, "the stored object has no kind or name");
        json_decref(document);
        return;
    }
    char *body = model_dump_generated(document, &size_bytes);
    object_submit(writer, &(struct control_write){.key = model_key_format(&key, text),
                                                  .body = {(const uint8_t *)body, size_bytes}});
    mem_free(body);
    json_decref(document);
}

void object_own(const struct object_writer *writer, const char *key, bool owns)
{
    const struct store_object *object = store_object(writer->ctx->view->store, key);
    struct buf body = BUF_INIT;
    if (object == NULL)
        return;
    if (owns)
        model_add_owner(object->body, &writer->key, writer->uid, &body);
    else
        model_remove_owner(object->body, writer->uid, &body);
    object_submit(writer,
                  &(struct control_write){.key = key, .body = {body.data, body.size_bytes}});
    buf_fini(&body);
}

void object_each_owned(const struct object_writer *writer,
                       void (*visit)(void *context, const char *key), void *context)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    owned_each(&writer->ctx->control->tasks, model_key_format(&writer->key, text), visit, context);
}

void object_release(const struct object_writer *writer, const char *finalizer)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *object =
        store_object(writer->ctx->view->store, model_key_format(&writer->key, text));
    struct buf body = BUF_INIT;
    if (object != NULL) {
        model_deletion_release(object->body, finalizer, &body);
        object_submit(writer,
                      &(struct control_write){.key = text, .body = {body.data, body.size_bytes}});
    }
    buf_fini(&body);
}

static void note_one(void *context, const char *child)
{
    (void)child;
    *(bool *)context = true;
}

bool control_owns(const struct control *control, const char *key)
{
    bool found = false;
    owned_each(&control->tasks, key, note_one, &found);
    return found;
}

struct children {
    char **keys;
    size_t count, capacity;
};

static void note_child(void *context, const char *child)
{
    struct children *children = context;
    MEM_GROW(children->keys, children->count, children->capacity);
    children->keys[children->count++] = mem_strdup(child);
}

/* An autoscaler's decision and a PodAdmission are never orphaned. No user could delete them, and a
 * decision would keep overriding the replicas. */
static bool stays_with(const char *owner_key, const char *key)
{
    const struct model_kind_info *owner = model_key_kind(owner_key), *kind = model_key_kind(key);
    uint8_t uid[16];
    return records_workload_of(key, uid) ||
           (owner != NULL && owner->autoscales && kind != NULL && !kind->writable);
}

void control_disown(struct control *control, const struct control_view *view, const char *owner_key,
                    const uint8_t owner_uid[static 16], const struct control_output *output)
{
    struct children children = {.keys = NULL};
    owned_each(&control->tasks, owner_key, note_child, &children);
    for (size_t i = 0; i < children.count; i++) {
        const struct store_object *object = store_object(view->store, children.keys[i]);
        struct buf body = BUF_INIT;
        if (object != NULL && !stays_with(owner_key, object->key)) {
            model_remove_owner(object->body, owner_uid, &body);
            (void)output->write_object(
                output->context, &(struct control_write){.key = children.keys[i],
                                                         .body = {body.data, body.size_bytes}});
        }
        buf_fini(&body);
        mem_free(children.keys[i]);
    }
    mem_free(children.keys);
}

/* ---- Running controllers */

/* Returns a view to be freed with `workload_view_fini`, or NULL for per-node workloads and other
 * objects. */
static const struct workload_view *view_workload(const struct reconcile_context *ctx,
                                                 const struct store_object *object,
                                                 struct workload_view *ret_view)
{
    struct control_workload *workload = workload_find(ctx->control, object->uid);
    if (workload == NULL || workload->controller->per_node)
        return NULL;
    workload_refresh(ctx, workload);
    bool valid = workload->spec != NULL;
    if (valid) {
        run_refresh(ctx->view, workload);
        workload_view_init(ctx->control, ctx->view, workload, workload->spec, ret_view);
    }
    return valid ? ret_view : NULL;
}

static void release_spec(const struct reconcile_context *ctx, const uint8_t uid[static 16])
{
    struct control_workload *workload = workload_find(ctx->control, uid);
    if (workload != NULL)
        workload_release_spec(ctx->control, workload);
}

static boot_ms_t reconcile(const struct reconcile_context *ctx, const char *key,
                           struct namespace_survey *survey)
{
    boot_ms_t next_boot_ms = BOOT_MS_NEVER;
    for (size_t i = 0; i < CONTROLLERS_COUNT; i++) {
        bool failed = false, lacks_quota = false;
        struct object_writer writer = {.ctx = ctx,
                                       .failed = &failed,
                                       .lacks_quota = &lacks_quota,
                                       .hidden_count = store_hidden_count(ctx->view->store)};
        struct object_view view = {.object = store_object(ctx->view->store, key),
                                   .store = ctx->view->store,
                                   .control = ctx->control,
                                   .cluster = ctx->view,
                                   .now = ctx->view->now,
                                   .lacks_majority = ctx->view->lacks_majority,
                                   .autoscalers = &ctx->control->autoscalers,
                                   .survey = survey};
        if (view.object == NULL || !model_key_parse(key, &writer.key))
            return BOOT_MS_NEVER;
        if (!concerns(controllers[i], &view) ||
            (!controllers[i]->finalizes && model_deletion_of(view.object->body).marked))
            continue;
        ctx->control->run_bytes += view.object->body.size_bytes;
        memcpy(writer.uid, view.object->uid, sizeof(writer.uid));
        struct workload_view workload = {.slots = NULL};
        view.workload = view_workload(ctx, view.object, &workload);
        writer.run_bytes_before = ctx->control->run_bytes;
        boot_ms_t boot_ms = controllers[i]->reconcile(&view, &writer);
        workload_view_fini(&workload);
        release_spec(ctx, writer.uid);
        if (lacks_quota || ((failed || has_missed_objects(&writer)) &&
                            boot_ms > ctx->view->now.boot_ms + RETRY_MS))
            boot_ms = ctx->view->now.boot_ms + RETRY_MS;
        next_boot_ms = boot_ms < next_boot_ms ? boot_ms : next_boot_ms;
    }
    return next_boot_ms;
}

void tasks_schedule(struct control *control, const char *key, boot_ms_t boot_ms)
{
    task_due(&control->tasks, key, boot_ms, false);
}

void tasks_run(const struct reconcile_context *ctx)
{
    struct object_tasks *tasks = &ctx->control->tasks;
    boot_ms_t now_boot_ms = ctx->view->now.boot_ms;
    struct namespace_survey survey = {.name = ""};
    for (int i = 0; i < OBJECTS_PER_RUN && ctx->control->run_bytes <= RUN_BYTES_MAX &&
                    tasks_deadline(tasks) <= now_boot_ms;
         i++) {
        struct object_task *task = RB_MIN(tasks_by_due, &tasks->by_due);
        const struct store_object *object = store_object(ctx->view->store, task->key);
        uint32_t rank = object != NULL && !task->waited ? object_rank(ctx, object) : 0;
        if (object == NULL) {
            task_free(tasks, task);
        } else if (rank > 0) {
            plan(tasks, task, now_boot_ms + (boot_ms_t)rank * RANK_MS, true);
        } else if (!ctx->view->may_heal) {
            /* Retry later: this node may not be fully synchronized yet. */
            plan(tasks, task, now_boot_ms + RANK_MS, true);
        } else {
            char key[MODEL_KEY_TEXT_BYTES_MAX];
            (void)snprintf(key, sizeof(key), "%s", task->key);
            task_free(tasks, task); /* The controller's writes may queue the object again. */
            store_enter(ctx->view->store, key);
            boot_ms_t next_boot_ms = model_status_is_key(key) ? status_collector_run(ctx, key)
                                                              : reconcile(ctx, key, &survey);
            store_leave(ctx->view->store);
            if (next_boot_ms != BOOT_MS_NEVER)
                task_due(tasks, key, next_boot_ms, false);
        }
    }
}
