#include "agent/agent.h"

#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/uninstall.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/disk.h"
#include "registry/registry.h"
#include "seal/random.h"
#include "shoal/inbox.h"
#include "src/agent/addresses/service_range.h"
#include "src/agent/agent_internal.h"
#include "src/agent/api_host.h"
#include "src/agent/cluster/cluster.h"
#include "src/agent/cluster/identity_check.h"
#include "src/agent/cluster/join.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/cluster/nat_detection.h"
#include "src/agent/cluster/node_name.h"
#include "src/agent/cluster/seeds.h"
#include "src/agent/containers.h"
#include "src/agent/dispatch.h"
#include "src/agent/hooks.h"
#include "src/agent/host_settings.h"
#include "src/agent/image_load_upload.h"
#include "src/agent/images/images.h"
#include "src/agent/ingress_proxy/drain.h"
#include "src/agent/ingress_proxy/ingress_proxy.h"
#include "src/agent/jobs.h"
#include "src/agent/keys/key_ring_file.h"
#include "src/agent/keys/keys.h"
#include "src/agent/listeners/audit_log.h"
#include "src/agent/listeners/connections.h"
#include "src/agent/network/floating.h"
#include "src/agent/network/metadata_access.h"
#include "src/agent/network/node_address.h"
#include "src/agent/network/pod_network.h"
#include "src/agent/network/policies.h"
#include "src/agent/network/port_watch_polling.h"
#include "src/agent/network/services.h"
#include "src/agent/network/webhook_tls.h"
#include "src/agent/node_capacity.h"
#include "src/agent/periodic_checks.h"
#include "src/agent/pods/model_use_and_early_download.h"
#include "src/agent/pods/pods.h"
#include "src/agent/podspec/devices.h"
#include "src/agent/scrapes/scrapes.h"
#include "src/agent/scrapes/usage_reports.h"
#include "src/agent/service_manager.h"
#include "src/agent/shutdown.h"
#include "src/agent/snapshots/snapshot_schedule.h"
#include "src/agent/state/crash_quarantine.h"
#include "src/agent/state/crashes.h"
#include "src/agent/state/history_file.h"
#include "src/agent/state/persistence.h"
#include "src/agent/state/step.h"
#include "src/agent/state/submit.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/filesystems.h"
#include "src/agent/volumes/volumes.h"

#define AGENT_SOFTWARE "shoal/" SHOAL_VERSION

/* ---- Packets */

static void on_datagram(void *context, const struct net_origin *from, struct bytes payload)
{
    identity_close(context);
    agent_receive(context, &(struct event){.kind = EVENT_DATAGRAM,
                                           .node = from->id,
                                           .address = from->address,
                                           .key_id = from->key_id,
                                           .payload = payload});
}

static bool admits(void *context, uint64_t id)
{
    const struct agent *agent = context;
    return agent->core == NULL || !core_is_banned(agent->core, id);
}

static bool find_key(void *context, uint64_t id, uint8_t ret_public_key[SEAL_PUBLIC_KEY_BYTES])
{
    const struct agent *agent = context;
    struct core_member member;
    if (agent->core == NULL || !core_member(agent->core, id, &member) ||
        member.record->public_key.size_bytes != SEAL_PUBLIC_KEY_BYTES)
        return false;
    memcpy(ret_public_key, member.record->public_key.data, SEAL_PUBLIC_KEY_BYTES);
    return true;
}

static void on_unknown_key(void *context, const struct address *from, uint64_t sender_id,
                           uint8_t key_id)
{
    keys_unknown(context, from, sender_id, key_id);
    health_check_lockout(context);
}

static void on_unreachable(void *context, const struct address *address, int errnum)
{
    agent_step(context, &(struct event){.kind = EVENT_UNREACHABLE,
                                        .address = *address,
                                        .refused = errnum == ECONNREFUSED});
}

