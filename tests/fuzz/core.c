/* Fuzzes a complete core with gossip packets. Known members, unknown nodes and the node's own ID
 * send arbitrary datagrams and stream messages, interleaved with timers, user writes and pod
 * reports. Checks that all invariants hold after every step, that all output decodes and fits, that
 * timers do not keep the core busy, and that the same input produces the same effects.
 *
 * The input is an options byte followed by steps: an operation byte, a choice byte, a two-byte
 * big-endian size, and that many bytes. */
#include <string.h>

#include "base/assert.h"
#include "shoal/core.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes);

#define STEPS_MAX   300
#define WAKES_MAX   40
#define PODS_MAX    16
#define PEERS_COUNT 3 /* Node 1 is the core itself, 2 to 4 are known, and 5 to 7 are unknown. */
#define WEB_KEY     "deployments.apps/default/web"
#define POD_KEY     "pods/default/p"
#define START_MS    UINT64_C(1767225600000)

static const char web[] =
    "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"web"
    "\",\"namespace\":\"default\"},\"spec\":{\"progressDeadlineSeconds\":600,\"replic"
    "as\":3,\"revisionHistoryLimit\":10,\"selector\":{\"matchLabels\":{\"app\":\"web"
    "\"}},\"strategy\":{\"rollingUpdate\":{\"maxSurge\":\"25%\",\"maxUnavailable\":\""
    "25%\"},\"type\":\"RollingUpdate\"},\"template\":{\"metadata\":{\"labels\":{\"app"
    "\":\"web\"}},\"spec\":{\"containers\":[{\"image\":\"x\",\"imagePullPolicy\":\"Al"
    "ways\",\"name\":\"web\",\"resources\":{\"requests\":{\"cpu\":\"500m\"}}}],\"rest"
    "artPolicy\":\"Always\",\"terminationGracePeriodSeconds\":30}}}}";

struct game {
    struct core *core;
    struct effects effects;
    struct wire_arena arena;
    struct instant now;
    uint64_t hash;
    uint64_t sequence; /* The newest pending disk write. */
    uint64_t request;
    bool is_coordinated;        /* Requests use all commit modes. */
    uint64_t round;             /* That of the last commit message that the core sent. */
    uint8_t pods[PODS_MAX][16]; /* Pods that the core has started. */
    size_t pods_count;
};

static struct address address_of(uint64_t node)
{
    return (struct address){.ip = {[10] = 0xff, [11] = 0xff, [12] = 10, [15] = (uint8_t)node},
                            .port = 7600};
}

static struct wire_member record_of(uint64_t node)
{
    static const char *const names[] = {"n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7"};
    struct address address = address_of(node);
    struct wire_member record = {
        .node = node,
        .generation = 100,
        .name = {(const uint8_t *)names[node % 8], 2},
        .capacity = {.cpu_milli = 2000,
                     .memory_bytes = 1 << 30,
                     .ephemeral_bytes = 1 << 30,
                     .pods = 8},
    };
    memcpy(record.address.ip, address.ip, sizeof(address.ip));
    record.address.port = address.port;
    return record;
}

static void check_payload(struct game *game, struct bytes payload)
{
    wire_arena_reset(&game->arena);
    ASSERT(payload.size_bytes > 0);
    while (payload.size_bytes > 0) {
        struct wire_message message;
        size_t consumed_bytes = 0;
        ASSERT(wire_message_decode(payload, &game->arena, &message, &consumed_bytes) == WIRE_OK);
        if (message.type == WIRE_MESSAGE_COMMIT)
            game->round = message.as.commit.round;
        payload.data += consumed_bytes;
        payload.size_bytes -= consumed_bytes;
    }
}

static void note_pod(struct game *game, const uint8_t uid[static 16])
{
    for (size_t i = 0; i < game->pods_count; i++)
        ASSERT(memcmp(game->pods[i], uid, 16) != 0); /* No pod is started twice. */
    if (game->pods_count < PODS_MAX)
        memcpy(game->pods[game->pods_count++], uid, 16);
}

