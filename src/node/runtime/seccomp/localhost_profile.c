#include "src/node/runtime/seccomp/localhost_profile.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include <jansson.h>
#include <seccomp.h>
#include <sys/capability.h>
#include <sys/utsname.h>

#include "base/architecture.h"
#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/node/runtime/seccomp/bpf_export.h"

#define ARGUMENTS_COUNT 6 /* Arguments per system call. */

/* State for compiling one profile. */
struct compiler {
    scmp_filter_ctx context;
    uint64_t caps_mask;
    uint32_t default_action;
    bool allows_execve; /* The profile allows execve(2). */
    struct error *error;
};

/* ---- JSON */

static int profile_error(const struct compiler *compiler, const char *where, const char *what)
{
    return error_set(compiler->error, ERROR_INVALID, "%s %s", where, what);
}

/* Rejects keys that are not in the NULL-terminated list `keys`. */
static int check_keys(const struct compiler *compiler, json_t *object, const char *const *keys,
                      const char *where)
{
    if (!json_is_object(object))
        return profile_error(compiler, where, "is not an object");
    JSON_OBJECT_FOREACH (key, value, object) {
        size_t i = 0;
        while (keys[i] != NULL && !string_equal(keys[i], key))
            i++;
        if (keys[i] == NULL)
            return error_set(compiler->error, ERROR_INVALID, "%s has an unknown key \"%.40s\"",
                             where, key);
    }
    return 0;
}

/* Returns an object's member. A JSON null counts as absent, because Go programs write null for
 * empty fields. */
static const json_t *member(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    return json_is_null(value) ? NULL : value;
}

static int check_strings(const struct compiler *compiler, const json_t *list, const char *where)
{
    if (list != NULL && !json_is_array(list))
        return profile_error(compiler, where, "is not a list");
    JSON_ARRAY_FOREACH (item, list)
        if (!json_is_string(item))
            return profile_error(compiler, where, "must contain only strings");
    return 0;
}

/* ---- Actions */

/* Parses an action. The errno for SCMP_ACT_ERRNO and SCMP_ACT_TRACE defaults to EPERM. */
static int read_action(const struct compiler *compiler, const json_t *object, const char *key,
                       const char *errno_key, const char *where, uint32_t *ret_action)
{
    static const struct {
        const char *name;
        uint32_t action;
    } actions[] = {
        {"SCMP_ACT_ALLOW", SCMP_ACT_ALLOW},
        {"SCMP_ACT_LOG", SCMP_ACT_LOG},
        {"SCMP_ACT_TRAP", SCMP_ACT_TRAP},
        {"SCMP_ACT_KILL", SCMP_ACT_KILL_THREAD},
        {"SCMP_ACT_KILL_THREAD", SCMP_ACT_KILL_THREAD},
        {"SCMP_ACT_KILL_PROCESS", SCMP_ACT_KILL_PROCESS},
    };
    const char *name = json_string_value(member(object, key));
    const json_t *number = member(object, errno_key);
    json_int_t errnum = number != NULL ? json_integer_value(number) : EPERM;
    if (name == NULL)
        return error_set(compiler->error, ERROR_INVALID, "%s has no %s", where, key);
    if (number != NULL && (!json_is_integer(number) || errnum < 0 || errnum > UINT16_MAX))
        return error_set(compiler->error, ERROR_INVALID, "%s: %s is not a valid errno", where,
                         errno_key);
    *ret_action = string_equal(name, "SCMP_ACT_ERRNO")   ? SCMP_ACT_ERRNO((uint32_t)errnum)
                  : string_equal(name, "SCMP_ACT_TRACE") ? SCMP_ACT_TRACE((uint32_t)errnum)
                                                         : UINT32_MAX;
    for (size_t i = 0; i < ARRAY_LENGTH(actions); i++)
        if (string_equal(actions[i].name, name))
            *ret_action = actions[i].action;
    if (*ret_action == UINT32_MAX)
        return error_set(compiler->error, ERROR_INVALID, "%s: %s \"%.40s\" is not supported", where,
                         key, name);
    return 0;
}

/* ---- Architectures. Only those that this host can run are added. */

#if defined(__x86_64__)
#define NATIVE "SCMP_ARCH_X86_64"
#else
#define NATIVE "SCMP_ARCH_AARCH64"
#endif

