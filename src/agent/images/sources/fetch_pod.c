/* Creates the pod in which a source is downloaded, and starts the builder in it. The download thus
 * has the NetworkPolicies and the quota of its namespace, not the agent's access. */
#include "src/agent/images/sources/fetch_pod.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json/dump.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/text.h"
#include "builder/builder.h"
#include "http/client.h"
#include "model/admission/limit_range.h"
#include "model/admission/pod_security.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "model/encoding/json_slice.h"
#include "model/kube/kubernetes.h"
#include "model/object/owner.h"
#include "model/pod/build_pod.h"
#include "os/file.h"
#include "runtime/join.h"
#include "source/download.h"
#include "src/agent/agent_internal.h"
#include "src/agent/images/images_internal.h"
#include "src/agent/jobs.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/submit.h"

#define LIMIT_CPU_MILLI    1000
#define LIMIT_MEMORY_BYTES ((uint64_t)256 << 20)
#define START_MS_MAX       120000
#define RESPONSE_BYTES_MAX ((size_t)1 << 20)
/* Leaves space in the builder's setup for the attributes. */
#define SECRET_BYTES_MAX (BUILDER_MESSAGE_BYTES_MAX / 2)
#define POD_KEY_BYTES    (MODEL_NAMESPACE_CHARS_MAX + 32)

struct fetch_pod {
    struct agent *agent;
    const struct fetch_pod_request *request;
    char namespace_name[MODEL_NAMESPACE_CHARS_MAX + 1], key[POD_KEY_BYTES];
    uint8_t uid[16];
    json_t *attributes, *secret, *manifest;
    struct builder builder; /* `pid` is 0 until it has started. */
    int stream_fd;
    struct error error; /* Of the calls on the event loop. */
};

/* ---- The pod */

/* Formats "NAMESPACE/NAME". The name is unique, because the record's `blob` is. */
static void format_pod_key(const struct model_source_copy *copy, char key[static POD_KEY_BYTES])
{
    snprintf(key, POD_KEY_BYTES, "%.*s/fetch-%.10s", (int)strcspn(copy->name, "."), copy->name,
             copy->blob + strlen("sha256:"));
}

bool fetch_pod_is_in_use(const struct agent *agent, const char *pod_key)
{
    return pod_key != NULL && json_object_get(agent->images->fetch_pods, pod_key) != NULL;
}

void fetch_pod_delete(struct agent *agent, const struct model_source_copy *copy)
{
    char pod_key[POD_KEY_BYTES], key[MODEL_KEY_TEXT_BYTES_MAX];
    format_pod_key(copy, pod_key);
    json_object_del(agent->images->fetch_pods, pod_key);
    TEXT_FORMAT(key, "pods/%s", pod_key);
    /* If this fails, the pod's node deletes it like that of an abandoned build. */
    host_submit(agent, &(struct core_request){.verb = CORE_DELETE, .key = key}, NULL, NULL);
}

/* The pod requests as little as it may, because the pod that waits for it may have filled the node.
 */
static json_t *fetch_pod_resources(const struct fetch_pod *pod)
{
    json_auto_t *items = json_array();
    CORE_OBJECTS_FOREACH (range, pod->agent->core,
                          MODEL_KEY_PREFIX(&model_kind_limitrange, pod->namespace_name))
        KUBE_FOREACH (item, KUBE_OF(limit_range, range)->spec->limits)
            json_array_append_new(items, slice_parse(item->json));
    return model_limitrange_least(items, LIMIT_CPU_MILLI, LIMIT_MEMORY_BYTES);
}

static bool needs_user_namespace(const struct fetch_pod *pod)
{
    struct model_key key;
    const struct store_object *namespace =
        model_key_set(&key, MODEL_KIND_NAMESPACE, "", pod->namespace_name)
            ? core_get(pod->agent->core, MODEL_KEY_TEXT(&key))
            : NULL;
    return namespace != NULL &&
           model_pod_security_of(namespace->body, "enforce").requires_user_namespace;
}

