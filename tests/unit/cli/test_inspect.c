/* Tests `describe`, `status`, `gossip status`, `logs`, `images` and `version`. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "tests/unit/cli/fake.h"
#include "tests/unit/cli/objects.h"

START_TEST(test_describe_pod)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " PODS "/eater", .status = 200, .body = KILLED},
        {.request = "GET " EVENTS, .status = 200, .body = LIST(BACK_OFF)}};
    static const char *const parts[] = {
        "Name:              eater\n",
        "Node:              m3\n",
        "Status:            CrashLoopBackOff\n",
        "Adopted:           yes",
        "Labels:            app=eater\n",
        "    Limits:        memory 16Mi\n",
        "    Last state:    Terminated\n",
        "      Reason:      OOMKilled\n",
        "      Exit code:   137\n",
        "    Restarts:      2\n",
        "back-off 20s?[2J",
        "  60s         Warning   BackOff   pod/eater   it ran out of memory\n",
    };
    struct fake_run run = FAKE_RUN(script, "describe", "pod", "eater");
    ck_assert_int_eq(run.code, 0);
    for (size_t i = 0; i < ARRAY_LENGTH(parts); i++)
        EXPECT_HAS(run.out, parts[i]);
    EXPECT_HAS_NOT(run.out, "\033");
    fake_run_fini(&run);
}
END_TEST

#define DAEMONSET                                                                                  \
    "{\"metadata\":{\"name\":\"watch\",\"namespace\":\"default\",\"uid\":\"d2\"},\"spec\":{"       \
    "\"updateStrategy\":{\"type\":\"RollingUpdate\",\"rollingUpdate\":{\"maxUnavailable\":1}}},"   \
    "\"status\":{\"desiredNumberScheduled\":2,\"currentNumberScheduled\":1,\"numberReady\":1,"     \
    "\"updatedNumberScheduled\":1,\"numberAvailable\":1,\"pendingSlots\":[{\"ordinal\":0,"         \
    "\"placed\":false,\"reason\":\"m2: not enough memory\"}]}}"

START_TEST(test_describe_daemonset)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /apis/apps/v1/namespaces/default/daemonsets/watch",
         .status = 200,
         .body = DAEMONSET},
        {.request = "GET " PODS, .status = 200, .body = LIST("")},
        {.request = "GET " EVENTS, .status = 200, .body = LIST("")},
    };
    struct fake_run run = FAKE_RUN(script, "describe", "ds", "watch");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "2 desired, 1 up to date, 1 ready, 1 available");
    EXPECT_HAS(run.out, "RollingUpdate, at most 1 unavailable");
    EXPECT_HAS(run.out, "m2: not enough memory");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_describe_job)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /apis/batch/v1/namespaces/default/jobs/pi",
         .status = 200,
         .body = "{\"metadata\":{\"name\":\"pi\",\"namespace\":\"default\",\"uid\":\"d1\"},"
                 "\"spec\":{\"completions\":3,\"parallelism\":2,\"backoffLimit\":6},\"status\":"
                 "{\"succeeded\":1,\"active\":2}}"},
        {.request = "GET " PODS, .status = 200, .body = LIST(RUNNING("pi-0", "m1"))},
        {.request = "GET " EVENTS, .status = 200, .body = LIST("")},
    };
    struct fake_run run = FAKE_RUN(script, "describe", "job", "pi");
    EXPECT_HAS(run.out, "3 desired, 1 succeeded, 2 running, 0 failed");
    EXPECT_HAS(run.out, "2 pods at once, 6 failures");
    EXPECT_HAS(run.out, "  pi-0   m1     1/1     Running");
    fake_run_fini(&run);
}
END_TEST

#define DEBUGGED(state)                                                                            \
    "{\"status\":{\"ephemeralContainerStatuses\":[{\"name\":\"d\",\"state\":{" state "}}]}}"

#define DEBUGGED_LOG                                                                               \
    {.request = "GET " PODS "/web-0/log?follow=true&container=d", .status = 200, .body = "done\n"}

/* No output is lost, even if the program exits just before the command attaches. */
START_TEST(test_debug_of_a_program_that_exits_immediately)
{
    static const struct fake_exchange alone[] = {
        {.request = "PATCH " PODS "/web-0/ephemeralcontainers", .status = 200, .body = "{}"},
        {.request = "GET " PODS "/web-0", .status = 200, .body = DEBUGGED("\"running\":{}")},
        DEBUGGED_LOG,
        {.status = 200, .body = DEBUGGED("\"terminated\":{\"exitCode\":3}")},
    };
    static const struct fake_exchange attached[] = {
        {.request = "PATCH " PODS "/web-0/ephemeralcontainers", .status = 200, .body = "{}"},
        {.request = "GET " PODS "/web-0", .status = 200, .body = DEBUGGED("\"running\":{}")},
        {.request =
             "GET " PODS "/web-0/attach?stdout=true&stderr=true&stdin=true&tty=false&container=d",
         .status = 409,
         .body = "{\"message\":\"container d is not running\"}"},
        DEBUGGED_LOG,
        {.status = 200, .body = DEBUGGED("\"terminated\":{\"exitCode\":3}")},
    };
    struct fake_run run =
        FAKE_RUN(alone, "debug", "web-0", "--image", "tools:1", "-c", "d", "--", "ps");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "done\n");
    ck_assert_int_eq(run.code, 3);
    fake_run_fini(&run);
    run = FAKE_RUN(attached, "debug", "-i", "web-0", "--image", "tools:1", "-c", "d", "--", "ps");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "done\n");
    ck_assert_int_eq(run.code, 3);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_describe_deployment_and_node)
{
    static const struct fake_exchange deployment[] = {
        {.request = "GET " DEPLOYMENTS "/web", .status = 200, .body = DEPLOYMENT},
        {.request = "GET " PODS, .status = 200, .body = LIST(RUNNING("web-0", "m1") "," KILLED)},
        {.request = "GET " EVENTS, .status = 200, .body = LIST(BACK_OFF)},
    };
    struct fake_run run = FAKE_RUN(deployment, "describe", "deploy", "web");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "3 desired, 2 total, 2 up to date, 2 ready, 1 available");
    EXPECT_HAS(run.out, "2         no node has enough cpu\n");
    EXPECT_HAS(run.out, "  web-0   m1     1/1     Running");
    EXPECT_HAS_NOT(run.out, "  eater"); /* Not listed in the pod table. */
    EXPECT_HAS(run.out, "Events:");
    fake_run_fini(&run);
    static const struct fake_exchange node[] = {
        {.request = "GET /api/v1/nodes/m1", .status = 200, .body = NODE("m1", "alive", "True")},
        {.request = "GET /api/v1/pods",
         .status = 200,
         .body = LIST(RUNNING("web-0", "m1") "," KILLED)},
        {.request = "GET " EVENTS, .status = 200, .body = LIST("")},
    };
    run = FAKE_RUN(node, "describe", "node", "m1");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "  cpu        0.25/2            12%\n");
    EXPECT_HAS(run.out, "web-0");
    EXPECT_HAS_NOT(run.out, "eater");
    fake_run_fini(&run);
}
END_TEST

