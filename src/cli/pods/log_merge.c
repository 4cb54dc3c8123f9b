#include "src/cli/pods/log_merge.h"

#include <string.h>

#include <bsd/sys/queue.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/bytes.h"
#include "base/json/parse.h"
#include "base/memory.h"
#include "base/text.h"
#include "http1/response.h"
#include "model/encoding/json_field.h"
#include "src/cli/client/resource.h"

/* Length of "2026-07-25T10:11:12.123456789Z" (node/runtime/logs/cri_format.h). */
#define STAMP_CHARS 30
/* With --follow, a line waits this long for older lines from other nodes. */
#define REORDER_DELAY_MS 100
/* A stream with this much buffered is paused until the others catch up. */
#define QUEUED_BYTES_MAX ((size_t)1 << 20)
#define COLORS_COUNT     6

struct source {
    TAILQ_ENTRY(source) link;
    struct log_merge *merge;
    char *pod, *uid, *container, *archive; /* As in `struct logs_item`. */
    unsigned number;
    void *stream; /* NULL once closed. */
    struct http1_response http;
    struct buf text;            /* Received log text; the unprinted part starts at `at`. */
    size_t at;                  /* Offset in `text`; always the start of a line. */
    size_t ready_at;            /* Lines before this offset are ready to print. */
    char last[STAMP_CHARS + 1]; /* Timestamp of the last line, or "". */
    /* After a reconnect, lines up to this timestamp were already printed. */
    char skip[STAMP_CHARS + 1];
    bool is_paused, is_broken;
    bool is_skipping; /* The current line was already printed. */
};

TAILQ_HEAD(sources, source);

struct log_merge {
    struct cli *cli;
    struct client *client;
    struct log_merge_options options;
    struct sources sources;
    struct sources queued;           /* Archived logs that have not been opened. */
    size_t archives_count;           /* Archived logs in `sources`. */
    const struct source *unfinished; /* The output ends within a line of this log. */
    bool has_responded;
    unsigned count;
    uv_timer_t timer;
};

static bool is_archived(const struct source *source)
{
    return source->archive[0] != '\0';
}

/* ---- Lines */

static bool has_stamp(const char *line, size_t size_bytes)
{
    return size_bytes > STAMP_CHARS && line[4] == '-' && line[10] == 'T' &&
           line[STAMP_CHARS - 1] == 'Z' && line[STAMP_CHARS] == ' ';
}

/* Returns true if an incomplete line is worth printing: it is a progress bar, or no other log could
 * interrupt it. Its timestamp must be complete. */
static bool shows_partial_line(const struct source *source, const char *text, size_t size_bytes)
{
    const struct log_merge *merge = source->merge;
    return memchr(text, '\r', size_bytes - 1) != NULL ||
           (merge->options.follow && !merge->options.prefix &&
            (merge->unfinished == source || has_stamp(text, size_bytes)));
}

/* Gets the next complete line. An incomplete one also counts if its stream has closed, or if it
 * fills the buffer. Returns false if there is none. */
static bool next_line(const struct source *source, struct bytes *ret_line)
{
    const char *text = buf_text(&source->text) + source->at;
    size_t left = source->text.size_bytes - source->at;
    const char *end = left > 0 ? memchr(text, '\n', left) : NULL;
    if (left == 0 || (end == NULL && source->stream != NULL && left < QUEUED_BYTES_MAX &&
                      !shows_partial_line(source, text, left)))
        return false;
    *ret_line =
        (struct bytes){(const uint8_t *)text, end != NULL ? (size_t)(end - text) + 1 : left};
    return true;
}

static void set_paused(struct source *source, bool paused)
{
    const struct cli_transport *transport = client_transport(source->merge->client);
    if (source->stream == NULL || source->is_paused == paused || transport->pause == NULL)
        return;
    source->is_paused = paused;
    transport->pause(source->stream, paused);
}

