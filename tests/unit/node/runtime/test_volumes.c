/* Tests image volumes, remote volumes, mount propagation, seeding and copied files. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "os/service_files.h"
#include "runtime/root.h"
#include "src/node/runtime/common/fs.h"
#include "tests/unit/node/runtime/rig.h"

static struct rig rig;
static char top[256], bottom[256];
static const char *const layers[] = {top, bottom};

static void write_file(const char *layer, const char *name, const char *text, mode_t mode)
{
    char path[400];
    TEXT_FORMAT(path, "%s/%s", layer, name);
    *strrchr(path, '/') = '\0';
    ck_assert_int_eq(fs_create_dirs(path, 0755), 0);
    path[strlen(path)] = '/';
    ck_assert_int_eq(fs_write_text(path, text, mode), 0);
    ck_assert_int_eq(chmod(path, mode), 0);
}

/* Creates an image of two layers. The upper one changes one file of the lower one and deletes
 * another. */
static void set_up(void)
{
    char path[300];
    rig_init(&rig);
    rig_open(&rig);
    TEXT_FORMAT(top, "%s/top", rig.dir);
    TEXT_FORMAT(bottom, "%s/bottom", rig.dir);
    write_file(bottom, "model/weights", "old\n", 0644);
    write_file(bottom, "model/size", "7\n", 0600);
    write_file(bottom, "gone", "x", 0644);
    write_file(bottom, "bin/hello", "#!/bin/sh\necho hello\n", 04755);
    write_file(top, "model/weights", "new\n", 0644);
    TEXT_FORMAT(path, "%s/gone", top);
    ck_assert_int_eq(mknod(path, S_IFCHR, makedev(0, 0)), 0);
}

static void tear_down(void)
{
    rig_fini(&rig);
}

/* If `is_single` is set, the image has only its lower layer. */
static void make_spec(struct rig_spec *spec, const char *script, bool is_single, bool own_users)
{
    static struct runtime_volume volume;
    static const struct runtime_mount mounts[] = {
        {.volume = "model", .target = "/all", .read_only = true},
        {.volume = "model", .target = "/part", .sub_path = "model", .read_only = true},
        {.volume = "model", .target = "/size", .sub_path = "model/size", .read_only = true}};
    struct error error = ERROR_INIT;
    volume = (struct runtime_volume){.name = "model",
                                     .kind = RUNTIME_VOLUME_IMAGE,
                                     .layers = is_single ? &layers[1] : layers,
                                     .layers_count = is_single ? 1 : 2};
    rig_script(&rig, spec, 1, script);
    spec->pod.volumes = &volume;
    spec->pod.volumes_count = 1;
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 3;
    if (own_users)
        ck_assert_int_eq(
            runtime_choose_users(rig.runtime, spec->pod.id, &spec->pod.users_base, &error), 0);
}

static void expect_log(const char *expected)
{
    rig_wait_terminated(&rig, 1);
    char *text = rig_log(&rig, 1, NULL);
    ck_assert_msg(string_equal(text, expected), "\"%s\", not \"%s\" %s", text, expected,
                  rig_pod(&rig, 1)->containers[0].last.message);
    mem_free(text);
}

/* The bits of `_i` select a single layer and a user namespace. */
START_TEST(a_pod_sees_the_files_of_an_image)
{
    static const char script[] =
        "cat /all/model/weights /part/weights /size; stat -c %u /size; ls /all; /all/bin/hello; "
        "touch /all/x 2>/dev/null || echo read-only; grep -c ' /all ro,nosuid,nodev' "
        "/proc/self/mountinfo";
    bool is_single = (_i & 1) != 0;
    struct rig_spec spec;
    make_spec(&spec, script, is_single, (_i & 2) != 0);
    rig_start(&rig, &spec);
    expect_log(is_single ? "old\nold\n7\n0\nbin\ngone\nmodel\nhello\nread-only\n1\n"
                         : "new\nnew\n7\n0\nbin\nmodel\nhello\nread-only\n1\n");
}
END_TEST

START_TEST(a_restarted_container_keeps_image_volumes)
{
    struct rig_spec spec;
    make_spec(&spec, "cat /size; until test -e /again; do touch /again; done; exit 1", false, true);
    spec.pod.restart_policy = RUNTIME_RESTART_ON_FAILURE;
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 1);
    rig_close(&rig);
    rig_open(&rig);
    rig_wait_restarts(&rig, 1, 3);
    rig_wait_log(&rig, 1, "7\n");
}
END_TEST

START_TEST(a_missing_image_directory_is_reported)
{
    static const struct runtime_mount mount = {
        .volume = "model", .target = "/x", .sub_path = "no/such", .read_only = true};
    struct rig_spec spec;
    make_spec(&spec, "true", false, false);
    spec.containers[0].mounts = &mount;
    spec.containers[0].mounts_count = 1;
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    const char *message = rig_pod(&rig, 1)->containers[0].last.message;
    ck_assert_msg(strstr(message, "subPath no/such") != NULL &&
                      strstr(message, "No such file or directory") != NULL,
                  "%s", message);
}
END_TEST

/* `user` is a part of the pod's message. */
static bool has_no_sandbox(struct rig *the_rig, void *user)
{
    return strstr(rig_pod(the_rig, 1)->status.message, user) != NULL;
}

static void make_remote_spec(struct rig_spec *spec, struct runtime_volume volumes[static 2])
{
    volumes[0] = (struct runtime_volume){.name = "memory", .kind = RUNTIME_VOLUME_MEMORY};
    volumes[1] =
        (struct runtime_volume){.name = "share",
                                .kind = RUNTIME_VOLUME_REMOTE,
                                .remote = {"nfs", "files", "127.0.0.1", "/export", "ro,port=9"}};
    rig_script(&rig, spec, 1, "true");
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 2;
}

