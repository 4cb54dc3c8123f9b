/* Splits the arguments of an instruction into words, or reads them from a JSON array. */
#include <jansson.h>
#include <string.h>

#include "src/format/dockerfile/parser.h"

#define SPACE " \t"

const char *words_copy(struct arena *arena, const char *text, size_t size_bytes)
{
    return (const char *)arena_copy(arena, text, size_bytes).data;
}

/* Allocates enough slots for any split of `text`, plus a NULL terminator. */
static struct words words_new(struct arena *arena, const char *text)
{
    return (struct words){.items = arena_alloc(arena, strlen(text) / 2 + 2, sizeof(const char *))};
}

void words_split(struct arena *arena, const char *text, struct words *ret_words)
{
    *ret_words = words_new(arena, text);
    for (text += strspn(text, SPACE); *text != '\0'; text += strspn(text, SPACE)) {
        size_t length = strcspn(text, SPACE);
        ret_words->items[ret_words->count++] = words_copy(arena, text, length);
        text += length;
    }
}

static size_t quoted_length(const char *text, char escape)
{
    size_t length = 0;
    char quote = '\0';
    for (; text[length] != '\0'; length++) {
        char c = text[length];
        if (c == escape && quote != '\'' && text[length + 1] != '\0')
            length++;
        else if (quote != '\0')
            quote = c == quote ? '\0' : quote;
        else if (c == '"' || c == '\'')
            quote = c;
        else if (strchr(SPACE, c) != NULL)
            break;
    }
    return length;
}

void words_split_quoted(struct arena *arena, char escape, const char *text, struct words *ret_words)
{
    *ret_words = words_new(arena, text);
    for (text += strspn(text, SPACE); *text != '\0'; text += strspn(text, SPACE)) {
        size_t length = quoted_length(text, escape);
        ret_words->items[ret_words->count++] = words_copy(arena, text, length);
        text += length;
    }
}

int words_parse_array(struct arena *arena, const char *text, struct words *ret_words,
                      struct error *error)
{
    json_auto_t *array = *text == '[' ? json_loads(text, 0, NULL) : NULL;
    if (array == NULL)
        return 0;
    int result = 1;
    *ret_words = words_new(arena, text);
    for (size_t i = 0; result > 0 && i < json_array_size(array); i++) {
        const char *word = json_string_value(json_array_get(array, i));
        if (word != NULL)
            ret_words->items[ret_words->count++] = words_copy(arena, word, strlen(word));
        else
            result = error_set(error, ERROR_INVALID, "a JSON array must contain only strings");
    }
    return result;
}
