/* Applies each Dockerfile instruction to its step and the image configuration, with one function
 * per instruction type. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/assert.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/features/builds/agent/builder/instructions.h"

#define SPACE " \t\r\n"

static json_t *array_of(const struct dockerfile_instruction *instruction)
{
    json_t *array = json_array();
    for (size_t i = 0; i < instruction->words_count; i++)
        json_array_append_new(array, json_string(instruction->words[i]));
    return array;
}

json_t *apply_command_of(struct applier *applier, const struct dockerfile_instruction *instruction,
                         const char *command)
{
    if (instruction->is_exec)
        return array_of(instruction);
    json_t *shell = json_object_get(config_of(applier->config), "Shell");
    json_t *argv =
        json_array_size(shell) > 0 ? json_copy(shell) : json_pack("[s, s]", "/bin/sh", "-c");
    json_array_append_new(argv, json_string(command));
    return argv;
}

/* ---- Instructions that change only the configuration */

static int apply_arg(struct applier *applier, const struct dockerfile_instruction *instruction,
                     struct step *step, struct error *error)
{
    return scope_declare(&applier->scope, instruction, error);
}

static int apply_cmd(struct applier *applier, const struct dockerfile_instruction *instruction,
                     struct step *step, struct error *error)
{
    applier->has_command = true;
    json_object_set_new(config_of(applier->config), "ArgsEscaped", json_true());
    json_object_set_new(config_of(applier->config), "Cmd",
                        apply_command_of(applier, instruction, instruction->words[0]));
    return 0;
}

static int apply_entrypoint(struct applier *applier,
                            const struct dockerfile_instruction *instruction, struct step *step,
                            struct error *error)
{
    json_object_set_new(config_of(applier->config), "Entrypoint",
                        apply_command_of(applier, instruction, instruction->words[0]));
    /* Drop the base image's CMD, which was meant for the old entrypoint. */
    if (!applier->has_command)
        json_object_del(config_of(applier->config), "Cmd");
    return 0;
}

/* Expands all words before any is used, so that values in one instruction cannot refer to each
 * other. Returns NULL on failure. */
static const char **expand_words(struct applier *applier,
                                 const struct dockerfile_instruction *instruction,
                                 struct error *error)
{
    const char **texts =
        arena_alloc(&applier->scope.build->plan, instruction->words_count, sizeof(texts[0]));
    for (size_t i = 0; i < instruction->words_count; i++)
        if (scope_expand(&applier->scope, instruction->words[i], &texts[i], error) < 0)
            return NULL;
    return texts;
}

static int apply_env(struct applier *applier, const struct dockerfile_instruction *instruction,
                     struct step *step, struct error *error)
{
    const char **texts = expand_words(applier, instruction, error);
    for (size_t i = 0; texts != NULL && i < instruction->words_count; i += 2) {
        if (texts[i][0] == '\0' || strchr(texts[i], '=') != NULL)
            return error_set(error, ERROR_INVALID, "invalid variable name \"%s\"", texts[i]);
        if (scope_set(&applier->scope, texts[i], texts[i + 1], error) < 0)
            return -1;
        config_set_env(applier->config, texts[i], texts[i + 1]);
    }
    return texts != NULL ? 0 : -1;
}

static int apply_label(struct applier *applier, const struct dockerfile_instruction *instruction,
                       struct step *step, struct error *error)
{
    const char **texts = expand_words(applier, instruction, error);
    for (size_t i = 0; texts != NULL && i < instruction->words_count; i += 2)
        config_add_member(applier->config, "Labels", texts[i], json_string(texts[i + 1]));
    return texts != NULL ? 0 : -1;
}

