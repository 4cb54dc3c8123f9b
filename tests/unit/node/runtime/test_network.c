/* Tests pod addresses, network probes, and fifty concurrent pods. */
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "network/podnet.h"
#include "os/file.h"
#include "runtime/dial.h"
#include "runtime/runtime.h"
#include "runtime/traffic.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/pod/pod_store.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;

static void set_up(void)
{
    rig_init(&rig);
    rig_open_podnet(&rig);
    rig_open(&rig);
}

/* Without cgroup v2, processes join their cgroups themselves. */
static void set_up_v1(void)
{
    rig_init(&rig);
    (void)umount2("/sys/fs/cgroup/unified", MNT_DETACH);
    rig_open_podnet(&rig);
    rig_open(&rig);
}

static void tear_down(void)
{
    rig_fini(&rig);
    podnet_close(rig.podnet);
}

static bool can_connect(const struct address *ip, uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct timeval limit = {.tv_sec = 5};
    memcpy(&to.sin_addr, ip->ip + 12, 4);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    bool connected = connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0;
    close(fd);
    return connected;
}

static bool is_ready(struct rig *r, void *user)
{
    return rig_pod(r, *(unsigned *)user)->status.ready;
}

static void wait_ready(unsigned number)
{
    rig_wait(&rig, is_ready, &number, "ready");
}

#define SERVER "mkdir -p /www/empty; echo page > /www/index.html; exec httpd -f -p 8080 -h /www"

static void make_probe(struct runtime_probe *probe, enum runtime_action_kind kind)
{
    *probe = (struct runtime_probe){.action = {.kind = kind, .port = 8080, .path = "/index.html"},
                                    .period_ms = 50,
                                    .failure_threshold = 3};
}

/* The other pod ignores SIGTERM, so it outlasts the provider's claim to the address. In the second
 * iteration it is already stopping when the provider stops. */
START_TEST(a_joined_pod_loses_the_address_with_its_provider)
{
    struct rig_spec provider, joined;
    rig_script(&rig, &provider, 1, "exec sleep 1000");
    rig_script(&rig, &joined, 2, SERVER);
    provider.pod.offered_network = joined.pod.joined_network = "shop/vpn";
    joined.pod.grace_ms = 10 * RIG_WAIT_MS;
    make_probe(&joined.containers[0].readiness_probe, RUNTIME_ACTION_TCP);
    rig_start(&rig, &provider);
    rig_wait_running(&rig, 1);
    rig_start(&rig, &joined);
    wait_ready(2);
    const struct address ip = rig_pod(&rig, 1)->status.ip;
    const struct runtime_status *status = &rig_pod(&rig, 2)->status;
    ck_assert_mem_eq(status->ip.ip, ip.ip, sizeof(ip.ip));
    ck_assert(can_connect(&ip, 8080));
    if (_i == 1)
        rig_stop(&rig, 2, joined.pod.grace_ms);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(status->phase, RUNTIME_PHASE_RUNNING);
    ck_assert(!can_connect(&ip, 8080));
    ck_assert(!address_is_set(&status->ip));
    rig_stop(&rig, 2, 0);
    rig_wait_gone(&rig, 2);
}
END_TEST

/* In the second iteration, the pod has a user namespace that owns its network namespace. */
START_TEST(a_pod_is_reached_from_its_node)
{
    struct rig_spec spec;
    struct error error = ERROR_INIT;
    static const struct runtime_env env[] = {{"POD_IP", RUNTIME_ENV_POD_IP}};
    rig_script(&rig, &spec, 1, "echo $POD_IP; grep $POD_IP /etc/hosts; " SERVER);
    spec.containers[0].env = env;
    spec.containers[0].env_count = 1;
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_TCP);
    if (_i == 1)
        ck_assert_int_eq(
            runtime_choose_users(rig.runtime, spec.pod.id, &spec.pod.users_base, &error), 0);
    rig_start(&rig, &spec);
    wait_ready(1);
    ck_assert(can_connect(&rig_pod(&rig, 1)->status.ip, 8080));
    char text[INET_ADDRSTRLEN + 8];
    inet_ntop(AF_INET, rig_pod(&rig, 1)->status.ip.ip + 12, text, sizeof(text));
    rig_wait_log(&rig, 1, "\tpod\n"); /* The shim may not have read it yet. */
    char *log = rig_log(&rig, 1, NULL);
    strcat(text, "\n");
    ck_assert_int_eq(strncmp(log, text, strlen(text)), 0);
    strcpy(text + strlen(text) - 1, "\tpod\n");
    ck_assert_msg(strstr(log, text) != NULL, "%s", log);
    mem_free(log);
    struct address ip = rig_pod(&rig, 1)->status.ip;
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert(!can_connect(&ip, 8080));
}
END_TEST

START_TEST(an_adopted_pod_keeps_its_address)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, SERVER);
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_HTTP);
    rig_start(&rig, &spec);
    wait_ready(1);
    struct address ip = rig_pod(&rig, 1)->status.ip;
    rig_close(&rig);
    podnet_close(rig.podnet);
    rig_open_podnet(&rig);
    rig_open(&rig);
    ck_assert(address_equal(&rig_pod(&rig, 1)->status.ip, &ip));
    wait_ready(1);
    ck_assert(can_connect(&ip, 8080));
    /* No other pod gets the address. */
    for (unsigned i = 2; i < 6; i++) {
        rig_script(&rig, &spec, i, "sleep 77");
        rig_start(&rig, &spec);
        rig_wait_running(&rig, i);
        ck_assert(!address_equal(&rig_pod(&rig, i)->status.ip, &ip));
    }
}
END_TEST

