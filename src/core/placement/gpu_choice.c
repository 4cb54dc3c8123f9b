/* Decides which of a node's listed GPUs each pod holds (docs/adr/0321).
 *
 * The allocator chooses GPUs when it admits a pod, but the choice is provisional until the runtime
 * reports which GPUs the pod really has. Until then it can be revised, so a pod whose GPU fails
 * before it starts gets another one. The report overrides the choice, because a running pod cannot
 * change its GPUs. That also covers pods that an earlier agent has started.
 *
 * A pod can be admitted before its GPUs are free, for example when it preempts. It then holds none,
 * and `held_gpus_settle` gives them to it once they are released.
 *
 * The invariant is that two pods hold the same GPU only if they share a card (shared_gpus.c), or if
 * the runtime has reported it for both. Most functions compare the pods that request GPUs with each
 * other, which is affordable because a node has few. */
#include "base/assert.h"
#include "model/pod/gpu_sharing.h"
#include "src/core/placement/allocator_internal.h"
#include "src/core/placement/shortage.h"

static place_gpu_set_t suitable_for(const struct place_allocator *allocator,
                                    const struct place_entry *entry)
{
    return place_gpus_suitable(allocator->gpus, place_entry_gpu_need(entry));
}

/* Returns true if the node has enough GPUs that suit the pod, whether or not they are free. */
static bool could_ever_fit(const struct place_allocator *allocator, const struct place_entry *entry)
{
    return place_gpus_count(suitable_for(allocator, entry)) >= entry->gpus_count;
}

static bool are_on_one_card(const struct place_entry *a, const struct place_entry *b)
{
    return a == b || (a->gpu_card != 0 && a->gpu_card == b->gpu_card);
}

place_gpu_set_t held_gpus_all(const struct place_allocator *allocator)
{
    place_gpu_set_t held = 0;
    GPU_HOLDERS_FOREACH (entry, allocator)
        held |= entry->gpus;
    return held;
}

place_gpu_set_t held_gpus_ending(const struct place_allocator *allocator)
{
    place_gpu_set_t staying = 0;
    GPU_HOLDERS_FOREACH (entry, allocator)
        staying |= place_entry_is_ending(entry) ? 0 : entry->gpus;
    return held_gpus_all(allocator) & ~staying;
}

place_gpu_set_t held_gpus_awaited(const struct place_allocator *allocator)
{
    place_gpu_set_t awaited = 0;
    GPU_HOLDERS_FOREACH (entry, allocator)
        if (entry->gpus == 0 && could_ever_fit(allocator, entry) &&
            suitable_for(allocator, entry) != place_gpus_healthy(allocator->gpus))
            awaited |= suitable_for(allocator, entry);
    return awaited;
}

bool held_gpus_are_short(const struct place_allocator *allocator,
                         const struct model_requests *requests, struct place_reason *reason)
{
    const place_gpu_set_t healthy = place_gpus_healthy(allocator->gpus),
                          taken = held_gpus_all(allocator) | held_gpus_awaited(allocator);
    return place_gpus_are_short(allocator->gpus, requests, taken, reason) ||
           (held_gpus_awaited(allocator) != 0 &&
            is_short_of(MODEL_GPU, AMOUNT_COUNT, model_requests_count(requests, MODEL_GPU),
                        place_gpus_count(healthy & taken), place_gpus_count(healthy), reason));
}

uint64_t held_gpus_lost_count(const struct place_allocator *allocator, bool only_ending)
{
    const size_t at = place_allocator_device_index(allocator, MODEL_GPU);
    if (allocator->gpus.count == 0 || at == PLACE_DEVICES_MAX)
        return 0;
    const place_gpu_set_t held =
        only_ending ? held_gpus_ending(allocator) : held_gpus_all(allocator);
    uint64_t count = place_gpus_count(held & ~place_gpus_healthy(allocator->gpus));
    GPU_HOLDERS_FOREACH (entry, allocator)
        if (entry->gpus == 0 && !could_ever_fit(allocator, entry) &&
            (!only_ending || place_entry_is_ending(entry)))
            count += entry->devices[at];
    return count;
}

/* Returns true if more GPUs are reserved than the node has, not counting those that have failed.
 * That is the case while a preempting pod waits for its victims. */
static bool is_overcommitted(const struct place_allocator *allocator)
{
    const size_t at = place_allocator_device_index(allocator, MODEL_GPU);
    return at == PLACE_DEVICES_MAX ||
           allocator->devices[at].used >
               allocator->devices[at].capacity + held_gpus_lost_count(allocator, false);
}

/* A preempting pod may be waiting for a shared GPU to become empty. A new pod that joined it would
 * take the memory that the victims free, and keep the GPU occupied. No pod may therefore join while
 * the GPUs are overcommitted, or join a GPU that an admitted pod waits for. */
bool held_gpus_can_share(const struct place_allocator *allocator,
                         const struct model_workload *workload)
{
    if (workload->requests.gpu_group == 0 || is_overcommitted(allocator))
        return false;
    const struct place_entry *holder = shared_gpus_find_holder(allocator, workload);
    return holder != NULL && (holder->gpus & held_gpus_awaited(allocator)) == 0;
}

