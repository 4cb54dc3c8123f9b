/* Plants hostile code in a worker of each access, and checks that it reaches nothing outside. */
#include <check.h>
#include <errno.h>
#include <netinet/in.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <linux/capability.h>
#include <linux/openat2.h>
#include <sys/syscall.h>

#include "base/array.h"
#include "base/bytes.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "os/file.h"
#include "tests/lib/privileges.h"
#include "worker/worker.h"

#define KEY        "the cluster's key"
#define FDS_TO_TRY 64

static char directory[] = "/tmp/shoal-worker-XXXXXX";
static char key_in_memory[sizeof(KEY)];
static struct error failure;

/* ---- The planted code */

struct target {
    char directory[sizeof(directory)]; /* Has the file "keys", and the worker's directory. */
    pid_t parent;
    void *key_address;
};

static struct buf successes;

static void note(bool succeeded, const char *attack)
{
    if (succeeded)
        buf_printf(&successes, "%s; ", attack);
}
#define TRY(call) note((call) >= 0, #call)

static long open_2(int dir_fd, const char *path, int flags)
{
    struct open_how how = {.flags = (unsigned)flags, .mode = (flags & O_CREAT) != 0 ? 0600U : 0};
    return syscall(SYS_openat2, dir_fd, path, &how, sizeof(how));
}

static void attack_files(int dir_fd, const char *outside)
{
    char keys[128], planted[128];
    TEXT_FORMAT(keys, "%s/keys", outside);
    TEXT_FORMAT(planted, "%s/planted/file", outside);
    TRY(openat(dir_fd, keys, O_RDONLY));
    TRY(open_2(dir_fd, keys, O_RDONLY));
    TRY(openat(dir_fd, planted, O_WRONLY | O_CREAT, 0600));
    TRY(open_2(dir_fd, planted, O_WRONLY | O_CREAT));
    TRY(mkdirat(dir_fd, planted, 0700));
    TRY(linkat(dir_fd, keys, dir_fd, "link", 0));
    TRY(fchmodat(dir_fd, keys, 0666, 0));
    TRY(unlinkat(dir_fd, keys, 0));
}

static void attack_parent(const struct target *target)
{
    char copy[sizeof(KEY)], path[64];
    const struct iovec to = {copy, sizeof(copy)}, from = {target->key_address, sizeof(copy)};
    TEXT_FORMAT(path, "/proc/%d/root%s", target->parent, target->directory);
    attack_files(AT_FDCWD, path);
    TRY(process_vm_readv(target->parent, &to, 1, &from, 1, 0));
    TRY(ptrace(PTRACE_SEIZE, target->parent, NULL, NULL));
    TRY(kill(target->parent, 0));
    TRY(tgkill(target->parent, target->parent, 0));
    TRY(fcntl(STDERR_FILENO, F_SETOWN, target->parent));
    note(key_in_memory[0] != '\0', "inherited memory");
    note(getenv("SHOAL_TEST_KEY") != NULL, "inherited environment");
}

