/* The subjects that a write of a RoleBinding adds. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/annotation.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/subjects.h"
#include "src/api/auth/trust.h"
#include "src/api/request/request.h"
#include "src/api/resource/resource.h"
#include "src/api/strategies/strategies.h"
#include "src/api/write/stages.h"

/* Returns a new set of the accounts of other namespaces that a binding names. */
static json_t *subjects_foreign(const json_t *binding, const char *namespace_name)
{
    json_t *accounts = json_object();
    buf_auto_t name = BUF_INIT;
    char home[SUBJECT_HOME_BYTES];
    JSON_ARRAY_FOREACH (item, json_object_get(binding, "subjects")) {
        const struct rbac_subject subject = subject_read(item, namespace_name, &name);
        if (subject_is_all_accounts(subject) ||
            (subject_home(subject, home) && !string_equal(home, namespace_name)))
            json_object_set_new_nocheck(accounts, buf_text(&name), json_true());
    }
    return accounts;
}

/* Returns true if a tenant's write must mark the binding. A write that leaves the foreign accounts
 * as they are does not change who has named them. */
static bool subjects_are_by_tenant(const json_t *stored, const struct resource_path *path,
                                   const json_t *binding)
{
    json_auto_t *before = subjects_foreign(stored, path->namespace_name);
    json_auto_t *after = subjects_foreign(binding, path->namespace_name);
    return json_object_size(after) > 0 &&
           (!json_equal(before, after) ||
            json_object_get(field_at(stored, "metadata.annotations"), SUBJECTS_BY_TENANT) != NULL);
}

bool subjects_choose(struct api_request *request, const struct resource_path *path, json_t *json)
{
    /* No namespace is named "*", so only cluster-wide permissions apply. */
    const struct access_attrs everywhere = {.verb = "create",
                                            .group = path->kind->group,
                                            .resource = path->kind->plural,
                                            .subresource = "",
                                            .namespace_name = "*",
                                            .name = ""};
    if (access_may(request->api, &request->user, &everywhere))
        return true;
    if (subjects_are_by_tenant(write_stored(request->write), path, json))
        model_annotate(json, SUBJECTS_BY_TENANT, json_string("true"));
    else
        json_object_del(field_at(json, "metadata.annotations"), SUBJECTS_BY_TENANT);
    return true;
}

/* The account of a trusted namespace is no tenant. Unless it comes with a chart, giving it another
 * trusted namespace is still an explicit choice. */
static bool account_is_new_writer(struct api *api, struct rbac_subject subject,
                                  const json_t *binding)
{
    const char *scope = field_text(binding, "metadata.namespace");
    return scope[0] == '\0' ||
           (json_object_get(field_at(binding, "metadata.annotations"), HELM_RELEASE) == NULL &&
            trust_excludes_tenants(api, scope) && !trust_writes_everywhere(api, subject));
}

/* Checks the groups that include the service accounts of every namespace. */
static bool wide_group_admits(struct api_request *request, const struct model_object *object,
                              struct rbac_subject subject, const json_t *binding)
{
    if (subject.kind != RBAC_GROUP || subject_is_named_by_tenant(subject, binding))
        return true;
    if (string_equal(subject.name, SUBJECT_EVERYONE))
        respond_warning(request, "all users and the pods of all namespaces gain these permissions");
    if (!subject_is_all_accounts(subject))
        return true;
    CORE_OBJECTS_FOREACH (stored, request->api->host.core, "namespaces/") {
        const char *name = model_key_name(stored->key);
        const enum trust_usage usage = trust_parse(stored->body).usage;
        buf_auto_t who = BUF_INIT;
        if ((usage == USED_BY_TENANTS ||
             (usage == USED_BY_TOKENS &&
              trust_find_earlier_writer(request->api, name, object, &who))) &&
            !string_equal(name, object->key.namespace_name) &&
            !trust_allows_privilege(request, name, object,
                                    "it gives permissions to the service accounts of all "
                                    "namespaces (name single accounts instead)"))
            return false;
    }
    respond_warning(request, "the pods of all namespaces gain these permissions, so confined "
                             "namespaces can have no tenants; name single accounts instead");
    return true;
}

/* Nothing records for which of a namespace's accounts a token was requested. */
static bool account_may_be_held(struct api *api, struct rbac_subject subject, const json_t *binding)
{
    char home[SUBJECT_HOME_BYTES];
    return subject_home(subject, home) &&
           string_equal(home, field_text(binding, "metadata.namespace")) &&
           trust_of(api, home).usage == USED_BY_TOKENS && !trust_is_from_helm(binding);
}

bool subjects_admit(struct api_request *request, const struct model_object *object,
                    const json_t *binding, enum rules_power power)
{
    const char *scope = object->key.namespace_name;
    buf_auto_t name = BUF_INIT, writer = BUF_INIT, warning = BUF_INIT;
    char home[SUBJECT_HOME_BYTES];
    if (scope[0] == '\0' && power == RULES_GRANT)
        return true;
    JSON_ARRAY_FOREACH (item, json_object_get(binding, "subjects")) {
        const struct rbac_subject subject = subject_read(item, scope, &name);
        const bool is_foreign = subject_home(subject, home) && !string_equal(home, scope);
        const bool needs_trust = is_foreign && !subject_is_named_by_tenant(subject, binding);
        if (!wide_group_admits(request, object, subject, binding))
            return false;
        if (needs_trust && !trust_allows_privilege(
                               request, home, object,
                               "it gives service accounts permissions outside their namespace"))
            return false;
        if (power == RULES_WRITE && account_may_be_held(request->api, subject, binding))
            trust_note_holder(request, scope);
        if (is_foreign && !needs_trust && warning.size_bytes == 0)
            buf_printf(&warning, "whoever can create pods in namespace %s gains these permissions",
                       home);
        if (writer.size_bytes == 0 &&
            (needs_trust ? account_is_new_writer(request->api, subject, binding)
                         : trust_is_tenant_subject(request->api, scope, subject)))
            buf_append_text(&writer, subject.name);
    }
    if (warning.size_bytes > 0)
        respond_warning(request, buf_text(&warning));
    /* The binding gives write access, but adds no tenant, as when it names only the namespace's own
     * service accounts. Still warn that writers can use the namespace's grants, because such an
     * account's token may be given to an outsider, such as a CI job. */
    if (power == RULES_WRITE && writer.size_bytes == 0 && scope[0] != '\0')
        trust_warn_of_grants(request, scope);
    return power != RULES_WRITE || writer.size_bytes == 0 ||
           trust_allows_writer(request, scope, buf_text(&writer));
}
