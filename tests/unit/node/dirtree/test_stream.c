/* Tests that a tree survives sending and receiving, as judged by rsync and stat. */
#include <check.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/array.h"
#include "dirtree/dirtree.h"
#include "dirtree/stream.h"
#include "tests/lib/privileges.h"

/* Not a tmpfs, which has user attributes only since Linux 6.6. */
static char place[] = "/var/tmp/shoal-stream-XXXXXX";
static struct buf stream;
static struct error error;

static void shell(const char *command)
{
    ck_assert_msg(system(command) == 0, "failed: %s", command);
}

static void setup(void)
{
    memcpy(place + strlen(place) - 6, "XXXXXX", 6);
    ck_assert(mkdtemp(place) != NULL && chdir(place) == 0);
    shell(
        "mkdir from && cd from && mkdir -p d/e empty && echo text >d/file && ln d/file d/e/link &&"
        " ln d/file top && ln -s ../../outside d/out && ln -P d/out out2 && mkfifo pipe &&"
        " setfattr -n user.note -v 0x00ff d/file && setfacl -m u:77:r d/file pipe &&"
        " setfacl -d -m g:88:rwx d && touch -d '1961-02-03 04:05:06.123456789' d/file d &&"
        " echo outside >../outside");
}

static void teardown(void)
{
    buf_fini(&stream);
    ck_assert(chdir("/var/tmp") == 0 && dirtree_remove(AT_FDCWD, strrchr(place, '/') + 1) == 0);
}

static int open_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static uint64_t digest_of(const char *path)
{
    uint64_t digest = 0;
    int fd = open_directory(path);
    ck_assert_msg(dirtree_digest(fd, NULL, &digest, &error) == 0, "%s", error.message);
    close(fd);
    return digest;
}

static void send_tree(void)
{
    uint8_t data[4096];
    uint64_t digest = 0;
    int fd = open_directory("from"), out_fd = memfd_create("stream", MFD_CLOEXEC);
    ck_assert_msg(dirtree_send(fd, out_fd, &digest, &error) == 0, "%s", error.message);
    for (ssize_t count; (count = pread(out_fd, data, sizeof(data), (off_t)stream.size_bytes)) > 0;)
        buf_append(&stream, data, (size_t)count);
    close(out_fd);
    close(fd);
}

/* Reads in pieces that do not align with records. */
static int read_piece(void *context, struct bytes *ret_piece, struct error *ignored)
{
    struct bytes *rest = context;
    *ret_piece = (struct bytes){rest->data, rest->size_bytes < 777 ? rest->size_bytes : 777};
    *rest = (struct bytes){rest->data + ret_piece->size_bytes,
                           rest->size_bytes - ret_piece->size_bytes};
    return 0;
}

static int receive_tree(size_t size_bytes, enum space_level free_level, uint64_t *ret_digest)
{
    struct bytes rest = {stream.data, size_bytes};
    ck_assert(dirtree_remove(AT_FDCWD, "to") == 0 && dirtree_remove(AT_FDCWD, "links") == 0);
    ck_assert(mkdir("to", 0700) == 0 && mkdir("links", 0700) == 0);
    const struct dirtree_receive_options receiving = {.source = {read_piece, &rest},
                                                      .to_fd = open_directory("to"),
                                                      .links_fd = open_directory("links"),
                                                      .free_level = free_level};
    int result = dirtree_receive(&receiving, ret_digest, &error);
    close(receiving.to_fd);
    close(receiving.links_fd);
    ck_assert_int_eq(dirtree_remove(AT_FDCWD, "links"), 0);
    return result;
}

#define LIST "find . -printf '%p %y %m %U %G %n %T@ %l\\n' | sort"

START_TEST(everything_is_transferred)
{
    uint64_t digest = 0;
    struct stat status;
    shell("cd from && cp /bin/sh program &&"
          " truncate -s 9M sparse && echo end >>sparse && truncate -s 20M sparse &&"
          " touch \"$(printf 'a\\nb\\377 *')\" \"$(printf '%0255d' 1)\" && chmod 4711 program &&"
          " chmod 500 d/e && chmod 2770 . && setfacl -d -m u:99:r ..");
    if (test_is_privileged("files of other users"))
        shell("cd from && chown -h 3000000:3000001 out2 d . program && chmod 4711 program &&"
              " setcap cap_net_raw+ep program && setfattr -h -n trusted.x -v y out2");
    send_tree();
    ck_assert_msg(receive_tree(stream.size_bytes, 0, &digest) == 0, "%s", error.message);
    ck_assert_uint_eq(digest_of("to"), digest);
    shell("rsync -aHAXS --checksum --delete -ni from/ to/ >changes && cat changes && test ! -s "
          "changes");
    shell("test \"$(cd from && " LIST ")\" = \"$(cd to && " LIST ")\"");
    ck_assert(stat("to/sparse", &status) == 0 && status.st_blocks < 2048);
    shell("chmod u+w from/d/e to/d/e"); /* Otherwise, only root could remove them. */
}
END_TEST

/* Each change preserves timestamps, so that only one property differs. */
static const char *const changes[] = {
    "touch -r d/file ../t && printf T | dd of=d/file conv=notrunc status=none && touch -r ../t top",
    "touch -r d/file ../t && truncate -s 4096 d/file && touch -r ../t top",
    "touch -d '1961-02-03 04:05:06.123456788' d/file",
    "touch -d '1961-02-03 04:05:06.123456788' d",
    "chmod g+s empty",
    "setfattr -n user.note -v 0x00fe d/file",
    "setfacl -k d",
    "touch -r . ../t && cp -a top copy && mv copy top && touch -r ../t .",
    "touch -r . ../t && mv pipe tube && touch -r ../t .",
};

START_TEST(the_digest_notices_a_change)
{
    uint64_t before = digest_of("from");
    shell("cp -a from copy");
    ck_assert_uint_eq(digest_of("copy"), before);
    ck_assert_int_eq(chdir("copy"), 0);
    shell(changes[_i]);
    ck_assert_uint_ne(digest_of("."), before);
}
END_TEST

START_TEST(a_damaged_stream_touches_nothing_outside)
{
    static const uint8_t values[] = {'/', '.', 0, 1, 2, 4, 6, 0xff};
    uint64_t digest = 0;
    send_tree();
    shell("stat -c '%a %u %s %y' outside >before");
    for (size_t at = 0; at < stream.size_bytes; at += 11) {
        uint8_t kept = stream.data[at];
        if (at % 8 == 0)
            ck_assert_int_eq(receive_tree(at, 0, &digest), -1);
        stream.data[at] = values[at % sizeof(values)];
        (void)receive_tree(stream.size_bytes, 0, &digest);
        stream.data[at] = kept;
    }
    shell("stat -c '%a %u %s %y' outside | cmp - before && test \"$(ls | wc -l)\" = 4");
}
END_TEST

START_TEST(the_disk_is_not_filled)
{
    uint64_t digest = 0;
    send_tree();
    ck_assert_int_eq(receive_tree(stream.size_bytes, 1000000, &digest), -1);
    ck_assert_int_eq(error.code, ERROR_NO_SPACE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("node/dirtree/stream");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 60);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, everything_is_transferred);
    tcase_add_loop_test(tcase, the_digest_notices_a_change, 0, ARRAY_LENGTH(changes));
    tcase_add_test(tcase, a_damaged_stream_touches_nothing_outside);
    tcase_add_test(tcase, the_disk_is_not_filled);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
