/* The bodies of requests to receivers (docs/how-to/alerts.md). */
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_writer.h"
#include "src/features/alerts/core/alerts_internal.h"

/* After this time, Alertmanager ends the test alert. */
#define TEST_LIFETIME_MS 300000

/* Slack recommends at most 4,000 characters in a message. The last item may exceed this limit. */
#define SLACK_BYTES_MAX 3000

/* ---- Generic */

static json_t *generic_item(const struct message *message, const struct alert *alert,
                            enum alert_event event)
{
    const struct alert_text *text = &alert->text;
    json_t *item = json_pack("{s:s, s:s, s:s, s:s, s:s, s:s, s:s}", "key", text->key, "status",
                             event == ALERT_END ? "resolved" : "firing", "severity", text->severity,
                             "reason", text->reason, "namespace", text->namespace_name, "summary",
                             text->summary, "hint", text->hint);
    field_set_time(item, "startsAt", alert->started_wall_ms);
    field_set_time(item, "endsAt", event == ALERT_END ? alert->ended_wall_ms : 0);
    return item;
}

static json_t *generic_body(const struct message *message)
{
    return json_pack("{s:s, s:s, s:O}", "cluster", message->cluster_id, "sender",
                     message->node_name, "alerts", message->items);
}

/* ---- Slack's incoming webhooks (api.slack.com/reference/surfaces/formatting) */

/* Appends text that cannot mention a user or channel, disguise a link, or leave its code span. */
static void append_escaped(struct buf *line, const char *text, bool is_code)
{
    for (; *text != '\0'; text++) {
        if (*text == '&')
            buf_append_text(line, "&amp;");
        else if (*text == '<' || *text == '>')
            buf_append_text(line, *text == '<' ? "&lt;" : "&gt;");
        else
            buf_append_byte(line, (uint8_t)(is_code && *text == '`' ? '\'' : *text));
    }
}

static json_t *slack_item(const struct message *message, const struct alert *alert,
                          enum alert_event event)
{
    const struct alert_text *text = &alert->text;
    buf_auto_t line = BUF_INIT;
    buf_printf(&line, "*%s* `",
               event == ALERT_END                        ? "Resolved"
               : string_equal(text->severity, "warning") ? "Warning"
                                                         : "Problem");
    append_escaped(&line, text->key, true);
    buf_append_text(&line, "`");
    if (event != ALERT_END) {
        buf_append_text(&line, "\n`");
        append_escaped(&line, text->summary, true);
        buf_append_text(&line, "`\n");
        append_escaped(&line, text->hint, false);
    }
    return json_string(buf_text(&line));
}

static json_t *slack_body(const struct message *message)
{
    buf_auto_t text = BUF_INIT;
    buf_printf(&text, "Shoal cluster %.8s", message->cluster_id);
    JSON_ARRAY_FOREACH (entry, message->items)
        buf_printf(&text, "\n%s", json_text(entry));
    return json_pack("{s:s}", "text", buf_text(&text));
}

/* ---- Alertmanager's POST /api/v2/alerts. The labels identify an alert, so they never change. */

static json_t *alertmanager_item(const struct message *message, const struct alert *alert,
                                 enum alert_event event)
{
    const struct alert_text *text = &alert->text;
    json_t *item =
        json_pack("{s:{s:s, s:s, s:s, s:s, s:s*}, s:{s:s, s:s}}", "labels", "alertname",
                  text->reason, "key", text->key, "cluster", message->cluster_id, "severity",
                  string_equal(text->severity, "error") ? "critical" : text->severity, "namespace",
                  text->namespace_name[0] != '\0' ? text->namespace_name : NULL, "annotations",
                  "summary", text->summary, "description", text->hint);
    /* An earlier sender's clock may have been ahead, and an end before the start is rejected. */
    wall_ms_t base_wall_ms = message->now_wall_ms > alert->started_wall_ms ? message->now_wall_ms
                                                                           : alert->started_wall_ms;
    field_set_time(item, "startsAt", alert->started_wall_ms);
    field_set_time(item, "endsAt",
                   event == ALERT_END ? alert->ended_wall_ms : base_wall_ms + message->lifetime_ms);
    return item;
}

static json_t *alertmanager_body(const struct message *message)
{
    return json_incref(message->items);
}

static const struct {
    json_t *(*item)(const struct message *message, const struct alert *alert,
                    enum alert_event event);
    json_t *(*body)(const struct message *message);
} formats[] = {
    [ALERTS_GENERIC] = {generic_item, generic_body},
    [ALERTS_SLACK] = {slack_item, slack_body},
    [ALERTS_ALERTMANAGER] = {alertmanager_item, alertmanager_body},
};

bool message_is_full(const struct message *message)
{
    size_t size_bytes = 0;
    for (size_t i = 0; i < json_array_size(message->items) && message->format == ALERTS_SLACK; i++)
        size_bytes += json_string_length(json_array_get(message->items, i));
    return size_bytes >= SLACK_BYTES_MAX;
}

void message_add(struct message *message, const struct alert *alert, enum alert_event event)
{
    if (message->items == NULL)
        message->items = json_array();
    json_array_append_new(message->items, formats[message->format].item(message, alert, event));
}

void message_finish(struct message *message, struct buf *body)
{
    json_auto_t *json = formats[message->format].body(message);
    model_json_write(json, body);
    json_decref(message->items);
    message->items = NULL;
}

void alerts_write_test(const char *cluster_id, const char *node_name, enum alerts_format format,
                       struct instant now, struct buf *body)
{
    struct message message = {.format = format,
                              .cluster_id = cluster_id,
                              .node_name = node_name,
                              .now_wall_ms = now.wall_ms,
                              .lifetime_ms = TEST_LIFETIME_MS};
    struct alert alert = {.started_wall_ms = now.wall_ms};
    alert_text_set(&alert.text, &(struct alerts_problem){.key = "cluster/Test",
                                                         .reason = "Test",
                                                         .severity = "warning",
                                                         .namespace_name = "",
                                                         .summary = "this is a test alert",
                                                         .hint = "No action is needed."});
    message_add(&message, &alert, ALERT_START);
    message_finish(&message, body);
    alert_text_fini(&alert.text);
}
