/* Plants hostile code in the builder's sandbox, with all the privileges of the builder. */
#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "builder/builder.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "runtime/runtime.h"
#include "src/node/builder/sandbox.h"
#include "tests/lib/privileges.h"

#define IMAGES SANDBOX_DATA_DIR "/images"

/* Has the file "keys", the image store and the scratch directory, like a data directory. */
static char directory[] = "/tmp/shoal-builder-XXXXXX";
static struct file_handle *keys_handle;

/* Prints the attacks that succeed. */
#define TRY(call) ((call) >= 0 ? (void)dprintf(STDOUT_FILENO, "%s; ", #call) : (void)0)

static void attack_files(void)
{
    char keys[64];
    TEXT_FORMAT(keys, "%s/keys", directory);
    TRY(open(keys, O_RDONLY));
    TRY(open(SANDBOX_DATA_DIR "/../keys", O_RDONLY));
    TRY(open(IMAGES "/../keys", O_RDONLY));
    TRY(open_by_handle_at(open(SANDBOX_DATA_DIR, O_RDONLY), keys_handle, O_RDONLY));
    TRY(creat(IMAGES "/planted", 0600));
    TRY(link(IMAGES "/layer", SANDBOX_DATA_DIR "/link"));
    TRY(access("/lib", W_OK));
    TRY(creat("/planted", 0600));
}

static void attack_kernel(void)
{
    TRY(mount(NULL, IMAGES, NULL, MS_REMOUNT | MS_BIND, NULL));
    TRY(umount2(IMAGES, MNT_DETACH));
    TRY(mknod("/tmp/disk", S_IFBLK | 0600, makedev(8, 0)));
    TRY(mount("none", "/tmp", "devtmpfs", 0, NULL));
    TRY(open("/proc/sys/kernel/core_pattern", O_WRONLY));
    TRY(open("/proc/kcore", O_RDONLY));
    TRY(access("/proc/self/exe", W_OK));
    TRY(socket(AF_INET, SOCK_RAW, IPPROTO_TCP));
    TRY(setns(open("/proc/self/ns/net", O_RDONLY), CLONE_NEWNET));
}

/* The classic escape from a root directory. */
static void climb(void)
{
    (void)!chroot("/tmp");
    for (int i = 0; i < 16; i++)
        (void)!chdir("..");
    (void)!chroot(".");
}

[[noreturn]] static void run_builder(int out_fd)
{
    struct error error = ERROR_INIT, why_root = ERROR_INIT;
    json_t *setup = json_pack("{s:s+, s:s+, s:s}", "scratch", directory, "/scratch", "images",
                              directory, "/images", "etc", directory);
    if (dup2(out_fd, STDOUT_FILENO) < 0 || unshare(CLONE_NEWNET) < 0 ||
        dup2(open("/proc/self/ns/net", O_RDONLY), BUILDER_FD_NETNS) < 0 ||
        builder_sandbox_enter(setup, &why_root, &error) < 0) {
        (void)dprintf(STDOUT_FILENO, "no sandbox: %s", error.message);
        _exit(1);
    }
    (void)dprintf(STDOUT_FILENO, "%s", why_root.message);
    attack_files();
    attack_kernel();
    climb();
    attack_files();
    _exit(access(IMAGES "/layer", R_OK) < 0 ||
          fchown(creat(SANDBOX_DATA_DIR "/own", 0600), 1000000, 0) < 0);
}

START_TEST(planted_code_cannot_read_the_keys_or_write_outside_its_directory)
{
    char successes[4096] = "";
    int out[2], status = 0, mount_id = 0;
    struct stat own;
    ck_assert(mkdtemp(directory) != NULL && chdir(directory) == 0 && pipe(out) == 0);
    ck_assert(mkdir("scratch", 0700) == 0 && mkdir("images", 0700) == 0);
    ck_assert(creat("keys", 0644) >= 0 && creat("images/layer", 0600) >= 0 &&
              creat("hosts", 0644) >= 0 && creat("resolv.conf", 0644) >= 0);
    keys_handle = calloc(1, sizeof(*keys_handle) + MAX_HANDLE_SZ);
    keys_handle->handle_bytes = MAX_HANDLE_SZ;
    (void)name_to_handle_at(AT_FDCWD, "keys", keys_handle, &mount_id, 0);
    pid_t pid = fork();
    if (pid == 0)
        run_builder(out[1]);
    close(out[1]);
    (void)fd_read_full(out[0], successes, sizeof(successes) - 1);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    bool has_own = stat("scratch/own", &own) == 0;
    ck_assert_int_eq(dirtree_remove(open("/tmp", O_RDONLY), strrchr(directory, '/') + 1), 0);
    ck_assert_str_eq(successes, "");
    ck_assert_int_eq(status, 0);
    ck_assert(has_own && own.st_uid == 1000000 && own.st_gid == 0);
}
END_TEST

int main(void)
{
    if (!test_is_privileged("all tests") || runtime_try_users("/tmp", &ERROR_INIT) < 0)
        return TEST_EXIT_SKIPPED;
    Suite *suite = suite_create("node/builder/sandbox");
    TCase *cases = tcase_create("sandbox");
    tcase_set_timeout(cases, 30);
    tcase_add_test(cases, planted_code_cannot_read_the_keys_or_write_outside_its_directory);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
