/* Builds the typed options that Kubernetes derives from the parameters of a request. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/percent.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/api/admission/admit.h"

static void add_text(const struct api_request *request, const char *name, json_t *options)
{
    const char *value = request_query(request, name);
    if (value != NULL && value[0] != '\0' && json_object_get(options, name) == NULL)
        json_object_set_new(options, name, json_string(value));
}

/* Adds all values of a parameter as a list. */
static void add_list(const struct api_request *request, const char *parameter, const char *name,
                     bool is_numeric, json_t *options)
{
    json_auto_t *list = json_array();
    for (size_t i = 0; i < request->queries_count; i++) {
        const char *value = request->queries[i].value;
        if (string_equal(request->queries[i].name, parameter))
            json_array_append_new(list, is_numeric ? json_integer(strtol(value, NULL, 10))
                                                   : json_string(value));
    }
    if (json_array_size(list) > 0)
        json_object_set(options, name, list);
}

static void add_delete_options(struct api_request *request, json_t *options)
{
    static const char *const names[] = {"gracePeriodSeconds", "preconditions", "orphanDependents",
                                        "propagationPolicy", "dryRun"};
    const char *grace_s = request_query(request, "gracePeriodSeconds");
    /* The handler has parsed the body before, so this cannot fail. */
    json_auto_t *body = request->body.size_bytes > 0 ? body_document(request) : NULL;
    if (grace_s != NULL && grace_s[0] != '\0')
        json_object_set_new(options, names[0], json_integer(strtol(grace_s, NULL, 10)));
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (!json_is_null(json_object_get(body, names[i])))
            json_object_set(options, names[i], json_object_get(body, names[i]));
    add_text(request, "propagationPolicy", options);
}

json_t *admit_write_options(struct api_request *request, const char *operation)
{
    const char *dry_run = request_query(request, "dryRun");
    const bool deletes = string_equal(operation, "DELETE");
    json_t *options = json_pack("{s:s, s:s}", "kind",
                                deletes                             ? "DeleteOptions"
                                : string_equal(operation, "CREATE") ? "CreateOptions"
                                                                    : "UpdateOptions",
                                "apiVersion", "meta.k8s.io/v1");
    if (deletes) {
        add_delete_options(request, options);
    } else {
        add_text(request, "fieldManager", options);
        add_text(request, "fieldValidation", options);
    }
    if (dry_run != NULL && dry_run[0] != '\0')
        json_object_set_new(options, "dryRun", json_pack("[s]", dry_run));
    return options;
}

json_t *admit_connect_options(const struct api_request *request, const char *kind)
{
    static const char *const flags[] = {"stdin", "stdout", "stderr", "tty"};
    json_t *options = json_pack("{s:s, s:s}", "kind", kind, "apiVersion", "v1");
    if (request->tail != NULL) {
        const struct bytes escaped = {(const uint8_t *)request->tail, strcspn(request->tail, "?")};
        buf_auto_t path = BUF_INIT;
        (void)percent_unescape(&path, escaped, false);
        if (path.size_bytes > 0)
            json_object_set_new(options, "path", present_text(bytes_of_buf(&path)));
        return options;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(flags); i++)
        if (request_flag(request, flags[i]))
            json_object_set_new(options, flags[i], json_true());
    add_text(request, "container", options);
    /* `shoal cp` and `shoal build` ignore the command, so it must not admit them. For
     * "run", see streams/exec_settings.c. */
    if (request_query(request, "copy") == NULL && !string_equal(request->url.subresource, "build"))
        add_list(request, request_query(request, "run") != NULL ? "run" : "command", "command",
                 false, options);
    add_list(request, "ports", "ports", true, options);
    return options;
}

int64_t delete_grace_s(const json_t *pod, int64_t given_s)
{
    const char *phase = field_text(pod, "status.phase");
    if (field_at(pod, "spec.nodeName") == NULL || STRING_IS_ONE_OF(phase, "Succeeded", "Failed"))
        return 0;
    return given_s >= 0 ? given_s : field_number(pod, "spec.terminationGracePeriodSeconds", 0);
}
