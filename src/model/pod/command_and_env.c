#include "model/pod/command_and_env.h"

#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/tree.h"
#include "model/pod/config_refs.h"
#include "model/pod/expand.h"
#include "src/model/validation/formats.h"

#define SUB_PATH_BYTES_MAX 4095 /* PATH_MAX without the NUL. */
/* Maximum keys that envFrom may supply to one container, including skipped and repeated keys. */
#define ENV_FROM_KEYS_MAX (2 * POD_ENV_MAX)

/* An environment variable, indexed by name. As in Kubernetes, the image's variables cannot be
 * referenced, so $(PATH) is not expanded. */
struct variable {
    RB_ENTRY(variable) link;
    const char *name;
    size_t index; /* Position in the environment. */
    bool expands;
};

RB_HEAD(variables, variable);

TREE_GENERATE_BY_STRING(variables, variable, link, name)

struct builder {
    const struct model_pod *pod;
    const struct model_pod_facts *facts;
    struct arena *arena;
    struct variables by_name;
    struct model_pair *env;
    size_t env_count;
    size_t size_bytes;
    struct model_process_fault *fault;
    struct error *error;
};

/* ---- Sizes */

/* Adds a string's size to the total, including its NUL and its pointer, as execve(2) counts it. */
static int charge(struct builder *builder, const char *field, size_t index, size_t text_bytes)
{
    *builder->fault = (struct model_process_fault){.field = field, .index = index};
    if (text_bytes + 1 > POD_ARGUMENT_BYTES_MAX)
        return error_set(builder->error, ERROR_LIMIT,
                         "is %zu bytes after $(NAME) expansion; the Linux limit is %zu", text_bytes,
                         POD_ARGUMENT_BYTES_MAX - 1);
    builder->size_bytes += text_bytes + 1 + sizeof(char *);
    if (builder->size_bytes <= POD_PROCESS_BYTES_MAX)
        return 0;
    builder->fault->index = SIZE_MAX;
    return error_set(builder->error, ERROR_LIMIT,
                     "a container's arguments and environment variables must not exceed %zu bytes "
                     "after $(NAME) expansion",
                     POD_PROCESS_BYTES_MAX);
}

/* ---- The environment */

static const char *lookup(const char *name, void *context)
{
    struct builder *builder = context;
    struct variable key = {.name = name};
    const struct variable *variable = RB_FIND(variables, &builder->by_name, &key);
    return variable != NULL && variable->expands ? builder->env[variable->index].value : NULL;
}

static const char *keep(struct builder *builder, const char *text, size_t size_bytes)
{
    return (const char *)arena_copy(builder->arena, text, size_bytes).data;
}

/* Returns `text` with $(NAME) expanded, or NULL if it is too large. `extra_bytes` also count toward
 * its size. */
static const char *expand(struct builder *builder, const char *field, size_t index,
                          const char *text, size_t extra_bytes)
{
    if (strchr(text, '$') == NULL)
        return charge(builder, field, index, strlen(text) + extra_bytes) == 0 ? text : NULL;
    buf_auto_t expanded = {.limit_bytes = POD_ARGUMENT_BYTES_MAX};
    model_expand(text, lookup, builder, &expanded);
    size_t size_bytes = expanded.overflowed ? POD_ARGUMENT_BYTES_MAX : expanded.size_bytes;
    return charge(builder, field, index, size_bytes + extra_bytes) == 0
               ? keep(builder, buf_text(&expanded), size_bytes)
               : NULL;
}

static void set(struct builder *builder, const char *name, const char *value, bool expands)
{
    struct variable key = {.name = name};
    struct variable *variable = RB_FIND(variables, &builder->by_name, &key);
    if (variable == NULL) {
        variable = arena_alloc(builder->arena, 1, sizeof(*variable));
        *variable = (struct variable){.name = name, .index = builder->env_count};
        RB_INSERT(variables, &builder->by_name, variable);
        builder->env[builder->env_count++].key = name;
    }
    variable->expands = expands;
    builder->env[variable->index].value = value;
}

static json_t *strings_of(const struct builder *builder, const struct kube_env_from_source *from)
{
    buf_auto_t object = BUF_INIT;
    return model_config_strings(builder->facts->configs,
                                model_env_from_value(from, &object).object);
}

/* Returns the number of keys that envFrom supplies. */
static size_t count_env_from(const struct builder *builder, const struct kube_container *container)
{
    size_t count = 0;
    KUBE_FOREACH (from, container->env_from)
        count += json_object_size(strings_of(builder, from));
    return count;
}