static int add_architectures(const struct compiler *compiler, const json_t *names)
{
    static const struct {
        const char *name;
        uint32_t arch;
    } others[] = {
#if defined(__x86_64__)
        {"SCMP_ARCH_X86", SCMP_ARCH_X86},
        {"SCMP_ARCH_X32", SCMP_ARCH_X32},
#else
        {"SCMP_ARCH_ARM", SCMP_ARCH_ARM},
#endif
    };
    for (size_t i = 0; i < ARRAY_LENGTH(others); i++) {
        int result = json_list_has(names, others[i].name)
                         ? seccomp_arch_add(compiler->context, others[i].arch)
                         : 0;
        if (result < 0 && result != -EEXIST)
            return error_set_errno(compiler->error, -result, "%s", others[i].name);
    }
    return 0;
}

static int read_architectures(const struct compiler *compiler, const json_t *root)
{
    static const char *const keys[] = {"architecture", "subArchitectures", NULL};
    const json_t *names = member(root, "architectures"), *map = member(root, "archMap");
    if (check_strings(compiler, names, "architectures") < 0)
        return -1;
    if (names != NULL && map != NULL)
        return profile_error(compiler, "the profile", "has both architectures and archMap");
    if (map != NULL && !json_is_array(map))
        return profile_error(compiler, "archMap", "is not a list");
    JSON_ARRAY_FOREACH (entry, map) {
        const char *name = json_string_value(member(entry, "architecture"));
        const json_t *others = member(entry, "subArchitectures");
        if (check_keys(compiler, entry, keys, "archMap") < 0 ||
            check_strings(compiler, others, "subArchitectures") < 0)
            return -1;
        if (name != NULL && string_equal(name, NATIVE))
            names = others;
    }
    return add_architectures(compiler, names);
}

/* ---- Includes and excludes */

static bool is_newer(const char *version)
{
    struct utsname kernel;
    int major = 0, minor = 0, major_min = 0, minor_min = 0;
    if (uname(&kernel) < 0 || sscanf(kernel.release, "%d.%d", &major, &minor) != 2 ||
        sscanf(version, "%d.%d", &major_min, &minor_min) != 2)
        return false;
    return major > major_min || (major == major_min && minor >= minor_min);
}

static bool has_cap(const struct compiler *compiler, const char *name)
{
    cap_value_t cap;
    return cap_from_name(name, &cap) == 0 && (compiler->caps_mask >> cap & 1) != 0;
}

/* Counts the conditions (`ret_count`) and how many of them hold (`ret_held`). Each capability is
 * one condition. */
static int count_conditions(const struct compiler *compiler, json_t *object, const char *where,
                            size_t *ret_held, size_t *ret_count)
{
    static const char *const keys[] = {"caps", "arches", "minKernel", NULL};
    const json_t *caps = member(object, "caps"), *arches = member(object, "arches");
    const json_t *kernel = member(object, "minKernel");
    *ret_held = *ret_count = 0;
    if (object == NULL || json_is_null(object))
        return 0;
    if (check_keys(compiler, object, keys, where) < 0 ||
        check_strings(compiler, caps, "caps") < 0 || check_strings(compiler, arches, "arches") < 0)
        return -1;
    if (kernel != NULL && !json_is_string(kernel))
        return profile_error(compiler, "minKernel", "is not a string");
    JSON_ARRAY_FOREACH (cap, caps)
        *ret_held += has_cap(compiler, json_text(cap));
    *ret_held += json_array_size(arches) > 0 && json_list_has(arches, ARCHITECTURE);
    *ret_held += kernel != NULL && is_newer(json_text(kernel));
    *ret_count = json_array_size(caps) + (json_array_size(arches) > 0) + (kernel != NULL);
    return 0;
}

/* Returns 1 if the rule applies to this container, 0 if it does not, or -1 on error. */
static int applies(const struct compiler *compiler, const json_t *rule, const char *where)
{
    size_t held, count, excluded, ignored;
    if (count_conditions(compiler, json_object_get(rule, "includes"), where, &held, &count) < 0 ||
        count_conditions(compiler, json_object_get(rule, "excludes"), where, &excluded, &ignored) <
            0)
        return -1;
    return held == count && excluded == 0;
}

/* ---- Rules */

