/* Binds a PVC to a volume that already exists on this node's disk (docs/adr/0061). There are two
 * steps: rename the volume to the PVC's volume name, and point the binding at this node. The PVC
 * sees different data only once both are done.
 *
 * If the binding already names this node, the rename is what takes effect, so it comes last. The
 * pods have exited by then, and the binding has a new epoch (docs/adr/0165). */
#include "adopt.h"

#include <string.h>

#include "api/adopt.h"
#include "api/host/volumes.h"
#include "base/memory.h"
#include "bindings.h"
#include "kinds/kinds.h"
#include "model/object/owner.h"
#include "request/pending.h"

struct adoption {
    struct binding_change change; /* Must be first, because callbacks cast it. */
    struct api_request *request;  /* NULL if there is no client or it disconnected. */
    struct api_volume_assignment assignment;
    bool is_bound; /* The PVC was bound before the adoption. */
    bool is_reserved;
    /* Arguments of `api_recover_volume`. */
    struct api_volume_recovery recovery;
    void (*done)(void *user, const char *pvc_key, const struct error *error);
    void *user;
};

static void set_local_node(struct binding_change *change)
{
    struct model_binding *binding = &change->binding;
    binding->node = relay_self(change->api);
    (void)snprintf(binding->node_name, sizeof(binding->node_name), "%.*s",
                   (int)sizeof(binding->node_name) - 1, change->api->host.node_name);
    binding->moving_to = 0;
    binding->moving_to_name[0] = '\0';
}

static void finish(struct binding_change *change, enum error_code code, const char *message)
{
    struct adoption *adoption = (struct adoption *)change;
    struct api_request *request = adoption->request;
    const struct api_host *host = &change->api->host;
    struct error error = ERROR_INIT;
    if (code != ERROR_NONE)
        (void)error_set(&error, code, "%s", message);
    if (adoption->done != NULL)
        adoption->done(adoption->user, change->pvc, code != ERROR_NONE ? &error : NULL);
    if (request != NULL)
        request->pending = (struct pending){.state = NULL};
    if (request != NULL && code != ERROR_NONE)
        respond_error(request, code, error.message);
    else if (request != NULL)
        respond_json(request, 200,
                     json_pack("{s:s, s:I}", "volume", adoption->assignment.name, "epoch",
                               (json_int_t)change->binding.epoch));
    if (adoption->is_reserved)
        host->volumes->release(host->context, &adoption->assignment);
    mem_free(adoption);
}

/* ---- Recovery after a node has lost its state */

static void on_outdated(struct binding_change *change, enum error_code code, const char *message)
{
    if (code == ERROR_NONE && change->binding.node != relay_self(change->api))
        finish(change, ERROR_CONFLICT, "the PVC is now bound to another node");
    else
        finish(change, code, message);
}

static void on_recovery_read(struct binding_change *change, enum error_code code,
                             const char *message)
{
    const struct api_volume_recovery *recovery = &((struct adoption *)change)->recovery;
    struct model_binding *binding = &change->binding;
    bool is_behind = binding->revision < recovery->revision || binding->epoch < recovery->epoch;
    if (code != ERROR_NONE) {
        finish(change, code, message);
    } else if (binding->node != recovery->from ||
               (binding->node == relay_self(change->api) && !is_behind)) {
        binding_publish(change, on_outdated);
    } else {
        /* Replicas reject data from an earlier epoch than the one that they have seen. */
        if (binding->revision < recovery->revision)
            binding->revision = recovery->revision;
        if (binding->epoch < recovery->epoch)
            binding->epoch = recovery->epoch;
        set_local_node(change);
        binding_write(change, finish);
    }
}

void api_recover_volume(struct api *api, const struct api_volume_recovery *recovery,
                        void (*done)(void *user, const char *pvc_key, const struct error *error),
                        void *user)
{
    struct core_object pvc;
    struct adoption *adoption = MEM_NEW(struct adoption);
    *adoption = (struct adoption){.recovery = *recovery, .done = done, .user = user};
    if (core_object(api->host.core, recovery->pvc, &pvc) &&
        binding_find(api, &pvc, &adoption->change))
        binding_read(&adoption->change, on_recovery_read);
    else
        finish(&adoption->change, ERROR_CONFLICT, "the PVC was deleted during the operation");
}

