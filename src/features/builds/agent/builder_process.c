/* Starts a builder, and serves its requests for images (build/builder.h). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/json_text.h"
#include "base/text.h"
#include "builder/builder.h"
#include "image/user_overlay.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "runtime/join.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/fetch.h"
#include "src/agent/images/image_scope.h"
#include "src/agent/images/loaded_images.h"
#include "src/agent/images/namespace_images.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/problems.h"
#include "src/features/builds/agent/builds_internal.h"

/* ---- Starting */

static json_t *array_of(const char *const *strings, size_t count)
{
    json_t *array = json_array();
    for (size_t i = 0; i < count; i++)
        json_array_append_new(array, json_string(strings[i]));
    return array;
}

static json_t *setup_of(const struct agent_build *build, const struct runtime_join *join)
{
    const struct kube_security_context *security =
        build->podspec->spec.fields.containers.items[0]->security_context;
    json_t *setup = builder_setup(join, build->namespace_name);
    json_object_update_new(
        setup,
        json_pack("{s:s+, s:b, s:b, s:o, s:b, s:b}", "images", build->agent->options->data_dir,
                  "/images", "nonRoot", (int)security->run_as_non_root, "noNewPrivileges",
                  !security->allow_privilege_escalation, "dropCapabilities",
                  array_of(security->capabilities->drop.items, security->capabilities->drop.count),
                  "noCache", (int)build->excludes_tenants, "needsUserNamespace",
                  !build->podspec->spec.fields.host_users));
    json_object_set_new(setup, "clusterCache", json_boolean(build->reads_cluster_cache));
    json_auto_t *owner = NULL;
    if (build->namespace_name != NULL &&
        loaded_namespace_exists(build->agent, build->namespace_name, &owner))
        json_object_set(setup, "namespaceUid", json_object_get(owner, "uid"));
    return setup;
}

