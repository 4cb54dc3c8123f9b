#include "tests/sim/src/workloads/informer.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/memory.h"
#include "base/text.h"
#include "model/encoding/json_field.h"
#include "model/kind.h"

#define PAGE_ITEMS_MAX 8
#define TIMEOUT_S_MAX  5
/* The mean number of polls between two pages. */
#define PAGE_POLLS 8

static uint64_t revision_of(const json_t *object)
{
    return strtoull(field_text(object, "metadata.resourceVersion"), NULL, 10);
}

static void disconnect(struct informer *informer)
{
    sim_http_reset(&informer->http);
    informer->is_sent = false;
}

void informer_reset(struct informer *informer)
{
    disconnect(informer);
    json_decref(informer->objects);
    json_decref(informer->pages);
    json_decref(informer->unreported);
    informer->objects = informer->pages = informer->unreported = NULL;
    buf_fini(&informer->continue_token);
}

void informer_move(struct informer *informer, struct sim_node *node)
{
    disconnect(informer);
    informer->node = node;
}

bool informer_is_watching(const struct informer *informer)
{
    return informer->objects != NULL && sim_http_is_busy(&informer->http) &&
           informer->http.response.status == 200;
}

/* ---- Responses */

/* Qualifies the name unless the object is in the namespace `default`, or in none. */
static const char *name_of(const json_t *object, char text[static MODEL_KEY_TEXT_BYTES_MAX])
{
    const char *namespace_name = field_text(object, "metadata.namespace");
    if (field_at(object, "metadata.name") == NULL) /* Some checks write to the core directly. */
        return field_text(object, "metadata.uid");
    if (STRING_IS_ONE_OF(namespace_name, "", "default"))
        return field_text(object, "metadata.name");
    snprintf(text, MODEL_KEY_TEXT_BYTES_MAX, "%s/%s", namespace_name,
             field_text(object, "metadata.name"));
    return text;
}

static void index_items(const json_t *list, json_t *objects)
{
    const json_t *items = json_object_get(list, "items");
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *item = json_array_get(items, i);
        char text[MODEL_KEY_TEXT_BYTES_MAX];
        json_object_set(objects, name_of(item, text), item);
    }
}

static void take_page(struct informer *informer)
{
    json_t *list = informer->http.response.status == 200 ? sim_http_json(&informer->http) : NULL;
    if (list == NULL) {
        informer_reset(informer);
        return;
    }
    if (informer->pages == NULL)
        informer->pages = json_object();
    if (informer->on_page != NULL)
        informer->on_page(informer, list);
    index_items(list, informer->pages);
    informer->revision = revision_of(list);
    buf_clear(&informer->continue_token);
    buf_append_text(&informer->continue_token, field_text(list, "metadata.continue"));
    if (informer->continue_token.size_bytes == 0) {
        informer->objects = informer->pages;
        informer->pages = NULL;
        informer->unreported = json_copy(informer->objects);
        sim_trace(informer->sim, "%s lists %zu objects at %" PRIu64, informer->name,
                  json_object_size(informer->objects), informer->revision);
    }
    json_decref(list);
}

static void take_change(struct informer *informer, const char *type, json_t *object)
{
    char text[MODEL_KEY_TEXT_BYTES_MAX];
    const char *name = name_of(object, text);
    const bool follows_list = json_object_del(informer->unreported, name) == 0;
    if (informer->on_event != NULL)
        informer->on_event(
            informer, &(struct informer_event){.type = type,
                                               .name = name,
                                               .before = json_object_get(informer->objects, name),
                                               .object = object,
                                               .follows_list = follows_list});
    if (string_equal(type, "DELETED"))
        json_object_del(informer->objects, name);
    else
        json_object_set(informer->objects, name, object);
}

static void take_event(struct informer *informer, const json_t *event)
{
    const char *type = field_text(event, "type");
    json_t *object = json_object_get(event, "object");
    sim_trace(informer->sim, "%s gets %s %s at %" PRIu64, informer->name, type,
              field_text(object, "metadata.name"), revision_of(object));
    if (field_number(object, "code", 0) == 410) {
        informer_reset(informer);
    } else if (revision_of(object) == 0) {
        sim_break(informer->sim, "invariant 80: %s gets an event without a version: %s %s",
                  informer->name, type, field_text(object, "message"));
    } else {
        const bool is_shared = informer->revision == revision_of(object);
        informer->revision = revision_of(object);
        if (string_equal(type, "BOOKMARK"))
            return;
        take_change(informer, type, object);
        /* A version that two events share is the hardest to resume from, and too rare for random
         * disconnections to meet. */
        if (is_shared && informer->prng != NULL)
            disconnect(informer);
    }
}

static void take_events(struct informer *informer)
{
    struct buf *body = &informer->http.response.body;
    const char *end = NULL;
    while (informer->http.response.status == 200 && (end = strchr(buf_text(body), '\n')) != NULL) {
        const size_t line_bytes = (size_t)(end - buf_text(body));
        json_t *event = json_loadb(buf_text(body), line_bytes, 0, NULL);
        buf_consume(body, line_bytes + 1);
        take_event(informer, event);
        json_decref(event);
    }
}

