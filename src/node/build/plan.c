/* Plans a build. Resolves every needed stage, base image and source before any step runs. */
#include <string.h>

#include "base/ascii.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "build_internal.h"

static void step_fini(struct step *step)
{
    for (size_t i = 0; step->heredocs != NULL && i < step->instruction->heredocs_count; i++)
        mem_free(step->heredocs[i]);
    json_decref(step->argv);
    json_decref(step->env);
    json_decref(step->mounts);
    mem_free(step->heredocs);
    mem_free(step->directory);
    mem_free(step->user);
    mem_free(step->target);
    mem_free(step->owner);
    image_strings_fini(&step->sources);
}

void stage_free_plan(struct stage *stage)
{
    for (size_t i = 0; i < stage->steps_count; i++)
        step_fini(&stage->steps[i]);
    mem_free(stage->steps);
    json_decref(stage->config);
}

/* ---- Selecting stages */

/* Returns the index of the stage that the unexpanded `name` refers to, or -1. */
static long stage_named(const struct build *build, const char *name, size_t before)
{
    return name == NULL ? -1 : dockerfile_find_stage(&build->dockerfile, name, before);
}

static int choose_target(struct build *build, struct error *error)
{
    const char *name = build->options->target;
    size_t count = build->dockerfile.stages_count;
    long found = name == NULL ? (long)count - 1 : stage_named(build, name, count);
    if (found < 0)
        return error_set(error, ERROR_NOT_FOUND, "%s has no stage \"%s\"", build->file, name);
    build->target = (size_t)found;
    return 0;
}

/* Marks the stage that `name` refers to as needed. If `name` contains a variable, marks all earlier
 * stages. */
static void mark(struct build *build, const char *name, size_t before)
{
    long found = stage_named(build, name, before);
    if (found >= 0)
        build->stages[found].is_needed = true;
    for (size_t i = 0; i < before && name != NULL && strchr(name, '$') != NULL; i++)
        build->stages[i].is_needed = true;
}

/* Marks the target's dependencies in one backward pass, since stages refer only to earlier ones. */
static void mark_needed(struct build *build)
{
    build->stages[build->target].is_needed = true;
    for (size_t i = build->target + 1; i-- > 0;) {
        const struct dockerfile_stage *stage = &build->dockerfile.stages[i];
        if (!build->stages[i].is_needed)
            continue;
        mark(build, stage->from->words[0], i);
        for (size_t j = 0; j < stage->instructions_count; j++)
            mark(build, dockerfile_flag(&stage->instructions[j], "from"), i);
    }
}

/* ---- FROM */

static int check_platform(const struct scope *scope, const struct dockerfile_instruction *from,
                          struct error *error)
{
    char *platform = NULL;
    const char *flag = dockerfile_flag(from, "platform");
    if (flag == NULL)
        return 0;
    if (scope_expand(scope, flag, &platform, error) < 0)
        return -1;
    const char *known = json_text(json_object_get(scope->arguments, "TARGETPLATFORM"));
    bool fits = string_has_prefix(platform, known);
    int result = fits
                     ? 0
                     : error_set(error, ERROR_UNSUPPORTED,
                                 "--platform=%s: this node can only build for %s", platform, known);
    mem_free(platform);
    return result;
}

static int begin_stage(struct build *build, const struct scope *outside, size_t index,
                       struct error *error)
{
    char *name = NULL;
    struct stage *stage = &build->stages[index];
    const struct dockerfile_instruction *from = stage->from->from;
    if (check_platform(outside, from, error) < 0 ||
        scope_expand(outside, from->words[0], &name, error) < 0)
        return -1;
    int result = 0;
    stage->parent = dockerfile_find_stage(&build->dockerfile, name, index);
    if (stage->parent >= 0) {
        stage->config = json_deep_copy(build->stages[stage->parent].config);
    } else if (strcmp(name, "scratch") == 0) {
        stage->config = config_of_scratch();
    } else {
        result = name[0] == '\0'
                     ? error_set(error, ERROR_INVALID,
                                 "the base image name is empty (is an ARG missing its default?)")
                     : base_get(build, name, &stage->base, error);
        if (result == 0)
            stage->config = json_deep_copy(stage->base->config);
    }
    mem_free(name);
    return result;
}

