#include "src/cli/output/line_diff.h"

#include <string.h>

#include "base/memory.h"

#define CONTEXT_LINES 3
#define CELLS_MAX     ((size_t)4 << 20) /* Limits the LCS table to 16 MiB. */

struct line {
    const char *text;
    size_t length;
};

struct lines {
    struct line *items;
    size_t count, capacity;
};

/* One line of the diff: ' ' for unchanged, '-' for removed, '+' for added. */
struct edit {
    char what;
    const struct line *line;
};

struct edits {
    struct edit *items;
    size_t count;
};

static struct lines split(const char *text)
{
    struct lines lines = {.items = NULL};
    while (*text != '\0') {
        size_t length = strcspn(text, "\n");
        MEM_GROW(lines.items, lines.count, lines.capacity);
        lines.items[lines.count++] = (struct line){text, length};
        text += length + (text[length] == '\n');
    }
    return lines;
}

static bool same(const struct line *a, const struct line *b)
{
    return a->length == b->length && memcmp(a->text, b->text, a->length) == 0;
}

static void push(struct edits *edits, char what, const struct line *line)
{
    edits->items[edits->count++] = (struct edit){what, line};
}

/* Computes the edits from the longest common subsequence of `a` and `b`. */
static void compare(const struct line *a, size_t a_count, const struct line *b, size_t b_count,
                    struct edits *edits)
{
    size_t width = b_count + 1, i = 0, k = 0;
    bool fits = (a_count + 1) * width <= CELLS_MAX;
    MEM_AUTO uint32_t *common = fits ? MEM_NEW_ARRAY(uint32_t, (a_count + 1) * width) : NULL;
    for (size_t row = a_count; fits && row-- > 0;)
        for (size_t column = b_count; column-- > 0;) {
            uint32_t below = common[(row + 1) * width + column];
            uint32_t right = common[row * width + column + 1];
            common[row * width + column] = same(&a[row], &b[column])
                                               ? common[(row + 1) * width + column + 1] + 1
                                           : below > right ? below
                                                           : right;
        }
    while (fits && i < a_count && k < b_count) {
        if (same(&a[i], &b[k])) {
            push(edits, ' ', &a[i++]);
            k++;
        } else if (common[(i + 1) * width + k] >= common[i * width + k + 1]) {
            push(edits, '-', &a[i++]);
        } else {
            push(edits, '+', &b[k++]);
        }
    }
    while (i < a_count)
        push(edits, '-', &a[i++]);
    while (k < b_count)
        push(edits, '+', &b[k++]);
}

static struct edits edits_of(const struct lines *before, const struct lines *after)
{
    struct edits edits = {.items = MEM_NEW_ARRAY(struct edit, before->count + after->count + 1)};
    size_t head = 0, tail = 0;
    while (head < before->count && head < after->count &&
           same(&before->items[head], &after->items[head]))
        push(&edits, ' ', &before->items[head++]);
    while (tail < before->count - head && tail < after->count - head &&
           same(&before->items[before->count - tail - 1], &after->items[after->count - tail - 1]))
        tail++;
    compare(before->items + head, before->count - head - tail, after->items + head,
            after->count - head - tail, &edits);
    for (; tail > 0; tail--)
        push(&edits, ' ', &before->items[before->count - tail]);
    return edits;
}

static void print_line(const struct cli *cli, const struct edit *edit)
{
    enum tone tone = edit->what == '-' ? TONE_BAD : edit->what == '+' ? TONE_GOOD : TONE_NONE;
    MEM_AUTO char *text = mem_strndup(edit->line->text, edit->line->length);
    buf_auto_t plain = BUF_INIT;
    output_plain(&plain, text);
    fprintf(cli->io.out, "%s%c%s%s\n", tone != TONE_NONE ? output_tone(cli, tone) : "", edit->what,
            buf_text(&plain), tone != TONE_NONE ? output_tone(cli, TONE_NONE) : "");
}

/* Returns the index just past the hunk that contains the change at `at`. A hunk ends where more
 * than twice the context is unchanged. */
static size_t hunk_end(const struct edits *edits, size_t at)
{
    size_t end = at;
    for (size_t i = at; i < edits->count && i <= end + 2 * CONTEXT_LINES; i++)
        if (edits->items[i].what != ' ')
            end = i;
    end += 1 + CONTEXT_LINES;
    return end < edits->count ? end : edits->count;
}

static void print_hunk(const struct cli *cli, const struct edits *edits, size_t begin, size_t end)
{
    size_t before = 1, after = 1, before_count = 0, after_count = 0;
    for (size_t i = 0; i < end; i++) {
        size_t *old = i < begin ? &before : &before_count;
        size_t *new = i < begin ? &after : &after_count;
        *old += edits->items[i].what != '+';
        *new += edits->items[i].what != '-';
    }
    fprintf(cli->io.out, "@@ -%zu,%zu +%zu,%zu @@\n", before - (before_count == 0), before_count,
            after - (after_count == 0), after_count);
    for (size_t i = begin; i < end; i++)
        print_line(cli, &edits->items[i]);
}

bool linediff_print(const struct cli *cli, const char *before_title, const char *before,
                    const char *after_title, const char *after)
{
    struct lines old = split(before), new = split(after);
    struct edits edits = edits_of(&old, &new);
    bool differs = false;
    for (size_t i = 0; i < edits.count; i++) {
        if (edits.items[i].what == ' ')
            continue;
        if (!differs)
            fprintf(cli->io.out, "--- %s\n+++ %s\n", before_title, after_title);
        differs = true;
        size_t end = hunk_end(&edits, i);
        print_hunk(cli, &edits, i > CONTEXT_LINES ? i - CONTEXT_LINES : 0, end);
        i = end - 1;
    }
    mem_free(edits.items);
    mem_free(old.items);
    mem_free(new.items);
    return differs;
}
