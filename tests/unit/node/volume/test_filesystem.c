/* Tests dedicated file systems with real loop devices, in a private mount namespace. The data
 * directory "a" has the volume, and "b" has its replica. */
#include <check.h>
#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "os/file.h"
#include "tests/lib/privileges.h"
#include "volume/conversion.h"
#include "volume/filesystem.h"
#include "volume/sender.h"
#include "volume/trash.h"
#include "volume/update.h"

#define MIB     ((uint64_t)1 << 20)
#define PVC     "persistentvolumeclaims/default/db"
#define VOLUME  "a/volumes/v/data"
#define REPLICA "b/volumes/.replicas/v/data"
#define IMAGES  "a/volumes/.filesystems"

#define OK(call) ck_assert_msg((call) == 0, "%s: %s", #call, error.message)

static struct error error;
static const atomic_bool never = false;

/* ---- Sizes */

static const struct {
    enum volume_fs_growth growth;
    uint64_t request_mib, size_mib, free_mib, host_free_mib; /* The host has 100,000 MiB. */
    uint64_t expected_mib;
} plans[] = {
    {VOLUME_FS_LIMITED, 8192, 0, 0, 90000, 18688},        /* The whole limit is reserved. */
    {VOLUME_FS_LIMITED, 8192, 18688, 0, 90000, 18688},    /* It is enforced. */
    {VOLUME_FS_LIMITED, 16384, 18688, 0, 90000, 37120},   /* It can be raised. */
    {VOLUME_FS_LIMITED, 8192, 0, 0, 35000, 10496},        /* Only the files fit, */
    {VOLUME_FS_LIMITED, 8192, 10496, 9000, 90000, 18688}, /* until the host has space. */
    {VOLUME_FS_LIMITED, 81920, 400, 390, 13000, 400},     /* No data needs the host's last space. */
    {VOLUME_FS_LIMITED, 1024, 10496, 9000, 90000, 10496}, /* Nothing shrinks. */
    {VOLUME_FS_LIMITED, 81920, 0, 0, 50000, 2048},        /* Too large to reserve. */
    {VOLUME_FS_LIMITED, 81920, 2048, 1000, 50000, 3096},  /* It then follows the data, */
    {VOLUME_FS_LIMITED, 81920, 2048, 1000, 12500, 2548},  /* into the last of the host's room, */
    {VOLUME_FS_LIMITED, 81920, 2048, 0, 12010, 2048},     /* and no further. */
    {VOLUME_FS_LIMITED, 2048, 6000, 500, 90000, 7548},    /* The data is older than the limit. */
    {VOLUME_FS_LIMITED, UINT64_MAX / MIB, 0, 0, 90000, 2048},
    {VOLUME_FS_UNLIMITED, 1024, 40000, 4000, 50000, 46000},
    {VOLUME_FS_UNLIMITED, 1024, 40000, 5000, 50000, 40000},
    {VOLUME_FS_COPY, 0, 400, 150, 90000, 400},
    {VOLUME_FS_COPY, 0, 400, 50, 90000, 550},
    {VOLUME_FS_FIXED, 0, 400, 0, 90000, 400},
};

START_TEST(the_size_follows_the_limit_and_the_data)
{
    const struct space host = {.total_bytes = 100000 * MIB,
                               .free_bytes = plans[_i].host_free_mib * MIB};
    const struct volume_fs_request request = {plans[_i].growth, plans[_i].request_mib * MIB};
    const struct volume_fs_usage usage = {plans[_i].size_mib * MIB, plans[_i].free_mib * MIB};
    ck_assert_uint_eq(volume_fs_plan(request, usage, &host), plans[_i].expected_mib * MIB);
}
END_TEST

/* ---- Real file systems */

static char place[] = "/var/tmp/shoal-filesystem-XXXXXX";

static void shell(const char *command)
{
    ck_assert_msg(system(command) == 0, "failed: %s", command);
}

