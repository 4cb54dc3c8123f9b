/* Tests the settings of volumes, and the binding's epoch. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/bytes.h"
#include "model/object/replication.h"
#include "model/object/volume.h"
#include "model/object/volume_policy.h"
#include "tests/unit/model/support.h"

#define CLAIM(annotations)                                                                         \
    "{\"apiVersion\":\"v1\",\"kind\":\"PersistentVolumeClaim\",\"metadata\":{\"annotations\":"     \
    "{" annotations "},\"name\":\"v\"},\"spec\":{\"accessModes\":[\"ReadWriteOnce\"],"             \
    "\"resources\":{\"requests\":{\"storage\":\"1Gi\"}},\"storageClassName\":\"safe\"}}"

static const char class[] =
    "{\"parameters\":{\"shoal.dev/replicas\":\"2\",\"shoal.dev/failover\":\"automatic\","
    "\"shoal.dev/snapshot-schedule\":\"@daily\",\"shoal.dev/snapshot-keep\":\"3\"}}";

static void decode_policy(struct bytes claim, struct bytes class_text,
                          struct model_volume_policy *ret_policy)
{
    KUBE_LOCAL(persistent_volume_claim, pvc, claim);
    KUBE_LOCAL(storage_class, storage_class, class_text);
    model_volume_policy_decode(pvc, storage_class, ret_policy);
}

START_TEST(a_volume_has_no_copies_by_default)
{
    struct model_volume_policy policy;
    decode_policy(bytes_of_string(CLAIM("")), bytes_of_string(""), &policy);
    ck_assert(policy.replicas == 0 && !policy.fails_over && !policy.has_snapshot_schedule);
    ck_assert(policy.backs_up && !policy.sets_snapshot_keep);
}
END_TEST

START_TEST(only_a_readable_volume_deletes_its_data)
{
    KUBE_LOCAL(
        persistent_volume, intact,
        bytes_of_string("{\"a\":1,\"spec\":{\"persistentVolumeReclaimPolicy\":\"Delete\"}}"));
    KUBE_LOCAL(
        persistent_volume, damaged,
        bytes_of_string("{\"a\":?,\"spec\":{\"persistentVolumeReclaimPolicy\":\"Delete\"}}"));
    ck_assert(model_pv_deletes_data(intact));
    ck_assert(!model_pv_deletes_data(damaged));
    ck_assert(!model_pv_deletes_data(&kube_persistent_volume_unset));
}
END_TEST

#define BINDING(more)                                                                              \
    bytes_of_string("{\"claim\":\"11111111-1111-4111-8111-111111111111\"," more                    \
                    "\"node\":\"0000000000000001\",\"volume\":\"v\"}")

START_TEST(an_invalid_field_neither_ends_a_move_nor_drops_replicas)
{
    struct model_binding binding;
    struct model_replication plan;
    ck_assert(model_binding_parse(BINDING(""), &binding));
    ck_assert(!model_binding_parse(BINDING("\"movingTo\":2,"), &binding));
    ck_assert(!model_binding_parse(BINDING("\"movingTo\":null,"), &binding));
    ck_assert(!model_binding_parse(bytes_of_string(""), &binding));
    KUBE_LOCAL(
        volume_replication_spec, spec,
        bytes_of_string(
            "{\"intervalMs\":1,\"node\":\"0000000000000001\",\"nodes\":[7,\"0000000000000002\"]}"));
    ck_assert(model_replication_decode(spec, &plan) && model_replication_lists(&plan, 2));
}
END_TEST

START_TEST(a_valid_annotation_overrides_the_class)
{
    struct model_volume_policy policy;
    char key[MODEL_KEY_TEXT_BYTES_MAX];
    struct bytes claim =
        bytes_of_string(CLAIM("\"shoal.dev/replicas\":\"1\",\"shoal.dev/snapshot-schedule\":\"\","
                              "\"shoal.dev/failover\":\"maybe\","
                              "\"shoal.dev/replication-interval\":\"30s\""));
    decode_policy(claim, bytes_of_string(class), &policy);
    ck_assert_uint_eq(policy.replicas, 1);
    ck_assert_uint_eq(policy.replication_interval_ms, 30000);
    ck_assert_uint_eq(policy.failover_age_ms_max, 90000);
    ck_assert(policy.sets_snapshot_keep && policy.snapshot_keep == 3);
    ck_assert(policy.fails_over && !policy.has_snapshot_schedule);
    KUBE_LOCAL(persistent_volume_claim, pvc, claim);
    ck_assert(model_claim_class_key(pvc, key));
    ck_assert_str_eq(key, "storageclasses.storage.k8s.io//safe");
    decode_policy(bytes_of_string(CLAIM("\"shoal.dev/failover-max-age\":\"1h\"")),
                  bytes_of_string(class), &policy);
    ck_assert_uint_eq(policy.failover_age_ms_max, 3600000);
    ck_assert_uint_eq(policy.outage_delay_ms, 900000);
    decode_policy(bytes_of_string(CLAIM("\"shoal.dev/failover-outage-delay\":\"1m\"")),
                  bytes_of_string(class), &policy);
    ck_assert_uint_eq(policy.outage_delay_ms, 60000);
}
END_TEST

static const char *const invalid[][2] = {
    {CLAIM("\"shoal.dev/replicas\":\"5\""), "from 0 to 4"},
    {CLAIM("\"shoal.dev/replication-interval\":\"1s\""), "from 5s to 7d"},
    {CLAIM("\"shoal.dev/failover-max-age\":\"0s\""), "from 5s to 365d"},
    {CLAIM("\"shoal.dev/failover-seconds\":\"14\""), "from 15 to 600"},
    {CLAIM("\"shoal.dev/failover\":\"true\""), "\"automatic\" or \"manual\""},
    {CLAIM("\"shoal.dev/snapshot-schedule\":\"often\""), "snapshot-schedule"},
    {CLAIM("\"shoal.dev/snapshot-keep\":\"1001\""), "from 0 to 1000"},
    {CLAIM("\"shoal.dev/snapshot-freeze-limit\":\"1m\""), "from 900ms to 30s"},
    {CLAIM("\"shoal.dev/filesystem\":\"btrfs\""), "\"dedicated\" or \"host\""},
    {CLAIM("\"shoal.dev/restore-snapshot\":\"0123abcd\""),
     "must name the PVC that has the snapshot"},
    {CLAIM("\"shoal.dev/pre-snapshot-command\":\"[\\\"a\\\", 1]\""), "a JSON array of strings"},
    {CLAIM("\"shoal.dev/snapshot-hook-timeout\":\"1h\""), "at most 10m"},
    {"{\"apiVersion\":\"storage.k8s.io/v1\",\"kind\":\"StorageClass\",\"metadata\":{\"name\":"
     "\"c\"},\"provisioner\":\"p\",\"parameters\":{\"shoal.dev/backup\":\"no\"}}",
     "\"true\" or \"false\""},
    {"{\"apiVersion\":\"v1\",\"kind\":\"ConfigMap\",\"metadata\":{\"name\":\"c\","
     "\"annotations\":{\"shoal.dev/replicas\":\"1\"}}}",
     "set it on a PVC"},
};

START_TEST(an_invalid_setting_is_reported)
{
    struct buf description = BUF_INIT;
    describe_load(invalid[_i][0], strlen(invalid[_i][0]), &description);
    ck_assert_msg(strstr(buf_text(&description), invalid[_i][1]) != NULL, "%s",
                  buf_text(&description));
    buf_fini(&description);
}
END_TEST

START_TEST(a_valid_setting_causes_no_warning)
{
    static const char claim[] = CLAIM("\"shoal.dev/replicas\":\"1\"");
    struct buf description = BUF_INIT;
    describe_load(claim, strlen(claim), &description);
    ck_assert_msg(strstr(buf_text(&description), "warning") == NULL, "%s", buf_text(&description));
    buf_fini(&description);
}
END_TEST

static const struct {
    const char *claim;
    uint64_t size_gib;
    bool has_backups;
    struct model_volume_storage expected;
} storages[] = {
    {CLAIM(""), 8, false, {false, false, true, MODEL_CONVERSION_NEVER}},
    /* The cluster's backups alone slow no volume down. */
    {CLAIM(""), 8, true, {false, true, true, MODEL_CONVERSION_NEVER}},
    {CLAIM("\"shoal.dev/backup\":\"true\""),
     8,
     true,
     {true, true, true, MODEL_CONVERSION_IF_NEEDED}},
    {CLAIM("\"shoal.dev/backup\":\"false\""),
     8,
     true,
     {false, false, true, MODEL_CONVERSION_NEVER}},
    {CLAIM("\"shoal.dev/replicas\":\"1\""),
     8,
     false,
     {true, true, true, MODEL_CONVERSION_IF_NEEDED}},
    /* The default size of a Compose volume is never a limit. */
    {CLAIM("\"shoal.dev/replicas\":\"1\""),
     1,
     true,
     {false, false, false, MODEL_CONVERSION_IF_NEEDED}},
    {CLAIM("\"shoal.dev/filesystem\":\"dedicated\""),
     1,
     false,
     {true, true, true, MODEL_CONVERSION_NOW}},
    {CLAIM(
         "\"shoal.dev/filesystem\":\"dedicated\"},\"labels\":{\"shoal.dev/compose-project\":\"p\""),
     1,
     false,
     {true, true, false, MODEL_CONVERSION_NOW}},
    {CLAIM("\"shoal.dev/filesystem\":\"host\",\"shoal.dev/replicas\":\"1\""),
     8,
     true,
     {false, false, true, MODEL_CONVERSION_NEVER}},
};

