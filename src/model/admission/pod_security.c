/* Checks Pod Security Standards and node privileges. */
#include "model/admission/pod_security.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/admission/grants.h"
#include "model/decode/priority.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_search.h"
#include "model/encoding/json_slice.h"
#include "model/pod/compose_settings.h"
#include "model/pod/volume_type.h"
#include "model/validation/canonical.h"
#include "src/model/admission/pod_security.h"
#include "src/model/decode/template_tree.h"
#include "src/model/encoding/json/json.h"
#include "src/model/pod/app_armor.h"
#include "src/model/validation/checker.h"

/* ---- The rules, with the order and names that Kubernetes uses */

enum rule {
    RULE_HOST_NETWORK,
    RULE_HOST_PID,
    RULE_HOST_IPC,
    RULE_PRIVILEGED,
    RULE_CAPABILITIES,
    RULE_HOST_PATH,
    RULE_HOST_PORT,
    RULE_PROBE_HOST,
    RULE_APP_ARMOR,
    RULE_SE_LINUX,
    RULE_PROC_MOUNT,
    RULE_SECCOMP,
    RULE_SYSCTLS,
    RULE_HOST_PROCESS,
    RULE_VOLUME_TYPES,
    RULE_ESCALATION,
    RULE_DROP_ALL,
    RULE_NON_ROOT,
    RULE_USER_ROOT,
    RULE_SECCOMP_REQUIRED,
    RULES_COUNT,
};

static const struct {
    enum model_pod_security_level level; /* The lowest level that enforces the rule. */
    uint32_t since;                      /* The Kubernetes minor version that added the rule. */
    const char *name;
    const char *fix;       /* How to fix a violation. */
    const char *privilege; /* Name for --forbid, or NULL if it cannot be forbidden. */
} rules[RULES_COUNT] = {
    [RULE_HOST_NETWORK] = {MODEL_POD_SECURITY_BASELINE, 0, "host namespaces", "remove hostNetwork",
                           "hostNetwork"},
    [RULE_HOST_PID] = {MODEL_POD_SECURITY_BASELINE, 0, "host namespaces", "remove hostPID",
                       "hostPID"},
    [RULE_HOST_IPC] = {MODEL_POD_SECURITY_BASELINE, 0, "host namespaces", "remove hostIPC",
                       "hostIPC"},
    [RULE_PRIVILEGED] = {MODEL_POD_SECURITY_BASELINE, 0, "privileged", "remove the field",
                         "privileged"},
    [RULE_CAPABILITIES] = {MODEL_POD_SECURITY_BASELINE, 0, "non-default capabilities",
                           "add only default capabilities", "capabilities"},
    [RULE_HOST_PATH] = {MODEL_POD_SECURITY_BASELINE, 0, "hostPath volumes",
                        "use another volume type", "hostPath"},
    [RULE_HOST_PORT] = {MODEL_POD_SECURITY_BASELINE, 0, "hostPort", "remove the field", "hostPort"},
    [RULE_PROBE_HOST] = {MODEL_POD_SECURITY_BASELINE, 34, "probe or lifecycle host",
                         "remove the field to use the pod's address", NULL},
    [RULE_APP_ARMOR] = {MODEL_POD_SECURITY_BASELINE, 0, "forbidden AppArmor profile",
                        "use RuntimeDefault or Localhost", NULL},
    [RULE_SE_LINUX] = {MODEL_POD_SECURITY_BASELINE, 0, "seLinuxOptions",
                       "remove user and role; type may be container_t, container_init_t, "
                       "container_kvm_t or container_engine_t",
                       NULL},
    [RULE_PROC_MOUNT] = {MODEL_POD_SECURITY_BASELINE, 0, "procMount", "use Default", NULL},
    [RULE_SECCOMP] = {MODEL_POD_SECURITY_BASELINE, 0, "seccompProfile",
                      "use RuntimeDefault or Localhost", "seccomp"},
    [RULE_SYSCTLS] = {MODEL_POD_SECURITY_BASELINE, 0, "forbidden sysctls", "use only safe sysctls",
                      "sysctls"},
    [RULE_HOST_PROCESS] = {MODEL_POD_SECURITY_BASELINE, 0, "hostProcess", "remove the field", NULL},
    [RULE_VOLUME_TYPES] = {MODEL_POD_SECURITY_RESTRICTED, 0, "restricted volume types",
                           "use configMap, csi, downwardAPI, emptyDir, ephemeral, "
                           "persistentVolumeClaim, projected or secret",
                           NULL},
    [RULE_ESCALATION] = {MODEL_POD_SECURITY_RESTRICTED, 8, "allowPrivilegeEscalation != false",
                         "set it to false", NULL},
    [RULE_DROP_ALL] = {MODEL_POD_SECURITY_RESTRICTED, 22, "unrestricted capabilities",
                       "drop ALL, and add at most NET_BIND_SERVICE", NULL},
    [RULE_NON_ROOT] = {MODEL_POD_SECURITY_RESTRICTED, 0, "runAsNonRoot != true",
                       "set it to true for the container or the pod", NULL},
    [RULE_USER_ROOT] = {MODEL_POD_SECURITY_RESTRICTED, 23, "runAsUser=0", "use a non-root user",
                        NULL},
    [RULE_SECCOMP_REQUIRED] =
        {MODEL_POD_SECURITY_RESTRICTED, 19, "seccompProfile",
         "set its type to RuntimeDefault or Localhost for the container or the pod", NULL},
};

