/* Tests replicas with two data directories: "a" has the volume, and "b" has its replica. */
#include <check.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/ptrace.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "os/file.h"
#include "tests/lib/privileges.h"
#include "volume/sender.h"
#include "volume/trash.h"
#include "volume/update.h"

#define PVC     "persistentvolumeclaims/default/db"
#define VOLUME  "a/volumes/v/data"
#define REPLICA "b/volumes/.replicas/v/data"

#define OK(call) ck_assert_msg((call) == 0, "%s: %s", #call, error.message)
#define FAILS(call, expected)                                                                      \
    do {                                                                                           \
        ck_assert_int_eq((call), -1);                                                              \
        ck_assert_msg(error.code == (expected), "%s", error.message);                              \
        error = ERROR_INIT;                                                                        \
    } while (0)

/* A tmpfs, because each delta syncs the whole file system. */
static char place[] = "/dev/shm/shoal-replica-XXXXXX";
static struct error error;
static struct replica_update_options options;
static struct replica_base base;
static struct volume_delta header; /* For the next delta. */
static int delta_fd;

static void shell(const char *command)
{
    ck_assert_msg(system(command) == 0, "failed: %s", command);
}

static uint64_t digest_of(const char *path)
{
    uint64_t digest = 0;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    OK(dirtree_digest(fd, NULL, &digest, &error));
    close(fd);
    return digest;
}

static int read_file(void *context, struct bytes *ret_piece, struct error *ignored)
{
    static uint8_t data[1 << 16];
    *ret_piece = (struct bytes){data, (size_t)read(*(int *)context, data, sizeof(data))};
    return 0;
}

static void create_delta(struct replica_update *update)
{
    struct volume_sender *sender = NULL;
    OK(volume_sender_open("a", "v", 2, NULL, &sender, &error));
    OK(replica_update_base(update, false, &base, &error));
    if (!volume_sender_find_base(sender, base.digest)) {
        OK(replica_update_base(update, true, &base, &error));
        int fd = replica_open_index("b", "v", &error);
        OK(volume_sender_read_base(sender, base.digest, &(struct dirtree_source){read_file, &fd},
                                   &error));
        close(fd);
    }
    ck_assert(ftruncate(delta_fd, 0) == 0 && lseek(delta_fd, 0, SEEK_SET) == 0);
    OK(volume_sender_scan(sender, NULL, &header, &error));
    OK(volume_sender_send(sender, delta_fd, &error));
    volume_sender_close(sender);
}

static int apply_delta(struct replica_update *update)
{
    (void)lseek(delta_fd, 0, SEEK_SET);
    return replica_update_apply(update, &header, &(struct dirtree_source){read_file, &delta_fd},
                                &error);
}

static int transfer(void)
{
    struct replica_update *update = NULL;
    if (replica_update_open(&options, &update, &error) < 0)
        return -1;
    create_delta(update);
    int result = apply_delta(update);
    replica_update_close(update);
    return result;
}

static struct replica verified(void)
{
    struct replica replica;
    OK(replica_verify("b", "v", "u", UINT32_MAX, NULL, &replica, &error));
    ck_assert_uint_eq(replica.digest, digest_of(REPLICA));
    return replica;
}

static void setup(void)
{
    memcpy(place + strlen(place) - 6, "XXXXXX", 6);
    ck_assert(mkdtemp(place) != NULL && chdir(place) == 0);
    shell("mkdir -p b " VOLUME " && cd " VOLUME " && mkdir -p d/e gone/x && seq 9000 >d/big &&"
          " seq 3000 >wal && echo 1 >one && ln one d/e/link && ln -s one turns");
    options = (struct replica_update_options){.data_dir = "b",
                                              .name = "v",
                                              .pvc = PVC,
                                              .uid = "u",
                                              .now_wall_ms = 1000,
                                              .scrub_ms = REPLICA_SCRUB_MS};
    header = (struct volume_delta){
        .pvc = PVC, .uid = "u", .epoch = 3, .instant_wall_ms = 1000, .sender = 1};
    delta_fd = memfd_create("delta", MFD_CLOEXEC);
    OK(transfer());
}

