/* Checks and precomputes the constant parts of an expression whose types are correct. */
#include "base/text.h"
#include "src/model/cel/syntax.h"

static bool is_call(const struct cel_node *node, const char *name)
{
    return node->kind == CEL_NODE_CALL && string_equal(node->name, name);
}

static bool is_string(const struct cel_node *node)
{
    return node->kind == CEL_NODE_LITERAL && node->value.kind == CEL_STRING;
}

static const char *entry_type(struct cel_compiler *compiler, const struct cel_node *entry)
{
    const bool is_wrapped = entry->is_optional_entry && entry->type->kind == CEL_OPTIONAL;
    return cel_type_name(compiler, is_wrapped ? entry->type->parameters[0] : entry->type);
}

static void check_homogeneous(struct cel_compiler *compiler, const struct cel_node *node)
{
    const char *expected[2] = {NULL, NULL};
    size_t index = 0;
    for (const struct cel_node *entry = node->first; entry != NULL; entry = entry->next) {
        const char **first = &expected[node->kind == CEL_NODE_MAP ? index++ % 2 : 0];
        const char *type = entry_type(compiler, entry);
        if (*first == NULL)
            *first = type;
        if (string_equal(*first, type))
            continue;
        cel_report(compiler, entry->offset, "expected type '%s' but found '%s'", *first, type);
        if (node->kind == CEL_NODE_LIST)
            return;
    }
}

/* Returns the value of a node that needs no variables. */
static struct cel_value run(struct cel_compiler *compiler, const struct cel_node *node)
{
    struct cel_evaluation evaluation = {.meter = &compiler->meter};
    const int64_t cost_left = compiler->meter.budget->cost_left;
    compiler->meter.budget->cost_left = CEL_EXPRESSION_COST_MAX; /* Compiling costs nothing. */
    const struct cel_value value = cel_run(&evaluation, node);
    compiler->meter.budget->cost_left = cost_left;
    compiler->meter.cost = 0;
    return value;
}

/* Reports an argument of format() whose type the clause cannot accept, and returns false then. */
static bool check_argument(struct cel_compiler *compiler, char verb, const struct cel_node *node)
{
    const enum cel_kind kind = node->type->kind;
    /* cel-go has strings such as "NaN" in mind. */
    const bool may_be_real = kind == CEL_STRING && (verb == 'f' || verb == 'e');
    const char *demand = kind >= CEL_DYN || may_be_real ? NULL : cel_clause_demand(verb, kind);
    if (demand != NULL) {
        cel_report(compiler, node->offset, CEL_CLAUSE_ERROR, demand,
                   kind == CEL_OBJECT ? cel_type_name(compiler, node->type) : cel_kind_name(kind));
        return false;
    }
    if (node->kind != CEL_NODE_LIST && node->kind != CEL_NODE_MAP)
        return true;
    const struct cel_node *entry = node->first;
    while (entry != NULL && cel_spend(&compiler->meter, 8) && check_argument(compiler, verb, entry))
        entry = entry->next;
    return entry == NULL;
}

/* Checks a call of format() that has a constant string and a list literal. */
static void check_format(struct cel_compiler *compiler, const struct cel_node *call)
{
    const char *at = cel_c_string(&compiler->meter, call->first->value.text);
    const struct cel_node *argument = call->last->first;
    size_t count = 0;
    while (*at != '\0' && cel_spend(&compiler->meter, 1)) {
        struct cel_clause clause = {.verb = 's'};
        if (*at != '%' || *++at == '%') {
            at++;
            continue;
        }
        const struct cel_value read =
            cel_read_clause(&compiler->meter, &at, count++, call->last->count, &clause);
        if (read.kind == CEL_ERROR)
            cel_report(compiler, call->offset, "%.*s", CEL_TEXT(read.text));
        if (read.kind == CEL_ERROR || !check_argument(compiler, clause.verb, argument))
            return;
        argument = argument->next;
    }
    if (argument != NULL)
        cel_report(compiler, call->offset,
                   "too many arguments supplied to string.format (expected %zu, got %u)", count,
                   (unsigned)call->last->count);
}

/* The arguments of format() may be of mixed types. */
static void check_literals(struct cel_compiler *compiler, const struct cel_node *node,
                           bool may_be_mixed)
{
    if ((node->kind == CEL_NODE_LIST || node->kind == CEL_NODE_MAP) && !may_be_mixed)
        check_homogeneous(compiler, node);
    if ((is_call(node, "duration") || is_call(node, "timestamp")) &&
        node->first->kind == CEL_NODE_LITERAL && run(compiler, node).kind == CEL_ERROR)
        cel_report(compiler, node->first->offset, "invalid %s argument", node->name);
    if (is_call(node, "matches") && node->has_receiver && is_string(node->last) &&
        cel_regex_matches(&compiler->meter, node->last->value.text, "").kind == CEL_ERROR)
        cel_report(compiler, node->last->offset, "invalid matches argument");
    if (is_call(node, "format") && is_string(node->first) && node->last->kind == CEL_NODE_LIST)
        check_format(compiler, node);
    for (const struct cel_node *operand = node->first; operand != NULL; operand = operand->next)
        check_literals(compiler, operand, may_be_mixed || is_call(node, "format"));
}

void cel_check_literals(struct cel_compiler *compiler, const struct cel_node *node)
{
    check_literals(compiler, node, false);
}

/* Returns true for a constant list that cel-go turns into a set. */
static bool is_set(const struct cel_value *value)
{
    for (size_t i = 0; value->kind == CEL_LIST && i < value->collection.count; i++)
        if (value->collection.items[i].kind < CEL_BOOL ||
            value->collection.items[i].kind > CEL_STRING)
            return false;
    return value->kind == CEL_LIST;
}

struct cel_value cel_fold_constants(struct cel_compiler *compiler, struct cel_node *node)
{
    static const char *const conversions[] = {"bool", "bytes", "double", "duration",
                                              "dyn",  "int",   "string", "timestamp",
                                              "type", "uint",  NULL};
    static const char *const searches[] = {"matches", "find", "findAll", NULL};
    const bool is_function = node->kind == CEL_NODE_CALL;
    bool is_constant = node->kind == CEL_NODE_LIST || node->kind == CEL_NODE_MAP ||
                       (is_function && string_in_list(node->name, conversions));
    for (struct cel_node *operand = node->first; operand != NULL; operand = operand->next) {
        const struct cel_value value = cel_fold_constants(compiler, operand);
        if (value.kind == CEL_ERROR)
            return value;
        is_constant = is_constant && operand->kind == CEL_NODE_LITERAL;
    }
    if (is_function && string_in_list(node->name, searches) && is_string(node->first->next))
        return cel_regex_matches(&compiler->meter, node->first->next->value.text, "");
    node->is_free = is_call(node, "@in") && is_set(&node->last->value);
    node->folded_kind = node->kind;
    if (node->is_free && cel_size(&node->last->value) == 0) {
        node->value = CEL_BOOL_OF(false);
        node->kind = CEL_NODE_LITERAL;
    } else if (is_constant) {
        node->value = run(compiler, node);
        node->kind = CEL_NODE_LITERAL;
    }
    return node->value;
}