/* ---- Reporting */

struct walk {
    /* NULL if only `privileges` is needed. */
    struct model_checker *checker;
    const struct model_pod_security *security;
    bool warning;
    size_t count;
    model_privileges_t privileges;
    const char *beyond_baseline; /* The name of a rule of that level that is violated, or NULL. */
    const struct model_grants *grants; /* May be NULL. */
};

const struct model_grantable model_grantables[MODEL_GRANTS_COUNT] = {
    {"hostpaths", "host-path"}, {"capabilities", "capability"}, {"hostports", "host-port"}};

static bool is_granted(const struct walk *walk, int kind, const char *name)
{
    return walk->grants != NULL && name != NULL &&
           walk->grants->allows(walk->grants->context, &model_grantables[kind], name);
}

static void violate(struct walk *walk, enum rule rule, const struct model_path *path)
{
    if (rules[rule].privilege != NULL)
        walk->privileges |= (model_privileges_t)1 << rule;
    /* A probe with a host connects from the pod's network namespace, so it gains nothing. */
    if (rules[rule].level == MODEL_POD_SECURITY_BASELINE && rule != RULE_PROBE_HOST)
        walk->beyond_baseline = rules[rule].name;
    if (walk->checker == NULL || walk->security->level < rules[rule].level ||
        walk->security->minor < rules[rule].since)
        return;
    buf_auto_t level = BUF_INIT;
    model_pod_security_format(walk->security, &level);
    walk->count++;
    if (walk->warning)
        model_check_warn(walk->checker, path, "would violate PodSecurity \"%s\": %s; %s",
                         buf_text(&level), rules[rule].name, rules[rule].fix);
    else
        model_check_report(walk->checker, path, MODEL_REASON_FORBIDDEN,
                           "violates PodSecurity \"%s\": %s; %s", buf_text(&level),
                           rules[rule].name, rules[rule].fix);
}

static void forbid_true(struct walk *walk, enum rule rule, const json_t *object, const char *key,
                        const struct model_path *path)
{
    if (json_is_true(json_object_get(object, key)))
        violate(walk, rule, MODEL_PATH_KEY(path, key));
}

/* ---- Pod and container securityContext */

