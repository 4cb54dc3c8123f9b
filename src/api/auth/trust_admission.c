/* Admits the writes that bring privileges or tenants into a namespace. */
#include <stdio.h>
#include <string.h>

#include "api/token.h"
#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/backup_entry.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "shoal/quarantine.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/namespace_references.h"
#include "src/api/auth/subjects.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/pending.h"
#include "src/api/write/stages.h"

#define SURVEY_WRITES_MAX 32
#define SURVEY_PAUSE_MS   2000

/* ---- Recording the usage */

void trust_require_majority(struct api_request *request)
{
    if (request->write == NULL)
        return;
    request->write->core_request.allows_minority = false;
    request->write->core_request.commit = CORE_COMMIT_QUORUM;
}

static bool is_dry_run(const struct api_request *request)
{
    const char *dry_run = request_query(request, "dryRun");
    /* A dry run of these still returns a valid token. */
    const bool issues_token =
        request->url.resource == NULL || string_equal(request->url.subresource, "token");
    return dry_run != NULL && dry_run[0] != '\0' && !issues_token;
}

static bool may_record(struct api *api, const char *namespace_name)
{
    return namespace_exists(api, namespace_name) && !namespace_is_terminating(api, namespace_name);
}

static void note_usage(struct api_request *request, const char *namespace_name,
                       enum trust_usage usage)
{
    if (trust_of(request->api, namespace_name).usage >= usage ||
        !may_record(request->api, namespace_name))
        return;
    request->trust.usage = usage;
    TEXT_COPY(request->trust.namespace_name, namespace_name);
}

void trust_note_usage(struct api_request *request, const char *namespace_name,
                      enum trust_usage usage)
{
    if (!is_dry_run(request))
        note_usage(request, namespace_name, usage);
}

/* A token for software that has privileges already must not suspend that software. */
void trust_note_holder(struct api_request *request, const char *namespace_name)
{
    if (!trust_excludes_tenants(request->api, namespace_name))
        trust_note_usage(request, namespace_name, USED_BY_TENANTS);
}

/* A tenant can also get its access in ways that record nothing, such as a change of its role.
 * Reading a Secret or entering a pod is enough to copy a token. */
bool trust_note_caller(struct api_request *request)
{
    struct api *api = request->api;
    const struct access_user *caller = &request->caller;
    const struct access_attrs attrs = access_attrs_of(request);
    if (access_is_owner(caller) || caller->role == ACCESS_NOBODY ||
        (string_has_prefix(caller->name, TOKEN_ACCOUNT) && !caller->holds_token) ||
        trust_of(api, attrs.namespace_name).usage == USED_BY_TENANTS ||
        !trust_is_local_write(api, caller, &attrs) ||
        trust_excludes_tenants(api, attrs.namespace_name))
        return false;
    note_usage(request, attrs.namespace_name, USED_BY_TENANTS);
    return trust_is_pending(request);
}

/* The request restarts after each namespace that it records. */
void trust_note_token(struct api_request *request, const char *home, const char *account)
{
    struct api *api = request->api;
    buf_auto_t user = BUF_INIT, group = BUF_INIT;
    buf_printf(&user, TOKEN_ACCOUNT "%s:%s", home, account);
    buf_printf(&group, SUBJECT_ACCOUNTS ":%s", home);
    const struct rbac_subject items[] = {{RBAC_USER, buf_text(&user)},
                                         {RBAC_GROUP, buf_text(&group)}};
    const struct rbac_subjects subjects = {items, ARRAY_LENGTH(items)};
    trust_note_usage(request, home, USED_BY_TOKENS);
    if ((string_has_prefix(request->caller.name, TOKEN_ACCOUNT) && !request->caller.holds_token) ||
        trust_writes_in(api, subjects, ""))
        return; /* Operators request tokens for their own use. */
    if (trust_writes_in(api, subjects, home))
        trust_note_holder(request, home);
    if (escalation_confines_token(request, home, account))
        return;
    for (const char *name = ""; (name = rbac_index_next_namespace(api, subjects, name)) != NULL;)
        if (trust_writes_in(api, subjects, name))
            trust_note_holder(request, name);
}