START_TEST(a_large_protected_volume_gets_a_file_system)
{
    struct model_volume_policy policy;
    decode_policy(bytes_of_string(storages[_i].claim), bytes_of_string(""), &policy);
    const struct model_volume_storage storage =
        model_volume_storage_of(&policy, storages[_i].size_gib << 30, storages[_i].has_backups);
    ck_assert_int_eq(storage.is_dedicated, storages[_i].expected.is_dedicated);
    ck_assert_int_eq(storage.is_advised, storages[_i].expected.is_advised);
    ck_assert_int_eq(storage.is_limit, storages[_i].expected.is_limit);
    ck_assert_int_eq(storage.conversion, storages[_i].expected.conversion);
}
END_TEST

START_TEST(a_move_after_a_failover_confirms_no_earlier_receipt)
{
    struct model_binding binding = {.node = 3, .moved_from = 2, .moved_digest = 9, .revision = 6};
    ck_assert(model_binding_confirms_move(&binding, 1, 1, 7));
    binding.epoch = 3;
    ck_assert(!model_binding_confirms_move(&binding, 1, 1, 7));
    ck_assert(model_binding_confirms_move(&binding, 2, 5, 9));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/volume_policy");
    TCase *tcase = tcase_create("policy");
    tcase_add_test(tcase, a_volume_has_no_copies_by_default);
    tcase_add_test(tcase, only_a_readable_volume_deletes_its_data);
    tcase_add_test(tcase, an_invalid_field_neither_ends_a_move_nor_drops_replicas);
    tcase_add_test(tcase, a_valid_annotation_overrides_the_class);
    tcase_add_loop_test(tcase, an_invalid_setting_is_reported, 0, (int)ARRAY_LENGTH(invalid));
    tcase_add_loop_test(tcase, a_large_protected_volume_gets_a_file_system, 0,
                        (int)ARRAY_LENGTH(storages));
    tcase_add_test(tcase, a_valid_setting_causes_no_warning);
    tcase_add_test(tcase, a_move_after_a_failover_confirms_no_earlier_receipt);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
