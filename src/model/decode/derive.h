/* Helpers for structs that are derived from a typed value and outlive it. The first invalid field
 * is recorded, so callers check for errors only once, at the end. */
#ifndef SHOAL_MODEL_DECODE_DERIVE_H
#define SHOAL_MODEL_DECODE_DERIVE_H

#include <string.h>

#include "model/kube/shoal.h"
#include "model/types.h"

struct derivation {
    struct model_arena arena;
    const char *invalid_field; /* A constant, or NULL. */
};

/* Does nothing if `field` is NULL. */
static inline void derive_fail(struct derivation *decoder, const char *field)
{
    if (decoder->invalid_field == NULL)
        decoder->invalid_field = field;
}

/* Copies the text. NULL becomes "". */
static inline const char *derive_text(struct derivation *decoder, const char *text)
{
    return text != NULL && text[0] != '\0' ? model_arena_text(&decoder->arena, text, strlen(text))
                                           : "";
}

static inline const char *const *derive_strings(struct derivation *decoder,
                                                struct model_strings strings)
{
    const char **items = MODEL_ARENA_ARRAY(&decoder->arena, const char *, strings.count);
    for (size_t i = 0; i < strings.count; i++)
        items[i] = derive_text(decoder, strings.items[i]);
    return items;
}

static inline enum model_protocol derive_protocol(enum kube_protocol protocol)
{
    return protocol == KUBE_PROTOCOL_UDP    ? MODEL_PROTOCOL_UDP
           : protocol == KUBE_PROTOCOL_SCTP ? MODEL_PROTOCOL_SCTP
                                            : MODEL_PROTOCOL_TCP;
}

/* Passes on the memory, or frees it and fails with ERROR_CORRUPT. */
static inline int derive_end(struct derivation *decoder, void **ret_memory, struct error *error)
{
    if (decoder->invalid_field == NULL) {
        *ret_memory = decoder->arena.chunks;
        return 0;
    }
    model_arena_free(decoder->arena.chunks);
    return error_set(error, ERROR_CORRUPT, "stored object is corrupt: %s is invalid",
                     decoder->invalid_field);
}

#endif
