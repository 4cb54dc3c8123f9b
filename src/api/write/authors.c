#include "authors.h"

#include <stdio.h>

#include "api/token.h"
#include "auth/authorize.h"
#include "auth/rbac.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/memory_auto.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/annotation.h"
#include "model/object/authors.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "seal/digest.h"
#include "strategies/strategies.h"

#define AUTHORS_BYTES_MAX 1024
/* The field manager of a review is this, followed by a digest of what was reviewed. */
#define REVIEW_MANAGER_PREFIX "shoal-review-"
#define REVIEW_DIGEST_BYTES   16
#define REVIEW_MANAGER_BYTES  (sizeof(REVIEW_MANAGER_PREFIX) + 2 * REVIEW_DIGEST_BYTES)

/* Returns true for a cluster administrator, and for an operator whose service account the users of
 * the namespace cannot use. Operators expect their objects to stay as they wrote them. */
static bool is_trusted_author(struct api_request *request, const struct model_key *key)
{
    const struct access_user *user = &request->user;
    struct access_user tenant = {.role = ACCESS_ADMIN};
    (void)snprintf(tenant.namespace_name, sizeof(tenant.namespace_name), "%s", key->namespace_name);
    return access_is_owner(user) ||
           (string_has_prefix(user->name, TOKEN_ACCOUNT) && user->namespace_name[0] == '\0' &&
            user->creators.count == 0 && rbac_find_outside(request->api, user, &tenant) != NULL);
}

/* Returns what an author is responsible for: the pods, or the subjects of a binding. */
static struct bytes authored_part(const struct model_kind_info *kind, struct bytes body)
{
    if (kind->pod_keys == NULL || kind->standalone)
        return slice_member(body, kind->standalone || kind->jobs != NULL ? "spec" : "subjects");
    for (const char *const *key = kind->pod_keys; *key != NULL; key++)
        body = slice_member(body, *key);
    return body;
}

static bool has_privileged_job(struct api *api, const struct model_key *key, struct bytes body)
{
    struct model_key job_key = *key;
    json_auto_t *json = model_body_parse(body);
    json_auto_t *jobs = model_kind_info(key->kind)->jobs(json);
    job_key.kind = MODEL_KIND_JOB;
    JSON_ARRAY_FOREACH (job, jobs) {
        buf_auto_t text = BUF_INIT;
        model_json_write_sorted(job, &text);
        if (escalation_excludes_tenants(api, &job_key, bytes_of_buf(&text)))
            return true;
    }
    return false;
}

/* Returns true if the changed pods may have a privilege that their authors lack. The authors of
 * pods that were privileged before may have been granted only some privileges. */
static bool may_lend_privileges(struct api *api, const struct model_key *key, struct bytes before,
                                struct bytes after)
{
    const struct model_kind_info *kind = model_kind_info(key->kind);
    buf_auto_t reason = BUF_INIT;
    if (kind->jobs != NULL)
        return has_privileged_job(api, key, after);
    return kind->pod_keys != NULL && !kind->standalone &&
           (model_needs_administrator(after, &reason) ||
            escalation_is_gained(api, key, before, after, &reason));
}

static const char *review_manager(const struct model_kind_info *kind, struct bytes body,
                                  char ret_manager[static REVIEW_MANAGER_BYTES])
{
    uint8_t digest[SEAL_DIGEST_BYTES];
    seal_digest(authored_part(kind, body), digest);
    memcpy(ret_manager, REVIEW_MANAGER_PREFIX, strlen(REVIEW_MANAGER_PREFIX));
    hex_encode(digest, REVIEW_DIGEST_BYTES, ret_manager + strlen(REVIEW_MANAGER_PREFIX));
    return ret_manager;
}

/* The usual denial takes precedence, because a review would not help its recipient. */
static bool demand_review(struct write *write, struct bytes before, struct bytes after,
                          const char *authors)
{
    const struct model_kind_info *kind = write->path.kind;
    const struct model_key *key = &write->object.key;
    char manager[REVIEW_MANAGER_BYTES];
    if (kind->pod_keys == NULL || escalation_allows_pods(write->request, key, after))
        respond_failure(
            write->request, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: the change gives privileges to pods that other "
            "users have written (%s); replace the whole object, or review it as a "
            "cluster administrator and run `kubectl annotate -n %s %s/%s " MODEL_ANNOTATION_AUTHORS
            "- --field-manager=%s`",
            kind->plural, key->name, authors, key->namespace_name, kind->plural, key->name,
            review_manager(kind, before, manager));
    return false;
}

/* Only the URL can state a review. A tenant can influence the bodies that an administrator's tools
 * send, by forging the records from which they compute their patches. */
static bool states_review(const struct api_request *request)
{
    const char *manager = request_query(request, "fieldManager");
    return manager != NULL && string_has_prefix(manager, REVIEW_MANAGER_PREFIX);
}

/* `shoal up` replaces a template with a JSON patch, and says so in the URL. The patch itself proves
 * nothing, because `rollout undo` sends the same with a template that a tenant may have written. */
static bool replaces_template(const struct write *write, bool keeps_authors)
{
    const char *stated = request_query(write->request, "replacesTemplate");
    return (stated != NULL && strcmp(stated, "true") == 0) ||
           (!keeps_authors &&
            (write->has_replaced_template || write->request->method == HTTP1_PUT));
}

static bool accept_review(struct write *write, struct bytes body)
{
    char manager[REVIEW_MANAGER_BYTES];
    if (strcmp(request_query(write->request, "fieldManager"),
               review_manager(write->path.kind, body, manager)) == 0)
        return true;
    respond_failure(write->request, 409, "Conflict", NULL,
                    "%s \"%s\" has changed since the review was requested; repeat the rejected "
                    "write, and review it again",
                    write->path.kind->plural, write->object.key.name);
    return false;
}

