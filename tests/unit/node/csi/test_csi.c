/* Tests the order of a driver's calls through failures and restarts. The driver here creates
 * links; tests/cluster/74-csi.sh runs one that mounts, and checks the fields of the requests. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/text.h"
#include "csi/csi.h"
#include "dirtree/dirtree.h"
#include "grpc/socket.h"
#include "model/encoding/json_field.h"
#include "model/encoding/protobuf.h"
#include "model/encoding/protobuf_wire.h"
#include "src/node/csi/messages.h"
#include "src/node/csi/records.h"
#include "tests/lib/privileges.h"

#define TARGET "pods/a/volumes/kubernetes.io~csi/pv/mount"

#define RUN_UNTIL(condition)                                                                       \
    while (!(condition))                                                                           \
    uv_run(&loop, UV_RUN_ONCE)

static uv_loop_t loop;
static uv_timer_t ticker; /* The loop may block after a timer has made a condition true. */
static char dir[64];
static struct csi *csi;
static struct grpc_server *server;
static struct buf calls; /* The names of the driver's volume calls, each followed by a space. */
static struct buf path;
static const char *failing; /* The method that fails, or "". */
static const char *version;
static int verdict; /* What the registrar was last told: 1, 0, or -1 if nothing. */
static size_t failures_count;
static bool is_idle;        /* NodePublishVolume does nothing. */
static bool mounts_staging; /* NodeStageVolume mounts a tmpfs. */
static char staging[256];

static const char *path_of(const char *rest)
{
    buf_clear(&path);
    buf_printf(&path, "%s/%s", dir, rest);
    return buf_text(&path);
}

static void put_nested(uint32_t outer, uint32_t inner, uint64_t value, struct buf *output)
{
    buf_auto_t leaf = BUF_INIT, middle = BUF_INIT;
    model_protobuf_put_number(1, value, &leaf);
    model_protobuf_put_bytes(inner, bytes_of_buf(&leaf), &middle);
    model_protobuf_put_bytes(outer, bytes_of_buf(&middle), output);
}

static const char *read_string(struct bytes message, uint32_t number, char text[static 256])
{
    struct protobuf_record record = {.number = 0};
    while (record.number != number)
        ck_assert(model_protobuf_take_record(&message, &record));
    snprintf(text, 256, "%.*s", (int)record.bytes.size_bytes, record.bytes.data);
    return text;
}

static void act(const char *name, struct bytes request)
{
    char target[256];
    if (string_equal(name, "NodeStageVolume") && mounts_staging)
        ck_assert_int_eq(mount("disk", read_string(request, 3, staging), "tmpfs", 0, NULL), 0);
    if (!string_equal(name, "NodePublishVolume") || is_idle)
        return;
    (void)rmdir(read_string(request, 4, target));
    ck_assert(symlink("disk", target) == 0 || errno == EEXIST);
}

static int serve(void *user, const char *method, struct bytes request, struct buf *response,
                 struct error *error)
{
    const char *name = strrchr(method, '/') + 1;
    if (string_equal(name, "GetInfo")) {
        model_protobuf_put_bytes(1, bytes_of_string("CSIPlugin"), response);
        model_protobuf_put_bytes(2, bytes_of_string("disk.example"), response);
        model_protobuf_put_bytes(4, bytes_of_string(version), response);
    } else if (string_equal(name, "NodeGetInfo")) {
        model_protobuf_put_bytes(1, bytes_of_string("node-1"), response);
    } else if (string_equal(name, "NodeGetCapabilities")) {
        put_nested(1, 1, CSI_CAN_STAGE, response);
        put_nested(1, 1, CSI_CAN_EXPAND, response);
    } else if (string_equal(name, "NotifyRegistrationStatus")) {
        verdict = request.data[1];
    } else {
        buf_printf(&calls, "%.*s ", (int)(strlen(name) - strlen("NodeVolume")), name + 4);
        act(name, request);
    }
    return string_equal(name, failing) ? error_set(error, ERROR_IO, "no disk") : 0;
}

static int on_register(void *user, const json_t *driver, struct error *error)
{
    ck_assert_str_eq(field_text(driver, "nodeID"), "node-1");
    return 0;
}

static void on_change(void *user)
{
}

static void on_failure(void *user, const struct error *error)
{
    failures_count++;
}

static void start_node(const char *owner)
{
    csi_close(csi);
    csi = csi_open(
        &(struct csi_options){&loop, dir, owner, NULL, on_register, on_change, on_failure});
    ck_assert_int_eq(csi_serve(csi, &ERROR_INIT), 0);
}

static void start_driver(void)
{
    verdict = -1;
    ck_assert_int_eq(grpc_server_open(&loop, path_of("plugins_registry/disk.sock"), serve, NULL,
                                      &server, &ERROR_INIT),
                     0);
    RUN_UNTIL(verdict >= 0);
}