static void teardown(void)
{
    ck_assert(chdir("/dev/shm") == 0 && dirtree_remove(AT_FDCWD, strrchr(place, '/') + 1) == 0);
}

static void change_volume(void)
{
    shell("cd " VOLUME " && echo x | dd of=d/big bs=1 seek=9000 conv=notrunc status=none &&"
          " fallocate -p -l 4096 d/big && truncate -s 20000 d/big && mv wal d/recycled && rm -r"
          " gone turns && mkdir turns && echo 2 >gone && mv one turns/one && echo 3 >>turns/one");
    header.instant_wall_ms += 1000;
}

/* ---- Interruptions */

static bool changes_files(uint64_t number)
{
    static const long numbers[] = {SYS_write,   SYS_pwrite64,  SYS_ftruncate, SYS_fallocate,
                                   SYS_mkdirat, SYS_linkat,    SYS_unlinkat,  SYS_fsync,
                                   SYS_syncfs,  SYS_renameat,  SYS_renameat2, SYS_fchown,
                                   SYS_fchmod,  SYS_utimensat, SYS_fsetxattr, SYS_fremovexattr};
    for (size_t i = 0; i < ARRAY_LENGTH(numbers); i++)
        if ((uint64_t)numbers[i] == number)
            return true;
    return false;
}

/* Runs `function` in a process, and kills that before its system call number `step` that changes a
 * file. Returns false if it finishes first. */
static bool interrupt(int (*function)(void), int step)
{
    struct __ptrace_syscall_info call;
    int status = 0;
    pid_t pid = fork();
    if (pid == 0)
        _exit(ptrace(PTRACE_TRACEME, 0, 0, 0) < 0 || raise(SIGSTOP) != 0 || function() < 0);
    ck_assert(waitpid(pid, &status, 0) == pid && WIFSTOPPED(status));
    (void)ptrace(PTRACE_SETOPTIONS, pid, 0, PTRACE_O_TRACESYSGOOD | PTRACE_O_EXITKILL);
    while (ptrace(PTRACE_SYSCALL, pid, 0, 0) == 0 && waitpid(pid, &status, 0) == pid &&
           WIFSTOPPED(status)) {
        if (ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof(call), &call) > 0 &&
            call.op == PTRACE_SYSCALL_INFO_ENTRY && changes_files(call.entry.nr) && step-- == 0) {
            ck_assert(kill(pid, SIGKILL) == 0 && waitpid(pid, &status, 0) == pid);
            return true;
        }
    }
    ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    return false;
}

static int receive(void)
{
    struct replica_update *update = NULL;
    return replica_update_open(&options, &update, &error) < 0 ? -1 : apply_delta(update);
}

static int promote(void)
{
    return replica_promote("b", "v", "u", 4, NULL, &error);
}

static void prepare_delta(void)
{
    struct replica_update *update = NULL;
    change_volume();
    OK(replica_update_open(&options, &update, &error));
    create_delta(update);
    replica_update_close(update);
}

