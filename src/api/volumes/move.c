/* Moves the data of a PVC to another node M (proto/placement.md 11). All paths start with
 * /shoal/v1/volumes and take namespace=N&claim=C.
 *
 * - GET /move?node=M checks whether the move can start, and changes nothing.
 * - POST /precopy?node=M makes M copy the data while the pods still run.
 * - POST /move?node=M marks the PVC, which keeps its pods from starting.
 * - DELETE /move cancels a move and returns the node that has the data.
 * - POST /renew?node=M keeps M from canceling its moves while the pods stop.
 * - POST /copy makes M fetch and verify the data, and bind the PVC to itself. */
#include "move.h"

#include <string.h>

#include "api/host/volumes.h"
#include "base/memory.h"
#include "bindings.h"
#include "kinds/kinds.h"
#include "model/encoding/json_field.h"
#include "review.h"
#include "shoal/volume_moves.h"

/* Interval of progress reports, which also keep the connection alive. */
#define PROGRESS_MS 500
#define CANCELED    "this move was canceled or replaced by another move"

struct move {
    struct binding_change change; /* Must be first, because callbacks cast it. */
    struct api_request *request;  /* NULL if the client has disconnected. */
    uint64_t to;
    char to_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    void *copy;    /* Set while the data is being copied. */
    bool is_early; /* The pods still run, so copying does not change the binding. */
    bool streams;  /* A streaming response has started. */
};

static const struct api_host *host_of(const struct move *move)
{
    return &move->change.api->host;
}

static struct core *core_of(const struct move *move)
{
    return host_of(move)->core;
}

/* ---- The response */

/* Sends the final response and frees the move. Takes ownership of `json`. */
static void finish(struct move *move, enum error_code code, const char *message, json_t *json)
{
    struct api_request *request = move->request;
    if (request != NULL)
        request->pending = (struct pending){.state = NULL};
    if (request != NULL && move->streams) {
        respond_line(request, json_incref(json));
        respond_end(request);
    } else if (request != NULL && code != ERROR_NONE) {
        respond_error(request, code, message);
    } else if (request != NULL) {
        respond_json(request, 200, json_incref(json));
    }
    json_decref(json);
    mem_free(move);
}

static void end(struct binding_change *change, enum error_code code, const char *message)
{
    const struct model_binding *binding = &change->binding;
    finish((struct move *)change, code, message,
           code == ERROR_NONE ? json_pack("{s:s, s:s}", "node", binding->node_name, "movingTo",
                                          binding->moving_to_name)
                              : json_pack("{s:s}", "error", message));
}

static void cancel(void *state)
{
    struct move *move = state;
    move->request = NULL;
    if (move->copy == NULL)
        return; /* The callback for the core's pending reply will free the move. */
    host_of(move)->volumes->copy_cancel(host_of(move)->context, move->copy);
    mem_free(move);
}

static void wait_for_core(struct move *move)
{
    move->request->pending =
        (struct pending){.state = move, .cancel = cancel, .times_out = !move->streams};
}

/* If the register read failed or the client disconnected, finishes the request and returns
 * false. */
static bool proceeds(struct binding_change *change, enum error_code code, const char *message)
{
    if (code == ERROR_NONE && ((struct move *)change)->request != NULL)
        return true;
    end(change, code, message);
    return false;
}

/* ---- Request parameters */

/* Returns true if Shoal manages the volume's directory. User-created volumes must not be moved. */
static bool is_managed(const struct move *move)
{
    const struct model_binding *binding = &move->change.binding;
    char own[MODEL_NAME_CHARS_MAX + 1], text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object object;
    model_binding_volume_name(binding->claim_uid, own);
    if (strcmp(binding->volume, own) == 0)
        return true;
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUME, "", binding->volume) ||
        !core_object(core_of(move), model_key_format(&key, text), &object))
        return false;
    json_t *volume = present_body(move->change.api, &object);
    bool managed = strcmp(field_text(volume, "spec.csi.driver"), MODEL_VOLUME_DRIVER) == 0;
    json_decref(volume);
    return managed;
}

/* Looks up the PVC in the request. Sends an error response and returns NULL if it cannot be
 * moved. */
static struct move *begin(struct api_request *request)
{
    const struct api_host *host = &request->api->host;
    const char *namespace_name = request_query(request, "namespace");
    const char *name = request_query(request, "claim");
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    struct core_object pvc;
    if (name == NULL ||
        !model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                       namespace_name != NULL ? namespace_name : "default", name) ||
        !core_object(host->core, model_key_format(&key, text), &pvc)) {
        respond_not_found(request, &model_kind_persistentvolumeclaim, name != NULL ? name : "");
        return NULL;
    }
    struct move *move = MEM_NEW(struct move);
    move->request = request;
    if (!binding_find(request->api, &pvc, &move->change))
        end(&move->change, ERROR_CONFLICT,
            "the PVC has no data yet: it is placed when a pod first uses it");
    else if (move->change.binding.anywhere)
        end(&move->change, ERROR_INVALID,
            "the PVC's data is on a server that every node can reach");
    else if (!is_managed(move))
        end(&move->change, ERROR_INVALID,
            "its PersistentVolume is a host directory, which cannot be moved; move a snapshot of "
            "the PVC instead");
    else
        return move;
    return NULL;
}

