/* Runs the stages of compilation, and words their problems as cel-go does. */
#include "base/memory.h"
#include "base/utf8.h"
#include "src/model/cel/syntax.h"

#define PROBLEMS_MAX 16 /* More than fit in a message. */

struct cel_problem {
    uint32_t offset;
    struct bytes message;
    struct cel_problem *next;
};

void cel_report(struct cel_compiler *compiler, uint32_t offset, const char *format, ...)
{
    if (compiler->problems_count++ >= PROBLEMS_MAX)
        return;
    struct buf message = CEL_BUF;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&message, format, arguments);
    va_end(arguments);
    struct cel_problem **link = &compiler->problems;
    while (*link != NULL && (*link)->offset <= offset)
        link = &(*link)->next;
    struct cel_problem *problem = CEL_NEW(&compiler->meter, struct cel_problem);
    *problem = (struct cel_problem){
        offset, cel_take_text(&compiler->meter, CEL_ERROR, &message).text, *link};
    *link = problem;
}

/* Appends the position, the message, the line of source, and a line that points into it. */
static void append_problem(const char *source, const struct cel_problem *problem, struct buf *out)
{
    const char *line = source, *position = source + problem->offset;
    size_t line_number = 1, column = 1;
    for (const char *at = source; at < position; at++) {
        column += !cel_is_continuation((uint8_t)*at);
        if (*at == '\n') {
            line = at + 1;
            line_number++;
            column = 1;
        }
    }
    buf_printf(out, "ERROR: <input>:%zu:%zu: %.*s\n | %.*s\n | ", line_number, column,
               CEL_TEXT(problem->message), (int)strcspn(line, "\n"), line);
    for (const char *at = line; at < position; at++) /* Wide characters get wide marks. */
        if (!cel_is_continuation((uint8_t)*at))
            buf_append_text(out, (uint8_t)*at < 0x80 ? "." : "\uff0e");
    buf_append_text(out, (uint8_t)*position < 0x80 ? "^" : "\uff3e");
}

static int fail(const struct cel_compiler *compiler, struct error *error)
{
    buf_auto_t text = BUF_INIT;
    for (const struct cel_problem *problem = compiler->problems;
         problem != NULL && text.size_bytes < sizeof(error->message); problem = problem->next) {
        buf_append_text(&text, problem == compiler->problems ? "" : "\n");
        append_problem(compiler->source, problem, &text);
    }
    error_set(error, ERROR_INVALID, "compilation failed: %s", buf_text(&text));
    return -1;
}

static bool is_sound(const struct cel_compiler *compiler)
{
    return compiler->problems == NULL && compiler->meter.halt == NULL;
}

static int compile(struct cel_compiler *compiler, struct error *error)
{
    struct cel_program *program = compiler->program;
    struct cel_value folded = {.kind = CEL_NULL};
    program->uses = cel_allocate(&compiler->meter, compiler->variables_count);
    program->root = cel_parse(compiler);
    if (is_sound(compiler))
        cel_check(compiler, program->root);
    if (is_sound(compiler))
        cel_check_literals(compiler, program->root);
    if (is_sound(compiler)) {
        folded = cel_fold_constants(compiler, program->root);
        program->type_name = cel_type_name(compiler, program->root->type);
    }
    if (cel_meter_check(&compiler->meter, error) < 0)
        return error_prefix(error, "compilation failed");
    if (folded.kind == CEL_ERROR)
        return error_set(error, ERROR_INVALID, "program instantiation failed: %.*s",
                         CEL_TEXT(folded.text));
    return compiler->problems != NULL ? fail(compiler, error) : 0;
}

int cel_compile(const char *source, const struct cel_variable *variables, size_t variables_count,
                struct cel_budget *budget, struct cel_program **ret_program, struct error *error)
{
    const struct bytes text = bytes_of_string(source);
    if (text.size_bytes > CEL_SOURCE_BYTES_MAX || utf8_valid_bytes(text) < text.size_bytes)
        return error_set(error, ERROR_INVALID,
                         "compilation failed: an expression must be at most %d bytes of UTF-8",
                         CEL_SOURCE_BYTES_MAX);
    struct cel_compiler compiler = {.source = source,
                                    .variables = variables,
                                    .variables_count = variables_count,
                                    .program = MEM_NEW(struct cel_program)};
    cel_meter_init(&compiler.meter, budget);
    const int result = compile(&compiler, error);
    compiler.program->arena = compiler.meter.arena;
    cel_patterns_free(compiler.meter.patterns);
    if (result < 0) {
        utf8_repair(error->message);
        cel_program_free(compiler.program);
    } else {
        *ret_program = compiler.program;
    }
    return result;
}

void cel_program_free(struct cel_program *program)
{
    if (program != NULL)
        arena_fini(&program->arena);
    mem_free(program);
}

const char *cel_program_type(const struct cel_program *program)
{
    return program->type_name;
}

bool cel_program_uses(const struct cel_program *program, size_t index)
{
    return program->uses[index];
}
