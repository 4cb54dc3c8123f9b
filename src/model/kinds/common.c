#include "src/model/kinds/common.h"

#include <string.h>

#include "base/address.h"
#include "base/array.h"
#include "base/json/list.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "model/decode/endpoints.h"
#include "model/decode/workload.h"
#include "model/units/cron.h"
#include "model/units/timestamp.h"
#include "src/model/validation/formats.h"

/* ---- Columns */

void model_column_fill(const struct model_column *column, const json_t *object,
                       wall_ms_t now_wall_ms, struct model_cell *cell)
{
    buf_clear(&cell->text);
    cell->tone = TONE_NONE;
    cell->now_wall_ms = now_wall_ms;
    if (column->fill != NULL) {
        column->fill(object, cell);
    } else {
        const json_t *value = field_at(object, column->path);
        if (json_is_integer(value))
            buf_printf(&cell->text, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        else if (json_is_boolean(value))
            buf_append_text(&cell->text, json_is_true(value) ? "true" : "false");
        else if (json_is_string(value))
            buf_append_text(&cell->text, json_text(value));
        else if (strstr(column->type, "integer") != NULL)
            buf_append_text(&cell->text, "0");
        else if (string_equal(column->type, "boolean"))
            buf_append_text(&cell->text, "false");
    }
    if (cell->text.size_bytes == 0)
        buf_append_text(&cell->text, "<none>");
}

void model_cell_age(const json_t *object, struct model_cell *cell)
{
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    buf_append_text(&cell->text,
                    timestamp_format_age(field_text(object, "metadata.creationTimestamp"),
                                         cell->now_wall_ms, text));
}

void model_cell_unset(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, "<unset>");
}

void model_cell_duration(const json_t *object, struct model_cell *cell)
{
    const char *start = field_text(object, "status.startTime");
    const char *end = field_text(object, "status.completionTime");
    uint64_t start_ms = 0, end_ms = cell->now_wall_ms;
    char text[TIMESTAMP_TEXT_BYTES_MAX];
    if (start[0] == '\0' || !timestamp_parse(start, &start_ms) ||
        (end[0] != '\0' && !timestamp_parse(end, &end_ms)))
        return;
    buf_append_text(&cell->text, duration_format(end_ms > start_ms ? end_ms - start_ms : 0, text));
}

void model_cell_ready(const json_t *object, struct model_cell *cell)
{
    int64_t desired = field_number(object, "spec.replicas", 1);
    int64_t ready = field_number(object, "status.readyReplicas", 0);
    buf_printf(&cell->text, "%lld/%lld", (long long)ready, (long long)desired);
    cell->tone = ready >= desired ? TONE_GOOD : TONE_WARN;
}

void model_cell_containers(const json_t *object, struct model_cell *cell)
{
    json_list_join(field_at(object, "spec.template.spec.containers"), "name", ",", &cell->text);
}

void model_cell_images(const json_t *object, struct model_cell *cell)
{
    json_list_join(field_at(object, "spec.template.spec.containers"), "image", ",", &cell->text);
}

void model_cell_pairs(json_t *pairs, struct model_cell *cell)
{
    JSON_OBJECT_FOREACH (key, value, pairs) {
        const char *text = json_string_value(value);
        buf_printf(&cell->text, "%s%s=%s", cell->text.size_bytes > 0 ? "," : "", key,
                   string_or_empty(text));
    }
}

void model_cell_selector(const json_t *object, struct model_cell *cell)
{
    model_cell_pairs(field_selector(object), cell);
}

/* ---- Checks */

/* Appends the first label that the selector requires but `labels` lacks. Appends nothing if the
 * mismatch is only in matchExpressions. */
static void describe_mismatch(const struct kube_label_selector *selector,
                              const struct model_pairs *labels, struct buf *text)
{
    for (size_t i = 0; i < selector->match_labels.count; i++) {
        const struct model_pair *wanted = &selector->match_labels.items[i];
        const char *value = model_pairs_get(labels, wanted->key);
        if (value == NULL || !string_equal(value, wanted->value)) {
            buf_printf(text, ", which requires %s: %s", wanted->key, wanted->value);
            return;
        }
    }
}

void model_check_selection(struct model_checker *checker, const json_t *object,
                           const struct model_path *path)
{
    const json_t *template = json_object_get(object, "template");
    KUBE_LOCAL_TREE(label_selector, selector, json_object_get(object, "selector"));
    KUBE_LOCAL_TREE(object_meta, metadata, json_object_get(template, "metadata"));
    if (selector->invalid_field == NULL && metadata->invalid_field == NULL &&
        !model_selector_matches(selector, &metadata->labels)) {
        struct buf detail;
        buf_init(&detail, 1024);
        describe_mismatch(selector, &metadata->labels, &detail);
        const struct model_path *meta =
            MODEL_PATH_KEY(MODEL_PATH_KEY(path, "template"), "metadata");
        model_check_report(checker, MODEL_PATH_KEY(meta, "labels"), MODEL_REASON_INVALID,
                           "do not match spec.selector%s", buf_text(&detail));
        buf_fini(&detail);
    }
}

