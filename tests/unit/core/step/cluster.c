#include "tests/unit/core/step/cluster.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "shoal/autoscaling.h"

static struct address address_of(size_t peer)
{
    return (struct address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = (uint8_t)(peer + 1)},
                            .port = 7600};
}

struct instant cluster_now(const struct cluster *cluster, size_t peer)
{
    int64_t wall_ms = (int64_t)(WALL_0 + cluster->now_ms) + cluster->peers[peer].wall_ahead_ms;
    return (struct instant){.boot_ms = cluster->now_ms, .wall_ms = (wall_ms_t)wall_ms};
}

/* ---- effects */

static void send(struct cluster *cluster, size_t from, const struct effect *effect, bool stream)
{
    size_t to = 0;
    struct peer *peer = &cluster->peers[from];
    if (stream)
        peer->stream_bytes += effect->payload.size_bytes;
    else
        peer->datagram_bytes += effect->payload.size_bytes;
    while (to < cluster->peers_count && effect->address.ip[15] != to + 1)
        to++;
    if (to == cluster->peers_count || cluster->cut[from][to])
        return;
    if (stream ? peer->blocks_tcp || cluster->peers[to].blocks_tcp
               : peer->blocks_udp || cluster->peers[to].blocks_udp)
        return;
    if (!stream && from + to == 1 &&
        hash64_pair(cluster->now_ms, peer->datagram_bytes) % 100 < cluster->loss_percent)
        return;
    MEM_GROW(cluster->packets, cluster->packets_count, cluster->packets_capacity);
    cluster->packets[cluster->packets_count++] = (struct packet){
        .due_ms = cluster->now_ms + 1 + peer->distance_ms + cluster->peers[to].distance_ms,
        .from = from,
        .to = to,
        .stream = stream,
        .data = mem_dup(effect->payload.data, effect->payload.size_bytes),
        .size_bytes = effect->payload.size_bytes,
    };
}

static void note_response(struct cluster *cluster, const struct effect *effect)
{
    if (effect->request >= ARRAY_LENGTH(cluster->responses))
        return;
    struct response *response = &cluster->responses[effect->request];
    ck_assert_uint_eq(response->request, 0); /* Each request gets exactly one response. */
    response->request = effect->request;
    response->code = effect->code;
    TEXT_COPY(response->text, (const char *)effect->text.data);
}

static void persist(struct cluster *cluster, struct peer *peer)
{
    if (peer->disk_stuck || peer->persisted_due_ms != 0 || peer->written == peer->persisted)
        return;
    peer->persisted_due_ms = cluster->now_ms + 2 + peer->disk_extra_ms;
}

static void keep_on_disk(struct peer *peer, const struct effect *effect)
{
    size_t at = 0;
    while (at < peer->disk_count && (peer->disk[at].table != effect->table ||
                                     !bytes_equal(bytes_of_buf(&peer->disk[at].key), effect->key)))
        at++;
    if (at == peer->disk_count) {
        MEM_GROW(peer->disk, peer->disk_count, peer->disk_capacity);
        peer->disk[peer->disk_count++] = (struct disk_record){.table = effect->table};
        buf_append_bytes(&peer->disk[at].key, effect->key);
    }
    buf_fini(&peer->disk[at].payload);
    buf_append_bytes(&peer->disk[at].payload, effect->payload);
}

/* ---- pods */

static void note_pod(struct peer *peer, const struct effect *effect)
{
    if (effect->kind == EFFECT_POD_START) {
        ASSERT(peer->pods_count < RUNNING_PODS_MAX);
        struct running_pod *pod = &peer->pods[peer->pods_count++];
        *pod = (struct running_pod){.told = false};
        memcpy(pod->uid, effect->pod_uid, sizeof(pod->uid));
    }
    for (size_t i = 0; i < peer->pods_count && effect->kind == EFFECT_POD_STOP; i++)
        if (memcmp(peer->pods[i].uid, effect->pod_uid, sizeof(peer->pods[i].uid)) == 0)
            peer->pods[i].stopped = true;
}

/* Answers the EFFECT_POD_FETCH of one pod. */
static void note_fetching(void *context, const struct pod_watch *watch)
{
    struct pod_use *use = context;
    if (watch->needs_files)
        memcpy(use->pod_uid, watch->pod_uid, sizeof(use->pod_uid));
    use->needs_files |= watch->needs_files;
}

