/* shoal gossip status: shows the membership protocol's health as one agent sees it. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/units/timestamp.h"
#include "src/cli/client/client.h"
#include "src/cli/output/output.h"
#include "src/cli/output/table.h"

#define WATCH_MS 1000

static const struct cli_option options[] = {
    {.name = "output", .letter = 'o', .value = "wide|json|yaml", .help = "Output format"},
    {.name = "watch", .letter = 'w', .help = "Refresh every second"},
    {.name = NULL},
};

/* ---- Members */

static const char *name_of(const json_t *members, const char *id)
{
    const json_t *member = field_find(members, "id", id);
    return member != NULL ? field_text(member, "name") : id;
}

static void add_state(const json_t *member, struct table *table)
{
    const char *state = field_text(member, "state");
    enum tone tone = string_equal(state, "alive")                 ? TONE_GOOD
                     : string_equal(state, "dead")                ? TONE_BAD
                     : STRING_IS_ONE_OF(state, "left", "removed") ? TONE_DIM
                                                                  : TONE_WARN;
    table_cell(table, tone, "%s", state);
}

static void add_path(const json_t *members, const json_t *member, struct table *table)
{
    const char *path = field_text(member, "path"), *relay = field_text(member, "relay");
    const bool is_direct = string_equal(path, "direct");
    if (path[0] == '\0')
        table_cell(table, TONE_NONE, "-");
    else if (relay[0] == '\0')
        table_cell(table, is_direct ? TONE_NONE : TONE_WARN, "%s", path);
    else
        table_cell(table, TONE_WARN, "%s:%s", is_direct ? "tcp-relay" : "relay",
                   name_of(members, relay));
}

/* Adds a round-trip time in milliseconds, or "-" for the local node and unknown values. */
static void add_rtt(const json_t *member, struct table *table)
{
    long long rtt_us = (long long)field_number(member, "rttUs", 0);
    if (rtt_us <= 0)
        table_cell(table, TONE_NONE, "-");
    else if (rtt_us < 10000)
        table_cell(table, TONE_NONE, "%lld.%02lld ms", rtt_us / 1000, rtt_us % 1000 / 10);
    else
        table_cell(table, TONE_NONE, "%lld ms", rtt_us / 1000);
}

/* Adds an elapsed time, or "-" for the local node. */
static void add_ago(const json_t *member, const char *name, struct table *table)
{
    int64_t ago_ms = field_number(member, name, -1);
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    if (field_true(member, "self"))
        table_cell(table, TONE_NONE, "-");
    else if (ago_ms < 0)
        table_cell(table, TONE_WARN, "never");
    else if (ago_ms < 10000)
        table_cell(table, TONE_NONE, "%lld.%lld s", (long long)ago_ms / 1000,
                   (long long)ago_ms % 1000 / 100);
    else
        table_cell(table, TONE_NONE, "%s", duration_format((uint64_t)ago_ms, text));
}

static void add_accusers(const json_t *members, const json_t *member, struct table *table)
{
    buf_auto_t text = BUF_INIT;
    const json_t *accusers = field_at(member, "accusers");
    for (size_t i = 0; i < json_array_size(accusers); i++) {
        const char *id = json_string_value(json_array_get(accusers, i));
        buf_printf(&text, "%s%s", i > 0 ? " " : "", name_of(members, id != NULL ? id : "?"));
    }
    table_cell(table, TONE_WARN, "%s", buf_text(&text));
}

static int by_name(const void *left, const void *right)
{
    const json_t *const *a = left;
    const json_t *const *b = right;
    int order = output_compare_names(field_text(*a, "name"), field_text(*b, "name"));
    return order != 0 ? order : strcmp(field_text(*a, "id"), field_text(*b, "id"));
}

static void add_wide(const json_t *member, struct table *table)
{
    buf_auto_t software = BUF_INIT;
    table_cell(table, TONE_NONE, "%lld", (long long)field_number(member, "generation", 0));
    add_ago(member, "lastHeardMsAgo", table);
    add_ago(member, "newestRecordMsAgo", table);
    add_ago(member, "digestEqualMsAgo", table);
    output_plain(&software, field_text(member, "software"));
    table_cell(table, TONE_NONE, "%s", buf_text(&software));
}

