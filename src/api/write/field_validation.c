#include "src/api/write/field_validation.h"

#include <string.h>

#include "base/array.h"
#include "base/json_foreach.h"
#include "base/json_text.h"
#include "base/text.h"
#include "src/api/write/write.h"

static const char *const directives[] = {
    [MODEL_UNKNOWN_REJECTED] = "Strict",
    [MODEL_UNKNOWN_WARNED] = "Warn",
    [MODEL_UNKNOWN_DROPPED] = "Ignore",
};

static bool find_directive(const struct api_request *request, enum model_unknown *ret_directive)
{
    const char *given = request_query(request, "fieldValidation");
    *ret_directive = MODEL_UNKNOWN_WARNED;
    for (size_t i = 0; given != NULL && i < ARRAY_LENGTH(directives); i++)
        if (string_equal(given, directives[i])) {
            *ret_directive = (enum model_unknown)i;
            return true;
        }
    return given == NULL || given[0] == '\0';
}

bool field_validation_parse(const struct write *write, enum model_unknown *ret_unknown)
{
    struct api_request *request = write->request;
    if (!find_directive(request, ret_unknown)) {
        respond_failure(request, 422, "Invalid", NULL,
                        "fieldValidation must be Strict, Warn or Ignore, not \"%.40s\"",
                        request_query(request, "fieldValidation"));
        return false;
    }
    /* As in Kubernetes, a manager cannot apply, and so own, a field that does not exist. */
    if (write_is_apply(request))
        *ret_unknown = MODEL_UNKNOWN_REJECTED;
    if (write->has_checked_fields)
        *ret_unknown = MODEL_UNKNOWN_DROPPED;
    return true;
}

/* The problems that fail a request. */
struct findings {
    struct buf list, hints;
    json_t *causes;
};

/* Reports one field. Clients depend on the exact wording `unknown field "spec.replicass"`, so a
 * hint such as "did you mean replicas?" follows the whole list. */
static void report(struct api_request *request, bool fails, const char *problem, const char *path,
                   const char *message, struct findings *findings)
{
    buf_auto_t text = BUF_INIT;
    const char *hint = strstr(message, "; ");
    buf_printf(&text, "%s field \"%s\"", problem, path);
    if (fails) {
        buf_printf(&findings->list, "%s%s", findings->list.size_bytes > 0 ? ", " : "",
                   buf_text(&text));
        json_array_append_new(findings->causes,
                              json_pack("{s:s, s:s, s:s}", "reason", "FieldValueInvalid", "message",
                                        message, "field", path));
    } else {
        respond_warning(request, buf_text(&text));
    }
    if (fails && hint != NULL)
        buf_append_text(&findings->hints, hint);
}

bool field_validation_allows(const struct write *write, const struct model_issues *issues)
{
    struct api_request *request = write->request;
    struct findings findings = {.causes = json_array()};
    enum model_unknown directive;
    (void)find_directive(request, &directive);
    for (size_t i = 0; i < issues->count; i++)
        if (issues->items[i].reason == MODEL_REASON_UNKNOWN_FIELD)
            report(request, !issues->items[i].warning, "unknown", issues->items[i].path,
                   issues->items[i].message, &findings);
    JSON_ARRAY_FOREACH (duplicate, request->duplicates)
        if (directive != MODEL_UNKNOWN_DROPPED && !write->has_checked_fields)
            report(request, directive == MODEL_UNKNOWN_REJECTED, "duplicate", json_text(duplicate),
                   "duplicate field", &findings);
    bool allowed = findings.list.size_bytes == 0;
    /* Kubernetes reports the fields of a patch as an invalid object. */
    bool is_patch = request->method == HTTP1_PATCH && !write_is_apply(request);
    if (!allowed)
        respond_failure(request, is_patch ? 422 : 400, is_patch ? "Invalid" : "BadRequest",
                        json_incref(findings.causes), "strict decoding error: %s%s",
                        buf_text(&findings.list), buf_text(&findings.hints));
    json_decref(findings.causes);
    buf_fini(&findings.list);
    buf_fini(&findings.hints);
    return allowed;
}
