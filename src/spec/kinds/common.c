#include "common.h"

#include <string.h>

#include "../decode.h"
#include "base/address.h"
#include "base/jsontext.h"
#include "spec/schedule.h"
#include "spec/service.h"
#include "spec/when.h"

/* ---- fields */

static const struct spec_schema_field reference[] = {
    {.name = "kind", .type = SPEC_TYPE_STRING},
    {.name = "namespace", .type = SPEC_TYPE_STRING},
    {.name = "name", .type = SPEC_TYPE_STRING, .format = SPEC_FORMAT_SUBDOMAIN},
    {.name = "uid", .type = SPEC_TYPE_STRING},
    {.name = "apiVersion", .type = SPEC_TYPE_STRING},
    {.name = "resourceVersion", .type = SPEC_TYPE_STRING},
    {.name = "fieldPath", .type = SPEC_TYPE_STRING},
};

const struct spec_schema_object spec_schema_object_reference = {"ObjectReference", reference,
                                                                SPEC_COUNT(reference), NULL};

/* ---- columns */

void spec_column_fill(const struct spec_column *column, const json_t *object, wall_ms_t now_wall_ms,
                      struct spec_cell *cell)
{
    buf_clear(&cell->text);
    cell->tone = TONE_NONE;
    if (column->fill != NULL) {
        column->fill(object, now_wall_ms, cell);
    } else {
        const json_t *value = field_at(object, column->path);
        if (json_is_integer(value))
            buf_printf(&cell->text, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        else if (json_is_boolean(value))
            buf_append_text(&cell->text, json_is_true(value) ? "true" : "false");
        else if (json_is_string(value))
            buf_append_text(&cell->text, json_text(value));
        else if (strcmp(column->type, "integer") == 0)
            buf_append_text(&cell->text, "0");
        else if (strcmp(column->type, "boolean") == 0)
            buf_append_text(&cell->text, "false");
    }
    if (cell->text.size_bytes == 0)
        buf_append_text(&cell->text, "<none>");
}

void spec_cell_age(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    char text[WHEN_TEXT_BYTES_MAX];
    buf_append_text(&cell->text, when_format_age(field_text(object, "metadata.creationTimestamp"),
                                                 now_wall_ms, text));
}

void spec_cell_duration(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    const char *start = field_text(object, "status.startTime");
    const char *end = field_text(object, "status.completionTime");
    uint64_t start_ms = 0, end_ms = now_wall_ms;
    char text[WHEN_TEXT_BYTES_MAX];
    if (start[0] == '\0' || !when_parse(start, &start_ms) ||
        (end[0] != '\0' && !when_parse(end, &end_ms)))
        return;
    buf_append_text(&cell->text,
                    when_format_duration(end_ms > start_ms ? end_ms - start_ms : 0, text));
}

static void join(const json_t *object, const char *key, struct spec_cell *cell)
{
    const json_t *list = field_at(object, "spec.template.spec.containers");
    for (size_t i = 0; i < json_array_size(list); i++)
        buf_printf(&cell->text, "%s%s", i > 0 ? "," : "", field_text(json_array_get(list, i), key));
}

void spec_cell_containers(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    join(object, "name", cell);
}

void spec_cell_images(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    join(object, "image", cell);
}

void spec_cell_pairs(json_t *pairs, struct spec_cell *cell)
{
    const char *key = NULL;
    json_t *value = NULL;
    json_object_foreach(pairs, key, value)
    {
        const char *text = json_string_value(value);
        buf_printf(&cell->text, "%s%s=%s", cell->text.size_bytes > 0 ? "," : "", key,
                   text != NULL ? text : "");
    }
}

void spec_cell_selector(const json_t *object, wall_ms_t now_wall_ms, struct spec_cell *cell)
{
    (void)now_wall_ms;
    spec_cell_pairs(field_selector(object), cell);
}

/* ---- checks */

/* Appends the first label that the selector requires but `labels` lacks. Appends nothing if only an
 * expression fails. */
static void describe_mismatch(const struct spec_selector *selector, const struct spec_pairs *labels,
                              struct buf *text)
{
    for (size_t i = 0; i < selector->match_labels.count; i++) {
        const struct spec_pair *wanted = &selector->match_labels.items[i];
        const char *value = spec_pairs_get(labels, wanted->key);
        if (value == NULL || strcmp(value, wanted->value) != 0) {
            buf_printf(text, ", which requires %s: %s", wanted->key, wanted->value);
            return;
        }
    }
}

void spec_check_selection(struct spec_checker *checker, const json_t *object,
                          const struct spec_path *path)
{
    const json_t *template = json_object_get(object, "template");
    struct spec_decoder decoder = {.wrong = ""};
    struct spec_selector selector = spec_decode_selector(&decoder, object, "selector");
    struct spec_pairs labels =
        spec_decode_pairs(&decoder, json_object_get(template, "metadata"), "labels");
    if (decoder.wrong[0] == '\0' && !spec_selector_matches(&selector, &labels)) {
        struct buf detail;
        buf_init(&detail, 1024);
        describe_mismatch(&selector, &labels, &detail);
        const struct spec_path *meta = SPEC_PATH_KEY(SPEC_PATH_KEY(path, "template"), "metadata");
        spec_check_report(checker, SPEC_PATH_KEY(meta, "labels"), SPEC_REASON_INVALID,
                          "do not match spec.selector%s", buf_text(&detail));
        buf_fini(&detail);
    }
    spec_arena_free(decoder.arena.chunks);
}

void spec_check_unchanged(struct spec_checker *checker, const json_t *before, const json_t *after,
                          const char *field, const char *why)
{
    json_t *was = json_object_get(json_object_get(before, "spec"), field);
    json_t *is = json_object_get(json_object_get(after, "spec"), field);
    if (was != is && !json_equal(was, is))
        spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_KEY(SPEC_PATH_ROOT, "spec"), field),
                          SPEC_REASON_INVALID, "field is immutable; %s", why);
}

