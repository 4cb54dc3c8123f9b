/* Polls which processes and pods use this node's ports, so that a tenant cannot take a port while
 * its owner restarts. */
#include "src/agent/network/port_watch_polling.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/tenants.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/pod.h"
#include "network/ports.h"
#include "os/file.h"
#include "pool/pool.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/network_internal.h"
#include "src/agent/podspec/podspec.h"
#include "src/agent/state/problems.h"

/* The kernel sends no event when a process starts to listen. */
#define PORTS_REVIEW_MS      2000
#define PORTS_FILE_BYTES_MAX (8 << 20)
#define NAMESPACES_PREFIX    "namespaces//"

struct port_watch {
    struct agent *agent;
    uv_timer_t timer;
    void (*on_lost_frontends)(struct agent *agent);
    void (*on_proxy_ports)(struct agent *agent);
    bool is_proxy_port_taken[2];
    pthread_mutex_t lock;
    json_t *trusted; /* Namespaces, as keys. Needs `lock`. */
    /* These belong to the worker while it runs. */
    struct buf path, published_path;
    struct buf published; /* What that file has, if `has_published`. */
    bool has_published;
    struct podnet_ports_review review;
};

/* Returns JSON true for a trusted namespace, false if only its host ports are approved, or NULL. */
static const json_t *approval_of(const struct agent *agent, const char *namespace_name)
{
    struct port_watch *watch = agent->network->ports;
    if (watch == NULL)
        return NULL;
    pthread_mutex_lock(&watch->lock);
    const json_t *approval = json_object_get(watch->trusted, namespace_name);
    pthread_mutex_unlock(&watch->lock);
    return approval; /* Both values are static. */
}

bool port_watch_trusts(const struct agent *agent, const char *namespace_name)
{
    return approval_of(agent, namespace_name) == json_true();
}

bool port_watch_approves_pods(const struct agent *agent, const char *namespace_name)
{
    return approval_of(agent, namespace_name) != NULL;
}

void port_watch_changed(struct agent *agent, const char *key)
{
    struct port_watch *watch = agent->network->ports;
    if (watch == NULL || !string_has_prefix(key, NAMESPACES_PREFIX))
        return;
    const char *name = key + strlen(NAMESPACES_PREFIX);
    const struct store_object *object = core_get(agent->core, key);
    const bool is_trusted = object != NULL && api_namespace_is_trusted(object->body);
    const bool is_approved =
        is_trusted || (object != NULL && api_namespace_has_approved_ports(object->body));
    pthread_mutex_lock(&watch->lock);
    (void)(is_approved ? json_object_set_new(watch->trusted, name, json_boolean(is_trusted))
                       : json_object_del(watch->trusted, name));
    pthread_mutex_unlock(&watch->lock);
}

static const uint8_t ip_protocols[] = {[MODEL_PROTOCOL_TCP] = IPPROTO_TCP,
                                       [MODEL_PROTOCOL_UDP] = IPPROTO_UDP,
                                       [MODEL_PROTOCOL_SCTP] = IPPROTO_SCTP};

enum api_port_owner port_watch_owner(void *context, const char *namespace_name,
                                     enum model_protocol protocol, uint16_t port)
{
    const struct agent *agent = context;
    char owner[PODNET_NAMESPACE_BYTES];
    if (agent->podnet == NULL ||
        !podnet_find_port_owner(agent->podnet, ip_protocols[protocol], port, owner))
        return API_PORT_FREE;
    return string_equal(owner, namespace_name) ? API_PORT_OWN : API_PORT_FOREIGN;
}

int port_watch_check(struct agent *agent, const struct model_pod *spec, struct error *error)
{
    if (agent->network->ports == NULL || spec->fields.host_network ||
        port_watch_approves_pods(agent, spec->namespace_name))
        return 0;
    KUBE_FOREACH (container, spec->fields.containers)
        KUBE_FOREACH (declared, container->ports) {
            struct podnet_port port = {.protocol = podspec_ip_protocol(declared->protocol)};
            const struct podnet_pod pod = {.namespace_name = spec->namespace_name,
                                           .is_confined = true,
                                           .ports = &port,
                                           .ports_count = 1};
            if (declared->host_port == 0)
                continue;
            (void)address_parse(declared->host_ip, 0, &port.host, &ERROR_INIT);
            port.host.port = (uint16_t)declared->host_port;
            if (podnet_check_owners(agent->podnet, &pod, error) < 0)
                return -1;
        }
    return 0;
}

/* Canonical JSON has one spelling of the key. */
static void note_declared_ports(struct podnet_declared *declared, const struct store_object *object)
{
    static const char key[] = "\"hostPort\":";
    const char *at = (const char *)object->body.data, *end = at + object->body.size_bytes;
    while ((at = memmem(at, (size_t)(end - at), key, strlen(key))) != NULL) {
        uint16_t port = 0;
        for (at += strlen(key); at < end && *at >= '0' && *at <= '9'; at++)
            port = (uint16_t)(port * 10 + *at - '0');
        declared->ports[port / 8] |= (uint8_t)(1u << port % 8);
    }
}

