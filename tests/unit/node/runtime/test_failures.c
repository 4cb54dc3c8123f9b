/* Tests that a failure at each step between clone3 and exec is reported in the pod's status and
 * leaves nothing behind. Also tests pods that are rejected before they start. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/mount.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/status/cause.h"
#include "base/text.h"
#include "runtime/health.h"
#include "src/node/runtime/common/fs.h"
#include "src/node/runtime/runtime_internal.h"
#include "tests/unit/node/runtime/remove_dir.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;

static void set_up(void)
{
    rig_init(&rig);
    rig_open(&rig);
}

static void tear_down(void)
{
    rig_fini(&rig);
}

static void in_image(const char *name, const char *text, mode_t mode)
{
    char path[512];
    TEXT_FORMAT(path, "%s/%s", rig.image_dir, name);
    ck_assert_int_eq(fs_write_text(path, text, mode), 0);
    ck_assert_int_eq(chmod(path, mode), 0);
}

static void link_in_image(const char *name, const char *to)
{
    char path[512];
    TEXT_FORMAT(path, "%s/%s", rig.image_dir, name);
    (void)remove_dir(path);
    ck_assert_int_eq(symlink(to, path), 0);
}

static void set_program(struct rig_spec *spec, const char *program)
{
    spec->argv[0] = program;
    spec->containers[0].argv_count = 1;
}

/* ---- one case per step */

static void missing_layer(struct rig_spec *spec)
{
    /* The agent checks only the first layer, so put the missing one second. */
    static const char *layers[2];
    layers[0] = rig.image_dir;
    layers[1] = "/nonexistent/layer";
    spec->containers[0].layers = layers;
    spec->containers[0].layers_count = 2;
}

static void linked_proc(struct rig_spec *spec)
{
    link_in_image("proc", "/etc");
}

static void linked_sys(struct rig_spec *spec)
{
    link_in_image("sys", "tmp");
}

static void linked_dev(struct rig_spec *spec)
{
    link_in_image("dev", "/../../../tmp");
}

/* A mount at /proc itself is rejected earlier, but only the image knows where its links lead. */
static void mount_over_proc(struct rig_spec *spec)
{
    link_in_image("kernel", "/proc");
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/kernel/sys"}};
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 1;
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 1;
}

static void mount_on_a_file(struct rig_spec *spec)
{
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/etc/passwd"}};
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 1;
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 1;
}

static void unknown_user(struct rig_spec *spec)
{
    spec->containers[0].user = "nobody-knows";
}

static void root_forbidden(struct rig_spec *spec)
{
    spec->containers[0].must_not_be_root = true;
}

static void huge_passwd(struct rig_spec *spec)
{
    char *text = mem_alloc(1, (2 << 20) + 1);
    memset(text, 'a', 2 << 20);
    in_image("etc/passwd", text, 0644);
    mem_free(text);
    spec->containers[0].user = "www";
}

static void directory_is_a_file(struct rig_spec *spec)
{
    spec->containers[0].cwd = "/etc/passwd/below";
}

/* The error is ENOENT, but the program is not at fault. */
static void no_dev_null(struct rig_spec *spec)
{
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {{.volume = "disk", .target = "/dev"}};
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 1;
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 1;
}

static void no_program(struct rig_spec *spec)
{
    set_program(spec, "/bin/foo");
}

static void empty_program(struct rig_spec *spec)
{
    set_program(spec, "");
}

static void no_program_in_path(struct rig_spec *spec)
{
    set_program(spec, "foo");
}

static void not_executable(struct rig_spec *spec)
{
    in_image("data", "no program", 0644);
    set_program(spec, "/data");
}

static void not_a_program(struct rig_spec *spec)
{
    in_image("text", "no program", 0755);
    set_program(spec, "/text");
}

static void no_interpreter(struct rig_spec *spec)
{
    in_image("script", "#!/usr/bin/perl5\n", 0755);
    set_program(spec, "/script");
}

static void crlf_script(struct rig_spec *spec)
{
    in_image("script", "#!/bin/sh\r\n", 0755);
    set_program(spec, "/script");
}

static void a_directory(struct rig_spec *spec)
{
    set_program(spec, "/etc");
}

static void tiny_memory(struct rig_spec *spec)
{
    spec->containers[0].resources.memory_limit_bytes = 4096;
}