START_TEST(a_remote_volume_needs_a_driver)
{
    struct error error = ERROR_INIT;
    struct runtime_volume volumes[2];
    struct rig_spec spec;
    make_remote_spec(&spec, volumes);
    volumes[1].remote.type = _i == 0 ? "other" : NULL;
    ck_assert_int_eq(runtime_pod_validate(&spec.pod, &error), -1);
    ck_assert_ptr_nonnull(strstr(error.message, "volume share is of an unknown type"));
    volumes[1].remote.type = "nfs";
    rig_start(&rig, &spec);
}
END_TEST

/* tests/vm/nfs.sh has a server. */
START_TEST(a_failure_of_a_remote_driver_is_reported)
{
    char expected[] = "cannot connect to NFS server files (127.0.0.1)";
    struct runtime_volume volumes[2];
    struct rig_spec spec;
    make_remote_spec(&spec, volumes);
    rig_start(&rig, &spec);
    rig_wait(&rig, has_no_sandbox, expected, "the failure");
}
END_TEST

/* The pod fits in its file on disk, but not in one message to the shim. */
START_TEST(too_many_layers_in_all_volumes_fail_the_pod)
{
    static struct runtime_volume volumes[POD_VOLUMES_MAX];
    static char names[POD_VOLUMES_MAX][16], layer[100];
    const char *many[RUNTIME_LAYERS_MAX];
    struct rig_spec spec;
    TEXT_FORMAT(layer, "/%090d", 0);
    for (size_t i = 0; i < RUNTIME_LAYERS_MAX; i++)
        many[i] = layer;
    for (size_t i = 0; i < POD_VOLUMES_MAX; i++) {
        TEXT_FORMAT(names[i], "v%zu", i);
        volumes[i] = (struct runtime_volume){.name = names[i],
                                             .kind = RUNTIME_VOLUME_IMAGE,
                                             .layers = many,
                                             .layers_count = RUNTIME_LAYERS_MAX};
    }
    rig_script(&rig, &spec, 1, "true");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = POD_VOLUMES_MAX;
    rig_start(&rig, &spec);
    rig_wait(&rig, has_no_sandbox, (char[]){"too many layers"}, "the failure");
}
END_TEST

/* ---- mount propagation */

static char shared_dir[256];

/* Creates a host directory on a mount with the given propagation. */
static void make_shared_dir(unsigned long propagation)
{
    TEXT_FORMAT(shared_dir, "%s/shared", rig.dir);
    ck_assert_int_eq(fs_create_dirs(shared_dir, 0755), 0);
    ck_assert_int_eq(mount(shared_dir, shared_dir, NULL, MS_BIND, NULL), 0);
    ck_assert_int_eq(mount(NULL, shared_dir, NULL, propagation, NULL), 0);
}

static bool has_file(struct rig *the_rig, void *user)
{
    return access(user, F_OK) == 0;
}

static void wait_file(const char *name)
{
    char path[400];
    TEXT_FORMAT(path, "%s/%s", shared_dir, name);
    rig_wait(&rig, has_file, path, name);
}

/* Builds a privileged pod that mounts the host directory, with one of its own volumes inside. */
static void make_driver(struct rig_spec *spec, unsigned number, const char *script)
{
    static struct runtime_volume volumes[] = {
        {.name = "node", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = shared_dir},
        {.name = "own", .kind = RUNTIME_VOLUME_MEMORY},
    };
    static const struct runtime_mount mounts[] = {
        {.volume = "node", .target = "/node", .propagation = RUNTIME_PROPAGATION_NODE},
        {.volume = "own", .target = "/node/own"},
    };
    rig_script(&rig, spec, number, script);
    spec->pod.volumes = volumes;
    spec->pod.volumes_count = 2;
    spec->containers[0].privileged = true;
    spec->containers[0].message_path = "/node/last-words";
    spec->containers[0].mounts = mounts;
    spec->containers[0].mounts_count = 2;
}

static unsigned count_mounts(const char *text)
{
    struct buf mounts = BUF_INIT;
    struct error error;
    unsigned count = 0;
    ck_assert_int_eq(
        file_read(AT_FDCWD, "/proc/self/mountinfo", O_NONBLOCK, 16 << 20, &mounts, &error), 0);
    for (const char *at = buf_text(&mounts); (at = strstr(at, text)) != NULL; at++)
        count++;
    buf_fini(&mounts);
    return count;
}

/* The mount is visible to the host, an existing pod and a later pod. The runtime's own mounts stay
 * private, and the container's mounts outlive it, as in Kubernetes. */
START_TEST(the_host_sees_mounts_from_a_driver)
{
    struct rig_spec early, driver, late;
    make_shared_dir(MS_SHARED);
    make_driver(&early, 1, "until test -e /node/disk/file; do sleep 0.1; done; echo seen");
    early.containers[0].privileged = false;
    struct runtime_mount plain = {.volume = "node", .target = "/node"};
    early.containers[0].mounts = &plain;
    early.containers[0].mounts_count = 1;
    rig_start(&rig, &early);
    rig_wait_running(&rig, 1);
    make_driver(
        &driver, 2,
        "touch /node/own/x /dev/shm/x && mkdir /node/disk && mount -t tmpfs disk /node/disk && "
        "touch /node/disk/file && exec sleep 1000");
    rig_start(&rig, &driver);
    wait_file("disk/file");
    expect_log("seen\n");
    ck_assert_uint_eq(count_mounts("/shared/own"), 0);
    ck_assert_uint_eq(count_mounts("/shared/last-words"), 0);
    rig_stop(&rig, 2, 0);
    rig_wait_gone(&rig, 2);
    ck_assert_uint_eq(count_mounts("/shared/disk"), 1);
    make_driver(&late, 3, "test -e /node/disk/file && umount /node/disk && echo unmounted");
    rig_start(&rig, &late);
    rig_wait_log(&rig, 3, "unmounted\n");
    ck_assert_uint_eq(count_mounts("/shared/disk"), 0);
    ck_assert_int_eq(umount(shared_dir), 0);
}
END_TEST