/* ---- Requests */

static void format_query(struct informer *informer, struct buf *target)
{
    struct prng *prng = informer->prng;
    if (informer->objects != NULL) {
        buf_printf(target, "&watch=true&resourceVersion=%" PRIu64, informer->revision);
        if (prng != NULL && prng_below(prng, 2) == 0)
            buf_printf(target, "&allowWatchBookmarks=true&timeoutSeconds=%" PRIu64,
                       prng_between(prng, 1, TIMEOUT_S_MAX));
    } else if (informer->pages != NULL || (prng != NULL && prng_below(prng, 3) == 0)) {
        buf_printf(target, "&limit=%" PRIu64 "&continue=%s", prng_between(prng, 1, PAGE_ITEMS_MAX),
                   buf_text(&informer->continue_token));
    }
}

static void send_request(struct informer *informer)
{
    struct buf target = BUF_INIT;
    char user_agent[32];
    if (informer->objects == NULL && informer->pages == NULL) {
        informer->source = informer->node;
        informer->lists_count++;
    }
    /* A node trusts the version of an event that it has sent to the same user agent, even if the
     * client has since listed elsewhere (docs/adr/0180). */
    TEXT_FORMAT(user_agent, "%s/%u", informer->name, informer->lists_count);
    buf_printf(&target, "%s?labelSelector=%s", informer->path, informer->selector);
    format_query(informer, &target);
    sim_trace(informer->sim, "%s requests %s from m%u", informer->name, buf_text(&target),
              informer->node->index);
    sim_http_send(informer->sim, &informer->http, informer->node,
                  &(struct sim_http_request){
                      .method = "GET", .target = buf_text(&target), .user_agent = user_agent});
    informer->is_sent = true;
    buf_fini(&target);
}

void informer_poll(struct informer *informer)
{
    if (informer->objects != NULL)
        take_events(informer);
    if (sim_http_is_busy(&informer->http))
        return;
    if (informer->is_sent && informer->objects == NULL)
        take_page(informer);
    else if (informer->http.response.status == 410)
        informer_reset(informer);
    if (informer->node->core != NULL &&
        (informer->pages == NULL || prng_below(informer->prng, PAGE_POLLS) == 0))
        send_request(informer);
    else
        disconnect(informer);
}

/* ---- Comparing the copy with a list */

/* Appends `text` without the number in "in 25 s" and the like. */
static void append_without_countdowns(const char *text, struct buf *out)
{
    while (*text != '\0') {
        const size_t digits = strspn(text, "0123456789");
        const char *after = text + digits;
        const bool is_countdown =
            digits > 0 && string_has_prefix(after, " s") && !islower(after[2]);
        buf_append(out, text, is_countdown ? 0 : digits > 0 ? digits : 1);
        text += digits > 0 ? digits : 1;
    }
}

/* Returns the object's text without what a watch does not promise (docs/reference/consistency.md),
 * and without its type, which the items of a list lack. Returns "" for NULL. */
static json_t *comparable_text(const json_t *object)
{
    json_auto_t *copy = json_deep_copy(object);
    buf_auto_t text = BUF_INIT;
    json_object_del(copy, "apiVersion");
    json_object_del(copy, "kind");
    json_object_del(json_object_get(copy, "metadata"), "resourceVersion");
    const bool is_node = json_object_del(field_at(copy, "status.shoal"), "forMs") == 0;
    JSON_ARRAY_FOREACH (condition, is_node ? field_at(copy, "status.conditions") : NULL) {
        json_object_del(condition, "lastHeartbeatTime");
        json_object_del(condition, "lastTransitionTime");
    }
    MEM_AUTO char *dump = json_dumps(copy, JSON_COMPACT | JSON_SORT_KEYS);
    append_without_countdowns(string_or_empty(dump), &text);
    return json_string(buf_text(&text));
}

json_t *informer_compare(const struct informer *informer, const json_t *list)
{
    json_auto_t *listed = json_object();
    json_t *differences = json_object();
    index_items(list, listed);
    json_auto_t *both = json_copy(listed);
    json_object_update(both, informer->objects);
    JSON_OBJECT_FOREACH (name, object, both) {
        json_auto_t *own = comparable_text(json_object_get(informer->objects, name));
        json_auto_t *other = comparable_text(json_object_get(listed, name));
        if (!json_equal(own, other))
            json_object_set_new(differences, name, json_pack("[O, O]", own, other));
    }
    return differences;
}

const char *informer_describe(const json_t *difference, char text[static SIM_REASON_BYTES])
{
    const char *own = json_text(json_array_get(difference, 0));
    const char *other = json_text(json_array_get(difference, 1));
    size_t at = 0;
    while (own[at] == other[at])
        at++;
    at = at > 30 ? at - 30 : 0;
    snprintf(text, SIM_REASON_BYTES, "is watched as `%.80s`, but listed as `%.80s`", own + at,
             other + at);
    return text;
}
