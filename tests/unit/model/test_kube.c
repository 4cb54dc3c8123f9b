/* Tests the decoder of the generated types, and the sharing of decoded values. */
#include <check.h>
#include <string.h>

#include "base/bytes.h"
#include "base/memory.h"
#include "model/kube/shoal.h"
#include "model/load.h"

#define JSON(...) bytes_of_string(#__VA_ARGS__)

/* clang-format off */
#define POD JSON({"metadata":{"creationTimestamp":"1970-01-01T00:00:02Z","labels":{"b":"","a\n":"\"x"},"name":"p"},"new":[{"spec":1}],"spec":{"containers":[{"args":["x",""],"name":"a","readinessProbe":{"tcpSocket":{"port":"web"}}},{"name":"b"}],"hostUsers":false,"nodeName":null,"restartPolicy":"Never","securityContext":{"runAsUser":0,"supplementalGroups":[4,5]},"tolerations":[{"tolerationSeconds":-9223372036854775808}]}})
/* clang-format on */

START_TEST(every_class_of_field_is_decoded)
{
    KUBE_LOCAL(pod, pod, POD);
    ck_assert_int_eq(kube_check(pod, &ERROR_INIT), 0);
    ck_assert_uint_eq(pod->metadata->creation_timestamp_wall_ms, 2000);
    ck_assert_str_eq(model_pairs_text(&pod->metadata->labels, "a\n"), "\"x");
    ck_assert_str_eq(pod->metadata->labels.items[1].key, "b");
    ck_assert_int_eq(pod->spec->restart_policy, KUBE_RESTART_POLICY_NEVER);
    ck_assert(pod->spec->has_host_users && !pod->spec->host_users);
    const struct kube_pod_security_context *security = pod->spec->security_context;
    ck_assert(security->has_run_as_user && !security->has_run_as_group);
    ck_assert_uint_eq(security->supplemental_groups.items[1], 5);
    ck_assert_int_eq(pod->spec->tolerations.items[0]->toleration_seconds, INT64_MIN);
    const struct kube_container *container = KUBE_FIND(pod->spec->containers, name, "a");
    ck_assert(model_strings_contain(&container->args, ""));
    ck_assert_str_eq(container->readiness_probe->tcp_socket->port.text, "web");
    ck_assert(bytes_equal_string(pod->spec->containers.items[1]->json, "{\"name\":\"b\"}"));
    ck_assert_ptr_null(KUBE_FIND(pod->spec->containers, name, "c"));
}
END_TEST

START_TEST(a_missing_field_has_its_default)
{
    KUBE_LOCAL(deployment, deployment, JSON({}));
    const struct kube_pod_spec *spec = deployment->spec->template->spec;
    ck_assert(deployment->is_set && !spec->is_set && spec->host_users);
    ck_assert_uint_eq(deployment->spec->replicas, 1);
    ck_assert_str_eq(deployment->spec->strategy->rolling_update->max_surge.text, "25%");
    ck_assert_str_eq(spec->node_name, "");
    KUBE_FOREACH (container, spec->containers)
        ck_abort_msg("found %s", container->name);
}
END_TEST

START_TEST(an_invalid_field_is_named_and_skipped)
{
    static const char *const values[] = {"-1", "1e3", "\"2\"", "[1]", "{}", "18446744073709551617"};
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "{\"spec\":{\"replicas\":%s,\"paused\":true}}", values[_i]);
    KUBE_LOCAL(deployment, deployment, bytes_of_buf(&text));
    ck_assert_str_eq(deployment->invalid_field, "replicas");
    ck_assert(deployment->spec->replicas == 1 && deployment->spec->paused);
    ck_assert_int_eq(kube_check(deployment, &ERROR_INIT), -1);
}
END_TEST

START_TEST(an_invalid_item_does_not_hide_the_others)
{
    static const char *const values[] = {"7", "null", "[\"x\",1]", "{\"x\":\"y\",\"z\":1}"};
    buf_auto_t text = BUF_INIT;
    buf_printf(&text,
               "{\"annotations\":{\"a\":\"1\",\"b\":%s,\"c\":\"3\"},\"finalizers\":[\"f\",%s],"
               "\"name\":\"n\"}",
               values[_i], values[_i]);
    KUBE_LOCAL(object_meta, meta, bytes_of_buf(&text));
    ck_assert_str_eq(meta->invalid_field, "annotations");
    ck_assert(meta->annotations.count == 2 && meta->finalizers.count == 1);
    ck_assert_str_eq(model_pairs_text(&meta->annotations, "c"), "3");
    ck_assert_str_eq(meta->name, "n");
}
END_TEST