/* The host's root contains the container's own root, which must not be mounted recursively. */
START_TEST(a_volume_may_enclose_the_container)
{
    static struct runtime_volume volume = {
        .name = "all", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = "/"};
    static const struct runtime_mount mount = {.volume = "all", .target = "/all"};
    struct rig_spec spec;
    rig_script(&rig, &spec, 1,
               "grep -c ' /all/.*/c/main/' /proc/self/mountinfo; mkdir /b && mount --bind / /b && "
               "test -e /b/bin/busybox && test -e /all/proc/1 && echo ok");
    spec.pod.volumes = &volume;
    spec.pod.volumes_count = 1;
    spec.containers[0].privileged = true;
    spec.containers[0].mounts = &mount;
    spec.containers[0].mounts_count = 1;
    rig_start(&rig, &spec);
    expect_log("0\nok\n");
}
END_TEST

START_TEST(a_non_shared_mount_is_reported)
{
    struct rig_spec spec;
    make_shared_dir(MS_PRIVATE);
    make_driver(&spec, 1, "true");
    rig_start(&rig, &spec);
    rig_wait_terminated(&rig, 1);
    const char *message = rig_pod(&rig, 1)->containers[0].last.message;
    ck_assert_msg(strstr(message, "is not shared (mount --make-rshared /)") != NULL, "%s", message);
    ck_assert_int_eq(umount(shared_dir), 0);
}
END_TEST

/* A sidecar mounts a file system for the pod, on each kind of volume that has its own directory.
 * The host does not see the mount, and nothing is left behind. */
START_TEST(a_pod_sees_mounts_from_its_container)
{
    static struct runtime_volume volume;
    static const struct runtime_mount shared = {
        .volume = "data", .target = "/data", .propagation = RUNTIME_PROPAGATION_POD};
    static const struct runtime_mount plain = {.volume = "data", .target = "/data"};
    static const char *const script[] = {
        "/bin/sh", "-c",
        "mkdir /data/m && mount -t tmpfs m /data/m && touch /data/m/file && exec "
        "sleep 1000"};
    struct rig_spec spec;
    make_shared_dir(MS_SHARED);
    volume = (struct runtime_volume){.name = "data",
                                     .kind = (enum runtime_volume_kind)_i,
                                     .host_path = shared_dir,
                                     .persistent = _i == RUNTIME_VOLUME_HOST_PATH};
    rig_script(&rig, &spec, 1,
               "until test -e /data/m/file; do sleep 0.1; done; touch /data/again; "
               "echo seen; test -e /twice || { touch /twice; exit 1; }; exit 1");
    spec.pod.volumes = &volume;
    spec.pod.volumes_count = 1;
    spec.pod.restart_policy = RUNTIME_RESTART_ON_FAILURE;
    spec.containers[0].mounts = &plain;
    spec.containers[0].mounts_count = 1;
    spec.containers[1] = spec.containers[0];
    spec.containers[1].name = "driver";
    spec.containers[1].argv = script;
    spec.containers[1].privileged = true;
    spec.containers[1].mounts = &shared;
    spec.pod.containers_count = 2;
    rig_start(&rig, &spec);
    rig_wait_restarts(&rig, 1, 2); /* Containers that start later see it too. */
    ck_assert_uint_eq(count_mounts("/m "), 0);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(umount(shared_dir), 0);
}
END_TEST

static bool has_seen(struct rig *the_rig, void *user)
{
    char *text = rig_log(the_rig, *(const unsigned *)user, "main");
    bool seen = string_equal(text, "seen\n");
    mem_free(text);
    return seen;
}

/* The kernel does not propagate mounts to detached mount trees, which containers use during
 * startup. Starts many pods whose containers start concurrently. */
START_TEST(a_mount_during_a_start_is_propagated)
{
    static const struct runtime_mount shared = {
        .volume = "data", .target = "/data", .propagation = RUNTIME_PROPAGATION_POD};
    static const struct runtime_mount plain = {.volume = "data", .target = "/data"};
    static const char *const script[] = {"/bin/sh", "-c",
                                         "mkdir /data/m && mount -t tmpfs m /data/m && touch "
                                         "/data/m/file && exec sleep 1000"};
    static struct runtime_volume volume = {.name = "data"};
    struct rig_spec specs[20];
    for (unsigned i = 0; i < 20; i++) {
        rig_script(&rig, &specs[i], i + 1,
                   "until test -e /data/m/file; do sleep 0.1; done; echo seen; exec sleep 1000");
        specs[i].pod.volumes = &volume;
        specs[i].pod.volumes_count = 1;
        specs[i].containers[0].mounts = &plain;
        specs[i].containers[0].mounts_count = 1;
        specs[i].containers[1] = specs[i].containers[0];
        specs[i].containers[1].name = "driver";
        specs[i].containers[1].argv = script;
        specs[i].containers[1].privileged = true;
        specs[i].containers[1].mounts = &shared;
        specs[i].pod.containers_count = 2;
        rig_start(&rig, &specs[i]);
    }
    for (unsigned i = 0; i < 20; i++)
        rig_wait(&rig, has_seen, &(unsigned){i + 1}, "what its other container has mounted");
}
END_TEST

START_TEST(the_console_is_not_propagated_to_the_host)
{
    const struct runtime_mount mounts[] = {
        {.volume = "dev", .target = "/dev", .propagation = RUNTIME_PROPAGATION_NODE},
        {.volume = "pts", .target = "/dev/pts"}};
    const struct runtime_volume volumes[] = {
        {.name = "dev", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = shared_dir},
        {.name = "pts", .kind = RUNTIME_VOLUME_HOST_PATH, .host_path = "/dev/pts"}};
    const size_t consoles_count = count_mounts("/console ");
    char path[300];
    struct rig_spec spec;
    make_shared_dir(MS_SHARED);
    TEXT_FORMAT(path, "%s/ptmx", shared_dir);
    ck_assert_int_eq(mknod(path, S_IFCHR | 0666, makedev(5, 2)), 0);
    rig_script(&rig, &spec, 1, "exec sleep 1000");
    spec.pod.volumes = volumes;
    spec.pod.volumes_count = spec.containers[0].mounts_count = 2;
    spec.containers[0].mounts = mounts;
    spec.containers[0].privileged = spec.containers[0].terminal = true;
    rig_start(&rig, &spec);
    rig_wait_running(&rig, 1);
    ck_assert_uint_eq(count_mounts("/console "), consoles_count);
    rig_stop(&rig, 1, 0);
    rig_wait_gone(&rig, 1);
    ck_assert_int_eq(umount(shared_dir), 0);
}
END_TEST