static void consume(struct source *source, size_t size_bytes)
{
    source->at += size_bytes;
    set_paused(source, source->text.size_bytes - source->at >= QUEUED_BYTES_MAX);
    if (source->at < source->text.size_bytes && source->at < QUEUED_BYTES_MAX)
        return;
    buf_consume(&source->text, source->at);
    source->ready_at -= source->ready_at < source->at ? source->ready_at : source->at;
    source->at = 0;
}

/* Returns true if the output may be data for a program, to which no newline must be added. */
static bool is_verbatim(const struct log_merge *merge)
{
    return merge->count == 1 && merge->archives_count == 0 && merge->options.follow &&
           !merge->options.prefix && !merge->cli->io.out_terminal;
}

static void finish_line(struct log_merge *merge)
{
    if (merge->unfinished != NULL)
        fputc('\n', merge->cli->io.out);
    merge->unfinished = NULL;
}

static void write_line(struct source *source, struct bytes line)
{
    struct log_merge *merge = source->merge;
    const struct cli_io *io = &merge->cli->io;
    const char *text = (const char *)line.data;
    bool is_stamped = has_stamp(text, line.size_bytes);
    if (is_stamped) {
        memcpy(source->last, text, STAMP_CHARS);
        source->is_skipping = memcmp(text, source->skip, STAMP_CHARS) <= 0;
    }
    if (source->is_skipping)
        return;
    if (is_stamped || merge->unfinished != source)
        finish_line(merge);
    const bool has_prefix = merge->options.prefix && merge->unfinished == NULL;
    size_t from = is_stamped && !merge->options.timestamps ? STAMP_CHARS + 1 : 0;
    if (has_prefix && io->color)
        fprintf(io->out, "\033[%um[pod/%s/%s]\033[0m ", 31 + source->number % COLORS_COUNT,
                source->pod, source->container);
    else if (has_prefix)
        fprintf(io->out, "[pod/%s/%s] ", source->pod, source->container);
    fwrite(text + from, 1, line.size_bytes - from, io->out);
    merge->unfinished = text[line.size_bytes - 1] != '\n' ? source : NULL;
}

/* Returns the source with the oldest line. `*ret_waits` is set if an open stream has no line
 * yet. */
static struct source *find_oldest(struct log_merge *merge, struct bytes *ret_line, bool *ret_waits)
{
    struct source *source = NULL, *oldest = NULL;
    struct bytes line;
    *ret_waits = false;
    TAILQ_FOREACH (source, &merge->sources, link) {
        if (!next_line(source, &line)) {
            *ret_waits = *ret_waits || source->stream != NULL;
            continue;
        }
        /* A line without a timestamp continues the previous line and is printed immediately. */
        bool is_stamped = has_stamp((const char *)line.data, line.size_bytes);
        if (!is_stamped || oldest == NULL || memcmp(line.data, ret_line->data, STAMP_CHARS) < 0) {
            oldest = source;
            *ret_line = line;
        }
        if (!is_stamped) {
            *ret_waits = false;
            break;
        }
    }
    return oldest;
}

/* Returns true if an archived log may yet have an older line than any that has arrived. Unlike a
 * followed log, it will either deliver its next line or end. */
static bool awaits_archive(const struct log_merge *merge)
{
    const struct source *source = NULL;
    struct bytes line;
    if (merge->archives_count == 0)
        return !TAILQ_EMPTY(&merge->queued);
    TAILQ_FOREACH (source, &merge->sources, link)
        if (is_archived(source) && !next_line(source, &line) &&
            (source->stream != NULL || !TAILQ_EMPTY(&merge->queued)))
            return true;
    return false;
}

static void write_lines(struct log_merge *merge)
{
    struct bytes line = {.data = NULL};
    struct source *source = NULL;
    bool waits = false;
    while (!awaits_archive(merge) && (source = find_oldest(merge, &line, &waits)) != NULL) {
        if (waits && !(merge->options.follow && source->at < source->ready_at))
            break;
        write_line(source, line);
        consume(source, line.size_bytes);
    }
    if (merge->unfinished != NULL && merge->unfinished->stream == NULL && !is_verbatim(merge))
        finish_line(merge);
    (void)fflush(merge->cli->io.out);
}

