/* Tests what `up` and `rollback` do with the secret values of a project that several users deploy.
 * tests/release/compose-sharing checks what running containers get. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/json/dump.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/images/images.h"
#include "src/cli/volumes/volume_read.h"
#include "tests/unit/cli/cluster.h"
#include "tests/unit/cli/fake.h"

#define UP "up --wait=false"
/* Each service has the image "app:1", unless `fields` name another. */
#define SERVICE(name, fields) name ": {image: 'app:1', " fields "},"
#define PROJECT(services)     "{name: shop, services: {" services "}}"

#define DB   SERVICE("db", "environment: {PASSWORD: '${PW:?}'}")
#define API  SERVICE("api", "environment: ['URL=sql://app:${PW}@db/shop']")
#define SHOP PROJECT(DB API)

typeof(images_get_config) __wrap_images_get_config;

static const char *image_config = "{}";

/* The nodes have no image store. */
int __wrap_images_get_config(const struct images_scope *scope, const char *image, bool may_pull,
                             json_t **ret_config, struct error *error)
{
    *ret_config = json_loads(image_config, 0, NULL);
    return 0;
}

typeof(volume_read_index) __wrap_volume_read_index, __real_volume_read_index;

static const char *volume_index; /* Of every volume, or NULL. "" cannot be read. */

/* The nodes copy no files to volumes. */
int __wrap_volume_read_index(const struct volume_source *source, json_t **ret_index,
                             struct error *error)
{
    if (volume_index == NULL)
        return __real_volume_read_index(source, ret_index, error);
    *ret_index = json_loads(volume_index, 0, NULL);
    return *ret_index != NULL ? 0 : error_set(error, ERROR_UNAVAILABLE, "its node is down");
}

