#include "src/api/auth/trust.h"

#include <stdio.h>
#include <string.h>

#include "api/tenants.h"
#include "api/token.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/backup_entry.h"
#include "model/pod/identity.h"
#include "shoal/finished.h"
#include "shoal/quarantine.h"
#include "src/api/auth/namespace_references.h"
#include "src/api/auth/rbac.h"
#include "src/api/auth/subjects.h"
#include "src/api/kinds/kinds.h"
#include "src/api/lookup/lookup.h"
#include "src/api/pods/pod_status.h"

const char *const trust_usage_names[] = {"", "tokens", "administrators", "tenants"};

struct trust trust_parse(struct bytes namespace_body)
{
    char text[16];
    const struct bytes labels =
        slice_member(slice_from_member(namespace_body, "metadata"), "labels");
    struct trust trust = {
        bytes_equal_string(slice_member(labels, TRUST_LABEL_KEY), "\"privileged\""),
        USED_BY_TENANTS};
    (void)slice_text(slice_annotation(namespace_body, MODEL_ANNOTATION_USED_BY), text,
                     sizeof(text));
    while (trust.usage > USED_BY_NOBODY && !string_equal(trust_usage_names[trust.usage], text))
        trust.usage--;
    return trust;
}

bool api_namespace_is_trusted(struct bytes body)
{
    const struct trust trust = trust_parse(body);
    return trust.has_label || trust.usage == USED_BY_ADMINISTRATORS;
}

bool api_namespace_has_approved_ports(struct bytes body)
{
    return trust_parse(body).usage == USED_BY_NOBODY &&
           slice_annotation(body, MODEL_ANNOTATION_HOST_PORTS).size_bytes > 0;
}

/* Returns the trust settings of a namespace. It reads the Namespace even if that is quarantined,
 * because a namespace with tenants must not appear unused during a quarantine. */
struct trust trust_of(struct api *api, const char *namespace_name)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct store_object object;
    TEXT_FORMAT(key, "namespaces//%s", namespace_name);
    return core_raw_object(api->host.core, key, &object) ? trust_parse(object.body)
                                                         : (struct trust){.usage = USED_BY_NOBODY};
}

struct trust_search {
    struct api *api;
    const char *namespace_name;
    struct buf *found;
};

/* ---- Privileges */

static bool json_has_root(struct api *api, const char *namespace_name, const json_t *object,
                          struct buf *reason)
{
    buf_auto_t text = BUF_INIT;
    model_json_write_sorted(object, &text);
    if (trust_excess(api, namespace_name, bytes_of_buf(&text), reason, NULL) == MODEL_EXCESS_ROOT)
        return true;
    buf_clear(reason);
    return false;
}

bool trust_pod_has_root(struct api *api, const char *namespace_name,
                        const struct wire_assignment *assignment, struct buf *reason)
{
    json_auto_t *stored = pods_spec(api, assignment);
    if (stored == NULL) {
        buf_append_text(reason, "its spec is not available on this node");
        return false;
    }
    json_auto_t *pod = json_pack("{s:s, s:s, s:o}", "apiVersion", "v1", "kind", "Pod", "spec",
                                 json_deep_copy(stored));
    ephemeral_show(assignment, json_object_get(pod, "spec"));
    return json_has_root(api, namespace_name, pod, reason);
}

static bool find_root_pod(const struct trust_search *search,
                          const struct wire_assignment *assignment)
{
    buf_auto_t reason = BUF_INIT;
    struct model_key key;
    if (model_workload_key(assignment->workload_key, &key) &&
        string_equal(key.namespace_name, search->namespace_name) &&
        trust_pod_has_root(search->api, search->namespace_name, assignment, &reason))
        buf_append_bytes(search->found, assignment->workload_key);
    return search->found->size_bytes == 0;
}

static bool find_root_workload(void *context, const struct store_object *object)
{
    const struct trust_search *search = context;
    const struct model_kind_info *kind = model_key_kind(object->key);
    buf_auto_t reason = BUF_INIT;
    json_auto_t *json = kind->jobs != NULL ? model_body_parse(object->body) : NULL;
    json_auto_t *jobs = json != NULL ? kind->jobs(json) : NULL;
    bool has_root = trust_excess(search->api, search->namespace_name, object->body, &reason,
                                 NULL) == MODEL_EXCESS_ROOT;
    JSON_ARRAY_FOREACH (job, jobs)
        has_root = has_root || json_has_root(search->api, search->namespace_name, job, &reason);
    if (has_root && search->found->size_bytes == 0)
        buf_append_text(search->found, object->key);
    return search->found->size_bytes == 0;
}

void trust_each_workload(struct api *api, const char *namespace_name, core_object_visit visit,
                         void *context)
{
    for (int i = 0; i < MODEL_NAMED_KINDS_COUNT; i++) {
        const struct model_kind_info *kind = model_kind_info((enum model_kind)i);
        if (kind->pod_keys != NULL || kind->jobs != NULL)
            CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(kind, namespace_name))
                if (!visit(context, object))
                    break;
    }
}