/* An agent that dies before the first container starts leaves a sandbox without a record. */
START_TEST(a_sandbox_without_a_recorded_address_is_not_adopted)
{
    struct rig_spec spec;
    char path[256];
    rig_script(&rig, &spec, 1, SERVER);
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_HTTP);
    rig_start(&rig, &spec);
    wait_ready(1);
    rig_close(&rig);
    podnet_close(rig.podnet);
    TEXT_FORMAT(path, "%s/pods/%s/record", rig.data_dir, rig_id(1));
    ck_assert_int_eq(unlink(path), 0);
    rig_open_podnet(&rig);
    rig_open(&rig);
    ck_assert(rig_pod(&rig, 1)->lost);
    wait_ready(1);
    ck_assert(can_connect(&rig_pod(&rig, 1)->status.ip, 8080));
}
END_TEST

static struct runtime_network real_network;
static atomic_uint attaches_count;

/* Attaches only the first sandbox. For the second, copies the record that a dying agent would
 * leave. */
static int attach_once(void *user, int netns_fd, const struct runtime_pod *pod,
                       const struct address *wanted, struct address *ret_address,
                       struct error *error)
{
    struct buf record = BUF_INIT;
    if (attaches_count++ == 0)
        return real_network.attach(user, netns_fd, pod, wanted, ret_address, error);
    *ret_address = *wanted;
    int result = pod_store_read(rig.data_dir, pod->id, "record", &record, error);
    if (result == 0)
        result = pod_store_write(rig.data_dir, pod->id, "copy", &record, error);
    buf_fini(&record);
    return result;
}

START_TEST(a_recreated_sandbox_without_a_network_is_not_adopted)
{
    struct rig_spec spec;
    char copy[256], record[256];
    rig_close(&rig);
    real_network = rig.config.network;
    rig.config.network.attach = attach_once;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, SERVER);
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_HTTP);
    rig_start(&rig, &spec);
    wait_ready(1);
    kill(rig_shim_pid(&rig), SIGKILL);
    rig_wait_restarts(&rig, 1, 1);
    rig_close(&rig);
    podnet_close(rig.podnet);
    pod_store_path(copy, sizeof(copy), rig.data_dir, rig_id(1), "copy");
    pod_store_path(record, sizeof(record), rig.data_dir, rig_id(1), "record");
    ck_assert_int_eq(rename(copy, record), 0);
    rig_open_podnet(&rig);
    rig_open(&rig);
    ck_assert(rig_pod(&rig, 1)->lost);
    wait_ready(1);
    ck_assert(can_connect(&rig_pod(&rig, 1)->status.ip, 8080));
}
END_TEST

START_TEST(a_finished_pod_does_not_take_its_address_back)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
    struct address ip = rig_pod(&rig, 1)->status.ip;
    rig_close(&rig);
    podnet_close(rig.podnet);
    rig_open_podnet(&rig);
    rig_open(&rig);
    rig_script(&rig, &spec, 2, "exec sleep 77");
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 2);
    ck_assert(address_equal(&rig_pod(&rig, 2)->status.ip, &ip));
}
END_TEST

static uv_sem_t may_attach;

static int attach_slowly(void *user, int netns_fd, const struct runtime_pod *pod,
                         const struct address *wanted, struct address *ret_address,
                         struct error *error)
{
    uv_sem_wait(&may_attach);
    uv_sem_post(&may_attach);
    return real_network.attach(user, netns_fd, pod, wanted, ret_address, error);
}

static bool has_lasting_status(struct rig *r, void *user)
{
    return rig_pod(r, 1)->reports_count > 0 && !rig_pod(r, 1)->status.is_transient;
}

START_TEST(a_status_is_transient_only_during_a_quick_start)
{
    struct rig_spec spec;
    struct runtime_status status;
    struct error error;
    mem_free(
        rig_run(&rig, "true")); /* Starts the shim, which makes the loop wait for the worker. */
    rig_close(&rig);
    ck_assert_int_eq(uv_sem_init(&may_attach, 0), 0);
    real_network = rig.config.network;
    rig.config.network.attach = attach_slowly;
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "exec sleep 77");
    rig_start(&rig, &spec);
    ck_assert_int_eq(runtime_pod_status(rig.runtime, rig_id(1), &status, &error), 0);
    ck_assert(status.is_transient);
    rig_wait(&rig, has_lasting_status, NULL, "the report of a slow start");
    ck_assert_str_eq(rig_pod(&rig, 1)->containers[0].reason, "ContainerCreating");
    uv_sem_post(&may_attach);
    rig_script(&rig, &spec, 2, "exec sleep 77");
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 2);
    ck_assert(!rig_pod(&rig, 2)->status.is_transient);
    uv_sem_destroy(&may_attach);
}
END_TEST

START_TEST(a_lost_pod_gets_its_address_again)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, SERVER);
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_HTTP);
    rig_start(&rig, &spec);
    wait_ready(1);
    struct address ip = rig_pod(&rig, 1)->status.ip;
    kill(rig_shim_pid(&rig), SIGKILL);
    uint64_t killed_ns = uv_hrtime();
    rig_wait_restarts(&rig, 1, 1);
    wait_ready(1);
    /* It must not wait 25 to 45 s for the node's stale neighbor entry to expire. */
    ck_assert_uint_lt((uv_hrtime() - killed_ns) / 1000000, 20000);
    ck_assert(address_equal(&rig_pod(&rig, 1)->status.ip, &ip));
    ck_assert(can_connect(&ip, 8080));
}
END_TEST

START_TEST(host_network_pods_share_the_host_namespace)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "ip addr show shoal0 | grep -c 10.99.0.1; hostname");
    spec.pod.host_network = true;
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "1\nrig\n");
    mem_free(text);
}
END_TEST

