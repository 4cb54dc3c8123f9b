/* Compiles a pattern in one pass (https://pkg.go.dev/regexp/syntax). */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/ascii.h"
#include "base/memory.h"
#include "base/text.h"
#include "src/model/custom/pattern.h"

#define DEPTH_MAX     100
#define REPEAT_MAX    1000 /* As in Go. */
#define CHARACTER_MAX 0x10ffff
#define UNBOUNDED     (-1)

struct flags {
    bool folds_case, is_multiline, dot_matches_newline, is_lazy;
};

struct compiler {
    struct pattern *pattern;
    const char *at;
    const char *problem; /* The first error. */
    int64_t *steps_left;
    struct flags flags;
    size_t depth;
};

static void fail(struct compiler *compiler, const char *problem)
{
    if (compiler->problem == NULL)
        compiler->problem = problem;
}

static bool take(struct compiler *compiler, const char *text)
{
    bool found = string_has_prefix(compiler->at, text);
    compiler->at += found ? strlen(text) : 0;
    return found;
}

/* ---- Code */

static void insert(struct compiler *compiler, size_t index, struct pattern_instruction instruction)
{
    struct pattern *pattern = compiler->pattern;
    *compiler->steps_left -= 1 + (int64_t)(pattern->count - index) / 8;
    if (pattern->count >= PATTERN_INSTRUCTIONS_MAX || *compiler->steps_left < 0)
        fail(compiler, "expression too large");
    MEM_GROW(pattern->code, pattern->count, pattern->capacity);
    memmove(&pattern->code[index + 1], &pattern->code[index],
            (pattern->count++ - index) * sizeof(instruction));
    pattern->code[index] = instruction;
}

static void emit(struct compiler *compiler, struct pattern_instruction instruction)
{
    insert(compiler, compiler->pattern->count, instruction);
}

static struct pattern_instruction branch(enum pattern_operation operation, int32_t offset)
{
    return (struct pattern_instruction){.operation = operation, .offset = offset};
}

static struct pattern_instruction split(int32_t offset, bool prefers_offset)
{
    return (struct pattern_instruction){
        .operation = PATTERN_SPLIT, .offset = offset, .prefers_offset = prefers_offset};
}

/* ---- Classes */

/* Each has pairs of lowest and highest characters, in ascending order. */
static const struct {
    const char *name, *ranges;
} classes[] = {
    {"\\d", "09"},          {"\\s", "\t\n\f\r  "},
    {"\\w", "09AZ__az"},    {":alnum", "09AZaz"},
    {":alpha", "AZaz"},     {":ascii", "\x01\x7f"},
    {":blank", "\t\t  "},   {":cntrl", "\x01\x1f\x7f\x7f"},
    {":digit", "09"},       {":graph", "!~"},
    {":lower", "az"},       {":print", " ~"},
    {":punct", "!/:@[`{~"}, {":space", "\t\r  "},
    {":upper", "AZ"},       {":word", "09AZ__az"},
    {":xdigit", "09AFaf"},
};

static const char *find_class(char family, const char *name, size_t length)
{
    for (size_t i = 0; i < ARRAY_LENGTH(classes); i++)
        if (classes[i].name[0] == family && strlen(classes[i].name + 1) == length &&
            strncmp(classes[i].name + 1, name, length) == 0)
            return classes[i].ranges;
    return NULL;
}

static void add_part(struct compiler *compiler, struct pattern_range range)
{
    struct pattern *pattern = compiler->pattern;
    MEM_GROW(pattern->ranges, pattern->ranges_count, pattern->ranges_capacity);
    pattern->ranges[pattern->ranges_count++] = range;
}

static void add_range(struct compiler *compiler, int32_t low, int32_t high)
{
    add_part(compiler, (struct pattern_range){.low = low, .high = high});
}

static void add_ranges(struct compiler *compiler, const char *ranges, bool is_negated)
{
    add_part(compiler, (struct pattern_range){.pairs = ranges, .is_negated = is_negated});
}

