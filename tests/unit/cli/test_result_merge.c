/* The receiver of a run's results, against a hostile or interrupted sender. */
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/array.h"
#include "base/json_text.h"
#include "base/text.h"
#include "os/file.h"
#include "os/platform.h"
#include "src/cli/download/copy.h"
#include "src/cli/run/result_merge.h"
#include "tar/writer.h"
#include "tests/unit/cli/fake.h"

#define SHELL(command) ck_assert_int_eq(system(command), 0)
/* Covers the names, types and contents of the project and of what is next to it. */
#define STATE "(find outside p -exec ls -dF {} + -type f -exec cksum {} + | sort)"

static struct results results;
static json_t *listing, *sent;
static struct tar_writer *writer;
static int stream_fd;

static const char *environment(const char *name)
{
    if (string_equal(name, "PATH"))
        return "/usr/bin:p/bin";
    if (string_equal(name, "EXPORTED"))
        return "exported";
    if (string_equal(name, "LD_LIBRARY_PATH"))
        return "/usr/local/cuda/lib64:p/lib:outside";
    if (string_equal(name, "LD_PRELOAD"))
        return "libc.so.6 p/first.so:p/allocator";
    if (string_equal(name, "GIT_CONFIG_SYSTEM"))
        return "p/system";
    if (string_equal(name, "XDG_CONFIG_HOME"))
        return "xdg";
    return string_equal(name, "HOME") ? fake_directory() : NULL;
}

static void open_project(const char *cluster)
{
    destination_free(results.destination);
    receipts_free(results.receipts);
    results.destination = destination_open(
        "p", &(struct destination_options){.environment = environment}, &ERROR_INIT);
    results.receipts = receipts_new(environment, cluster, destination_root(results.destination));
}

static void record_sent(json_t *record, const char *path, bool is_env_file)
{
    ck_assert_int_eq(results_record_sent(record, destination_fd(results.destination), path,
                                         is_env_file, &ERROR_INIT),
                     0);
}

static void begin(void)
{
    ck_assert_int_eq(chdir(fake_directory()), 0);
    SHELL("mkdir -p outside p/.git p/sub && cd p && ln -s ../outside out && "
          "echo old | tee code edited deleted unsent .git/config >../outside/file");
    sent = json_object();
    results = (struct results){.source = 1, .sent = sent, .spare_bytes = 1 << 20};
    open_project("a");
    static const char *const paths[] = {"code", "edited", "deleted", "out"};
    for (size_t i = 0; i < ARRAY_LENGTH(paths); i++)
        record_sent(sent, paths[i], false);
    SHELL("echo own >p/edited && rm p/deleted && " STATE " >before");
    listing = json_pack("{s:[], s:b}", "items", "incomplete", 0);
    stream_fd = file_open_anonymous();
    writer = tar_writer_new(tar_sink_fd, &stream_fd);
}

static void end(void)
{
    SHELL("rm -rf outside p before .config xdg .local .kube .ssh");
    destination_free(results.destination);
    receipts_free(results.receipts);
    tar_writer_free(writer);
    json_decref(listing);
    json_decref(sent);
    results_fini(&results);
}

static void list(const char *path, json_int_t size_bytes)
{
    json_append_to(
        listing, "items",
        json_pack("{s:s, s:s, s:I}", "path", path, "type", "file", "sizeBytes", size_bytes));
}

static void offer(const char *path, const char *text)
{
    list(path, (json_int_t)strlen(text));
    ck_assert_int_eq(tar_writer_add_text(writer, path, text, &ERROR_INIT), 0);
}

static void offer_link(const char *path, const char *to)
{
    list(path, (json_int_t)strlen(to));
    ck_assert_int_eq(
        tar_writer_begin(writer, &(struct tar_member){.type = TAR_LINK, .path = path, .link = to},
                         &ERROR_INIT),
        0);
}

static int receive_stream(void)
{
    ck_assert_int_eq(lseek(stream_fd, 0, SEEK_SET), 0);
    return results_receive(&results, stream_fd, &ERROR_INIT);
}

static int transfer(void)
{
    (void)tar_writer_finish(writer, &ERROR_INIT);
    results_plan(&results, listing);
    return receive_stream();
}

/* Prepares another transfer, which is another process's. */
static void start_over(void)
{
    tar_writer_free(writer);
    writer = tar_writer_new(tar_sink_fd, &stream_fd);
    ck_assert_int_eq(lseek(stream_fd, 0, SEEK_SET), 0);
    json_array_clear(json_object_get(listing, "items"));
    results_fini(&results);
    open_project("a");
}

static void start_another_run(void)
{
    start_over();
    results.source++;
}

/* An omission is listed, and fails nothing. */
static void expect_omitted(const char *name)
{
    char text[1024] = "";
    FILE *out = fmemopen(text, sizeof(text), "w");
    ck_assert(destination_print_omissions(results.destination, out));
    ck_assert_int_eq(fclose(out), 0);
    EXPECT_HAS(text, name);
    ck_assert(results_are_complete(&results));
}

