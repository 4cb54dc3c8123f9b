/* Tests the table of features: it covers shoal/features.h, and each of its rows has a sample that
 * is rejected beside an older agent, and otherwise keeps such an agent out. */
#include <stdio.h>
#include <string.h>

#include "cluster.h"
#include "records/features.h"

#define POD(spec)       "pods/default/a", "{'apiVersion':'v1','kind':'Pod','spec':{" spec "}}"
#define ANNOTATED(name) "{'metadata':{'annotations':{'" name "':'x'}}}"
#define JOB(spec)       "jobs.batch/default/a", "{'spec':{" spec "}}"
#define BINDING(spec)   "volumebindings.shoal.dev/default/a", "{'spec':{" spec "}}"
#define STORAGE(plural) plural ".storage.k8s.io//a"
#define GATEWAYS        ".gateway.networking.k8s.io/"
#define HUGE            "{'hugepages-2Mi':'2Mi'}"

static const struct sample {
    const char *key, *body;
} samples[] = {
    {POD("'volumes':[{'csi':{'driver':'source.shoal.dev'}}]")},
    {POD("'volumes':[{'csi':{'driver':'a.example'}}]")},
    {"persistentvolumes//a", "{'spec':{'csi':{'driver':'a.example'}}}"},
    {STORAGE("storageclasses"), "{'provisioner':'a.example'}"},
    {STORAGE("csidrivers"), "{}"},
    {STORAGE("csinodes"), "{}"},
    {"csistoragecapacities.storage.k8s.io/default/a", "{}"},
    {STORAGE("volumeattachments"), "{}"},
    {STORAGE("volumeattributesclasses"), "{}"},
    {BINDING("'anywhere':true,'directory':true")},
    {"pods/default/a", ANNOTATED("shoal.dev/copy-files")},
    {"pods/default/a", ANNOTATED("shoal.dev/expand-templates")},
    {"pods/default/a", ANNOTATED("shoal.dev/hostname-template")},
    {POD("'securityContext':{'sysctls':[{'name':'net.core.somaxconn','value':'1'}]}")},
    {POD("'volumes':[{'hostPath':{'path':'/dev/a'},'name':'shoal-device-0'}]")},
    {POD("'resources':{'limits':{'cpu':'1'}}")},
    {"cronjobs.batch/default/a",
     "{'spec':{'jobTemplate':{'spec':{'template':{'spec':{'resources':{}}}}}}}"},
    {"controllerrevisions.apps/default/a",
     "{'data':{'spec':{'template':{'spec':{'resources':{}}}}}}"},
    {"horizontalpodautoscalers.autoscaling/default/a",
     "{'spec':{'metrics':[{'containerResource':{}}]}}"},
    {POD("'securityContext':{'supplementalGroupsPolicy':'Strict'}")},
    {"controllerrevisions.apps/default/a", "{'data':{'a':{'recursiveReadOnly':'Enabled'}}}"},
    {POD("'containers':[{'resources':{'limits':" HUGE "}}]")},
    {"resourcequotas/default/a", "{'spec':{'hard':" HUGE "}}"},
    {"limitranges/default/a", "{'spec':{'limits':[{'max':" HUGE "}]}}"},
    {JOB("'managedBy':'a.example/b'")},
    {JOB("'successPolicy':{'rules':[]}")},
    {"namespaces//a", "{'metadata':{'labels':{'shoal.dev/user-namespaces':'required'}}}"},
    {"services/default/a", "{'spec':{'loadBalancerSourceRanges':['10.0.0.0/8']}}"},
    {"services/default/a", ANNOTATED("service.beta.kubernetes.io/load-balancer-source-ranges")},
    {"services/default/a", ANNOTATED("metallb.io/allow-shared-ip")},
    {"ingresses.networking.k8s.io/default/a", ANNOTATED("nginx.ingress.kubernetes.io/auth-url")},
    {"acmeissuers.shoal.dev//a", "{'spec':{'dns01':{}}}"},
    {"providers.shoal.dev//oidc", "{}"},
    {"custom:GatewayClass" GATEWAYS "/a", "{'spec':{'controllerName':'shoal.dev/gateway'}}"},
    {"custom:Gateway" GATEWAYS "default/a", ANNOTATED("shoal.dev/floating-address")},
};

