/* Finds the sources of COPY and ADD: paths, heredocs and URLs. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/memory.h"
#include "base/text.h"
#include "dirtree/dirtree.h"
#include "model/units/display.h"
#include "os/clock.h"
#include "os/file.h"
#include "src/features/builds/agent/builder/files.h"

#define SCRATCH "inputs"

/* ---- Origins and scratch directories */

int source_open(const struct build *build, const struct tree *origin, struct source *ret_source,
                struct error *error)
{
    char path[PATH_MAX];
    if (origin == NULL) {
        *ret_source = build->context;
        return 0;
    }
    bool is_empty = origin->directories.count == 0;
    if (path_format(path, build->work_dir, is_empty ? "empty" : "from", error) < 0 ||
        (!is_empty && mount_tree(build, &origin->directories, NULL, NULL, path, error) < 0))
        return -1;
    *ret_source =
        (struct source){.fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC), .has_owners = true};
    return ret_source->fd >= 0 ? 0 : error_set_errno(error, errno, "%s", path);
}

void source_close(const struct build *build, const struct source *source)
{
    char path[PATH_MAX];
    if (source->fd < 0 || source->fd == build->context.fd)
        return;
    fd_close(source->fd);
    TEXT_FORMAT(path, "%s/from", build->work_dir);
    unmount_tree(path);
}

int scratch_open(const struct build *build, const char *name, struct error *error)
{
    int fd = mkdirat(build->work_fd, name, 0755) < 0
                 ? -1
                 : openat(build->work_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd >= 0 ? fd : error_set_errno(error, errno, "%s/%s", build->work_dir, name);
}

void scratch_remove(const struct build *build, const char *name, int fd)
{
    fd_close(fd);
    (void)dirtree_remove(build->work_fd, name);
}

/* ---- Heredocs and URLs, stored under the index of the input */

int inputs_open(struct build *build, const struct step *step, struct inputs *inputs,
                struct error *error)
{
    *inputs = (struct inputs){.build = build, .step = step, .origin.fd = -1, .scratch.fd = -1};
    if (step->kind != STEP_COPY)
        return 0;
    inputs->scratch.fd = scratch_open(build, SCRATCH, error);
    return inputs->scratch.fd < 0 ? -1 : source_open(build, step->origin, &inputs->origin, error);
}

void inputs_close(struct inputs *inputs)
{
    source_close(inputs->build, &inputs->origin);
    scratch_remove(inputs->build, SCRATCH, inputs->scratch.fd);
}

static int fetch(const struct inputs *inputs, size_t index, struct error *error)
{
    char name[32];
    const struct input *input = &inputs->step->inputs[index];
    TEXT_FORMAT(name, "%zu", index);
    fd_auto_t fd = openat(inputs->scratch.fd, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC,
                          input->kind == INPUT_URL ? 0600 : 0644);
    int result = 0;
    if (fd >= 0 && input->kind == INPUT_URL)
        result = download(inputs->build, input->text, inputs->step->checksum, fd, error);
    else if (fd < 0 || fd_write_all(fd, input->text, strlen(input->text)) < 0)
        result = error_set_errno(error, errno, "cannot store %s", input->name);
    return result;
}

int inputs_fetch(const struct inputs *inputs, struct error *error)
{
    for (size_t i = 0; i < inputs->step->inputs_count; i++)
        if (inputs->step->inputs[i].kind != INPUT_PATH && fetch(inputs, i, error) < 0)
            return -1;
    return 0;
}

/* ---- Paths */

/* Only a wildcard may match nothing. The directory that it applies to must exist, except with
 * --parents. */
static int check_exists(const struct step *step, const struct source *source, const char *pattern,
                        struct error *error)
{
    if (step->keeps_parents && dockerfile_is_pattern(pattern))
        return 0;
    MEM_AUTO char *path = mem_alloc(strlen(pattern) + 1, 1);
    (void)dockerfile_clean_path(pattern, strlen(pattern), path);
    while (dockerfile_is_pattern(path))
        *(strchr(path, '/') != NULL ? strrchr(path, '/') : path) = '\0';
    return source_check(source, path, error);
}

int inputs_check(const struct build *build, const struct step *step, struct error *error)
{
    for (size_t i = 0; step->origin == NULL && i < step->inputs_count; i++)
        if (step->inputs[i].kind == INPUT_PATH &&
            check_exists(step, &build->context, step->inputs[i].text, error) < 0)
            return -1;
    for (size_t i = 0; i < step->mounts_count; i++)
        if (step->mounts[i].type == MOUNT_BIND && step->mounts[i].origin == NULL &&
            source_check(&build->context, step->mounts[i].source, error) < 0)
            return -1;
    return 0;
}

void input_parts_init(struct input_parts *parts, const struct step *step, const char *pattern)
{
    const char *pivot = strstr(pattern, "/./");
    const char *rest = !step->keeps_parents ? pattern + strlen(pattern)
                       : pivot != NULL      ? pivot
                                            : pattern;
    MEM_AUTO char *include = mem_alloc(strlen(rest) + 1, 1);
    (void)dockerfile_clean_path(rest, strlen(rest), include);
    parts->start = mem_strndup(pattern, (size_t)(rest - pattern));
    parts->include = include[0] != '\0' ? mem_strdup(include) : NULL;
}

void input_parts_fini(struct input_parts *parts)
{
    mem_free(parts->start);
    mem_free(parts->include);
}

static int visit_paths(const struct inputs *inputs, const char *pattern, input_visit *visit,
                       void *context, struct error *error)
{
    const struct step *step = inputs->step;
    struct image_strings paths = {.items = NULL};
    struct source source = inputs->origin;
    struct input_parts parts;
    input_parts_init(&parts, step, pattern);
    int result = check_exists(step, &source, pattern, error) < 0
                     ? -1
                     : source_find(&source, parts.start, &paths, error);
    source.include = parts.include;
    source.exclude = &step->exclude;
    for (size_t i = 0; result == 0 && i < paths.count; i++) {
        const struct input_match match = {&source, paths.items[i], path_base(paths.items[i]),
                                          step->unpacks_files};
        if (!dockerfile_ignores(&step->exclude, match.name) ||
            S_ISDIR(path_type(source.fd, match.path)))
            result = visit(context, &match, error);
    }
    image_strings_fini(&paths);
    input_parts_fini(&parts);
    return result;
}

int inputs_each(const struct inputs *inputs, input_visit *visit, void *context, struct error *error)
{
    const struct step *step = inputs->step;
    int result = 0;
    for (size_t i = 0; result == 0 && i < step->inputs_count; i++) {
        char path[32];
        const struct input *input = &step->inputs[i];
        const struct input_match match = {&inputs->scratch, path, input->name,
                                          input->kind == INPUT_URL && step->unpacks_downloads};
        TEXT_FORMAT(path, "%zu", i);
        result = input->kind == INPUT_PATH ? visit_paths(inputs, input->text, visit, context, error)
                                           : visit(context, &match, error);
    }
    return result;
}

/* ---- Receiving the context
 *
 * Only the plan knows which files it reads: a source can depend on the variables and the ONBUILD
 * triggers of a base image, and the stages that the target does not need read nothing. */

static void add_source_of_input(json_t *sources, const struct step *step, const char *pattern)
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
            add_source_of_input(sources, step, step->inputs[i].text);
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
