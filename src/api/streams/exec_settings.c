/* The user, working directory and variables of `shoal exec`, which Kubernetes does not have:
 *
 *   exec?run=id&run=-u&user=root&workdir=/tmp&env=A%3D1
 *
 * "run" takes the place of "command", so that a node that does not know the settings runs nothing.
 */
#include <string.h>

#include "base/text.h"
#include "model/admission/pod_security.h"
#include "src/api/admission/admit.h"
#include "src/api/auth/authorize.h"
#include "src/api/lookup/lookup.h"
#include "src/api/streams/exec.h"

#define USER_BYTES_MAX 255

bool exec_has_settings(const struct api_request *request)
{
    return request_query(request, "run") != NULL;
}

static const char *find_mistake(const struct api_request *request)
{
    const char *user = request_query(request, "user"), *cwd = request_query(request, "workdir");
    if (user != NULL && (strcspn(user, ":") == 0 || strlen(user) > USER_BYTES_MAX))
        return "the user must be a name or an ID, optionally followed by :GROUP";
    if (cwd != NULL && cwd[0] != '/')
        return "the working directory must be an absolute path";
    for (size_t i = 0; i < request->queries_count; i++) {
        const char *value = request->queries[i].value;
        if (string_equal(request->queries[i].name, "env") &&
            (value[0] == '=' || strchr(value, '=') == NULL))
            return "a variable must be NAME=VALUE";
    }
    return NULL;
}

/* Policies and webhooks may restrict the users of pods or the commands of exec, and cannot see
 * these settings. A policy for a workload's template applies to its pods too. */
static bool is_under_admission(struct api_request *request)
{
    const unsigned phases = ADMISSION_MUTATE | ADMISSION_VALIDATE;
    for (enum model_kind kind = 0; kind < MODEL_NAMED_KINDS_COUNT; kind++) {
        const struct model_kind_info *info = model_kind_info(kind);
        const struct model_admission_request creation = {.operation = "CREATE",
                                                         .api_version = info->api_version,
                                                         .resource = info->plural,
                                                         .subresource = "",
                                                         .kind_api_version = info->api_version,
                                                         .kind = info->name,
                                                         .namespace_name =
                                                             request->url.namespace_name,
                                                         .name = "",
                                                         .is_name_unknown = true};
        if (info->pod_keys != NULL && admission_may_apply(request->api, phases, &creation))
            return true;
    }
    return admit_is_needed(request, phases, "CONNECT");
}

/* A pod that is older than its namespace's level may lack runAsNonRoot. */
static bool forbids_root(const struct api_request *request)
{
    const struct store_object *namespace =
        lookup_get(request->api->host.core, &model_kind_namespace, "", request->url.namespace_name);
    return namespace != NULL &&
           model_pod_security_of(namespace->body, "enforce").level == MODEL_POD_SECURITY_RESTRICTED;
}

/* The settings give nothing that the user could not get with a new pod. */
bool exec_allows_settings(struct api_request *request)
{
    const char *mistake = find_mistake(request);
    struct access_attrs creation = access_attrs_of(request);
    creation.verb = "create";
    creation.subresource = creation.name = "";
    if (mistake != NULL) {
        respond_failure(request, 400, "BadRequest", NULL, "%s", mistake);
        return false;
    }
    if (!access_is_owner(&request->user) && is_under_admission(request)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "admission policies or webhooks apply to pods, so only a cluster "
                        "administrator can set the user, directory or variables of a command");
        return false;
    }
    if (!access_is_owner(&request->user) && request_query(request, "user") != NULL &&
        forbids_root(request)) {
        respond_failure(request, 403, "Forbidden", NULL,
                        "the namespace has the Pod Security level restricted, so only a cluster "
                        "administrator can set the user of a command");
        return false;
    }
    return access_requires(request, &creation);
}

void exec_read_settings(const struct api_request *request, const char **env,
                        struct api_exec_options *options)
{
    options->user = request_query(request, "user");
    options->cwd = request_query(request, "workdir");
    options->env = env;
    for (size_t i = 0; i < request->queries_count; i++)
        if (string_equal(request->queries[i].name, "env"))
            env[options->env_count++] = request->queries[i].value;
}
