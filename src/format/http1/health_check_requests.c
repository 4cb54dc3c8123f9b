#include "http1/health_check_requests.h"

#include <string.h>

#include "base/array.h"
#include "base/bytes.h"

/* Each also covers the paths below it. docs/reference/scheduling.md has the same list. */
static const struct {
    const char *path;
    enum http1_purpose purpose;
} paths[] = {
    {"/health", HTTP1_PURPOSE_CHECK},        {"/healthz", HTTP1_PURPOSE_CHECK},
    {"/healthcheck", HTTP1_PURPOSE_CHECK},   {"/livez", HTTP1_PURPOSE_CHECK},
    {"/readyz", HTTP1_PURPOSE_CHECK},        {"/ready", HTTP1_PURPOSE_CHECK},
    {"/ping", HTTP1_PURPOSE_CHECK},          {"/v1/health", HTTP1_PURPOSE_CHECK},
    {"/v2/health", HTTP1_PURPOSE_CHECK},     {"/metrics", HTTP1_PURPOSE_CHECK},
    {"/v1/models", HTTP1_PURPOSE_LISTING},   {"/version", HTTP1_PURPOSE_LISTING},
    {"/api/tags", HTTP1_PURPOSE_LISTING},    {"/api/ps", HTTP1_PURPOSE_LISTING},
    {"/api/version", HTTP1_PURPOSE_LISTING},
};

static bool take_prefix(struct bytes *text, const char *prefix)
{
    if (!bytes_have_prefix(*text, prefix))
        return false;
    *text = (struct bytes){text->data + strlen(prefix), text->size_bytes - strlen(prefix)};
    return true;
}

static bool is_at_or_below(struct bytes target, const char *path)
{
    return take_prefix(&target, path) &&
           (take_prefix(&target, " ") || take_prefix(&target, "?") || take_prefix(&target, "/"));
}

enum http1_purpose http1_purpose_of(struct bytes start)
{
    static const char field[] = "\r\n" HTTP1_SCRAPE_FIELD ":";
    if (!take_prefix(&start, "GET ") && !take_prefix(&start, "HEAD "))
        return HTTP1_PURPOSE_USE;
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        if (is_at_or_below(start, paths[i].path))
            return paths[i].purpose;
    return memmem(start.data, start.size_bytes, field, strlen(field)) != NULL ? HTTP1_PURPOSE_CHECK
                                                                              : HTTP1_PURPOSE_USE;
}
