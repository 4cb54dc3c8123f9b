/* A key rotation encrypts each Secret again, which makes a new version but changes nothing. The
 * stored body then names the version of the last real change. Clients never see that mark. */
#ifndef SHOAL_MODEL_OBJECT_RESEAL_H
#define SHOAL_MODEL_OBJECT_RESEAL_H

#include <inttypes.h>
#include <jansson.h>

#include "base/ascii.h"
#include "model/encoding/json_slice.h"

#define MODEL_RESEAL_MEMBER "shoal"
/* The most that the mark adds to the size of a body. */
#define MODEL_RESEAL_BYTES_MAX 64

struct model_reseal {
    uint64_t hlc, node;
};

static inline void model_reseal_mark(json_t *secret, struct model_reseal change)
{
    json_object_set_new(
        secret, MODEL_RESEAL_MEMBER,
        json_pack("{s:o}", "changed",
                  json_sprintf("%016" PRIx64 " %016" PRIx64, change.hlc, change.node)));
}

/* Whoever changes the data of a stored Secret must call this. `vault_open` does. */
static inline void model_reseal_unmark(json_t *secret)
{
    json_object_del(secret, MODEL_RESEAL_MEMBER);
}

/* Returns false if the body has no mark. */
static inline bool model_reseal_read(struct bytes body, struct model_reseal *ret_change)
{
    char text[2 * sizeof("0123456789abcdef")] = "";
    if (!slice_text(slice_member(slice_from_member(body, MODEL_RESEAL_MEMBER), "changed"), text,
                    sizeof(text)))
        return false;
    *ret_change = (struct model_reseal){.hlc = 0};
    for (size_t i = 0; i < 16; i++) {
        ret_change->hlc = ret_change->hlc << 4 | (uint8_t)hex_digit_value(text[i]);
        ret_change->node = ret_change->node << 4 | (uint8_t)hex_digit_value(text[17 + i]);
    }
    return true;
}

#endif