void model_check_long_running(struct model_checker *checker, const json_t *object,
                              const struct model_path *path, const char *kind)
{
    const json_t *template = json_object_get(object, "template");
    const json_t *pod_spec = json_object_get(template, "spec");
    const struct model_path *pod = MODEL_PATH_KEY(MODEL_PATH_KEY(path, "template"), "spec");
    const char *restart = model_json_text(pod_spec, "restartPolicy");
    if (json_object_get(object, "selector") != NULL && template != NULL &&
        model_check_has_no_errors(checker))
        model_check_selection(checker, object, path);
    if (restart != NULL && !string_equal(restart, "Always"))
        model_check_report(checker, MODEL_PATH_KEY(pod, "restartPolicy"),
                           MODEL_REASON_NOT_SUPPORTED, "must be Always in a %s", kind);
    if (json_object_get(pod_spec, "activeDeadlineSeconds") != NULL)
        model_check_report(checker, MODEL_PATH_KEY(pod, "activeDeadlineSeconds"),
                           MODEL_REASON_FORBIDDEN, "is not allowed in a %s", kind);
}

void model_check_unchanged(struct model_checker *checker, const json_t *before, const json_t *after,
                           const char *field, const char *why)
{
    json_t *was = json_object_get(json_object_get(before, "spec"), field);
    json_t *is = json_object_get(json_object_get(after, "spec"), field);
    if (was != is && !json_equal(was, is))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_KEY(MODEL_PATH_ROOT, "spec"), field),
                           MODEL_REASON_INVALID, "field is immutable; %s", why);
}

/* Returns true if the address means something else on each host. Covers what Kubernetes rejects
 * (ValidateEndpointIP). */
static bool is_host_local(const struct address *address)
{
    static const uint8_t zeros[15];
    const uint8_t *ip = address->ip;
    if (!address_is_ipv4(address))
        return (ARRAY_EQUAL(zeros, ip) && ip[15] <= 1) || ip[0] == 0xff ||
               (ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80);
    return ip[12] == 0 || ip[12] == 127 || ip[12] >= 224 || (ip[12] == 169 && ip[13] == 254);
}

void model_check_endpoint_address(struct model_checker *checker, const char *text, bool is_used,
                                  const struct model_path *path)
{
    struct address address;
    struct error ignored = ERROR_INIT;
    if (!model_format_fits(MODEL_FORMAT_IP, text) || address_parse(text, 0, &address, &ignored) < 0)
        model_check_report(checker, path, MODEL_REASON_INVALID, "invalid value '%.*s': must be %s",
                           MODEL_SHOWN_CHARS_MAX, text, model_format_expected(MODEL_FORMAT_IP));
    else if (is_host_local(&address))
        model_check_report(checker, path, MODEL_REASON_INVALID,
                           "'%s' is not reachable from all nodes", text);
    else if (is_used && model_endpoint_problem(&address) != NULL)
        model_check_dubious(checker, path, MODEL_REASON_INVALID, "'%s' %s", text,
                            model_endpoint_problem(&address));
}

void model_check_schedule(struct model_checker *checker, json_t *object,
                          const struct model_path *path)
{
    const char *text = model_json_text(object, "schedule");
    const char *zone = model_json_text(object, "timeZone");
    struct model_schedule schedule;
    struct error error = ERROR_INIT;
    if (text != NULL && model_schedule_parse(text, &schedule, &error) < 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "schedule"), MODEL_REASON_INVALID, "%s",
                           error.message);
    if (zone != NULL && model_schedule_set_zone(&schedule, zone, &error) < 0)
        model_check_report(checker, MODEL_PATH_KEY(path, "timeZone"), MODEL_REASON_INVALID, "%s",
                           error.message);
}

void model_check_data_size(struct model_checker *checker, size_t size_bytes,
                           const struct model_path *path)
{
    if (size_bytes > MODEL_DATA_BYTES_MAX)
        model_check_report(checker, MODEL_PATH_KEY(path, "data"), MODEL_REASON_TOO_LONG,
                           "Too long: may not be more than %zu bytes", MODEL_DATA_BYTES_MAX);
}

/* ---- Updates */

void model_check_fixed(struct model_checker *checker, const json_t *before, const json_t *after,
                       const char *field, enum model_reason reason, const char *why)
{
    const json_t *was = field_at(before, field), *is = field_at(after, field);
    if (was != is && !json_equal(was, is))
        model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, field), reason,
                           "field is immutable; %s", why);
}

void model_check_immutable(struct model_checker *checker, const json_t *before, const json_t *after,
                           const char *const *fields, size_t count, const char *kind)
{
    if (!json_is_true(json_object_get(before, "immutable")))
        return;
    for (size_t i = 0; i < count; i++) {
        const json_t *was = json_object_get(before, fields[i]);
        const json_t *is = json_object_get(after, fields[i]);
        if (was != is && !json_equal(was, is))
            model_check_report(checker, MODEL_PATH_KEY(MODEL_PATH_ROOT, fields[i]),
                               MODEL_REASON_FORBIDDEN,
                               "the %s is immutable; create a new one with another name", kind);
    }
}

void model_cell_attributes_class(const json_t *object, struct model_cell *cell)
{
    buf_append_text(&cell->text, field_text(object, "spec.volumeAttributesClassName"));
    if (cell->text.size_bytes == 0)
        model_cell_unset(object, cell);
}

#define SMALL_VERSION_BYTES_MAX 4096

bool model_keeps_small(struct bytes body, struct memo *memo)
{
    return body.size_bytes <= SMALL_VERSION_BYTES_MAX;
}