static void check_effects(struct game *game)
{
    for (size_t i = 0; i < game->effects.count; i++) {
        const struct effect *effect = &game->effects.items[i];
        if (effect->kind == EFFECT_DATAGRAM)
            ASSERT(effect->payload.size_bytes <= DATAGRAM_BYTES_MAX);
        if (effect->kind == EFFECT_DATAGRAM || effect->kind == EFFECT_STREAM)
            check_payload(game, effect->payload);
        if (effect->kind == EFFECT_PERSIST)
            game->sequence = effect->sequence;
        if (effect->kind == EFFECT_POD_START)
            note_pod(game, effect->pod_uid);
    }
    game->hash = effects_hash(&game->effects, game->hash);
}

static void step(struct game *game, const struct event *event)
{
    effects_clear(&game->effects);
    core_step(game->core, game->now, event, &game->effects);
    check_effects(game);
    core_validate(game->core);
}

static void pass_time(struct game *game, uint64_t ms)
{
    uint64_t until_boot_ms = game->now.boot_ms + ms;
    for (int i = 0; i < WAKES_MAX && core_deadline(game->core) <= until_boot_ms; i++) {
        uint64_t deadline_boot_ms = core_deadline(game->core);
        if (deadline_boot_ms > game->now.boot_ms) {
            game->now.wall_ms += deadline_boot_ms - game->now.boot_ms;
            game->now.boot_ms = deadline_boot_ms;
        }
        for (int steps = 0; core_deadline(game->core) <= game->now.boot_ms; steps++) {
            ASSERT(steps < 3); /* One controller's write can make another due at once. */
            step(game, &(struct event){.kind = EVENT_TIMER});
        }
    }
    if (until_boot_ms > game->now.boot_ms) {
        game->now.wall_ms += until_boot_ms - game->now.boot_ms;
        game->now.boot_ms = until_boot_ms;
    }
}

static void hear(struct game *game, uint64_t node, struct bytes payload, bool stream)
{
    struct event event = {.kind = stream ? EVENT_STREAM : EVENT_DATAGRAM,
                          .node = node,
                          .address = address_of(node),
                          .payload = payload};
    step(game, &event);
}

static void ask(struct game *game, uint8_t choice, struct bytes body)
{
    struct event event = {.kind = EVENT_REQUEST};
    event.request.id = ++game->request;
    event.request.verb = choice & 1 ? CORE_DELETE : CORE_APPLY;
    event.request.key = choice & 2 ? POD_KEY : WEB_KEY;
    event.request.commit = (enum core_commit)(game->is_coordinated ? body.size_bytes % 3 : 0);
    event.request.dry_run = (choice & 4) != 0;
    event.request.ack = (enum core_ack)((choice >> 4) % 3);
    event.request.ack_timeout_ms = choice >> 6;
    if ((choice & 1) == 0)
        event.request.body =
            choice & 8 ? body : (struct bytes){(const uint8_t *)web, sizeof(web) - 1};
    if ((choice & 1) == 0 && event.request.body.size_bytes == 0)
        return;
    step(game, &event);
}

static void report(struct game *game, uint8_t choice, struct bytes text)
{
    char message[600] = "";
    struct event event = {.kind = EVENT_POD_STATUS};
    if (game->pods_count == 0)
        return;
    memcpy(event.pod.pod_uid, game->pods[choice % game->pods_count], 16);
    memcpy(message, text.data, text.size_bytes < 599 ? text.size_bytes : 599);
    event.pod.state = (enum wire_assignment_state)(1 + (choice >> 4) % 7);
    event.pod.ready = event.pod.state == WIRE_ASSIGNMENT_STATE_RUNNING;
    event.pod.refused = event.pod.state == WIRE_ASSIGNMENT_STATE_RELEASED && text.size_bytes > 0;
    event.pod.message = message;
    event.pod.reason = message;
    step(game, &event);
}

/* ---- valid messages, drawn from few enough values that they interact */

struct dice {
    struct bytes bytes;
};

static uint8_t roll(struct dice *dice, uint8_t sides)
{
    if (dice->bytes.size_bytes == 0)
        return 0;
    dice->bytes.size_bytes--;
    return *dice->bytes.data++ % sides;
}

static struct bytes text_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

/* Picks the UID that is stored under `key`, or one of two others. */
static void roll_uid(const struct game *game, struct dice *dice, const char *key,
                     uint8_t uid[static 16])
{
    const struct store_object *object = NULL;
    uint8_t choice = roll(dice, 4);
    memset(uid, 0x40 + choice, 16);
    if (choice < 2 && (object = core_get(game->core, key)) != NULL)
        memcpy(uid, object->uid, 16);
}

