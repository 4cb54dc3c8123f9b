/* The receiver of `shoal cp`: where a copy goes, and what a hostile sender can change. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/text.h"
#include "os/platform.h"
#include "src/cli/download/allowed_files.h"
#include "src/cli/download/copy.h"
#include "tar/tarball.h"
#include "tar/writer.h"
#include "tests/unit/cli/fake.h"

#define SHELL(command) ck_assert_msg(system(command) == 0, "%s", command)

static char messages[4096];

static const char *environment(const char *name)
{
    static char path[256];
    TEXT_FORMAT(path, "%s/%s", fake_directory(), string_equal(name, "HOME") ? "home" : "state");
    return STRING_IS_ONE_OF(name, "HOME", "XDG_STATE_HOME") ? path : NULL;
}

/* The tests run in the directory "home/p". The files of the pod are in $POD. */
static void begin(void)
{
    ck_assert_int_eq(chdir(fake_directory()), 0);
    SHELL("mkdir -p pod/tree/sub home/p/there && echo new | tee pod/file >pod/tree/sub/leaf && "
          "echo old >home/p/old && ln -s there home/p/link");
    setenv("POD", "../../pod", 1);
    ck_assert_int_eq(chdir("home/p"), 0);
}

static void end(void)
{
    ck_assert_int_eq(chdir(fake_directory()), 0);
    SHELL("chmod -R u+rwx . && rm -rf pod home state");
}

static int receive(int fd, const char *remote, const char *local)
{
    const struct copy_request request = {.remote = remote,
                                         .local = local,
                                         .environment = environment,
                                         .cluster = "a",
                                         .err = fmemopen(messages, sizeof(messages), "w")};
    ck_assert_int_eq(lseek(fd, 0, SEEK_SET), 0);
    const int result = copy_receive(&request, fd, &ERROR_INIT);
    (void)fclose(request.err);
    close(fd);
    return result;
}

static int pack(const char *served)
{
    char path[256];
    const int fd = file_open_anonymous();
    TEXT_FORMAT(path, "../../pod/%s", served);
    ck_assert_int_eq(tarball_pack(fd, path, &(struct tarball_notes){.user = NULL}, &ERROR_INIT), 0);
    return fd;
}

/* The rules of docker-container-cp(1). The name in the stream never matters. */
static const struct {
    const char *served, *remote, *local;
    const char *created; /* The only file with the new contents, or NULL if the copy must fail. */
} placements[] = {
    {"file", "/a/name", "fresh", "fresh"},
    {"file", "/a/name", "fresh/", NULL},
    {"file", "/a/name", "fresh/name", NULL},
    {"file", "/a/name", "old", "old"},
    {"file", "/a/name", "old/", NULL},
    {"file", "/a/name", "there", "there/name"},
    {"file", "name", "link/", "there/name"},
    {"file", "/a/there", ".", NULL},
    {"file", "/a/link", ".", "link"},
    {"file", "/a/.", "there", NULL},
    {"tree", "/a/name", "fresh", "fresh/sub/leaf"},
    {"tree", "/a/name", "fresh/", "fresh/sub/leaf"},
    {"tree", "/a/name", "fresh/name", NULL},
    {"tree", "/a/name", "old", NULL},
    {"tree", "/a/name", ".", "name/sub/leaf"},
    {"tree", "/a/name/", "there", "there/name/sub/leaf"},
    {"tree", "/a/name/b/..", "there", "there/name/sub/leaf"},
    {"tree", "/a/there", ".", "there/sub/leaf"},
    {"tree", "/a/old", ".", NULL},
    {"tree", "/a/link", ".", NULL},
    {"tree/.", "/a/name", ".", "name/sub/leaf"},
    {"tree", "/a/name/.", "there", "there/sub/leaf"},
    {"tree", "/a/name/.", "fresh", "fresh/sub/leaf"},
    {"tree", "/", "link", "there/sub/leaf"},
};

START_TEST(a_copy_goes_where_docker_puts_it)
{
    char command[256];
    const char *created = placements[_i].created;
    ck_assert_int_eq(
        receive(pack(placements[_i].served), placements[_i].remote, placements[_i].local),
        created != NULL ? 0 : -1);
    TEXT_FORMAT(command, "test \"$(grep -rl new .)\" = '%s%s'", created != NULL ? "./" : "",
                string_or_empty(created));
    SHELL(command);
    if (created == NULL)
        SHELL("test \"$(find . | sort | xargs)\" = '. ./link ./old ./there'");
}
END_TEST

