/* Tests the settings of a pod that come from its image's HEALTHCHECK and VOLUME instructions. */
#include <check.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/agent/pods/compose_settings.h"
#include "src/node/image/format/config.h"
#include "src/node/image/string_list.h"

#define POD(metadata)                                                                              \
    "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{" metadata                              \
    "\"name\":\"p\",\"namespace\":\"n\"},\"spec\":{\"containers\":[{\"command\":[\"run\"],"        \
    "\"image\":\"i\",\"name\":\"c\",\"volumeMounts\":[{\"mountPath\":\"/data/\",\"name\":\"v\"}]}" \
    "],\"volumes\":[{\"emptyDir\":{},\"name\":\"v\"}]}}"
#define CHECKED "\"annotations\":{\"shoal.dev/image-health-check\":\"true\"},"
#define COMPOSE "\"labels\":{\"shoal.dev/compose-project\":\"shop\"},"

static struct compose_task task = {.data_dir = "/data-dir"};
static const char *claim_data = "\"/data-dir/volumes/a/data\""; /* Of the PVC "c", as JSON. */
static struct error failure; /* Of the last `compose_settings_apply`. */

/* `settings` are the members of the image's "config". */
static struct podspec *translate(const char *pod, const char *settings)
{
    static const uint8_t uid[16];
    const struct podspec_place place = {.uid = uid,
                                        .key = "n/p",
                                        .node_name = "node",
                                        .host_ip = "192.0.2.1",
                                        .data_dir = "/data-dir",
                                        .pods_memory_bytes = 1 << 30};
    struct error error = ERROR_INIT;
    struct image_strings layers = {.items = NULL};
    struct buf text = BUF_INIT;
    struct podspec *podspec =
        podspec_new((struct bytes){(const uint8_t *)pod, strlen(pod)}, &error);
    ck_assert_msg(podspec != NULL, "%s", error.message);
    if (podspec->claims == NULL)
        podspec->claims = json_object();
    json_object_set_new(podspec->claims, "c", json_loads(claim_data, JSON_DECODE_ANY, NULL));
    struct image *image = podspec->images[podspec->images_count++] = MEM_NEW(struct image);
    buf_printf(&text, "{\"rootfs\":{\"type\":\"layers\"},\"config\":{%s}}", settings);
    ck_assert_msg(config_parse(buf_text(&text), text.size_bytes, &image->config, &layers, &error) ==
                          0 &&
                      podspec_translate(podspec, &place, &error) == 0,
                  "%s", error.message);
    failure = ERROR_INIT;
    (void)compose_settings_apply(podspec, &task, &failure);
    image_strings_fini(&layers);
    buf_fini(&text);
    return podspec;
}

static const struct {
    const char *pod, *settings, *command;
    uint32_t period_ms, failure_threshold;
} checks[] = {
    {POD(CHECKED), "\"Healthcheck\":{\"Test\":[\"CMD\",\"a\",\"b\"]}", "a|b|", 30000, 3},
    {POD(CHECKED), "\"Healthcheck\":{\"Test\":[\"CMD-SHELL\",\"a\"],\"Interval\":2000000000}",
     "/bin/sh|-c|a|", 2000, 3},
    {POD(CHECKED),
     "\"Shell\":[\"s\"],\"Healthcheck\":{\"Test\":[\"CMD-SHELL\",\"a\"],\"Interval\":1000000}",
     "s|a|", 1000, 1},
    {POD(CHECKED),
     "\"Healthcheck\":{\"Test\":[\"CMD\",\"a\"],\"Interval\":9000000000000000000,"
     "\"Retries\":9000000000000000000}",
     "a|", INT32_MAX, INT32_MAX},
    {POD(CHECKED), "\"Healthcheck\":{\"Test\":[\"NONE\"]}", "", 0, 0},
    {POD(CHECKED), "\"Healthcheck\":{\"Test\":[\"CMD\",1]}", "", 0, 0},
    {POD(CHECKED), "\"Healthcheck\":7", "", 0, 0},
    {POD(""), "\"Healthcheck\":{\"Test\":[\"CMD\",\"a\"]}", "", 0, 0},
};