static uint64_t roll_hlc(const struct game *game, struct dice *dice)
{
    const struct store_object *object = NULL;
    uint8_t choice = roll(dice, 8);
    if (choice < 4 && (object = core_get(game->core, WEB_KEY)) != NULL)
        return object->version.hlc;
    return (START_MS + (uint64_t)choice * 500) << 16;
}

static void roll_pod(const struct game *game, struct dice *dice, uint8_t uid[static 16])
{
    uint8_t choice = roll(dice, 8);
    memset(uid, 0x80 + choice, 16);
    if (choice < 6 && game->pods_count > 0)
        memcpy(uid, game->pods[choice % game->pods_count], 16);
}

static struct wire_slot roll_slot(const struct game *game, struct dice *dice)
{
    struct wire_slot slot = {.ordinal = roll(dice, 6)};
    roll_uid(game, dice, WEB_KEY, slot.workload_uid);
    return slot;
}

static void put_assignment(const struct game *game, struct dice *dice, struct buf *payload)
{
    struct wire_assignment assignment;
    wire_assignment_init(&assignment);
    assignment.node = 1 + roll(dice, 7);
    assignment.node_generation = 99 + roll(dice, 3);
    assignment.seq = 1 + roll(dice, 255);
    roll_pod(game, dice, assignment.pod_uid);
    assignment.slot = roll_slot(game, dice);
    assignment.object_generation = roll_hlc(game, dice);
    assignment.template_hash = roll(dice, 3);
    assignment.state = (enum wire_assignment_state)roll(dice, 8);
    assignment.ready = assignment.state == WIRE_ASSIGNMENT_STATE_RUNNING && roll(dice, 2);
    assignment.created_wall_ms = START_MS + roll(dice, 4);
    static const char *const keys[] = {"nonsense", POD_KEY, WEB_KEY, WEB_KEY};
    assignment.workload_key = text_of(keys[roll(dice, 4)]);
    assignment.pod_name = text_of("web-x");
    assignment.rank = roll(dice, 3);
    wire_put_assignment(payload, &assignment);
}

static void put_object(const struct game *game, struct dice *dice, struct buf *payload)
{
    char body[sizeof(web)];
    struct wire_object object;
    wire_object_init(&object);
    memcpy(body, web, sizeof(web));
    strstr(body, "\"replicas\":")[11] = (char)('0' + roll(dice, 8));
    strstr(body, "\"image\":\"x")[9] = (char)('x' + roll(dice, 2));
    object.key = text_of(WEB_KEY);
    object.version = (struct wire_version){.hlc = roll_hlc(game, dice), .node = 1 + roll(dice, 7)};
    object.has_parent = roll(dice, 2);
    object.parent = (struct wire_version){.hlc = roll_hlc(game, dice), .node = 1 + roll(dice, 7)};
    roll_uid(game, dice, WEB_KEY, object.uid);
    object.generation = 1 + roll(dice, 3);
    object.created_wall_ms = START_MS;
    object.deleted = roll(dice, 4) == 3;
    if (!object.deleted)
        object.body = text_of(roll(dice, 16) == 15 ? "{}" : body);
    if (wire_object_validate(&object) == WIRE_OK)
        wire_put_object(payload, &object);
}

/* Appends a step of a peer's coordinated write, or a response to one of the core's. */
static void put_commit(struct game *game, struct dice *dice, struct buf *payload)
{
    struct buf record = BUF_INIT;
    struct wire_message object = {.type = WIRE_MESSAGE_OBJECT};
    size_t consumed_bytes = 0;
    if (roll(dice, 4) != 0)
        put_object(game, dice, &record);
    bool has_record = wire_message_decode((struct bytes){record.data, record.size_bytes},
                                          &game->arena, &object, &consumed_bytes) == WIRE_OK;
    struct wire_commit commit = {.round = 1,
                                 .target_generation = 100,
                                 .key = text_of(WEB_KEY),
                                 .has_record = has_record,
                                 .record = object.as.object};
    struct wire_commit_result result = {.round = game->round != 0 ? game->round : 1,
                                        .origin = 1,
                                        .has_record = has_record,
                                        .record = object.as.object};
    commit.origin = result.responder = 1 + roll(dice, 5);
    commit.target = roll(dice, 4) != 3 ? 1 : 1 + roll(dice, 7);
    commit.step = (enum wire_commit_step)roll(dice, 5);
    commit.fetched = roll(dice, 2);
    result.coordinator = result.incumbent = roll(dice, 7);
    commit.orphans = roll(dice, 2);
    result.verdict = (enum wire_commit_verdict)roll(dice, 5);
    if (roll(dice, 2))
        wire_put_commit(payload, &commit);
    else
        wire_put_commit_result(payload, &result);
    buf_fini(&record);
}

