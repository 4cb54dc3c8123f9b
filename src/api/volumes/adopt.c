/* Binds a PVC to a volume that already exists on this node's disk (docs/adr/0061). There are two
 * steps: rename the volume to the PVC's volume name, and point the binding at this node. The PVC
 * sees different data only once both are done.
 *
 * If the binding already names this node, the rename is what takes effect, so it comes last. The
 * pods have exited by then, and the binding has a new epoch (docs/adr/0165). */
#include "src/api/volumes/adopt.h"

#include <string.h>

#include "api/adopt.h"
#include "api/host/volumes.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "effect/volume_request.h"
#include "src/api/lookup/lookup.h"
#include "src/api/volumes/bindings.h"

struct adoption {
    struct api *api;
    struct api_request *request; /* Awaited, so it may have ended. */
    struct api_volume_assignment assignment;
    struct volume_request wanted;
    struct model_binding binding; /* From the core's last reply. */
    bool is_reserved;
};

typedef void adoption_reply_fn(void *user, enum error_code code, const char *message,
                               struct bytes reply);

static void end_adoption(struct adoption *adoption, enum error_code code, const char *message)
{
    struct api_request *request = request_resume(adoption->request);
    const struct api_host *host = &adoption->api->host;
    if (request != NULL && code != ERROR_NONE)
        respond_error(request, code, message);
    else if (request != NULL)
        respond_json(request, 200,
                     json_pack("{s:s, s:I}", "volume", adoption->assignment.name, "epoch",
                               (json_int_t)adoption->binding.epoch));
    if (adoption->is_reserved)
        host->volumes->release(host->context, &adoption->assignment);
    mem_free(adoption);
}

static void submit_adoption(struct adoption *adoption, bool is_check, adoption_reply_fn *reply)
{
    const struct api_host *host = &adoption->api->host;
    const struct core_request core_request = {.verb = CORE_VOLUME,
                                              .key = adoption->assignment.pvc,
                                              .precondition_uid = adoption->assignment.pvc_uid,
                                              .volume = &adoption->wanted};
    adoption->wanted.is_check = is_check;
    adoption->wanted.revision = adoption->binding.revision;
    adoption->wanted.is_in_place = adoption->assignment.is_in_place;
    host->submit(host->context, &core_request, reply, adoption);
}

static void on_bound(void *user, enum error_code code, const char *message, struct bytes reply)
{
    struct adoption *adoption = user;
    struct error error = ERROR_INIT;
    if (code != ERROR_NONE)
        error_set(
            &error, code,
            "%s. The volume was kept and is now named %s; see `shoal volume list -A` and try again",
            message, adoption->assignment.name);
    (void)model_binding_parse(reply, &adoption->binding);
    end_adoption(adoption, code, error.message);
}

static void on_assigned(void *user, const struct error *error)
{
    struct adoption *adoption = user;
    if (error != NULL)
        end_adoption(adoption, error->code, error->message);
    else if (adoption->is_reserved && !adoption->binding.promoting)
        end_adoption(adoption, ERROR_NONE, "");
    else
        submit_adoption(adoption, false, on_bound);
}

static void assign(struct adoption *adoption)
{
    const struct api_host *host = &adoption->api->host;
    host->volumes->assign(host->context, &adoption->assignment, on_assigned, adoption);
}

static void on_epoch_begun(void *user, enum error_code code, const char *message,
                           struct bytes reply)
{
    struct adoption *adoption = user;
    if (model_binding_parse(reply, &adoption->binding))
        assign(adoption);
    else
        end_adoption(adoption, code,
                     code == ERROR_CONFLICT ? "the PVC's binding has changed; try again" : message);
}

static void on_reserved(void *user, const struct error *error)
{
    struct adoption *adoption = user;
    adoption->is_reserved = error == NULL;
    if (error != NULL)
        end_adoption(adoption, error->code, error->message);
    else if (!request_is_running(
                 adoption->request)) /* The client gave up while the pods stopped. */
        end_adoption(adoption, ERROR_UNAVAILABLE, "the request was canceled");
    else if (adoption->binding.promoting)
        assign(adoption);
    else
        submit_adoption(adoption, false, on_epoch_begun);
}

static void on_adoption_checked(void *user, enum error_code code, const char *message,
                                struct bytes reply)
{
    struct adoption *adoption = user;
    const struct api_host *host = &adoption->api->host;
    struct api_volume_assignment *assignment = &adoption->assignment;
    if (code != ERROR_NONE) {
        end_adoption(adoption, code, message);
        return;
    }
    if (adoption->wanted.verb == VOLUME_ADOPT && model_binding_parse(reply, &adoption->binding))
        ARRAY_COPY(assignment->name, adoption->binding.volume);
    else
        model_binding_volume_name(assignment->pvc_uid, assignment->name);
    assignment->is_bound_here = adoption->binding.node == relay_self(adoption->api);
    if (!assignment->is_bound_here) {
        assign(adoption);
        return;
    }
    /* The pods may take their whole grace period, which limits the wait instead. */
    adoption->request->pending.times_out = false;
    host->volumes->reserve(host->context, assignment, on_reserved, adoption);
}

static void adopt_local(struct api_request *request)
{
    struct api *api = request->api;
    struct api_volume_assignment wanted = {
        .replace = string_equal(request_query_text(request, "replace"), "true"),
        .exchange = string_equal(request_query_text(request, "exchange"), "true"),
        .discard = string_equal(request_query_text(request, "discard"), "true")};
    struct model_key key;
    struct model_binding binding;
    TEXT_COPY(wanted.volume, request_query_text(request, "volume"));
    const struct store_object *pvc =
        model_key_set(&key, MODEL_KIND_PERSISTENTVOLUMECLAIM,
                      request_query_text(request, "namespace"),
                      request_query_text(request, "claim"))
            ? core_get(api->host.core, model_key_format(&key, wanted.pvc))
            : NULL;
    if (pvc == NULL) {
        respond_not_found(request, &model_kind_persistentvolumeclaim,
                          request_query_text(request, "claim"));
        return;
    }
    memcpy(wanted.pvc_uid, pvc->uid, sizeof(pvc->uid));
    struct adoption *adoption = MEM_NEW(struct adoption);
    *adoption = (struct adoption){
        .api = api,
        .request = request_await(request, true),
        .assignment = wanted,
        .wanted = {.verb = binding_find(api, pvc, &binding) ? VOLUME_ADOPT : VOLUME_BIND,
                   .replace = wanted.replace}};
    submit_adoption(adoption, true, on_adoption_checked);
}

void volumes_adopt(struct api_request *request)
{
    const char *name = request_query_text(request, "node");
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
