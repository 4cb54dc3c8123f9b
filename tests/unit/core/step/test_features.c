/* Tests feature gates with a table of invented features. An object that uses one is rejected beside
 * an older agent, and otherwise keeps such an agent out. */
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "model/encoding/json_search.h"
#include "shoal/features.h"
#include "tests/unit/core/step/cluster.h"

static bool is_turbo(struct bytes body)
{
    return model_json_contains(body, "\"turbo\"", 1);
}

static const struct core_feature features[] = {
    {CORE_SCHEMA, "a new kind", .kind = &model_kind_csidriver},
    {CORE_SCHEMA, "a new field", &model_kind_service, .text = "\"color\":"},
    {CORE_SCHEMA, "a new key", .prefix = "configmaps/default/new-"},
    {CORE_SCHEMA, "a new pod setting", .text = "\"schedulerName\":", .confirms = is_turbo},
    {CORE_SCHEMA - 1, "an earlier field", &model_kind_service, .text = "\"shape\":"},
    {.schema = 0},
};

#define SPEC(scheduler) "{'spec':{'schedulerName':'" scheduler "'}}"

static const struct sample {
    const char *key, *body;
    const struct core_feature *feature;
} samples[] = {
    {"csidrivers.storage.k8s.io//a", "{}", &features[0]},
    {"services/default/a", "{'spec':{'color':1}}", &features[1]},
    {"services/default/a", "{'spec':{'color':1,'shape':1}}", &features[1]},
    {"configmaps/default/new-a", "{}", &features[2]},
    {"pods/default/a", SPEC("turbo"), &features[3]},
    {"controllerrevisions.apps/default/a", "{'data':" SPEC("turbo") "}", &features[3]},
    {"services/default/a", "{'spec':{'shape':1}}", &features[4]},
};

/* These must not prevent a rollback. */
static const struct sample lookalikes[] = {
    {"services/default/a", "{'spec':{'type':'color'}}", NULL},
    {"configmaps/default/a", "{'data':{'color':'1','schedulerName':'turbo'}}", NULL},
    {"pods/default/a", SPEC("plain"), NULL},
};

static struct cluster c;

static const char *body_of(const struct sample *sample)
{
    static char text[512];
    TEXT_COPY(text, sample->body);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    return text;
}

static void start_pair(uint16_t second_schema)
{
    cluster_init(&c, 2, 1000);
    c.peers[0].safe_mode = c.peers[1].safe_mode = true; /* The samples are only fragments. */
    c.features = features;
    c.peers[1].schema = second_schema;
    cluster_start(&c, 0);
}

static const struct response *write_sample(const struct sample *sample)
{
    const uint64_t request =
        cluster_write(&c, 0, CORE_APPLY, sample->key, body_of(sample), CORE_ACK_LOCAL, 0);
    cluster_run(&c, 100);
    ck_assert_ptr_nonnull(cluster_response(&c, request));
    return cluster_response(&c, request);
}

START_TEST(a_lookalike_uses_no_feature)
{
    start_pair(CORE_SCHEMA);
    ck_assert_int_eq(write_sample(&lookalikes[_i])->code, ERROR_NONE);
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), 0);
    cluster_fini(&c);
}
END_TEST

START_TEST(a_sample_is_rejected_beside_an_older_agent)
{
    const struct core_feature *feature = samples[_i].feature;
    start_pair((uint16_t)(feature->schema - 1));
    cluster_start(&c, 1);
    cluster_agree(&c, 5000);
    const struct response *response = write_sample(&samples[_i]);
    ck_assert_int_eq(response->code, ERROR_UNSUPPORTED);
    ck_assert_ptr_nonnull(strstr(response->text, feature->name));
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), 0);
    cluster_fini(&c);
}
END_TEST

START_TEST(a_sample_keeps_an_older_agent_out)
{
    const struct core_feature *feature = samples[_i].feature;
    struct core_member member;
    start_pair((uint16_t)(feature->schema - 1));
    ck_assert_int_eq(write_sample(&samples[_i])->code, ERROR_NONE);
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), feature->schema);
    cluster_start(&c, 1);
    cluster_run(&c, 500);
    ck_assert(!core_member(c.peers[0].core, c.peers[1].node, &member));
    ck_assert(!cluster_has(&c, 1, samples[_i].key));
    cluster_fini(&c);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/features");
    TCase *tcase = tcase_create("features");
    tcase_add_loop_test(tcase, a_lookalike_uses_no_feature, 0, ARRAY_LENGTH(lookalikes));
    tcase_add_loop_test(tcase, a_sample_is_rejected_beside_an_older_agent, 0,
                        ARRAY_LENGTH(samples));
    tcase_add_loop_test(tcase, a_sample_keeps_an_older_agent_out, 0, ARRAY_LENGTH(samples));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
