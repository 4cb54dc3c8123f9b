/* Runs a pattern by following all of its paths at once (Thompson, 1968). */
#include "base/ascii.h"
#include "base/memory.h"
#include "src/model/custom/pattern.h"

#define SEARCH_STEPS 6 /* Of a lookup in a Unicode table. */
#define CASES_MAX    4 /* The most forms that a letter has, as theta does. */

struct automaton {
    const struct pattern *pattern;
    int64_t *steps_left;
    int32_t before, next; /* The characters around the position; 0 at the ends of the text. */
    uint32_t position;    /* Counts characters from 1. */
    uint32_t *visited;    /* For each instruction, the last position at which it was queued. */
    uint32_t *queue, *waiting;
    size_t queue_count, waiting_count;
};

int32_t pattern_next_character(const char **text)
{
    const uint8_t *at = (const uint8_t *)*text;
    int32_t character = *at;
    if (character >= 0xc0) {
        character &= character >= 0xf0 ? 0x07 : character >= 0xe0 ? 0x0f : 0x1f;
        for (int i = 0; i < 3 && (at[1] & 0xc0) == 0x80; i++)
            character = character << 6 | (*++at & 0x3f);
    }
    *text = (const char *)at + (*at != '\0');
    return character;
}

static bool is_letter(int32_t character)
{
    return (character | 0x20) >= 'a' && (character | 0x20) <= 'z';
}

static bool is_word(int32_t character)
{
    return is_letter(character) || character == '_' ||
           (character < 0x80 && is_digit((char)character));
}

static bool holds(const struct automaton *automaton, char assertion)
{
    switch (assertion) {
    case 'A':
        return automaton->before == 0;
    case 'z':
        return automaton->next == 0;
    case '^':
        return automaton->before == 0 || automaton->before == '\n';
    case '$':
        return automaton->next == 0 || automaton->next == '\n';
    default:
        return (is_word(automaton->before) != is_word(automaton->next)) == (assertion == 'b');
    }
}

static bool is_in(const struct automaton *automaton, const struct pattern_range *range,
                  int32_t character)
{
    const char *pair = range->pairs;
    *automaton->steps_left -= range->property != NULL ? SEARCH_STEPS : 1;
    if (range->property != NULL)
        character = unicode_value(range->property, character);
    if (pair == NULL)
        return character >= range->low && character <= range->high;
    while (*pair != '\0' && character > pair[1])
        pair += 2;
    return *pair != '\0' && character >= pair[0];
}

/* As in Go, a part is folded before it is negated. */
static bool accepts(const struct automaton *automaton, const struct pattern_instruction *class)
{
    int32_t cases[CASES_MAX] = {automaton->next};
    size_t count = 1;
    while (class->folds_case && count < CASES_MAX &&
           (cases[count] = unicode_next_case(cases[count - 1])) != cases[0])
        count++;
    *automaton->steps_left -= class->folds_case ? SEARCH_STEPS * (int64_t)count : 0;
    for (uint32_t i = 0; i < class->ranges_count; i++) {
        const struct pattern_range *range = &automaton->pattern->ranges[class->first_range + i];
        size_t at = 0;
        while (at < count && !is_in(automaton, range, cases[at]))
            at++;
        if ((at < count) != range->is_negated)
            return !class->is_negated;
    }
    return class->is_negated;
}

static void enqueue(struct automaton *automaton, uint32_t index)
{
    if (automaton->visited[index] == automaton->position)
        return;
    automaton->visited[index] = automaton->position;
    automaton->queue[automaton->queue_count++] = index;
}

/* Runs every path until it has consumed the next character or failed. Returns true on a match. */
static bool advance(struct automaton *automaton)
{
    enqueue(automaton, 0);
    while (automaton->waiting_count > 0)
        enqueue(automaton, automaton->waiting[--automaton->waiting_count]);
    for (; automaton->queue_count > 0; --*automaton->steps_left) {
        const uint32_t index = automaton->queue[--automaton->queue_count];
        if (index == automaton->pattern->count)
            return true;
        const struct pattern_instruction *instruction = &automaton->pattern->code[index];
        const enum pattern_operation operation = instruction->operation;
        if (operation == PATTERN_CLASS && accepts(automaton, instruction))
            automaton->waiting[automaton->waiting_count++] = index + 1;
        if (operation == PATTERN_SPLIT || operation == PATTERN_JUMP)
            enqueue(automaton, (uint32_t)((int32_t)index + instruction->offset));
        if (operation == PATTERN_SPLIT ||
            (operation == PATTERN_ASSERT && holds(automaton, instruction->assertion)))
            enqueue(automaton, index + 1);
    }
    return false;
}

