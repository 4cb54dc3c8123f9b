/* Tests every rule of the Pod Security Standards, with rejected and barely allowed pods. */
#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/memory.h"
#include "model/admission/grants.h"
#include "model/admission/pod_security.h"
#include "model/decode/workload.h"
#include "tests/unit/model/support.h"

enum { BASELINE = MODEL_POD_SECURITY_BASELINE, RESTRICTED = MODEL_POD_SECURITY_RESTRICTED };

/* The container settings that the restricted level requires. */
#define GOOD                                                                                       \
    "'allowPrivilegeEscalation':false,'runAsNonRoot':true,"                                        \
    "'seccompProfile':{'type':'RuntimeDefault'},'capabilities':{'drop':['ALL']}"
#define CONTAINER(security) "'containers':[{'name':'c','securityContext':{" security "}}]"

struct row {
    int level;
    uint32_t minor; /* 0 means the latest version. */
    const char *spec;
    const char *rule; /* NULL if the pod is allowed. */
    const char *path;
};

static const struct row rows[] = {
    /* Host namespaces. */
    {BASELINE, 0, "'hostNetwork':true", "host namespaces", "spec.hostNetwork"},
    {BASELINE, 0, "'hostPID':true", "host namespaces", "spec.hostPID"},
    {BASELINE, 0, "'hostIPC':true", "host namespaces", "spec.hostIPC"},
    {BASELINE, 0, "'hostNetwork':false,'hostPID':false,'hostIPC':false", NULL, NULL},
    /* Privileged containers. */
    {BASELINE, 0, CONTAINER("'privileged':true"), "privileged",
     "spec.containers[0].securityContext.privileged"},
    {BASELINE, 0, "'initContainers':[{'securityContext':{'privileged':true}}]", "privileged",
     "spec.initContainers[0].securityContext.privileged"},
    {BASELINE, 0, CONTAINER("'privileged':false"), NULL, NULL},
    /* Capabilities. */
    {BASELINE, 0, CONTAINER("'capabilities':{'add':['CHOWN','NET_RAW']}"),
     "non-default capabilities", "spec.containers[0].securityContext.capabilities.add[1]"},
    {BASELINE, 0, CONTAINER("'capabilities':{'add':['ALL']}"), "non-default capabilities",
     "spec.containers[0].securityContext.capabilities.add[0]"},
    {BASELINE, 0,
     CONTAINER("'capabilities':{'add':['AUDIT_WRITE','CHOWN','DAC_OVERRIDE','FOWNER','FSETID',"
               "'KILL','MKNOD','NET_BIND_SERVICE','SETFCAP','SETGID','SETPCAP','SETUID',"
               "'SYS_CHROOT']}"),
     NULL, NULL},
    /* Volumes. */
    {BASELINE, 0, "'volumes':[{'name':'v','emptyDir':{}},{'name':'h','hostPath':{'path':'/'}}]",
     "hostPath volumes", "spec.volumes[1].hostPath"},
    {BASELINE, 0, "'volumes':[{'name':'v','nfs':{}}]", NULL, NULL},
    {RESTRICTED, 0, "'volumes':[{'name':'v','nfs':{}}]", "restricted volume types",
     "spec.volumes[0].nfs"},
    {RESTRICTED, 0,
     "'volumes':[{'configMap':{}},{'csi':{}},{'downwardAPI':{}},{'emptyDir':{}},{'ephemeral':{}},"
     "{'persistentVolumeClaim':{}},{'projected':{}},{'secret':{}},{'image':{}}]",
     NULL, NULL},
    /* Host ports and probe hosts. */
    {BASELINE, 0, "'containers':[{'ports':[{'containerPort':80,'hostPort':80}]}]", "hostPort",
     "spec.containers[0].ports[0].hostPort"},
    {BASELINE, 0, "'containers':[{'ports':[{'containerPort':80,'hostPort':0}]}]", NULL, NULL},
    {BASELINE, 0, "'containers':[{'livenessProbe':{'tcpSocket':{'host':'192.0.2.1'}}}]",
     "probe or lifecycle host", "spec.containers[0].livenessProbe.tcpSocket.host"},
    {BASELINE, 0, "'containers':[{'lifecycle':{'preStop':{'httpGet':{'host':'a'}}}}]",
     "probe or lifecycle host", "spec.containers[0].lifecycle.preStop.httpGet.host"},
    {BASELINE, 33, "'containers':[{'livenessProbe':{'tcpSocket':{'host':'192.0.2.1'}}}]", NULL,
     NULL},
    {BASELINE, 0, "'containers':[{'readinessProbe':{'httpGet':{'host':'','port':80}}}]", NULL,
     NULL},
    /* Security profiles. */
    {BASELINE, 0, "'securityContext':{'appArmorProfile':{'type':'Unconfined'}}",
     "forbidden AppArmor profile", "spec.securityContext.appArmorProfile.type"},
    {BASELINE, 0, CONTAINER("'appArmorProfile':{'type':'Localhost'}"), NULL, NULL},
    {BASELINE, 0, "'securityContext':{'seccompProfile':{'type':'Unconfined'}}", "seccompProfile",
     "spec.securityContext.seccompProfile.type"},
    {BASELINE, 0, CONTAINER("'seccompProfile':{'type':'Localhost'}"), NULL, NULL},
    {BASELINE, 0, CONTAINER("'seLinuxOptions':{'type':'spc_t'}"), "seLinuxOptions",
     "spec.containers[0].securityContext.seLinuxOptions"},
    {BASELINE, 0, "'securityContext':{'seLinuxOptions':{'user':'a'}}", "seLinuxOptions",
     "spec.securityContext.seLinuxOptions"},
    {BASELINE, 0, "'securityContext':{'seLinuxOptions':{'type':'container_t','level':'a'}}", NULL,
     NULL},
    {BASELINE, 0, CONTAINER("'procMount':'Unmasked'"), "procMount",
     "spec.containers[0].securityContext.procMount"},
    {BASELINE, 0, CONTAINER("'procMount':'Default'"), NULL, NULL},
    {BASELINE, 0, "'securityContext':{'sysctls':[{'name':'kernel.msgmax'}]}", "forbidden sysctls",
     "spec.securityContext.sysctls[0]"},
    {BASELINE, 0, "'securityContext':{'sysctls':[{'name':'net.ipv4.tcp_syncookies'}]}", NULL, NULL},
    {BASELINE, 0, "'securityContext':{'windowsOptions':{'hostProcess':true}}", "hostProcess",
     "spec.securityContext.windowsOptions.hostProcess"},
    /* Requirements of the restricted level. */
    {RESTRICTED, 0,
     CONTAINER("'runAsNonRoot':true,'seccompProfile':{'type':'RuntimeDefault'},"
               "'capabilities':{'drop':['ALL']}"),
     "allowPrivilegeEscalation != false",
     "spec.containers[0].securityContext.allowPrivilegeEscalation"},
    {RESTRICTED, 0,
     CONTAINER("'allowPrivilegeEscalation':false,'runAsNonRoot':true,"
               "'seccompProfile':{'type':'RuntimeDefault'},'capabilities':{'drop':['KILL']}"),
     "unrestricted capabilities", "spec.containers[0].securityContext.capabilities.drop"},
    {RESTRICTED, 0,
     CONTAINER("'allowPrivilegeEscalation':false,'runAsNonRoot':true,"
               "'seccompProfile':{'type':'RuntimeDefault'},"
               "'capabilities':{'drop':['ALL'],'add':['CHOWN']}"),
     "unrestricted capabilities", "spec.containers[0].securityContext.capabilities.add[0]"},
    {RESTRICTED, 0,
     CONTAINER("'allowPrivilegeEscalation':false,'runAsNonRoot':true,"
               "'seccompProfile':{'type':'Localhost'},"
               "'capabilities':{'drop':['ALL'],'add':['NET_BIND_SERVICE']}"),
     NULL, NULL},
    {RESTRICTED, 21,
     CONTAINER("'allowPrivilegeEscalation':false,'runAsNonRoot':true,"
               "'seccompProfile':{'type':'RuntimeDefault'}"),
     NULL, NULL},
    {RESTRICTED, 0,
     CONTAINER("'allowPrivilegeEscalation':false,'capabilities':{'drop':['ALL']},"
               "'seccompProfile':{'type':'RuntimeDefault'}"),
     "runAsNonRoot != true", "spec.containers[0].securityContext.runAsNonRoot"},
    {RESTRICTED, 0,
     "'securityContext':{'runAsNonRoot':true}," CONTAINER(
         "'allowPrivilegeEscalation':false,'capabilities':{'drop':['ALL']},'runAsNonRoot':false,"
         "'seccompProfile':{'type':'RuntimeDefault'}"),
     "runAsNonRoot != true", "spec.containers[0].securityContext.runAsNonRoot"},
    {RESTRICTED, 0,
     CONTAINER("'allowPrivilegeEscalation':false,'capabilities':{'drop':['ALL']},"
               "'runAsNonRoot':true"),
     "seccompProfile", "spec.containers[0].securityContext.seccompProfile"},
    {RESTRICTED, 0,
     "'securityContext':{'runAsNonRoot':true,'seccompProfile':{'type':'RuntimeDefault'}}"
     "," CONTAINER("'allowPrivilegeEscalation':false,'capabilities':{'drop':['ALL']}"),
     NULL, NULL},
    {RESTRICTED, 0, "'securityContext':{'runAsUser':0}," CONTAINER(GOOD), "runAsUser=0",
     "spec.securityContext.runAsUser"},
    {RESTRICTED, 0, CONTAINER(GOOD ",'runAsUser':0"), "runAsUser=0",
     "spec.containers[0].securityContext.runAsUser"},
    {RESTRICTED, 22, CONTAINER(GOOD ",'runAsUser':0"), NULL, NULL},
    {RESTRICTED, 0, CONTAINER(GOOD ",'runAsUser':1000"), NULL, NULL},
    /* Each level includes the rules of the one below. */
    {RESTRICTED, 0, "'hostNetwork':true," CONTAINER(GOOD), "host namespaces", "spec.hostNetwork"},
    {MODEL_POD_SECURITY_PRIVILEGED, 0, "'hostNetwork':true," CONTAINER("'privileged':true"), NULL,
     NULL},
};

