/* Runs a build for `shoal build` or `shoal up`: creates a pod, and sends it the build
 * (docs/adr/0094). */
#include "src/cli/images/images_build.h"

#include "model/encoding/json_field.h"
#include "model/pod/build_pod.h"
#include "model/pod/local_image.h"
#include "src/cli/hooks.h"
#include "src/cli/images/images.h"
#include "src/cli/pods/session.h"
#include "src/features/builds/cli/build_context_and_warnings.h"
#include "src/features/builds/cli/build_pod.h"

static int append_session_path(const struct own_pod *pod, const struct build_request *request,
                               struct buf *path, struct error *error)
{
    bool is_administrator = false;
    session_path(pod->namespace_name, buf_text(&pod->name), "build", true, false, NULL, path);
    if (request->namespace_name == NULL)
        buf_append_text(path, "&clusterWide=true");
    else if (images_may_use_cluster(pod->cli, pod->client, "post", &is_administrator, error) < 0)
        return -1;
    if (is_administrator)
        buf_append_text(path, "&clusterCache=true");
    return 0;
}

static int build_in(struct own_pod *pod, const struct build_context *context,
                    const struct build_request *request, struct buf *digest, struct error *error)
{
    buf_auto_t list_path = BUF_INIT, path = BUF_INIT;
    json_auto_t *list = NULL;
    images_namespace_path(pod->namespace_name, "namespacedimages", &list_path);
    if (client_get(pod->client, buf_text(&list_path), &list, error) < 0 ||
        build_pod_start(pod, request, field_text(list, "node"), error) < 0 ||
        append_session_path(pod, request, &path, error) < 0)
        return -1;
    return build_context_send(context, pod->cli, pod->client, buf_text(&path),
                              field_true(list, "buildersAsk"), digest, error);
}

static void append_reference(const struct build_request *request, const char *digest,
                             struct buf *reference)
{
    if (request->namespace_name != NULL)
        model_image_append_local(reference, request->tags[0]);
    else
        buf_append_text(reference, request->tags[0]);
    buf_printf(reference, "@%s", digest);
}

static int build_in_cluster(struct cli *cli, const struct cli_arguments *arguments,
                            const struct build_request *request, struct buf *ret_reference,
                            struct error *error)
{
    struct build_context context;
    buf_auto_t digest = BUF_INIT;
    struct own_pod pod = {.cli = cli,
                          .namespace_name = request->namespace_name != NULL
                                                ? request->namespace_name
                                                : MODEL_BUILD_CLUSTER_NAMESPACE};
    bool built = build_context_read(&context, cli, request, error) == 0 &&
                 cli_connect(cli, arguments, &pod.client, error) == 0 &&
                 build_in(&pod, &context, request, &digest, error) == 0;
    if (built && ret_reference != NULL && request->tags_count > 0)
        append_reference(request, buf_text(&digest), ret_reference);
    if (pod.name.size_bytes > 0)
        build_pod_remove(&pod);
    buf_fini(&pod.name);
    build_context_fini(&context);
    return built ? 0 : -1;
}

const struct cli_hooks builds_cli = {.build_image = build_in_cluster};
