/* Counts the cost, the work and the memory of a compilation or an evaluation. */
#include "src/model/cel/library.h"

#define BYTES_PER_STEP 16

static const char out_of_memory[] = "operation cancelled: memory limit exceeded";

static void halt(struct cel_meter *meter, const char *reason)
{
    if (meter->halt == NULL)
        meter->halt = reason;
}

void cel_meter_init(struct cel_meter *meter, struct cel_budget *budget)
{
    *meter = (struct cel_meter){.budget = budget};
    arena_init(&meter->arena, SIZE_MAX); /* The meter halts where the arena would panic. */
}

void cel_meter_fini(struct cel_meter *meter)
{
    cel_patterns_free(meter->patterns);
    arena_fini(&meter->arena);
}

int cel_meter_check(const struct cel_meter *meter, struct error *error)
{
    return meter->halt == NULL ? 0 : error_set(error, ERROR_LIMIT, "%s", meter->halt);
}

bool cel_spend(struct cel_meter *meter, uint64_t steps)
{
    struct cel_budget *budget = meter->budget;
    if (meter->halt != NULL)
        return false;
    budget->steps_left -= (int64_t)steps;
    if (budget->steps_left < 0)
        halt(meter, "operation cancelled: work limit exceeded");
    return meter->halt == NULL;
}

bool cel_descend(struct cel_meter *meter, size_t depth, size_t depth_max)
{
    if (depth > depth_max)
        halt(meter, "operation cancelled: max recursion depth exceeded");
    return cel_spend(meter, 2);
}

void cel_charge(struct cel_meter *meter, uint64_t cost)
{
    if (meter->halt != NULL)
        return;
    meter->cost += cost;
    meter->budget->cost_left -= (int64_t)cost;
    if (meter->cost > CEL_EXPRESSION_COST_MAX || meter->budget->cost_left < 0)
        halt(meter, "operation cancelled: actual cost limit exceeded");
}

static bool reserve(struct cel_meter *meter, size_t size_bytes)
{
    if (meter->arena.used_bytes + size_bytes > CEL_MEMORY_BYTES_MAX)
        halt(meter, out_of_memory);
    return cel_spend(meter, 1 + size_bytes / BYTES_PER_STEP);
}

void *cel_allocate(struct cel_meter *meter, size_t size_bytes)
{
    (void)reserve(meter, size_bytes);
    return arena_alloc(&meter->arena, 1, size_bytes);
}

struct cel_value *cel_allocate_values(struct cel_meter *meter, size_t count)
{
    const size_t size_bytes = count * sizeof(struct cel_value);
    return reserve(meter, size_bytes) ? arena_alloc(&meter->arena, 1, size_bytes) : NULL;
}

struct cel_value cel_take_text(struct cel_meter *meter, enum cel_kind kind, struct buf *buf)
{
    struct cel_value value = {.kind = kind, .text = bytes_of_string("")};
    if (buf->overflowed)
        halt(meter, out_of_memory);
    if (reserve(meter, buf->size_bytes))
        value.text = arena_copy(&meter->arena, buf->data, buf->size_bytes);
    buf_fini(buf);
    return value;
}

struct cel_value cel_printf(struct cel_meter *meter, enum cel_kind kind, const char *format, ...)
{
    struct buf text = CEL_BUF;
    va_list arguments;
    va_start(arguments, format);
    buf_vprintf(&text, format, arguments);
    va_end(arguments);
    (void)cel_spend(meter, 32);
    return cel_take_text(meter, kind, &text);
}

struct cel_value cel_error(const char *constant_message)
{
    return (struct cel_value){.kind = CEL_ERROR, .text = bytes_of_string(constant_message)};
}

char *cel_c_string(struct cel_meter *meter, struct bytes text)
{
    if (!reserve(meter, text.size_bytes))
        text.size_bytes = 0;
    char *copy = arena_alloc(&meter->arena, 1, text.size_bytes + 1);
    for (size_t i = 0; i < text.size_bytes; i++)
        copy[i] = text.data[i] != 0 ? (char)text.data[i] : '\1';
    return copy;
}