static void put_other(const struct game *game, struct dice *dice, struct buf *payload)
{
    struct wire_decline decline;
    struct wire_offer offer = {.workload_key = text_of(WEB_KEY)};
    struct wire_evict evict = {.grace_ms = 0};
    struct wire_node_status status = {.node = 1 + roll(dice, 7), .generation = 99 + roll(dice, 3)};
    struct wire_stored_query query;
    struct wire_stored stored;
    struct wire_withdraw withdraw = {.pod_uid = {0}};
    struct wire_withdrawn withdrawn = {.pod_uid = {0}};
    switch (roll(dice, 8)) {
    case 0:
        wire_decline_init(&decline);
        decline.node = status.node;
        decline.node_generation = status.generation;
        decline.seq = 1 + roll(dice, 255);
        decline.slot = roll_slot(game, dice);
        decline.object_generation = roll_hlc(game, dice);
        decline.reason = text_of("full");
        decline.hold_ms = 100u * roll(dice, 255);
        wire_put_decline(payload, &decline);
        return;
    case 1:
        offer.slot = roll_slot(game, dice);
        offer.object_generation = roll_hlc(game, dice);
        wire_put_offer(payload, &offer);
        return;
    case 2:
        roll_pod(game, dice, evict.pod_uid);
        wire_put_evict(payload, &evict);
        return;
    case 3:
        wire_stored_query_init(&query);
        query.key = text_of(WEB_KEY);
        query.version =
            (struct wire_version){.hlc = roll_hlc(game, dice), .node = 1 + roll(dice, 7)};
        roll_uid(game, dice, WEB_KEY, query.uid);
        query.deleted = roll(dice, 2);
        wire_put_stored_query(payload, &query);
        return;
    case 4:
        wire_stored_init(&stored);
        stored.version =
            (struct wire_version){.hlc = roll_hlc(game, dice), .node = 1 + roll(dice, 7)};
        roll_uid(game, dice, WEB_KEY, stored.uid);
        wire_put_stored(payload, &stored);
        return;
    case 6:
        roll_pod(game, dice, withdraw.pod_uid);
        wire_put_withdraw(payload, &withdraw);
        return;
    case 7:
        roll_pod(game, dice, withdrawn.pod_uid);
        wire_put_withdrawn(payload, &withdrawn);
        return;
    default:
        status.seq = 1 + roll(dice, 255);
        status.allocated = (struct wire_resources){.cpu_milli = 100u * roll(dice, 30), .pods = 1};
        status.assignments_complete = roll(dice, 2);
        wire_put_node_status(payload, &status);
        return;
    }
}

static void converse(struct game *game, uint8_t choice, struct bytes bytes)
{
    struct buf payload = BUF_INIT;
    struct dice dice = {bytes};
    while (dice.bytes.size_bytes > 0 && payload.size_bytes < 4096) {
        switch (roll(&dice, 4)) {
        case 0:
            put_assignment(game, &dice, &payload);
            break;
        case 1:
            put_object(game, &dice, &payload);
            break;
        default:
            if (game->is_coordinated && roll(&dice, 4) != 0)
                put_commit(game, &dice, &payload);
            else
                put_other(game, &dice, &payload);
            break;
        }
    }
    if (payload.size_bytes > 0)
        hear(game, 2 + choice % 6, (struct bytes){payload.data, payload.size_bytes}, true);
    buf_fini(&payload);
}

