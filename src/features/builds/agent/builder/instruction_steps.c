/* Plans the instructions that change files: WORKDIR, RUN, COPY and ADD. */
#include <string.h>

#include "base/percent.h"
#include "base/text.h"
#include "dockerfile/mode.h"
#include "src/features/builds/agent/builder/files.h"
#include "src/features/builds/agent/builder/instructions.h"

int apply_absolute_path(struct applier *applier, const char *path, const char **ret_path,
                        struct error *error)
{
    char joined[PATH_MAX];
    char cleaned[PATH_MAX + 1] = "/";
    if (path_format(joined, path[0] == '/' ? "" : config_text(applier->config, "WorkingDir"), path,
                    error) < 0)
        return -1;
    (void)dockerfile_clean_path(joined, strlen(joined), cleaned + 1);
    return plan_keep(applier->scope.build, cleaned, ret_path, error);
}

int apply_origin(struct applier *applier, const char *name, const struct tree **ret_origin,
                 struct error *error)
{
    static const struct tree scratch = {.layers = NULL};
    struct build *build = applier->scope.build;
    const struct base *base = NULL;
    long stage = stages_find_origin(build, name, applier->stage);
    if (strchr(name, '$') != NULL)
        return error_set(error, ERROR_UNSUPPORTED,
                         "variables are not expanded in \"%.60s\"; name it with FROM ... AS NAME",
                         name);
    if (stage >= (long)applier->stage)
        return error_set(error, ERROR_INVALID, "stage %.60s must be defined before this stage",
                         name);
    if (stage < 0 && !string_equal(name, "scratch") && base_get(build, name, &base, error) < 0)
        return -1;
    *ret_origin = stage >= 0 ? &build->stages[stage].tree : base != NULL ? &base->tree : &scratch;
    return 0;
}

static int keep_user(struct applier *applier, struct step *step, struct error *error)
{
    return plan_keep(applier->scope.build, config_text(applier->config, "User"), &step->user,
                     error);
}

int apply_workdir(struct applier *applier, const struct dockerfile_instruction *instruction,
                  struct step *step, struct error *error)
{
    const char *text = NULL;
    step->kind = STEP_DIRECTORY;
    if (scope_expand(&applier->scope, instruction->words[0], &text, error) < 0 ||
        apply_absolute_path(applier, text, &step->directory, error) < 0)
        return -1;
    config_set_text(applier->config, "WorkingDir", text[0] == '/' ? text : step->directory);
    return keep_user(applier, step, error);
}

int apply_run(struct applier *applier, const struct dockerfile_instruction *instruction,
              struct step *step, struct error *error)
{
    static const char *const networks[] = {"default", "host", "none", NULL};
    const char *network = dockerfile_flag(instruction, "network");
    if (network != NULL && !string_in_list(network, networks))
        return error_set(error, ERROR_INVALID, "--network must be default, host or none");
    step->kind = STEP_RUN;
    step->no_network = network != NULL && string_equal(network, "none");
    if (apply_mounts(applier, instruction, step, error) < 0 ||
        apply_absolute_path(applier, "", &step->directory, error) < 0)
        return -1;
    const char *command = instruction->words[0];
    for (size_t i = 0; i < step->mounts_count; i++)
        if (step->mounts[i].type == MOUNT_SCRIPT)
            command = step->mounts[i].target;
    step->argv = apply_command_of(applier, instruction, command);
    step->env = json_copy(applier->scope.variables);
    return instruction->words[0][0] == '\0' && instruction->heredocs_count == 0
               ? error_set(error, ERROR_INVALID, "the command is empty")
               : keep_user(applier, step, error);
}

/* ---- COPY and ADD */

/* An absent flag expands to "". */
static int expand_flag(struct applier *applier, const struct dockerfile_instruction *instruction,
                       const char *name, const char **ret_text, struct error *error)
{
    const char *value = dockerfile_flag(instruction, name);
    return scope_expand(&applier->scope, value != NULL ? value : "", ret_text, error);
}

static bool flag_is(const struct dockerfile_instruction *instruction, const char *name,
                    const char *value)
{
    const char *given = dockerfile_flag(instruction, name);
    return given != NULL && string_equal(given, value);
}

static int read_excludes(struct applier *applier, const struct dockerfile_instruction *instruction,
                         struct step *step, struct error *error)
{
    buf_auto_t lines = BUF_INIT;
    for (size_t i = 0; i < instruction->flags_count; i++)
        if (string_equal(instruction->flags[i].name, "exclude"))
            buf_printf(&lines, " %s\n", instruction->flags[i].value);
    return dockerfile_ignore_parse(buf_text(&lines), lines.size_bytes, &applier->scope.build->plan,
                                   &step->exclude, error);
}