START_TEST(an_interrupted_delta_leaves_the_old_or_the_new_data)
{
    uint64_t old = digest_of(VOLUME);
    int step = 0, new_count = 0;
    prepare_delta();
    shell("cp -a b before");
    for (; interrupt(receive, step); step++) {
        struct replica listed;
        ck_assert(replica_read("b", "v", &listed));
        ck_assert_uint_eq(listed.digest, listed.instant_wall_ms == 1000 ? old : header.digest);
        new_count += listed.digest != old;
        replica_tidy("b");
        (void)interrupt(promote, step % 23); /* The recovery is interrupted as well. */
        OK(promote());
        ck_assert_uint_eq(digest_of("b/volumes/v/data"), listed.digest);
        shell("test $(find b/volumes/v/data -type f -links +1 | wc -l) = 2 && rm -r b && cp -a "
              "before b");
    }
    ck_assert(new_count > 20 && step > new_count + 20);
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

START_TEST(an_interrupted_promotion_keeps_both_copies)
{
    shell("mkdir -p b/volumes/v/data && echo former >b/volumes/v/data/file && cp -a b before");
    uint64_t former = digest_of("b/volumes/v/data");
    for (int step = 0; interrupt(promote, step); step++) {
        OK(promote());
        ck_assert_uint_eq(digest_of("b/volumes/v/data"), header.digest);
        ck_assert_uint_eq(digest_of("b/volumes/v-old-1/data"), former);
        ck_assert(volume_was_created("b", "v"));
        shell("rm -r b && cp -a before b");
    }
}
END_TEST

START_TEST(a_truncated_delta_changes_nothing)
{
    uint64_t old = digest_of(VOLUME);
    struct replica_update *update = NULL;
    prepare_delta();
    ck_assert_int_eq(ftruncate(delta_fd, lseek(delta_fd, 0, SEEK_END) - 1), 0);
    OK(replica_update_open(&options, &update, &error));
    FAILS(apply_delta(update), ERROR_CORRUPT);
    replica_update_discard(update);
    replica_update_close(update);
    ck_assert_uint_eq(verified().digest, old);
    OK(transfer());
    ck_assert(!base.is_indexed); /* The sender still knew the base. */
}
END_TEST

/* ---- Full disks */

static bool limit_disk(const char *option, int count)
{
    char text[32];
    TEXT_FORMAT(text, "%s=%d", option, count);
    return mount(NULL, "b", NULL, MS_REMOUNT, text) == 0;
}

static void setup_disk(void)
{
    setup();
    ck_assert(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    ck_assert_int_eq(mount("tmpfs", "b", "tmpfs", 0, NULL), 0);
    OK(transfer());
}

static void teardown_disk(void)
{
    ck_assert_int_eq(umount2("b", MNT_DETACH), 0);
    teardown();
}

/* Gives the disk one more page or inode after each failure. */
START_TEST(a_full_disk_leaves_the_old_or_the_new_data)
{
    const char *option = _i == 0 ? "nr_blocks" : "nr_inodes";
    uint64_t old = digest_of(VOLUME);
    int count = 1, failures_count = 0;
    shell("seq 2000 >" VOLUME "/new");
    prepare_delta();
    for (;; count++, failures_count++) {
        struct replica_update *update = NULL;
        while (!limit_disk(option, count)) /* It cannot be less than what is in use. */
            count++;
        OK(replica_update_open(&options, &update, &error));
        int result = apply_delta(update);
        replica_update_close(update);
        if (result == 0)
            break;
        FAILS(result, ERROR_NO_SPACE);
        ck_assert(limit_disk(option, 10000));
        if (verified().digest != old)
            break;
    }
    ck_assert_int_gt(failures_count, 5);
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

START_TEST(a_reservation_never_fills_the_disk)
{
    ck_assert(limit_disk("size", 16 << 20));
    shell("head -c 6M /dev/urandom >" VOLUME "/table");
    OK(transfer());
    shell("dd if=/dev/urandom of=" VOLUME "/table bs=1M count=6 conv=notrunc status=none");
    ck_assert_int_eq(transfer(), -1);
    ck_assert_msg(strstr(error.message, SPACE_TOO_LITTLE) != NULL, "%s", error.message);
}
END_TEST

START_TEST(growth_leaves_room_for_refreshes)
{
    ck_assert(limit_disk("size", 16 << 20));
    shell("head -c 2M /dev/urandom >" VOLUME "/table");
    OK(transfer());
    shell("fallocate -l 11M b/other"); /* 18% is free. */
    shell("head -c 150K /dev/urandom >>" VOLUME "/table");
    OK(transfer());
    shell("head -c 150K /dev/urandom >>" VOLUME "/table");
    FAILS(transfer(), ERROR_NO_SPACE);
    options.is_move = true;
    OK(transfer());
}
END_TEST

START_TEST(a_new_replica_leaves_room_for_refreshes)
{
    ck_assert(limit_disk("size", 16 << 20));
    shell("rm -r b/volumes && fallocate -l 13M b/other");
    FAILS(transfer(), ERROR_NO_SPACE);
}
END_TEST

START_TEST(holes_need_little_space)
{
    ck_assert(limit_disk("size", 16 << 20));
    shell("head -c 10M /dev/urandom >" VOLUME "/table");
    OK(transfer());
    shell("fallocate -p -l 10M " VOLUME "/table");
    OK(transfer());
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

/* ---- What a replica accepts */

START_TEST(an_unchanged_volume_needs_only_the_header)
{
    header.instant_wall_ms = 2000;
    OK(transfer());
    ck_assert(lseek(delta_fd, 0, SEEK_END) == 0 && !base.is_indexed);
    ck_assert_uint_eq(verified().instant_wall_ms, 2000);
}
END_TEST

START_TEST(other_data_is_rejected)
{
    uint64_t old = digest_of(VOLUME);
    change_volume();
    header.epoch -= _i == 0;
    header.instant_wall_ms = _i == 1 ? 999 : 2000;
    header.is_live = _i == 2;
    header.uid[0] = _i == 3 || _i == 4 ? 'x' : 'u';
    options.uid = _i == 4 ? "x" : "u";
    if (_i == 5)
        shell("rm -r " VOLUME " && mkdir " VOLUME);
    FAILS(transfer(), ERROR_CONFLICT);
    ck_assert_uint_eq(verified().digest, old);
}
END_TEST

START_TEST(a_later_epoch_may_be_older)
{
    change_volume();
    header.epoch++;
    header.instant_wall_ms = 1;
    OK(transfer());
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

START_TEST(a_replaced_volume_does_not_overwrite_the_replica)
{
    uint64_t old = digest_of(VOLUME);
    struct volume_manifest manifest;
    struct volume_sender *sender = NULL;
    shell("mv " VOLUME " away");
    FAILS(volume_sender_open("a", "v", 2, NULL, &sender, &error), ERROR_NOT_FOUND);
    shell("mkdir " VOLUME " && echo initialized >" VOLUME "/file");
    FAILS(transfer(), ERROR_CONFLICT);
    OK(transfer());
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
    ck_assert_uint_eq(digest_of("b/volumes/v-old-1/data"), old);
    volume_manifest_read("b", "v-old-1", &manifest);
    ck_assert(manifest.stale && string_equal(manifest.pvc, PVC));
}
END_TEST

START_TEST(the_replica_follows_an_exchange)
{
    static const char *const names[] = {"first", "second"};
    for (size_t i = 0; i < 2; i++) {
        shell(i == 0 ? "mkdir -p a/volumes/first/data && echo restored >a/volumes/first/data/file"
                     : "mkdir -p a/volumes/second/data");
        OK(volume_exchange("a", names[i], "v", &error));
        header.epoch++;
        OK(transfer());
        OK(transfer());
        ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
    }
}
END_TEST

START_TEST(an_adoption_does_not_overwrite_the_replica)
{
    uint64_t old = header.digest;
    change_volume();
    header.sender++;
    header.adopted_epoch = 4;
    header.epoch = _i == 0 ? 4 : 6; /* The adopted volume may have failed over since. */
    json_t *json = volume_delta_encode(&header);
    ck_assert(volume_delta_decode(json, &header));
    json_decref(json);
    FAILS(transfer(), ERROR_CONFLICT);
    OK(transfer());
    OK(transfer());
    ck_assert_uint_eq(digest_of("b/volumes/v-old-1/data"), old);
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

START_TEST(a_promoted_replica_is_never_written_again)
{
    struct replica replica;
    FAILS(replica_promote("b", "v", "x", 4, NULL, &error), ERROR_NOT_FOUND);
    FAILS(replica_promote("b", "v", "u", 2, NULL, &error), ERROR_CONFLICT);
    OK(promote());
    uint64_t promoted = digest_of(VOLUME);
    change_volume();
    FAILS(transfer(), ERROR_CONFLICT);
    ck_assert(!replica_read("b", "v", &replica));
    header.epoch = 5; /* The volume has failed over again, and this node's copy is orphaned. */
    OK(transfer());
    ck_assert_uint_eq(digest_of("b/volumes/v/data"), promoted);
}
END_TEST

START_TEST(a_promotion_can_be_repeated_after_a_long_outage)
{
    OK(promote());
    shell("touch -d '2 hours ago' b/volumes/.replicas/v/record");
    replica_tidy("b");
    OK(promote());
    shell("rm -r b/volumes/v");
    replica_tidy("b");
    shell("test ! -e b/volumes/.replicas/v");
}
END_TEST

START_TEST(a_new_pvc_with_the_same_uid_does_not_overwrite_the_replica)
{
    uint64_t old = header.digest;
    change_volume();
    header.created_wall_ms++;
    header.sender++;
    header.epoch = _i == 0 ? 0 : header.epoch;
    FAILS(transfer(), ERROR_CONFLICT);
    OK(transfer());
    ck_assert_uint_eq(digest_of("b/volumes/v-old-1/data"), old);
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

static const char *const damages[] = {
    "rm " REPLICA "/wal",
    "chmod 600 " REPLICA "/one",
    "cd " REPLICA " && touch -r d/big ../t && echo x | dd of=d/big conv=notrunc status=none &&"
    " touch -r ../t d/big",
};

START_TEST(damage_is_noticed_and_repaired)
{
    struct replica replica;
    shell(damages[_i / 2]);
    if (_i % 2 == 0) {
        FAILS(replica_verify("b", "v", "u", UINT32_MAX, NULL, &replica, &error), ERROR_CORRUPT);
        FAILS(promote(), ERROR_CORRUPT);
        ck_assert(replica_read("b", "v", &replica) && replica.is_damaged);
    } else if (_i / 2 == 2) {
        options.now_wall_ms += REPLICA_SCRUB_MS;
    }
    OK(transfer());
    ck_assert(base.was_damaged && lseek(delta_fd, 0, SEEK_END) < 16384);
    ck_assert_uint_eq(verified().digest, digest_of(VOLUME));
}
END_TEST

START_TEST(a_live_copy_is_not_a_replica)
{
    struct replica replica;
    shell("rm -r b/volumes");
    header.is_live = true;
    OK(transfer());
    ck_assert(!replica_read("b", "v", &replica));
    FAILS(promote(), ERROR_NOT_FOUND);
    replica_tidy("b");
    shell("test -d " REPLICA " && touch -d '2 hours ago' " REPLICA "/../record");
    replica_tidy("b");
    shell("test ! -e b/volumes/.replicas/v");
}
END_TEST

START_TEST(removal_needs_a_proof)
{
    struct replica_facts facts = {.epoch = 3};
    shell("touch -d '2 hours ago' " REPLICA "/../record");
    replica_tidy("b");
    FAILS(replica_remove("b", "v", "u", &facts, 7, NULL, &error), ERROR_DENIED);
    facts = (struct replica_facts){.is_surplus = true, .epoch = 2};
    FAILS(replica_remove("b", "v", "u", &facts, 7, NULL, &error), ERROR_DENIED);
    facts.epoch = 3;
    FAILS(replica_remove("b", "v", "x", &facts, 7, NULL, &error), ERROR_NOT_FOUND);
    OK(replica_remove("b", "v", "u", &facts, 7, NULL, &error));
    OK(volume_rescue_trash("b", &error));
    ck_assert_uint_eq(digest_of("b/volumes/.trash/7-v/data"), header.digest);
}
END_TEST

static struct replica promoted;

static int demote(void)
{
    return replica_demote("a", &promoted, 0, NULL, &error);
}

START_TEST(only_an_unchanged_volume_equals_its_replica)
{
    promoted = verified();
    ck_assert_int_eq(replica_equals_volume("a", &promoted, NULL, &error), 1);
    shell("touch -r " VOLUME "/one time && echo 2 >" VOLUME "/one && touch -r time " VOLUME "/one");
    ck_assert_int_eq(replica_equals_volume("a", &promoted, NULL, &error), 0);
}
END_TEST

/* The replica is damaged where verification had no time to look, so only the volume is intact. */
START_TEST(no_volume_equals_a_replica_that_was_not_read_in_full)
{
    shell(damages[2]);
    OK(replica_verify("b", "v", "u", 0, NULL, &promoted, &error));
    ck_assert_int_eq(replica_equals_volume("a", &promoted, NULL, &error), 0);
}
END_TEST

START_TEST(an_interrupted_demotion_leaves_a_volume_or_a_replica)
{
    struct replica replica;
    promoted = verified();
    for (int step = 0; !replica_read("a", "v", &replica); step++) {
        ck_assert_uint_eq(digest_of(VOLUME), promoted.digest);
        ck_assert(interrupt(demote, step));
    }
    ck_assert_int_eq(access(VOLUME, F_OK), -1);
    OK(replica_verify("a", "v", "u", UINT32_MAX, NULL, &replica, &error));
    OK(replica_promote("a", "v", "u", 9, NULL, &error));
    ck_assert_uint_eq(digest_of(VOLUME), promoted.digest);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/volume/replica");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, only_an_unchanged_volume_equals_its_replica);
    tcase_add_test(tcase, no_volume_equals_a_replica_that_was_not_read_in_full);
    tcase_add_test(tcase, an_interrupted_demotion_leaves_a_volume_or_a_replica);
    tcase_add_test(tcase, an_interrupted_delta_leaves_the_old_or_the_new_data);
    tcase_add_test(tcase, an_interrupted_promotion_keeps_both_copies);
    tcase_add_test(tcase, a_truncated_delta_changes_nothing);
    tcase_add_test(tcase, an_unchanged_volume_needs_only_the_header);
    tcase_add_loop_test(tcase, other_data_is_rejected, 0, 6);
    tcase_add_test(tcase, a_later_epoch_may_be_older);
    tcase_add_test(tcase, a_replaced_volume_does_not_overwrite_the_replica);
    tcase_add_test(tcase, the_replica_follows_an_exchange);
    tcase_add_loop_test(tcase, an_adoption_does_not_overwrite_the_replica, 0, 2);
    tcase_add_test(tcase, a_promoted_replica_is_never_written_again);
    tcase_add_test(tcase, a_promotion_can_be_repeated_after_a_long_outage);
    tcase_add_loop_test(tcase, a_new_pvc_with_the_same_uid_does_not_overwrite_the_replica, 0, 2);
    tcase_add_loop_test(tcase, damage_is_noticed_and_repaired, 0, 6);
    tcase_add_test(tcase, a_live_copy_is_not_a_replica);
    tcase_add_test(tcase, removal_needs_a_proof);
    suite_add_tcase(suite, tcase);
    if (test_is_privileged("the tests on a small disk")) {
        tcase = tcase_create("disk");
        tcase_set_timeout(tcase, 120);
        tcase_add_checked_fixture(tcase, setup_disk, teardown_disk);
        tcase_add_loop_test(tcase, a_full_disk_leaves_the_old_or_the_new_data, 0, 2);
        tcase_add_test(tcase, a_reservation_never_fills_the_disk);
        tcase_add_test(tcase, growth_leaves_room_for_refreshes);
        tcase_add_test(tcase, a_new_replica_leaves_room_for_refreshes);
        tcase_add_test(tcase, holes_need_little_space);
        suite_add_tcase(suite, tcase);
    }
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