static void add_member(const json_t *members, const json_t *member, bool wide, struct table *table)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    int64_t for_ms = field_number(member, "inStateForMs", 0);
    table_cell(table, TONE_BOLD, "%s%s", field_text(member, "name"),
               field_true(member, "self") ? " *" : "");
    table_cell(table, TONE_NONE, "%s", field_text(member, "id"));
    table_cell(table, TONE_NONE, "%s", field_text(member, "address"));
    add_state(member, table);
    table_cell(table, TONE_NONE, "%s", duration_format(for_ms > 0 ? (uint64_t)for_ms : 0, text));
    table_cell(table, TONE_NONE, "%lld", (long long)field_number(member, "incarnation", 0));
    add_path(members, member, table);
    add_rtt(member, table);
    if (field_at(member, "lossPercent") == NULL)
        table_cell(table, TONE_NONE, "-");
    else
        table_cell(table, TONE_NONE, "%lld%%", (long long)field_number(member, "lossPercent", 0));
    add_ago(member, "lastDirectMsAgo", table);
    if (wide)
        add_wide(member, table);
    add_accusers(members, member, table);
}

static void add_columns(struct table *table, bool wide)
{
    static const char *const more[] = {"GENERATION", "HEARD", "RECORD", "AGREED", "SOFTWARE"};
    TABLE_COLUMNS(table, "NAME", "ID", "ADDRESS", "STATE", "FOR", "INCARNATION", "PATH", "RTT",
                  "LOSS", "DIRECT");
    for (size_t i = 0; wide && i < ARRAY_LENGTH(more); i++)
        table_column(table, more[i]);
    table_column(table, "ACCUSERS");
}

static void show_nodes(struct cli *cli, const json_t *members, bool wide)
{
    size_t count = json_array_size(members);
    MEM_AUTO const json_t **order = MEM_NEW_ARRAY(const json_t *, count + 1);
    table_auto_t table = TABLE_INIT;
    add_columns(&table, wide);
    for (size_t i = 0; i < count; i++)
        order[i] = json_array_get(members, i);
    qsort(order, count, sizeof(const json_t *), by_name);
    for (size_t i = 0; i < count; i++)
        add_member(members, order[i], wide, &table);
    table_print(&table, cli, true);
    for (size_t i = 0; i < count; i++)
        if (field_true(order[i], "nameShared"))
            fprintf(cli->io.out, "%sName conflict: %s has the same name as another live node%s\n",
                    output_tone(cli, TONE_WARN), field_text(order[i], "id"),
                    output_tone(cli, TONE_NONE));
}

/* ---- Counters */

/* Prints counters under a heading. Zero counters are omitted unless `zeros` is set. */
static void show_counters(struct cli *cli, const char *heading, json_t *counters, bool zeros)
{
    table_auto_t table = {.indent = "  "};
    TABLE_COLUMNS(&table, "", "");
    JSON_OBJECT_FOREACH (name, value, counters) {
        if (!zeros && json_integer_value(value) == 0)
            continue;
        table_cell(&table, TONE_NONE, "%s", name);
        table_cell(&table, TONE_NONE, "%lld", (long long)json_integer_value(value));
    }
    fprintf(cli->io.out, "\n%s%s%s%s\n", output_tone(cli, TONE_BOLD), heading,
            output_tone(cli, TONE_NONE), table_is_empty(&table) ? ": none" : "");
    table_print(&table, cli, false);
}

static void show_keys(struct cli *cli, const json_t *keys)
{
    buf_auto_t text = BUF_INIT;
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const json_t *key = json_array_get(keys, i);
        buf_printf(&text, "%s%lld%s", i > 0 ? ", " : "", (long long)field_number(key, "id", 0),
                   field_true(key, "primary") ? " (seals)" : "");
    }
    if (text.size_bytes > 0)
        fprintf(cli->io.out, "Keys: %s\n", buf_text(&text));
}

/* Prints the clock offset, once at least one peer has reported its time. */
static void show_clock(struct cli *cli, const json_t *clock)
{
    long long ahead_ms = (long long)field_number(clock, "aheadMs", 0);
    long long peers = (long long)field_number(clock, "peers", 0);
    const json_t *writer = field_at(clock, "lastWriterAhead");
    if (peers > 0)
        fprintf(cli->io.out, "Clock: %lld ms %s the others' (median of %lld)%s\n",
                ahead_ms < 0 ? -ahead_ms : ahead_ms, ahead_ms < 0 ? "behind" : "ahead of", peers,
                field_true(clock, "writesRejected")
                    ? "; writes are rejected here: see `shoal status`"
                    : "");
    if (writer != NULL)
        fprintf(cli->io.out, "Last version from a clock ahead of this one: by %s, %lld ms\n",
                field_text(writer, "node"), (long long)field_number(writer, "aheadMs", 0));
}

