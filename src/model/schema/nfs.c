/* Schema of core/v1 NFSVolumeSource, and validation of NFS mount options. */
#include <string.h>

#include "encoding/json/json.h"
#include "tables.h"
#include "validation/checker.h"

#define SERVER_CHARS_MAX 253
#define SERVER_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:"

/* Requires a hostname or IP address, so that the value cannot inject a path or mount option. */
static void check_nfs(struct model_checker *checker, json_t *object, const struct model_path *path)
{
    const char *server = model_json_text(object, "server");
    size_t length = server != NULL ? strlen(server) : 1;
    bool valid = length > 0 && length <= SERVER_CHARS_MAX &&
                 (server == NULL || strspn(server, SERVER_CHARS) == length);
    const char *colon = server != NULL ? strchr(server, ':') : NULL;
    if (colon != NULL && strchr(colon + 1, ':') == NULL)
        model_check_report(
            checker, MODEL_PATH_KEY(path, "server"), MODEL_REASON_INVALID,
            "must not include a port; set the port in a PersistentVolume's mountOptions");
    else if (!valid)
        model_check_report(checker, MODEL_PATH_KEY(path, "server"), MODEL_REASON_INVALID,
                           "must be a hostname or IP address, such as files.example.com");
}

static const struct model_schema_field nfs[] = {
    {.name = "server", .type = MODEL_TYPE_STRING, .required = true},
    {.name = "path", .type = MODEL_TYPE_STRING, .format = MODEL_FORMAT_PATH, .required = true},
    {.name = "readOnly", .type = MODEL_TYPE_BOOL},
};
const struct model_schema_object model_schema_nfs = {"NFSVolumeSource", nfs, MODEL_COUNT(nfs),
                                                     check_nfs};

/* ---- The nfs(5) options that the kernel handles without mount.nfs */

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
    for (size_t i = 0; value != NULL && i < MODEL_COUNT(versions); i++)
        if (strcmp(value, versions[i]) == 0)
            return NULL;
    return "must be 4, 4.0, 4.1 or 4.2: older versions need helper programs on the nodes";
}

void model_check_nfs_options(struct model_checker *checker, const json_t *list,
                             const struct model_path *path)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *text = json_string_value(json_array_get(list, i));
        const char *problem = KNOWN_OPTIONS;
        size_t length = text != NULL ? strcspn(text, "=") : 0;
        for (size_t j = 0; text != NULL && j < MODEL_COUNT(options); j++)
            if (strlen(options[j].name) == length && strncmp(options[j].name, text, length) == 0)
                problem =
                    problem_of(options[j].value, text[length] == '=' ? text + length + 1 : NULL);
        if (text != NULL && problem != NULL)
            model_check_report(checker, MODEL_PATH_INDEX(path, i), MODEL_REASON_NOT_SUPPORTED,
                               "'%.*s' %s", MODEL_SHOWN_CHARS_MAX, text, problem);
    }
}
