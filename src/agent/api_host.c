#include "api_host.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/assert.h"
#include "base/memory.h"
#include "cluster/keys.h"
#include "cluster/labels.h"
#include "cluster/peer_file.h"
#include "cluster/purpose_keys.h"
#include "health.h"
#include "images/blob_server.h"
#include "images/loaded_images.h"
#include "images/prune.h"
#include "images/pulls.h"
#include "ingress_proxy/drain.h"
#include "ingress_proxy/ingress_entries.h"
#include "ingress_proxy/ingress_proxy.h"
#include "listeners/api_port.h"
#include "listeners/connections.h"
#include "metrics.h"
#include "network/net_check.h"
#include "pods/ephemeral_containers.h"
#include "pods/pod_exec.h"
#include "pods/pod_logs.h"
#include "pods/pods.h"
#include "runtime/runtime.h"
#include "seal/random.h"
#include "state/online_backup.h"
#include "submit.h"
#include "transport/tunnel.h"
#include "volumes/volume_adopt.h"
#include "volumes/volume_receive.h"
#include "volumes/volume_send.h"
#include "volumes/volume_usage.h"

/* Delay between the response to `shoal leave` and the agent's exit. */
#define LEFT_PAUSE_MS 200

static struct core *host_core(void *context)
{
    struct agent *agent = context;
    return agent->core;
}

static struct instant host_now(void *context)
{
    (void)context;
    return agent_now();
}

static void host_log(void *context, const char *text)
{
    (void)context;
    agent_log("%s", text);
}

static void on_left(uv_timer_t *timer)
{
    agent_stop(timer->data);
}

/* Stops the agent after a delay that lets the response reach the client. */
static void host_left(void *context)
{
    struct agent *agent = context;
    agent_log("this node has left the cluster");
    agent->has_left = true;
    peer_file_update(agent);
    (void)uv_timer_start(&agent->left_timer, on_left, LEFT_PAUSE_MS, 0);
}

static void host_random(void *context, void *ret_data, size_t size_bytes)
{
    (void)context;
    seal_random_bytes(ret_data, size_bytes);
}

static void host_usage_each(void *context, void (*each)(void *user, const struct pod_usage *usage),
                            void *user)
{
    struct agent *agent = context;
    runtime_each_usage(agent->runtime, true, each, user);
}

static struct usage host_usage_node(void *context)
{
    struct agent *agent = context;
    return runtime_node_usage(agent->runtime);
}

static size_t host_usage_hour(void *context, const char *namespace_name, const char *name,
                              uint32_t since_s, struct usage_point *ret_points)
{
    const struct agent *agent = context;
    return runtime_usage_history(agent->runtime, namespace_name, name, since_s, ret_points);
}

static uint64_t host_iteration(void *context)
{
    const struct agent *agent = context;
    return agent->iterations.count;
}

static void host_wake(void *context)
{
    listeners_arm(context);
}

/* ---- image loading; the slow final phase runs in a worker */

struct upload {
    uv_work_t work;
    struct agent *agent;
    struct image_load *load;
    struct image_load_result result;
    struct buf references; /* One per line. */
    struct error error;
    bool failed;
    void (*done)(void *user, const char *references, const struct error *error);
    void *user;
};

static int host_image_begin(void *context, void **ret_load, struct error *error)
{
    struct agent *agent = context;
    struct upload *upload = MEM_NEW(struct upload);
    upload->agent = agent;
    if (image_load_begin(agent->image_store, NULL, &upload->load, error) < 0) {
        mem_free(upload);
        return -1;
    }
    *ret_load = upload;
    return 0;
}

static int host_image_write(void *context, void *load, struct bytes data, struct error *error)
{
    struct upload *upload = load;
    (void)context;
    return image_load_write(upload->load, data.data, data.size_bytes, error);
}

static void finish_in_worker(uv_work_t *work)
{
    struct upload *upload = work->data;
    upload->failed = image_load_finish(upload->load, &upload->result, &upload->error) < 0;
}

/* Completes a load once the image is stored and announced to the cluster. */
static void load_done(void *user)
{
    struct upload *upload = user;
    upload->done(upload->user, buf_text(&upload->references), NULL);
    buf_fini(&upload->references);
    image_load_result_fini(&upload->result);
    mem_free(upload);
}