/* Adds the envFrom variables. Skips keys that are not valid variable names, as Kubernetes does. */
static int build_env_from(struct builder *builder, const struct kube_container *container)
{
    for (size_t i = 0; i < container->env_from.count; i++) {
        const struct kube_env_from_source *from = container->env_from.items[i];
        JSON_OBJECT_FOREACH (key, value, strings_of(builder, from)) {
            buf_auto_t name = BUF_INIT;
            int result = 0;
            buf_printf(&name, "%s%s", from->prefix, key);
            if (model_format_fits(MODEL_FORMAT_ENV_NAME, buf_text(&name))) {
                result = charge(builder, "envFrom", i, name.size_bytes + json_string_length(value));
                if (result == 0)
                    set(builder, keep(builder, buf_text(&name), name.size_bytes), json_text(value),
                        true);
            }
            if (result < 0)
                return -1;
        }
    }
    return 0;
}

/* Resolves the value of variable `index`. Leaves `ret_value` unset if an optional key is
 * missing. */
static int build_value(struct builder *builder, const struct kube_container *container,
                       size_t index, const char **ret_value)
{
    const struct kube_env_var *env = container->env.items[index];
    size_t name_bytes = strlen(env->name) + 1;
    buf_auto_t text = BUF_INIT, object = BUF_INIT;
    if (!env->value_from->is_set) {
        *ret_value = expand(builder, "env", index, env->value, name_bytes);
        return *ret_value != NULL ? 0 : -1;
    }
    const struct model_value value = model_env_value(env, &object);
    if (!model_value_append(&value, builder->pod, container, builder->facts, &text) &&
        value.optional)
        return 0;
    if (charge(builder, "env", index, text.size_bytes + name_bytes) < 0)
        return -1;
    *ret_value = keep(builder, buf_text(&text), text.size_bytes);
    return 0;
}

static int build_env(struct builder *builder, const struct kube_container *container,
                     const struct model_strings *image_env)
{
    size_t keys_count = count_env_from(builder, container);
    if (keys_count > ENV_FROM_KEYS_MAX) {
        *builder->fault = (struct model_process_fault){.field = "envFrom", .index = SIZE_MAX};
        return error_set(builder->error, ERROR_LIMIT,
                         "the referenced ConfigMaps and Secrets have %zu keys; the limit is %d",
                         keys_count, ENV_FROM_KEYS_MAX);
    }
    builder->env =
        arena_alloc(builder->arena, image_env->count + container->env.count + keys_count + 1,
                    sizeof(*builder->env));
    for (size_t i = 0; i < image_env->count; i++) {
        const char *equals = strchr(image_env->items[i], '=');
        if (equals != NULL && equals != image_env->items[i])
            set(builder, keep(builder, image_env->items[i], (size_t)(equals - image_env->items[i])),
                equals + 1, false);
    }
    if (build_env_from(builder, container) < 0)
        return -1;
    for (size_t i = 0; i < container->env.count; i++) {
        const struct kube_env_var *env = container->env.items[i];
        const char *value = NULL;
        if (build_value(builder, container, i, &value) < 0)
            return -1;
        if (value != NULL)
            set(builder, env->name, value, true);
    }
    return 0;
}

/* ---- The arguments */

static int append(struct builder *builder, const char *field, const struct model_strings *strings,
                  const char **argv, size_t *count)
{
    for (size_t i = 0; i < strings->count; i++)
        if ((argv[(*count)++] = expand(builder, field, i, strings->items[i], 0)) == NULL)
            return -1;
    return 0;
}

/* Combines command and args with the image's entrypoint and cmd, as Kubernetes does. */
static int build_argv(struct builder *builder, const struct kube_container *container,
                      const struct model_process_image *image, struct model_process *process)
{
    bool own_command = container->command.count > 0;
    bool own_args = container->args.count > 0;
    size_t count_max = container->command.count + container->args.count + image->entrypoint.count +
                       image->command.count + 1;
    const char **argv = arena_alloc(builder->arena, count_max, sizeof(*argv));
    size_t count = 0;
    if (append(builder, "command", &container->command, argv, &count) < 0)
        return -1;
    /* ENTRYPOINT [""] clears the entrypoint of a base image. */
    bool is_cleared = image->entrypoint.count == 1 && image->entrypoint.items[0][0] == '\0';
    for (size_t i = 0; i < image->entrypoint.count && !own_command && !is_cleared; i++)
        argv[count++] = image->entrypoint.items[i];
    if (append(builder, "args", &container->args, argv, &count) < 0)
        return -1;
    for (size_t i = 0; i < image->command.count && !own_command && !own_args; i++)
        argv[count++] = image->command.items[i];
    process->argv = argv;
    process->argv_count = count;
    return 0;
}

static int check_program(struct builder *builder, const char *field,
                         const struct model_strings *command)
{
    if (command->count == 0 || command->items[0][0] != '\0')
        return 0;
    *builder->fault = (struct model_process_fault){.field = field, .index = SIZE_MAX};
    return error_set(builder->error, ERROR_INVALID, "the command is empty");
}

