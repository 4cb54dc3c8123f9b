/* Asks the peers whether this node is already running elsewhere, before the agent uses its key. A
 * cloned disk or virtual machine would otherwise give two hosts one identity. */
#include "src/agent/cluster/identity_check.h"

#include "shoal/identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/text.h"
#include "disk/disk.h"
#include "seal/random.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/cluster_internal.h"
#include "src/agent/keys/keys.h"
#include "src/agent/keys/pod_vault.h"
#include "src/agent/state/step.h"
#include "transport/net.h"

/* Disk key that marks this data directory as a rejected copy, so that it cannot take over while the
 * original node reboots. The value is the node's ID, so the mark does not apply to a new
 * identity. */
#define REJECTED_KEY "rejected-copy"
/* Slower tick interval for a check that continues while all peers are down. */
#define UNCONFIRMED_TICK_MS 250
/* The boot nonce has 40 bits for the generation (proto/envelope.md 3.2). */
#define GENERATION_MAX ((UINT64_C(1) << 40) - 1)
/* The grace period for a displaced node's pods, and how long the agent waits for them to stop. */
#define STOP_GRACE_MS 2000
#define STOP_MS_MAX   10000

/* An identity check in progress. */
struct identity_run {
    struct agent *agent;
    struct net *net;
    struct effects effects;
    uv_timer_t timer;
};

static void on_message(void *context, const struct net_origin *from, struct bytes payload)
{
    struct identity_run *run = context;
    identity_check_take(
        run->agent->cluster->check, agent_now().boot_ms,
        &(struct event){
            .kind = EVENT_STREAM, .node = from->id, .address = from->address, .payload = payload});
}

static void on_failed(void *context, uint64_t to_id, const struct address *address,
                      const struct error *error)
{
    struct identity_run *run = context;
    identity_check_take(run->agent->cluster->check, agent_now().boot_ms,
                        &(struct event){.kind = EVENT_STREAM_FAILED,
                                        .address = *address,
                                        .refused = error->code == ERROR_DENIED});
}

void identity_close(struct agent *agent)
{
    struct identity_run *run = agent->cluster->identity_run;
    if (run == NULL)
        return;
    agent->cluster->identity_run = NULL;
    net_close(run->net, NULL, NULL);
    effects_fini(&run->effects);
    identity_check_free(agent->cluster->check);
    agent->cluster->check = NULL;
    stepper_restrict_sends(agent, NULL, 0);
    uv_close((uv_handle_t *)&run->timer, loop_free_data);
}

static int reject(const struct agent *agent, const struct identity_result *result,
                  struct error *error)
{
    static const char *const reasons[] = {
        [IDENTITY_FREE] = "was previously rejected as a copy of a node that was running elsewhere",
        [IDENTITY_IN_USE] = "is a copy of a node that is running at ",
        [IDENTITY_UNREACHABLE] = "is a copy of a node that other nodes see running at ",
        [IDENTITY_SUPERSEDED] = "is out of date: a copy of it has since run as this node at ",
    };
    char where[ADDRESS_TEXT_BYTES_MAX] = "";
    if (result->verdict != IDENTITY_FREE)
        address_format(&result->other, where);
    return error_set(error, ERROR_CONFLICT,
                     "%s %s%s. To add this host as a new node, use another, empty --data-dir, and "
                     "keep this one: its volumes may have data that no other node has. To replace "
                     "the other host and discard what it has written since, shut it down and start "
                     "this agent once with --take-over",
                     agent->options->data_dir, reasons[result->verdict], where);
}

/* Finishes a check that continued after startup, once it has a result. */
static void conclude(struct agent *agent)
{
    struct identity_result result =
        identity_check_result(agent->cluster->check, agent_now().boot_ms);
    if (result.verdict == IDENTITY_UNDECIDED || result.is_unconfirmed)
        return;
    if (result.verdict == IDENTITY_FREE) {
        identity_close(agent);
        return;
    }
    (void)reject(agent, &result, &agent->fatal);
    agent->displaced = true;
    agent_stop(agent);
}