static void finish_done(uv_work_t *work, int status)
{
    struct upload *upload = work->data;
    struct agent *agent = upload->agent;
    (void)status;
    if (upload->failed) {
        upload->done(upload->user, "", &upload->error);
        mem_free(upload);
        return;
    }
    for (size_t i = 0; i < upload->result.references.count; i++)
        buf_printf(&upload->references, "%s\n", upload->result.references.items[i]);
    if (agent->closing) {
        load_done(upload);
        return;
    }
    loaded_announce(agent, &upload->result.references, load_done, upload);
    pods_try_waiting(agent);
}

static void host_image_finish(void *context, void *load,
                              void (*done)(void *user, const char *references,
                                           const struct error *error),
                              void *user)
{
    struct agent *agent = context;
    struct upload *upload = load;
    upload->done = done;
    upload->user = user;
    upload->work.data = upload;
    ASSERT(uv_queue_work(agent->loop, &upload->work, finish_in_worker, finish_done) == 0);
}

static void host_image_abort(void *context, void *load)
{
    struct upload *upload = load;
    (void)context;
    image_load_abort(upload->load);
    mem_free(upload);
}

static void host_image_each(void *context, void (*each)(void *user, const struct api_image *image),
                            void *user)
{
    struct agent *agent = context;
    struct image_list list = {.items = NULL};
    image_store_list(agent->image_store, &list);
    for (size_t i = 0; i < list.count; i++) {
        struct buf references = BUF_INIT;
        for (size_t j = 0; j < list.items[i].references.count; j++)
            buf_printf(&references, "%s%s", j ? " " : "", list.items[i].references.items[j]);
        const struct api_image image = {
            .id = list.items[i].id,
            .manifest_digest = list.items[i].manifest_digest,
            .references = buf_text(&references),
            .size_bytes = list.items[i].size_bytes,
            .containers_count = list.items[i].pins_count,
            .loaded_wall_ms = list.items[i].loaded_wall_s * 1000,
        };
        each(user, &image);
        buf_fini(&references);
    }
    image_list_fini(&list);
}

static void host_key_create(void *context, struct wire_ring_key *ret_key)
{
    keys_generate(context, ret_key);
}

static bool host_key_secret(void *context, enum wire_key_purpose purpose, uint64_t fingerprint,
                            struct wire_ring_key *ret_key)
{
    return keys_secret(context, purpose, fingerprint, ret_key);
}

static bool host_key_old(void *context, enum wire_key_purpose purpose,
                         struct wire_ring_key *ret_key)
{
    return keys_old(context, purpose, ret_key);
}

/* ---- the API of another node */

struct peer {
    struct net_tunnel *tunnel;
    struct api_peer_callbacks callbacks;
};

static void peer_on_data(void *context, struct net_tunnel *tunnel, struct bytes data)
{
    struct peer *peer = context;
    (void)tunnel;
    peer->callbacks.on_data(peer->callbacks.context, data);
}

static void peer_on_writable(void *context, struct net_tunnel *tunnel)
{
    struct peer *peer = context;
    (void)tunnel;
    if (peer->callbacks.on_writable != NULL)
        peer->callbacks.on_writable(peer->callbacks.context);
}

static void peer_on_eof(void *context, struct net_tunnel *tunnel)
{
    (void)context;
    net_tunnel_shutdown(tunnel);
}

static void peer_on_closed(void *context, struct net_tunnel *tunnel, const struct error *error)
{
    struct peer *peer = context;
    (void)tunnel;
    struct api_peer_callbacks callbacks = peer->callbacks;
    mem_free(peer);
    callbacks.on_closed(callbacks.context, error);
}

static int host_peer_open(void *context, uint64_t node, const struct api_peer_callbacks *callbacks,
                          void **ret_peer, struct error *error)
{
    struct agent *agent = context;
    struct core_member member;
    if (!core_member(agent->core, node, &member) || member.record == NULL)
        return error_set(error, ERROR_NOT_FOUND, "unknown node %016llx", (unsigned long long)node);
    struct address address = {.port = member.record->address.port};
    memcpy(address.ip, member.record->address.ip, sizeof(address.ip));
    struct peer *peer = MEM_NEW(struct peer);
    peer->callbacks = *callbacks;
    const struct net_tunnel_callbacks tunnel = {
        .context = peer,
        .on_data = peer_on_data,
        .on_eof = peer_on_eof,
        .on_writable = peer_on_writable,
        .on_closed = peer_on_closed,
    };
    if (net_tunnel_open(agent->net, node, &address, &tunnel, &peer->tunnel, error) < 0) {
        mem_free(peer);
        return -1;
    }
    *ret_peer = peer;
    return 0;
}

