/* Creates objects and pods as copies of a sample that the agent itself has admitted and runs. They
 * thus have the defaults, managed fields and container statuses of real ones. */
#include "base/big_endian.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/decode/workload.h"
#include "model/object/owner.h"
#include "model/object/revision.h"
#include "tests/bench/thousand/peers.h"

/* tests/release/thousand creates the sample. */
#define SAMPLE_NAME      "app-sample"
#define SAMPLE_NAMESPACE "team-sample"
#define SAMPLE_PATH      "/" SAMPLE_NAMESPACE "/" SAMPLE_NAME
#define SAMPLE_VERSION   "version-sample"
#define SAMPLE_IP        "10.96.0.100"

#define NAMESPACE_APPS_COUNT 111
#define FIRST_POD_AGE_MS     3600000

static struct {
    struct buf encoded;
    struct wire_arena arena;
    struct wire_assignment pod;
    char hash[MODEL_REVISION_HASH_BYTES], uid[MODEL_UID_TEXT_BYTES];
    char revision_key[MODEL_KEY_TEXT_BYTES_MAX];
} sample;

static const char *hash_text(uint64_t hash, char text[static MODEL_REVISION_HASH_BYTES])
{
    return model_revision_hash(model_kind_info(MODEL_KIND_DEPLOYMENT), hash, text);
}

bool apps_find_sample(void)
{
    STORE_ASSIGNMENTS_FOREACH (pod, world.store) {
        TEXT_FORMAT(sample.revision_key, "replicasets.apps" SAMPLE_PATH "-%s",
                    hash_text(pod->template_hash, sample.hash));
        if (!pod->ready || store_object(world.store, sample.revision_key) == NULL)
            return false;
        model_uid_format(pod->slot.workload_uid, sample.uid);
        wire_assignment_encode(pod, &sample.encoded);
        wire_arena_init(&sample.arena, (size_t)1 << 20);
        return wire_assignment_decode(bytes_of_buf(&sample.encoded), &sample.arena, &sample.pod) ==
               WIRE_OK;
    }
    return false;
}

static void new_uid(uint8_t uid[static 16])
{
    store_be(uid, prng_next(&world.prng), 8);
    store_be(uid + 8, prng_next(&world.prng), 8);
}

/* ---- Objects */

__attribute__((format(printf, 3, 4))) static void replace(struct buf *text, const char *old,
                                                          const char *format, ...)
{
    struct buf result = BUF_INIT;
    const char *rest = buf_text(text);
    for (const char *found; (found = strstr(rest, old)) != NULL; rest = found + strlen(old)) {
        va_list arguments;
        va_start(arguments, format);
        buf_append(&result, rest, (size_t)(found - rest));
        buf_vprintf(&result, format, arguments);
        va_end(arguments);
    }
    buf_append_text(&result, rest);
    buf_fini(text);
    *text = result;
}

static struct buf adapt(const struct app *app, struct bytes original)
{
    char hash[MODEL_REVISION_HASH_BYTES], uid[MODEL_UID_TEXT_BYTES];
    struct buf text = BUF_INIT;
    buf_append_bytes(&text, original);
    replace(&text, SAMPLE_NAME, "%s", app->name);
    replace(&text, SAMPLE_NAMESPACE, "%s", app->namespace_name);
    replace(&text, SAMPLE_VERSION, "version-%u", app->version);
    replace(&text, SAMPLE_IP, "10.97.%u.%u", app->number / 256, app->number % 256);
    replace(&text, "\"replicas\":1", "\"replicas\":%u", app->replicas);
    replace(&text, "/revision\":\"1", "/revision\":\"%u", app->version);
    replace(&text, sample.hash, "%s", hash_text(app->template_hash, hash));
    replace(&text, sample.uid, "%s", model_uid_format(app->uid, uid));
    return text;
}

static const struct store_object *copy(const struct app *app, const char *sample_key,
                                       struct buf *out)
{
    struct error error = ERROR_INIT;
    struct store_change change;
    const struct store_object *original = store_object(world.store, sample_key);
    require(original != NULL, "the sample lacks an object");
    buf_auto_t key = adapt(app, bytes_of_string(sample_key)), body = adapt(app, original->body);
    struct store_request request = {.verb = STORE_APPLY,
                                    .key = buf_text(&key),
                                    .body = bytes_of_buf(&body),
                                    .spec_changed = true};
    new_uid(request.new_uid);
    require(store_write(world.store, now(), &request, &change, &error) == 0, error.message);
    store_put_record(world.store, &change, out);
    return change.object;
}

