/*
 * The agent's side of the object fuzzer. It runs the agent's own builders on the rig's core: pod
 * specs, the nftables rules of Services and NetworkPolicies, DNS names, and the proxy's routes. The
 * linker (--wrap, see meson.build) replaces only the calls that reach the kernel or the disk.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "dns/zone.h"
#include "image/repair.h"
#include "ingress/feed.h"
#include "model/pod/config_refs.h"
#include "runtime/pod.h"
#include "tests/fuzz/objects.h"

#include "network/holding.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/api_host.h"
#include "src/agent/images/pulls.h"
#include "src/agent/ingress_proxy/ingress_routes.h"
#include "src/agent/ingress_proxy/service_dns_and_backends.h"
#include "src/agent/ingress_proxy/table_cache.h"
#include "src/agent/keys/keys_internal.h"
#include "src/agent/listeners/api_port_and_certificate.h"
#include "src/agent/listeners/listeners_internal.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/services.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/pod_images.h"
#include "src/agent/pods/pods_internal.h"
#include "src/agent/podspec/devices_internal.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_status.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/problems.h"
#include "src/agent/volumes/pvc.h"
#include "src/agent/volumes/remote_servers.h"
#include "src/ingress/http/http.h"
#include "src/ingress/http/http_internal.h"
#include "src/node/network/nft.h"
#include "src/node/network/podnet_internal.h"

#define POD_NETWORK 0x0ac80000 /* 10.200.0.0/16 */
/* The pods of one workload are nearly alike, so only the first few of a step get a pod spec. */
#define POD_SPECS_PER_STEP_MAX 4

static struct {
    struct rig *rig;
    struct agent agent;
    struct keys keys;
    struct listeners listeners;
    struct network network;
    struct pods pods;
    struct table_cache *cache;
    struct dns_zone *zone;
    json_t *running; /* "namespace/name" of each running pod, by pod ID. */
    json_t *served;  /* The set of object keys in `cache`. */
    struct wire_container_status container;
    struct core_pod report;
    uint16_t pods_count;
    size_t specs_count;
} node;

/* These last for the whole process, as they do in the ingress proxy. */
static uv_loop_t loop;
static struct http *proxy;

/* ---- Replacements. Each is declared with the type of the original, so they cannot drift apart. */

#define WRAP(name) typeof(name) __wrap_##name, __real_##name

/* Short timers fire at once. The long ones retry or sweep, and never fire. */
WRAP(uv_timer_start);
int __wrap_uv_timer_start(uv_timer_t *timer, uv_timer_cb callback, uint64_t delay_ms,
                          uint64_t repeat_ms)
{
    return delay_ms < 100 && repeat_ms == 0 ? __real_uv_timer_start(timer, callback, 0, 0) : 0;
}

WRAP(pool_submit);
void __wrap_pool_submit(uv_loop_t *work_loop, enum pool_queue queue, pool_function run,
                        pool_function done, void *context)
{
    run(context);
    done(context);
}

/* The socket is not connected, so the batch is built but not sent. */
WRAP(nft_commit);
int __wrap_nft_commit(struct nft *nft, struct nl_sock *socket, struct error *error)
{
    struct error ignored = ERROR_INIT;
    if (podnet_is_policy_table(node.agent.podnet, nft->table))
        stage_counts[STAGE_POLICY_RULES]++;
    else if (node.agent.podnet->frontends_count > 1) /* The first frontend is the API's. */
        stage_counts[STAGE_SERVICE_RULES]++;
    (void)__real_nft_commit(nft, socket, &ignored);
    return 0;
}

WRAP(podnet_add_service_route);
int __wrap_podnet_add_service_route(struct podnet *podnet, uint32_t ip, struct error *error)
{
    return 0;
}

WRAP(podnet_remove_service_route);
int __wrap_podnet_remove_service_route(struct podnet *podnet, uint32_t ip, struct error *error)
{
    return 0;
}

