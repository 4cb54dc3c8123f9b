/* Checks that a workload with automatic rollback enabled reverts a broken template, even if a node
 * dies meanwhile. */
#include <jansson.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/memory.h"
#include "model/decode/workload.h"
#include "model/object/revision.h"
#include "model/validation/canonical.h"
#include "tests/sim/src/sim_internal.h"

#define DEADLINE_SECONDS 10
/* Time to wait until the previous template's rollout is recorded as complete. */
#define RECORDED_MS 15000
/* The check takes a minute of virtual time, so it runs for one in SEEDS_CHECKED seeds. */
#define SEEDS_CHECKED 4

static bool template_of(struct sim *sim, uint32_t number, uint64_t *ret_hash,
                        uint32_t *ret_replicas)
{
    struct model_workload spec;
    struct error error = ERROR_INIT;
    const struct store_object *object =
        core_get(sim_any_core(sim, UINT32_MAX), sim->workloads[number].key);
    if (object == NULL || model_workload_decode(object->body, &spec, &error) < 0)
        return false;
    *ret_hash = spec.template_hash;
    *ret_replicas = spec.replicas;
    model_workload_fini(&spec);
    return true;
}

/* Returns a new template with automatic rollback enabled. The caller frees it. */
static char *next_body(struct sim *sim, uint32_t number, uint32_t replicas)
{
    struct error error = ERROR_INIT;
    size_t size_bytes = 0;
    char *plain = users_body(sim, number, replicas, NULL);
    char *body = NULL;
    json_t *json = json_loads(plain, 0, NULL);
    json_object_set_new(json_object_get(json, "metadata"), "annotations",
                        json_pack("{s:s}", MODEL_ANNOTATION_UNDO, "true"));
    json_object_set_new(json_object_get(json, "spec"), "progressDeadlineSeconds",
                        json_integer(DEADLINE_SECONDS));
    (void)model_canonicalize(json, &body, &size_bytes, &error);
    json_decref(json);
    mem_free(plain);
    return body;
}

void check_undo(struct sim *sim)
{
    struct prng prng;
    struct model_workload spec;
    struct error error = ERROR_INIT;
    uint64_t before = 0, after = 0;
    uint32_t replicas = 0;
    prng_seed(&prng, hash64_pair(sim->options.seed, 21));
    uint32_t number = (uint32_t)prng_below(&prng, sim->workloads_count);
    if (prng_below(&prng, SEEDS_CHECKED) != 0 ||
        !sim_await_quiet(sim, "before a rollout that fails") ||
        !sim_run_until(sim, sim->now_ms + RECORDED_MS) ||
        !template_of(sim, number, &before, &replicas) || replicas == 0)
        return;
    char *body = next_body(sim, number, replicas);
    if (model_workload_decode(bytes_of_string(body), &spec, &error) == 0) {
        sim->broken_template = spec.template_hash;
        model_workload_fini(&spec);
    }
    users_put(sim, number, body, replicas);
    mem_free(body);
    (void)sim_run_until(sim, sim->now_ms + prng_below(&prng, DEADLINE_SECONDS * 1000));
    if (sim->options.faults != 0 && sim->options.nodes > 2)
        fault_crash(sim, &sim->nodes[prng_below(&prng, sim->options.nodes)], 20000);
    (void)sim_run_until(sim, sim->now_ms + 3 * DEADLINE_SECONDS * 1000);
    if (sim_await_quiet(sim, "after a rollout that failed") &&
        template_of(sim, number, &after, &replicas) && after != before)
        sim_break(sim, "a failed rollout of %s was not rolled back", sim->workloads[number].key);
}
