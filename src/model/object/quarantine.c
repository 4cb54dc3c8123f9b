#include "model/object/quarantine.h"

#include "base/memory.h"
#include "model/encoding/json_field.h"
#include "model/validation/canonical.h"

void model_quarantine_write(const char *key, struct buf *body)
{
    size_t size_bytes = 0;
    json_auto_t *json = json_pack("{s:s}", "key", key);
    if (json == NULL)
        return;
    MEM_AUTO char *text = model_dump_generated(json, &size_bytes);
    buf_append(body, text, size_bytes);
}

bool model_quarantine_read(struct bytes body, char ret_key[static MODEL_KEY_TEXT_BYTES_MAX])
{
    struct model_key key;
    json_auto_t *json = json_loadb((const char *)body.data, body.size_bytes, 0, NULL);
    bool valid = model_key_parse(field_text(json, "key"), &key);
    if (valid)
        model_key_format(&key, ret_key);
    return valid;
}