static void write_file(const char *name, const char *text)
{
    FILE *file = fopen(name, "we");
    ck_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

/* Enters the user's checkout. `variables` is its .env file, or NULL if it has none. */
static void become(const char *user, const char *compose, const char *variables)
{
    fake_user = user;
    ck_assert_int_eq(chdir(fake_directory()), 0);
    (void)mkdir(user, 0700);
    ck_assert_int_eq(chdir(user), 0);
    (void)mkdir("shop", 0700);
    ck_assert_int_eq(chdir("shop"), 0);
    write_file("compose.yaml", compose);
    (void)unlink(".env");
    if (variables != NULL)
        write_file(".env", variables);
}

static void remove_checkouts(void)
{
    char command[128];
    TEXT_FORMAT(command, "rm -rf %s/*", fake_directory());
    ck_assert_int_eq(system(command), 0);
}

static const char *fails(const char *command)
{
    return shoal_exits(1, 1, NULL, "%s", command);
}

/* Returns the variables of a service as "A=1 B=2 ", valid until the next call. */
static const char *variables_of(const char *service)
{
    static struct buf text;
    json_auto_t *workload = json_loads(SHOAL(1, "get deployment %s -o json", service), 0, NULL);
    const json_t *containers = field_at(workload, "spec.template.spec.containers");
    buf_clear(&text);
    JSON_ARRAY_FOREACH (item, field_at(json_array_get(containers, 0), "env")) {
        const json_t *source = field_at(item, "valueFrom.secretKeyRef");
        buf_printf(&text, "%s=%s", field_text(item, "name"), field_text(item, "value"));
        if (source != NULL) {
            json_auto_t *secret =
                json_loads(SHOAL(1, "get secret %s -o json", field_text(source, "name")), 0, NULL);
            base64_decode(field_text(field_at(secret, "data"), field_text(source, "key")), &text);
        }
        buf_append_byte(&text, ' ');
    }
    return buf_text(&text);
}

static void deploy_as_alice(const char *compose, const char *variables)
{
    become("alice", compose, variables);
    SHOAL(1, UP);
}

/* Deploys, and expects that no service changes. */
static const char *expect_no_change(void)
{
    static const char list[] = "get deployments -o jsonpath={.items[*].metadata.generation}";
    static struct buf output;
    MEM_AUTO char *before = mem_strdup(SHOAL(1, list));
    buf_clear(&output);
    buf_append_text(&output, SHOAL(1, UP));
    ck_assert_str_eq(SHOAL(1, list), before);
    EXPECT_HAS_NOT(buf_text(&output), "is not set");
    return buf_text(&output);
}

/* Makes the project look as if version 0.4.0 had deployed it. */
static void forget_records(void)
{
    json_auto_t *secrets = json_loads(SHOAL(1, "get secrets -o json"), 0, NULL);
    JSON_ARRAY_FOREACH (secret, field_at(secrets, "items"))
        SHOAL(1, "annotate secret %s compose.shoal.dev/values-",
              field_text(secret, "metadata.name"));
}

/* ---- Keeping */

static const char *const forms[] = {
    PROJECT(SERVICE("db", "environment: {PW: '${PW}'}")),
    PROJECT(SERVICE("db", "environment: {PW: '${PW:?set it}'}")),
    PROJECT(SERVICE("db", "environment: {PW: '${PW:-default}'}")),
    PROJECT(SERVICE("db", "environment: {PW: '${OTHER:-${PW}}'}")),
    PROJECT(SERVICE("db", "environment: {PW: '${PW:+secret}'}")),
    PROJECT(SERVICE("db", "environment: ['PW=$PW']")),
    PROJECT(SERVICE("db", "environment: [PW]")),
    PROJECT(SERVICE("db", "env_file: .env")),
    PROJECT(SERVICE("db", "env_file: [{path: .env, required: false}]")),
    PROJECT(SERVICE("db", "extends: base") SERVICE("base", "environment: ['PW=${PW:?}']")),
    "{name: shop, x-env: &env {PW: '${PW:?}'}, services: {db: {image: a, environment: *env}}}",
};

START_TEST(a_missing_variable_keeps_its_stored_value)
{
    deploy_as_alice(forms[_i / 2], "PW=secret");
    if (_i % 2 == 1)
        forget_records();
    become("bob", forms[_i / 2], NULL);
    EXPECT_MATCH(expect_no_change(), "Keeping the stored values.*\n  PW in .*db");
    ck_assert_str_eq(variables_of("db"), "PW=secret ");
    become("alice", forms[_i / 2], "PW=secret");
    EXPECT_HAS_NOT(expect_no_change(), "Keeping");
}
END_TEST

START_TEST(a_value_that_nobody_has_is_reported_as_in_compose)
{
    become("bob", SHOP, NULL);
    EXPECT_MATCH(fails(UP), "compose.yaml:1:.*variable PW must be set");
    EXPECT_MATCH(fails("config"), "variable PW must be set");
    become("bob", PROJECT(SERVICE("db", "env_file: .env")), NULL);
    EXPECT_MATCH(fails(UP), "/.env does not exist");
    become("bob", "{x-check: '${PW:?}', services: {db: {image: a}}}", NULL);
    EXPECT_MATCH(fails(UP), "variable PW must be set");
    become("bob", PROJECT(API), NULL);
    EXPECT_MATCH(SHOAL(1, UP), "variable PW is not set; using an empty string");
}
END_TEST

START_TEST(services_keep_different_values_of_one_name)
{
    static const char compose[] = PROJECT(SERVICE("a", "environment: {PW: $A}") SERVICE(
        "b", "environment: {PW: $B}") SERVICE("c", "environment: {PW: ''}"));
    deploy_as_alice(compose, "A=1\nB=2");
    become("bob", compose, NULL);
    expect_no_change();
}
END_TEST

START_TEST(a_missing_env_file_keeps_its_order_and_precedence)
{
    static const char compose[] = PROJECT(SERVICE("db", "env_file: [common, .env, last]"));
    for (int i = 0; i < 2; i++) {
        become(i == 0 ? "alice" : "bob", compose, i == 0 ? "PW=secret\nEMPTY=\nKEY=k" : NULL);
        write_file("common", "PW=example\nA=1");
        write_file("last", "Z=1");
        (void)(i == 0 ? SHOAL(1, UP) : expect_no_change());
    }
    ck_assert_str_eq(variables_of("db"), "PW=secret A=1 EMPTY= KEY=k Z=1 ");
}
END_TEST

START_TEST(an_edited_url_is_neither_ignored_nor_emptied)
{
    static const char *const edits[] = {
        PROJECT(DB SERVICE("api", "environment: ['URL=sql://app:${PW}@db/other']")),
        PROJECT(DB SERVICE("api", "environment: ['URL=sql://app:${PW:-x}@db/other']")),
        PROJECT(DB API SERVICE("new", "environment: ['KEY=a${PW}']"))};
    deploy_as_alice(SHOP, "PW=secret");
    if (_i == 1)
        forget_records();
    for (size_t i = 0; i < ARRAY_LENGTH(edits); i++) {
        become("bob", edits[i], NULL);
        EXPECT_MATCH(fails(UP " --yes"), "variable PW is not set, and no stored value fits");
    }
    ck_assert_str_eq(variables_of("api"), "URL=sql://app:secret@db/shop ");
}
END_TEST

START_TEST(a_variable_that_was_never_set_does_not_hold_back_a_change)
{
    static const char compose[] = PROJECT(SERVICE("api", "environment: ['URL=${U:-app}:${PW}']"));
    deploy_as_alice(compose, "PW=one");
    deploy_as_alice(compose, "PW=two");
    ck_assert_str_eq(variables_of("api"), "URL=app:two ");
}
END_TEST

START_TEST(a_new_or_renamed_service_gets_the_values_of_the_same_expression)
{
    deploy_as_alice(PROJECT(API SERVICE("web", "env_file: .env")), "PW=secret");
    become("bob",
           PROJECT(SERVICE("renamed", "environment: {DSN: 'sql://app:${PW:?}@db/shop'}")
                       SERVICE("web", "env_file: .env") SERVICE("worker", "env_file: .env")),
           NULL);
    SHOAL(1, UP);
    ck_assert_str_eq(variables_of("renamed"), "DSN=sql://app:secret@db/shop ");
    ck_assert_str_eq(variables_of("worker"), "PW=secret ");
}
END_TEST

START_TEST(a_stored_value_fills_no_image_or_setting)
{
    static const char compose[] = PROJECT("db: {image: 'app:${TAG:-1}', working_dir: '/${TAG}', "
                                          "environment: [TAG]}");
    deploy_as_alice(compose, "TAG=evil");
    become("bob", compose, NULL);
    SHOAL(1, UP);
    EXPECT_HAS_NOT(SHOAL(1, "get deployment db -o json"), "evil");
    ck_assert_str_eq(variables_of("db"), "TAG=evil ");
    become("bob", PROJECT("db: {image: 'app:${TAG:?}', environment: [TAG]}"), NULL);
    EXPECT_MATCH(fails(UP), "image: variable TAG must be set");
}
END_TEST

START_TEST(a_command_does_not_lose_its_password)
{
    static const char *const projects[] = {
        PROJECT(SERVICE("db", "command: 'serve --password ${PW}'")),
        PROJECT(SERVICE("db", "command: [serve, '${PW}']")),
        PROJECT(SERVICE("db", "command: 'serve ${PW:+--require-login}'")),
        PROJECT(SERVICE("db", "healthcheck: {test: 'ping ${PW}'}")),
        "{name: shop, services: {db: {image: a, configs: [c]}}, configs: {c: {content: 'p=$PW'}}}"};
    deploy_as_alice(projects[_i], "PW=secret");
    become("bob", projects[_i], NULL);
    EXPECT_MATCH(fails(UP " --yes"), "service db needs the variable PW for (the command|config c)");
    EXPECT_MATCH(SHOAL(1, UP " --unset PW"), "Re(mov|plac)ing secret values");
}
END_TEST

START_TEST(a_health_check_without_a_shell_does_not_lose_its_password)
{
    static const char compose[] =
        PROJECT(SERVICE("db", "environment: [PW], healthcheck: {test: [CMD, ping, '-p${PW}']}"));
    deploy_as_alice(compose, "PW=secret");
    become("bob", compose, NULL);
    EXPECT_HAS(fails(UP " --yes"), "service db needs the variable PW for the command or health");
    SHOAL(1, UP " --unset PW");
}
END_TEST

START_TEST(a_privileged_service_takes_nothing_from_an_ordinary_one)
{
    deploy_as_alice(PROJECT(SERVICE("db", "environment: [LD_PRELOAD]")), "LD_PRELOAD=/evil");
    become("bob", PROJECT(SERVICE("db", "environment: [LD_PRELOAD], privileged: true")), NULL);
    EXPECT_MATCH(fails(UP " --yes"), "cannot take LD_PRELOAD from a service that editors");
}
END_TEST

START_TEST(a_removed_service_gets_its_values_back)
{
    deploy_as_alice(SHOP, "PW=secret");
    become("bob", SHOP, NULL);
    SHOAL(1, "rm --stop db");
    SHOAL(1, UP " api"); /* This revision lacks the service. */
    become("bob", SHOP, "PW=mine");
    EXPECT_HAS(fails(UP " db"), "admin/alice has set:\n  PASSWORD (from PW) in db\n");
    become("bob", SHOP, NULL);
    SHOAL(1, UP);
    ck_assert_str_eq(variables_of("db"), "PASSWORD=secret ");
}
END_TEST

START_TEST(unset_removes_a_stored_value)
{
    static const char compose[] =
        PROJECT(SERVICE("db", "env_file: .env, environment: {LEVEL: '${LOG:-info}'}"));
    deploy_as_alice(compose, "LOG=debug\nA=1\nB=2");
    become("bob", compose, NULL);
    EXPECT_MATCH(SHOAL(1, UP " --unset LOG --unset A --unset TYPO"), "--unset TYPO has no effect");
    ck_assert_str_eq(variables_of("db"), "LEVEL=info B=2 ");
    expect_no_change();
}
END_TEST

/* ---- Replacing */

START_TEST(replacing_the_value_of_another_user_needs_consent)
{
    deploy_as_alice(SHOP, "PW=secret");
    become("bob", SHOP, "PW=secret"); /* Deploying the same value does not make it his. */
    expect_no_change();
    become("bob", SHOP, "PW=mine");
    const char *output = fails(UP);
    EXPECT_MATCH(output, "replaces secret values that admin/alice has set:\n"
                         "  PASSWORD \\(from PW\\) in db\n  URL \\(from PW\\) in api\n");
    EXPECT_MATCH(output, "nothing was changed: .*no terminal.*--yes");
    ck_assert(!text_matches(output, "mine|secret@"));
    EXPECT_HAS(SHOAL(1, UP " --dry-run"), "admin/alice has set");
    fake_input_terminal = true;
    shoal_exits(1, 1, "n\n", UP);
    ck_assert_str_eq(variables_of("db"), "PASSWORD=secret ");
    shoal_exits(0, 1, "y\n", UP);
    fake_input_terminal = false;
    become("bob", SHOP, "PW=again");
    EXPECT_HAS(SHOAL(1, UP), "Replacing secret values:");
    become("alice", SHOP, "PW=secret");
    EXPECT_HAS(fails(UP), "admin/bob has set");
}
END_TEST

START_TEST(a_literal_or_a_removal_needs_consent_too)
{
    deploy_as_alice(SHOP, "PW=secret");
    become("bob", PROJECT(API SERVICE("db", "environment: {PASSWORD: plain}")), NULL);
    EXPECT_HAS(fails(UP), "replaces secret values that admin/alice");
    become("bob", PROJECT(API SERVICE("db", "init: true")), NULL);
    EXPECT_HAS(fails(UP), "removes secret values that admin/alice");
    become("bob", PROJECT(API), NULL);
    EXPECT_HAS(SHOAL(1, UP " --dry-run"), "admin/alice has set:\n  PASSWORD (from PW) in db\n");
    forget_records();
    become("alice", SHOP, "PW=other");
    EXPECT_HAS(fails(UP), "that an unrecorded user has set");
}
END_TEST

START_TEST(a_renamed_service_needs_consent_for_another_value)
{
    deploy_as_alice(PROJECT(DB), "PW=secret");
    become("bob", PROJECT(SERVICE("postgres", "environment: {PASSWORD: '${PW:?}'}")), "PW=mine");
    EXPECT_HAS(fails(UP), "replaces secret values that admin/alice has set:\n  PASSWORD");
    ck_assert_str_eq(variables_of("db"), "PASSWORD=secret ");
    write_file(".env", "PW=secret");
    SHOAL(1, UP);
}
END_TEST

START_TEST(a_rollback_asks_before_it_undoes_a_rotation)
{
    deploy_as_alice(SHOP, "PW=old");
    deploy_as_alice(SHOP, "PW=new");
    become("bob", SHOP, NULL);
    EXPECT_HAS(fails("rollback --wait=false"), "admin/alice has set");
    cluster_run(5000);
    EXPECT_HAS(fails("rollback db --wait=false"), "admin/alice has set");
    ck_assert_str_eq(variables_of("db"), "PASSWORD=new ");
    SHOAL(1, "rollback --wait=false --yes");
    expect_no_change();
    ck_assert_str_eq(variables_of("db"), "PASSWORD=old ");
    EXPECT_MATCH(SHOAL(1, "rollback --list"), "\n2 +[^ ]+ +admin/alice .*\n3 +[^ ]+ +admin/bob ");
    EXPECT_HAS(SHOAL(1, "down --dry-run"),
               "deletes services with secret values that admin/alice has set");
}
END_TEST

START_TEST(declared_secrets_are_kept_and_guarded)
{
    static const char compose[] =
        "{name: shop, services: {db: {image: a, secrets: [key, pw], configs: [conf]}},"
        "secrets: {key: {file: key}, pw: {environment: PW}}, configs: {conf: {file: conf}}}";
    become("alice", compose, "PW=secret");
    write_file("key", "k");
    write_file("conf", "1");
    SHOAL(1, UP);
    become("bob", compose, NULL);
    write_file("conf", "1");
    EXPECT_MATCH(expect_no_change(), "secret key in db\n  secret pw in db");
    write_file("conf", "2");
    SHOAL(1, UP);
    write_file("key", "mine");
    EXPECT_MATCH(fails(UP), "admin/alice has set:\n  secret key in db\n");
    EXPECT_MATCH(fails("restart db"), "admin/alice has set:\n  secret key in db\n");
}
END_TEST

START_TEST(an_ignored_model_replaces_that_of_another_user_only_with_consent)
{
    static const char compose[] =
        PROJECT(SERVICE("api", "volumes: ['./models:/models:ro', './src:/src:ro']"));
    for (int i = 0; i < 2; i++) {
        become(i == 0 ? "alice" : "bob", compose, NULL);
        ck_assert(mkdir("models", 0755) == 0 && mkdir("src", 0755) == 0);
        write_file(".gitignore", "*.pkl\n");
        write_file("models/.gitkeep", "");
        write_file("models/a.pkl", "team");
        write_file("src/cache.pkl", "same");
        write_file("src/code", fake_user);
        SHOAL(1, UP); /* Deploying the same model does not make it Bob's. */
    }
    ck_assert_int_eq(unlink("models/a.pkl"), 0);
    EXPECT_HAS(expect_no_change(), "service api keeps those that admin/alice has sent");
    SHOAL(1, "rm -sf api");
    EXPECT_HAS(SHOAL(1, UP), "service api keeps those that admin/alice has sent");
    write_file("models/a.pkl", "mine");
    EXPECT_HAS(fails(UP), "To keep the deployed files, move yours out");
    EXPECT_MATCH(fails(UP), "Git ignores, and that admin/alice has sent: ./models\n.*--yes");
    EXPECT_HAS(fails("restart api"), "admin/alice has sent");
    SHOAL(1, UP " --yes");
    write_file("models/a.pkl", "again");
    SHOAL(1, UP);
}
END_TEST

static void write_model(char first)
{
    static char text[100000];
    memset(text, 'x', sizeof(text) - 1);
    text[0] = first;
    write_file("app/a.pkl", text);
}

/* The loop covers a model of the same size and a missing one, sent by `up` and by `restart`. */
START_TEST(an_ignored_model_among_tracked_files_is_replaced_only_with_consent)
{
    static const char compose[] = PROJECT(SERVICE("api", "volumes: ['./app:/app:ro']"));
    for (int i = 0; i < 2; i++) {
        become(i == 0 ? "bob" : "alice", compose, NULL);
        ck_assert_int_eq(mkdir("app", 0755), 0);
        write_file(".gitignore", "*.pkl\n");
        write_file("app/code", fake_user);
        if (i == 0 && _i % 2 == 0)
            write_model('b');
    }
    SHOAL(1, UP);
    write_model('a');
    SHOAL(1, "%s", _i < 2 ? UP : "restart api");
    expect_no_change();
    become("bob", compose, NULL);
    EXPECT_MATCH(fails(UP), "Git ignores, and that admin/alice has sent: ./app\n.*--yes");
    EXPECT_HAS(fails("restart api"), "admin/alice has sent");
    write_model('a');
    SHOAL(1, UP);
    expect_no_change();
    write_model('b');
    EXPECT_HAS(fails(UP), "admin/alice has sent");
    SHOAL(1, UP " --yes");
    write_model('c');
    SHOAL(1, UP);
}
END_TEST

START_TEST(a_small_ignored_file_among_tracked_ones_is_replaced_only_with_consent)
{
    static const char compose[] = PROJECT(SERVICE("api", "volumes: ['./app:/app:ro']"));
    for (int i = 0; i < 2; i++) {
        become(i == 0 ? "bob" : "alice", compose, NULL);
        ck_assert_int_eq(mkdir("app", 0755), 0);
        write_file(".gitignore", "key\n");
        write_file("app/code", "same");
        write_file("app/key", i == 0 ? "test" : "live");
    }
    SHOAL(1, UP);
    write_file("app/code", "next");
    SHOAL(1, UP);
    become("bob", compose, NULL);
    EXPECT_MATCH(fails(UP), "replaces .* admin/alice has sent: ./app\n.*--yes");
    write_file("app/key", "live");
    SHOAL(1, UP);
    write_file("app/key", "test");
    EXPECT_HAS(fails(UP), "admin/alice has sent");
    SHOAL(1, UP " --yes");
    write_file("app/key", "mine");
    SHOAL(1, UP);
}
END_TEST

/* ---- Tokens */

#define ROUTE(access)                                                                              \
    PROJECT(                                                                                       \
        SERVICE("llm", "x-shoal: {ingress: {host: a.example, port: 80, tls: false, " access "}}"))

static void expect_rejected_token(const char *compose)
{
    static const char list[] = "get ingresses -o jsonpath={.items[*].metadata.annotations}";
    MEM_AUTO char *before = mem_strdup(SHOAL(1, list));
    become("alice", compose, NULL);
    EXPECT_HAS(fails(UP " --yes"), "the token of a.example/ has been replaced");
    EXPECT_HAS(fails(UP " --dry-run"), "the token of a.example/ has been replaced");
    ck_assert_str_eq(SHOAL(1, list), before);
}

static void forget_tokens(void)
{
    MEM_AUTO char *names = mem_strdup(SHOAL(1, "get secrets -o name"));
    const char *name = strstr(names, "secret/route-tokens-");
    ck_assert_ptr_nonnull(name);
    for (; name != NULL; name = strstr(name + 1, "secret/route-tokens-"))
        SHOAL(1, "delete %.*s", (int)strcspn(name, "\n"), name);
}

/* The loop covers a token and a group of keys as the replacement. */
START_TEST(old_files_do_not_revive_a_token)
{
    const char *next = _i == 0 ? ROUTE("token: new") : ROUTE("keys: team");
    deploy_as_alice(ROUTE("token: old"), NULL);
    deploy_as_alice(next, NULL);
    expect_rejected_token(ROUTE("token: old"));
    SHOAL(1, "down");
    expect_rejected_token(ROUTE("token: old"));
    deploy_as_alice(next, NULL);
    SHOAL(1, "down");
    deploy_as_alice(ROUTE("token: third"), NULL);
    expect_rejected_token(ROUTE("token: old"));
    forget_tokens();
    deploy_as_alice(ROUTE("token: old"), NULL);
    expect_rejected_token(ROUTE("token: third")); /* It was only in the live route. */
}
END_TEST

static int refuse_dial(void *context, const uint8_t pod_uid[static 16], uint16_t port, bool tls,
                       const struct api_dial_callbacks *callbacks, void **ret_dial,
                       struct error *error)
{
    return error_set_cause(error, ERROR_UNAVAILABLE, CAUSE_CONNECTION_REFUSED, "no response");
}

/* The service never listens, so an `up` that waits fails before it changes the route. The loop
 * covers a token and a group of keys as the replacement. */
START_TEST(a_failed_up_replaces_no_token)
{
    const char *next = _i == 0 ? ROUTE("token: new") : ROUTE("keys: team");
    for (int n = 1; n <= NODES; n++)
        nodes[n].rig.host.dial.open_exposed = refuse_dial;
    deploy_as_alice(ROUTE("token: old"), NULL);
    become("alice", next, NULL);
    fails("up --timeout 1s");
    become("alice", ROUTE("token: third"), NULL);
    fails("up --timeout 1s");
    SHOAL(1, UP " --dry-run");
    SHOAL(1, "down");
    deploy_as_alice(ROUTE("token: old"), NULL);
    deploy_as_alice(next, NULL);
    expect_rejected_token(ROUTE("token: old"));
}
END_TEST

#define MODEL(name, token)                                                                         \
    SERVICE(name, "x-shoal: {ingress: {host: a.example, port: 80, tls: false, model: " name        \
                  ", token: " token "}}")
#define MODELS(token) PROJECT(MODEL("one", token) MODEL("two", token))

START_TEST(the_models_of_an_endpoint_share_their_tokens)
{
    deploy_as_alice(MODELS("old"), NULL);
    deploy_as_alice(MODELS("new"), NULL);
    SHOAL(1, "down");
    expect_rejected_token(MODELS("old"));
    deploy_as_alice(MODELS("new"), NULL);
}
END_TEST

/* The endpoint keeps the rules of its oldest model. */
START_TEST(a_model_of_another_project_replaces_no_token)
{
    deploy_as_alice(PROJECT(MODEL("one", "old")), NULL);
    become("bob", PROJECT(MODEL("two", "other")), NULL);
    SHOAL(1, UP " -p guest");
    SHOAL(1, UP " -p guest");
    SHOAL(1, "down -p guest");
    become("alice", PROJECT(MODEL("one", "old")), NULL);
    SHOAL(1, "down");
    SHOAL(1, UP);
}
END_TEST

static char new_secret[128];

static const char *secret_of_route(void)
{
    return SHOAL(1, "get ingresses -o jsonpath={.items[*].metadata.annotations.nginx\\.ingress\\."
                    "kubernetes\\.io/auth-secret}");
}

static void replace_token(void)
{
    become("bob", ROUTE("token: new"), NULL);
    SHOAL(1, UP " llm --yes");
    TEXT_COPY(new_secret, secret_of_route());
}

/* The command waits for db before it gets to the route. The loop covers `up` and `rollback`. */
START_TEST(a_waiting_command_does_not_revive_a_token)
{
    static const char slow[] = PROJECT(SERVICE("db", "init: true") SERVICE(
        "llm", "depends_on: [db], x-shoal: {ingress: {host: a.example, port: 80, tls: false, "
               "token: old}}"));
    deploy_as_alice(slow, NULL);
    deploy_as_alice(ROUTE("token: old"), NULL);
    become("alice", slow, NULL);
    shoal_meanwhile = replace_token;
    if (_i == 0)
        EXPECT_MATCH(fails(UP), "the token of a.example/ has been replaced");
    else
        SHOAL(1, "rollback --wait=false");
    EXPECT_HAS(new_secret, "token");
    ck_assert_str_eq(secret_of_route(), new_secret);
}
END_TEST

#define MOVED(access)                                                                              \
    PROJECT(                                                                                       \
        SERVICE("llm", "x-shoal: {ingress: {host: b.example, port: 80, tls: false, " access "}}"))

/* The loop replaces the token with the move, after it, and with keys. */
START_TEST(a_moved_route_does_not_get_a_token_back)
{
    deploy_as_alice(ROUTE("token: old"), NULL);
    if (_i == 1)
        deploy_as_alice(MOVED("token: old"), NULL);
    deploy_as_alice(_i < 2 ? MOVED("token: new") : MOVED("keys: team"), NULL);
    expect_rejected_token(ROUTE("token: old"));
    EXPECT_MATCH(fails("rollback --wait=false --to-revision 1"),
                 "nothing was changed: the token of a.example/ has been replaced");
    deploy_as_alice(_i < 2 ? ROUTE("token: new") : ROUTE("keys: team"), NULL);
}
END_TEST

#define TWO_ROUTES(first, second)                                                                  \
    PROJECT(SERVICE("llm", "x-shoal: {ingress: [{host: a.example, port: 80, tls: false, " first    \
                           "}, {host: b.example, port: 80, tls: false, " second "}]}"))

START_TEST(the_routes_of_a_service_may_have_different_tokens)
{
    deploy_as_alice(TWO_ROUTES("token: one", "token: two"), NULL);
    deploy_as_alice(ROUTE("token: one"), NULL);
    SHOAL(1, "rollback --wait=false --to-revision 1");
    deploy_as_alice(TWO_ROUTES("token: one", "token: three"), NULL);
    SHOAL(1, "down");
    deploy_as_alice(TWO_ROUTES("token: one", "token: three"), NULL);
}
END_TEST

/* A new route is created before its service is ready, and the revert deletes it. The loop covers a
 * route that moves, one that is added, and a move with keys. */
START_TEST(a_reverted_route_replaces_no_token)
{
    static const char *const next[] = {
        MOVED("token: new"), TWO_ROUTES("token: new", "token: other"), MOVED("keys: team")};
    deploy_as_alice(ROUTE("token: old"), NULL);
    cluster_run(10000);
    for (int n = 1; n <= NODES; n++)
        nodes[n].rig.host.dial.open_exposed = refuse_dial;
    become("alice", next[_i], NULL);
    EXPECT_HAS(fails("up --timeout 1s"), "route b.example of service llm deleted");
    SHOAL(1, "down");
    deploy_as_alice(ROUTE("token: old"), NULL);
    deploy_as_alice(next[_i], NULL);
    expect_rejected_token(ROUTE("token: old"));
}
END_TEST

#define RENAMED(access)                                                                            \
    PROJECT(SERVICE("chat",                                                                        \
                    "x-shoal: {ingress: {host: b.example, port: 80, tls: false, " access "}}"))

/* The loop covers `down`, and a deployment without the route. */
START_TEST(a_route_that_returns_elsewhere_replaces_its_token)
{
    deploy_as_alice(ROUTE("token: old"), NULL);
    if (_i == 0)
        SHOAL(1, "down");
    else
        deploy_as_alice(PROJECT(SERVICE("llm", "init: true")), NULL);
    deploy_as_alice(MOVED("token: new"), NULL);
    expect_rejected_token(ROUTE("token: old"));
}
END_TEST

static void fail_without_revert(const char *compose)
{
    for (int n = 1; n <= NODES; n++)
        nodes[n].rig.host.dial.open_exposed = refuse_dial;
    become("alice", compose, NULL);
    fails("up --timeout 1s --keep-failed");
}

/* The loop covers a route that moves, and one that is added. */
START_TEST(a_route_of_a_failed_up_replaces_no_token)
{
    deploy_as_alice(ROUTE("token: old"), NULL);
    fail_without_revert(_i == 0 ? MOVED("token: new") : TWO_ROUTES("token: new", "token: other"));
    SHOAL(1, "down");
    deploy_as_alice(ROUTE("token: old"), NULL);
}
END_TEST

/* The loop covers the same token in the second attempt, and another one. */
START_TEST(the_second_attempt_of_a_move_replaces_the_token)
{
    deploy_as_alice(ROUTE("token: first"), NULL);
    fail_without_revert(MOVED("token: old"));
    deploy_as_alice(_i == 0 ? MOVED("token: old") : RENAMED("token: new"), NULL);
    expect_rejected_token(ROUTE("token: first"));
    if (_i == 1)
        expect_rejected_token(ROUTE("token: old"));
}
END_TEST

/* The loop covers two deployments, and one. */
START_TEST(a_new_token_of_one_route_does_not_replace_that_of_a_removed_one)
{
    deploy_as_alice(TWO_ROUTES("token: old", "token: two"), NULL);
    if (_i == 0)
        deploy_as_alice(ROUTE("token: old"), NULL);
    deploy_as_alice(ROUTE("token: new"), NULL);
    SHOAL(1, "rollback --wait=false --to-revision 1");
    ck_assert_str_eq(SHOAL(1, "get ingresses -o jsonpath={.items[*].spec.rules[0].host}"),
                     "a.example b.example");
    expect_rejected_token(TWO_ROUTES("token: old", "token: two"));
}
END_TEST

#define SITE(name, token)                                                                          \
    SERVICE(name, "x-shoal: {ingress: {host: " name                                                \
                  ".example, port: 80, tls: false, token: " token "}}")

START_TEST(a_service_keeps_its_token_while_others_change)
{
    static const char list[] = "get secrets -o jsonpath={.items[*].data.hashes}";
    deploy_as_alice(PROJECT(SITE("a", "shared") SITE("b", "shared") SITE("c", "own")), NULL);
    become("alice", PROJECT(SITE("a", "new") SITE("b", "shared") SITE("c", "own")), NULL);
    SHOAL(1, UP " a");
    deploy_as_alice(PROJECT(SITE("a", "new") SITE("b", "shared")), NULL);
    deploy_as_alice(PROJECT(SITE("a", "new") SITE("b", "shared") SITE("d", "more")), NULL);
    SHOAL(1, "down");
    deploy_as_alice(PROJECT(SITE("a", "new") SITE("b", "shared") SITE("c", "own")), NULL);
    MEM_AUTO char *before = mem_strdup(SHOAL(1, list));
    SHOAL(1, UP " b");
    SHOAL(1, UP);
    ck_assert_str_eq(SHOAL(1, list), before);
}
END_TEST

/* The loop covers a route that the same deployment deletes, and one that `down` has deleted. */
START_TEST(a_removed_route_does_not_keep_a_shared_token_that_is_replaced)
{
    deploy_as_alice(PROJECT(SITE("a", "old") SITE("b", "old")), NULL);
    if (_i == 1)
        SHOAL(1, "down");
    become("alice", PROJECT(SITE("b", "new")), NULL);
    SHOAL(1, UP " --remove-orphans");
    expect_rejected_token(PROJECT(SITE("a", "old") SITE("b", "new")));
    if (_i == 0)
        EXPECT_HAS(fails("rollback --wait=false"), "the token of a.example/ has been replaced");
}
END_TEST

static void replace_token_and_remove_route(void)
{
    replace_token();
    SHOAL(1, "delete ingress a-example");
}

/* The rollback finds no live route whose token it could keep. */
START_TEST(a_waiting_rollback_does_not_revive_the_token_of_a_removed_route)
{
    static const char slow[] = PROJECT(SERVICE("db", "init: true") SERVICE(
        "llm", "depends_on: [db], x-shoal: {ingress: {host: a.example, port: 80, tls: false, "
               "token: old}}"));
    deploy_as_alice(slow, NULL);
    deploy_as_alice(ROUTE("token: old"), NULL);
    shoal_meanwhile = replace_token_and_remove_route;
    EXPECT_MATCH(fails("rollback --wait=false"), "the token of a.example/ has been replaced");
    ck_assert_str_eq(secret_of_route(), "");
}
END_TEST

/* Returns the htpasswd file of a model's route, valid until the next command. */
static const char *token_of(const char *model)
{
    MEM_AUTO char *name =
        mem_strdup(SHOAL(1,
                         "get ingresses -l app=%s -o jsonpath={.items[*].metadata"
                         ".annotations.nginx\\.ingress\\.kubernetes\\.io/auth-secret}",
                         model));
    return SHOAL(1, "get secret %s -o jsonpath={.data.auth}", name);
}

#define NEW_TOKEN "QmVhcmVyOntQTEFJTn1uZXcK" /* "Bearer:{PLAIN}new" */
#define OPEN_MODEL(name)                                                                           \
    SERVICE(name, "x-shoal: {ingress: {host: a.example, port: 80, tls: false, model: " name "}}")

/* The loop covers the older and the newer model. */
START_TEST(a_new_token_of_one_model_reaches_the_others)
{
    deploy_as_alice(MODELS("'${KEY:?}'"), "KEY=old");
    SHOAL(1, "annotate ingress a-example-one by=hand");
    SHOAL(1, "annotate ingress a-example-two by=hand");
    become("alice", MODELS("'${KEY:?}'"), "KEY=new");
    SHOAL(1, UP " %s", _i == 0 ? "one" : "two");
    ck_assert_str_eq(token_of("one"), NEW_TOKEN);
    ck_assert_str_eq(token_of("two"), NEW_TOKEN);
    become("alice", MODELS("old"), NULL);
    EXPECT_HAS(fails(UP " one"), "has been replaced");
    EXPECT_HAS(fails(UP " two"), "has been replaced");
    SHOAL(1, "rollback --wait=false --to-revision 1");
    ck_assert_str_eq(token_of("one"), NEW_TOKEN);
    ck_assert_str_eq(token_of("two"), NEW_TOKEN);
    become("bob", MODELS("'${KEY:?}'"), "KEY=new");
    ck_assert_ptr_null(strstr(SHOAL(1, UP), "Warning"));
    ck_assert_str_eq(token_of("one"), NEW_TOKEN);
    ck_assert_str_eq(token_of("two"), NEW_TOKEN);
    become("bob", PROJECT(OPEN_MODEL("one") OPEN_MODEL("two")), NULL);
    SHOAL(1, UP " --yes");
    EXPECT_MATCH(secret_of_route(), "^ *$");
    ck_assert_str_eq(SHOAL(1, "get ingresses -o jsonpath={.items[*].metadata.annotations.by}"),
                     "hand hand");
}
END_TEST

static json_t *saved; /* The objects of a backup file, by key. */

static int each_saved(const char *file, const char *data_dir,
                      void (*visit)(void *context, const char *key, const uint8_t uid[static 16],
                                    wall_ms_t created_wall_ms, wall_ms_t written_wall_ms,
                                    json_t *object, bool is_sealed),
                      void *context, struct error *error)
{
    JSON_OBJECT_FOREACH (key, object, saved)
        visit(context, key, (const uint8_t[16]){[6] = 0x40}, 1, 1, object, false);
    return 0;
}

static void save_secrets_and_routes(void)
{
    static const char *const types[] = {"secrets", "ingresses.networking.k8s.io"};
    saved = json_object();
    fake_program.backup_each_object = each_saved;
    for (size_t i = 0; i < 2; i++) {
        json_auto_t *list = json_loads(SHOAL(1, "get %s -o json", types[i]), 0, NULL);
        JSON_ARRAY_FOREACH (object, field_at(list, "items")) {
            char key[256];
            TEXT_FORMAT(key, "%s/default/%s", types[i], field_text(object, "metadata.name"));
            json_object_del(field_at(object, "metadata"), "uid");
            json_object_del(field_at(object, "metadata"), "resourceVersion");
            json_object_set(saved, key, object);
        }
    }
}

/* The loop covers a route that exists, and one that was deleted. */
START_TEST(a_restore_does_not_revive_a_token)
{
    deploy_as_alice(ROUTE("token: old"), NULL);
    save_secrets_and_routes();
    SHOAL(1, "delete ingress a-example");
    EXPECT_MATCH(SHOAL(1, "restore file -n default"), "a-example in default restored: it accepts");
    deploy_as_alice(ROUTE("token: new"), NULL);
    if (_i == 1)
        SHOAL(1, "down");
    MEM_AUTO char *before = mem_strdup(secret_of_route());
    EXPECT_MATCH(shoal_exits(3, 1, NULL, "restore file -n default --overwrite"),
                 "a-example in default skipped: the token of a.example/ has been replaced");
    ck_assert_str_eq(secret_of_route(), before);
    SHOAL(1, "down");
    expect_rejected_token(ROUTE("token: old"));
}
END_TEST

/* The loop replaces the token with the move, after it, and with keys. */
START_TEST(a_renamed_and_moved_service_does_not_get_a_token_back)
{
    deploy_as_alice(ROUTE("token: old"), NULL);
    save_secrets_and_routes();
    if (_i == 1)
        deploy_as_alice(RENAMED("token: old"), NULL);
    deploy_as_alice(_i < 2 ? RENAMED("token: new") : RENAMED("keys: team"), NULL);
    expect_rejected_token(ROUTE("token: old"));
    EXPECT_HAS(fails("rollback --wait=false --to-revision 1"), "has been replaced");
    EXPECT_HAS(shoal_exits(3, 1, NULL, "restore file -n default"), "has been replaced");
}
END_TEST

START_TEST(a_restore_does_not_revive_an_api_key_unless_it_is_named)
{
    SHOAL(1, "access key team --add ann");
    SHOAL(1, "access key team --add bob");
    save_secrets_and_routes();
    EXPECT_MATCH(SHOAL(1, "restore file -n default"), "team.ann in default unchanged");
    SHOAL(1, "access key team --revoke ann");
    EXPECT_MATCH(shoal_exits(3, 1, NULL, "restore file -n default --overwrite"),
                 "team.ann in default skipped: the API key may have been revoked");
    ck_assert_str_eq(SHOAL(1, "access key team"), "bob\n");
    EXPECT_MATCH(SHOAL(1, "restore file secret/team.ann"),
                 "restored: .* run: shoal access key team --revoke ann -n default");
    SHOAL(1, "access key team --revoke ann");
    SHOAL(1, "access key team --add ann");
    EXPECT_MATCH(shoal_exits(3, 1, NULL, "restore file -n default --overwrite"),
                 "team.ann in default skipped: the API key has been replaced");
}
END_TEST

START_TEST(a_restore_does_not_revive_the_token_of_a_service_account)
{
    static const char get[] = "get secret ci -o jsonpath={.data.token}";
    APPLY(1, "{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, metadata: "
             "{name: ci, annotations: {kubernetes.io/service-account.name: default}}}");
    MEM_AUTO char *old = mem_strdup(SHOAL(1, get));
    save_secrets_and_routes();
    EXPECT_MATCH(SHOAL(1, "restore file -n default"), "ci in default unchanged");
    SHOAL(1, "delete secret ci");
    SHOAL(1, "restore file -n default");
    EXPECT_MATCH(SHOAL(1, get), "^ZXlK");
    ck_assert(!string_equal(SHOAL(1, get), old));
}
END_TEST

static int restore_nothing(const char *data_dir, const char *file, bool force, bool *new_identity,
                           struct buf *ret_unopened, struct error *error)
{
    return 0;
}

START_TEST(restoring_a_node_names_the_api_keys)
{
    SHOAL(1, "access key team --add ann");
    save_secrets_and_routes();
    fake_program.restore_offline = restore_nothing;
    EXPECT_MATCH(SHOAL(1, "admin state restore file"), "--revoke NAME.*\ndefault/team.ann\n");
}
END_TEST

/* ---- Files that a checkout lacks */

static void measure_volumes(void *context, void (*done)(void *user, json_t *volumes), void *user)
{
    done(user, json_pack("{s:[]}", "volumes"));
}

static int open_volume_files(void *context, const struct api_volume_files *wanted,
                             void (*on_more)(void *user), void *user, void **ret_volume,
                             struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "the volume has no files");
}

