/* Validates NFS mount options. Only those of nfs(5) that the kernel handles without mount.nfs are
 * supported. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/model/volumes/source.h"

enum option_value { VALUE_NONE, VALUE_NUMBER, VALUE_VERSION };

static const struct {
    const char *name;
    enum option_value value;
} options[] = {
    {"ro", VALUE_NONE},         {"rw", VALUE_NONE},         {"noatime", VALUE_NONE},
    {"nodiratime", VALUE_NONE}, {"noexec", VALUE_NONE},     {"sync", VALUE_NONE},
    {"hard", VALUE_NONE},       {"soft", VALUE_NONE},       {"softerr", VALUE_NONE},
    {"ac", VALUE_NONE},         {"noac", VALUE_NONE},       {"cto", VALUE_NONE},
    {"nocto", VALUE_NONE},      {"resvport", VALUE_NONE},   {"noresvport", VALUE_NONE},
    {"nfsvers", VALUE_VERSION}, {"vers", VALUE_VERSION},    {"port", VALUE_NUMBER},
    {"rsize", VALUE_NUMBER},    {"wsize", VALUE_NUMBER},    {"timeo", VALUE_NUMBER},
    {"retrans", VALUE_NUMBER},  {"nconnect", VALUE_NUMBER}, {"actimeo", VALUE_NUMBER},
    {"acregmin", VALUE_NUMBER}, {"acregmax", VALUE_NUMBER}, {"acdirmin", VALUE_NUMBER},
    {"acdirmax", VALUE_NUMBER},
};

#define KNOWN_OPTIONS                                                                              \
    "is not supported; use ro, noatime, nodiratime, noexec, sync, hard, soft, softerr, noac, "     \
    "nocto, noresvport, nfsvers, port, rsize, wsize, timeo, retrans, nconnect, actimeo, "          \
    "acregmin, acregmax, acdirmin or acdirmax"

static const char *problem_of(enum option_value wanted, const char *value)
{
    static const char *const versions[] = {"4", "4.0", "4.1", "4.2"};
    if (wanted == VALUE_NONE)
        return value != NULL ? "takes no value" : NULL;
    if (wanted == VALUE_NUMBER)
        return value != NULL && value[0] != '\0' && strlen(value) < 10 &&
                       value[strspn(value, "0123456789")] == '\0'
                   ? NULL
                   : "requires a number";
    for (size_t i = 0; value != NULL && i < ARRAY_LENGTH(versions); i++)
        if (string_equal(value, versions[i]))
            return NULL;
    return "must be 4, 4.0, 4.1 or 4.2: older versions need helper programs on the nodes";
}

const char *model_nfs_option_problem(const char *option)
{
    size_t length = strcspn(option, "=");
    for (size_t i = 0; i < ARRAY_LENGTH(options); i++)
        if (strlen(options[i].name) == length && strncmp(options[i].name, option, length) == 0)
            return problem_of(options[i].value, option[length] == '=' ? option + length + 1 : NULL);
    return KNOWN_OPTIONS;
}