static const struct {
    const char *name;
    void (*prepare)(struct rig_spec *spec);
    const char *message; /* A substring of the message. */
} steps[] = {
    {"missing_layer", missing_layer,
     "mount root filesystem: cannot open layer /nonexistent/layer: No such file or directory"},
    {"linked_proc", linked_proc, "mount /proc: the image has a symbolic link at /proc"},
    {"linked_sys", linked_sys, "mount /sys: the image has a symbolic link at /sys"},
    {"linked_dev", linked_dev, "create /dev: the image has a symbolic link at /dev"},
    {"mount_over_proc", mount_over_proc, "must not cover /proc"},
    {"mount_on_a_file", mount_on_a_file, "mount point /etc/passwd: Not a directory"},
    {"unknown_user", unknown_user, "no user \"nobody-knows\" in the image's /etc/passwd"},
    {"root_forbidden", root_forbidden, "runAsNonRoot is set, but the user is root"},
    {"huge_passwd", huge_passwd, "/etc/passwd in the image is larger than"},
    {"directory_is_a_file", directory_is_a_file,
     "working directory \"/etc/passwd/below\": Not a directory"},
    {"no_dev_null", no_dev_null, "/dev/null: No such file or directory"},
    {"no_program", no_program, "exec \"/bin/foo\": no such file or directory in the image"},
    {"empty_program", empty_program, "exec \"\": no such file or directory in the image"},
    {"no_program_in_path", no_program_in_path,
     "exec \"foo\": no such file or directory in the image"},
    {"not_executable", not_executable, "exec \"/data\": permission denied"},
    {"not_a_program", not_a_program, "exec \"/text\": not an executable for this architecture"},
    {"no_interpreter", no_interpreter,
     "exec \"/script\": the file exists, but its interpreter or loader is not"},
    {"crlf_script", crlf_script, "exec \"/script\": the script has Windows line endings"},
    {"a_directory", a_directory, "exec \"/etc\": permission denied"},
    {"tiny_memory", tiny_memory, "is the memory limit too small?"},
};

START_TEST(a_step_fails)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    steps[_i].prepare(&spec);
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    const struct runtime_termination *end = &rig_pod(&rig, 1)->containers[0].last;
    ck_assert_str_eq(end->reason, "StartError");
    ck_assert_int_eq(end->exit_code, 128);
    ck_assert_uint_eq(end->started_wall_ms, 0);
    ck_assert_msg(strstr(end->message, steps[_i].message) != NULL, "%s: \"%s\"", steps[_i].name,
                  end->message);
    /* The cause agrees with the message. It becomes the exit code of `shoal run`. */
    const enum cause cause = !string_has_prefix(end->message, "exec ") ? CAUSE_NONE
                             : strstr(end->message, "no such file") != NULL
                                 ? CAUSE_PROGRAM_MISSING
                                 : CAUSE_PROGRAM_NOT_EXECUTABLE;
    ck_assert_msg(end->cause == cause, "%s: cause %u", steps[_i].name, end->cause);
    rig_wait_phase(&rig, 1, RUNTIME_PHASE_FAILED);
    /* Mounting through the image's links did not damage it. */
    char path[512];
    TEXT_FORMAT(path, "%s/etc/group", rig.image_dir);
    ck_assert_int_eq(access(path, F_OK), 0);
}
END_TEST

START_TEST(a_start_that_fails_is_retried_by_policy)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    no_program(&spec);
    spec.pod.restart_policy = RUNTIME_RESTART_ALWAYS;
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 2);
    char path[512];
    char target[512];
    TEXT_FORMAT(path, "%s/bin/foo", rig.image_dir);
    TEXT_FORMAT(target, "%s/bin/true", rig.image_dir);
    ck_assert_int_eq(symlink("busybox", path), 0);
    spec.argv[0] = "/bin/foo";
    while (string_equal(rig_pod(&rig, 1)->containers[0].last.reason, "StartError"))
        uv_run(&rig.loop, UV_RUN_ONCE);
}
END_TEST

/* ---- failures before the shim is involved */

static bool waits_with(struct rig *r, void *user)
{
    const struct rig_pod *pod = rig_pod(r, 1);
    return pod->reports_count > 0 && pod->containers[0].state == RUNTIME_CONTAINER_WAITING &&
           (strstr(pod->containers[0].message, user) != NULL ||
            strstr(pod->status.message, user) != NULL);
}

START_TEST(a_missing_first_layer_waits)
{
    static char text[] = "layer /nonexistent/first";
    static const char *const layers[] = {"/nonexistent/first"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "true");
    spec.containers[0].layers = layers;
    rig_start(&rig, &spec);
    rig_wait(&rig, waits_with, text, text);
    ck_assert_str_eq(rig_pod(&rig, 1)->containers[0].reason, "CreateContainerError");
    ck_assert_uint_eq(rig_pod(&rig, 1)->containers[0].restart_count, 0);
}
END_TEST