static void play(struct game *game, uint8_t operation, uint8_t choice, struct bytes bytes)
{
    struct address address = address_of(1 + choice % 7);
    switch (operation % 12) {
    case 0:
    case 1:
        if (bytes.size_bytes <= DATAGRAM_BYTES_MAX)
            hear(game, 1 + choice % 7, bytes, false);
        return;
    case 2:
    case 3:
        hear(game, 1 + choice % 7, bytes, true);
        return;
    case 4:
        pass_time(game, choice < 200 ? (uint64_t)choice * 10 : (uint64_t)(choice - 199) * 3000);
        return;
    case 5:
        ask(game, choice, bytes);
        return;
    case 6:
        report(game, choice, bytes);
        return;
    case 7:
        break;
    default:
        converse(game, choice, bytes);
        return;
    }
    struct event event = {.kind = EVENT_PERSISTED, .sequence = game->sequence};
    if (choice & 128)
        event = (struct event){.kind = choice & 64 ? EVENT_UNREACHABLE : EVENT_STREAM_FAILED,
                               .node = 1 + choice % 7,
                               .address = address,
                               .refused = choice & 32};
    step(game, &event);
}

/* Lets each known peer respond once, so that the core accepts it as a member. */
static void introduce(struct game *game)
{
    for (uint64_t node = 2; node < 2 + PEERS_COUNT; node++) {
        struct buf payload = BUF_INIT;
        struct wire_member record = record_of(node);
        record.schema = CORE_SCHEMA;
        wire_put_member(&payload, &record);
        hear(game, node, (struct bytes){payload.data, payload.size_bytes}, false);
        buf_fini(&payload);
    }
}

struct input {
    const uint8_t *data;
    size_t size_bytes;
};

static bool next(struct input *input, uint8_t *operation, uint8_t *choice, struct bytes *bytes)
{
    if (input->size_bytes < 4)
        return false;
    size_t wanted_bytes = (size_t)input->data[2] << 8 | input->data[3];
    *operation = input->data[0];
    *choice = input->data[1];
    input->data += 4;
    input->size_bytes -= 4;
    *bytes = (struct bytes){input->data,
                            wanted_bytes < input->size_bytes ? wanted_bytes : input->size_bytes};
    input->data += bytes->size_bytes;
    input->size_bytes -= bytes->size_bytes;
    return true;
}

static uint64_t run(struct input input)
{
    static struct game game;
    static struct core_config config;
    uint8_t options = input.size_bytes > 0 ? input.data[0] : 0;
    struct bytes bytes;
    uint8_t operation = 0;
    uint8_t choice = 0;
    game = (struct game){.now = {.boot_ms = 5000, .wall_ms = START_MS},
                         .is_coordinated = options & 32};
    config = (struct core_config){.self = record_of(1), .seed = options, .joining = options & 1};
    if (options & 2) {
        config.objects_max = 2;
        config.assignments_max = 2;
    }
    if (input.size_bytes > 0) {
        input.data++;
        input.size_bytes--;
    }
    game.core = core_new(&config, game.now);
    effects_init(&game.effects);
    wire_arena_init(&game.arena, (size_t)32 << 20);
    /* Any disk contents must be either restored or rejected. */
    for (int i = 0; i < 8 && (options & 4) != 0 && next(&input, &operation, &choice, &bytes); i++) {
        struct error error = ERROR_INIT;
        (void)core_restore(game.core, (enum effect_table)(operation % 4),
                           (struct bytes){(const uint8_t *)"", 0}, bytes, &error);
    }
    step(&game, &(struct event){.kind = EVENT_START});
    if ((options & 8) != 0 && next(&input, &operation, &choice, &bytes)) {
        struct event adopted = {.kind = EVENT_POD_ADOPTED, .payload = bytes};
        adopted.pod.state = WIRE_ASSIGNMENT_STATE_RUNNING;
        adopted.pod.ready = true;
        memcpy(adopted.pod.pod_uid, "0123456789abcdef", 16);
        step(&game, &adopted);
    }
    step(&game, &(struct event){.kind = EVENT_ADOPTION_DONE});
    introduce(&game);
    for (int i = 0; i < STEPS_MAX && next(&input, &operation, &choice, &bytes); i++)
        play(&game, operation, choice, bytes);
    pass_time(&game, 1000);
    wire_arena_fini(&game.arena);
    effects_fini(&game.effects);
    core_free(game.core);
    return game.hash;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size_bytes)
{
    struct input input = {data, size_bytes};
    uint64_t hash = run(input);
    if (size_bytes > 0 && (data[0] & 16) != 0)
        ASSERT(run(input) == hash);
    return 0;
}