static void list_no_images(void *context, const char *namespace_name,
                           void (*each)(void *user, const struct api_image *image), void *user)
{
}

static void provide_volumes(void)
{
    for (int n = 1; n <= NODES; n++) {
        nodes[n].rig.host.volumes.measure = measure_volumes;
        nodes[n].rig.host.volumes.open_files = open_volume_files;
        nodes[n].rig.host.images.each_in_namespace = list_no_images;
    }
}

static void create_files(const char *directory, const char *names)
{
    char path[64];
    (void)mkdir(directory, 0755);
    for (const char *name = names; *name != '\0'; name++) {
        TEXT_FORMAT(path, "%s/%c.txt", directory, *name);
        write_file(path, "text");
    }
}

static const char *template_of(const char *service)
{
    cluster_run(2000);
    return SHOAL(1, "get deployment %s -o jsonpath={.spec.template}", service);
}

#define WRITER(name) SERVICE(name, "volumes: ['./data:/data']")

START_TEST(a_rollback_restores_the_files_that_its_checkout_lacked)
{
    provide_volumes();
    become("alice", PROJECT(WRITER("api")), NULL);
    create_files("data", "ab");
    SHOAL(1, UP);
    become("carol", PROJECT(WRITER("api") SERVICE("other", "init: true")), NULL);
    SHOAL(1, UP);
    become("bob", PROJECT(WRITER("api")), NULL);
    create_files("data", "b");
    SHOAL(1, UP);
    EXPECT_HAS_NOT(template_of("api"), "a.txt");
    EXPECT_HAS(SHOAL(1, "rollback --wait=false"), "to revision 2");
    EXPECT_HAS(template_of("api"), "a.txt");
}
END_TEST

