/* The nodes and workloads of the `--models` mode: their GPUs, downloads, load times and turns. */
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/minmax.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "tests/sim/src/workloads/models.h"

/* In odd seeds, the first model needs two GPUs, which only the first node has to spare. */
uint32_t models_gpus_of_work(const struct sim *sim, int work)
{
    return work == 0 ? 1 + sim->options.seed % 2 : 1;
}

uint32_t models_gpus_of_node(const struct sim *sim, const struct sim_node *node)
{
    return node->index == 0 ? 2 + models_gpus_of_work(sim, 0) : node->index < MODELS_NODES;
}

int models_work_of(const struct sim_pod *pod)
{
    return field_text(json_array_get(field_at(pod->template, "spec.containers"), 0), "name")[0] -
           'a';
}

int models_work_of_assignment(const struct wire_assignment *pod)
{
    char name[16]; /* It begins as in "w12-x7k2p". */
    TEXT_FORMAT(name, "%.*s", (int)pod->pod_name.size_bytes, (const char *)pod->pod_name.data);
    return (int)strtol(name + 1, NULL, 10);
}

/* In every fourth seed, the slowest models load for a minute. */
uint64_t models_load_ms(const struct sim *sim, int work)
{
    return work < MODELS_COUNT ? (uint64_t)work % 4 * (sim->options.seed % 4 == 2 ? 20000 : 1500)
                               : 0;
}

uint64_t models_turn_ms(const struct models *models, int work)
{
    const uint64_t load_ms = models_load_ms(models->sim, work) + 1000;
    if (work < MODELS_COUNT)
        return load_ms + max_u64(10000, 2 * load_ms);
    const uint32_t count = work == WORK_TRAINING ? models->training_starts_count : 0;
    return min_u64(UINT64_C(20000) << min_u64(count - (count > 0), 4), 300000);
}

void models_configure(const struct sim *sim, const struct sim_node *node, struct wire_member *self)
{
    static struct wire_device_count counts[5];
    const uint32_t count = models_gpus_of_node(sim, node);
    if (!sim->options.models || count == 0)
        return;
    counts[count] = (struct wire_device_count){.name = bytes_of_string(MODELS_GPU), .count = count};
    self->capacity.devices = &counts[count];
    self->capacity.devices_count = 1;
}

void models_fetch(struct sim *sim, const struct sim_node *node, struct pod_use *use)
{
    const struct wire_assignment *pod = core_assignment_of_pod(node->core, use->pod_uid);
    if (pod == NULL || node->index >= MODELS_NODES)
        return;
    const int work = models_work_of_assignment(pod);
    uint64_t *fetched_ms = &sim->models->fetched_ms[node->index][work];
    if (*fetched_ms == 0) /* Every third image is there from the start. */
        *fetched_ms = work == WORK_MISTYPED
                          ? UINT64_MAX
                          : sim->now_ms + (uint64_t)work % 3 * MODELS_FETCH_MS / 2;
    if (sim->now_ms >= *fetched_ms)
        return;
    use->has_failed = work == WORK_MISTYPED;
    TEXT_COPY(use->missing, use->has_failed ? "the last download failed: " : "pulling");
}