static void check_se_linux(struct walk *walk, const json_t *security, const struct model_path *path)
{
    static const char *const types[] = {
        "", "container_t", "container_init_t", "container_kvm_t", "container_engine_t", NULL};
    const json_t *options = json_object_get(security, "seLinuxOptions");
    const char *type = model_json_text(options, "type");
    const char *user = model_json_text(options, "user");
    const char *role = model_json_text(options, "role");
    if ((type != NULL && !string_in_list(type, types)) || (user != NULL && user[0] != '\0') ||
        (role != NULL && role[0] != '\0'))
        violate(walk, RULE_SE_LINUX, MODEL_PATH_KEY(path, "seLinuxOptions"));
}

static void check_security(struct walk *walk, const json_t *security, const struct model_path *path)
{
    static const char *const profiles[] = {"RuntimeDefault", "Localhost", NULL};
    static const struct {
        const char *key;
        enum rule rule;
    } kinds[] = {{"seccompProfile", RULE_SECCOMP}, {"appArmorProfile", RULE_APP_ARMOR}};
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        const char *type = model_json_text(json_object_get(security, kinds[i].key), "type");
        if (type != NULL && !string_in_list(type, profiles))
            violate(walk, kinds[i].rule,
                    MODEL_PATH_KEY(MODEL_PATH_KEY(path, kinds[i].key), "type"));
    }
    check_se_linux(walk, security, path);
    forbid_true(walk, RULE_HOST_PROCESS, json_object_get(security, "windowsOptions"), "hostProcess",
                MODEL_PATH_KEY(path, "windowsOptions"));
}

/* ---- Containers */

static void check_added(struct walk *walk, enum rule rule, const json_t *capabilities,
                        const char *const *allowed, const struct model_path *path)
{
    const json_t *added = json_object_get(capabilities, "add");
    for (size_t i = 0; i < json_array_size(added); i++) {
        const char *name = json_string_value(json_array_get(added, i));
        if (name != NULL && !string_in_list(name, allowed) &&
            (rule != RULE_CAPABILITIES || !is_granted(walk, MODEL_GRANT_CAPABILITY, name)))
            violate(walk, rule, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "add"), i));
    }
}

static void check_capabilities(struct walk *walk, const json_t *security,
                               const struct model_path *path)
{
    static const char *const usual[] = {
        "AUDIT_WRITE",      "CHOWN",   "DAC_OVERRIDE", "FOWNER",  "FSETID", "KILL",       "MKNOD",
        "NET_BIND_SERVICE", "SETFCAP", "SETGID",       "SETPCAP", "SETUID", "SYS_CHROOT", NULL};
    static const char *const harmless[] = {"NET_BIND_SERVICE", NULL};
    const json_t *capabilities = json_object_get(security, "capabilities");
    const json_t *dropped = json_object_get(capabilities, "drop");
    const struct model_path *at = MODEL_PATH_KEY(path, "capabilities");
    bool drops_all = false;
    check_added(walk, RULE_CAPABILITIES, capabilities, usual, at);
    check_added(walk, RULE_DROP_ALL, capabilities, harmless, at);
    JSON_ARRAY_FOREACH (item, dropped) {
        const char *name = json_string_value(item);
        drops_all = drops_all || (name != NULL && string_equal(name, "ALL"));
    }
    if (!drops_all)
        violate(walk, RULE_DROP_ALL, MODEL_PATH_KEY(at, "drop"));
}

static void check_ports(struct walk *walk, const json_t *container, const struct model_path *path)
{
    const json_t *ports = json_object_get(container, "ports");
    for (size_t i = 0; i < json_array_size(ports); i++) {
        char port[24];
        TEXT_FORMAT(port, "%lld", (long long)field_number(json_array_get(ports, i), "hostPort", 0));
        if (!string_equal(port, "0") && !is_granted(walk, MODEL_GRANT_HOST_PORT, port))
            violate(walk, RULE_HOST_PORT,
                    MODEL_PATH_KEY(MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "ports"), i), "hostPort"));
    }
}