static void on_stream_message(void *context, const struct net_origin *from, struct bytes message)
{
    if (!identity_admits_stream(context, from->id))
        return;
    node_address_contacted(context, &from->local);
    const struct event event = {.kind = EVENT_STREAM,
                                .node = from->id,
                                .address = from->address,
                                .key_id = from->key_id,
                                .by_token = from->by_token,
                                .payload = message};
    if (inbox_takes_stream(&event))
        agent_receive(context, &event);
    else
        agent_step(context, &event);
}

static void on_stream_failed(void *context, uint64_t to_id, const struct address *address,
                             const struct error *error)
{
    agent_step(context,
               &(struct event){.kind = EVENT_STREAM_FAILED, .node = to_id, .address = *address});
}

static void on_watch_lost(void *context, uint64_t id)
{
    agent_step(context, &(struct event){.kind = EVENT_WATCH_LOST, .node = id});
}

static void on_duplicate_identity(void *context, const struct address *from)
{
    agent_step(context, &(struct event){.kind = EVENT_DUPLICATE_IDENTITY, .address = *from});
}

static int open_net(struct agent *agent, const struct address *listen, struct error *error)
{
    const struct net_callbacks callbacks = {
        .context = agent,
        .on_datagram = on_datagram,
        .on_unreachable = on_unreachable,
        .on_stream_message = on_stream_message,
        .on_stream_failed = on_stream_failed,
        .on_watch_lost = on_watch_lost,
        .on_tunnel = listeners_on_tunnel,
        .on_duplicate_identity = on_duplicate_identity,
        .on_unknown_key = on_unknown_key,
        .on_incompatible_peer = health_note_incompatible_peer,
        .admits = admits,
        .find_key = find_key,
    };
    const struct net_config config = {
        .identity = &agent->identity,
        .cluster = keys_current(agent),
        .generation = agent->generation,
        .listen = *listen,
        .behind_nat = agent->behind_nat,
    };
    return net_open(agent->loop, &config, &callbacks, &agent->net, error);
}

/* A new node that is rejected discards the keys. Its next start then waits for a seed again,
 * instead of skipping the check while that seed is being restarted with the remedy. */
static int enter_cluster(struct agent *agent, const struct address *listen, struct error *error)
{
    const bool is_new = !keys_are_known(agent);
    if (join_run(agent, listen, error) < 0 ||
        (!agent->closing &&
         (node_address_choose(agent, listen, error) < 0 || identity_open(agent, error) < 0)))
        return -1;
    if (agent->closing ||
        reachability_check(agent, listen, node_address_is_given(agent, listen), error) == 0)
        return 0;
    if (is_new)
        ring_file_remove(agent->options->data_dir);
    return -1;
}

static int parse_listen(const struct agent *agent, struct address *ret_listen, struct error *error)
{
    *ret_listen = (struct address){.port = NET_PORT_DEFAULT};
    if (agent->options->listen != NULL &&
        address_parse(agent->options->listen, NET_PORT_DEFAULT, ret_listen, error) < 0)
        return error_prefix(error, "--listen");
    return 0;
}

/* ---- The core */

/* Determines which pod features this node does not allow. */
static int find_rejected(const struct agent *agent, struct core_config *config, struct error *error)
{
    struct error reason = ERROR_INIT;
    if (runtime_try_users(agent->options->data_dir, &reason) < 0)
        TEXT_COPY(config->userns_problem, reason.message);
    config->self.has_user_namespaces = config->userns_problem[0] == '\0';
    config->self.has_recursive_read_only = runtime_has_recursive_read_only();
    return host_forbidden(agent->options->forbid, &config->forbidden, error);
}

