/* The metadata of objects that exist without being stored. */
#include <string.h>

#include "api/host/keys.h"
#include "base/hash.h"
#include "model/encoding/json_field.h"
#include "model/object/namespace.h"
#include "shoal/quarantine.h"
#include "src/api/kinds/implicit.h"
#include "src/api/request/request.h"

bool implicit_key_of(const struct resource_path *path, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    if (path->name == NULL ||
        !model_key_of(&key, path->kind, path->kind->namespaced ? path->namespace_name : "",
                      path->name))
        return false;
    model_key_format(&key, text);
    return true;
}

bool implicit_find_stored(struct api *api, const struct resource_path *path,
                          struct store_object *ret_object)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    return implicit_key_of(path, key) && core_raw_object(api->host.core, key, ret_object);
}

/* Returns the time at which the cluster's CA was created, on which all nodes agree, or 0. */
static wall_ms_t cluster_created_wall_ms(struct api *api)
{
    struct wire_ring_key key;
    if (!api->host.keys->find(api->host.context, WIRE_KEY_PURPOSE_AUTHORITY, 0, &key))
        return 0;
    wall_ms_t created_wall_ms = key.created_wall_ms;
    explicit_bzero(&key, sizeof(key));
    return created_wall_ms;
}

static json_t *derive_uid(const char *name, const void *seed, size_t seed_bytes)
{
    char text[MODEL_UID_TEXT_BYTES];
    uint8_t uid[16];
    for (uint64_t i = 0; i < 2; i++) {
        uint64_t hash = hash64_string(name, hash64(seed, seed_bytes, i));
        memcpy(uid + sizeof(hash) * i, &hash, sizeof(hash));
    }
    return json_string(model_uid_format(uid, text));
}

json_t *implicit_cluster_metadata(struct api *api, const char *name)
{
    const char *cluster_id = api->host.cluster_id;
    json_t *metadata =
        json_pack("{s:s, s:o, s:s}", "name", name, "uid",
                  derive_uid(name, cluster_id, strlen(cluster_id)), "resourceVersion", "1");
    field_set_time(metadata, "creationTimestamp", cluster_created_wall_ms(api));
    return metadata;
}

json_t *implicit_namespace_metadata(struct api *api, const char *name)
{
    json_t *metadata = implicit_cluster_metadata(api, name);
    json_object_set_new(metadata, "labels",
                        json_pack("{s:s}", "kubernetes.io/metadata.name", name));
    return metadata;
}

json_t *implicit_metadata(struct api *api, const struct resource_path *path)
{
    const struct resource_path parent = {.kind = &model_kind_namespace,
                                         .name = path->namespace_name};
    struct store_object namespace = {.created_wall_ms = 0};
    char key[MODEL_KEY_TEXT_BYTES_MAX] = "";
    /* A built-in namespace is older than its stored object, if it has one. */
    bool stored =
        !namespace_is_builtin(parent.name) && implicit_find_stored(api, &parent, &namespace);
    (void)implicit_key_of(path, key);
    json_t *metadata = json_pack(
        "{s:s, s:s, s:o, s:s}", "name", path->name, "namespace", path->namespace_name, "uid",
        derive_uid(key, namespace.uid, sizeof(namespace.uid)), "resourceVersion", "1");
    field_set_time(metadata, "creationTimestamp",
                   stored ? namespace.created_wall_ms : cluster_created_wall_ms(api));
    return metadata;
}