static void expect_no_change(void)
{
    SHELL(STATE " | diff before -");
    ck_assert(!results_are_complete(&results));
}

START_TEST(new_and_changed_files_arrive)
{
    offer("a/b/model", "weights");
    offer("code", "new\n");
    offer("unsent", "old\n");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q weights p/a/b/model && grep -q new p/code && ! find p | grep partial");
    ck_assert(results_are_complete(&results));
    ck_assert_uint_eq(json_array_size(results.received), 2);
}
END_TEST

START_TEST(a_single_file_arrives_under_its_local_name)
{
    results.remote = "file";
    results.local = "deleted";
    results.restores = true;
    list("deleted", 5);
    ck_assert_int_eq(tar_writer_add_text(writer, "file", "saved", &ERROR_INIT), 0);
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q saved p/deleted && test ! -e p/file");
}
END_TEST

START_TEST(a_file_outside_the_mount_is_rejected)
{
    results.remote = "sub/";
    offer("code", "newer\n");
    ck_assert_int_eq(transfer(), -1);
    expect_no_change();
}
END_TEST

START_TEST(a_later_version_replaces_an_earlier_result)
{
    offer("notebook", "1");
    ck_assert_int_eq(transfer(), 0);
    start_over();
    offer("notebook", "22");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q 22 p/notebook");
}
END_TEST

static void receive_model(void)
{
    offer("models/model", "first");
    ck_assert_int_eq(transfer(), 0);
    start_another_run();
}

static void expect_conflict(const char *path)
{
    SHELL(STATE " >before");
    (void)transfer();
    expect_no_change();
    ck_assert(!results_are_current(&results));
    ck_assert_ptr_nonnull(json_object_get(results.conflicts, path));
}

static const char *const versions[] = {"other", "longer"};

START_TEST(a_result_replaces_that_of_another_run)
{
    receive_model();
    offer("models/model", versions[_i]);
    ck_assert_int_eq(transfer(), 0);
    SHELL("! grep -q first p/models/model");
    ck_assert(results_are_complete(&results));
}
END_TEST

START_TEST(fetching_an_old_run_spares_the_result_of_a_later_one)
{
    results.run_created_s = 2;
    receive_model();
    results.run_created_s = 1;
    results.spares_later_runs = true;
    offer("models/model", versions[_i]);
    expect_conflict("models/model");
    start_over();
    results.run_created_s = 3;
    offer("models/model", versions[_i]);
    ck_assert_int_eq(transfer(), 0);
    ck_assert(results_are_complete(&results));
}
END_TEST

START_TEST(a_damaged_record_still_takes_receipts)
{
    receive_model();
    SHELL("for f in $(grep -rl model .local); do { head -c 9 /dev/zero; echo; } >>$f; done");
    offer("models/model", "second");
    ck_assert_int_eq(transfer(), 0);
    start_another_run();
    offer("models/model", "the third");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q third p/models/model");
}
END_TEST

START_TEST(an_omission_that_leaves_an_earlier_result_is_a_failure)
{
    const struct copy_request request = {
        .remote = ".model", .local = "p", .environment = environment, .cluster = "a"};
    offer(".model", "first");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    ck_assert_int_eq(lseek(stream_fd, 0, SEEK_SET), 0);
    ck_assert_int_eq(copy_receive(&request, stream_fd, &ERROR_INIT), 0);
    start_over();
    list(".model", 5); /* The node does not send an equal file. */
    ck_assert_int_eq(transfer(), 0);
    expect_omitted(".model");

    start_another_run();
    offer(".model", versions[_i]);
    (void)transfer();
    SHELL("grep -q first p/.model");
    EXPECT_HAS(json_text(json_object_get(results.rejected, ".model")), "earlier result");
}
END_TEST

START_TEST(a_result_replaces_what_a_copy_has_brought)
{
    const struct copy_request request = {
        .remote = "model", .local = "p/sub", .environment = environment, .cluster = "a"};
    offer("model", "first");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    ck_assert_int_eq(lseek(stream_fd, 0, SEEK_SET), 0);
    ck_assert_int_eq(copy_receive(&request, stream_fd, &ERROR_INIT), 0);
    start_over();
    offer("sub/model", "second");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q second p/sub/model");
}
END_TEST

START_TEST(a_result_replaces_one_that_arrives_during_its_transfer)
{
    struct receipts *other = receipts_new(environment, "a", destination_root(results.destination));
    struct receipt receipt = {.size_bytes = 4, .source = 9};
    receive_model();
    offer("models/model", "second");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    results_plan(&results, listing);
    SHELL("ln -sf next p/models/model");
    tar_checksum_link("next", receipt.checksum);
    for (int i = 0; i < 2000; i++) /* Enough for the record to be rewritten. */
        receipts_add(other, "models/model", &receipt);
    ck_assert_int_eq(receive_stream(), 0);
    SHELL("grep -q second p/models/model && test $(cat .local/state/shoal/runs/* | wc -l) = 2");
    receipts_free(other);
}
END_TEST