static int build_action(struct builder *builder, const char *field, const struct kube_probe *probe,
                        struct model_strings *ret_command)
{
    const char **argv = arena_alloc(builder->arena, probe->exec->command.count + 1, sizeof(*argv));
    ret_command->items = argv;
    if (append(builder, field, &probe->exec->command, argv, &ret_command->count) < 0)
        return -1;
    return check_program(builder, field, ret_command);
}

/* The kubelet does not expand $(NAME) in hooks, so "$$" reaches their shell unchanged. */
static int check_hook(struct builder *builder, const struct model_strings *command)
{
    for (size_t i = 0; i < command->count; i++)
        if (charge(builder, "lifecycle", i, strlen(command->items[i])) < 0)
            return -1;
    return check_program(builder, "lifecycle", command);
}

static int build_actions(struct builder *builder, const struct kube_container *container,
                         struct model_process *process)
{
    if (build_action(builder, "startupProbe", container->startup_probe, &process->startup) < 0 ||
        build_action(builder, "readinessProbe", container->readiness_probe, &process->readiness) <
            0 ||
        build_action(builder, "livenessProbe", container->liveness_probe, &process->liveness) < 0 ||
        check_hook(builder, &container->lifecycle->post_start->exec->command) < 0)
        return -1;
    return check_hook(builder, &container->lifecycle->pre_stop->exec->command);
}

/* ---- The mounts */

struct sub_path {
    struct builder *builder;
    const char *unknown; /* The first undefined variable, or NULL. */
};

static const char *lookup_sub_path_variable(const char *name, void *context)
{
    struct sub_path *sub_path = context;
    const char *value = lookup(name, sub_path->builder);
    if (value == NULL && sub_path->unknown == NULL)
        sub_path->unknown = keep(sub_path->builder, name, strlen(name));
    return value;
}

/* Returns true if ConfigMaps and Secrets are not loaded yet and could still define the variable. */
static bool may_be_defined_later(const struct builder *builder,
                                 const struct kube_container *container, const char *name)
{
    if (builder->facts->configs != NULL)
        return false;
    return KUBE_FIND(container->env, name, name) != NULL || container->env_from.count > 0;
}

/* Expands subPathExpr. As in Kubernetes, an undefined variable is an error, because otherwise pods
 * could share a directory by accident. */
static const char *expand_sub_path(struct builder *builder, const struct kube_container *container,
                                   size_t index)
{
    struct sub_path sub_path = {.builder = builder};
    buf_auto_t text = {.limit_bytes = SUB_PATH_BYTES_MAX};
    const char *kept = NULL;
    model_expand(container->volume_mounts.items[index]->sub_path_expr, lookup_sub_path_variable,
                 &sub_path, &text);
    *builder->fault = (struct model_process_fault){.field = "volumeMounts", .index = index};
    if (text.overflowed)
        error_set(builder->error, ERROR_LIMIT, "subPathExpr expands to more than %d bytes",
                  SUB_PATH_BYTES_MAX);
    else if (sub_path.unknown != NULL &&
             !may_be_defined_later(builder, container, sub_path.unknown))
        error_set(builder->error, ERROR_INVALID, "subPathExpr uses the undefined variable %.100s",
                  sub_path.unknown);
    else
        kept = keep(builder, buf_text(&text), text.size_bytes);
    return kept;
}

static int build_sub_paths(struct builder *builder, const struct kube_container *container,
                           struct model_process *process)
{
    const char **paths =
        arena_alloc(builder->arena, container->volume_mounts.count + 1, sizeof(*paths));
    for (size_t i = 0; i < container->volume_mounts.count; i++) {
        const struct kube_volume_mount *mount = container->volume_mounts.items[i];
        paths[i] = mount->sub_path_expr[0] != '\0' ? expand_sub_path(builder, container, i)
                                                   : mount->sub_path;
        if (paths[i] == NULL)
            return -1;
    }
    process->sub_paths = paths;
    return 0;
}

int model_process_build(const struct model_pod *pod, const struct kube_container *container,
                        const struct model_process_image *image,
                        const struct model_pod_facts *facts, struct arena *arena,
                        struct model_process *ret_process, struct model_process_fault *ret_fault,
                        struct error *error)
{
    struct builder builder = {
        .pod = pod, .facts = facts, .arena = arena, .fault = ret_fault, .error = error};
    struct model_process process = {.env = NULL};
    if (build_env(&builder, container, &image->env) < 0 ||
        build_argv(&builder, container, image, &process) < 0 ||
        build_actions(&builder, container, &process) < 0 ||
        build_sub_paths(&builder, container, &process) < 0)
        return -1;
    process.env = builder.env;
    process.env_count = builder.env_count;
    process.size_bytes = builder.size_bytes;
    *ret_process = process;
    return 0;
}
