/* Adds and removes the server-computed fields that distinguish a presented object from the stored
 * one. */
#include "base/array.h"
#include "base/json_foreach.h"
#include "model/encoding/json_field.h"
#include "src/api/kinds/kinds.h"

/* The JSON objects to which the server adds its own keys. */
static const char *const maps[] = {"spec", "metadata.annotations"};
static const char *const identity[] = {"uid", "resourceVersion", "creationTimestamp"};

struct versions {
    json_t *shown, *stored; /* NULL if the object does not exist. */
};

/* Returns the object as clients see it and as it is stored. Both are NULL if the two never differ
 * for this kind. */
static struct versions read_versions(struct api *api, const struct resource_path *path)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (api_kind(path->kind)->find == NULL || path->name == NULL ||
        !model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                      path->name))
        return (struct versions){.shown = NULL};
    return (struct versions){object_find(api, path),
                             object_stored(api, model_key_format(&key, text))};
}

static void release(const struct versions *versions)
{
    json_decref(versions->shown);
    json_decref(versions->stored);
}

/* If the field in `json` equals its value in `shown`, replaces it with the value in `stored`, or
 * removes it if there is none. */
static void translate(json_t *json, const json_t *shown, const json_t *stored, const char *name)
{
    const json_t *given = json_object_get(json, name);
    json_t *ours = json_object_get(stored, name);
    if (given == NULL || !json_equal(given, json_object_get(shown, name)))
        return;
    if (ours != NULL)
        json_object_set(json, name, ours);
    else
        json_object_del(json, name);
}

void computed_fields_remove(struct api *api, const struct resource_path *path, json_t *json)
{
    const struct versions versions = read_versions(api, path);
    for (size_t i = 0; i < ARRAY_LENGTH(maps); i++) {
        json_t *map = field_at(json, maps[i]), *value = NULL;
        const char *name = NULL;
        void *next = NULL;
        json_object_foreach_safe(map, next, name, value)
        {
            translate(map, field_at(versions.shown, maps[i]), field_at(versions.stored, maps[i]),
                      name);
        }
    }
    for (size_t i = 0; i < 2; i++)
        translate(json_object_get(json, "metadata"), json_object_get(versions.shown, "metadata"),
                  json_object_get(versions.stored, "metadata"), identity[i]);
    release(&versions);
}

void computed_fields_add(struct api *api, const struct resource_path *path, json_t *json)
{
    const struct versions versions = read_versions(api, path);
    json_t *metadata = json_object_get(json, "metadata");
    for (size_t i = 0; i < ARRAY_LENGTH(maps) && versions.stored != NULL; i++) {
        json_t *map = field_at(json, maps[i]);
        const json_t *stored = field_at(versions.stored, maps[i]);
        if (map == NULL && i > 0 && json_object_size(field_at(versions.shown, maps[i])) > 0) {
            map = json_object();
            json_object_set_new(metadata, "annotations", map);
        }
        JSON_OBJECT_FOREACH (name, value, field_at(versions.shown, maps[i])) {
            if (json_object_get(stored, name) == NULL && json_object_get(map, name) == NULL)
                json_object_set(map, name, value);
        }
    }
    for (size_t i = 0; i < ARRAY_LENGTH(identity) && versions.stored != NULL; i++) {
        json_t *value = json_object_get(json_object_get(versions.shown, "metadata"), identity[i]);
        if (value != NULL)
            json_object_set(metadata, identity[i], value);
    }
    if (versions.stored != NULL && field_at(versions.shown, "metadata.generation") == NULL)
        json_object_del(metadata, "generation");
    if (versions.stored != NULL && json_object_get(versions.shown, "status") != NULL)
        json_object_set(json, "status", json_object_get(versions.shown, "status"));
    release(&versions);
}
