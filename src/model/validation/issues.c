/* Collects, sorts and formats validation errors. Their messages quote user input, so control
 * characters are escaped. */
#include <stdarg.h>

#include "base/memory.h"
#include "src/model/validation/checker.h"

/* Maximum issues stored for one file. */
#define ISSUES_MAX 1000

const char *model_reason_name(enum model_reason reason)
{
    switch (reason) {
    case MODEL_REASON_REQUIRED:
        return "FieldValueRequired";
    case MODEL_REASON_INVALID:
    case MODEL_REASON_UNKNOWN_FIELD:
    case MODEL_REASON_DOCUMENT:
        return "FieldValueInvalid";
    case MODEL_REASON_TYPE_INVALID:
        return "FieldValueTypeInvalid";
    case MODEL_REASON_NOT_SUPPORTED:
        return "FieldValueNotSupported";
    case MODEL_REASON_DUPLICATE:
        return "FieldValueDuplicate";
    case MODEL_REASON_FORBIDDEN:
        return "FieldValueForbidden";
    case MODEL_REASON_TOO_LONG:
        return "FieldValueTooLong";
    case MODEL_REASON_TOO_MANY:
        return "FieldValueTooMany";
    case MODEL_REASON_NOT_FOUND:
        return "FieldValueNotFound";
    }
    return "FieldValueInvalid";
}

/* Returns the size of the UTF-8 character at `text`, or 0 if it is truncated or invalid. */
static size_t character_bytes(const unsigned char *text)
{
    size_t count = text[0] < 0x80 ? 1 : text[0] >= 0xf0 ? 4 : text[0] >= 0xe0 ? 3 : 2;
    for (size_t i = 1; i < count; i++)
        if ((text[i] & 0xc0) != 0x80)
            return 0;
    return count;
}

/* Appends `text` with control characters escaped and partial UTF-8 characters dropped. Messages
 * quote truncated user input, and end up in terminals, HTTP headers and JSON. */
static void append_clean(struct buf *clean, const char *text, bool has_lines)
{
    const unsigned char *at = (const unsigned char *)text;
    while (*at != '\0') {
        size_t count = character_bytes(at);
        if (*at == '\n')
            buf_append_text(clean, has_lines ? "\n" : "\\n");
        else if (*at < 0x20 || *at == 0x7f)
            buf_printf(clean, "\\x%02x", *at);
        else
            buf_append(clean, at, count);
        at += count > 0 ? count : 1;
    }
}

void model_issues_add(struct model_issues *issues, const struct model_issue *issue,
                      const char *path, const char *format, va_list arguments)
{
    if (!issue->warning)
        issues->errors_count++;
    if (issues->count == ISSUES_MAX) {
        issues->dropped_count++;
        return;
    }
    struct buf raw, message = BUF_INIT;
    buf_init(&raw, 4096);
    buf_vprintf(&raw, format, arguments);
    append_clean(&message, buf_text(&raw), issue->has_lines);
    buf_fini(&raw);
    MEM_GROW(issues->items, issues->count, issues->capacity);
    struct model_issue *added = &issues->items[issues->count++];
    *added = *issue;
    added->path = mem_strdup(path);
    added->message = (char *)buf_take(&message, &(size_t){0});
}

void model_issues_fini(struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++) {
        mem_free(issues->items[i].path);
        mem_free(issues->items[i].message);
    }
    mem_free(issues->items);
    *issues = (struct model_issues){.items = NULL};
}

bool model_issues_have_ratcheted(const struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++)
        if (issues->items[i].is_ratcheted)
            return true;
    return false;
}

void model_issues_ratchet(struct model_issues *issues)
{
    for (size_t i = 0; i < issues->count; i++) {
        struct model_issue *issue = &issues->items[i];
        if (issue->is_ratcheted && issue->warning) {
            issue->warning = false;
            issues->errors_count++;
        }
    }
}