struct object {
    struct bytes body;
    struct memo *memo;
};

START_TEST(an_ignored_field_may_have_any_type)
{
    static const char *const parts[][2] = {{"ownerReferences: [{name: 1}]", ""},
                                           {"", "limits: {storage: 1024}"}};
    buf_auto_t text = BUF_INIT;
    struct model_objects objects;
    struct model_issues issues;
    buf_printf(&text,
               "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {name: a}\n"
               "spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, "
               "spec: {containers: [{name: a, image: a}]}}, volumeClaimTemplates: [{"
               "metadata: {name: a, %s}, spec: {accessModes: [ReadWriteOnce], "
               "resources: {requests: {storage: 1024}, %s}}}]}",
               parts[_i][0], parts[_i][1]);
    ck_assert_int_eq(
        model_load(text.data, text.size_bytes, "default", &MODEL_LIMITS_DEFAULT, &objects, &issues),
        0);
    KUBE_LOCAL(stateful_set, set, model_object_body(&objects.items[0]));
    ck_assert_pstr_eq(set->invalid_field, NULL);
    model_objects_fini(&objects);
    model_issues_fini(&issues);
}
END_TEST

START_TEST(damaged_text_is_safe)
{
    const struct bytes whole = POD;
    for (size_t at = 0; at < whole.size_bytes; at++) {
        KUBE_LOCAL(pod, prefix, ((struct bytes){whole.data, at}));
        ck_assert(!prefix->is_set);
        for (const char *c = "\"\\{}[],:n0"; *c != '\0'; c++) {
            MEM_AUTO uint8_t *text = mem_alloc(whole.size_bytes, 1);
            memo_auto_t memo = {.pool = NULL};
            const struct object object = {{text, whole.size_bytes}, &memo};
            memcpy(text, whole.data, whole.size_bytes);
            text[at] = (uint8_t)*c;
            const struct kube_pod *pod = KUBE_OF(pod, &object);
            KUBE_FOREACH (container, pod->spec->containers)
                ck_assert_uint_lt(strlen(container->name), whole.size_bytes);
        }
    }
}
END_TEST

START_TEST(a_value_is_shared_until_it_is_evicted)
{
    struct memo_pool pool;
    memo_pool_init(&pool);
    memo_auto_t memo = {.pool = &pool};
    struct model_arena arena = {.chunks = NULL};
    const struct object object = {POD, &memo}, *none = NULL;
    ck_assert_str_eq(KUBE_METADATA(none)->name, "");
    const struct kube_pod *pod = KUBE_OF(pod, &object);
    ck_assert_str_eq(KUBE_METADATA(&object)->name, "p");
    ck_assert_ptr_eq(KUBE_OF(pod, &object), pod);
    const struct kube_pod_spec *copy = KUBE_COPY(&arena, pod->spec);
    memo_pool_trim(&pool, pool.size_bytes - 1);
    ck_assert_ptr_null(memo_get(&memo, &kube_partial_object_layout)); /* Least recently used. */
    memo_clear(&memo);
    ck_assert_uint_eq(pool.size_bytes, 0);
    ck_assert_str_eq(copy->containers.items[1]->name, "b");
    model_arena_free(arena.chunks);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/kube");
    TCase *tcase = tcase_create("all");
    tcase_add_test(tcase, every_class_of_field_is_decoded);
    tcase_add_test(tcase, a_missing_field_has_its_default);
    tcase_add_loop_test(tcase, an_invalid_field_is_named_and_skipped, 0, 6);
    tcase_add_loop_test(tcase, an_invalid_item_does_not_hide_the_others, 0, 4);
    tcase_add_loop_test(tcase, an_ignored_field_may_have_any_type, 0, 2);
    tcase_add_test(tcase, damaged_text_is_safe);
    tcase_add_test(tcase, a_value_is_shared_until_it_is_evicted);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