/* ---- Seeding */

static char volume_dir[256];

static void create_volume(void)
{
    TEXT_FORMAT(volume_dir, "%s/volume", rig.dir);
    ck_assert_int_eq(mkdir(volume_dir, 0755), 0);
}

/* The pod's image has the two layers above BusyBox. It mounts a seeded volume at `target`. */
static void start_seeded(unsigned number, const char *target, bool is_empty_dir, const char *script)
{
    struct rig_spec spec;
    const char *const image[] = {top, bottom, rig.layers[0]};
    const struct runtime_mount mount = {.volume = "data", .target = target};
    const struct runtime_volume volume = {.name = "data",
                                          .kind = is_empty_dir ? RUNTIME_VOLUME_EMPTY_DIR
                                                               : RUNTIME_VOLUME_HOST_PATH,
                                          .host_path = is_empty_dir ? NULL : volume_dir,
                                          .persistent = !is_empty_dir,
                                          .is_seeded = true};
    rig_script(&rig, &spec, number, script);
    spec.pod.volumes = &volume;
    spec.pod.volumes_count = 1;
    spec.containers[0].layers = image;
    spec.containers[0].layers_count = 3;
    spec.containers[0].mounts = &mount;
    spec.containers[0].mounts_count = 1;
    rig_start(&rig, &spec);
}

START_TEST(an_empty_volume_gets_the_files_of_the_image)
{
    char path[300];
    create_volume();
    write_file(bottom, "model/deleted", "x", 0644);
    TEXT_FORMAT(path, "%s/model/deleted", top);
    ck_assert_int_eq(mknod(path, S_IFCHR, makedev(0, 0)), 0);
    TEXT_FORMAT(path, "%s/model/link", top);
    ck_assert_int_eq(symlink("/etc", path), 0);
    TEXT_FORMAT(path, "%s/model", top);
    ck_assert_int_eq(chown(path, 70, 71) | chmod(path, 02750), 0);
    start_seeded(1, "/model", _i, "cd /model; cat weights; stat -c '%n %u:%g %A' . *");
    expect_log("new\n. 70:71 drwxr-s---\nlink 0:0 lrwxrwxrwx\nsize 0:0 -rw-------\n"
               "weights 0:0 -rw-r--r--\n");
    ck_assert_uint_eq(count_mounts("/empty "), 0);
}
END_TEST

START_TEST(a_volume_with_data_is_not_seeded)
{
    create_volume();
    write_file(volume_dir, "mine", "x", 0644);
    /* The copy of a seed that crashed before its commit. */
    write_file(rig.dir, "volume.seed/data/weights", "half", 0644);
    start_seeded(1, "/model", false, "ls /model");
    expect_log("mine\n");
    char path[300];
    TEXT_FORMAT(path, "%s.seed", volume_dir);
    ck_assert_int_lt(access(path, F_OK), 0);
}
END_TEST

static bool volume_is_unused(struct rig *own, void *user)
{
    return !runtime_uses_path(own->runtime, volume_dir);
}

START_TEST(a_finished_pod_does_not_use_its_volume)
{
    create_volume();
    start_seeded(1, "/data", false, "until test -e /data/stop; do sleep 0.1; done");
    rig_wait_running(&rig, 1);
    ck_assert(!volume_is_unused(&rig, NULL));
    write_file(volume_dir, "stop", "", 0644);
    rig_wait(&rig, volume_is_unused, NULL, "the volume is released");
}
END_TEST

START_TEST(a_committed_seed_is_finished_and_replaces_nothing)
{
    create_volume();
    write_file(volume_dir, "a", "mine\n", 0644);
    write_file(rig.dir, "volume.seed/ready/a", "seed\n", 0644);
    write_file(rig.dir, "volume.seed/ready/b", "rest\n", 0644);
    start_seeded(1, "/model", false, "cat /model/*");
    expect_log("mine\nrest\n");
}
END_TEST

START_TEST(a_link_in_the_image_does_not_lead_to_the_host)
{
    char path[300];
    create_volume();
    TEXT_FORMAT(path, "%s/link", top);
    ck_assert_int_eq(symlink(bottom, path), 0);
    start_seeded(1, "/link", false, "ls /link/; echo done");
    expect_log("done\n");
}
END_TEST

START_TEST(pods_that_share_a_volume_see_one_seed)
{
    create_volume();
    start_seeded(1, "/new", false,
                 "until test -e /new/size -a -e /new/weights; do sleep 0.1; done; ls /new");
    rig_wait_running(&rig, 1);
    for (unsigned i = 2; i < 6; i++)
        start_seeded(i, "/model", false, "cat /model/size /model/weights");
    for (unsigned i = 2; i < 6; i++)
        rig_wait_log(&rig, i, "7\nnew\n");
    expect_log("size\nweights\n");
}
END_TEST

/* ---- Copied files */