START_TEST(the_health_check_becomes_a_probe)
{
    struct podspec *podspec = translate(checks[_i].pod, checks[_i].settings);
    const struct runtime_probe *probe = &podspec->pod.containers[0].readiness_probe;
    struct buf command = BUF_INIT;
    for (size_t i = 0; i < probe->action.argv_count; i++)
        buf_printf(&command, "%s|", probe->action.argv[i]);
    ck_assert_str_eq(buf_text(&command), checks[_i].command);
    ck_assert_uint_eq(probe->period_ms, checks[_i].period_ms);
    ck_assert_uint_eq(probe->failure_threshold, checks[_i].failure_threshold);
    buf_fini(&command);
    podspec_free(podspec);
}
END_TEST

START_TEST(only_the_health_check_of_a_compose_service_is_exhausted)
{
    static const char check[] =
        "\"Healthcheck\":{\"Test\":[\"CMD\",\"a\"],\"StartPeriod\":5000000000}";
    static const struct {
        const char *pod;
        uint32_t exhausted_ms;
    } pods[] = {
        {POD(CHECKED), 0},
        {POD(CHECKED COMPOSE), 95000},
        {POD(COMPOSE "\"annotations\":{\"shoal.dev/image-health-check\":\"true\",\"shoal.dev/"
                     "start-period-seconds\":\"60\"},"),
         150000},
    };
    struct podspec *podspec = translate(pods[_i].pod, check);
    ck_assert_uint_eq(podspec->pod.containers[0].readiness_probe.exhausted_ms,
                      pods[_i].exhausted_ms);
    podspec_free(podspec);
}
END_TEST

START_TEST(only_unmounted_volumes_of_compose_services_cause_a_warning)
{
    static const char volumes[] = "\"Volumes\":{\"/data\":{},\"/data/a\":{},\"/database\":{}}";
    char warning[256];
    struct podspec *podspec = translate(POD(COMPOSE), volumes);
    compose_settings_warn(podspec, warning, sizeof(warning));
    ck_assert_pstr_eq(strrchr(warning, ':'), ": /database");
    podspec_free(podspec);
    podspec = translate(POD(""), volumes);
    compose_settings_warn(podspec, warning, sizeof(warning));
    ck_assert_str_eq(warning, "");
    podspec_free(podspec);
}
END_TEST

START_TEST(a_pod_may_complete_on_request)
{
    struct podspec *podspec = translate(
        _i == 0 ? POD("\"annotations\":{\"shoal.dev/may-complete\":\"true\"},") : POD(""), "");
    ck_assert_int_eq(podspec->pod.restart_policy,
                     _i == 0 ? RUNTIME_RESTART_ON_FAILURE : RUNTIME_RESTART_ALWAYS);
    podspec_free(podspec);
}
END_TEST

#define LIMITED(limit)                                                                             \
    POD("\"annotations\":{\"shoal.dev/may-complete\":\"true\",\"shoal.dev/"                        \
        "restart-limit\":\"" limit "\"},")

START_TEST(restarts_can_be_limited)
{
    struct podspec *podspec = translate(_i == 0 ? LIMITED("0") : LIMITED("2"), "");
    ck_assert_int_eq(podspec->pod.restart_policy,
                     _i == 0 ? RUNTIME_RESTART_NEVER : RUNTIME_RESTART_ON_FAILURE);
    ck_assert_uint_eq(podspec->pod.restarts_max, _i == 0 ? 0 : 2);
    podspec_free(podspec);
}
END_TEST

