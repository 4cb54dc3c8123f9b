#include "src/model/admission/policy_programs.h"

#include <string.h>

#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/model/encoding/json/json.h"

static const struct {
    const char *list, *field;
    const char *type; /* NULL for any type. */
} parts[POLICY_PARTS_COUNT] = {
    [POLICY_VARIABLES] = {"variables", "expression", NULL},
    [POLICY_VALIDATIONS] = {"validations", "expression", "bool"},
    [POLICY_MESSAGES] = {"validations", "messageExpression", "string"},
    [POLICY_ANNOTATIONS] = {"auditAnnotations", "valueExpression", "string"},
};

static const json_t *list_of(const struct policy_programs *programs, enum policy_part part)
{
    return json_object_get(programs->spec, parts[part].list);
}

void policy_programs_init(struct policy_programs *programs, const json_t *spec,
                          const struct cel_authorizer *authorizer)
{
    *programs = (struct policy_programs){.spec = spec,
                                         .variables_count = POLICY_BASE_VARIABLES_COUNT,
                                         .owned = model_json_require(json_array())};
    programs->variables = MEM_NEW_ARRAY(struct cel_variable,
                                        POLICY_BASE_VARIABLES_COUNT +
                                            json_array_size(list_of(programs, POLICY_VARIABLES)));
    model_json_push(programs->owned, model_admission_declare(authorizer, programs->variables));
    /* No expression can mention a variable without a name. */
    programs->variables[POLICY_VARIABLE_PARAMS].name =
        json_object_get(spec, "paramKind") != NULL ? "params" : "";
}

void policy_programs_fini(struct policy_programs *programs)
{
    for (enum policy_part part = 0; part < POLICY_PARTS_COUNT; part++) {
        const size_t count = json_array_size(list_of(programs, part));
        for (size_t i = 0; i < count && programs->programs[part] != NULL; i++)
            cel_program_free(programs->programs[part][i]);
        mem_free(programs->programs[part]);
    }
    mem_free(programs->variables);
    json_decref(programs->owned);
}

static int check_program(const struct cel_program *program, enum policy_part part,
                         struct error *error)
{
    const char *type = cel_program_type(program);
    if (part == POLICY_MESSAGES && (cel_program_uses(program, MODEL_VARIABLE_AUTHORIZER) ||
                                    cel_program_uses(program, MODEL_VARIABLE_REQUEST_RESOURCE)))
        return error_set(error, ERROR_INVALID,
                         "compilation failed: undeclared reference to 'authorizer'");
    if (parts[part].type == NULL || string_equal(type, parts[part].type) ||
        (part == POLICY_ANNOTATIONS && string_equal(type, "null")))
        return 0;
    return error_set(error, ERROR_INVALID, "must evaluate to %s but got %s",
                     part == POLICY_ANNOTATIONS ? "one of [string null_type]" : parts[part].type,
                     type);
}

/* A later variable hides an earlier one of the same name. */
static void declare(struct policy_programs *programs, const json_t *item,
                    const struct cel_program *definition, struct cel_budget *budget)
{
    json_t *name = json_sprintf("variables.%s", field_text(item, "name"));
    model_json_push(programs->owned, name);
    budget->steps_left -=
        (int64_t)(programs->variables_count * (1 + json_string_length(name) / 64));
    for (size_t i = POLICY_BASE_VARIABLES_COUNT; i < programs->variables_count; i++)
        if (string_equal(programs->variables[i].name, json_text(name)))
            programs->variables[i].name = ".";
    programs->variables[programs->variables_count++] =
        (struct cel_variable){.name = json_text(name), .definition = definition};
}

static void compile_part(struct policy_programs *programs, enum policy_part part,
                         struct cel_budget *budget, struct model_checker *checker,
                         const struct model_path *path)
{
    const json_t *list = list_of(programs, part);
    programs->programs[part] = MEM_NEW_ARRAY(struct cel_program *, json_array_size(list) + 1);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *source = field_text(json_array_get(list, i), parts[part].field);
        struct cel_program **program = &programs->programs[part][i];
        struct error error = ERROR_INIT;
        /* A checker has already reported a variable without an expression. */
        if (source[0] == '\0' &&
            (part == POLICY_MESSAGES || (part == POLICY_VARIABLES && checker != NULL)))
            continue;
        if (cel_compile(source, programs->variables, programs->variables_count, budget, program,
                        &error) == 0)
            (void)check_program(*program, part, &error);
        if (error.code != ERROR_NONE && programs->error.code == ERROR_NONE)
            programs->error = error;
        if (error.code != ERROR_NONE && checker != NULL)
            model_check_report_lines(
                checker, MODEL_PATH_KEY(MODEL_PATH_INDEX(path, i), parts[part].field),
                cel_trim(source).size_bytes > 0 || part == POLICY_MESSAGES ? MODEL_REASON_INVALID
                                                                           : MODEL_REASON_REQUIRED,
                "%s", cel_trim(source).size_bytes > 0 ? error.message : "must not be empty");
        if (budget->steps_left < 0)
            return;
        if (part == POLICY_VARIABLES)
            declare(programs, json_array_get(list, i), *program, budget);
    }
}

void policy_programs_compile(struct policy_programs *programs, struct cel_budget *budget,
                             struct model_checker *checker, const struct model_path *path)
{
    for (enum policy_part part = 0; part < POLICY_PARTS_COUNT; part++)
        compile_part(programs, part, budget, checker, MODEL_PATH_KEY(path, parts[part].list));
}