static int read_condition(const struct compiler *compiler, json_t *argument, const char *where,
                          struct scmp_arg_cmp *ret_condition)
{
    static const char *const keys[] = {"index", "value", "valueTwo", "op", NULL};
    static const struct {
        const char *name;
        enum scmp_compare op;
    } ops[] = {
        {"SCMP_CMP_NE", SCMP_CMP_NE},
        {"SCMP_CMP_LT", SCMP_CMP_LT},
        {"SCMP_CMP_LE", SCMP_CMP_LE},
        {"SCMP_CMP_EQ", SCMP_CMP_EQ},
        {"SCMP_CMP_GE", SCMP_CMP_GE},
        {"SCMP_CMP_GT", SCMP_CMP_GT},
        {"SCMP_CMP_MASKED_EQ", SCMP_CMP_MASKED_EQ},
    };
    if (check_keys(compiler, argument, keys, where) < 0)
        return -1;
    const json_t *index = member(argument, "index"), *value = member(argument, "value");
    const json_t *second = member(argument, "valueTwo");
    const char *op = json_string_value(member(argument, "op"));
    if (!json_is_integer(index) || json_integer_value(index) < 0 ||
        json_integer_value(index) >= ARGUMENTS_COUNT ||
        (value != NULL && !json_is_integer(value)) || (second != NULL && !json_is_integer(second)))
        return profile_error(compiler, where, "args need an index from 0 to 5 and integer values");
    for (size_t i = 0; op != NULL && i < ARRAY_LENGTH(ops); i++)
        if (string_equal(ops[i].name, op)) {
            *ret_condition = (struct scmp_arg_cmp){.arg = (unsigned)json_integer_value(index),
                                                   .op = ops[i].op,
                                                   .datum_a = (uint64_t)json_integer_value(value),
                                                   .datum_b = (uint64_t)json_integer_value(second)};
            return 0;
        }
    return profile_error(compiler, where, "args need an op, for example SCMP_CMP_EQ");
}

struct rule {
    uint32_t action;
    struct scmp_arg_cmp conditions[ARGUMENTS_COUNT * 4];
    unsigned conditions_count;
    bool separate; /* Two conditions test the same argument, so each becomes its own rule. */
};

static int read_conditions(const struct compiler *compiler, const json_t *object, const char *where,
                           struct rule *rule)
{
    const json_t *list = member(object, "args");
    unsigned seen = 0;
    if (list != NULL && !json_is_array(list))
        return profile_error(compiler, where, "args is not a list");
    if (json_array_size(list) > ARRAY_LENGTH(rule->conditions))
        return profile_error(compiler, where, "has too many args");
    JSON_ARRAY_FOREACH (item, list) {
        struct scmp_arg_cmp *condition = &rule->conditions[rule->conditions_count++];
        if (read_condition(compiler, item, where, condition) < 0)
            return -1;
        rule->separate = rule->separate || (seen >> condition->arg & 1) != 0;
        seen |= 1u << condition->arg;
    }
    return 0;
}

static bool is_allowing(uint32_t action)
{
    return action == SCMP_ACT_ALLOW || action == SCMP_ACT_LOG;
}

static int add_call(struct compiler *compiler, const struct rule *rule, const char *name,
                    const char *where)
{
    int call = seccomp_syscall_resolve_name(name);
    int result = 0;
    if (call == SCMP_SYS(execve) && (is_allowing(rule->action) || rule->conditions_count == 0))
        compiler->allows_execve = is_allowing(rule->action);
    if (call == __NR_SCMP_ERROR || rule->action == compiler->default_action)
        return 0;
    if (!rule->separate)
        result = seccomp_rule_add_array(compiler->context, rule->action, call,
                                        rule->conditions_count, rule->conditions);
    for (unsigned i = 0; rule->separate && result == 0 && i < rule->conditions_count; i++)
        result =
            seccomp_rule_add_array(compiler->context, rule->action, call, 1, &rule->conditions[i]);
    if (result < 0 && result != -EEXIST)
        return error_set_errno(compiler->error, -result, "%s: %.40s", where, name);
    return 0;
}

