/* Validates role rules and binding subjects, following pkg/apis/rbac in Kubernetes. */
#include "rbac.h"

#include <string.h>

#define RULES_TEXTS_MAX 1000

/* ---- rules */

static void require(struct spec_checker *checker, const json_t *object, const char *key,
                    const struct spec_path *path, const char *example)
{
    if (json_array_size(json_object_get(object, key)) == 0 && spec_check_clean(checker))
        spec_check_report(checker, SPEC_PATH_KEY(path, key), SPEC_REASON_REQUIRED,
                          "is required, for example %s", example);
}

static void check_rule(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    bool has_urls = json_array_size(json_object_get(object, "nonResourceURLs")) > 0;
    bool has_resources = json_array_size(json_object_get(object, "resources")) > 0;
    require(checker, object, "verbs", path, "[get, list, watch]");
    if (has_urls && checker->kind == SPEC_KIND_ROLE) {
        spec_check_report(checker, SPEC_PATH_KEY(path, "nonResourceURLs"), SPEC_REASON_FORBIDDEN,
                          "is allowed only in a ClusterRole: URLs are not namespaced");
    } else if (has_urls && has_resources) {
        spec_check_report(checker, SPEC_PATH_KEY(path, "nonResourceURLs"), SPEC_REASON_FORBIDDEN,
                          "cannot be set together with resources; use two rules");
    } else if (!has_urls) {
        require(checker, object, "apiGroups", path, "[\"\"] for pods, [apps] for deployments");
        require(checker, object, "resources", path, "[pods]");
    }
}

#define FIELD_TEXTS(name_)                                                                         \
    {                                                                                              \
        .name = (name_), .type = SPEC_TYPE_STRING, .shape = SPEC_SHAPE_LIST,                       \
        .items_max = RULES_TEXTS_MAX                                                               \
    }

static const struct spec_schema_field policy_rule[] = {
    FIELD_TEXTS("verbs"),         FIELD_TEXTS("apiGroups"),       FIELD_TEXTS("resources"),
    FIELD_TEXTS("resourceNames"), FIELD_TEXTS("nonResourceURLs"),
};

const struct spec_schema_object spec_schema_policy_rule = {"PolicyRule", policy_rule,
                                                           SPEC_COUNT(policy_rule), check_rule};

/* ---- subjects */

static const char *const subject_kinds[] = {"ServiceAccount", "User", "Group", NULL};

static const struct spec_schema_field subject[] = {
    {.name = "kind", .type = SPEC_TYPE_STRING, .values = subject_kinds, .required = true},
    {.name = "apiGroup", .type = SPEC_TYPE_STRING},
    {.name = "name", .type = SPEC_TYPE_STRING, .required = true},
    {.name = "namespace", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_LABEL_NAME},
};

const struct spec_schema_object spec_schema_subject = {"Subject", subject, SPEC_COUNT(subject),
                                                       NULL};

static void check_subject(struct spec_checker *checker, json_t *object,
                          const struct spec_path *path, bool namespaced)
{
    const char *kind = spec_json_text(object, "kind"), *group = spec_json_text(object, "apiGroup");
    bool is_account = kind != NULL && strcmp(kind, "ServiceAccount") == 0;
    const char *wanted = is_account ? "" : SPEC_RBAC_GROUP;
    bool has_namespace = json_object_get(object, "namespace") != NULL;
    if (group == NULL && !is_account)
        spec_json_put(object, "apiGroup", json_string(wanted));
    else if (group != NULL && strcmp(group, wanted) != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "apiGroup"), SPEC_REASON_NOT_SUPPORTED,
                          "must be \"%s\" for a %s", wanted, kind);
    if (is_account && !has_namespace && !namespaced)
        spec_check_report(checker, SPEC_PATH_KEY(path, "namespace"), SPEC_REASON_REQUIRED,
                          "is required for a ServiceAccount");
    else if (!is_account && has_namespace)
        spec_check_report(checker, SPEC_PATH_KEY(path, "namespace"), SPEC_REASON_FORBIDDEN,
                          "must be empty: a %s is not namespaced", kind);
}

void spec_rbac_check_subjects(struct spec_checker *checker, json_t *object,
                              const struct spec_path *path, bool namespaced)
{
    const json_t *subjects = json_object_get(object, "subjects");
    const struct spec_path *at = SPEC_PATH_KEY(path, "subjects");
    for (size_t i = 0; i < json_array_size(subjects) && spec_check_clean(checker); i++)
        check_subject(checker, json_array_get(subjects, i), SPEC_PATH_INDEX(at, i), namespaced);
}

/* ---- role references */

static const char *const role_kinds[] = {"Role", "ClusterRole", NULL};

static void check_role_ref(struct spec_checker *checker, json_t *object,
                           const struct spec_path *path)
{
    const char *group = spec_json_text(object, "apiGroup"), *kind = spec_json_text(object, "kind");
    if (group != NULL && strcmp(group, SPEC_RBAC_GROUP) != 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "apiGroup"), SPEC_REASON_NOT_SUPPORTED,
                          "must be " SPEC_RBAC_GROUP);
    if (kind != NULL && strcmp(kind, "Role") == 0 && checker->kind == SPEC_KIND_CLUSTERROLEBINDING)
        spec_check_report(checker, SPEC_PATH_KEY(path, "kind"), SPEC_REASON_NOT_SUPPORTED,
                          "must be ClusterRole: a Role is namespaced");
}

static const struct spec_schema_field role_ref[] = {
    {.name = "apiGroup", .type = SPEC_TYPE_STRING, .fallback = SPEC_RBAC_GROUP},
    {.name = "kind", .type = SPEC_TYPE_STRING, .values = role_kinds, .required = true},
    {.name = "name", .type = SPEC_TYPE_STRING, .required = true},
};

const struct spec_schema_object spec_schema_role_ref = {"RoleRef", role_ref, SPEC_COUNT(role_ref),
                                                        check_role_ref};

void spec_rbac_check_update(struct spec_checker *checker, json_t *before, json_t *after)
{
    if (!json_equal(json_object_get(before, "roleRef"), json_object_get(after, "roleRef")))
        spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_ROOT, "roleRef"), SPEC_REASON_INVALID,
                          "field is immutable; delete the binding first");
}

/* ---- columns */

void spec_rbac_fill_role(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    buf_printf(&cell->text, "%s/%s", field_text(object, "roleRef.kind"),
               field_text(object, "roleRef.name"));
}

static void fill_subjects(const json_t *object, const char *kind, struct spec_cell *cell)
{
    const json_t *subjects = json_object_get(object, "subjects");
    for (size_t i = 0; i < json_array_size(subjects); i++) {
        const json_t *one = json_array_get(subjects, i);
        const char *namespace_name = field_text(one, "namespace");
        if (strcmp(field_text(one, "kind"), kind) == 0)
            buf_printf(&cell->text, "%s%s%s%s", cell->text.size_bytes > 0 ? ", " : "",
                       namespace_name, namespace_name[0] != '\0' ? "/" : "",
                       field_text(one, "name"));
    }
}

void spec_rbac_fill_users(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    fill_subjects(object, "User", cell);
}

void spec_rbac_fill_groups(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    fill_subjects(object, "Group", cell);
}

void spec_rbac_fill_accounts(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    fill_subjects(object, "ServiceAccount", cell);
}