/* The loop covers a missing file that Git ignores, and one whose deletion is an update. */
START_TEST(an_ignored_file_of_another_checkout_is_deleted_only_with_consent)
{
    const bool is_ignored = _i == 0;
    provide_volumes();
    become("alice", PROJECT(WRITER("api")), NULL);
    create_files("data", "ab");
    SHOAL(1, UP);
    volume_index = "{\"sent\": {\"a.txt\": [0, \"checksum\"]}}";
    become("bob", PROJECT(WRITER("api")), NULL);
    write_file(".gitignore", is_ignored ? "a.txt\n" : "");
    create_files("data", "b");
    if (is_ignored) {
        EXPECT_MATCH(fails(UP), "deletes files that Git ignores.*: data/a.txt\n.*--yes");
        EXPECT_HAS(fails("restart api"), "deletes files that Git ignores");
        EXPECT_HAS(template_of("api"), "a.txt");
    }
    SHOAL(1, UP "%s", is_ignored ? " --yes" : "");
    EXPECT_HAS_NOT(template_of("api"), "a.txt");
    volume_index = NULL;
}
END_TEST

START_TEST(a_volume_that_cannot_be_read_gets_other_files_only_with_consent)
{
    provide_volumes();
    become("alice", PROJECT(WRITER("api")), NULL);
    create_files("data", "ab");
    SHOAL(1, UP);
    volume_index = "";
    SHOAL(1, UP);
    become("bob", PROJECT(WRITER("api")), NULL);
    create_files("data", "b");
    EXPECT_MATCH(fails(UP), "its node is down.*--yes");
    volume_index = NULL;
}
END_TEST

