/* matches(), find() and findAll(). They use the engine of schema patterns, which never backtracks,
 * and its work counts against the budget. */
#include "base/array.h"
#include "base/memory.h"
#include "src/model/cel/library.h"
#include "src/model/custom/pattern.h"

#define CACHE_SIZE 8
/* One search cannot be cancelled, so it has a limit of its own. */
#define SEARCH_STEPS_MAX 8000000

/* The most recently compiled patterns, so that a loop does not compile its pattern every time. */
struct cel_patterns {
    struct compiled {
        char *source;
        const char *problem;
        struct pattern pattern;
    } entries[CACHE_SIZE];
    size_t added_count;
};

static void compiled_fini(struct compiled *compiled)
{
    mem_free(compiled->source);
    pattern_fini(&compiled->pattern);
}

void cel_patterns_free(struct cel_patterns *patterns)
{
    for (size_t i = 0; patterns != NULL && i < CACHE_SIZE; i++)
        compiled_fini(&patterns->entries[i]);
    mem_free(patterns);
}

/* Returns false, and an error, if the pattern is invalid. */
static bool compile(struct cel_meter *meter, struct bytes source,
                    const struct pattern **ret_pattern, struct cel_value *ret_error)
{
    struct compiled *compiled = NULL;
    if (meter->patterns == NULL)
        meter->patterns = MEM_NEW(struct cel_patterns);
    for (size_t i = 0; i < CACHE_SIZE && i < meter->patterns->added_count; i++)
        if (bytes_equal_string(source, meter->patterns->entries[i].source))
            compiled = &meter->patterns->entries[i];
    if (compiled == NULL) {
        int64_t steps_left = SEARCH_STEPS_MAX;
        compiled = &meter->patterns->entries[meter->patterns->added_count++ % CACHE_SIZE];
        compiled_fini(compiled);
        compiled->source =
            mem_strdup(source.size_bytes <= PATTERN_BYTES_MAX ? cel_c_string(meter, source) : "");
        compiled->problem = pattern_compile(compiled->source, &steps_left, &compiled->pattern);
        (void)cel_spend(meter, (uint64_t)(SEARCH_STEPS_MAX - steps_left) + 32);
    }
    const char *problem =
        source.size_bytes <= PATTERN_BYTES_MAX ? compiled->problem : "expression too large";
    if (problem != NULL)
        *ret_error = cel_printf(meter, CEL_ERROR, "error parsing regexp: %s: `%.*s`", problem,
                                CEL_TEXT(source));
    *ret_pattern = &compiled->pattern;
    return problem == NULL;
}

/* Returns `found` as a bool, or an error if the search gave up. */
static struct cel_value settle(struct cel_meter *meter, bool found, int64_t steps_left)
{
    (void)cel_spend(meter, (uint64_t)(SEARCH_STEPS_MAX - steps_left) + 8);
    return steps_left >= 0 ? CEL_BOOL_OF(found)
                           : cel_error("regular expression match limit exceeded");
}

struct cel_value cel_regex_matches(struct cel_meter *meter, struct bytes source, const char *text)
{
    const struct pattern *pattern = NULL;
    struct cel_value error = CEL_BOOL_OF(false);
    int64_t steps_left = SEARCH_STEPS_MAX;
    if (meter->halt != NULL || !compile(meter, source, &pattern, &error))
        return error;
    const bool found = pattern_matches(pattern, text, &steps_left);
    return settle(meter, found, steps_left);
}

static struct cel_value matches(const struct cel_call *call)
{
    return cel_regex_matches(call->meter, call->arguments[1].text,
                             cel_c_string(call->meter, call->arguments[0].text));
}

/* The variant is true for a list of all matches. As in Go, an empty match that touches the
 * previous match does not count. */
static struct cel_value find(const struct cel_call *call)
{
    const struct bytes text = call->arguments[0].text;
    const char *copy = cel_c_string(call->meter, text);
    const uint64_t count_max = call->count > 2 ? call->arguments[2].natural
                               : call->variant ? UINT64_MAX
                                               : 1;
    const struct pattern *pattern = NULL;
    struct cel_builder found = {.meter = call->meter};
    struct cel_value outcome;
    if (!compile(call->meter, call->arguments[1].text, &pattern, &outcome))
        return cel_printf(call->meter, CEL_ERROR, "Illegal regex: %.*s", CEL_TEXT(outcome.text));
    for (size_t from = 0, last_end = SIZE_MAX;
         from <= text.size_bytes && found.count < count_max && call->meter->halt == NULL;) {
        int64_t steps_left = SEARCH_STEPS_MAX;
        struct pattern_span span = {0};
        const bool is_found = pattern_find(pattern, copy, from, &steps_left, &span);
        if ((outcome = settle(call->meter, is_found, steps_left)).kind == CEL_ERROR)
            return outcome;
        if (!is_found)
            break;
        if (span.end != last_end)
            cel_append(&found, CEL_STRING_OF(cel_slice(text, span.start, span.end)));
        last_end = span.end;
        for (from = span.end + (span.start == span.end);
             from < text.size_bytes && cel_is_continuation(text.data[from]);)
            from++;
    }
    if (call->variant)
        return cel_build(&found, CEL_LIST);
    return found.count > 0 ? found.items[0] : CEL_STRING_OF(bytes_of_string(""));
}

static const struct cel_overload overloads[] = {
    {"matches", ".string string -> bool", matches, CEL_COST_REGEX},
    {"matches", "string string -> bool", matches},
    {"find", ".string string -> string", find, CEL_COST_REGEX, false},
    {"findAll", ".string string -> list(string)", find, CEL_COST_REGEX, true},
    {"findAll", ".string string int -> list(string)", find, CEL_COST_REGEX, true},
};
const struct cel_library cel_regexes = {overloads, ARRAY_LENGTH(overloads)};
