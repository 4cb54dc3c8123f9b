/* The write pipeline: a table of stages that take a document from validation to the core. After a
 * conflict with the key's coordinator the request starts over, so only the last stage that runs may
 * have side effects. */
#include "pipeline.h"

#include "admission/admit.h"
#include "auth/authorize.h"
#include "base/memory.h"
#include "custom/custom.h"
#include "kinds/implicit.h"
#include "kinds/kinds.h"
#include "managers.h"
#include "model/encoding/json_field.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "model/validation/canonical.h"
#include "quarantine.h"
#include "write.h"

enum stage_result {
    STAGE_DONE,     /* The next stage runs. */
    STAGE_REJECTED, /* An error response has been sent. */
    STAGE_WAIT,     /* Another part of the server responds, or restarts the request. */
};

static enum stage_result done_if(bool passed)
{
    return passed ? STAGE_DONE : STAGE_REJECTED;
}

/* ---- Stages that read the document */

static enum stage_result read_preconditions(struct write *write)
{
    struct preconditions *preconditions = &write->preconditions;
    if (!body_preconditions(write->request, json_object_get(write->document, "metadata"),
                            preconditions))
        return STAGE_REJECTED;
    if (write->core_request->verb != CORE_CREATE) {
        write->core_request->precondition_hlc = preconditions->hlc;
        write->core_request->precondition_uid = preconditions->has_uid ? preconditions->uid : NULL;
    }
    return STAGE_DONE;
}

static enum stage_result mutate(struct write *write)
{
    return admit_document(write) ? STAGE_DONE : STAGE_WAIT;
}

/* Completes the deletion if the write removes the object's last finalizer. The rest of the write is
 * not validated, because an older Shoal version may have stored data that is now invalid. */
static enum stage_result complete_deletion(struct write *write)
{
    const struct resource_path *path = write->path;
    struct api *api = write->request->api;
    struct model_key key;
    struct core_object current;
    const json_t *finalizers = field_at(write->document, "metadata.finalizers");
    bool has_none = finalizers == NULL || json_is_null(finalizers) ||
                    (json_is_array(finalizers) && json_array_size(finalizers) == 0);
    if (write->core_request->verb != CORE_REPLACE || path->name == NULL || !has_none ||
        path->kind->defines_namespace ||
        !model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                      path->name) ||
        !core_object(api->host.core, model_key_format(&key, write->key), &current) ||
        !model_deletion_of(current.body).marked)
        return STAGE_DONE;
    json_t *stored = present_body(api, &current);
    (void)json_object_del(json_object_get(stored, "metadata"), "finalizers");
    char *body = model_dump_generated(stored, &write->core_request->body.size_bytes);
    write->core_request->body.data = (const uint8_t *)body;
    write->core_request->key = write->key;
    write_submit(write->request, path->kind, write->core_request, NULL);
    mem_free(body);
    json_decref(stored);
    return STAGE_WAIT;
}

static enum stage_result keep_request(struct write *write)
{
    write->sent = model_has_chosen_fields(write->path->kind) ? json_deep_copy(write->document)
                                                             : json_incref(write->document);
    return STAGE_DONE;
}

static enum stage_result default_and_validate(struct write *write)
{
    write->has_object = body_check(write->request, write->path, write->document, &write->object);
    if (write->has_object)
        write->core_request->key = model_key_format(&write->object.key, write->key);
    return done_if(write->has_object);
}

/* ---- Stages that change the validated object */

static enum stage_result grant_credentials(struct write *write)
{
    const struct api_kind *kind = api_kind(write->path->kind);
    return done_if(kind->grant == NULL || kind->grant(write->request, write->path, &write->object));
}

static enum stage_result record_update_managers(struct write *write)
{
    return done_if(write->mutated != NULL ||
                   managed_update(write->request, write->path, write->sent, &write->object));
}

static enum stage_result record_apply_managers(struct write *write)
{
    return done_if(write->mutated != NULL || managed_apply(write->request, write->path, write->live,
                                                           write->config, &write->object));
}

static enum stage_result keep_managers_from_before_mutation(struct write *write)
{
    if (write->mutated != NULL)
        model_object_set_managed(&write->object, write->managers);
    return STAGE_DONE;
}

static enum stage_result finish_object(struct write *write)
{
    const struct api_kind *kind = api_kind(write->path->kind);
    if (kind->finish != NULL)
        kind->finish(write->request->api, &write->object);
    return STAGE_DONE;
}

static enum stage_result set_body(struct write *write)
{
    write->core_request->body =
        (struct bytes){(const uint8_t *)write->object.canonical, write->object.size_bytes};
    return STAGE_DONE;
}

/* ---- Stages that admit the final object */

static enum stage_result protect_builtin(struct write *write)
{
    const struct api_kind *kind = api_kind(write->path->kind);
    bool creates = write->core_request->verb == CORE_CREATE;
    const struct resource_path path = {write->path->kind, write->object.key.namespace_name,
                                       write->object.key.name, NULL};
    bool is_read_only = implicit_exists(write->request->api, &path) &&
                        !implicit_is_writable(write->request->api, &path);
    if (!is_read_only && (kind->is_builtin == NULL || !kind->is_builtin(path.name)))
        return STAGE_DONE;
    respond_failure(write->request, creates ? 409 : 403, creates ? "AlreadyExists" : "Forbidden",
                    NULL, "%s \"%s\" is built in and cannot be changed; use another name",
                    write->path->kind->plural, write->object.key.name);
    return STAGE_REJECTED;
}