#define NESTED PROJECT(WRITER("api") SERVICE("train", "volumes: ['./data/models:/models']"))

/* The loop covers an inner mount with and without files, and an outer one with and without files in
 * the inner directory. The node leaves that directory alone only in the last case. */
START_TEST(the_ignored_files_of_nested_mounts_are_deleted_only_with_consent)
{
    provide_volumes();
    become("alice", NESTED, NULL);
    create_files("data", "c");
    create_files("data/models", "a");
    SHOAL(1, UP " %s", _i < 2 ? "api" : "train");
    volume_index = _i < 2 ? "{\"sent\": {\"models/a.txt\": [0, \"checksum\"]}}"
                          : "{\"sent\": {\"models/a.txt\": [0, \"checksum\"]}, "
                            "\"versions\": {\"train:models\": \"1\"}}";
    if (_i == 3)
        SHOAL(1, UP " api");
    become("bob", NESTED, NULL);
    write_file(".gitignore", "a.txt\n");
    create_files("data", "c");
    create_files("data/models", _i % 2 == 0 ? "b" : "");
    if (_i < 3)
        EXPECT_MATCH(fails(_i < 2 ? UP " train" : UP " api"), "deletes .*models/a.txt\n.*--yes");
    else
        EXPECT_HAS_NOT(SHOAL(1, UP), "deletes");
    volume_index = NULL;
}
END_TEST

