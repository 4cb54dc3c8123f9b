#include "authors.h"

#include <stdio.h>

#include "api/token.h"
#include "auth/authorize.h"
#include "auth/rbac.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/encoding/json_writer.h"
#include "model/object/annotation.h"
#include "model/object/authors.h"
#include "strategies/strategies.h"

#define AUTHORS_BYTES_MAX 1024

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

/* The usual denial takes precedence, because a review would not help its recipient. */
static bool demand_review(struct write *write, struct bytes body, const char *authors)
{
    const struct model_key *key = &write->object.key;
    if (write->path.kind->pod_keys == NULL || escalation_allows_pods(write->request, key, body))
        respond_failure(
            write->request, 403, "Forbidden", NULL,
            "%s \"%s\" is forbidden: the change gives privileges to pods that other "
            "users have written (%s); replace the whole object, or review it and remove "
            "the annotation " MODEL_ANNOTATION_AUTHORS,
            write->path.kind->plural, key->name, authors);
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

static bool is_person(const struct access_user *user)
{
    return user->creators.count > 0 || user->groups[0] != '\0';
}

/* Returns true if a removal of the annotation is the writer's own decision. A tenant can make an
 * apply remove it, by forging managedFields or kubectl's record of the last configuration. */
static bool is_deliberate(const struct write *write, struct bytes before, struct bytes after,
                          bool changes)
{
    static const char last_applied[] = "kubectl.kubernetes.io/last-applied-configuration";
    if (write->config != NULL)
        return write->has_replaced_template;
    return write->request->method == HTTP1_PUT ||
           (!changes && bytes_equal(slice_annotation(before, last_applied),
                                    slice_annotation(after, last_applied)));
}

bool authors_record(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_kind_info *kind = write->path.kind;
    const struct model_key *key = &write->object.key;
    const struct bytes after = {(const uint8_t *)write->object.canonical, write->object.size_bytes};
    struct core_object stored = {.body = {.data = NULL}};
    if (!model_kind_has_authors(kind))
        return true;
    const bool exists = write->core_request.verb != CORE_CREATE &&
                        core_object(write->api->host.core, write->key, &stored);
    /* The pod of a workload is not stored. No write can add privileges to a Pod, so only the people
     * who leave one behind are of interest. */
    if (kind->standalone && !exists &&
        ((write->core_request.verb != CORE_CREATE && write->config == NULL) ||
         !is_person(&request->user)))
        return true;
    json_auto_t *given = slice_parse(slice_annotation(after, MODEL_ANNOTATION_AUTHORS));
    json_auto_t *earlier = slice_parse(slice_annotation(stored.body, MODEL_ANNOTATION_AUTHORS));
    const char *name = access_person(write->api, &request->user);
    const bool changes =
        !exists || !slice_equal(authored_part(kind, stored.body), authored_part(kind, after));
    const bool is_trusted = is_trusted_author(request, key);
    /* A credential can have the name of an administrator, or of a user of the identity provider. */
    const bool is_sole_author =
        !is_trusted && request->user.groups[0] == '\0' && strcmp(json_text(earlier), name) == 0;
    const bool lends = changes && earlier != NULL && !is_sole_author &&
                       may_lend_privileges(write->api, key, stored.body, after);
    const bool may_reset = !exists || is_deliberate(write, stored.body, after, changes);
    if (lends && (given != NULL || !may_reset))
        return demand_review(write, after, json_text(earlier));
    if (is_trusted && may_reset)
        return true;
    buf_auto_t authors = BUF_INIT;
    buf_append_text(&authors, lends ? "" : json_text(earlier));
    if (changes && !is_trusted && (!kind->standalone || is_person(&request->user)))
        add_author(&authors, name);
    return strcmp(buf_text(&authors), json_text(given)) == 0 ||
           set_authors(write, after, buf_text(&authors));
}