static bool replace_file(const struct buf *path, const struct buf *contents, bool is_durable)
{
    buf_auto_t new_path = BUF_INIT;
    buf_printf(&new_path, "%s.new", buf_text(path));
    fd_auto_t fd = open(buf_text(&new_path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    return fd >= 0 && fd_write_all(fd, buf_text(contents), contents->size_bytes) == 0 &&
           (!is_durable || fsync(fd) == 0) && rename(buf_text(&new_path), buf_text(path)) == 0;
}

/* After a failure to write a file, the next review tries again. */
static void review_ports(void *context)
{
    struct port_watch *watch = context;
    struct podnet_ports_review *review = &watch->review;
    podnet_review_ports(watch->agent->podnet, review);
    if ((!watch->has_published ||
         !bytes_equal(bytes_of_buf(&review->published), bytes_of_buf(&watch->published))) &&
        replace_file(&watch->published_path, &review->published, false)) {
        watch->has_published = true;
        buf_clear(&watch->published);
        buf_append_bytes(&watch->published, bytes_of_buf(&review->published));
    }
    if (review->saved.size_bytes > 0 && replace_file(&watch->path, &review->saved, true))
        buf_clear(&review->saved);
}

static void on_ports_due(uv_timer_t *timer);

static void on_ports_reviewed(void *context)
{
    struct port_watch *watch = context;
    if (uv_is_closing((uv_handle_t *)&watch->timer))
        return;
    agent_problem(watch->agent, "HostPortInUse", PROBLEM_WARNING,
                  buf_text(&watch->review.conflict));
    if (watch->review.has_lost_frontends)
        watch->on_lost_frontends(watch->agent);
    for (size_t i = 0; i < 2; i++)
        if (watch->is_proxy_port_taken[i] != podnet_is_proxy_port_taken(watch->agent->podnet, i)) {
            watch->is_proxy_port_taken[i] = !watch->is_proxy_port_taken[i];
            watch->on_proxy_ports(watch->agent);
        }
    uv_timer_start(&watch->timer, on_ports_due, PORTS_REVIEW_MS, 0);
}

static void on_ports_due(uv_timer_t *timer)
{
    char prefix[MODEL_KEY_TEXT_BYTES_MAX];
    struct port_watch *watch = timer->data;
    struct podnet_declared *declared = &watch->review.declared;
    memset(declared->ports, 0, sizeof(declared->ports));
    for (enum model_kind kind = 0;
         kind < MODEL_NAMED_KINDS_COUNT && declared->namespace_name[0] != '\0'; kind++) {
        const struct model_kind_info *info = model_kind_info(kind);
        if (info->pod_keys != NULL || info->jobs != NULL)
            CORE_OBJECTS_FOREACH (object, watch->agent->core,
                                  model_key_prefix(info, declared->namespace_name, prefix))
                note_declared_ports(declared, object);
    }
    pool_submit(watch->agent->loop, POOL_NETWORK, review_ports, on_ports_reviewed, watch);
}

void port_watch_open(struct agent *agent, void (*on_lost_frontends)(struct agent *agent),
                     void (*on_proxy_ports)(struct agent *agent))
{
    buf_auto_t saved = BUF_INIT;
    struct error error = ERROR_INIT;
    if (agent->podnet == NULL)
        return;
    struct port_watch *watch = agent->network->ports = MEM_NEW(struct port_watch);
    *watch = (struct port_watch){.agent = agent,
                                 .on_lost_frontends = on_lost_frontends,
                                 .on_proxy_ports = on_proxy_ports,
                                 .lock = PTHREAD_MUTEX_INITIALIZER,
                                 .trusted = json_object()};
    CORE_OBJECTS_FOREACH (object, agent->core, NAMESPACES_PREFIX)
        port_watch_changed(agent, object->key);
    buf_printf(&watch->path, "%s/ports", agent->options->data_dir);
    buf_printf(&watch->published_path, "%s/" PODNET_PUBLISHED_PORTS_FILE, agent->options->run_dir);
    if (file_read_optional(buf_text(&watch->path), PORTS_FILE_BYTES_MAX, &saved, &error) < 0)
        agent_warn("the previous owners of this node's ports are unknown: %s", error.message);
    podnet_load_ports(agent->podnet, buf_text(&saved),
                      (uint16_t[]){agent->options->http_port, agent->options->https_port});
    loop_timer_init(agent, &watch->timer, watch);
    uv_timer_start(&watch->timer, on_ports_due, PORTS_REVIEW_MS, 0);
}

void port_watch_close(struct agent *agent)
{
    if (agent->network->ports != NULL)
        uv_close((uv_handle_t *)&agent->network->ports->timer, NULL);
}

void port_watch_free(struct agent *agent)
{
    struct port_watch *watch = agent->network->ports;
    if (watch == NULL)
        return;
    json_decref(watch->trusted);
    buf_fini(&watch->path);
    buf_fini(&watch->published_path);
    buf_fini(&watch->published);
    buf_fini(&watch->review.published);
    buf_fini(&watch->review.conflict);
    buf_fini(&watch->review.saved);
    mem_free(watch);
    agent->network->ports = NULL;
}