static int start_in(struct agent_build *build, const struct runtime_join *join, struct error *error)
{
    if (mkdir(join->scratch_dir, 0700) < 0)
        return errno == EEXIST
                   ? error_set(error, ERROR_CONFLICT, "a pod can run only one build")
                   : error_set_errno(error, errno, "cannot create the build's directory");
    build->scratch_fd = open(join->scratch_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (build->scratch_fd < 0 || mkdirat(build->scratch_fd, BUILDER_WORK, 0700) < 0)
        return error_set_errno(error, errno, "cannot prepare the build");
    if (builder_start(join, build->builder_fd, &build->builder, error) < 0)
        return -1;
    close(build->builder_fd);
    build->builder_fd = -1;
    if (!build->excludes_tenants)
        cache_mounts_lend(build);
    builder_send(build->builder.control_fd, setup_of(build, join));
    return 0;
}

int builder_process_start(struct agent_build *build, struct error *error)
{
    struct arena arena;
    struct runtime_join join;
    arena_init(&arena, 0);
    int result = runtime_join_container(build->agent->runtime, build->pod_id, &arena, &join, error);
    if (result == 0) {
        result = start_in(build, &join, error);
        close(join.netns_fd);
    }
    arena_fini(&arena);
    return result;
}

static void set_root_problem(void *owner, void *message)
{
    struct agent *agent = owner;
    if (!agent->closing)
        agent_problem(agent, "BuilderRunsAsRoot", PROBLEM_WARNING, message);
}

/* Only the first report counts, because the builder has not yet read its client's input. */
static json_t *report_sandbox(struct agent_build *build, const char *why_root)
{
    char message[ERROR_MESSAGE_BYTES_MAX] = "";
    if (build->namespace_name != NULL && !build->has_reported_sandbox) {
        if (why_root[0] != '\0')
            TEXT_FORMAT(message, "a build of namespace %s ran without a user namespace: %s",
                        build->namespace_name, why_root);
        jobs_call(build->agent->jobs, set_root_problem, message);
    }
    build->has_reported_sandbox = true;
    return json_object();
}

/* ---- The sources that the builder needs from the client */

struct sources_piece {
    struct agent_build *build;
    struct bytes text;
};

/* Runs on the event loop. */
static void write_sources(void *owner, void *context)
{
    const struct sources_piece *piece = context;
    const struct agent_build *build = piece->build;
    if (build->has_client && !build->agent->closing)
        build->callbacks.on_output(build->callbacks.user, false, piece->text);
}

static json_t *forward_sources(struct agent_build *build, const char *text, struct error *error)
{
    struct sources_piece piece = {.build = build, .text = bytes_of_string(text)};
    build->sources_bytes += piece.text.size_bytes;
    if (build->sources_bytes > MODEL_BUILD_SOURCES_BYTES_MAX) {
        error_set(error, ERROR_LIMIT, "the list of the build's sources is too long");
        return NULL;
    }
    jobs_call(build->agent->jobs, write_sources, &piece);
    return json_object();
}

/* ---- Base images */

/* Bounds the pins of one build. A Dockerfile with this many base images is hardly real. */
#define BASES_MAX 64

struct lookup {
    struct agent_build *build;
    const char *name;
    bool wants_newest; /* A tag that came from a registry counts as missing. */
    char stored[IMAGE_REFERENCE_BYTES_MAX];
    struct fetch_request request; /* How to get the image if it was not found. */
    char digest[IMAGE_DIGEST_BYTES_MAX];
    struct error error;
};

/* Finds the image as a pod of the namespace would, and pins it for the lifetime of the build's pod.
 * Runs on the event loop. */
static void look_up(void *owner, void *context)
{
    struct agent *agent = owner;
    struct lookup *lookup = context;
    struct agent_build *build = lookup->build;
    struct image_reference reference;
    struct image *image = NULL;
    char pin[PIN_NAME_BYTES];
    const char *secrets = buf_text(&build->pull_secrets);
    lookup->error = ERROR_INIT;
    if (agent->closing || agent_pod_find(agent, build->pod_uid) == NULL) {
        error_set(&lookup->error, ERROR_UNAVAILABLE, "the build's pod was stopped");
        return;
    }
    lookup->request =
        (struct fetch_request){.image = namespace_images_resolve_any(agent, build->namespace_name,
                                                                     lookup->name, lookup->stored),
                               .secrets = secrets};
    if (image_reference_parse(lookup->request.image, &reference, &lookup->error) < 0)
        return;
    (void)loaded_find(agent, &reference, &lookup->request.loaded);
    if (namespace_images_find(agent, build->namespace_name, lookup->request.image, secrets, &image,
                              &lookup->error) < 0)
        return;
    if (lookup->wants_newest && image->is_pulled && reference.digest[0] == '\0' &&
        lookup->request.loaded.digest[0] == '\0') {
        error_set(&lookup->error, ERROR_NOT_FOUND, "the image may be out of date");
        image_free(image);
        return;
    }
    if (build->excludes_tenants && image_scope_check_privileged(image, build->namespace_name,
                                                                lookup->name, &lookup->error) < 0) {
        image_free(image);
        return;
    }
    TEXT_FORMAT(pin, "%s-base-%zu", build->pod_id, build->pins_count++);
    (void)image_store_pin(agent->image_store, pin, image->id, &lookup->error);
    TEXT_COPY(lookup->digest, image->manifest_digest);
    image_free(image);
}

static json_t *resolve(struct agent_build *build, const char *name, bool wants_newest,
                       struct error *error)
{
    struct lookup lookup = {.build = build, .name = name, .wants_newest = wants_newest};
    struct peers_progress sender = {.node = 0};
    if (build->pins_count == BASES_MAX) {
        error_set(error, ERROR_LIMIT, "a build is limited to %d base images", BASES_MAX);
        return NULL;
    }
    jobs_call(build->agent->jobs, look_up, &lookup);
    if (lookup.error.code == ERROR_NOT_FOUND) {
        builder_send(build->builder.control_fd, json_pack("{s:b}", "pulling", 1));
        if (fetch_image(build->agent, &lookup.request, &build->progress, &sender, error) < 0)
            return NULL;
        lookup.wants_newest = false;
        jobs_call(build->agent->jobs, look_up, &lookup);
    }
    *error = lookup.error;
    return error->code == ERROR_NONE ? json_pack("{s:s}", "digest", lookup.digest) : NULL;
}

/* ---- The result */

#define UNPACKED_BYTES_MAX ((uint64_t)64 << 30)

struct result {
    struct agent_build *build;
    struct image_load_result loaded;
    struct error error;
};

/* Notes the digest of the tagged image. The others are stages that are kept as the cache. */
static void note_digest(struct agent_build *build, const struct image_strings *references)
{
    for (size_t i = 0; i < references->count; i++) {
        struct image_reference reference;
        struct image_known known;
        struct error ignored = ERROR_INIT;
        if (image_reference_parse(references->items[i], &reference, &ignored) == 0 &&
            reference.name[0] != '\0' &&
            image_store_has(build->agent->image_store, &reference, &known))
            memcpy(build->digest, known.manifest_digest, sizeof(build->digest));
    }
}

/* Runs on the event loop. */
static void announce(void *owner, void *context)
{
    struct agent *agent = owner;
    struct result *result = context;
    struct agent_build *build = result->build;
    struct image_strings *references = &result->loaded.references;
    note_digest(build, references);
    if (agent->closing || build->digest[0] == '\0' || build->is_announcing)
        return;
    build->is_announcing = true;
    if (build->namespace_name == NULL)
        loaded_announce(agent, references, build_on_announced, build);
    else if (namespace_images_announce(agent, build->namespace_name, references, build_on_announced,
                                       build, &result->error) < 0)
        build->is_announcing = false;
    agent_due(agent, WORK_WAITING_PODS);
}

/* The new layers must fit in the pod's disk limit, which was checked only now and then, and without
 * the holes of sparse files. */
static uint64_t unpacked_bytes_max(const struct agent_build *build)
{
    uint64_t limit_bytes = model_limit_of(
        build->podspec->spec.fields.containers.items[0]->resources, "ephemeral-storage");
    return limit_bytes > 0 && limit_bytes < UNPACKED_BYTES_MAX ? limit_bytes : UNPACKED_BYTES_MAX;
}

/* The builder controls the scratch directory, so any name in it may be a link or a FIFO. */
static int open_result(const struct agent_build *build, struct error *error)
{
    struct stat status;
    fd_auto_t work_fd =
        openat(build->scratch_fd, BUILDER_WORK, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int fd = work_fd < 0
                 ? -1
                 : openat(work_fd, BUILDER_ARCHIVE, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return error_set_errno(error, errno, "cannot open the built image");
    if (fstat(fd, &status) == 0 && S_ISREG(status.st_mode))
        return fd;
    fd_close(fd);
    return error_set(error, ERROR_INVALID, "the built image is not a regular file");
}

static json_t *load(struct agent_build *build, struct error *error)
{
    const struct image_load_options options = {.limits.unpacked_bytes_max =
                                                   unpacked_bytes_max(build),
                                               .namespace_name = build->namespace_name,
                                               .is_trusted = true,
                                               .cancelled = &build->progress.cancelled};
    struct result result = {.build = build};
    int fd = open_result(build, error);
    if (fd < 0)
        return NULL;
    int verdict =
        image_store_load_fd(build->agent->image_store, fd, &options, &result.loaded, error);
    close(fd);
    if (verdict < 0 && error->code == ERROR_LIMIT)
        error_prefix(error, "the image exceeds the build's disk limit or a limit on images");
    if (verdict < 0)
        return NULL;
    jobs_call(build->agent->jobs, announce, &result);
    image_load_result_fini(&result.loaded);
    *error = result.error;
    return error->code == ERROR_NONE ? json_object() : NULL;
}

static json_t *reply_to(struct agent_build *build, const json_t *request, struct error *error)
{
    const json_t *name = json_object_get(request, "resolve");
    const json_t *layer = json_object_get(request, "layer");
    const json_t *why_root = json_object_get(request, "whyRoot");
    if (why_root != NULL)
        return report_sandbox(build, json_text(why_root));
    if (json_object_get(request, "sources") != NULL)
        return forward_sources(build, json_text(json_object_get(request, "sources")), error);
    if (name != NULL)
        return resolve(build, json_text(name), json_is_true(json_object_get(request, "pull")),
                       error);
    if (layer == NULL)
        return load(build, error);
    return image_store_mark_for_users(build->agent->image_store, json_text(layer), error) < 0
               ? NULL
               : json_object();
}

void builder_process_serve(void *context)
{
    struct agent_build *build = context;
    json_t *request = NULL;
    while ((request = builder_receive(build->builder.control_fd, &build->builder_error)) != NULL) {
        struct error error = ERROR_INIT;
        json_t *reply = reply_to(build, request, &error);
        if (reply != NULL)
            builder_send(build->builder.control_fd, reply);
        else
            builder_send_error(build->builder.control_fd, &error);
        json_decref(request);
    }
    if (build->builder_error.errnum == EPIPE)
        build->builder_error = ERROR_INIT;
    while (waitpid(build->builder.pid, &build->wait_status, 0) < 0 && errno == EINTR)
        ;
    if (WIFEXITED(build->wait_status) && !build->excludes_tenants)
        cache_mounts_return(build);
}