void model_issue_format(const struct model_issue *issue, const char *file, struct buf *text)
{
    if (file != NULL) {
        buf_append_text(text, file);
        if (issue->position.line > 0)
            buf_printf(text, ":%u:%u", issue->position.line, issue->position.column);
        buf_append_text(text, issue->warning ? ": warning: " : ": ");
    }
    if (issue->path[0] != '\0') {
        append_clean(text, issue->path, false);
        buf_append_text(text, ": ");
    }
    buf_append_text(text, issue->message);
}

void model_checker_init(struct model_checker *checker, const struct model_documents *documents,
                        const struct model_document *document, size_t document_index,
                        struct model_issues *issues)
{
    *checker = (struct model_checker){.documents = documents,
                                      .document = document,
                                      .document_index = document_index,
                                      .issues = issues,
                                      .issues_first = issues->count};
}

/* Unknown fields are only warnings unless validation is strict. */
static bool is_warning(const struct model_checker *checker, enum model_reason reason)
{
    return reason == MODEL_REASON_UNKNOWN_FIELD && checker->unknown != MODEL_UNKNOWN_REJECTED;
}

bool model_check_is_shown(const struct model_checker *checker, enum model_reason reason)
{
    if (reason == MODEL_REASON_UNKNOWN_FIELD && checker->unknown == MODEL_UNKNOWN_DROPPED)
        return false;
    size_t kept = is_warning(checker, reason) ? checker->warnings_kept : checker->errors_kept;
    return kept < MODEL_ISSUES_PER_DOCUMENT_MAX;
}

static bool is_before(const struct model_issue *a, const struct model_issue *b)
{
    return a->position.line != b->position.line ? a->position.line < b->position.line
                                                : a->position.column < b->position.column;
}

/* Sorts the document's issues by position. Insertion sort is stable, and there are few issues. */
void model_checker_finish(struct model_checker *checker)
{
    struct model_issue *items = checker->issues->items;
    for (size_t i = checker->issues_first + 1; i < checker->issues->count; i++) {
        struct model_issue issue = items[i];
        size_t at = i;
        for (; at > checker->issues_first && is_before(&issue, &items[at - 1]); at--)
            items[at] = items[at - 1];
        items[at] = issue;
    }
}

__attribute__((format(printf, 4, 0))) static void add(struct model_checker *checker,
                                                      const struct model_path *path,
                                                      struct model_issue issue, const char *format,
                                                      va_list arguments)
{
    const bool warning = issue.warning;
    if (!warning)
        checker->errors_count++;
    size_t *kept = warning ? &checker->warnings_kept : &checker->errors_kept;
    if (*kept == MODEL_ISSUES_PER_DOCUMENT_MAX) {
        checker->issues->dropped_count++;
        checker->issues->errors_count += !warning;
        return;
    }
    (*kept)++;
    struct buf text;
    buf_init(&text, 4096);
    model_path_format(path, &text);
    issue.document = checker->document_index;
    if (checker->documents != NULL)
        issue.position = model_documents_locate(checker->documents, checker->document, path);
    model_issues_add(checker->issues, &issue, buf_text(&text), format, arguments);
    buf_fini(&text);
}

void model_check_report(struct model_checker *checker, const struct model_path *path,
                        enum model_reason reason, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (reason != MODEL_REASON_UNKNOWN_FIELD || checker->unknown != MODEL_UNKNOWN_DROPPED)
        add(checker, path,
            (struct model_issue){.reason = reason, .warning = is_warning(checker, reason)}, format,
            arguments);
    va_end(arguments);
}

void model_check_report_lines(struct model_checker *checker, const struct model_path *path,
                              enum model_reason reason, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add(checker, path, (struct model_issue){.reason = reason, .has_lines = true}, format,
        arguments);
    va_end(arguments);
}

void model_check_warn(struct model_checker *checker, const struct model_path *path,
                      const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add(checker, path, (struct model_issue){.reason = MODEL_REASON_NOT_SUPPORTED, .warning = true},
        format, arguments);
    va_end(arguments);
}

void model_check_ratcheted(struct model_checker *checker, const struct model_path *path,
                           enum model_reason reason, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    add(checker, path,
        (struct model_issue){.reason = reason, .warning = true, .is_ratcheted = true}, format,
        arguments);
    va_end(arguments);
}