/* Handles an item such as "@single=1", which is a setting of the step. */
static void apply_setting(const char *name, const char *text, struct runtime_file_options *options)
{
    static char request[128];
    options->is_single |= string_equal(name, "@single");
    options->is_one_off |= string_equal(name, "@one-off");
    if (string_equal(name, "@restart"))
        options->stamp = "1";
    if (string_equal(name, "@overwrite")) {
        TEXT_FORMAT(request, "{\"id\":\"1\",\"paths\":[\"%s\"]}", text + (text[0] == '.'));
        options->overwrite = request;
    }
    if (string_equal(name, "@fetched")) {
        fd_auto_t volume_fd = open(volume_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        fd_auto_t record_fd = service_files_create(volume_fd, 0, 0);
        service_files_add(record_fd, text);
    }
}

/* Writes one version of the files: "PATH=TEXT" items, separated by spaces. The text "/" makes an
 * empty directory, and "key:600" a file with that mode. Returns the version's directory. */
static const char *files_of(const char *items, struct runtime_file_options *options)
{
    static char directory[256];
    static unsigned count;
    char path[64], text[64], whole[400];
    TEXT_FORMAT(directory, "%s/files-%u", rig.dir, ++count);
    for (int length; sscanf(items, " %63[^=]=%63s%n", path, text, &length) == 2; items += length) {
        char *mode = text;
        (void)strsep(&mode, ":");
        TEXT_FORMAT(whole, "%s/%s", directory, path);
        if (path[0] == '@')
            apply_setting(path, text, options);
        else if (string_equal(text, "/"))
            ck_assert_int_eq(fs_create_dirs(whole, 0755), 0);
        else
            write_file(directory, path, text, mode != NULL ? (mode_t)strtol(mode, NULL, 8) : 0644);
    }
    return access(directory, F_OK) == 0 ? directory : NULL;
}

struct copy_step {
    const char *container, *user, *sub_path, *files;
    const char *script; /* Runs in the mounted directory, and must succeed. NULL: the copy fails. */
};

#define IS(path, text)   "test \"$(cat " path ")\" = " text " && "
#define ABSENT(path)     "test ! -e " path " && "
#define MODE(path, mode) "test $(stat -c %a " path ") = " mode " && "
#define DEEP             "d=d; while test ${#d} -lt 511; do d=$d/d; done; "

static const struct copy_step copy_histories[][4] = {
    /* Only changes of the files arrive. */
    {{"a", "", NULL, "kept=1 edited=1 eaten=1 d/gone=1 new=1",
      "sed -i s/1/mine/ kept && rm eaten && echo data >own && "},
     {"a", "", NULL, "kept=1 edited=2 eaten=1 d=2 new/x=2",
      IS("kept", "mine") IS("edited", "2") IS("own", "data") IS("d", "2") IS("new/x", "2")
          ABSENT("eaten")},
     {"a", "", NULL, "", IS("kept", "mine") IS("own", "data") "rm kept && test $(ls) = own && "}},
    /* What a container has written is never replaced. */
    {{"a", "", NULL, "f=1", "echo mine >f && echo also >g && : >empty && "},
     {"a", "", NULL, "f=2 g=2 empty=2",
      IS("f", "mine") IS("g", "also") IS("empty", "2") ": >empty && "},
     {"a", "", NULL, "f=1 g=3 empty=3 @overwrite=g",
      IS("f", "mine") IS("g", "3") IS(".shoal-files/replaced-1", "also") "test ! -s empty && "}},
    /* Nor is it after a fetch, whether the local copy then changes or goes. */
    {{"a", "", NULL, "f=1", "echo mine | tee f g && "},
     {"a", "", NULL, "f=1", "printf mine | tee f g && "},
     {"a", "", NULL, "f=mine g=mine", ""},
     {"a", "", NULL, "f=2", IS("f", "mine") IS("g", "mine")}},
    /* What the service has deleted since a fetch does not return, although new files arrive. */
    {{"a", "", NULL, "f=1", "echo 2 >db && : >db-wal && "},
     {"a", "", NULL, "f=1 db=1 db-wal=1 log1=1 new=1 @fetched=log1 @fetched=db-wal",
      IS("db", "2") IS("new", "1") ABSENT("log1") "test ! -s db-wal && "},
     {"a", "", NULL, "f=1", ""},
     {"a", "", NULL, "f=1 log1=1 @overwrite=log1", IS("log1", "1")}},
    /* An older copy that came in another way adds nothing to the service's data. */
    {{"a", "", NULL, "f=1 data/.keep=1", "mkdir data/wal && echo 2 | tee app.db data/control && "},
     {"a", "", NULL,
      "f=2 new=1 app.db=1 app.db-wal=1 data/.keep=1 data/control=1 data/wal/1=1 data/t/1=1 "
      "data/e=/",
      IS("f", "2") IS("new", "1") ABSENT("app.db-wal") ABSENT("data/wal/1") ABSENT("data/t")
          ABSENT("data/e")}},
    /* A database that was sent is the service's, even the files that it has not written. */
    {{"a", "", NULL, "f=1 pg/PG_VERSION=1 pg/base/a=2 pg/base/b=2 pg/e=/", "test -d pg/e && "},
     {"a", "", NULL, "f=2 pg/PG_VERSION=1 pg/base/a=1 pg/base/c=1",
      IS("f", "2") IS("pg/base/a", "2") IS("pg/base/b", "2")
          ABSENT("pg/base/c") "test -d pg/e && "},
     {"a", "", NULL, "f=2 pg/PG_VERSION=1 pg/base/a=1 @overwrite=pg",
      IS("pg/base/a", "1") ABSENT("pg/base/b") IS(".shoal-files/replaced-1/base/b", "2")}},
    /* Its first copy is completed after a crash. */
    {{"a", "", NULL, "PG_VERSION=1 killed=1 z=1", NULL},
     {"a", "", NULL, "PG_VERSION=1 z=1", IS("z", "1")}},
    /* A database that looks unchanged has its data in its journal, and leaves only with it. */
    {{"a", "", NULL, "d/a.db=1 d/b=1", "echo 2 | tee d/a.db-wal d/b.wal && "},
     {"a", "", NULL, "d/a.db=3", IS("d/a.db", "1") IS("d/b", "1")},
     {"a", "", NULL, "d/a.db=3 @overwrite=d/a.db", IS("d/a.db", "3") ABSENT("d/a.db-wal")}},
    /* No journal arrives beside a database, even if the local one is still the one that was sent.
     */
    {{"a", "", NULL, "a=1 b=1 b-wal=1", IS("b-wal", "1") "echo 2 | tee a b && rm b-wal && "},
     {"a", "", NULL, "a=1 a-journal=3 b=1 b-wal=3", ABSENT("a-journal") ABSENT("b-wal")},
     {"a", "", NULL, "a=1 b=1 b-wal=3 @overwrite=b", IS("b", "1") IS("b-wal", "3")}},
    /* A request to overwrite is carried out once. */
    {{"a", "", NULL, "f=1", "echo mine | tee f g && "},
     {"a", "", NULL, "f=2 @overwrite=.", IS("f", "2") ABSENT("g") "echo again >f && "},
     {"a", "", NULL, "f=3 @overwrite=.", IS("f", "again")}},
    /* An index of 0.4.0 counts a skipped file among the copied ones. */
    {{"a", "", NULL, "f=1",
      "sed -i 's/\"versions\"/\"kept\":{\"f\":null},&/' .shoal-files/index && "},
     {"a", "", NULL, "f=2", IS("f", "1")}},
    /* Modes and empty directories follow the source. */
    {{"a", "", NULL, "key=1:600 d/f=1 e=/ gone=/",
      MODE("key", "600") "test -d e && echo 2 >key && "},
     {"a", "", NULL, "key=1:640 d=/ e=/",
      MODE("key", "640") IS("key", "2") ABSENT("gone") ABSENT("d/f") "test -d d -a -d e && "}},
    /* A one-off pod always copies, and its service's next pod does not undo that. A restart does.
     */
    {{"a", "", NULL, "f=1", ""},
     {"a", "", NULL, "f=2 @one-off=1", IS("f", "2")},
     {"a", "", NULL, "f=1", IS("f", "2")},
     {"a", "", NULL, "f=1 @restart=1", IS("f", "1")}},
    /* A single file keeps its inode, which other containers may have mounted. */
    {{"a", "", NULL, "f=11", "ln f mounted && "},
     {"b", "", "f", "file=2 @single=1", IS("/work", "2")},
     {"a", "", NULL, "f=11", IS("mounted", "2")}},
    /* A single file leaves the rest of its volume alone. */
    {{"a", "", NULL, "d/f=1 d/g=1", ""},
     {"b", "", "d/f", "file=2 @single=1", IS("/work", "2") "echo mine >/work && "},
     {"b", "", "d/f", "file=3 @single=1", IS("/work", "mine")},
     {"a", "", NULL, "d/f=1 d/g=1", IS("d/f", "mine") IS("d/g", "1")}},
    {{"a", "", NULL, "f=1", "chmod 777 f && "}, {"a", "", NULL, "f=2", IS("f", "2")}},
    /* Neither an old pod nor a new service undoes anything, but a rollback does. */
    {{"a", "", NULL, "f=1", ""},
     {"b", "", NULL, "f=2", IS("f", "2")},
     {"a", "", NULL, "f=1", IS("f", "2")},
     {"b", "", NULL, "f=1", IS("f", "1")}},
    {{"a", "", NULL, "f=1", "echo mine >f && "}, {"b", "", NULL, "f=1", IS("f", "mine")}},
    /* A rollback undoes a copy that has failed halfway. */
    {{"a", "", NULL, "f=1 g=1", "mkdir z && "},
     {"a", "", NULL, "f=2 z=2", NULL},
     {"a", "", NULL, "f=1 g=1", IS("f", "1") IS("g", "1")}},
    /* The same if it was killed, and another version also replaces what it has copied. */
    {{"a", "", NULL, "f=1 g=1", ""},
     {"a", "", NULL, "f=2 h=2 killed=2", NULL},
     {"a", "", NULL, "f=1 g=1", IS("f", "1") IS("g", "1") "test ! -e h && "}},
    {{"a", "", NULL, "f=1 killed=1", NULL}, {"a", "", NULL, "f=2", IS("f", "2")}},
    /* A subdirectory leaves the rest alone. */
    {{"a", "", NULL, "f=1 sub/g=1 subway=1", ""},
     {"b", "", "sub", "h=2", IS("h", "2") "test ! -e g && "},
     {"a", "", NULL, "f=1 sub/g=1 subway=1", IS("f", "1") IS("subway", "1")}},
    /* Only its own mount empties a subdirectory. */
    {{"a", "", NULL, "f=1 sub/g=1 sub/h=1", ""},
     {"b", "", "sub", "g=1 h=1", ""},
     {"a", "", NULL, "f=1 sub/g=1", ABSENT("sub/h")},
     {"a", "", NULL, "sub/.gitkeep=1", IS("sub/g", "1") ABSENT("f")}},
    {{"a", "", NULL, "f=1 sub/g=1", ""},
     {"b", "", "sub", "g=1", ""},
     {"a", "", NULL, "f=2", IS("sub/g", "1")},
     {"b", "", "sub", "", ABSENT("g")}},
    /* A directory without files stays empty. */
    {{"a", "", NULL, "", "test -z \"$(ls -A)\" && "}},
    /* The files belong to the user, also if root has started first. */
    {{"a", "worker", NULL, "d/f=1", "echo 2 >>d/f && chown -R 77:78 d .shoal-files && "}},
    {{"a", "", NULL, "d/f=1", ""}, {"b", "worker", NULL, "d/f=1", "echo 2 >>d/f && rm d/f && "}},
    /* A forged index with many files deletes nothing. */
    {{"a", "", NULL, "f=1",
      ": >1 && { echo '{\"versions\":{},\"files\":{'; i=0; while test $i -lt 100000; do "
      "i=$((i+1)); "
      "echo \"\\\"$i\\\":1,\"; done; echo '\"f\":1}}'; } >.shoal-files/index && "},
     {"a", "", NULL, "f=2", IS("f", "1") "test -e 1 && "}},
    /* Nor does a path that is deeper than any copy. */
    {{"a", "", NULL, "f=1",
      DEEP "mkdir -p $d && : >$d/g && echo '{\"versions\":{},\"files\":{\"'$d'/g\":1}}' "
           ">.shoal-files/index && "},
     {"a", "", NULL, "f=2", DEEP IS("f", "1") "test -e $d/g && "}},
    /* Links and a forged index lead nowhere outside the volume. */
    {{"a", "", NULL, "d/f=1 g=1",
      "rm -r d g && mkdir outside && ln -s ../outside d && ln -s ../outside/victim g && echo "
      "'{\"versions\":{},\"files\":{\"../../outside/victim\":1,\"..\":1,\"\":1,\"d/f\":1}}' "
      ">.shoal-files/index && "},
     {"a", "", NULL, "d/victim=2 g=2", IS("outside/victim", "2") "test -L g && "}},
};

static bool has_failed_copy(struct rig *the_rig, void *number)
{
    const char *message = rig_pod(the_rig, *(unsigned *)number)->status.message;
    return strstr(message, "cannot copy") != NULL || strstr(message, "was killed") != NULL;
}

static void start_copy_step(unsigned number, const struct copy_step *step)
{
    struct rig_spec spec;
    char script[1024];
    const char *const image[] = {top, rig.layers[0]};
    struct runtime_mount mount = {
        .volume = "data", .target = "/work", .sub_path = step->sub_path, .gets_files = true};
    mount.files_dir = files_of(step->files, &mount.copy);
    const struct runtime_volume volume = {.name = "data",
                                          .kind = RUNTIME_VOLUME_HOST_PATH,
                                          .host_path = volume_dir,
                                          .persistent = true};
    TEXT_FORMAT(script, "cd /work; %strue", step->script != NULL ? step->script : "");
    rig_script(&rig, &spec, number, script);
    spec.pod.volumes = &volume;
    spec.pod.volumes_count = 1;
    spec.containers[0].name = step->container;
    spec.containers[0].user = step->user;
    spec.containers[0].layers = image;
    spec.containers[0].layers_count = 2;
    spec.containers[0].mounts = &mount;
    spec.containers[0].mounts_count = 1;
    spec.containers[0].resources.cpu_limit_milli = step->script == NULL ? 200 : 0;
    rig_start(&rig, &spec);
}

static void run_copy_step(unsigned number, const struct copy_step *step)
{
    start_copy_step(number, step);
    if (step->script == NULL) {
        rig_wait(&rig, has_failed_copy, &number, "the failure");
        rig_stop(&rig, number, 0);
        rig_wait_gone(&rig, number);
        return;
    }
    rig_wait_terminated(&rig, number);
    const struct runtime_termination *end = &rig_pod(&rig, number)->containers[0].last;
    ck_assert_msg(end->exit_code == 0, "step %u: %s %s", number, step->script, end->message);
}

START_TEST(a_volume_follows_the_changes_of_its_files)
{
    char path[300], text[16];
    create_volume();
    ck_assert_int_eq(chmod(volume_dir, 0777), 0);
    write_file(top, "etc/passwd", "worker:x:77:78::/:/bin/sh\n", 0644);
    write_file(rig.dir, "outside/victim", "safe", 0644);
    for (unsigned i = 0; i < 4 && copy_histories[_i][i].container != NULL; i++)
        run_copy_step(i + 1, &copy_histories[_i][i]);
    TEXT_FORMAT(path, "%s/outside/victim", rig.dir);
    (void)file_read_string(AT_FDCWD, path, text, sizeof(text));
    ck_assert_str_eq(text, "safe");
}
END_TEST

static int open_in_volume(const char *name, int flags)
{
    fd_auto_t dir_fd = open(volume_dir, O_PATH | O_CLOEXEC);
    return openat(dir_fd, name, flags | O_CLOEXEC, 0644);
}

#define COPY_STEP(number, files, script)                                                           \
    run_copy_step(number, &(struct copy_step){"a", "", NULL, files, script})

START_TEST(a_file_that_is_open_for_writing_stays)
{
    create_volume();
    COPY_STEP(1, "log=1 gone=1 mapped=1 idle=1 read=1", "");
    fd_auto_t log_fd = open_in_volume("log", O_WRONLY), gone_fd = open_in_volume("gone", O_WRONLY);
    fd_auto_t new_fd = open_in_volume("new", O_WRONLY | O_CREAT);
    fd_auto_t read_fd = open_in_volume("read", O_RDONLY);
    int idle_fd = open_in_volume("idle", O_RDWR), mapped_fd = open_in_volume("mapped", O_RDWR);
    char *mapped = mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, mapped_fd, 0);
    ck_assert(read_fd >= 0 && mapped != MAP_FAILED && close(mapped_fd) == 0);
    COPY_STEP(2, "log=2 mapped=2 idle=2 read=2 new=2", IS("read", "2") IS("idle", "1"));
    *mapped = 'x';
    ck_assert_int_eq(write(log_fd, "x", 1) + write(gone_fd, "x", 1) + write(new_fd, "x", 1), 3);
    ck_assert(munmap(mapped, 1) == 0 && close(idle_fd) == 0);
    COPY_STEP(3, "log=2 mapped=2 idle=2 read=3 new=2",
              IS("log", "x") IS("gone", "x") IS("mapped", "x") IS("new", "x")
                  IS("idle", "2") "test ! -e .shoal-files/replaced-1 && ");
}
END_TEST