static void tell_files(struct cluster *cluster, size_t index)
{
    struct pod_use use = {.needs_files = false};
    if (cluster->peers[index].has_gpu && !cluster->lacks_files)
        core_each_watched_pod(cluster->peers[index].core, note_fetching, &use);
    if (use.needs_files)
        cluster_step(cluster, index, &(struct event){.kind = EVENT_POD_USE, .pod_use = &use});
}

static void tell_pods(struct cluster *cluster, size_t index)
{
    struct peer *peer = &cluster->peers[index];
    for (size_t i = 0; i < peer->pods_count;) {
        struct running_pod pod = peer->pods[i];
        if (pod.told && (!pod.stopped || cluster->pods_linger)) {
            i++;
            continue;
        }
        struct event event = {.kind = EVENT_POD_STATUS,
                              .pod = {.state = pod.stopped ? WIRE_ASSIGNMENT_STATE_RELEASED
                                                           : WIRE_ASSIGNMENT_STATE_RUNNING,
                                      .ready = !pod.stopped && !cluster->pods_stay_unready}};
        memcpy(event.pod.pod_uid, pod.uid, sizeof(pod.uid));
        if (pod.stopped)
            peer->pods[i] = peer->pods[--peer->pods_count];
        else
            peer->pods[i].told = true;
        cluster_step(cluster, index, &event);
    }
}

void cluster_step(struct cluster *cluster, size_t index, const struct event *event)
{
    struct peer *peer = &cluster->peers[index];
    bool watched = index == cluster->watched;
    effects_clear(&cluster->effects);
    peer->due_ms = 0;
    peer->wakes += peer->woken_ms != cluster->now_ms;
    peer->woken_ms = cluster->now_ms;
    if (watched && cluster->step_begins != NULL)
        cluster->step_begins();
    struct event input = *event;
    input.traces_messages = peer->traces_messages;
    input.pauses_control |= peer->is_busy;
    core_step(peer->core, cluster_now(cluster, index), &input, &cluster->effects);
    if (watched && cluster->step_ended != NULL)
        cluster->step_ended(&cluster->effects);
    for (size_t i = 0; i < cluster->effects.count; i++) {
        const struct effect *effect = &cluster->effects.items[i];
        if (effect->kind == EFFECT_DATAGRAM || effect->kind == EFFECT_STREAM)
            send(cluster, index, effect, effect->kind == EFFECT_STREAM);
        else if (effect->kind == EFFECT_REPLY)
            note_response(cluster, effect);
        else if (effect->kind == EFFECT_FATAL)
            ck_abort_msg("%s", (const char *)effect->text.data);
        if (cluster->pods_run)
            note_pod(peer, effect);
        peer->pods_started += effect->kind == EFFECT_POD_START;
        peer->pods_stopped += effect->kind == EFFECT_POD_STOP;
        peer->traces_fine += effect->kind == EFFECT_TRACE && effect->fine;
        if (effect->kind != EFFECT_PERSIST)
            continue;
        peer->written = effect->sequence;
        peer->records_written++;
        if (cluster->keeps_disks)
            keep_on_disk(peer, effect);
        if (effect->table == EFFECT_TABLE_META &&
            effect->key.size_bytes == strlen(UNSYNCHRONIZED) &&
            memcmp(effect->key.data, UNSYNCHRONIZED, effect->key.size_bytes) == 0)
            peer->unsynchronized = effect->payload.size_bytes > 0;
    }
    persist(cluster, peer);
}

/* ---- lifecycle */

void cluster_init(struct cluster *cluster, size_t peers_count, uint64_t start_ms)
{
    memset(cluster, 0, sizeof(*cluster));
    ASSERT(peers_count <= PEERS_MAX);
    cluster->now_ms = start_ms;
    cluster->peers_count = peers_count;
    effects_init(&cluster->effects);
    for (size_t i = 0; i < peers_count; i++)
        cluster->peers[i].node = 0x1000 + i;
}

