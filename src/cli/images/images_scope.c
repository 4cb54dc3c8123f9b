/* Chooses between the images of a namespace and those of the cluster, and builds their paths. */
#include <inttypes.h>
#include <string.h>

#include "base/json/parse.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"
#include "src/cli/images/images.h"

const struct cli_option images_options_namespace[] = {IMAGES_OPTION_NAMESPACE, {.name = NULL}};

int images_may_use_cluster(const struct cli *cli, struct client *client, const char *verb,
                           bool *ret_allowed, struct error *error)
{
    if (cli_target_is_local(cli)) {
        *ret_allowed = true;
        return 0;
    }
    json_auto_t *review = NULL;
    json_t *body = json_pack("{s:s, s:s, s:{s:{s:s, s:s}}}", "apiVersion",
                             "authorization.k8s.io/v1", "kind", "SelfSubjectAccessReview", "spec",
                             "nonResourceAttributes", "path", "/shoal/v1/images", "verb", verb);
    int result =
        client_call_json(client, "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
                         body, &review, error);
    *ret_allowed = json_is_true(json_object_get(json_object_get(review, "status"), "allowed"));
    return result;
}

int images_scope_open(struct cli *cli, const struct cli_arguments *arguments, const char *verb,
                      struct images_scope *ret_scope, struct error *error)
{
    struct images_scope scope = {.cli = cli, .namespace_name = resource_namespace(arguments)};
    bool is_cluster = cli_value(arguments, "namespace") == NULL &&
                      string_equal(scope.namespace_name, MODEL_NAMESPACE_DEFAULT);
    if (cli_connect(cli, arguments, &scope.client, error) < 0 ||
        (is_cluster && images_may_use_cluster(cli, scope.client, verb, &is_cluster, error) < 0))
        return -1;
    if (is_cluster)
        scope.namespace_name = NULL;
    *ret_scope = scope;
    return 0;
}

void images_namespace_path(const char *namespace_name, const char *resource, struct buf *path)
{
    percent_append(path, "/apis/shoal.dev/v1/namespaces/", namespace_name);
    buf_printf(path, "/%s", resource);
}

void images_path(const struct images_scope *scope, struct buf *path)
{
    if (scope->namespace_name != NULL)
        images_namespace_path(scope->namespace_name, "namespacedimages", path);
    else
        buf_append_text(path, "/shoal/v1/images");
}

int images_list_scope(const struct images_scope *scope, json_t **ret_list, struct error *error)
{
    buf_auto_t path = BUF_INIT;
    images_path(scope, &path);
    return client_get(scope->client, buf_text(&path), ret_list, error);
}

static void blobs_path(const struct images_scope *scope, struct buf *path)
{
    if (scope->namespace_name != NULL)
        images_namespace_path(scope->namespace_name, "imageblobs", path);
    else
        buf_append_text(path, "/shoal/v1/blobs");
}

void images_blob_path(const struct images_scope *scope, const char *image, const char *digest,
                      uint64_t size_bytes, struct buf *path)
{
    blobs_path(scope, path);
    buf_printf(path, "/%s?size=%" PRIu64 "&image=", digest, size_bytes);
    percent_escape(path, image); /* With the image name, the agent can pull a missing blob. */
}

static int request_manifest(const struct images_scope *scope, const char *image,
                            struct buf *manifest, struct error *error)
{
    struct client_response response;
    buf_auto_t path = BUF_INIT;
    blobs_path(scope, &path);
    percent_append(&path, "/manifest?of=", image);
    const struct client_request request = {.method = "GET", .path = buf_text(&path)};
    if (client_fetch(scope->client, &request, &response, error) < 0)
        return -1;
    buf_append(manifest, response.body.data, response.body.size_bytes);
    client_response_fini(&response);
    return 0;
}

int images_get_manifest(const struct images_scope *scope, const char *image, struct buf *manifest,
                        struct error *error)
{
    buf_auto_t node = BUF_INIT;
    int result = request_manifest(scope, image, manifest, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND && scope->namespace_name != NULL &&
        images_pull_one(scope, image, &node, error) == 0)
        result = request_manifest(scope, image, manifest, error);
    return result;
}

int images_get_config(const struct images_scope *scope, const char *image, bool may_pull,
                      json_t **ret_config, struct error *error)
{
    buf_auto_t text = BUF_INIT, node = BUF_INIT, path = BUF_INIT;
    int result = request_manifest(scope, image, &text, error);
    if (result < 0 && error->code == ERROR_NOT_FOUND && may_pull) {
        *error = ERROR_INIT;
        if (images_pull_one(scope, image, &node, error) == 0)
            result = request_manifest(scope, image, &text, error);
    }
    if (result < 0)
        return -1;
    json_auto_t *manifest = json_parse_buf(&text);
    images_blob_path(scope, image, field_text(manifest, "config.digest"),
                     (uint64_t)field_number(manifest, "config.size", 0), &path);
    return client_get(scope->client, buf_text(&path), ret_config, error);
}
