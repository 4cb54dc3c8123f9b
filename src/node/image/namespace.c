#include "image/namespace.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "image/digest.h"

const char *image_namespace_name(const char *namespace_name, const char *manifest_digest,
                                 char name[static IMAGE_REFERENCE_BYTES_MAX])
{
    snprintf(name, IMAGE_REFERENCE_BYTES_MAX, IMAGE_NAMESPACE_PREFIX "%s:%s", namespace_name,
             digest_hex(manifest_digest));
    return name;
}

bool image_namespace_of(const char *name, char ret_namespace[static IMAGE_NAMESPACE_BYTES_MAX])
{
    bool has_prefix = string_has_prefix(name, IMAGE_NAMESPACE_PREFIX);
    const char *rest = has_prefix ? name + strlen(IMAGE_NAMESPACE_PREFIX) : "";
    snprintf(ret_namespace, IMAGE_NAMESPACE_BYTES_MAX, "%.*s", (int)strcspn(rest, "/:@"), rest);
    return has_prefix;
}

bool image_namespace_among(const struct image_strings *names,
                           char ret_namespace[static IMAGE_NAMESPACE_BYTES_MAX])
{
    ret_namespace[0] = '\0';
    for (size_t i = 0; i < names->count; i++)
        if (image_namespace_of(names->items[i], ret_namespace))
            return true;
    return false;
}
