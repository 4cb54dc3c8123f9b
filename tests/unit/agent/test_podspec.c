/* Tests the values that the runtime gets for the fields of a manifest. */
#include <check.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "model/load.h"
#include "os/file.h"
#include "src/agent/podspec/podspec.h"

static struct podspec *podspec;

static void teardown(void)
{
    podspec_free(podspec);
}

static void load_full(void)
{
    buf_auto_t text = BUF_INIT;
    struct model_objects objects;
    struct model_issues issues;
    ck_assert_int_ge(
        file_read(AT_FDCWD, MANIFESTS "/valid/pod-full.yaml", 0, 1 << 20, &text, &ERROR_INIT), 0);
    ck_assert_int_eq(model_load(text.data, text.size_bytes, NULL, NULL, &objects, &issues), 0);
    podspec = podspec_new(bytes_of_string(objects.items[0].canonical), &ERROR_INIT);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}

/* `spec` is compact JSON with ' for ". It is not validated. */
static void load_stored(const char *spec)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "{'apiVersion':'v1','kind':'Pod','spec':{%s}}", spec);
    for (size_t i = 0; i < text.size_bytes; i++)
        text.data[i] = text.data[i] == '\'' ? '"' : text.data[i];
    podspec = podspec_new(bytes_of_buf(&text), &ERROR_INIT);
}

static const struct runtime_pod *translate(void)
{
    static const uint8_t uid[16];
    const struct podspec_place place = {
        .uid = uid, .key = "shop/full", .node_name = "n", .host_ip = "192.0.2.1", .data_dir = "/d"};
    struct error error = ERROR_INIT;
    ck_assert_ptr_nonnull(podspec);
    while (podspec->images_count < podspec->spec.all_containers.count) {
        struct image *image = podspec->images[podspec->images_count++] = MEM_NEW(struct image);
        image_strings_add(&image->config.command, "serve");
        image->config.working_dir = mem_strdup("");
        image->config.stop_signal = mem_strdup("");
    }
    ck_assert_msg(podspec_translate(podspec, &place, &error) == 0, "%s", error.message);
    return &podspec->pod;
}

START_TEST(pod_fields)
{
    load_full();
    const struct runtime_pod *pod = translate();
    ck_assert_str_eq(pod->namespace_name, "shop");
    ck_assert(pod->restart_policy == RUNTIME_RESTART_ON_FAILURE && pod->grace_ms == 0);
    ck_assert_str_eq(pod->hostname, "full-host");
    ck_assert_str_eq(pod->hosts_extra, "192.0.2.9\tdb.example\tdb\n::1\tself\n");
    ck_assert(pod->has_fs_group && pod->fs_group == 2000);
    ck_assert(pod->ports[0].host.port == 80 && pod->ports[0].protocol == IPPROTO_TCP);
    ck_assert(pod->containers_count == 3 && pod->containers[0].init_container);
    ck_assert(pod->volumes_count == 4 && pod->volumes[0].kind == RUNTIME_VOLUME_EMPTY_DIR);
    ck_assert(pod->volumes[1].kind == RUNTIME_VOLUME_MEMORY &&
              pod->volumes[1].size_limit_bytes == 64 << 20);
    ck_assert_str_eq(pod->volumes[2].host_path, "/var/log");
    ck_assert_int_eq(pod->volumes[2].host_path_kind, RUNTIME_HOST_PATH_DIRECTORY);
    ck_assert_str_eq(podspec->spec.fields.service_account_name, "default");
}
END_TEST

START_TEST(container_fields)
{
    buf_auto_t env = BUF_INIT, mounts = BUF_INIT;
    load_full();
    const struct runtime_container *app = &translate()->containers[1];
    ck_assert_uint_eq(app->argv_count, 3);
    ck_assert_str_eq(app->argv[1], "--name=full");
    ck_assert_str_eq(app->cwd, "/srv");
    for (size_t i = 0; i < app->env_count; i++)
        buf_printf(&env, "%s=%.9s ", app->env[i].name, app->env[i].value);
    ck_assert_str_eq(buf_text(&env),
                     "PLAIN=1 EMPTY= NAME=full SPACE=shop UID=00000000- IP=" RUNTIME_ENV_POD_IP
                     " HOST_IP=192.0.2.1 NODE=n APP=full NOTE=text with ");
    for (const struct runtime_mount *at = app->mounts; at < app->mounts + app->mounts_count; at++)
        buf_printf(&mounts, "%s %s %d %s;", at->target, at->volume, at->read_only,
                   at->sub_path != NULL ? at->sub_path : "-");
    ck_assert_str_eq(buf_text(&mounts),
                     "/data data 1 main/data;/host/log host 0 -;/var/cache cache 0 shop/full;");
    const struct runtime_resources *has = &app->resources;
    ck_assert(has->cpu_request_milli == 250 && has->cpu_limit_milli == 1500);
    ck_assert(has->memory_request_bytes == 64 << 20 && has->memory_limit_bytes == 128 << 20);
    ck_assert(has->disk_request_bytes == 1 << 30 && has->disk_limit_bytes == 2000000000);
    const struct kube_container *spec = podspec->spec.fields.containers.items[0];
    ck_assert(model_units_of(spec->resources, "nvidia.com/gpu") > 0 &&
              model_units_of(spec->resources, "memory") == 0);
}
END_TEST