static size_t drivers_count(void)
{
    json_auto_t *drivers = csi_list_drivers(csi);
    return json_array_size(drivers);
}

static void stop_driver(void)
{
    grpc_server_close(server);
    server = NULL;
    ck_assert_int_eq(unlink(path_of("plugins_registry/disk.sock")), 0);
    RUN_UNTIL(drivers_count() == 0);
}

static void on_tick(uv_timer_t *timer)
{
}

static void setup(void)
{
    strcpy(dir, "/tmp/shoal-csi-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    ck_assert(uv_timer_init(&loop, &ticker) == 0 && uv_timer_start(&ticker, on_tick, 20, 20) == 0);
    calls = BUF_INIT;
    path = BUF_INIT;
    failing = "";
    version = "1.0.0";
    start_node("me");
}

static void teardown(void)
{
    csi_close(csi);
    grpc_server_close(server);
    uv_close((uv_handle_t *)&ticker, NULL);
    uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
    ck_assert(chdir("/tmp") == 0 && dirtree_remove(AT_FDCWD, strrchr(dir, '/') + 1) == 0);
    buf_fini(&calls);
    buf_fini(&path);
}

static json_t *request_of(const char *pod)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "driver", "disk.example", "podID", pod,
                     "podUID", pod, "name", "pv", "claim", "a/data", "volumeHandle", "disk-1");
}

/* Returns "" if the volume is mounted. */
static const char *publish(const char *pod)
{
    static struct error error;
    json_auto_t *request = request_of(pod);
    return csi_publish(csi, request, &error) == 0 ? "" : error.message;
}

static void retain(const char *ids)
{
    json_auto_t *object = json_loads(ids, 0, NULL);
    csi_retain(csi, object);
}

static void expect_calls(const char *expected)
{
    ck_assert_str_eq(buf_text(&calls), expected);
    buf_clear(&calls);
}

static void mount_for(const char *pod)
{
    RUN_UNTIL(publish(pod)[0] == '\0');
}

/* Leaves the bare directory at the target path of pod "a". */
static void lose_mount(void)
{
    ck_assert(unlink(path_of(TARGET)) == 0 && mkdir(path_of(TARGET), 0700) == 0);
}

