/* Admits the writes that bring privileges or tenants into a namespace. */
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/object/annotation.h"
#include "model/object/authors.h"
#include "model/object/backup_entry.h"
#include "model/object/owner.h"
#include "model/validation/canonical.h"
#include "shoal/quarantine.h"
#include "src/api/auth/subjects.h"
#include "src/api/auth/trust.h"
#include "src/api/kinds/implicit.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/pending.h"
#include "src/api/write/stages.h"

/* A binding that is older than this is not part of the manifests that are being applied. */
#define INSTALLATION_MS_MAX 600000
#define SURVEY_WRITES_MAX   32
#define SURVEY_PAUSE_MS     2000

/* ---- Recording the usage */

void trust_require_majority(struct api_request *request)
{
    if (request->write == NULL)
        return;
    request->write->core_request.allows_minority = false;
    request->write->core_request.commit = CORE_COMMIT_QUORUM;
}

void trust_note_usage(struct api_request *request, const char *namespace_name,
                      enum trust_usage usage)
{
    const char *dry_run = request_query(request, "dryRun");
    /* A dry run of these still returns a valid token. */
    const bool issues_token =
        request->url.resource == NULL || string_equal(request->url.subresource, "token");
    if ((dry_run != NULL && dry_run[0] != '\0' && !issues_token) ||
        trust_of(request->api, namespace_name).usage >= usage ||
        !namespace_exists(request->api, namespace_name) ||
        namespace_is_terminating(request->api, namespace_name))
        return;
    request->trust.usage = usage;
    TEXT_COPY(request->trust.namespace_name, namespace_name);
}

bool trust_is_pending(struct api_request *request)
{
    const char *name = request->trust.namespace_name;
    buf_auto_t text = BUF_INIT;
    if (name[0] != '\0' && trust_of(request->api, name).usage < request->trust.usage)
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
    model_annotate(json, MODEL_ANNOTATION_USED_BY, json_string(trust_usage_names[usage]));
    MEM_AUTO char *text = model_dump_generated(json, &write.body.size_bytes);
    write.body.data = (const uint8_t *)text;
    api->host.submit(api->host.context, &write, reply, user);
}

void trust_store(struct api_request *request)
{
    submit_usage(request->api, request->trust.namespace_name, request->trust.usage, on_usage_stored,
                 request_await(request, true));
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
            submit_usage(api, name, USED_BY_TENANTS, pending_ignore_reply, NULL);
            count++;
        }
    api->trust_survey_boot_ms = count > 0 ? api_now(api).boot_ms + SURVEY_PAUSE_MS : BOOT_MS_NEVER;
}

/* ---- Earlier service accounts */

struct earlier_search {
    struct api *api;
    const char *namespace_name;
    struct bytes body; /* Of the object that brings the privilege. */
    json_t *named;     /* The set of subjects to which that object itself gives rights. */
    struct buf *who;
};

/* An author is also the only trace of a tenant who left before the Namespace recorded them. */
static bool find_author(void *context, const struct store_object *object)
{
    const struct earlier_search *search = context;
    if (search->who->size_bytes == 0 &&
        slice_annotation(object->body, MODEL_ANNOTATION_AUTHORS).size_bytes > 0)
        buf_printf(search->who, "those who wrote %s", object->key);
    return true;
}

static bool role_writes(void *context, const struct rbac_role *role)
{
    return role->power == RULES_WRITE;
}

bool trust_writes_everywhere(struct api *api, struct rbac_subject subject)
{
    return rbac_index_any_role(api, (struct rbac_subjects){&subject, 1}, "", role_writes, NULL);
}

/* An account belongs to the same installation if Helm says so, or if it is new and idle. Helm does
 * not name the release in a hook. A binding that has authors proves nothing. */
