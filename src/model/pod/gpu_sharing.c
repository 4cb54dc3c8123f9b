#include "model/pod/gpu_sharing.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/text.h"

#define DIGITS           "0123456789"
#define UUID_PREFIX      "GPU-"
#define INDEX_DIGITS_MAX 3
#define UUID_CHARS_MAX   40
#define IDS_MAX          32 /* As many GPUs as a node can list. */

/* Returns the length of the ID at the start of `text`, or 0 if there is none. */
static size_t id_chars(const char *text)
{
    if (!string_has_prefix(text, UUID_PREFIX))
        return strspn(text, DIGITS) <= INDEX_DIGITS_MAX ? strspn(text, DIGITS) : 0;
    const size_t chars =
        strlen(UUID_PREFIX) + strspn(text + strlen(UUID_PREFIX), DIGITS "abcdefABCDEF-");
    return chars > strlen(UUID_PREFIX) && chars <= UUID_CHARS_MAX ? chars : 0;
}

bool model_gpu_ids_are_valid(const char *ids)
{
    for (size_t i = 0; i < IDS_MAX && id_chars(ids) > 0; i++) {
        ids += id_chars(ids);
        if (*ids != ',')
            return *ids == '\0';
        ids++;
    }
    return false;
}

bool model_gpu_ids_contain(const char *ids, uint32_t index, struct bytes uuid)
{
    for (size_t chars; (chars = id_chars(ids)) > 0; ids += chars + (ids[chars] == ','))
        if (string_has_prefix(ids, UUID_PREFIX)
                ? chars <= uuid.size_bytes && strncasecmp(ids, (const char *)uuid.data, chars) == 0
                : strtoul(ids, NULL, 10) == index)
            return true;
    return false;
}