/* The hosts file has the node's entries and the pod's host aliases. */
START_TEST(host_network_pods_get_the_host_hosts_file)
{
    struct rig_spec spec;
    char hosts[65536];
    ck_assert_int_gt(file_read_string(AT_FDCWD, "/etc/hosts", hosts, sizeof(hosts) - 64), 0);
    strcat(hosts, "\n# Entries added by HostAliases.\n10.9.8.7\tneighbor\n");
    rig_script(&rig, &spec, 1, "cat /etc/hosts");
    spec.pod.host_network = true;
    spec.pod.hosts_extra = "10.9.8.7\tneighbor\n";
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    static const char header[] = "# Kubernetes-managed hosts file (host network).\n";
    ck_assert_int_eq(strncmp(text, header, strlen(header)), 0);
    ck_assert_str_eq(text + strlen(header), hosts);
    mem_free(text);
}
END_TEST

START_TEST(the_pod_ip_expands_inside_strings)
{
    static const struct runtime_env env[] = {
        {"POD_IP", RUNTIME_ENV_POD_IP},
        {"URL", "http://" RUNTIME_ENV_POD_IP ":80 " RUNTIME_ENV_POD_IP},
    };
    static const char *const argv[] = {"/bin/sh", "-c", "echo $POD_IP; echo $URL; echo $0",
                                       "--bind=" RUNTIME_ENV_POD_IP};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "");
    spec.containers[0].env = env;
    spec.containers[0].env_count = 2;
    spec.containers[0].argv = argv;
    spec.containers[0].argv_count = 4;
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char ip[INET_ADDRSTRLEN];
    char wanted[256];
    inet_ntop(AF_INET, rig_pod(&rig, 1)->status.ip.ip + 12, ip, sizeof(ip));
    TEXT_FORMAT(wanted, "%s\nhttp://%s:80 %s\n--bind=%s\n", ip, ip, ip, ip);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, wanted);
    mem_free(text);
}
END_TEST

START_TEST(any_user_may_bind_a_low_port)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "httpd -p 80 -h / && echo bound");
    spec.containers[0].user = "www";
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "bound");
}
END_TEST

/* ---- probes */

/* Sends a signal to the container's shell, which runs its trap. */
static void signal_main(int signal)
{
    ck_assert_int_eq(kill(rig_pod(&rig, 1)->containers[0].pid, signal), 0);
}

START_TEST(readiness_follows_the_probe)
{
    static const char *const check[] = {"/bin/test", "-e", "/tmp/ready"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "trap 'touch /tmp/ready' USR1; trap 'rm /tmp/ready' USR2; echo up; "
               "while :; do sleep 0.02; done");
    spec.containers[0].readiness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
        .period_ms = 20,
        .timeout_ms = 5000,
        .failure_threshold = 2};
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    rig_wait_log(&rig, 1, "up");
    ck_assert(!rig_pod(&rig, 1)->status.ready);
    signal_main(SIGUSR1);
    wait_ready(1);
    signal_main(SIGUSR2);
    while (rig_pod(&rig, 1)->status.ready)
        uv_run(&rig.loop, UV_RUN_ONCE);
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].restart_count, 0);
    ck_assert_str_eq(rig_pod(&rig, 1)->containers[0].message,
                     "readiness probe failed: command exited with code 1");
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].cause, CAUSE_READINESS_FAILED);
}
END_TEST

#define LONGER_THAN_ANY_TEST_MS 3600000

/* Returns a probe that fails only its first three attempts. Its second period never begins. */
static struct runtime_probe late_probe(void)
{
    static const char *const check[] = {
        "/bin/sh", "-c", "echo >> /tmp/attempts; test $(wc -l < /tmp/attempts) -gt 3"};
    return (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
        .period_ms = LONGER_THAN_ANY_TEST_MS,
        .timeout_ms = RIG_WAIT_MS,
        .failure_threshold = 2};
}

START_TEST(retries_do_not_count_as_failures)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "exec sleep 600");
    *(_i == 0 ? &spec.containers[0].readiness_probe : &spec.containers[0].startup_probe) =
        late_probe();
    rig_start(&rig, &spec);
    wait_ready(1);
    ck_assert(!rig_pod(&rig, 1)->containers[0].has_terminated);
}
END_TEST

/* Pods 2 and 3 show what does not happen while pod 1 makes its four attempts. */
START_TEST(retries_respect_the_initial_delay_and_the_success_threshold)
{
    static const char *const passing[] = {"/bin/sh", "-c", "echo passed > /proc/1/fd/1"};
    for (unsigned number = 3; number > 0; number--) {
        struct rig_spec spec;
        struct runtime_probe *probe = &spec.containers[0].readiness_probe;
        rig_script(&rig, &spec, number, "exec sleep 600");
        *probe = late_probe();
        if (number > 1)
            probe->action.argv = passing;
        probe->initial_delay_ms = number == 2 ? LONGER_THAN_ANY_TEST_MS : 0;
        probe->success_threshold = number == 3 ? 2 : 1;
        rig_start(&rig, &spec);
    }
    rig_wait_log(&rig, 3, "passed");
    wait_ready(1);
    ck_assert(!rig_pod(&rig, 2)->was_ready);
    ck_assert(!rig_pod(&rig, 3)->was_ready);
}
END_TEST