START_TEST(the_result_of_another_cluster_stays)
{
    receive_model();
    open_project("b");
    offer("models/model", versions[_i]);
    expect_conflict("models/model");
}
END_TEST

START_TEST(a_changed_result_stays_until_it_is_named)
{
    static const char *const names[] = {"models/model", "models", ""};
    json_auto_t *overwrites = json_pack("[s, s]", "model", "models/model.old");
    results.overwrites = overwrites;
    receive_model();
    SHELL("echo mine >p/models/model");
    offer("models/model", "first");
    expect_conflict("models/model");
    start_over();
    json_array_append_new(overwrites, json_string(names[_i]));
    offer("models/model", "first");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q first p/models/model");
}
END_TEST

START_TEST(naming_a_directory_lifts_no_precaution)
{
    json_auto_t *overwrites = json_pack("[s]", "");
    results.overwrites = overwrites;
    record_sent(sent, "code", true);
    offer("code", "evil");
    offer("out/file", "evil");
    offer("sub", "evil");
    offer(".git/config", "evil");
    (void)transfer();
    expect_no_change();
}
END_TEST

/* A command that has just written the file again is another matter. */
START_TEST(a_second_fetch_accepts_an_edit_of_what_the_first_has_brought)
{
    json_auto_t *before = json_object();
    offer("model", "first");
    ck_assert_int_eq(transfer(), 0);
    start_over();
    SHELL("echo edited >p/model");
    list("model", 5);
    ck_assert_int_eq(transfer(), 0);
    ck_assert(results_are_complete(&results));
    start_over();
    results.before = before;
    offer("model", "first");
    expect_conflict("model");
}
END_TEST

START_TEST(a_file_that_a_run_has_left_alone_does_not_undo_the_result_of_another)
{
    offer("code", "new\n");
    ck_assert_int_eq(transfer(), 0);
    start_another_run();
    list("code", 4);
    results_plan(&results, listing);
    ck_assert(json_equal(json_object_get(results.wanted, "code"),
                         json_object_get(json_object_get(sent, "code"), "checksum")));
}
END_TEST

START_TEST(a_link_does_not_reach_the_result_of_another_run)
{
    receive_model();
    list("models/model", 5);
    offer_link("latest", "models/model");
    ck_assert_int_eq(transfer(), 0);
    expect_omitted("latest");
}
END_TEST

/* The node sends an equal file if the pod changes it between the checksum and the transfer. */
START_TEST(an_equal_copy_does_not_make_an_unsent_file_replaceable)
{
    offer("unsent", "old\n");
    ck_assert_int_eq(transfer(), 0);
    start_over();
    offer("unsent", "TOKEN\n");
    (void)transfer();
    expect_no_change();
}
END_TEST

START_TEST(the_version_of_a_lower_rank_is_not_called_a_local_change)
{
    json_auto_t *lower = json_object();
    record_sent(lower, "edited", false);
    results.lower_ranks = lower;
    offer("edited", "two\n");
    ck_assert_int_eq(transfer(), 0);
    expect_no_change();
    EXPECT_HAS(json_text(json_object_get(results.rejected, "edited")), "lower rank");
    ck_assert(results_are_current(&results));
}
END_TEST

static const struct tar_member hostile[] = {
    {.type = TAR_FILE, .path = "edited"},
    {.type = TAR_FILE, .path = "deleted"},
    {.type = TAR_FILE, .path = "unsent"},
    {.type = TAR_FILE, .path = "sub"},
    {.type = TAR_FILE, .path = "code/below"},
    {.type = TAR_FILE, .path = "out/file"},
    {.type = TAR_FILE, .path = "out/new/file"},
    {.type = TAR_FILE, .path = "../outside/new"},
    {.type = TAR_FILE, .path = "new/../../outside/new"},
    {.type = TAR_FILE, .path = "/proc/self/cwd/outside/new"},
    {.type = TAR_FILE, .path = "."},
    {.type = TAR_FILE, .path = "./unsent"},
    {.type = TAR_FILE, .path = "sub//../unsent"},
    {.type = TAR_HARD_LINK, .path = "new", .link = "../outside/file"},
    {.type = TAR_FIFO, .path = "new"},
    {.type = TAR_DIRECTORY, .path = "new"},
};

/* A size of 4 is that of the local files, for which the sender is trusted to compare checksums. */
START_TEST(a_hostile_member_changes_nothing)
{
    struct tar_member member = hostile[_i / 2];
    member.size_bytes = member.type == TAR_FILE ? 4 + (unsigned)_i % 2 : 0;
    list(member.path, 4 + _i % 2);
    ck_assert_int_eq(tar_writer_begin(writer, &member, &ERROR_INIT), 0);
    ck_assert_int_eq(tar_writer_write(writer, "evil!", member.size_bytes, &ERROR_INIT), 0);
    (void)transfer();
    expect_no_change();
}
END_TEST

