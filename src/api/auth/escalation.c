/* Prevents privilege escalation. Rejects requests that the user's role permits but that would give
 * the user more access: pods with root access to a node, and more powerful service
 * accounts. See docs/adr/0053-credentials-stay-in-their-namespace.md. */
#include <stdio.h>
#include <string.h>

#include "api/tenants.h"
#include "api/token.h"
#include "authorize.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json_text.h"
#include "base/memory_auto.h"
#include "kinds/kinds.h"
#include "model/admission/grants.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/revision.h"
#include "model/pipeline/pipeline.h"
#include "model/pod/compose_settings.h"
#include "model/pod/seed_volumes.h"
#include "model/pod/snapshot_hooks.h"
#include "model/pod/ulimits.h"
#include "model/pod/user.h"
#include "pods/pod_status.h"
#include "rbac.h"

#define GRANT_OPTIONS_BYTES_MAX 512

/* ---- Service accounts */

static void find_account(struct api *api, const char *namespace_name, const char *name,
                         struct access_user *ret_account)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, TOKEN_ACCOUNT "%s:%s", namespace_name, name);
    access_find_name(api, buf_text(&text), ret_account);
}

/* Returns true if the user may make this request in every namespace, as an operator typically
 * can. */
static bool is_cluster_wide(const struct api_request *request)
{
    struct access_attrs attrs = access_attrs_of(request);
    attrs.namespace_name = "*"; /* No namespace is named "*", so no RoleBinding applies. */
    return access_may(request->api, &request->user, &attrs);
}

bool escalation_allows_account(struct api_request *request, const char *namespace_name,
                               const char *name)
{
    const struct access_user *user = &request->user;
    struct access_user account;
    if (access_is_owner(user))
        return true;
    find_account(request->api, namespace_name, name, &account);
    if (access_is_owner(&account)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "service account \"%s\" is a cluster administrator, and User \"%s\" is not",
                        name, user->name);
        return false;
    }
    const char *binding =
        is_cluster_wide(request) ? NULL : rbac_find_outside(request->api, &account, user);
    if (binding != NULL)
        respond_failure(
            request, 403, "Forbidden", NULL,
            "service account \"%s\" has permissions outside namespace %s (%s) that User \"%s\" "
            "does not have: use another service account, or ask a cluster administrator",
            name, namespace_name, binding, user->name);
    return binding == NULL;
}

/* Decides whether to confine the token. Checking the account's current permissions is not enough,
 * because it may gain bindings later. */
bool escalation_confines_token(const struct api_request *request, const char *namespace_name,
                               const char *name)
{
    const struct access_user *user = &request->user;
    struct access_user account;
    find_account(request->api, namespace_name, name, &account);
    bool renews = user->namespace_name[0] == '\0' && strcmp(user->name, account.name) == 0;
    return !access_is_owner(user) && !renews;
}

/* ---- Pods */

struct grant_check {
    struct api_request *request;
    uint64_t began_work_count;
    struct buf options; /* Of `shoal access grant`, for the first of what is missing. */
};