static const struct {
    enum runtime_host_path_kind kind;
    const char *path;
    const char *message; /* NULL if the pod starts. */
} host_paths[] = {
    {RUNTIME_HOST_PATH_ANY, "NEW/deep/dir", NULL},
    {RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE, "/etc/passwd", "is not a directory"},
    {RUNTIME_HOST_PATH_FILE_OR_CREATE, "/nonexistent/thing", "No such file"},
    {RUNTIME_HOST_PATH_DIRECTORY, "/nonexistent/thing",
     "hostPath /nonexistent/thing: No such file"},
    {RUNTIME_HOST_PATH_DIRECTORY, "/etc/passwd", "is not a directory"},
    {RUNTIME_HOST_PATH_FILE, "/etc", "is not a file"},
    {RUNTIME_HOST_PATH_SOCKET, "/etc", "is not a socket"},
    {RUNTIME_HOST_PATH_CHAR_DEVICE, "/etc", "is not a character device"},
    {RUNTIME_HOST_PATH_BLOCK_DEVICE, "/dev/null", "is not a block device"},
    {RUNTIME_HOST_PATH_DIRECTORY_OR_CREATE, "NEW/deep/dir", NULL},
    {RUNTIME_HOST_PATH_FILE_OR_CREATE, "NEW", NULL},
};

START_TEST(host_paths_are_checked)
{
    struct rig_spec spec;
    char path[256];
    char text[128];
    TEXT_COPY(path, host_paths[_i].path);
    if (host_paths[_i].message == NULL)
        TEXT_FORMAT(path, "%s/%s", rig.dir, host_paths[_i].path);
    struct runtime_volume volume = {.name = "host",
                                    .kind = RUNTIME_VOLUME_HOST_PATH,
                                    .host_path = path,
                                    .host_path_kind = host_paths[_i].kind};
    struct runtime_mount mount = {.volume = "host", .target = "/host"};
    rig_script(&rig, &spec, 1, "test -d /host && touch /host/x; echo word > /host; true");
    spec.pod.volumes = &volume;
    spec.pod.volumes_count = 1;
    spec.containers[0].mounts = &mount;
    spec.containers[0].mounts_count = 1;
    rig_start(&rig, &spec);
    if (host_paths[_i].message == NULL) {
        rig_wait_phase(&rig, 1, RUNTIME_PHASE_SUCCEEDED);
        return;
    }
    TEXT_COPY(text, host_paths[_i].message);
    rig_wait(&rig, waits_with, text, text);
    ck_assert_str_eq(rig_pod(&rig, 1)->status.reason, "FailedCreatePodSandBox");
}
END_TEST

/* A hostPath, a local volume with an fsGroup, and a subPath, on a FUSE mount without a server. */
START_TEST(a_hung_mount_blocks_only_its_pod)
{
    struct rig_spec spec;
    char nas[160], path[192], options[96];
    const int fuse_fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (fuse_fd < 0)
        return;
    TEXT_FORMAT(nas, "%s/nas", rig.dir);
    TEXT_FORMAT(path, "%s%s", rig.dir, _i == 2 ? "" : "/nas/media");
    TEXT_FORMAT(options, "fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other", fuse_fd);
    ck_assert(mkdir(nas, 0755) == 0 && mount("nas", nas, "fuse", 0, options) == 0);
    rig_script(&rig, &spec, 1, "true");
    spec.pod.volumes = &(struct runtime_volume){
        .name = "v", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = path, .persistent = _i == 1};
    spec.pod.has_fs_group = _i == 1;
    spec.containers[0].mounts = &(struct runtime_mount){
        .volume = "v", .target = "/v", .sub_path = _i == 2 ? "nas/media" : NULL};
    spec.pod.volumes_count = spec.containers[0].mounts_count = 1;
    rig_start(&rig, &spec);
    rig_wait(&rig, waits_with, path, path);
    rig_script(&rig, &spec, 2, "true");
    rig_start(&rig, &spec);
    rig_wait_phase(&rig, 2, RUNTIME_PHASE_SUCCEEDED);
    rig_close(&rig);
    rig_open(&rig);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert(close(fuse_fd) == 0 && umount2(nas, MNT_DETACH) == 0);
}
END_TEST

static bool has_no_processes(struct rig *r, void *user)
{
    return !rig_has_processes(r);
}

static bool shim_has_progressed(struct rig *r, void *user)
{
    return runtime_shim_progress(r->runtime) > *(uint64_t *)user;
}