/* Probes resume without repeating their initial delays. */
START_TEST(an_adopted_pod_keeps_its_readiness)
{
    static const char *const check[] = {"/bin/test", "!", "-e", "/tmp/sick"};
    const struct runtime_probe probe = {
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 4},
        .initial_delay_ms = 200,
        .period_ms = 20,
        .timeout_ms = 5000,
        .failure_threshold = 2};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "trap 'touch /tmp/sick' USR1; echo up; while :; do sleep 0.02; done");
    spec.containers[0].startup_probe = spec.containers[0].readiness_probe = probe;
    rig_start(&rig, &spec);
    wait_ready(1);
    rig_wait_log(&rig, 1, "up");
    for (int ready = 1; ready >= 0; ready--) {
        rig_close(&rig);
        podnet_close(rig.podnet);
        rig_open_podnet(&rig);
        rig_open(&rig);
        ck_assert_int_eq(rig_pod(&rig, 1)->status.ready, ready);
        signal_main(SIGUSR1);
        while (rig_pod(&rig, 1)->status.ready)
            uv_run(&rig.loop, UV_RUN_ONCE);
    }
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].restart_count, 0);
}
END_TEST

START_TEST(a_failed_liveness_probe_restarts)
{
    static const char *const check[] = {"/bin/sh", "-c", "seq 2000; echo unhealthy; exit 3"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap 'exit 0' TERM; while :; do sleep 0.02; done");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
        .period_ms = 20,
        .timeout_ms = 5000,
        .failure_threshold = 2};
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 1);
    ck_assert_ptr_nonnull(strstr(rig_pod(&rig, 1)->containers[0].last.message,
                                 "liveness probe failed: command exited with code 3: unhealthy"));
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].last.cause, CAUSE_LIVENESS_FAILED);
}
END_TEST

/* Pod and probe grace periods for a container that ignores SIGTERM. */
static const struct {
    uint32_t pod_ms;
    uint32_t probe_ms;
} graces[] = {{10 * RIG_WAIT_MS, 100}, {0, 0}};

START_TEST(a_failed_probe_has_its_own_grace_period)
{
    static const char *const check[] = {"/bin/false"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap '' TERM; while :; do sleep 0.02; done");
    spec.pod.grace_ms = graces[_i].pod_ms;
    spec.containers[0].liveness_probe =
        (struct runtime_probe){.action = {RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 1},
                               .timeout_ms = 5000,
                               .failure_threshold = 1,
                               .grace_ms = graces[_i].probe_ms};
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.signal, SIGKILL);
}
END_TEST

START_TEST(a_startup_probe_delays_the_others)
{
    static const char *const started[] = {"/bin/test", "-e", "/tmp/started"};
    static const char *const alive[] = {"/bin/test", "-e", "/tmp/started"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "trap 'touch /tmp/started' USR1; echo up; while :; do sleep 0.02; done");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    spec.containers[0].startup_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = started, .argv_count = 3},
        .period_ms = 20,
        .timeout_ms = 5000,
        .failure_threshold = 1000};
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = alive, .argv_count = 3},
        .period_ms = 20,
        .timeout_ms = 5000,
        .failure_threshold = 1};
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    rig_wait_log(&rig, 1, "up");
    ck_assert(!rig_pod(&rig, 1)->containers[0].started);
    signal_main(SIGUSR1);
    wait_ready(1);
    ck_assert(rig_pod(&rig, 1)->containers[0].started);
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].restart_count, 0);
}
END_TEST

static const struct {
    const char *path;
    enum runtime_action_kind kind;
    uint16_t port;
    const char *message;
    bool tls;
} broken[] = {
    {"/missing", RUNTIME_ACTION_HTTP, 8080, "HTTP status 404", false},
    {"/empty", RUNTIME_ACTION_HTTP, 8080, "HTTP status 404", false}, /* After a redirect. */
    {"/", RUNTIME_ACTION_HTTP, 9999, "connection refused", false},
    {NULL, RUNTIME_ACTION_TCP, 9999, "connection refused", false},
    {NULL, RUNTIME_ACTION_HTTP, 7777, "not HTTP", false},
    {NULL, RUNTIME_ACTION_HTTP, 7778, "no response within 300 ms", false},
    {NULL, RUNTIME_ACTION_HTTP, 7777, "TLS handshake failed", true},
};

START_TEST(probe_failures_have_a_reason)
{
    struct rig_spec spec;
    /* Port 7777 (0x1E61) responds with garbage, and 7778 never responds. The server starts last. */
    rig_script(&rig, &spec, 1,
               "(while :; do echo garbage | nc -l -p 7777; done) & sleep 77 | nc -l -p 7778 & "
               "until [ $(cat /proc/net/tcp* | grep -c ':1E6[12] 0*:0000 0A') = 2 ]; do "
               "sleep 0.01; done; " SERVER);
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    spec.containers[0].liveness_probe = (struct runtime_probe){.action = {.kind = broken[_i].kind,
                                                                          .path = broken[_i].path,
                                                                          .port = broken[_i].port,
                                                                          .tls = broken[_i].tls},
                                                               .period_ms = 50,
                                                               .timeout_ms = 300,
                                                               .failure_threshold = 1};
    /* Wait until the server listens. */
    make_probe(&spec.containers[0].startup_probe, RUNTIME_ACTION_TCP);
    spec.containers[0].startup_probe.failure_threshold = 1000000;
    spec.pod.grace_ms = 1;
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 1);
    ck_assert_msg(strstr(rig_pod(&rig, 1)->containers[0].last.message, broken[_i].message) != NULL,
                  "%s", rig_pod(&rig, 1)->containers[0].last.message);
}
END_TEST

static int listen_on_loopback(uint16_t port)
{
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    ck_assert_int_eq(system("ip link set lo up"), 0);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&at, sizeof(at)), 0);
    ck_assert_int_eq(listen(fd, 16), 0);
    return fd;
}

/* The pod listens on port 8080, and the host on 8081. */
static const struct {
    bool host_network;
    uint16_t port;
    bool is_reached;
} loopbacks[] = {{false, 8080, true}, {false, 8081, false}, {true, 8081, true}};

