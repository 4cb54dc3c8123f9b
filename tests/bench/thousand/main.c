/* The scenario of tests/release/thousand. It prints a line after each phase, and waits for SIGUSR1
 * before the rollouts and before the power failure.
 *
 *   shoal-peers KEY_FILE AGENT_IP NODES PODS SECONDS */
#include <arpa/inet.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "gossip/batches.h"
#include "membership/timing.h"
#include "tests/bench/thousand/peers.h"

#define STARTS_PER_S       20
#define LOAD_MESSAGE_BYTES (256 << 10)
/* Limits the work between two polls of the sockets, so that probes get prompt responses. */
#define STAGE_STEPS_MAX 32
/* The nodes that a terminating pod waits for (proto/placement.md 5.2). */
#define WITHDRAW_NODES 64

/* The start of a pod. In a rollout, its last two stages are those of the pod that it replaces. */
struct start {
    STAILQ_ENTRY(start) link;
    boot_ms_t due_boot_ms;
    struct slot *slot;
    bool is_rollout;
    uint8_t old_uid[16];
};
/* The time from each stage to the next. */
static const uint64_t stage_ms[POD_RELEASED + 1] = {100, 200, 700, 20, 1200};
static STAILQ_HEAD(, start) stages[POD_RELEASED + 1];

static struct app *apps;
static uint32_t apps_count, pods_wanted, rollout_s, starts_count;
static boot_ms_t phase_boot_ms, accused_boot_ms;
static const struct app **share; /* Those of which the agent must replace a pod. */
static size_t share_count, share_capacity;
static volatile sig_atomic_t is_signaled;

/* `slot` may be NULL for any slot. */
static bool agent_has_pod(const struct app *app, const struct slot *slot, bool must_be_ready)
{
    STORE_BRIEFS_FOREACH (pod, world.store, .workload_uid = app->uid)
        if (pod->node == world.agent->value.node && (pod->ready || !must_be_ready) &&
            (slot == NULL || pod->ordinal == slot - app->slots))
            return true;
    return false;
}

/* ---- Pod starts */

static void begin_start(struct slot *slot, bool is_rollout)
{
    struct start *start = MEM_NEW(struct start);
    *start = (struct start){.slot = slot, .is_rollout = is_rollout};
    memcpy(start->old_uid, slot->pod_uid, sizeof(start->old_uid));
    STAILQ_INSERT_TAIL(&stages[POD_INTENT], start, link);
    starts_count++;
}

/* Returns false after the last stage. */
static bool run_stage(const struct start *start, enum pod_stage stage)
{
    buf_auto_t records = BUF_INIT;
    struct slot *slot = start->slot;
    if (stage == POD_INTENT && !start->is_rollout && agent_has_pod(slot->app, slot, false))
        return false;
    if (stage == POD_INTENT)
        pod_create(slot, stage, &records);
    else
        pod_advance(slot->holder, stage > POD_READY ? start->old_uid : slot->pod_uid, stage,
                    &records);
    if (stage == POD_INTENT || stage == POD_RELEASED)
        peer_write_status(slot->holder, &records);
    gossip_records(&records);
    if (stage == POD_STOPPING && prng_below(&world.prng, world.peers_count) < WITHDRAW_NODES) {
        struct wire_withdraw withdraw = {.pod_uid = {0}};
        memcpy(withdraw.pod_uid, start->old_uid, sizeof(withdraw.pod_uid));
        wire_put_withdraw(&records, &withdraw);
        send_datagram(slot->holder, &records);
    }
    return stage < (start->is_rollout ? POD_RELEASED : POD_READY);
}

static void run_starts(void)
{
    for (enum pod_stage stage = POD_INTENT; stage <= POD_RELEASED; stage++)
        for (int i = 0; i < STAGE_STEPS_MAX; i++) {
            struct start *start = STAILQ_FIRST(&stages[stage]);
            if (start == NULL || start->due_boot_ms > now().boot_ms)
                break;
            STAILQ_REMOVE_HEAD(&stages[stage], link);
            start->due_boot_ms = now().boot_ms + stage_ms[stage];
            if (run_stage(start, stage)) {
                STAILQ_INSERT_TAIL(&stages[stage + 1], start, link);
            } else {
                mem_free(start);
                starts_count--;
            }
        }
}

/* ---- The phases. Each is called on every tick until it returns true. */