/* Adds [HOST:]FIRST[-LAST][/PROTOCOL]. Like Docker, it ignores the host part. */
static int add_ports(json_t *config, const char *text, struct error *error)
{
    static const char *const protocols[] = {"tcp", "udp", "sctp", NULL};
    char name[32];
    char *end = NULL;
    const char *ports = strrchr(text, ':') != NULL ? strrchr(text, ':') + 1 : text;
    unsigned long first = strtoul(ports, &end, 10);
    unsigned long last = *end == '-' ? strtoul(end + 1, &end, 10) : first;
    const char *const *protocol = protocols;
    while (*end == '/' && end[1] != '\0' && *protocol != NULL &&
           strcasecmp(*protocol, end + 1) != 0)
        protocol++;
    if (!is_digit(ports[0]) || (*end != '\0' && *end != '/') || last < first || last > 65535 ||
        *protocol == NULL)
        return error_set(error, ERROR_INVALID,
                         "invalid port \"%.60s\"; expected a value like 8080 or 53/udp", text);
    for (; first <= last; first++) {
        TEXT_FORMAT(name, "%lu/%s", first, *protocol);
        config_add_member(config, "ExposedPorts", name, json_object());
    }
    return 0;
}

static int apply_expose(struct applier *applier, const struct dockerfile_instruction *instruction,
                        struct step *step, struct error *error)
{
    const char **texts = expand_words(applier, instruction, error);
    int result = texts != NULL ? 0 : -1;
    for (size_t i = 0; result == 0 && i < instruction->words_count; i++) {
        MEM_AUTO char *text = mem_strdup(texts[i]);
        char *rest = NULL;
        for (char *word = strtok_r(text, SPACE, &rest); result == 0 && word != NULL;
             word = strtok_r(NULL, SPACE, &rest))
            result = add_ports(applier->config, word, error);
    }
    return result;
}

static int apply_volume(struct applier *applier, const struct dockerfile_instruction *instruction,
                        struct step *step, struct error *error)
{
    const char **texts = expand_words(applier, instruction, error);
    for (size_t i = 0; texts != NULL && i < instruction->words_count; i++) {
        if (texts[i][strspn(texts[i], SPACE)] == '\0')
            return error_set(error, ERROR_INVALID, "a volume path is empty");
        config_add_member(applier->config, "Volumes", texts[i], json_object());
    }
    return texts != NULL ? 0 : -1;
}

/* Parses a duration of Go's time package, such as "1m30s" or "1.5s". Returns -1 if invalid. */
static json_int_t duration_ns_of(const char *text)
{
    static const struct {
        const char *name;
        double ns;
    } units[] = {{"ns", 1}, {"us", 1e3}, {"ms", 1e6}, {"s", 1e9}, {"m", 6e10}, {"h", 36e11}};
    double duration_ns = 0;
    while (*text != '\0' && !string_equal(text, "0")) {
        size_t digits = strspn(text, "0123456789.");
        size_t i = 0;
        while (i < ARRAY_LENGTH(units) && !string_has_prefix(text + digits, units[i].name))
            i++;
        if (digits == 0 || i == ARRAY_LENGTH(units))
            return -1;
        duration_ns += strtod(text, NULL) * units[i].ns;
        text += digits + strlen(units[i].name);
    }
    return duration_ns < 0x1p62 ? (json_int_t)(duration_ns + 0.5) : -1;
}

/* Zero selects the default, and is left out. */
static int add_check_options(json_t *check, const struct dockerfile_instruction *instruction,
                             struct error *error)
{
    static const char *const durations[][2] = {{"interval", "Interval"},
                                               {"timeout", "Timeout"},
                                               {"start-period", "StartPeriod"},
                                               {"start-interval", "StartInterval"}};
    for (size_t i = 0; i < ARRAY_LENGTH(durations); i++) {
        const char *text = dockerfile_flag(instruction, durations[i][0]);
        json_int_t duration_ns = text != NULL ? duration_ns_of(text) : 0;
        if (duration_ns != 0 && duration_ns < 1000000)
            return error_set(error, ERROR_INVALID,
                             "--%s must be a duration of at least 1ms, such as 30s",
                             durations[i][0]);
        if (duration_ns != 0)
            json_object_set_new(check, durations[i][1], json_integer(duration_ns));
    }
    const char *retries = dockerfile_flag(instruction, "retries");
    if (retries != NULL && (retries[strspn(retries, "0123456789")] != '\0' || strlen(retries) > 9))
        return error_set(error, ERROR_INVALID, "--retries must be a number");
    if (retries != NULL && strtol(retries, NULL, 10) > 0)
        json_object_set_new(check, "Retries", json_integer(strtol(retries, NULL, 10)));
    return 0;
}