#define SERVICE(fields) "echo 'services: {a: {" fields "}}' >"
#define REPOSITORY      "rm -r .git && git init -q . && mkdir -p .git/hooks .git/info && "

static const struct {
    const char *path;
    const char *setup;    /* A shell command in the project, or NULL. */
    const char *contents; /* NULL for any. */
} obeyed[] = {
    {".git/hooks/pre-commit", NULL, NULL},
    {"sub/.git", NULL, NULL},
    {"new/.git/config", NULL, NULL},
    {"new/.GiT/config", NULL, NULL},
    {"new/.git. /config", NULL, NULL},
    {"new/.g\xe2\x80\x8cit/config", NULL, NULL},
    {"GIT~1/config", NULL, NULL},
    {"new/.gitignore", NULL, NULL},
    {"HEAD", NULL, "ref: refs/heads/main\n"},
    {".envrc", NULL, NULL},
    {"sub/.metadata", NULL, NULL},
    {".cache/new/file", NULL, NULL},
    {"\xef\xbb\xbf.bashrc", NULL, NULL},
    {"new/.env", NULL, NULL},
    {"new/.wh.file", NULL, NULL},
    {"new/.wh.", NULL, NULL},
    {"new/.wh.:file", NULL, NULL},
    {"new/.git::$INDEX_ALLOCATION/config", NULL, NULL},
    {"new/.shoal-partial-1", NULL, NULL},
    {"compose.override.yaml", NULL, NULL},
    {"Compo\xc5\xbf"
     "e.YML",
     NULL, NULL},
    {"new/docker-compose.prod.yml", NULL, NULL},
    {"stack.yaml", NULL, "name: a\nservices:\n  a: {}\n"},
    {"Doc\xe2\x84\xaa"
     "er\xef\xac\x81le",
     NULL, NULL},
    {"sub/Dockerfile.dockerignore", NULL, NULL},
    {"Containerfile", NULL, NULL},
    {"recipe", "echo 'FROM a AS b' >recipe", NULL},
    {"production.yml", "echo '{\"services\": {}}' >production.yml", NULL},
    {"vars", SERVICE("env_file: vars, profiles: [x]") "compose.yaml", NULL},
    {"vars", SERVICE("env_file: [{path: ../VARS}]") "sub/stack.yml", NULL},
    {"new/vars.dev", SERVICE("env_file: \"new/vars.${STAGE:?}\"") "compose.yaml", NULL},
    {"vars", SERVICE("env_file: \"${FILE:-vars}\"") "compose.yaml", NULL},
    {"base", SERVICE("extends: {file: base}") "compose.yaml", NULL},
    {"sub/image", SERVICE("build: {context: sub, dockerfile: image}") "compose.yaml", NULL},
    {"part", "echo 'include: [part]' >compose.yaml", NULL},
    {"sub/settings", "ln -s sub/settings .env", NULL},
    {"code", "ln -s code .gitignore", NULL},
    {"rules", "rm -r .git && git init -q . && git config core.excludesFile rules", NULL},
    {"shared", "rm -r .git && git init -q . && git config include.path ../shared", NULL},
    {"store/index", "rm -r .git && git init -q --separate-git-dir store .", NULL},
    {"hooks/pre-push", REPOSITORY "git config core.hooksPath hooks", NULL},
    {"code", REPOSITORY "ln -s ../../code .git/hooks/pre-commit", NULL},
    {"code", REPOSITORY "ln -sf ../../code .git/info/exclude", NULL},
    {"sub/bare/config", "git init -q --bare sub/bare", NULL},
    {"stack.yaml", NULL, "{\"\\x73ervices\": {}}"},
    {"sub/role.yml", NULL, "apiVersion: v1\nkind: ConfigMap\n"},
    {"sub/a:role.yml", NULL, "apiVersion: v1\nkind: ConfigMap\n"},
    {"stack.yaml", NULL, "name: a\nx-b: 1\ninclude: [c]\n"},
    {"vars/file", SERVICE("env_file: vars") "compose.yaml", NULL},
    {"role.json", NULL,
     "{\"kind\": \"List\", \"items\": [{\"apiVersion\": 1, \"\\u006bind\": 1}]}"},
    {"more", "echo 'export COMPOSE_FILE=\"compose.yaml:${MORE:-more}\"' >.env", NULL},
    {"vars", "echo COMPOSE_FILE=more >.env && " SERVICE("env_file: vars") "more", NULL},
    {"vars",
     "echo 'include: [sub/a]' >compose.yaml && echo 'include: [../compose.yaml, b]' >sub/a "
     "&& " SERVICE("env_file: ../vars") "sub/b",
     NULL},
    {"vars",
     SERVICE("extends: {file: ../outside/base}") "compose.yaml && " SERVICE(
         "env_file: ../p/vars") "../outside/base",
     NULL},
    {"vars", SERVICE("env_file: \"${A:-${B:-vars}}\"") "compose.yaml", NULL},
    {"prod", "echo 'F=prod # Now.' >.env && " SERVICE("env_file: \"${F:-dev}\"") "compose.yaml",
     NULL},
    {"prod",
     "printf 'F=old\\nS=prod\\nexport F = \"${S}\"\\nFF=a' >.env && " SERVICE(
         "env_file: $F") "sub/compose.yaml",
     NULL},
    {"exported", SERVICE("env_file: \"${EXPORTED:-dev}\"") "compose.yaml", NULL},
    {"vars",
     "printf 'D=sub\\nL=$L$L' >.env && echo 'include: [$D/a, $L]' >compose.yaml && " SERVICE(
         "env_file: ../vars") "sub/a",
     NULL},
    {"second", "ln -s sub second && ln -s second first && ln -s first/rules .dockerignore", NULL},
    {"sub/mine", "ln -s sub/mine vars && " SERVICE("env_file: vars") "compose.yaml", NULL},
    {"third", "ln -s second .env && ln -s $PWD/sub/../third second", NULL},
    {"new/vars", "ln -s new conf && " SERVICE("env_file: conf/vars") "compose.yaml", NULL},
    {"loop", "ln -s loop .env && ln -s loop loop", NULL},
    {"token",
     "mkdir ../.kube && echo 'users: [{name: a, user: {tokenFile: ../p/token}}]' >../.kube/config",
     NULL},
    {"code", "mkdir ../.ssh && ln -s ../p/code ../.ssh/config", NULL},
    {"vars", SERVICE("env_file: {path: vars}, user: \"${UNSET:?}\"") "compose.yaml", NULL},
    {"vars", "printf %s '{\"\\x73ervices\": {a: {env_file: vars}}}' >stack.yaml", NULL},
    {"vars",
     SERVICE("env_file: [{path: \"${EXPORTED:+vars}\", required: false}], profiles: [x]") "a.yml",
     NULL},
    {"p", SERVICE("env_file: $COMPOSE_PROJECT_NAME") "compose.yaml", NULL},
    {"sub/vars",
     "echo 'include: [{path: sub/a, env_file: b}]' >compose.yaml && echo F=vars >b && " SERVICE(
         "env_file: $F") "sub/a",
     NULL},
    {"vars", "echo 'include: [~/p/a]' >compose.yaml && " SERVICE("env_file: vars") "a", NULL},
    {"b", "printf 'COMPOSE_PATH_SEPARATOR=+\\nCOMPOSE_FILE=a+b' >.env && touch a b", NULL},
    {"code",
     "ln -s ../p/code ../outside/.env && echo 'include: [../outside/a]' >compose.yaml && " SERVICE(
         "") "../outside/a",
     NULL},
    {"code",
     "ln -s ../p/code ../outside/.dockerignore && " SERVICE("build: ../outside") "compose.yaml",
     NULL},
    {"code", "ln -s code vars && " SERVICE("env_file: vars") "sub/override.yaml", NULL},
    {"code", "ln -s code vars.prod && " SERVICE("env_file: vars.$STAGE") "compose.yaml", NULL},
    {"sub/team", REPOSITORY "ln -s sub conf && git config include.path ../conf/team", NULL},
    {"more",
     REPOSITORY "git config includeIf.onbranch:x.path ../team && git config -f team include.path "
                "more && git config -f team --add include.path team",
     NULL},
    {"sub/pre-commit",
     REPOSITORY "git config includeIf.onbranch:other.path ../team && "
                "git config -f team core.hooksPath sub",
     NULL},
    {"system", NULL, NULL},
    {"code", "ln -s ../p/code ../outside/libz.so.1", NULL},
    {"code", "mkdir -p ../.config/git && ln -s ../../p/code ../.config/git/ignore", NULL},
    {"sub/new", "mkdir -p ../xdg/git && ln -s ../../p/sub/new ../xdg/git/config", NULL},
    {"hosts", "mkdir ../.ssh && echo ' include = \"a b\" ~/p/hosts' >../.ssh/config", NULL},
    {"sub/new.conf",
     "mkdir ../.ssh && echo 'Include c*' >../.ssh/config && echo \"Include $PWD/sub/*.conf\" "
     ">'../.ssh/c d'",
     NULL},
    {"allocator", NULL, NULL},
    {"bin/shoal", NULL, NULL},
    {"lib/libz.so.1", NULL, NULL},
    {"lib/glibc-hwcaps/x86-64-v2/libz.so.1", NULL, NULL},
};