static void check_hosts(struct walk *walk, const json_t *handlers, const char *handler,
                        const struct model_path *path)
{
    static const char *const actions[] = {"httpGet", "tcpSocket"};
    const struct model_path *at = MODEL_PATH_KEY(path, handler);
    for (size_t i = 0; i < ARRAY_LENGTH(actions); i++) {
        const json_t *action = json_object_get(json_object_get(handlers, handler), actions[i]);
        const char *host = model_json_text(action, "host");
        if (host != NULL && host[0] != '\0')
            violate(walk, RULE_PROBE_HOST, MODEL_PATH_KEY(MODEL_PATH_KEY(at, actions[i]), "host"));
    }
}

/* Checks the settings that the "restricted" level requires. Each may be set on the container or on
 * the pod. */
static void check_required(struct walk *walk, const json_t *pod_security, const json_t *security,
                           const struct model_path *path)
{
    const json_t *non_root = json_object_get(security, "runAsNonRoot");
    if (non_root == NULL)
        non_root = json_object_get(pod_security, "runAsNonRoot");
    if (!json_is_true(non_root))
        violate(walk, RULE_NON_ROOT, MODEL_PATH_KEY(path, "runAsNonRoot"));
    if (json_object_get(security, "seccompProfile") == NULL &&
        json_object_get(pod_security, "seccompProfile") == NULL)
        violate(walk, RULE_SECCOMP_REQUIRED, MODEL_PATH_KEY(path, "seccompProfile"));
    if (!json_is_false(json_object_get(security, "allowPrivilegeEscalation")))
        violate(walk, RULE_ESCALATION, MODEL_PATH_KEY(path, "allowPrivilegeEscalation"));
}

/* Reports an explicit runAsUser of 0. An unset runAsUser is allowed. */
static void check_user(struct walk *walk, const json_t *security, const struct model_path *path)
{
    const json_t *user = json_object_get(security, "runAsUser");
    if (json_is_integer(user) && json_integer_value(user) == 0)
        violate(walk, RULE_USER_ROOT, MODEL_PATH_KEY(path, "runAsUser"));
}

static void check_container(struct walk *walk, const json_t *pod_security, const json_t *container,
                            const struct model_path *path)
{
    static const char *const probes[] = {"livenessProbe", "readinessProbe", "startupProbe"};
    static const char *const hooks[] = {"postStart", "preStop"};
    const json_t *security = json_object_get(container, "securityContext");
    const struct model_path *at = MODEL_PATH_KEY(path, "securityContext");
    const char *proc = model_json_text(security, "procMount");
    forbid_true(walk, RULE_PRIVILEGED, security, "privileged", at);
    check_capabilities(walk, security, at);
    check_ports(walk, container, path);
    for (size_t i = 0; i < ARRAY_LENGTH(probes); i++)
        check_hosts(walk, container, probes[i], path);
    for (size_t i = 0; i < ARRAY_LENGTH(hooks); i++)
        check_hosts(walk, json_object_get(container, "lifecycle"), hooks[i],
                    MODEL_PATH_KEY(path, "lifecycle"));
    if (proc != NULL && !string_equal(proc, "Default"))
        violate(walk, RULE_PROC_MOUNT, MODEL_PATH_KEY(at, "procMount"));
    check_security(walk, security, at);
    check_required(walk, pod_security, security, at);
    check_user(walk, security, at);
}

/* ---- Pods */

static bool is_device_volume(const json_t *volume)
{
    const char *name = model_json_text(volume, "name");
    return json_object_get(volume, "hostPath") != NULL && name != NULL &&
           string_has_prefix(name, MODEL_DEVICE_VOLUME_PREFIX);
}

static bool has_device_volume(const json_t *spec)
{
    JSON_ARRAY_FOREACH (volume, json_object_get(spec, "volumes"))
        if (is_device_volume(volume))
            return true;
    return false;
}