static void read_binding(struct move *move, binding_done done)
{
    wait_for_core(move);
    binding_read(&move->change, done);
}

/* Returns the live node named in the request, or 0 after sending an error response. */
static uint64_t find_target(struct api_request *request)
{
    const char *node_name = request_query(request, "node");
    const char *name = node_name != NULL ? node_name : "";
    uint64_t node;
    if (nodes_count_named(request->api, name, true, &node) > 0)
        return node;
    respond_failure(request, 404, "NotFound", NULL, "node \"%s\" is down or does not exist", name);
    return 0;
}

/* ---- Starting and canceling */

/* Returns true if the PVC's requested size fits on the node's disk. */
static bool has_capacity(const struct move *move, const struct core_member *member)
{
    struct core_object object;
    struct model_claim pvc = {.size_bytes = 0};
    uint64_t disk_bytes = member->record->capacity.ephemeral_bytes;
    bool known = core_object(core_of(move), move->change.pvc, &object) &&
                 model_claim_decode(object.body, &pvc);
    bool fits = !known || disk_bytes == 0 || pvc.size_bytes <= disk_bytes;
    model_claim_fini(&pvc);
    return fits;
}

static int check_nodes(const struct move *move, struct error *error)
{
    const struct model_binding *binding = &move->change.binding;
    struct core_member from, to;
    if (binding->node == move->to)
        return 0;
    if (!core_member(core_of(move), binding->node, &from) || from.status != CORE_MEMBER_ALIVE)
        return error_set(error, ERROR_CONFLICT,
                         "node %s, which has the data, is down: start it and try again",
                         binding->node_name);
    if (!core_member(core_of(move), move->to, &to) || to.status != CORE_MEMBER_ALIVE)
        return error_set(error, ERROR_CONFLICT, "node %s is down", move->to_name);
    if (core_is_leaving(&to))
        return error_set(error, ERROR_CONFLICT, "node %s is leaving the cluster", move->to_name);
    if (!has_capacity(move, &to))
        return error_set(error, ERROR_NO_SPACE, "the disk of node %s is smaller than the PVC",
                         move->to_name);
    return 0;
}

static void add_companion(void *context, const char *pvc_key)
{
    struct model_key key;
    if (model_key_parse(pvc_key, &key))
        (void)json_object_set_new(context, key.name, json_true());
}

static void on_checked(struct binding_change *change, enum error_code code, const char *message)
{
    struct move *move = (struct move *)change;
    struct buf why = BUF_INIT;
    if (!proceeds(change, code, message))
        return;
    json_t *companions = json_object();
    (void)core_pvc_can_move(core_of(move), change->pvc, move->to, add_companion, companions, &why);
    finish(move, ERROR_NONE, NULL,
           json_pack("{s:s, s:s, s:o, s:s*}", "node", change->binding.node_name, "volume",
                     change->binding.volume, "companions", companions, "obstacle",
                     why.size_bytes > 0 ? buf_text(&why) : NULL));
    buf_fini(&why);
}

static void on_start_read(struct binding_change *change, enum error_code code, const char *message)
{
    struct move *move = (struct move *)change;
    struct error error = ERROR_INIT;
    if (!proceeds(change, code, message))
        return;
    if (check_nodes(move, &error) < 0)
        end(change, error.code, error.message);
    else
        binding_set_target(change, change->binding.node == move->to ? 0 : move->to, move->to_name,
                           end);
}

static void begin_with_target(struct api_request *request, binding_done done)
{
    struct error error = ERROR_INIT;
    uint64_t to = find_target(request);
    struct move *move = to != 0 ? begin(request) : NULL;
    if (move == NULL)
        return;
    move->to = to;
    (void)snprintf(move->to_name, sizeof(move->to_name), "%s", request_query(request, "node"));
    if (check_nodes(move, &error) < 0)
        end(&move->change, error.code, error.message);
    else
        read_binding(move, done);
}

void volumes_move_check(struct api_request *request)
{
    begin_with_target(request, on_checked);
}

void volumes_move(struct api_request *request)
{
    begin_with_target(request, on_start_read);
}

static void on_cancel_read(struct binding_change *change, enum error_code code, const char *message)
{
    if (code != ERROR_NONE)
        end(change, code, message);
    else
        binding_set_target(change, 0, NULL, end);
}

void volumes_move_cancel(struct api_request *request)
{
    struct move *move = begin(request);
    if (move != NULL)
        read_binding(move, on_cancel_read);
}

