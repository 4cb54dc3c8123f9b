#include "model/custom/review.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "src/model/custom/structural.h"
#include "src/model/schema/tables.h"

#define GROUP "apiextensions.k8s.io/"

static const char *review_version(const struct model_definition *definition)
{
    const json_t *names = field_at(definition->spec, "conversion.webhook.conversionReviewVersions");
    JSON_ARRAY_FOREACH (name, names) {
        if (string_equal(json_text(name), "v1"))
            break;
        if (string_equal(json_text(name), "v1beta1"))
            return GROUP "v1beta1";
    }
    return GROUP "v1";
}

json_t *model_review_request(const struct model_definition *definition, const char *api_version,
                             const char *uid, const json_t *objects)
{
    json_t *sent = model_json_require(json_array());
    JSON_ARRAY_FOREACH (item, objects) {
        json_t *object = model_json_require(json_copy(item));
        json_object_del(object, "shoal");
        model_json_push(sent, object);
    }
    return model_json_require(json_pack("{s:s, s:s, s:{s:s, s:s, s:o}}", "kind", "ConversionReview",
                                        "apiVersion", review_version(definition), "request", "uid",
                                        uid, "desiredAPIVersion", api_version, "objects", sent));
}

static int expect(const json_t *response, const char *path, const char *expected,
                  struct error *error)
{
    if (string_equal(field_text(response, path), expected))
        return 0;
    return error_set(error, ERROR_INVALID, "expected %s \"%s\" in the response, got \"%.253s\"",
                     path, expected, field_text(response, path));
}

/* Takes the labels or the annotations from `converted`, if they are valid. */
static int take_map(json_t *metadata, const json_t *converted, const char *name,
                    struct error *error)
{
    json_t *given = json_object_get(converted, name);
    struct model_issues issues = {.items = NULL};
    struct model_checker checker;
    int result = 0;
    if (given == NULL || json_is_null(given) ||
        (json_is_object(given) && json_object_size(given) == 0)) {
        json_object_del(metadata, name);
        return 0;
    }
    if (json_equal(given, json_object_get(metadata, name)))
        return 0;
    model_checker_init(&checker, NULL, NULL, 0, &issues);
    json_object_set_new(
        metadata, name,
        model_check_field(&checker, model_schema_find(&model_schema_object_meta, name), given,
                          MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, "metadata"), name)));
    for (size_t i = 0; i < issues.count && result == 0; i++)
        if (!issues.items[i].warning)
            result = error_set(error, ERROR_INVALID, "invalid %s in the response: %s",
                               issues.items[i].path, issues.items[i].message);
    model_issues_fini(&issues);
    return result;
}

/* Validates a converted object, and restores in place what the webhook may not change. */
static int accept_object(const json_t *original, const char *api_version, json_t *converted,
                         struct error *error)
{
    static const char *const fixed[] = {"kind", "metadata.name", "metadata.namespace",
                                        "metadata.uid"};
    const json_t *given = json_object_get(converted, "metadata");
    if (expect(converted, "apiVersion", api_version, error) < 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LENGTH(fixed); i++)
        if (expect(converted, fixed[i], field_text(original, fixed[i]), error) < 0)
            return -1;
    json_t *metadata = model_json_copy(json_object_get(original, "metadata"));
    int result = take_map(metadata, given, "labels", error);
    if (result == 0)
        result = take_map(metadata, given, "annotations", error);
    json_object_set_new(converted, "metadata", metadata);
    json_object_del(converted, "shoal");
    json_object_set_new(converted, "shoal", model_json_copy(json_object_get(original, "shoal")));
    return result;
}

static int check_envelope(const json_t *request, const json_t *response, struct error *error)
{
    const char *message = field_text(response, "response.result.message");
    const size_t count = json_array_size(field_at(response, "response.convertedObjects"));
    const size_t expected_count = json_array_size(field_at(request, "request.objects"));
    /* Version v1beta1 does not require a webhook to repeat these fields. */
    if (string_equal(field_text(request, "apiVersion"), GROUP "v1") &&
        (expect(response, "apiVersion", GROUP "v1", error) < 0 ||
         expect(response, "kind", "ConversionReview", error) < 0 ||
         expect(response, "response.uid", field_text(request, "request.uid"), error) < 0))
        return -1;
    if (expect(response, "response.result.status", "Success", error) < 0)
        return message[0] != '\0' ? error_set(error, ERROR_INVALID, "%s", message) : -1;
    if (count != expected_count)
        return error_set(error, ERROR_INVALID, "returned %zu objects, expected %zu", count,
                         expected_count);
    return 0;
}

json_t *model_review_result(const json_t *request, const json_t *objects, const json_t *response,
                            struct error *error)
{
    json_t *converted = field_at(response, "response.convertedObjects");
    int result = check_envelope(request, response, error);
    for (size_t i = 0; i < json_array_size(objects) && result == 0; i++)
        result = accept_object(json_array_get(objects, i),
                               field_text(request, "request.desiredAPIVersion"),
                               json_array_get(converted, i), error);
    return result == 0 ? json_incref(converted) : NULL;
}
