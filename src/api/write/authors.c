#include "src/api/write/authors.h"

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/kubernetes.h"
#include "model/kube/shoal.h"
#include "model/object/annotation.h"
#include "model/object/authors.h"
#include "model/object/implied_defaults.h"
#include "src/api/auth/authorize.h"
#include "src/api/auth/trust.h"
#include "src/api/strategies/strategies.h"

#define AUTHORS_BYTES_MAX 1024

/* Operators expect their objects to stay as they wrote them. */
static bool is_unlisted(struct api *api, const struct access_user *user)
{
    return access_is_owner(user) ||
           (user->namespace_name[0] == '\0' && user->creators.count == 0 &&
            strchr(user->name, ':') != NULL && rbac_index_find_outside(api, user->name) != NULL);
}

/* Returns what an author is responsible for: the pods, or the subjects of a binding. */
static struct bytes authored_part(const struct model_kind_info *kind, struct bytes body)
{
    if (kind->pod_keys == NULL || kind->standalone)
        return slice_member(body, kind->standalone || kind->jobs != NULL ? "spec" : "subjects");
    return model_template_slice(kind, body);
}

static bool annotation_differs(struct bytes before, struct bytes after, const char *key)
{
    return !bytes_equal(slice_annotation(before, key), slice_annotation(after, key));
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
        json_object_del(annotations, MODEL_ANNOTATION_AUTHORS);
    return grant_reload(write->request, json, &write->object);
}

bool authors_record(struct write *write)
{
    struct api_request *request = write->request;
    const struct model_kind_info *kind = write->path.kind;
    const struct bytes after = model_object_body(&write->object);
    const bool is_person = request->user.creators.count > 0;
    buf_auto_t name = BUF_INIT, authors = BUF_INIT;
    if (!model_kind_has_authors(kind))
        return true;
    const struct store_object *stored = write->core_request.verb != CORE_CREATE
                                            ? core_get(write->api->host.core, write->key)
                                            : NULL;
    const bool exists = stored != NULL;
    /* The pod of a workload is not stored. Only people who leave a pod behind are listed. */
    if (kind->standalone && !exists &&
        ((write->core_request.verb != CORE_CREATE && write->config == NULL) || !is_person))
        return true;
    json_auto_t *given = slice_parse(slice_annotation(after, MODEL_ANNOTATION_AUTHORS));
    /* Helm's annotations decide whether the accounts in a binding are trusted with a chart. */
    const bool changes =
        !exists || !slice_equal(authored_part(kind, stored->body), authored_part(kind, after)) ||
        annotation_differs(stored->body, after, HELM_RELEASE) ||
        annotation_differs(stored->body, after, HELM_HOOK);
    const bool is_trusted = is_unlisted(write->api, &request->user);
    if (is_trusted && !exists)
        return true;
    access_person(write->api, &request->user, &name);
    buf_append_text(
        &authors, model_pairs_text(&KUBE_METADATA(stored)->annotations, MODEL_ANNOTATION_AUTHORS));
    if (changes && !is_trusted && (!kind->standalone || is_person))
        add_author(&authors, buf_text(&name));
    return string_equal(buf_text(&authors), json_text(given)) ||
           set_authors(write, after, buf_text(&authors));
}