static enum stage_result divert_generated(struct write *write)
{
    const struct api_kind *kind = api_kind(write->path->kind);
    bool diverted =
        kind->write_generated != NULL &&
        kind->write_generated(write->request, &write->object, write->core_request, write->present);
    return diverted ? STAGE_WAIT : STAGE_DONE;
}

/* As in Kubernetes, a write that creates the object needs "create", whatever its method. */
static enum stage_result authorize_creation(struct write *write)
{
    struct api_request *request = write->request;
    struct core_object current;
    struct access_attrs create = access_attrs_of(request);
    create.verb = "create";
    return done_if(write->core_request->verb != CORE_APPLY || write->path->kind->unreplicated ||
                   core_object(request->api->host.core, write->key, &current) ||
                   implicit_is_writable(request->api, write->path) ||
                   access_requires(request, &create));
}

/* Turns the first update of an implicit object into its creation. */
static enum stage_result store_implicit(struct write *write)
{
    struct core_request *request = write->core_request;
    if (request->verb != CORE_CREATE && implicit_is_writable(write->request->api, write->path)) {
        request->verb = CORE_APPLY;
        request->precondition_hlc = 0;
        request->precondition_uid = NULL;
    }
    return STAGE_DONE;
}

static enum stage_result check_quarantine(struct write *write)
{
    return done_if(quarantine_admits(write->request, &write->object.key));
}

static enum stage_result validate_update(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_kind_info *kind = model_kind_info(write->object.key.kind);
    struct core_object current;
    struct model_issues issues = {.items = NULL};
    if (write->core_request->verb == CORE_CREATE ||
        !core_raw_object(request->api->host.core, write->key, &current))
        return STAGE_DONE;
    if (model_is_revision(write->key, current.body)) {
        struct model_owner owners[MODEL_OWNERS_MAX];
        (void)model_owners_of(current.body, owners);
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s \"%s\" is an immutable revision of %s; change that object instead",
                        kind->plural, write->object.key.name, owners[0].key);
        return STAGE_REJECTED;
    }
    if (kind->check_update == NULL)
        return STAGE_DONE;
    json_t *opened = kind->sealed ? present_body(request->api, &current) : NULL;
    char *text = opened != NULL ? model_dump_generated(opened, &current.body.size_bytes) : NULL;
    if (text != NULL)
        current.body.data = (const uint8_t *)text;
    bool allowed = model_check_update(current.body, write->core_request->body, &issues) == 0;
    mem_free(text);
    json_decref(opened);
    if (!allowed)
        respond_issues(request, 422, "Invalid", &issues);
    model_issues_fini(&issues);
    return done_if(allowed);
}

static enum stage_result admit(struct write *write)
{
    return done_if(admission_allows(write->request, write->key, &write->object));
}

static enum stage_result confirm_harm(struct write *write)
{
    return done_if(respond_allows_harm(write->request));
}

static enum stage_result convert_to_storage(struct write *write)
{
    return custom_store(write->request, write->path, &write->object) ? set_body(write)
                                                                     : STAGE_REJECTED;
}

static enum stage_result review(struct write *write)
{
    return admit_submission(write->request, write->core_request) ? STAGE_DONE : STAGE_WAIT;
}

static enum stage_result commit(struct write *write)
{
    write_submit(write->request, write->path->kind, write->core_request, write->present);
    return STAGE_WAIT;
}

/* ---- The table */

#define WHOLE_OBJECT (WRITE_UPDATE | WRITE_APPLY)
#define ANY_SOURCE   (WHOLE_OBJECT | WRITE_BINDING)

static const struct {
    enum stage_result (*run)(struct write *write);
    unsigned int sources;
} stages[] = {
    {read_preconditions, ANY_SOURCE},
    {mutate, WHOLE_OBJECT},
    {complete_deletion, WRITE_UPDATE},
    {keep_request, WRITE_UPDATE | WRITE_BINDING},
    {default_and_validate, ANY_SOURCE},
    {grant_credentials, WHOLE_OBJECT},
    {record_update_managers, WRITE_UPDATE | WRITE_BINDING},
    {record_apply_managers, WRITE_APPLY},
    {keep_managers_from_before_mutation, WHOLE_OBJECT},
    {finish_object, WHOLE_OBJECT},
    {set_body, ANY_SOURCE},
    {protect_builtin, WHOLE_OBJECT},
    {divert_generated, WHOLE_OBJECT},
    {authorize_creation, WHOLE_OBJECT},
    {store_implicit, WHOLE_OBJECT},
    {check_quarantine, ANY_SOURCE},
    {validate_update, WHOLE_OBJECT},
    {admit, WHOLE_OBJECT},
    {confirm_harm, WHOLE_OBJECT},
    {convert_to_storage, WHOLE_OBJECT},
    {review, WHOLE_OBJECT},
    {commit, ANY_SOURCE},
};

void write_run(struct write *write)
{
    enum stage_result result = STAGE_DONE;
    for (size_t i = 0; i < sizeof(stages) / sizeof(stages[0]) && result == STAGE_DONE; i++)
        if ((stages[i].sources & write->source) != 0)
            result = stages[i].run(write);
    if (write->has_object)
        model_object_fini(&write->object);
    json_decref(write->sent);
    json_decref(write->mutated);
    json_decref(write->managers);
}
