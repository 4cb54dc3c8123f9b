/* Resolves names and gives every node a type. A node with a problem gets the type of errors, which
 * is compatible with all others, so that each problem is reported once. */
#include "base/text.h"
#include "src/model/cel/syntax.h"

/* The variables of the enclosing loops, innermost first. */
struct scope {
    const char *name;
    const struct cel_type *type;
    uint32_t slot;
    const struct scope *outer;
};

static const struct cel_type *check(struct cel_compiler *compiler, struct cel_node *node,
                                    const struct scope *scope);

static bool is_unknown(const struct cel_type *type)
{
    return type->kind == CEL_DYN || type->kind == CEL_ERROR || type->kind == CEL_PARAMETER;
}

static bool fits(struct cel_compiler *compiler, const struct cel_type *a, const struct cel_type *b)
{
    return cel_unify(compiler, &a, &b, 1);
}

static const struct cel_type *expect(struct cel_compiler *compiler, const struct cel_node *node,
                                     const struct cel_type *type)
{
    if (!fits(compiler, node->type, type))
        cel_report(compiler, node->offset, "expected type '%s' but found '%s'",
                   cel_type_name(compiler, type), cel_type_name(compiler, node->type));
    return cel_type_resolve(compiler, type, false);
}

/* Expects an optional or a map, of anything. */
static const struct cel_type *expect_kind(struct cel_compiler *compiler,
                                          const struct cel_node *node, enum cel_kind kind)
{
    const struct cel_type *first = CEL_SIMPLE(compiler, CEL_PARAMETER);
    const struct cel_type *second = kind == CEL_MAP ? CEL_SIMPLE(compiler, CEL_PARAMETER) : NULL;
    return expect(compiler, node, cel_type_new(compiler, kind, first, second));
}

static const struct cel_type *wrap(struct cel_compiler *compiler, const struct cel_type *type,
                                   bool is_optional)
{
    return is_optional ? cel_type_new(compiler, CEL_OPTIONAL, type, NULL) : type;
}

static const struct cel_type *undeclared(struct cel_compiler *compiler, const struct cel_node *node)
{
    cel_report(compiler, node->offset, "undeclared reference to '%s' (in container '')",
               node->name);
    return CEL_SIMPLE(compiler, CEL_ERROR);
}

/* ---- Names */

static const struct scope *find_local(const struct scope *scope, const char *name)
{
    while (scope != NULL && !string_equal(scope->name, name))
        scope = scope->outer;
    return scope;
}

/* Returns "a.b.name" if `node` is a.b and `a` is not the variable of a loop, or else NULL. No
 * declared name has more than three parts. */
static const char *qualify(struct cel_compiler *compiler, const struct cel_node *node,
                           const char *name, const struct scope *scope)
{
    const bool is_select = node->kind == CEL_NODE_SELECT && !node->is_optional;
    const struct cel_node *root = is_select ? node->first : node;
    if (root->kind != CEL_NODE_NAME || find_local(scope, root->name) != NULL)
        return NULL;
    return (const char *)cel_printf(&compiler->meter, CEL_STRING, "%s%s%s.%s",
                                    is_select ? root->name : "", is_select ? "." : "", node->name,
                                    name)
        .text.data;
}

/* Turns `node` into the variable or the type of that name. Returns NULL if there is none. */
static const struct cel_type *resolve_global(struct cel_compiler *compiler, struct cel_node *node,
                                             const char *name)
{
    (void)cel_spend(&compiler->meter, 16 + compiler->variables_count * (1 + strlen(name) / 64));
    for (uint32_t i = 0; i < compiler->variables_count; i++) {
        if (!string_equal(compiler->variables[i].name, name))
            continue;
        node->kind = CEL_NODE_VARIABLE;
        node->first = NULL;
        node->slot = i;
        compiler->program->uses[i] = true;
        return cel_type_of_variable(compiler, &compiler->variables[i]);
    }
    for (enum cel_kind kind = CEL_NULL; kind <= CEL_CIDR; kind++) {
        if (kind == CEL_OBJECT || !string_equal(cel_kind_name(kind), name))
            continue;
        node->kind = CEL_NODE_LITERAL;
        node->first = NULL;
        node->value = (struct cel_value){.kind = CEL_TYPE, .type = kind};
        return cel_type_new(compiler, CEL_TYPE,
                            CEL_SIMPLE(compiler, kind < CEL_LIST ? kind : CEL_DYN), NULL);
    }
    return NULL;
}