static void check_volumes(struct walk *walk, const json_t *spec, const struct model_path *path)
{
    static const char *const kinds[] = {"name",        "configMap", "csi",
                                        "downwardAPI", "emptyDir",  "ephemeral",
                                        "projected",   "secret",    "persistentVolumeClaim",
                                        "image",       NULL};
    json_t *volumes = json_object_get(spec, "volumes");
    for (size_t i = 0; i < json_array_size(volumes); i++) {
        const struct model_path *at = MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "volumes"), i);
        if (is_device_volume(json_array_get(volumes, i)))
            violate(walk, RULE_PRIVILEGED, MODEL_PATH_KEY(at, "name"));
        JSON_OBJECT_FOREACH (kind, source, json_array_get(volumes, i)) {
            const struct model_volume_type *type = model_volume_type_find(kind);
            if (type != NULL && type->kind == MODEL_VOLUME_HOST_PATH &&
                !is_granted(walk, MODEL_GRANT_HOST_PATH, model_json_text(source, "path")))
                violate(walk, RULE_HOST_PATH, MODEL_PATH_KEY(at, kind));
            if (!string_in_list(kind, kinds))
                violate(walk, RULE_VOLUME_TYPES, MODEL_PATH_KEY(at, kind));
        }
    }
}

static void check_sysctls(struct walk *walk, const json_t *security, const struct model_path *path)
{
    /* The safe sysctls of Kubernetes 1.0, 1.27, 1.29 and 1.32. */
    static const char *const safe[] = {"kernel.shm_rmid_forced",
                                       "net.ipv4.ip_local_port_range",
                                       "net.ipv4.ip_unprivileged_port_start",
                                       "net.ipv4.tcp_syncookies",
                                       "net.ipv4.ping_group_range",
                                       "net.ipv4.ip_local_reserved_ports",
                                       "net.ipv4.tcp_keepalive_time",
                                       "net.ipv4.tcp_fin_timeout",
                                       "net.ipv4.tcp_keepalive_intvl",
                                       "net.ipv4.tcp_keepalive_probes",
                                       "net.ipv4.tcp_rmem",
                                       "net.ipv4.tcp_wmem",
                                       NULL};
    const json_t *sysctls = json_object_get(security, "sysctls");
    for (size_t i = 0; i < json_array_size(sysctls); i++) {
        const char *name = model_json_text(json_array_get(sysctls, i), "name");
        if (name == NULL || !string_in_list(name, safe))
            violate(walk, RULE_SYSCTLS, MODEL_PATH_INDEX(MODEL_PATH_KEY(path, "sysctls"), i));
    }
}

/* Checks the annotations with which older manifests select an AppArmor profile. */
static void check_annotations(struct walk *walk, const json_t *pod, const struct model_path *path)
{
    static const char prefix[] = MODEL_APP_ARMOR_PREFIX;
    const struct model_path *at = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "metadata"), "annotations");
    json_t *annotations = json_object_get(json_object_get(pod, "metadata"), "annotations");
    JSON_OBJECT_FOREACH (key, value, annotations) {
        const char *profile = json_string_value(value);
        if (strncmp(key, prefix, sizeof(prefix) - 1) == 0 && profile != NULL &&
            profile[0] != '\0' && !string_equal(profile, "runtime/default") &&
            !string_has_prefix(profile, "localhost/"))
            violate(walk, RULE_APP_ARMOR, MODEL_PATH_MAP_KEY(at, key));
    }
}

static void check_pod(struct walk *walk, const json_t *pod, const struct model_path *spec_path)
{
    static const char *const lists[] = {"initContainers", "containers", "ephemeralContainers"};
    const json_t *spec = json_object_get(pod, "spec");
    const json_t *security = json_object_get(spec, "securityContext");
    const struct model_path *at = MODEL_PATH_KEY(spec_path, "securityContext");
    forbid_true(walk, RULE_HOST_NETWORK, spec, "hostNetwork", spec_path);
    forbid_true(walk, RULE_HOST_PID, spec, "hostPID", spec_path);
    forbid_true(walk, RULE_HOST_IPC, spec, "hostIPC", spec_path);
    check_security(walk, security, at);
    check_sysctls(walk, security, at);
    check_user(walk, security, at);
    check_annotations(walk, pod, spec_path->parent);
    check_volumes(walk, spec, spec_path);
    for (size_t l = 0; l < ARRAY_LENGTH(lists); l++) {
        const json_t *list = json_object_get(spec, lists[l]);
        for (size_t i = 0; i < json_array_size(list); i++)
            check_container(walk, security, json_array_get(list, i),
                            MODEL_PATH_INDEX(MODEL_PATH_KEY(spec_path, lists[l]), i));
    }
}