bool trust_is_pending(struct api_request *request)
{
    const char *name = request->trust.namespace_name;
    buf_auto_t text = BUF_INIT;
    if (request->trust.host_ports != NULL ||
        (name[0] != '\0' && trust_of(request->api, name).usage < request->trust.usage))
        return true;
    if (request->trust.usage == USED_BY_ADMINISTRATORS) {
        buf_printf(&text,
                   "namespace %s is now trusted with the nodes: whoever can write in it can "
                   "get root access to them; see `shoal access list`",
                   name);
        respond_warning(request, buf_text(&text));
    }
    return false;
}

/* After a conflict, this node has the other version, and the checks see it. */
static void on_usage_stored(void *user, enum error_code code, const char *message,
                            struct bytes object)
{
    struct api_request *request = request_resume(user);
    if (request != NULL && (code == ERROR_NONE || code == ERROR_CONFLICT))
        request_restart(request);
    else if (request != NULL)
        respond_failure(request, 503, "ServiceUnavailable", NULL,
                        "cannot record who is trusted in namespace %s: %s",
                        request->trust.namespace_name, message);
}

/* Calls `reply` at once if the Namespace is missing or quarantined. */
static void submit_usage(struct api *api, const char *name, enum trust_usage usage,
                         json_t *host_ports,
                         void (*reply)(void *user, enum error_code code, const char *message,
                                       struct bytes object),
                         void *user)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object raw;
    struct core_request write = {
        .verb = CORE_APPLY, .key = key, .commit = CORE_COMMIT_QUORUM, .has_base = true};
    json_auto_t *implicit = implicit_namespace_metadata(api, name);
    TEXT_FORMAT(key, "namespaces//%s", name);
    const struct store_object *stored = core_get(api->host.core, key);
    if (!namespace_exists(api, name) ||
        (stored == NULL && core_raw_object(api->host.core, key, &raw))) {
        reply(user, ERROR_NOT_FOUND, "it is missing or quarantined", (struct bytes){.data = NULL});
        return;
    }
    json_auto_t *json = stored != NULL ? model_body_parse(stored->body)
                                       : json_pack("{s:s, s:s, s:{s:s, s:O}}", "apiVersion", "v1",
                                                   "kind", "Namespace", "metadata", "name", name,
                                                   "labels", field_at(implicit, "labels"));
    /* Programs identify the cluster by the UID of kube-system. A backup omits generated objects. */
    write.has_new_uid = stored == NULL &&
                        model_uid_parse(field_text(implicit, "uid"), write.new_uid) &&
                        !model_uid_is_generated(write.new_uid);
    write.base_hlc = stored != NULL ? stored->version.hlc : 0;
    const enum trust_usage recorded = trust_of(api, name).usage;
    if (usage > recorded)
        model_annotate(json, MODEL_ANNOTATION_USED_BY, json_string(trust_usage_names[usage]));
    if (host_ports != NULL && recorded != USED_BY_TENANTS) /* One may have come since the check. */
        trust_annotate_ports(api, name, host_ports, json);
    MEM_AUTO char *text = model_dump_generated(json, &write.body.size_bytes);
    write.body.data = (const uint8_t *)text;
    api->host.submit(api->host.context, &write, reply, user);
}

void trust_store(struct api_request *request)
{
    json_auto_t *host_ports = request->trust.host_ports;
    request->trust.host_ports = NULL;
    submit_usage(request->api, request->trust.namespace_name, request->trust.usage, host_ports,
                 on_usage_stored, request_await(request, true));
}

static void note_scopes(const struct core *core, const char *prefix, json_t *names)
{
    struct model_key key;
    CORE_OBJECTS_FOREACH (object, core, prefix)
        if (model_key_parse(object->key, &key) ||
            slice_text(slice_member(object->body, "namespace"), key.namespace_name,
                       sizeof(key.namespace_name)))
            json_object_set_new(names, key.namespace_name, json_true());
}

