/* Names the objects of a project so that it fits in beside the others (docs/adr/0092). Each version
 * of a ConfigMap or Secret gets its own immutable object, so that a pod template always means the
 * same contents (docs/adr/0167). */
#include <sodium.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "compose/groups.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/patch.h"
#include "src/cli/output/output.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "src/cli/project/revisions.h"
#include "src/cli/project/up.h"

/* The suffix of a name is random, because a hash would let users who cannot read a Secret guess its
 * values. It has no vowels, so that it forms no words. */
#define SUFFIX_CHARS    8
#define SUFFIX_ALPHABET "bcdfghjklmnpqrstvwxz2456789"

/* The places where the converter refers to another object. */
static const struct reference {
    enum model_kind kind;
    bool is_variable;   /* In an item of the container's `env`, instead of the pod's `volumes`. */
    const char *holder; /* A path in that item. */
    const char *key;
} references[] = {
    {MODEL_KIND_SECRET, true, "valueFrom.secretKeyRef", "name"},
    {MODEL_KIND_SECRET, false, "secret", "secretName"},
    {MODEL_KIND_CONFIGMAP, false, "configMap", "name"},
    {MODEL_KIND_PERSISTENTVOLUMECLAIM, false, "persistentVolumeClaim", "claimName"},
};

typedef void reference_visitor(void *context, const struct model_kind_info *kind, json_t *holder,
                               const char *key);

static void each_reference(const struct up *up, reference_visitor *visit, void *context)
{
    for (size_t i = 0; i < up->services_count; i++) {
        const json_t *pod =
            field_at(compose_pod_template(up->services[i].compose->workload), "spec");
        const json_t *container = json_array_get(field_at(pod, "containers"), 0);
        if (up->services[i].stage == UP_SKIPPED)
            continue;
        for (size_t k = 0; k < ARRAY_LENGTH(references); k++) {
            const struct reference *place = &references[k];
            const json_t *items =
                place->is_variable ? field_at(container, "env") : field_at(pod, "volumes");
            JSON_ARRAY_FOREACH (item, items) {
                json_t *holder = field_at(item, place->holder);
                if (holder != NULL)
                    visit(context, model_kind_info(place->kind), holder, place->key);
            }
        }
    }
    JSON_ARRAY_FOREACH (manifest, up->project.compose->objects) {
        json_t *annotations = field_at(manifest, "metadata.annotations");
        if (route_keys_has_token(manifest) && up_is_route(manifest) && up_is_selected(up, manifest))
            visit(context, model_kind_info(MODEL_KIND_SECRET), annotations,
                  COMPOSE_ANNOTATION_AUTH_SECRET);
    }
}

/* ---- Names that are taken */

/* Returns the object that has the base name of a manifest for a new object, or NULL. */
static const json_t *find_namesake(const json_t *objects, const json_t *manifest)
{
    if (string_equal(compose_base_name(manifest), project_name(manifest)) ||
        project_find(objects, manifest) != NULL)
        return NULL;
    JSON_ARRAY_FOREACH (object, objects)
        if (project_kind(object) == project_kind(manifest) &&
            string_equal(project_name(object), compose_base_name(manifest)))
            return object;
    return NULL;
}

static const json_t *rule_of(const json_t *ingress)
{
    return json_array_get(field_at(ingress, "spec.rules"), 0);
}

static const char *path_of(const json_t *ingress)
{
    return field_text(json_array_get(field_at(rule_of(ingress), "http.paths"), 0), "path");
}

/* Another name would not resolve this conflict. The older Ingress would keep the requests, and a
 * canary of this project would take a share of them. */
static int check_route(const json_t *manifest, const json_t *namesake, struct error *error)
{
    const char *host = field_text(rule_of(manifest), "host");
    const char *owner = project_label(namesake, COMPOSE_LABEL_PROJECT);
    if (host[0] == '\0' || !string_equal(host, field_text(rule_of(namesake), "host")) ||
        !string_equal(path_of(manifest), path_of(namesake)))
        return 0;
    return error_set(error, ERROR_EXISTS,
                     "nothing was changed: ingress %s of %s%s already has the route %s%s; choose "
                     "another host or path",
                     project_name(namesake), owner[0] != '\0' ? "project " : "no project", owner,
                     host, path_of(manifest));
}

