/* Tests that PersistentVolumeClaims on a storage server do not pin pods to a node. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text.h"
#include "model/object/finalizers.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS 3

static struct cluster c;
static const char *namespace_name; /* Namespace of the claims and workloads that tests write. */

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    namespace_name = "default";
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void put(const char *key, const char *body)
{
    cluster_write(&c, 0, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
}

/* Creates a claim on a storage server if `remote` is set, and on a node's disk otherwise. */
static void put_claim(const char *name, bool remote)
{
    char key[128], body[512];
    TEXT_FORMAT(key, "persistentvolumeclaims/%s/%s", namespace_name, name);
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{"
                "\"name\":\"%s\",\"namespace\":\"%s\"},\"spec\":{\"accessModes\":["
                "\"ReadWriteMany\"],\"resources\":{\"requests\":{\"storage\":\"1Mi\"}},"
                "\"storageClassName\":\"shared\"}}",
                name, namespace_name);
    if (remote)
        put("persistentvolumes//files",
            "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolume\",\"metadata\":{\"name\":\"files\"}"
            ",\"spec\":{\"accessModes\":[\"ReadWriteMany\"],\"capacity\":{\"storage\":\"1Mi\"},"
            "\"nfs\":{\"path\":\"/files\",\"server\":\"files\"},\"storageClassName\":\"shared\"}}");
    put(key, body);
    cluster_run(&c, 500);
}

static void put_workload(const char *kind, const char *key, const char *rest)
{
    char body[1024];
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"apps/v1\",\"kind\":\"%s\",\"metadata\":{\"name\":\"w\","
                "\"namespace\":\"%s\"},\"spec\":{%s\"selector\":{\"matchLabels\":{"
                "\"app\":\"w\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\"}},"
                "\"spec\":{\"containers\":[{\"image\":\"w\",\"name\":\"main\"}]," NO_WAIT
                ",\"volumes\":[{"
                "\"name\":\"data\",\"persistentVolumeClaim\":{\"claimName\":\"data-w-0\"}}]}}}}",
                kind, namespace_name, rest);
    put(key, body);
}

static size_t peers_with_pods(void)
{
    size_t count = 0;
    for (size_t i = 0; i < PEERS; i++)
        count += c.peers[i].pods_started > c.peers[i].pods_stopped;
    return count;
}

START_TEST(pods_run_on_all_nodes)
{
    bool remote = _i == 1;
    put_claim("data-w-0", remote);
    put_workload("Deployment", "deployments.apps/default/w", "\"replicas\":3,");
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_pods(), remote ? PEERS : 1);
}
END_TEST

/* Only a lease prevents a second pod of the same name from starting on another node that reaches
 * the server. */
START_TEST(a_stable_name_needs_a_lease)
{
    bool remote = _i == 1;
    size_t holder = 0;
    put_claim("data-w-0", remote);
    put_workload("StatefulSet", "statefulsets.apps/default/w", "\"replicas\":1,");
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_pods(), 1);
    while (c.peers[holder].pods_started == 0)
        holder++;
    for (size_t i = 0; i < PEERS; i++)
        if (i != holder)
            cluster_cut(&c, holder, i, true);
    cluster_run(&c, 30000);
    ck_assert_uint_eq(c.peers[holder].pods_stopped, remote);
    ck_assert_uint_eq(peers_with_pods(), 1);
}
END_TEST

START_TEST(a_used_volume_stays_in_its_namespace)
{
    char key[64];
    bool same = _i == 1;
    put_claim("data-w-0", true);
    put_workload("Deployment", "deployments.apps/default/w", "\"replicas\":1,");
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_pods(), 1);
    cluster_write(&c, 0, CORE_DELETE, "deployments.apps/default/w", "", CORE_ACK_LOCAL, 0);
    cluster_write(&c, 0, CORE_DELETE, "persistentvolumeclaims/default/data-w-0", "", CORE_ACK_LOCAL,
                  0);
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_pods(), 0);
    namespace_name = same ? "default" : "other";
    TEXT_FORMAT(key, "deployments.apps/%s/w", namespace_name);
    put_claim("data-w-0", false);
    put_workload("Deployment", key, "\"replicas\":1,");
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_pods(), same);
}
END_TEST

#define CLAIM "persistentvolumeclaims/default/data-w-0"

static size_t peers_with_claim(void)
{
    size_t count = 0;
    for (size_t i = 0; i < PEERS; i++)
        count += cluster_has(&c, i, CLAIM);
    return count;
}

static size_t pods_started(void)
{
    size_t count = 0;
    for (size_t i = 0; i < PEERS; i++)
        count += c.peers[i].pods_started;
    return count;
}

