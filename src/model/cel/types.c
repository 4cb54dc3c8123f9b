/* Infers types by unification, with cel-go's rules for dyn and null. */
#include "base/array.h"
#include "base/text.h"
#include "src/model/cel/syntax.h"

struct cel_binding {
    const struct cel_type *type; /* NULL until it is inferred. */
};

/* The information needed to undo a unification that fails halfway. */
struct cel_change {
    struct cel_binding *binding;
    const struct cel_type *before;
    struct cel_change *previous;
};

const struct cel_type *cel_type_new(struct cel_compiler *compiler, enum cel_kind kind,
                                    const struct cel_type *first, const struct cel_type *second)
{
    static const struct cel_type simple[] = {{CEL_NULL},  {CEL_BOOL},     {CEL_INT},
                                             {CEL_UINT},  {CEL_DOUBLE},   {CEL_STRING},
                                             {CEL_BYTES}, {CEL_DURATION}, {CEL_TIMESTAMP}};
    if (kind < ARRAY_LENGTH(simple))
        return &simple[kind];
    struct cel_type *type = CEL_NEW(&compiler->meter, struct cel_type);
    *type = (struct cel_type){.kind = kind, .parameters = {first, second}};
    if (kind == CEL_PARAMETER)
        type->binding = CEL_NEW(&compiler->meter, struct cel_binding);
    return type;
}

/* A type can be exponentially larger than its expression, so every walk is metered. */
static bool enter(struct cel_compiler *compiler, size_t depth)
{
    return cel_descend(&compiler->meter, depth, 2 * CEL_DEPTH_MAX);
}

static bool is_open(const struct cel_type *type)
{
    return type->kind == CEL_DYN || type->kind == CEL_PARAMETER;
}

static bool is_as_general(struct cel_compiler *compiler, const struct cel_type *a,
                          const struct cel_type *b, size_t depth)
{
    if (a == NULL || b == NULL || is_open(a))
        return true;
    return enter(compiler, depth) && a->kind == b->kind &&
           is_as_general(compiler, a->parameters[0], b->parameters[0], depth + 1) &&
           is_as_general(compiler, a->parameters[1], b->parameters[1], depth + 1);
}

const struct cel_type *cel_type_general(struct cel_compiler *compiler, const struct cel_type *a,
                                        const struct cel_type *b)
{
    return is_as_general(compiler, a, b, 0) ? a : b;
}

static bool mentions(struct cel_compiler *compiler, const struct cel_type *type,
                     const struct cel_type *parameter, size_t depth)
{
    if (type == NULL)
        return false;
    if (type == parameter || !enter(compiler, depth))
        return true;
    if (type->kind == CEL_PARAMETER)
        return mentions(compiler, type->binding->type, parameter, depth + 1);
    return mentions(compiler, type->parameters[0], parameter, depth + 1) ||
           mentions(compiler, type->parameters[1], parameter, depth + 1);
}

static bool unify(struct cel_compiler *compiler, const struct cel_type *a, const struct cel_type *b,
                  size_t depth);

static bool bind(struct cel_compiler *compiler, const struct cel_type *parameter,
                 const struct cel_type *type, size_t depth)
{
    const struct cel_type *before = parameter->binding->type;
    if (before != NULL && !unify(compiler, type, before, depth + 1))
        return false;
    if (before != NULL)
        type = cel_type_general(compiler, type, before);
    if (mentions(compiler, type, parameter, depth))
        return before != NULL;
    struct cel_change *change = CEL_NEW(&compiler->meter, struct cel_change);
    *change = (struct cel_change){parameter->binding, before, compiler->changes};
    compiler->changes = change;
    parameter->binding->type = type;
    return true;
}

static bool is_nullable(enum cel_kind kind)
{
    return kind == CEL_NULL || kind == CEL_DURATION || kind == CEL_TIMESTAMP ||
           (kind >= CEL_OBJECT && kind != CEL_TYPE);
}

static bool unify(struct cel_compiler *compiler, const struct cel_type *a, const struct cel_type *b,
                  size_t depth)
{
    if (a == b)
        return true;
    if (!enter(compiler, depth))
        return false;
    if (b->kind == CEL_PARAMETER) {
        const bool was_bound = b->binding->type != NULL, is_bound = bind(compiler, b, a, depth);
        if (is_bound || was_bound)
            return is_bound;
    }
    if (a->kind == CEL_PARAMETER)
        return bind(compiler, a, b, depth);
    if (a->kind == CEL_DYN || b->kind == CEL_DYN || a->kind == CEL_ERROR || b->kind == CEL_ERROR)
        return true;
    if (a->kind == CEL_NULL || b->kind == CEL_NULL)
        return is_nullable(a->kind) && is_nullable(b->kind);
    if (a->kind != b->kind || a->kind == CEL_TYPE)
        return a->kind == b->kind;
    if (a->kind == CEL_OBJECT)
        return string_equal(a->name, b->name);
    return unify(compiler, a->parameters[0], b->parameters[0], depth + 1) &&
           unify(compiler, a->parameters[1], b->parameters[1], depth + 1);
}

bool cel_unify(struct cel_compiler *compiler, const struct cel_type *const *a,
               const struct cel_type *const *b, size_t count)
{
    compiler->changes = NULL;
    for (size_t i = 0; i < count; i++) {
        if (unify(compiler, a[i], b[i], 0))
            continue;
        for (struct cel_change *change = compiler->changes; change; change = change->previous)
            change->binding->type = change->before;
        return false;
    }
    return true;
}

static const struct cel_type *resolve(struct cel_compiler *compiler, const struct cel_type *type,
                                      bool is_final, size_t depth)
{
    if (type == NULL || !enter(compiler, depth))
        return type;
    if (type->kind == CEL_PARAMETER && type->binding->type != NULL)
        return resolve(compiler, type->binding->type, is_final, depth + 1);
    if (type->kind == CEL_PARAMETER && is_final)
        return CEL_SIMPLE(compiler, CEL_DYN);
    const struct cel_type *first = resolve(compiler, type->parameters[0], is_final, depth + 1);
    const struct cel_type *second = resolve(compiler, type->parameters[1], is_final, depth + 1);
    if (first == type->parameters[0] && second == type->parameters[1])
        return type;
    return cel_type_new(compiler, type->kind, first, second);
}

const struct cel_type *cel_type_resolve(struct cel_compiler *compiler, const struct cel_type *type,
                                        bool is_final)
{
    return resolve(compiler, type, is_final, 0);
}

static void append_name(struct cel_compiler *compiler, const struct cel_type *type, size_t depth,
                        struct buf *out)
{
    const char *name = type->kind == CEL_OBJECT      ? type->name
                       : type->kind == CEL_NULL      ? "null"
                       : type->kind == CEL_DURATION  ? "duration"
                       : type->kind == CEL_TIMESTAMP ? "timestamp"
                                                     : cel_kind_name(type->kind);
    if (!enter(compiler, depth) || !cel_spend(&compiler->meter, strlen(name)))
        return;
    buf_append_text(out, name);
    for (size_t i = 0; i < 2 && type->parameters[i] != NULL; i++) {
        buf_append_text(out, i == 0 ? "(" : ", ");
        append_name(compiler, type->parameters[i], depth + 1, out);
    }
    if (type->parameters[0] != NULL)
        buf_append_byte(out, ')');
}

const char *cel_type_name(struct cel_compiler *compiler, const struct cel_type *type)
{
    struct buf name = CEL_BUF;
    append_name(compiler, cel_type_resolve(compiler, type, true), 0, &name);
    return (const char *)cel_take_text(&compiler->meter, CEL_STRING, &name).text.data;
}
