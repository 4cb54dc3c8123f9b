/* Tests that one namespace cannot keep the pods of another from getting their files, and that a
 * change updates only the pods that depend on it. */
#include <check.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "model/pod/config_refs.h"
#include "shoal/durability.h"
#include "shoal/quarantine.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/config_volumes.h"
#include "src/agent/pods/pods_internal.h"
#include "src/agent/pods/service_account.h"
#include "src/agent/podspec/objects.h"
#include "src/agent/podspec/pod_table.h"
#include "src/agent/state/crash_quarantine.h"
#include "tests/lib/fake_clock.h"
#include "tests/lib/privileges.h"

#define MIB        ((size_t)1 << 20)
#define PODS_COUNT 5

static struct agent_options options = {.data_dir = "/tmp", .run_dir = "/tmp"};
static struct pods pods;
static struct agent agent = {.options = &options, .pods = &pods};

/* The directory for Secrets has 8 MiB. */
static void setup(void)
{
    ck_assert(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    ck_assert(mount("test", "/tmp", "tmpfs", 0, NULL) == 0 && mkdir("/tmp/secrets", 0700) == 0);
    ck_assert_int_eq(mount("test", "/tmp/secrets", "tmpfs", 0, "size=8m"), 0);
    agent.loop = uv_default_loop();
    agent_timer_init(&agent, &pods.configs_timer);
    agent_timer_init(&agent, &pods.renewal_timer);
}

static struct agent_pod *add_pod(const char *key)
{
    static uint8_t uid[16];
    uid[0]++;
    struct agent_pod *pod = pods_add(&agent, uid);
    pod->key = mem_strdup(key);
    return pod;
}

static struct podspec *new_podspec(const struct agent_pod *pod, const char *volume)
{
    struct error error = ERROR_INIT;
    buf_auto_t body = BUF_INIT;
    buf_printf(&body,
               "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"p\",\"namespace\":"
               "\"n\"},\"spec\":{\"containers\":[{\"image\":\"i\",\"name\":\"c\"}],\"volumes\":[{"
               "\"name\":\"%s\",\"secret\":{\"secretName\":\"s\"}},"
               "{\"configMap\":{\"name\":\"c\",\"optional\":true},\"name\":\"last\"}]}}",
               volume);
    struct podspec *podspec = podspec_new((struct bytes){body.data, body.size_bytes}, &error);
    ck_assert_msg(podspec != NULL, "%s", error.message);
    pod_id_format(pod->uid, podspec->id);
    return podspec;
}

/* Writes the pod's volume with this name, from a Secret that has `size_bytes` times `letter`. */
static enum error_code write_secret(struct agent_pod *pod, const char *volume, size_t size_bytes,
                                    char letter)
{
    struct error error = ERROR_INIT;
    struct podspec *podspec = new_podspec(pod, volume);
    const size_t base64_chars = size_bytes / 3 * 4;
    MEM_AUTO char *base64 = memset(mem_alloc(base64_chars + 1, 1), letter, base64_chars);
    json_auto_t *secret = json_pack("{s:s, s:{s:s}}", "kind", "Secret", "data", "key", base64);
    podspec->facts.configs = podspec->configs = json_object();
    model_config_put(podspec->configs, "secrets/s", secret);
    json_auto_t *map = json_pack("{s:s, s:{s:s}}", "kind", "ConfigMap", "data", "key", "value");
    model_config_put(podspec->configs, "configmaps/c", map);
    (void)configs_write(&agent, pod, &podspec, &error);
    podspec_free(podspec);
    return error.code;
}

START_TEST(a_namespace_cannot_fill_the_directory_for_secrets)
{
    struct agent_pod *first = add_pod("shop/first"), *bank = add_pod("bank/web");
    ck_assert_int_eq(write_secret(first, "v", MIB, 'a'), ERROR_NONE);
    for (int i = 0; i < 8; i++) {
        char volume[] = {(char)('a' + i), '\0'};
        /* The files of earlier volumes stay, like those of a deleted Secret. */
        struct agent_pod *pod = _i == 0 ? add_pod("shop/more") : first;
        ck_assert_int_eq(write_secret(pod, volume, MIB, 'a'), i < 3 ? ERROR_NONE : ERROR_LIMIT);
    }
    ck_assert_int_eq(write_secret(bank, "v", MIB, 'a'), ERROR_NONE);
    ck_assert_int_eq(write_secret(bank, "w", MIB, 'a'), ERROR_NONE);
    /* shop is now above its share, but its files can still be replaced. */
    ck_assert_int_eq(write_secret(first, "v", MIB, 'b'), ERROR_NONE);
    ck_assert_int_eq(write_secret(first, "v", MIB + 65536, 'c'), ERROR_LIMIT);
}
END_TEST

static uint8_t refreshed[4 * PODS_COUNT];
static size_t refreshed_count;
static bool is_calm, is_quarantined;

typeof(quarantine_enter_pod) __wrap_quarantine_enter_pod;
typeof(core_leave) __wrap_core_leave;
typeof(agent_due) __wrap_agent_due;

/* Unless `is_calm`, each pod exceeds the budget of an iteration, and meanwhile an object changes.
 */
bool __wrap_quarantine_enter_pod(struct agent *owner, const uint8_t pod_uid[static 16])
{
    refreshed[refreshed_count++] = pod_uid[0];
    if (is_calm)
        return true;
    fake_clock_advance_ms(5);
    configs_refresh(owner);
    return false;
}

void __wrap_core_leave(const struct core *core)
{
}

void __wrap_agent_due(struct agent *owner, enum agent_work work)
{
}

START_TEST(constant_changes_do_not_starve_the_last_pods)
{
    for (int i = 0; i < PODS_COUNT; i++)
        (void)add_pod("shop/web");
    configs_refresh(&agent);
    while (refreshed_count < PODS_COUNT + 1)
        uv_run(agent.loop, UV_RUN_ONCE);
    for (size_t i = 0; i < PODS_COUNT + 1; i++)
        ck_assert_uint_eq(refreshed[i], i % PODS_COUNT + 1);
}
END_TEST

static bool updates_first_pod(const char *key)
{
    struct agent_pod *pod = pods_next(&agent, NULL);
    pod->configs_changed = false;
    configs_object_changed(&agent, key);
    return pod->configs_changed;
}

static size_t reads_count;
typeof(core_get) __wrap_core_get;

const struct store_object *__wrap_core_get(const struct core *core, const char *key)
{
    ck_assert_msg(updates_first_pod(key), "%s is read, but is no input", key);
    reads_count++;
    return NULL;
}

START_TEST(a_pod_is_updated_for_what_it_reads)
{
    char body[] =
        "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'p','namespace':'n'},'spec':{"
        "'containers':[{'envFrom':[{'configMapRef':{'name':'e'}}],'image':'i','name':'c'}],"
        "'serviceAccountName':'a','volumes':[{'name':'s','secret':{'secretName':'s'}},"
        "{'name':'p','projected':{'sources':[{'configMap':{'name':'c','optional':true}},"
        "{'serviceAccountToken':{'expirationSeconds':600,'path':'t'}}]}}]}}";
    for (char *quote = body; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    struct agent_pod *pod = add_pod("n/p"), *other = add_pod("nn/p");
    struct podspec *podspec = podspec_new(bytes_of_string(body), &ERROR_INIT);
    const struct podspec_place place = {.uid = pod->uid, .key = pod->key};
    configs_note_inputs(pod, &podspec->spec);
    ck_assert(updates_first_pod("secrets/n/c") && !updates_first_pod("secrets/m/c"));
    pod->state = AGENT_POD_STARTED;
    ck_assert_int_eq(configs_read(&agent, podspec, &place, &ERROR_INIT), 0);
    ck_assert_uint_eq(reads_count, 4);
    ck_assert(updates_first_pod("namespaces//n") && updates_first_pod("namespaces//kube-system"));
    ck_assert(!updates_first_pod("secrets/n/c") && !updates_first_pod("configmaps/m/c"));
    ck_assert(!updates_first_pod("namespaces//m") && !updates_first_pod("serviceaccounts/n/b"));
    ck_assert(!other->configs_changed);
    podspec_free(podspec);
}
END_TEST

START_TEST(changes_do_not_postpone_the_renewal_of_tokens)
{
    configs_refresh(&agent);
    fake_clock_advance_ms(5);
    uv_update_time(agent.loop);
    configs_refresh_pod(&agent, add_pod("n/p"));
    const uint64_t due_ms = uv_timer_get_due_in(&pods.renewal_timer);
    ck_assert(due_ms > 0 && due_ms < SERVICE_ACCOUNT_RENEW_MS);
}
END_TEST

#define POD_DIRECTORY "/tmp/" PODSPEC_CONFIGS_NAME "/*"

START_TEST(a_failed_volume_does_not_hold_back_the_next)
{
    struct agent_pod *pod = add_pod("n/p");
    ck_assert_int_eq(mount(NULL, "/tmp/secrets", NULL, MS_REMOUNT, "size=64k"), 0);
    ck_assert_int_eq(write_secret(pod, "v", MIB, 'a'), ERROR_LIMIT);
    ck_assert_int_eq(system("test -f " POD_DIRECTORY "/last/key"), 0);
}
END_TEST

typeof(core_is_quarantined) __wrap_core_is_quarantined;
bool __wrap_core_is_quarantined(const struct core *core, const char *key)
{
    return is_quarantined;
}

static bool awaits_lost_objects;

typeof(core_awaits_lost_objects) __wrap_core_awaits_lost_objects;
bool __wrap_core_awaits_lost_objects(const struct core *core)
{
    return awaits_lost_objects;
}

START_TEST(a_quarantine_or_damage_keeps_the_files_of_an_optional_volume)
{
    struct agent_pod *pod = add_pod("n/p");
    struct podspec *podspec = new_podspec(pod, "v");
    const struct podspec_place place = {.uid = pod->uid, .key = pod->key};
    ck_assert_int_eq(write_secret(pod, "v", 3, 'a'), ERROR_NONE);
    is_quarantined = _i == 1;
    awaits_lost_objects = _i == 2;
    configs_note_inputs(pod, &podspec->spec);
    ck_assert_int_eq(configs_read(&agent, podspec, &place, &ERROR_INIT), 0);
    podspec->facts.configs = podspec->configs;
    ck_assert_int_eq(configs_write(&agent, pod, &podspec, &ERROR_INIT), 0);
    ck_assert((system("test -f " POD_DIRECTORY "/last/key") == 0) == (_i > 0));
    podspec_free(podspec);
}
END_TEST

/* An adopted pod has no inputs until its description has been read. */
START_TEST(unreadable_files_are_retried_after_any_change)
{
    static const struct {
        const char *damage;
        bool is_retried;
    } cases[] = {
        {"d=$(echo " POD_DIRECTORY ") && rm -r $d && touch $d", true},
        {"truncate -s0 " POD_DIRECTORY "/" CONFIGS_DESCRIPTION, true},
        {"rm -r " POD_DIRECTORY, false},
        {"rm " POD_DIRECTORY "/" CONFIGS_DESCRIPTION, false},
    };
    ck_assert_int_eq(write_secret(add_pod("n/p"), "v", 3, 'a'), ERROR_NONE);
    ck_assert_int_eq(system(cases[_i].damage), 0);
    is_calm = true;
    configs_refresh(&agent);
    while (refreshed_count == 0)
        uv_run(agent.loop, UV_RUN_ONCE);
    ck_assert(updates_first_pod("configmaps/m/other") == cases[_i].is_retried);
}
END_TEST

int main(void)
{
    if (!test_is_privileged("all tests"))
        return TEST_EXIT_SKIPPED;
    Suite *suite = suite_create("agent/configs");
    TCase *tcase = tcase_create("configs");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_loop_test(tcase, a_namespace_cannot_fill_the_directory_for_secrets, 0, 2);
    tcase_add_test(tcase, constant_changes_do_not_starve_the_last_pods);
    tcase_add_test(tcase, a_pod_is_updated_for_what_it_reads);
    tcase_add_test(tcase, changes_do_not_postpone_the_renewal_of_tokens);
    tcase_add_test(tcase, a_failed_volume_does_not_hold_back_the_next);
    tcase_add_loop_test(tcase, a_quarantine_or_damage_keeps_the_files_of_an_optional_volume, 0, 3);
    tcase_add_loop_test(tcase, unreadable_files_are_retried_after_any_change, 0, 4);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
