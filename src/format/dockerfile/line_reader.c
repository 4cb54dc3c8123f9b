/* Reads a Dockerfile's directives, logical lines and heredocs. */
#include <string.h>

#include "base/ascii.h"
#include "base/buf.h"
#include "base/text.h"
#include "src/format/dockerfile/parser.h"

#define SPACE        " \t"
#define HEREDOCS_MAX 16

struct line {
    const char *text;
    size_t size_bytes;
};

static bool next_line(struct reader *reader, struct line *ret_line)
{
    if (reader->at == reader->end)
        return false;
    const char *end = memchr(reader->at, '\n', (size_t)(reader->end - reader->at));
    const char *stop = end != NULL ? end : reader->end;
    *ret_line = (struct line){reader->at, (size_t)(stop - reader->at)};
    if (ret_line->size_bytes > 0 && stop[-1] == '\r')
        ret_line->size_bytes--;
    reader->at = end != NULL ? end + 1 : reader->end;
    reader->line++;
    return true;
}

static struct line trim_left(struct line line)
{
    while (line.size_bytes > 0 && strchr(SPACE, *line.text) != NULL) {
        line.text++;
        line.size_bytes--;
    }
    return line;
}

static struct line trim_right(struct line line)
{
    while (line.size_bytes > 0 && strchr(SPACE, line.text[line.size_bytes - 1]) != NULL)
        line.size_bytes--;
    return line;
}

/* ---- Parser directives, such as "# escape=`" */

static bool is_directive(struct line line, const char *name, struct line *ret_value)
{
    size_t length = strlen(name);
    line = trim_left(line);
    if (line.size_bytes == 0 || *line.text != '#')
        return false;
    line = trim_left((struct line){line.text + 1, line.size_bytes - 1});
    if (line.size_bytes <= length || strncasecmp(line.text, name, length) != 0)
        return false;
    line = trim_left((struct line){line.text + length, line.size_bytes - length});
    if (line.size_bytes == 0 || *line.text != '=')
        return false;
    *ret_value = trim_right(trim_left((struct line){line.text + 1, line.size_bytes - 1}));
    return ret_value->size_bytes > 0;
}

int reader_begin(struct reader *reader, const char *text, size_t size_bytes, struct arena *arena,
                 struct error *error)
{
    /* tests/release/buildkit requires a case for every directive. */
    static const char *const directives[] = {"escape", "syntax", "check", NULL};
    unsigned int seen = 0;
    struct line line;
    struct line value;
    if (size_bytes >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0) { /* Skip a byte order mark. */
        text += 3;
        size_bytes -= 3;
    }
    *reader = (struct reader){
        .at = text, .end = text + size_bytes, .line = 1, .escape = '\\', .arena = arena};
    for (struct reader next = *reader; next_line(&next, &line); *reader = next) {
        size_t i = 0;
        while (directives[i] != NULL && !is_directive(line, directives[i], &value))
            i++;
        if (directives[i] == NULL)
            break;
        if ((seen & 1U << i) != 0)
            return error_set(error, ERROR_INVALID, "duplicate %s directive", directives[i]);
        seen |= 1U << i;
        if (!string_equal(directives[i], "escape"))
            continue;
        if (value.size_bytes != 1 || strchr("\\`", *value.text) == NULL)
            return error_set(error, ERROR_INVALID, "the escape character must be \\ or `");
        next.escape = *value.text;
    }
    return 0;
}

/* Removes a trailing line continuation and returns true if there was one. A doubled escape
 * character is literal. */
static bool strip_continuation(char escape, struct line *line)
{
    struct line trimmed = trim_right(*line);
    size_t last = trimmed.size_bytes;
    if (last == 0 || trimmed.text[last - 1] != escape ||
        (last > 1 && trimmed.text[last - 2] == escape))
        return false;
    line->size_bytes = last - 1;
    return true;
}