static int host_peer_write(void *context, void *peer, struct bytes data, struct error *error)
{
    (void)context;
    return net_tunnel_write(((struct peer *)peer)->tunnel, data, error);
}

static bool host_peer_is_writable(void *context, void *peer)
{
    (void)context;
    return net_tunnel_is_writable(((struct peer *)peer)->tunnel);
}

static void host_peer_pause(void *context, void *peer, bool paused)
{
    struct net_tunnel *tunnel = ((struct peer *)peer)->tunnel;
    (void)context;
    if (paused)
        net_tunnel_pause(tunnel);
    else
        net_tunnel_resume(tunnel);
}

static void host_peer_close(void *context, void *peer)
{
    (void)context;
    net_tunnel_close(((struct peer *)peer)->tunnel);
    mem_free(peer);
}

void host_init(struct agent *agent, struct api_host *ret_host)
{
    *ret_host = (struct api_host){
        .context = agent,
        .core = host_core,
        .now = host_now,
        .turn = host_iteration,
        .wake = host_wake,
        .node_name = agent->name,
        .version = SHOAL_VERSION,
        .cluster_id = agent->cluster_id,
        .data_dir = agent->options->data_dir,
        .authority = api_port_authority,
        .drain_ingress = ingress_drain_await,
        .resume_ingress = ingress_drain_cancel,
        .left = host_left,
        .net_check = net_check_begin,
        .volumes_measure = volume_usage_begin,
        .volume_open = volume_send_open,
        .volume_read = volume_send_read,
        .volume_close = volume_send_close,
        .volume_assign = volume_adopt_begin,
        .volume_copy = volume_receive_begin,
        .volume_copied_bytes = volume_receive_bytes,
        .volume_copy_cancel = volume_receive_cancel,
        .random = host_random,
        .check_certificate = ingress_proxy_check_certificate,
        .log = host_log,
        .usage_each = host_usage_each,
        .usage_node = host_usage_node,
        .usage_hour = host_usage_hour,
        .set_node_metadata = labels_set,
        .submit = host_submit,
        .log_open = pod_logs_open,
        .log_open_terminated = pod_logs_open_ended,
        .log_terminated_at = pod_logs_ended_when,
        .log_read = pod_logs_read,
        .log_close = pod_logs_close,
        .ephemeral_add = ephemeral_add,
        .exec_open = pod_exec_open,
        .exec_write = pod_exec_write,
        .exec_queued_bytes = pod_exec_queued_bytes,
        .exec_end_input = pod_exec_end_input,
        .exec_pause = pod_exec_pause,
        .exec_resize = pod_exec_resize,
        .exec_close = pod_exec_close,
        .dial_open = pod_dial_open,
        .dial_write = pod_dial_write,
        .dial_queued_bytes = pod_dial_queued_bytes,
        .dial_shutdown = pod_dial_shutdown,
        .dial_pause = pod_dial_pause,
        .dial_close = pod_dial_close,
        .image_begin = host_image_begin,
        .image_write = host_image_write,
        .image_finish = host_image_finish,
        .image_abort = host_image_abort,
        .image_each = host_image_each,
        .image_pull = pull_client_join,
        .image_pull_leave = pull_client_leave,
        .image_remove = prune_or_remove,
        .blob_open = blobs_open_one,
        .blob_read = blobs_read_one,
        .blob_close = blobs_close_one,
        .measure_limits = health_measure_limits,
        .counter_each = metrics_counter_each,
        .rejected_each = metrics_rejected_each,
        .requests_each = ingress_proxy_requests_each,
        .key_generate = host_key_create,
        .key_secret = host_key_secret,
        .key_old = host_key_old,
        .key_each = metrics_key_each,
        .process = metrics_process,
        .backup_begin = backup_begin,
        .backup_read = backup_read,
        .backup_close = backup_close,
        .peer_open = host_peer_open,
        .peer_write = host_peer_write,
        .peer_is_writable = host_peer_is_writable,
        .peer_pause = host_peer_pause,
        .peer_close = host_peer_close,
    };
}
