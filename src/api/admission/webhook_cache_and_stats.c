/* The parsed webhook configurations, and what this node has seen of each webhook. */
#include <inttypes.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/encoding/json_parser.h"
#include "shoal/problems.h"
#include "src/api/admission/webhook_call_order.h"

/* A webhook is a problem after this many failures in a row, because one often fails briefly while
 * its operator is installed. The problem ends with a success, or if no call fails for this long. */
#define FAILURES_MIN     3
#define PROBLEM_LASTS_MS 300000
#define PROBLEM_CHECK_MS 1000
#define PROBLEM          "WebhookFailing"

struct statistics {
    uint64_t counts[WEBHOOK_OUTCOMES_COUNT], duration_ms;
    uint64_t failures_in_a_row;
    boot_ms_t failed_boot_ms;
    char *problem;
};

/* The webhooks of one phase. */
struct list {
    const struct model_kind_info *kind;
    const char *type;
    uint64_t fingerprint; /* Of the versions of the configurations. */
    json_t *items;
    struct statistics *statistics; /* One for each item. */
};

struct webhooks {
    struct list lists[2];
    boot_ms_t check_boot_ms; /* When to update the problem. */
};

struct webhooks *webhooks_new(void)
{
    struct webhooks *webhooks = MEM_NEW(struct webhooks);
    *webhooks = (struct webhooks){
        .lists = {{.kind = &model_kind_mutatingwebhookconfiguration, .type = "admit"},
                  {.kind = &model_kind_validatingwebhookconfiguration, .type = "validating"}},
        .check_boot_ms = BOOT_MS_NEVER};
    return webhooks;
}

static void list_fini(const struct list *list)
{
    for (size_t i = 0; i < json_array_size(list->items); i++)
        mem_free(list->statistics[i].problem);
    mem_free(list->statistics);
    json_decref(list->items);
}

void webhooks_free(struct webhooks *webhooks)
{
    list_fini(&webhooks->lists[0]);
    list_fini(&webhooks->lists[1]);
    mem_free(webhooks);
}

/* ---- Configurations */

static void add_webhooks(json_t *items, const struct store_object *object)
{
    json_auto_t *configuration = model_body_parse(object->body);
    JSON_ARRAY_FOREACH (item, json_object_get(configuration, "webhooks")) {
        json_object_set(item, "configuration", field_at(configuration, "metadata.name"));
        json_array_append(items, item);
    }
}

static struct statistics *statistics_of(const struct list *list, const json_t *webhook)
{
    for (size_t i = 0; i < json_array_size(list->items); i++) {
        const json_t *item = json_array_get(list->items, i);
        if (json_equal(json_object_get(item, "name"), json_object_get(webhook, "name")) &&
            json_equal(json_object_get(item, "configuration"),
                       json_object_get(webhook, "configuration")))
            return &list->statistics[i];
    }
    return NULL;
}

/* Compares versions on every use, so that no change can be missed. */
static struct list *refreshed(struct api *api, enum admission_phase phase)
{
    struct list *list = &api->webhooks->lists[phase == ADMISSION_VALIDATE];
    const uint64_t fingerprint = admission_fingerprint(api, list->kind);
    if (fingerprint == list->fingerprint)
        return list;
    const struct list before = *list;
    list->fingerprint = fingerprint;
    list->items = json_array();
    CORE_OBJECTS_FOREACH (object, api->host.core, MODEL_KEY_PREFIX(list->kind, NULL))
        add_webhooks(list->items, object);
    list->statistics = MEM_NEW_ARRAY(struct statistics, json_array_size(list->items) + 1);
    for (size_t i = 0; i < json_array_size(list->items); i++) {
        struct statistics *earlier = statistics_of(&before, json_array_get(list->items, i));
        if (earlier != NULL) {
            list->statistics[i] = *earlier;
            earlier->problem = NULL;
        }
    }
    list_fini(&before);
    return list;
}

json_t *webhooks_list(struct api *api, enum admission_phase phase)
{
    return refreshed(api, phase)->items;
}

/* ---- Statistics */

void webhooks_record(struct api *api, enum admission_phase phase, const json_t *webhook,
                     enum webhook_outcome outcome, uint64_t duration_ms, const char *problem)
{
    struct statistics *statistics = statistics_of(refreshed(api, phase), webhook);
    if (statistics == NULL)
        return;
    statistics->counts[outcome]++;
    statistics->duration_ms += duration_ms;
    if (outcome != WEBHOOK_FAILED) {
        statistics->failures_in_a_row = 0;
        return;
    }
    statistics->failed_boot_ms = api_now(api).boot_ms;
    /* The message stays the same, because each change is sent to all nodes. */
    if (++statistics->failures_in_a_row == FAILURES_MIN) {
        mem_free(statistics->problem);
        statistics->problem = mem_strdup(problem);
    }
    if (statistics->failures_in_a_row >= FAILURES_MIN &&
        api->webhooks->check_boot_ms == BOOT_MS_NEVER)
        api->webhooks->check_boot_ms = statistics->failed_boot_ms;
}