#define TEMPLATES                                                                                  \
    "\"annotations\":{\"shoal.dev/expand-templates\":\"true\","                                    \
    "\"shoal.dev/hostname-template\":\"{{.Service.Name}}-{{ .Task.Slot }}\"},"

static const char *value_of(const struct podspec *podspec, const char *name)
{
    const struct runtime_container *container = &podspec->pod.containers[0];
    for (size_t i = 0; i < container->env_count; i++)
        if (string_equal(container->env[i].name, name))
            return container->env[i].value;
    return NULL;
}

START_TEST(templates_are_expanded_on_request)
{
    static const char env[] = "\"Env\":[\"A={{.Task.Name}}@{{.Node.Hostname}} {{.Name}}\"]";
    task.slot = (uint32_t)_i;
    struct podspec *podspec = translate(POD(TEMPLATES), env);
    ck_assert_pstr_eq(value_of(podspec, "A"), "p@node {{.Name}}");
    ck_assert_pstr_eq(podspec->pod.hostname, _i == 0 ? "c-node" : "c-1");
    podspec_free(podspec);
    podspec = translate(POD(""), env);
    ck_assert_pstr_eq(value_of(podspec, "A"), "{{.Task.Name}}@{{.Node.Hostname}} {{.Name}}");
    ck_assert_ptr_null(podspec->pod.hostname);
    podspec_free(podspec);
}
END_TEST

#define ULIMITS(text) POD("\"annotations\":{\"shoal.dev/ulimits\":\"" text "\"},")

START_TEST(a_high_ulimit_requires_a_capability)
{
    static const char *const denied[] = {ULIMITS("memlock=0:-1"), ULIMITS("core=0:0,rtprio=1:1"),
                                         ULIMITS("nice=40:40"),   ULIMITS("nofile=1:1048577"),
                                         ULIMITS("memlock=-1:0"), ULIMITS("nofile=1:1,")};
    struct podspec *podspec = translate(ULIMITS("nofile=1:1048576,stack=-1:-1"), "");
    const struct runtime_container *container = &podspec->pod.containers[0];
    ck_assert_uint_eq(container->rlimits_count, 2);
    ck_assert(container->rlimits[0].resource == RLIMIT_NOFILE && container->rlimits[0].soft == 1);
    ck_assert(container->rlimits[1].resource == RLIMIT_STACK &&
              container->rlimits[1].hard == RLIM_INFINITY);
    podspec_free(podspec);
    for (size_t i = 0; i < ARRAY_LENGTH(denied); i++) {
        podspec_free(translate(denied[i], ""));
        ck_assert_msg(failure.code == ERROR_INVALID, "%s", denied[i]);
    }
}
END_TEST

START_TEST(only_marked_host_paths_become_devices)
{
    struct podspec *podspec =
        translate("{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"annotations\":{"
                  "\"shoal.dev/devices\":\"/dev/a\"},\"name\":\"p\",\"namespace\":\"n\"},"
                  "\"spec\":{\"containers\":[{\"command\":[\"run\"],\"image\":\"i\",\"name\":\"c\","
                  "\"volumeMounts\":[{\"mountPath\":\"/dev/a\",\"name\":\"h\"},"
                  "{\"mountPath\":\"/dev/ab\",\"name\":\"shoal-device-h\",\"readOnly\":true},"
                  "{\"mountPath\":\"/dev/e\",\"name\":\"shoal-device-e\"}]}],\"volumes\":["
                  "{\"emptyDir\":{},\"name\":\"shoal-device-e\"},"
                  "{\"hostPath\":{\"path\":\"/dev/sda\"},\"name\":\"shoal-device-h\"},"
                  "{\"hostPath\":{\"path\":\"/dev/sda\"},\"name\":\"h\"}]}}",
                  "");
    const struct runtime_container *container = &podspec->pod.containers[0];
    ck_assert(container->mounts_count == 2 && container->host_devices_count == 1);
    ck_assert_str_eq(container->host_devices[0].source, "/dev/sda");
    ck_assert_str_eq(container->host_devices[0].target, "/dev/ab");
    ck_assert(!container->host_devices[0].writable);
    podspec_free(podspec);
}
END_TEST

