#include "src/api/auth/token_creators.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/backup_entry.h"
#include "model/object/namespace.h"
#include "src/api/auth/oidc_users.h"
#include "src/api/lookup/lookup.h"
#include "src/api/request/pending.h"

struct access_creators credential_ids(const char *name, const json_t *credential)
{
    struct access_creators ids = creators_parse(field_text(credential, "ids"));
    if (ids.count == 0) /* A client may restore one without IDs. It must still be revocable. */
        creators_add(&ids, hash64_string(name, 0) & ~OIDC_USER_FIRST_BIT);
    return ids;
}

void credential_set_ids(json_t *credential, const struct access_creators *ids)
{
    char text[CREATORS_TEXT_BYTES];
    json_object_set_new(credential, "ids", json_string(creators_format(ids, text)));
}

/* Returns "" for a namespace that is missing, or that is built in and so cannot be deleted. */
static const char *namespace_uid_of(struct api *api, const json_t *credential,
                                    char text[static MODEL_UID_TEXT_BYTES])
{
    const char *name = field_text(credential, "namespace");
    const struct store_object *object = NULL;
    return !namespace_is_builtin(name) &&
                   (object = lookup_get(api->host.core, &model_kind_namespace, "", name)) != NULL
               ? model_uid_format(object->uid, text)
               : "";
}

void credential_bind_namespace(struct api *api, json_t *credential)
{
    char text[MODEL_UID_TEXT_BYTES];
    json_object_set_new(credential, "namespaceUID",
                        json_string(namespace_uid_of(api, credential, text)));
}

bool credential_has_namespace(struct api *api, const json_t *credential)
{
    char text[MODEL_UID_TEXT_BYTES];
    const char *bound = field_text(credential, "namespaceUID");
    return bound[0] == '\0' || string_equal(bound, namespace_uid_of(api, credential, text));
}

void credentials_delete_namespace(struct api *api, const char *namespace_name)
{
    json_auto_t *keys = json_array();
    CORE_OBJECTS_FOREACH (object, api->host.core, ACCESS_PREFIX) {
        json_auto_t *credential = model_body_parse(object->body);
        if (string_equal(field_text(credential, "namespace"), namespace_name))
            json_array_append_new(keys, json_string(object->key));
    }
    JSON_ARRAY_FOREACH (key, keys)
        api->host.submit(api->host.context,
                         &(struct core_request){.verb = CORE_DELETE, .key = json_text(key)},
                         pending_ignore_reply, NULL);
}