START_TEST(a_deleted_claim_stays_until_its_pod_stops_and_gets_no_other)
{
    static const char key[] = "deployments.apps/default/w";
    put_claim("data-w-0", _i == 1);
    put_workload("Deployment", key, "\"replicas\":1,");
    cluster_run(&c, 8000);
    cluster_write(&c, 1, CORE_DELETE, CLAIM, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 2000);
    put_workload("Deployment", key, "\"replicas\":2,");
    cluster_run(&c, 20000);
    ck_assert_uint_eq(peers_with_claim(), PEERS);
    ck_assert_uint_eq(pods_started(), 1);
    ck_assert_uint_eq(peers_with_pods(), 1);
    put_workload("Deployment", key, "\"replicas\":0,");
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_claim(), 0);
}
END_TEST

/* The search for users skips workloads whose current version does not name the PVC. */
START_TEST(a_claim_is_kept_for_a_pod_whose_workload_does_not_name_it)
{
    static const char key[] = "statefulsets.apps/default/w";
    put_claim("data-w-0", false);
    put(key, "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"w\","
             "\"namespace\":\"default\"},\"spec\":{\"replicas\":1,\"selector\":{\"matchLabels\":{"
             "\"app\":\"w\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\"}},\"spec\":{"
             "\"containers\":[{\"image\":\"w\",\"name\":\"main\"}]}},\"volumeClaimTemplates\":[{"
             "\"metadata\":{\"name\":\"data\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
             "\"resources\":{\"requests\":{\"storage\":\"1Mi\"}}}}]}}");
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_pods(), 1);
    cluster_write(&c, 1, CORE_DELETE, CLAIM, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
    for (size_t i = 0; i < PEERS; i++) {
        struct store_object claim = existing_object(c.peers[i].core, CLAIM);
        ck_assert(model_deletion_of(claim.body).protects);
    }
}
END_TEST

/* A StatefulSet that does not replace its pod when `version` changes. */
static void put_version(int version, const char *claim)
{
    char body[1024];
    TEXT_FORMAT(
        body,
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"w\","
        "\"namespace\":\"default\"},\"spec\":{\"replicas\":1,\"selector\":{\"matchLabels\":{"
        "\"app\":\"w\"}},\"template\":{\"metadata\":{\"labels\":{\"app\":\"w\"}},\"spec\":{"
        "\"containers\":[{\"image\":\"w:%d\",\"name\":\"main\"}],\"volumes\":[{\"name\":"
        "\"data\",\"persistentVolumeClaim\":{\"claimName\":\"%s\"}}]}},"
        "\"updateStrategy\":{\"type\":\"OnDelete\"}}}",
        version, claim);
    put("statefulsets.apps/default/w", body);
}

START_TEST(a_claim_is_kept_for_a_pod_whose_template_has_left_the_history)
{
    put_claim("data-w-0", _i == 1);
    put_version(0, "data-w-0");
    cluster_run(&c, 8000);
    for (int version = 1; version <= 12; version++) {
        put_version(version, "other");
        cluster_run(&c, 100);
    }
    cluster_write(&c, 1, CORE_DELETE, CLAIM, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 5000);
    ck_assert(peers_with_pods() == 1 && pods_started() == 1);
    ck_assert_uint_eq(peers_with_claim(), PEERS);
    cluster_write(&c, 0, CORE_DELETE, "statefulsets.apps/default/w", "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 8000);
    ck_assert_uint_eq(peers_with_claim(), 0);
}
END_TEST

START_TEST(an_isolated_node_does_not_release_a_claim)
{
    size_t isolated = 0;
    put_claim("data-w-0", false);
    put_workload("Deployment", "deployments.apps/default/w", "\"replicas\":1,");
    cluster_run(&c, 8000);
    cluster_write(&c, 1, CORE_DELETE, CLAIM, "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 2000);
    while (c.peers[isolated].pods_started > 0)
        isolated++;
    for (size_t i = 1; i < PEERS; i++)
        cluster_cut(&c, isolated, (isolated + i) % PEERS, true);
    cluster_run(&c, 60000);
    ck_assert_uint_eq(peers_with_claim(), PEERS);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/remote_volumes");
    TCase *tcase = tcase_create("all");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, pods_run_on_all_nodes, 0, 2);
    tcase_add_loop_test(tcase, a_stable_name_needs_a_lease, 0, 2);
    tcase_add_loop_test(tcase, a_used_volume_stays_in_its_namespace, 0, 2);
    tcase_add_loop_test(tcase, a_deleted_claim_stays_until_its_pod_stops_and_gets_no_other, 0, 2);
    tcase_add_test(tcase, a_claim_is_kept_for_a_pod_whose_workload_does_not_name_it);
    tcase_add_loop_test(tcase, a_claim_is_kept_for_a_pod_whose_template_has_left_the_history, 0, 2);
    tcase_add_test(tcase, an_isolated_node_does_not_release_a_claim);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