/* Describes a failing webhook in `message`, preferring one whose failures reject requests. */
static void find_failing(const struct list *list, boot_ms_t now_boot_ms, struct buf *message,
                         enum problem_level *level)
{
    for (size_t i = 0; i < json_array_size(list->items) && *level != PROBLEM_ERROR; i++) {
        const json_t *webhook = json_array_get(list->items, i);
        const struct statistics *statistics = &list->statistics[i];
        if (statistics->failures_in_a_row < FAILURES_MIN ||
            now_boot_ms >= statistics->failed_boot_ms + PROBLEM_LASTS_MS)
            continue;
        if (!string_equal(field_text(webhook, "failurePolicy"), "Ignore"))
            *level = PROBLEM_ERROR;
        buf_clear(message);
        buf_printf(message, "webhook %s of %s/%s fails, so %s: %s", field_text(webhook, "name"),
                   list->kind->singular, field_text(webhook, "configuration"),
                   *level == PROBLEM_ERROR ? "requests are rejected" : "it is skipped",
                   statistics->problem);
    }
}

void webhooks_tick(struct api *api)
{
    const boot_ms_t now_boot_ms = api_now(api).boot_ms;
    buf_auto_t message = BUF_INIT;
    enum problem_level level = PROBLEM_WARNING;
    if (now_boot_ms < api->webhooks->check_boot_ms)
        return;
    find_failing(refreshed(api, ADMISSION_MUTATE), now_boot_ms, &message, &level);
    find_failing(refreshed(api, ADMISSION_VALIDATE), now_boot_ms, &message, &level);
    api->webhooks->check_boot_ms =
        message.size_bytes > 0 ? now_boot_ms + PROBLEM_CHECK_MS : BOOT_MS_NEVER;
    const struct core_problem problem = core_problem_of(PROBLEM, level, buf_text(&message));
    api->host.report(api->host.context,
                     &(struct event){.kind = EVENT_PROBLEM, .problem = &problem});
}

boot_ms_t webhooks_deadline(const struct api *api)
{
    return api->webhooks->check_boot_ms;
}

#define CALLS   "shoal_admission_webhook_calls_total"
#define SECONDS "shoal_admission_webhook_seconds_total"

static void put_series(const char *family, const struct list *list, size_t index, struct buf *out)
{
    buf_printf(out, "%s{type=\"%s\",configuration=", family, list->type);
    metrics_quote(out, field_text(json_array_get(list->items, index), "configuration"));
    buf_append_text(out, ",name=");
    metrics_quote(out, field_text(json_array_get(list->items, index), "name"));
}

void webhooks_put_metrics(struct api *api, struct buf *out)
{
    static const char *const results[WEBHOOK_OUTCOMES_COUNT] = {"allowed", "denied", "failed"};
    const struct list *const lists[] = {refreshed(api, ADMISSION_MUTATE),
                                        refreshed(api, ADMISSION_VALIDATE)};
    buf_append_text(out, "# HELP " CALLS " Calls from this node to each admission webhook, by "
                         "result.\n# TYPE " CALLS " counter\n");
    for (size_t l = 0; l < 2; l++)
        for (size_t i = 0; i < json_array_size(lists[l]->items); i++)
            for (size_t r = 0; r < WEBHOOK_OUTCOMES_COUNT; r++) {
                put_series(CALLS, lists[l], i, out);
                buf_printf(out, ",result=\"%s\"} %" PRIu64 "\n", results[r],
                           lists[l]->statistics[i].counts[r]);
            }
    buf_append_text(out, "# HELP " SECONDS " Time that this node has waited for each admission "
                         "webhook.\n# TYPE " SECONDS " counter\n");
    for (size_t l = 0; l < 2; l++)
        for (size_t i = 0; i < json_array_size(lists[l]->items); i++) {
            const uint64_t duration_ms = lists[l]->statistics[i].duration_ms;
            put_series(SECONDS, lists[l], i, out);
            buf_printf(out, "} %" PRIu64 ".%03" PRIu64 "\n", duration_ms / 1000,
                       duration_ms % 1000);
        }
}
