#include "src/api/request/media_types.h"

#include <string.h>

#include "base/text.h"

/* A body's encoding is detected from its first bytes. The form type is the default of curl, with
 * which people send JSON. */
static const char *const readable[] = {"application/json", "application/yaml", MEDIA_TYPE_PROTOBUF,
                                       "application/x-www-form-urlencoded", NULL};
/* A response that has no other form is JSON, which is valid YAML and which protobuf clients also
 * decode. */
static const char *const acceptable[] = {
    "application/json", "application/yaml", MEDIA_TYPE_PROTOBUF, "application/*", "*/*", NULL};

bool media_range_next(const char **accept, char ret_range[static MEDIA_RANGE_BYTES_MAX])
{
    const char *start = *accept + strspn(*accept, " ");
    size_t length = strcspn(start, ","), kept = length < MEDIA_RANGE_BYTES_MAX ? length : 0;
    memcpy(ret_range, start, kept);
    ret_range[kept] = '\0';
    *accept = start + length + (start[length] == ',');
    return *start != '\0';
}

bool media_range_has(const char *range, const char *parameter)
{
    size_t length = strlen(parameter);
    for (const char *at = strchr(range, ';'); at != NULL; at = strchr(at, ';')) {
        at += 1 + strspn(at + 1, " ");
        if (strncmp(at, parameter, length) == 0 && strchr("; ", at[length]) != NULL)
            return true;
    }
    return false;
}

bool media_types_prefer_protobuf(const struct api_request *request)
{
    const char *accept = buf_text(&request->accept);
    char range[MEDIA_RANGE_BYTES_MAX];
    return media_range_next(&accept, range) && string_equal(range, MEDIA_TYPE_PROTOBUF);
}

static bool is_absent_or_names(const struct buf *header, const char *const *types)
{
    for (; *types != NULL; types++)
        if (strcasestr(buf_text(header), *types) != NULL)
            return true;
    return header->size_bytes == 0;
}

bool media_types_allow(struct api_request *request)
{
    if (!is_absent_or_names(&request->accept, acceptable)) {
        respond_failure(request, 406, "NotAcceptable", NULL,
                        "the Accept header must include application/json");
        return false;
    }
    if ((request->method == HTTP1_POST || request->method == HTTP1_PUT) &&
        !is_absent_or_names(&request->content_type, readable)) {
        respond_failure(request, 415, "UnsupportedMediaType", NULL,
                        "the body must be application/json, application/yaml or "
                        "application/vnd.kubernetes.protobuf");
        return false;
    }
    return true;
}