/* ---- Adoption requested by an administrator */

static void on_bound(struct binding_change *change, enum error_code code, const char *message)
{
    struct error error = ERROR_INIT;
    if (code != ERROR_NONE)
        (void)error_set(
            &error, code,
            "%s. The volume was kept and is now named %s; see `shoal volume list -A` and try again",
            code == ERROR_CONFLICT ? "the PVC's binding has changed" : message,
            ((struct adoption *)change)->assignment.name);
    finish(change, code, error.message);
}

/* Replicas of the previous data are now from an earlier epoch, so none is promoted automatically.
 * After an adoption, they become orphaned. */
static void begin_epoch(struct adoption *adoption)
{
    struct model_binding *binding = &adoption->change.binding;
    binding->epoch = adoption->is_bound ? binding->revision + 1 : 0;
    if (adoption->assignment.is_in_place)
        binding->restored_epoch = binding->epoch;
    else
        binding->adopted_epoch = binding->epoch;
}

static void on_assigned(void *user, const struct error *error)
{
    struct adoption *adoption = user;
    struct binding_change *change = &adoption->change;
    if (error != NULL) {
        finish(change, error->code, error->message);
    } else if (adoption->is_reserved && !change->binding.promoting) {
        finish(change, ERROR_NONE, "");
    } else {
        set_local_node(change);
        /* Adoption is not a move, so clear the fields that would let the previous node delete its
         * data. */
        change->binding.moved_from = change->binding.moved_digest = 0;
        begin_epoch(adoption);
        change->binding.promoting = false;
        if (adoption->is_bound)
            binding_write(change, on_bound);
        else
            binding_create(change, on_bound);
    }
}

static void assign(struct adoption *adoption)
{
    const struct api_host *host = &adoption->change.api->host;
    host->volumes->assign(host->context, &adoption->assignment, on_assigned, adoption);
}

static void on_epoch_begun(struct binding_change *change, enum error_code code, const char *message)
{
    if (code == ERROR_NONE)
        assign((struct adoption *)change);
    else
        finish(change, code,
               code == ERROR_CONFLICT ? "the PVC's binding has changed; try again" : message);
}

static void on_reserved(void *user, const struct error *error)
{
    struct adoption *adoption = user;
    struct binding_change *change = &adoption->change;
    adoption->is_reserved = error == NULL;
    if (error != NULL) {
        finish(change, error->code, error->message);
    } else if (adoption->request == NULL) { /* The client gave up while the pods stopped. */
        finish(change, ERROR_UNAVAILABLE, "the request was canceled");
    } else if (change->binding.promoting) {
        assign(adoption);
    } else {
        begin_epoch(adoption);
        binding_write(change, on_epoch_begun);
    }
}

static void begin_assignment(struct adoption *adoption)
{
    const struct api_host *host = &adoption->change.api->host;
    struct api_volume_assignment *assignment = &adoption->assignment;
    memcpy(assignment->name, adoption->change.binding.volume, sizeof(assignment->name));
    if (!assignment->is_bound_here) {
        assign(adoption);
        return;
    }
    /* The pods may take their whole grace period, which limits the wait instead. */
    if (adoption->request != NULL)
        pending_wait(adoption->request, &adoption->request, false);
    host->volumes->reserve(host->context, assignment, on_reserved, adoption);
}

/* Returns true if Shoal provisioned the volume, rather than a user. */
static bool is_provisioned(const char *volume)
{
    uint8_t uid[16];
    return strncmp(volume, "pvc-", 4) == 0 && model_uid_parse(volume + 4, uid);
}

#define NOT_PROVISIONED                                                                            \
    "the PVC gets its data from a PersistentVolume or another PVC; use a new PVC instead"

