/* Tests how the labels of GPUs combine with those of flags, users and backups. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/object/backup_entry.h"
#include "src/agent/agent_internal.h"
#include "src/agent/cluster/cluster_internal.h"
#include "src/agent/cluster/labels.h"
#include "src/agent/podspec/devices_internal.h"

static struct agent_options options;
static struct cluster cluster;
static struct device_gpu gpu;
static struct devices devices;
static struct agent agent = {
    .name = "n1", .options = &options, .cluster = &cluster, .devices = &devices};
static char stored[1024];

void __wrap_state_put_meta(struct agent *self, const char *key, const char *value);
void __wrap_state_put_meta(struct agent *self, const char *key, const char *value)
{
    TEXT_COPY(stored, value);
}

/* There is no core to report to. */
bool __wrap_core_member(void);
bool __wrap_core_member(void)
{
    return false;
}

static json_t *describe(void)
{
    struct labels storage;
    struct wire_member record = {.node = 0};
    labels_fill(&agent, &storage, &record);
    return labels_describe(&record);
}

static const char *summary(void)
{
    static char text[256];
    json_auto_t *node = describe();
    const char *product = "-", *memory = "-", *count = "-";
    (void)json_unpack(field_at(node, "metadata.labels"), "{s?s, s?s, s?s}",
                      "nvidia.com/gpu.product", &product, "nvidia.com/gpu.memory", &memory,
                      "nvidia.com/gpu.count", &count);
    TEXT_FORMAT(text, "%s %s %s", product, memory, count);
    return text;
}

static bool scan(const char *model, int64_t memory_mib)
{
    gpu = (struct device_gpu){.is_present = true, .memory_total_bytes = memory_mib << 20};
    TEXT_COPY(gpu.model, model);
    devices.table = (struct device_table){.gpus = &gpu, .gpus_count = 1};
    return labels_detect_gpus(&agent);
}

static void restart(void)
{
    devices.table.gpus_count = 0;
    json_decref(cluster.labels);
    cluster.labels = json_loads(stored, 0, NULL);
}

START_TEST(labels_survive_a_restart)
{
    ck_assert(!labels_detect_gpus(&agent));
    ck_assert(scan("Tesla T4", 15360));
    restart();
    ck_assert_str_eq(summary(), "Tesla-T4 15360 1");
    ck_assert(!scan("Tesla T4", 0));
    restart();
    ck_assert(labels_detect_gpus(&agent));
    ck_assert_str_eq(summary(), "- - -");
}
END_TEST

START_TEST(flags_and_users_win)
{
    ck_assert(scan("Tesla T4", 15360));
    json_auto_t *node = describe();
    json_t *labels = field_at(node, "metadata.labels");
    json_object_set_new(labels, "nvidia.com/gpu.product", json_string("mine"));
    json_object_del(labels, "nvidia.com/gpu.count");
    labels_set(&agent, node);
    restart();
    ck_assert_str_eq(summary(), "mine 15360 -");
    ck_assert(scan("NVIDIA L4", 23034));
    ck_assert_str_eq(summary(), "mine 23034 -");
    options.labels[options.labels_count++] = (struct agent_label){"nvidia.com/gpu.memory", "7"};
    ck_assert_str_eq(summary(), "mine 7 -");
}
END_TEST

START_TEST(time_slicing_changes_the_product)
{
    options.shared_kinds[0].name = "nvidia.com/gpu";
    options.shared_kinds[0].shares = 4;
    options.shared_kinds_count = 1;
    ck_assert(scan("Tesla T4", 15360));
    ck_assert_str_eq(summary(), "Tesla-T4-SHARED 15360 1");
}
END_TEST

START_TEST(a_backup_does_not_describe_new_hardware)
{
    json_auto_t *replacement = describe();
    ck_assert(scan("Tesla T4", 15360));
    json_auto_t *saved = describe();
    ck_assert(!model_entry_merge_node(replacement, saved, true, NULL));
}
END_TEST

static json_t *node_first_named(const char *name)
{
    return json_pack("{s:{s:{s:s, s:s}}}", "metadata", "labels", "kubernetes.io/hostname", "new",
                     "shoal.dev/first-name", name);
}

START_TEST(the_successor_of_a_renamed_node_gets_its_first_name)
{
    json_auto_t *saved = node_first_named("old"), *successor = node_first_named("new"),
                *also_renamed = node_first_named("other");
    buf_auto_t kept = BUF_INIT;
    ck_assert(model_entry_merge_node(successor, saved, false, &kept));
    ck_assert(json_equal(successor, saved));
    ck_assert(!model_entry_merge_node(also_renamed, saved, false, &kept));
    ck_assert_str_eq(buf_text(&kept), "shoal.dev/first-name");
}
END_TEST

static void teardown(void)
{
    json_decref(cluster.labels);
    cluster.labels = NULL;
    options.labels_count = options.shared_kinds_count = devices.table.gpus_count = 0;
}

int main(void)
{
    Suite *suite = suite_create("labels");
    TCase *cases = tcase_create("labels");
    tcase_add_checked_fixture(cases, NULL, teardown);
    tcase_add_test(cases, labels_survive_a_restart);
    tcase_add_test(cases, flags_and_users_win);
    tcase_add_test(cases, time_slicing_changes_the_product);
    tcase_add_test(cases, a_backup_does_not_describe_new_hardware);
    tcase_add_test(cases, the_successor_of_a_renamed_node_gets_its_first_name);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
