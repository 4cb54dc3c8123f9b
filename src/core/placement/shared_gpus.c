/* Packs the pods of a group onto shared GPUs (docs/adr/0321). A *card* is a number that its pods
 * have in common. The agent maps it to a device. The functions take O(pods that share ^ 2). */
#include "base/hash.h"
#include "base/text.h"
#include "model/pod/gpu_sharing.h"
#include "src/core/placement/allocator_internal.h"
#include "src/core/placement/published_hash.h"

#define SHARING_FOREACH(entry, allocator)                                                          \
    for (struct place_entry *entry = (allocator)->sharing; entry != NULL;                          \
         entry = entry->next_sharing)

/* Returns PLACE_DEVICES_MAX if the node has never had the resource. */
static size_t device_index(const struct place_allocator *allocator, const char *name)
{
    for (size_t i = 0; i < allocator->devices_count; i++)
        if (string_equal(allocator->devices[i].name, name))
            return i;
    return PLACE_DEVICES_MAX;
}

static bool is_overcommitted(const struct place_allocator *allocator)
{
    const size_t at = device_index(allocator, MODEL_GPU);
    return at == PLACE_DEVICES_MAX || allocator->devices[at].used > allocator->devices[at].capacity;
}

static uint64_t card_mib(const struct place_allocator *allocator)
{
    const size_t gpus = device_index(allocator, MODEL_GPU),
                 memory = device_index(allocator, MODEL_GPU_MEMORY);
    return gpus == PLACE_DEVICES_MAX || memory == PLACE_DEVICES_MAX
               ? 0
               : place_card_mib(allocator->devices[memory].capacity,
                                allocator->devices[gpus].capacity);
}

static uint64_t free_mib(const struct place_allocator *allocator, uint64_t card)
{
    const uint64_t size_mib = card_mib(allocator);
    uint64_t used_mib = 0;
    SHARING_FOREACH(entry, allocator)
    used_mib += entry->gpu_card == card ? entry->gpu_memory_mib : 0;
    return used_mib < size_mib ? size_mib - used_mib : 0;
}

/* Returns true if all pods on the card are in the namespace. A tenant can choose a name that gives
 * its group the number of a neighbor's, so the group alone proves nothing. One pod is no proof
 * either, because an agent of 0.4.0 may have put both on one card. */
static bool card_belongs_to(const struct place_allocator *allocator, uint64_t card,
                            const char *namespace_name)
{
    SHARING_FOREACH(entry, allocator)
    if (entry->gpu_card == card && !string_equal(entry->namespace_name, namespace_name))
        return false;
    return true;
}

/* Returns the fullest card of the namespace's group that has room, or 0. */
static uint64_t find_card(const struct place_allocator *allocator, const char *namespace_name,
                          uint64_t group, uint64_t mib)
{
    uint64_t best = 0, best_mib = UINT64_MAX;
    SHARING_FOREACH(entry, allocator)
    {
        if (entry->gpu_card == 0 || entry->gpu_group != group ||
            !card_belongs_to(allocator, entry->gpu_card, namespace_name))
            continue;
        const uint64_t left_mib = free_mib(allocator, entry->gpu_card);
        if (mib <= left_mib && left_mib < best_mib) {
            best = entry->gpu_card;
            best_mib = left_mib;
        }
    }
    return best;
}

static struct place_entry *find_on_card(const struct place_allocator *allocator, uint64_t card)
{
    SHARING_FOREACH(entry, allocator)
    if (entry->gpu_card == card && card != 0)
        return entry;
    return NULL;
}

static void enter_card(struct place_allocator *allocator, struct place_entry *entry, uint64_t card)
{
    const size_t at = device_index(allocator, MODEL_GPU);
    if (at < PLACE_DEVICES_MAX && find_on_card(allocator, card) != NULL) {
        allocator->devices[at].used -= entry->devices[at];
        entry->devices[at] = 0;
    }
    entry->gpu_card = card;
}

/* While pods are preempted, the room that they leave is not free for others. */
bool shared_gpus_have_room(const struct place_allocator *allocator,
                           const struct model_workload *workload)
{
    const struct model_requests *requests = &workload->requests;
    return requests->gpu_group != 0 && !is_overcommitted(allocator) &&
           find_card(allocator, workload->namespace_name, requests->gpu_group,
                     model_requests_count(requests, MODEL_GPU_MEMORY)) != 0;
}

void shared_gpus_settle(struct place_allocator *allocator)
{
    SHARING_FOREACH(entry, allocator)
    if (entry->gpu_card == 0)
        enter_card(
            allocator, entry,
            find_card(allocator, entry->namespace_name, entry->gpu_group, entry->gpu_memory_mib));
    SHARING_FOREACH(entry, allocator)
    {
        if (entry->gpu_card != 0 || is_overcommitted(allocator))
            continue;
        uint64_t card = hash64(entry->pod_uid, sizeof(entry->pod_uid), 0) | 1;
        while (find_on_card(allocator, card) != NULL) /* The pod may have opened a card before. */
            card += 2;
        enter_card(allocator, entry, card);
    }
}

void shared_gpus_add(struct place_allocator *allocator, struct place_entry *entry, uint64_t card)
{
    entry->next_sharing = allocator->sharing;
    allocator->sharing = entry;
    enter_card(allocator, entry, card);
    shared_gpus_settle(allocator);
}

void shared_gpus_remove(struct place_allocator *allocator, struct place_entry *entry)
{
    struct place_entry **link = &allocator->sharing;
    if (entry->gpu_group == 0)
        return;
    while (*link != entry)
        link = &(*link)->next_sharing;
    *link = entry->next_sharing;
    const size_t at = device_index(allocator, MODEL_GPU);
    struct place_entry *other = find_on_card(allocator, entry->gpu_card);
    entry->gpu_card = 0;
    if (other == NULL || at == PLACE_DEVICES_MAX)
        return;
    other->devices[at] |= entry->devices[at];
    entry->devices[at] = 1;
    allocator->devices[at].used++;
}

static void report_card(const struct place_allocator *allocator, const struct place_entry *entry,
                        struct wire_node_status *status)
{
    if (!card_belongs_to(allocator, entry->gpu_card, entry->namespace_name))
        return;
    const uint64_t group = published_hash(entry->namespace_name, entry->gpu_group);
    const uint32_t left_mib = (uint32_t)free_mib(allocator, entry->gpu_card);
    size_t at = 0;
    while (at < status->shared_gpus_count && status->shared_gpus[at].group != group)
        at++;
    if (at == status->shared_gpus_count && at < WIRE_NODE_STATUS_SHARED_GPUS_COUNT_MAX)
        status->shared_gpus[status->shared_gpus_count++] = (struct wire_shared_gpu){.group = group};
    if (at < status->shared_gpus_count && left_mib > status->shared_gpus[at].free_mib)
        status->shared_gpus[at].free_mib = left_mib;
}

uint64_t shared_gpus_report(const struct place_allocator *allocator,
                            struct wire_node_status *status)
{
    const size_t at =
        allocator->sharing != NULL ? device_index(allocator, MODEL_GPU) : PLACE_DEVICES_MAX;
    uint64_t staying_count = 0;
    SHARING_FOREACH(entry, allocator)
    {
        bool stays = false;
        if (entry->gpu_card == 0 || at == PLACE_DEVICES_MAX || entry->devices[at] == 0)
            continue;
        report_card(allocator, entry, status);
        SHARING_FOREACH(other, allocator)
        stays = stays || (other->gpu_card == entry->gpu_card && !place_entry_is_ending(other));
        staying_count += stays && place_entry_is_ending(entry);
    }
    return staying_count;
}