static bool greet(void)
{
    buf_auto_t nothing = BUF_INIT;
    send_and_ping(&nothing);
    return true;
}

static bool join(void)
{
    announce_members();
    return true;
}

static bool converge(void)
{
    if (starts_count > 0)
        phase_boot_ms = now().boot_ms;
    return world.equal_boot_ms > phase_boot_ms;
}

/* Of every 1,000 pods, 250 are in one Deployment, 240 in Deployments of 30, and 510 in those of 5.
 */
static uint32_t replicas_of(uint32_t number)
{
    const uint32_t replicas = number % 111 == 0 ? 250 : number % 111 % 13 == 0 ? 30 : 5;
    return (uint32_t)min_u64(replicas, (world.peers_count + 1) / 4);
}

static void put_offer(const struct app *app, struct buf *out)
{
    struct wire_offer offer = {.slot.ordinal = (uint32_t)(app->agent_slot - app->slots),
                               .workload_key = bytes_of_string(app->key),
                               .object_generation = app->hlc};
    memcpy(offer.slot.workload_uid, app->uid, sizeof(app->uid));
    wire_put_offer(out, &offer);
}

static bool load(void)
{
    static uint32_t pods_count;
    buf_auto_t records = BUF_INIT;
    for (; pods_count < pods_wanted && records.size_bytes < LOAD_MESSAGE_BYTES; apps_count++) {
        app_create(&apps[apps_count], apps_count,
                   (uint32_t)min_u64(replicas_of(apps_count), pods_wanted - pods_count), &records);
        pods_count += apps[apps_count].replicas;
    }
    for (uint32_t i = 0; i < world.peers_count && pods_count == pods_wanted; i++)
        peer_write_status(&world.peers[i], &records);
    send_and_ping(&records);
    return pods_count == pods_wanted;
}

static bool offer_pods(void)
{
    static boot_ms_t next_boot_ms;
    buf_auto_t offers = BUF_INIT;
    if (now().boot_ms < next_boot_ms)
        return false;
    next_boot_ms = now().boot_ms + 1000;
    for (const struct app *app = apps; app < apps + apps_count; app++)
        if (app->agent_slot != NULL && !agent_has_pod(app, NULL, true))
            put_offer(app, &offers);
    send_stream(&world.peers[0], &offers);
    return offers.size_bytes == 0;
}

static bool await_signal(void)
{
    if (!is_signaled)
        return false;
    is_signaled = false;
    return true;
}

/* Updates one Deployment after another. Each node replaces its own pod (proto/placement.md 3). */
static bool roll(void)
{
    static uint32_t started_count, next_app, ordinal;
    static struct app *app;
    if (started_count * 1000 / STARTS_PER_S > now().boot_ms - phase_boot_ms)
        return false;
    if (ordinal == 0) {
        buf_auto_t deployment = BUF_INIT, revision = BUF_INIT;
        do
            app = &apps[next_app++ % apps_count];
        while (app->agent_slot != NULL);
        app_write_deployment(app, &deployment);
        app_write_revision(app, &revision);
        gossip_records(&deployment);
        gossip_records(&revision);
    }
    begin_start(&app->slots[ordinal], true);
    ordinal = (ordinal + 1) % app->replicas;
    return ++started_count >= rollout_s * STARTS_PER_S && ordinal == 0;
}

static bool cut_power(void)
{
    for (struct peer *peer = world.peers; peer < world.peers + world.peers_count; peer++)
        if ((peer->is_off = peer->is_victim))
            printf("victim %016" PRIx64 "\n", peer->identity.id);
    return true;
}

static void replace_pods_of(const struct peer *victim)
{
    STORE_NODE_ASSIGNMENTS_FOREACH (pod, world.store, victim->identity.id) {
        const char *dash = memchr(pod->pod_name.data, '-', pod->pod_name.size_bytes);
        struct slot *slot = &apps[strtoul(dash + 1, NULL, 10)].slots[pod->slot.ordinal];
        if ((slot->holder = slot->successor) != NULL) {
            begin_start(slot, false);
        } else {
            MEM_GROW(share, share_count, share_capacity);
            share[share_count++] = slot->app;
        }
    }
}