static const struct cel_type *check_name(struct cel_compiler *compiler, struct cel_node *node,
                                         const struct scope *scope)
{
    const struct scope *local = find_local(scope, node->name);
    if (local != NULL) {
        node->kind = CEL_NODE_LOCAL;
        node->slot = local->slot;
        return local->type;
    }
    const struct cel_type *type = resolve_global(compiler, node, node->name);
    return type != NULL ? type : undeclared(compiler, node);
}

/* ---- Selections and calls */

static const struct cel_type *check_field(struct cel_compiler *compiler,
                                          const struct cel_node *node,
                                          const struct cel_type *operand)
{
    if (operand->kind == CEL_MAP)
        return operand->parameters[1];
    if (operand->kind == CEL_OBJECT) {
        const struct cel_type *field = cel_type_of_field(compiler, operand, node->name);
        if (field == NULL)
            cel_report(compiler, node->offset, "undefined field '%s'", node->name);
        return field != NULL ? field : CEL_SIMPLE(compiler, CEL_ERROR);
    }
    if (!is_unknown(operand))
        cel_report(compiler, node->offset, "type '%s' does not support field selection",
                   cel_type_name(compiler, operand));
    return CEL_SIMPLE(compiler, CEL_DYN);
}

static const struct cel_type *check_select(struct cel_compiler *compiler, struct cel_node *node,
                                           const struct scope *scope)
{
    const bool is_plain = node->kind == CEL_NODE_SELECT && !node->is_optional;
    const char *name = is_plain ? qualify(compiler, node->first, node->name, scope) : NULL;
    const struct cel_type *type = name != NULL ? resolve_global(compiler, node, name) : NULL;
    if (type != NULL)
        return type;
    node->value = CEL_STRING_OF(bytes_of_string(node->name));
    const struct cel_type *operand = check(compiler, node->first, scope);
    const bool is_wrapped = operand->kind == CEL_OPTIONAL;
    type = check_field(compiler, node, is_wrapped ? operand->parameters[0] : operand);
    if (node->kind == CEL_NODE_HAS)
        return CEL_SIMPLE(compiler, CEL_BOOL);
    return wrap(compiler, type, is_wrapped || node->is_optional);
}

static const struct cel_type *check_index(struct cel_compiler *compiler,
                                          const struct cel_node *node)
{
    const struct cel_type *operand = node->first->type, *key = node->last->type;
    const bool is_optional = node->is_optional || operand->kind == CEL_OPTIONAL;
    if (operand->kind == CEL_OPTIONAL)
        operand = operand->parameters[0];
    if (is_unknown(operand))
        return wrap(compiler, CEL_SIMPLE(compiler, CEL_DYN), is_optional);
    if (operand->kind == CEL_LIST && fits(compiler, key, CEL_SIMPLE(compiler, CEL_INT)))
        return wrap(compiler, operand->parameters[0], is_optional);
    if (operand->kind == CEL_MAP && fits(compiler, key, operand->parameters[0]))
        return wrap(compiler, operand->parameters[1], is_optional);
    return cel_report_overload(compiler, node, node->is_optional ? "_[?_]" : "_[_]");
}

static const struct cel_type *check_conditional(struct cel_compiler *compiler,
                                                const struct cel_node *node)
{
    const struct cel_type *result = CEL_SIMPLE(compiler, CEL_PARAMETER);
    const struct cel_type *parameters[] = {CEL_SIMPLE(compiler, CEL_BOOL), result, result};
    const struct cel_type *operands[] = {node->first->type, node->first->next->type,
                                         node->last->type};
    return cel_unify(compiler, operands, parameters, 3)
               ? result
               : cel_report_overload(compiler, node, "_?_:_");
}

