/* Plans the instructions that change files: WORKDIR, RUN, COPY and ADD. */
#include <stdlib.h>
#include <string.h>

#include "apply.h"
#include "base/memory.h"

int apply_workdir(struct applier *applier, const struct dockerfile_instruction *instruction,
                  struct step *step, struct error *error)
{
    char *text = NULL;
    if (apply_expand_text(applier, instruction, &text, error) < 0)
        return -1;
    step->kind = STEP_DIRECTORY;
    step->directory = apply_join_path(apply_directory_of(applier), text);
    config_set_text(applier->scope.config, "WorkingDir", step->directory);
    mem_free(text);
    return 0;
}

int apply_run(struct applier *applier, const struct dockerfile_instruction *instruction,
              struct step *step, struct error *error)
{
    const char *network = dockerfile_flag(instruction, "network");
    if (network != NULL && strcmp(network, "none") != 0 && strcmp(network, "host") != 0 &&
        strcmp(network, "default") != 0)
        return error_set(error, ERROR_INVALID, "--network must be default, host or none");
    step->kind = STEP_RUN;
    step->no_network = network != NULL && strcmp(network, "none") == 0;
    if (mounts_parse(applier, instruction, &step->mounts, error) < 0)
        return -1;
    step->argv = apply_command_of(applier, instruction);
    step->env = scope_env(&applier->scope);
    step->directory = mem_strdup(apply_directory_of(applier));
    step->user = mem_strdup(config_text(applier->scope.config, "User"));
    return json_array_size(step->argv) > 0
               ? 0
               : error_set(error, ERROR_INVALID, "the command is empty");
}

static int expand_flags(struct applier *applier, const struct dockerfile_instruction *instruction,
                        struct step *step, struct error *error)
{
    char *end = NULL;
    char *mode = NULL;
    const char *owner = dockerfile_flag(instruction, "chown");
    const char *chmod_text = dockerfile_flag(instruction, "chmod");
    if (owner != NULL && scope_expand(&applier->scope, owner, &step->owner, error) < 0)
        return -1;
    if (chmod_text == NULL)
        return 0;
    if (scope_expand(&applier->scope, chmod_text, &mode, error) < 0)
        return -1;
    step->mode = strtol(mode, &end, 8);
    bool valid = mode[0] != '\0' && *end == '\0' && step->mode >= 0 && step->mode <= 07777;
    mem_free(mode);
    return valid ? 0
                 : error_set(error, ERROR_INVALID, "--chmod must be an octal number, such as 0755");
}

static int choose_source(struct applier *applier, const char *from, struct step *step,
                         struct error *error)
{
    struct build *build = applier->scope.build;
    char *name = NULL;
    if (from == NULL)
        return 0;
    if (scope_expand(&applier->scope, from, &name, error) < 0)
        return -1;
    int result = 0;
    step->from = dockerfile_find_stage(&build->dockerfile, name, applier->stage);
    if (step->from < 0) {
        step->from = FROM_IMAGE;
        result = base_get(build, name, &step->base, error);
    }
    mem_free(name);
    return result;
}

static int expand_heredocs(struct applier *applier,
                           const struct dockerfile_instruction *instruction, struct step *step,
                           struct error *error)
{
    step->heredocs = MEM_NEW_ARRAY(char *, instruction->heredocs_count + 1);
    for (size_t i = 0; i < instruction->heredocs_count; i++) {
        const struct dockerfile_heredoc *heredoc = &instruction->heredocs[i];
        if (heredoc->is_literal)
            step->heredocs[i] = mem_strdup(heredoc->text);
        else if (scope_expand_heredoc(&applier->scope, heredoc->text, &step->heredocs[i], error) <
                 0)
            return -1;
    }
    return 0;
}

static int add_sources(struct applier *applier, const struct dockerfile_instruction *instruction,
                       struct step *step, struct error *error)
{
    for (size_t i = 0; i + 1 < instruction->words_count; i++) {
        char *text = NULL;
        if (strncmp(instruction->words[i], "<<", 2) == 0 && instruction->heredocs_count > 0)
            continue;
        if (scope_expand(&applier->scope, instruction->words[i], &text, error) < 0)
            return -1;
        bool remote = strstr(text, "://") != NULL || strncmp(text, "git@", 4) == 0;
        image_strings_add(&step->sources, text);
        mem_free(text);
        if (remote)
            return error_set(error, ERROR_UNSUPPORTED,
                             "remote sources are not supported; use RUN with curl or git");
    }
    return 0;
}

/* Resolves the destination, keeping a trailing '/' if it names a directory. */
static int set_target(struct applier *applier, const char *word, struct step *step,
                      struct error *error)
{
    char *target = NULL;
    struct buf text = BUF_INIT;
    if (scope_expand(&applier->scope, word, &target, error) < 0)
        return -1;
    const char *slash = strrchr(target, '/');
    const char *last = slash != NULL ? slash + 1 : target;
    bool is_directory = last[0] == '\0' || strcmp(last, ".") == 0 || strcmp(last, "..") == 0;
    char *path = apply_join_path(apply_directory_of(applier), target);
    buf_printf(&text, "%s%s", path, is_directory && path[1] != '\0' ? "/" : "");
    step->target = mem_strdup(buf_text(&text));
    buf_fini(&text);
    mem_free(path);
    mem_free(target);
    return 0;
}

int apply_copy(struct applier *applier, const struct dockerfile_instruction *instruction,
               struct step *step, struct error *error)
{
    step->kind = STEP_COPY;
    step->from = FROM_CONTEXT;
    if (expand_flags(applier, instruction, step, error) < 0 ||
        choose_source(applier, dockerfile_flag(instruction, "from"), step, error) < 0 ||
        expand_heredocs(applier, instruction, step, error) < 0 ||
        add_sources(applier, instruction, step, error) < 0)
        return -1;
    return set_target(applier, instruction->words[instruction->words_count - 1], step, error);
}