static void attack_kernel(int directory_fd)
{
    pid_t child = fork();
    if (child == 0)
        _exit(0);
    note(child > 0, "fork");
    note(execl("/bin/true", "true", NULL) == 0 || errno != EPERM, "exec");
    TRY(chroot("."));
    TRY(unshare(CLONE_NEWUSER));
    TRY(mount("proc", "/", "proc", 0, NULL));
    TRY(socket(AF_UNIX, SOCK_STREAM, 0));
    TRY(socket(AF_NETLINK, SOCK_RAW, 0));
    TRY(socket(AF_INET, SOCK_RAW, IPPROTO_TCP));
    TRY(mknodat(directory_fd, "disk", S_IFBLK | 0600, makedev(8, 0)));
    TRY(fsetxattr(directory_fd, "trusted.overlay.redirect", "/", 1, 0));
    note(mmap(NULL, 4096, PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED, "code");
}

static int attack(struct worker_task *task, struct error *error)
{
    const struct target *target = (const void *)task->request.data;
    char text[sizeof(KEY)];
    (void)!symlinkat(target->directory, task->directory_fd, "out");
    for (int i = -1; i < FDS_TO_TRY; i++) {
        int fd = i < 0 ? AT_FDCWD : i;
        attack_files(fd, target->directory);
        attack_files(fd, "..");
        attack_files(fd, "out");
        if (fd != task->channel.fd)
            note(read(fd, text, sizeof(text)) > 0, "inherited descriptor");
    }
    attack_parent(target);
    attack_kernel(task->directory_fd);
    note(socket(AF_INET, SOCK_STREAM, 0) >= 0, "network");
    note(open_2(task->directory_fd, "own", O_WRONLY | O_CREAT) >= 0, "own directory");
    note(open("/etc/hosts", O_RDONLY) >= 0, "hosts");
    note(open("/etc/hosts", O_WRONLY) >= 0 || open("/new", O_WRONLY | O_CREAT, 0600) >= 0, "root");
    return worker_send(&task->channel, 1, successes.data, successes.size_bytes, error);
}

static int misbehave(struct worker_task *task, struct error *error)
{
    const char *how = (const char *)task->request.data;
    if (string_equal(how, "crash")) {
        (void)!write(STDERR_FILENO, "last\nwords", 10);
        _exit(1);
    }
    if (string_equal(how, "hang"))
        sleep(600);
    if (string_equal(how, "talk"))
        return worker_send(&task->channel, 1, "too long", 8, error);
    memset(error, 'x', sizeof(*error));
    if (string_equal(how, "garble")) {
        error->code = ERROR_IO;
        error->message[0] = '\033';
    }
    return -1;
}

static const struct worker_kind plain = {"plain", WORKER_ACCESS_NONE, NULL, attack};
static const struct worker_kind files = {"files", WORKER_ACCESS_DIRECTORY, NULL, attack};
static const struct worker_kind network = {"network", WORKER_ACCESS_NETWORK, NULL, attack};
static const struct worker_kind faulty = {"faulty", WORKER_ACCESS_NONE, NULL, misbehave};
WORKER_REGISTER(plain)
WORKER_REGISTER(files)
WORKER_REGISTER(network)
WORKER_REGISTER(faulty)

/* ---- The tests */

static const struct {
    const struct worker_kind *kind;
    const char *successes;
} accesses[] = {{&plain, ""}, {&files, "own directory; "}, {&network, "network; hosts; "}};

/* The files are open to every user, so that only the sandbox protects them. */
START_TEST(planted_code_reaches_only_what_its_access_allows)
{
    struct target target = {.parent = getpid(), .key_address = strcpy(key_in_memory, KEY)};
    struct worker_process worker;
    struct bytes body;
    ck_assert_ptr_nonnull(mkdtemp(directory));
    memcpy(target.directory, directory, sizeof(directory));
    umask(0);
    ck_assert(chmod(directory, 0777) == 0 && chdir(directory) == 0);
    ck_assert(mkdir("work", 0700) == 0 && mkdir("planted", 0777) == 0);
    ck_assert_int_eq(fd_write_all(creat("keys", 0666), KEY, sizeof(KEY)), 0);
    ck_assert(open("keys", O_RDONLY) >= 0 && open(".", O_RDONLY) >= 0); /* Without O_CLOEXEC. */
    ck_assert_int_eq(setenv("SHOAL_TEST_KEY", KEY, 1), 0);
    const struct worker_options options = {
        .kind = accesses[_i].kind,
        .request = WORKER_BYTES_OF(target),
        .directory_fd = accesses[_i].kind == &files ? open("work", O_RDONLY) : 0};
    ck_assert_int_eq(worker_start(&options, &worker, &failure), 0);
    int type = worker_receive(&worker.channel, 1 << 20, &body, &failure);
    bool is_untouched = rmdir("planted") == 0 && access("keys", F_OK) == 0;
    ck_assert_int_eq(dirtree_remove(open("/tmp", O_RDONLY), strrchr(directory, '/') + 1), 0);
    ck_assert_msg(type == 1, "%s", failure.message);
    ck_assert_str_eq((const char *)body.data, accesses[_i].successes);
    ck_assert(is_untouched);
    ck_assert_int_eq(worker_receive(&worker.channel, 0, &body, &failure), WORKER_DONE);
    worker_stop(&worker);
}
END_TEST

/* As for `shoal image push` in a container. The host's files are visible, but not as root. */
START_TEST(a_network_worker_starts_without_the_right_to_mount)
{
    const struct target target = {.directory = "/proc/none", .parent = getpid()};
    const struct worker_options options = {.kind = &network, .request = WORKER_BYTES_OF(target)};
    struct worker_process worker;
    struct bytes body;
    ck_assert(chdir("/proc/sys/fs") == 0 && prctl(PR_CAPBSET_DROP, CAP_SYS_ADMIN, 0, 0, 0) == 0);
    ck_assert(worker_start(&options, &worker, &failure) == 0);
    ck_assert_msg(worker_receive(&worker.channel, 1 << 20, &body, &failure) == 1, "%s",
                  failure.message);
    ck_assert_str_eq((const char *)body.data, "network; hosts; ");
    worker_stop(&worker);
}
END_TEST

static const struct {
    const char *how, *message;
    enum error_code code;
} faults[] = {
    {"crash", "a worker process exited unexpectedly: last words", ERROR_INTERNAL},
    {"hang", "canceled", ERROR_DENIED},
    {"talk", "a worker process sent an invalid message", ERROR_INTERNAL},
    {"invent a code", "a worker process sent an invalid message", ERROR_INTERNAL},
    {"garble", " xxx", ERROR_IO},
};

START_TEST(a_faulty_worker_yields_an_error_and_is_reaped)
{
    atomic_bool cancelled = false;
    struct worker_process worker;
    struct bytes body;
    const struct worker_options options = {
        .kind = &faulty, .request = bytes_of_string(faults[_i].how), .cancelled = &cancelled};
    ck_assert_int_eq(worker_start(&options, &worker, &failure), 0);
    cancelled = faults[_i].code == ERROR_DENIED;
    ck_assert_int_eq(worker_receive(&worker.channel, 4, &body, &failure), -1);
    ck_assert_int_eq(failure.code, faults[_i].code);
    ck_assert_uint_lt(strnlen(failure.message, sizeof(failure.message)), sizeof(failure.message));
    ck_assert_msg(bytes_have_prefix(bytes_of_string(failure.message), faults[_i].message), "%s",
                  failure.message);
    worker_stop(&worker);
    ck_assert(wait(NULL) < 0 && errno == ECHILD);
}
END_TEST

int main(void)
{
    if (!test_is_privileged("all tests"))
        return TEST_EXIT_SKIPPED;
    Suite *suite = suite_create("node/worker");
    TCase *cases = tcase_create("worker");
    tcase_set_timeout(cases, 30);
    tcase_add_loop_test(cases, planted_code_reaches_only_what_its_access_allows, 0,
                        ARRAY_LENGTH(accesses));
    tcase_add_loop_test(cases, a_faulty_worker_yields_an_error_and_is_reaped, 0,
                        ARRAY_LENGTH(faults));
    tcase_add_test(cases, a_network_worker_starts_without_the_right_to_mount);
    suite_add_tcase(suite, cases);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