/* The user may mean the existing PVC. One of no project may have been restored or adopted for this
 * one. That of a project of 0.4.0 does not say whether its volume has the same `name`. */
static int check_new_claim(const struct up *up, const json_t *manifest, const json_t *namesake,
                           struct error *error)
{
    const char *owner = project_label(namesake, COMPOSE_LABEL_PROJECT);
    if (!project_kind(manifest)->owns_volume_data)
        return 0;
    if (owner[0] == '\0')
        return error_set(error, ERROR_EXISTS,
                         "nothing was changed: the PVC %s belongs to no project; if it has this "
                         "project's data, give it the label " COMPOSE_LABEL_PROJECT
                         "=%s, or else give the volume another `name`",
                         project_name(namesake), up->project.compose->label);
    if (project_annotation(manifest, COMPOSE_ANNOTATION_VOLUME_NAME)[0] == '\0')
        return 0;
    json_auto_t *message = json_sprintf(
        "the PVC %s belongs to project %s, so this project gets the new, empty PVC %s; to use the "
        "existing one, run `shoal down`, delete the new one, and declare the volume `external`",
        project_name(namesake), owner, project_name(manifest));
    output_warning(up->project.cli, json_text(message));
    return 0;
}

int up_name_objects(struct up *up, struct error *error)
{
    json_auto_t *objects = NULL;
    return project_list_namespace(&up->project, &objects, error) < 0
               ? -1
               : up_name_objects_among(up, objects, error);
}

int up_name_objects_among(struct up *up, json_t *objects, struct error *error)
{
    if (compose_project_name_objects(up->project.compose, objects) < 0)
        return error_set(error, ERROR_INVALID, "nothing was changed: the objects cannot be named");
    JSON_ARRAY_FOREACH (manifest, up->project.compose->objects) {
        const json_t *namesake = find_namesake(objects, manifest);
        if (namesake == NULL || !up_is_selected(up, manifest))
            continue;
        if (check_route(manifest, namesake, error) < 0 ||
            check_new_claim(up, manifest, namesake, error) < 0)
            return -1;
    }
    return 0;
}

/* ---- Versions */

static bool has_same_field(const json_t *a, const json_t *b, const char *key)
{
    const json_t *left = json_object_get(a, key), *right = json_object_get(b, key);
    return json_object_size(left) + json_object_size(right) == 0 || json_equal(left, right);
}

static bool is_version_of(const json_t *live, const json_t *manifest)
{
    const char *base = project_name(manifest), *name = project_name(live);
    return project_kind(live) == project_kind(manifest) && field_true(live, "immutable") &&
           field_at(live, "metadata.deletionTimestamp") == NULL &&
           strlen(name) == strlen(base) + 1 + SUFFIX_CHARS && string_has_prefix(name, base) &&
           has_same_field(live, manifest, "data") && has_same_field(live, manifest, "binaryData");
}

/* Returns a new string: the name of the object with these contents, or else an unused name. */
static json_t *choose_name(const json_t *manifest, const json_t *existing)
{
    char suffix[SUFFIX_CHARS + 1] = "";
    JSON_ARRAY_FOREACH (item, existing)
        if (is_version_of(item, manifest))
            return json_string(project_name(item));
    ASSERT(sodium_init() >= 0);
    for (size_t i = 0; i < SUFFIX_CHARS; i++)
        suffix[i] = SUFFIX_ALPHABET[randombytes_uniform(sizeof(SUFFIX_ALPHABET) - 1)];
    return json_sprintf("%s-%s", project_name(manifest), suffix);
}

struct renaming {
    const json_t *manifest;
    json_t *name;
    bool is_used;
};