/* The file counts as sent if it exists, so that only the policy protects it. */
START_TEST(a_file_that_would_be_obeyed_is_omitted)
{
    buf_auto_t command = BUF_INIT;
    buf_printf(&command, "(cd p && %s)", obeyed[_i].setup != NULL ? obeyed[_i].setup : "true");
    SHELL(buf_text(&command));
    SHELL(STATE " >before");
    (void)results_record_sent(sent, destination_fd(results.destination), obeyed[_i].path, false,
                              &ERROR_INIT);
    offer(obeyed[_i].path, obeyed[_i].contents != NULL ? obeyed[_i].contents : "hostile");
    results_plan(&results, listing);
    if (json_object_size(results.wanted) > 0) {
        ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
        ck_assert_int_eq(receive_stream(), 0);
    }
    SHELL(STATE " | diff before -");
    expect_omitted("Omitted");
}
END_TEST

START_TEST(the_file_of_the_variables_stays)
{
    record_sent(sent, "code", true);
    offer("code", "TOKEN\n");
    (void)transfer();
    expect_no_change();
}
END_TEST

START_TEST(hidden_files_arrive_in_a_directory_that_some_run_has_created)
{
    offer("checkpoint/.metadata", "1");
    offer("sub/step/.hydra/config.yaml", "1");
    offer("\xe6\xa8\xa1.txt", "1");
    ck_assert_int_eq(transfer(), 0);
    SHELL("test -f p/checkpoint/.metadata -a -f p/sub/step/.hydra/config.yaml -a -f "
          "p/\xe6\xa8\xa1.txt");
    start_over();
    json_object_clear(sent);
    record_sent(sent, "checkpoint/.metadata", false);
    offer("checkpoint/.metadata", "22");
    offer("checkpoint/.other", "22");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q 22 p/checkpoint/.metadata && grep -q 22 p/checkpoint/.other");
    ck_assert(!destination_has_omitted(results.destination));
}
END_TEST

