#include "src/features/backups/cli/restore_keys.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "compose/project.h"
#include "model/encoding/json_field.h"
#include "model/object/api_key.h"
#include "src/cli/client/resource.h"
#include "src/cli/project/networks/replaced_tokens.h"
#include "src/cli/project/networks/token_records.h"
#include "src/cli/project/project.h"

static bool is_secret(const struct backup_object *object)
{
    return model_kind_info(object->key.kind) == &model_kind_secret;
}

static const char *auth_secret_of(const json_t *ingress)
{
    return project_annotation(ingress, COMPOSE_ANNOTATION_AUTH_SECRET);
}

/* ---- API keys */

/* Returns the dot between the group and the key's name, or NULL if the object is not a key. */
static const char *find_key_dot(const struct backup_object *object)
{
    return is_secret(object) &&
                   string_equal(field_text(object->json, "type"), MODEL_API_KEY_SECRET_TYPE)
               ? strrchr(object->key.name, '.')
               : NULL;
}

/* Returns true if this cluster has never managed the key: the backup is another cluster's, and no
 * Ingress uses the group. An earlier run would have restored those after the keys. */
static bool is_new_to_cluster(const struct restore *restore, const struct backup_object *object)
{
    const char *cluster = restore->objects->cluster;
    json_auto_t *servers = NULL, *ingresses = NULL;
    if (cluster[0] == '\0' ||
        client_get(restore->client, "/shoal/v1/servers", &servers, &ERROR_INIT) < 0 ||
        string_has_prefix(field_text(servers, "clusterId"), cluster) ||
        resource_list(restore->client, &model_kind_ingress, object->key.namespace_name, &ingresses,
                      &ERROR_INIT) < 0)
        return false;
    JSON_ARRAY_FOREACH (ingress, ingresses) {
        const char *group = auth_secret_of(ingress), *slash = strchr(group, '/');
        if (model_api_key_name(slash != NULL ? slash + 1 : group, object->key.name) != NULL)
            return false;
    }
    return true;
}

/* Returns why the live API key must stay, or NULL if it has the value of the backup. A restore has
 * read only the metadata of that Secret so far. */
static const char *why_keep_live_key(const struct restore *restore,
                                     const struct backup_object *object)
{
    struct error error = ERROR_INIT;
    json_auto_t *live = NULL;
    if (resource_get(restore->client, &model_kind_secret, object->key.namespace_name,
                     object->key.name, &live, &error) < 0)
        return cli_keep(restore->cli,
                        "the API key may have been replaced, and cannot be read (%s); try again, "
                        "or revoke it and name it to restore it",
                        error.message);
    return json_equal(field_at(object->json, "data"), field_at(live, "data"))
               ? NULL
               : "the API key has been replaced; revoke the new one first, and name it to restore "
                 "it";
}

/* ---- Tokens */

bool restore_keys_is_record(const struct backup_object *object)
{
    return is_secret(object) && string_has_prefix(object->key.name, TOKEN_RECORD_PREFIX);
}

/* The Secrets of a project are immutable, so the same name means the same token. */
static bool changes_token(const struct backup_object *object, const json_t *current)
{
    return model_kind_info(object->key.kind) == &model_kind_ingress &&
           project_label(object->json, COMPOSE_LABEL_PROJECT)[0] != '\0' &&
           route_keys_has_token(object->json) &&
           !string_equal(auth_secret_of(object->json), auth_secret_of(current));
}

/* The Secret may have been selected too, or else it is in the cluster. Without it, a later restore
 * of the Secret alone would make a token valid that was never checked. */
static int check_token(const struct restore *restore, const struct backup_object *route,
                       struct error *error)
{
    const char *name = auth_secret_of(route->json), *namespace_name = route->key.namespace_name;
    const struct project project = {.client = restore->client, .namespace_name = namespace_name};
    json_auto_t *secret = NULL;
    for (size_t i = 0; i < restore->objects->count && secret == NULL; i++) {
        const struct backup_object *object = &restore->objects->items[i];
        if (is_secret(object) && !object->is_sealed && string_equal(object->key.name, name) &&
            string_equal(object->key.namespace_name, namespace_name))
            secret = json_incref(object->json);
    }
    if (secret == NULL &&
        resource_get(restore->client, &model_kind_secret, namespace_name, name, &secret, error) < 0)
        return error_prefix(error, "its token cannot be checked; restore it with secret/%s", name);
    return route_keys_check_secret(&project, route->json, secret, error);
}

/* ---- Both */

const char *restore_keys_why_skip(const struct restore *restore, const struct backup_object *object,
                                  const json_t *current)
{
    struct error error = ERROR_INIT;
    if (changes_token(object, current) && check_token(restore, object, &error) < 0)
        return cli_keep(restore->cli, "%s", error.message);
    if (current == NULL && !object->is_named && find_key_dot(object) != NULL &&
        !is_new_to_cluster(restore, object))
        return "the API key may have been revoked; name it to restore it";
    return current != NULL && find_key_dot(object) != NULL ? why_keep_live_key(restore, object)
                                                           : NULL;
}

const char *restore_keys_note(const struct restore *restore, const struct backup_object *object,
                              const json_t *current)
{
    const char *name = object->key.name, *dot = find_key_dot(object);
    if (dot != NULL && current == NULL)
        return cli_keep(restore->cli,
                        "the API key is valid, even if it was revoked after the backup; to revoke "
                        "it, run: shoal access key %.*s --revoke %s -n %s",
                        (int)(dot - name), name, dot + 1, object->key.namespace_name);
    return changes_token(object, current)
               ? "it accepts the token that it had then; if that was replaced later, run `shoal "
                 "up` with the present one"
               : NULL;
}