/* ---- Streams */

static void end_source(struct source *source)
{
    if (source->stream != NULL)
        client_transport(source->merge->client)->close(source->stream);
    source->stream = NULL;
    write_lines(source->merge);
}

static void print_error(struct source *source, const char *why)
{
    if (!source->is_broken)
        fprintf(source->merge->cli->io.err, "shoal: pod %s, container %s: %s\n", source->pod,
                source->container, why);
    source->is_broken = true;
}

static void on_text(void *context, struct bytes data)
{
    struct source *source = context;
    buf_append_bytes(&source->text, data);
    if (source->text.size_bytes - source->at >= QUEUED_BYTES_MAX)
        set_paused(source, true);
}

/* Reports an error response, whose body is a Status. */
static void report_status(struct source *source)
{
    json_auto_t *status = json_parse_buf(&source->text);
    const char *message = field_text(status, "message");
    print_error(source, message[0] != '\0' ? message : "the agent has no log for it");
    buf_clear(&source->text);
}

static void on_data(void *context, struct bytes data)
{
    struct source *source = context;
    struct error error = ERROR_INIT;
    int result = http1_response_feed(&source->http, data, &error);
    if (result < 0)
        print_error(source, error.message);
    if (result == 0 && source->http.complete && source->http.status != 200)
        report_status(source);
    if (source->http.status == 200) {
        source->merge->has_responded = true;
        source->is_broken = false;
    }
    if (result < 0 || source->http.complete)
        end_source(source);
    else if (source->http.status == 200)
        write_lines(source->merge);
}

static void on_closed(void *context, const struct error *error)
{
    struct source *source = context;
    source->stream = NULL;
    print_error(source, error != NULL ? error->message : "the agent closed the connection");
    end_source(source);
}

static void on_writable(void *context)
{
    /* Nothing to do: the request fits in one write. */
}

static void open_source(struct source *source)
{
    const struct log_merge *merge = source->merge;
    const struct cli_stream_callbacks callbacks = {
        .context = source, .on_data = on_data, .on_writable = on_writable, .on_closed = on_closed};
    struct error error = ERROR_INIT;
    buf_auto_t path = BUF_INIT;
    http1_response_clear(&source->http);
    source->is_paused = false;
    resource_path(model_kind_info(MODEL_KIND_POD), merge->options.namespace_name, source->pod,
                  &path);
    buf_printf(&path, "/log?%s%stimestamps=true&follow=%s&container=", source->archive,
               merge->options.query, merge->options.follow ? "true" : "false");
    percent_escape(&path, source->container);
    /* `sinceTime` is rounded down to a second, so write_line() skips the repeated lines. */
    if (source->skip[0] != '\0')
        buf_printf(&path, "&sinceTime=%.19sZ", source->skip);
    if (client_open_stream(merge->client, buf_text(&path), NULL, &callbacks, &source->stream,
                           &error) < 0)
        print_error(source, error.message);
}

static struct source *source_new(struct log_merge *merge, const struct logs_item *item)
{
    struct source *source = MEM_NEW(struct source);
    source->merge = merge;
    source->pod = mem_strdup(item->pod);
    source->uid = mem_strdup(item->uid);
    source->container = mem_strdup(item->container);
    source->archive = mem_strdup(item->archive);
    source->number = merge->count++;
    source->http.on_body = on_text;
    source->http.context = source;
    return source;
}

static void source_free(struct sources *sources, struct source *source)
{
    if (source->stream != NULL)
        client_transport(source->merge->client)->close(source->stream);
    TAILQ_REMOVE(sources, source, link);
    http1_response_fini(&source->http);
    buf_fini(&source->text);
    mem_free(source->pod);
    mem_free(source->uid);
    mem_free(source->container);
    mem_free(source->archive);
    mem_free(source);
}