/* Replaces the C library's function, to write to a file or to die at the worst moment. */
int renameat2(int from_fd, const char *from, int to_fd, const char *to, unsigned flags)
{
    fd_auto_t fd = string_equal(from, "raced") ? openat(from_fd, from, O_WRONLY | O_CLOEXEC) : -1;
    (void)!write(fd, "mine", 4);
    if (string_equal(to, "killed"))
        raise(SIGKILL);
    return (int)syscall(SYS_renameat2, from_fd, from, to_fd, to, flags);
}

START_TEST(a_write_during_the_replacement_is_not_lost)
{
    create_volume();
    COPY_STEP(1, "raced=1", "");
    COPY_STEP(2, "raced=2", IS("raced", "2"));
    COPY_STEP(3, "", IS(".shoal-files/replaced-1", "mine") IS(".shoal-files/replaced-2", "mine"));
}
END_TEST

START_TEST(a_writer_that_stalls_in_open_loses_nothing)
{
    char path[FD_PATH_BYTES_MAX];
    create_volume();
    COPY_STEP(1, "late=1 other=1", "");
    fd_auto_t resolved_fd = open_in_volume("late", O_PATH);
    COPY_STEP(2, "late=2 other=2", IS("late", "2"));
    fd_auto_t fd = open(fd_path(resolved_fd, path), O_WRONLY | O_CLOEXEC);
    ck_assert_int_eq(write(fd, "mine", 4), 4);
    COPY_STEP(3, "late=2 other=2 new=3", IS(".shoal-files/previous/*", "mine"));
}
END_TEST