void volumes_move_renew(struct api_request *request)
{
    uint64_t to = find_target(request);
    if (to == relay_self(request->api)) {
        volumes_review_renew(request->api->volumes_review);
        respond_json(request, 200, json_object());
    } else if (to != 0) {
        relay(request, to, "the destination node");
    }
}

/* ---- Copying, on the destination node */

/* Ends a request that leaves the binding unchanged. `error` may be NULL. */
static void end_copy(struct move *move, const struct error *error)
{
    if (move->is_early && error != NULL && error->code == ERROR_UNSUPPORTED)
        finish(move, ERROR_NONE, NULL,
               json_pack("{s:s, s:s}", "node", move->change.binding.node_name, "skipped",
                         error->message));
    else
        end(&move->change, error != NULL ? error->code : ERROR_NONE,
            error != NULL ? error->message : "");
}

static void report_progress(const struct move *move)
{
    const struct api_host *host = host_of(move);
    respond_line(move->request,
                 json_pack("{s:I}", "copiedBytes",
                           (json_int_t)host->volumes->copied_bytes(host->context, move->copy)));
}

static void on_copied(void *user, uint64_t digest, const struct error *error)
{
    struct move *move = user;
    struct model_binding *binding = &move->change.binding;
    report_progress(move);
    move->copy = NULL;
    if (move->is_early || error != NULL) {
        end_copy(move, error);
        return;
    }
    binding->moved_from = binding->node;
    binding->moved_digest = digest;
    binding->node = binding->moving_to;
    memcpy(binding->node_name, binding->moving_to_name, sizeof(binding->node_name));
    binding->moving_to = 0;
    binding->moving_to_name[0] = '\0';
    wait_for_core(move);
    binding_write(&move->change, end);
}

static void renew(const struct move *move)
{
    if (!move->is_early)
        volumes_review_renew(move->change.api->volumes_review);
}

static void on_progress(void *state)
{
    struct move *move = state;
    const struct api_host *host = host_of(move);
    /* After a failover to this node, the copy would replace the volume that its pods are using. */
    if (!move->is_early && binding_is_outdated(&move->change)) {
        host->volumes->copy_cancel(host->context, move->copy);
        end(&move->change, ERROR_CONFLICT, CANCELED);
        return;
    }
    renew(move);
    move->request->pending.due_boot_ms = host->now(host->context).boot_ms + PROGRESS_MS;
    report_progress(move);
}

static void copy(struct move *move)
{
    const struct api_host *host = host_of(move);
    struct error error = ERROR_INIT;
    const struct api_volume_copy wanted = {
        .pvc = move->change.pvc, .binding = &move->change.binding, .is_early = move->is_early};
    if (host->volumes->copy(host->context, &wanted, on_copied, move, &move->copy, &error) < 0) {
        end_copy(move, &error);
        return;
    }
    renew(move);
    move->request->pending =
        (struct pending){.state = move,
                         .cancel = cancel,
                         .due = on_progress,
                         .due_boot_ms = host->now(host->context).boot_ms + PROGRESS_MS};
    host->wake(host->context);
    move->streams = true;
    respond_begin(move->request, 200, "application/json");
}

static void on_copy_read(struct binding_change *change, enum error_code code, const char *message)
{
    struct move *move = (struct move *)change;
    struct error error = ERROR_INIT;
    if (!proceeds(change, code, message))
        return;
    if (change->binding.node == move->to)
        /* An earlier attempt stopped before it published the binding. */
        binding_publish(change, end);
    else if (change->binding.moving_to != move->to)
        end(change, ERROR_CONFLICT, CANCELED);
    else if (check_nodes(move, &error) < 0)
        end(change, error.code, error.message);
    else
        copy(move);
}

void volumes_copy(struct api_request *request)
{
    struct move *move = begin(request);
    if (move == NULL)
        return;
    const struct model_binding *binding = &move->change.binding;
    uint64_t to = move->to = binding->moving_to != 0 ? binding->moving_to : binding->node;
    memcpy(move->to_name, binding->moving_to_name, sizeof(move->to_name));
    if (to == relay_self(request->api)) {
        read_binding(move, on_copy_read);
    } else if (request->client.from_peer) {
        end(&move->change, ERROR_UNAVAILABLE,
            "the destination node does not know about the move yet: try again");
    } else {
        mem_free(move);
        relay(request, to, "the destination node");
    }
}

static void on_precopy_read(struct binding_change *change, enum error_code code,
                            const char *message)
{
    struct move *move = (struct move *)change;
    move->is_early = true;
    if (!proceeds(change, code, message))
        return;
    if (change->binding.node == move->to)
        end_copy(move, NULL);
    else
        copy(move);
}

void volumes_precopy(struct api_request *request)
{
    uint64_t to = find_target(request);
    if (to == relay_self(request->api))
        begin_with_target(request, on_precopy_read);
    else if (to != 0)
        relay(request, to, "the destination node");
}