/* The pod meets the restricted Pod Security Standard. */
static json_t *fetch_pod_manifest(const struct fetch_pod *pod)
{
    json_t *container =
        json_pack("{s:s, s:s, s:o, s:{s:b, s:b, s:{s:[s]}, s:{s:s}}}", "name", "fetch", "image",
                  MODEL_BUILD_IMAGE, "resources", fetch_pod_resources(pod), "securityContext",
                  "runAsNonRoot", 1, "allowPrivilegeEscalation", 0, "capabilities", "drop", "ALL",
                  "seccompProfile", "type", "RuntimeDefault");
    json_t *spec = json_pack(
        "{s:s, s:[{s:s}], s:s, s:i, s:b, s:b, s:[o]}", "nodeName", pod->agent->name, "tolerations",
        "operator", "Exists", "restartPolicy", "Never", "terminationGracePeriodSeconds", 0,
        "automountServiceAccountToken", 0, "enableServiceLinks", 0, "containers", container);
    if (needs_user_namespace(pod))
        json_object_set_new(spec, "hostUsers", json_false());
    return json_pack("{s:s, s:s, s:{s:s, s:{s:s}}, s:o}", "apiVersion", "v1", "kind", "Pod",
                     "metadata", "name", strchr(pod->key, '/') + 1, "labels",
                     MODEL_SOURCE_POD_LABEL, "true", "spec", spec);
}

static int read_credentials(struct fetch_pod *pod, const char *name, struct error *error)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    struct model_key key;
    if (!model_key_set(&key, MODEL_KIND_SECRET, pod->namespace_name, name))
        return error_set(error, ERROR_INVALID, "nodePublishSecretRef is not the name of a Secret");
    json_auto_t *secret = configs_object(pod->agent, model_key_format(&key, text), error);
    json_t *data = json_object_get(secret, "data");
    if (data != NULL && json_dumpb(data, NULL, 0, JSON_COMPACT) > SECRET_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "Secret %s is larger than %zu KiB in base64", name,
                         SECRET_BYTES_MAX >> 10);
    pod->secret = json_deep_copy(data);
    return secret != NULL ? 0 : -1;
}

/* Runs on the event loop. */
static void prepare_pod(void *owner, void *context)
{
    struct agent *agent = owner;
    struct fetch_pod *pod = context;
    const char *secret = field_text(pod->attributes, "secret");
    if (agent->closing) {
        error_set(&pod->error, ERROR_UNAVAILABLE, "the agent is stopping");
    } else if (secret[0] == '\0' || read_credentials(pod, secret, &pod->error) == 0) {
        pod->manifest = fetch_pod_manifest(pod);
        json_object_set_new(agent->images->fetch_pods, pod->key, json_true());
    }
}

/* The builder joins the first container of exactly this pod. */
static int note_created(struct fetch_pod *pod, const json_t *response, struct error *error)
{
    KUBE_LOCAL_TREE(pod, created, response);
    if (created->spec->containers.count == 1 && created->spec->init_containers.count == 0 &&
        model_uid_parse(created->metadata->uid, pod->uid))
        return 0;
    return error_set(
        error, ERROR_UNSUPPORTED,
        "admission added a container; exempt pods with the label " MODEL_SOURCE_POD_LABEL);
}

/* Uses the node's API socket, so that quotas, LimitRanges, webhooks and policies apply. */
static int create_pod(struct fetch_pod *pod, struct error *error)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct http_url url = {.host = "localhost", .port = 80};
    struct http_exchange *exchange = NULL;
    buf_auto_t response = BUF_INIT;
    TEXT_FORMAT(address.sun_path, "%s/shoal.sock", pod->agent->options->run_dir);
    TEXT_FORMAT(url.target, "/api/v1/namespaces/%s/pods", pod->namespace_name);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof(address)) < 0) {
        error_set_errno(error, errno, "cannot reach the API");
        fd_close(fd);
        return -1;
    }
    MEM_AUTO char *body = json_dump_text(pod->manifest, JSON_COMPACT);
    const struct http_request request = {
        .url = &url, .form = body, .form_type = "application/json", .connected_fd = fd};
    int result = http_begin(&request, &exchange, error);
    if (result == 0)
        result = http_read_all(exchange, RESPONSE_BYTES_MAX, &response, error);
    json_auto_t *status = json_parse_buf(&response);
    if (result == 0 && http_status(exchange) != 201)
        result = error_set(error, ERROR_DENIED, "%s", field_text(status, "message"));
    if (result == 0)
        result = note_created(pod, status, error);
    http_end(exchange);
    return result < 0 ? error_prefix(error, "cannot create the pod for the download") : 0;
}

/* ---- The builder */

static int start_fetcher(struct fetch_pod *pod, const struct runtime_join *join,
                         struct error *error)
{
    int fds[2];
    if (mkdir(join->scratch_dir, 0700) < 0 ||
        socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, errno, "cannot prepare the download");
    fd_auto_t builder_fd = fds[1];
    pod->stream_fd = fds[0];
    if (builder_start(join, builder_fd, &pod->builder, error) < 0)
        return -1;
    json_t *setup = builder_setup(join, pod->namespace_name);
    json_object_set(setup, "source", pod->attributes);
    json_object_set(setup, "secret", pod->secret != NULL ? pod->secret : json_null());
    builder_send(pod->builder.control_fd, setup);
    return 0;
}

