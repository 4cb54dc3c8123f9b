/* Compares the namespaces in the keys of objects (model/kind.h) without parsing them. */
#ifndef SHOAL_MODEL_OBJECT_KEY_NAMESPACE_H
#define SHOAL_MODEL_OBJECT_KEY_NAMESPACE_H

#include <string.h>

/* Returns true if two keys have the same kind and namespace, or if both are "". */
static inline bool model_keys_share_namespace(const char *key, const char *other_key)
{
    const char *slash = strrchr(key, '/');
    return strncmp(key, other_key, (slash != NULL ? (size_t)(slash - key) : 0) + 1) == 0;
}

#endif