void app_write_deployment(struct app *app, struct buf *out)
{
    struct error error = ERROR_INIT;
    struct model_workload spec;
    app->version++;
    const struct store_object *object = copy(app, "deployments.apps" SAMPLE_PATH, out);
    require(model_workload_decode(object->body, &spec, &error) == 0, error.message);
    TEXT_COPY(app->key, object->key);
    memcpy(app->uid, object->uid, sizeof(app->uid));
    app->hlc = object->version.hlc;
    app->template_hash = spec.template_hash;
    model_workload_fini(&spec);
}

void app_write_revision(const struct app *app, struct buf *out)
{
    (void)copy(app, sample.revision_key, out);
}

/* ---- Pods */

static void publish(const struct wire_message *message, struct buf *out)
{
    struct store_change change;
    require(store_apply(world.store, now(), STORE_REMOTE, message, &change) <= STORE_REPLACED,
            "the store rejects a record");
    store_put_record(world.store, &change, out);
}

static uint64_t next_seq(void)
{
    static struct hlc clock;
    return hlc_next(&clock, now().wall_ms);
}

void peer_write_status(const struct peer *peer, struct buf *out)
{
    const struct wire_node_status status = {
        .node = peer->identity.id,
        .generation = PEERS_GENERATION,
        .seq = next_seq(),
        .assignments_complete = true,
        .allocated = {.pods = peer->pods_count,
                      .cpu_milli = peer->pods_count * sample.pod.requests.cpu_milli,
                      .memory_bytes = peer->pods_count * sample.pod.requests.memory_bytes}};
    publish(&(struct wire_message){.type = WIRE_MESSAGE_NODE_STATUS, .as.node_status = status},
            out);
}

static void write_pod(struct peer *peer, struct wire_assignment pod, enum pod_stage stage,
                      struct buf *out)
{
    static const enum wire_assignment_state states[] = {
        WIRE_ASSIGNMENT_STATE_INTENT,   WIRE_ASSIGNMENT_STATE_STARTING,
        WIRE_ASSIGNMENT_STATE_RUNNING,  WIRE_ASSIGNMENT_STATE_RUNNING,
        WIRE_ASSIGNMENT_STATE_STOPPING, WIRE_ASSIGNMENT_STATE_RELEASED};
    uint8_t ip[16] = {[10] = 0xff, [11] = 0xff};
    struct wire_container_status container = sample.pod.containers[0];
    if (stage >= POD_RUNNING && pod.ip.size_bytes == 0) {
        store_be(ip + 12, peer->subnet + 2 + peer->last_host++ % 250, 4);
        pod.ip = (struct bytes){ip, sizeof(ip)};
    }
    pod.seq = next_seq();
    pod.state = states[stage];
    pod.phase = stage >= POD_RUNNING ? WIRE_POD_PHASE_RUNNING : WIRE_POD_PHASE_PENDING;
    pod.ready = container.ready = stage == POD_READY;
    pod.ready_wall_ms = stage >= POD_READY ? pod.created_wall_ms + 1000 : 0;
    container.started_wall_ms = pod.created_wall_ms + 300;
    pod.containers = &container;
    pod.containers_count = stage > POD_INTENT && stage < POD_RELEASED;
    publish(&(struct wire_message){.type = WIRE_MESSAGE_ASSIGNMENT, .as.assignment = pod}, out);
}