boot_ms_t trust_survey_deadline(const struct api *api)
{
    return core_has_synchronized(api->host.core) && !core_is_in_safe_mode(api->host.core)
               ? api->trust_survey_boot_ms
               : BOOT_MS_NEVER;
}

void trust_survey_tick(struct api *api)
{
    if (api_now(api).boot_ms < trust_survey_deadline(api))
        return;
    json_auto_t *names = json_object();
    buf_auto_t who = BUF_INIT;
    size_t count = 0;
    note_scopes(api->host.core, ACCESS_PREFIX, names);
    note_scopes(api->host.core, "rolebindings.rbac.authorization.k8s.io/", names);
    JSON_OBJECT_FOREACH (name, unused, names)
        if (count < SURVEY_WRITES_MAX && trust_of(api, name).usage < USED_BY_ADMINISTRATORS &&
            namespace_exists(api, name) && !namespace_is_terminating(api, name) &&
            trust_find_tenant(api, name, &who)) {
            submit_usage(api, name, USED_BY_TENANTS, NULL, pending_ignore_reply, NULL);
            count++;
        }
    api->trust_survey_boot_ms = count > 0 ? api_now(api).boot_ms + SURVEY_PAUSE_MS : BOOT_MS_NEVER;
}

/* ---- The checks */

static bool admit_privilege(struct api_request *request, const char *namespace_name,
                            const char *plural, const struct model_object *object,
                            const char *reason)
{
    struct api *api = request->api;
    buf_auto_t who = BUF_INIT;
    const bool is_granted = trust_is_granted(api, namespace_name);
    if (!is_granted && !access_is_owner(&request->user)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s \"%s\" is forbidden: %s; namespace %s is confined, and only a cluster "
                        "administrator can trust it, with the label " TRUST_LABEL,
                        plural, object->key.name, reason, namespace_name);
        return false;
    }
    if (!is_granted && (trust_find_tenant(api, namespace_name, &who) ||
                        trust_find_earlier_writer(api, namespace_name, object, &who))) {
        respond_failure(
            request, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: %s; namespace %s is confined, because it has other "
            "writers (%s); " TRUST_REMEDY,
            plural, object->key.name, reason, namespace_name, buf_text(&who), namespace_name);
        return false;
    }
    if (!trust_of(api, namespace_name).has_label)
        trust_note_usage(request, namespace_name, USED_BY_ADMINISTRATORS);
    return true;
}

bool trust_allows_privilege(struct api_request *request, const char *namespace_name,
                            const struct model_object *object, const char *reason)
{
    return admit_privilege(request, namespace_name, model_kind_info(object->key.kind)->plural,
                           object, reason);
}

bool trust_allows_provider(struct api_request *request, struct bytes settings)
{
    const struct model_object provider = {.key.name = "oidc"};
    json_auto_t *names = references_of_provider(request->api, settings);
    JSON_OBJECT_FOREACH (name, reason, names)
        if (!admit_privilege(request, name, "identity provider", &provider, json_text(reason)))
            return false;
    return true;
}

bool trust_allows_references(struct api_request *request, const struct model_object *object,
                             struct bytes before)
{
    json_auto_t *had = references_of(request->api, &object->key, before);
    json_auto_t *has = references_of(request->api, &object->key, model_object_body(object));
    buf_auto_t who = BUF_INIT;
    JSON_OBJECT_FOREACH (name, reason, has) {
        if (json_object_get(had, name) == NULL)
            trust_require_majority(request);
        else if (!trust_find_tenant(request->api, name, &who))
            continue; /* Operators renew the certificates in such objects. */
        if (!trust_allows_privilege(request, name, object, json_text(reason)))
            return false;
    }
    return true;
}

/* Returns true if host ports are all that the object lacks, and a lone administrator asks. */
static bool grant_host_ports(struct api_request *request, const struct model_object *object)
{
    struct api *api = request->api;
    const char *name = object->key.namespace_name;
    json_auto_t *ports = json_object();
    buf_auto_t who = BUF_INIT;
    if (!access_is_owner(&request->user) || trust_is_granted(api, name) ||
        !trust_lacks_only_ports(api, name, model_object_body(object), ports) ||
        trust_find_tenant(api, name, &who) || trust_find_earlier_writer(api, name, object, &who))
        return false;
    if (!is_dry_run(request) && may_record(api, name)) {
        if (request->trust.host_ports == NULL) /* Each step of a pipeline adds its ports. */
            request->trust.host_ports = json_object();
        json_object_update(request->trust.host_ports, ports);
        TEXT_COPY(request->trust.namespace_name, name);
    }
    return true;
}

