/* Packs pods that request only part of a GPU's memory onto shared GPUs (docs/adr/0321).
 *
 * Nothing isolates the pods on one GPU from each other, so pods share only within their *group*,
 * which never spans namespaces. The pods that share one GPU have the same *card*, an arbitrary
 * number other than 0. It stands for the GPU that they hold or, on a node that does not list its
 * GPUs, for a device that the agent chooses.
 *
 * A card counts as one used GPU, however many pods are on it. One of its pods carries that count in
 * `devices`, and passes it to another when it leaves. */
#include "base/assert.h"
#include "base/hash.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "src/core/placement/allocator_internal.h"
#include "src/core/placement/published_hash.h"

/* Returns the total memory of the GPU behind the holder's card. */
static uint64_t card_mib(const struct place_allocator *allocator, const struct place_entry *holder)
{
    if (allocator->gpus.count > 0)
        return place_gpus_memory_mib(allocator->gpus, holder->gpus);
    const size_t gpus = place_allocator_device_index(allocator, MODEL_GPU),
                 memory = place_allocator_device_index(allocator, MODEL_GPU_MEMORY);
    return gpus == PLACE_DEVICES_MAX || memory == PLACE_DEVICES_MAX
               ? 0
               : place_card_mib(allocator->devices[memory].capacity,
                                allocator->devices[gpus].capacity);
}

/* Returns the memory that is left on the holder's card. */
static uint64_t free_mib(const struct place_allocator *allocator, const struct place_entry *holder)
{
    const uint64_t size_mib = card_mib(allocator, holder);
    uint64_t used_mib = 0;
    GPU_HOLDERS_FOREACH (entry, allocator)
        used_mib += entry->gpu_card == holder->gpu_card ? entry->gpu_memory_mib : 0;
    return used_mib < size_mib ? size_mib - used_mib : 0;
}

/* Returns true if the GPU behind the holder's card meets the need. A node that does not list its
 * GPUs cannot tell which one that is, so its cards suit only pods that select no particular GPU. */
static bool card_suits(const struct place_allocator *allocator, const struct place_entry *holder,
                       struct place_gpu_need need)
{
    return allocator->gpus.count > 0
               ? (holder->gpus & place_gpus_suitable(allocator->gpus, need)) != 0
               : need.ids == NULL;
}

/* Returns true if all pods on the card are in the namespace. A group is a non-cryptographic hash of
 * a name that the tenant chooses, so a tenant can make it equal to the group of another namespace,
 * and would then get onto that namespace's GPU. Checking one pod of the card is not enough, because
 * an agent of 0.4.0 may already have put pods of two namespaces on it. */
static bool card_belongs_to(const struct place_allocator *allocator, uint64_t card,
                            const char *namespace_name)
{
    GPU_HOLDERS_FOREACH (entry, allocator)
        if (entry->gpu_card == card && !string_equal(entry->namespace_name, namespace_name))
            return false;
    return true;
}

/* Returns the card of the namespace's group that suits the pod and has the least free memory that
 * is still enough, or 0. Filling the fullest card leaves the larger gaps for larger pods. */
static uint64_t find_card(const struct place_allocator *allocator, const char *namespace_name,
                          uint64_t group, struct place_gpu_need need)
{
    uint64_t best = 0, best_mib = UINT64_MAX;
    GPU_HOLDERS_FOREACH (entry, allocator) {
        if (entry->gpu_card == 0 || entry->gpu_group != group ||
            !card_suits(allocator, entry, need) ||
            !card_belongs_to(allocator, entry->gpu_card, namespace_name))
            continue;
        const uint64_t left_mib = free_mib(allocator, entry);
        if (need.memory_mib <= left_mib && left_mib < best_mib) {
            best = entry->gpu_card;
            best_mib = left_mib;
        }
    }
    return best;
}

static struct place_entry *find_on_card(const struct place_allocator *allocator, uint64_t card)
{
    GPU_HOLDERS_FOREACH (entry, allocator)
        if (entry->gpu_card == card && card != 0)
            return entry;
    return NULL;
}

void shared_gpus_enter(struct place_allocator *allocator, struct place_entry *entry, uint64_t card)
{
    ASSERT(entry->gpu_group != 0 && entry->gpu_card == 0);
    const size_t at = place_allocator_device_index(allocator, MODEL_GPU);
    const struct place_entry *other = find_on_card(allocator, card);
    if (at < PLACE_DEVICES_MAX && other != NULL) {
        allocator->devices[at].used -= entry->devices[at];
        entry->devices[at] = 0;
        entry->gpus = other->gpus;
    }
    entry->gpu_card = card;
}