/* ---- The process that prepares volumes */

static bool is_copying(struct rig *the_rig, void *number)
{
    return strstr(rig_pod(the_rig, *(unsigned *)number)->status.message, "copying files") != NULL;
}

/* Returns the PID of this process's child in the pod's cgroup for volumes, or 0. */
static pid_t find_volume_process(char cgroups[static 4096])
{
    char children[256], path[64], *next = children;
    (void)file_read_string(AT_FDCWD, "/proc/thread-self/children", children, sizeof(children));
    for (long pid; (pid = strtol(next, &next, 10)) > 0;) {
        TEXT_FORMAT(path, "/proc/%ld/cgroup", pid);
        if (file_read_string(AT_FDCWD, path, cgroups, 4096) > 0 &&
            strstr(cgroups, "/_volumes\n") != NULL)
            return (pid_t)pid;
    }
    return 0;
}

static long read_cpu_quota(const char *cgroups)
{
    char path[512], text[64];
    const char *v1 =
        strstr(cgroups, ":cpu:") != NULL ? strstr(cgroups, ":cpu:") : strstr(cgroups, ":cpu,");
    const char *name = strchr(v1 != NULL ? v1 : strstr(cgroups, "0::"), '/');
    TEXT_FORMAT(path, "/sys/fs/cgroup%s%.*s/%s", v1 != NULL ? "/cpu" : "", (int)strcspn(name, "\n"),
                name, v1 != NULL ? "cpu.cfs_quota_us" : "cpu.max");
    (void)file_read_string(AT_FDCWD, path, text, sizeof(text));
    return strtol(text, NULL, 10);
}

