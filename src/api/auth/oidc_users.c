#include "src/api/auth/oidc_users.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_writer.h"
#include "seal/digest.h"
#include "src/api/request/pending.h"

#define OIDC_USER_KEY_BYTES (sizeof(OIDC_USER_PREFIX) + 16)

/* Users may choose their names, so the hash is a cryptographic one. */
static uint64_t first_user_id(const char *name)
{
    uint8_t digest[SEAL_DIGEST_BYTES];
    uint64_t id = 0;
    seal_digest(bytes_of_string(name), digest);
    for (size_t i = 0; i < sizeof(id); i++)
        id = id << 8 | digest[i];
    return id | OIDC_USER_FIRST_BIT;
}

static const char *user_record_key(uint64_t first_id, char ret_key[static OIDC_USER_KEY_BYTES])
{
    snprintf(ret_key, OIDC_USER_KEY_BYTES, OIDC_USER_PREFIX "%016" PRIx64, first_id);
    return ret_key;
}

static struct oidc_user user_of_record(const struct store_object *object)
{
    json_auto_t *record = model_body_parse(object->body);
    return (struct oidc_user){strtoull(field_text(record, "id"), NULL, 16),
                              (wall_ms_t)field_number(record, "revoked", 0)};
}

struct oidc_user oidc_user_find(struct api *api, const char *name)
{
    const uint64_t first_id = first_user_id(name);
    char key[OIDC_USER_KEY_BYTES];
    const struct store_object *object = core_get(api->host.core, user_record_key(first_id, key));
    return object != NULL ? user_of_record(object) : (struct oidc_user){.id = first_id};
}

bool oidc_user_is_unrevoked(struct api *api, uint64_t id)
{
    char key[OIDC_USER_KEY_BYTES];
    return (id & OIDC_USER_FIRST_BIT) != 0 &&
           core_get(api->host.core, user_record_key(id, key)) == NULL;
}

void oidc_users_add_ids(struct api *api, struct keyset *ids)
{
    CORE_OBJECTS_FOREACH (object, api->host.core, OIDC_USER_PREFIX)
        keyset_set(ids, user_of_record(object).id, true);
}

bool oidc_users_add_keys(struct api *api, const struct access_creators *creators, json_t *keys)
{
    char key[OIDC_USER_KEY_BYTES];
    const size_t before_count = json_object_size(keys);
    for (size_t i = 0; i < creators->count; i++)
        if ((creators->ids[i] & OIDC_USER_FIRST_BIT) != 0)
            json_object_set_new(keys, user_record_key(creators->ids[i], key), json_true());
    CORE_OBJECTS_FOREACH (object, api->host.core, OIDC_USER_PREFIX) {
        const struct access_creators current = {.ids = {user_of_record(object).id}, .count = 1};
        if (creators_overlap(creators, &current))
            json_object_set_new(keys, object->key, json_true());
    }
    return json_object_size(keys) > before_count;
}

void oidc_user_revoke(struct api_request *request, const char *name, json_t *response)
{
    struct api *api = request->api;
    char key[OIDC_USER_KEY_BYTES];
    buf_auto_t body = BUF_INIT;
    uint64_t id = 0;
    api->host.random(api->host.context, &id, sizeof(id));
    json_auto_t *record =
        json_pack("{s:o, s:I, s:s}", "id", json_sprintf("%" PRIx64, id & ~OIDC_USER_FIRST_BIT),
                  "revoked", (json_int_t)api_now(api).wall_ms, "user", name);
    model_json_write(record, &body);
    pending_submit_json(request,
                        &(struct core_request){.verb = CORE_APPLY,
                                               .key = user_record_key(first_user_id(name), key),
                                               .body = bytes_of_buf(&body)},
                        response);
}
