#include "src/api/admission/admit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/custom/definition.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "shoal/quarantine.h"
#include "src/api/auth/authorize.h"
#include "src/api/autoscaling/rescaler.h"
#include "src/api/request/routes.h"

#define BOTH_PHASES (ADMISSION_MUTATE | ADMISSION_VALIDATE)

/* ---- Attributes */

/* `request` points into the other member, and into the client's request. */
struct attributes {
    struct model_admission_request request;
    char kind_api_version[64];
};

static void attributes_init(struct attributes *attributes, const struct api_request *request,
                            const char *operation)
{
    const struct model_kind_info *kind = request->subject.kind;
    const struct model_legacy_version *legacy = view_old_version(request, kind);
    const char *api_version = legacy != NULL ? legacy->api_version : kind->api_version;
    /* A build runs a program in the pod, so whatever restricts exec applies to it. */
    const char *name =
        string_equal(request->url.subresource, "build") ? "exec" : request->url.subresource;
    const struct subresource *subresource = subresource_find(request->api, kind, name);
    attributes->request = (struct model_admission_request){
        .operation = operation,
        .api_version = api_version,
        .resource = kind->plural,
        .subresource = name,
        .kind_api_version = api_version,
        .kind = kind->name,
        .namespace_name = kind->defines_namespace ? request->url.name : request->url.namespace_name,
        .name = request->url.name,
        .is_by_administrator =
            access_is_owner(&request->user) && !string_equal(request->user.name, RESCALER_USER)};
    if (subresource == NULL || subresource->kind == NULL || subresource->kind[0] == '\0')
        return;
    attributes->request.kind = subresource->kind;
    if (subresource->group[0] != '\0') {
        TEXT_FORMAT(attributes->kind_api_version, "%s/%s", subresource->group,
                    subresource->version);
        attributes->request.kind_api_version = attributes->kind_api_version;
    }
}

bool admit_is_needed(struct api_request *request, unsigned phases, const char *operation)
{
    struct attributes attributes;
    /* An administrator uses safe mode to remove what crashes agents, when no webhook is running. */
    if (core_is_in_safe_mode(request->api->host.core) && access_is_owner(&request->user))
        return false;
    attributes_init(&attributes, request, operation);
    struct model_admission_request *described = &attributes.request;
    /* The body can supply both names, and a rule can depend on either. */
    if (described->namespace_name[0] == '\0' && request->subject.kind->namespaced)
        described->namespace_name = MODEL_NAMESPACE_DEFAULT;
    described->is_name_unknown = described->name[0] == '\0';
    return admission_may_apply(request->api, phases, described);
}

struct admission_chain *admit_start(struct api_request *request, unsigned phases,
                                    const char *operation, json_t *object, json_t *old_object,
                                    admission_done done, void *user)
{
    const struct model_kind_info *kind = request->subject.kind;
    const json_t *named = object != NULL ? object : old_object;
    struct attributes attributes;
    attributes_init(&attributes, request, operation);
    struct model_admission_request *described = &attributes.request;
    if (described->name[0] == '\0' && object != NULL)
        described->name = field_text(object, "metadata.name");
    if (described->namespace_name[0] == '\0')
        described->namespace_name =
            kind->defines_namespace ? described->name : field_text(named, "metadata.namespace");
    described->object = object;
    described->old_object = old_object;
    described->tenant = access_tenant(request);
    described->user_info = access_present_user(&request->user);
    if (!string_equal(operation, "CONNECT"))
        described->options = admit_write_options(request, operation);
    if (kind->standalone && object == NULL && request->url.name[0] != '\0')
        json_object_set_new(
            described->options, "gracePeriodSeconds",
            json_integer(delete_grace_s(
                old_object, field_number(described->options, "gracePeriodSeconds", -1))));
    described->dry_run = json_array_size(json_object_get(described->options, "dryRun")) > 0;
    struct admission_chain *chain = admission_start(request->api, phases, described, done, user);
    json_decref(described->user_info);
    json_decref(described->options);
    return chain;
}

/* ---- Asking the chain */

/* Returns true if the request cannot change the status, which Shoal may compute on every read. */
static bool ignores_status(const struct api_request *request)
{
    const struct model_kind_info *kind = request->subject.kind;
    const char *subresource = request->url.subresource;
    return (kind->custom == NULL || kind->custom->has_status) &&
           !STRING_IS_ONE_OF(subresource, "status", "approval");
}

/* Returns `object` without the fields that change while the stored object stays the same. */
static json_t *lasting_part(const struct api_request *request, json_t *object)
{
    json_t *part = json_copy(object), *metadata = json_copy(json_object_get(object, "metadata"));
    json_object_del(metadata, "resourceVersion");
    json_object_del(metadata, "managedFields");
    json_object_set_new(part, "metadata", metadata);
    json_object_del(part, "shoal");
    if (ignores_status(request))
        json_object_del(part, "status");
    return part;
}

bool admit_accepts(struct api_request *request, json_t *failure, const json_t *warnings)
{
    JSON_ARRAY_FOREACH (warning, warnings)
        respond_warning(request, json_text(warning));
    if (field_number(failure, "details.retryAfterSeconds", 0) > 0) {
        char seconds[24];
        TEXT_FORMAT(seconds, "%" PRId64, field_number(failure, "details.retryAfterSeconds", 0));
        respond_header(request, "Retry-After", seconds);
    }
    if (failure != NULL)
        respond_json(request, (int)field_number(failure, "code", 500), json_incref(failure));
    return failure == NULL;
}