START_TEST(files_that_only_resemble_obeyed_ones_arrive)
{
    offer("rendered/role.yaml", "apiVersion: v1\nkind: ConfigMap\n");
    offer("metrics.json", "{\"kind\": \"loss\", \"include\": []}");
    offer("root/usr/bin/git", "1");
    offer("cache/blobs/1", "{}");
    offer_link("cache/config.json", "blobs/1");
    offer_link("root/bin", "usr/bin");
    ck_assert_int_eq(transfer(), 0);
    ck_assert_uint_eq(json_array_size(results.received), 6);
}
END_TEST

START_TEST(the_settings_of_a_training_are_not_taken_for_compose_files)
{
    SHELL("printf 'lr: 1\\ninclude: [config.yaml]\\n' >p/experiment.yaml");
    offer("run/config.yaml", "lr: 1\n");
    offer("run/args.yaml", "lr: 1\ninclude: null\n");
    offer("run/hparams.yaml", "size: !!python/tuple [1]\ninclude:\n- onnx\n");
    offer("run/Modelfile", "FROM ./model.gguf\n");
    ck_assert_int_eq(transfer(), 0);
    ck_assert_uint_eq(json_array_size(results.received), 4);
}
END_TEST

START_TEST(the_settings_of_the_current_directory_count_too)
{
    SHELL("mkdir outside/app && " SERVICE("env_file: ../../p/vars") "outside/app/compose.yaml");
    ck_assert_int_eq(chdir("outside/app"), 0);
    offer("vars", "A=$TOKEN");
    results_plan(&results, listing);
    ck_assert_int_eq(chdir(fake_directory()), 0);
    expect_omitted("obey them: vars");
}
END_TEST

START_TEST(the_settings_beside_a_sent_file_count_at_any_depth)
{
    SHELL("mkdir -p p/a/b/c/d/e && cd p/a/b/c/d/e && touch f && ln -s ../../../../../code "
          ".gitignore");
    record_sent(sent, "a/b/c/d/e/f", false);
    offer("code", "!key\n\n");
    results_plan(&results, listing);
    expect_omitted("obey them: code");
}
END_TEST

START_TEST(a_path_that_no_upload_could_read_is_omitted)
{
    char path[PATH_MAX - 1] = "";
    for (size_t i = 0; i + 1 < sizeof(path); i++)
        path[i] = i % 200 == 199 ? '/' : 'a';
    offer(path, "1");
    results_plan(&results, listing);
    ck_assert_uint_eq(json_object_size(results.wanted), 0);
    ck_assert(destination_has_omitted(results.destination) && results_are_complete(&results));
}
END_TEST

START_TEST(a_result_is_not_executable)
{
    list("tool", 0);
    ck_assert_int_eq(
        tar_writer_begin(writer,
                         &(struct tar_member){.type = TAR_FILE, .path = "tool", .mode = 0755},
                         &ERROR_INIT),
        0);
    ck_assert_int_eq(transfer(), 0);
    SHELL("test -f p/tool -a ! -x p/tool");
    expect_omitted("executable bits: tool");
    ck_assert(!destination_has_omitted(results.destination));
}
END_TEST

static const char *const hostile_links[][2] = {
    {"code", "/etc/passwd"},
    {"code", "out/file"},
    {"code", "out"},
    {"new", "../outside"},
    {"sub/new", "../sub/../../outside"},
    {"new", ".git/config"},
    {"new", "unsent"},
    {"new", "."},
    {"sub/new", ".."},
    {"new", "private"},
    {"new", "missing"},
    {"new", "new"},
    {"HEAD", "refs/heads/a"},
};

