/* Tests evictions while the usage changes between two readings. Only memory_pressure.c and
 * eviction_order.c are real. */
#include <check.h>
#include <string.h>

#include "src/node/runtime/metrics/memory_usage.h"
#include "src/node/runtime/runtime_internal.h"

#define MIB ((uint64_t)1 << 20)

static struct runtime node = {.memory_threshold_bytes = 100 * MIB, .pods_count = 2};
static struct managed_pod dying = {.runtime = &node, .spec.id = "dying", .stage = POD_CLEAR};
static struct managed_pod other = {.runtime = &node, .spec.id = "other", .stage = POD_UP};
static uint64_t free_bytes = 10 * MIB, dying_bytes;
static const struct managed_pod *victim;

static int compare_ids(const struct managed_pod *a, const struct managed_pod *b)
{
    return strcmp(a->spec.id, b->spec.id);
}

RB_GENERATE(pod_tree, managed_pod, by_id, compare_ids)

/* The dying pod frees its memory just before it is measured. */
uint64_t memory_usage_unreclaimable_bytes(const char *name)
{
    if (strstr(name, dying.spec.id) == NULL)
        return 500 * MIB;
    free_bytes += dying_bytes;
    return 0;
}

uint64_t memory_usage_host_available_bytes(void)
{
    return free_bytes;
}

uint64_t memory_usage_available_bytes(const char *name)
{
    return UINT64_MAX;
}

struct managed_pod *runtime_find(const struct runtime *runtime, const char *id)
{
    return id == other.spec.id ? &other : &dying;
}

bool managed_pod_is_terminating(const struct managed_pod *pod)
{
    return pod == &dying;
}

void managed_pod_evict(struct managed_pod *pod, enum cause cause, const char *why)
{
    victim = pod;
}

void managed_pod_cut_grace(struct managed_pod *pod)
{
    victim = pod;
}

void worker_post(struct worker *worker, struct worker_job *job)
{
    job->run(job);
    job->done(job, false);
}

void deadline_set(struct deadlines *deadlines, struct deadline *deadline, uint64_t delay_ms)
{
}

START_TEST(a_second_pod_is_evicted_only_if_the_first_frees_too_little)
{
    dying_bytes = (_i == 0 ? 90 : 89) * MIB;
    RB_INSERT(pod_tree, &node.pods, &dying);
    RB_INSERT(pod_tree, &node.pods, &other);
    memory_pressure_on_timer(&node);
    ck_assert_ptr_eq(victim, _i == 0 ? NULL : &other);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/runtime/memory_pressure");
    TCase *tcase = tcase_create("memory_pressure");
    tcase_add_loop_test(tcase, a_second_pod_is_evicted_only_if_the_first_frees_too_little, 0, 2);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
