#include "model/object/failure_record.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "model/object/owner.h"

/* Leaves room for the UID and the suffix. */
#define FAILURE_OWNER_CHARS_MAX 200

const char *model_failure_key(const char *owner_key, const uint8_t uid[static 16],
                              char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    text[0] = '\0';
    if (!model_key_parse(owner_key, &key))
        return text;
    key.name[FAILURE_OWNER_CHARS_MAX] = '\0';
    model_progress_key(&key, MODEL_KIND_JOBPROGRESS, uid);
    const size_t chars = strlen(key.name);
    snprintf(key.name + chars, sizeof(key.name) - chars, ".failures");
    return model_key_format(&key, text);
}

json_t *model_failure_document(const char *key, json_t *fields)
{
    struct model_key parsed;
    if (model_key_parse(key, &parsed))
        json_object_update_new(fields, json_pack("{s:s, s:s, s:{s:s, s:s}}", "apiVersion",
                                                 model_kind_jobprogress.api_version, "kind",
                                                 model_kind_jobprogress.name, "metadata", "name",
                                                 parsed.name, "namespace", parsed.namespace_name));
    return fields;
}