START_TEST(a_probe_reaches_what_its_pod_reaches)
{
    struct rig_spec spec;
    int fd = listen_on_loopback(8081);
    rig_script(&rig, &spec, 1, SERVER);
    spec.pod.host_network = loopbacks[_i].host_network;
    make_probe(&spec.containers[0].startup_probe, RUNTIME_ACTION_TCP);
    spec.containers[0].startup_probe.failure_threshold = 1000000;
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_TCP, .host = "127.0.0.1", .port = loopbacks[_i].port},
        .period_ms = 20,
        .failure_threshold = 1};
    spec.containers[0].readiness_probe = spec.containers[0].liveness_probe;
    rig_start(&rig, &spec);
    if (loopbacks[_i].is_reached) {
        wait_ready(1);
    } else {
        rig_wait_terminated(&rig, 1);
        ck_assert(!rig_pod(&rig, 1)->was_ready);
        ck_assert_ptr_nonnull(
            strstr(rig_pod(&rig, 1)->containers[0].last.message, "connection refused"));
    }
    close(fd);
}
END_TEST

/* A script that the server runs for /cgi-bin/to?LOCATION. It redirects to itself without one. */
#define REDIRECTOR                                                                                 \
    "mkdir -p /www/cgi-bin; printf '%s\\n' '#!/bin/sh' 'printf \"Status: 302 "                     \
    "Found\\r\\nLocation: "                                                                        \
    "%s\\r\\n\\r\\nFound\" \"${QUERY_STRING:-to}\"' >/www/cgi-bin/to; busybox chmod +x "           \
    "/www/cgi-bin/to; "

static const struct {
    const char *path, *message;
    bool passes;
} redirects[] = {
    {"/cgi-bin/to?../index.html", "", true},
    {"/cgi-bin/to?http://192.0.2.1/",
     "Readiness probe warning: Probe terminated redirects, Response body: Found", true},
    {"/cgi-bin/to?//127.0.0.1:9999/", "readiness probe failed: connection refused", false},
    {"/cgi-bin/to", "readiness probe failed: stopped after 10 redirects", false},
};

static bool shows_redirect(struct rig *r, void *user)
{
    const int i = *(int *)user;
    return rig_pod(r, 1)->status.ready == redirects[i].passes &&
           string_equal(rig_pod(r, 1)->containers[0].message, redirects[i].message);
}

/* The host listens on port 9999, which a redirect must not reach. */
START_TEST(probes_follow_redirects)
{
    struct rig_spec spec;
    int fd = listen_on_loopback(9999);
    rig_script(&rig, &spec, 1, REDIRECTOR SERVER);
    make_probe(&spec.containers[0].startup_probe, RUNTIME_ACTION_TCP);
    spec.containers[0].startup_probe.failure_threshold = 1000000;
    spec.containers[0].readiness_probe =
        (struct runtime_probe){.action = {.kind = RUNTIME_ACTION_HTTP,
                                          .host = "127.0.0.1",
                                          .port = 8080,
                                          .path = redirects[_i].path},
                               .period_ms = 50,
                               .timeout_ms = RIG_WAIT_MS};
    rig_start(&rig, &spec);
    rig_wait(&rig, shows_redirect, &_i, redirects[_i].path);
    close(fd);
}
END_TEST

/* The second run has a preStop hook. Only the target of the redirect ends the container. */
START_TEST(hooks_follow_redirects)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               REDIRECTOR "printf '%s\\n' '#!/bin/sh' ': >/tmp/hit' >/www/cgi-bin/hit; "
                          "busybox chmod +x /www/cgi-bin/hit; httpd -p 8080 -h /www; echo up; "
                          "until test -e /tmp/hit; do sleep 0.02; done; exit 7");
    const struct runtime_action hook = {
        .kind = RUNTIME_ACTION_HTTP, .host = "127.0.0.1", .port = 8080, .path = "/cgi-bin/to?hit"};
    if (_i == 0) { /* The server must listen before the hook runs, so it is a sidecar. */
        spec.containers[1] = spec.containers[0];
        spec.containers[1].name = "hooked";
        spec.containers[1].argv = (const char *const[]){"/bin/sh", "-c", "sleep 1000"};
        spec.containers[1].post_start = hook;
        spec.containers[0].init_container = spec.containers[0].sidecar = true;
        make_probe(&spec.containers[0].startup_probe, RUNTIME_ACTION_TCP);
        spec.containers[0].startup_probe.failure_threshold = 1000000;
        spec.pod.containers_count = 2;
        /* The server may exit before it responds. The failed hook must not end the pod then. */
        spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
        rig_start(&rig, &spec);
        rig_wait_restarts(&rig, 1, 1);
    } else {
        spec.containers[0].pre_stop = hook;
        rig_start(&rig, &spec);
        rig_wait_running(&rig, 1);
        rig_wait_log(&rig, 1, "up");
        rig_stop(&rig, 1, RIG_WAIT_MS);
        rig_wait_gone(&rig, 1);
    }
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 7);
}
END_TEST

/* Its children are killed too, even one that has left its session and parent (containerd#4594). */
START_TEST(a_hanging_exec_probe_is_killed)
{
    static const char *const check[] = {"/bin/sh", "-c",
                                        "(busybox setsid sleep 66 </dev/null >/dev/null 2>&1 &); "
                                        "sleep 66 & sleep 66; true"};
    struct rig_spec spec;
    rig_script(
        &rig, &spec, 1,
        "left() { ps -o args | grep -c ^sleep.66; }; "
        "trap 'n=100; while [ $(left) != 0 ] && [ $n -gt 0 ]; do sleep 0.05; n=$((n-1)); done; "
        "left; exit 0' TERM; while :; do sleep 0.02; done");
    spec.pod.restart_policy = RUNTIME_RESTART_NEVER;
    spec.pod.grace_ms = RIG_WAIT_MS;
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
        .period_ms = 10,
        .timeout_ms = 300,
        .failure_threshold = 3};
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "0\n");
    mem_free(text);
    ck_assert_ptr_nonnull(
        strstr(rig_pod(&rig, 1)->containers[0].last.message, "liveness probe failed"));
}
END_TEST

