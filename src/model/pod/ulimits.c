#include "model/pod/ulimits.h"

#include <stdlib.h>
#include <string.h>

#include "base/ascii.h"
#include "base/text.h"

/* In the order of Linux's numbers. Up to `usual_max`, a process under containerd can set the limit
 * without the capability. A container's cgroup bounds its processes and memory anyway. */
static const struct ulimit_type {
    const char *name;
    const char *capability; /* NULL if any value is allowed. */
    uint64_t usual_max;
} ulimit_types[MODEL_ULIMITS_MAX] = {
    {.name = "cpu"},
    {.name = "fsize"},
    {.name = "data"},
    {.name = "stack"},
    {.name = "core"},
    {.name = "rss"},
    {.name = "nproc"},
    {"nofile", "SYS_RESOURCE", 1 << 20},
    {"memlock", "IPC_LOCK", 8 << 20},
    {.name = "as"},
    {.name = "locks"},
    {"sigpending", "SYS_RESOURCE", 4096},
    {"msgqueue", "SYS_RESOURCE", 819200},
    {"nice", "SYS_NICE", 0},
    {"rtprio", "SYS_NICE", 0},
    {.name = "rttime"},
};

/* Reads `prefix` and a number. Returns the rest of the text, or NULL. */
static const char *read_limit(const char *text, char prefix, uint64_t *ret_value)
{
    char *end = NULL;
    if (text == NULL || *text++ != prefix)
        return NULL;
    *ret_value = UINT64_MAX;
    if (string_has_prefix(text, "-1"))
        return text + 2;
    *ret_value = strtoull(text, &end, 10);
    return is_digit(text[0]) && *ret_value <= INT64_MAX ? end : NULL;
}

/* Returns the rest of the text, or NULL. */
static const char *read_ulimit(const char *text, struct model_ulimit *ret_limit)
{
    const size_t length = strcspn(text, "=");
    for (uint32_t i = 0; i < MODEL_ULIMITS_MAX; i++) {
        const struct ulimit_type *type = &ulimit_types[i];
        if (strlen(type->name) != length || memcmp(type->name, text, length) != 0)
            continue;
        *ret_limit = (struct model_ulimit){.name = type->name, .resource = i};
        text = read_limit(text + length, '=', &ret_limit->soft);
        text = read_limit(text, ':', &ret_limit->hard);
        ret_limit->capability = ret_limit->hard > type->usual_max ? type->capability : NULL;
        return ret_limit->soft <= ret_limit->hard ? text : NULL;
    }
    return NULL;
}

bool model_ulimits_parse(const char *text, struct model_ulimits *ret_limits)
{
    for (ret_limits->count = 0; ret_limits->count < MODEL_ULIMITS_MAX; text++) {
        text = read_ulimit(text, &ret_limits->items[ret_limits->count++]);
        if (text == NULL || *text != ',')
            return text != NULL && *text == '\0';
    }
    return false;
}
