#include "troubles.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "output.h"

/* Subjects listed per line; the rest are counted. */
#define SUBJECTS_SHOWN_MAX 3
/* The runtime's prefix for a crash loop reason. The delay that follows keeps growing. */
#define PAUSE "back-off "

/* Returns true if the strings differ only in the backoff delay. */
static bool is_same_cause(const char *a, const char *b)
{
    while (*a != '\0' && *a == *b) {
        bool pause = strncmp(a, PAUSE, strlen(PAUSE)) == 0 && strncmp(b, PAUSE, strlen(PAUSE)) == 0;
        size_t step = pause ? strlen(PAUSE) : 1;
        a += step;
        b += step;
        if (pause) {
            a += strspn(a, "0123456789");
            b += strspn(b, "0123456789");
        }
    }
    return *a == *b;
}

static struct trouble *find(struct troubles *troubles, const char *cause)
{
    for (size_t i = 0; i < troubles->count; i++)
        if (is_same_cause(buf_text(&troubles->items[i].cause), cause))
            return &troubles->items[i];
    if (troubles->count == TROUBLES_MAX)
        return NULL;
    struct trouble *trouble = &troubles->items[troubles->count++];
    *trouble = (struct trouble){.subjects_count = 0};
    buf_append_text(&trouble->cause, cause);
    return trouble;
}

void troubles_add(struct troubles *troubles, const char *subject, const char *cause)
{
    struct trouble *trouble = find(troubles, cause);
    if (trouble == NULL) {
        troubles->more_count++;
        return;
    }
    if (trouble->subjects_count++ < SUBJECTS_SHOWN_MAX)
        buf_printf(&trouble->subjects, "%s%s", trouble->subjects.size_bytes > 0 ? ", " : "",
                   subject);
}

void troubles_print(const struct troubles *troubles, const struct cli *cli)
{
    struct buf text = BUF_INIT;
    for (size_t i = 0; i < troubles->count; i++) {
        const struct trouble *trouble = &troubles->items[i];
        buf_append_text(&text, "  ");
        output_plain(&text, buf_text(&trouble->subjects));
        if (trouble->subjects_count > SUBJECTS_SHOWN_MAX)
            buf_printf(&text, " and %zu more", trouble->subjects_count - SUBJECTS_SHOWN_MAX);
        buf_append_text(&text, ": ");
        output_plain(&text, buf_text(&trouble->cause));
        buf_append_byte(&text, '\n');
    }
    if (troubles->more_count > 0)
        buf_printf(&text, "  and %zu more\n", troubles->more_count);
    (void)fputs(buf_text(&text), cli->io.out);
    buf_fini(&text);
}

json_t *troubles_json(const struct troubles *troubles)
{
    json_t *list = json_array();
    for (size_t i = 0; i < troubles->count; i++) {
        const struct trouble *trouble = &troubles->items[i];
        (void)json_array_append_new(list, json_pack("{s:s, s:I, s:s}", "subjects",
                                                    buf_text(&trouble->subjects), "count",
                                                    (json_int_t)trouble->subjects_count, "cause",
                                                    buf_text(&trouble->cause)));
    }
    return list;
}

void troubles_fini(struct troubles *troubles)
{
    for (size_t i = 0; i < troubles->count; i++) {
        buf_fini(&troubles->items[i].cause);
        buf_fini(&troubles->items[i].subjects);
    }
    *troubles = (struct troubles){.count = 0};
}