static void restore(const struct peer *peer)
{
    static const char key[] = "configmaps/default/restored";
    const struct bytes mark = {(const uint8_t *)UNSYNCHRONIZED, strlen(UNSYNCHRONIZED)};
    const struct wire_object object = {.key = {(const uint8_t *)key, strlen(key)},
                                       .version = {.hlc = WALL_0 << 16, .node = peer->node},
                                       .generation = 1,
                                       .body = {(const uint8_t *)"{}", 2}};
    struct buf record = BUF_INIT;
    struct error error = ERROR_INIT;
    wire_object_encode(&object, &record);
    if (peer->has_object)
        ASSERT(core_restore(peer->core, EFFECT_TABLE_OBJECT, object.key,
                            (struct bytes){record.data, record.size_bytes}, &error) == 0);
    if (peer->unsynchronized)
        ASSERT(core_restore(peer->core, EFFECT_TABLE_META, mark, mark, &error) == 0);
    buf_fini(&record);
    for (size_t i = 0; i < peer->disk_count; i++)
        if (peer->disk[i].payload.size_bytes > 0)
            ASSERT(core_restore(peer->core, peer->disk[i].table, bytes_of_buf(&peer->disk[i].key),
                                bytes_of_buf(&peer->disk[i].payload), &error) == 0);
}

void cluster_start(struct cluster *cluster, size_t index)
{
    static const char names[] = "p0p1p2p3p4p5p6p7p8p9papbpcpdpepfpgphpipj";
    static_assert(sizeof(names) > 2 * PEERS_MAX, "every peer needs a name");
    struct peer *peer = &cluster->peers[index];
    struct core_config *config = MEM_NEW(struct core_config);
    struct address address = address_of(index);
    config->self.node = peer->node;
    config->self.generation = peer->generation != 0 ? peer->generation : 1000 + cluster->now_ms;
    config->self.name = (struct bytes){(const uint8_t *)names + 2 * index, 2};
    struct wire_label hostname = {.name = bytes_of_string("kubernetes.io/hostname"),
                                  .value = config->self.name};
    config->self.labels = &hostname;
    config->self.labels_count = cluster->has_hostname_labels;
    memcpy(config->self.address.ip, address.ip, sizeof(address.ip));
    config->self.address.port = address.port;
    config->self.capacity =
        (struct wire_resources){.cpu_milli = 1000, .memory_bytes = 1 << 30, .pods = 10};
    struct wire_device_count gpu = {.name = bytes_of_string("example.com/gpu"),
                                    .count = 1u + peer->more_gpus};
    config->self.capacity.devices = &gpu;
    config->self.capacity.devices_count = peer->has_gpu;
    config->self.unschedulable = peer->cordoned;
    config->self.behind_nat = peer->behind_nat;
    config->self.temporary = peer->is_temporary;
    config->self.schema = peer->schema;
    config->objects_max = peer->objects_max;
    config->assignments_max = peer->assignments_max;
    config->signer = peer->signer;
    config->safe_mode = peer->safe_mode;
    config->seed = index + 1;
    config->features = cluster->features;
    config->secrets = cluster->secrets;
    memcpy(config->cluster_id, "0123456789abcdef", 16);
    config->joining = index != 0;
    for (size_t i = 0; i < cluster->peers_count && i < CORE_SEEDS_MAX; i++)
        if (i != index && (index != 0 || cluster->peers[i].core != NULL))
            config->seeds[config->seeds_count++] = address_of(i);
    peer->core = core_new(config, cluster_now(cluster, index));
    mem_free(config);
    peer->written = peer->persisted = peer->persisted_due_ms = 0;
    restore(peer);
    if (index == cluster->watched && cluster->restores != NULL)
        cluster->restores(peer->core);
    if (peer->culprit.key[0] != '\0')
        core_restore_culprit(peer->core, &peer->culprit);
    cluster_step(cluster, index, &(struct event){.kind = EVENT_START});
    cluster_step(cluster, index, &(struct event){.kind = EVENT_ADOPTION_DONE});
}

void cluster_kill(struct cluster *cluster, size_t peer)
{
    core_free(cluster->peers[peer].core);
    cluster->peers[peer].core = NULL;
    cluster->peers[peer].pods_count = 0;
}

void cluster_fini(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->peers_count; i++) {
        if (cluster->peers[i].core != NULL)
            core_validate(cluster->peers[i].core);
        core_free(cluster->peers[i].core);
        for (size_t j = 0; j < cluster->peers[i].disk_count; j++) {
            buf_fini(&cluster->peers[i].disk[j].key);
            buf_fini(&cluster->peers[i].disk[j].payload);
        }
        mem_free(cluster->peers[i].disk);
    }
    for (size_t i = 0; i < cluster->packets_count; i++)
        mem_free(cluster->packets[i].data);
    mem_free(cluster->packets);
    effects_fini(&cluster->effects);
}

/* ---- time */