static void show(struct cli *cli, const json_t *gossip, bool wide)
{
    FILE *out = cli->io.out;
    buf_auto_t text = BUF_INIT;
    buf_append_text(&text, "Seen by ");
    output_plain(&text, field_text(gossip, "node"));
    buf_append_text(&text, " of cluster ");
    output_plain(&text, field_text(gossip, "clusterId"));
    buf_append_text(&text, "; state digest ");
    output_plain(&text, field_text(gossip, "digest"));
    fprintf(out, "%s\n", buf_text(&text));
    show_keys(cli, field_at(gossip, "keys"));
    show_clock(cli, field_at(gossip, "clock"));
    fprintf(out, "Local health: %lld (0 is healthy)%s\n\n",
            (long long)field_number(gossip, "localHealth", 0),
            field_true(gossip, "failoverPaused")
                ? "; failover is paused: fewer than half of the nodes are reachable"
                : "");
    show_nodes(cli, field_at(gossip, "members"), wide);
    show_counters(cli, "Protocol", field_at(gossip, "protocol"), true);
    show_counters(cli, "Network", field_at(gossip, "net"), false);
    show_counters(cli, "Rejected, by reason", field_at(gossip, "rejected"), false);
}

static int show_once(struct cli *cli, struct client *client, const char *output,
                     struct error *error)
{
    json_auto_t *gossip = NULL;
    int result = 0;
    if (client_get(client, "/shoal/v1/gossip", &gossip, error) < 0)
        return -1;
    if (STRING_IS_ONE_OF(output, "json", "yaml"))
        result = output_document(cli, gossip, output[0] == 'y', error);
    else
        show(cli, gossip, string_equal(output, "wide"));
    return result;
}

/* Separates refreshes, or clears the screen on a terminal. */
static void show_again(struct cli *cli, bool first, const char *output)
{
    bool document = STRING_IS_ONE_OF(output, "json", "yaml");
    if (cli->io.out_terminal && !document)
        fputs("\033[H\033[2J", cli->io.out);
    else if (!first && !document)
        fputc('\n', cli->io.out);
    else if (!first && output[0] == 'y')
        fputs("---\n", cli->io.out);
}

static int run_gossip_status(struct cli *cli, const struct cli_arguments *arguments)
{
    struct error error = ERROR_INIT;
    struct client *client = NULL;
    const char *output = cli_value(arguments, "output");
    bool watch = cli_flag(arguments, "watch", false);
    int result = cli_connect(cli, arguments, &client, &error);
    bool first = true;
    do {
        if (result == 0 && !first)
            client_sleep(client, WATCH_MS);
        if (result == 0 && watch)
            show_again(cli, first, string_or_empty(output));
        if (result == 0)
            result = show_once(cli, client, string_or_empty(output), &error);
        first = false;
    } while (result == 0 && watch && fflush(cli->io.out) == 0);
    return result < 0 ? cli_fail(cli, &error) : CLI_OK;
}

const struct cli_command command_gossip_status = {
    .name = "gossip status",
    .synopsis = "",
    .summary = "Show gossip membership, suspicions and counters",
    .description =
        "For each node, shows its state, its incarnation (the number of refutations), the link\n"
        "to it and, while it is suspect, its accusers. PATH is direct, tcp if UDP is blocked,\n"
        "tcp-relay:NODE if TCP is blocked, relay:NODE if both are, or none. RTT and LOSS describe\n"
        "that path, and DIRECT is the age of the last response that needed no relay. Nodes with\n"
        "the same state have the same digest. Rejected packets are counted by reason.\n"
        "-o wide adds the generation (start time), the last contact, the age of its newest "
        "record,\n"
        "when its digest last matched, and its version.\n"
        "Prometheus can scrape the counters from /metrics.",
    .examples = "shoal gossip status\n"
                "shoal gossip status -w\n"
                "curl --unix-socket /run/shoal/shoal.sock http://shoal/metrics",
    .options = options,
    .remote = true,
    .run = run_gossip_status,
};
