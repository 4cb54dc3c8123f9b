/* Finds the overloads that fit a call. */
#include "base/array.h"
#include "base/assert.h"
#include "base/text.h"
#include "src/model/cel/syntax.h"

/* The steps that a search of all libraries takes. */
#define SEARCH_STEPS 128

static const struct cel_library *const libraries[] = {
    &cel_operators, &cel_conversions, &cel_times,      &cel_strings,    &cel_printing,
    &cel_regexes,   &cel_lists,       &cel_urls,       &cel_quantities, &cel_networks,
    &cel_semvers,   &cel_formats,     &cel_authorizers};

struct signature {
    struct cel_compiler *compiler;
    const char *at;
    const struct cel_type *letters[2]; /* A and B */
    enum cel_kind each;
};

static const struct cel_type *parse_type(struct signature *signature)
{
    static const char *const words[] = {
        "null",     "bool",     "int",        "uint",      "double",     "string",
        "bytes",    "duration", "timestamp",  "list",      "map",        "object",
        "optional", "type",     "url",        "quantity",  "ip",         "cidr",
        "semver",   "format",   "authorizer", "pathcheck", "groupcheck", "resourcecheck",
        "decision", "error",    "dyn"};
    signature->at += strspn(signature->at, " .(),->");
    const struct bytes word = {(const uint8_t *)signature->at, strcspn(signature->at, " (),")};
    signature->at += word.size_bytes;
    if (bytes_equal_string(word, "E"))
        return CEL_SIMPLE(signature->compiler, signature->each);
    if (word.size_bytes == 1) {
        const struct cel_type **letter = &signature->letters[word.data[0] == 'B'];
        if (*letter == NULL)
            *letter = CEL_SIMPLE(signature->compiler, CEL_PARAMETER);
        return *letter;
    }
    enum cel_kind kind = CEL_NULL;
    while (kind < ARRAY_LENGTH(words) && !bytes_equal_string(word, words[kind]))
        kind++;
    ASSERT(kind < ARRAY_LENGTH(words));
    const struct cel_type *first = *signature->at == '(' ? parse_type(signature) : NULL;
    const struct cel_type *second = kind == CEL_MAP ? parse_type(signature) : NULL;
    signature->at += first != NULL;
    return cel_type_new(signature->compiler, kind, first, second);
}

/* Returns the type of the result and fills `candidate`, or returns NULL if it does not fit. */
static const struct cel_type *try_overload(struct cel_compiler *compiler,
                                           const struct cel_node *call, enum cel_kind each,
                                           struct cel_candidate *candidate)
{
    struct signature signature = {compiler, candidate->overload->signature, .each = each};
    const struct cel_type *arguments[CEL_ARGUMENTS_MAX], *parameters[CEL_ARGUMENTS_MAX];
    const char *arrow = strstr(signature.at, "->");
    const struct cel_node *operand = call->first;
    size_t count = 0;
    if ((*signature.at == '.') != call->has_receiver || !cel_spend(&compiler->meter, 32))
        return NULL;
    for (; signature.at + 1 < arrow && operand != NULL; operand = operand->next, count++) {
        arguments[count] = operand->type;
        parameters[count] = parse_type(&signature);
        const enum cel_kind kind = parameters[count]->kind;
        candidate->kinds[count] = kind == CEL_PARAMETER ? CEL_DYN : kind;
    }
    if (signature.at + 1 < arrow || operand != NULL ||
        !cel_unify(compiler, arguments, parameters, count))
        return NULL;
    return cel_type_resolve(compiler, parse_type(&signature), false);
}

/* Returns the next overload of that name, or NULL. `position` is a library and a row. */
static const struct cel_overload *next_overload(const char *name, size_t position[static 2])
{
    for (; position[0] < ARRAY_LENGTH(libraries); position[0]++, position[1] = 0) {
        const struct cel_library *library = libraries[position[0]];
        while (position[1] < library->count)
            if (string_equal(library->overloads[position[1]++].name, name))
                return &library->overloads[position[1] - 1];
    }
    return NULL;
}

bool cel_function_exists(const char *name)
{
    return next_overload(name, (size_t[2]){0}) != NULL;
}

const struct cel_type *cel_report_overload(struct cel_compiler *compiler,
                                           const struct cel_node *node, const char *name)
{
    buf_auto_t types = CEL_BUF;
    const struct cel_node *operand = node->first;
    if (node->has_receiver) {
        buf_printf(&types, "%s.", cel_type_name(compiler, operand->type));
        operand = operand->next;
    }
    buf_append_byte(&types, '(');
    for (; operand != NULL; operand = operand->next)
        buf_printf(&types, "%s%s", cel_type_name(compiler, operand->type),
                   operand->next != NULL ? ", " : "");
    cel_report(compiler, node->offset, "found no matching overload for '%s' applied to '%s)'", name,
               buf_text(&types));
    return CEL_SIMPLE(compiler, CEL_ERROR);
}

const struct cel_type *cel_resolve_call(struct cel_compiler *compiler, struct cel_node *call)
{
    const struct cel_type *result = NULL;
    const struct cel_overload *overload = NULL;
    struct cel_candidate *last = NULL;
    (void)cel_spend(&compiler->meter, 3 * SEARCH_STEPS);
    for (size_t position[2] = {0}; (overload = next_overload(call->name, position)) != NULL;) {
        for (uint32_t kinds = overload->each ? overload->each : 1; kinds; kinds &= kinds - 1) {
            struct cel_candidate candidate = {.overload = overload};
            const struct cel_type *type =
                try_overload(compiler, call, (enum cel_kind)__builtin_ctz(kinds), &candidate);
            if (type == NULL)
                continue;
            const bool is_ambiguous =
                result != NULL && result != type &&
                !string_equal(cel_type_name(compiler, result), cel_type_name(compiler, type));
            result = is_ambiguous ? CEL_SIMPLE(compiler, CEL_DYN) : type;
            struct cel_candidate *copy = CEL_NEW(&compiler->meter, struct cel_candidate);
            *copy = candidate;
            if (last == NULL)
                call->candidates = copy;
            else
                last->next = copy;
            last = copy;
        }
    }
    return result != NULL ? result : cel_report_overload(compiler, call, call->name);
}
