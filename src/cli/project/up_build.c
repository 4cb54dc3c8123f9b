/* Builds the images of a project. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "compose/groups.h"
#include "compose/naming.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/images/images_build.h"
#include "src/cli/project/up.h"

/* The namespace, the service and the project. The name of the workload would not do: it passes to
 * another project after `shoal down`, and the namespace's editors can influence it. */
#define CLUSTER_IMAGE_FORMAT "compose.shoal.dev/%s/%s:built-%s"

/* Owns what a `struct build_request` borrows. */
struct inputs {
    json_t *strings;
    const char **pointers; /* The request's lists are consecutive parts of this array. */
    size_t pointers_count;
    int *fds; /* Anonymous files, so that no secret is left on the disk. */
    size_t fds_count;
};

/* Takes ownership of `string`. */
static const char *keep(struct inputs *inputs, json_t *string)
{
    json_array_append_new(inputs->strings, string);
    return json_text(string);
}

/* Returns the path of a new file with these contents, or NULL. It can be read only once, because
 * opening it duplicates the descriptor on macOS. */
static const char *keep_file(struct inputs *inputs, const void *data, size_t size_bytes,
                             struct error *error)
{
    int fd = file_open_anonymous();
    inputs->fds[inputs->fds_count++] = fd;
    if (fd >= 0 && fd_write_all(fd, data, size_bytes) == 0 && lseek(fd, 0, SEEK_SET) == 0)
        return keep(inputs, json_sprintf("/dev/fd/%d", fd));
    error_set_errno(error, errno, "cannot create a temporary file");
    return NULL;
}

static const char *const *keep_pairs(struct inputs *inputs, json_t *map)
{
    const char *const *first = inputs->pointers + inputs->pointers_count;
    JSON_OBJECT_FOREACH (name, value, map)
        inputs->pointers[inputs->pointers_count++] =
            keep(inputs, json_sprintf("%s=%s", name, json_text(value)));
    return first;
}

static int keep_secrets(struct inputs *inputs, json_t *secrets, struct error *error)
{
    JSON_OBJECT_FOREACH (id, encoded, secrets) {
        buf_auto_t contents = BUF_INIT;
        base64_decode(json_text(encoded), &contents);
        const char *path = keep_file(inputs, contents.data, contents.size_bytes, error);
        if (path == NULL)
            return -1;
        inputs->pointers[inputs->pointers_count++] =
            keep(inputs, json_sprintf("id=%s,src=%s", id, path));
    }
    return 0;
}

static int fill_request(const struct cli_arguments *arguments, const struct compose_build *build,
                        struct inputs *inputs, struct build_request *request, struct error *error)
{
    request->tags = inputs->pointers;
    for (size_t i = 0; i < request->tags_count; i++)
        inputs->pointers[inputs->pointers_count++] = json_text(json_array_get(build->tags, i));
    request->arguments = keep_pairs(inputs, build->args);
    /* A later value replaces an earlier one. */
    for (size_t i = 0; i < cli_values_count(arguments, "build-arg"); i++)
        inputs->pointers[inputs->pointers_count++] = cli_value_at(arguments, "build-arg", i);
    request->labels = keep_pairs(inputs, build->labels);
    request->secrets = inputs->pointers + inputs->pointers_count;
    if (keep_secrets(inputs, build->secrets, error) < 0)
        return -1;
    if (build->dockerfile_inline == NULL)
        return 0;
    request->file =
        keep_file(inputs, build->dockerfile_inline, strlen(build->dockerfile_inline), error);
    return request->file != NULL ? 0 : -1;
}

static int build_image(struct up *up, const struct compose_build *build, const char *namespace_name,
                       struct buf *ret_reference, struct error *error)
{
    struct build_request request = {
        .namespace_name = namespace_name,
        .directory = build->context,
        .file = build->dockerfile,
        .target = build->target,
        .tags_count = json_array_size(build->tags),
        .arguments_count =
            json_object_size(build->args) + cli_values_count(up->arguments, "build-arg"),
        .labels_count = json_object_size(build->labels),
        .secrets_count = json_object_size(build->secrets),
        .no_cache = build->no_cache,
        .pulls = build->pulls,
    };
    build_request_read_options(&request, up->arguments);
    struct inputs inputs = {
        .strings = json_array(),
        .pointers = MEM_NEW_ARRAY(const char *, request.tags_count + request.arguments_count +
                                                    request.labels_count + request.secrets_count),
        .fds = MEM_NEW_ARRAY(int, request.secrets_count + 1)};
    bool has_failed =
        fill_request(up->arguments, build, &inputs, &request, error) < 0 ||
        images_build(up->project.cli, up->arguments, &request, ret_reference, error) < 0;
    for (size_t i = 0; i < inputs.fds_count; i++)
        fd_close(inputs.fds[i]);
    mem_free(inputs.fds);
    mem_free(inputs.pointers);
    json_decref(inputs.strings);
    return has_failed ? -1 : 0;
}

bool up_needs_administrator(const json_t *workload)
{
    buf_auto_t reason = BUF_INIT;
    MEM_AUTO char *text = json_dump_text(workload, JSON_COMPACT);
    return text != NULL && model_needs_administrator(bytes_of_string(text), &reason);
}