const char *reader_next(struct reader *reader, unsigned int *ret_line)
{
    struct line line;
    buf_auto_t text = BUF_INIT;
    bool more = true;
    while (more) {
        unsigned int number = reader->line;
        if (!next_line(reader, &line))
            break;
        struct line trimmed = trim_left(line);
        if (trimmed.size_bytes == 0 || *trimmed.text == '#')
            continue; /* Comments may also appear within an instruction. */
        if (text.size_bytes == 0) {
            line = trimmed;
            *ret_line = number;
        }
        more = strip_continuation(reader->escape, &line);
        buf_append(&text, line.text, line.size_bytes);
    }
    struct line whole = trim_right((struct line){buf_text(&text), text.size_bytes});
    return whole.size_bytes > 0 ? words_copy(reader->arena, whole.text, whole.size_bytes) : NULL;
}

/* Returns true if `word` starts a heredoc: "<<NAME", "<<-NAME", "<<'NAME'" or "3<<NAME". The name
 * may be the `next` word, unless that looks like the operand of a shift. */
static bool parse_heredoc_start(struct arena *arena, const char *word, const char *next,
                                struct dockerfile_heredoc *heredoc, bool *ret_tabs)
{
    word += strspn(word, "0123456789");
    if (!string_has_prefix(word, "<<"))
        return false;
    *ret_tabs = word[2] == '-';
    word += 2 + *ret_tabs;
    if (*word == '\0' && next != NULL && !is_digit(*next) && strpbrk(next, "$)") == NULL)
        word = next;
    char *name = arena_alloc(arena, strlen(word) + 1, 1);
    heredoc->name = name;
    heredoc->is_literal = strpbrk(word, "'\"") != NULL;
    for (; *word != '\0'; word++)
        if (strchr("'\"\\", *word) == NULL)
            *name++ = *word;
    return heredoc->name[0] != '\0' && strchr(heredoc->name, '<') == NULL;
}

static int read_heredoc(struct reader *reader, bool without_tabs,
                        struct dockerfile_heredoc *heredoc, struct error *error)
{
    struct line line;
    buf_auto_t text = BUF_INIT;
    size_t name_bytes = strlen(heredoc->name);
    while (next_line(reader, &line)) {
        while (without_tabs && line.size_bytes > 0 && *line.text == '\t') {
            line.text++;
            line.size_bytes--;
        }
        if (line.size_bytes == name_bytes && memcmp(line.text, heredoc->name, name_bytes) == 0) {
            heredoc->text = words_copy(reader->arena, buf_text(&text), text.size_bytes);
            return 0;
        }
        buf_append(&text, line.text, (size_t)(reader->at - line.text)); /* With its line end. */
    }
    return error_set(error, ERROR_INVALID, "unterminated heredoc <<%s: expected a line with %s",
                     heredoc->name, heredoc->name);
}

int reader_heredocs(struct reader *reader, const char *line,
                    struct dockerfile_instruction *instruction, struct error *error)
{
    struct words words;
    struct dockerfile_heredoc *heredocs = NULL;
    words_split_quoted(reader->arena, reader->escape, line, &words);
    for (size_t i = 0; i < words.count; i++) {
        struct dockerfile_heredoc heredoc = {.name = NULL};
        bool without_tabs = false;
        if (!parse_heredoc_start(reader->arena, words.items[i], words.items[i + 1], &heredoc,
                                 &without_tabs))
            continue;
        if (heredocs == NULL)
            heredocs = arena_alloc(reader->arena, HEREDOCS_MAX, sizeof(heredocs[0]));
        if (instruction->heredocs_count == HEREDOCS_MAX)
            return error_set(error, ERROR_LIMIT, "an instruction is limited to %d heredocs",
                             HEREDOCS_MAX);
        if (read_heredoc(reader, without_tabs, &heredoc, error) < 0)
            return -1;
        heredocs[instruction->heredocs_count++] = heredoc;
    }
    instruction->heredocs = heredocs;
    return 0;
}