/* Drops the receiver of a call such as sets.contains(a, b), where it is a part of the name. */
static void qualify_call(struct cel_compiler *compiler, struct cel_node *call)
{
    const char *name = call->has_receiver ? qualify(compiler, call->first, call->name, NULL) : NULL;
    if (name == NULL || !cel_function_exists(name))
        return;
    call->name = name;
    call->has_receiver = false;
    call->first = call->first->next;
    call->count--;
}

/* ---- Lists, maps and loops */

/* Returns the type of what an entry such as the one in [?a] adds. */
static const struct cel_type *unwrap_entry(struct cel_compiler *compiler,
                                           const struct cel_node *entry)
{
    if (entry->type->kind == CEL_OPTIONAL || is_unknown(entry->type))
        return expect_kind(compiler, entry, CEL_OPTIONAL)->parameters[0];
    expect(compiler, entry, wrap(compiler, entry->type, true));
    return entry->type;
}

static const struct cel_type *check_entries(struct cel_compiler *compiler,
                                            const struct cel_node *node)
{
    const struct cel_type *types[2] = {NULL, NULL};
    const size_t width = node->kind == CEL_NODE_MAP ? 2 : 1;
    size_t index = 0;
    for (const struct cel_node *entry = node->first; entry != NULL; entry = entry->next) {
        const struct cel_type **joined = &types[index++ % width];
        const struct cel_type *type =
            entry->is_optional_entry ? unwrap_entry(compiler, entry) : entry->type;
        if (*joined != NULL)
            type = fits(compiler, *joined, type) ? cel_type_general(compiler, *joined, type)
                                                 : CEL_SIMPLE(compiler, CEL_DYN);
        *joined = type;
    }
    for (size_t i = 0; i < width && node->first == NULL; i++)
        types[i] = CEL_SIMPLE(compiler, CEL_PARAMETER);
    return cel_type_new(compiler, width == 2 ? CEL_MAP : CEL_LIST, types[0], types[1]);
}

/* Finds the types of the keys and the values in a loop's range. */
static void check_range(struct cel_compiler *compiler, const struct cel_node *loop,
                        const struct cel_type *ret_types[static 2])
{
    const struct cel_type *range = loop->first->type;
    ret_types[0] = ret_types[1] = CEL_SIMPLE(compiler, CEL_DYN);
    if (loop->macro->loop >= CEL_LOOP_OPTIONAL) {
        ret_types[0] = expect_kind(compiler, loop->first, CEL_OPTIONAL)->parameters[0];
    } else if (range->kind == CEL_MAP) {
        memcpy(ret_types, range->parameters, sizeof(range->parameters));
    } else if (range->kind == CEL_LIST) {
        ret_types[0] = CEL_SIMPLE(compiler, CEL_INT);
        ret_types[loop->macro->variables_count - 1] = range->parameters[0];
    } else if (!is_unknown(range)) {
        cel_report(compiler, loop->first->offset,
                   "expression of type '%s' cannot be range of a comprehension (must be list, map, "
                   "or dynamic)",
                   cel_type_name(compiler, range));
    }
}

/* Returns `result`. cel-go expands the loop into a conditional that chooses between two results. */
static const struct cel_type *expect_filter(struct cel_compiler *compiler,
                                            const struct cel_node *loop,
                                            const struct cel_node *filter,
                                            const struct cel_type *result)
{
    if (fits(compiler, filter->type, CEL_SIMPLE(compiler, CEL_BOOL)))
        return result;
    const char *name = cel_type_name(compiler, result);
    cel_report(compiler, loop->offset,
               "found no matching overload for '_?_:_' applied to '(%s, %s, %s)'",
               cel_type_name(compiler, filter->type), name, name);
    return CEL_SIMPLE(compiler, CEL_ERROR);
}