const char *trust_find_own_privilege(struct api *api, const char *namespace_name)
{
    const char *key = rbac_index_find_outside(api, namespace_name);
    if (key != NULL || !namespace_exists(api, namespace_name))
        return key;
    if (json_object_get(api->root_workloads, namespace_name) == NULL) {
        buf_auto_t found = BUF_INIT;
        struct trust_search search = {api, namespace_name, &found};
        trust_each_workload(api, namespace_name, find_root_workload, &search);
        if (found.size_bytes == 0)
            STORE_PODS_FOREACH (assignment, core_store(api->host.core), namespace_name, NULL, false)
                if (!find_root_pod(&search, assignment))
                    break;
        json_object_set_new(api->root_workloads, namespace_name, json_string(buf_text(&found)));
    }
    key = json_text(json_object_get(api->root_workloads, namespace_name));
    return key[0] != '\0' ? key : NULL;
}

const char *trust_find_privilege(struct api *api, const char *namespace_name)
{
    const char *key = references_find(api, namespace_name);
    if (key == NULL)
        key = rbac_index_find_for_all_accounts(api, namespace_name);
    return key != NULL ? key : trust_find_own_privilege(api, namespace_name);
}

/* Invalidates the entries of the cache `api->root_workloads` that a change of the object `key` may
 * affect. If a namespace is known to have no such workload, only the changed object is checked, so
 * that a tenant's write does not cause a search of its whole namespace. */
void trust_on_change(struct api *api, struct bytes key)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key parsed;
    const struct store_object *object = NULL;
    buf_auto_t found = BUF_INIT;
    references_on_change(api, key);
    if (bytes_have_prefix(key, "clusterrole")) /* A changed ClusterRole may be a grant. */
        json_object_clear(api->root_workloads);
    if (json_object_size(api->root_workloads) == 0)
        return;
    TEXT_FORMAT(text, "%.*s", BYTES_ARGS(key));
    if (!model_key_parse(text, &parsed))
        return;
    const struct model_kind_info *kind = model_kind_info(parsed.kind);
    const json_t *known = json_object_get(api->root_workloads, parsed.namespace_name);
    if (kind->defines_namespace)
        json_object_del(api->root_workloads, parsed.name);
    else if (known != NULL && (kind->pod_keys != NULL || kind->jobs != NULL) &&
             (json_string_length(known) > 0 ||
              ((object = core_get(api->host.core, MODEL_KEY_TEXT(&parsed))) != NULL &&
               !find_root_workload(&(struct trust_search){api, parsed.namespace_name, &found},
                                   object))))
        json_object_del(api->root_workloads, parsed.namespace_name);
}

bool trust_excludes_tenants(struct api *api, const char *namespace_name)
{
    const struct trust trust = trust_of(api, namespace_name);
    return !trust.has_label && (trust.usage == USED_BY_ADMINISTRATORS ||
                                trust_find_privilege(api, namespace_name) != NULL);
}

/* ---- Tenants */

struct account_search {
    const char *name; /* NULL for any account. */
    bool is_found;
};

static bool find_account_workload(void *context, const struct store_object *object)
{
    struct account_search *search = context;
    char name[MODEL_KEY_TEXT_BYTES_MAX];
    struct bytes pod = object->body;
    const char *const *key = model_key_kind(object->key)->pod_keys;
    for (; key != NULL && *key != NULL; key++)
        pod = slice_member(pod, *key);
    const bool has_name =
        slice_text(slice_member(slice_from_member(pod, "spec"), "serviceAccountName"), name,
                   sizeof(name)) &&
        name[0] != '\0';
    if (search->name == NULL || string_equal(search->name, has_name ? name : "default"))
        search->is_found = true;
    return !search->is_found;
}

static bool account_has_workload(struct api *api, const char *home, struct rbac_subject subject)
{
    struct account_search search = {
        .name = subject.kind == RBAC_USER ? strrchr(subject.name, ':') + 1 : NULL};
    trust_each_workload(api, home, find_account_workload, &search);
    return search.is_found;
}

bool trust_is_idle_account(struct api *api, const char *namespace_name, struct rbac_subject subject)
{
    char home[SUBJECT_HOME_BYTES];
    return subject_home(subject, home) && string_equal(home, namespace_name) &&
           rbac_index_find_outside(api, subject.name) == NULL &&
           !account_has_workload(api, home, subject);
}

bool trust_reaches_account(struct api *api, const char *home, const char *account)
{
    buf_auto_t user = BUF_INIT, group = BUF_INIT;
    buf_printf(&user, TOKEN_ACCOUNT "%s:%s", home, account);
    buf_printf(&group, SUBJECT_ACCOUNTS ":%s", home);
    return rbac_index_find_outside(api, buf_text(&group)) != NULL ||
           !trust_is_idle_account(api, home, (struct rbac_subject){RBAC_USER, buf_text(&user)});
}

