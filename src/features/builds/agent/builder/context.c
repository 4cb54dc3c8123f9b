/* Gets the files of the build context that the plan reads.
 *
 * Only the plan knows them: a source can depend on the variables and the ONBUILD triggers of a base
 * image, and the stages that the target does not need read nothing. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/text.h"
#include "model/units/display.h"
#include "os/clock.h"
#include "src/features/builds/agent/builder/files.h"

static void add_input(json_t *sources, const struct step *step, const char *pattern)
{
    struct input_parts parts;
    json_t *exclude = json_array();
    for (size_t i = 0; i < step->exclude.count; i++)
        json_array_append_new(exclude, json_string(step->exclude.patterns[i]));
    input_parts_init(&parts, step, pattern);
    json_array_append_new(sources, json_pack("{s:s, s:s*, s:o}", "path", parts.start, "include",
                                             parts.include, "exclude", exclude));
    /* The step checks that the whole path exists, and follows links to do so. */
    if (parts.include != NULL && !dockerfile_is_pattern(pattern))
        json_array_append_new(sources, json_pack("{s:s, s:[s]}", "path", pattern, "exclude", "**"));
    input_parts_fini(&parts);
}

static void add_sources(json_t *sources, const struct step *step)
{
    for (size_t i = 0; step->origin == NULL && i < step->inputs_count; i++)
        if (step->inputs[i].kind == INPUT_PATH)
            add_input(sources, step, step->inputs[i].text);
    for (size_t i = 0; i < step->mounts_count; i++)
        if (step->mounts[i].type == MOUNT_BIND && step->mounts[i].origin == NULL)
            json_array_append_new(sources, json_pack("{s:s}", "path", step->mounts[i].source));
}

struct amount {
    size_t files_count;
    uint64_t size_bytes;
};

static int count_entry(void *context, const struct source_entry *entry, struct error *error)
{
    struct amount *amount = context;
    amount->files_count += !S_ISDIR(entry->status.st_mode);
    amount->size_bytes += S_ISREG(entry->status.st_mode) ? (uint64_t)entry->status.st_size : 0;
    return 0;
}

static int receive(struct build *build, const json_t *sources, struct error *error)
{
    char size[MODEL_AMOUNT_TEXT_BYTES_MAX], text[96];
    struct amount amount = {};
    const struct build_options *options = build->options;
    const uint64_t before_ms = monotonic_ms();
    print_phase(build, "sending the build context");
    if (options->receive(options->context, sources, error) < 0)
        return -1;
    /* The client chose what kind of file the context is. A link could lead to the image store. */
    build->context.fd = open(options->context_dir, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (build->context.fd < 0)
        return error_set_errno(error, errno, "%s", options->context_dir);
    if (source_walk(&build->context, ".", count_entry, &amount, error) < 0)
        return -1;
    build->context.ignore = &build->ignore;
    TEXT_FORMAT(text, "%zu file%s, %sB, %.1f s", amount.files_count,
                amount.files_count == 1 ? "" : "s", model_amount_bytes(amount.size_bytes, size),
                (double)(monotonic_ms() - before_ms) / 1000);
    print_step_result(build, text);
    return 0;
}

int context_receive(struct build *build, struct error *error)
{
    json_auto_t *sources = json_array();
    for (size_t i = 0; i <= build->target; i++)
        for (size_t k = 0; k < build->stages[i].steps_count; k++)
            add_sources(sources, &build->stages[i].steps[k]);
    if (receive(build, sources, error) < 0)
        return -1;
    for (size_t i = 0; i <= build->target; i++)
        for (size_t k = 0; k < build->stages[i].steps_count; k++) {
            const struct step *step = &build->stages[i].steps[k];
            if (inputs_check(build, step, error) < 0)
                return prefix_location(build, step->instruction, error);
        }
    return 0;
}