static void rename_reference(void *context, const struct model_kind_info *kind, json_t *holder,
                             const char *key)
{
    struct renaming *renaming = context;
    if (kind != project_kind(renaming->manifest) ||
        !string_equal(json_text(json_object_get(holder, key)), project_name(renaming->manifest)))
        return;
    json_object_set(holder, key, renaming->name);
    renaming->is_used = true;
}

int up_name_configs(struct up *up, struct error *error)
{
    json_t *manifests = up->project.compose->objects, *existing = NULL;
    int result = 0;
    for (size_t i = json_array_size(manifests); i-- > 0 && result == 0;) {
        json_t *manifest = json_array_get(manifests, i);
        /* The names in the template take the place of the checksum. */
        json_object_del(field_at(compose_pod_template(manifest), "metadata.annotations"),
                        COMPOSE_ANNOTATION_CHECKSUM);
        if (!project_kind(manifest)->holds_data)
            continue;
        if (existing == NULL)
            result = project_list_configs(&up->project, &existing, error);
        struct renaming renaming = {.manifest = manifest, .name = choose_name(manifest, existing)};
        each_reference(up, rename_reference, &renaming);
        json_object_set_new(json_object_get(manifest, "metadata"), "name", renaming.name);
        json_object_set_new(manifest, "immutable", json_true());
        if (!renaming.is_used)
            json_array_remove(manifests, i);
    }
    json_decref(existing);
    return result;
}

/* ---- Checking and reserving */

struct reference_check {
    const struct project *project;
    const json_t *reservation; /* A patch for the project's own versions, or NULL. */
    struct error *error;
    int result;
};

static void check_reference(void *context, const struct model_kind_info *kind, json_t *holder,
                            const char *key)
{
    struct reference_check *check = context;
    const char *name = json_text(json_object_get(holder, key));
    json_auto_t *live = NULL;
    if (check->result == 0)
        check->result = resource_get(check->project->client, kind, check->project->namespace_name,
                                     name, &live, check->error);
    if (field_at(live, "metadata.deletionTimestamp") != NULL)
        check->result =
            error_set(check->error, ERROR_NOT_FOUND, "%s %s is being deleted", kind->name, name);
    if (check->result == 0 && check->reservation != NULL && field_true(live, "immutable") &&
        string_equal(project_label(live, COMPOSE_LABEL_PROJECT), check->project->compose->label))
        check->result = project_write(check->project, "PATCH", live, PATCH_MERGE,
                                      check->reservation, check->error);
}

int up_check_references(const struct up *up, struct error *error)
{
    struct reference_check check = {.project = &up->project, .error = error};
    each_reference(up, check_reference, &check);
    return check.result;
}

static void check_external_claim(void *context, const struct model_kind_info *kind, json_t *holder,
                                 const char *key)
{
    struct reference_check *check = context;
    json_auto_t *wanted =
        json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", kind->api_version, "kind", kind->name,
                  "metadata", "name", json_text(json_object_get(holder, key)));
    if (kind->owns_volume_data && project_find(check->project->compose->objects, wanted) == NULL)
        check_reference(context, kind, holder, key);
}

int up_check_external_volumes(const struct up *up, struct error *error)
{
    struct reference_check check = {.project = &up->project, .error = error};
    each_reference(up, check_external_claim, &check);
    return check.result == 0 ? 0
                             : error_prefix(error, "nothing was changed: create the PVC of each "
                                                   "external volume, or remove its `external`");
}

/* `up` has the manifests, so its applies do the writing. They also create a version again that was
 * collected during the builds. */
int up_reserve_configs(const struct up *up, long revision, struct error *error)
{
    json_auto_t *reservation = json_pack("{s:{s:{s:o}}}", "metadata", "annotations",
                                         HISTORY_ANNOTATION_USED_BY, json_sprintf("%ld", revision));
    struct reference_check check = {
        .project = &up->project, .reservation = reservation, .error = error};
    JSON_ARRAY_FOREACH (manifest, up->project.compose->objects) {
        if (project_kind(manifest)->holds_data)
            json_object_update_recursive(manifest, reservation);
    }
    if (up->is_rollback)
        each_reference(up, check_reference, &check);
    return check.result;
}