/* An administrator pastes the command, so a name that a shell would interpret is left out. */
static void note_missing(struct grant_check *check, const char *resource, const char *name)
{
    static const char safe[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-";
    const bool is_path = strcmp(resource, MODEL_GRANT_HOST_PATHS) == 0;
    buf_auto_t option = BUF_INIT;
    buf_printf(&option, " --%s %s", is_path ? "host-path" : "capability",
               name[strspn(name, safe)] == '\0' ? name
               : is_path                        ? "PATH"
                                                : "NAME");
    if (check->options.size_bytes + option.size_bytes <= GRANT_OPTIONS_BYTES_MAX)
        buf_append_bytes(&check->options, bytes_of_buf(&option));
}

/* The resource has no namespace, so only a ClusterRoleBinding can grant it. */
static bool user_has_grant(void *context, const char *resource, const char *name)
{
    struct grant_check *check = context;
    struct api *api = check->request->api;
    const struct access_attrs attrs = {.verb = MODEL_GRANT_VERB,
                                       .group = MODEL_GRANT_GROUP,
                                       .resource = resource,
                                       .subresource = "",
                                       .namespace_name = "",
                                       .name = name};
    const bool has = rbac_index_charge(api, 0) - check->began_work_count <= RBAC_WORK_MAX &&
                     access_may(api, &check->request->user, &attrs);
    if (!has)
        note_missing(check, resource, name);
    return has;
}

static bool grant_anything(void *context, const char *resource, const char *name)
{
    (void)context, (void)resource, (void)name;
    return true;
}

/* Appends how to allow the pods, if grants are enough for that. */
static void describe_remedy(const struct grant_check *check, struct bytes body, struct buf *text)
{
    const struct access_user *user = &check->request->user;
    buf_auto_t ignored = BUF_INIT;
    if (model_exceeds_grants(body, &(struct model_grants){.allows = grant_anything}, &ignored))
        return;
    const bool is_account =
        string_has_prefix(user->name, TOKEN_ACCOUNT) && user->namespace_name[0] == '\0';
    buf_printf(text,
               "; a cluster administrator can allow this for %s with `shoal access grant %s%s`",
               is_account ? "the account" : "a service account",
               is_account ? user->name + strlen(TOKEN_ACCOUNT) : "NAMESPACE:ACCOUNT",
               buf_text(&check->options));
}

/* Rejects pods with privileges that only an administrator may use, unless the user has been granted
 * them. Host ports are not such a privilege. */
static bool allows_privileges(struct api_request *request, const struct model_key *key,
                              struct bytes body)
{
    const struct access_user *user = &request->user;
    struct grant_check check = {request, rbac_index_charge(request->api, 0), BUF_INIT};
    buf_auto_t reason = BUF_INIT, remedy = BUF_INIT;
    const bool forbidden =
        model_exceeds_grants(body, &(struct model_grants){user_has_grant, &check}, &reason);
    if (forbidden) {
        describe_remedy(&check, body, &remedy);
        respond_failure(request, 403, "Forbidden", NULL,
                        "%s \"%s\" is forbidden: %s; User \"%s\" has the role %s%s%s%s",
                        model_kind_info(key->kind)->plural, key->name, buf_text(&reason),
                        user->name, access_role_name(user->role),
                        user->namespace_name[0] != '\0' ? " in the namespace " : "",
                        user->namespace_name, buf_text(&remedy));
    }
    buf_fini(&check.options);
    return !forbidden;
}

static void account_of(const struct model_key *key, struct bytes body,
                       char ret_name[static MODEL_NAME_CHARS_MAX + 1])
{
    for (const char *const *at = model_kind_info(key->kind)->pod_keys; *at != NULL; at++)
        body = slice_member(body, *at);
    json_auto_t *name =
        slice_parse(slice_member(slice_from_member(body, "spec"), "serviceAccountName"));
    (void)snprintf(ret_name, MODEL_NAME_CHARS_MAX + 1, "%s",
                   json_string_length(name) > 0 ? json_text(name) : "default");
}

bool escalation_allows_pods(struct api_request *request, const struct model_key *key,
                            struct bytes body)
{
    char account[MODEL_NAME_CHARS_MAX + 1];
    if (access_is_owner(&request->user))
        return true;
    account_of(key, body, account);
    return allows_privileges(request, key, body) &&
           escalation_allows_account(request, key->namespace_name, account);
}

bool api_protects_account(struct api *api, const char *namespace_name, const char *account)
{
    struct access_user user, tenant = {.role = ACCESS_ADMIN};
    (void)snprintf(tenant.namespace_name, sizeof(tenant.namespace_name), "%s", namespace_name);
    find_account(api, namespace_name, account, &user);
    return access_is_owner(&user) || rbac_find_outside(api, &user, &tenant) != NULL;
}

bool api_excludes_tenants(struct api *api, const char *namespace_name, const char *account,
                          struct bytes body)
{
    buf_auto_t reason = BUF_INIT;
    bool is_privileged = model_needs_administrator(body, &reason);
    return is_privileged || api_protects_account(api, namespace_name, account);
}

bool escalation_excludes_tenants(struct api *api, const struct model_key *key, struct bytes body)
{
    char account[MODEL_NAME_CHARS_MAX + 1];
    account_of(key, body, account);
    return api_excludes_tenants(api, key->namespace_name, account, body);
}

bool escalation_is_gained(struct api *api, const struct model_key *key, struct bytes before,
                          struct bytes after, struct buf *reason)
{
    char was[MODEL_NAME_CHARS_MAX + 1], is[MODEL_NAME_CHARS_MAX + 1];
    buf_auto_t ignored = BUF_INIT;
    const bool is_by_administrator = model_needs_administrator(before, &ignored);
    if (is_by_administrator)
        return false;
    account_of(key, before, was);
    account_of(key, after, is);
    if (strcmp(was, is) == 0 || !api_protects_account(api, key->namespace_name, is))
        return model_needs_administrator(after, reason);
    buf_printf(reason, "service account \"%s\" has permissions outside its namespace", is);
    return true;
}

/* Returns true if an annotation changes that tells the node how to run the pod. The node reads
 * these from the Pod object, also for a workload's pod that has not started yet. */
static bool changes_node_annotations(struct bytes before, struct bytes after)
{
    static const char *const keys[] = {MODEL_HOOK_PRE,
                                       MODEL_HOOK_POST,
                                       MODEL_HOOK_CONTAINER,
                                       MODEL_HOOK_TIMEOUT,
                                       MODEL_ANNOTATION_USER,
                                       MODEL_ANNOTATION_FILES,
                                       MODEL_ANNOTATION_SEED_VOLUMES,
                                       MODEL_ANNOTATION_COPY_FILES,
                                       MODEL_ANNOTATION_ULIMITS,
                                       MODEL_ANNOTATION_EXPAND_TEMPLATES,
                                       MODEL_ANNOTATION_HOSTNAME_TEMPLATE,
                                       MODEL_ANNOTATION_MAY_COMPLETE,
                                       MODEL_ANNOTATION_AWAIT_PORTS,
                                       MODEL_ANNOTATION_IMAGE_HEALTH_CHECK};
    before = slice_member(slice_from_member(before, "metadata"), "annotations");
    after = slice_member(slice_from_member(after, "metadata"), "annotations");
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        if (!bytes_equal(slice_member(before, keys[i]), slice_member(after, keys[i])))
            return true;
    return false;
}

bool escalation_allows_metadata(struct api_request *request, const struct model_key *key,
                                struct bytes before, struct bytes after)
{
    /* Quotes inside of strings are escaped, so `reference` can only match a field. */
    static const struct {
        const char *name, *reference;
    } fields[] = {{"labels", "\"fieldPath\":\"metadata.labels"},
                  {"annotations", "\"fieldPath\":\"metadata.annotations"}};
    const struct bytes spec = slice_member(before, "spec");
    if (spec.size_bytes > 0 && changes_node_annotations(before, after))
        return escalation_allows_pods(request, key, before) &&
               escalation_allows_pods(request, key, after); /* One of them is a privilege. */
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]) && spec.size_bytes > 0; i++)
        if (!bytes_equal(slice_member(slice_from_member(before, "metadata"), fields[i].name),
                         slice_member(slice_from_member(after, "metadata"), fields[i].name)) &&
            memmem(spec.data, spec.size_bytes, fields[i].reference, strlen(fields[i].reference)) !=
                NULL)
            return escalation_allows_pods(request, key, before);
    return true;
}

