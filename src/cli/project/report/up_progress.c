/* Shows what each service is doing while `up` waits. A terminal gets a table that is redrawn, and
 * anything else a line whenever there is a change. */
#include "model/units/timestamp.h"
#include "src/cli/output/output.h"
#include "src/cli/project/up.h"

/* The cursor cannot return to rows that have scrolled off a terminal of 24 lines. */
#define ROWS_MAX 20
/* A row that wrapped would take two lines. */
#define WRAP_OFF "\033[?7l"
#define WRAP_ON  "\033[?7h"

size_t up_list_stage(const struct up *up, enum up_stage stage, struct buf *names)
{
    size_t count = 0;
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage == stage)
            buf_printf(names, "%s%s", count++ > 0 ? ", " : "", up->services[i].compose->name);
    return count;
}

static const char *state_of(const struct up_service *service)
{
    if (service->stage == UP_WAITING)
        return "waits for other services";
    return service->state.size_bytes > 0 ? buf_text(&service->state) : "starting";
}

static void draw_rows(const struct up *up, struct up_progress *progress)
{
    char elapsed[TIMESTAMP_TEXT_BYTES_MAX];
    buf_auto_t text = BUF_INIT;
    const uint64_t now_ms = client_now_ms(up->project.client);
    for (size_t i = 0; i < up->services_count && progress->rows_count < ROWS_MAX; i++) {
        const struct up_service *service = &up->services[i];
        if (service->stage != UP_WAITING && service->stage != UP_APPLIED)
            continue;
        buf_printf(&text, "  %-16s %6s  %s\n", service->compose->name,
                   service->stage == UP_APPLIED
                       ? duration_format(now_ms - service->applied_ms, elapsed)
                       : "",
                   state_of(service));
        progress->rows_count++;
    }
    (void)fflush(up->project.cli->io.out);
    fprintf(up->project.cli->io.err, WRAP_OFF "%s" WRAP_ON, buf_text(&text));
    (void)fflush(up->project.cli->io.err);
}

static void print_line(const struct up *up, struct up_progress *progress)
{
    buf_auto_t text = BUF_INIT, waiting = BUF_INIT;
    for (size_t i = 0; i < up->services_count; i++)
        if (up->services[i].stage == UP_APPLIED)
            buf_printf(&text, "%sservice %s: %s", text.size_bytes > 0 ? "; " : "",
                       up->services[i].compose->name, state_of(&up->services[i]));
    if (text.size_bytes == 0)
        return;
    if (up_list_stage(up, UP_WAITING, &waiting) > 0)
        buf_printf(&text, "; not started yet: %s", buf_text(&waiting));
    project_wait_for(&up->project, &progress->wait, "the services", buf_text(&text));
}

void up_progress_show(const struct up *up, struct up_progress *progress)
{
    up_progress_hide(up, progress);
    (up->project.cli->io.err_terminal ? draw_rows : print_line)(up, progress);
}

void up_progress_hide(const struct up *up, struct up_progress *progress)
{
    if (progress->rows_count > 0)
        fprintf(up->project.cli->io.err, "\r\033[%zuA\033[J", progress->rows_count);
    (void)fflush(up->project.cli->io.err);
    progress->rows_count = 0;
}
