#include "model/object/owner.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/hash.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "src/model/encoding/json/json.h"

const char *model_uid_format(const uint8_t uid[static 16], char text[static MODEL_UID_TEXT_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    size_t at = 0;
    for (int i = 0; i < 16; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10)
            text[at++] = '-';
        text[at++] = digits[uid[i] >> 4];
        text[at++] = digits[uid[i] & 15];
    }
    text[at] = '\0';
    return text;
}

bool model_uid_parse(const char *text, uint8_t ret_uid[static 16])
{
    size_t digits = 0;
    memset(ret_uid, 0, 16);
    for (; *text != '\0'; text++) {
        int value = hex_digit_value(*text);
        if (*text == '-')
            continue;
        if (value < 0 || digits == 32)
            return false;
        ret_uid[digits / 2] = (uint8_t)(ret_uid[digits / 2] << 4 | value);
        digits++;
    }
    return digits == 32;
}

bool model_uid_is_generated(const uint8_t uid[static 16])
{
    return uid[6] >> 4 == 8;
}

void model_uid_generate(const uint64_t words[static 4], uint64_t seed, uint8_t ret_uid[static 16])
{
    const uint64_t halves[2] = {hash64(words, 4 * sizeof(*words), seed),
                                hash64(words, 4 * sizeof(*words), seed + 1)};
    for (int i = 0; i < 16; i++)
        ret_uid[i] = (uint8_t)(halves[i / 8] >> (56 - 8 * (i % 8)));
    ret_uid[6] = (uint8_t)((ret_uid[6] & 0x0f) | 0x40);
    ret_uid[8] = (uint8_t)((ret_uid[8] & 0x3f) | 0x80);
}

size_t model_node_id_parse(const char *text, size_t digits_max, uint64_t *ret_node)
{
    static const char digits[] = "0123456789abcdef";
    const char *digit = NULL;
    size_t count = 0;
    *ret_node = 0;
    for (; count < digits_max && (digit = memchr(digits, text[count], 16)) != NULL; count++)
        *ret_node = *ret_node << 4 | (uint64_t)(digit - digits);
    return count;
}

/* Checks for owners without parsing, since most objects have none. */
static bool mentions_owners(struct bytes canonical)
{
    return model_json_contains(canonical, "\"ownerReferences\":[{", 6);
}

static json_t *references_of(const json_t *object)
{
    return json_object_get(json_object_get(object, "metadata"), "ownerReferences");
}

/* An owner whose UID is malformed is like one of an unknown kind: it matches no object. */
static void read_owner(struct bytes reference, const char *namespace_name,
                       struct model_owner *ret_owner)
{
    char api_version[MODEL_NAME_CHARS_MAX + 1 + 64], kind[64], name[MODEL_NAME_CHARS_MAX + 1],
        uid[2 * MODEL_UID_TEXT_BYTES];
    struct model_key key;
    if (!slice_text(slice_member(reference, "uid"), uid, sizeof(uid)) ||
        !model_uid_parse(uid, ret_owner->uid)) {
        *ret_owner = (struct model_owner){.key = ""};
        return;
    }
    /* A field that is too long for its buffer is left empty, so the reference matches no object. */
    (void)slice_text(slice_member(reference, "apiVersion"), api_version, sizeof(api_version));
    (void)slice_text(slice_member(reference, "kind"), kind, sizeof(kind));
    (void)slice_text(slice_member(reference, "name"), name, sizeof(name));
    const struct model_kind_info *info = model_kind_find_api(api_version, kind);
    ret_owner->key[0] = '\0';
    if (info != NULL ? model_key_of(&key, info, info->namespaced ? namespace_name : "", name)
                     : model_key_of_custom(&key, api_version, kind, namespace_name, name))
        model_key_format(&key, ret_owner->key);
}

void model_progress_key(struct model_key *key, enum model_kind progress,
                        const uint8_t uid[static 16])
{
    char text[MODEL_UID_TEXT_BYTES];
    size_t chars = strlen(key->name);
    key->kind = progress;
    snprintf(key->name + chars, sizeof(key->name) - chars, ".%s", model_uid_format(uid, text));
}

size_t model_owners_of(struct bytes canonical,
                       struct model_owner ret_owners[static MODEL_OWNERS_MAX])
{
    size_t count = 0;
    if (canonical.size_bytes == 0 || !mentions_owners(canonical))
        return 0;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1];
    struct bytes metadata = slice_from_member(canonical, "metadata");
    struct bytes references = slice_member(metadata, "ownerReferences");
    (void)slice_text(slice_member(metadata, "namespace"), namespace_name, sizeof(namespace_name));
    for (; count < MODEL_OWNERS_MAX; count++) {
        struct bytes reference = slice_item(references, count);
        if (reference.size_bytes == 0)
            break;
        read_owner(reference, namespace_name, &ret_owners[count]);
    }
    return count;
}

bool model_is_owned_by(struct bytes canonical, const uint8_t uid[static 16])
{
    struct model_owner owners[MODEL_OWNERS_MAX];
    size_t count = model_owners_of(canonical, owners);
    for (size_t i = 0; i < count; i++)
        if (ARRAY_EQUAL(owners[i].uid, uid))
            return true;
    return false;
}

json_t *model_owner_reference(const struct model_key *owner, const uint8_t uid[static 16])
{
    const struct model_kind_info *info = model_kind_info(owner->kind);
    char text[MODEL_UID_TEXT_BYTES];
    return model_json_require(json_pack("{s:s, s:b, s:b, s:s, s:s, s:s}", "apiVersion",
                                        info->api_version, "blockOwnerDeletion", 1, "controller", 1,
                                        "kind", info->name, "name", owner->name, "uid",
                                        model_uid_format(uid, text)));
}

void model_add_owner(struct bytes canonical, const struct model_key *owner,
                     const uint8_t uid[static 16], struct buf *ret_body)
{
    json_t *object = slice_parse_hollow(canonical, false);
    json_t *references = references_of(object);
    if (references == NULL) {
        references = model_json_require(json_array());
        model_json_put(json_object_get(object, "metadata"), "ownerReferences", references);
    }
    if (json_array_size(references) < MODEL_OWNERS_MAX)
        model_json_push(references, model_owner_reference(owner, uid));
    model_json_dump_into(object, ret_body);
}

void model_remove_owner(struct bytes canonical, const uint8_t uid[static 16], struct buf *ret_body)
{
    json_t *object = slice_parse_hollow(canonical, false);
    json_t *references = references_of(object);
    for (size_t i = json_array_size(references); i > 0; i--) {
        const char *text = model_json_text(json_array_get(references, i - 1), "uid");
        uint8_t other[16];
        if (text != NULL && model_uid_parse(text, other) && memcmp(other, uid, 16) == 0)
            json_array_remove(references, i - 1);
    }
    if (references != NULL && json_array_size(references) == 0)
        json_object_del(json_object_get(object, "metadata"), "ownerReferences");
    model_json_dump_into(object, ret_body);
}
