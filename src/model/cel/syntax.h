/* The stages of compilation, and the tree that they share with the interpreter. */
#ifndef SHOAL_MODEL_CEL_SYNTAX_H
#define SHOAL_MODEL_CEL_SYNTAX_H

#include "src/model/cel/library.h"

enum cel_node_kind {
    CEL_NODE_LITERAL,
    CEL_NODE_NAME,     /* The checker turns it into a literal or one of the next two. */
    CEL_NODE_VARIABLE, /* `slot` is its index among the variables. */
    CEL_NODE_LOCAL,    /* The variable of a loop. */
    CEL_NODE_SELECT,   /* operand.name */
    CEL_NODE_HAS,      /* has(operand.name) */
    CEL_NODE_INDEX,    /* operand[key] */
    CEL_NODE_CONDITIONAL,
    CEL_NODE_AND, /* These two have any number of operands. */
    CEL_NODE_OR,
    CEL_NODE_CALL,
    CEL_NODE_LIST,
    CEL_NODE_MAP,  /* Keys and values alternate. */
    CEL_NODE_LOOP, /* The range, the names of the variables, an optional filter, and the body. */
};

enum cel_loop {
    CEL_LOOP_ALL,
    CEL_LOOP_EXISTS,
    CEL_LOOP_EXISTS_ONE,
    CEL_LOOP_FILTER,
    CEL_LOOP_TO_LIST,
    CEL_LOOP_TO_MAP,
    CEL_LOOP_TO_ENTRIES,
    CEL_LOOP_OPTIONAL,
    CEL_LOOP_OPTIONAL_FLAT,
};

struct cel_macro {
    const char *name;
    enum cel_loop loop;
    uint8_t variables_count;
    bool has_filter;
};

/* An overload that fits the static types of a call. */
struct cel_candidate {
    const struct cel_overload *overload;
    enum cel_kind kinds[CEL_ARGUMENTS_MAX]; /* CEL_DYN stands for any kind. */
    struct cel_candidate *next;
};

struct cel_node {
    enum cel_node_kind kind;
    enum cel_node_kind folded_kind; /* What a literal was before it was folded. */
    uint32_t offset;                /* Where messages point to in the source. */
    uint32_t height, count, slot;
    bool is_optional;       /* a.?b or a[?b] */
    bool is_optional_entry; /* [?a] or {?a: b}, where the value has the flag */
    bool has_receiver;
    bool is_free;                         /* A call that costs nothing. */
    struct cel_node *first, *last, *next; /* `count` operands, and the next sibling. */
    const char *name;
    struct cel_value value; /* Of a literal, or the name that a selection looks up. */
    const struct cel_type *type;
    const struct cel_macro *macro;
    const struct cel_candidate *candidates;
};

struct cel_type {
    enum cel_kind kind;
    /* The element of a list, optional or type, or the key and the value of a map. */
    const struct cel_type *parameters[2];
    /* Of an object. */
    const char *name;
    const json_t *schema;
    enum { CEL_PLAIN, CEL_RESOURCE, CEL_METADATA } role;
    struct cel_binding *binding; /* Of a parameter. */
};

struct cel_program {
    struct arena arena;
    struct cel_node *root;
    const char *type_name;
    size_t locals_count;
    bool *uses; /* For each variable. */
};

struct cel_compiler {
    struct cel_meter meter;
    const char *source;
    const struct cel_variable *variables;
    size_t variables_count;
    struct cel_program *program;
    struct cel_problem *problems; /* Sorted by position. */
    size_t problems_count;
    struct cel_change *changes; /* The latest change of a binding. */
};

/* ---- compile.c */
void cel_report(struct cel_compiler *compiler, uint32_t offset, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- lexer.c */
enum cel_token_kind { CEL_TOKEN_END, CEL_TOKEN_SYMBOL, CEL_TOKEN_NAME, CEL_TOKEN_LITERAL };

struct cel_token {
    enum cel_token_kind kind;
    uint32_t offset;
    struct bytes text;
    struct cel_value value; /* An int holds its magnitude, since the sign is another token. */
};

/* Returns the first token from `offset` on. After a problem, every token is the end. */
struct cel_token cel_scan(struct cel_compiler *compiler, uint32_t offset);

/* ---- parser.c and macros.c */
struct cel_node *cel_parse(struct cel_compiler *compiler);
/* Rewrites a call if it is a macro. */
void cel_expand_macro(struct cel_compiler *compiler, struct cel_node *call);

/* ---- types.c */
const struct cel_type *cel_type_new(struct cel_compiler *compiler, enum cel_kind kind,
                                    const struct cel_type *first, const struct cel_type *second);
#define CEL_SIMPLE(compiler, kind) cel_type_new(compiler, kind, NULL, NULL)
/* Returns true if the types are compatible, and then keeps what that implies for parameters. */
bool cel_unify(struct cel_compiler *compiler, const struct cel_type *const *a,
               const struct cel_type *const *b, size_t count);
/* Replaces the parameters that have been inferred, and the others with dyn if `is_final`. */
const struct cel_type *cel_type_resolve(struct cel_compiler *compiler, const struct cel_type *type,
                                        bool is_final);
/* Returns the more general of two compatible types. */
const struct cel_type *cel_type_general(struct cel_compiler *compiler, const struct cel_type *a,
                                        const struct cel_type *b);
const char *cel_type_name(struct cel_compiler *compiler, const struct cel_type *type);

/* ---- schema.c */
const struct cel_type *cel_type_of_variable(struct cel_compiler *compiler,
                                            const struct cel_variable *variable);
/* Returns NULL if expressions cannot see such a field. */
const struct cel_type *cel_type_of_field(struct cel_compiler *compiler,
                                         const struct cel_type *object, const char *name);
/* Returns the property that an identifier such as "a__dash__b" stands for. */
struct bytes cel_unescape(struct cel_meter *meter, struct bytes identifier);

/* ---- overloads.c */
bool cel_function_exists(const char *name);
/* Sets the candidates of a call whose operands have types, and returns the type of its result. */
const struct cel_type *cel_resolve_call(struct cel_compiler *compiler, struct cel_node *call);
/* Reports that nothing fits the operands of `node`, and returns the type of errors. */
const struct cel_type *cel_report_overload(struct cel_compiler *compiler,
                                           const struct cel_node *node, const char *name);

/* ---- checker.c and literals.c */
void cel_check(struct cel_compiler *compiler, struct cel_node *root);
/* Reports the literals that Kubernetes rejects although their types are correct. */
void cel_check_literals(struct cel_compiler *compiler, const struct cel_node *node);
/* Replaces constant lists, maps and conversions by their values. Returns the first error. */
struct cel_value cel_fold_constants(struct cel_compiler *compiler, struct cel_node *node);

/* ---- interpreter.c and loops.c */
#define CEL_LIST_COST 10 /* Of building a list that is not constant. */
#define CEL_MAP_COST  30

struct cel_evaluation {
    struct cel_meter *meter;
    const struct cel_variable *variables;
    const json_t *const *values;
    const struct cel_value **bound; /* The value of each variable, once it has been used. */
    struct cel_value *locals;
    size_t depth;
};

struct cel_value cel_run(struct cel_evaluation *evaluation, const struct cel_node *node);
struct cel_value cel_run_loop(struct cel_evaluation *evaluation, const struct cel_node *node);

#endif