static void deliver(struct cluster *cluster)
{
    /* All packets have the same latency, so they arrive in order. Packets sent during delivery are
     * due later. */
    size_t count = cluster->packets_count, kept_count = 0;
    for (size_t i = 0; i < count; i++) {
        struct packet packet = cluster->packets[i];
        if (packet.due_ms > cluster->now_ms) {
            cluster->packets[kept_count++] = packet;
            continue;
        }
        struct address address = address_of(packet.from);
        if (cluster->peers[packet.to].core != NULL && !cluster->peers[packet.to].is_paused &&
            !cluster->cut[packet.from][packet.to])
            cluster_step(cluster, packet.to,
                         &(struct event){.kind = packet.stream ? EVENT_STREAM : EVENT_DATAGRAM,
                                         .node = cluster->peers[packet.from].node,
                                         .address = address,
                                         .payload = {packet.data, packet.size_bytes}});
        mem_free(packet.data);
    }
    for (size_t i = count; i < cluster->packets_count; i++)
        cluster->packets[kept_count++] = cluster->packets[i];
    cluster->packets_count = kept_count;
}

static void tick(struct cluster *cluster)
{
    deliver(cluster);
    for (size_t i = 0; i < cluster->peers_count; i++) {
        struct peer *peer = &cluster->peers[i];
        if (peer->core == NULL || peer->is_paused)
            continue;
        persist(cluster, peer);
        tell_files(cluster, i);
        tell_pods(cluster, i);
        if (peer->persisted_due_ms != 0 && peer->persisted_due_ms <= cluster->now_ms) {
            peer->persisted_due_ms = 0;
            peer->persisted = peer->written;
            cluster_step(cluster, i,
                         &(struct event){.kind = EVENT_PERSISTED, .sequence = peer->persisted});
        }
        if (peer->due_ms <= cluster->now_ms)
            peer->due_ms = core_deadline(peer->core);
        if (peer->due_ms <= cluster->now_ms)
            cluster_step(cluster, i, &(struct event){.kind = EVENT_TIMER});
    }
}

void cluster_run(struct cluster *cluster, uint64_t duration_ms)
{
    for (size_t i = 0; i < cluster->peers_count; i++)
        cluster->peers[i].due_ms = 0; /* The test may have called the core directly. */
    for (uint64_t i = 0; i < duration_ms; i++) {
        cluster->now_ms++;
        tick(cluster);
    }
}

static bool agrees(const struct cluster *cluster)
{
    struct core_stats first;
    bool any = false;
    size_t running = 0;
    for (size_t i = 0; i < cluster->peers_count; i++)
        running += cluster->peers[i].core != NULL;
    for (size_t i = 0; i < cluster->peers_count; i++) {
        struct core_stats stats;
        if (cluster->peers[i].core == NULL)
            continue;
        core_stats(cluster->peers[i].core, &stats);
        if (stats.members_alive != running || (any && stats.digest_root != first.digest_root))
            return false;
        first = stats;
        any = true;
    }
    return true;
}

uint64_t cluster_agree(struct cluster *cluster, uint64_t at_most_ms)
{
    for (uint64_t i = 0; i < at_most_ms; i += 10) {
        if (agrees(cluster))
            return i;
        cluster_run(cluster, 10);
    }
    ck_abort_msg("no agreement within %llu ms", (unsigned long long)at_most_ms);
    return at_most_ms;
}

void cluster_cut(struct cluster *cluster, size_t a, size_t b, bool cut)
{
    cluster->cut[a][b] = cluster->cut[b][a] = cut;
}

/* ---- users */

uint64_t cluster_write(struct cluster *cluster, size_t peer, enum core_verb verb, const char *key,
                       const char *body, enum core_ack ack, uint32_t ack_timeout_ms)
{
    struct event event = {
        .kind = EVENT_REQUEST,
        .request = {.id = ++cluster->requests,
                    .verb = verb,
                    .key = key,
                    .body = {(const uint8_t *)body, strlen(body)},
                    .ack = ack,
                    .ack_timeout_ms = ack_timeout_ms},
    };
    uint64_t request = cluster->requests;
    cluster_step(cluster, peer, &event);
    return request;
}

const struct response *cluster_response(const struct cluster *cluster, uint64_t request)
{
    ck_assert_uint_lt(request, ARRAY_LENGTH(cluster->responses));
    const struct response *response = &cluster->responses[request];
    return response->request != 0 ? response : NULL;
}

bool cluster_has(const struct cluster *cluster, size_t peer, const char *key)
{
    return core_get(cluster->peers[peer].core, key) != NULL;
}
