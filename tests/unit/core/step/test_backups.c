/* Tests which node runs an off-site backup, and where a volume may be restored. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "shoal/features.h"
#include "shoal/volume_moves.h"
#include "src/features/backups/core/backups.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define PEERS 3
#define PVC   "persistentvolumeclaims/default/"

#define ADOPTING    "\"shoal.dev/adopting\":\"true\""
#define MOUNT(name) "{\"name\":\"" name "\",\"persistentVolumeClaim\":{\"claimName\":\"" name "\"}}"
#define POD_SPEC(rest, volumes)                                                                    \
    "\"spec\":{\"containers\":[{\"image\":\"w\",\"name\":\"main\"}]," rest "\"volumes\":[" volumes \
    "]}"

static struct cluster c;

static void setup(void)
{
    cluster_init(&c, PEERS, 1000);
    c.pods_run = true;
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
    cluster_run(&c, 2000);
}

static void put_claim(const char *name, const char *annotations)
{
    char key[128], body[512];
    TEXT_FORMAT(key, PVC "%s", name);
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{"
                "\"annotations\":{%s},\"name\":\"%s\",\"namespace\":\"default\"},\"spec\":{"
                "\"accessModes\":[\"ReadWriteOnce\"],\"resources\":{\"requests\":{"
                "\"storage\":\"1Mi\"}}}}",
                annotations, name);
    put(key, body);
}

static void put_deployment(const char *name, const char *pod_spec)
{
    char key[128], body[1024];
    TEXT_FORMAT(key, "deployments.apps/default/%s", name);
    TEXT_FORMAT(body,
                "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\",\"metadata\":{\"name\":"
                "\"%s\",\"namespace\":\"default\"},\"spec\":{\"replicas\":1,\"selector\":{"
                "\"matchLabels\":{\"app\":\"w\"}},\"template\":{\"metadata\":{\"labels\":{"
                "\"app\":\"w\"}},%s}}}",
                name, pod_spec);
    put(key, body);
}

static bool find_volume(size_t peer, const char *key, struct core_backup *ret_backup)
{
    const struct store_object *pvc = core_get(c.peers[peer].core, key);
    return pvc != NULL && core_backup_of_volume(c.peers[peer].core, pvc, ret_backup);
}

/* Returns the only running peer that considers the objects its own task. */
static size_t find_coordinator(void)
{
    size_t found = PEERS;
    for (size_t i = 0; i < PEERS; i++) {
        struct core_backup backup;
        if (c.peers[i].core == NULL)
            continue;
        core_backup_of_cluster(c.peers[i].core, &backup);
        if (backup.node != c.peers[i].node)
            continue;
        ck_assert_uint_eq(found, PEERS);
        found = i;
    }
    ck_assert_uint_lt(found, PEERS);
    return found;
}

static size_t count_suitable(const char *key, const char *expected_reason)
{
    size_t count = 0;
    for (size_t i = 0; i < PEERS; i++) {
        struct buf why = BUF_INIT;
        if (core_pvc_can_bind(c.peers[0].core, key, c.peers[i].node, &why))
            count++;
        else
            ck_assert_msg(strstr(buf_text(&why), expected_reason) != NULL, "%s", buf_text(&why));
        buf_fini(&why);
    }
    return count;
}

START_TEST(a_successor_takes_over_the_objects)
{
    size_t first = find_coordinator();
    cluster_kill(&c, first);
    cluster_run(&c, 20000);
    ck_assert_uint_ne(find_coordinator(), first);
}
END_TEST

START_TEST(a_volume_is_backed_up_by_its_node)
{
    struct core_backup backup;
    put_claim("a", _i == 0 ? "\"x\":\"y\"" : "\"shoal.dev/backup\":\"false\"");
    ck_assert(!find_volume(0, PVC "a", &backup));
    put_deployment("w", POD_SPEC("", MOUNT("a")));
    for (size_t i = 0; i < PEERS; i++) {
        ck_assert(find_volume(i, PVC "a", &backup));
        ck_assert_int_eq(backup.node == c.peers[i].node, c.peers[i].pods_started > 0);
        ck_assert_int_eq(backup.is_excluded, _i);
    }
}
END_TEST

START_TEST(a_new_pvc_does_not_inherit_a_record)
{
    struct core_backup backup;
    put_claim("a", "\"x\":\"y\"");
    put_deployment("w", POD_SPEC("", MOUNT("a")));
    ck_assert(find_volume(0, PVC "a", &backup));
    put(backup.key, "{\"claim\":\"" PVC "a\",\"series\":5}");
    struct store_object record = existing_object(c.peers[1].core, backup.key);
    ck_assert(!core_backup_record_is_stale(c.peers[1].core, &record));
    cluster_write(&c, 0, CORE_DELETE, PVC "a", "", CORE_ACK_LOCAL, 0);
    cluster_run(&c, 2000);
    put_claim("a", "\"x\":\"y\"");
    record = existing_object(c.peers[1].core, backup.key);
    ck_assert(core_backup_record_is_stale(c.peers[1].core, &record));
}
END_TEST

START_TEST(a_restored_volume_joins_the_other_volumes_of_its_pods)
{
    put_claim("a", ADOPTING);
    put_claim("b", ADOPTING);
    put_claim("bound", "\"x\":\"y\"");
    put_deployment("first", POD_SPEC("", MOUNT("bound")));
    put_deployment("second", POD_SPEC("", MOUNT("a") "," MOUNT("b")));
    ck_assert_uint_eq(count_suitable(PVC "a", ""), PEERS);
    put_deployment("third", POD_SPEC("", MOUNT("b") "," MOUNT("bound")));
    ck_assert_uint_eq(count_suitable(PVC "a", "together with PVC bound"), 1);
}
END_TEST

START_TEST(a_cron_job_that_has_not_run_constrains_a_restored_volume)
{
    put_claim("a", ADOPTING);
    put("cronjobs.batch/default/report",
        "{\"apiVersion\":\"batch/v1\",\"kind\":\"CronJob\",\"metadata\":{\"name\":\"report\","
        "\"namespace\":\"default\"},\"spec\":{\"jobTemplate\":{\"spec\":{\"template\":{" POD_SPEC(
            "\"nodeSelector\":{\"disk\":\"fast\"},\"restartPolicy\":\"Never\",",
            MOUNT("a")) "}}},\"schedule\":\"@yearly\"}}");
    ck_assert_uint_eq(count_suitable(PVC "a", "cronjob/report"), 0);
}
END_TEST

/* An agent of 0.4.0 would remove all but the last backups. */
START_TEST(only_periods_prevent_a_rollback)
{
    put(MODEL_BACKUP_SETTINGS_KEY, "{\"keep\":3,\"periods\":{\"monthly\":13}}");
    ck_assert_uint_eq(core_required_schema(c.peers[1].core), CORE_FEATURE_BACKUP_PERIODS);
    put(MODEL_BACKUP_SETTINGS_KEY, "{\"keep\":3,\"url\":\"/periods\"}");
    ck_assert_uint_eq(core_required_schema(c.peers[1].core), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/backups");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_successor_takes_over_the_objects);
    tcase_add_loop_test(tcase, a_volume_is_backed_up_by_its_node, 0, 2);
    tcase_add_test(tcase, a_new_pvc_does_not_inherit_a_record);
    tcase_add_test(tcase, a_restored_volume_joins_the_other_volumes_of_its_pods);
    tcase_add_test(tcase, a_cron_job_that_has_not_run_constrains_a_restored_volume);
    tcase_add_test(tcase, only_periods_prevent_a_rollback);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
