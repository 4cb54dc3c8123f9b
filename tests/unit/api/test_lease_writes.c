/* Tests that the list of a Lease's writes never gives a wrong verdict on a write. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "src/api/leases/lease_writes.h"

static uint32_t last_id;

static void add_writes(char writes[static LEASE_WRITES_BYTES], struct prng *prng,
                       uint64_t first_node, uint64_t nodes_count)
{
    char next[LEASE_WRITES_BYTES];
    for (uint64_t i = prng_between(prng, 1, 80); i > 0; i--) {
        lease_writes_add(writes, first_node + prng_below(prng, nodes_count), ++last_id, next);
        memcpy(writes, next, sizeof(next));
    }
}

/* Node 0 proposes a write, which wins or loses, and other writes follow. */
START_TEST(a_verdict_is_never_wrong)
{
    for (uint64_t seed = 0; seed < 600; seed++) {
        struct prng prng;
        char base[LEASE_WRITES_BYTES] = "", proposed[LEASE_WRITES_BYTES],
             current[LEASE_WRITES_BYTES];
        prng_seed(&prng, seed);
        uint64_t nodes_count = prng_between(&prng, 1, 2 * LEASE_WRITES_MAX);
        bool wins = seed % 2 == 0, waits = seed % 3 == 0;
        if (seed % 5 != 0)
            add_writes(base, &prng, 0, nodes_count);
        lease_writes_add(base, 0, ++last_id, proposed);
        memcpy(current, wins ? proposed : base, sizeof(current));
        add_writes(current, &prng, waits, nodes_count);
        enum lease_fate fate = lease_writes_fate(base, proposed, current);
        ck_assert_int_ne(fate, wins ? LEASE_WRITE_LOST : LEASE_WRITE_APPLIED);
        /* However often the other nodes write, a node that waits for its outcome learns it. */
        if (waits && nodes_count < LEASE_WRITES_MAX - 1)
            ck_assert_int_ne(fate, LEASE_WRITE_UNKNOWN);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("api/lease_writes");
    TCase *tcase = tcase_create("lease_writes");
    tcase_set_timeout(tcase, 60);
    tcase_add_test(tcase, a_verdict_is_never_wrong);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
