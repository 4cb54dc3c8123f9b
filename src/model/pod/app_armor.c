#include "src/model/pod/app_armor.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/pod_rules.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/pod/status.h"
#include "src/model/validation/checker.h"

#define APP_ARMOR_FIELD "securityContext.appArmorProfile"
#define APP_ARMOR_LOCAL "localhost/"

struct model_app_armor {
    bool is_confined; /* The type is RuntimeDefault or Localhost. */
    const char *name; /* For Localhost; otherwise "". Borrowed from the pod. */
};

static struct model_app_armor profile_of_field(const json_t *field)
{
    return (struct model_app_armor){
        .is_confined = field != NULL && !string_equal(field_text(field, "type"), "Unconfined"),
        .name = field_text(field, "localhostProfile")};
}

/* Returns false if the value selects no profile. */
static bool profile_of_annotation(const char *value, struct model_app_armor *ret_profile)
{
    const bool is_local = string_has_prefix(value, APP_ARMOR_LOCAL);
    *ret_profile =
        (struct model_app_armor){.is_confined = is_local || string_equal(value, "runtime/default"),
                                 .name = is_local ? value + strlen(APP_ARMOR_LOCAL) : ""};
    return ret_profile->is_confined || string_equal(value, "unconfined");
}

const struct kube_app_armor_profile *model_app_armor_inherited(struct model_pod *pod,
                                                               const char *container_name)
{
    struct model_app_armor annotated;
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, MODEL_APP_ARMOR_PREFIX "%s", container_name);
    if (!profile_of_annotation(model_pairs_text(&pod->annotations, buf_text(&key)), &annotated))
        return pod->fields.security_context->app_armor_profile;
    struct kube_app_armor_profile *profile = model_arena_alloc(&pod->arena, 1, sizeof(*profile));
    *profile = kube_app_armor_profile_unset;
    profile->is_set = true;
    profile->localhost_profile = annotated.name;
    profile->type = !annotated.is_confined      ? KUBE_PROFILE_TYPE_UNCONFINED
                    : annotated.name[0] != '\0' ? KUBE_PROFILE_TYPE_LOCALHOST
                                                : KUBE_PROFILE_TYPE_RUNTIME_DEFAULT;
    return profile;
}

/* ---- Validation */

void model_check_app_armor(struct model_checker *checker, json_t *object,
                           const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(path, "localhostProfile");
    const char *name = field_text(object, "localhostProfile");
    const size_t length = strlen(name);
    if (!string_equal(field_text(object, "type"), "Localhost")) {
        if (length > 0)
            model_check_report(checker, at, MODEL_REASON_INVALID,
                               "is allowed only when type is Localhost");
    } else if (length == 0) {
        model_check_report(checker, at, MODEL_REASON_REQUIRED,
                           "is required when type is Localhost: it names a profile that is loaded "
                           "on the node");
    } else if (strchr(" \t\r\n", name[0]) != NULL || strchr(" \t\r\n", name[length - 1]) != NULL) {
        model_check_report(checker, at, MODEL_REASON_INVALID, "must not begin or end with a space");
    }
}

/* Returns what is wrong with an annotation, or NULL. */
static const char *annotation_problem(const json_t *container, const char *value)
{
    struct model_app_armor annotated;
    const json_t *field = field_at(container, APP_ARMOR_FIELD);
    const struct model_app_armor own = profile_of_field(field);
    if (container == NULL)
        return "the pod has no such container";
    if (value[0] == '\0')
        return NULL;
    if (!profile_of_annotation(value, &annotated) || string_equal(value, APP_ARMOR_LOCAL) ||
        strlen(annotated.name) > POD_APP_ARMOR_BYTES_MAX)
        return "must be runtime/default, unconfined or localhost/PROFILE";
    return field != NULL && (own.is_confined != annotated.is_confined ||
                             !string_equal(own.name, annotated.name))
               ? "must match the container's " APP_ARMOR_FIELD
               : NULL;
}

void model_check_app_armor_annotations(struct model_checker *checker, const json_t *pod,
                                       const struct model_path *path)
{
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations");
    JSON_OBJECT_FOREACH (key, value, field_at(pod, "metadata.annotations")) {
        if (!string_has_prefix(key, MODEL_APP_ARMOR_PREFIX))
            continue;
        const json_t *container = model_pod_container(
            json_object_get(pod, "spec"), bytes_of_string(key + strlen(MODEL_APP_ARMOR_PREFIX)));
        const char *problem = annotation_problem(container, json_text(value));
        if (problem != NULL)
            model_check_ratcheted(checker, MODEL_PATH_MAP_KEY(at, key), MODEL_REASON_INVALID, "%s",
                                  problem);
    }
}

/* Pod Security does not check a write that leaves the spec alone, so it must not change a profile.
 */
void model_check_app_armor_update(struct model_checker *checker, const json_t *before,
                                  const json_t *after)
{
    const struct model_path *at =
        MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, "metadata"), "annotations");
    json_t *sides[] = {field_at(before, "metadata.annotations"),
                       field_at(after, "metadata.annotations")};
    for (size_t i = 0; i < ARRAY_LENGTH(sides); i++)
        JSON_OBJECT_FOREACH (key, value, sides[i]) {
            const json_t *other = json_object_get(sides[1 - i], key);
            if (string_has_prefix(key, MODEL_APP_ARMOR_PREFIX) &&
                (other == NULL || (i == 0 && !json_equal(value, other))))
                model_check_report(checker, MODEL_PATH_MAP_KEY(at, key), MODEL_REASON_FORBIDDEN,
                                   "AppArmor annotations cannot be added, changed or removed");
        }
}