/* Returns the running pod as Pod JSON whose containers include the ephemeral ones, or NULL if its
 * version is no longer stored. The caller frees it with free(). */
static char *pod_text(struct api *api, const struct wire_assignment *assignment)
{
    json_auto_t *stored = pods_spec(api, assignment);
    json_t *spec = json_deep_copy(stored);
    if (spec == NULL)
        return NULL;
    ephemeral_show(assignment, spec);
    (void)json_array_extend(json_object_get(spec, "containers"),
                            json_object_get(spec, "ephemeralContainers"));
    json_auto_t *pod =
        json_pack("{s:s, s:s, s:o}", "apiVersion", "v1", "kind", "Pod", "spec", spec);
    return json_dumps(pod, JSON_COMPACT);
}

bool escalation_allows_entering(struct api_request *request,
                                const struct wire_assignment *assignment, bool sees_files)
{
    const struct resource_url *url = &request->url;
    struct model_key key;
    if (access_is_owner(&request->user))
        return true;
    MEM_AUTO char *text = model_key_set(&key, MODEL_KIND_POD, url->namespace_name, url->name)
                              ? pod_text(request->api, assignment)
                              : NULL;
    if (text == NULL) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "pods \"%s\" is forbidden: its spec is not available on this node, so only "
                        "a cluster administrator can access its containers",
                        url->name);
        return false;
    }
    const struct bytes body = {(const uint8_t *)text, strlen(text)};
    return sees_files ? escalation_allows_pods(request, &key, body)
                      : allows_privileges(request, &key, body);
}

static const json_t *pinned_images(const json_t *object)
{
    return json_object_get(field_at(object, "metadata.annotations"), MODEL_ANNOTATION_IMAGES);
}

/* Allows only cluster administrators to set pinned image digests. Nodes trust these digests without
 * asking a registry, so a forged one could expose any private image. */
bool escalation_allows_pinned_images(struct api_request *request, const struct model_object *object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    const struct bytes pinned = slice_annotation(body, MODEL_ANNOTATION_IMAGES);
    if (pinned.size_bytes == 0 || access_is_owner(&request->user))
        return true;
    json_auto_t *after = slice_parse(pinned);
    json_auto_t *before = object_stored(request->api, model_key_format(&object->key, key));
    bool allowed = json_equal(pinned_images(before), after);
    if (!allowed)
        respond_failure(
            request, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: Shoal manages the annotation " MODEL_ANNOTATION_IMAGES
            "; remove it",
            model_kind_info(object->key.kind)->plural, object->key.name);
    return allowed;
}