START_TEST(a_new_directory_is_a_faithful_copy)
{
    SHELL("cd $POD/tree && touch .env .gitignore Dockerfile compose.yaml tool && chmod 751 tool && "
          "ln -s sub latest && ln -s ../tool sub/up && ln -s missing dangling && "
          "touch -d 2001-02-03T04:05:06Z sub/leaf sub && chmod 500 sub && chmod 710 .");
    ck_assert_int_eq(receive(pack("tree"), "tree", "."), 0);
    SHELL("list() { cd $1 && find . -printf '%p %m %y %l\n' | sort && find sub ! -type l -printf "
          "'%Ts'; }; "
          "test \"$(list tree)\" = \"$(list $POD/tree)\"");
    ck_assert_str_eq(messages, "");
}
END_TEST

START_TEST(a_copy_is_not_writable_for_everyone)
{
    SHELL("chmod -R 777 $POD/tree");
    ck_assert_int_eq(receive(pack("tree"), "tree", "."), 0);
    SHELL("test \"$(stat -c %a tree tree/sub tree/sub/leaf | xargs)\" = '775 775 775'");
}
END_TEST

START_TEST(what_exists_keeps_its_permissions)
{
    SHELL("mkdir there/sub && touch there/sub/leaf && chmod 700 there there/sub && chmod 640 "
          "there/sub/leaf old && "
          "chmod -R 777 $POD && ln old duplicate");
    ck_assert_int_eq(receive(pack("tree"), "tree/.", "there"), 0);
    ck_assert_int_eq(receive(pack("file"), "file", "old"), 0);
    SHELL("test \"$(stat -c %a there there/sub there/sub/leaf old | xargs)\" = '700 700 750 750' "
          "&& grep -q old duplicate");
}
END_TEST

START_TEST(a_merge_brings_nothing_that_would_be_obeyed)
{
    SHELL("echo key >.gitignore && ln -s .. up && cd $POD/tree && mkdir sub/.git && "
          "touch .gitignore .env compose.yaml Dockerfile .hidden sub/.gitignore sub/.git/config && "
          "ln -s old alias && ln -s up/file away && ln -s ../../../file sub/away");
    ck_assert_int_eq(receive(pack("tree"), "tree/.", "."), 0);
    SHELL("test \"$(find . | LC_ALL=C sort | xargs)\" = '. ./.gitignore ./.hidden ./link ./old "
          "./sub ./sub/leaf ./there ./up' && "
          "grep -q key .gitignore");
    EXPECT_HAS(messages, "Compose files: compose.yaml");
}
END_TEST

/* Each makes `shoal up` read a file in "app" without naming it. */
static const char *const implied[] = {
    "services: {a: {build: ./app}}",
    "services: {a: {build: {context: app}}}",
    "include: [{path: part, project_directory: app}]",
};

START_TEST(a_new_directory_does_not_supply_what_the_project_reads)
{
    char command[256];
    TEXT_FORMAT(command, "echo '%s' >compose.yaml", implied[_i / 2]);
    SHELL(command);
    SHELL("cd $POD/tree && echo new | tee sub/Dockerfile >sub/.env");
    SHELL(_i % 2 == 0 ? "cp -r $POD/tree/sub $POD/tree/app"
                      : "ln -s there app && ln -s sub $POD/tree/app");
    ck_assert_int_eq(receive(pack("tree"), "tree/.", "."), 0);
    SHELL(_i / 2 < 2 ? "test ! -e app/Dockerfile" : "test ! -e app/.env");
    SHELL("test -f sub/Dockerfile -a -f sub/.env");
}
END_TEST

START_TEST(a_build_omits_only_its_own_dockerfile)
{
    SHELL("echo 'services: {a: {build: .}, b: {build: {context: ../}}, c: {build: \"${C:-.}\"}, "
          "d: {build: {context: sub, dockerfile: $D}}}' >compose.yaml && "
          "touch $POD/tree/Dockerfile");
    ck_assert_int_eq(receive(pack("tree"), "tree", "."), 0);
    SHELL("test -f tree/Dockerfile -a -f tree/sub/leaf");
}
END_TEST

START_TEST(manifests_arrive_only_in_a_directory_that_a_copy_has_created)
{
    SHELL("echo '{apiVersion: v1, kind: Pod}' >$POD/tree/pod.yaml && touch there/own");
    ck_assert_int_eq(receive(pack("tree"), "tree", "."), 0);
    SHELL("echo '# second' >>$POD/tree/pod.yaml");
    ck_assert_int_eq(receive(pack("tree"), "tree", "."), 0);
    ck_assert_int_eq(receive(pack("tree"), "tree/.", "there"), 0);
    SHELL("grep -q second tree/pod.yaml && test ! -e there/pod.yaml");
    EXPECT_HAS(messages, "manifests: pod.yaml");
}
END_TEST