bool shared_gpus_join(struct place_allocator *allocator, struct place_entry *entry)
{
    shared_gpus_enter(
        allocator, entry,
        find_card(allocator, entry->namespace_name, entry->gpu_group, place_entry_gpu_need(entry)));
    /* Nothing isolates the pods on a GPU, so a pod never joins one of another namespace. */
    ASSERT(entry->gpu_card == 0 ||
           card_belongs_to(allocator, entry->gpu_card, entry->namespace_name));
    return entry->gpu_card != 0;
}

void shared_gpus_open(struct place_allocator *allocator, struct place_entry *entry)
{
    /* The number is derived from the pod's UID. It can already be in use, if this pod has opened a
     * card before and left it while other pods stayed. */
    uint64_t card = hash64(entry->pod_uid, sizeof(entry->pod_uid), 0) | 1;
    while (find_on_card(allocator, card) != NULL) /* Odd numbers are never 0. */
        card += 2;
    shared_gpus_enter(allocator, entry, card);
}

void shared_gpus_leave(struct place_allocator *allocator, struct place_entry *entry)
{
    const size_t at = place_allocator_device_index(allocator, MODEL_GPU);
    const uint64_t card = entry->gpu_card;
    entry->gpu_card = 0;
    struct place_entry *other = find_on_card(allocator, card);
    if (other == NULL || at == PLACE_DEVICES_MAX)
        return;
    /* If this pod carried the card's count of one GPU, a remaining pod takes it over. This pod now
     * counts a GPU of its own, so the total grows by one. */
    other->devices[at] |= entry->devices[at];
    entry->devices[at] = 1;
    allocator->devices[at].used++;
}

const struct place_entry *shared_gpus_find_holder(const struct place_allocator *allocator,
                                                  const struct model_workload *workload)
{
    const struct model_requests *requests = &workload->requests;
    return find_on_card(allocator, find_card(allocator, workload->namespace_name,
                                             requests->gpu_group, place_gpu_need_of(requests)));
}

/* Adds the entry's card to the status, unless no pod could join it because its GPU is unhealthy or
 * its pods are in several namespaces. Cards of one group that the status cannot tell apart, as on a
 * node that does not list its GPUs, are reported as the one with the most free memory. */
static void report_card(const struct place_allocator *allocator, const struct place_entry *entry,
                        struct wire_node_status *status)
{
    if (!card_suits(allocator, entry, (struct place_gpu_need){}) ||
        !card_belongs_to(allocator, entry->gpu_card, entry->namespace_name))
        return;
    const struct wire_shared_gpu card = {
        .group = published_hash(entry->namespace_name, entry->gpu_group),
        .free_mib = (uint32_t)free_mib(allocator, entry),
        .held_gpus = allocator->gpus.count > 0 ? entry->gpus : 0};
    size_t at = 0;
    while (at < status->shared_gpus_count && (status->shared_gpus[at].group != card.group ||
                                              status->shared_gpus[at].held_gpus != card.held_gpus))
        at++;
    if (at == status->shared_gpus_count && at < WIRE_NODE_STATUS_SHARED_GPUS_COUNT_MAX)
        status->shared_gpus[status->shared_gpus_count++] = card;
    if (at < status->shared_gpus_count && card.free_mib > status->shared_gpus[at].free_mib)
        status->shared_gpus[at] = card;
}

uint64_t shared_gpus_report(const struct place_allocator *allocator,
                            struct wire_node_status *status)
{
    const size_t at = allocator->gpu_holders != NULL
                          ? place_allocator_device_index(allocator, MODEL_GPU)
                          : PLACE_DEVICES_MAX;
    uint64_t staying_count = 0;
    GPU_HOLDERS_FOREACH (entry, allocator) {
        bool stays = false;
        if (entry->gpu_card == 0 || at == PLACE_DEVICES_MAX || entry->devices[at] == 0)
            continue;
        report_card(allocator, entry, status);
        GPU_HOLDERS_FOREACH (other, allocator)
            stays = stays || (other->gpu_card == entry->gpu_card && !place_entry_is_ending(other));
        staying_count += stays && place_entry_is_ending(entry);
    }
    return staying_count;
}
