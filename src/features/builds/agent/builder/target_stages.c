/* Selects the stages that the target needs, and finds the base and the ONBUILD triggers of each.
 * Other stages are not examined, so their images need not exist. */
#include <stdlib.h>
#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/features/builds/agent/builder/build_internal.h"

#define STAGES_NEEDED_MAX 256

long stages_find_origin(const struct build *build, const char *name, size_t current)
{
    const struct dockerfile *dockerfile = &build->dockerfile;
    if (name[0] != '\0' && name[strspn(name, "0123456789")] == '\0')
        return strtol(name, NULL, 10);
    long found = dockerfile_find_stage(dockerfile, name, current);
    return found >= 0 ? found : dockerfile_find_stage(dockerfile, name, dockerfile->stages_count);
}

/* ---- FROM */

static int check_platform(const struct scope *scope, const struct dockerfile_instruction *from,
                          struct error *error)
{
    const char *platform = dockerfile_flag(from, "platform");
    if (platform == NULL)
        return 0;
    if (scope_expand(scope, platform, &platform, error) < 0)
        return -1;
    if (string_equal(platform, "linux") || string_equal(platform, ARCHITECTURE) ||
        string_equal(platform, PLATFORM) || string_has_prefix(platform, PLATFORM "/"))
        return 0;
    return error_set(error, ERROR_UNSUPPORTED, "--platform=%s: this node can only build for %s",
                     platform, PLATFORM);
}

static int find_base(struct build *build, size_t index, struct error *error)
{
    const char *name = NULL;
    struct stage *stage = &build->stages[index];
    const struct scope scope = {.build = build, .variables = build->globals};
    if (check_platform(&scope, stage->from->from, error) < 0 ||
        scope_expand(&scope, stage->from->from->words[0], &name, error) < 0)
        return -1;
    if (name[0] == '\0')
        return error_set(error, ERROR_INVALID,
                         "the base image name is empty (is an ARG missing its default?)");
    stage->parent = dockerfile_find_stage(&build->dockerfile, name, index);
    if (stage->parent >= 0)
        build->stages[stage->parent].is_needed = true;
    return stage->parent >= 0 || string_equal(name, "scratch")
               ? 0
               : base_get(build, name, &stage->base, error);
}

/* ---- Instructions */

/* Returns the text of the ONBUILD instructions of the stage's base. */
static json_t *triggers_of(const struct build *build, const struct stage *stage)
{
    json_t *triggers = json_array();
    if (stage->base != NULL)
        json_array_extend(
            triggers, json_object_get(json_object_get(stage->base->config, "config"), "OnBuild"));
    const struct dockerfile_stage *parent =
        stage->parent >= 0 ? &build->dockerfile.stages[stage->parent] : NULL;
    for (size_t i = 0; parent != NULL && i < parent->instructions_count; i++)
        if (parent->instructions[i].verb == DOCKERFILE_ONBUILD)
            json_array_append_new(triggers, json_string(parent->instructions[i].words[0]));
    return triggers;
}

/* All triggers of a build together have the limits of one Dockerfile. */
static int parse_trigger(struct build *build, const struct stage *stage, const char *text,
                         struct step *step, struct error *error)
{
    build->triggers_bytes += strlen(text) + DOCKERFILE_BYTES_MAX / DOCKERFILE_INSTRUCTIONS_MAX;
    if (build->triggers_bytes > DOCKERFILE_BYTES_MAX)
        return error_set(error, ERROR_LIMIT, "there are too many ONBUILD triggers");
    struct dockerfile_instruction *instruction =
        arena_alloc(&build->arena, 1, sizeof(*instruction));
    step->instruction = instruction;
    return dockerfile_parse_trigger(text, stage->from->from->line, &build->arena, instruction,
                                    error) < 0
               ? error_prefix(error, "ONBUILD %.60s", text)
               : 0;
}

/* Creates a step for each trigger, and then for each of the stage's own instructions. */
static int create_steps(struct build *build, struct stage *stage, struct error *error)
{
    json_auto_t *triggers = triggers_of(build, stage);
    int result = 0;
    for (size_t i = 0;
         result == 0 && i < json_array_size(triggers) + stage->from->instructions_count; i++) {
        MEM_GROW(stage->steps, stage->steps_count, stage->steps_capacity);
        struct step *step = &stage->steps[stage->steps_count++];
        *step = (struct step){.kind = STEP_CONFIG};
        if (i < json_array_size(triggers))
            result =
                parse_trigger(build, stage, json_text(json_array_get(triggers, i)), step, error);
        else
            step->instruction = &stage->from->instructions[i - json_array_size(triggers)];
    }
    return result;
}

/* Marks the stages that the instruction reads from. Mistakes are reported when it is planned. */
static void mark_origins(struct build *build, size_t index,
                         const struct dockerfile_instruction *instruction)
{
    for (size_t i = 0; i < instruction->flags_count; i++) {
        const struct dockerfile_flag *flag = &instruction->flags[i];
        struct error ignored = ERROR_INIT;
        json_auto_t *fields =
            string_equal(flag->name, "mount") ? mount_fields(flag->value, &ignored) : NULL;
        const char *name = string_equal(flag->name, "from")
                               ? flag->value
                               : json_text(json_object_get(fields, "from"));
        long found = stages_find_origin(build, name, index);
        if (found >= 0 && found < (long)index)
            build->stages[found].is_needed = true;
    }
}

/* One backward pass is enough, because stages refer only to earlier ones. */
int stages_select(struct build *build, struct error *error)
{
    size_t count = 0;
    build->stages[build->target].is_needed = true;
    for (size_t i = build->target + 1; i-- > 0;) {
        struct stage *stage = &build->stages[i];
        if (!stage->is_needed)
            continue;
        if (++count > STAGES_NEEDED_MAX)
            return error_set(error, ERROR_LIMIT, "a build is limited to %d stages",
                             STAGES_NEEDED_MAX);
        if (find_base(build, i, error) < 0 || create_steps(build, stage, error) < 0)
            return prefix_location(build, stage->from->from, error);
        for (size_t j = 0; j < stage->steps_count; j++)
            mark_origins(build, i, stage->steps[j].instruction);
    }
    return 0;
}
