/* Tests how objects are applied, rejected, replicated and deleted. */
#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "tests/unit/cli/cluster.h"
#include "tests/unit/cli/fake.h"

#define PODS "/api/v1/namespaces/default/pods"
#define LIST_PODS                                                                                  \
    "get pods -o jsonpath={.items[*].metadata.uid}{.items[*].spec.nodeName}{.items[*].status}"

START_TEST(apply_is_idempotent_and_every_node_shows_the_same_pods)
{
    APPLY(1, WORKLOAD(.replicas = 10));
    cluster_run(1000);
    for (int n = 1; n <= NODES; n++)
        ck_assert_int_eq(ready_pods(1, NULL, n), 2);
    MEM_AUTO char *before = mem_strdup(SHOAL(1, LIST_PODS));
    EXPECT_MATCH(SHOAL(2, "apply -f %s", fake_file("web.yaml", WORKLOAD(.replicas = 10))),
                 "unchanged");
    EXPECT_MATCH(APPLY(3, WORKLOAD(.replicas = 10)), "unchanged");
    cluster_run(3000);
    for (int n = 1; n <= NODES; n++)
        ck_assert(string_equal(SHOAL(n, LIST_PODS), before));
}
END_TEST

/* The first line of each file is "# expect: LINE:COLUMN REGEX". */
START_TEST(bad_manifests_are_rejected_with_their_place)
{
    glob_t files;
    ck_assert_int_eq(glob(BAD_MANIFESTS "/*.yaml", 0, NULL, &files), 0);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        char place[32], message[256];
        buf_auto_t prefix = BUF_INIT;
        FILE *file = fopen(files.gl_pathv[i], "r");
        ck_assert_ptr_nonnull(file);
        ck_assert_int_eq(fscanf(file, "# expect: %31s %255[^\n]", place, message), 2);
        (void)fclose(file);
        buf_printf(&prefix, "%s:%s: ", strrchr(files.gl_pathv[i], '/'), place);
        const char *output = shoal_exits(1, 1, NULL, "apply -f %s", files.gl_pathv[i]);
        EXPECT_MATCH(output, buf_text(&prefix));
        EXPECT_MATCH(output, message);
    }
    globfree(&files);
    EXPECT_MATCH(SHOAL(1, "get deployments,pods -A"), "^No ");
}
END_TEST

static const char *apply_repeated(const char *name, const char *piece, size_t size_bytes)
{
    buf_auto_t text = BUF_INIT;
    while (text.size_bytes < size_bytes)
        buf_append_text(&text, piece);
    return shoal_exits(1, 1, NULL, "apply -f %s", fake_file(name, buf_text(&text)));
}

/* These limits bound the parser's work. */
START_TEST(an_endless_manifest_is_rejected_at_a_limit)
{
    EXPECT_MATCH(
        apply_repeated("large.yaml", "- aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\n", 50000000),
        "large.yaml.*the limit for a manifest is 8Mi");
    EXPECT_MATCH(apply_repeated("deep.yaml", "[", 200000), "deep.yaml.*nest");
    EXPECT_MATCH(apply_repeated("noise.yaml", "\x9c\x01{\xff\n", 20000), "noise.yaml");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "apply -f /does/not/exist.yaml"), "/does/not/exist.yaml");
}
END_TEST

#define MAP(name)                                                                                  \
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: " name ", labels: {app: web}}}"

START_TEST(claims_of_a_statefulset_are_not_pruned)
{
    APPLY(1, WORKLOAD(.kind = "StatefulSet", .replicas = 1, .pod = "nodeSelector: {no-such: node},",
                      .spec = "volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: "
                              "[ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}],"));
    cluster_run(3000);
    EXPECT_MATCH(SHOAL(1, "get pvc -l app=web"), "data-web-0");
    APPLY(1, MAP("old"));
    ck_assert_str_eq(shoal_exits(0, 1, MAP("new"), "apply -f - --prune -l app=web"),
                     "configmap/new created\nconfigmap/old pruned\n");
    SHOAL(1, "get pvc data-web-0");
}
END_TEST

static int open_no_blob(void *context, const struct api_blob_request *request,
                        void (*on_more)(void *user), void *user, void **ret_blob,
                        struct error *error)
{
    return error_set(error, ERROR_NOT_FOUND, "no such blob");
}

START_TEST(a_service_that_a_rollback_creates_has_the_directory_of_its_project)
{
    nodes[1].rig.host.images.blob_open = open_no_blob;
    SHOAL(1, "up --wait=false -f %s",
          fake_file(
              "compose.yaml",
              "services: {a: {image: a, pull_policy: never}, b: {image: b, pull_policy: never}}"));
    const char *file = fake_file("compose.yaml", "services: {a: {image: a, pull_policy: never}}");
    SHOAL(1, "up --wait=false -f %s", file);
    shoal_exits(1, 1, NULL, "get deployment b");
    SHOAL(1, "rollback --wait=false -f %s", file);
    EXPECT_HAS(SHOAL(1, "get deployment b -o jsonpath={.metadata.annotations}"), fake_directory());
}
END_TEST