/* Every node is probed once per period, so the failures are detected in the course of one. */
static uint32_t victims_due(uint64_t delay_ms)
{
    const uint64_t since_ms = now().boot_ms - phase_boot_ms;
    return (uint32_t)min_u64(world.victims_count, (max_u64(since_ms, delay_ms) - delay_ms) *
                                                      world.victims_count /
                                                      member_timing_lan().period_ms);
}

/* proto/gossip.md 4.2 and 4.5 */
static bool detect(void)
{
    static uint32_t suspects_count, dead_count;
    const struct member_timing lan = member_timing_lan();
    const uint64_t probe_ms = lan.period_ms * 4 / 5;
    uint64_t dead_ms = probe_ms + lan.suspicion_min_ms;
    for (uint32_t count = 8; count <= world.peers_count; count *= 2)
        dead_ms += lan.suspicion_step_ms;
    accused_boot_ms = phase_boot_ms + probe_ms;
    for (; suspects_count < victims_due(probe_ms); suspects_count++)
        gossip_accusations(&world.peers[world.peers_count - 1 - suspects_count],
                           WIRE_MEMBER_STATUS_SUSPECT);
    for (; dead_count < victims_due(dead_ms); dead_count++) {
        struct peer *victim = &world.peers[world.peers_count - 1 - dead_count];
        gossip_accusations(victim, WIRE_MEMBER_STATUS_DEAD);
        replace_pods_of(victim);
    }
    return dead_count == world.victims_count;
}

static bool await_share(void)
{
    for (size_t i = 0; i < share_count; i++)
        if (!agent_has_pod(share[i], NULL, true))
            return false;
    printf("share %zu %" PRIu64 "\n", share_count, now().boot_ms - accused_boot_ms);
    return true;
}

static const struct {
    bool (*run)(void);
    const char *result;
} phases[] = {
    {greet, "greeted"},
    {join, "announced"},
    {converge, "joined"},
    {apps_find_sample, "sampled"},
    {load, "sent"},
    {offer_pods, "offered"},
    {converge, "loaded"},
    {await_signal, "rolling"},
    {roll, "started"},
    {converge, "rolled"},
    {await_signal, "failing"},
    {cut_power, "failed"},
    {detect, "detected"},
    {await_share, "replaced"},
    {converge, "healed"},
};

static void on_tick(uv_timer_t *timer)
{
    static size_t phase;
    protocol_tick();
    if (phase < ARRAY_LENGTH(phases) && !world.awaits_ack && phases[phase].run()) {
        printf("%s after %" PRIu64 " ms\n", phases[phase++].result, now().boot_ms - phase_boot_ms);
        phase_boot_ms = now().boot_ms;
    }
    run_starts();
}

static void on_signal(int number)
{
    is_signaled = true;
}

int main(int argc, char **argv)
{
    uv_timer_t timer;
    world.agent_address = (struct address){.ip = {[10] = 0xff, 0xff}, .port = NET_PORT_DEFAULT};
    require(argc == 6 && inet_pton(AF_INET, argv[2], world.agent_address.ip + 12) == 1 &&
                strtoul(argv[3], NULL, 10) >= 20,
            "expected KEY_FILE AGENT_IP NODES PODS SECONDS, with at least 20 nodes");
    world.peers_count = (uint32_t)strtoul(argv[3], NULL, 10) - 1;
    pods_wanted = (uint32_t)strtoul(argv[4], NULL, 10);
    rollout_s = (uint32_t)strtoul(argv[5], NULL, 10);
    world.victims_count = (world.peers_count + 1) / 10;
    world.peers = MEM_NEW_ARRAY(struct peer, world.peers_count);
    world.store = store_new(&(struct store_config){
        .node = 1, .generation = PEERS_GENERATION, .schema = STORE_SCHEMA_MAX});
    world.batches = batches_new(NULL);
    apps = MEM_NEW_ARRAY(struct app, pods_wanted);
    prng_seed(&world.prng, 1);
    for (size_t i = 0; i < ARRAY_LENGTH(stages); i++)
        STAILQ_INIT(&stages[i]);
    setlinebuf(stdout);
    signal(SIGUSR1, on_signal);
    signal(SIGPIPE, SIG_IGN);
    network_open(argv[1]);
    phase_boot_ms = now().boot_ms;
    uv_timer_init(uv_default_loop(), &timer);
    uv_timer_start(&timer, on_tick, 0, TICK_MS);
    return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
