/* Parses by recursive descent, and stops at the first syntax error. The messages are those of the
 * parser that ANTLR generates for cel-go. */
#include "base/array.h"
#include "src/model/cel/syntax.h"

#define OPERANDS                                                                                   \
    "'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, "        \
    "STRING, BYTES, IDENTIFIER"

struct parser {
    struct cel_compiler *compiler;
    struct cel_token token;
    size_t depth;
};

/* A higher level binds more tightly. */
static const struct binary {
    const char *symbol, *function;
    enum cel_node_kind kind;
    int level;
} binaries[] = {
    {"||", "_||_", CEL_NODE_OR, 0},   {"&&", "_&&_", CEL_NODE_AND, 1},
    {"==", "_==_", CEL_NODE_CALL, 2}, {"!=", "_!=_", CEL_NODE_CALL, 2},
    {"<", "_<_", CEL_NODE_CALL, 2},   {"<=", "_<=_", CEL_NODE_CALL, 2},
    {">", "_>_", CEL_NODE_CALL, 2},   {">=", "_>=_", CEL_NODE_CALL, 2},
    {"in", "@in", CEL_NODE_CALL, 2},  {"+", "_+_", CEL_NODE_CALL, 3},
    {"-", "_-_", CEL_NODE_CALL, 3},   {"*", "_*_", CEL_NODE_CALL, 4},
    {"/", "_/_", CEL_NODE_CALL, 4},   {"%", "_%_", CEL_NODE_CALL, 4},
};

static struct cel_node *parse_expression(struct parser *parser);

static struct cel_token peek(const struct parser *parser)
{
    const struct cel_token *token = &parser->token;
    if (token->kind == CEL_TOKEN_END)
        return *token;
    return cel_scan(parser->compiler, token->offset + (uint32_t)token->text.size_bytes);
}

static bool is_symbol(const struct cel_token *token, const char *symbol)
{
    return token->kind == CEL_TOKEN_SYMBOL && bytes_equal_string(token->text, symbol);
}

static bool take(struct parser *parser, const char *symbol)
{
    const bool found = is_symbol(&parser->token, symbol);
    if (found)
        parser->token = peek(parser);
    return found;
}

static void fail(struct parser *parser, uint32_t offset, const char *message)
{
    if (parser->compiler->problems == NULL)
        cel_report(parser->compiler, offset, "%s", message);
    parser->token.kind = CEL_TOKEN_END;
}

/* Reports the current token between two parts of a message. */
static void reject(struct parser *parser, const char *before, const char *after)
{
    const struct cel_value message =
        cel_printf(&parser->compiler->meter, CEL_ERROR, "Syntax error: %s%.*s%s", before,
                   CEL_TEXT(parser->token.text), after);
    fail(parser, parser->token.offset, (const char *)message.text.data);
}

static void expect(struct parser *parser, const char *symbol)
{
    char expected[] = "' expecting '?'", missing[] = "missing '?' at '";
    *strchr(expected, '?') = *strchr(missing, '?') = *symbol;
    if (take(parser, symbol))
        return;
    if (parser->token.kind == CEL_TOKEN_END && *symbol != ':')
        reject(parser, missing, "'");
    else
        reject(parser, "mismatched input '", expected);
}

static struct cel_node *node_new(struct parser *parser, enum cel_node_kind kind, uint32_t offset)
{
    struct cel_node *node = CEL_NEW(&parser->compiler->meter, struct cel_node);
    *node = (struct cel_node){.kind = kind, .offset = offset, .name = ""};
    return node;
}

/* Returns `parent`. The limit on its height bounds every later walk of the tree. */
static struct cel_node *adopt(struct parser *parser, struct cel_node *parent,
                              struct cel_node *child)
{
    *(parent->count++ == 0 ? &parent->first : &parent->last->next) = child;
    parent->last = child;
    if (parent->height <= child->height)
        parent->height = child->height + 1;
    if (parent->height > CEL_DEPTH_MAX)
        fail(parser, parent->offset, "max recursion depth exceeded");
    return parent;
}