static void on_tick(uv_timer_t *timer)
{
    struct identity_run *run = timer->data;
    identity_check_tick(run->agent->cluster->check, agent_now().boot_ms, &run->effects);
    for (size_t i = 0; i < run->effects.count; i++) {
        const struct effect *effect = &run->effects.items[i];
        struct error error = ERROR_INIT;
        if (net_send_stream_message(run->net, 0, &effect->address, effect->payload, &error) < 0)
            on_failed(run, 0, &effect->address, &error);
    }
    effects_clear(&run->effects);
    if (run->agent->core != NULL)
        conclude(run->agent);
}

static bool restore_member(void *context, struct bytes key, struct bytes value)
{
    identity_check_restore(context, value);
    return true;
}

static int begin(struct agent *agent, struct error *error)
{
    struct seal_identity temporary;
    struct identity_run *run = MEM_NEW(struct identity_run);
    const struct net_callbacks callbacks = {
        .context = run, .on_stream_message = on_message, .on_stream_failed = on_failed};
    const struct identity_config config = {.node = agent->identity.id,
                                           .address = agent->advertise,
                                           .signer = seal_signer(&agent->identity)};
    seal_random_identity(&temporary);
    agent->cluster->temporary_id = temporary.id;
    int result =
        net_open_joiner(agent->loop, keys_current(agent), &temporary, &callbacks, &run->net, error);
    seal_identity_fini(&temporary);
    if (result < 0) {
        mem_free(run);
        return -1;
    }
    agent->cluster->identity_run = run;
    run->agent = agent;
    agent->cluster->check = identity_check_new(&config, agent_now().boot_ms);
    stepper_restrict_sends(agent, agent->cluster->check, 0);
    effects_init(&run->effects);
    loop_timer_init(agent, &run->timer, run);
    uv_timer_start(&run->timer, on_tick, 0, IDENTITY_TICK_MS);
    for (size_t i = 0; i < agent->seeds_count; i++)
        identity_check_add_peer(agent->cluster->check, &agent->seeds[i]);
    return disk_each(agent->disk, DISK_MEMBERS, restore_member, agent->cluster->check, error);
}

/* Waits for the result of the identity check. The result is undecided if a signal stops the agent
 * first. */
static struct identity_result await_result(struct agent *agent)
{
    for (;;) {
        struct identity_result result =
            identity_check_result(agent->cluster->check, agent_now().boot_ms);
        if (result.verdict != IDENTITY_UNDECIDED || agent->closing)
            return result;
        uv_run(agent->loop, UV_RUN_ONCE);
    }
}

bool identity_admits_stream(struct agent *agent, uint64_t from_id)
{
    struct identity_run *run = agent->cluster->identity_run;
    if (from_id == agent->cluster->temporary_id)
        return false;
    if (run != NULL)
        stepper_restrict_sends(agent, agent->cluster->check, from_id);
    return true;
}

/* ---- The disk */

/* Writes a metadata key to disk, or deletes it if `value` is NULL. */
static int write_meta(struct agent *agent, const char *key, const char *value, struct error *error)
{
    struct disk_batch *batch = disk_batch_new();
    if (value != NULL)
        disk_batch_put(batch, DISK_META, bytes_of_string(key), bytes_of_string(value));
    else
        disk_batch_delete(batch, DISK_META, bytes_of_string(key));
    int result = disk_commit(agent->disk, batch, error);
    disk_batch_free(batch);
    return result;
}

static const char *format_id(const struct agent *agent, char text[static 17])
{
    snprintf(text, 17, "%016" PRIx64, agent->identity.id);
    return text;
}

static int mark_rejected(struct agent *agent, struct error *error)
{
    char id[17];
    return write_meta(agent, REJECTED_KEY, format_id(agent, id), error);
}