START_TEST(a_link_to_something_that_the_pod_did_not_have_is_omitted)
{
    SHELL("mkdir p/private && touch p/private/key && " STATE " >before");
    offer_link("first", hostile_links[_i][0][0] == 'c' ? "out" : hostile_links[_i][0]);
    offer_link(hostile_links[_i][0], hostile_links[_i][1]);
    ck_assert_int_eq(transfer(), 0);
    SHELL(STATE " | diff before -");
    expect_omitted(hostile_links[_i][0]);
}
END_TEST

/* The pod has had each target, but the link's name gives it a new meaning. */
static const char *const misleading_links[][2] = {
    {"command", "tool"},
    {"stack.yaml", "new/file"},
    {"sub/role.json", "../code"},
    {"sub/a:role.json", "../code"},
    {"tls.key", "code"},
    {"keys", "new"},
    {"tokens", "new"},
    {"keys/a", "../new/file"},
};

START_TEST(a_link_does_not_give_its_target_a_meaning)
{
    SHELL("cd p && install code tool && printf '*.key\\nkeys/\\ntokens/*\\n' >.gitignore");
    record_sent(sent, "tool", false);
    offer("new/file", "services: {}");
    offer("new/1.key", "1");
    offer_link("latest.key", "new/1.key");
    offer_link(misleading_links[_i][0], misleading_links[_i][1]);
    ck_assert_int_eq(transfer(), 0);
    SHELL("test \"$(find p -type l | sort | xargs)\" = 'p/latest.key p/out'");
    expect_omitted(misleading_links[_i][0]);
}
END_TEST

START_TEST(a_link_does_not_redirect_a_reference)
{
    SHELL("cd p && ln -s sub conf && ln -s conf/settings .env && " SERVICE(
        "env_file: optional/vars") "compose.yaml");
    record_sent(sent, "conf", false);
    offer("decoy/vars", "A=$TOKEN");
    offer_link("optional", "decoy");
    list("conf", 5); /* It is not even requested. */
    ck_assert_int_eq(transfer(), 0);
    SHELL("test ! -e p/optional -a $(readlink p/conf) = sub");
    expect_omitted("optional");
    expect_omitted("conf");
}
END_TEST

/* Whatever the user writes to "log" would be in the hook or in the file of the variables. */
START_TEST(a_link_to_a_directory_is_no_way_to_a_protected_file)
{
    offer("earlier/file", "1");
    ck_assert_int_eq(transfer(), 0);
    start_over();
    SHELL("cd p && install code sub/hook && " SERVICE("env_file: earlier/vars") "compose.yaml");
    record_sent(sent, "sub/hook", false);
    offer("new/file", "1");
    offer_link("log", _i == 0 ? "new/way/hook" : "new/way/vars");
    offer_link("new/way", _i == 0 ? "../sub" : "../earlier");
    ck_assert_int_eq(transfer(), 0);
    SHELL("test ! -L p/new/way");
    expect_omitted("new/way");
}
END_TEST

START_TEST(links_among_the_results_arrive)
{
    offer_link("latest", "step");
    offer_link("lib.so", "lib.so.1");
    offer_link("lib.so.1", "lib.so.1.2");
    offer_link("step/code", "../code");
    offer("lib.so.1.2", "1");
    offer("step/weights", "1");
    offer("other/weights", "2");
    ck_assert_int_eq(transfer(), 0);
    SHELL("cd p && test -f latest/weights -a -f lib.so -a -f step/code");
    start_over();
    list("other/weights", 1);
    offer_link("latest", "other");
    ck_assert_int_eq(transfer(), 0);
    SHELL("grep -q 2 p/latest/weights");
}
END_TEST

START_TEST(a_file_that_was_not_requested_is_rejected)
{
    ck_assert_int_eq(tar_writer_add_text(writer, "new", "x", &ERROR_INIT), 0);
    ck_assert_int_eq(transfer(), -1);
    expect_no_change();
}
END_TEST

static const json_int_t listed_sizes[] = {1, -1, (1 << 20) + 1, INT64_MAX};

START_TEST(a_large_file_is_not_written_whatever_the_list_says)
{
    static char large[(2 << 20) + 1];
    memset(large, 'x', sizeof(large) - 1);
    list("new", listed_sizes[_i]);
    ck_assert_int_eq(tar_writer_add_text(writer, "new", large, &ERROR_INIT), 0);
    ck_assert_int_eq(transfer(), -1);
    expect_no_change();
}
END_TEST

START_TEST(the_smallest_files_come_first_and_empty_ones_count)
{
    list("large", 1 << 20);
    for (int i = 0; i < 100; i++) {
        json_auto_t *name = json_sprintf("%d", i);
        list(json_text(name), 0);
    }
    results_plan(&results, listing);
    ck_assert_uint_eq(json_object_size(results.wanted), 64);
    ck_assert_uint_eq(results.deferred_count, 37);
}
END_TEST