static void find_earlier_account(void *context, struct rbac_subject subject, const char *key)
{
    const struct earlier_search *search = context;
    struct api *api = search->api;
    const struct bytes release = slice_annotation(search->body, HELM_RELEASE);
    char home[SUBJECT_HOME_BYTES];
    const struct store_object *binding = NULL;
    if (search->who->size_bytes > 0 || !subject_home(subject, home) ||
        (binding = core_get(api->host.core, key)) == NULL || trust_writes_everywhere(api, subject))
        return;
    const bool has_tokens = trust_of(api, home).usage == USED_BY_TOKENS;
    const bool is_of_chart =
        slice_annotation(binding->body, HELM_HOOK).size_bytes > 0
            ? release.size_bytes > 0 || slice_annotation(search->body, HELM_HOOK).size_bytes > 0
            : release.size_bytes > 0 &&
                  bytes_equal(release, slice_annotation(binding->body, HELM_RELEASE));
    const bool is_new = binding->created_wall_ms + INSTALLATION_MS_MAX >= api_now(api).wall_ms;
    const bool belongs =
        is_of_chart ||
        (!has_tokens && (json_object_get(search->named, subject.name) != NULL ||
                         (is_new && trust_is_idle_account(api, search->namespace_name, subject))));
    if (!belongs || slice_annotation(binding->body, MODEL_ANNOTATION_AUTHORS).size_bytes > 0)
        buf_printf(search->who, "%.400s, through %s", subject.name, key);
}

static bool find_earlier_writer(struct api *api, const char *namespace_name,
                                const struct model_object *object, struct buf *who)
{
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    json_auto_t *named = json_object();
    json_auto_t *subjects = slice_parse(slice_member(body, "subjects"));
    struct earlier_search search = {api, namespace_name, body, named, who};
    buf_auto_t name = BUF_INIT;
    JSON_ARRAY_FOREACH (subject, subjects)
        json_object_set_new(named, subject_read(subject, object->key.namespace_name, &name).name,
                            json_true());
    trust_each_workload(api, namespace_name, find_author, &search);
    if (trust_find_privilege(api, namespace_name) == NULL) /* Otherwise they are trusted already. */
        rbac_index_each_writer(api, namespace_name, find_earlier_account, &search);
    return who->size_bytes > 0;
}

/* ---- The checks */

bool trust_allows_privilege(struct api_request *request, const char *namespace_name,
                            const struct model_object *object, const char *reason)
{
    struct api *api = request->api;
    const char *plural = model_kind_info(object->key.kind)->plural;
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
                        find_earlier_writer(api, namespace_name, object, &who))) {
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

static bool grant_anything(void *context, const struct model_grantable *kind, const char *name)
{
    return true;
}

bool trust_allows_pods(struct api_request *request, const struct model_object *object)
{
    const char *name = object->key.namespace_name;
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    buf_auto_t reason = BUF_INIT, options = BUF_INIT, ignored = BUF_INIT;
    const struct store_object *stored = NULL;
    const enum model_excess excess = trust_excess(request->api, name, body, &reason, &options);
    if (excess == MODEL_EXCESS_NONE)
        return true;
    /* A stored privilege keeps tenants out, unless the majority changes it, and that change wins.
     */
    if ((stored = lookup_get(request->api->host.core, model_kind_info(object->key.kind), name,
                             object->key.name)) == NULL ||
        trust_excess(request->api, name, stored->body, &ignored, NULL) < excess)
        trust_require_majority(request);
    if (model_excess_of(body, &(struct model_grants){.allows = grant_anything}, &ignored) ==
        MODEL_EXCESS_NONE)
        buf_printf(&reason, " (`shoal access grant %s%s` allows only that)", name,
                   buf_text(&options));
    return trust_allows_privilege(request, name, object, buf_text(&reason));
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
        const char *key = trust_find_privilege(request->api, namespace_name);
        respond_failure(
            request, 403, "Forbidden", NULL,
            "write access for %.200s is forbidden: namespace %s is trusted with the "
            "nodes (%s); " TRUST_REMEDY,
            who, namespace_name,
            key != NULL ? key : "adding the label " TRUST_LABEL_KEY "=baseline anew ends that",
            namespace_name);
        return false;
    } else {
        if (trust_of(request->api, namespace_name).has_label)
            buf_printf(
                &text,
                "namespace %s is trusted with the nodes, so %.200s can get root access to them",
                namespace_name, who);
        trust_note_usage(request, namespace_name, USED_BY_TENANTS);
    }
    if (text.size_bytes > 0)
        respond_warning(request, buf_text(&text));
    return true;
}