/* Finds the values with this name. A single letter stands for the categories that start with it. */
static bool find_values(const struct unicode_property *property, const char *name, size_t length,
                        struct pattern_range *range)
{
    const bool is_prefix = length == 1 && property == &unicode_category;
    for (size_t i = 1; i < property->names_count; i++) {
        if (strncmp(property->names[i], name, length) != 0 ||
            (!is_prefix && property->names[i][length] != '\0'))
            continue;
        range->low = range->property == NULL ? (int32_t)i : range->low;
        range->high = (int32_t)i;
        range->property = property;
    }
    return range->property != NULL;
}

/* Parses the rest of \pL or \p{Greek}. */
static void take_unicode_class(struct compiler *compiler, bool is_negated)
{
    const bool has_braces = take(compiler, "{");
    struct pattern_range range = {.high = CHARACTER_MAX,
                                  .is_negated = is_negated != (has_braces && take(compiler, "^"))};
    const char *name = compiler->at;
    const size_t length = has_braces ? strcspn(name, "}") : name[0] != '\0';
    *compiler->steps_left -= (int64_t)unicode_script.names_count;
    if ((has_braces && name[length] == '\0') ||
        (!(length == 3 && string_has_prefix(name, "Any")) &&
         !find_values(&unicode_category, name, length, &range) &&
         !find_values(&unicode_script, name, length, &range))) {
        fail(compiler, "invalid character class range");
        return;
    }
    add_part(compiler, range);
    compiler->at += length + has_braces;
}

/* Parses an escape that stands for a class, such as \d. Returns false if there is none. */
static bool take_class_escape(struct compiler *compiler)
{
    if (compiler->at[0] != '\\' || compiler->at[1] == '\0' ||
        strchr("dDsSwWpP", compiler->at[1]) == NULL)
        return false;
    const char letter = (char)(compiler->at[1] | 0x20);
    const bool is_negated = letter != compiler->at[1];
    compiler->at += 2;
    if (letter == 'p')
        take_unicode_class(compiler, is_negated);
    else
        add_ranges(compiler, find_class('\\', &letter, 1), is_negated);
    return true;
}

static bool take_posix_class(struct compiler *compiler)
{
    if (!string_has_prefix(compiler->at, "[:"))
        return false;
    const char *end = strstr(compiler->at + 2, ":]");
    if (end == NULL) { /* The search has read the rest of the pattern. */
        *compiler->steps_left -= (int64_t)strlen(compiler->at) / 32;
        return false;
    }
    const bool is_negated = compiler->at[2] == '^';
    const char *name = compiler->at + 2 + is_negated;
    const char *ranges = find_class(':', name, (size_t)(end - name));
    if (ranges == NULL)
        fail(compiler, "invalid character class range");
    else
        add_ranges(compiler, ranges, is_negated);
    compiler->at = end + 2;
    return true;
}

static int32_t take_digits(struct compiler *compiler, int base, int count_min, int count_max)
{
    int32_t value = 0;
    int count = 0;
    for (; count < count_max && hex_digit_value(*compiler->at) >= 0 &&
           hex_digit_value(*compiler->at) < base;
         count++)
        value = value * base + hex_digit_value(*compiler->at++);
    if (count < count_min || value > CHARACTER_MAX)
        fail(compiler, "invalid escape sequence");
    return value;
}

static int32_t take_character(struct compiler *compiler)
{
    static const char names[] = "aftnrv", controls[] = "\a\f\t\n\r\v";
    if (!take(compiler, "\\"))
        return pattern_next_character(&compiler->at);
    if (take(compiler, "x{")) {
        int32_t value = take_digits(compiler, 16, 1, 7);
        if (!take(compiler, "}"))
            fail(compiler, "invalid escape sequence");
        return value;
    }
    if (take(compiler, "x"))
        return take_digits(compiler, 16, 2, 2);
    if (is_digit(*compiler->at)) /* A single digit other than 0 would be a backreference. */
        return take_digits(compiler, 8, *compiler->at == '0' ? 1 : 2, 3);
    const int32_t character = pattern_next_character(&compiler->at), lower = character | 0x20;
    const char *name = character > 0 && character < 0x80 ? strchr(names, character) : NULL;
    if (name != NULL)
        return controls[name - names];
    if (character == 0 || character >= 0x80 || (lower >= 'a' && lower <= 'z'))
        fail(compiler, "invalid escape sequence");
    return character;
}