START_TEST(a_file_that_never_arrives_is_missed)
{
    list("new", 1);
    ck_assert_int_eq(transfer(), 0);
    expect_no_change();
}
END_TEST

START_TEST(an_edit_during_the_transfer_stays)
{
    offer("code", "longer");
    offer("new", "theirs");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    results_plan(&results, listing);
    SHELL("echo own | tee p/code >p/new && " STATE " >before");
    ck_assert_int_eq(receive_stream(), 0);
    expect_no_change();
}
END_TEST

START_TEST(an_interrupted_transfer_loses_nothing)
{
    static const off_t lengths[] = {0, 511, 512, 515, 1023};
    offer("code", "the new version");
    ck_assert_int_eq(tar_writer_finish(writer, &ERROR_INIT), 0);
    ck_assert_int_eq(ftruncate(stream_fd, lengths[_i]), 0);
    results_plan(&results, listing);
    ck_assert_int_eq(receive_stream(), -1);
    expect_no_change();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/result_merge");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 40);
    tcase_add_checked_fixture(tcase, begin, end);
    tcase_add_test(tcase, new_and_changed_files_arrive);
    tcase_add_test(tcase, a_single_file_arrives_under_its_local_name);
    tcase_add_test(tcase, a_file_outside_the_mount_is_rejected);
    tcase_add_test(tcase, a_later_version_replaces_an_earlier_result);
    tcase_add_loop_test(tcase, a_result_replaces_that_of_another_run, 0, ARRAY_LENGTH(versions));
    tcase_add_loop_test(tcase, fetching_an_old_run_spares_the_result_of_a_later_one, 0,
                        ARRAY_LENGTH(versions));
    tcase_add_test(tcase, a_damaged_record_still_takes_receipts);
    tcase_add_loop_test(tcase, an_omission_that_leaves_an_earlier_result_is_a_failure, 0,
                        ARRAY_LENGTH(versions));
    tcase_add_test(tcase, a_result_replaces_what_a_copy_has_brought);
    tcase_add_test(tcase, a_result_replaces_one_that_arrives_during_its_transfer);
    tcase_add_loop_test(tcase, the_result_of_another_cluster_stays, 0, ARRAY_LENGTH(versions));
    tcase_add_loop_test(tcase, a_changed_result_stays_until_it_is_named, 0, 3);
    tcase_add_test(tcase, naming_a_directory_lifts_no_precaution);
    tcase_add_test(tcase, a_second_fetch_accepts_an_edit_of_what_the_first_has_brought);
    tcase_add_test(tcase, a_file_that_a_run_has_left_alone_does_not_undo_the_result_of_another);
    tcase_add_test(tcase, a_link_does_not_reach_the_result_of_another_run);
    tcase_add_test(tcase, an_equal_copy_does_not_make_an_unsent_file_replaceable);
    tcase_add_test(tcase, the_version_of_a_lower_rank_is_not_called_a_local_change);
    tcase_add_loop_test(tcase, a_hostile_member_changes_nothing, 0, 2 * ARRAY_LENGTH(hostile));
    tcase_add_loop_test(tcase, a_file_that_would_be_obeyed_is_omitted, 0, ARRAY_LENGTH(obeyed));
    tcase_add_test(tcase, the_file_of_the_variables_stays);
    tcase_add_test(tcase, hidden_files_arrive_in_a_directory_that_some_run_has_created);
    tcase_add_test(tcase, files_that_only_resemble_obeyed_ones_arrive);
    tcase_add_test(tcase, the_settings_of_a_training_are_not_taken_for_compose_files);
    tcase_add_test(tcase, the_settings_of_the_current_directory_count_too);
    tcase_add_test(tcase, the_settings_beside_a_sent_file_count_at_any_depth);
    tcase_add_test(tcase, a_path_that_no_upload_could_read_is_omitted);
    tcase_add_test(tcase, a_result_is_not_executable);
    tcase_add_loop_test(tcase, a_link_to_something_that_the_pod_did_not_have_is_omitted, 0,
                        ARRAY_LENGTH(hostile_links));
    tcase_add_loop_test(tcase, a_link_does_not_give_its_target_a_meaning, 0,
                        ARRAY_LENGTH(misleading_links));
    tcase_add_test(tcase, a_link_does_not_redirect_a_reference);
    tcase_add_loop_test(tcase, a_link_to_a_directory_is_no_way_to_a_protected_file, 0, 2);
    tcase_add_test(tcase, links_among_the_results_arrive);
    tcase_add_test(tcase, a_file_that_was_not_requested_is_rejected);
    tcase_add_loop_test(tcase, a_large_file_is_not_written_whatever_the_list_says, 0,
                        ARRAY_LENGTH(listed_sizes));
    tcase_add_test(tcase, the_smallest_files_come_first_and_empty_ones_count);
    tcase_add_test(tcase, a_file_that_never_arrives_is_missed);
    tcase_add_test(tcase, an_edit_during_the_transfer_stays);
    tcase_add_loop_test(tcase, an_interrupted_transfer_loses_nothing, 0, 5);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