#define REPORT(namespace_name, items)                                                              \
    "{\"node\":\"m1\",\"namespace\":\"" namespace_name "\",\"items\":[" items "]}"
#define HINTED(severity, message, hint, label)                                                     \
    "{\"severity\":\"" severity "\",\"details\":[{\"message\":\"" message "\",\"hint\":\"" hint    \
    "\",\"count\":1,\"objects\":[{\"label\":\"" label "\"}]}]}"
#define PROBLEM(severity, message, label) HINTED(severity, message, "Fix it.", label)
#define EMPTY                             {.status = 200, .body = LIST("")}
#define FORBIDDEN                         {.status = 403, .body = "{\"message\":\"forbidden\"}"}
#define PULLS(label)                      PROBLEM("error", "no such image", label)
#define FAILURES                                                                                   \
    PROBLEM("error", "back-off\\u001b[2J", "pod/eater on m3")                                      \
    "," PULLS("pod/a") "," PULLS("pod/b") "," PULLS("pod/c") "," PULLS("pod/d") "," HINTED(        \
        "error", "no such image", "Fix e.", "pod/e")

START_TEST(test_status)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/problems", .status = 200, .body = REPORT("", FAILURES)},
        {.request = "GET /shoal/v1/gossip", .status = 200, .body = GOSSIP},
        {.request = "GET /api/v1/nodes",
         .status = 200,
         .body = LIST(NODE("m2", "suspect", "Unknown") "," NODE("m1", "alive", "True"))},
        {.request = "GET /shoal/v1/quarantines", .status = 200, .body = LIST("")},
        {.request = "GET /apis/apps/v1/deployments?summary=true",
         .status = 200,
         .body = LIST(DEPLOYMENT)},
        {.request = "GET /apis/apps/v1/statefulsets?summary=true", .status = 200, .body = LIST("")},
        {.request = "GET /apis/apps/v1/daemonsets?summary=true",
         .status = 200,
         .body = LIST(DAEMONSET)},
        {.request = "GET /apis/apps/v1/replicasets?summary=true", .status = 200, .body = LIST("")},
        {.request = "GET /api/v1/replicationcontrollers?summary=true",
         .status = 200,
         .body = LIST("")},
        {.request = "GET /api/v1/persistentvolumeclaims", .status = 200, .body = LIST("")},
        {.request = "GET /api/v1/pods?summary=true",
         .status = 200,
         .body = LIST(RUNNING("web-0", "m2") "," RUNNING("web-1", "m1") "," KILLED)},
        EMPTY,
    };
    struct fake_run run = FAKE_RUN(script, "status");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out,
                     "Cluster 01234567: 2 nodes, 1 alive, as seen by m1\n"
                     "\n"
                     "NODE   STATE     FOR   ADDRESS         CPU          MEMORY        PODS\n"
                     "m1     alive     61s   10.0.0.1:7600   0.25/2 12%   64Mi/8Gi 0%   3/110\n"
                     "m2     suspect   61s   10.0.0.2:7600   0.25/2 12%   64Mi/8Gi 0%   3/110\n"
                     "\n"
                     "NAMESPACE   WORKLOAD               READY   WHERE\n"
                     "default     deployment.apps/web    2/3     m1:1 m2:1\n"
                     "default     daemonset.apps/watch   1/2     \n"
                     "default     pod/eater              0/1     m3\n"
                     "\n"
                     "Problems\n"
                     "  pod/eater on m3: back-off?[2J\n"
                     "    Hint: Fix it.\n"
                     "  pod/a, pod/b, pod/c and 1 more: no such image\n"
                     "    Hint: Fix it.\n"
                     "  pod/e: no such image\n"
                     "    Hint: Fix e.\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_status_of_a_user_with_one_namespace)
{
    static const struct fake_exchange script[] = {
        {.status = 200, .body = REPORT("default", "")},
        {.request = "GET " DEPLOYMENTS "?summary=true", .status = 200, .body = LIST(DEPLOYMENT)},
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        {.request = "GET " PODS "?summary=true",
         .status = 200,
         .body = LIST(RUNNING("web-0", "m2"))},
        EMPTY,
    };
    struct fake_run run = FAKE_RUN(script, "status");
    ck_assert_str_eq(run.out, "Namespace default, as seen by m1\n"
                              "\n"
                              "NAMESPACE   WORKLOAD              READY   WHERE\n"
                              "default     deployment.apps/web   2/3     m2:1\n"
                              "\n"
                              "All is well.\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_status_as_json_includes_the_objects)
{
    static const struct fake_exchange script[] = {
        {.status = 200, .body = REPORT("default", "")},
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
    };
    struct fake_run run = FAKE_RUN(script, "status", "-o", "json");
    EXPECT_HAS(run.out, "\"ingresses\": [],\n  \"jobs\": []");
    EXPECT_HAS(run.out, "\"services\": []");
    fake_run_fini(&run);
}
END_TEST

/* A RoleBinding grants only Deployments, in the default namespace. */
START_TEST(test_status_of_a_user_with_a_binding)
{
    static const struct fake_exchange script[] = {
        {.status = 200, .body = REPORT("", "")},
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        {.request = "GET " DEPLOYMENTS "?summary=true", .status = 200, .body = LIST(DEPLOYMENT)},
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        FORBIDDEN,
        EMPTY,
    };
    struct fake_run run = FAKE_RUN(script, "status");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "deployment.apps/web   2/3");
    EXPECT_HAS(run.out, "No problems that you may see.");
    EXPECT_HAS_NOT(run.out, "node");
    fake_run_fini(&run);
}
END_TEST

#define STARTS PROBLEM("error\",\"routine\":true,\"reason\":\"PodsNotReady", "it starts", "b")

static const struct {
    const char *report, *expected;
    int code;
} checks[] = {
    {REPORT("n", PROBLEM("error", "it is odd", "a")), "Problems\n  a: it is odd\n", 1},
    {REPORT("n", STARTS), "In progress\n  b: it starts\n", 0},
    {REPORT("n", PROBLEM("error", "it is odd", "a") "," STARTS), "Problems\n  a: it is odd\n", 1},
    {REPORT("n", PROBLEM("warning", "it is odd", "a")), "Warnings\n  a: it is odd\n", 1},
    {REPORT("n", PROBLEM("note", "it is odd", "a")), "is well.\n\nNotes\n  a: it is odd\n", 0},
};

START_TEST(test_status_check)
{
    const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/problems?namespace=n", .status = 200, .body = checks[_i].report},
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
    };
    struct fake_run run = FAKE_RUN(script, "status", "--check", "-n", "n");
    EXPECT_HAS(run.out, checks[_i].expected);
    ck_assert_int_eq(run.code, checks[_i].code);
    fake_run_fini(&run);
}
END_TEST

