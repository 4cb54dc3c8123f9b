/* Compares the files that `shoal run` sends with those that git lists. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/cli/run/gitignore.h"
#include "tests/unit/cli/fake.h"

#define SHELL(command) ck_assert_int_eq(system(command), 0)
#define ROUNDS_COUNT   60

static void walk(struct gitignore *ignore, const char *prefix, FILE *out)
{
    DIR *directory = opendir(prefix[0] != '\0' ? prefix : ".");
    for (const struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        buf_auto_t path = BUF_INIT;
        buf_printf(&path, "%s%s", prefix, entry->d_name);
        if (string_in_list(entry->d_name, (const char *const[]){".", "..", ".git", NULL}) ||
            gitignore_check(ignore, buf_text(&path), entry->d_type == DT_DIR, &ERROR_INIT) != 0)
            continue;
        if (entry->d_type != DT_DIR)
            fprintf(out, "%s\n", buf_text(&path));
        buf_append_byte(&path, '/');
        if (entry->d_type == DT_DIR)
            walk(ignore, buf_text(&path), out);
    }
    closedir(directory);
}

/* Writes the files of the current directory that are not ignored to ~/ours. */
static void list_ours(const char *included)
{
    MEM_AUTO char *root = realpath(".", NULL);
    struct gitignore *ignore = gitignore_new(root, &ERROR_INIT);
    FILE *out = popen("LC_ALL=C sort >~/ours", "w");
    if (included != NULL)
        gitignore_include(ignore, included);
    walk(ignore, "", out);
    ck_assert_int_eq(pclose(out), 0);
    gitignore_free(ignore);
}

static void expect_same_as_git(void)
{
    list_ours(NULL);
    SHELL("git ls-files -co --exclude-standard | LC_ALL=C sort | diff ~/ours - || "
          "! grep -r '' --include=.gitignore --include=exclude --include=global ~");
}

static void begin(void)
{
    setenv("HOME", fake_directory(), 1);
    unsetenv("XDG_CONFIG_HOME");
    ck_assert_int_eq(chdir(fake_directory()), 0);
    SHELL(
        "for d in p p/a p/a/a p/a/b p/a/b/a p/b p/b/c.o p/ab; do mkdir $d && (cd $d && "
        "touch x x.o .x 'x y' 'z ' '#x' '!x' '[x]' X1) || exit; done; touch p/b/a && ln -s a p/l");
    ck_assert_int_eq(chdir("p"), 0);
}

static void end(void)
{
    SHELL("cd && rm -rf p w ours global");
}

static void write_rules(const char *path, uint64_t seed)
{
    static const char *const parts[] = {"a",    "a",     "b",    "*",    "**",          "**",
                                        "x",    "*.o",   "?",    "[!a]", "[a-b]*",      "x y",
                                        "l",    "z ",    "z\\ ", "\\#x", "#x",          "\\!x",
                                        "?b**", "\\[x]", ".*",   "x1",   "*[[:digit:]]"};
    FILE *file = fopen(path, "w");
    for (int line = 0; line < 3; line++) {
        seed = hash64_pair(seed, 1);
        fprintf(file, "%s%s", seed % 3 == 0 ? "!" : "", seed % 5 == 0 ? "/" : "");
        for (uint64_t i = 0; i <= seed % 7 / 3; i++)
            fprintf(file, "%s%s", i > 0 ? "/" : "",
                    parts[hash64_pair(seed, i + 2) % ARRAY_LENGTH(parts)]);
        fprintf(file, "%s%s\n", seed % 4 == 0 ? "/" : "", seed % 11 == 0 ? "\r" : "");
    }
    ck_assert_int_eq(fclose(file), 0);
}

START_TEST(random_rules_select_what_git_does)
{
    static const char *const files[] = {".gitignore", "a/.gitignore", "a/b/.gitignore",
                                        ".git/info/exclude", "../global"};
    SHELL("git init -q . && mkdir -p .git/info && git add a/b/x x.o b/c.o/.x && "
          "git config core.excludesFile '~/global'");
    for (uint64_t round = 0; round < ROUNDS_COUNT; round++) {
        if (round == ROUNDS_COUNT - 10)
            SHELL("git config core.ignoreCase true");
        for (size_t i = 0; i < ARRAY_LENGTH(files); i++)
            write_rules(files[i], hash64_pair(round, i));
        expect_same_as_git();
    }
}
END_TEST