WRAP(podnet_write_service_routes);
int __wrap_podnet_write_service_routes(struct podnet *podnet, struct error *error)
{
    return 0;
}

WRAP(hold_queue_open);
int __wrap_hold_queue_open(struct hold_queue **ret_queue, struct error *error)
{
    return error_set(error, ERROR_UNSUPPORTED, "no kernel");
}

WRAP(agent_problem);
void __wrap_agent_problem(struct agent *agent, const char *reason, enum problem_level level,
                          const char *message)
{
    (void)core_problem_of(reason, level, message);
}

WRAP(agent_problem_about);
void __wrap_agent_problem_about(struct agent *agent, const char *reason, enum problem_level level,
                                const char *subjects, const char *message)
{
    (void)core_problem_of(reason, level, message);
}

WRAP(agent_failure);
void __wrap_agent_failure(struct agent *agent, const char *reason, const char *what,
                          const struct error *error)
{
}

WRAP(podnet_each_listener);
bool __wrap_podnet_each_listener(void *context, podnet_listener_visit *visit)
{
    visit(context, &(struct port_owner){.kind = PORT_HOST, .protocol = IPPROTO_TCP, .port = 22});
    return true;
}

WRAP(image_store_has_layers);
bool __wrap_image_store_has_layers(struct image_store *store,
                                   const struct image_reference *reference,
                                   struct image_known *ret_known)
{
    *ret_known = (struct image_known){.is_pulled = false};
    return true;
}

WRAP(image_store_has);
bool __wrap_image_store_has(struct image_store *store, const struct image_reference *reference,
                            struct image_known *ret_known)
{
    return __wrap_image_store_has_layers(store, reference, ret_known);
}

WRAP(image_store_find);
int __wrap_image_store_find(struct image_store *store, const char *reference,
                            struct image **ret_image, struct error *error)
{
    struct image *image = MEM_NEW(struct image);
    image_strings_add(&image->config.env, "PATH=/bin");
    image_strings_add(&image->config.command, "serve");
    image_strings_add(&image->lowerdirs, "/var/lib/shoal/layers/1/fs");
    image->config.working_dir = mem_strdup("");
    image->config.user = mem_strdup("");
    image->config.stop_signal = mem_strdup("");
    *ret_image = image;
    return 0;
}

WRAP(image_store_pin);
int __wrap_image_store_pin(struct image_store *store, const char *name, const char *image_id,
                           struct error *error)
{
    return 0;
}

WRAP(pvc_read);
int __wrap_pvc_read(struct agent *agent, struct podspec *podspec, struct error *error)
{
    podspec->claims = json_object();
    for (size_t i = 0; i < podspec->spec.volumes_count; i++)
        if (podspec->spec.volumes[i].kind == MODEL_VOLUME_CLAIM)
            json_object_set_new(podspec->claims, podspec->spec.volumes[i].claim,
                                json_string("/var/lib/shoal/volumes/v/data"));
    return 0;
}

WRAP(remote_servers_find);
int __wrap_remote_servers_find(struct agent *agent, struct podspec *podspec, struct error *error)
{
    podspec->servers = json_object();
    for (size_t i = 0; i < podspec->spec.volumes_count; i++)
        if (podspec->spec.volumes[i].kind == MODEL_VOLUME_REMOTE)
            json_object_set_new(podspec->servers, podspec->spec.volumes[i].server,
                                json_string("192.0.2.1"));
    return 0;
}

WRAP(runtime_choose_users);
int __wrap_runtime_choose_users(struct runtime *runtime, const char *pod_id, uint32_t *ret_base,
                                struct error *error)
{
    *ret_base = 1U << 30;
    return 0;
}

WRAP(api_port_authority);
bool __wrap_api_port_authority(void *context, struct buf *text)
{
    buf_append_text(text, "UEVN");
    return true;
}

static int discard_file(void *context, const struct model_file *file, struct error *error)
{
    ASSERT(file->path[0] != '/' && !string_has_prefix(file->path, "../") &&
           strstr(file->path, "/../") == NULL);
    return 0;
}

