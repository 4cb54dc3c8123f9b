/* Tests the keys of binding registers, and which registers the core frees (proto/registers.md 6.5,
 * 7). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "model/object/binding_register.h"
#include "model/object/owner.h"
#include "model/object/volume.h"
#include "shoal/problems.h"
#include "tests/unit/core/existing_object.h"
#include "tests/unit/core/step/cluster.h"

#define DATA  "persistentvolumeclaims/a/data"
#define OTHER "persistentvolumeclaims/b/other"
/* Longer than two passes of the collector. */
#define PASSES_MS 10000

static struct cluster cluster;

static void setup(void)
{
    cluster_init(&cluster, 1, 1000);
    cluster_start(&cluster, 0);
    cluster_run(&cluster, 100);
}

static void teardown(void)
{
    cluster_fini(&cluster);
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static void write_object(enum core_verb verb, const char *key)
{
    const char *body = verb == CORE_DELETE ? "" : "{\"metadata\":{},\"spec\":{}}";
    uint64_t request = cluster_write(&cluster, 0, verb, key, body, CORE_ACK_LOCAL, 0);
    cluster_run(&cluster, 20);
    ck_assert_int_eq(cluster_response(&cluster, request)->code, ERROR_NONE);
}

static enum error_code ask(const char *key, const char *body, struct core_register_request strong)
{
    const struct event event = {.kind = EVENT_REQUEST,
                                .request = {.id = ++cluster.requests,
                                            .verb = CORE_REGISTER,
                                            .key = key,
                                            .body = bytes_of(body),
                                            .strong = &strong}};
    cluster_step(&cluster, 0, &event);
    cluster_run(&cluster, 100);
    ck_assert_uint_ne(cluster.responses[event.request.id].request, 0);
    return cluster.responses[event.request.id].code;
}

/* Writes the claim's UID to the register if its sequence matches. */
static enum error_code bind(const char *name, const char *claim, uint64_t sequence)
{
    char uid[MODEL_UID_TEXT_BYTES], body[128];
    struct store_object object = existing_object(cluster.peers[0].core, claim);
    TEXT_FORMAT(body, "{\"claim\":\"%s\"}", model_uid_format(object.uid, uid));
    return ask(name, body,
               (struct core_register_request){
                   .verb = CORE_REGISTER_WRITE, .check_sequence = true, .sequence = sequence});
}

static const char *key_of(const char *object_key)
{
    static char key[MODEL_BINDING_KEY_CHARS_MAX + 1];
    char name[MODEL_BINDING_REGISTER_BYTES];
    ck_assert(model_binding_register_key(bytes_of(model_binding_register(object_key, name)), key));
    return key;
}

static uint64_t used(bool leases)
{
    struct limits limits = {0};
    core_measure_limits(cluster.peers[0].core, &limits);
    return limits.of[leases ? LIMIT_LEASES : LIMIT_REGISTERS].used;
}

START_TEST(keys_contain_the_namespace)
{
    char long_key[MODEL_KEY_TEXT_BYTES_MAX], first[MODEL_BINDING_KEY_CHARS_MAX + 1];
    ck_assert_str_eq(key_of(DATA), "volume/a/data");
    ck_assert_str_eq(key_of("persistentvolumes//disk"), "volume//disk");
    TEXT_FORMAT(long_key, "persistentvolumeclaims/a/%0253d", 1);
    TEXT_COPY(first, key_of(long_key));
    ck_assert_int_eq(strncmp(first, "volume/a/000", 12), 0);
    TEXT_FORMAT(long_key, "persistentvolumeclaims/a/%0253d", 2);
    ck_assert_str_ne(key_of(long_key), first);
}
END_TEST

START_TEST(a_binding_is_freed_by_its_claims_tombstone_and_not_by_absence)
{
    char key[MODEL_KEY_TEXT_BYTES_MAX], name[MODEL_BINDING_REGISTER_BYTES];
    char body[200], uid[MODEL_UID_TEXT_BYTES];
    const struct core_register_request write = {.verb = CORE_REGISTER_WRITE};
    TEXT_FORMAT(key, "persistentvolumeclaims/n%062d/c%0215d", 0, 0);
    const char *const claims[] = {DATA, OTHER, key};
    for (size_t i = 0; i < 3; i++)
        write_object(CORE_CREATE, claims[i]);
    ck_assert_int_eq(bind("volume/a/data", DATA, 0), ERROR_NONE);
    ck_assert_int_eq(bind("volume/b/other", OTHER, 0), ERROR_NONE);
    ck_assert_int_eq(bind(model_binding_register(key, name), key, 0), ERROR_NONE);
    struct store_object object = existing_object(cluster.peers[0].core, DATA);
    TEXT_FORMAT(body, "{\"namespace\":\"a\",\"name\":\"data\",\"uid\":\"%s\"}",
                model_uid_format(object.uid, uid));
    ck_assert_int_eq(ask("volume//disk", body, write), ERROR_NONE);
    ck_assert_int_eq(
        ask("volume/a/unknown", "{\"claim\":\"11111111-1111-4111-8111-111111111111\"}", write),
        ERROR_NONE);
    cluster_run(&cluster, PASSES_MS);
    ck_assert_uint_eq(used(false), 5);
    for (size_t i = 0; i < 3; i++)
        write_object(CORE_DELETE, claims[i]);
    cluster_run(&cluster, PASSES_MS);
    ck_assert_uint_eq(used(false), 1);
}
END_TEST

START_TEST(expired_leases_of_pods_and_of_deleted_namespaces_are_freed)
{
    const struct core_register_request acquire = {
        .verb = CORE_LEASE_ACQUIRE, .holder = bytes_of("me"), .duration_ms = 1000};
    write_object(CORE_CREATE, "namespaces//gone");
    ck_assert_int_eq(ask("pods/a/db-0", "", acquire), ERROR_NONE);
    ck_assert_int_eq(ask("leases/a/leader", "", acquire), ERROR_NONE);
    ck_assert_int_eq(ask("leases/gone/leader", "", acquire), ERROR_NONE);
    cluster_run(&cluster, PASSES_MS);
    ck_assert_uint_eq(used(true), 2);
    write_object(CORE_DELETE, "namespaces//gone");
    cluster_run(&cluster, 60000);
    ck_assert_uint_eq(used(false), 0);
    ck_assert_uint_eq(used(true), 1);
    /* An expired Lease is an object like any other, and stays. */
    for (int hour = 0; hour < 25; hour++) {
        cluster.now_ms += 3600000;
        cluster_run(&cluster, 100);
        ck_assert_uint_eq(used(true), 1);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("core/step/bindings");
    TCase *tcase = tcase_create("bindings");
    tcase_set_timeout(tcase, 120);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, keys_contain_the_namespace);
    tcase_add_test(tcase, a_binding_is_freed_by_its_claims_tombstone_and_not_by_absence);
    tcase_add_test(tcase, expired_leases_of_pods_and_of_deleted_namespaces_are_freed);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
