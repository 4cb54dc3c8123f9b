/* Finds those, other than tenants, who would gain from a namespace's first privilege. */
#include <string.h>

#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_slice.h"
#include "model/object/authors.h"
#include "src/api/auth/subjects.h"
#include "src/api/auth/trust.h"

/* A binding that is older than this is not part of the manifests that are being applied. */
#define INSTALLATION_MS_MAX 600000

struct earlier_search {
    struct api *api;
    const char *namespace_name;
    struct bytes body; /* Of the object that brings the privilege. */
    json_t *named;     /* The set of subjects to which that object itself gives rights. */
    json_t *installed; /* The set of accounts that only an administrator's software uses. */
    struct buf *who;
};

/* An author is also the only trace of a tenant who left before the Namespace recorded them. */
static bool find_author(void *context, const struct store_object *object)
{
    const struct earlier_search *search = context;
    json_auto_t *authors = slice_parse(slice_annotation(object->body, MODEL_ANNOTATION_AUTHORS));
    for (const char *at = json_text(authors); *at != '\0' && search->who->size_bytes == 0;) {
        const size_t length = strcspn(at, ",");
        if (json_object_getn(search->installed, at, length) == NULL)
            buf_printf(search->who, "those who wrote %s", object->key);
        at += length + (at[length] == ',');
    }
    return true;
}

static bool role_writes(void *context, const struct rbac_role *role)
{
    return role->power == RULES_WRITE;
}

bool trust_writes_in(struct api *api, struct rbac_subjects subjects, const char *namespace_name)
{
    return rbac_index_any_role(api, subjects, namespace_name, role_writes, NULL);
}

bool trust_writes_everywhere(struct api *api, struct rbac_subject subject)
{
    return trust_writes_in(api, (struct rbac_subjects){&subject, 1}, "");
}

bool trust_is_from_helm(const json_t *object)
{
    const json_t *annotations = field_at(object, "metadata.annotations");
    return json_object_get(annotations, HELM_RELEASE) != NULL ||
           json_object_get(annotations, HELM_HOOK) != NULL;
}

/* Software comes from Helm, or brings its own Role. People get roles such as `edit`. */
static bool is_binding_of_software(struct bytes body)
{
    return slice_annotation(body, HELM_RELEASE).size_bytes > 0 ||
           slice_annotation(body, HELM_HOOK).size_bytes > 0 ||
           bytes_equal_string(slice_member(slice_from_member(body, "roleRef"), "kind"), "\"Role\"");
}

/* An account belongs to the same installation if Helm says so. Helm does not name the release in a
 * hook. While nobody has requested a token, it may also be other software, or be new and idle. A
 * binding that has authors proves nothing. */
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
                         is_binding_of_software(binding->body) ||
                         (is_new && trust_is_idle_account(api, search->namespace_name, subject))));
    if (!belongs || slice_annotation(binding->body, MODEL_ANNOTATION_AUTHORS).size_bytes > 0)
        buf_printf(search->who, "%.400s, through %s", subject.name, key);
    else if (!has_tokens)
        json_object_set_new(search->installed, subject.name, json_true());
}

bool trust_find_earlier_writer(struct api *api, const char *namespace_name,
                               const struct model_object *object, struct buf *who)
{
    const struct bytes body = {(const uint8_t *)object->canonical, object->size_bytes};
    json_auto_t *named = json_object(), *installed = json_object();
    json_auto_t *subjects = slice_parse(slice_member(body, "subjects"));
    struct earlier_search search = {api, namespace_name, body, named, installed, who};
    buf_auto_t name = BUF_INIT;
    JSON_ARRAY_FOREACH (subject, subjects)
        json_object_set_new(named, subject_read(subject, object->key.namespace_name, &name).name,
                            json_true());
    /* With a privilege, its accounts are trusted already. But a token may date from a grant. */
    if (trust_of(api, namespace_name).usage == USED_BY_TOKENS ||
        trust_find_own_privilege(api, namespace_name) == NULL)
        rbac_index_each_writer(api, namespace_name, find_earlier_account, &search);
    trust_each_workload(api, namespace_name, find_author, &search);
    return who->size_bytes > 0;
}