WRAP(configs_write);
int __wrap_configs_write(struct agent *agent, struct agent_pod *pod, struct podspec **built,
                         struct error *error)
{
    const struct podspec *podspec = *built;
    const struct model_pod *spec = &podspec->spec;
    for (size_t i = 0; i < spec->volumes_count; i++)
        if (spec->volumes[i].kind == MODEL_VOLUME_FILES &&
            model_config_each_file(&spec->volumes[i], spec, &podspec->facts, discard_file, NULL,
                                   error) < 0)
            return -1;
    return 0;
}

/* ---- Pods */

static void build_pod_spec(const struct effect *effect, char *key)
{
    struct agent_pod *pod = pods_add(&node.agent, effect->pod_uid);
    struct pulls_wait wait = {.reason = ""};
    struct podspec *podspec = NULL;
    struct error error = ERROR_INIT;
    pod->key = mem_strdup(key);
    buf_append(&pod->tag, effect->payload.data, effect->payload.size_bytes);
    buf_append(&pod->body, effect->body.data, effect->body.size_bytes);
    if (podspec_build(&node.agent, pod, &podspec, &wait, &error) == 0 &&
        runtime_pod_validate(&podspec->pod, &error) == 0)
        stage_counts[STAGE_POD_SPEC]++;
    else if (getenv("FUZZ_VERBOSE") != NULL)
        fprintf(stderr, "pod %s: %s\n", key, error.message);
    podspec_free(podspec);
    pods_remove(&node.agent, pod);
}

/* Sets what the rig reports about the next pod. */
static void describe_pod(enum wire_assignment_state state, const char *message)
{
    bool runs = state == WIRE_ASSIGNMENT_STATE_RUNNING;
    node.container = (struct wire_container_status){
        .name = {(const uint8_t *)"main", 4},
        .state = runs ? WIRE_CONTAINER_STATE_RUNNING : WIRE_CONTAINER_STATE_TERMINATED,
        .ready = runs,
        .message = {(const uint8_t *)message, strlen(message)},
        .exit_code = state == WIRE_ASSIGNMENT_STATE_FAILED,
        .started_wall_ms = node.rig->now.wall_ms,
        .finished_wall_ms = runs ? 0 : node.rig->now.wall_ms};
    node.report = (struct core_pod){
        .state = state, .ready = runs, .containers = &node.container, .containers_count = 1};
    struct address address;
    podnet_address_of(POD_NETWORK + 2U + node.pods_count++, &address);
    memcpy(node.report.ip, address.ip, sizeof(node.report.ip));
}

static void on_pod_effect(const struct effect *effect)
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(effect->pod_uid, id);
    if (effect->kind == EFFECT_POD_STOP) {
        json_object_del(node.running, id);
        return;
    }
    char *key = mem_strndup((const char *)effect->key.data, effect->key.size_bytes);
    stage_counts[STAGE_POD_PLACED]++;
    json_object_set_new(node.running, id, json_string(key));
    if (node.specs_count++ < POD_SPECS_PER_STEP_MAX)
        build_pod_spec(effect, key);
    describe_pod(WIRE_ASSIGNMENT_STATE_RUNNING, "");
    mem_free(key);
}

void node_end_pods(bool succeeded, const char *message)
{
    json_t *ending = node.running;
    node.running = json_object();
    for (void *at = json_object_iter(ending); at != NULL; at = json_object_iter_next(ending, at)) {
        describe_pod(succeeded ? WIRE_ASSIGNMENT_STATE_SUCCEEDED : WIRE_ASSIGNMENT_STATE_FAILED,
                     strlen(message) < RUNTIME_MESSAGE_BYTES_MAX ? message : "");
        pod_id_parse(json_object_iter_key(at), node.rig->pod_uid);
        rig_report(node.rig, &node.report);
    }
    json_decref(ending);
}

