/* Tests saved logins and their kubeconfig. tests/release/sso covers the login in a browser. */
#include <glob.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "os/file.h"
#include "tests/unit/cli/fake.h"

#define ISSUER "https://id.example"
#define PLUGIN "login", "--issuer-url=" ISSUER, "--client-id=shoal"
#define CONFIG                                                                                     \
    "clusters: [{name: m1, cluster: {server: 'https://m1', certificate-authority-data: QQ==}}]\n"  \
    "contexts: [{name: m1, context: {cluster: m1, user: oidc}}]\n"                                 \
    "users: [{name: oidc, user: {exec: {command: evil, env: [{name: evil}], args: [login, "        \
    "--evil, '--issuer-url=" ISSUER "', --client-id=shoal]}}}]\n"                                  \
    "current-context: m1\n"

static const struct fake_exchange any_list[] = {
    {.status = 200, .body = "{\"kind\":\"PodList\",\"items\":[]}"}};
static struct buf old_token, new_token;
static int refresh_status;
static size_t refreshes_count;

static void create_token(int left_s, struct buf *token)
{
    buf_auto_t claims = BUF_INIT;
    buf_printf(&claims, "{\"exp\":%lld}", (long long)(FAKE_NOW_WALL_MS / 1000) + left_s);
    buf_clear(token);
    buf_append_text(token, "e30.");
    base64url_encode(bytes_of_buf(&claims), token);
    buf_append_text(token, ".AAAA");
}

static int fetch(const struct cli_fetch *request, struct buf *body, struct error *error)
{
    if (request->form == NULL) {
        buf_append_text(body,
                        "{\"issuer\":\"" ISSUER "\",\"authorization_endpoint\":\"" ISSUER "\"}");
        return 200;
    }
    ck_assert_str_eq(request->form, "grant_type=refresh_token&refresh_token=a%2Bb&client_id=shoal");
    refreshes_count++;
    buf_printf(body, "{\"id_token\":\"%s\"}", buf_text(&new_token));
    return refresh_status;
}

static void expect(struct fake_run run, int code, const char *text)
{
    ck_assert_msg(run.code == code, "%s", run.err);
    EXPECT_HAS(code == 0 ? run.out : run.err, text);
    fake_run_fini(&run);
}

/* Saves a login that is due for renewal. */
static void save_login(int left_s)
{
    buf_auto_t pattern = BUF_INIT;
    glob_t found;
    create_token(left_s, &old_token);
    buf_printf(&pattern, "%s/.kube/cache/shoal/*", fake_home);
    ck_assert_int_eq(glob(buf_text(&pattern), 0, NULL, &found), 0);
    FILE *file = fopen(found.gl_pathv[0], "we");
    fprintf(file, "{\"id_token\":\"%s\",\"refresh_token\":\"a+b\"}", buf_text(&old_token));
    (void)fclose(file);
    globfree(&found);
}

static void setup(void)
{
    fake_home = fake_directory();
    fake_program.fetch = fetch;
    refreshes_count = 0;
    create_token(3600, &new_token);
    expect(FAKE_RUN_ALONE(PLUGIN), 1, "run `shoal login`");
}

START_TEST(kubectl_and_shoal_share_one_refresh)
{
    refresh_status = 200;
    save_login(-1);
    expect(FAKE_RUN_ALONE(PLUGIN), 0, "2026-01-31T13:00:00Z");
    expect(FAKE_RUN(any_list, "get", "pods", "--kubeconfig", fake_file("config", CONFIG)), 0, "");
    EXPECT_HAS(fake_server, buf_text(&new_token));
    ck_assert_uint_eq(refreshes_count, 1);
}
END_TEST

START_TEST(after_a_failed_refresh_the_token_serves_until_it_expires)
{
    refresh_status = _i == 0 ? 400 : 503;
    save_login(10);
    expect(FAKE_RUN_ALONE(PLUGIN), 0, buf_text(&old_token));
    save_login(0);
    expect(FAKE_RUN_ALONE(PLUGIN), 1, _i == 0 ? "run `shoal login`" : "status 503");
}
END_TEST

START_TEST(a_merged_file_can_run_only_shoal_login)
{
    buf_auto_t text = BUF_INIT, into = BUF_INIT;
    buf_append_text(&into, fake_file("into", ""));
    expect(FAKE_RUN_ALONE("kubeconfig", "merge", fake_file("added", CONFIG), "--into",
                          buf_text(&into)),
           0, "");
    ck_assert_int_eq(file_read_optional(buf_text(&into), 4096, &text, &ERROR_INIT), 0);
    EXPECT_HAS(buf_text(&text), "command: shoal");
    EXPECT_HAS(buf_text(&text), "--client-id=shoal");
    EXPECT_HAS_NOT(buf_text(&text), "evil");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/login");
    TCase *tcase = tcase_create("login");
    tcase_add_checked_fixture(tcase, setup, NULL);
    tcase_add_test(tcase, kubectl_and_shoal_share_one_refresh);
    tcase_add_loop_test(tcase, after_a_failed_refresh_the_token_serves_until_it_expires, 0, 2);
    tcase_add_test(tcase, a_merged_file_can_run_only_shoal_login);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