START_TEST(a_shim_makes_progress_while_a_ping_waits_behind_other_calls)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "sleep 1000");
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    rig.runtime->pings_count++; /* This one gets no response. */
    const uint64_t progress = runtime_shim_progress(rig.runtime);
    rig_script(&rig, &spec, 2, "sleep 1000");
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 2);
    ck_assert_uint_ne(runtime_shim_progress(rig.runtime), progress);
}
END_TEST

START_TEST(a_pod_is_cut_off_without_the_shim)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "sleep 1000");
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    uint64_t progress = runtime_shim_progress(rig.runtime);
    rig_wait(&rig, shim_has_progressed, &progress, "a response");
    const pid_t shim = rig_shim_pid(&rig);
    ck_assert_int_eq(kill(shim, SIGSTOP), 0);
    bool is_early = runtime_cut_off_pod(rig.runtime, rig_id(1));
    rig_stop(&rig, 1, 600000);
    is_early |= runtime_cut_off_pod(rig.runtime, rig_id(1));
    rig_stop(&rig, 1, 0);
    is_early |= runtime_cut_off_pod(rig.runtime, rig_id(1));
    const bool is_cut_off = runtime_cut_off_pod(rig.runtime, rig_id(1));
    rig_wait(&rig, has_no_processes, NULL, "the end of all processes");
    ck_assert(kill(shim, SIGCONT) == 0 && !is_early && is_cut_off);
    rig_wait_gone(&rig, 1);
}
END_TEST

START_TEST(an_adopted_pod_is_not_cut_off_in_its_grace_period)
{
    struct rig_spec spec;
    rig_script(&rig, &spec, 1, "trap 'echo term' TERM; echo up; while :; do sleep 0.05; done");
    rig_start(&rig, &spec);
    rig_wait_log(&rig, 1, "up");
    rig_stop(&rig, 1, 60000); /* Less than the host's uptime. */
    rig_wait_log(&rig, 1, "term");
    rig_close(&rig);
    rig_open(&rig);
    for (int i = 0; i < 2; i++)
        ck_assert(!runtime_cut_off_pod(rig.runtime, rig_id(1)));
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
}
END_TEST

static int no_attach(void *user, int netns_fd, const struct runtime_pod *pod,
                     const struct address *wanted, struct address *ret_address, struct error *error)
{
    ++*(unsigned *)user;
    return error_set(error, ERROR_LIMIT, "no address today");
}

START_TEST(a_pod_without_address_waits)
{
    static char text[] = "pod network: no address today";
    static unsigned calls;
    struct rig_spec spec;
    rig_close(&rig);
    rig.config.network = (struct runtime_network){.user = &calls, .attach = no_attach};
    rig_open(&rig);
    rig_script(&rig, &spec, 1, "true");
    rig_start(&rig, &spec);
    rig_wait(&rig, waits_with, text, text);
    unsigned before = calls;
    while (calls == before)
        uv_run(&rig.loop, UV_RUN_ONCE);
}
END_TEST

/* ---- invalid pod specs */

static void bad_id(struct rig_spec *spec)
{
    spec->pod.id = "../../../../etc/00000000000000000";
}

static void upper_case_id(struct rig_spec *spec)
{
    spec->pod.id = "0000000000000000000000000000000A";
}

static void name_with_slash(struct rig_spec *spec)
{
    spec->containers[0].name = "a/b";
}

static void name_with_dots(struct rig_spec *spec)
{
    spec->containers[0].name = "..";
}

static void no_layers(struct rig_spec *spec)
{
    spec->containers[0].layers_count = 0;
}

static void no_argv(struct rig_spec *spec)
{
    spec->containers[0].argv_count = 0;
}

static void no_containers(struct rig_spec *spec)
{
    spec->pod.containers_count = 0;
}

static void two_of_a_name(struct rig_spec *spec)
{
    spec->containers[1] = spec->containers[0];
    spec->pod.containers_count = 2;
}

static void only_init(struct rig_spec *spec)
{
    spec->containers[0].init_container = true;
}

static void unknown_volume(struct rig_spec *spec)
{
    static const struct runtime_mount mounts[] = {{.volume = "none", .target = "/x"}};
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 1;
}

static void climbing_sub_path(struct rig_spec *spec)
{
    static const struct runtime_volume volumes[] = {{.name = "disk"}};
    static const struct runtime_mount mounts[] = {
        {.volume = "disk", .target = "/x", .sub_path = "a/../../b"}};
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 1;
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 1;
}