#define SAFE(label)                                                                                \
    "{apiVersion: v1, kind: Namespace, metadata: {name: safe, labels: "                            \
    "{pod-security.kubernetes.io/" label "}}}"

START_TEST(a_namespace_enforces_pod_security)
{
    static const char pod[] = "{apiVersion: v1, kind: Pod, metadata: {name: free, namespace: "
                              "safe}, spec: {containers: [{name: main, "
                              "image: 'web:1', volumeMounts: [{name: h, mountPath: /h}]}], "
                              "volumes: [{name: h, hostPath: {path: /}}]}}";
    APPLY(1, SAFE("enforce: baseline"));
    EXPECT_MATCH(
        shoal_exits(1, 2, pod, "apply -f -"),
        "spec.volumes.0..hostPath: violates PodSecurity \"baseline:latest\": hostPath volumes");
    APPLY(2, SAFE("warn: restricted"));
    EXPECT_MATCH(APPLY(2, pod), "would violate PodSecurity \"restricted:latest\"");
    EXPECT_MATCH(APPLY(2, SAFE("enforce: baseline")),
                 "pods/safe/free keeps running, but .*hostPath");
}
END_TEST

START_TEST(a_namespace_is_deleted_with_its_objects)
{
    SHOAL(1, "create namespace lab");
    SHOAL(2, "create configmap settings -n lab --from-literal=a=b");
    APPLY(3, WORKLOAD(.replicas = 2, .metadata = "namespace: lab,"));
    SHOAL(3, "rollout status deployment/web -n lab");
    SHOAL(4, "delete namespace lab");
    cluster_run(1000);
    for (int n = 1; n <= NODES; n++)
        EXPECT_MATCH(SHOAL(n, "get deployments,configmaps,pods -n lab"), "^No ");
}
END_TEST

/* The winning side may never see the losing version (proto/state.md 3.5). */
START_TEST(a_write_that_lost_is_reported)
{
    APPLY(1, WORKLOAD(.replicas = 1));
    cluster_run(1000);
    nodes[4].side = nodes[5].side = 1;
    cluster_run(15000);
    APPLY(1, WORKLOAD(.replicas = 1, .image = "web:2"));
    APPLY(4, WORKLOAD(.replicas = 2));
    nodes[4].side = nodes[5].side = 0;
    cluster_run(20000);
    for (int n = 4; n <= 5; n++) {
        EXPECT_MATCH(SHOAL(n, "admin history deployment web"), "ConflictLost");
        EXPECT_MATCH(SHOAL(n, "describe deployment web"),
                     "ConflictLost: *version [0-9]+, written on n4");
    }
    for (int n = 1; n <= NODES; n++)
        EXPECT_MATCH(SHOAL(n, "get deployments -o jsonpath={.items[0].spec.replicas}"), "^1\n?$");
}
END_TEST

/* Sends a POST to the first node, and appends the token in the response as a header. */
static void request_token(const char *url, const char *body, struct buf *header)
{
    const char *token = strstr(cluster_request(1, "POST", url, "", body), "\"token\":\"");
    ck_assert_ptr_nonnull(token);
    token += strlen("\"token\":\"");
    buf_printf(header, "Authorization: Bearer %.*s\r\n", (int)strcspn(token, "\""), token);
}

static void expect_revocation(const char *header, const char *command)
{
    struct rig_connection watch;
    buf_auto_t request = BUF_INIT;
    for (int n = 1; n <= NODES; n++)
        EXPECT_MATCH(GET(n, PODS, header), "^HTTP/1.1 200");
    buf_printf(&request, "GET " PODS "?watch=true HTTP/1.1\r\nHost: x\r\n%s\r\n", header);
    rig_connect_as(&nodes[5].rig, &watch, RIG_GUARDED);
    cluster_put(&watch, (struct bytes){request.data, request.size_bytes});
    cluster_run(100);
    ck_assert(!watch.aborted && !watch.close_asked);
    SHOAL(4, "%s", command);
    cluster_run(2000);
    for (int n = 1; n <= NODES; n++)
        EXPECT_MATCH(GET(n, PODS, header), "^HTTP/1.1 401");
    ck_assert(watch.aborted || watch.close_asked);
    rig_hang_up(&watch);
}

START_TEST(a_credential_is_revoked_everywhere_within_two_seconds)
{
    buf_auto_t header = BUF_INIT;
    request_token("/shoal/v1/access", "{\"name\":\"viewer\",\"role\":\"view\"}", &header);
    expect_revocation(buf_text(&header), "access revoke viewer");
}
END_TEST