/* Gives `gpus` to the entry and the other pods on its card, except for those that have started. */
static void set_gpus(struct place_allocator *allocator, const struct place_entry *entry,
                     place_gpu_set_t gpus)
{
    GPU_HOLDERS_FOREACH (other, allocator)
        if (are_on_one_card(entry, other) && !other->has_started)
            other->gpus = gpus;
}

/* Returns true if a pod that has not started holds a GPU that it cannot use: the GPU no longer
 * suits it, or the runtime has given it to a pod that is not on the same card. */
static bool must_give_up(const struct place_allocator *allocator, const struct place_entry *entry)
{
    place_gpu_set_t usable = suitable_for(allocator, entry);
    GPU_HOLDERS_FOREACH (other, allocator)
        if (other->has_started && !are_on_one_card(entry, other))
            usable &= ~other->gpus;
    return !entry->has_started && (entry->gpus & ~usable) != 0;
}

/* Gives GPUs to an entry that has none. A pod that shares first tries to join a card of its group.
 * Otherwise the pod gets all the GPUs that it requests, or none, from those that are free and not
 * in `awaited`. */
static void take_gpus(struct place_allocator *allocator, struct place_entry *entry,
                      place_gpu_set_t awaited)
{
    if (entry->gpu_group != 0 && entry->gpu_card == 0 && shared_gpus_join(allocator, entry))
        return;
    const place_gpu_set_t chosen =
        place_gpus_choose(allocator->gpus, place_entry_gpu_need(entry),
                          suitable_for(allocator, entry) & ~held_gpus_all(allocator) & ~awaited,
                          allocator->spared_gpus, entry->gpus_count);
    ASSERT((chosen & held_gpus_all(allocator)) == 0); /* No GPU is given out twice. */
    if (place_gpus_count(chosen) < entry->gpus_count)
        return;
    if (entry->gpu_group != 0 && entry->gpu_card == 0)
        shared_gpus_open(allocator, entry);
    set_gpus(allocator, entry, chosen);
}

/* Settles a node that does not list its GPUs. There the agent chooses the devices, so the allocator
 * only decides which pods share a card. Pods join existing cards first, because each one that does
 * stops counting a GPU of its own, which may leave a GPU for a new card. */
static void settle_counted(struct place_allocator *allocator)
{
    GPU_HOLDERS_FOREACH (entry, allocator)
        if (entry->gpu_group != 0 && entry->gpu_card == 0)
            (void)shared_gpus_join(allocator, entry);
    GPU_HOLDERS_FOREACH (entry, allocator)
        if (entry->gpu_group != 0 && entry->gpu_card == 0 && !is_overcommitted(allocator))
            shared_gpus_open(allocator, entry);
}

void held_gpus_settle(struct place_allocator *allocator)
{
    if (allocator->gpus.count == 0) {
        settle_counted(allocator);
        return;
    }
    GPU_HOLDERS_FOREACH (entry, allocator) {
        if (!must_give_up(allocator, entry))
            continue;
        shared_gpus_leave(allocator, entry);
        entry->gpus = 0;
    }
    /* Serve the pods in ascending order of how many GPUs suit them, or a pod that can use any GPU
     * might take the only one that another can use. A pod may still have to wait, such as a
     * preemptor whose victims exit one by one. The GPUs that suit it are then withheld from the
     * pods that have more choices. */
    place_gpu_set_t awaited = 0;
    for (unsigned choices = 1; choices <= allocator->gpus.count; choices++) {
        place_gpu_set_t missed = 0;
        GPU_HOLDERS_FOREACH (entry, allocator) {
            if (entry->gpus != 0 || place_gpus_count(suitable_for(allocator, entry)) != choices)
                continue;
            take_gpus(allocator, entry, awaited);
            if (entry->gpus == 0 && could_ever_fit(allocator, entry))
                missed |= suitable_for(allocator, entry);
        }
        awaited |= missed;
    }
}

void held_gpus_confirm(struct place_allocator *allocator, struct place_entry *entry,
                       place_gpu_set_t gpus)
{
    ASSERT(entry->gpus_count > 0 && gpus != 0);
    set_gpus(allocator, entry, gpus);
    entry->gpus = gpus;
    entry->has_started = true;
    held_gpus_settle(allocator);
}

void held_gpus_add(struct place_allocator *allocator, struct place_entry *entry)
{
    struct place_entry **link = &allocator->gpu_holders;
    while (*link != NULL)
        link = &(*link)->next_gpu_holder;
    *link = entry;
    held_gpus_settle(allocator);
}

void held_gpus_remove(struct place_allocator *allocator, struct place_entry *entry)
{
    struct place_entry **link = &allocator->gpu_holders;
    shared_gpus_leave(allocator, entry);
    while (*link != entry)
        link = &(*link)->next_gpu_holder;
    *link = entry->next_gpu_holder;
}

void held_gpus_validate(const struct place_allocator *allocator)
{
    if (allocator->gpus.count == 0)
        return;
    GPU_HOLDERS_FOREACH (entry, allocator) {
        ASSERT(!must_give_up(allocator, entry));
        GPU_HOLDERS_FOREACH (other, allocator)
            ASSERT((entry->gpus & other->gpus) == 0 || are_on_one_card(entry, other) ||
                   (entry->has_started && other->has_started));
    }
}