static int add_rule(struct compiler *compiler, json_t *object, const char *where)
{
    static const char *const keys[] = {"names",    "name",     "action",  "errnoRet", "args",
                                       "includes", "excludes", "comment", NULL};
    struct rule rule = {.conditions_count = 0};
    if (check_keys(compiler, object, keys, where) < 0)
        return -1;
    const json_t *names = member(object, "names");
    const char *name = json_string_value(member(object, "name"));
    bool has_name = name != NULL && name[0] != '\0';
    if (check_strings(compiler, names, where) < 0 ||
        read_action(compiler, object, "action", "errnoRet", where, &rule.action) < 0 ||
        read_conditions(compiler, object, where, &rule) < 0)
        return -1;
    if (has_name == (json_array_size(names) > 0))
        return profile_error(compiler, where, "must have exactly one of name and names");
    int counts = applies(compiler, object, where);
    if (counts <= 0)
        return counts;
    if (has_name)
        return add_call(compiler, &rule, name, where);
    JSON_ARRAY_FOREACH (item, names)
        if (add_call(compiler, &rule, json_text(item), where) < 0)
            return -1;
    return 0;
}

static int add_rules(struct compiler *compiler, const json_t *root)
{
    const json_t *list = member(root, "syscalls");
    char where[40];
    if (list != NULL && !json_is_array(list))
        return profile_error(compiler, "syscalls", "is not a list");
    for (size_t i = 0; i < json_array_size(list); i++) {
        TEXT_FORMAT(where, "syscalls[%zu]", i);
        if (add_rule(compiler, json_array_get(list, i), where) < 0)
            return -1;
    }
    return 0;
}

/* ---- Profile */

/* Accepts and ignores two flags. TSYNC has no effect on a single-threaded process, and SPEC_ALLOW
 * is the default since Linux 5.16. */
static int check_flags(const struct compiler *compiler, const json_t *root)
{
    const json_t *flags = member(root, "flags");
    if (check_strings(compiler, flags, "flags") < 0)
        return -1;
    JSON_ARRAY_FOREACH (item, flags) {
        const char *flag = json_text(item);
        if (!STRING_IS_ONE_OF(flag, "SECCOMP_FILTER_FLAG_TSYNC", "SECCOMP_FILTER_FLAG_SPEC_ALLOW"))
            return error_set(compiler->error, ERROR_INVALID,
                             "the seccomp flag \"%.60s\" is not supported", flag);
    }
    return 0;
}

static int compile(struct compiler *compiler, json_t *root, struct buf *out)
{
    static const char *const keys[] = {
        "defaultAction", "defaultErrnoRet", "architectures", "archMap",
        "flags",         "syscalls",        "comment",       NULL};
    static const char where[] = "the profile";
    if (check_keys(compiler, root, keys, where) < 0 || check_flags(compiler, root) < 0 ||
        read_action(compiler, root, "defaultAction", "defaultErrnoRet", where,
                    &compiler->default_action) < 0)
        return -1;
    compiler->context = seccomp_init(compiler->default_action);
    if (compiler->context == NULL)
        return profile_error(compiler, where,
                             "has a defaultAction that this kernel does not support");
    compiler->allows_execve = is_allowing(compiler->default_action);
    int result = read_architectures(compiler, root);
    if (result == 0)
        result = add_rules(compiler, root);
    if (result == 0 && !compiler->allows_execve)
        result = profile_error(compiler, where, "must allow execve, or no program can start");
    /* Compile to a binary tree, which needs about ten comparisons per system call instead of
     * hundreds. */
    if (result == 0 && seccomp_attr_set(compiler->context, SCMP_FLTATR_CTL_OPTIMIZE, 2) < 0)
        result = profile_error(compiler, where, "cannot be compiled to a binary tree");
    if (result == 0)
        result = seccomp_program_export(compiler->context, out, compiler->error);
    seccomp_release(compiler->context);
    return result;
}

int seccomp_localhost_compile(struct bytes text, uint64_t caps_mask, struct buf *out,
                              struct error *error)
{
    struct compiler compiler = {.caps_mask = caps_mask, .error = error};
    json_error_t fault;
    json_auto_t *root =
        json_loadb((const char *)text.data, text.size_bytes, JSON_REJECT_DUPLICATES, &fault);
    if (root == NULL)
        return error_set(error, ERROR_INVALID, "invalid JSON on line %d: %s", fault.line,
                         fault.text);
    return compile(&compiler, root, out);
}