static void on_read(struct binding_change *change, enum error_code code, const char *message)
{
    struct adoption *adoption = (struct adoption *)change;
    const struct model_binding *binding = &change->binding;
    struct error error = ERROR_INIT;
    adoption->assignment.is_bound_here = binding->node == relay_self(change->api);
    if (code != ERROR_NONE)
        (void)error_set(&error, code, "%s", message);
    else if (binding->anywhere || !is_provisioned(binding->volume))
        (void)error_set(&error, ERROR_INVALID, NOT_PROVISIONED);
    else if (binding->moving_to != 0)
        (void)error_set(&error, ERROR_CONFLICT,
                        "the PVC is being moved to %s; wait for the move, or use a new PVC",
                        binding->moving_to_name);
    else if (!adoption->assignment.is_bound_here && !adoption->assignment.replace)
        (void)error_set(&error, ERROR_EXISTS, API_ADOPT_HAS_DATA, binding->node_name);
    if (error.code != ERROR_NONE)
        finish(change, error.code, error.message);
    else
        begin_assignment(adoption);
}

static void on_read_unbound(struct binding_change *change, enum error_code code,
                            const char *message)
{
    if (code != ERROR_NONE)
        finish(change, code, message);
    else
        begin_assignment((struct adoption *)change);
}

static void adopt_unbound(struct adoption *adoption, const struct core_object *object)
{
    struct binding_change *change = &adoption->change;
    struct model_claim pvc = {.size_bytes = 0};
    bool is_plain =
        model_claim_decode(object->body, &pvc) && pvc.volume[0] == '\0' && pvc.source[0] == '\0';
    model_claim_fini(&pvc);
    change->binding =
        (struct model_binding){.claim_created_wall_ms = object->created_wall_ms, .revision = 1};
    memcpy(change->binding.claim_uid, object->uid, sizeof(object->uid));
    model_binding_volume_name(object->uid, change->binding.volume);
    set_local_node(change);
    if (!is_plain)
        finish(change, ERROR_INVALID, NOT_PROVISIONED);
    else if (!model_binding_key(object->key, object->uid, change->key))
        finish(change, ERROR_INVALID, "the PVC's name is too long for a volume");
    else
        binding_read_unbound(change, on_read_unbound);
}

static const char *query(const struct api_request *request, const char *name)
{
    const char *value = request_query(request, name);
    return value != NULL ? value : "";
}

static void adopt_local(struct api_request *request)
{
    struct api *api = request->api;
    struct api_volume_assignment wanted = {
        .replace = strcmp(query(request, "replace"), "true") == 0,
        .exchange = strcmp(query(request, "exchange"), "true") == 0,
        .discard = strcmp(query(request, "discard"), "true") == 0};
    struct model_key key;
    struct core_object pvc;
    (void)snprintf(wanted.volume, sizeof(wanted.volume), "%s", query(request, "volume"));
    if (!model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM, query(request, "namespace"),
                       query(request, "claim")) ||
        !core_object(api->host.core, model_key_format(&key, wanted.pvc), &pvc)) {
        respond_not_found(request, &model_kind_persistentvolumeclaim, query(request, "claim"));
        return;
    }
    memcpy(wanted.pvc_uid, pvc.uid, sizeof(pvc.uid));
    struct adoption *adoption = MEM_NEW(struct adoption);
    *adoption = (struct adoption){.request = request, .assignment = wanted};
    pending_wait(request, &adoption->request, true);
    adoption->is_bound = binding_find(api, &pvc, &adoption->change);
    if (adoption->is_bound)
        binding_read(&adoption->change, on_read);
    else
        adopt_unbound(adoption, &pvc);
}

void volumes_adopt(struct api_request *request)
{
    const char *name = query(request, "node");
    uint64_t node;
    size_t count = nodes_count_named(request->api, name, true, &node);
    if (count == 0)
        respond_failure(request, 404, "NotFound", NULL, "node \"%s\" is down or does not exist",
                        name);
    else if (count > 1)
        respond_error(request, ERROR_CONFLICT, "several nodes have that name; rename one first");
    else if (node == relay_self(request->api))
        adopt_local(request);
    else if (request->client.from_peer)
        respond_error(request, ERROR_UNAVAILABLE, "the membership is changing; try again");
    else
        relay(request, node, "the volume's node");
}
