#include "src/features/builds/cli/build_pod.h"

#include <string.h>

#include "base/array.h"
#include "base/status/cause.h"
#include "model/encoding/json_field.h"
#include "model/pod/build_pod.h"
#include "src/cli/client/resource.h"

#define START_MS_MAX  (5 * 60 * 1000)
#define REMOVE_MS_MAX 10000
#define POLL_MS       20

/* Returns the container's resources. A LimitRange replaces the defaults, which might violate it. */
static json_t *resources_of(const struct own_pod *pod, const struct build_request *request)
{
    struct error ignored = ERROR_INIT;
    json_auto_t *ranges = NULL;
    (void)resource_list(pod->client, &model_kind_limitrange, pod->namespace_name, &ranges,
                        &ignored);
    json_t *resources =
        json_array_size(ranges) > 0
            ? json_pack("{s:{}}", "limits")
            : json_pack("{s:{s:s, s:s, s:s}, s:{s:s, s:s, s:s}}", "requests", "cpu", "10m",
                        "memory", "16Mi", "ephemeral-storage", "1Mi", "limits", "cpu", "4",
                        "memory", "4Gi", "ephemeral-storage", "64Gi");
    const char *const given[][2] = {
        {"cpu", request->cpus}, {"memory", request->memory}, {"ephemeral-storage", request->disk}};
    for (size_t i = 0; i < ARRAY_LENGTH(given); i++)
        if (given[i][1] != NULL)
            json_object_set_new(json_object_get(resources, "limits"), given[i][0],
                                json_string(given[i][1]));
    return resources;
}

/* The build cache is on one node. Use the node that responds, which rarely changes: always if the
 * command runs on that node, even a cordoned one, and otherwise if the pod fits there. */
static void choose_node(const struct own_pod *pod, const char *node, json_t *spec)
{
    if (cli_target_is_local(pod->cli))
        json_object_update_new(spec, json_pack("{s:s, s:[{s:s}]}", "nodeName", node, "tolerations",
                                               "operator", "Exists"));
    else
        json_object_set_new(spec, "affinity",
                            json_pack("{s:{s:[{s:i, s:{s:[{s:s, s:s, s:[s]}]}}]}}", "nodeAffinity",
                                      "preferredDuringSchedulingIgnoredDuringExecution", "weight",
                                      100, "preference", "matchExpressions", "key",
                                      "kubernetes.io/hostname", "operator", "In", "values", node));
}

static json_t *manifest_of(const struct own_pod *pod, const struct build_request *request)
{
    return json_pack(
        "{s:s, s:s, s:{s:s, s:{s:s}}, s:{s:s, s:i, s:b, s:b, s:b, s:[{s:s, s:s, s:o}]}}",
        "apiVersion", "v1", "kind", "Pod", "metadata", "generateName", "build-", "labels",
        "shoal.dev/build", "true", "spec", "restartPolicy", "Never",
        "terminationGracePeriodSeconds", 0, "automountServiceAccountToken", 0, "enableServiceLinks",
        0, "hostNetwork", (int)request->host_network, "containers", "name", "build", "image",
        MODEL_BUILD_IMAGE, "resources", resources_of(pod, request));
}

/* Makes the pod, and with it every RUN step, meet the restricted Pod Security Standard. */
static void restrict_pod(json_t *manifest)
{
    json_object_set_new(json_array_get(field_at(manifest, "spec.containers"), 0), "securityContext",
                        json_pack("{s:b, s:b, s:{s:[s]}, s:{s:s}}", "runAsNonRoot", 1,
                                  "allowPrivilegeEscalation", 0, "capabilities", "drop", "ALL",
                                  "seccompProfile", "type", "RuntimeDefault"));
}

static int create(struct own_pod *pod, json_t *manifest, struct error *error)
{
    if (own_pod_create(pod, json_incref(manifest), error) == 0)
        return 0;
    if (error->cause == CAUSE_NEEDS_RESTRICTED_POD) {
        fprintf(pod->cli->io.err,
                "Namespace %s enforces the restricted Pod Security Standard, so RUN needs a "
                "USER other than root.\n",
                pod->namespace_name);
        restrict_pod(manifest);
        if (own_pod_create(pod, json_incref(manifest), error) == 0)
            return 0;
    }
    const struct error failure = *error;
    const bool is_quota =
        failure.cause == CAUSE_QUOTA_EXCEEDED || failure.cause == CAUSE_QUOTA_OF_LEFTOVERS;
    return error_set(error, failure.code, "cannot create the build's pod: %s%s", failure.message,
                     is_quota ? "; `shoal build` sets its limits with --cpus, --memory and --disk"
                              : "");
}

int build_pod_start(struct own_pod *pod, const struct build_request *request, const char *node,
                    struct error *error)
{
    json_auto_t *manifest = manifest_of(pod, request);
    choose_node(pod, node, json_object_get(manifest, "spec"));
    bool created = create(pod, manifest, error) == 0;
    if (created && own_pod_await_start(pod, START_MS_MAX, error) < 0)
        return error_prefix(error, "the build's pod did not start");
    return created ? 0 : -1;
}

void build_pod_remove(struct own_pod *pod)
{
    struct error ignored = ERROR_INIT;
    json_t *object = NULL;
    /* The pod's node deletes it too, so a failure here does not matter. */
    if (own_pod_delete(pod, &ignored) < 0)
        return;
    uint64_t deadline_ms = client_now_ms(pod->client) + REMOVE_MS_MAX;
    while (client_now_ms(pod->client) < deadline_ms && own_pod_get(pod, &object, &ignored) == 0) {
        json_decref(object);
        client_sleep(pod->client, POLL_MS);
    }
}