/* Returns a selected service that runs the image of `builder` in pods that only a cluster
 * administrator may create, or NULL. The namespace's users must have no influence on such an image,
 * so it belongs to the whole cluster (docs/adr/0095). */
static const struct up_service *find_privileged(const struct up *up,
                                                const struct up_service *builder)
{
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage != UP_SKIPPED &&
            compose_service_runs_image_of(service->compose, builder->compose) &&
            up_needs_administrator(service->compose->workload))
            return service;
    }
    return NULL;
}

json_t *up_cluster_image(const struct project *project, const struct compose_service *service)
{
    return json_sprintf(CLUSTER_IMAGE_FORMAT, project->namespace_name,
                        compose_base_name(service->workload), project->compose->label);
}

/* Keeps the image that the service runs now, so that skipping the build does not restart it. A
 * privileged service never takes it from a workload that the namespace's users could have written.
 */
static void keep_image(const struct up *up, const struct up_service *service)
{
    const struct up_service *privileged = find_privileged(up, service);
    const json_t *live = privileged != NULL ? privileged->live : service->live;
    const json_t *containers = field_at(compose_pod_template(live), "spec.containers");
    const char *image = field_text(json_array_get(containers, 0), "image");
    json_auto_t *cluster_image = up_cluster_image(&up->project, service->compose);
    if (privileged != NULL && !up_needs_administrator(live))
        image = json_text(cluster_image);
    if (image[0] != '\0')
        compose_service_set_image(service->compose, image);
}

static int build_service(struct up *up, const struct up_service *service, struct error *error)
{
    struct compose_build build = *service->compose->build;
    buf_auto_t reference = BUF_INIT;
    bool is_cluster_wide = find_privileged(up, service) != NULL;
    /* The file's own names would replace images in every namespace. */
    build.tags = is_cluster_wide
                     ? json_pack("[o]", up_cluster_image(&up->project, service->compose))
                     : json_incref(build.tags);
    fprintf(up->project.cli->io.out, "Building %s%s\n", service->compose->name,
            is_cluster_wide ? " for the whole cluster, because it runs with privileges" : "");
    int result = build_image(up, &build, is_cluster_wide ? NULL : up->project.namespace_name,
                             &reference, error);
    if (result == 0)
        compose_service_set_image(service->compose, buf_text(&reference));
    json_decref(build.tags);
    return result;
}

int up_build_selected(struct up *up, struct error *error)
{
    size_t count = 0;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->compose->build == NULL || service->stage == UP_SKIPPED)
            continue;
        if (build_service(up, service, error) < 0)
            return error_prefix(error, "cannot build %s", service->compose->name);
        count++;
    }
    return count > 0 ? 0 : error_set(error, ERROR_NOT_FOUND, "no selected service has `build`");
}

static bool has_option(const struct up *up, const char *name, bool value)
{
    return arguments_accepts(up->arguments, name) && cli_flag(up->arguments, name, !value) == value;
}

static bool skips_builds(const struct up *up)
{
    return has_option(up, "build", false) || has_option(up, "no-build", true);
}

static bool has_dockerfile(const struct compose_build *build)
{
    return build->dockerfile_inline != NULL || access(build->dockerfile, F_OK) == 0 ||
           errno != ENOENT;
}

/* Docker Compose tries to pull an `image` before it builds it, so many projects tell their users to
 * download only the Compose file. */
bool up_is_built(const struct up *up, const struct compose_service *service)
{
    const json_t *model =
        json_object_get(json_object_get(up->project.compose->model, "services"), service->name);
    return service->build != NULL &&
           (json_object_get(model, "image") == NULL || service->build->always ||
            has_option(up, "build", true) || skips_builds(up) || has_dockerfile(service->build));
}

static bool lacks_build(const struct up *up, const struct up_service *service)
{
    for (size_t i = 0; i < up->services_count && up->project.is_dry_run && !skips_builds(up); i++) {
        const struct up_service *builder = &up->services[i];
        if (builder->stage != UP_SKIPPED && up_is_built(up, builder->compose) &&
            compose_service_runs_image_of(service->compose, builder->compose))
            return true;
    }
    return false;
}

const char *up_explain_unbuilt(const struct up *up, struct up_service *service)
{
    service->may_be_replaced = lacks_build(up, service);
    if (service->may_be_replaced)
        return "may change: its image was not built";
    for (size_t i = 0; i < service->compose->dependencies_count; i++) {
        const struct compose_dependency *dependency = &service->compose->dependencies[i];
        service->may_be_replaced |=
            dependency->restart && up->services[dependency->service].may_be_replaced;
    }
    return service->may_be_replaced ? "may change: it restarts with a service that was not built"
                                    : NULL;
}

int up_build(struct up *up, struct error *error)
{
    const bool builds = !skips_builds(up) && !up->project.is_dry_run;
    for (size_t i = 0; i < up->services_count; i++) {
        const struct up_service *service = &up->services[i];
        if (service->compose->build == NULL)
            continue;
        if (!up_is_built(up, service->compose) && service->stage != UP_SKIPPED)
            fprintf(up->project.cli->io.out, "Not building %s, because its Dockerfile is missing\n",
                    service->compose->name);
        else if (!builds || service->stage == UP_SKIPPED)
            keep_image(up, service);
        else if (build_service(up, service, error) < 0)
            return error_prefix(error, "cannot build %s", service->compose->name);
    }
    return 0;
}