static char *quoted(const char *before, const char *spec, const char *after)
{
    struct buf text = BUF_INIT;
    buf_printf(&text, "%s%s%s", before, spec, after);
    for (size_t i = 0; i < text.size_bytes; i++)
        if (text.data[i] == '\'')
            text.data[i] = '"';
    return (char *)buf_take(&text, &(size_t){0});
}

static struct bytes bytes_of(const char *text)
{
    return (struct bytes){(const uint8_t *)text, strlen(text)};
}

static void check_row(const struct row *row)
{
    char *pod = quoted("{'apiVersion':'v1','kind':'Pod','spec':{", row->spec, "}}");
    const struct model_pod_security security = {.level = (enum model_pod_security_level)row->level,
                                                .minor = row->minor > 0 ? row->minor : UINT32_MAX};
    struct model_issues issues = {.items = NULL};
    size_t count = model_pod_security_check(bytes_of(pod), &security, false, &issues);
    ck_assert_msg(count == (row->rule != NULL), "%zu issues for %s, first: %s", count, pod,
                  count > 0 ? issues.items[0].message : "");
    if (row->rule != NULL) {
        ck_assert_str_eq(issues.items[0].path, row->path);
        ck_assert_msg(strstr(issues.items[0].message, row->rule) != NULL, "%s",
                      issues.items[0].message);
        ck_assert(!issues.items[0].warning);
    }
    model_issues_fini(&issues);
    mem_free(pod);
}