#define GPU_POD(name, phase)                                                                       \
    "{\"metadata\":{\"name\":\"" name "\",\"namespace\":\"n\",\"ownerReferences\":[{}]},"          \
    "\"spec\":{\"nodeName\":\"m1\"},\"status\":{\"phase\":\"" phase "\",\"containerStatuses\":"    \
    "[{\"allocatedResourcesStatus\":[{\"name\":\"a.com/gpu\",\"resources\":"                       \
    "[{\"resourceID\":\"0\"},{\"resourceID\":\"1\"}]}]}]}}"

START_TEST(test_status_shows_gpus_and_the_queue)
{
    static const struct fake_exchange script[] = {
        {.status = 200, .body = REPORT("n", "")},
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        EMPTY,
        {.status = 200, .body = LIST(GPU_POD("done", "Succeeded") "," GPU_POD("train", "Running"))},
        {.request = "GET /shoal/v1/queue?namespace=n",
         .status = 200,
         .body = "{\"count\":5000,\"items\":[{\"position\":2,\"kind\":\"Job\",\"namespace\":\"n\","
                 "\"name\":\"a\",\"pods\":3,\"priority\":7,\"reason\":\"full\"}],"
                 "\"reservations\":[{\"position\":1,\"nodes\":[\"m1\",\"m2\"]}]}"},
    };
    struct fake_run run = FAKE_RUN(script, "status", "--check");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "NAMESPACE   POD     NODE   DEVICES\n"
                        "n           train   m1     a.com/gpu 0 1\n"
                        "\n"
                        "Queue: 5000 waiting, first 1 shown\n"
                        "POSITION   NAMESPACE   KIND   NAME   PODS   PRIORITY   REASON\n"
                        "2          n           Job    a      3      7          full\n"
                        "Reserved: capacity on m1, m2 for a workload that you may not see");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_gossip_status)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/gossip", .status = 200, .body = GOSSIP}};
    struct fake_run run = FAKE_RUN(script, "gossip", "status");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(
        run.out,
        "Seen by m1 of cluster 0123456789abcdef; state digest d1d2\n"
        "Keys: 1 (seals), 2\n"
        "Local health: 0 (0 is healthy)\n"
        "\n"
        "NAME   ID      ADDRESS         STATE     FOR   INCARNATION   PATH       RTT       LOSS   "
        "DIRECT   ACCUSERS\n"
        "m1 *   id-m1   10.0.0.1:7600   alive     61s   1             -          -         -      "
        "-        \n"
        "m2     id-m2   10.0.0.2:7600   suspect   1s    4             relay:m1   1.23 ms   12%    "
        "8.1 s    m1\n"
        "Name conflict: id-m2 has the same name as another live node\n"
        "\n"
        "Protocol\n"
        "  probesSent       12\n"
        "  deathsDeclared   0\n"
        "\n"
        "Network\n"
        "  datagrams_in   5\n"
        "\n"
        "Rejected, by reason\n"
        "  datagrams_replayed   3\n");
    fake_run_fini(&run);
    run = FAKE_RUN(script, "gossip", "status", "-o", "json");
    EXPECT_HAS(run.out, "\"clusterId\": \"0123456789abcdef\"");
    fake_run_fini(&run);
    run = FAKE_RUN(script, "gossip", "status", "-o", "yaml");
    EXPECT_HAS(run.out, "clusterId: 0123456789abcdef\n");
    fake_run_fini(&run);
    run = FAKE_RUN(script, "gossip", "status", "-o", "wide");
    EXPECT_HAS(run.out, "DIRECT   GENERATION   HEARD   RECORD   AGREED   SOFTWARE   ACCUSERS\n");
    EXPECT_HAS(run.out, "8.1 s    7            3.2 s   9.0 s    1.5 s    shoal/1?   m1\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_gossip_trace)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/gossip/trace?durationMs=2000&node=m%202",
         .status = 200,
         .chunked = true,
         .body = "{\"wallMs\":3723004,\"event\":\"ping\",\"direction\":\"in\",\"peer\":\"m1\","
                 "\"detail\":\"ping seq=3\"}\n"
                 "{\"event\":\"lost\",\"count\":7}\n"
                 "{\"wallMs\":3723005,\"event\":\"dead\",\"direction\":\"local\",\"peer\":\"m3\","
                 "\"detail\":\"gone\\u001b[2J\"}\n"}};
    struct fake_run run = FAKE_RUN(script, "gossip", "trace", "--for", "2s", "--node", "m 2");
    ck_assert_str_eq(run.out, "01:02:03.004  m1           -> ping         ping seq=3\n"
                              "(7 events were dropped)\n"
                              "01:02:03.005  m3              dead         gone?[2J\n");
    fake_run_fini(&run);
    run = FAKE_RUN(script, "gossip", "trace", "--for", "2s", "--node", "m 2", "-o", "json");
    EXPECT_HAS(run.out, "{\"event\":\"lost\",\"count\":7}\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("gossip", "trace", "--for", "soon");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "--for");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_top_shows_gpus)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /apis/metrics.k8s.io/v1beta1/nodes",
         .status = 200,
         .body =
             "{\"items\":[{\"metadata\":{\"name\":\"a\"},\"gpus\":[{\"utilizationPercent\":90,"
             "\"memoryUsedBytes\":1048576,\"memoryTotalBytes\":4194304},{\"utilizationPercent\":10}"
             ",{\"memoryTotalBytes\":4194304}]},{\"metadata\":{\"name\":\"b\"}}]}"},
        {.request = "GET /api/v1/nodes", .status = 200, .body = "{\"items\":[]}"}};
    struct fake_run run = FAKE_RUN(script, "top", "nodes");
    EXPECT_HAS(run.out, "GPUS   GPU%   GPU-MEMORY\n");
    EXPECT_HAS(run.out, " 3      50%    1Mi/8Mi\n");
    EXPECT_HAS(run.out, " 0      -      -\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_top_of_the_last_hour)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /apis/metrics.k8s.io/v1beta1/namespaces/default/pods/web?sinceSeconds=600",
         .status = 200,
         .body = "{\"hour\":[[1000,0,1024,0,10],[1015,8,20480,0,20480],[1030,4,1024,0,10]]}"}};
    struct fake_run run = FAKE_RUN(script, "top", "pod", "web", "--since", "10m");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "LAST 30s");
    EXPECT_HAS(run.out, "cpu        0m       4m       8m       ▁█▄\n");
    EXPECT_HAS(run.out, "memory     1024Ki   7509Ki   20Mi     ▁█▁\n");
    EXPECT_HAS(run.out, "sent       10/s     6833/s   20Ki/s   ▁█▁\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("top", "pods", "--since", "10m");
    ck_assert_int_eq(run.code, 2);
    EXPECT_HAS(run.err, "--since requires a single pod or node");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_a_week_of_history)
{
    static const struct fake_exchange usage[] = {
        {.request = "GET /shoal/v1/history/usage?namespace=default&for=Deployment%2Fweb&"
                    "sinceSeconds=604800",
         .status = 200,
         .body = "{\"items\":[[0,4,1024],[900,8,20480],[1800,0,1024]],\"unavailable\":[\"m2\"]}"}};
    struct fake_run run = FAKE_RUN(usage, "top", "deploy/web", "--since", "7d");
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "20Mi   ▁█▁        1970-01-01T00:15:00Z\n");
    ck_assert_ptr_null(strstr(run.out, "sent"));
    EXPECT_HAS(run.err, "the history of node m2 is unavailable");
    fake_run_fini(&run);
    static const struct fake_exchange warnings[] = {
        {.request = "GET /shoal/v1/history/warnings?namespace=default&for=CronJob%2Fc&"
                    "sinceSeconds=43200",
         .status = 200,
         .body = "{\"items\":[{\"type\":\"Warning\",\"message\":\"exit code 3\","
                 "\"involvedObject\":{\"kind\":\"Pod\",\"name\":\"p\"}}],\"truncated\":true}"}};
    run = FAKE_RUN(warnings, "events", "cronjob/c", "--since", "12h");
    EXPECT_HAS(run.out, "exit code 3");
    EXPECT_HAS(run.err, "some warnings are left out");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("events", "--since", "12h", "-w");
    ck_assert_int_eq(run.code, 2);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_logs)
{
    static const struct fake_exchange script[] = {
        {.request =
             "GET " PODS "/web-0/log?container=a%20b&tailLines=5&sinceSeconds=2&previous=true&"
             "follow=true&timestamps=true",
         .status = 200,
         .body = "one\n\033[1mtwo\n",
         .chunked = true}};
    struct fake_run run = FAKE_RUN(script, "logs", "web-0", "-fp", "-c", "a b", "--tail", "5",
                                   "--since", "1500ms", "--timestamps");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "one\n\033[1mtwo\n");
    fake_run_fini(&run);
    static const struct fake_exchange of_deployment[] = {
        {.request = "GET " DEPLOYMENTS "/web", .status = 200, .body = DEPLOYMENT},
        {.request = "GET " PODS, .status = 200, .body = LIST(RUNNING("web-0", "m1"))},
        {.request = "GET " PODS "/web-0/log?container=web&follow=false&timestamps=false",
         .status = 200,
         .body = "x"},
    };
    run = FAKE_RUN(of_deployment, "logs", "deployment/web");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "x");
    ck_assert_str_eq(run.err, "");
    fake_run_fini(&run);
    static const struct fake_exchange of_service[] = {
        {.request = "GET /api/v1/namespaces/default/services/web",
         .status = 200,
         .body = "{\"spec\":{\"selector\":{\"app\":\"eater\"}}}"},
        {.request = "GET " PODS, .status = 200, .body = LIST(RUNNING("web-0", "m1") "," KILLED)},
        {.request = "GET " PODS "/eater/log?container=main&follow=false&timestamps=false",
         .status = 200,
         .body = "x"},
    };
    run = FAKE_RUN(of_service, "logs", "svc/web");
    ck_assert_str_eq(run.err, "");
    ck_assert_str_eq(run.out, "x");
    fake_run_fini(&run);
    static const struct fake_exchange waiting[] = {
        {.status = 200,
         .body = "{\"spec\":{\"replicas\":1},\"status\":{\"pendingSlots\":[{\"reason\":\"no "
                 "room\"}]}}"},
        {.status = 200, .body = LIST("")},
    };
    run = FAKE_RUN(waiting, "logs", "deployment/web");
    ck_assert_str_eq(run.err, "shoal: the deployment web has no pods: no room\n");
    fake_run_fini(&run);
    static const struct fake_exchange none[] = {
        {.status = 404, .body = "{\"message\":\"pods \\\"x\\\" not found in namespace default\"}"},
        {.request = "GET " DEPLOYMENTS "/x", .status = 404, .body = "{}"},
        {.status = 404},
        {.status = 404}};
    run = FAKE_RUN(none, "logs", "x");
    ck_assert_int_eq(run.code, 1);
    ck_assert_str_eq(run.err, "shoal: pods \"x\" not found in namespace default\n");
    fake_run_fini(&run);
    static const struct fake_exchange a_deployment[] = {
        {.status = 404, .body = "{}"},
        {.request = "GET " DEPLOYMENTS "/web", .status = 200, .body = DEPLOYMENT},
        {.request = "GET " DEPLOYMENTS "/web", .status = 200, .body = DEPLOYMENT},
        {.status = 200, .body = "{\"items\":[]}"}};
    run = FAKE_RUN(a_deployment, "logs", "web");
    EXPECT_HAS(run.err, "the deployment web has no pods");
    fake_run_fini(&run);
}
END_TEST

