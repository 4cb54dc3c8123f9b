#include "model/object/status_register.h"

#include <stdio.h>
#include <string.h>

#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_slice.h"
#include "model/object/owner.h"
#include "model/pod/gpu_sharing.h"
#include "model/units/quantity.h"
#include "src/model/validation/formats.h"

const char *model_status_key(const char *namespace_name, const char *uid,
                             char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    snprintf(text, MODEL_KEY_TEXT_BYTES_MAX, MODEL_STATUS_PREFIX "%s/%s", namespace_name, uid);
    return text;
}

bool model_status_key_of(const char *key, const uint8_t uid[static 16],
                         char ret_text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    char text[MODEL_UID_TEXT_BYTES];
    struct model_key parsed;
    if (!model_key_parse(key, &parsed))
        return false;
    (void)model_status_key(parsed.namespace_name, model_uid_format(uid, text), ret_text);
    return true;
}

const char *model_pod_record_key(const uint8_t uid[static 16],
                                 char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    char name[MODEL_UID_TEXT_BYTES];
    snprintf(text, MODEL_KEY_TEXT_BYTES_MAX, MODEL_POD_RECORD_PREFIX "%s",
             model_uid_format(uid, name));
    return text;
}

bool model_status_is_key(const char *key)
{
    return string_has_prefix(key, MODEL_STATUS_PREFIX);
}

const char *model_status_uid(const char *key)
{
    return strrchr(key, '/') + 1;
}

bool model_status_subject(struct bytes body, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    return slice_text(slice_member(body, "object"), ret_key, MODEL_KEY_TEXT_BYTES_MAX);
}

bool model_is_extended_resource(const char *name)
{
    return strchr(name, '/') != NULL && !string_equal(name, MODEL_GPU_MEMORY) &&
           model_format_fits(MODEL_FORMAT_RESOURCE, name);
}

bool model_extended_resource_count(const char *quantity, uint32_t *ret_count)
{
    uint64_t count = 0;
    if (model_quantity_parse_count(quantity, &count) != MODEL_QUANTITY_OK || count > UINT32_MAX)
        return false;
    *ret_count = (uint32_t)count;
    return true;
}