START_TEST(each_rule_rejects_only_its_violations)
{
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++)
        check_row(&rows[i]);
}
END_TEST

START_TEST(a_template_is_checked_at_its_path)
{
    char *deployment = quoted("{'apiVersion':'apps/v1','kind':'Deployment','spec':{'template':{",
                              "'metadata':{'annotations':{"
                              "'container.apparmor.security.beta.kubernetes.io/c':'unconfined'}},"
                              "'spec':{'hostNetwork':true}",
                              "}}}");
    const struct model_pod_security security = {.level = MODEL_POD_SECURITY_BASELINE, .minor = 30};
    struct model_issues issues = {.items = NULL};
    ck_assert_uint_eq(model_pod_security_check(bytes_of(deployment), &security, true, &issues), 2);
    ck_assert_str_eq(issues.items[0].path, "spec.template.spec.hostNetwork");
    ck_assert_str_eq(issues.items[0].message, "would violate PodSecurity \"baseline:v1.30\": host "
                                              "namespaces; remove hostNetwork");
    ck_assert(issues.items[0].warning && issues.errors_count == 0);
    ck_assert_str_eq(issues.items[1].path, "spec.template.metadata.annotations"
                                           "[container.apparmor.security.beta.kubernetes.io/c]");
    model_issues_fini(&issues);
    mem_free(deployment);
}
END_TEST