static int apply_healthcheck(struct applier *applier,
                             const struct dockerfile_instruction *instruction, struct step *step,
                             struct error *error)
{
    json_t *test = array_of(instruction);
    json_t *check = json_pack("{s:o}", "Test", test);
    json_array_insert_new(test, 0,
                          json_string(instruction->words_count == 0 ? "NONE"
                                      : instruction->is_exec        ? "CMD"
                                                                    : "CMD-SHELL"));
    json_object_set_new(config_of(applier->config), "Healthcheck", check);
    return instruction->words_count > 0 ? add_check_options(check, instruction, error) : 0;
}

static int apply_onbuild(struct applier *applier, const struct dockerfile_instruction *instruction,
                         struct step *step, struct error *error)
{
    json_t *config = config_of(applier->config);
    if (json_object_get(config, "OnBuild") == NULL)
        json_object_set_new(config, "OnBuild", json_array());
    return json_array_append_new(json_object_get(config, "OnBuild"),
                                 json_string(instruction->words[0]));
}

static int apply_maintainer(struct applier *applier,
                            const struct dockerfile_instruction *instruction, struct step *step,
                            struct error *error)
{
    return json_object_set_new(applier->config, "author", json_string(instruction->words[0]));
}

static int apply_shell(struct applier *applier, const struct dockerfile_instruction *instruction,
                       struct step *step, struct error *error)
{
    return json_object_set_new(config_of(applier->config), "Shell", array_of(instruction));
}

static int set_text(struct applier *applier, const struct dockerfile_instruction *instruction,
                    const char *key, struct error *error)
{
    const char *text = NULL;
    if (scope_expand(&applier->scope, instruction->words[0], &text, error) < 0)
        return -1;
    config_set_text(applier->config, key, text);
    return 0;
}

static int apply_stopsignal(struct applier *applier,
                            const struct dockerfile_instruction *instruction, struct step *step,
                            struct error *error)
{
    if (set_text(applier, instruction, "StopSignal", error) < 0)
        return -1;
    const char *text = config_text(applier->config, "StopSignal");
    return image_stop_signal(text) != 0
               ? 0
               : error_set(error, ERROR_INVALID,
                           "invalid signal \"%.60s\"; expected a name like SIGTERM", text);
}

static int apply_user(struct applier *applier, const struct dockerfile_instruction *instruction,
                      struct step *step, struct error *error)
{
    return set_text(applier, instruction, "User", error);
}

static apply_verb *const verbs[] = {
    [DOCKERFILE_ADD] = apply_copy,
    [DOCKERFILE_ARG] = apply_arg,
    [DOCKERFILE_CMD] = apply_cmd,
    [DOCKERFILE_COPY] = apply_copy,
    [DOCKERFILE_ENTRYPOINT] = apply_entrypoint,
    [DOCKERFILE_ENV] = apply_env,
    [DOCKERFILE_EXPOSE] = apply_expose,
    [DOCKERFILE_HEALTHCHECK] = apply_healthcheck,
    [DOCKERFILE_LABEL] = apply_label,
    [DOCKERFILE_MAINTAINER] = apply_maintainer,
    [DOCKERFILE_ONBUILD] = apply_onbuild,
    [DOCKERFILE_RUN] = apply_run,
    [DOCKERFILE_SHELL] = apply_shell,
    [DOCKERFILE_STOPSIGNAL] = apply_stopsignal,
    [DOCKERFILE_USER] = apply_user,
    [DOCKERFILE_VOLUME] = apply_volume,
    [DOCKERFILE_WORKDIR] = apply_workdir,
};

int apply(struct applier *applier, struct step *step, struct error *error)
{
    ASSERT(step->instruction->verb != DOCKERFILE_FROM);
    return verbs[step->instruction->verb](applier, step->instruction, step, error);
}
