/* Tests `shoal admin rollback check`. The cores pretend that the newest schema has added a field.
 */
#include <stdio.h>
#include <string.h>

#include "shoal/features.h"
#include "tests/unit/cli/cluster.h"

#define CHECK "admin rollback check --schema %d"

typeof(core_new) __real_core_new, __wrap_core_new;

struct core *__wrap_core_new(const struct core_config *config, struct instant now)
{
    static const struct core_feature features[] = {
        {CORE_SCHEMA, "host aliases", .text = "\"hostAliases\":"},
        {.schema = 0},
    };
    struct core_config changed = *config;
    changed.features = features;
    return __real_core_new(&changed, now);
}

static void apply_web(bool uses_feature)
{
    APPLY(1,
          WORKLOAD(.replicas = 1,
                   .pod = uses_feature ? "hostAliases: [{ip: 10.0.0.1, hostnames: [a]}]," : NULL));
    cluster_run(5000);
}

START_TEST(an_earlier_revision_prevents_a_rollback_until_it_is_deleted)
{
    apply_web(false);
    EXPECT_MATCH(SHOAL(2, CHECK, CORE_SCHEMA - 1), "^No object prevents");
    apply_web(true);
    EXPECT_MATCH(shoal_exits(1, 2, NULL, CHECK, CORE_SCHEMA - 1),
                 "default +deployments.apps/web +host aliases");
    EXPECT_MATCH(SHOAL(2, CHECK, CORE_SCHEMA), "^No object prevents");
    apply_web(false);
    const char *report = shoal_exits(1, 2, NULL, CHECK, CORE_SCHEMA - 1);
    EXPECT_MATCH(report, "cannot read 1 object;");
    EXPECT_MATCH(report, "default +replicasets.apps/web-[a-z0-9]+ +host aliases");
    char object[64] = "";
    ck_assert_int_eq(sscanf(strstr(report, "replicasets"), "%63s", object), 1);
    SHOAL(1, "delete %s", object);
    cluster_run(1000);
    for (int n = 1; n <= NODES; n++) {
        EXPECT_MATCH(SHOAL(n, CHECK, CORE_SCHEMA - 1), "^No object prevents");
        ck_assert_uint_eq(core_required_schema(nodes[n].rig.core), 0);
    }
}
END_TEST

START_TEST(the_schema_must_be_a_number)
{
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "admin rollback check --schema 0.4.0"),
                 "must be a number");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, CHECK, 65536 + CORE_SCHEMA), "must be a number");
    SHOAL(1, "admin rollback check");
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("rollback");
    tcase_add_test(tcase, an_earlier_revision_prevents_a_rollback_until_it_is_deleted);
    tcase_add_test(tcase, the_schema_must_be_a_number);
    return cluster_main("cli/cluster_rollback", tcase);
}
