/* Converts between objects and their states in the change log. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/object/selectors.h"
#include "seal/at_rest.h"
#include "shoal/quarantine.h"
#include "src/api/changes/changes.h"

uint64_t render_uid_hash(const json_t *item)
{
    const char *uid = field_text(item, "metadata.uid");
    return uid[0] != '\0' ? hash64_string(uid, 0) : 0;
}

struct object_state render_state(const struct model_kind_info *kind, const json_t *item,
                                 struct buf *attributes)
{
    uint64_t revision = strtoull(field_text(item, "metadata.resourceVersion"), NULL, 10);
    model_attributes_write(kind, item, attributes);
    return (struct object_state){.revision = revision,
                                 .own_revision = revision,
                                 .uid_hash = render_uid_hash(item),
                                 .attributes = {attributes->data, attributes->size_bytes}};
}

bool change_matched_before(const struct change *change, const struct model_kind_info *kind,
                           const struct model_query *query)
{
    if (change->type == CHANGE_ADDED)
        return false;
    return change->before.size_bytes > 0
               ? model_attributes_match(query, kind, change->before)
               : model_attributes_may_match(query, kind, change->attributes);
}

bool change_matches(const struct change *change, const struct model_kind_info *kind,
                    const struct model_query *query)
{
    return change->type != CHANGE_DELETED &&
           model_attributes_match(query, kind, change->attributes);
}

struct bytes render_text(struct api *api, const struct model_kind_info *kind,
                         const struct change *change, struct buf *opened)
{
    if (!kind->sealed)
        return change->text;
    bool is_open = seal_text_open(api->change_log_key, change->object->key, change->text, opened);
    ASSERT(is_open);
    return bytes_of_buf(opened);
}

json_t *render_object(struct api *api, const struct model_kind_info *kind,
                      const struct change *change)
{
    buf_auto_t opened = BUF_INIT;
    return model_body_parse(render_text(api, kind, change, &opened));
}