void pod_create(struct slot *slot, enum pod_stage stage, struct buf *out)
{
    char name[64], hash[MODEL_REVISION_HASH_BYTES];
    const struct app *app = slot->app;
    struct wire_assignment pod = sample.pod;
    new_uid(slot->pod_uid);
    memcpy(pod.pod_uid, slot->pod_uid, sizeof(pod.pod_uid));
    memcpy(pod.slot.workload_uid, app->uid, sizeof(app->uid));
    TEXT_FORMAT(name, "%s-%s-%06x", app->name, hash_text(app->template_hash, hash),
                (unsigned)load_be(pod.pod_uid, 3));
    pod.node = slot->holder->identity.id;
    pod.node_generation = PEERS_GENERATION;
    pod.slot.ordinal = (uint32_t)(slot - app->slots);
    pod.object_generation = app->hlc;
    pod.template_hash = app->template_hash;
    pod.created_wall_ms = now().wall_ms - (stage == POD_READY ? FIRST_POD_AGE_MS : 0);
    pod.workload_key = bytes_of_string(app->key);
    pod.pod_name = bytes_of_string(name);
    pod.ip.size_bytes = 0;
    slot->holder->pods_count++;
    write_pod(slot->holder, pod, stage, out);
}

void pod_advance(struct peer *peer, const uint8_t uid[static 16], enum pod_stage stage,
                 struct buf *out)
{
    peer->pods_count -= stage == POD_RELEASED;
    write_pod(peer, *store_assignment(world.store, peer->identity.id, uid), stage, out);
}

/* ---- Placement. The index after the last peer stands for the agent. */

static struct peer *peer_at(uint32_t index)
{
    return index < world.peers_count ? &world.peers[index] : NULL;
}

/* Deals the nodes like a deck of cards, so that all get the same number of pods. */
static uint32_t deal_node(const bool *has_replica)
{
    static uint32_t *deck, left;
    if (deck == NULL)
        deck = MEM_NEW_ARRAY(uint32_t, world.peers_count + 1);
    if (left == 0)
        for (; left <= world.peers_count; left++)
            deck[left] = left;
    uint64_t at = prng_below(&world.prng, left);
    while (has_replica[deck[at]])
        at = (at + 1) % left;
    const uint32_t index = deck[at];
    deck[at] = deck[--left];
    return index;
}

/* Follows proto/placement.md 1, without the agent's code. The nodes are alike and have room, so
 * the highest hash wins among those that have no replica. */
static uint32_t find_successor(const struct app *app, uint32_t ordinal, const bool *has_replica)
{
    uint8_t key[16 + 4 + 8];
    uint64_t best_hash = 0;
    uint32_t best = 0;
    memcpy(key, app->uid, 16);
    store_be(key + 16, ordinal, 4);
    for (uint32_t i = 0; i <= world.peers_count; i++) {
        const struct peer *peer = peer_at(i);
        store_be(key + 20, peer != NULL ? peer->identity.id : world.agent->value.node, 8);
        const uint64_t hash = hash64(key, sizeof(key), UINT64_C(0x73686F616C636861));
        if (hash > best_hash && !has_replica[i] && (peer == NULL || !peer->is_victim)) {
            best_hash = hash;
            best = i;
        }
    }
    return best;
}

static void place(struct app *app, struct buf *out)
{
    MEM_AUTO bool *has_replica = MEM_NEW_ARRAY(bool, world.peers_count + 1);
    for (struct slot *slot = app->slots; slot < app->slots + app->replicas; slot++) {
        const uint32_t index = deal_node(has_replica);
        has_replica[index] = true;
        *slot = (struct slot){.app = app, .holder = peer_at(index)};
        if (slot->holder != NULL)
            pod_create(slot, POD_READY, out);
        else
            app->agent_slot = slot;
    }
    for (uint32_t i = 0; i < app->replicas; i++) {
        if (app->slots[i].holder == NULL || !app->slots[i].holder->is_victim)
            continue;
        const uint32_t index = find_successor(app, i, has_replica);
        has_replica[index] = true;
        app->slots[i].successor = peer_at(index);
    }
}

void app_create(struct app *app, uint32_t number, uint32_t replicas, struct buf *out)
{
    *app = (struct app){
        .number = number, .replicas = replicas, .slots = MEM_NEW_ARRAY(struct slot, replicas)};
    TEXT_FORMAT(app->name, "app-%u", number);
    TEXT_FORMAT(app->namespace_name, "team-%u", number / NAMESPACE_APPS_COUNT);
    if (number % NAMESPACE_APPS_COUNT == 0)
        (void)copy(app, "namespaces//" SAMPLE_NAMESPACE, out);
    app_write_deployment(app, out);
    app_write_revision(app, out);
    (void)copy(app, "services" SAMPLE_PATH, out);
    place(app, out);
}