void node_report_usage(uint32_t cpu_milli, uint32_t memory_kib)
{
    struct wire_usage usage = {
        .usages = MEM_NEW_ARRAY(struct wire_pod_usage, json_object_size(node.running) + 1)};
    for (void *at = json_object_iter(node.running); at != NULL;
         at = json_object_iter_next(node.running, at)) {
        struct wire_pod_usage *use = &usage.usages[usage.usages_count++];
        *use = (struct wire_pod_usage){.cpu_milli = cpu_milli, .memory_kib = memory_kib};
        pod_id_parse(json_object_iter_key(at), use->pod_uid);
    }
    rig_event(node.rig, &(struct event){.kind = EVENT_USAGE, .usage = &usage});
    mem_free(usage.usages);
}

const char *node_any_pod(void)
{
    return json_string_value(json_object_iter_value(json_object_iter(node.running)));
}

/* ---- DNS and the ingress proxy. They drop the agent's connection if an entry is malformed. */

static void take_entry(const struct ingress_frame *frame)
{
    struct dns_name name = {.size_bytes = (uint8_t)frame->key.size_bytes};
    if (frame->kind == INGRESS_NAME) {
        ASSERT(frame->key.size_bytes <= DNS_NAME_BYTES_MAX);
        memcpy(name.data, frame->key.data, frame->key.size_bytes);
        ASSERT(dns_zone_set(node.zone, &name, frame->value));
        stage_counts[STAGE_DNS_NAME]++;
    } else if (frame->kind == INGRESS_BACKEND) {
        ASSERT(http_set_backend(proxy, frame->key, frame->value));
        stage_counts[STAGE_BACKEND]++;
    } else if (frame->kind == INGRESS_ROUTES) {
        ASSERT(http_set_routes(proxy, frame->key, frame->value));
    } else if (frame->kind == INGRESS_CERTIFICATE) {
        ASSERT(http_set_certificate(proxy, frame->key, frame->value));
    }
}

/* Sends the proxy what has changed for the object. Takes ownership of `frames`. */
static void serve(const char *object, struct buf *frames)
{
    struct buf changes = BUF_INIT;
    struct ingress_frame frame;
    size_t size_bytes = 0;
    table_cache_mark(node.cache, object);
    if (model_key_kind(object) != &model_kind_ingress)
        (void)table_cache_admit(node.cache, object, frames);
    table_cache_set(node.cache, object, frames, &changes);
    for (size_t at = 0; at < changes.size_bytes; at += size_bytes) {
        ASSERT(ingress_take_frame((struct bytes){changes.data + at, changes.size_bytes - at},
                                  &frame, &size_bytes));
        ASSERT(size_bytes > 0);
        take_entry(&frame);
    }
    buf_fini(&changes);
}

static bool serve_service(void *context, const struct service *service)
{
    char object[MODEL_KEY_TEXT_BYTES_MAX];
    struct buf frames = BUF_INIT;
    TEXT_FORMAT(object, "services/%s/%s", service->namespace_name, service->name);
    table_entries_of_service(service, true, &frames);
    serve(object, &frames);
    return json_object_set_new(context, object, json_null()) == 0;
}

static bool serve_ingress(void *context, const struct store_object *object)
{
    struct buf frames = BUF_INIT;
    table_entries_of_ingress(&node.agent, object->key, &frames);
    serve(object->key, &frames);
    return json_object_set_new(context, object->key, json_null()) == 0;
}

/* Withdraws the objects that are not in `current`. Takes ownership of `current`. */
static void settle_proxy(json_t *current)
{
    for (void *at = json_object_iter(node.served); at != NULL;
         at = json_object_iter_next(node.served, at)) {
        struct buf none = BUF_INIT;
        if (json_object_get(current, json_object_iter_key(at)) == NULL)
            serve(json_object_iter_key(at), &none);
    }
    json_decref(node.served);
    node.served = current;
    bool changed = proxy->changed_sets != NULL || proxy->are_all_routes_stale;
    http_commit(proxy);
    stage_counts[STAGE_ROUTE] += changed ? proxy->routes_count : 0;
}

