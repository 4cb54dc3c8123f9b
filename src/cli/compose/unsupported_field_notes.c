/* Prints the notes of a project, so that the few that matter are not lost among the others. */
#include "base/json_foreach.h"
#include "src/cli/compose/source.h"

#define LISTED_FIELDS_MAX 6

static void print_all(FILE *out, json_t *lines)
{
    JSON_OBJECT_FOREACH (line, note, lines)
        fprintf(out, "%s\n", line);
}

static bool has_one_format(json_t *lines)
{
    const char *first = field_text(json_object_iter_value(json_object_iter(lines)), "format");
    JSON_OBJECT_FOREACH (line, note, lines) {
        if (!text_is(note, "format", first))
            return false;
    }
    return true;
}

/* Prints the first note of a kind, or else the kind, and the fields of the other notes. Returns the
 * number of those. */
static size_t print_kind(FILE *out, const char *kind, json_t *lines)
{
    bool is_first = has_one_format(lines);
    const char *heading = is_first ? "\n  Likewise: " : "\n  See: ";
    size_t count = 0;
    if (!is_first)
        fprintf(out, "note: %s", kind);
    JSON_OBJECT_FOREACH (line, note, lines) {
        if (is_first)
            fputs(line, out);
        else if (count++ < LISTED_FIELDS_MAX)
            fprintf(out, "%s%s", count == 1 ? heading : ", ", field_text(note, "field"));
        is_first = false;
    }
    if (count > LISTED_FIELDS_MAX)
        fprintf(out, " and %zu more", count - LISTED_FIELDS_MAX);
    fputc('\n', out);
    return count;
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
            omitted_count += print_kind(source->err, kind, lines);
    }
    if (!is_verbose && omitted_count > 0)
        fprintf(source->err, "Add --verbose to show %zu more note%s.\n", omitted_count,
                omitted_count == 1 ? "" : "s");
}

void compose_project_drop_notes(struct compose_project *project, const char *kind)
{
    json_object_del(project->source->notes, kind);
}