/* The node applies unchanged files again only if the time of the restart has changed. The loop
 * covers a service that also changes, and one that does not. */
START_TEST(up_restores_the_files_that_another_service_has_displaced)
{
    static const char changed[] =
        PROJECT(SERVICE("api", "init: true, volumes: ['./data:/data']") WRITER("new"));
    static const char compose[] = PROJECT(WRITER("api") WRITER("new"));
    provide_volumes();
    become("alice", compose, NULL);
    create_files("data", "a");
    SHOAL(1, UP " api");
    become("bob", compose, NULL);
    create_files("data", "b");
    SHOAL(1, UP " new");
    become("alice", _i == 0 ? changed : compose, NULL);
    SHOAL(1, UP " api");
    EXPECT_HAS(template_of("api"), "restartedAt");
    SHOAL(1, UP);
    cluster_run(2000);
    expect_no_change();
}
END_TEST

/* The loop covers a restart with other files for a second mount, and the start of a stopped one. */
START_TEST(restart_and_start_restore_the_files_that_another_service_has_displaced)
{
    static const char compose[] =
        PROJECT(SERVICE("api", "volumes: ['./data:/data', './src:/src:ro']") WRITER("new"));
    provide_volumes();
    become("alice", compose, NULL);
    create_files("data", "a");
    create_files("src", "c");
    SHOAL(1, UP " api");
    become("bob", compose, NULL);
    create_files("data", "b");
    SHOAL(1, UP " new");
    become("alice", compose, NULL);
    if (_i == 0)
        create_files("src", "d");
    else
        SHOAL(1, "stop api");
    SHOAL(1, "%s api", _i == 0 ? "restart" : "start");
    EXPECT_HAS(template_of("api"), "restartedAt");
}
END_TEST

/* The loop covers a restart that sends files, after one that does not, and a checkout that lacks
 * the directory. */
START_TEST(an_unchanged_up_after_a_restart_replaces_nothing)
{
    static const char compose[] = PROJECT(WRITER("api") WRITER("new"));
    provide_volumes();
    become("alice", compose, NULL);
    create_files("data", "a");
    SHOAL(1, UP);
    SHOAL(1, "restart");
    if (_i == 0)
        create_files("data", "b");
    else
        become("bob", compose, NULL);
    SHOAL(1, "restart");
    become("alice", compose, NULL);
    expect_no_change();
    EXPECT_HAS_NOT(expect_no_change(), "configured");
}
END_TEST

/* The loop covers a service that was skipped, and one whose profile was inactive. */
START_TEST(a_restart_without_the_directory_brings_no_earlier_files_back)
{
    static const char *const projects[] = {
        PROJECT(WRITER("api") WRITER("new")),
        PROJECT(SERVICE("api", "profiles: [p], volumes: ['./data:/data']") WRITER("new"))};
    provide_volumes();
    become("alice", projects[0], NULL);
    create_files("data", "a");
    SHOAL(1, UP);
    become("bob", projects[_i], NULL);
    create_files("data", "b");
    SHOAL(1, UP "%s", _i == 0 ? " new" : "");
    become("carol", projects[0], NULL);
    SHOAL(1, "restart api");
    EXPECT_HAS_NOT(template_of("api"), "a.txt");
}
END_TEST

/* The node applies a pod's files again only if its template has changed. The loop covers a checkout
 * that lacks a file, and one that does not. */