static const char *take_name(struct parser *parser)
{
    const char *name = cel_c_string(&parser->compiler->meter, parser->token.text);
    if (parser->token.kind == CEL_TOKEN_END)
        fail(parser, parser->token.offset, "Syntax error: no viable alternative at input '.'");
    else if (parser->token.kind != CEL_TOKEN_NAME)
        reject(parser, "no viable alternative at input '.", "'");
    parser->token = peek(parser);
    return name;
}

/* Parses the arguments, from the opening parenthesis on. */
static struct cel_node *parse_call(struct parser *parser, struct cel_node *call)
{
    call->kind = CEL_NODE_CALL;
    call->offset = parser->token.offset;
    expect(parser, "(");
    if (!is_symbol(&parser->token, ")"))
        do
            adopt(parser, call, parse_expression(parser));
        while (take(parser, ","));
    expect(parser, ")");
    if (parser->compiler->problems == NULL)
        cel_expand_macro(parser->compiler, call);
    return call;
}

static struct cel_node *parse_entries(struct parser *parser, struct cel_node *node, const char *end)
{
    while (!is_symbol(&parser->token, end)) {
        const bool is_optional = take(parser, "?");
        if (node->kind == CEL_NODE_MAP) {
            adopt(parser, node, parse_expression(parser));
            expect(parser, ":");
        }
        adopt(parser, node, parse_expression(parser))->last->is_optional_entry = is_optional;
        if (!take(parser, ","))
            break;
    }
    if (!take(parser, end))
        reject(parser, "mismatched input '",
               *end == ']' ? "' expecting {']', ','}" : "' expecting {'}', ','}");
    return node;
}

static struct cel_node *parse_literal(struct parser *parser, struct cel_node *node,
                                      bool is_negative)
{
    struct cel_value *value = &node->value;
    *value = parser->token.value;
    if (value->kind == CEL_INT && value->natural > (uint64_t)INT64_MAX + is_negative)
        fail(parser, node->offset, "invalid int literal");
    else if (is_negative && value->kind == CEL_INT)
        value->natural = 0 - value->natural;
    else if (is_negative)
        value->real = -value->real;
    parser->token = peek(parser);
    return node;
}

static struct cel_node *parse_primary(struct parser *parser)
{
    if (take(parser, "(")) {
        struct cel_node *inner = parse_expression(parser);
        expect(parser, ")");
        return inner;
    }
    struct cel_node *node = node_new(parser, CEL_NODE_LITERAL, parser->token.offset);
    const bool is_negative = take(parser, "-");
    if (parser->token.kind == CEL_TOKEN_LITERAL)
        return parse_literal(parser, node, is_negative);
    if (is_symbol(&parser->token, "[") || is_symbol(&parser->token, "{")) {
        node->kind = take(parser, "[") || !take(parser, "{") ? CEL_NODE_LIST : CEL_NODE_MAP;
        return parse_entries(parser, node, node->kind == CEL_NODE_LIST ? "]" : "}");
    }
    if (!take(parser, ".") && parser->token.kind != CEL_TOKEN_NAME) {
        const struct cel_token next = peek(parser);
        const bool precedes_operand =
            next.kind == CEL_TOKEN_SYMBOL
                ? next.text.size_bytes == 1 && strchr("[{(.-!", next.text.data[0]) != NULL
                : next.kind != CEL_TOKEN_END;
        reject(parser, precedes_operand ? "extraneous input '" : "mismatched input '",
               "' expecting {" OPERANDS "}");
        return node;
    }
    node->kind = CEL_NODE_NAME;
    node->name = take_name(parser);
    if (cel_is_reserved(bytes_of_string(node->name)) && parser->compiler->problems == NULL)
        cel_report(parser->compiler, node->offset, "reserved identifier: %s", node->name);
    /* No type has literals such as Type{field: 1}. */
    if (is_symbol(&parser->token, "{") && parser->compiler->problems == NULL)
        cel_report(parser->compiler, parser->token.offset,
                   "undeclared reference to '%s' (in container '')", node->name);
    return is_symbol(&parser->token, "(") ? parse_call(parser, node) : node;
}