static void check_user_namespace(struct walk *walk, const json_t *pod,
                                 const struct model_path *spec_path)
{
    static const char problem[] =
        "must be false, because the namespace has the label " MODEL_USER_NAMESPACES_LABEL;
    if (!walk->security->requires_user_namespace ||
        json_is_false(json_object_get(json_object_get(pod, "spec"), "hostUsers")))
        return;
    walk->count++;
    if (walk->warning)
        model_check_warn(walk->checker, MODEL_PATH_KEY(spec_path, "hostUsers"), "%s", problem);
    else
        model_check_report(walk->checker, MODEL_PATH_KEY(spec_path, "hostUsers"),
                           MODEL_REASON_FORBIDDEN, "%s", problem);
}

size_t model_pod_security_check(struct bytes canonical, const struct model_pod_security *security,
                                bool warning, struct model_issues *issues)
{
    if (security->level == MODEL_POD_SECURITY_PRIVILEGED && !security->requires_user_namespace)
        return 0;
    model_json_prepare();
    json_auto_t *root = slice_parse_hollow(canonical, true);
    const char *api_version = model_json_text(root, "apiVersion");
    const char *kind = model_json_text(root, "kind");
    const struct model_kind_info *info =
        api_version != NULL && kind != NULL ? model_kind_find_api(api_version, kind) : NULL;
    struct model_checker checker;
    struct walk walk = {.checker = &checker, .security = security, .warning = warning};
    model_checker_init(&checker, NULL, NULL, 0, issues);
    if (info != NULL && info->pod_keys != NULL) {
        struct model_path parts[MODEL_POD_KEYS_MAX + 2];
        const struct model_path *path = model_check_pod_path(info, parts);
        check_pod(&walk, model_pod_template(info, root), path);
        check_user_namespace(&walk, model_pod_template(info, root), path);
    }
    return walk.count;
}

/* ---- Privileges */