static void take_bracketed(struct compiler *compiler, struct pattern_instruction *class)
{
    class->is_negated = take(compiler, "^");
    do {
        if (*compiler->at == '\0')
            fail(compiler, "missing closing ]");
        if (take_posix_class(compiler) || take_class_escape(compiler))
            continue;
        const int32_t low = take_character(compiler);
        const bool is_range = !string_has_prefix(compiler->at, "-]") && take(compiler, "-");
        const int32_t high = is_range ? take_character(compiler) : low;
        if (high < low)
            fail(compiler, "invalid character class range");
        add_range(compiler, low, high);
    } while (compiler->problem == NULL && !take(compiler, "]"));
}

/* Compiles whatever consumes one character. Inside \Q...\E, that is always the character itself. */
static void take_class(struct compiler *compiler, bool is_quoted)
{
    struct pattern_instruction class = {.operation = PATTERN_CLASS,
                                        .first_range = (uint32_t)compiler->pattern->ranges_count,
                                        .folds_case = compiler->flags.folds_case};
    if (!is_quoted && take(compiler, "[")) {
        take_bracketed(compiler, &class);
    } else if (!is_quoted && take(compiler, ".")) {
        add_ranges(compiler, compiler->flags.dot_matches_newline ? "" : "\n\n", true);
    } else if (is_quoted || !take_class_escape(compiler)) {
        int32_t character =
            is_quoted ? pattern_next_character(&compiler->at) : take_character(compiler);
        add_range(compiler, character, character);
    }
    class.ranges_count = (uint32_t)compiler->pattern->ranges_count - class.first_range;
    emit(compiler, class);
}

/* ---- Repetitions */

/* Parses *, +, ?, {n}, {n,} or {n,m}. Any other brace is a literal. */
static bool take_bounds(struct compiler *compiler, long *ret_min, long *ret_max)
{
    const char first = *compiler->at;
    char *end = NULL;
    *ret_min = first == '+';
    *ret_max = first == '?' ? 1 : UNBOUNDED;
    if (take(compiler, "*") || take(compiler, "+") || take(compiler, "?"))
        return true;
    if (first != '{' || !is_digit(compiler->at[1]))
        return false;
    *ret_min = strtol(compiler->at + 1, &end, 10);
    if (*end != ',')
        *ret_max = *ret_min;
    else if (is_digit(*++end))
        *ret_max = strtol(end, &end, 10);
    if (*end != '}')
        return false;
    compiler->at = end + 1;
    if (*ret_min > REPEAT_MAX || *ret_max > REPEAT_MAX ||
        (*ret_max != UNBOUNDED && *ret_max < *ret_min))
        fail(compiler, "invalid repeat count");
    return true;
}

/* Replaces the code from `start` with its repetition. */
static void repeat(struct compiler *compiler, size_t start, long min, long max, bool is_lazy)
{
    struct pattern *pattern = compiler->pattern;
    const int32_t length = (int32_t)(pattern->count - start);
    if (length == 0 || compiler->problem != NULL)
        return;
    MEM_AUTO struct pattern_instruction *copy =
        mem_dup(&pattern->code[start], (size_t)length * sizeof(*copy));
    const long copies_count = max != UNBOUNDED ? max : min > 0 ? min : 1;
    pattern->count = start;
    for (long i = 0; i < copies_count && compiler->problem == NULL; i++) {
        if (i >= min) /* Skip this copy and all later ones. */
            emit(compiler,
                 split((int32_t)(copies_count - i) * (length + 1) + (max == UNBOUNDED), is_lazy));
        for (int32_t at = 0; at < length; at++)
            emit(compiler, copy[at]);
    }
    if (max == UNBOUNDED)
        emit(compiler, split(-length, !is_lazy));
}

/* ---- Expressions */

static void take_alternatives(struct compiler *compiler);