/* With `_i`, the agent restarts meanwhile. */
START_TEST(a_slow_volume_delays_only_its_own_pods)
{
    char cgroups[4096];
    create_volume();
    fd_auto_t fd = open_in_volume("holes", O_WRONLY | O_CREAT);
    ck_assert_int_eq(ftruncate(fd, (off_t)1 << 40), 0);
    start_copy_step(2, &(struct copy_step){"a", "", NULL, "holes=1", NULL});
    rig_wait(&rig, is_copying, &(unsigned){2}, "the copy");
    ck_assert_int_gt(find_volume_process(cgroups), 0);
    ck_assert_int_eq(read_cpu_quota(cgroups), 20000);
    if (_i == 1) {
        rig_close(&rig);
        rig_open(&rig);
    }
    start_seeded(1, "/model", true, "cat /model/size");
    expect_log("7\n");
    rig_wait(&rig, is_copying, &(unsigned){2}, "the copy");
    start_seeded(3, "/model", false, "echo started");
    rig_wait(&rig, is_copying, &(unsigned){3}, "the wait for the same volume");
    rig_stop(&rig, 2, 0);
    rig_wait_gone(&rig, 2);
    rig_wait_log(&rig, 3, "started\n");
}
END_TEST

START_TEST(a_container_may_lock_its_volume)
{
    create_volume();
    fd_auto_t fd = open_in_volume(".", O_RDONLY);
    ck_assert_int_eq(flock(fd, LOCK_EX), 0);
    COPY_STEP(1, "f=1", IS("f", "1"));
}
END_TEST

static Suite *suite(void)
{
    Suite *s = suite_create("node/runtime/volumes");
    TCase *c = tcase_create("volumes");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, a_pod_sees_the_files_of_an_image, 0, 4);
    tcase_add_test(c, a_restarted_container_keeps_image_volumes);
    tcase_add_test(c, a_missing_image_directory_is_reported);
    tcase_add_test(c, too_many_layers_in_all_volumes_fail_the_pod);
    tcase_add_loop_test(c, a_remote_volume_needs_a_driver, 0, 2);
    tcase_add_test(c, a_failure_of_a_remote_driver_is_reported);
    tcase_add_test(c, the_host_sees_mounts_from_a_driver);
    tcase_add_test(c, a_volume_may_enclose_the_container);
    tcase_add_test(c, a_non_shared_mount_is_reported);
    tcase_add_loop_test(c, a_pod_sees_mounts_from_its_container, RUNTIME_VOLUME_EMPTY_DIR,
                        RUNTIME_VOLUME_HOST_PATH + 1);
    tcase_add_test(c, a_mount_during_a_start_is_propagated);
    tcase_add_test(c, the_console_is_not_propagated_to_the_host);
    tcase_add_loop_test(c, an_empty_volume_gets_the_files_of_the_image, 0, 2);
    tcase_add_test(c, a_volume_with_data_is_not_seeded);
    tcase_add_test(c, a_finished_pod_does_not_use_its_volume);
    tcase_add_test(c, a_committed_seed_is_finished_and_replaces_nothing);
    tcase_add_test(c, a_link_in_the_image_does_not_lead_to_the_host);
    tcase_add_test(c, pods_that_share_a_volume_see_one_seed);
    tcase_add_loop_test(c, a_volume_follows_the_changes_of_its_files, 0,
                        ARRAY_LENGTH(copy_histories));
    tcase_add_test(c, a_file_that_is_open_for_writing_stays);
    tcase_add_test(c, a_write_during_the_replacement_is_not_lost);
    tcase_add_test(c, a_writer_that_stalls_in_open_loses_nothing);
    suite_add_tcase(s, c);
    c = tcase_create("process");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, set_up, tear_down);
    tcase_add_loop_test(c, a_slow_volume_delays_only_its_own_pods, 0, 2);
    tcase_add_test(c, a_container_may_lock_its_volume);
    suite_add_tcase(s, c);
    return s;
}

int main(int argc, char **argv)
{
    return rig_main(argc, argv, suite);
}
