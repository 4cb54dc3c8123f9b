/* Validates valueFrom, envFrom, and downward API and projected volumes, following the Kubernetes
 * rules. */
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "model/pod/downward_api.h"
#include "model/pod/huge_pages.h"
#include "model/units/quantity.h"
#include "model/validation/suggest.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"
#include "src/model/validation/formats.h"

/* Reports an error unless exactly one of the NULL-terminated `names` is set. `if_none` are
 * the causes for the API if none is. */
static void check_one(struct model_checker *checker, const json_t *object,
                      const struct model_path *path, const char *const *names, const char *what,
                      const struct model_cause *if_none)
{
    size_t count = 0;
    for (const char *const *name = names; *name != NULL; name++)
        count += json_object_get(object, *name) != NULL;
    if (count == 0 && model_check_has_no_errors(checker))
        model_check_report_as(checker, if_none, path, MODEL_REASON_INVALID,
                              "must specify %s, such as %s", what, names[0]);
    else if (count > 1)
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "must have exactly one source, not %zu", count);
}

/* --- fieldRef --- */

/* Returns true for a path such as metadata.labels['key']. */
static bool is_subscripted(const char *text, const char *map, enum model_format format)
{
    size_t map_count = strlen(map), count = strlen(text);
    if (strncmp(text, map, map_count) != 0 || !string_has_prefix(text + map_count, "['") ||
        count < map_count + 5 || !string_equal(text + count - 2, "']"))
        return false;
    MEM_AUTO char *key = mem_strndup(text + map_count + 2, count - map_count - 4);
    return model_format_fits(format, key);
}

/* Checks that a fieldRef's path is in the NULL-terminated `allowed`. Errors suggest `example`. */
static void check_field_ref(struct model_checker *checker, const json_t *owner,
                            const struct model_path *owner_path, const char *const *allowed,
                            const char *example)
{
    const json_t *object = json_object_get(owner, "fieldRef");
    const struct model_path *path = MODEL_PATH_KEY(owner_path, "fieldRef");
    const char *version = model_json_text(object, "apiVersion");
    if (version != NULL && !string_equal(version, "v1"))
        model_check_report(checker, MODEL_PATH_KEY(path, "apiVersion"), MODEL_REASON_NOT_SUPPORTED,
                           "unsupported value '%.*s': must be v1", MODEL_SHOWN_CHARS_MAX, version);
    const char *text = model_json_text(object, "fieldPath");
    if (text == NULL || is_subscripted(text, "metadata.labels", MODEL_FORMAT_QUALIFIED) ||
        is_subscripted(text, "metadata.annotations", MODEL_FORMAT_ANNOTATION))
        return;
    struct model_nearest nearest;
    model_nearest_init(&nearest, text);
    for (; *allowed != NULL; allowed++) {
        if (string_equal(*allowed, text))
            return;
        model_nearest_offer(&nearest, *allowed);
    }
    const struct model_path *at = MODEL_PATH_KEY(path, "fieldPath");
    if (nearest.best != NULL)
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "unsupported field path '%.*s'; did you mean %s?", MODEL_SHOWN_CHARS_MAX,
                           text, nearest.best);
    else
        model_check_report(checker, at, MODEL_REASON_INVALID,
                           "unsupported field path '%.*s'; use a path such as %s",
                           MODEL_SHOWN_CHARS_MAX, text, example);
}

/* --- resourceFieldRef --- */

void model_check_amount_ref(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    const char *resource = model_json_text(object, "resource");
    const char *divisor = model_json_text(object, "divisor");
    size_t index = 0;
    uint64_t whole = 0;
    if (resource == NULL)
        return;
    while (model_amount_names[index] != NULL && !string_equal(model_amount_names[index], resource))
        index++;
    if (model_amount_names[index] == NULL && model_huge_page_bytes_of_amount(resource) == 0) {
        model_check_report(checker, MODEL_PATH_KEY(path, "resource"), MODEL_REASON_NOT_SUPPORTED,
                           "unsupported value '%.*s': must be a limit or request of cpu, memory or "
                           "ephemeral-storage, such as limits.memory",
                           MODEL_SHOWN_CHARS_MAX, resource);
        return;
    }
    if (divisor == NULL || strstr(resource, "cpu") != NULL)
        return;
    char canonical[MODEL_QUANTITY_TEXT_BYTES_MAX];
    if (model_quantity_parse_whole(divisor, &whole) == MODEL_QUANTITY_OK)
        model_json_put(object, "divisor",
                       json_string(model_quantity_format_whole(whole, canonical)));
    else
        model_check_report(checker, MODEL_PATH_KEY(path, "divisor"), MODEL_REASON_INVALID,
                           "'%s' is less than one byte; use a value such as 1Mi", divisor);
}