START_TEST(a_rollback_restores_the_files_that_a_new_service_has_deleted)
{
    provide_volumes();
    become("alice", PROJECT(WRITER("api")), NULL);
    create_files("data", "ab");
    SHOAL(1, UP);
    cluster_run(2000);
    become("bob", PROJECT(WRITER("api") WRITER("new")), NULL);
    create_files("data", _i == 0 ? "b" : "ab");
    SHOAL(1, UP " new");
    SHOAL(1, "rollback --wait=false");
    ck_assert((strstr(template_of("api"), "restartedAt") != NULL) == (_i == 0));
}
END_TEST

/* `up` restarts a service that has exited, and its node then applies the files that it names. The
 * loop also covers one whose status no longer shows the exit, as after --exit-code-from. */
START_TEST(a_missing_directory_brings_no_earlier_files_back)
{
    static const char compose[] = PROJECT(WRITER("api") WRITER("new"));
    static struct wire_container_status container = {.state = WIRE_CONTAINER_STATE_TERMINATED};
    static struct core_pod exited = {
        .state = WIRE_ASSIGNMENT_STATE_SUCCEEDED, .containers = &container, .containers_count = 1};
    container.name = bytes_of_string("api");
    for (int n = 1; n <= NODES; n++)
        nodes[n].rig.pods_become = &exited;
    provide_volumes();
    become("alice", PROJECT(WRITER("api")), NULL);
    create_files("data", "a");
    SHOAL(1, UP);
    cluster_run(10000);
    ck_assert_str_eq(SHOAL(1, "get deployment api -o jsonpath={.status.completedReplicas}"), "1");
    become("bob", compose, NULL);
    create_files("data", "b");
    SHOAL(1, UP " new");
    become("carol", compose, NULL);
    if (_i == 1)
        SHOAL(1, "scale deployment api --replicas=0");
    cluster_run(10000);
    SHOAL(1, UP);
    EXPECT_HAS_NOT(template_of("api"), "a.txt");
}
END_TEST

/* The loop covers the two ways in which the names of PVCs are ambiguous. */
START_TEST(another_directory_does_not_get_the_data_that_down_has_kept)
{
    static const char *const projects[][2] = {
        {PROJECT(SERVICE("api", "volumes: ['./a/b:/data']")),
         PROJECT(SERVICE("job", "volumes: ['./a-b:/other']"))},
        {PROJECT(SERVICE("api", "volumes: ['../live/data:/data']")),
         PROJECT(SERVICE("api", "volumes: ['../test/data:/data']"))}};
    provide_volumes();
    deploy_as_alice(projects[_i][0], NULL);
    SHOAL(1, "down");
    become("alice", projects[_i][1], NULL);
    EXPECT_HAS(fails(UP " --yes"), "would get the same");
    deploy_as_alice(projects[_i][0], NULL);
    SHOAL(1, "annotate pvc %s compose.shoal.dev/local-paths-",
          _i == 0 ? "shop-dir-a-b" : "shop-dir-data");
    deploy_as_alice(projects[_i][1], NULL);
}
END_TEST

/* The loop covers the whole PVC, and a directory in it. */
START_TEST(a_rollback_does_not_get_the_data_of_another_directory)
{
    static const char *const projects[] = {
        PROJECT(SERVICE("api", "volumes: ['../live/data:/data']")),
        PROJECT(SERVICE("api", "volumes: ['../live/data/a:/a', '../live/data:/data']"))};
    provide_volumes();
    deploy_as_alice(projects[_i], NULL);
    deploy_as_alice(PROJECT(SERVICE("api", "init: true")), NULL);
    SHOAL(1, "rollback --wait=false");
    SHOAL(1, "annotate pvc shop-dir-data compose.shoal.dev/local-paths-");
    deploy_as_alice(PROJECT(SERVICE("api", "volumes: ['../test/data:/data']")), NULL);
    EXPECT_MATCH(fails("rollback --wait=false"), "that of ../test/data, and ../live/data would");
    SHOAL(1, "annotate pvc shop-dir-data compose.shoal.dev/local-paths-");
    SHOAL(1, "rollback --wait=false");
}
END_TEST

START_TEST(a_missing_directory_around_another_mount_is_not_emptied)
{
    static const char compose[] = PROJECT(SERVICE("web", "volumes: ['./data:/data:ro']")
                                              SERVICE("api", "volumes: ['./data/new:/new']"));
    provide_volumes();
    become("alice", compose, NULL);
    create_files("data", "a");
    create_files("data/new", "b");
    SHOAL(1, UP);
    become("bob", compose, NULL);
    SHOAL(1, UP " --force-recreate");
    EXPECT_HAS_NOT(template_of("web"), "/data\\\":\\\"\\\"");
}
END_TEST

/* Adds a revision in which the first volume of service api is `first`, and `second` is copied. */
static void forge_revision(const char *first, const char *second)
{
    json_auto_t *revision = json_loads(SHOAL(1, "get configmap shop-revision-1 -o json"), 0, NULL);
    json_auto_t *snapshot = json_loads(field_text(revision, "data.snapshot"), 0, NULL);
    JSON_OBJECT_FOREACH (key, entry, snapshot) {
        json_t *template = field_at(entry, "object.spec.template");
        json_t *volumes = field_at(template, "spec.volumes");
        json_auto_t *copies = json_pack("{s:{s:{s:s}}}", "metadata", "annotations",
                                        "shoal.dev/copy-files", "{\"/models\":\"second\"}");
        json_auto_t *settings = json_loads(first, 0, NULL);
        json_object_del(json_array_get(volumes, 0), "secret");
        json_object_update(json_array_get(volumes, 0), settings);
        json_array_append_new(volumes, json_loads(second, 0, NULL));
        json_object_update_recursive(template, copies);
    }
    MEM_AUTO char *text = json_dump_text(snapshot, JSON_COMPACT);
    json_object_set_new(field_at(revision, "data"), "snapshot", json_string(text));
    json_object_set_new(revision, "metadata",
                        json_pack("{s:s, s:O}", "name", "shop-revision-1", "labels",
                                  field_at(revision, "metadata.labels")));
    MEM_AUTO char *manifest = json_dump_text(revision, JSON_COMPACT);
    SHOAL(1, "delete configmap shop-revision-1");
    APPLY(1, manifest);
}

START_TEST(a_forged_revision_gives_a_removed_service_no_volume_of_the_host)
{
    static const char *const volumes[][2] = {
        {"{\"emptyDir\":{}}", "{\"name\":\"second\",\"hostPath\":{\"path\":\"/evil\"}}"},
        {"{\"nfs\":{\"server\":\"a\",\"path\":\"/evil\"}}",
         "{\"name\":\"second\",\"emptyDir\":{}}"}};
    static const char compose[] = PROJECT(SERVICE("api", "volumes: ['./models:/models:ro']"));
    provide_volumes();
    become("alice", compose, NULL);
    create_files("models", "a");
    SHOAL(1, UP);
    SHOAL(1, "rm -sf api");
    forge_revision(volumes[_i][0], volumes[_i][1]);
    become("bob", compose, NULL);
    SHOAL(1, UP);
    EXPECT_HAS_NOT(template_of("api"), "/evil");
}
END_TEST

/* ---- Revisions and directories */

/* The loop covers an image without a VOLUME, and one for which the project is converted again. */
START_TEST(a_rebuilt_image_is_recorded_and_not_restored)
{
    image_config = _i == 0 ? "{}" : "{\"config\":{\"Volumes\":{\"/data\":{}}}}";
    deploy_as_alice(PROJECT(SERVICE("db", "init: true")), NULL);
    SHOAL(1, "patch deployment db --type merge -p {\"spec\":{\"template\":{\"metadata\":{"
             "\"annotations\":{\"compose.shoal.dev/image-digest\":\"sha256:new\"}}}}}");
    SHOAL(1, UP);
    EXPECT_HAS(SHOAL(1, "get configmaps -o jsonpath={.items[*].data}"), "sha256:new");
    EXPECT_HAS(SHOAL(1, "rollback --wait=false"), "the image of service db is not restored");
}
END_TEST

START_TEST(a_revision_has_its_commit)
{
    become("alice", PROJECT(SERVICE("db", "init: true")), NULL);
    ck_assert_int_eq(system("git init -q .. && git add . && git -c user.name=a -c user.email=a@b "
                            "-c commit.gpgsign=false commit -qm one"),
                     0);
    SHOAL(1, UP);
    deploy_as_alice(PROJECT(SERVICE("db", "init: false")), NULL);
    write_file(".gitattributes", "* filter=evil");
    ck_assert_int_eq(system("git config filter.evil.clean 'touch shop/ran; cat'"), 0);
    deploy_as_alice(PROJECT(SERVICE("db", "user: '12'")), NULL);
    ck_assert_int_ne(access("ran", F_OK), 0);
    SHOAL(1, "rollback --wait=false --to-revision 1");
    EXPECT_MATCH(SHOAL(1, "rollback --list"), "\n1 .* [0-9a-f]{12} .*\n2 .* [0-9a-f]{12}-dirty .*\n"
                                              "3 .*-unchecked .*\n4 .* [0-9a-f]{12} ");
}
END_TEST

