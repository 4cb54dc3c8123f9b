#include "model/object/binding_register.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/owner.h"
#include "model/object/volume.h"

#define PREFIX       "volume/"
#define PREFIX_CHARS (sizeof(PREFIX) - 1)
#define HASH_CHARS   32

const char *model_binding_register(const char *key, char text[static MODEL_BINDING_REGISTER_BYTES])
{
    snprintf(text, MODEL_BINDING_REGISTER_BYTES, "volume%s", key + strcspn(key, "/"));
    return text;
}

/* Copies the part of `key` after the prefix. Returns false if the prefix is missing or the length
 * is invalid. */
static bool take_rest(struct bytes key, char rest[static MODEL_KEY_TEXT_BYTES_MAX])
{
    if (key.size_bytes <= PREFIX_CHARS || key.size_bytes >= MODEL_KEY_TEXT_BYTES_MAX ||
        memcmp(key.data, PREFIX, PREFIX_CHARS) != 0)
        return false;
    memcpy(rest, key.data + PREFIX_CHARS, key.size_bytes - PREFIX_CHARS);
    rest[key.size_bytes - PREFIX_CHARS] = '\0';
    return true;
}

bool model_binding_register_key(struct bytes name,
                                char ret_key[static MODEL_BINDING_KEY_CHARS_MAX + 1])
{
    char rest[MODEL_KEY_TEXT_BYTES_MAX];
    if (!take_rest(name, rest) || strchr(rest, '/') == NULL)
        return false;
    if (name.size_bytes <= MODEL_BINDING_KEY_CHARS_MAX)
        snprintf(ret_key, MODEL_BINDING_KEY_CHARS_MAX + 1, PREFIX "%.*s",
                 (int)(MODEL_BINDING_KEY_CHARS_MAX - PREFIX_CHARS), rest);
    else
        snprintf(ret_key, MODEL_BINDING_KEY_CHARS_MAX + 1, PREFIX "%.*s#%016" PRIx64 "%016" PRIx64,
                 (int)(MODEL_BINDING_KEY_CHARS_MAX - PREFIX_CHARS - 1 - HASH_CHARS), rest,
                 hash64(name.data, name.size_bytes, 1), hash64(name.data, name.size_bytes, 2));
    return true;
}

bool model_binding_holder(struct bytes key, struct bytes value,
                          struct model_binding_holder *ret_holder)
{
    char rest[MODEL_KEY_TEXT_BYTES_MAX];
    if (!take_rest(key, rest))
        return false;
    json_auto_t *json = model_body_parse(value);
    bool in_claim_register = json_object_get(json, "claim") != NULL;
    bool valid =
        model_uid_parse(field_text(json, in_claim_register ? "claim" : "uid"), ret_holder->uid);
    if (!in_claim_register)
        TEXT_FORMAT(rest, "%s/%s", field_text(json, "namespace"), field_text(json, "name"));
    rest[strchr(rest, '/') != NULL ? strcspn(rest, "#") : 0] = '\0';
    TEXT_FORMAT(ret_holder->key_prefix, "persistentvolumeclaims/%.320s", rest);
    return valid;
}