/* Version 0.2.0 reads these correctly, so they must not prevent a rollback. */
static const struct sample lookalikes[] = {
    {POD("'containers':[{'resources':{'limits':{'cpu':'1'}}}]")},
    {POD("'securityContext':{'sysctls':[{'name':'kernel.shm_rmid_forced','value':'1'}]}")},
    {POD("'volumes':[{'hostPath':{'path':'/a'},'name':'huge'}]")},
    {POD("'containers':[{'args':['\\'csi\\':{\\'driver\\':']}]")},
    {JOB("'managedBy':'kubernetes.io/job-controller'")},
    {"persistentvolumes//a", "{'spec':{'csi':{'driver':'disk.shoal.dev'}}}"},
    {"persistentvolumes//a", "{'spec':{'nfs':{'path':'/'}}}"},
    {BINDING("'anywhere':true")},
    {STORAGE("storageclasses"), "{'provisioner':'kubernetes.io/no-provisioner'}"},
    {"configmaps/default/a", "{'data':{'hugepages-2Mi':'1','shoal.dev/copy-files':''}}"},
    {"services/default/a", ANNOTATED("shoal.dev/floating-address")},
    {"custom:GatewayClass" GATEWAYS "/a", "{'spec':{'controllerName':'a.example/gateway'}}"},
    {"custom:Gateway" GATEWAYS "default/a", "{}"},
};

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *header_path;
static struct cluster c;

static const char *body_of(const struct sample *sample)
{
    static char text[512];
    (void)snprintf(text, sizeof(text), "%s", sample->body);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    return text;
}

static const struct feature *feature_of(const struct sample *sample)
{
    const char *body = body_of(sample);
    return feature_used_by(sample->key, (struct bytes){(const uint8_t *)body, strlen(body)});
}

START_TEST(every_feature_has_a_row)
{
    char line[256], id[64];
    size_t count = 0;
    FILE *file = fopen(header_path, "re");
    ck_assert_ptr_nonnull(file);
    while (fgets(line, sizeof(line), file) != NULL) {
        size_t i = 0;
        if (sscanf(line, "#define %63s", id) != 1 || strstr(id, "CORE_FEATURE_") != id)
            continue;
        while (feature_at(i) != NULL && strcmp(feature_at(i)->id, id) != 0)
            i++;
        ck_assert_msg(feature_at(i) != NULL, "add %s to src/core/step/records/features.c", id);
        ck_assert_uint_le(feature_at(i)->schema, CORE_SCHEMA);
        count++;
    }
    (void)fclose(file);
    ck_assert_uint_gt(count, 0);
}
END_TEST

START_TEST(every_row_has_a_sample)
{
    for (size_t row = 0; feature_at(row) != NULL; row++) {
        size_t i = 0;
        while (i < COUNT(samples) && feature_of(&samples[i]) != feature_at(row))
            i++;
        ck_assert_msg(feature_at(row)->name == NULL || i < COUNT(samples),
                      "add a sample of row %zu, %s", row, feature_at(row)->name);
    }
}
END_TEST

START_TEST(a_lookalike_uses_no_feature)
{
    ck_assert_ptr_null(feature_of(&lookalikes[_i]));
}
END_TEST

static void start_pair(uint16_t second_schema)
{
    cluster_init(&c, 2, 1000);
    c.peers[0].safe_mode = c.peers[1].safe_mode = true; /* The samples are only fragments. */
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

START_TEST(a_sample_is_rejected_beside_an_older_agent)
{
    const struct feature *feature = feature_of(&samples[_i]);
    ck_assert_ptr_nonnull(feature);
    start_pair((uint16_t)(feature->schema - 1));
    cluster_start(&c, 1);
    (void)cluster_agree(&c, 5000);
    const struct response *response = write_sample(&samples[_i]);
    /* What only controllers write is not rejected, because they check the members themselves. */
    if (feature->kind == NULL || feature->kind->writable) {
        ck_assert_int_eq(response->code, ERROR_UNSUPPORTED);
        ck_assert_ptr_nonnull(strstr(response->text, feature->name));
    }
    ck_assert_uint_eq(core_required_schema(c.peers[0].core), 0);
    cluster_fini(&c);
}
END_TEST

START_TEST(a_sample_keeps_an_older_agent_out)
{
    const struct feature *feature = feature_of(&samples[_i]);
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

int main(int argc, char **argv)
{
    header_path = argc > 1 ? argv[1] : "include/shoal/features.h";
    Suite *suite = suite_create("core/step/features");
    TCase *tcase = tcase_create("features");
    tcase_add_test(tcase, every_feature_has_a_row);
    tcase_add_test(tcase, every_row_has_a_sample);
    tcase_add_loop_test(tcase, a_lookalike_uses_no_feature, 0, COUNT(lookalikes));
    tcase_add_loop_test(tcase, a_sample_is_rejected_beside_an_older_agent, 0, COUNT(samples));
    tcase_add_loop_test(tcase, a_sample_keeps_an_older_agent_out, 0, COUNT(samples));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