static const struct cel_type *check_loop(struct cel_compiler *compiler, struct cel_node *node,
                                         const struct scope *scope)
{
    const struct cel_type *types[2], *boolean = CEL_SIMPLE(compiler, CEL_BOOL);
    struct scope locals[2];
    struct cel_node *operand = node->first->next;
    check(compiler, node->first, scope);
    check_range(compiler, node, types);
    node->slot = scope != NULL ? scope->slot + 1 : 0;
    for (uint32_t i = 0; i < node->macro->variables_count; i++, operand = operand->next) {
        locals[i] = (struct scope){operand->name, types[i], node->slot + i, scope};
        scope = &locals[i];
    }
    if (compiler->program->locals_count < node->slot + 2)
        compiler->program->locals_count = node->slot + 2;
    if (node->macro->has_filter) {
        check(compiler, operand, scope);
        expect(compiler, operand, boolean);
    }
    const struct cel_type *body = check(compiler, node->last, scope);
    switch (node->macro->loop) {
    case CEL_LOOP_FILTER:
        return expect_filter(compiler, node, node->last,
                             cel_type_new(compiler, CEL_LIST, types[0], NULL));
    case CEL_LOOP_TO_LIST:
        return cel_type_new(compiler, CEL_LIST, body, NULL);
    case CEL_LOOP_TO_MAP:
        return cel_type_new(compiler, CEL_MAP, types[0], body);
    case CEL_LOOP_TO_ENTRIES:
        return expect_kind(compiler, node->last, CEL_MAP);
    case CEL_LOOP_OPTIONAL:
        return wrap(compiler, body, true);
    case CEL_LOOP_OPTIONAL_FLAT:
        return expect_kind(compiler, node->last, CEL_OPTIONAL);
    default:
        return expect(compiler, node->last, boolean);
    }
}

static const struct cel_type *check_operation(struct cel_compiler *compiler, struct cel_node *node,
                                              const struct scope *scope)
{
    if (node->kind == CEL_NODE_CALL)
        qualify_call(compiler, node);
    for (struct cel_node *operand = node->first; operand != NULL; operand = operand->next)
        check(compiler, operand, scope);
    switch (node->kind) {
    case CEL_NODE_INDEX:
        return check_index(compiler, node);
    case CEL_NODE_CONDITIONAL:
        return check_conditional(compiler, node);
    case CEL_NODE_CALL:
        return cel_function_exists(node->name) ? cel_resolve_call(compiler, node)
                                               : undeclared(compiler, node);
    case CEL_NODE_LIST:
    case CEL_NODE_MAP:
        return check_entries(compiler, node);
    default:
        for (const struct cel_node *operand = node->first; operand; operand = operand->next)
            expect(compiler, operand, CEL_SIMPLE(compiler, CEL_BOOL));
        return CEL_SIMPLE(compiler, CEL_BOOL);
    }
}

static const struct cel_type *check(struct cel_compiler *compiler, struct cel_node *node,
                                    const struct scope *scope)
{
    const struct cel_type *type = NULL;
    if (!cel_spend(&compiler->meter, 8 + (scope != NULL ? scope->slot : 0)))
        type = CEL_SIMPLE(compiler, CEL_ERROR);
    else if (node->kind == CEL_NODE_LITERAL)
        type = CEL_SIMPLE(compiler, node->value.kind);
    else if (node->kind == CEL_NODE_NAME)
        type = check_name(compiler, node, scope);
    else if (node->kind == CEL_NODE_SELECT || node->kind == CEL_NODE_HAS)
        type = check_select(compiler, node, scope);
    else if (node->kind == CEL_NODE_LOOP)
        type = check_loop(compiler, node, scope);
    else
        type = check_operation(compiler, node, scope);
    return node->type = cel_type_resolve(compiler, type, false);
}

void cel_check(struct cel_compiler *compiler, struct cel_node *root)
{
    root->type = cel_type_resolve(compiler, check(compiler, root, NULL), true);
}
