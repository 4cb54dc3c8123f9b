/* The names by which a pod can run the images of its namespace (docs/adr/0218). Any other name
 * means an image of a registry or of the whole cluster, so a policy can rely on it. */
#ifndef SHOAL_MODEL_POD_LOCAL_IMAGE_H
#define SHOAL_MODEL_POD_LOCAL_IMAGE_H

#include <string.h>

#include "base/ascii.h"
#include "base/buf.h"
#include "base/text.h"

#define MODEL_LOCAL_IMAGE_PREFIX "localhost/"

/* `name` is as written in the pod, such as "web:1" or "localhost/ghcr.io/shop/web:1". */
static inline bool model_image_is_local(const char *name)
{
    return strchr(name, '/') == NULL || string_has_prefix(name, MODEL_LOCAL_IMAGE_PREFIX);
}

/* Appends the local form of a name. An underscore replaces the colon before a registry's port. */
static inline void model_image_append_local(struct buf *text, const char *name)
{
    const size_t host_bytes = strcspn(name, ":/");
    if (model_image_is_local(name))
        buf_append_text(text, name);
    else if (name[host_bytes] == ':')
        buf_printf(text, MODEL_LOCAL_IMAGE_PREFIX "%.*s_%s", (int)host_bytes, name,
                   name + host_bytes + 1);
    else
        buf_printf(text, MODEL_LOCAL_IMAGE_PREFIX "%s", name);
}

#endif