START_TEST(probes_and_hooks)
{
    load_full();
    const struct runtime_container *app = &translate()->containers[1], *helper = app + 1;
    const struct runtime_probe *probe = &app->startup_probe;
    ck_assert(probe->action.kind == RUNTIME_ACTION_TCP && probe->action.port == 8080);
    ck_assert(probe->failure_threshold == 30 && probe->period_ms == 10000);
    probe = &app->readiness_probe;
    ck_assert_str_eq(probe->action.path, "/ready?of=a%20b%20c%25");
    ck_assert_str_eq(probe->action.headers[0].name, "X-Probe");
    ck_assert(probe->initial_delay_ms == 2000 && probe->timeout_ms == 3000 && probe->grace_ms == 0);
    probe = &app->liveness_probe;
    ck_assert_str_eq(probe->action.argv[1], "/tmp/alive");
    ck_assert(probe->period_ms == 5000 && probe->grace_ms == 7000);
    probe = &helper->readiness_probe;
    ck_assert(probe->action.kind == RUNTIME_ACTION_GRPC && probe->action.port == 5000);
    ck_assert_str_eq(probe->action.path, "shop.Stock");
    ck_assert(app->post_start.kind == RUNTIME_ACTION_HTTP && app->post_start.port == 8080);
    ck_assert_str_eq(app->post_start.path, "/warm-up");
    ck_assert(app->pre_stop.kind == RUNTIME_ACTION_EXEC && app->pre_stop.argv_count == 3);
    ck_assert_int_eq(helper->post_start.kind, RUNTIME_ACTION_NONE);
    ck_assert(helper->pre_stop.kind == RUNTIME_ACTION_SLEEP && helper->pre_stop.sleep_ms == 5000);
}
END_TEST

START_TEST(containers_inherit_the_pods_security)
{
    load_full();
    const struct runtime_container *app = &translate()->containers[1], *helper = app + 1;
    ck_assert(app->run_as_uid == 1001 && app->run_as_gid == 1000 && helper->run_as_uid == 1000);
    ck_assert(app->groups_count == 3 && app->groups[1] == 4000 && app->groups[2] == 2000);
    ck_assert(!app->must_not_be_root && app->read_only_rootfs && app->no_new_privs);
    ck_assert(!app->privileged && app->seccomp == RUNTIME_SECCOMP_DEFAULT);
    ck_assert(app->caps_add_count == 2 && app->caps_drop_count == 1);
    ck_assert_str_eq(app->caps_add[0], "NET_ADMIN");
    ck_assert_str_eq(app->caps_drop[0], "ALL");
    ck_assert(helper->must_not_be_root && !helper->read_only_rootfs && !helper->no_new_privs);
    ck_assert(helper->privileged && helper->seccomp == RUNTIME_SECCOMP_UNCONFINED);
}
END_TEST

START_TEST(values_that_the_api_only_warns_about_are_safe)
{
    load_stored("'initContainers':[{'name':'b','image':'a','restartPolicy':'Often'}],"
                "'containers':[{'name':'a','image':'a',"
                "'volumeMounts':[{'name':'a','mountPath':'data'}],"
                "'livenessProbe':{'tcpSocket':{'port':'http'}},"
                "'readinessProbe':{'tcpSocket':{'port':'http'}}}],"
                "'securityContext':{'seLinuxOptions':{'level':1}},'dnsPolicy':'None',"
                "'dnsConfig':{'options':[{'name':'a b'},{'name':'ndots','value':'1'}]},"
                "'volumes':[{'name':'a','emptyDir':{}}]");
    const struct runtime_container *init = translate()->containers, *app = init + 1;
    ck_assert(!init->sidecar && app->no_new_privs && app->run_as_uid == RUNTIME_ID_UNSET);
    ck_assert_str_eq(app->mounts[0].target, "/data");
    ck_assert_int_eq(app->liveness_probe.action.kind, RUNTIME_ACTION_NONE);
    ck_assert_int_eq(app->readiness_probe.action.kind, RUNTIME_ACTION_TCP);
    ck_assert_str_eq(podspec->pod.resolv_conf, "\noptions ndots:1\n");
}
END_TEST

START_TEST(additions_yield_to_the_container)
{
    load_full();
    podspec_add_variables(podspec, (struct model_pair[]){{"NEW", "a"}, {"PLAIN", "b"}}, 2);
    podspec_add_volume(podspec, &(struct model_volume){.name = "x"}, "/data", false);
    podspec_add_volume(podspec, &(struct model_volume){.name = "y"}, "/host", true);
    podspec_add_volume(podspec, &(struct model_volume){.name = "z", .read_only = true}, "/var",
                       false);
    const struct runtime_container *app = &translate()->containers[1];
    ck_assert_str_eq(app->env[0].value, "a");
    ck_assert_str_eq(app->env[1].value, "1");
    ck_assert(app->mounts_count == 4 && app->mounts[3].read_only);
    ck_assert_str_eq(app->mounts[3].volume, "z");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("agent/podspec");
    TCase *tcase = tcase_create("podspec");
    tcase_add_checked_fixture(tcase, NULL, teardown);
    tcase_add_test(tcase, pod_fields);
    tcase_add_test(tcase, container_fields);
    tcase_add_test(tcase, probes_and_hooks);
    tcase_add_test(tcase, containers_inherit_the_pods_security);
    tcase_add_test(tcase, values_that_the_api_only_warns_about_are_safe);
    tcase_add_test(tcase, additions_yield_to_the_container);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