bool pattern_matches(const struct pattern *pattern, const char *text, int64_t *steps_left)
{
    const size_t count = pattern->count + 1;
    MEM_AUTO uint32_t *memory = MEM_NEW_ARRAY(uint32_t, 3 * count);
    struct automaton automaton = {.pattern = pattern,
                                  .steps_left = steps_left,
                                  .visited = memory,
                                  .queue = memory + count,
                                  .waiting = memory + 2 * count};
    bool matches = false;
    *steps_left -= (int64_t)count / 8;
    do {
        automaton.before = automaton.next;
        automaton.next = pattern_next_character(&text);
        automaton.position++;
        matches = advance(&automaton);
    } while (!matches && automaton.next != 0 && *steps_left >= 0);
    return matches;
}

/* ---- Finding a match, with the paths in order of preference (Pike's variant) */

struct path {
    uint32_t index;
    size_t start;
};

struct search {
    struct automaton automaton;
    struct path *paths, *survivors;
    size_t paths_count, survivors_count;
};

/* Follows one path, depth first, until its branches have consumed the next character or failed.
 * Returns true on a match, which discards the less preferred branches. */
static bool follow(struct search *search, struct path path)
{
    struct automaton *automaton = &search->automaton;
    uint32_t *stack = automaton->queue;
    size_t count = 0;
    for (stack[count++] = path.index; count > 0; --*automaton->steps_left) {
        const uint32_t index = stack[--count];
        if (index == automaton->pattern->count)
            return true;
        if (automaton->visited[index] == automaton->position)
            continue;
        automaton->visited[index] = automaton->position;
        const struct pattern_instruction *instruction = &automaton->pattern->code[index];
        const uint32_t target = (uint32_t)((int32_t)index + instruction->offset);
        if (instruction->operation == PATTERN_SPLIT) {
            stack[count++] = instruction->prefers_offset ? index + 1 : target;
            stack[count++] = instruction->prefers_offset ? target : index + 1;
        } else if (instruction->operation == PATTERN_JUMP) {
            stack[count++] = target;
        } else if (instruction->operation == PATTERN_ASSERT) {
            if (holds(automaton, instruction->assertion))
                stack[count++] = index + 1;
        } else if (accepts(automaton, instruction)) {
            search->survivors[search->survivors_count++] = (struct path){index + 1, path.start};
        }
    }
    return false;
}

bool pattern_find(const struct pattern *pattern, const char *text, size_t from, int64_t *steps_left,
                  struct pattern_span *ret_span)
{
    const size_t count = pattern->count + 1;
    MEM_AUTO uint32_t *indexes = MEM_NEW_ARRAY(uint32_t, 2 * count);
    MEM_AUTO struct path *paths = MEM_NEW_ARRAY(struct path, 2 * count);
    struct search search = {.paths = paths, .survivors = paths + count};
    struct automaton *automaton = &search.automaton;
    /* Assertions only ask whether the character before is a letter, a newline or the start. */
    *automaton = (struct automaton){.pattern = pattern,
                                    .steps_left = steps_left,
                                    .visited = indexes,
                                    .queue = indexes + count,
                                    .next = from > 0 ? (uint8_t)text[from - 1] : 0};
    const char *at = text + from;
    bool found = false;
    *steps_left -= (int64_t)count / 2;
    do {
        const size_t offset = (size_t)(at - text);
        automaton->before = automaton->next;
        automaton->next = pattern_next_character(&at);
        automaton->position++;
        if (!found)
            search.paths[search.paths_count++] = (struct path){0, offset};
        for (size_t i = 0; i < search.paths_count; i++) {
            if (follow(&search, search.paths[i])) {
                *ret_span = (struct pattern_span){search.paths[i].start, offset};
                found = true;
                break;
            }
        }
        search =
            (struct search){*automaton, search.survivors, search.paths, search.survivors_count, 0};
    } while ((!found || search.paths_count > 0) && automaton->next != 0 && *steps_left >= 0);
    return found;
}