static const struct {
    const char *source, *target; /* The annotation's value for /data, and the volume there. */
    bool gets_files, fails;
    const char *claim_data;
} copies[] = {
    {"files", "\"persistentVolumeClaim\":{\"claimName\":\"c\"}", true, false, NULL},
    {"", "\"persistentVolumeClaim\":{\"claimName\":\"c\"}", true, false, NULL},
    {"host", "\"persistentVolumeClaim\":{\"claimName\":\"c\"}", false, false, NULL},
    {"files", "\"persistentVolumeClaim\":{\"claimName\":\"c\",\"readOnly\":true}", false, false,
     NULL},
    {"files", "\"emptyDir\":{}", false, false, NULL},
    {"files", "\"hostPath\":{\"path\":\"/etc\"}", false, false, NULL},
    {"files", "\"persistentVolumeClaim\":{\"claimName\":\"c\"}", false, true, "\"/srv\""},
    {"", "\"persistentVolumeClaim\":{\"claimName\":\"c\"}", false, false, "\"/srv\""},
    {"files", "\"persistentVolumeClaim\":{\"claimName\":\"c\"}", false, true,
     "{\"nfs\":{\"server\":\"192.0.2.9\",\"path\":\"/x\"}}"},
};

START_TEST(files_are_copied_only_from_a_config_volume_to_a_writable_claim)
{
    char pod[1024];
    TEXT_FORMAT(
        pod,
        "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"annotations\":{\"shoal.dev/"
        "copy-files\":\"{\\\"/data\\\":\\\"%s\\\"}\"},\"name\":\"p\",\"namespace\":\"n\"},\"spec\":"
        "{\"containers\":[{\"command\":[\"run\"],\"image\":\"i\",\"name\":\"c\",\"volumeMounts\":[{"
        "\"mountPath\":\"/"
        "data\",\"name\":\"v\"}]}],\"volumes\":[{\"name\":\"v\",%s},{\"configMap\":"
        "{\"name\":\"m\"},\"name\":\"files\"},{\"hostPath\":{\"path\":\"/\"},\"name\":\"host\"}]}}",
        copies[_i].source, copies[_i].target);
    if (copies[_i].claim_data != NULL)
        claim_data = copies[_i].claim_data;
    struct podspec *podspec = translate(pod, "");
    ck_assert_int_eq(failure.code, copies[_i].fails ? ERROR_INVALID : ERROR_NONE);
    const struct runtime_mount *mount = &podspec->containers[0].mounts[0];
    ck_assert(mount->gets_files == copies[_i].gets_files);
    ck_assert((mount->files_dir != NULL) == (_i == 0));
    podspec_free(podspec);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/compose_settings");
    TCase *tcase = tcase_create("compose_settings");
    tcase_add_loop_test(tcase, the_health_check_becomes_a_probe, 0, ARRAY_LENGTH(checks));
    tcase_add_loop_test(tcase, only_the_health_check_of_a_compose_service_is_exhausted, 0, 3);
    tcase_add_test(tcase, only_unmounted_volumes_of_compose_services_cause_a_warning);
    tcase_add_loop_test(tcase, a_pod_may_complete_on_request, 0, 2);
    tcase_add_loop_test(tcase, restarts_can_be_limited, 0, 2);
    tcase_add_loop_test(tcase, templates_are_expanded_on_request, 0, 2);
    tcase_add_test(tcase, a_high_ulimit_requires_a_capability);
    tcase_add_test(tcase, only_marked_host_paths_become_devices);
    tcase_add_loop_test(tcase, files_are_copied_only_from_a_config_volume_to_a_writable_claim, 0,
                        ARRAY_LENGTH(copies));
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