static void check_owner(struct model_checker *checker, const json_t *source,
                        const json_t *containers, const struct model_path *path)
{
    const char *name =
        model_json_text(json_object_get(source, "resourceFieldRef"), "containerName");
    if (name != NULL && json_object_get(containers, name) == NULL)
        model_check_report(
            checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "resourceFieldRef"), "containerName"),
            MODEL_REASON_INVALID, "this pod has no container named '%s'", name);
}

static void check_file_owners(struct model_checker *checker, const json_t *owner,
                              const json_t *containers, const struct model_path *path)
{
    const json_t *items = json_object_get(json_object_get(owner, "downwardAPI"), "items");
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "downwardAPI"), "items");
    for (size_t i = 0; i < json_array_size(items); i++)
        check_owner(checker, json_array_get(items, i), containers, MODEL_PATH_INDEX(at, i));
}

static void check_env_owners(struct model_checker *checker, const json_t *list,
                             const json_t *containers, const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *env = json_object_get(json_array_get(list, i), "env");
        const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), "env");
        for (size_t j = 0; j < json_array_size(env); j++)
            check_owner(checker, json_object_get(json_array_get(env, j), "valueFrom"), containers,
                        MODEL_PATH_KEY(MODEL_PATH_INDEX(at, j), "valueFrom"));
    }
}

void model_check_amount_owners(struct model_checker *checker, const json_t *spec,
                               const json_t *containers, const struct model_path *path)
{
    const json_t *volumes = json_object_get(spec, "volumes");
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const json_t *volume = json_array_get(volumes, i);
        const struct model_path *at = MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "volumes"), i);
        const json_t *sources = json_object_get(json_object_get(volume, "projected"), "sources");
        const struct model_path *projected =
            MODEL_PATH_KEY(MODEL_PATH_KEY(at, "projected"), "sources");
        check_file_owners(checker, volume, containers, at);
        for (size_t j = 0; j < json_array_size(sources); j++)
            check_file_owners(checker, json_array_get(sources, j), containers,
                              MODEL_PATH_INDEX(projected, j));
    }
    check_env_owners(checker, json_object_get(spec, "initContainers"), containers,
                     MODEL_PATH_KEY(path, "initContainers"));
    check_env_owners(checker, json_object_get(spec, "containers"), containers,
                     MODEL_PATH_KEY(path, "containers"));
}

/* --- variables --- */

void model_check_env_from(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    static const char *const sources[] = {"configMapRef", "secretRef", NULL};
    check_one(checker, object, path, sources, "a source",
              MODEL_CAUSES(MODEL_AT("../", INVALID, NULL)));
}

void model_check_env_source(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    static const char *const sources[] = {"fieldRef", "resourceFieldRef", "configMapKeyRef",
                                          "secretKeyRef", NULL};
    static const char *const facts[] = {"metadata.name",
                                        "metadata.namespace",
                                        "metadata.uid",
                                        "spec.nodeName",
                                        "status.podIP",
                                        "status.hostIP",
                                        "status.podIPs",
                                        "status.hostIPs",
                                        "spec.serviceAccountName",
                                        NULL};
    check_one(checker, object, path, sources, "a source", MODEL_CAUSES(MODEL_AS(INVALID)));
    check_field_ref(checker, object, path, facts, "status.podIP");
}

/* --- files --- */

void model_check_downward_api_file(struct model_checker *checker, json_t *object,
                                   const struct model_path *path)
{
    static const char *const sources[] = {"fieldRef", "resourceFieldRef", NULL};
    static const char *const facts[] = {"metadata.name",   "metadata.namespace",   "metadata.uid",
                                        "metadata.labels", "metadata.annotations", NULL};
    const json_t *amount = json_object_get(object, "resourceFieldRef");
    check_one(checker, object, path, sources, "the file's content",
              MODEL_CAUSES(MODEL_AS(REQUIRED)));
    check_field_ref(checker, object, path, facts, "metadata.labels");
    if (amount != NULL && json_object_get(amount, "containerName") == NULL &&
        model_check_has_no_errors(checker))
        model_check_report(
            checker, MODEL_PATH_KEY(MODEL_PATH_KEY(path, "resourceFieldRef"), "containerName"),
            MODEL_REASON_REQUIRED, "is required in volumes");
}

void model_check_projection(struct model_checker *checker, json_t *object,
                            const struct model_path *path)
{
    static const char *const sources[] = {"secret", "configMap", "downwardAPI",
                                          "serviceAccountToken", NULL};
    if (json_object_size(object) == 0)
        model_check_dubious(checker, path, MODEL_REASON_INVALID,
                            "must specify a source, such as secret");
    else
        check_one(checker, object, path, sources, "a source", MODEL_CAUSES(MODEL_AS(INVALID)));
}