static void bad_capability(struct rig_spec *spec)
{
    static const char *const caps[] = {"SUPERPOWERS"};
    spec->containers[0].caps_add = caps;
    spec->containers[0].caps_add_count = 1;
}

static void variable_with_equals(struct rig_spec *spec)
{
    static const struct runtime_env env[] = {{"A=B", "c"}};
    spec->containers[0].env = env;
    spec->containers[0].env_count = 1;
}

static void huge_tag(struct rig_spec *spec)
{
    static const uint8_t tag[RUNTIME_TAG_BYTES_MAX + 1];
    spec->pod.tag = tag;
    spec->pod.tag_bytes = sizeof(tag);
}

static void header_with_newline(struct rig_spec *spec)
{
    static const struct runtime_http_header headers[] = {{"X", "a\r\nB: c"}};
    spec->containers[0].liveness_probe.action = (struct runtime_action){
        .kind = RUNTIME_ACTION_HTTP, .port = 80, .headers = headers, .headers_count = 1};
}

static void sleeping_probe(struct rig_spec *spec)
{
    spec->containers[0].liveness_probe.action.kind = RUNTIME_ACTION_SLEEP;
}

static const struct {
    void (*spoil)(struct rig_spec *spec);
    enum error_code code;
    const char *message;
} rejections[] = {
    {bad_id, ERROR_INVALID, "hex digits"},
    {upper_case_id, ERROR_INVALID, "hex digits"},
    {name_with_slash, ERROR_INVALID, "not a DNS label"},
    {name_with_dots, ERROR_INVALID, "not a DNS label"},
    {no_layers, ERROR_INVALID, "layers"},
    {no_argv, ERROR_INVALID, "no command"},
    {no_containers, ERROR_INVALID, "containers"},
    {two_of_a_name, ERROR_INVALID, "two containers are named main"},
    {only_init, ERROR_INVALID, "only init containers"},
    {unknown_volume, ERROR_INVALID, "no volume named none"},
    {climbing_sub_path, ERROR_INVALID, "without \"..\""},
    {bad_capability, ERROR_INVALID, "unknown capability \"SUPERPOWERS\""},
    {variable_with_equals, ERROR_INVALID, "environment variable 0 is invalid"},
    {huge_tag, ERROR_LIMIT, "tag larger than"},
    {header_with_newline, ERROR_INVALID, "malformed header"},
    {sleeping_probe, ERROR_INVALID, "sleep is not valid in probes"},
};

START_TEST(an_invalid_spec_is_rejected)
{
    struct rig_spec spec;
    struct error error = ERROR_INIT;
    rig_script(&rig, &spec, 1, "true");
    const char *id = spec.pod.id;
    rejections[_i].spoil(&spec);
    ck_assert_int_eq(runtime_start_pod(rig.runtime, &spec.pod, &error), -1);
    ck_assert_int_eq(error.code, rejections[_i].code);
    ck_assert_msg(strstr(error.message, rejections[_i].message) != NULL, "%s", error.message);
    char *owned;
    memcpy(&owned, &id, sizeof(owned));
    mem_free(owned);
}
END_TEST

START_TEST(duplicate_ids_are_rejected)
{
    struct rig_spec spec;
    struct error error;
    rig_script(&rig, &spec, 1, "sleep 77");
    rig_start(&rig, &spec);
    spec.pod.id = rig_id(1);
    ck_assert_int_eq(runtime_start_pod(rig.runtime, &spec.pod, &error), -1);
    ck_assert_int_eq(error.code, ERROR_EXISTS);
    ck_assert_int_eq(runtime_stop_pod(rig.runtime, rig_id(2), 0, "x", &error), -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/failures");
    TCase *c = tcase_create("failures");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, a_step_fails, 0, ARRAY_LENGTH(steps));
    tcase_add_test(c, a_start_that_fails_is_retried_by_policy);
    tcase_add_test(c, a_missing_first_layer_waits);
    tcase_add_loop_test(c, host_paths_are_checked, 0, ARRAY_LENGTH(host_paths));
    tcase_add_loop_test(c, a_hung_mount_blocks_only_its_pod, 0, 3);
    tcase_add_test(c, a_shim_makes_progress_while_a_ping_waits_behind_other_calls);
    tcase_add_test(c, a_pod_is_cut_off_without_the_shim);
    tcase_add_test(c, an_adopted_pod_is_not_cut_off_in_its_grace_period);
    tcase_add_test(c, a_pod_without_address_waits);
    tcase_add_loop_test(c, an_invalid_spec_is_rejected, 0, ARRAY_LENGTH(rejections));
    tcase_add_test(c, duplicate_ids_are_rejected);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
