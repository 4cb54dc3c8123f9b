/* The stages that take a document from mutation to validation, whichever request it comes from. */
#include "base/assert.h"
#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/finalizers.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "src/api/auth/authorize.h"
#include "src/api/kinds/implicit.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/authors.h"
#include "src/api/write/field_managers.h"
#include "src/api/write/manual_scale_override.h"
#include "src/api/write/quarantine.h"
#include "src/api/write/write.h"

/* Completes the deletion if the write removes the object's last finalizer. The rest of the write is
 * not validated, because an older Shoal version may have stored data that is now invalid. */
static bool complete_deletion(struct write *write)
{
    struct model_key key;
    const json_t *finalizers = field_at(write->document, "metadata.finalizers");
    bool has_none = finalizers == NULL || json_is_null(finalizers) ||
                    (json_is_array(finalizers) && json_array_size(finalizers) == 0);
    if (write->core_request.verb != CORE_REPLACE || write->config != NULL || !has_none ||
        write->path.kind->defines_namespace || !write_path_key(write, &key))
        return true;
    const struct store_object *current =
        core_get(write->api->host.core, model_key_format(&key, write->key));
    if (current == NULL || !model_deletion_of(current->body).marked)
        return true;
    json_auto_t *stored = present_body(write->api, current);
    json_object_del(json_object_get(stored, "metadata"), "finalizers");
    write_set_body(write, stored);
    write->core_request.key = write->key;
    write->present = NULL;
    return write_continue(write, write_submit_stages);
}

/* ---- Stages that change the validated object */

static bool grant_credentials(struct write *write)
{
    const struct strategy *strategy = strategy_of(write->path.kind);
    return strategy->grant == NULL || strategy->grant(write->request, &write->path, &write->object);
}

static bool record_object_managers(struct write *write)
{
    if (write->is_mutated) {
        model_object_set_managed(&write->object, write->managers);
        return true;
    }
    return managed_record(write, &write->object);
}

static bool add_server_record(struct write *write)
{
    struct model_object *object = &write->object;
    const struct strategy *strategy = strategy_of(write->path.kind);
    if (strategy->record == NULL)
        return true;
    json_auto_t *json = model_body_parse(model_object_body(object));
    if (strategy->record(write->request, object, json))
        model_object_set(object, json);
    return true;
}

static bool finish_object(struct write *write)
{
    const struct strategy *strategy = strategy_of(write->path.kind);
    if (strategy->finish != NULL)
        strategy->finish(write->api, &write->object);
    return true;
}

static bool set_body(struct write *write)
{
    write->core_request.body = model_object_body(&write->object);
    return true;
}

/* ---- Stages that admit the final object */

static bool protect_builtin(struct write *write)
{
    const struct api_kind *kind = api_kind(write->path.kind);
    bool creates = write->core_request.verb == CORE_CREATE;
    const struct resource_path path = {write->path.kind, write->object.key.namespace_name,
                                       write->object.key.name, NULL};
    bool is_read_only =
        implicit_exists(write->api, &path) && !implicit_is_writable(write->api, &path);
    if (!is_read_only && (kind->is_builtin == NULL || !kind->is_builtin(path.name)))
        return true;
    respond_failure(write->request, creates ? 409 : 403, creates ? "AlreadyExists" : "Forbidden",
                    NULL, "%s \"%s\" is built in and cannot be changed; use another name",
                    write->path.kind->plural, write->object.key.name);
    return false;
}

static bool divert_generated(struct write *write)
{
    const struct strategy *strategy = strategy_of(write->path.kind);
    return strategy->write_generated == NULL || strategy->write_generated(write);
}

/* As in Kubernetes, a write that creates the object needs "create", whatever its method. */
static bool authorize_creation(struct write *write)
{
    struct api_request *request = write->request;
    struct access_attrs create = access_attrs_of(request);
    create.verb = "create";
    return write->core_request.verb != CORE_APPLY || write->path.kind->unreplicated ||
           core_get(request->api->host.core, write->key) != NULL ||
           implicit_is_writable(request->api, &write->path) || access_requires(request, &create);
}

/* Turns the first update of an implicit object into its creation. */
static bool store_implicit(struct write *write)
{
    struct core_request *request = &write->core_request;
    if (request->verb != CORE_CREATE && implicit_is_writable(write->api, &write->path)) {
        request->verb = CORE_APPLY;
        request->precondition_hlc = 0;
        request->precondition_uid = NULL;
    }
    return true;
}

