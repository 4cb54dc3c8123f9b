/* Tests that a PersistentVolumeClaim that is created twice keeps its volume (docs/adr/0062). */
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS    6
#define CLAIM    "persistentvolumeclaims/default/data"
#define WORKLOAD "deployments.apps/default/db"

static struct cluster c;
static bool describes_volume; /* The manifest includes a PersistentVolume that the claim names. */

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
    describes_volume = false;
    for (size_t i = 0; i < PEERS; i++)
        cluster_start(&c, i);
    cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void put(size_t peer, const char *key, const char *body)
{
    cluster_write(&c, peer, body[0] != '\0' ? CORE_APPLY : CORE_DELETE, key, body, CORE_ACK_LOCAL,
                  0);
}

static void apply_claim(size_t peer)
{
    char body[512];
    if (describes_volume)
        put(peer, "persistentvolumes//disk",
            "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolume\",\"metadata\":{\"name\":\"disk\"},"
            "\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],\"capacity\":{\"storage\":\"1Mi\"},"
            "\"hostPath\":{\"path\":\"/disk\"}}}");
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{"
                "\"name\":\"data\",\"namespace\":\"default\"},\"spec\":{\"accessModes\":["
                "\"ReadWriteOnce\"],\"resources\":{\"requests\":{\"storage\":\"1Mi\"}}%s}}",
                describes_volume ? ",\"volumeName\":\"disk\"" : "");
    put(peer, CLAIM, body);
}

static void apply(size_t peer)
{
    apply_claim(peer);
    put(peer, WORKLOAD,
        "{\"apiVersion\":\"apps/"
        "v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":\"db\",\"namespace\":\"default\"},"
        "\"spec\":{\"replicas\":1,\"selector\":{\"matchLabels\":{\"app\":\"db\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"db\"}},\"spec\":{\"containers\":[{\"image\":\"db\","
        "\"name\":\"main\"}],\"volumes\":[{\"name\":\"data\",\"persistentVolumeClaim\":{"
        "\"claimName\":\"data\"}}]}}}}");
}

static void isolate(size_t peer, bool cut)
{
    for (size_t i = 0; i < PEERS; i++)
        if (i != peer)
            cluster_cut(&c, peer, i, cut);
}

static struct model_binding binding_at(size_t peer)
{
    struct model_binding binding;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    const struct store_object *claim = core_get(c.peers[peer].core, CLAIM);
    ck_assert(claim != NULL && model_binding_key(CLAIM, claim->uid, key));
    struct store_object object = existing_object(c.peers[peer].core, key);
    ck_assert(MODEL_BINDING_OF(&object, &binding));
    return binding;
}

static void expect_only(const struct model_binding *wanted)
{
    char uid[MODEL_UID_TEXT_BYTES];
    model_uid_format(wanted->claim_uid, uid);
    for (size_t i = 0; i < PEERS; i++) {
        const struct model_binding binding = binding_at(i);
        size_t bindings_count = 0;
        ck_assert_mem_eq(binding.claim_uid, wanted->claim_uid, sizeof(binding.claim_uid));
        CORE_OBJECTS_FOREACH (object, c.peers[i].core, "volumebindings") {
            ck_assert_str_eq(KUBE_OF(volume_binding, object)->spec->volume, wanted->volume);
            /* The claim's own reservation exists if it was made before the pod bound the claim. */
            bindings_count += !string_equal(strrchr(object->key, '/') + 1, uid);
        }
        ck_assert_uint_eq(bindings_count, 1);
    }
}

/* Peer 0 is the only voter. With five duplicates the store drops the claim that has the volume. */
START_TEST(the_bound_claim_wins_after_a_partition)
{
    size_t duplicates_count = _i % 2 == 0 ? 1 : PEERS - 1;
    describes_volume = _i >= 2;
    for (size_t i = 1; i < PEERS; i++)
        isolate(i, true);
    apply(0);
    cluster_run(&c, 15000);
    const struct model_binding first = binding_at(0);
    for (size_t i = 1; i <= duplicates_count; i++)
        apply_claim(i);
    for (size_t i = 1; i < PEERS; i++)
        isolate(i, false);
    cluster_agree(&c, 60000);
    cluster_run(&c, 8000);
    expect_only(&first);
    ck_assert_uint_eq(c.peers[0].pods_stopped, 0);
}
END_TEST

START_TEST(a_recreated_claim_gets_a_new_volume)
{
    describes_volume = _i == 1;
    for (size_t i = 0; i < PEERS; i++)
        apply(i);
    cluster_run(&c, 15000);
    const struct model_binding first = binding_at(0);
    expect_only(&first);
    put(1, WORKLOAD, "");
    put(1, CLAIM, "");
    for (int i = 0; i < 500 && core_get(c.peers[1].core, CLAIM) != NULL; i++)
        cluster_run(&c, 10); /* The PVC stays until its pod has stopped. */
    apply(1);
    cluster_run(&c, 8000);
    const struct model_binding second = binding_at(0);
    ck_assert_mem_ne(first.claim_uid, second.claim_uid, sizeof(first.claim_uid));
    expect_only(&second);
}
END_TEST

/* The claim arrives before the namespace that it was created in. */
START_TEST(a_claim_is_not_deleted_before_its_namespace_arrives)
{
    put(0, "namespaces//default", "{\"metadata\":{\"name\":\"default\"}}");
    put(0, "namespaces//default", "");
    cluster_run(&c, 1000);
    apply_claim(0);
    cluster_run(&c, 10000);
    ck_assert(cluster_has(&c, 0, CLAIM));
}
END_TEST

/* A change to Retain must have time to arrive, however long ago the PVC was marked. */
START_TEST(a_volume_is_reclaimed_with_a_delay_after_the_last_finalizer)
{
    char volume[MODEL_KEY_TEXT_BYTES_MAX] = "";
    apply(0);
    cluster_run(&c, 15000);
    CORE_OBJECTS_FOREACH (object, c.peers[0].core, "persistentvolumes/") {
        snprintf(volume, MODEL_KEY_TEXT_BYTES_MAX, "%s", object->key);
        break;
    }
    put(0, WORKLOAD, "");
    put(0, CLAIM, "{\"metadata\":{\"finalizers\":[\"a.example/b\"]}}");
    put(0, CLAIM, "");
    cluster_run(&c, 30000);
    put(0, CLAIM, "{\"metadata\":{}}");
    cluster_run(&c, 1500);
    ck_assert(!cluster_has(&c, 0, CLAIM) && cluster_has(&c, 0, volume));
    cluster_run(&c, 15000);
    ck_assert(!cluster_has(&c, 0, volume));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/duplicates");
    TCase *tcase = tcase_create("duplicates");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_loop_test(tcase, the_bound_claim_wins_after_a_partition, 0, 4);
    tcase_add_loop_test(tcase, a_recreated_claim_gets_a_new_volume, 0, 2);
    tcase_add_test(tcase, a_claim_is_not_deleted_before_its_namespace_arrives);
    tcase_add_test(tcase, a_volume_is_reclaimed_with_a_delay_after_the_last_finalizer);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