static int open_core(struct agent *agent, struct error *error)
{
    struct labels labels;
    MEM_AUTO struct core_config *config = MEM_NEW(struct core_config);
    struct wire_member *self = &config->self;
    self->node = agent->identity.id;
    self->generation = agent->generation;
    self->name = bytes_of_string(agent->name);
    memcpy(self->address.ip, agent->advertise.ip, sizeof(self->address.ip));
    self->address.port = agent->advertise.port;
    self->api_port = agent->options->api_port;
    self->zone = bytes_of_string(agent->options->zone != NULL ? agent->options->zone : "");
    labels_fill(agent, &labels, self);
    self->software = bytes_of_string(AGENT_SOFTWARE);
    uint8_t pod_subnet[5];
    self->pod_subnet = subnet_encode(network_pod_subnet(agent), pod_subnet);
    uint8_t tunnel_key[PODNET_KEY_BYTES];
    if (podnet_key(agent->podnet, tunnel_key))
        self->tunnel_key = (struct bytes){tunnel_key, sizeof(tunnel_key)};
    self->wireguard_only = agent->options->encrypts;
    self->behind_nat = agent->behind_nat;
    self->temporary = agent->options->is_temporary;
    self->public_key =
        (struct bytes){agent->identity.public_key, sizeof(agent->identity.public_key)};
    config->signer = seal_signer(&agent->identity);
    memcpy(config->cluster_id, agent->cluster_id, sizeof(config->cluster_id));
    config->secrets = host_secrets(agent);
    config->safe_mode = agent->options->safe_mode;
    config->objects_max = agent->options->objects_max;
    config->joining = agent->options->join_count > 0;
    config->ingress_ports[0] = agent->options->http_port;
    config->ingress_ports[1] = agent->options->https_port;
    config->service_range = agent->service_range;
    config->agent_ports =
        (struct service_agent_ports){.members = net_address(agent->net).port,
                                     .api = agent->options->api_port,
                                     .tunnels = {PODNET_TUNNEL_PORT, PODNET_WIREGUARD_PORT}};
    config->seeds_count = agent->seeds_count;
    memcpy(config->seeds, agent->seeds, sizeof(agent->seeds));
    seal_random_bytes(&config->seed, sizeof(config->seed));
    devices_open(agent);
    int result = host_capacity(agent, &self->capacity, error);
    agent->capacity = self->capacity;
    agent->pods_memory_bytes = host_pods_memory_bytes();
    if (result == 0)
        result = find_rejected(agent, config, error);
    if (result == 0)
        agent->core = core_new(config, agent_now());
    host_init(agent);
    if (result == 0)
        result = state_restore(agent, error);
    return result == 0 ? keys_publish(agent, error) : -1;
}

/* ---- Startup */

static int create_dir(const char *path, mode_t mode, struct error *error)
{
    if (mkdir(path, mode) < 0 && errno != EEXIST)
        return error_set_errno(error, errno, "cannot create directory %s", path);
    return 0;
}

/* Starts the pod, ingress, Service, NetworkPolicy and usage subsystems, except in safe mode. */
static int open_workloads(struct agent *agent, struct error *error)
{
    if (agent->options->safe_mode) {
        agent_warn("safe mode: only gossip and the API run; pods are not started, stopped or "
                   "probed, and Services are not updated on this node");
        return 0;
    }
    floating_open(agent); /* First, because the addresses of a killed agent expire soon. */
    agent_step(agent, &(struct event){.kind = EVENT_ROUTED, .sequence = 0});
    history_file_open(agent);
    metadata_access_open(agent);
    port_watch_open(agent, services_reinstall, ingress_proxy_services_changed);
    if (containers_open(agent, error) < 0)
        return -1;
    ingress_proxy_open(agent);
    services_open(agent);
    policies_open(agent);
    usage_open(agent);
    pod_watch_open(agent);
    snapshots_open(agent);
    return 0;
}

int agent_check_data_dir(const char *data_dir, struct error *error)
{
    return disk_check_format(data_dir, error);
}

