/* The object that a write replaces, as trees that its stages share (docs/adr/0282). */
#include "model/encoding/json_parser.h"
#include "src/api/kinds/kinds.h"
#include "src/api/resource/resource.h"
#include "src/api/write/stages.h"

json_t *write_stored(struct write *write)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (write->stored == NULL && write_path_key(write, &key))
        write->stored = object_stored(write->api, model_key_format(&key, text));
    return write->stored;
}

json_t *write_shown(struct write *write)
{
    const struct model_kind_info *kind = write->path.kind;
    struct model_key key;
    if (write->shown != NULL || write->path.name == NULL)
        return write->shown;
    const struct store_object *object =
        write_path_key(write, &key) ? core_get(write->api->host.core, MODEL_KEY_TEXT(&key)) : NULL;
    write->shown =
        object != NULL && api_kind(kind)->find == NULL
            ? present_parsed(write->api, object, kind, model_json_copy(write_stored(write)))
            : object_find(write->api, &write->path);
    return write->shown;
}
