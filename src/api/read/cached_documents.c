#include "src/api/read/cached_documents.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/encoding/json_writer.h"
#include "src/api/aggregation/aggregation.h"
#include "src/api/custom/definitions.h"
#include "src/api/lookup/rendered.h"
#include "src/api/request/media_types.h"

/* The clock keeps a stamp from returning, because a definition can change during a response. */
uint64_t documents_kind_stamp(const struct model_kind_info *custom_kind)
{
    return hash64_pair(definition_of(custom_kind)->hlc, definition_of(custom_kind)->spec_hash);
}

uint64_t documents_group_stamp(struct api *api, const char *group)
{
    const struct model_kind_info *kind = NULL;
    uint64_t stamp = 0;
    for (size_t i = 0; (kind = definitions_served(api, i)) != NULL; i++)
        if (group == NULL || string_equal(kind->group, group))
            stamp = hash64_pair(stamp, documents_kind_stamp(kind));
    return stamp;
}

uint64_t documents_stamp(struct api *api)
{
    uint64_t stamp = documents_group_stamp(api, NULL);
    for (const struct extension *at = NULL; (at = extensions_next(api, at)) != NULL;) {
        buf_auto_t text = BUF_INIT;
        buf_printf(&text, "%s/%s %d%d", at->group, at->version, at->is_available, at->has_openapi);
        stamp = hash64(text.data, text.size_bytes, hash64_pair(stamp, at->resources_hash));
    }
    return stamp;
}

bool documents_respond_unchanged(struct api_request *request, const char *content_type,
                                 uint64_t stamp)
{
    char tag[24];
    /* Other nodes and builds must not match it. */
    TEXT_FORMAT(tag, "\"%016" PRIx64 "\"",
                hash64_string(content_type, stamp ^ request->api->documents_seed));
    respond_header(request, "ETag", tag);
    respond_header(request, "Vary", "Accept");
    if (strstr(buf_text(&request->if_none_match), tag) == NULL)
        return false;
    respond(request, 304, content_type, bytes_of_string(""));
    return true;
}

bool documents_respond(struct api_request *request, const char *content_type, uint64_t stamp,
                       json_t *(*build)(const struct api_request *request))
{
    const bool is_cached = content_type != NULL || !media_types_prefer_protobuf(request);
    const char *type = content_type != NULL ? content_type : "application/json";
    buf_auto_t key = BUF_INIT, text = BUF_INIT;
    buf_printf(&key, "/%s %s", type, request->path);
    if (!is_cached || !rendered_find_text(request->api, buf_text(&key), stamp, &text)) {
        json_auto_t *json = build(request);
        if (json == NULL)
            return false;
        model_json_write(json, &text);
        buf_append_byte(&text, '\n');
        if (!is_cached || text.overflowed) {
            respond_json(request, 200, json_incref(json));
            return true;
        }
        rendered_add_text(request->api, buf_text(&key), stamp, bytes_of_buf(&text));
    }
    if (!documents_respond_unchanged(request, type, stamp))
        respond(request, 200, type, bytes_of_buf(&text));
    return true;
}