void log_merge_add(struct log_merge *merge, const struct logs_item *item)
{
    struct source *source = NULL;
    if (item->archive[0] != '\0') {
        source = source_new(merge, item);
        TAILQ_INSERT_TAIL(&merge->queued, source, link);
        return;
    }
    TAILQ_FOREACH (source, &merge->sources, link)
        if (!is_archived(source) && string_equal(source->pod, item->pod) &&
            string_equal(source->uid, item->uid) &&
            string_equal(source->container, item->container))
            break;
    if (source == NULL) {
        source = source_new(merge, item);
        TAILQ_INSERT_TAIL(&merge->sources, source, link);
    } else if (!source->is_broken || source->stream != NULL) {
        return;
    }
    ARRAY_COPY(source->skip, source->last);
    open_source(source);
}

/* Replaces the archived logs that have been printed with queued ones. Returns true if there were
 * any. Must not be called from a stream's callback. */
static bool replace_archives(struct log_merge *merge)
{
    struct source *source = NULL, *next = NULL;
    struct bytes line;
    bool has_changed = false;
    TAILQ_FOREACH_SAFE(source, &merge->sources, link, next)
    {
        if (!is_archived(source) || source->stream != NULL || next_line(source, &line))
            continue;
        source_free(&merge->sources, source);
        merge->archives_count--;
        has_changed = true;
    }
    while (merge->archives_count < merge->options.archives_max &&
           (source = TAILQ_FIRST(&merge->queued)) != NULL) {
        TAILQ_REMOVE(&merge->queued, source, link);
        TAILQ_INSERT_TAIL(&merge->sources, source, link);
        merge->archives_count++;
        has_changed = true;
        open_source(source);
    }
    return has_changed;
}

/* ---- Lifecycle */

/* Prints the lines that were received before the previous tick, and marks the newer ones for the
 * next tick. */
static void on_tick(uv_timer_t *timer)
{
    struct log_merge *merge = timer->data;
    struct source *source = NULL;
    write_lines(merge);
    TAILQ_FOREACH (source, &merge->sources, link)
        source->ready_at = source->text.size_bytes;
}

struct log_merge *log_merge_new(struct cli *cli, struct client *client,
                                const struct log_merge_options *options)
{
    struct log_merge *merge = MEM_NEW(struct log_merge);
    merge->cli = cli;
    merge->client = client;
    merge->options = *options;
    TAILQ_INIT(&merge->sources);
    TAILQ_INIT(&merge->queued);
    ASSERT(uv_timer_init(client_loop(client), &merge->timer) == 0);
    merge->timer.data = merge;
    uv_timer_start(&merge->timer, on_tick, REORDER_DELAY_MS, REORDER_DELAY_MS);
    return merge;
}

void log_merge_free(struct log_merge *merge)
{
    struct source *source = NULL;
    if (merge == NULL)
        return;
    if (!is_verbatim(merge))
        finish_line(merge);
    while ((source = TAILQ_FIRST(&merge->sources)) != NULL)
        source_free(&merge->sources, source);
    while ((source = TAILQ_FIRST(&merge->queued)) != NULL)
        source_free(&merge->queued, source);
    uv_close((uv_handle_t *)&merge->timer, NULL);
    uv_run(client_loop(merge->client), UV_RUN_NOWAIT);
    mem_free(merge);
}

bool log_merge_is_live(const struct log_merge *merge)
{
    const struct source *source = NULL;
    TAILQ_FOREACH (source, &merge->sources, link)
        if (source->stream != NULL)
            return true;
    return !TAILQ_EMPTY(&merge->queued);
}

bool log_merge_has_failed(const struct log_merge *merge)
{
    return !merge->has_responded;
}

void log_merge_run(struct log_merge *merge, uint32_t duration_ms)
{
    uint64_t end_ms = client_now_ms(merge->client) + duration_ms;
    while (client_now_ms(merge->client) < end_ms && log_merge_is_live(merge)) {
        if (replace_archives(merge))
            write_lines(merge);
        else
            uv_run(client_loop(merge->client), UV_RUN_ONCE);
    }
}
