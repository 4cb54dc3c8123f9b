#include "renamed.h"

#include <string.h>

static const struct {
    const char *current, *former;
} names[] = {
    {"expired", "ended"},          {"expires", "ends"},
    {"failoverPaused", "holding"}, {"localRequests", "requestsHere"},
    {"rejected", "refused"},       {"writesRejected", "writesRefused"},
};

const char *renamed_key(const json_t *object, const char *name)
{
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(name, names[i].current) == 0 && json_object_get(object, names[i].former) != NULL)
            return names[i].former;
    return name;
}