/* Returns the answer to one phase, or NULL if the write cannot continue. */
static const json_t *ask(struct write *write, enum admission_phase phase, const char *operation,
                         json_t *object, json_t *old_object)
{
    struct api_request *request = write->request;
    const struct write_question question = {
        .object = object, .old_object = old_object, .phase = phase, .operation = operation};
    const json_t *answer =
        write_ask(write, WRITE_NEEDS_ADMISSION, question,
                  json_pack("[i, o?, o?]", (int)phase, lasting_part(request, object),
                            lasting_part(request, old_object)));
    return answer != NULL && admit_accepts(request, json_object_get(answer, "failure"),
                                           json_object_get(answer, "warnings"))
               ? answer
               : NULL;
}

/* Replaces `*object` with `mutated`, which may be from before the resourceVersion changed. A
 * webhook cannot move the object to another namespace, whose webhooks would be different. */
static bool take_mutation(struct api_request *request, const json_t *mutated, json_t **object)
{
    const char *moved = field_text(mutated, "metadata.namespace");
    if (request->subject.kind->namespaced && moved[0] != '\0' &&
        !string_equal(moved, field_text(*object, "metadata.namespace"))) {
        respond_failure(request, 400, "BadRequest", NULL,
                        "the namespace of the provided object does not match the namespace sent on "
                        "the request");
        return false;
    }
    json_t *copy = model_json_copy(mutated), *metadata = json_object_get(copy, "metadata");
    json_object_del(metadata, "resourceVersion");
    json_object_set(metadata, "resourceVersion", field_at(*object, "metadata.resourceVersion"));
    json_object_set(metadata, "namespace", field_at(*object, "metadata.namespace"));
    json_decref(*object);
    *object = copy;
    return true;
}

static bool run_phase(struct write *write, enum admission_phase phase, const char *operation,
                      json_t **object, json_t *old_object)
{
    if (!admit_is_needed(write->request, phase, operation))
        return true;
    const json_t *answer = ask(write, phase, operation, *object, old_object);
    const json_t *mutated = json_object_get(answer, "object");
    return answer != NULL && (mutated == NULL || take_mutation(write->request, mutated, object));
}

/* The stage is repeated after a wait for the second phase, and must then have the same input. */
static bool run(struct write *write, unsigned phases, const char *operation, json_t **object,
                json_t *old_object)
{
    json_auto_t *result = json_incref(*object);
    const bool is_admitted = ((phases & ADMISSION_MUTATE) == 0 ||
                              run_phase(write, ADMISSION_MUTATE, operation, &result, old_object)) &&
                             ((phases & ADMISSION_VALIDATE) == 0 ||
                              run_phase(write, ADMISSION_VALIDATE, operation, &result, old_object));
    if (is_admitted)
        (void)write_keep(object, json_incref(result));
    return is_admitted;
}

bool admit_objects(struct write *write, unsigned phases, json_t **object, json_t *old_object)
{
    const char *operation = old_object == NULL ? "CREATE" : *object == NULL ? "DELETE" : "UPDATE";
    return run(write, phases, operation, object, old_object);
}

void admit_complete(const struct api_request *request, json_t *body)
{
    struct attributes attributes;
    attributes_init(&attributes, request, "");
    json_object_set_new(body, "kind", json_string(attributes.request.kind));
    json_object_set_new(body, "apiVersion", json_string(attributes.request.kind_api_version));
    if (!json_is_object(json_object_get(body, "metadata")))
        json_object_set_new(body, "metadata", json_object());
    if (request->subject.kind->namespaced)
        json_object_set_new(json_object_get(body, "metadata"), "namespace",
                            json_string(request->url.namespace_name));
}

bool admit_subresource(struct write *write, json_t **body, json_t *old_object)
{
    const struct api_request *request = write->request;
    const struct model_kind_info *kind = request->subject.kind;
    admit_complete(request, *body);
    /* Handlers act on the object in the URL, so webhooks must see its name. A Namespace's handler
     * compares the two names itself. */
    if (field_text(*body, "metadata.name")[0] == '\0' || !kind->defines_namespace)
        json_object_set_new(json_object_get(*body, "metadata"), "name",
                            json_string(request->url.name));
    write->is_admitted = admit_objects(write, BOTH_PHASES, body, old_object);
    return write->is_admitted;
}

bool admit_connection(struct write *write)
{
    struct api_request *request = write->request;
    struct attributes attributes;
    /* The node that forwarded the request has admitted it. */
    if (request->client.from_peer || !admit_is_needed(request, BOTH_PHASES, "CONNECT"))
        return true;
    attributes_init(&attributes, request, "CONNECT");
    json_auto_t *given = admit_connect_options(request, attributes.request.kind);
    json_auto_t *options = json_incref(given);
    bool admitted = run(write, BOTH_PHASES, "CONNECT", &options, NULL);
    if (admitted && options != given) {
        respond_failure(request, 500, "InternalError", NULL,
                        "an admission webhook changed the options of a connection, which is not "
                        "supported");
        admitted = false;
    }
    return admitted;
}