static void isolate_mounts(void)
{
    ck_assert(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
}

static void unmount_all(void)
{
    retain("{}");
    RUN_UNTIL(!csi_has_volumes(csi));
}

static struct {
    uint64_t expanded_bytes;
    char problem[ERROR_MESSAGE_BYTES_MAX];
} seen;

static void note_volume(void *context, const struct csi_volume_state *volume)
{
    seen.expanded_bytes = volume->expanded_bytes;
    if (volume->problem[0] != '\0' && seen.problem[0] == '\0')
        TEXT_COPY(seen.problem, volume->problem);
}

static bool has_problem(const char *part)
{
    seen.problem[0] = '\0';
    csi_each_volume(csi, note_volume, NULL);
    return strstr(seen.problem, part) != NULL;
}

START_TEST(pods_share_a_staged_volume_and_leave_nothing)
{
    start_driver();
    mount_for("a");
    mount_for("b");
    expect_calls("Stage Publish Publish ");
    retain("{\"b\": true}");
    RUN_UNTIL(access(path_of("pods/a"), F_OK) < 0);
    expect_calls("Unpublish ");
    unmount_all();
    expect_calls("Unpublish Unstage ");
    ck_assert(rmdir(path_of("pods")) == 0 && rmdir(path_of("plugins")) == 0);
}
END_TEST

START_TEST(a_pod_waits_for_its_driver_and_learns_of_failures)
{
    ck_assert_ptr_nonnull(strstr(publish("a"), "disk.example is not registered"));
    failing = "NodeStageVolume";
    start_driver();
    RUN_UNTIL(strstr(publish("a"), "no disk") != NULL);
    ck_assert_str_eq(publish("a"), "NodeStageVolume failed for volume pv of CSI driver "
                                   "disk.example: gRPC status 2: no disk");
    failing = "";
    mount_for("a");
    expect_calls("Stage Stage Publish ");
}
END_TEST

/* A call that failed may still have mounted something. */
START_TEST(a_failed_stage_is_undone)
{
    failing = "NodeStageVolume";
    start_driver();
    RUN_UNTIL(strstr(publish("a"), "no disk") != NULL);
    unmount_all();
    expect_calls("Stage Unpublish Unstage ");
}
END_TEST

START_TEST(a_volume_that_lost_its_last_pod_is_staged_anew)
{
    start_driver();
    mount_for("a");
    stop_driver();
    retain("{}");
    ck_assert(has_problem("cannot unmount volume pv: CSI driver disk.example is not registered"));
    ck_assert_str_ne(publish("b"), "");
    start_driver();
    mount_for("b");
    expect_calls("Stage Publish Unpublish Unstage Stage Publish ");
}
END_TEST

START_TEST(a_volume_is_not_unstaged_while_it_is_published)
{
    start_driver();
    mount_for("a");
    failing = "NodeUnpublishVolume";
    retain("{}");
    RUN_UNTIL(has_problem("NodeUnpublishVolume failed"));
    failing = "NodeUnstageVolume";
    RUN_UNTIL(has_problem("NodeUnstageVolume failed"));
    ck_assert(csi_has_pod(csi, "a"));
    failing = "";
    RUN_UNTIL(!csi_has_pod(csi, "a"));
    expect_calls("Stage Publish Unpublish Unpublish Unstage Unstage ");
}
END_TEST

START_TEST(mounts_survive_a_restart)
{
    start_driver();
    mount_for("running");
    mount_for("rebooted");
    mount_for("deleted");
    buf_clear(&calls);
    start_node("another");
    ck_assert(!csi_has_volumes(csi));
    start_node("me");
    retain("{\"running\": true, \"rebooted\": true}");
    RUN_UNTIL(access(path_of("pods/deleted"), F_OK) < 0);
    expect_calls("Unpublish ");
    mount_for("rebooted");
    expect_calls("Stage Publish ");
    start_node("me");
    unmount_all();
    expect_calls("Unpublish Unpublish Unstage ");
}
END_TEST

START_TEST(a_lost_mount_is_published_again)
{
    start_driver();
    mount_for("a");
    ck_assert(csi_confirm_mount(csi, path_of(TARGET)));
    lose_mount();
    if (_i == 1)
        start_node("me");
    ck_assert(!csi_confirm_mount(csi, path_of(TARGET)));
    failing = "NodePublishVolume"; /* The link is back, but the driver is not done. */
    RUN_UNTIL(strstr(publish("a"), "no disk") != NULL);
    ck_assert(!csi_confirm_mount(csi, path_of(TARGET)));
    failing = "";
    mount_for("a");
    expect_calls(_i == 0 ? "Stage Publish Unpublish Publish Unpublish Publish "
                         : "Stage Publish Unpublish Stage Publish Unpublish Publish ");
    ck_assert(csi_confirm_mount(csi, path_of(TARGET)));
    ck_assert(!csi_confirm_mount(csi, path_of("pods/b/volumes/kubernetes.io~csi/pv/mount")));
}
END_TEST

START_TEST(a_lost_staging_mount_is_not_published)
{
    isolate_mounts();
    mounts_staging = true;
    start_driver();
    mount_for("a");
    mount_for("b");
    ck_assert_int_eq(umount(staging), 0);
    mount_for("c");
    expect_calls("Stage Publish Publish Stage Publish ");
    csi_purge(dir, "me");
}
END_TEST

START_TEST(only_an_inline_volume_may_be_a_plain_directory)
{
    json_auto_t *request = request_of("a");
    is_idle = true;
    start_driver();
    RUN_UNTIL(strstr(publish("b"), "nothing is mounted") != NULL);
    json_object_set_new(request, "claim", json_string(""));
    RUN_UNTIL(csi_publish(csi, request, &ERROR_INIT) == 0);
    ck_assert(csi_confirm_mount(csi, path_of(TARGET)));
}
END_TEST

START_TEST(files_at_a_mount_point_are_never_deleted)
{
    static const char kept[] = TARGET "/data";
    start_driver();
    mount_for("a");
    lose_mount();
    ck_assert_int_eq(mkdir(path_of(kept), 0700), 0);
    unmount_all();
    ck_assert_int_eq(access(path_of(kept), F_OK), 0);
}
END_TEST

START_TEST(a_mount_that_the_driver_leaves_is_kept_until_a_purge)
{
    isolate_mounts();
    start_driver();
    mount_for("a");
    lose_mount();
    ck_assert_int_eq(mount("disk", path_of(TARGET), "tmpfs", 0, NULL), 0);
    retain("{}");
    RUN_UNTIL(has_problem("the driver has left"));
    expect_calls("Stage Publish Unpublish ");
    csi_purge(dir, "me");
    unmount_all();
    expect_calls("Unpublish Unstage ");
}
END_TEST

START_TEST(a_file_system_that_refuses_fs_group_is_still_usable)
{
    json_auto_t *request = request_of("a");
    isolate_mounts();
    start_driver();
    mount_for("a");
    lose_mount();
    ck_assert_int_eq(mount("disk", path_of(TARGET), "tmpfs", MS_RDONLY, NULL), 0);
    json_object_update_new(request,
                           json_pack("{s:i, s:s}", "fsGroup", 77, "fsGroupPolicy", "File"));
    csi_republish(csi, request);
    RUN_UNTIL(failures_count > 0);
    ck_assert_str_eq(publish("a"), "");
    csi_purge(dir, "me");
}
END_TEST

START_TEST(a_mounted_volume_is_expanded_once_and_republished_on_request)
{
    json_auto_t *request = request_of("a");
    start_driver();
    mount_for("a");
    failing = "NodeExpandVolume";
    csi_expand(csi, request, 2000);
    RUN_UNTIL(has_problem("NodeExpandVolume failed"));
    ck_assert_uint_eq(seen.expanded_bytes, 0);
    failing = "";
    RUN_UNTIL(!has_problem("failed"));
    ck_assert_uint_eq(seen.expanded_bytes, 2000);
    csi_expand(csi, request, 2000);
    expect_calls("Stage Publish Expand Expand ");
    csi_republish(csi, request);
    RUN_UNTIL(calls.size_bytes > 0);
    unmount_all();
    expect_calls("Publish Unpublish Unstage ");
}
END_TEST

START_TEST(a_tenant_cannot_take_all_mounts)
{
    json_auto_t *request = request_of("a");
    struct error error = ERROR_INIT;
    size_t count = 0;
    json_object_set_new(request, "tenant", json_string("greedy"));
    while (error.code != ERROR_LIMIT) {
        json_object_set_new(request, "podUID", json_sprintf("%zu", count++));
        ck_assert_int_lt(csi_publish(csi, request, &error), 0);
    }
    ck_assert_uint_eq(count, 2048 + 1);
    ck_assert_ptr_nonnull(strstr(publish("b"), "is not registered"));
}
END_TEST

START_TEST(only_known_types_count_as_network_file_systems)
{
    static const char *const types[] = {"nfs4", "fuse.rclone", "fuseblk", "ext4", "btrfs"};
    FILE *table = fopen(path_of("mounts"), "we");
    ck_assert_ptr_nonnull(table);
    fprintf(table, "a %s/pods/a nfs rw 0 0\nb %s/pods/a %s rw 0 0\n", dir, dir, types[_i]);
    (void)fclose(table);
    ck_assert(chdir(dir) == 0 && symlink("pods", "link") == 0);
    ck_assert(csi_mount_kind("mounts", "link/a") == (_i < 2 ? CSI_MOUNT_NETWORK : CSI_MOUNT_OTHER));
    ck_assert(csi_mount_kind("mounts", "link/b") == CSI_MOUNT_NONE);
}
END_TEST

START_TEST(a_registrar_learns_that_its_driver_is_rejected)
{
    version = _i == 0 ? "0.3.0" : "v1.2.0";
    failing = _i == 0 ? "" : "NodeGetInfo";
    start_driver();
    ck_assert(verdict == 0 && drivers_count() == 0 && failures_count == 1);
    version = "v1.2.0";
    failing = "";
    RUN_UNTIL(verdict == 1);
    ck_assert_uint_eq(drivers_count(), 1);
}
END_TEST

START_TEST(the_name_of_a_driver_cannot_leave_its_directory)
{
    ck_assert(csi_is_driver_name("ebs.csi.aws.com"));
    ck_assert(!csi_is_driver_name("") && !csi_is_driver_name("..") && !csi_is_driver_name("a/b"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("csi");
    TCase *tcase = tcase_create("csi");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, pods_share_a_staged_volume_and_leave_nothing);
    tcase_add_test(tcase, a_pod_waits_for_its_driver_and_learns_of_failures);
    tcase_add_test(tcase, a_failed_stage_is_undone);
    tcase_add_test(tcase, a_volume_that_lost_its_last_pod_is_staged_anew);
    tcase_add_test(tcase, a_volume_is_not_unstaged_while_it_is_published);
    tcase_add_test(tcase, mounts_survive_a_restart);
    tcase_add_test(tcase, files_at_a_mount_point_are_never_deleted);
    tcase_add_loop_test(tcase, a_lost_mount_is_published_again, 0, 2);
    tcase_add_test(tcase, only_an_inline_volume_may_be_a_plain_directory);
    ADD_PRIVILEGED_TEST(tcase, a_lost_staging_mount_is_not_published);
    ADD_PRIVILEGED_TEST(tcase, a_mount_that_the_driver_leaves_is_kept_until_a_purge);
    ADD_PRIVILEGED_TEST(tcase, a_file_system_that_refuses_fs_group_is_still_usable);
    tcase_add_test(tcase, a_mounted_volume_is_expanded_once_and_republished_on_request);
    tcase_add_test(tcase, a_tenant_cannot_take_all_mounts);
    tcase_add_loop_test(tcase, only_known_types_count_as_network_file_systems, 0, 5);
    tcase_add_loop_test(tcase, a_registrar_learns_that_its_driver_is_rejected, 0, 2);
    tcase_add_test(tcase, the_name_of_a_driver_cannot_leave_its_directory);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    const int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
