/* A StatefulSet that users create, scale, change and delete during faults. Invariant 3: two pods
 * with the same name never run at once. Invariant 10: after convergence, each ordinal has one Ready
 * pod of the current template. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "sim_internal.h"
#include "spec/load.h"
#include "spec/workload.h"

#define KEY         "statefulsets.apps/default/s"
#define MEMBERS_MAX 4
/* Time after the faults for agents to start, compare clocks and receive all writes. */
#define SPREAD_MS 5000

bool members_has(const struct wire_claim *claim)
{
    return claim->workload_key.size_bytes == strlen(KEY) &&
           memcmp(claim->workload_key.data, KEY, strlen(KEY)) == 0;
}

static void request(struct sim *sim, struct sim_machine *machine, enum brain_verb verb,
                    struct bytes body)
{
    struct event event = {
        .kind = EVENT_REQUEST,
        .request = {.id = ++sim->requests, .verb = verb, .key = KEY, .body = body}};
    machine_step(sim, machine, &event);
}

static void apply(struct sim *sim, struct sim_machine *machine)
{
    char text[1024];
    struct spec_objects objects;
    struct spec_issues issues;
    uint32_t replicas = (uint32_t)prng_between(&sim->member_prng, 1, MEMBERS_MAX);
    sim->sets_count += prng_below(&sim->member_prng, 2) == 0;
    int size = snprintf(
        text, sizeof(text),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"s\"},"
        "\"spec\":{\"replicas\":%u,\"podManagementPolicy\":\"%s\",\"selector\":{\"matchLabels\":{"
        "\"app\":\"s\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"s\"}},\"spec\":{"
        "\"containers\":[{\"name\":\"c\",\"image\":\"i:%u\"}]}}}}",
        replicas, sim->options.seed % 2 == 0 ? "Parallel" : "OrderedReady", sim->sets_count);
    ASSERT(size > 0 && (size_t)size < sizeof(text));
    ASSERT(spec_load(text, (size_t)size, NULL, NULL, &objects, &issues) == 0 && objects.count == 1);
    sim_trace(sim, "user applies %s at m%u: %u replicas of i:%u", KEY, machine->index, replicas,
              sim->sets_count);
    request(
        sim, machine, BRAIN_APPLY,
        (struct bytes){(const uint8_t *)objects.items[0].canonical, objects.items[0].size_bytes});
    spec_objects_fini(&objects);
    spec_issues_fini(&issues);
}

void members_write(struct sim *sim, struct sim_machine *machine)
{
    uint64_t choice = prng_below(&sim->member_prng, 16);
    if (choice == 0) {
        sim_trace(sim, "user deletes %s at m%u", KEY, machine->index);
        request(sim, machine, BRAIN_DELETE, (struct bytes){.data = NULL});
    } else if (choice < 6) {
        apply(sim, machine);
    }
}

/* Lost disks may have destroyed the voter majority, so that no pod of the set can start. The user
 * then deletes the set, once all nodes know its newest version. */
void members_faults_end(struct sim *sim)
{
    struct sim_machine *machine =
        promises_broke_disks(sim) && sim_run_until(sim, sim->now_ms + SPREAD_MS) ? users_pick(sim)
                                                                                 : NULL;
    if (machine != NULL)
        request(sim, machine, BRAIN_DELETE, (struct bytes){.data = NULL});
}

void members_pod_started(struct sim *sim, const struct sim_machine *machine,
                         const struct wire_claim *claim)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        for (struct sim_pod *pod = sim_pods_first(&sim->machines[i]); pod != NULL;
             pod = sim_pods_next(pod))
            if (pod->is_member && !pod->late && pod->slot.ordinal == claim->slot.ordinal &&
                memcmp(pod->uid, claim->pod_uid, sizeof(pod->uid)) != 0)
                sim_break(sim, "invariant 3: m%u starts %.*s, which still runs on m%u",
                          machine->index, (int)claim->pod_name.size_bytes,
                          (const char *)claim->pod_name.data, i);
}

struct members {
    const struct brain_object *object; /* NULL if there is none. */
    struct spec_workload spec;
    uint32_t counts[MEMBERS_MAX];
    /* Describes a pod that is outdated, not Ready or unwanted; "" if there is none. */
    char stale[SIM_REASON_BYTES / 2];
};

static bool note_pod(void *context, const struct wire_claim *claim)
{
    struct members *members = context;
    if (!members_has(claim))
        return true;
    bool wanted =
        members->object != NULL && claim->slot.ordinal < members->spec.replicas &&
        memcmp(claim->slot.workload_uid, members->object->uid, sizeof(members->object->uid)) == 0;
    if (wanted)
        members->counts[claim->slot.ordinal]++;
    if (wanted && claim->ready && claim->template_hash == members->spec.template_hash)
        return true;
    (void)snprintf(members->stale, sizeof(members->stale), "%.*s on %016llx is %s, %s: %.*s",
                   (int)claim->pod_name.size_bytes, (const char *)claim->pod_name.data,
                   (unsigned long long)claim->node, wire_claim_state_name(claim->state),
                   !wanted        ? "unwanted"
                   : claim->ready ? "old"
                                  : "not Ready",
                   (int)claim->message.size_bytes, (const char *)claim->message.data);
    return true;
}

static bool is_settled(struct sim *sim, uint32_t observer, char *reason)
{
    struct members members = {.object = NULL};
    struct error error = ERROR_INIT;
    struct brain_object object;
    struct brain *brain = sim->machines[observer].brain;
    if (brain_object(brain, KEY, &object)) {
        ASSERT(spec_workload_decode(object.body, &members.spec, &error) == 0);
        members.object = &object;
    }
    brain_each_claim(brain, note_pod, &members);
    bool settled = members.stale[0] == '\0';
    if (!settled)
        (void)snprintf(reason, SIM_REASON_BYTES, "according to m%u, %s", observer, members.stale);
    for (uint32_t i = 0; i < members.spec.replicas && settled; i++) {
        settled = members.counts[i] == 1;
        if (!settled)
            (void)snprintf(reason, SIM_REASON_BYTES, "s-%u has %u pods according to m%u", i,
                           members.counts[i], observer);
    }
    spec_workload_fini(&members.spec);
    return settled;
}

bool members_settled(struct sim *sim, char *reason)
{
    for (uint32_t i = 0; i < sim->options.nodes; i++)
        if (sim->machines[i].brain != NULL && !is_settled(sim, i, reason))
            return false;
    return true;
}