START_TEST(hooks_run_in_the_container)
{
    static const char *const hook[] = {
        "/bin/sh", "-c", "id -u > /tmp/hook; pwd >> /tmp/hook; echo $COLOR >> /tmp/hook"};
    static const struct runtime_env env[] = {{"COLOR", "green"}};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "while ! grep -q green /tmp/hook 2>/dev/null; do sleep 0.02; done; cat /tmp/hook");
    spec.containers[0].env = env;
    spec.containers[0].env_count = 1;
    spec.containers[0].user = "www";
    spec.containers[0].cwd = "/var";
    spec.containers[0].post_start =
        (struct runtime_action){.kind = RUNTIME_ACTION_EXEC, .argv = hook, .argv_count = 3};
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_str_eq(text, "33\n/var\ngreen\n");
    mem_free(text);
}
END_TEST

START_TEST(a_failed_post_start_kills_the_container)
{
    static const char *const hook[] = {"/bin/false"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap 'exit 0' TERM; while :; do sleep 0.02; done");
    spec.containers[0].post_start =
        (struct runtime_action){.kind = RUNTIME_ACTION_EXEC, .argv = hook, .argv_count = 1};
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    ck_assert_ptr_nonnull(
        strstr(rig_pod(&rig, 1)->containers[0].last.message, "postStart hook failed"));
}
END_TEST

static bool hook_is_waiting(struct rig *state, void *user)
{
    const struct runtime_container_status *first = &rig_pod(state, 1)->containers[0];
    if (first->state != RUNTIME_CONTAINER_RUNNING)
        return false;
    MEM_AUTO char *log = rig_log(state, 1, first->name);
    return strstr(log, "waiting") != NULL;
}

static bool later_container_runs(struct rig *state, void *user)
{
    return rig_pod(state, 1)->containers[1].state == RUNTIME_CONTAINER_RUNNING;
}

/* The hook returns once the container has seen that it is alone. The liveness probe fails until
 * then. The second run restarts the agent meanwhile. */
START_TEST(post_start_holds_back_probes_and_later_containers)
{
    static const char *const hook[] = {
        "/bin/sh", "-c",
        ": >/dev/shm/begun; until test -e /dev/shm/go; do sleep 0.02; done; : >/dev/shm/done"};
    static const char *const check[] = {"/bin/sh", "-c", "test -e /dev/shm/done"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "trap ': >/dev/shm/go' USR1; until test -e /dev/shm/begun; do sleep 0.02; done; "
               "sleep 0.3; echo waiting; while :; do sleep 0.02; done");
    spec.containers[1] = spec.containers[0];
    spec.containers[1].name = "later";
    spec.containers[1].argv =
        (const char *const[]){"/bin/sh", "-c", "test -e /dev/shm/done && sleep 1000"};
    spec.pod.containers_count = 2;
    spec.containers[0].post_start =
        (struct runtime_action){.kind = RUNTIME_ACTION_EXEC, .argv = hook, .argv_count = 3};
    spec.containers[0].liveness_probe = (struct runtime_probe){
        .action = {.kind = RUNTIME_ACTION_EXEC, .argv = check, .argv_count = 3},
        .timeout_ms = RIG_WAIT_MS,
        .failure_threshold = 1};
    rig_start(&rig, &spec);
    rig_wait(&rig, hook_is_waiting, NULL, "the hook runs");
    if (_i == 1) {
        rig_close(&rig);
        rig_open(&rig);
        rig_wait(&rig, hook_is_waiting, NULL, "the hook runs again");
    }
    const struct rig_pod *pod = rig_pod(&rig, 1);
    ck_assert(!pod->containers[0].ready && !pod->containers[0].started);
    ck_assert_int_eq(pod->containers[1].state, RUNTIME_CONTAINER_WAITING);
    ck_assert_int_eq(kill(pod->containers[0].pid, SIGUSR1), 0);
    wait_ready(1);
    ck_assert(!pod->containers[0].has_terminated && !pod->containers[1].has_terminated);
}
END_TEST

START_TEST(a_failed_post_start_lets_later_containers_start)
{
    static const char *const hook[] = {"/bin/false"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap 'exit 0' TERM; while :; do sleep 0.02; done");
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    spec.containers[1] = spec.containers[0];
    spec.containers[1].name = "later";
    spec.pod.containers_count = 2;
    spec.containers[0].post_start =
        (struct runtime_action){.kind = RUNTIME_ACTION_EXEC, .argv = hook, .argv_count = 1};
    rig_start(&rig, &spec);
    rig_wait(&rig, later_container_runs, NULL, "the later container runs");
    ck_assert(rig_pod(&rig, 1)->containers[0].has_terminated && !rig_pod(&rig, 1)->was_ready);
}
END_TEST

/* ---- many pods */

#define MANY 50

static bool all_running(struct rig *r, void *user)
{
    for (unsigned i = 0; i < MANY; i++)
        if (rig_pod(r, 1000 + i)->status.phase != RUNTIME_PHASE_RUNNING)
            return false;
    return true;
}

static bool all_gone(struct rig *r, void *user)
{
    for (unsigned i = 0; i < MANY; i++)
        if (!rig_pod(r, 1000 + i)->status.gone)
            return false;
    return true;
}

START_TEST(fifty_pods)
{
    struct rig_spec spec;
    uint64_t start_ns = uv_hrtime();
    for (unsigned i = 0; i < MANY; i++) {
        rig_script(&rig, &spec, 1000 + i, "exec sleep 777");
        rig_start(&rig, &spec);
    }
    rig_wait(&rig, all_running, NULL, "fifty running");
    uint64_t running_ns = uv_hrtime();
    for (unsigned i = 0; i < MANY; i++)
        for (unsigned j = 0; j < i; j++)
            ck_assert(!address_equal(&rig_pod(&rig, 1000 + i)->status.ip,
                                     &rig_pod(&rig, 1000 + j)->status.ip));
    rig_close(&rig);
    podnet_close(rig.podnet);
    rig_open_podnet(&rig);
    uint64_t open_ns = uv_hrtime();
    rig_open(&rig);
    uint64_t adopted_ns = uv_hrtime();
    for (unsigned i = 0; i < MANY; i++)
        ck_assert(rig_pod(&rig, 1000 + i)->adopted && !rig_pod(&rig, 1000 + i)->lost);
    for (unsigned i = 0; i < MANY; i++)
        rig_stop(&rig, 1000 + i, 0);
    uint64_t stop_ns = uv_hrtime();
    rig_wait(&rig, all_gone, NULL, "fifty gone");
    printf("%d pods: running after %u ms, adopted in %u ms, gone after %u ms\n", MANY,
           (unsigned)((running_ns - start_ns) / 1000000),
           (unsigned)((adopted_ns - open_ns) / 1000000),
           (unsigned)((uv_hrtime() - stop_ns) / 1000000));
    ck_assert_msg(rig.problems_count == 0, "%s", rig.problem);
}
END_TEST

static bool has_come(struct rig *r, void *until_ms)
{
    return uv_now(&r->loop) >= *(uint64_t *)until_ms;
}

/* The request ends, the grace period ends, or a second stop shortens it. */
START_TEST(a_stop_waits_for_an_open_request)
{
    struct rig_spec spec;
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(8080)};
    rig_script(&rig, &spec, 1,
               "trap 'exit 6' TERM; httpd -f -p 8080 & while :; do sleep 0.02; done");
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_TCP);
    spec.pod.idle_connection_ms = 1000;
    rig_start(&rig, &spec);
    wait_ready(1);
    memcpy(&to.sin_addr, rig_pod(&rig, 1)->status.ip.ip + 12, 4);
    fd_auto_t fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert(connect(fd, (struct sockaddr *)&to, sizeof(to)) == 0 && write(fd, "GET /", 5) == 5);
    rig_stop(&rig, 1, _i == 1 ? 4500 : 10 * RIG_WAIT_MS);
    rig_wait(&rig, has_come, &(uint64_t){uv_now(&rig.loop) + 500}, "a pause");
    ck_assert(rig_has_processes(&rig) && rig_pod(&rig, 1)->containers[0].last.exit_code == 0);
    if (_i == 0)
        ck_assert_int_eq(shutdown(fd, SHUT_RDWR), 0);
    if (_i == 2)
        rig_stop(&rig, 1, 2000);
    rig_wait_terminated(&rig, 1);
    ck_assert_int_eq(rig_pod(&rig, 1)->containers[0].last.exit_code, 6);
}
END_TEST