model_privileges_t model_pod_privileges(const json_t *pod)
{
    /* Requesting the first privilege of a pair implies the second. */
    static const struct {
        enum rule requested, implied;
    } implications[] = {{RULE_HOST_NETWORK, RULE_HOST_PORT},
                        {RULE_PRIVILEGED, RULE_CAPABILITIES},
                        {RULE_PRIVILEGED, RULE_SECCOMP}};
    struct walk walk = {.checker = NULL};
    check_pod(&walk, pod, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"));
    for (size_t i = 0; i < ARRAY_LENGTH(implications); i++)
        if ((walk.privileges >> implications[i].requested & 1) != 0)
            walk.privileges |= (model_privileges_t)1 << implications[i].implied;
    return walk.privileges;
}

/* Returns the pod or pod template of an object of any kind, or NULL. */
static const json_t *pod_of(json_t *root)
{
    const char *api_version = model_json_text(root, "apiVersion");
    const char *kind = model_json_text(root, "kind");
    const struct model_kind_info *info =
        api_version != NULL && kind != NULL ? model_kind_find_api(api_version, kind) : NULL;
    return info != NULL && info->pod_keys != NULL ? model_pod_template(info, root) : NULL;
}

model_privileges_t model_privileges_of(struct bytes canonical)
{
    json_auto_t *root = slice_parse_hollow(canonical, true);
    const json_t *pod = pod_of(root);
    return pod != NULL ? model_pod_privileges(pod) : 0;
}

static const struct model_volume_type *find_remote_volume(const json_t *spec)
{
    const json_t *volumes = json_object_get(spec, "volumes");
    const struct model_volume_type *type = NULL;
    for (size_t i = 0; i < json_array_size(volumes) && type == NULL; i++)
        type = model_volume_remote_type_of(json_array_get(volumes, i));
    return type;
}

enum model_excess model_excess_of(struct bytes canonical, const struct model_grants *grants,
                                  struct buf *reason)
{
    json_auto_t *root = slice_parse_hollow(canonical, true);
    const json_t *pod = pod_of(root), *spec = json_object_get(pod, "spec");
    const char *priority = model_json_text(spec, "priorityClassName");
    struct walk walk = {.grants = grants};
    check_pod(&walk, pod, MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"));
    const model_privileges_t privileges =
        walk.privileges & ~((model_privileges_t)1 << RULE_HOST_PORT);
    const struct model_volume_type *remote = find_remote_volume(spec);
    enum model_excess excess = MODEL_EXCESS_ROOT;
    if (privileges == (model_privileges_t)1 << RULE_SYSCTLS)
        buf_append_text(reason, "its pods set an unsafe sysctl, which can affect the whole node");
    else if (privileges != 0)
        buf_printf(reason, "its pods use %s, which gives root access to the node",
                   has_device_volume(spec) ? "a host device" : model_privilege_name(privileges));
    else if (remote != NULL)
        buf_printf(reason,
                   "its pods have an %s volume, which the node mounts as root (claim "
                   "a PersistentVolume that an administrator created instead)",
                   remote->name);
    else if (priority != NULL && string_has_prefix(priority, "system-") &&
             model_priority_builtin_find(priority) < MODEL_PRIORITY_BUILTINS_COUNT)
        buf_printf(reason, "the PriorityClass %s is reserved for the system (use another class)",
                   priority);
    else
        excess = walk.beyond_baseline != NULL ? MODEL_EXCESS_BASELINE : MODEL_EXCESS_NONE;
    if (excess == MODEL_EXCESS_BASELINE)
        buf_printf(reason, "its pods violate PodSecurity \"baseline\": %s", walk.beyond_baseline);
    return excess;
}

bool model_needs_administrator(struct bytes canonical, struct buf *reason)
{
    return model_excess_of(canonical, NULL, reason) == MODEL_EXCESS_ROOT;
}

model_privileges_t model_privilege_find(const char *name)
{
    model_privileges_t all = 0;
    for (int i = 0; i < RULES_COUNT; i++) {
        if (rules[i].privilege == NULL)
            continue;
        all |= (model_privileges_t)1 << i;
        if (string_equal(rules[i].privilege, name))
            return (model_privileges_t)1 << i;
    }
    return string_equal(name, "all") ? all : 0;
}

const char *model_privilege_name(model_privileges_t privileges)
{
    for (int i = 0; i < RULES_COUNT; i++)
        if ((privileges >> i & 1) != 0 && rules[i].privilege != NULL)
            return rules[i].privilege;
    return "";
}

void model_privileges_list(struct buf *text)
{
    for (int i = 0; i < RULES_COUNT; i++)
        if (rules[i].privilege != NULL)
            buf_printf(text, "%s, ", rules[i].privilege);
    buf_append_text(text, "all");
}

bool model_any_job(const struct model_kind_info *kind, struct bytes canonical,
                   bool (*has)(struct bytes job))
{
    json_auto_t *root = slice_parse_hollow(canonical, true);
    json_auto_t *jobs = root != NULL ? kind->jobs(root) : NULL;
    JSON_ARRAY_FOREACH (job, jobs) {
        size_t size_bytes = 0;
        MEM_AUTO char *text = model_dump_generated(job, &size_bytes);
        if (text != NULL && has((struct bytes){(const uint8_t *)text, size_bytes}))
            return true;
    }
    return false;
}