START_TEST(a_service_account_is_revoked_everywhere_within_two_seconds)
{
    buf_auto_t header = BUF_INIT;
    APPLY(1, "{apiVersion: v1, kind: ServiceAccount, metadata: {name: ci}}");
    APPLY(
        2,
        "{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: ci}, "
        "subjects: [{kind: ServiceAccount, name: ci}], roleRef: {kind: ClusterRole, name: view}}");
    request_token("/api/v1/namespaces/default/serviceaccounts/ci/token",
                  "{\"spec\":{\"expirationSeconds\":600}}", &header);
    expect_revocation(buf_text(&header), "delete serviceaccount ci");
}
END_TEST

START_TEST(a_table_lists_a_secret_that_cannot_be_decrypted)
{
    APPLY(1, "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: b}}");
    nodes[1].rig.data_key = nodes[1].rig.data_key_first = 2;
    EXPECT_MATCH(SHOAL(1, "get secrets"), "db +Opaque +1 ");
    EXPECT_MATCH(shoal_exits(1, 1, NULL, "get secrets -o json"), "cannot read the Secret db");
    SHOAL(1, "delete secret db");
}
END_TEST

START_TEST(a_table_with_objects_has_no_encrypted_value)
{
    static const char *const urls[] = {
        "/api/v1/namespaces/default/secrets?includeObject=Object",
        "/api/v1/namespaces/default/secrets/db?includeObject=Object"};
    static const char accept[] = "Accept: application/json;as=Table;v=v1;g=meta.k8s.io\r\n";
    APPLY(1, "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: b}}");
    EXPECT_MATCH(GET(1, urls[_i], accept), "^HTTP/1.1 200");
    EXPECT_MATCH(SHOAL(1, "get secrets"), "^NAME +TYPE +DATA +AGE\ndb +Opaque +1 +[0-9a-z]+\n$");
    EXPECT_MATCH(SHOAL(1, "get secrets --sort-by .type"), "\ndb +Opaque +1 ");
    nodes[1].rig.data_key = nodes[1].rig.data_key_first = 2;
    EXPECT_MATCH(GET(1, urls[_i], accept), "^HTTP/1.1 503");
}
END_TEST

#define QUOTA(cpu)                                                                                 \
    "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {requests.cpu: " cpu  \
    "}}}"
#define JOB_OF_ONE_CPU(name)                                                                       \
    "{apiVersion: batch/v1, kind: Job, metadata: {name: " name                                     \
    "}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: i, "       \
    "resources: {requests: {cpu: 1}}}]}}}}"

/* Kubernetes neither fails such a Job nor stops trying. */
START_TEST(a_waiting_job_is_reported_when_its_quota_becomes_too_small)
{
    APPLY(1, QUOTA("1"));
    APPLY(1, JOB_OF_ONE_CPU("first"));
    cluster_run(3000);
    APPLY(1, JOB_OF_ONE_CPU("second"));
    cluster_run(10000);
    ck_assert(!text_matches(SHOAL(1, "get events"), "FailedCreate"));
    APPLY(2, QUOTA("500m"));
    cluster_run(3000);
    EXPECT_MATCH(SHOAL(1, "get events"),
                 "FailedCreate +job/second +Error creating: exceeded quota: q: .* requests.cpu ");
    EXPECT_MATCH(GET(1, "/shoal/v1/problems", ""), "second.*Waiting does not help");
    APPLY(2, QUOTA("2"));
    cluster_run(3000);
    ck_assert_int_eq(ready_pods(1, NULL, 0), 2);
}
END_TEST

int main(void)
{
    TCase *tcase = tcase_create("objects");
    tcase_add_test(tcase, apply_is_idempotent_and_every_node_shows_the_same_pods);
    tcase_add_test(tcase, bad_manifests_are_rejected_with_their_place);
    tcase_add_test(tcase, an_endless_manifest_is_rejected_at_a_limit);
    tcase_add_test(tcase, claims_of_a_statefulset_are_not_pruned);
    tcase_add_test(tcase, a_service_that_a_rollback_creates_has_the_directory_of_its_project);
    tcase_add_test(tcase, a_namespace_enforces_pod_security);
    tcase_add_test(tcase, a_namespace_is_deleted_with_its_objects);
    tcase_add_test(tcase, a_write_that_lost_is_reported);
    tcase_add_test(tcase, a_credential_is_revoked_everywhere_within_two_seconds);
    tcase_add_test(tcase, a_service_account_is_revoked_everywhere_within_two_seconds);
    tcase_add_test(tcase, a_table_lists_a_secret_that_cannot_be_decrypted);
    tcase_add_test(tcase, a_waiting_job_is_reported_when_its_quota_becomes_too_small);
    tcase_add_loop_test(tcase, a_table_with_objects_has_no_encrypted_value, 0, 2);
    return cluster_main("cli/cluster_objects", tcase);
}
