/* Prints the notes of a project, so that the few that matter are not lost among the others. */
#include "base/json_foreach.h"
#include "source.h"

#define LISTED_FIELDS_MAX 6

static void print_all(FILE *out, json_t *lines)
{
    JSON_OBJECT_FOREACH (line, field, lines)
        (void)fprintf(out, "%s\n", line);
}

/* Prints the first note of a kind, and the fields of the others. Returns the number of others. */
static size_t print_kind(FILE *out, json_t *lines)
{
    size_t count = 0;
    JSON_OBJECT_FOREACH (line, field, lines) {
        if (count == 0)
            (void)fputs(line, out);
        else if (count <= LISTED_FIELDS_MAX)
            (void)fprintf(out, "%s%s", count == 1 ? "\n  Likewise: " : ", ", json_text(field));
        count++;
    }
    if (count > LISTED_FIELDS_MAX + 1)
        (void)fprintf(out, " and %zu more", count - LISTED_FIELDS_MAX - 1);
    (void)fputc('\n', out);
    return count - 1;
}

void compose_project_print_notes(const struct compose_project *project, bool is_verbose)
{
    const struct compose_source *source = project->source;
    size_t omitted_count = json_object_size(source->details);
    if (is_verbose)
        print_all(source->err, source->details);
    JSON_OBJECT_FOREACH (kind, lines, source->notes) {
        if (is_verbose)
            print_all(source->err, lines);
        else
            omitted_count += print_kind(source->err, lines);
    }
    if (!is_verbose && omitted_count > 0)
        (void)fprintf(source->err, "Add --verbose to show %zu more note%s.\n", omitted_count,
                      omitted_count == 1 ? "" : "s");
}
