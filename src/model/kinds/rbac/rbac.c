/* Validates role rules and binding subjects, following pkg/apis/rbac in Kubernetes. */
#include "src/model/kinds/rbac/rbac.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"

static void require(struct model_checker *checker, const json_t *object, const char *key,
                    const struct model_path *path, const char *example)
{
    if (json_array_size(json_object_get(object, key)) == 0)
        model_check_report(checker, MODEL_PATH_KEY(path, key), MODEL_REASON_REQUIRED,
                           "is required, for example %s", example);
}

void model_check_policy_rule(struct model_checker *checker, json_t *object,
                             const struct model_path *path)
{
    bool has_urls = json_array_size(json_object_get(object, "nonResourceURLs")) > 0;
    bool has_resources = json_array_size(json_object_get(object, "resources")) > 0;
    require(checker, object, "verbs", path, "[get, list, watch]");
    if (has_urls && checker->kind == MODEL_KIND_ROLE) {
        model_check_report(checker, MODEL_PATH_KEY(path, "nonResourceURLs"), MODEL_REASON_INVALID,
                           "is allowed only in a ClusterRole: URLs are not namespaced");
    } else if (has_urls && has_resources) {
        model_check_report(checker, MODEL_PATH_KEY(path, "nonResourceURLs"), MODEL_REASON_INVALID,
                           "cannot be set together with resources; use two rules");
    } else if (has_urls && json_object_get(object, "apiGroups") != NULL) {
        model_check_ratcheted(checker, MODEL_PATH_KEY(path, "nonResourceURLs"),
                              MODEL_REASON_INVALID, "cannot be set together with apiGroups");
    } else if (!has_urls) {
        require(checker, object, "apiGroups", path, "[\"\"] for pods, [apps] for deployments");
        require(checker, object, "resources", path, "[pods]");
    }
}

static void check_subject(struct model_checker *checker, json_t *object,
                          const struct model_path *path, bool namespaced)
{
    const char *kind = model_json_text(object, "kind"),
               *group = model_json_text(object, "apiGroup");
    bool is_account = kind != NULL && string_equal(kind, "ServiceAccount");
    const char *wanted = is_account ? "" : MODEL_RBAC_GROUP;
    bool has_namespace = json_object_get(object, "namespace") != NULL;
    if (group == NULL && !is_account)
        model_json_put(object, "apiGroup", json_string(wanted));
    else if (group != NULL && !string_equal(group, wanted))
        model_check_report(checker, MODEL_PATH_KEY(path, "apiGroup"), MODEL_REASON_NOT_SUPPORTED,
                           "must be \"%s\" for a %s", wanted, kind);
    if (is_account)
        model_check_ratcheted_format(checker, object, "name", MODEL_FORMAT_SUBDOMAIN, path);
    if (is_account && !has_namespace && !namespaced)
        model_check_report(checker, MODEL_PATH_KEY(path, "namespace"), MODEL_REASON_REQUIRED,
                           "is required for a ServiceAccount");
    else if (!is_account && has_namespace)
        model_check_dubious(checker, MODEL_PATH_KEY(path, "namespace"), MODEL_REASON_FORBIDDEN,
                            "must be empty: a %s is not namespaced", kind);
}

void model_rbac_check_subjects(struct model_checker *checker, json_t *object,
                               const struct model_path *path, bool namespaced)
{
    const json_t *subjects = json_object_get(object, "subjects");
    const struct model_path *at = MODEL_PATH_KEY(path, "subjects");
    for (size_t i = 0; i < json_array_size(subjects) && model_check_has_no_errors(checker); i++)
        check_subject(checker, json_array_get(subjects, i), MODEL_PATH_INDEX(at, i), namespaced);
}

void model_check_role_ref(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    const char *group = model_json_text(object, "apiGroup"),
               *kind = model_json_text(object, "kind");
    if (group != NULL && !string_equal(group, MODEL_RBAC_GROUP))
        model_check_report(checker, MODEL_PATH_KEY(path, "apiGroup"), MODEL_REASON_NOT_SUPPORTED,
                           "must be " MODEL_RBAC_GROUP);
    model_check_ratcheted_format(checker, object, "name", MODEL_FORMAT_PATH_SEGMENT, path);
    if (kind != NULL && string_equal(kind, "Role") &&
        checker->kind == MODEL_KIND_CLUSTERROLEBINDING)
        model_check_report(checker, MODEL_PATH_KEY(path, "kind"), MODEL_REASON_NOT_SUPPORTED,
                           "must be ClusterRole: a Role is namespaced");
}

void model_rbac_check_update(struct model_checker *checker, json_t *before, json_t *after)
{
    model_check_fixed(checker, before, after, "roleRef", MODEL_REASON_INVALID,
                      "delete the binding first");
}

void model_rbac_fill_role(const json_t *object, struct model_cell *cell)
{
    buf_printf(&cell->text, "%s/%s", field_text(object, "roleRef.kind"),
               field_text(object, "roleRef.name"));
}

static void fill_subjects(const json_t *object, const char *kind, struct model_cell *cell)
{
    JSON_ARRAY_FOREACH (one, json_object_get(object, "subjects")) {
        const char *namespace_name = field_text(one, "namespace");
        if (string_equal(field_text(one, "kind"), kind))
            buf_printf(&cell->text, "%s%s%s%s", cell->text.size_bytes > 0 ? ", " : "",
                       namespace_name, namespace_name[0] != '\0' ? "/" : "",
                       field_text(one, "name"));
    }
}

void model_rbac_fill_users(const json_t *object, struct model_cell *cell)
{
    fill_subjects(object, "User", cell);
}

void model_rbac_fill_groups(const json_t *object, struct model_cell *cell)
{
    fill_subjects(object, "Group", cell);
}

void model_rbac_fill_accounts(const json_t *object, struct model_cell *cell)
{
    fill_subjects(object, "ServiceAccount", cell);
}