static int open_all(struct agent *agent, struct error *error)
{
    /* This comes first, so that whatever belongs to an incompatible version stays as it is. */
    if (agent_check_data_dir(agent->options->data_dir, error) < 0 ||
        runtime_check_shim(agent->options->run_dir, error) < 0)
        return -1;
    /* Check the options and the host before creating or joining a cluster. */
    struct address listen;
    if (subnet_check_given(agent, error) < 0 || parse_listen(agent, &listen, error) < 0 ||
        node_address_choose(agent, &listen, error) < 0 || audit_log_open(agent, error) < 0)
        return -1;
    if (create_dir(agent->options->data_dir, 0700, error) < 0 ||
        create_dir(agent->options->run_dir, 0755, error) < 0 ||
        state_open(agent, agent_has_peers(agent->options->data_dir), error) < 0 ||
        service_range_check(agent, agent->service_range, error) < 0 ||
        labels_load(agent, error) < 0)
        return -1;
    filesystems_open(agent);
    seeds_load(agent);
    if (!agent->closing && enter_cluster(agent, &listen, error) < 0)
        return -1;
    if (agent->closing)
        return 0;
    if (node_name_restore(agent, error) < 0 || open_net(agent, &listen, error) < 0)
        return -1;
    struct address bound = net_address(agent->net);
    if (node_address_choose(agent, &bound, error) < 0 || images_open_store(agent, error) < 0 ||
        network_open(agent, error) < 0 || open_core(agent, error) < 0)
        return -1;
    quarantine_open(agent);
    agent_step(agent, &(struct event){.kind = EVENT_START});
    if (listeners_open(agent, error) < 0 || open_workloads(agent, error) < 0)
        return -1;
    secrets_open(agent);
    health_open(agent);
    seeds_watch(agent);
    return 0;
}

/* ---- shutdown; pods and the shim keep running */

#define CLOSE_MS_MAX 60000

static void close_if_owned(uv_handle_t *handle, void *agent)
{
    if (handle->data == agent && !uv_is_closing(handle))
        uv_close(handle, NULL);
}

/* Nothing interrupts a thread on a mount that hangs. The next agent recovers as from a crash. */
static void on_close_overdue(uv_timer_t *timer)
{
    const struct agent *agent = timer->data;
    agent_warn("exiting although a background task has not stopped; a mount may be hung. %s",
               agent->fatal.message);
    _exit(agent->fatal.code != ERROR_NONE);
}

static void close_all(struct agent *agent)
{
    uv_timer_t overdue;
    agent_timer_init(agent, &overdue);
    uv_update_time(agent->loop);
    uv_timer_start(&overdue, on_close_overdue, CLOSE_MS_MAX, 0);
    uv_unref((uv_handle_t *)&overdue);
    agent->closing = agent->shut_down = true;
    listeners_close(agent);
    https_close(agent);
    HOOKS_CALL(features_agent, cancel, agent);
    captures_close(agent);
    identity_close(agent);
    ingress_drain_close(agent);
    network_close(agent);
    ingress_proxy_close(agent);
    scrapes_close(agent);
    if (agent->runtime != NULL)
        containers_close(agent);
    HOOKS_CALL(features_agent, close, agent);
    image_api_close(agent);
    images_close(agent);
    snapshots_close(agent);
    volumes_close(agent);
    jobs_close(agent->jobs);
    if (agent->net != NULL)
        net_close(agent->net, NULL, NULL);
    uv_close((uv_handle_t *)&agent->iterations.prepare, NULL);
    uv_walk(agent->loop, close_if_owned, agent);
    uv_run(agent->loop, UV_RUN_DEFAULT);
    if (agent->displaced) {
        identity_stop_pods(agent);
        uv_run(agent->loop, UV_RUN_DEFAULT);
    }
}