START_TEST(namespace_labels_select_the_level)
{
    char *namespace = quoted("{'apiVersion':'v1','kind':'Namespace','metadata':{'labels':{",
                             "'pod-security.kubernetes.io/enforce':'baseline',"
                             "'pod-security.kubernetes.io/warn':'restricted',"
                             "'pod-security.kubernetes.io/warn-version':'v1.28'",
                             "}}}");
    struct model_pod_security enforce = model_pod_security_of(bytes_of(namespace), "enforce");
    struct model_pod_security warn = model_pod_security_of(bytes_of(namespace), "warn");
    struct model_pod_security none = model_pod_security_of((struct bytes){.data = NULL}, "enforce");
    ck_assert(enforce.level == MODEL_POD_SECURITY_BASELINE && enforce.minor == UINT32_MAX);
    ck_assert(warn.level == MODEL_POD_SECURITY_RESTRICTED && warn.minor == 28);
    ck_assert(none.level == MODEL_POD_SECURITY_PRIVILEGED);
    mem_free(namespace);
}
END_TEST

/* `shoal agent --forbid` is checked against this set. */
START_TEST(a_workload_lists_its_privileges)
{
    static const struct {
        const char *spec;
        const char *names[4];
    } cases[] = {
        {"containers: [{name: c, image: a}]", {NULL}},
        {"hostNetwork: true, containers: [{name: c, image: a}]", {"hostNetwork", "hostPort"}},
        {"containers: [{name: c, image: a, securityContext: {privileged: true}}]",
         {"privileged", "capabilities", "seccomp"}},
        {"containers: [{name: c, image: a, securityContext: {capabilities: {add: [SYS_ADMIN]}}}]",
         {"capabilities"}},
        {"containers: [{name: c, image: a}], volumes: [{name: v, hostPath: {path: /}}]",
         {"hostPath"}},
        {"containers: [{name: c, image: a}], "
         "volumes: [{name: shoal-device-v, hostPath: {path: /dev/sda}}]",
         {"hostPath", "privileged", "capabilities", "seccomp"}},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct buf text = BUF_INIT;
        struct model_objects objects;
        struct model_issues issues;
        struct model_workload workload;
        struct error error = ERROR_INIT;
        model_privileges_t expected = 0;
        buf_printf(&text, "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {%s}}",
                   cases[i].spec);
        ck_assert_int_eq(model_load(text.data, text.size_bytes, NULL, NULL, &objects, &issues), 0);
        ck_assert_int_eq(
            model_workload_decode(canonical_bytes(&objects.items[0]), &workload, &error), 0);
        for (size_t j = 0; j < 4 && cases[i].names[j] != NULL; j++)
            expected |= model_privilege_find(cases[i].names[j]);
        ck_assert_msg(workload.privileges == expected, "%s: %s", cases[i].spec,
                      model_privilege_name(workload.privileges ^ expected));
        ck_assert_uint_eq(workload.privileges & ~model_privilege_find("all"), 0);
        model_workload_fini(&workload);
        model_objects_fini(&objects);
        model_issues_fini(&issues);
        buf_fini(&text);
    }
    ck_assert_uint_eq(model_privilege_find("hostpath"), 0);
}
END_TEST

START_TEST(a_confined_namespace_allows_a_probe_host)
{
    static const char pod[] = "{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"spec\":{\"containers\":[{"
                              "\"livenessProbe\":{\"tcpSocket\":{\"host\":\"127.0.0.1\"}}}]}}";
    buf_auto_t reason = BUF_INIT;
    ck_assert_int_eq(
        model_excess_of((struct bytes){(const uint8_t *)pod, sizeof(pod) - 1}, NULL, &reason),
        MODEL_EXCESS_NONE);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("model/pod_security");
    TCase *tcase = tcase_create("pod_security");
    tcase_add_test(tcase, each_rule_rejects_only_its_violations);
    tcase_add_test(tcase, a_template_is_checked_at_its_path);
    tcase_add_test(tcase, namespace_labels_select_the_level);
    tcase_add_test(tcase, a_workload_lists_its_privileges);
    tcase_add_test(tcase, a_confined_namespace_allows_a_probe_host);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