/* Parses what follows "(?". Returns false for a change of flags that is not a group. */
static bool take_group_options(struct compiler *compiler)
{
    static const char word[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    if (take(compiler, "P<") || take(compiler, "<")) {
        size_t length = strspn(compiler->at, word);
        compiler->at += length;
        if (length == 0 || !take(compiler, ">"))
            fail(compiler, "invalid named capture");
        return true;
    }
    for (bool value = true;;) {
        if (take(compiler, "i"))
            compiler->flags.folds_case = value;
        else if (take(compiler, "m"))
            compiler->flags.is_multiline = value;
        else if (take(compiler, "s"))
            compiler->flags.dot_matches_newline = value;
        else if (value && take(compiler, "-"))
            value = false;
        else if (take(compiler, "U"))
            compiler->flags.is_lazy = value;
        else
            break;
    }
    if (take(compiler, ":"))
        return true;
    if (!take(compiler, ")"))
        fail(compiler, "invalid or unsupported Perl syntax");
    return false;
}

static void take_group(struct compiler *compiler)
{
    const struct flags outer = compiler->flags;
    if (take(compiler, "?") && !take_group_options(compiler))
        return;
    if (++compiler->depth > DEPTH_MAX)
        fail(compiler, "expression nests too deeply");
    else
        take_alternatives(compiler);
    if (!take(compiler, ")"))
        fail(compiler, "missing closing )");
    compiler->depth--;
    compiler->flags = outer;
}

static bool take_assertion(struct compiler *compiler)
{
    char assertion = '\0';
    if (take(compiler, "^"))
        assertion = compiler->flags.is_multiline ? '^' : 'A';
    else if (take(compiler, "$"))
        assertion = compiler->flags.is_multiline ? '$' : 'z';
    else if (take(compiler, "\\A") || take(compiler, "\\z") || take(compiler, "\\b") ||
             take(compiler, "\\B"))
        assertion = compiler->at[-1];
    else
        return false;
    emit(compiler,
         (struct pattern_instruction){.operation = PATTERN_ASSERT, .assertion = assertion});
    return true;
}

static void take_term(struct compiler *compiler)
{
    size_t start = compiler->pattern->count;
    long min = 0, max = 0;
    if (take_bounds(compiler, &min, &max))
        fail(compiler, "missing or nested repetition argument");
    else if (take(compiler, "("))
        take_group(compiler);
    else if (take(compiler, "\\Q"))
        while (*compiler->at != '\0' && !take(compiler, "\\E")) {
            start = compiler->pattern->count;
            take_class(compiler, true);
        }
    else if (!take_assertion(compiler))
        take_class(compiler, false);
    if (take_bounds(compiler, &min, &max))
        repeat(compiler, start, min, max, take(compiler, "?") != compiler->flags.is_lazy);
}

/* Each alternative but the last starts with a split to the next one, and ends with a jump to the
 * jump of the next one. */
static void take_alternatives(struct compiler *compiler)
{
    struct pattern *pattern = compiler->pattern;
    for (size_t jump = SIZE_MAX; compiler->problem == NULL;) {
        const size_t start = pattern->count;
        while (compiler->problem == NULL && strchr("|)", *compiler->at) == NULL)
            take_term(compiler);
        const bool has_more = take(compiler, "|");
        if (has_more)
            insert(compiler, start, branch(PATTERN_SPLIT, (int32_t)(pattern->count - start) + 2));
        if (jump != SIZE_MAX)
            pattern->code[jump].offset = (int32_t)(pattern->count - jump);
        if (!has_more)
            return;
        jump = pattern->count;
        emit(compiler, branch(PATTERN_JUMP, 1));
    }
}

const char *pattern_compile(const char *text, int64_t *steps_left, struct pattern *ret_pattern)
{
    struct compiler compiler = {.pattern = ret_pattern, .at = text, .steps_left = steps_left};
    const size_t size_bytes = strlen(text);
    *ret_pattern = (struct pattern){.code = NULL};
    if (size_bytes > PATTERN_BYTES_MAX)
        return "expression too large";
    *steps_left -= 4 * (int64_t)size_bytes;
    take_alternatives(&compiler);
    if (*compiler.at != '\0')
        fail(&compiler, "unexpected )");
    return compiler.problem;
}

void pattern_fini(struct pattern *pattern)
{
    mem_free(pattern->code);
    mem_free(pattern->ranges);
}