/* The name is not enough, because a user of the namespace can replace the Pod. */
static bool is_instance(const struct fetch_pod *pod, const struct agent_pod *local)
{
    const struct wire_assignment *assignment = core_assignment_of_pod(pod->agent->core, local->uid);
    return assignment != NULL && ARRAY_EQUAL(pod->uid, assignment->slot.workload_uid);
}

/* Starts the builder if the pod is running. Runs on the event loop. */
static void join_pod(void *owner, void *context)
{
    struct agent *agent = owner;
    struct fetch_pod *pod = context;
    struct agent_pod *local = NULL;
    char id[RUNTIME_POD_ID_CHARS + 1];
    struct arena arena;
    struct runtime_join join;
    struct error not_running = ERROR_INIT;
    while (!agent->closing && (local = pods_next(agent, local)) != NULL && !is_instance(pod, local))
        continue;
    if (local == NULL)
        return;
    pod_id_format(local->uid, id);
    arena_init(&arena, 0);
    if (runtime_join_container(agent->runtime, id, &arena, &join, &not_running) == 0) {
        (void)start_fetcher(pod, &join, &pod->error);
        close(join.netns_fd);
    }
    arena_fini(&arena);
}

static int await_builder(struct fetch_pod *pod, struct error *error)
{
    int result = 0;
    for (int waited_ms = 0; result == 0; waited_ms += IMAGE_TREE_POLL_MS) {
        jobs_call(pod->agent->jobs, join_pod, pod);
        *error = pod->error;
        if (error->code != ERROR_NONE || pod->builder.pid != 0)
            return error->code != ERROR_NONE ? -1 : 0;
        if (waited_ms >= START_MS_MAX)
            return error_set(error, ERROR_TIMEOUT, "pod %s has not started in %d s; see its events",
                             pod->key, START_MS_MAX / 1000);
        (void)poll(NULL, 0, IMAGE_TREE_POLL_MS);
        result = pod->request->poll(pod->request->context, error);
    }
    return result;
}

/* A builder that cannot start the download sends the reason before it exits. */
static int use_builder(const struct fetch_pod *pod, struct error *error)
{
    struct source_client client = {.count = 0};
    struct pollfd control = {.fd = pod->builder.control_fd, .events = POLLIN};
    struct error reason = ERROR_INIT;
    int result = source_client_open(&client, pod->stream_fd, error);
    if (result == 0)
        result = pod->request->download(pod->request->context, &client, error);
    if (result < 0 && error->errnum == EPIPE && poll(&control, 1, 0) > 0)
        json_decref(builder_receive(control.fd, &reason));
    if (reason.code != ERROR_NONE && reason.errnum != EPIPE)
        *error = reason;
    source_client_close(&client);
    return result;
}

static void delete_own_pod(void *owner, void *context)
{
    struct agent *agent = owner;
    const struct fetch_pod *pod = context;
    if (!agent->closing)
        fetch_pod_delete(agent, pod->request->copy);
}

int fetch_pod_run(struct agent *agent, const struct fetch_pod_request *request, struct error *error)
{
    struct fetch_pod pod = {.agent = agent,
                            .request = request,
                            .attributes = json_loads(request->description, 0, NULL),
                            .builder = {.pidfd = -1, .control_fd = -1},
                            .stream_fd = -1};
    model_source_namespace(request->copy->name, pod.namespace_name);
    format_pod_key(request->copy, pod.key);
    jobs_call(agent->jobs, prepare_pod, &pod);
    *error = pod.error;
    int result = error->code != ERROR_NONE ? -1 : create_pod(&pod, error);
    if (result == 0)
        result = await_builder(&pod, error);
    if (result == 0)
        result = use_builder(&pod, error);
    if (pod.builder.pid != 0) {
        (void)pidfd_send_signal(pod.builder.pidfd, SIGKILL, NULL, 0);
        while (waitpid(pod.builder.pid, NULL, 0) < 0 && errno == EINTR)
            continue;
    }
    jobs_call(agent->jobs, delete_own_pod, &pod);
    fd_close(pod.builder.pidfd);
    fd_close(pod.builder.control_fd);
    fd_close(pod.stream_fd);
    json_decref(pod.attributes);
    json_decref(pod.secret);
    json_decref(pod.manifest);
    return result;
}