static void add_author(struct buf *authors, const char *name)
{
    if (authors->size_bytes + strlen(name) > AUTHORS_BYTES_MAX &&
        !model_authors_have(buf_text(authors), name))
        name = MODEL_AUTHORS_OTHERS;
    if (!model_authors_have(buf_text(authors), name))
        buf_printf(authors, "%s%s", authors->size_bytes > 0 ? "," : "", name);
}

static bool set_authors(struct write *write, struct bytes body, const char *authors)
{
    json_auto_t *json = model_body_parse(body);
    json_t *annotations = json_object_get(json_object_get(json, "metadata"), "annotations");
    if (authors[0] != '\0')
        model_annotate(json, MODEL_ANNOTATION_AUTHORS, json_string(authors));
    else
        (void)json_object_del(annotations, MODEL_ANNOTATION_AUTHORS);
    return grant_reload(write->request, json, &write->object);
}

/* ---- Rollbacks */

struct rollback {
    char uid[MODEL_UID_TEXT_BYTES]; /* Of the workload. */
    json_t *pod_spec;
    struct buf *authors;
};

/* Returns a new reference to the pod spec of a workload or revision. It lacks the resources,
 * because a LimitRange may have added some since the revision. */
static json_t *comparable_pod_spec(struct bytes body)
{
    json_auto_t *object = model_body_parse(body);
    json_auto_t *template = model_revision_template(object);
    JSON_ARRAY_FOREACH (container, field_at(template, "spec.containers"))
        (void)json_object_del(container, "resources");
    JSON_ARRAY_FOREACH (container, field_at(template, "spec.initContainers"))
        (void)json_object_del(container, "resources");
    return json_incref(field_at(template, "spec"));
}

static bool inherit_from_revision(void *context, const struct core_object *revision)
{
    const struct rollback *rollback = context;
    const struct bytes body = revision->body;
    if (memmem(body.data, body.size_bytes, rollback->uid, strlen(rollback->uid)) == NULL)
        return true;
    json_auto_t *authors = slice_parse(slice_annotation(body, MODEL_ANNOTATION_AUTHORS));
    json_auto_t *pod_spec = authors != NULL ? comparable_pod_spec(body) : NULL;
    MEM_AUTO char *names =
        mem_strdup(json_equal(pod_spec, rollback->pod_spec) ? json_text(authors) : "");
    for (char *rest = names; rest != NULL && *rest != '\0';)
        add_author(rollback->authors, strsep(&rest, ","));
    return true;
}

/* Adds the authors of the workload's revisions that have the pods of `after`. A rollback copies a
 * template that another user has written, or has forged as a ReplicaSet. */
static void inherit_authors(struct write *write, const struct core_object *stored,
                            struct bytes after, struct buf *authors)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    json_auto_t *pod_spec = comparable_pod_spec(after);
    struct rollback rollback = {.pod_spec = pod_spec, .authors = authors};
    (void)model_uid_format(stored->uid, rollback.uid);
    (void)model_key_prefix(write->path.kind->revisions, write->object.key.namespace_name, prefix);
    core_each_object(write->api->host.core, prefix, inherit_from_revision, &rollback);
}

/* ---- The stage */

bool authors_record(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_kind_info *kind = write->path.kind;
    const struct model_key *key = &write->object.key;
    const struct bytes after = {(const uint8_t *)write->object.canonical, write->object.size_bytes};
    const bool is_person = request->user.creators.count > 0;
    struct core_object stored = {.body = {.data = NULL}};
    buf_auto_t name = BUF_INIT, authors = BUF_INIT;
    if (!model_kind_has_authors(kind))
        return true;
    const bool exists = write->core_request.verb != CORE_CREATE &&
                        core_object(write->api->host.core, write->key, &stored);
    /* The pod of a workload is not stored. No write can add privileges to a Pod, so only the people
     * who leave one behind are of interest. */
    if (kind->standalone && !exists &&
        ((write->core_request.verb != CORE_CREATE && write->config == NULL) || !is_person))
        return true;
    json_auto_t *given = slice_parse(slice_annotation(after, MODEL_ANNOTATION_AUTHORS));
    json_auto_t *earlier = slice_parse(slice_annotation(stored.body, MODEL_ANNOTATION_AUTHORS));
    const bool changes =
        !exists || !slice_equal(authored_part(kind, stored.body), authored_part(kind, after));
    const bool is_trusted = is_trusted_author(request, key);
    if (is_trusted && !exists)
        return true;
    if (is_trusted && !changes && given == NULL && states_review(request))
        return accept_review(write, stored.body);
    access_person(write->api, &request->user, &name);
    /* A credential can have the name of an administrator, or of a user of the identity provider. */
    const bool is_sole_author = !is_trusted && request->user.groups[0] == '\0' &&
                                strcmp(json_text(earlier), buf_text(&name)) == 0;
    const bool lends = changes && earlier != NULL && !is_sole_author &&
                       may_lend_privileges(write->api, key, stored.body, after);
    if (lends && !replaces_template(write, given != NULL))
        return demand_review(write, stored.body, after, json_text(earlier));
    buf_append_text(&authors, lends ? "" : json_text(earlier));
    if (changes && exists && kind->revisions != NULL)
        inherit_authors(write, &stored, after, &authors);
    if (changes && !is_trusted && (!kind->standalone || is_person))
        add_author(&authors, buf_text(&name));
    return strcmp(buf_text(&authors), json_text(given)) == 0 ||
           set_authors(write, after, buf_text(&authors));
}
