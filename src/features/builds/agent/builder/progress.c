/* Prints build progress: one line per step with "cached" or its duration, followed by the step's
 * output. */
#include <stdarg.h>
#include <string.h>

#include "src/features/builds/agent/builder/build_internal.h"

#define SOURCE_BYTES_MAX 100

void print_step(struct build *build, const struct step *step, const struct stage *stage)
{
    FILE *out = build->options->out;
    const char *source = step != NULL ? step->instruction->source : stage->from->from->source;
    size_t length = strlen(source);
    build->steps_done++;
    if (build->options->quiet)
        return;
    fprintf(out, "%zu/%zu %.*s%s", build->steps_done, build->steps_count, SOURCE_BYTES_MAX, source,
            length > SOURCE_BYTES_MAX ? "..." : "");
    (void)fflush(out);
    build->line_open = true;
    build->output_begun = 0;
}

void print_phase(struct build *build, const char *text)
{
    if (build->options->quiet)
        return;
    fputs(text, build->options->out);
    (void)fflush(build->options->out);
    build->line_open = true;
    build->output_begun = 0;
}

void print_output(struct build *build, const void *text, size_t size_bytes)
{
    FILE *out = build->options->out;
    if (size_bytes == 0 || build->options->quiet)
        return;
    if (build->line_open && build->output_begun == 0)
        fputc('\n', out);
    fwrite(text, 1, size_bytes, out);
    (void)fflush(out);
    build->output_begun += size_bytes;
    build->line_open = ((const char *)text)[size_bytes - 1] != '\n';
}

void print_warning(struct build *build, const char *format, ...)
{
    buf_auto_t text = BUF_INIT;
    va_list arguments;
    va_start(arguments, format);
    buf_append_text(&text, "warning: ");
    buf_vprintf(&text, format, arguments);
    buf_append_byte(&text, '\n');
    va_end(arguments);
    print_output(build, text.data, text.size_bytes);
}

void print_saving(struct build *build)
{
    static const char text[] = "saving the image\n";
    print_output(build, text, strlen(text));
}

void print_built(const struct build *build, const char *id)
{
    const struct build_options *options = build->options;
    if (options->quiet) {
        fprintf(options->out, "%s\n", id);
        return;
    }
    fputs("built ", options->out);
    for (size_t i = 0; i < options->tags_count; i++)
        fprintf(options->out, "%s ", options->tags[i]);
    fprintf(options->out, "%.19s\n", id); /* "sha256:" and the digits that `image list` shows. */
}

void print_step_result(struct build *build, const char *what)
{
    FILE *out = build->options->out;
    if (build->options->quiet)
        return;
    if (build->output_begun > 0 && what[0] != '\0')
        fprintf(out, "%s%zu/%zu %s\n", build->line_open ? "\n" : "", build->steps_done,
                build->steps_count, what);
    else if (build->line_open)
        fprintf(out, "%s%s\n", what[0] != '\0' ? "  " : "", what);
    (void)fflush(out);
    build->line_open = false;
    build->output_begun = 0;
}
