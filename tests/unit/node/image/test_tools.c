/* Tests archives made by umoci and skopeo (installed by scripts/deps), GNU tar, gzip and zstd. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/architecture.h"
#include "base/text.h"
#include "tests/unit/node/image/image_fixture.h"

static void shell(const char *script)
{
    pid_t child = fork();
    if (child == 0) {
        (void)setenv("D", fixture_dir, 1);
        (void)execl("/bin/sh", "sh", "-eu", "-c", script, (char *)NULL);
        _exit(127);
    }
    int status = 0;
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_msg(status == 0, "failed: %s", script);
}

static bool have(const char *tool)
{
    char command[64];
    TEXT_FORMAT(command, "command -v %s >/dev/null", tool);
    return system(command) == 0;
}

static void make_layout(void)
{
    shell("cd $D; mkdir -p one/bin one/etc two/etc\n"
          "printf 'root:x:0:0::/root:/bin/sh\\nweb:x:80:81::/srv:/bin/sh\\n' >one/etc/passwd\n"
          "echo low >one/etc/low; echo tool >one/bin/tool; chmod 4755 one/bin/tool; ln -s bin "
          "one/sbin\n"
          "ln one/bin/tool one/bin/hard; echo high >two/etc/high\n"
          "umoci init --layout lay; umoci new --image lay:base\n"
          "umoci insert --image lay:base one / >/dev/null; umoci tag --image lay:base web\n"
          "umoci insert --image lay:web two / >/dev/null\n"
          "umoci insert --image lay:web --whiteout /etc/low >/dev/null\n"
          "umoci config --image lay:web --config.entrypoint /bin/tool --config.cmd serve "
          "--config.user web --config.env A=1 --config.exposedports 8080/tcp --config.stopsignal "
          "SIGQUIT --architecture " ARCHITECTURE " --os linux 2>/dev/null");
}

static void expect_web(struct image_store *store, const char *reference)
{
    struct image *image = must_find(store, reference);
    struct image_user user;
    struct stat status;
    char path[600];
    ck_assert_str_eq(image->config.entrypoint.items[0], "/bin/tool");
    ck_assert_str_eq(image->config.command.items[0], "serve");
    ck_assert_str_eq(image->config.stop_signal, "SIGQUIT");
    ck_assert_uint_eq(image->lowerdirs.count, 3);
    ck_assert_msg(image_resolve_user(image, image->config.user, &user, &fixture_error) == 0, "%s",
                  fixture_error.message);
    ck_assert_uint_eq(user.uid, 80);
    ck_assert_uint_eq(user.gid, 81);
    TEXT_FORMAT(path, "%s/bin/tool", image->lowerdirs.items[2]);
    ck_assert_int_eq(stat(path, &status), 0);
    ck_assert_uint_eq(status.st_mode & 07777, 04755);
    TEXT_FORMAT(path, "%s/etc/low", image->lowerdirs.items[0]);
    ck_assert_int_eq(lstat(path, &status), 0);
    ck_assert(S_ISCHR(status.st_mode));
    image_free(image);
}

static int load_file(struct image_store *store, const char *file, struct image_load_result *result)
{
    int fd = open(fixture_path("%s", file), O_RDONLY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    int verdict = image_store_load_fd(store, fd, NULL, result, &fixture_error);
    close(fd);
    return verdict;
}

static void load_and_expect(const char *file, const char *reference)
{
    struct image_store *store = fixture_store();
    struct image_load_result result;
    ck_assert_msg(load_file(store, file, &result) == 0, "%s: %s", file, fixture_error.message);
    ck_assert(image_strings_contain(&result.references, reference));
    image_load_result_fini(&result);
    expect_web(store, reference);
    image_store_close(store);
    fixture_remove("store");
}

START_TEST(umoci_layouts_load)
{
    make_layout();
    shell("cd $D; tar -C lay -cf lay.tar .; gzip -k lay.tar; zstd -q -k lay.tar");
    load_and_expect("lay.tar", "docker.io/library/web:latest");
    load_and_expect("lay.tar.gz", "docker.io/library/web:latest");
    load_and_expect("lay.tar.zst", "docker.io/library/web:latest");
}
END_TEST

START_TEST(skopeo_archives_load)
{
    make_layout();
    shell("cd $D; p='--insecure-policy copy -q --tmpdir '$D\n"
          "skopeo $p oci:lay:web oci-archive:o.tar:shoal.example/web:1\n"
          "skopeo $p oci:lay:web docker-archive:d.tar:shoal.example/web:2");
    load_and_expect("o.tar", "shoal.example/web:1");
    load_and_expect("d.tar", "shoal.example/web:2");
}
END_TEST

START_TEST(truncated_skopeo_archives_are_rejected)
{
    make_layout();
    shell("cd $D; skopeo --insecure-policy copy -q --tmpdir $D oci:lay:web "
          "docker-archive:d.tar:shoal.example/web:2");
    struct image_store *store = fixture_store();
    struct stat status;
    ck_assert_int_eq(stat(fixture_path("d.tar"), &status), 0);
    for (off_t size = status.st_size / 4096 * 4096; size >= 0; size -= 4096) {
        struct image_load_result result;
        ck_assert_int_eq(truncate(fixture_path("d.tar"), size), 0);
        if (status.st_size - size <= 10240 && load_file(store, "d.tar", &result) == 0) {
            image_load_result_fini(&result); /* Only padding was truncated. */
            expect_web(store, "shoal.example/web:2");
            ck_assert_int_eq(image_store_remove(store, "shoal.example/web:2", &fixture_error), 0);
            ck_assert_int_eq(image_store_gc(store, NULL, &fixture_error), 0);
            continue;
        }
        ck_assert_int_eq(load_file(store, "d.tar", &result), -1);
        ck_assert_msg(fixture_error.code == ERROR_CORRUPT || fixture_error.code == ERROR_INVALID,
                      "%s", fixture_error.message);
        expect_objects(0, 0);
    }
    image_store_close(store);
}
END_TEST

int main(void)
{
    if (!have("umoci") || !have("skopeo") || !have("zstd")) {
        fprintf(stderr, "needs umoci, skopeo and zstd\n");
        return 77;
    }
    TCase *cases = tcase_create("tools");
    tcase_add_test(cases, umoci_layouts_load);
    tcase_add_test(cases, skopeo_archives_load);
    tcase_add_test(cases, truncated_skopeo_archives_are_rejected);
    return fixture_run(cases, "node/image/tools");
}