#define HEALTH_CHECK "GET /health HTTP/1.1\r\nHost: a\r\n"

/* Sends the text on the connection. The server waits for the end of the head, so it owes a
 * response. */
static void send_text(int fd, const char *text)
{
    ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    rig_wait(&rig, has_come, &(uint64_t){uv_now(&rig.loop) + 100}, "a pause");
}

static int connect_to_pod(uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port)};
    memcpy(&to.sin_addr, rig_pod(&rig, 1)->status.ip.ip + 12, 4);
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
    return fd;
}

static bool is_busy(uint32_t drain_idle_ms)
{
    return runtime_pod_traffic(rig.runtime, rig_id(1), drain_idle_ms).is_busy;
}

static void request_and_close(const char *text)
{
    char response[4096];
    fd_auto_t fd = connect_to_pod(8080);
    send_text(fd, text);
    while (read(fd, response, sizeof(response)) > 0) {
    }
}

START_TEST(only_requests_that_use_a_pod_keep_it_busy)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "httpd -f -p 8081 & until nc 127.0.0.1 8081 </dev/null; do :; done; kill -STOP $!; "
               "httpd -f -p 8080 & while :; do wget -qO- http://127.0.0.1:8080/; sleep 0.1; done");
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_TCP);
    rig_start(&rig, &spec);
    wait_ready(1);
    (void)is_busy(0);
    close(connect_to_pod(8081)); /* A TCP health check, which that server does not notice. */
    request_and_close(HEALTH_CHECK "\r\n");
    request_and_close("GET /gauges HTTP/1.1\r\nX-Prometheus-Scrape-Timeout-Seconds: 9\r\n\r\n");
    ck_assert(!is_busy(0));
    request_and_close("GET /work HTTP/1.1\r\n\r\n"); /* It ends between two surveys. */
    ck_assert(is_busy(0));
    ck_assert(!is_busy(0));

    fd_auto_t fd = connect_to_pod(8080);
    send_text(fd, HEALTH_CHECK);
    ck_assert(!is_busy(0) && !is_busy(60000));
    send_text(fd, "Other: data\r\n");
    ck_assert(is_busy(0) && is_busy(0) && is_busy(60000));
}
END_TEST

/* Any client can label a request as a check, and a body may begin like one. */
START_TEST(a_stop_waits_for_a_check_that_lasts)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "httpd -f -p 8080");
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_TCP);
    rig_start(&rig, &spec);
    wait_ready(1);
    (void)is_busy(0);
    fd_auto_t fd = connect_to_pod(8080);
    send_text(fd, HEALTH_CHECK);
    rig_wait(&rig, has_come, &(uint64_t){uv_now(&rig.loop) + 1100}, "a pause");
    ck_assert(!is_busy(0));
    ck_assert(is_busy(60000));
}
END_TEST

