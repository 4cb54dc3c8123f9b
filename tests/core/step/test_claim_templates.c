/* Tests the creation and retention of a StatefulSet's PersistentVolumeClaims. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "cluster.h"

#define SET       "statefulsets.apps/default/db"
#define CLAIM(of) "persistentvolumeclaims/default/data-" of

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, 3, 1000);
    for (size_t i = 0; i < 3; i++)
        cluster_start(&c, i);
    (void)cluster_agree(&c, 10000);
    cluster_run(&c, 1000);
}

static void teardown(void)
{
    cluster_fini(&c);
}

static void put(size_t peer, const char *key, const char *body)
{
    (void)cluster_write(&c, peer, CORE_APPLY, key, body, CORE_ACK_LOCAL, 0);
}

static void delete (size_t peer, const char *key)
{
    (void)cluster_write(&c, peer, CORE_DELETE, key, "", CORE_ACK_LOCAL, 0);
}

/* No node is named "none", so the StatefulSet gets no pods. */
static void put_named_set(size_t peer, const char *namespace_name, const char *name,
                          const char *volume, unsigned replicas, const char *retention)
{
    char key[256], body[1024];
    (void)snprintf(key, sizeof(key), "statefulsets.apps/%s/%s", namespace_name, name);
    (void)snprintf(
        body, sizeof(body),
        "{\"apiVersion\":\"apps/v1\",\"kind\":\"StatefulSet\",\"metadata\":{\"name\":\"%s\","
        "\"namespace\":\"%s\"},\"spec\":{\"persistentVolumeClaimRetentionPolicy\":{%s},"
        "\"replicas\":%u,\"selector\":{\"matchLabels\":{\"app\":\"db\"}},\"template\":{"
        "\"metadata\":{\"labels\":{\"app\":\"db\"}},\"spec\":{\"containers\":[{\"image\":\"db\","
        "\"name\":\"main\"}],\"nodeSelector\":{\"kubernetes.io/hostname\":\"none\"}}},"
        "\"volumeClaimTemplates\":[{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\","
        "\"metadata\":{\"name\":\"%s\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"
        "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}}}}]}}",
        name, namespace_name, retention, replicas, volume);
    put(peer, key, body);
}

static void put_set(size_t peer, unsigned replicas, const char *retention)
{
    put_named_set(peer, "default", "db", "data", replicas, retention);
}

static bool note(void *context, const struct core_object *object)
{
    char *names = context;
    (void)strcat(names, strrchr(object->key, '/') + strlen("/data-"));
    (void)strcat(names, " ");
    return true;
}

static void expect_claims(const char *expected)
{
    cluster_run(&c, 6000);
    for (size_t i = 0; i < 3; i++) {
        char names[256] = "";
        core_each_object(c.peers[i].core, "persistentvolumeclaims/", note, names);
        ck_assert_str_eq(names, expected);
    }
}

static void uid_of(const char *key, uint8_t ret_uid[static 16])
{
    struct core_object object;
    ck_assert(core_object(c.peers[1].core, key, &object));
    memcpy(ret_uid, object.uid, 16);
}

START_TEST(claims_outlive_replicas_and_their_statefulset)
{
    uint8_t first[16], later[16];
    put_set(0, 2, "");
    expect_claims("db-0 db-1 ");
    uid_of(CLAIM("db-0"), first);
    put_set(1, 1, "");
    expect_claims("db-0 db-1 ");
    delete (2, SET);
    expect_claims("db-0 db-1 ");
    put_set(2, 3, "");
    expect_claims("db-0 db-1 db-2 ");
    uid_of(CLAIM("db-0"), later);
    ck_assert_mem_eq(first, later, sizeof(first));
    delete (0, CLAIM("db-0")); /* The replica gets a new, empty claim. */
    expect_claims("db-0 db-1 db-2 ");
    uid_of(CLAIM("db-0"), later);
    ck_assert_mem_ne(first, later, sizeof(first));
}
END_TEST

START_TEST(when_deleted_policy_deletes_claims)
{
    put_set(0, 2, "\"whenDeleted\":\"Delete\"");
    expect_claims("db-0 db-1 ");
    put_set(1, 1, "\"whenDeleted\":\"Delete\"");
    expect_claims("db-0 db-1 ");
    delete (2, SET);
    expect_claims("");
    put_set(0, 1, "\"whenDeleted\":\"Delete\"");
    expect_claims("db-0 ");
    put_set(0, 1, "\"whenDeleted\":\"Retain\""); /* The policy changes back. */
    expect_claims("db-0 ");
    delete (0, SET);
    expect_claims("db-0 ");
}
END_TEST

START_TEST(when_scaled_policy_deletes_claims)
{
    put(0, CLAIM("db-7"), "{\"metadata\":{\"name\":\"data-db-7\",\"namespace\":\"default\"}}");
    put_set(0, 3, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-1 db-2 db-7 ");
    put_set(2, 1, "\"whenScaled\":\"Delete\"");
    expect_claims("db-0 db-7 "); /* The StatefulSet did not create that claim. */
    delete (1, SET);
    expect_claims("db-0 db-7 ");
}
END_TEST

/* Claims are created immediately, even if the StatefulSet's timestamp is in the future. */
START_TEST(a_clock_that_was_ahead_delays_no_claims)
{
    c.peers[0].wall_ahead_ms = 600000;
    put_set(0, 2, "");
    c.peers[0].wall_ahead_ms = 0;
    expect_claims("db-0 db-1 ");
}
END_TEST

START_TEST(user_created_claims_are_kept)
{
    uint8_t first[16], later[16];
    put(1, CLAIM("db-0"), "{\"metadata\":{\"name\":\"data-db-0\",\"namespace\":\"default\"}}");
    put_set(1, 1, "");
    uid_of(CLAIM("db-0"), first);
    expect_claims("db-0 ");
    uid_of(CLAIM("db-0"), later);
    ck_assert_mem_eq(first, later, sizeof(first));
}
END_TEST

/* Wagner's generalized birthday attack finds such names in seconds. */
#define FORGED_VOLUME "aaaakjoaaaauohaaaaaqmcoaaaaomcbaaaarkkpaaaazkfcaaaaraaa"
#define FORGED_SET    "aaaaaaaaaaaamgeaaaazlgaaaaaoaaaaaaaaaaaaaa"

/* The UID names the volume, so equal UIDs would share their data. */
START_TEST(keys_with_the_same_hash_get_different_uids)
{
    const char *own = CLAIM("db-0");
    const char *forged = "persistentvolumeclaims/evil/" FORGED_VOLUME "-" FORGED_SET "-0";
    uint8_t own_uid[16], forged_uid[16];
    ck_assert_uint_eq(hash64(own, strlen(own), 0), hash64(forged, strlen(forged), 0));
    put_set(0, 1, "");
    cluster_run(&c, 6000);
    put_named_set(0, "evil", FORGED_SET, FORGED_VOLUME, 1, "");
    cluster_run(&c, 6000);
    uid_of(own, own_uid);
    uid_of(forged, forged_uid);
    ck_assert_mem_ne(own_uid, forged_uid, sizeof(own_uid));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/claim_templates");
    TCase *tcase = tcase_create("claim templates");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, claims_outlive_replicas_and_their_statefulset);
    tcase_add_test(tcase, when_deleted_policy_deletes_claims);
    tcase_add_test(tcase, when_scaled_policy_deletes_claims);
    tcase_add_test(tcase, a_clock_that_was_ahead_delays_no_claims);
    tcase_add_test(tcase, user_created_claims_are_kept);
    tcase_add_test(tcase, keys_with_the_same_hash_get_different_uids);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