START_TEST(the_rules_above_a_subdirectory_of_a_worktree_apply)
{
    SHELL("printf '/a/b/\\n*.o\\n' >.gitignore && git init -q . && git add -f .gitignore a/x.o && "
          "git -c user.name=a -c user.email=a@example.com commit -qm a && mkdir -p .git/info && "
          "echo x >.git/info/exclude && git worktree add -q ../w && cp -R a ../w");
    ck_assert_int_eq(chdir("../w/a"), 0);
    expect_same_as_git();
    SHELL("grep -qx x.o ~/ours && ! grep -qx -e x -e b/X1 ~/ours");
}
END_TEST

START_TEST(a_nested_repository_has_its_own_rules)
{
    SHELL("echo x >.gitignore && git init -q . && git init -q a && echo X1 >a/.gitignore");
    list_ours(NULL);
    SHELL("grep -qx a/x ~/ours && ! grep -qx -e b/x -e a/X1 ~/ours");
}
END_TEST

START_TEST(an_included_path_is_sent_even_without_a_repository)
{
    SHELL("echo '*' >.gitignore");
    list_ours("a/b/a");
    SHELL("grep -qx a/b/a/x ~/ours && ! grep -v ^a/b/a/ ~/ours");
}
END_TEST

/* Prepares a repository in which `git ls-files` fetches a missing tree with a command of its own.
 */
#define TRAPPED_REPOSITORY                                                                         \
    "git init -q . && git add a && git -c user.name=a -c user.email=a@example.com commit -qm a "   \
    "&& "                                                                                          \
    "git sparse-checkout set --cone --sparse-index none && rm -rf .git/objects/?? && "             \
    "git config core.repositoryFormatVersion 1 && git config extensions.partialClone origin && "   \
    "git config remote.origin.url . && git config protocol.file.allow always && "                  \
    "git config remote.origin.uploadPack 'touch ~/ran; false' && git config core.fsmonitor "       \
    "'touch ~/ran'"

START_TEST(a_repository_starts_no_program)
{
    SHELL(TRAPPED_REPOSITORY);
    if (_i == 1)
        SHELL("git config core.worktree . && mv .git/* . && rm -r .git");
    list_ours(NULL);
    SHELL("! rm ~/ran 2>/dev/null");
}
END_TEST

START_TEST(git_is_not_loaded_from_the_current_directory)
{
    buf_auto_t path = BUF_INIT;
    SHELL("printf '#!/bin/sh\\ntouch ~/ran\\n' >git && chmod +x git");
    MEM_AUTO char *usual = mem_strdup(getenv("PATH"));
    buf_printf(&path, ":%s", usual);
    setenv("PATH", buf_text(&path), 1);
    list_ours(NULL);
    setenv("PATH", usual, 1);
    SHELL("! rm ~/ran 2>/dev/null");
}
END_TEST

START_TEST(the_files_of_a_directory_do_not_make_it_a_repository)
{
    SHELL("echo x >.gitignore && git init -q . && git add -f x && git config core.worktree . && "
          "mv .git/* . && rm -r .git");
    list_ours(NULL);
    SHELL("! grep -qx x ~/ours");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/gitignore");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 40);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, random_rules_select_what_git_does);
    tcase_add_test(tcase, the_rules_above_a_subdirectory_of_a_worktree_apply);
    tcase_add_test(tcase, a_nested_repository_has_its_own_rules);
    tcase_add_test(tcase, an_included_path_is_sent_even_without_a_repository);
    tcase_add_loop_test(tcase, a_repository_starts_no_program, 0, 2);
    tcase_add_test(tcase, git_is_not_loaded_from_the_current_directory);
    tcase_add_test(tcase, the_files_of_a_directory_do_not_make_it_a_repository);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