#define LOG_LIST                                                                                   \
    "GET "                                                                                         \
    "/shoal/v1/"                                                                                   \
    "logs?sinceSeconds=60&restarts=true&namespace=default&owner=deployments.apps%2Fdefault%2Fweb&"
#define LOG_ARCHIVE(pod, started)                                                                  \
    "{\"pod\":\"" pod "\",\"archive\":\"1\",\"startedMs\":" started ",\"containers\":[\"c\"]}"
#define LOG_QUERY                                                                                  \
    "/log?archive=1&node=f&scope=s&sinceSeconds=60&restarts=true&timestamps=true&follow=false&"    \
    "container=c"

START_TEST(test_logs_of_a_deleted_workload)
{
    static const struct fake_exchange script[] = {
        {.request = "GET " DEPLOYMENTS "/web", .status = 404, .body = "{}"},
        {.request = LOG_LIST,
         .status = 200,
         .body = "{\"scope\":\"s\",\"unavailable\":[\"m3\"],\"pages\":[{\"node\":\"f\","
                 "\"continue\":\"1\",\"items\":[" LOG_ARCHIVE("new", "2") "]}]}"},
        {.request = LOG_LIST "node=f&scope=s&continue=1&",
         .status = 200,
         .body = "{\"node\":\"f\",\"items\":[" LOG_ARCHIVE("old", "1") "]}"},
        {.request = "GET " PODS "/old" LOG_QUERY,
         .status = 200,
         .body = "2026-01-31T11:59:01.000000000Z one\n"},
        {.request = "GET " PODS "/new" LOG_QUERY,
         .status = 200,
         .body = "2026-01-31T11:59:02.000000000Z two"},
    };
    struct fake_run run =
        FAKE_RUN(script, "logs", "deployment/web", "--since", "1m", "--max-log-requests", "1");
    ck_assert_str_eq(run.err, "shoal: node m3 did not respond, so its logs may be missing\n");
    ck_assert_str_eq(run.out, "[pod/old/c] one\n[pod/new/c] two\n");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_logs_of_a_node_that_fails_between_pages)
{
    static const struct fake_exchange script[] = {
        {.status = 404, .body = "{}"},
        {.request = LOG_LIST,
         .status = 200,
         .body = "{\"scope\":\"s\",\"pages\":[{\"node\":\"e\",\"continue\":\"1\",\"items\":[]},"
                 "{\"node\":\"f\",\"items\":[" LOG_ARCHIVE("old", "1") "]}]}"},
        {.status = 502, .body = "{\"message\":\"m2 is down\"}"},
        {.request = "GET " PODS "/old" LOG_QUERY,
         .status = 200,
         .body = "2026-01-31T11:59:01.000000000Z one\n"},
    };
    struct fake_run run = FAKE_RUN(script, "logs", "deployment/web", "--since", "1m");
    ck_assert_str_eq(run.err, "shoal: some logs of one node may be missing: m2 is down\n");
    EXPECT_HAS(run.out, "one\n");
    ck_assert_int_eq(run.code, 0);
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_image_load)
{
    static const struct fake_exchange script[] = {
        {.request = "POST /shoal/v1/images",
         .contains = "archive",
         .status = 201,
         .body = "{\"node\":\"m1\",\"references\":[\"shoal.example/web:1\",\"b:2\"]}"}};
    const char *path = fake_file("web.tar", "archive");
    struct fake_run run = FAKE_RUN(script, "image", "load", path);
    ck_assert_int_eq(run.code, 0);
    EXPECT_HAS(run.out, "web.tar: loaded shoal.example/web:1, b:2 on m1\n");
    ck_assert_uint_eq(run.body_bytes, 7);
    ck_assert(!run.body_was_chunked);
    fake_run_fini(&run);
    fake_input = "archive";
    run = FAKE_RUN(script, "image", "load", "-");
    EXPECT_HAS(run.out, "stdin: loaded shoal.example/web:1");
    ck_assert_uint_eq(run.body_bytes, 7);
    ck_assert(run.body_was_chunked);
    fake_run_fini(&run);
    static const struct fake_exchange bad_archive[] = {
        {.status = 422, .body = "{\"message\":\"this is no archive\"}"}};
    run = FAKE_RUN(bad_archive, "image", "load", path);
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.err, "web.tar: this is no archive\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("image", "load", fake_directory());
    EXPECT_HAS(run.err, "is a directory; send it as an archive: tar -C ");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("image", "load", "/does/not/exist");
    EXPECT_HAS(run.err, "/does/not/exist: No such file");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_image_list_shortens_a_digest_in_a_tag)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/images",
         .status = 200,
         .body = "{\"items\":[{\"references\":\"files.example/shop:"
                 "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef b:2\"}]}"}};
    struct fake_run run = FAKE_RUN(script, "image", "list");
    EXPECT_HAS(run.out, "\nfiles.example/shop:0123456789ab... ");
    EXPECT_HAS(run.out, "\nb:2 ");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_image_list)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/images",
         .status = 200,
         .body =
             "{\"items\":[{\"id\":\"sha256:0123456789abcdef0123\",\"references\":\"a:1 b:2\","
             "\"sizeBytes\":1048576,\"containers\":3,\"loadedAt\":\"2026-01-31T11:00:00Z\"},{"
             "\"id\":"
             "\"sha256:ff\",\"references\":\"\"},"
             "{\"id\":\"ee\",\"manifest\":\"m\",\"references\":\"namespaces.shoal.dev/shop:m\"}]}"},
        {.request = "GET /apis/shoal.dev/v1/namespaces/shop/namespacedimages",
         .status = 200,
         .body = "{\"items\":[{\"manifest\":\"m\",\"references\":\"web:1\"}]}"}};
    struct fake_run run = FAKE_RUN(script, "image", "list");
    ck_assert_str_eq(run.out,
                     "REFERENCE   ID             SIZE   CONTAINERS   LOADED      NAMESPACE\n"
                     "a:1         0123456789ab   1Mi    3            60m         <all>\n"
                     "b:2         0123456789ab   1Mi    3            60m         <all>\n"
                     "<none>      ff             0      0            <unknown>   <all>\n"
                     "web:1       ee             0      0            <unknown>   shop\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_image_pull)
{
    static const struct fake_exchange script[] = {
        {.request = "POST /shoal/v1/images/pull?image=web%3A1",
         .status = 200,
         .body = "{\"doneBytes\":1,\"totalBytes\":9}\n{\"node\":\"m1\"}\n"},
        {.request = "POST /shoal/v1/images/pull?image=no%3A1",
         .status = 200,
         .body = "{\"error\":\"the registry does not have it\"}\n"}};
    struct fake_run run = FAKE_RUN(script, "image", "pull", "web:1", "no:1");
    ck_assert_int_eq(run.code, 1);
    EXPECT_HAS(run.out, "web:1: pulled on m1\n");
    EXPECT_HAS(run.err, "no:1: the registry does not have it\n");
    fake_run_fini(&run);
}
END_TEST

#define HEX_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define HEX_B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

START_TEST(test_image_save)
{
    const struct fake_exchange script[] = {
        {.request = "GET /shoal/v1/blobs/manifest?of=web",
         .status = 200,
         .body = "{\"config\":{\"digest\":\"sha256:" HEX_A "\",\"size\":2},\"layers\":[{\"digest\":"
                 "\"sha256:" HEX_B "\",\"size\":3}]}"},
        {.request = "GET /shoal/v1/blobs/sha256:" HEX_A "?size=2&image=web",
         .status = 200,
         .body = "{}"},
        {.request = "GET /shoal/v1/blobs/sha256:" HEX_B "?size=3&image=web",
         .status = 200,
         .body = _i == 0 ? "abc" : "abcd"},
    };
    char path[4096];
    char archive[8192] = "";
    TEXT_FORMAT(path, "%s/web.tar", fake_directory());
    struct fake_run run = FAKE_RUN(script, "image", "save", "web", "-o", path);
    ck_assert_int_eq(run.code, _i);
    FILE *file = fopen(path, "rbe");
    ck_assert_int_eq(file == NULL, _i); /* A corrupt archive is deleted. */
    if (file != NULL) {
        ck_assert_uint_eq(fread(archive, 1, sizeof(archive), file), 8 * 512);
        (void)fclose(file);
        ck_assert_str_eq(archive, HEX_A ".json");
        ck_assert_str_eq(archive + 512, "{}");
        ck_assert_str_eq(archive + 1024, HEX_B ".tar");
        ck_assert_str_eq(archive + 1536, "abc");
        ck_assert_str_eq(archive + 2560,
                         "[{\"Config\":\"" HEX_A ".json\",\"RepoTags\":[\"web:latest\"],"
                         "\"Layers\":[\"" HEX_B ".tar\"]}]");
    }
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_image_removal)
{
    static const struct fake_exchange script[] = {
        {.request = "DELETE /shoal/v1/images?image=web%3A1",
         .status = 200,
         .body = "{\"node\":\"m1\",\"references\":[\"web:1\"],\"freedBytes\":1048576}"}};
    static const struct fake_exchange unused[] = {
        {.request = "DELETE /shoal/v1/images/unused",
         .status = 200,
         .body = "{\"node\":\"m1\",\"references\":[],\"freedBytes\":0}"}};
    struct fake_run run = FAKE_RUN(script, "image", "rm", "web:1");
    ck_assert_str_eq(run.out, "web:1 removed\n1Mi freed on m1\n");
    fake_run_fini(&run);
    run = FAKE_RUN(unused, "image", "prune");
    ck_assert_str_eq(run.out, "0 freed on m1\n");
    fake_run_fini(&run);
}
END_TEST

START_TEST(test_version)
{
    static const struct fake_exchange script[] = {
        {.request = "GET /version", .status = 200, .body = "{\"shoalVersion\":\"0.1.0\"}"}};
    struct fake_run run = FAKE_RUN(script, "version");
    ck_assert_str_eq(run.out, "shoal 9.9\nagent: shoal 0.1.0\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("version", "--server", "nowhere");
    ck_assert_int_eq(run.code, 0);
    ck_assert_str_eq(run.out, "shoal 9.9\nagent: none (no agent answers at nowhere)\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("version", "--client");
    ck_assert_str_eq(run.out, "shoal 9.9\n");
    fake_run_fini(&run);
    run = FAKE_RUN_ALONE("--version");
    ck_assert_str_eq(run.out, "shoal 9.9\n");
    fake_run_fini(&run);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("cli/inspect");
    TCase *tcase = tcase_create("all");
    tcase_set_timeout(tcase, 30);
    tcase_add_test(tcase, test_describe_pod);
    tcase_add_test(tcase, test_describe_daemonset);
    tcase_add_test(tcase, test_describe_job);
    tcase_add_test(tcase, test_debug_of_a_program_that_exits_immediately);
    tcase_add_test(tcase, test_describe_deployment_and_node);
    tcase_add_test(tcase, test_status);
    tcase_add_test(tcase, test_status_shows_gpus_and_the_queue);
    tcase_add_test(tcase, test_status_of_a_user_with_one_namespace);
    tcase_add_test(tcase, test_status_as_json_includes_the_objects);
    tcase_add_test(tcase, test_status_of_a_user_with_a_binding);
    tcase_add_loop_test(tcase, test_status_check, 0, ARRAY_LENGTH(checks));
    tcase_add_test(tcase, test_gossip_status);
    tcase_add_test(tcase, test_gossip_trace);
    tcase_add_test(tcase, test_top_shows_gpus);
    tcase_add_test(tcase, test_top_of_the_last_hour);
    tcase_add_test(tcase, test_a_week_of_history);
    tcase_add_test(tcase, test_logs);
    tcase_add_test(tcase, test_logs_of_a_deleted_workload);
    tcase_add_test(tcase, test_image_load);
    tcase_add_test(tcase, test_image_list);
    tcase_add_test(tcase, test_image_list_shortens_a_digest_in_a_tag);
    tcase_add_test(tcase, test_image_pull);
    tcase_add_test(tcase, test_image_removal);
    tcase_add_loop_test(tcase, test_image_save, 0, 2);
    tcase_add_test(tcase, test_version);
    tcase_add_test(tcase, test_logs_of_a_node_that_fails_between_pages);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