/* ---- Steps */

static int check_sources(const struct build *build, const struct step *step, struct error *error)
{
    for (size_t i = 0; step->from == FROM_CONTEXT && i < step->sources.count; i++) {
        struct image_strings found = {.items = NULL};
        int result = source_find(&build->context, step->sources.items[i], &found, error);
        size_t count = found.count;
        image_strings_fini(&found);
        if (result < 0)
            return -1;
        if (count == 0)
            return error_set(error, ERROR_NOT_FOUND, "\"%s\" not found in %s%s",
                             step->sources.items[i], build->options->directory,
                             build->ignore.count > 0 ? ", or excluded by .dockerignore" : "");
    }
    return 0;
}

static int plan_stage(struct build *build, const struct scope *outside, size_t index,
                      struct error *error)
{
    struct stage *stage = &build->stages[index];
    if (begin_stage(build, outside, index, error) < 0)
        return prefix_location(build, stage->from->from, error);
    struct applier applier = {
        .scope = {.build = build, .config = stage->config, .arguments = json_object()},
        .stage = index,
        .outside = outside->arguments,
    };
    int result = 0;
    stage->steps = MEM_NEW_ARRAY(struct step, stage->from->instructions_count + 1);
    for (size_t i = 0; result == 0 && i < stage->from->instructions_count; i++) {
        const struct dockerfile_instruction *instruction = &stage->from->instructions[i];
        struct step *step = &stage->steps[stage->steps_count++];
        result = apply(&applier, instruction, step, error);
        if (result == 0)
            result = check_sources(build, step, error);
        if (result < 0)
            (void)prefix_location(build, instruction, error);
    }
    build->steps_count += stage->steps_count + 1;
    json_decref(applier.scope.arguments);
    return result;
}

static int declare_outside(struct build *build, const struct scope *outside, struct error *error)
{
    for (size_t i = 0; i < build->dockerfile.arguments_count; i++) {
        const struct dockerfile_instruction *instruction = &build->dockerfile.arguments[i];
        for (size_t j = 0; j < instruction->words_count; j += 2)
            if (scope_declare(outside, instruction->words[j], instruction->words[j + 1], NULL,
                              error) < 0)
                return prefix_location(build, instruction, error);
    }
    return 0;
}

static bool declares(const struct dockerfile_instruction *instructions, size_t count,
                     const char *name)
{
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0;
             instructions[i].verb == DOCKERFILE_ARG && j < instructions[i].words_count; j += 2)
            if (strcmp(instructions[i].words[j], name) == 0)
                return true;
    return false;
}

static int check_arguments(const struct build *build, struct error *error)
{
    const char *name = NULL;
    json_t *value = NULL;
    const struct dockerfile *dockerfile = &build->dockerfile;
    json_object_foreach(build->options->arguments, name, value)
    {
        bool found = scope_is_proxy(name) ||
                     declares(dockerfile->arguments, dockerfile->arguments_count, name);
        for (size_t i = 0; i < dockerfile->stages_count && !found; i++)
            found = declares(dockerfile->stages[i].instructions,
                             dockerfile->stages[i].instructions_count, name);
        if (!found)
            return error_set(error, ERROR_INVALID, "--build-arg %s: %s has no ARG %s", name,
                             build->file, name);
    }
    return 0;
}

int plan_build(struct build *build, struct error *error)
{
    const struct scope outside = {.build = build, .arguments = scope_platform()};
    build->stages = MEM_NEW_ARRAY(struct stage, build->dockerfile.stages_count);
    for (size_t i = 0; i < build->dockerfile.stages_count; i++)
        build->stages[i].from = &build->dockerfile.stages[i];
    int result = choose_target(build, error);
    if (result == 0)
        result = check_arguments(build, error);
    if (result == 0) {
        mark_needed(build);
        result = declare_outside(build, &outside, error);
    }
    for (size_t i = 0; result == 0 && i <= build->target; i++)
        if (build->stages[i].is_needed)
            result = plan_stage(build, &outside, i, error);
    const char *name = NULL;
    json_t *value = NULL;
    json_object_foreach(result == 0 ? build->options->labels : NULL, name, value)
        config_add_member(build->stages[build->target].config, "Labels", name, json_incref(value));
    json_decref(outside.arguments);
    return result;
}
