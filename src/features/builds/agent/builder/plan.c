/* Plans a build. Resolves every needed stage and base image before any step runs. */
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "src/features/builds/agent/builder/files.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

int plan_keep(struct build *build, const char *text, const char **ret_text, struct error *error)
{
    /* The other half of the arena is for what one instruction allocates between these checks. */
    if (build->plan.used_bytes + strlen(text) > PLAN_BYTES_MAX / 2)
        return error_set(error, ERROR_LIMIT,
                         "the Dockerfile is too large after variable expansion");
    *ret_text = (const char *)arena_copy(&build->plan, text, strlen(text)).data;
    return 0;
}

void stage_free_plan(struct stage *stage)
{
    for (size_t i = 0; i < stage->steps_count; i++) {
        json_decref(stage->steps[i].argv);
        json_decref(stage->steps[i].env);
    }
    mem_free(stage->steps);
    json_decref(stage->config);
    json_decref(stage->variables);
}

/* A stage inherits the configuration of its base, and also the ARGs if that is a stage. */
static int begin_stage(struct build *build, struct stage *stage, struct error *error)
{
    const struct stage *parent = stage->parent >= 0 ? &build->stages[stage->parent] : NULL;
    stage->config = parent != NULL        ? json_deep_copy(parent->config)
                    : stage->base != NULL ? json_deep_copy(stage->base->config)
                                          : config_of_scratch();
    stage->variables = parent != NULL ? json_copy(parent->variables) : json_object();
    json_object_del(config_of(stage->config), "OnBuild");
    if (config_env(stage->config, "PATH") == NULL)
        config_set_env(stage->config, "PATH", DEFAULT_PATH);
    return scope_import(&(const struct scope){build, stage->variables}, stage->config, error);
}

static int plan_stage(struct build *build, size_t index, struct error *error)
{
    struct stage *stage = &build->stages[index];
    if (begin_stage(build, stage, error) < 0)
        return prefix_location(build, stage->from->from, error);
    struct applier applier = {.scope = {.build = build, .variables = stage->variables},
                              .config = stage->config,
                              .stage = index};
    for (size_t i = 0; i < stage->steps_count; i++) {
        struct step *step = &stage->steps[i];
        if (apply(&applier, step, error) < 0)
            return prefix_location(build, step->instruction, error);
    }
    build->steps_count += stage->steps_count + 1;
    return 0;
}

static int choose_target(struct build *build, struct error *error)
{
    const char *name = build->options->target;
    size_t count = build->dockerfile.stages_count;
    long found = name == NULL || name[0] == '\0'
                     ? (long)count - 1
                     : dockerfile_find_stage(&build->dockerfile, name, count);
    if (found < 0)
        return error_set(error, ERROR_NOT_FOUND, "%s has no stage \"%s\"", build->file, name);
    build->target = (size_t)found;
    return 0;
}

static int declare_globals(struct build *build, struct error *error)
{
    build->globals = scope_predefined(build, build->dockerfile.stages[build->target].name);
    const struct scope scope = {.build = build, .variables = build->globals};
    for (size_t i = 0; i < build->dockerfile.arguments_count; i++)
        if (scope_declare(&scope, &build->dockerfile.arguments[i], error) < 0)
            return prefix_location(build, &build->dockerfile.arguments[i], error);
    return 0;
}

static void warn_of_unused_arguments(struct build *build)
{
    JSON_OBJECT_FOREACH (name, value, build->options->arguments) {
        bool is_used = scope_is_proxy(name) || json_object_get(build->globals, name) != NULL;
        for (size_t i = 0; i <= build->target && !is_used; i++)
            is_used = json_object_get(build->stages[i].variables, name) != NULL;
        if (!is_used)
            print_warning(build, "--build-arg %s is not used by any ARG in this build", name);
    }
}

int plan_build(struct build *build, struct error *error)
{
    build->stages = MEM_NEW_ARRAY(struct stage, build->dockerfile.stages_count);
    for (size_t i = 0; i < build->dockerfile.stages_count; i++)
        build->stages[i].from = &build->dockerfile.stages[i];
    if (choose_target(build, error) < 0 || declare_globals(build, error) < 0 ||
        stages_select(build, error) < 0)
        return -1;
    for (size_t i = 0; i <= build->target; i++)
        if (build->stages[i].is_needed && plan_stage(build, i, error) < 0)
            return -1;
    JSON_OBJECT_FOREACH (name, value, build->options->labels)
        config_add_member(build->stages[build->target].config, "Labels", name, json_incref(value));
    warn_of_unused_arguments(build);
    return 0;
}
