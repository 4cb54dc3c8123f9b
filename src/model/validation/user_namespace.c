/* Validates pods that run in a user namespace (hostUsers: false). */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/pod/volume_type.h"
#include "src/model/encoding/json/json.h"
#include "src/model/schema/tables.h"
#include "src/model/validation/checker.h"

#define USERS_COUNT 65536

static void check_id(struct model_checker *checker, const json_t *security, const char *name,
                     const struct model_path *path)
{
    if (json_integer_value(json_object_get(security, name)) >= USERS_COUNT)
        model_check_report(checker, MODEL_PATH_KEY(path, name), MODEL_REASON_INVALID,
                           "must be less than %d when hostUsers is false", USERS_COUNT);
}

static void check_pod_ids(struct model_checker *checker, const json_t *security,
                          const struct model_path *path)
{
    const json_t *groups = json_object_get(security, "supplementalGroups");
    check_id(checker, security, "runAsUser", path);
    check_id(checker, security, "runAsGroup", path);
    check_id(checker, security, "fsGroup", path);
    for (size_t i = 0; i < json_array_size(groups); i++)
        if (json_integer_value(json_array_get(groups, i)) >= USERS_COUNT)
            model_check_report(
                checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "supplementalGroups"), i),
                MODEL_REASON_INVALID, "must be less than %d when hostUsers is false", USERS_COUNT);
}

/* Rejects Bidirectional mounts, because the kernel does not propagate mounts out of a user
 * namespace (mount_namespaces(7)). */
static void check_propagation(struct model_checker *checker, const json_t *container,
                              const struct model_path *path)
{
    const json_t *mounts = json_object_get(container, "volumeMounts");
    const struct model_path *at = MODEL_PATH_KEY(path, "volumeMounts");
    for (size_t i = 0; i < json_array_size(mounts); i++) {
        const char *propagation = model_json_text(json_array_get(mounts, i), "mountPropagation");
        if (propagation != NULL && string_equal(propagation, "Bidirectional"))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(at, i), "mountPropagation"),
                               MODEL_REASON_FORBIDDEN,
                               "cannot be Bidirectional when hostUsers is false: mounts do not "
                               "propagate out of a user namespace");
    }
}

static void check_containers(struct model_checker *checker, const json_t *list,
                             const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const struct model_path *item = MODEL_PATH_INDEX(path, i);
        check_propagation(checker, json_array_get(list, i), item);
        const json_t *security = json_object_get(json_array_get(list, i), "securityContext");
        check_id(checker, security, "runAsUser", MODEL_PATH_KEY(item, "securityContext"));
        check_id(checker, security, "runAsGroup", MODEL_PATH_KEY(item, "securityContext"));
    }
}

void model_check_user_namespace(struct model_checker *checker, const json_t *spec,
                                const struct model_path *path)
{
    static const char *const of_host[] = {"hostNetwork", "hostPID", "hostIPC"};
    if (!json_is_false(json_object_get(spec, "hostUsers")))
        return;
    for (size_t i = 0; i < ARRAY_LENGTH(of_host); i++)
        if (json_is_true(json_object_get(spec, of_host[i])))
            model_check_report(checker, MODEL_PATH_KEY(path, of_host[i]), MODEL_REASON_FORBIDDEN,
                               "cannot be true when hostUsers is false");
    const json_t *volumes = json_object_get(spec, "volumes");
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const struct model_volume_type *type =
            model_volume_remote_type_of(json_array_get(volumes, i));
        if (type != NULL)
            model_check_report(checker, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "volumes"), i),
                               MODEL_REASON_FORBIDDEN,
                               "%s volumes are not allowed when hostUsers is false: %s does not "
                               "support ID mapping",
                               type->title, type->title);
    }
    check_pod_ids(checker, json_object_get(spec, "securityContext"),
                  MODEL_PATH_KEY(path, "securityContext"));
    check_containers(checker, json_object_get(spec, "initContainers"),
                     MODEL_PATH_KEY(path, "initContainers"));
    check_containers(checker, json_object_get(spec, "containers"),
                     MODEL_PATH_KEY(path, "containers"));
}