static void ignore_data(void *, struct bytes)
{
}

static void ignore_writable(void *)
{
}

static void ignore_end(void *, const struct error *)
{
}

START_TEST(a_forwarded_port_keeps_a_pod_busy)
{
    const struct runtime_dial_callbacks callbacks = {
        .on_data = ignore_data, .on_writable = ignore_writable, .on_ended = ignore_end};
    struct runtime_dial *dial = NULL;
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "httpd -f -p 8080");
    make_probe(&spec.containers[0].readiness_probe, RUNTIME_ACTION_TCP);
    rig_start(&rig, &spec);
    wait_ready(1);
    (void)is_busy(0);
    ck_assert_int_eq(runtime_dial_open(rig.runtime, rig_id(1),
                                       (struct runtime_dial_target){.port = 8080}, &callbacks,
                                       &dial, &ERROR_INIT),
                     0);
    runtime_dial_write(dial, bytes_of_string("GET /work HTTP/1.1\r\n"));
    rig_wait(&rig, has_come, &(uint64_t){uv_now(&rig.loop) + 100}, "a pause");
    ck_assert(is_busy(0) && is_busy(0) && is_busy(60000));
    runtime_dial_close(dial);
}
END_TEST

/* `user` has the expected results for HTTP and HTTPS. */
static bool have_ports_failed(struct rig *node, void *user)
{
    const bool *expected = user;
    return runtime_has_ingress_port_failed(node->runtime, 0) == expected[0] &&
           runtime_has_ingress_port_failed(node->runtime, 1) == expected[1];
}

START_TEST(the_shim_reports_which_ingress_port_is_in_use)
{
    const struct runtime_ingress_proxy proxy = {.http_port = 8080, .https_port = 8443};
    const struct sockaddr_in taken = {
        .sin_family = AF_INET, .sin_port = htons(_i == 0 ? proxy.http_port : proxy.https_port)};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(fd, (const struct sockaddr *)&taken, sizeof(taken)), 0);
    runtime_start_ingress_proxy(rig.runtime);
    runtime_serve_ingress_proxy(rig.runtime, &proxy);
    rig_wait(&rig, have_ports_failed, (bool[]){_i == 0, _i == 1}, "one failed port");
    close(fd);
    runtime_serve_ingress_proxy(rig.runtime, &proxy);
    rig_wait(&rig, have_ports_failed, (bool[]){false, false}, "both ports");
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/network");
    TCase *c = tcase_create("network");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, a_pod_is_reached_from_its_node, 0, 2);
    tcase_add_test(c, an_adopted_pod_keeps_its_address);
    tcase_add_test(c, a_sandbox_without_a_recorded_address_is_not_adopted);
    tcase_add_test(c, a_recreated_sandbox_without_a_network_is_not_adopted);
    tcase_add_test(c, a_finished_pod_does_not_take_its_address_back);
    tcase_add_test(c, a_status_is_transient_only_during_a_quick_start);
    tcase_add_test(c, a_lost_pod_gets_its_address_again);
    tcase_add_test(c, host_network_pods_share_the_host_namespace);
    tcase_add_test(c, host_network_pods_get_the_host_hosts_file);
    tcase_add_test(c, the_pod_ip_expands_inside_strings);
    tcase_add_test(c, any_user_may_bind_a_low_port);
    tcase_add_test(c, readiness_follows_the_probe);
    tcase_add_loop_test(c, retries_do_not_count_as_failures, 0, 2);
    tcase_add_test(c, retries_respect_the_initial_delay_and_the_success_threshold);
    tcase_add_test(c, an_adopted_pod_keeps_its_readiness);
    tcase_add_test(c, a_failed_liveness_probe_restarts);
    tcase_add_loop_test(c, a_failed_probe_has_its_own_grace_period, 0, 2);
    tcase_add_test(c, a_startup_probe_delays_the_others);
    tcase_add_loop_test(c, probe_failures_have_a_reason, 0, ARRAY_LENGTH(broken));
    tcase_add_loop_test(c, a_probe_reaches_what_its_pod_reaches, 0, ARRAY_LENGTH(loopbacks));
    tcase_add_loop_test(c, probes_follow_redirects, 0, ARRAY_LENGTH(redirects));
    tcase_add_loop_test(c, hooks_follow_redirects, 0, 2);
    tcase_add_test(c, a_hanging_exec_probe_is_killed);
    tcase_add_test(c, hooks_run_in_the_container);
    tcase_add_test(c, a_failed_post_start_kills_the_container);
    tcase_add_loop_test(c, post_start_holds_back_probes_and_later_containers, 0, 2);
    tcase_add_test(c, a_failed_post_start_lets_later_containers_start);
    tcase_add_loop_test(c, a_joined_pod_loses_the_address_with_its_provider, 0, 2);
    tcase_add_test(c, fifty_pods);
    tcase_add_loop_test(c, the_shim_reports_which_ingress_port_is_in_use, 0, 2);
    tcase_add_loop_test(c, a_stop_waits_for_an_open_request, 0, 3);
    tcase_add_test(c, only_requests_that_use_a_pod_keep_it_busy);
    tcase_add_test(c, a_stop_waits_for_a_check_that_lasts);
    tcase_add_test(c, a_forwarded_port_keeps_a_pod_busy);
    suite_add_tcase(s, c);
    c = tcase_create("cgroup v1");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up_v1, tear_down);
    tcase_add_loop_test(c, a_pod_is_reached_from_its_node, 0, 2);
    tcase_add_test(c, a_hanging_exec_probe_is_killed);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
