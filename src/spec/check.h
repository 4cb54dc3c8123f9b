/* Validates and normalizes a document in one pass over the schema tables. The output is a new tree
 * with only known fields, normalized values and defaults. Problems are added to a list of
 * issues. */
#ifndef SHOAL_SPEC_CHECK_H
#define SHOAL_SPEC_CHECK_H

#include <jansson.h>
#include <stdarg.h>

#include "schema.h"
#include "spec/document.h"
#include "spec/load.h"

struct spec_check_frame;

struct spec_checker {
    const struct spec_documents *documents; /* NULL if positions are unknown. */
    const struct spec_document *document;
    size_t document_index;
    struct spec_issues *issues;
    size_t issues_first; /* Index of this document's first issue. */
    /* Issues stored for this document. The limits are separate so that warnings cannot hide
     * errors. */
    size_t errors_kept, warnings_kept;
    size_t errors_count;  /* In this document. */
    size_t values_count;  /* Limited by MODEL_OBJECT_VALUES_MAX. */
    size_t named_count;   /* Limited by MODEL_NAMED_ITEMS_MAX. */
    size_t process_bytes; /* Limited by POD_PROCESSES_BYTES_MAX. */
    enum spec_kind kind;
    enum spec_unknown unknown;
    const struct spec_check_frame *frame; /* The object being validated, for hints. */
};

/* Starts validating a document. `documents` and `document` may be NULL. */
void spec_checker_init(struct spec_checker *checker, const struct spec_documents *documents,
                       const struct spec_document *document, size_t document_index,
                       struct spec_issues *issues);

/* Finishes the document and sorts its issues by position. */
void spec_checker_finish(struct spec_checker *checker);

void spec_check_report(struct spec_checker *checker, const struct spec_path *path,
                       enum spec_reason reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void spec_check_warn(struct spec_checker *checker, const struct spec_path *path, const char *format,
                     ...) __attribute__((format(printf, 3, 4)));

/* Returns true if an issue with this reason would still be stored, so a suggestion is worth
 * computing. */
bool spec_check_is_shown(const struct spec_checker *checker, enum spec_reason reason);
/* Validates an object that a controller will create from the current one. Its containers count
 * against the same limit. `ret_issues` is always set. */
void spec_check_derived(struct spec_checker *checker, json_t *json, struct spec_issues *ret_issues);
/* Returns true if the current object has no errors so far. Use it to avoid reporting an invalid
 * field as missing too. */
bool spec_check_clean(const struct spec_checker *checker);

/* Returns the unvalidated value of field `name` from the nearest enclosing object whose schema has
 * it, or NULL. */
const json_t *spec_check_given(const struct spec_checker *checker, const char *name);

/* Validates the object `json` and returns a new normalized copy; never NULL. */
json_t *spec_check_object(struct spec_checker *checker, const struct spec_schema_object *schema,
                          json_t *json, const struct spec_path *path);

/* Returns the normalized value of a field, or NULL if it is empty or invalid. */
json_t *spec_check_field(struct spec_checker *checker, const struct spec_schema_field *field,
                         json_t *json, const struct spec_path *path);
/* Like `model_check_field`, but for a scalar. */
json_t *spec_check_scalar(struct spec_checker *checker, const struct spec_schema_field *field,
                          json_t *json, const struct spec_path *path);

/* Returns the path of the pod spec in objects of a kind that has pods. The path is stored in
 * `parts`. */
const struct spec_path *spec_check_pod_path(const struct spec_kind_info *info,
                                            struct spec_path parts[static SPEC_POD_KEYS_MAX + 2]);

/* Reports containers that no node could start (check_process.c). The object's kind must have
 * pods. */
void spec_check_processes(struct spec_checker *checker, const struct spec_object *object);

/* Adds a copy of `issue` with this path and message. */
void spec_issues_add(struct spec_issues *issues, const struct spec_issue *issue, const char *path,
                     const char *format, va_list arguments) __attribute__((format(printf, 4, 0)));

/* Formats a number so that it parses back exactly, such as "0.1" or "12". Returns `text`. */
const char *spec_number_text(const json_t *json, char text[static 40]);

/* Longer strings are truncated in messages. */
#define SPEC_SHOWN_CHARS_MAX 80

#endif