static void free_all(struct agent *agent)
{
    history_file_free(agent);
    listeners_free(agent);
    snapshots_free(agent);
    HOOKS_FOREACH (table, features_agent, destroy)
        (*table)->destroy(agent->feature_states[table - features_agent]);
    volumes_free(agent);
    network_free(agent);
    ingress_proxy_free(agent);
    images_free(agent);
    state_free(agent);
    agent_pods_free(agent);
    devices_close(agent);
    crashes_close();
    core_free(agent->core);
    stepper_free(agent);
    submits_free(agent);
    health_free(agent);
    cluster_free(agent);
    keys_free(agent);
    mem_free(agent->shutdown);
    seal_identity_fini(&agent->identity);
    mem_free(agent);
}

/* ---- The process */

static void init_all(struct agent *agent)
{
    iterations_open(&agent->iterations, agent->loop);
    agent_timer_init(agent, &agent->left_timer);
    shutdown_init(agent);
    stepper_init(agent);
    submits_init(agent);
    health_init(agent);
    keys_init(agent);
    cluster_init(agent);
    state_init(agent);
    listeners_init(agent);
    agent_pods_init(agent);
    images_init(agent);
    volumes_init(agent);
    snapshots_init(agent);
    network_init(agent);
    HOOKS_FOREACH (table, features_agent, create)
        agent->feature_states[table - features_agent] = (*table)->create(agent);
}

static void log_startup(const struct agent *agent)
{
    char address[ADDRESS_TEXT_BYTES_MAX];
    address_format(&agent->advertise, address);
    agent_log("shoal %s: node %s (%016llx) of cluster %.8s at %s", SHOAL_VERSION, agent->name,
              (unsigned long long)agent->identity.id, agent->cluster_id, address);
    if (agent->options->join_count > 0)
        return;
    fprintf(stderr,
            "To add a node:\n"
            "  here:   shoal token > token     (a secret, valid for one day; copy it with scp)\n"
            "  there:  chmod 600 token; shoal agent --join %s --token-file token\n",
            address);
}

int agent_run(const struct agent_options *options, struct error *error)
{
    uv_loop_t loop;
    struct agent_options filled = *options;
    /* A seed of 0 selects a random one, so that users cannot choose JSON keys whose hashes
     * collide. */
    json_object_seed(0);
    if (filled.data_dir == NULL)
        filled.data_dir = AGENT_DATA_DIR_DEFAULT;
    if (filled.run_dir == NULL)
        filled.run_dir = AGENT_RUN_DIR_DEFAULT;
    char log_dir[PATH_MAX];
    TEXT_FORMAT(log_dir, "%s/log", filled.data_dir);
    if (filled.log_dir == NULL)
        filled.log_dir =
            string_equal(filled.data_dir, AGENT_DATA_DIR_DEFAULT) ? AGENT_LOG_DIR_DEFAULT : log_dir;
    if (filled.registries_file == NULL)
        filled.registries_file = REGISTRY_CONFIG_FILE;
    if (filled.cgroup_parent == NULL)
        filled.cgroup_parent = "shoal";
    struct agent *agent = MEM_NEW(struct agent);
    agent->options = &filled;
    agent->loop = &loop;
    (void)prctl(PR_SET_NAME, program_invocation_short_name); /* It is "exe" after a restart. */
    host_reset_process();
    service_manager_init();
    /* Use one heap for all threads, so that memory freed by a worker can be reused by the main
     * thread. */
    (void)mallopt(M_ARENA_MAX, 1);
    ASSERT(uv_loop_init(&loop) == 0);
    init_all(agent);
    int result = node_name_choose(agent, error);
    if (result == 0)
        result = seal_init(error);
    if (result == 0)
        result = open_all(agent, error);
    if (result == 0 && !agent->closing) {
        log_startup(agent);
        service_manager_ready("Running");
        dispatch_open(agent);
        crashes_run_loop(&loop);
        dispatch_all(agent);
        if (agent->fatal.code != ERROR_NONE) {
            *error = agent->fatal;
            result = -1;
        }
    }
    if (result < 0)
        agent->fatal = *error;
    close_all(agent);
    free_all(agent);
    ASSERT(uv_loop_close(&loop) == 0);
    return result;
}
