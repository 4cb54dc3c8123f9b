/* The Namespace labels that select a Pod Security level. */
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/text.h"
#include "model/encoding/json_parser.h"
#include "src/model/admission/pod_security.h"
#include "src/model/encoding/json/json.h"
#include "src/model/validation/checker.h"

static const char *const level_names[] = {"privileged", "baseline", "restricted", NULL};

/* Parses "latest" or a version such as "v1.25". */
static bool parse_version(const char *text, uint32_t *ret_minor)
{
    *ret_minor = UINT32_MAX;
    if (string_equal(text, "latest"))
        return true;
    size_t digits = string_has_prefix(text, "v1.") ? strspn(text + 3, "0123456789") : 0;
    if (digits == 0 || digits > 4 || text[3 + digits] != '\0')
        return false;
    *ret_minor = (uint32_t)strtol(text + 3, NULL, 10);
    return true;
}

static const char *label_of(const json_t *namespace, const char *mode, const char *suffix)
{
    buf_auto_t key = BUF_INIT;
    buf_printf(&key, MODEL_POD_SECURITY_PREFIX "%s%s", mode, suffix);
    return model_json_text(json_object_get(json_object_get(namespace, "metadata"), "labels"),
                           buf_text(&key));
}

struct model_pod_security model_pod_security_of(struct bytes canonical_namespace, const char *mode)
{
    struct model_pod_security security = {.minor = UINT32_MAX};
    if (canonical_namespace.data == NULL)
        return security;
    model_json_prepare();
    json_auto_t *json = model_body_parse(canonical_namespace);
    const char *level = label_of(json, mode, "");
    const char *version = label_of(json, mode, "-version");
    for (int i = 0; level != NULL && level_names[i] != NULL; i++)
        if (string_equal(level_names[i], level))
            security.level = (enum model_pod_security_level)i;
    if (version != NULL)
        (void)parse_version(version, &security.minor);
    security.requires_user_namespace =
        string_equal(mode, "enforce") &&
        json_object_get(json_object_get(json_object_get(json, "metadata"), "labels"),
                        MODEL_USER_NAMESPACES_LABEL) != NULL;
    return security;
}

void model_pod_security_format(const struct model_pod_security *security, struct buf *text)
{
    buf_printf(text, "%s:", level_names[security->level]);
    if (security->minor == UINT32_MAX)
        buf_append_text(text, "latest");
    else
        buf_printf(text, "v1.%u", security->minor);
}

void model_check_pod_security_labels(struct model_checker *checker, json_t *labels,
                                     const struct model_path *path)
{
    static const char *const modes[] = {"enforce", "audit", "warn", NULL};
    const size_t prefix_count = strlen(MODEL_POD_SECURITY_PREFIX);
    JSON_OBJECT_FOREACH (key, value, labels) {
        const char *text = json_string_value(value);
        uint32_t minor;
        if (string_equal(key, MODEL_USER_NAMESPACES_LABEL) && text != NULL &&
            !string_equal(text, "required"))
            model_check_report(checker, MODEL_PATH_MAP_KEY(path, key), MODEL_REASON_NOT_SUPPORTED,
                               "unsupported value '%s': must be required", text);
        if (strncmp(key, MODEL_POD_SECURITY_PREFIX, prefix_count) != 0 || text == NULL)
            continue;
        const char *mode = key + prefix_count;
        const char *dash = strchr(mode, '-');
        if (string_in_list(mode, modes) && !string_in_list(text, level_names))
            model_check_report(checker, MODEL_PATH_MAP_KEY(path, key), MODEL_REASON_NOT_SUPPORTED,
                               "unsupported value '%s': must be privileged, baseline or restricted",
                               text);
        else if (dash != NULL && string_equal(dash, "-version") && !parse_version(text, &minor))
            model_check_report(checker, MODEL_PATH_MAP_KEY(path, key), MODEL_REASON_INVALID,
                               "invalid version '%s': must be latest or a version such as v1.30",
                               text);
        else if (dash == NULL && !string_in_list(mode, modes))
            model_check_warn(checker, MODEL_PATH_MAP_KEY(path, key),
                             "ignored: the mode must be enforce, audit or warn");
    }
}