/* Charts bind roles to the components of Kubernetes, whose names no user of Shoal can have. */
bool trust_is_tenant_subject(struct api *api, const char *namespace_name,
                             struct rbac_subject subject)
{
    char home[SUBJECT_HOME_BYTES];
    if (subject_home(subject, home))
        return !string_equal(home, namespace_name) && rbac_index_find_outside(api, home) == NULL;
    return !string_has_prefix(subject.name, "system:") ||
           STRING_IS_ONE_OF(subject.name, SUBJECT_EVERYONE, SUBJECT_ACCOUNTS);
}

static void find_bound_tenant(void *context, struct rbac_subject subject, const char *binding)
{
    const struct trust_search *search = context;
    if (search->found->size_bytes == 0 &&
        trust_is_tenant_subject(search->api, search->namespace_name, subject))
        buf_printf(search->found, "%.200s, through %s", subject.name, binding);
}

static bool find_tenant_credential(const struct trust_search *search,
                                   const struct store_object *object)
{
    char scope[MODEL_NAMESPACE_CHARS_MAX + 1], role[8];
    if (slice_text(slice_member(object->body, "namespace"), scope, sizeof(scope)) &&
        string_equal(scope, search->namespace_name) &&
        slice_text(slice_member(object->body, "role"), role, sizeof(role)) &&
        STRING_IS_ONE_OF(role, "edit", "admin"))
        buf_printf(search->found, "the credential %s", object->key + strlen(ACCESS_PREFIX));
    return search->found->size_bytes == 0;
}

bool trust_find_tenant(struct api *api, const char *namespace_name, struct buf *who)
{
    struct trust_search search = {api, namespace_name, who};
    buf_clear(who);
    if (trust_of(api, namespace_name).usage == USED_BY_TENANTS) {
        buf_append_text(who, "now or in the past");
        return true;
    }
    CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX)
        if (!find_tenant_credential(&search, object))
            break;
    rbac_index_each_writer(api, namespace_name, find_bound_tenant, &search);
    return who->size_bytes > 0;
}

bool trust_is_granted(struct api *api, const char *namespace_name)
{
    const struct trust trust = trust_of(api, namespace_name);
    buf_auto_t who = BUF_INIT;
    return trust.has_label || trust.usage == USED_BY_ADMINISTRATORS ||
           (rbac_index_find_outside(api, namespace_name) != NULL &&
            !trust_find_tenant(api, namespace_name, &who));
}

bool api_allows_host_port(struct api *api, const char *namespace_name, uint16_t port)
{
    rbac_index_refresh(api);
    return trust_is_granted(api, namespace_name) || trust_has_host_port(api, namespace_name, port);
}

/* Reading a Secret is more than that, because it can hold the token of a powerful account. */
static bool is_viewing(const struct access_attrs *attrs)
{
    static const struct access_user viewer = {.role = ACCESS_VIEW};
    return attrs->path != NULL || attrs->namespace_name[0] == '\0' ||
           (access_verb_reads(attrs->verb) &&
            (model_group_is_custom(attrs->group) || access_permits(&viewer, attrs)));
}

bool trust_is_local_write(struct api *api, const struct access_user *user,
                          const struct access_attrs *attrs)
{
    struct access_attrs everywhere = *attrs;
    everywhere.namespace_name = "*"; /* No namespace has this name, so no RoleBinding applies. */
    return !is_viewing(attrs) && !access_permits(user, &everywhere) &&
           !rbac_permits(api, user, &everywhere);
}

/* Returns true for a service account that no tenant can act as. In a namespace that has tenants
 * despite its privileges, an operator keeps working, but the accounts of the tenants do not. */
static bool is_trusted_account(struct api *api, const struct access_user *user,
                               const char *namespace_name)
{
    char home[SUBJECT_HOME_BYTES];
    buf_auto_t who = BUF_INIT;
    const struct rbac_subject subject = {RBAC_USER, user->name};
    if (!subject_home(subject, home) || trust_is_idle_account(api, namespace_name, subject))
        return false;
    if (user->holds_token && !account_has_workload(api, home, subject))
        return false; /* A role in a second namespace does not make a CI job an operator. */
    return (user->namespace_name[0] == '\0' && rbac_index_find_outside(api, user->name) != NULL) ||
           trust_is_granted(api, home) ||
           (string_equal(home, namespace_name) && !user->holds_token &&
            !trust_find_tenant(api, home, &who));
}

bool trust_forbids(struct api *api, const struct access_user *user,
                   const struct access_attrs *attrs)
{
    return trust_is_local_write(api, user, attrs) &&
           trust_excludes_tenants(api, attrs->namespace_name) &&
           !is_trusted_account(api, user, attrs->namespace_name);
}
