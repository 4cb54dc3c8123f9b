#include "src/cli/project/networks/route_keys.h"

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/decode/ingress.h"
#include "model/encoding/json_field.h"

#define AUTH_TYPE MODEL_INGRESS_ANNOTATION "auth-type"

static const char *const credentials[] = {AUTH_TYPE, COMPOSE_ANNOTATION_AUTH_SECRET};

static json_t *annotation_of(const json_t *object, const char *key)
{
    return json_object_get(field_at(object, "metadata.annotations"), key);
}

/* Among a project's objects, only the Ingress of a route has rules: one, with one path. A canary
 * has no keys of its own. */
static const json_t *rule_of(const json_t *object)
{
    const bool is_route = annotation_of(object, MODEL_INGRESS_ANNOTATION "canary") == NULL;
    return is_route ? json_array_get(field_at(object, "spec.rules"), 0) : NULL;
}

static const char *path_of(const json_t *rule)
{
    return field_text(json_array_get(field_at(rule, "http.paths"), 0), "path");
}

/* Prefers the manifest's own Ingress. Another one covers a model that is being restored. */
static const json_t *find_protected(const json_t *live, const json_t *manifest)
{
    const json_t *rule = rule_of(manifest), *found = NULL;
    JSON_ARRAY_FOREACH (object, live) {
        const json_t *other = rule_of(object);
        if (rule != NULL && other != NULL &&
            annotation_of(object, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL &&
            string_equal(field_text(rule, "host"), field_text(other, "host")) &&
            string_equal(path_of(rule), path_of(other)) &&
            (found == NULL || string_equal(field_text(object, "metadata.name"),
                                           field_text(manifest, "metadata.name"))))
            found = object;
    }
    return found;
}

/* The history covers a token that was replaced before its route was removed or opened. */
static const json_t *find_latest(const json_t *states, const json_t *manifest)
{
    const bool is_protected = annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL;
    JSON_ARRAY_FOREACH (objects, states) {
        const json_t *found = find_protected(objects, manifest);
        if (found != NULL || !is_protected)
            return found;
    }
    return NULL;
}

bool route_keys_keep(json_t *manifests, const json_t *states)
{
    bool has_changed = false;
    JSON_ARRAY_FOREACH (manifest, manifests) {
        const json_t *latest = find_latest(states, manifest);
        for (size_t i = 0; i < ARRAY_LENGTH(credentials) && latest != NULL; i++) {
            json_t *value = annotation_of(latest, credentials[i]);
            json_auto_t *patch =
                json_pack("{s:{s:{s:O*}}}", "metadata", "annotations", credentials[i], value);
            has_changed =
                has_changed || !json_equal(value, annotation_of(manifest, credentials[i]));
            json_object_update_recursive(manifest, patch);
        }
    }
    return has_changed;
}

bool route_keys_has_token(const json_t *manifest)
{
    return annotation_of(manifest, COMPOSE_ANNOTATION_AUTH_SECRET) != NULL &&
           !string_equal(json_text(annotation_of(manifest, AUTH_TYPE)), MODEL_AUTH_TYPE_KEYS);
}
