/* Recognizes the calls that are macros. cel-go expands most of them into a general fold. Here each
 * is a kind of loop, which loops.c runs at the cost of that expansion. */
#include "base/array.h"
#include "base/text.h"
#include "src/model/cel/syntax.h"

static const struct cel_macro macros[] = {
    {"all", CEL_LOOP_ALL, 1},
    {"all", CEL_LOOP_ALL, 2},
    {"exists", CEL_LOOP_EXISTS, 1},
    {"exists", CEL_LOOP_EXISTS, 2},
    {"exists_one", CEL_LOOP_EXISTS_ONE, 1},
    {"exists_one", CEL_LOOP_EXISTS_ONE, 2},
    {"existsOne", CEL_LOOP_EXISTS_ONE, 2},
    {"filter", CEL_LOOP_FILTER, 1},
    {"map", CEL_LOOP_TO_LIST, 1},
    {"map", CEL_LOOP_TO_LIST, 1, true},
    {"transformList", CEL_LOOP_TO_LIST, 2},
    {"transformList", CEL_LOOP_TO_LIST, 2, true},
    {"transformMap", CEL_LOOP_TO_MAP, 2},
    {"transformMap", CEL_LOOP_TO_MAP, 2, true},
    {"transformMapEntry", CEL_LOOP_TO_ENTRIES, 2},
    {"transformMapEntry", CEL_LOOP_TO_ENTRIES, 2, true},
    {"optMap", CEL_LOOP_OPTIONAL, 1},
    {"optFlatMap", CEL_LOOP_OPTIONAL_FLAT, 1},
};

static void expand_has(struct cel_compiler *compiler, struct cel_node *call)
{
    const struct cel_node *select = call->first;
    if (select->kind != CEL_NODE_SELECT || select->is_optional) {
        cel_report(compiler, select->offset, "invalid argument to has() macro");
        return;
    }
    call->kind = CEL_NODE_HAS;
    call->name = select->name;
    call->first = call->last = select->first;
}

static void expand_loop(struct cel_compiler *compiler, struct cel_node *call,
                        const struct cel_macro *macro)
{
    const struct cel_node *first = call->first->next;
    const struct cel_node *last = macro->variables_count == 2 ? first->next : first;
    const bool is_projection = macro->variables_count == 1 && macro->loop >= CEL_LOOP_FILTER;
    if (first->kind != CEL_NODE_NAME || last->kind != CEL_NODE_NAME)
        cel_report(compiler, (first->kind != CEL_NODE_NAME ? first : last)->offset, "%s",
                   is_projection ? "argument is not an identifier"
                                 : "argument must be a simple name");
    else if (first != last && string_equal(first->name, last->name))
        cel_report(compiler, last->offset, "duplicate variable name: %s", last->name);
    call->kind = CEL_NODE_LOOP;
    call->macro = macro;
}

void cel_expand_macro(struct cel_compiler *compiler, struct cel_node *call)
{
    if (!call->has_receiver && call->count == 1 && string_equal(call->name, "has"))
        expand_has(compiler, call);
    for (size_t i = 0; i < ARRAY_LENGTH(macros) && call->has_receiver; i++)
        if (string_equal(call->name, macros[i].name) &&
            call->count == 2u + macros[i].variables_count + macros[i].has_filter)
            expand_loop(compiler, call, &macros[i]);
}