static bool was_rejected(struct agent *agent)
{
    char id[17];
    buf_auto_t value = BUF_INIT;
    struct error ignored = ERROR_INIT;
    return disk_get(agent->disk, DISK_META, bytes_of_string(REJECTED_KEY), &value, &ignored) == 0 &&
           string_equal(buf_text(&value), format_id(agent, id));
}

/* Raises the generation above `known`, because peers drop packets from an older generation. This is
 * needed after a restore if the clock is behind, or if it was ahead when the agent started
 * before. */
static int raise_generation(struct agent *agent, uint64_t known, struct error *error)
{
    char text[32];
    if (known < agent->generation || known >= GENERATION_MAX)
        return 0;
    agent->generation = known + 1;
    TEXT_FORMAT(text, "%" PRIu64, agent->generation);
    return write_meta(agent, "generation", text, error);
}

int identity_open(struct agent *agent, struct error *error)
{
    if (begin(agent, error) < 0)
        return -1;
    struct identity_result result = await_result(agent);
    if (result.verdict == IDENTITY_UNDECIDED)
        return 0;
    bool is_marked = was_rejected(agent);
    bool is_running = result.verdict == IDENTITY_IN_USE || result.verdict == IDENTITY_UNREACHABLE;
    bool is_outdated = is_marked || result.verdict == IDENTITY_SUPERSEDED;
    if (is_running || (is_outdated && !agent->options->take_over)) {
        agent->displaced = result.was_here && !is_marked;
        return !is_marked && mark_rejected(agent, error) < 0 ? -1 : reject(agent, &result, error);
    }
    if (result.is_unconfirmed && !agent->options->take_over)
        uv_timer_start(&agent->cluster->identity_run->timer, on_tick, UNCONFIRMED_TICK_MS,
                       UNCONFIRMED_TICK_MS);
    else
        identity_close(agent);
    if (is_marked && write_meta(agent, REJECTED_KEY, NULL, error) < 0)
        return -1;
    return raise_generation(agent, result.generation, error);
}

/* ---- A node that a copy has displaced */

struct stopping {
    struct runtime *runtime;
    bool done;
};

static void on_adopted(void *user, const struct runtime_status *status, bool lost)
{
    struct stopping *stopping = user;
    struct error ignored = ERROR_INIT;
    if (lost) /* Stop a lost pod, which would otherwise be restarted. */
        (void)runtime_stop_pod(stopping->runtime, status->id, 0, "Displaced", &ignored);
}

static void on_stopped(void *user)
{
    struct stopping *stopping = user;
    stopping->done = true;
}

static void on_stop_timer(uv_timer_t *timer)
{
    on_stopped(timer->data);
}

void identity_stop_pods(struct agent *agent)
{
    struct stopping stopping = {.done = false};
    struct error error = ERROR_INIT;
    const struct runtime_callbacks callbacks = {.user = &stopping, .on_adopted = on_adopted};
    const struct runtime_config config = {.loop = agent->loop,
                                          .data_dir = agent->options->data_dir,
                                          .run_dir = agent->options->run_dir,
                                          .cgroup_parent = agent->options->cgroup_parent,
                                          .node_name = agent->name,
                                          .cipher = pod_vault_of(agent)};
    agent_warn("another host is running as this node: stopping local pods; volumes are kept");
    if (mark_rejected(agent, &error) < 0)
        agent_warn("%s", error.message);
    if (runtime_open(&config, &callbacks, &stopping.runtime, &error) < 0) {
        agent_warn("cannot stop the pods: %s; reboot this host", error.message);
        return;
    }
    uv_timer_t *timer = MEM_NEW(uv_timer_t);
    ASSERT(uv_timer_init(agent->loop, timer) == 0);
    timer->data = &stopping;
    uv_timer_start(timer, on_stop_timer, STOP_MS_MAX, 0);
    runtime_shutdown(stopping.runtime, STOP_GRACE_MS, on_stopped, &stopping);
    while (!stopping.done)
        uv_run(agent->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)timer, loop_free_handle);
    runtime_close(stopping.runtime);
}
