#include "src/cli/status/problems.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"
#include "model/encoding/json_field.h"
#include "src/cli/output/output.h"

/* Subjects listed per line; the rest are counted. */
#define SUBJECTS_SHOWN_MAX 3

static struct problem *find(struct problems *problems, const char *cause, const char *hint)
{
    for (size_t i = 0; i < problems->count; i++)
        if (string_equal(buf_text(&problems->items[i].cause), cause) &&
            string_equal(buf_text(&problems->items[i].hint), hint))
            return &problems->items[i];
    if (problems->count == PROBLEMS_MAX)
        return NULL;
    struct problem *problem = &problems->items[problems->count++];
    *problem = (struct problem){.objects = json_array()};
    buf_append_text(&problem->cause, cause);
    buf_append_text(&problem->hint, hint);
    return problem;
}

void problems_add(struct problems *problems, const json_t *detail)
{
    struct problem *problem =
        find(problems, field_text(detail, "message"), field_text(detail, "hint"));
    const json_t *objects = json_object_get(detail, "objects");
    size_t count = (size_t)field_number(detail, "count", 1);
    if (problem == NULL) {
        problems->more_count += count;
        return;
    }
    problem->subjects_count += count;
    for (size_t i = 0;
         i < json_array_size(objects) && json_array_size(problem->objects) < SUBJECTS_SHOWN_MAX;
         i++) {
        buf_printf(&problem->subjects, "%s%s", problem->subjects.size_bytes > 0 ? ", " : "",
                   field_text(json_array_get(objects, i), "label"));
        json_array_append(problem->objects, json_array_get(objects, i));
    }
}

void problems_print(const struct problems *problems, const struct cli *cli)
{
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < problems->count; i++) {
        const struct problem *problem = &problems->items[i];
        buf_append_text(&text, "  ");
        output_plain(&text, buf_text(&problem->subjects));
        if (problem->subjects_count > SUBJECTS_SHOWN_MAX)
            buf_printf(&text, " and %zu more", problem->subjects_count - SUBJECTS_SHOWN_MAX);
        buf_append_text(&text, ": ");
        output_plain(&text, buf_text(&problem->cause));
        buf_append_text(&text, "\n    Hint: ");
        output_plain(&text, buf_text(&problem->hint));
        buf_append_byte(&text, '\n');
    }
    if (problems->more_count > 0)
        buf_printf(&text, "  and %zu more\n", problems->more_count);
    fputs(buf_text(&text), cli->io.out);
}

json_t *problems_json(const struct problems *problems)
{
    json_t *list = json_array();
    for (size_t i = 0; i < problems->count; i++) {
        const struct problem *problem = &problems->items[i];
        json_array_append_new(
            list,
            json_pack("{s:s, s:O, s:I, s:s, s:s}", "subjects", buf_text(&problem->subjects),
                      "objects", problem->objects, "count", (json_int_t)problem->subjects_count,
                      "cause", buf_text(&problem->cause), "hint", buf_text(&problem->hint)));
    }
    return list;
}

void problems_fini(struct problems *problems)
{
    for (size_t i = 0; i < problems->count; i++) {
        buf_fini(&problems->items[i].cause);
        buf_fini(&problems->items[i].hint);
        buf_fini(&problems->items[i].subjects);
        json_decref(problems->items[i].objects);
    }
    *problems = (struct problems){.count = 0};
}
