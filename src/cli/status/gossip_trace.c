/* shoal gossip trace: streams the protocol events of any node through any agent. */
#include <string.h>
#include <time.h>

#include "base/bytes.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/client/resource.h"
#include "src/cli/output/output.h"

#define LINE_BYTES_MAX ((size_t)1 << 20)

static const struct cli_option options[] = {
    {.name = "for",
     .value = "DURATION",
     .help = "Stop after this duration, such as 10s (default: never)"},
    {.name = "node", .value = "NAME", .help = "Node to trace (default: the agent's own)"},
    {.name = "output",
     .letter = 'o',
     .value = "json",
     .help = "Output format; JSON prints one object per line"},
    {.name = NULL},
};

struct follow {
    struct cli *cli;
    bool raw;
    struct buf rest; /* The incomplete last line. */
};

static void put_time(struct buf *text, int64_t wall_ms)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc;
    gmtime_r(&seconds, &utc);
    buf_printf(text, "%02d:%02d:%02d.%03d  ", utc.tm_hour, utc.tm_min, utc.tm_sec,
               (int)(wall_ms % 1000));
}

/* Prints a line such as "12:00:00.123 m2 <- ping seq=3". The arrow shows the direction. */
static void show_event(const struct follow *follow, const json_t *event)
{
    const char *direction = field_text(event, "direction");
    buf_auto_t text = BUF_INIT, plain = BUF_INIT;
    if (string_equal(field_text(event, "event"), "lost")) {
        fprintf(follow->cli->io.out, "(%lld events were dropped)\n",
                (long long)field_number(event, "count", 0));
        return;
    }
    put_time(&text, field_number(event, "wallMs", 0));
    buf_printf(&text, "%-12s %s %-12s %s", field_text(event, "peer"),
               string_equal(direction, "in")    ? "->"
               : string_equal(direction, "out") ? "<-"
                                                : "  ",
               field_text(event, "event"), field_text(event, "detail"));
    output_plain(&plain, buf_text(&text));
    fprintf(follow->cli->io.out, "%s\n", buf_text(&plain));
}

static void show_line(const struct follow *follow, const char *line, size_t size_bytes)
{
    json_auto_t *event = json_loadb(line, size_bytes, 0, NULL);
    if (event == NULL)
        return;
    if (follow->raw)
        fprintf(follow->cli->io.out, "%.*s\n", (int)size_bytes, line);
    else
        show_event(follow, event);
}

static bool on_events(void *context, struct bytes data)
{
    struct follow *follow = context;
    size_t used_bytes = 0;
    buf_append_bytes(&follow->rest, data);
    const char *text = buf_text(&follow->rest);
    for (const char *end; (end = strchr(text + used_bytes, '\n')) != NULL;
         used_bytes = (size_t)(end - text) + 1)
        show_line(follow, text + used_bytes, (size_t)(end - text) - used_bytes);
    buf_consume(&follow->rest, used_bytes);
    return !follow->rest.overflowed && fflush(follow->cli->io.out) == 0;
}

static int build_path(const struct cli_arguments *arguments, struct buf *path, struct error *error)
{
    const char *duration = cli_value(arguments, "for");
    const char *node = cli_value(arguments, "node");
    uint64_t duration_ms = 0;
    if (duration != NULL && duration_parse(duration, &duration_ms, error) < 0)
        return error_prefix(error, "--for");
    buf_printf(path,
               "/shoal/v1/gossip/trace?durationMs=%llu&node=", (unsigned long long)duration_ms);
    percent_escape(path, string_or_empty(node));
    return 0;
}

static int run_gossip_trace(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    buf_auto_t path = BUF_INIT;
    struct follow follow = {.cli = cli, .raw = cli_value(arguments, "output") != NULL};
    int code = CLI_OK;
    buf_init(&follow.rest, LINE_BYTES_MAX);
    if (build_path(arguments, &path, &error) < 0)
        code = cli_usage_error(cli, arguments, "%s", error.message);
    else if (cli_connect(cli, arguments, &client, &error) < 0 ||
             client_follow(client, buf_text(&path), on_events, &follow, &error) < 0)
        code = cli_fail(cli, &error);
    buf_fini(&follow.rest);
    return code;
}

const struct cli_command command_gossip_trace = {
    .name = "gossip trace",
    .synopsis = "",
    .summary = "Trace the gossip messages of a node",
    .description =
        "Prints each message that the node receives (->) and sends (<-), and the resulting "
        "suspicions,\n"
        "failures and refutations. Piggybacked records (nodes, objects, assignments) are counted.\n"
        "The protocol never waits for the trace: a slow reader loses events and sees how many.\n"
        "Runs until --for expires or Ctrl-C.",
    .examples = "shoal gossip trace --for 10s\n"
                "shoal gossip trace --node m3   # through any agent\n"
                "shoal gossip trace -o json --for 1m > trace.jsonl",
    .options = options,
    .remote = true,
    .run = run_gossip_trace,
};