static int read_flags(struct applier *applier, const struct dockerfile_instruction *instruction,
                      struct step *step, struct error *error)
{
    const char *from = dockerfile_flag(instruction, "from");
    const char *mode = NULL;
    const char *checksum = NULL;
    if (expand_flag(applier, instruction, "chown", &step->user, error) < 0 ||
        expand_flag(applier, instruction, "chmod", &mode, error) < 0 ||
        expand_flag(applier, instruction, "checksum", &checksum, error) < 0 ||
        (from != NULL && from[0] != '\0' && apply_origin(applier, from, &step->origin, error) < 0))
        return -1;
    step->mode = mode[0] != '\0' ? mode : NULL;
    step->checksum = checksum[0] != '\0' ? checksum : NULL;
    step->keeps_parents = flag_is(instruction, "parents", "true");
    step->unpacks_downloads = flag_is(instruction, "unpack", "true");
    step->unpacks_files =
        instruction->verb == DOCKERFILE_ADD && !flag_is(instruction, "unpack", "false");
    if (step->mode != NULL && dockerfile_chmod(mode, 0) < 0)
        return error_set(error, ERROR_INVALID,
                         "--chmod must be a mode such as 0755 or u=rwX,go=rX");
    if (step->checksum != NULL && !image_digest_is_valid(checksum))
        return error_set(error, ERROR_INVALID, "--checksum must be sha256: and 64 hex digits");
    return read_excludes(applier, instruction, step, error);
}

/* Names a file after the last component of `path`. */
static const char *file_name(const char *path)
{
    const char *name = path_base(path);
    return name[0] == '\0' || string_equal(name, ".") || string_equal(name, "..") ? "__unnamed__"
                                                                                  : name;
}

/* Returns the decoded path of a URL, without trailing slashes. */
static const char *url_path(struct arena *arena, const char *url)
{
    const char *at = strstr(url, "://") + 3;
    buf_auto_t plain = BUF_INIT;
    at += strcspn(at, "/?#");
    (void)percent_unescape(&plain, (struct bytes){(const uint8_t *)at, strcspn(at, "?#")}, false);
    size_t length = plain.size_bytes;
    while (length > 0 && plain.data[length - 1] == '/')
        length--;
    return memcpy(arena_alloc(arena, length + 1, 1), buf_text(&plain), length);
}

static int plan_source(struct applier *applier, const struct dockerfile_instruction *instruction,
                       const char *word, struct input *input, struct error *error)
{
    if (scope_expand(&applier->scope, word, &input->text, error) < 0)
        return -1;
    const char *text = input->text;
    bool is_http = string_has_prefix(text, "http://") || string_has_prefix(text, "https://");
    const char *path = is_http ? url_path(&applier->scope.build->plan, text) : "";
    const char *extension = strrchr(path, '.');
    if (string_has_prefix(text, "git@") || string_has_prefix(text, "git://") ||
        string_has_prefix(text, "ssh://") || (extension != NULL && string_equal(extension, ".git")))
        return error_set(error, ERROR_UNSUPPORTED,
                         "Git sources are not supported; use RUN git clone, or ADD an archive");
    if (is_http && instruction->verb != DOCKERFILE_ADD)
        return error_set(error, ERROR_INVALID, "a source cannot be a URL; use ADD");
    input->kind = is_http ? INPUT_URL : INPUT_PATH;
    input->name = file_name(path);
    return 0;
}

/* Heredocs are copied after the other sources. */
static int plan_inputs(struct applier *applier, const struct dockerfile_instruction *instruction,
                       struct step *step, struct error *error)
{
    step->inputs = arena_alloc(&applier->scope.build->plan,
                               instruction->words_count + instruction->heredocs_count,
                               sizeof(step->inputs[0]));
    for (size_t i = 0; i + 1 < instruction->words_count; i++)
        if ((instruction->heredocs_count == 0 || !string_has_prefix(instruction->words[i], "<<")) &&
            plan_source(applier, instruction, instruction->words[i],
                        &step->inputs[step->inputs_count++], error) < 0)
            return -1;
    for (size_t i = 0; i < instruction->heredocs_count; i++) {
        const struct dockerfile_heredoc *heredoc = &instruction->heredocs[i];
        struct input *input = &step->inputs[step->inputs_count++];
        *input = (struct input){INPUT_HEREDOC, heredoc->text, file_name(heredoc->name)};
        if (!heredoc->is_literal &&
            scope_expand_heredoc(&applier->scope, heredoc->text, &input->text, error) < 0)
            return -1;
    }
    return step->checksum == NULL || (step->inputs_count == 1 && step->inputs[0].kind == INPUT_URL)
               ? 0
               : error_set(error, ERROR_INVALID, "--checksum requires exactly one source, a URL");
}

/* Resolves the destination, keeping a trailing '/' if it names a directory. */
static int plan_target(struct applier *applier, const char *word, struct step *step,
                       struct error *error)
{
    char directory[PATH_MAX + 2];
    const char *text = NULL;
    if (scope_expand(&applier->scope, word, &text, error) < 0 ||
        apply_absolute_path(applier, text, &step->target, error) < 0)
        return -1;
    if (path_base(text)[0] != '\0' && !string_equal(path_base(text), "."))
        return 0;
    TEXT_FORMAT(directory, "%s/", step->target);
    return plan_keep(applier->scope.build, directory, &step->target, error);
}

int apply_copy(struct applier *applier, const struct dockerfile_instruction *instruction,
               struct step *step, struct error *error)
{
    step->kind = STEP_COPY;
    if (read_flags(applier, instruction, step, error) < 0 ||
        plan_inputs(applier, instruction, step, error) < 0)
        return -1;
    return plan_target(applier, instruction->words[instruction->words_count - 1], step, error);
}
