/* Tests that unpacking reproduces the packed tree, and that no stream can write outside the
 * destination. */
#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/mman.h>
#include <sys/stat.h>

#include "base/array.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "src/format/tar/header.h"
#include "tar/tarball.h"

static char place[] = "/dev/shm/shoal-tarball-XXXXXX";
static char notes_text[4096];

static void setup(void)
{
    ck_assert_ptr_nonnull(mkdtemp(place));
    ck_assert_int_eq(chdir(place), 0);
    notes_text[0] = '\0';
}

static void teardown(void)
{
    ck_assert_int_eq(chdir("/"), 0);
    int fd = open("/dev/shm", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    ck_assert_int_eq(dirtree_remove(fd, strrchr(place, '/') + 1), 0);
    ck_assert_int_eq(close(fd), 0);
}

static void say(void *user, const char *text)
{
    size_t length = strlen(notes_text);
    snprintf(notes_text + length, sizeof(notes_text) - length, "%s\n", text);
}

static const struct tarball_notes notes = {.warn = say};

static void shell(const char *script)
{
    ck_assert_msg(system(script) == 0, "%s", script);
}

static int new_stream(void)
{
    int fd = memfd_create("stream", MFD_CLOEXEC);
    ck_assert_int_ge(fd, 0);
    return fd;
}

static int unpack(int fd, const char *path, bool into, struct error *error)
{
    const struct tarball_target target = {.path = path, .into = into};
    ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
    int result = tarball_unpack(fd, &target, &notes, error);
    close(fd);
    return result;
}

static void copy(const char *from, const char *to, bool into)
{
    struct error error = ERROR_INIT;
    int fd = new_stream();
    ck_assert_msg(tarball_pack(fd, from, &notes, &error) == 0, "%s", error.message);
    ck_assert_msg(unpack(fd, to, into, &error) == 0, "%s: %s", error.message, notes_text);
}

static void expect_file(const char *path, const char *text)
{
    char found[256] = "";
    FILE *file = fopen(path, "r");
    ck_assert_msg(file != NULL, "%s is not there", path);
    (void)!fread(found, 1, sizeof(found) - 1, file);
    (void)fclose(file);
    ck_assert_str_eq(found, text);
}

START_TEST(a_tree_round_trips)
{
    shell("mkdir -p from/closed from/empty from/$(printf %0150d 7); cd from; echo one > one; chmod "
          "640 one;"
          "printf %0700d 1 > $(printf %0150d 7)/$(printf %0200d 8); head -c 200000 /dev/urandom > "
          "closed/random;"
          "ln -s one link; ln -s closed/../one odd; ln -s ../one closed/up; echo '#!' > tool; "
          "chmod 755 tool;"
          "touch -d 2001-02-03T04:05:06Z closed/random; chmod 500 closed");
    copy("from", "to", false);
    shell(
        "diff -r --no-dereference from to; cd from; find . -printf '%p %m %y %T@\n' |"
        "sed 's/[.][0-9]*$//' | sort > ../a; cd ../to; find . -printf '%p %m %y %T@\n' | sed "
        "'s/[.][0-9]*$//' |"
        "sort > ../b; cd ..; grep -v ' l ' a > a1; grep -v ' l ' b > b1; sed -i '/^[.] /d' a1 b1; "
        "diff a1 b1");
    shell("chmod u+w from/closed to/closed"); /* Otherwise, only root could remove them. */
}
END_TEST

START_TEST(output_is_a_valid_tar_archive)
{
    struct error error = ERROR_INIT;
    shell("mkdir -p from/$(printf %0150d 7); echo one > from/$(printf %0150d 7)/one");
    int fd = open("archive", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_eq(tarball_pack(fd, "from", &notes, &error), 0);
    close(fd);
    shell("mkdir gnu; tar -C gnu -xf archive; diff -r from gnu/from");
}
END_TEST

START_TEST(destination_names_follow_cp)
{
    shell("mkdir -p tree/sub there new/subdir; echo one > one; echo two > tree/sub/two");
    copy("one", "new/subdir/name", false);
    expect_file("new/subdir/name", "one\n");
    copy("one", "there", false);
    expect_file("there/one", "one\n");
    for (int i = 0; i < 2; i++) { /* As with `docker cp`, the directory must exist. */
        const int fd = new_stream();
        ck_assert_int_eq(tarball_pack(fd, "./one", &notes, &ERROR_INIT), 0);
        ck_assert_int_eq(unpack(fd, i == 0 ? "fresh/" : "fresh/one", false, &ERROR_INIT), -1);
        ck_assert_int_eq(access("fresh", F_OK), -1);
    }
    copy("tree", "there", false); /* kubectl cp POD:tree there */
    expect_file("there/sub/two", "two\n");
    copy("tree/", "there", true); /* kubectl cp tree POD:there */
    expect_file("there/tree/sub/two", "two\n");
    copy("tree/.", "contents", true);
    expect_file("contents/sub/two", "two\n");
    shell("ln -s ../one tree/link; ln -s one pointer");
    copy("pointer", "followed", false);
    expect_file("followed", "one\n");
}
END_TEST

START_TEST(existing_files_are_replaced)
{
    struct error error = ERROR_INIT;
    shell("mkdir from to outside; echo new > from/a; echo new > from/b; mkdir from/dir; echo new > "
          "from/dir/c;"
          "echo old, and longer > to/a; ln -s ../outside/b to/b; echo safe > outside/b; ln -s "
          "../outside to/dir");
    int fd = new_stream();
    ck_assert_int_eq(tarball_pack(fd, "from", &notes, &error), 0);
    /* A symbolic link is in place of a directory. */
    ck_assert_int_eq(unpack(fd, "to", false, &error), -1);
    expect_file("to/a", "new\n");
    expect_file("to/b", "new\n");
    expect_file("outside/b", "safe\n");
    ck_assert_int_eq(access("outside/c", F_OK), -1);
}
END_TEST

/* ---- crafted streams */

static void add(struct tar_writer *writer, enum tar_type type, const char *path, const char *text)
{
    struct error error;
    const struct tar_member member = {.type = type, .path = path, .link = text, .mode = 0755};
    ck_assert_int_eq(type == TAR_FILE ? tar_writer_add_text(writer, path, text, &error)
                                      : tar_writer_begin(writer, &member, &error),
                     0);
}

/* The reader rejects a directory whose name ends with a slash. */
START_TEST(directory_names_have_no_slash)
{
    struct error error = ERROR_INIT;
    shell("mkdir -p from/$(printf %0150d 7) from/$(printf '\\303\\244')");
    int fd = open("archive", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    ck_assert_int_eq(tarball_pack(fd, "from", &notes, &error), 0);
    close(fd);
    shell("test $(tar --warning=no-unknown-keyword -tvf archive | grep -c '^d.*[^/]$') = 3");
}
END_TEST

START_TEST(a_huge_size_survives)
{
    struct error error = ERROR_INIT;
    static struct tar_entry entry;
    uint8_t block[TAR_BLOCK_BYTES];
    const struct tar_member member = {.type = TAR_FILE, .path = "x", .size_bytes = 1ULL << 40};
    int fd = new_stream();
    struct tar_writer *writer = tar_writer_new(tar_sink_fd, &fd);
    ck_assert_int_eq(tar_writer_begin(writer, &member, &error), 0);
    tar_writer_free(writer);
    ck_assert_int_eq(lseek(fd, -TAR_BLOCK_BYTES, SEEK_END), 2 * TAR_BLOCK_BYTES);
    ck_assert_int_eq(read(fd, block, sizeof(block)), sizeof(block));
    ck_assert(tar_read_header(block, &entry));
    ck_assert_uint_eq(entry.size_bytes, member.size_bytes);
    close(fd);
}
END_TEST

START_TEST(write_errors_are_reported)
{
    struct error error = ERROR_INIT;
    int fd = open("/dev/full", O_WRONLY | O_CLOEXEC);
    ck_assert_int_eq(tarball_pack(fd, ".", &notes, &error), -1);
    ck_assert_int_eq(error.errnum, ENOSPC);
    close(fd);
}
END_TEST

START_TEST(no_entry_escapes_the_destination)
{
    static const char *const names[] = {
        "../evil",          "/dev/shm/evil",     "tree/../evil",
        "tree/../../evil",  "tree/a/../../evil", "evil",
        "treeevil",         "tree/out/evil",     "tree/up/evil",
        "tree/sub/../evil", "tree//../evil",     "tree/..",
        "tree/sub/up/evil",
    };
    struct error error = ERROR_INIT;
    int fd = new_stream();
    struct tar_writer *writer = tar_writer_new(tar_sink_fd, &fd);
    add(writer, TAR_DIRECTORY, "tree", "");
    add(writer, TAR_DIRECTORY, "tree/sub", "");
    add(writer, TAR_LINK, "tree/out", "/dev/shm");
    add(writer, TAR_LINK, "tree/up", "..");
    add(writer, TAR_LINK, "tree/sub/up", "..");
    add(writer, TAR_LINK, "tree/chain", "sub/up/..");
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        add(writer, TAR_FILE, names[i], "evil");
    add(writer, TAR_FILE, "tree/good", "good");
    ck_assert_int_eq(tar_writer_finish(writer, &error), 0);
    tar_writer_free(writer);
    ck_assert_int_eq(mkdir("jail", 0700), 0);
    ck_assert_int_eq(unpack(fd, "jail/tree", false, &error), -1);
    expect_file("jail/tree/good", "good");
    /* The links are created, but nothing is written through them. */
    shell("test -z \"$(find . /dev/shm -maxdepth 1 -name '*evil*'; find jail -name '*evil*' ! "
          "-path 'jail/tree/*')\"");
}
END_TEST

START_TEST(a_broken_stream_is_reported)
{
    struct error error = ERROR_INIT;
    int fd = new_stream();
    ck_assert_int_eq(unpack(fd, "to", false, &error), -1);
    ck_assert_ptr_nonnull(strstr(error.message, "truncated"));
    fd = new_stream();
    for (int i = 0; i < 100; i++)
        ck_assert_int_eq(write(fd, "no archive", 10), 10);
    ck_assert_int_eq(unpack(fd, "to", false, &error), -1);
    ck_assert_ptr_nonnull(strstr(error.message, "not a tar archive"));
    ck_assert_int_eq(tarball_pack(1, "absent", &notes, &error), -1);
    ck_assert_int_eq(error.code, ERROR_NOT_FOUND);
}
END_TEST

static bool excludes_b(void *user, const char *path, bool is_directory)
{
    return is_directory && string_equal(path, "a/b");
}

START_TEST(a_filtered_tree_arrives_completely_or_fails)
{
    struct error error = ERROR_INIT;
    const struct tarball_target target = {.path = "to", .all_mode_bits = true};
    shell("mkdir -p from/a/b from/b && touch from/a/b/x from/b/x && chmod 4755 from/b/x");
    int fd = new_stream();
    ck_assert_int_eq(tarball_pack_all(fd, "from", excludes_b, &notes, &error), 0);
    ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
    ck_assert_int_eq(tarball_unpack(fd, &target, &notes, &error), 0);
    close(fd);
    shell("test -d to/a && test ! -e to/a/b && test -u to/b/x");

    shell("mkdir -p from/$(printf 'd/%.0s' $(seq 200))"); /* Too deep to be packed. */
    fd = new_stream();
    ck_assert_int_eq(tarball_pack_all(fd, "from", excludes_b, &notes, &error), -1);
    ck_assert_int_eq(unpack(fd, "partial", false, &error), -1);
}
END_TEST

START_TEST(a_foreign_file_does_not_get_the_rights_of_the_unpacking_user)
{
    struct error error = ERROR_INIT;
    const struct tarball_target target = {.path = "to", .all_mode_bits = true};
    shell("mkdir from && touch from/x && chmod 6751 from/x");
    const int fd = new_stream();
    ck_assert_int_eq(tarball_pack_foreign(fd, "from", &notes, &error), 0);
    ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
    ck_assert_int_eq(tarball_unpack(fd, &target, &notes, &error), 0);
    close(fd);
    shell("test $(stat -c %a to/x) = 751");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("format/tar/copy");
    TCase *tcase = tcase_create("copy");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, a_tree_round_trips);
    tcase_add_test(tcase, output_is_a_valid_tar_archive);
    tcase_add_test(tcase, destination_names_follow_cp);
    tcase_add_test(tcase, existing_files_are_replaced);
    tcase_add_test(tcase, directory_names_have_no_slash);
    tcase_add_test(tcase, a_huge_size_survives);
    tcase_add_test(tcase, write_errors_are_reported);
    tcase_add_test(tcase, no_entry_escapes_the_destination);
    tcase_add_test(tcase, a_filtered_tree_arrives_completely_or_fails);
    tcase_add_test(tcase, a_foreign_file_does_not_get_the_rights_of_the_unpacking_user);
    tcase_add_test(tcase, a_broken_stream_is_reported);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed_count = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed_count == 0 ? 0 : 1;
}
