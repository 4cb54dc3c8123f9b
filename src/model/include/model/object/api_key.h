/* The API keys of Ingresses (docs/adr/0320). Each key is a Secret of its own, named GROUP.NAME, and
 * an Ingress names the group. Revoking a key deletes its Secret, and a deletion wins every merge.
 */
#ifndef SHOAL_MODEL_OBJECT_API_KEY_H
#define SHOAL_MODEL_OBJECT_API_KEY_H

#include <string.h>

#include "base/text.h"

#define MODEL_API_KEY_SECRET_TYPE "ingress.shoal.dev/api-key"
#define MODEL_API_KEY_ENTRY       "key"

/* The limit for the keys of a group, which suffices for about 400. Each key takes its own length,
 * that of its name, and the overhead. */
#define MODEL_API_KEYS_BYTES_MAX     ((size_t)32 << 10)
#define MODEL_API_KEY_OVERHEAD_BYTES 16

/* Returns the key's name within the Secret's, or NULL if that is not one of the group. A key's name
 * has no dot, so no Secret belongs to two groups. */
static inline const char *model_api_key_name(const char *group, const char *secret_name)
{
    const char *dot = strrchr(secret_name, '.');
    return string_has_prefix(secret_name, group) && dot == secret_name + strlen(group) ? dot + 1
                                                                                       : NULL;
}

#endif