void node_sync(void)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    json_t *current = json_object();
    node.specs_count = 0;
    services_changed(&node.agent);
    uv_run(&loop, UV_RUN_DEFAULT);
    services_each(core_services(node.agent.core), NULL, serve_service, current);
    CORE_OBJECTS_FOREACH (object, node.agent.core,
                          model_key_prefix(&model_kind_ingress, NULL, prefix))
        if (!serve_ingress(current, object))
            break;
    CORE_OBJECTS_FOREACH (object, node.agent.core, MODEL_CUSTOM_PREFIX)
        if (!serve_ingress(current, object))
            break;
    settle_proxy(current);
}

/* ---- Lifecycle */

static struct podnet *new_podnet(void)
{
    struct podnet *podnet = MEM_NEW(struct podnet);
    *podnet = (struct podnet){.name = "shoal0",
                              .rules_socket = nl_socket_alloc(),
                              .watch_fd = -1,
                              .network = POD_NETWORK,
                              .prefix_bits = 16,
                              .virtual_network = MODEL_SERVICE_RANGE_DEFAULT.first,
                              .virtual_bits = 16};
    ASSERT(pthread_mutex_init(&podnet->lock, NULL) == 0);
    return podnet;
}

/* The agent must have the keys that the rig's API seals Secrets with. */
static void copy_key(enum wire_key_purpose purpose)
{
    struct agent_secrets *secrets = &node.keys.secrets[purpose - WIRE_KEY_PURPOSE_AUTHORITY];
    secrets->count = rig_key_secret(node.rig, purpose, 0, &secrets->keys[0]);
}

void node_open(struct rig *rig)
{
    static const struct agent_options options = {
        .data_dir = "/dev/null", .run_dir = "/dev/null", .api_port = 6443};
    static struct devices no_devices;
    if (proxy == NULL) {
        ASSERT(uv_loop_init(&loop) == 0);
        proxy = http_new(&loop, -1, -1, 1024, 1);
    }
    memset(&node, 0, sizeof(node));
    node.rig = rig;
    node.agent = (struct agent){.options = &options,
                                .capacity = {.cpu_milli = 8000,
                                             .memory_bytes = 1U << 30,
                                             .ephemeral_bytes = 1U << 30,
                                             .pods = 100},
                                .pods_memory_bytes = 1U << 30,
                                .loop = &loop,
                                .name = "n1",
                                .identity.id = RIG_NODE,
                                .podnet = new_podnet(),
                                .keys = &node.keys,
                                .devices = &no_devices,
                                .serves_api = true,
                                .listeners = &node.listeners,
                                .network = &node.network,
                                .pods = &node.pods,
                                .core = rig->core,
                                .api = rig->api};
    host_init(&node.agent);
    podnet_address_of(0x0a000001, &node.agent.advertise);
    node.agent.local_address = node.agent.advertise;
    node.agent.service_range = MODEL_SERVICE_RANGE_DEFAULT;
    copy_key(WIRE_KEY_PURPOSE_DATA);
    node.cache = table_cache_new();
    node.zone = dns_zone_new(1);
    node.running = json_object();
    rig->on_pod_effect = on_pod_effect;
    rig->pods_become = &node.report;
    services_open(&node.agent);
    policies_open(&node.agent);
}

void node_close(void)
{
    node.rig->on_pod_effect = NULL;
    node.rig->pods_become = NULL;
    settle_proxy(NULL);
    services_close(&node.agent);
    policies_close(&node.agent);
    uv_run(&loop, UV_RUN_DEFAULT);
    services_release(&node.agent);
    policies_release(&node.agent);
    podnet_close(node.agent.podnet);
    table_cache_free(node.cache);
    dns_zone_free(node.zone);
    json_decref(node.running);
}
