/* The subresource pods/build, a session like exec in which the client sends the build context and
 * receives the progress. */
#include "src/api/auth/authorize.h"
#include "src/api/hooks.h"
#include "src/api/streams/exec.h"
#include "src/api/streams/streams.h"

static void serve_build(struct api_request *request, const struct wire_assignment *assignment)
{
    exec_serve(request, assignment, API_EXEC_BUILD);
}

/* A build also needs the permission to load its result. Only those who may build for the whole
 * cluster may use its cache. */
static void build_handle(struct api_request *request, const struct resource_path *path)
{
    struct access_attrs load = {.verb = "create",
                                .group = "shoal.dev",
                                .resource = "namespacedimages",
                                .subresource = "",
                                .namespace_name = path->namespace_name,
                                .name = ""};
    if (request_flag(request, "clusterWide") || request_flag(request, "clusterCache")) {
        load.path = "/shoal/v1/images";
        load.rule = RULE_OWNER;
    }
    if (access_requires(request, &load))
        target_route(request, path, "build", "no build can run in it", serve_build);
}

static const struct subresource subresources[] = {
    {"build",
     &model_kind_pod,
     NULL,
     build_handle,
     {HTTP1_POST, HTTP1_GET},
     2,
     "",
     "",
     NULL,
     RULE_RESOURCE_CREATE},
};

const struct api_hooks builds_api = {
    .tables = {.subresources = subresources, .subresources_count = 1}};