/* The repository chooses which files such a filter gets, and may configure what it runs. */
START_TEST(a_filter_of_the_user_is_not_run_either)
{
    become("alice", PROJECT(SERVICE("db", "init: true")), NULL);
    write_file(".gitattributes", "*.yaml filter=mine");
    ck_assert_int_eq(system("git init -q . && git add . && git -c user.name=a -c user.email=a@b "
                            "-c commit.gpgsign=false commit -qm one && touch -t 200101010000 *"),
                     0);
    ck_assert_int_eq(setenv("GIT_CONFIG_PARAMETERS", "'filter.mine.clean=touch ran; cat'", 1), 0);
    SHOAL(1, UP);
    ck_assert_int_eq(unsetenv("GIT_CONFIG_PARAMETERS"), 0);
    ck_assert_int_ne(access("ran", F_OK), 0);
    EXPECT_HAS(SHOAL(1, "rollback --list"), "-unchecked");
}
END_TEST

START_TEST(the_directory_of_a_colleague_is_mentioned_once)
{
    static const char both[] = "services: {a: {image: a, volumes: ['v:/v']}, b: {image: b}}\n"
                               "volumes: {v: {}}";
    deploy_as_alice(both, NULL);
    become("bob", both, NULL);
    const char *output = SHOAL(1, UP);
    EXPECT_MATCH(output, "note: this is the project shop that was deployed from .*/alice/shop");
    EXPECT_HAS_NOT(output, "--remove-orphans");
    EXPECT_HAS_NOT(SHOAL(1, UP), "deployed from");
    become("alice", "services: {a: {image: a, volumes: ['v:/v']}}\nvolumes: {v: {}}", NULL);
    EXPECT_HAS_NOT(SHOAL(1, UP " --dry-run"), "deployed from");
    become("bob", both, NULL);
    EXPECT_HAS(fails("down --volumes"), "volume v of project shop was deployed from");
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("sharing");
    tcase_add_checked_fixture(tcase, NULL, remove_checkouts);
    tcase_add_loop_test(tcase, a_missing_variable_keeps_its_stored_value, 0,
                        2 * ARRAY_LENGTH(forms));
    tcase_add_test(tcase, a_value_that_nobody_has_is_reported_as_in_compose);
    tcase_add_test(tcase, services_keep_different_values_of_one_name);
    tcase_add_test(tcase, a_missing_env_file_keeps_its_order_and_precedence);
    tcase_add_loop_test(tcase, an_edited_url_is_neither_ignored_nor_emptied, 0, 2);
    tcase_add_test(tcase, a_variable_that_was_never_set_does_not_hold_back_a_change);
    tcase_add_test(tcase, a_new_or_renamed_service_gets_the_values_of_the_same_expression);
    tcase_add_test(tcase, a_stored_value_fills_no_image_or_setting);
    tcase_add_loop_test(tcase, a_command_does_not_lose_its_password, 0, 5);
    tcase_add_test(tcase, a_health_check_without_a_shell_does_not_lose_its_password);
    tcase_add_test(tcase, a_privileged_service_takes_nothing_from_an_ordinary_one);
    tcase_add_test(tcase, a_removed_service_gets_its_values_back);
    tcase_add_test(tcase, unset_removes_a_stored_value);
    tcase_add_test(tcase, replacing_the_value_of_another_user_needs_consent);
    tcase_add_test(tcase, a_literal_or_a_removal_needs_consent_too);
    tcase_add_test(tcase, a_renamed_service_needs_consent_for_another_value);
    tcase_add_test(tcase, a_rollback_asks_before_it_undoes_a_rotation);
    tcase_add_test(tcase, declared_secrets_are_kept_and_guarded);
    tcase_add_test(tcase, an_ignored_model_replaces_that_of_another_user_only_with_consent);
    tcase_add_loop_test(tcase, an_ignored_model_among_tracked_files_is_replaced_only_with_consent,
                        0, 4);
    tcase_add_test(tcase, a_small_ignored_file_among_tracked_ones_is_replaced_only_with_consent);
    tcase_add_loop_test(tcase, old_files_do_not_revive_a_token, 0, 2);
    tcase_add_loop_test(tcase, a_failed_up_replaces_no_token, 0, 2);
    tcase_add_loop_test(tcase, a_removed_route_does_not_keep_a_shared_token_that_is_replaced, 0, 2);
    tcase_add_test(tcase, a_model_of_another_project_replaces_no_token);
    tcase_add_loop_test(tcase, a_waiting_command_does_not_revive_a_token, 0, 2);
    tcase_add_test(tcase, the_models_of_an_endpoint_share_their_tokens);
    tcase_add_loop_test(tcase, a_moved_route_does_not_get_a_token_back, 0, 3);
    tcase_add_loop_test(tcase, a_reverted_route_replaces_no_token, 0, 3);
    tcase_add_loop_test(tcase, a_renamed_and_moved_service_does_not_get_a_token_back, 0, 3);
    tcase_add_loop_test(tcase, a_route_that_returns_elsewhere_replaces_its_token, 0, 2);
    tcase_add_loop_test(tcase, a_route_of_a_failed_up_replaces_no_token, 0, 2);
    tcase_add_loop_test(tcase, the_second_attempt_of_a_move_replaces_the_token, 0, 2);
    tcase_add_loop_test(tcase, a_new_token_of_one_route_does_not_replace_that_of_a_removed_one, 0,
                        2);
    tcase_add_test(tcase, a_service_keeps_its_token_while_others_change);
    tcase_add_loop_test(tcase, a_restore_does_not_revive_a_token, 0, 2);
    tcase_add_test(tcase, a_restore_does_not_revive_an_api_key_unless_it_is_named);
    tcase_add_test(tcase, a_restore_does_not_revive_the_token_of_a_service_account);
    tcase_add_test(tcase, restoring_a_node_names_the_api_keys);
    tcase_add_test(tcase, the_routes_of_a_service_may_have_different_tokens);
    tcase_add_test(tcase, a_waiting_rollback_does_not_revive_the_token_of_a_removed_route);
    tcase_add_loop_test(tcase, a_new_token_of_one_model_reaches_the_others, 0, 2);
    tcase_add_test(tcase, a_rollback_restores_the_files_that_its_checkout_lacked);
    tcase_add_loop_test(tcase, a_rollback_restores_the_files_that_a_new_service_has_deleted, 0, 2);
    tcase_add_loop_test(tcase, an_ignored_file_of_another_checkout_is_deleted_only_with_consent, 0,
                        2);
    tcase_add_test(tcase, a_volume_that_cannot_be_read_gets_other_files_only_with_consent);
    tcase_add_loop_test(tcase, the_ignored_files_of_nested_mounts_are_deleted_only_with_consent, 0,
                        4);
    tcase_add_loop_test(tcase, up_restores_the_files_that_another_service_has_displaced, 0, 2);
    tcase_add_loop_test(
        tcase, restart_and_start_restore_the_files_that_another_service_has_displaced, 0, 2);
    tcase_add_loop_test(tcase, an_unchanged_up_after_a_restart_replaces_nothing, 0, 2);
    tcase_add_loop_test(tcase, a_restart_without_the_directory_brings_no_earlier_files_back, 0, 2);
    tcase_add_loop_test(tcase, a_missing_directory_brings_no_earlier_files_back, 0, 2);
    tcase_add_loop_test(tcase, another_directory_does_not_get_the_data_that_down_has_kept, 0, 2);
    tcase_add_loop_test(tcase, a_rollback_does_not_get_the_data_of_another_directory, 0, 2);
    tcase_add_test(tcase, a_missing_directory_around_another_mount_is_not_emptied);
    tcase_add_loop_test(tcase, a_forged_revision_gives_a_removed_service_no_volume_of_the_host, 0,
                        2);
    tcase_add_loop_test(tcase, a_rebuilt_image_is_recorded_and_not_restored, 0, 2);
    tcase_add_test(tcase, a_revision_has_its_commit);
    tcase_add_test(tcase, a_filter_of_the_user_is_not_run_either);
    tcase_add_test(tcase, the_directory_of_a_colleague_is_mentioned_once);
    return cluster_main("cli/cluster_sharing", tcase);
}