static bool check_quarantine(struct write *write)
{
    return quarantine_admits(write->request, &write->object.key);
}

static bool validate_update(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_kind_info *kind = model_kind_info(write->object.key.kind);
    struct store_object current;
    if (write->core_request.verb == CORE_CREATE ||
        !core_raw_object(request->api->host.core, write->key, &current))
        return true;
    if (model_is_revision(write->key, current.body)) {
        struct model_owner owners[MODEL_OWNERS_MAX];
        (void)model_owners_of(current.body, owners);
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s \"%s\" is an immutable revision of %s; change that object instead",
                        kind->plural, write->object.key.name, owners[0].key);
        return false;
    }
    if (kind->check_update == NULL)
        return true;
    if (kind->standalone)
        return write_may_update(request, current.body, write->core_request.body);
    struct model_issues issues = {.items = NULL};
    const bool is_valid = model_check_update_trees(write_stored(write),
                                                   model_object_tree(&write->object), &issues) == 0;
    if (!is_valid)
        respond_issues(request, 422, "Invalid", &issues);
    model_issues_fini(&issues);
    return is_valid;
}

static bool admit(struct write *write)
{
    return admission_allows(write->request, write->key, &write->object);
}

static bool confirm_harm(struct write *write)
{
    return respond_allows_harm(write->request);
}

static bool convert_to_storage(struct write *write)
{
    return custom_store(write->request, &write->path, &write->object) && set_body(write);
}

/* ---- The tables */

static bool submit_object(struct write *write)
{
    return write_continue(write, write_submit_stages);
}

static const struct write_stage validation_stages[] = {
    {WRITE_VALIDATING, complete_deletion},
    {WRITE_VALIDATING, write_validate},
    {WRITE_VALIDATING, grant_credentials},
    {WRITE_VALIDATING, authors_record},
    {WRITE_VALIDATING, record_object_managers},
    {WRITE_VALIDATING, finish_object},
    {WRITE_VALIDATING, scale_basis_record},
    {WRITE_VALIDATING, add_server_record},
    {WRITE_VALIDATING, set_body},
    {WRITE_VALIDATING, protect_builtin},
    {WRITE_VALIDATING, divert_generated},
    {WRITE_VALIDATING, authorize_creation},
    {WRITE_VALIDATING, store_implicit},
    {WRITE_VALIDATING, check_quarantine},
    {WRITE_VALIDATING, validate_update},
    {WRITE_VALIDATING, admit},
    {WRITE_VALIDATING, confirm_harm},
    {WRITE_VALIDATING, convert_to_storage},
    {WRITE_VALIDATING, submit_object},
    WRITE_STAGES_END,
};

static bool mutate_document(struct write *write)
{
    return admit_mutate_document(write) && write_continue(write, validation_stages);
}

static const struct write_stage mutation_stages[] = {
    {WRITE_MUTATING, admit_show_document},
    {WRITE_MUTATING, mutate_document},
    WRITE_STAGES_END,
};

static const struct write_stage binding_stages[] = {
    {WRITE_VALIDATING, write_validate},
    {WRITE_VALIDATING, record_object_managers},
    {WRITE_VALIDATING, set_body},
    {WRITE_VALIDATING, divert_generated},
    {WRITE_VALIDATING, check_quarantine},
    {WRITE_VALIDATING, submit_object},
    WRITE_STAGES_END,
};

static bool read_preconditions(struct write *write)
{
    struct preconditions *preconditions = &write->preconditions;
    if (!body_preconditions(write->request, json_object_get(write->document, "metadata"),
                            preconditions))
        return false;
    if (write->core_request.verb != CORE_CREATE) {
        write->core_request.precondition_hlc = preconditions->hlc;
        write->core_request.precondition_uid = preconditions->has_uid ? preconditions->uid : NULL;
    }
    return true;
}

bool write_document(struct write *write)
{
    return read_preconditions(write) &&
           write_continue(write, write->is_admitted ? validation_stages : mutation_stages);
}

bool write_binding(struct write *write)
{
    ASSERT(write->is_admitted);
    return read_preconditions(write) && write_continue(write, binding_stages);
}