bool trust_allows_pods(struct api_request *request, const struct model_object *object,
                       bool (*takes_port)(struct api *api, struct bytes body, struct buf *reason))
{
    const char *name = object->key.namespace_name;
    const struct bytes body = model_object_body(object);
    buf_auto_t reason = BUF_INIT, command = BUF_INIT, ignored = BUF_INIT;
    const struct store_object *stored = NULL;
    const enum model_excess excess = trust_excess(request->api, name, body, &reason, NULL);
    if (excess == MODEL_EXCESS_NONE ||
        (excess == MODEL_EXCESS_BASELINE && !takes_port(request->api, body, &ignored) &&
         grant_host_ports(request, object)))
        return true;
    /* A stored privilege keeps tenants out, unless the majority changes it, and that change wins.
     */
    if ((stored = lookup_get(request->api->host.core, model_kind_info(object->key.kind), name,
                             object->key.name)) == NULL ||
        trust_excess(request->api, name, stored->body, &ignored, NULL) < excess)
        trust_require_majority(request);
    if (trust_suggest_grant(request->api, name, body, &command))
        buf_printf(&reason, " (%s allows only that)", buf_text(&command));
    return trust_allows_privilege(request, name, object, buf_text(&reason));
}

/* Names the remedies from the narrowest to the widest. */
static void reject_writer(struct api_request *request, const char *name, const char *who)
{
    struct api *api = request->api;
    const char *key = trust_find_privilege(api, name);
    const struct store_object *stored = key != NULL ? core_get(api->host.core, key) : NULL;
    buf_auto_t text = BUF_INIT, command = BUF_INIT;
    if (string_equal(name, REFERENCES_SYSTEM_NAMESPACE)) {
        buf_append_text(&text, "(the cluster relies on it);");
    } else {
        buf_printf(&text, "(%s); to confine it, ", key != NULL ? key : "it has had privileges");
        if (stored != NULL && trust_suggest_grant(api, name, stored->body, &command))
            buf_printf(&text, "allow only that with %s", buf_text(&command));
        else
            buf_append_text(&text, key != NULL ? "remove that privilege" : "delete what they left");
        if (trust_of(api, name).usage == USED_BY_ADMINISTRATORS)
            buf_printf(&text,
                       ", then run `shoal label namespace %s " TRUST_LABEL_KEY
                       "=baseline --overwrite && shoal label namespace %s " TRUST_LABEL_KEY "-`",
                       name, name);
        buf_append_text(&text, "; otherwise");
    }
    respond_failure(request, 403, "Forbidden", NULL,
                    "write access for %.200s is forbidden: namespace %s is trusted with the nodes "
                    "%s " TRUST_REMEDY,
                    who, name, buf_text(&text), name);
}

bool trust_allows_writer(struct api_request *request, const char *namespace_name, const char *who)
{
    buf_auto_t text = BUF_INIT;
    if (namespace_name[0] == '\0') {
        buf_printf(&text,
                   "%.200s gets cluster-wide write access, which includes the namespaces that are "
                   "trusted with root access to the nodes; see `shoal access list`",
                   who);
    } else if (trust_excludes_tenants(request->api, namespace_name)) {
        reject_writer(request, namespace_name, who);
        return false;
    } else {
        if (trust_of(request->api, namespace_name).has_label)
            buf_printf(
                &text,
                "namespace %s is trusted with the nodes, so %.200s can get root access to them",
                namespace_name, who);
        else
            trust_warn_of_grants(request, namespace_name);
        trust_note_usage(request, namespace_name, USED_BY_TENANTS);
    }
    if (text.size_bytes > 0)
        respond_warning(request, buf_text(&text));
    return true;
}