/* The host is a tmpfs of a known size, and everything disappears with the test's process. */
static void setup(void)
{
    ck_assert(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    ck_assert(mount("tmpfs", place, "tmpfs", 0, "size=3g") == 0 && chdir(place) == 0);
    shell("mkdir a b");
}

static uint64_t create_volume(uint64_t dedicated_bytes)
{
    OK(volume_create("a", "v", bytes_of_string("{}"), dedicated_bytes, &error));
    shell("cd " VOLUME " && mkdir d && seq 9000 >d/text && ln d/text link &&"
          " head -c 8M /dev/urandom >big");
    uint64_t id = volume_fs_of(AT_FDCWD, VOLUME);
    ck_assert((id != 0) == (dedicated_bytes != 0));
    return id;
}

static uint64_t digest_of(const char *path)
{
    uint64_t digest = 0;
    fd_auto_t fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    OK(dirtree_digest(fd, NULL, &digest, &error));
    return digest;
}

static struct volume_fs_usage maintain(uint64_t id, uint64_t limit_bytes)
{
    struct volume_fs_usage usage;
    OK(volume_fs_maintain("a", id, (struct volume_fs_request){VOLUME_FS_LIMITED, limit_bytes},
                          &usage, &error));
    return usage;
}

START_TEST(a_size_is_enforced_and_can_be_raised)
{
    uint64_t id = create_volume(MIB);
    shell("! fallocate -l 300M " VOLUME "/more 2>/dev/null && rm " VOLUME "/more");
    ck_assert_uint_eq(maintain(id, MIB).size_bytes, 258 * MIB);
    ck_assert_uint_eq(maintain(id, 200 * MIB).size_bytes, 706 * MIB);
    shell("sync -f " VOLUME " && fallocate -l 300M " VOLUME "/more");
}
END_TEST

START_TEST(maintenance_does_not_wait_for_a_restore)
{
    char path[128];
    struct error busy = ERROR_INIT;
    const uint64_t id = create_volume(MIB);
    TEXT_FORMAT(path, IMAGES "/%016llx", (unsigned long long)id);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(flock(fd, LOCK_EX), 0);
    (void)volume_fs_maintain("a", id, (struct volume_fs_request){.growth = VOLUME_FS_FIXED},
                             &(struct volume_fs_usage){0}, &busy);
    ck_assert(close(fd) == 0 && busy.errnum == EWOULDBLOCK);
    (void)maintain(id, MIB);
}
END_TEST

START_TEST(a_full_host_leaves_the_volume_its_space)
{
    uint64_t id = create_volume(MIB);
    shell("fstrim " VOLUME "/..");
    (void)maintain(id, MIB);
    shell("mount -o remount,size=$(df -B1 --output=used . | tail -1 | xargs) . && ! echo x "
          "2>/dev/null >more");
    shell("head -c 64M /dev/zero | dd of=" VOLUME "/new bs=1M conv=fsync status=none");
}
END_TEST

START_TEST(a_host_without_room_gives_a_directory)
{
    shell("mount -o remount,size=280m .");
    OK(volume_create("a", "v", bytes_of_string("{}"), MIB, &error));
    shell("test -d " VOLUME " && ! test -L " VOLUME);
    ck_assert_int_eq(volume_fs_check_host("a", &error), -1);
    ck_assert_int_eq(error.code, ERROR_NO_SPACE);
}
END_TEST

START_TEST(a_failed_mkfs_leaves_nothing_behind)
{
    shell("mkdir bin && ln -s /bin/false bin/mkfs.btrfs");
    ck_assert_int_eq(setenv("PATH", "bin:/usr/bin", 1), 0);
    OK(volume_create("a", "v", bytes_of_string("{}"), MIB, &error));
    shell("test \"$(ls a/volumes/v | xargs)\" = 'about data' && ! test -L " VOLUME
          " && rmdir " IMAGES);
}
END_TEST

START_TEST(a_volume_is_missing_until_it_is_mounted_again)
{
    struct buf path = BUF_INIT;
    (void)create_volume(MIB);
    uint64_t digest = digest_of(VOLUME);
    volume_fs_close_all("a");
    shell("rm -r a/volumes-made && mv a moved");
    ck_assert(!volume_find("moved", "v", &path));
    ck_assert_int_eq(volume_create("moved", "v", bytes_of_string("{}"), MIB, &error), -1);
    error = ERROR_INIT;
    OK(volume_fs_open_all("moved", &error));
    ck_assert_uint_eq(digest_of("moved/volumes/v/data"), digest);
}
END_TEST

START_TEST(a_file_system_without_a_link_is_found)
{
    (void)create_volume(MIB);
    shell("rm -r a/volumes/v");
    OK(volume_fs_open_all("a", &error));
    shell("test -s a/volumes/found-*/data/big");
}
END_TEST

START_TEST(an_unfinished_file_system_is_removed)
{
    (void)create_volume(MIB);
    shell("mv " VOLUME " " VOLUME ".new");
    OK(volume_fs_open_all("a", &error));
    shell("rmdir " IMAGES " && ! test -L " VOLUME ".new");
}
END_TEST

static void retire_if_trashed(void *context, const struct volume_fs *fs)
{
    if (fs->role == VOLUME_FS_TRASHED)
        volume_fs_retire("a", fs);
}

static void retire(const char *command)
{
    shell("mkdir -p a/volumes/.trash");
    shell(command);
    volume_fs_each("a", retire_if_trashed, NULL);
}

START_TEST(a_trash_entry_holds_its_data)
{
    (void)create_volume(MIB);
    const uint64_t digest = digest_of(VOLUME);
    retire("mv a/volumes/v a/volumes/.trash/1-v");
    OK(volume_fs_open_all("a", &error));
    shell("mv a/volumes/.trash/1-v elsewhere");
    OK(volume_fs_open_all("a", &error));
    shell("test -z \"$(find " IMAGES " a/volumes/.trash -mindepth 1; ls a/volumes)\"");
    shell("mv elsewhere a/volumes/v");
    OK(volume_fs_open_all("a", &error));
    ck_assert_uint_eq(digest_of(VOLUME), digest);
}
END_TEST

START_TEST(a_retired_file_system_keeps_only_its_data)
{
    uint64_t id = create_volume(MIB), digest = digest_of(VOLUME);
    retire("mv a/volumes/v a/volumes/.trash/1-v");
    ck_assert_uint_ge(volume_measure("a", "v", 1, 1000).bytes, 8 * MIB);
    retire("mv a/volumes/.trash/1-v a/volumes/v");
    shell("! test -e " VOLUME);
    ck_assert_uint_ge(volume_measure("a", "v", 0, 1000).bytes, 8 * MIB);
    ck_assert_uint_lt(volume_measure("a", "v", 0, 1000).bytes, 32 * MIB);
    shell("mount -o remount,size=200m .");
    ck_assert_int_eq(volume_fs_maintain("a", id, (struct volume_fs_request){0},
                                        &(struct volume_fs_usage){0}, &error),
                     -1);
    shell("test $(df -m --output=avail . | tail -1) -gt 150 && mount -o remount,size=2g .");
    (void)maintain(id, MIB);
    ck_assert_uint_eq(digest_of(VOLUME), digest);
    shell("test $(du -m " IMAGES "/*/btrfs.img | cut -f1) = 258");
}
END_TEST

static uint64_t allocated_mib(void)
{
    return volume_disk_bytes("a", "v", 0, 1000) / MIB;
}

/* Does what the agent's review and its pass over the file systems do with an orphaned volume. */
static void leave_unused(uint64_t id)
{
    uint64_t state = 0;
    for (int i = 0; i < 2; i++) {
        state = volume_fs_trim("a", id, state);
        OK(volume_fs_maintain("a", id, (struct volume_fs_request){.growth = VOLUME_FS_UNUSED},
                              &(struct volume_fs_usage){0}, &error));
    }
}

static void reboot(void)
{
    volume_fs_close_all("a");
    shell("flock " IMAGES "/*/btrfs.img true");
    OK(volume_fs_open_all("a", &error));
}

START_TEST(an_unused_file_system_keeps_only_its_data_each_time)
{
    const uint64_t id = create_volume(600 * MIB);
    /* The last file keeps a block group far from the start in use. */
    shell("cd " VOLUME " && fallocate -l 300M gap && sync -f . && seq 99999 >last && sync -f . && "
          "rm gap");
    const uint64_t digest = digest_of(VOLUME);
    leave_unused(id);
    ck_assert_uint_lt(allocated_mib(), 20);
    ck_assert_uint_eq(maintain(id, 600 * MIB).size_bytes, 1606 * MIB);
    ck_assert_uint_eq(allocated_mib(), 1606);
    shell("findmnt -no options -T " VOLUME "/ | grep -q relatime");
    leave_unused(id);
    ck_assert_uint_lt(allocated_mib(), 400);
    reboot();
    leave_unused(id);
    ck_assert_uint_lt(allocated_mib(), 20);
    ck_assert_uint_eq(digest_of(VOLUME), digest);
}
END_TEST

START_TEST(the_space_of_a_snapshot_is_returned_when_it_is_gone)
{
    const uint64_t id = create_volume(100 * MIB);
    shell("head -c 64M /dev/zero >" VOLUME "/old");
    fd_close(volume_fs_snapshot("a", id, 1, 0, &error));
    shell("rm " VOLUME "/old");
    const uint64_t state = volume_fs_trim("a", id, volume_fs_trim("a", id, 0));
    ck_assert_uint_gt(allocated_mib(), 64);
    volume_fs_remove_snapshot("a", id, 1);
    ck_assert(volume_fs_settle("a", id, &never));
    (void)volume_fs_trim("a", id, state);
    ck_assert_uint_lt(allocated_mib(), 20);
}
END_TEST

START_TEST(a_trimmed_file_system_can_be_read_on_a_full_host)
{
    const uint64_t id = create_volume(100 * MIB), digest = digest_of(VOLUME);
    shell("find " VOLUME "/ -exec touch -ad 2020-01-01 {} +");
    leave_unused(id);
    shell("mount -o remount,size=$(df -B1 --output=used . | tail -1 | xargs) .");
    for (int i = 0; i < 2; i++) {
        shell("tar -C " VOLUME " -c . | cksum >/dev/null && sync -f " VOLUME);
        ck_assert_uint_eq(digest_of(VOLUME), digest);
        reboot();
        leave_unused(id);
    }
    shell("mount -o remount,size=2g .");
    ck_assert_uint_eq(maintain(id, 100 * MIB).size_bytes, 481 * MIB);
    shell("dd if=/dev/zero of=" VOLUME "/new bs=1M count=90 conv=fsync status=none");
}
END_TEST

START_TEST(an_interrupted_trim_is_completed)
{
    const uint64_t id = create_volume(300 * MIB);
    shell("btrfs -q filesystem resize 256M " VOLUME "/..");
    leave_unused(id);
    ck_assert_uint_lt(allocated_mib(), 20);
}
END_TEST

START_TEST(a_copied_link_does_not_take_the_reservation_of_the_volume)
{
    const uint64_t id = create_volume(MIB);
    shell("cp -a a/volumes/v a/volumes/copy");
    leave_unused(id);
    ck_assert_uint_eq(allocated_mib(), 258);
}
END_TEST

static void trash(const char *name)
{
    char command[200];
    TEXT_FORMAT(command,
                "cd a/volumes && mkdir -p .trash && ln -s 0-deleted %s/proof && mv %s .trash/1-%s",
                name, name, name);
    shell(command);
    OK(volume_age_trash("a", VOLUME_TRASH_SECONDS, &error));
}

START_TEST(only_the_last_link_takes_the_file_system_with_it)
{
    (void)create_volume(MIB);
    retire("cp -a a/volumes/v a/volumes/.trash/1-copy");
    shell("mv a/volumes/.trash/1-copy a/volumes/copy");
    trash("copy");
    shell("test -s " VOLUME "/big");
    trash("v");
    shell("rmdir " IMAGES " a/volumes/.trash");
}
END_TEST

START_TEST(settling_waits_until_a_removed_snapshot_is_freed)
{
    const atomic_bool cancelled = false;
    uint64_t id = create_volume(MIB);
    shell("cd " VOLUME " && mkdir many && cd many && seq 2000 | xargs touch");
    int fd = volume_fs_snapshot("a", id, 1, 0, &error);
    shell("rm -r " VOLUME "/many");
    volume_fs_remove_snapshot("a", id, 1);
    /* An open snapshot cannot be freed. */
    atomic_bool at_once = true;
    ck_assert(!volume_fs_settle("a", id, &at_once));
    ck_assert_int_eq(close(fd), 0);
    ck_assert(volume_fs_settle("a", id, &cancelled));
    shell("test -z \"$(btrfs subvolume list -d " VOLUME "/)\"");
}
END_TEST

START_TEST(a_snapshot_refuses_to_omit_a_subvolume)
{
    uint64_t id = create_volume(MIB);
    fd_auto_t fd = volume_fs_snapshot("a", id, 1, 0, &error);
    ck_assert_msg(fd >= 0, "%s", error.message);
    shell("btrfs -q subvolume create " VOLUME "/d/nested");
    ck_assert_int_eq(volume_fs_snapshot("a", id, 2, 0, &error), -1);
    ck_assert_int_eq(error.code, ERROR_UNSUPPORTED);
    fd_auto_t live_fd = open(VOLUME, O_RDONLY | O_CLOEXEC);
    ck_assert_int_eq(dirtree_digest(live_fd, NULL, &(uint64_t){0}, &error), -1);
    error = ERROR_INIT;
    OK(volume_fs_open_all("a", &error));
    shell("rmdir " VOLUME "/../captures");
}
END_TEST

static void overwrite_at_random(const char *path, size_t count)
{
    char page[8192];
    fd_auto_t fd = open(path, O_WRONLY | O_CLOEXEC);
    const long pages_count = lseek(fd, 0, SEEK_END) / (long)sizeof(page);
    for (size_t i = 0; i < count; i++) {
        memset(page, (int)random(), sizeof(page));
        OK(fd_write_all_at(fd, page, sizeof(page),
                           (uint64_t)(random() % pages_count) * sizeof(page)));
    }
}

START_TEST(a_compaction_frees_overwritten_data_once)
{
    static const atomic_bool cancelled = false;
    uint64_t id = create_volume(200 * MIB);
    shell("head -c 64M /dev/urandom >" VOLUME "/big");
    fd_close(volume_fs_snapshot("a", id, 1, 0, &error));
    volume_fs_remove_snapshot("a", id, 1);
    ck_assert(volume_fs_settle("a", id, &never));
    overwrite_at_random(VOLUME "/big", 8000);
    OK(volume_fs_flush("a", id, &error));
    uint64_t digest = digest_of(VOLUME), free_bytes = maintain(id, MIB).free_bytes;
    ck_assert_uint_gt(volume_fs_compact("a", id, &cancelled), 60 * MIB);
    OK(volume_fs_flush("a", id, &error));
    ck_assert_uint_gt(maintain(id, MIB).free_bytes, free_bytes + 32 * MIB);
    ck_assert_uint_eq(digest_of(VOLUME), digest);
    ck_assert_uint_eq(volume_fs_compact("a", id, &cancelled), 0);
}
END_TEST

START_TEST(a_snapshot_fails_before_a_write_does)
{
    uint64_t id = create_volume(300 * MIB);
    shell("head -c 290M /dev/zero >" VOLUME "/big");
    const uint64_t needed_bytes = volume_fs_prepare_snapshot("a", id, 300 * MIB, &never);
    OK(close(volume_fs_snapshot("a", id, 1, needed_bytes, &error)));
    shell("dd if=/dev/zero of=" VOLUME "/big bs=1M count=289 conv=notrunc,fsync status=none");
    OK(volume_fs_flush("a", id, &error));
    const uint64_t free_bytes = maintain(id, 300 * MIB).free_bytes;
    overwrite_at_random(VOLUME "/big", 4000);
    OK(volume_fs_flush("a", id, &error));
    ck_assert_uint_gt(maintain(id, 300 * MIB).free_bytes, free_bytes - 4 * MIB);
    ck_assert_int_eq(volume_fs_snapshot("a", id, 2, needed_bytes, &error), -1);
    ck_assert_int_eq(error.code, ERROR_NO_SPACE);
    volume_fs_remove_snapshot("a", id, 1);
    ck_assert_uint_eq(volume_fs_prepare_snapshot("a", id, 300 * MIB, &never), needed_bytes);
    OK(close(volume_fs_snapshot("a", id, 2, needed_bytes, &error)));
    /* A volume that cannot have the guarantee still gets its backups. */
    ck_assert_uint_eq(volume_fs_prepare_snapshot("a", id, 400 * MIB, &never), 0);
}
END_TEST

START_TEST(a_restore_borrows_the_reservation_on_a_full_host)
{
    struct volume_staging staging;
    uint64_t id = create_volume(300 * MIB), digest = digest_of(VOLUME);
    shell("mount -o remount,size=935m .");
    OK(volume_receive("a", "new", (struct volume_sizing){300 * MIB, id, &never}, &staging, &error));
    volume_staging_close(&staging);
    shell("fallocate -l 300M a/volumes/.incoming/new/data/big");
    ck_assert_uint_lt(volume_fs_capacity(300 * MIB, maintain(id, 300 * MIB).size_bytes), 300 * MIB);
    volume_forget_received("a");
    volume_fs_close_all("a");
    shell("flock " IMAGES "/*/btrfs.img true");
    shell("for i in $(seq 100); do test $(df -m --output=avail . | tail -1) -gt 300 && break; "
          "sleep .1; done");
    OK(volume_fs_open_all("a", &error));
    ck_assert_uint_eq(digest_of(VOLUME), digest);
    /* The restore has failed, and the host is as full as before. */
    ck_assert_uint_eq(maintain(id, 300 * MIB).size_bytes, 931 * MIB);
}
END_TEST

/* ---- Replicas */

static int read_piece(void *context, struct bytes *ret_piece, struct error *ignored)
{
    static uint8_t data[1 << 16];
    *ret_piece = (struct bytes){data, (size_t)read(*(int *)context, data, sizeof(data))};
    return 0;
}

static uint64_t bytes_read(void)
{
    char text[64];
    ck_assert(file_read_string(AT_FDCWD, "/proc/self/io", text, sizeof(text)) > 0);
    return strtoull(text + strlen("rchar:"), NULL, 10);
}

static uint64_t replica_request_bytes = MIB;

/* Sends a snapshot if the volume has a file system. Sets `ret_scanned_bytes` to what was read. */
static int refresh(uint64_t *ret_scanned_bytes)
{
    const struct replica_update_options options = {
        "b", "v", PVC, "u", .scrub_ms = UINT64_MAX, .dedicated_bytes = replica_request_bytes};
    struct volume_delta header = {.pvc = PVC, .uid = "u", .sender = 1};
    struct volume_capture capture = {.settled_wall_ms = 1,
                                     .filesystem_id = volume_fs_of(AT_FDCWD, VOLUME)};
    struct replica_update *update = NULL;
    struct volume_sender *sender = NULL;
    struct replica_base base;
    int delta_fd = memfd_create("delta", MFD_CLOEXEC);
    capture.fd = capture.filesystem_id != 0
                     ? volume_fs_snapshot("a", capture.filesystem_id, 1, 0, &error)
                     : open(VOLUME, O_RDONLY | O_CLOEXEC);
    OK(replica_update_open(&options, &update, &error));
    OK(volume_sender_open("a", "v", 2, NULL, &sender, &error));
    OK(replica_update_base(update, false, &base, &error));
    if (!volume_sender_find_base(sender, base.digest)) {
        OK(replica_update_base(update, true, &base, &error));
        int fd = replica_open_index("b", "v", &error);
        OK(volume_sender_read_base(sender, base.digest, &(struct dirtree_source){read_piece, &fd},
                                   &error));
        fd_close(fd);
    }
    uint64_t before_bytes = bytes_read();
    OK(volume_sender_scan(sender, &capture, &header, &error));
    *ret_scanned_bytes = bytes_read() - before_bytes;
    OK(volume_sender_send(sender, delta_fd, &error));
    volume_sender_close(sender);
    fd_close(capture.fd);
    volume_fs_remove_snapshot("a", capture.filesystem_id, 1);
    (void)lseek(delta_fd, 0, SEEK_SET);
    int result = replica_update_apply(update, &header,
                                      &(struct dirtree_source){read_piece, &delta_fd}, &error);
    replica_update_close(update);
    fd_close(delta_fd);
    return result;
}

/* Each keeps the inode of `big`, so that only its extents can show the change. */
static const char *const changes[] = {
    "printf x | dd of=big bs=1 seek=5000000 conv=notrunc status=none",
    "fallocate -p -o 100000 -l 300000 big",
    "fallocate -z -o 1M -l 40K big",
    "truncate -s 8000001 big && truncate -s 8M big",
    "truncate -s 8000001 big",
    "echo more >>big",
    "fallocate -o 9M -l 1M big && sync big && echo x | dd of=big bs=4K seek=2400 conv=notrunc "
    "status=none",
    "echo y | dd of=big bs=4K seek=2400 conv=notrunc status=none",
    /* An old extent appears at another offset. */
    "python3 -c 'import os; f = os.open(\"big\", os.O_RDWR); os.copy_file_range(f, f, 65536, 2 << "
    "20, 3 << 20)'",
    "truncate -s 100G big && echo far | dd of=big bs=1M seek=50000 conv=notrunc status=none",
};

START_TEST(a_refresh_reads_only_the_extents_that_changed)
{
    uint64_t scanned_bytes = 0;
    (void)create_volume(MIB);
    OK(refresh(&scanned_bytes));
    ck_assert_uint_ge(scanned_bytes, 8 * MIB);
    for (size_t i = 0; i < ARRAY_LENGTH(changes); i++) {
        char command[300];
        TEXT_FORMAT(command, "cd " VOLUME " && %s", changes[i]);
        /* Btrfs must copy a block even if the snapshot that had it is gone. */
        ck_assert(volume_fs_settle("a", volume_fs_of(AT_FDCWD, VOLUME), &never));
        shell(command);
        OK(refresh(&scanned_bytes));
        ck_assert_msg(digest_of(REPLICA) == digest_of(VOLUME), "missed: %s", changes[i]);
        ck_assert_msg(scanned_bytes < MIB / 4, "read too much: %s", changes[i]);
    }
}
END_TEST

/* Things after which Btrfs might overwrite a block in place. NULL stands for a remount. */
static const char *const interludes[] = {
    NULL,
    "cd " VOLUME " && rm big && fallocate -l 8M big",
    "cd " VOLUME " && cp --reflink big clone && mv clone big",
    "btrfs -q balance start --full-balance " VOLUME " >/dev/null", /* As when it shrinks. */
    "btrfs -q filesystem resize -100M " VOLUME "/..", /* A shrink that was interrupted. */
};

START_TEST(no_overwrite_is_missed_after_the_last_snapshot_is_gone)
{
    uint64_t scanned_bytes = 0, id = create_volume(100 * MIB);
    for (int i = 0; i < 4; i++) {
        if (i == 1 && interludes[_i] != NULL)
            shell(interludes[_i]);
        if (interludes[_i] == NULL) {
            volume_fs_close_all("a");
            shell("flock " IMAGES "/*/btrfs.img true");
        }
        ck_assert_uint_eq(maintain(id, MIB).size_bytes, 481 * MIB);
        shell("python3 -Sc 'import mmap, os; f = os.open(\"" VOLUME "/big\", os.O_RDWR); "
              "os.pwrite(f, os.urandom(9), 1 << 20); mmap.mmap(f, 0)[:9] = os.urandom(9)'");
        OK(refresh(&scanned_bytes));
        ck_assert_uint_eq(digest_of(REPLICA), digest_of(VOLUME));
        ck_assert(volume_fs_settle("a", id, &never));
        OK(volume_fs_flush("a", id, &error));
    }
}
END_TEST

START_TEST(the_attributes_of_btrfs_are_not_copied)
{
    (void)create_volume(MIB);
    uint64_t digest = digest_of(VOLUME);
    shell("btrfs property set " VOLUME "/d compression zlib");
    ck_assert_uint_eq(digest_of(VOLUME), digest);
}
END_TEST

START_TEST(a_block_that_is_overwritten_between_all_snapshots_is_replicated)
{
    uint64_t scanned_bytes = 0, id = create_volume(MIB);
    for (int i = 0; i < 4; i++) {
        shell("for mode in direct sync; do dd if=/dev/urandom of=" VOLUME
              "/big bs=4k count=1 oflag=$mode conv=notrunc status=none; done");
        OK(refresh(&scanned_bytes));
        ck_assert_uint_eq(digest_of(REPLICA), digest_of(VOLUME));
        ck_assert(volume_fs_settle("a", id, &never));
        OK(volume_fs_flush("a", id, &error));
    }
}
END_TEST

START_TEST(a_replica_grows_for_a_delta_and_is_promoted_with_its_file_system)
{
    uint64_t scanned_bytes = 0;
    int failures_count = 0;
    (void)create_volume(0);
    shell("yes a | head -c 300M >" VOLUME "/big");
    OK(refresh(&scanned_bytes));
    shell("yes b | head -c 300M >" VOLUME "/big");
    for (; refresh(&scanned_bytes) < 0; error = ERROR_INIT)
        ck_assert_msg(error.code == ERROR_NO_SPACE && ++failures_count < 3, "%s", error.message);
    ck_assert_int_gt(failures_count, 0);
    OK(replica_promote("b", "v", "u", 1, NULL, &error));
    ck_assert_uint_ne(volume_fs_of(AT_FDCWD, "b/volumes/v/data"), 0);
    shell("cmp " VOLUME "/big b/volumes/v/data/big");
}
END_TEST

START_TEST(a_replica_gets_the_reservation_of_its_volume_when_there_is_room)
{
    uint64_t scanned_bytes = 0;
    (void)create_volume(0);
    replica_request_bytes = 300 * MIB;
    shell("mount -o remount,size=900m .");
    OK(refresh(&scanned_bytes));
    shell("test $(du -m b/volumes/.filesystems/*/btrfs.img | cut -f1) = 631");
    shell("mount -o remount,size=2g .");
    OK(refresh(&scanned_bytes));
    shell("test $(du -m b/volumes/.filesystems/*/btrfs.img | cut -f1) = 931");
}
END_TEST

START_TEST(a_replica_that_did_not_fit_gets_its_file_system_later)
{
    uint64_t scanned_bytes = 0;
    (void)create_volume(0);
    shell("mount -o remount,size=18m .");
    ck_assert(refresh(&scanned_bytes) < 0 && error.code == ERROR_NO_SPACE);
    error = ERROR_INIT;
    shell("mount -o remount,size=2g .");
    OK(refresh(&scanned_bytes));
    ck_assert_uint_ne(volume_fs_of(AT_FDCWD, REPLICA), 0);
}
END_TEST

/* The host can spare 385 MiB, which is enough for the delta but less than a step. */
START_TEST(a_replica_takes_what_the_disk_can_spare_for_a_delta)
{
    uint64_t scanned_bytes = 0;
    (void)create_volume(0);
    shell("yes a | head -c 300M >" VOLUME "/big");
    OK(refresh(&scanned_bytes));
    shell("yes b | head -c 300M >" VOLUME "/big");
    shell("mount -o remount,size=$((($(df -m --output=used . | tail -1) + 385) * 5 / 4))m .");
    ck_assert(refresh(&scanned_bytes) < 0 && error.code == ERROR_NO_SPACE);
    error = ERROR_INIT;
    OK(refresh(&scanned_bytes));
}
END_TEST

START_TEST(a_replica_that_cannot_be_mounted_is_set_aside)
{
    const struct replica_update_options options = {"b", "v", PVC, "u", .dedicated_bytes = MIB};
    struct replica_update *update = NULL;
    uint64_t scanned_bytes = 0;
    (void)create_volume(0);
    OK(refresh(&scanned_bytes));
    volume_fs_close_all("b");
    shell("cd b/volumes/.filesystems/* && flock btrfs.img dd if=/dev/zero of=btrfs.img bs=1M "
          "count=1 conv=notrunc status=none");
    ck_assert_int_eq(replica_update_open(&options, &update, &ERROR_INIT), -1);
    OK(refresh(&scanned_bytes));
    ck_assert_uint_eq(digest_of(REPLICA), digest_of(VOLUME));
    shell("test -L b/volumes/v-old-1/data");
}
END_TEST

START_TEST(a_replica_that_is_not_mounted_is_kept)
{
    uint64_t scanned_bytes = 0;
    struct replica replica;
    (void)create_volume(0);
    OK(refresh(&scanned_bytes));
    volume_fs_close_all("b");
    replica_tidy("b");
    ck_assert(!replica_read("b", "v", &replica));
    ck_assert_int_eq(replica_verify("b", "v", "u", UINT32_MAX, NULL, &replica, &error), -1);
    error = ERROR_INIT;
    OK(volume_fs_open_all("b", &error));
    OK(replica_verify("b", "v", "u", UINT32_MAX, NULL, &replica, &error));

    volume_fs_close_all("b");
    shell("rm b/volumes/.filesystems/*/btrfs.img");
    OK(refresh(&scanned_bytes));
    ck_assert_uint_eq(digest_of(REPLICA), digest_of(VOLUME));
}
END_TEST

/* ---- Conversions */

static struct volume_conversion *begin_conversion(void)
{
    struct volume_conversion *conversion = NULL;
    OK(volume_conversion_open(&(struct volume_conversion_options){"a", "v", MIB, 7, NULL},
                              &conversion, &error));
    return conversion;
}

START_TEST(a_converted_volume_keeps_its_late_writes_and_its_replica)
{
    uint64_t scanned_bytes = 0;
    (void)create_volume(0);
    OK(refresh(&scanned_bytes));
    struct volume_conversion *conversion = begin_conversion();
    shell("cd " VOLUME " && echo late >>big && mv d e && chmod 2750 .");
    uint64_t digest = digest_of(VOLUME);
    OK(volume_conversion_complete(conversion, &error));
    OK(volume_conversion_commit(conversion, 5, &error));
    volume_conversion_close(conversion);
    ck_assert_uint_ne(volume_fs_of(AT_FDCWD, VOLUME), 0);
    ck_assert_uint_eq(digest_of(VOLUME), digest);
    ck_assert_uint_eq(digest_of("a/volumes/.trash/5-v/data"), digest);
    OK(volume_rescue_trash("a", &error));
    OK(volume_age_trash("a", VOLUME_TRASH_SECONDS, &error));
    shell("rmdir a/volumes/.trash && test $(stat -c %h " VOLUME "/link) = 2");
    OK(refresh(&scanned_bytes));
    ck_assert_uint_eq(digest_of(REPLICA), digest);
}
END_TEST

START_TEST(a_conversion_does_not_replace_other_data)
{
    (void)create_volume(0);
    struct volume_conversion *conversion = begin_conversion();
    OK(volume_create("a", "restored", bytes_of_string("{}"), 0, &error));
    OK(volume_exchange("a", "restored", "v", &error));
    OK(volume_conversion_complete(conversion, &error));
    ck_assert_int_eq(volume_conversion_commit(conversion, 5, &error), -1);
    ck_assert_int_eq(error.code, ERROR_CONFLICT);
    volume_conversion_close(conversion);
    shell("rmdir " VOLUME " " IMAGES " && test -s a/volumes/restored/data/big");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/volume/filesystem");
    TCase *tcase = tcase_create("sizes");
    tcase_add_loop_test(tcase, the_size_follows_the_limit_and_the_data, 0,
                        (int)ARRAY_LENGTH(plans));
    suite_add_tcase(suite, tcase);
    if (test_is_privileged("the tests on loop devices")) {
        tcase = tcase_create("loop devices");
        tcase_set_timeout(tcase, 120);
        tcase_add_checked_fixture(tcase, setup, NULL);
        tcase_add_test(tcase, a_size_is_enforced_and_can_be_raised);
        tcase_add_test(tcase, maintenance_does_not_wait_for_a_restore);
        tcase_add_test(tcase, a_full_host_leaves_the_volume_its_space);
        tcase_add_test(tcase, a_host_without_room_gives_a_directory);
        tcase_add_test(tcase, a_failed_mkfs_leaves_nothing_behind);
        tcase_add_test(tcase, a_volume_is_missing_until_it_is_mounted_again);
        tcase_add_test(tcase, a_file_system_without_a_link_is_found);
        tcase_add_test(tcase, an_unfinished_file_system_is_removed);
        tcase_add_test(tcase, a_trash_entry_holds_its_data);
        tcase_add_test(tcase, a_retired_file_system_keeps_only_its_data);
        tcase_add_test(tcase, only_the_last_link_takes_the_file_system_with_it);
        tcase_add_test(tcase, settling_waits_until_a_removed_snapshot_is_freed);
        tcase_add_test(tcase, a_snapshot_refuses_to_omit_a_subvolume);
        tcase_add_test(tcase, a_compaction_frees_overwritten_data_once);
        tcase_add_test(tcase, a_snapshot_fails_before_a_write_does);
        tcase_add_test(tcase, a_restore_borrows_the_reservation_on_a_full_host);
        tcase_add_test(tcase, a_refresh_reads_only_the_extents_that_changed);
        tcase_add_loop_test(tcase, no_overwrite_is_missed_after_the_last_snapshot_is_gone, 0,
                            ARRAY_LENGTH(interludes));
        tcase_add_test(tcase, the_attributes_of_btrfs_are_not_copied);
        tcase_add_test(tcase, a_block_that_is_overwritten_between_all_snapshots_is_replicated);
        tcase_add_test(tcase, a_replica_grows_for_a_delta_and_is_promoted_with_its_file_system);
        tcase_add_test(tcase, a_replica_that_cannot_be_mounted_is_set_aside);
        tcase_add_test(tcase, a_replica_that_is_not_mounted_is_kept);
        tcase_add_test(tcase, a_converted_volume_keeps_its_late_writes_and_its_replica);
        tcase_add_test(tcase, a_conversion_does_not_replace_other_data);
        suite_add_tcase(suite, tcase);
        tcase = tcase_create("reservations");
        tcase_set_timeout(tcase, 120);
        tcase_add_checked_fixture(tcase, setup, NULL);
        tcase_add_test(tcase, an_unused_file_system_keeps_only_its_data_each_time);
        tcase_add_test(tcase, the_space_of_a_snapshot_is_returned_when_it_is_gone);
        tcase_add_test(tcase, a_trimmed_file_system_can_be_read_on_a_full_host);
        tcase_add_test(tcase, an_interrupted_trim_is_completed);
        tcase_add_test(tcase, a_copied_link_does_not_take_the_reservation_of_the_volume);
        tcase_add_test(tcase, a_replica_gets_the_reservation_of_its_volume_when_there_is_room);
        tcase_add_test(tcase, a_replica_that_did_not_fit_gets_its_file_system_later);
        tcase_add_test(tcase, a_replica_takes_what_the_disk_can_spare_for_a_delta);
        suite_add_tcase(suite, tcase);
    }
    SRunner *runner = srunner_create(suite);
    if (mkdtemp(place) == NULL)
        return EXIT_FAILURE;
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    (void)rmdir(place);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