/* Returns why `address` cannot be an endpoint, or NULL. As in Kubernetes (ValidateEndpointIP),
 * host-local addresses are rejected because they differ on each node. A cluster IP would have to be
 * translated twice. */
static const char *problem_of(const struct address *address)
{
    const uint8_t *ip = address->ip + 12;
    uint32_t number = (uint32_t)ip[0] << 24 | (uint32_t)ip[1] << 16 | (uint32_t)ip[2] << 8 | ip[3];
    if (!address_is_ipv4(address))
        return "must be an IPv4 address; Services do not support IPv6";
    if (number >> (32 - SPEC_SERVICE_PREFIX_BITS) ==
        SPEC_SERVICE_NETWORK >> (32 - SPEC_SERVICE_PREFIX_BITS))
        return "is a cluster IP; use the address of one of the Service's endpoints";
    if (ip[0] == 0 || ip[0] == 127 || ip[0] >= 224 || (ip[0] == 169 && ip[1] == 254))
        return "is not reachable from all nodes";
    return NULL;
}

void spec_check_endpoint_address(struct spec_checker *checker, const json_t *address,
                                 const struct spec_path *path)
{
    const char *text = json_string_value(address);
    struct address parsed;
    struct error ignored = ERROR_INIT;
    if (text == NULL || address_parse(text, 0, &parsed, &ignored) < 0 || parsed.port != 0)
        return; /* Schema validation has already reported it. */
    const char *problem = problem_of(&parsed);
    if (problem != NULL)
        spec_check_report(checker, path, SPEC_REASON_INVALID, "'%.*s' %s", SPEC_SHOWN_CHARS_MAX,
                          text, problem);
}

const char *const spec_concurrency_policies[] = {"Allow", "Forbid", "Replace", NULL};

void spec_check_schedule(struct spec_checker *checker, json_t *object, const struct spec_path *path)
{
    const char *text = spec_json_text(object, "schedule");
    const char *zone = spec_json_text(object, "timeZone");
    struct spec_schedule schedule;
    struct error error = ERROR_INIT;
    if (text != NULL && spec_schedule_parse(text, &schedule, &error) < 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "schedule"), SPEC_REASON_INVALID, "%s",
                          error.message);
    if (zone != NULL && spec_schedule_set_zone(&schedule, zone, &error) < 0)
        spec_check_report(checker, SPEC_PATH_KEY(path, "timeZone"), SPEC_REASON_INVALID, "%s",
                          error.message);
}

void spec_check_data_size(struct spec_checker *checker, size_t size_bytes,
                          const struct spec_path *path)
{
    if (size_bytes > SPEC_DATA_BYTES_MAX)
        spec_check_report(checker, SPEC_PATH_KEY(path, "data"), SPEC_REASON_TOO_LONG,
                          "Too long: may not be more than %zu bytes", SPEC_DATA_BYTES_MAX);
}

/* ---- updates */

void spec_check_immutable(struct spec_checker *checker, const json_t *before, const json_t *after,
                          const char *const *fields, size_t count, const char *kind)
{
    if (!json_is_true(json_object_get(before, "immutable")))
        return;
    for (size_t i = 0; i < count; i++) {
        const json_t *was = json_object_get(before, fields[i]);
        const json_t *is = json_object_get(after, fields[i]);
        if (was != is && !json_equal(was, is))
            spec_check_report(checker, SPEC_PATH_KEY(SPEC_PATH_ROOT, fields[i]),
                              SPEC_REASON_FORBIDDEN,
                              "the %s is immutable; create a new one with another name", kind);
    }
}