START_TEST(an_empty_directory_counts_as_new_unless_the_user_is_in_it)
{
    SHELL("touch $POD/tree/compose.yaml");
    const int fd = pack("tree");
    ck_assert_int_eq(chdir(_i == 0 ? "." : "there"), 0);
    ck_assert_int_eq(receive(fd, "tree/.", _i == 0 ? "there" : "."), 0);
    ck_assert_int_eq(access(_i == 0 ? "there/compose.yaml" : "compose.yaml", F_OK),
                     _i == 0 ? 0 : -1);
}
END_TEST

START_TEST(the_settings_in_the_home_directory_stay)
{
    SHELL("mkdir $POD/tree/.ssh && touch $POD/tree/.ssh/config");
    ck_assert_int_eq(receive(pack("tree"), _i == 0 ? "tree/." : "home", _i == 0 ? ".." : "../.."),
                     0);
    SHELL("test -f ../sub/leaf -a ! -e ../.ssh");
}
END_TEST

/* Under sudo, HOME is not the home directory that the user is in. Nothing is written here. */
START_TEST(the_settings_of_another_account_stay)
{
    const struct destination_options options = {.environment = environment, .is_copy = true};
    struct destination *destination = destination_open("/root", &options, &ERROR_INIT);
    ck_assert(destination == NULL || !destination_admits(destination, ".profile"));
    destination_free(destination);
}
END_TEST

START_TEST(a_file_that_the_user_names_arrives)
{
    SHELL("chmod 755 $POD/file");
    ck_assert_int_eq(receive(pack("file"), "/a/.gitignore", "."), 0);
    SHELL("test -x .gitignore");
}
END_TEST

static const struct tar_member escapes[] = {
    {.type = TAR_FILE, .path = "../evil"},
    {.type = TAR_FILE, .path = "evil"},
    {.type = TAR_FILE, .path = "treeevil"},
    {.type = TAR_FILE, .path = "tree/../evil"},
    {.type = TAR_FILE, .path = "tree//evil"},
    {.type = TAR_FILE, .path = "tree/up/evil"},
    {.type = TAR_DIRECTORY, .path = "tree/up/evil"},
    {.type = TAR_LINK, .path = "tree/up/evil", .link = "../new"},
    {.type = TAR_HARD_LINK, .path = "tree/evil", .link = "../old"},
    {.type = TAR_FIFO, .path = "tree/evil"},
};

START_TEST(no_member_leaves_the_copy)
{
    int fd = file_open_anonymous();
    struct tar_writer *writer = tar_writer_new(tar_sink_fd, &fd);
    SHELL("ln -s .. there/up");
    ck_assert_int_eq(tar_writer_begin(writer,
                                      &(struct tar_member){.type = TAR_DIRECTORY, .path = "tree"},
                                      &ERROR_INIT),
                     0);
    ck_assert_int_eq(tar_writer_add_text(writer, "tree/new", "", &ERROR_INIT), 0);
    ck_assert_int_eq(tar_writer_begin(writer, &escapes[_i], &ERROR_INIT), 0);
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    tar_writer_free(writer);
    ck_assert_int_eq(receive(fd, "tree/.", "there"), -1);
    SHELL("test -f there/new -a -z \"$(find ../.. -name '*evil')\"");
}
END_TEST

START_TEST(an_interrupted_copy_leaves_the_old_file)
{
    SHELL("seq 99999 >$POD/file");
    const int fd = pack("file");
    ck_assert_int_eq(ftruncate(fd, 100000), 0);
    ck_assert_int_eq(receive(fd, "file", "old"), -1);
    SHELL("grep -q old old && test \"$(ls -A | xargs)\" = 'link old there'");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/copy");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 40);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_loop_test(tcase, a_copy_goes_where_docker_puts_it, 0, ARRAY_LENGTH(placements));
    tcase_add_test(tcase, a_new_directory_is_a_faithful_copy);
    tcase_add_test(tcase, a_copy_is_not_writable_for_everyone);
    tcase_add_test(tcase, what_exists_keeps_its_permissions);
    tcase_add_test(tcase, a_merge_brings_nothing_that_would_be_obeyed);
    tcase_add_loop_test(tcase, a_new_directory_does_not_supply_what_the_project_reads, 0,
                        2 * ARRAY_LENGTH(implied));
    tcase_add_test(tcase, a_build_omits_only_its_own_dockerfile);
    tcase_add_test(tcase, manifests_arrive_only_in_a_directory_that_a_copy_has_created);
    tcase_add_loop_test(tcase, an_empty_directory_counts_as_new_unless_the_user_is_in_it, 0, 2);
    tcase_add_loop_test(tcase, the_settings_in_the_home_directory_stay, 0, 2);
    tcase_add_test(tcase, the_settings_of_another_account_stay);
    tcase_add_test(tcase, a_file_that_the_user_names_arrives);
    tcase_add_loop_test(tcase, no_member_leaves_the_copy, 0, ARRAY_LENGTH(escapes));
    tcase_add_test(tcase, an_interrupted_copy_leaves_the_old_file);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