static struct cel_node *parse_member(struct parser *parser)
{
    for (struct cel_node *node = parse_primary(parser);;) {
        const uint32_t offset = parser->token.offset;
        const bool is_index = take(parser, "[");
        if (!is_index && !take(parser, "."))
            return node;
        const enum cel_node_kind kind = is_index ? CEL_NODE_INDEX : CEL_NODE_SELECT;
        node = adopt(parser, node_new(parser, kind, offset), node);
        node->is_optional = take(parser, "?");
        if (is_index) {
            adopt(parser, node, parse_expression(parser));
            expect(parser, "]");
            continue;
        }
        node->name = take_name(parser);
        node->has_receiver = !node->is_optional && is_symbol(&parser->token, "(");
        if (node->has_receiver)
            parse_call(parser, node);
    }
}

/* Returns true at a minus sign that is a part of a literal. */
static bool is_at_negative_number(const struct parser *parser)
{
    if (!is_symbol(&parser->token, "-"))
        return false;
    const struct cel_token next = peek(parser);
    return next.kind == CEL_TOKEN_LITERAL &&
           (next.value.kind == CEL_INT || next.value.kind == CEL_DOUBLE);
}

static struct cel_node *parse_unary(struct parser *parser)
{
    const uint32_t offset = parser->token.offset;
    const bool is_not = is_symbol(&parser->token, "!");
    bool is_odd = false;
    while (!is_at_negative_number(parser) && take(parser, is_not ? "!" : "-"))
        is_odd = !is_odd;
    if (is_symbol(&parser->token, "-") && !is_at_negative_number(parser))
        reject(parser, "no viable alternative at input '", "'");
    if (!is_odd)
        return parse_member(parser);
    struct cel_node *node = node_new(parser, CEL_NODE_CALL, offset);
    node->name = is_not ? "!_" : "-_";
    return adopt(parser, node, parse_member(parser));
}

static struct cel_node *parse_binary(struct parser *parser, int level_min)
{
    for (struct cel_node *left = parse_unary(parser);;) {
        const uint32_t offset = parser->token.offset;
        const struct binary *binary = NULL;
        for (size_t i = 0; i < ARRAY_LENGTH(binaries) && binary == NULL; i++)
            if (binaries[i].level >= level_min && take(parser, binaries[i].symbol))
                binary = &binaries[i];
        if (binary == NULL)
            return left;
        if (binary->kind == CEL_NODE_CALL || left->kind != binary->kind)
            left = adopt(parser, node_new(parser, binary->kind, offset), left);
        left->name = binary->function;
        adopt(parser, left, parse_binary(parser, binary->level + 1));
    }
}

static struct cel_node *parse_expression(struct parser *parser)
{
    if (parser->depth == CEL_DEPTH_MAX) {
        fail(parser, parser->token.offset, "max recursion depth exceeded");
        return node_new(parser, CEL_NODE_LITERAL, parser->token.offset);
    }
    parser->depth++;
    struct cel_node *node = parse_binary(parser, 0);
    const uint32_t offset = parser->token.offset;
    if (take(parser, "?")) {
        node = adopt(parser, node_new(parser, CEL_NODE_CONDITIONAL, offset), node);
        adopt(parser, node, parse_binary(parser, 0));
        expect(parser, ":");
        adopt(parser, node, parse_expression(parser));
    }
    parser->depth--;
    return node;
}

struct cel_node *cel_parse(struct cel_compiler *compiler)
{
    struct parser parser = {.compiler = compiler, .token = cel_scan(compiler, 0)};
    struct cel_node *root = parse_expression(&parser);
    if (parser.token.kind != CEL_TOKEN_END) {
        const bool is_last = peek(&parser).kind == CEL_TOKEN_END;
        reject(&parser, is_last ? "extraneous input '" : "mismatched input '", "' expecting <EOF>");
    }
    return root;
}
