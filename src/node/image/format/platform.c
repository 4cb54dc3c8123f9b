#include "src/node/image/format/platform.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "src/node/image/string_list.h"

bool platform_fits(const char *wanted_architecture, const char *os, const char *architecture)
{
    bool os_fits = os[0] == '\0' || string_equal(os, "linux");
    return os_fits && (architecture[0] == '\0' || string_equal(architecture, wanted_architecture));
}

int platform_fitness(const char *wanted_architecture, const struct descriptor *descriptor)
{
    if (descriptor->is_attestation ||
        !platform_fits(wanted_architecture, descriptor->os, descriptor->architecture))
        return 0;
    if (descriptor->architecture[0] == '\0')
        return 1;
    bool usual = descriptor->variant[0] == '\0' || string_equal(descriptor->variant, "v8");
    return usual ? 3 : 2; /* Rank a variant such as amd64/v3 lower; it may need a newer CPU. */
}

void platform_mismatch(const char *wanted_architecture, const struct descriptors *members,
                       struct error *error)
{
    char list[512] = "";
    size_t used_bytes = 0;
    for (size_t i = 0; i < members->count && used_bytes < sizeof(list); i++) {
        const struct descriptor *member = &members->items[i];
        char os[QUOTED_BYTES_MAX];
        char architecture[QUOTED_BYTES_MAX];
        if (member->is_attestation)
            continue;
        used_bytes += (size_t)snprintf(list + used_bytes, sizeof(list) - used_bytes, "%s%s/%s",
                                       used_bytes == 0 ? "" : ", ", text_quote(member->os, os),
                                       text_quote(member->architecture, architecture));
    }
    error_set(error, ERROR_UNSUPPORTED, "there is no image for linux/%s, only for: %s",
              wanted_architecture, list);
}
