/* Validates and normalizes a document in one pass over the schema tables. The output is a new tree
 * with only known fields, normalized values and defaults. Problems are added to a list of
 * issues. */
#ifndef SHOAL_MODEL_VALIDATION_CHECKER_H
#define SHOAL_MODEL_VALIDATION_CHECKER_H

#include <jansson.h>
#include <stdarg.h>

#include "model/encoding/yaml_reader.h"
#include "model/load.h"
#include "src/model/schema/tables.h"

/* An object that is being validated. */
struct model_check_frame {
    const struct model_check_frame *parent;
    const struct model_schema_object *schema;
    const json_t *given;
    const struct model_path *path;
    size_t errors_before;
};

struct model_checker {
    const struct model_documents *documents; /* NULL if positions are unknown. */
    const struct model_document *document;
    size_t document_index;
    struct model_issues *issues;
    size_t issues_first; /* Index of this document's first issue. */
    /* Numbers of errors and warnings stored for this document. They have separate limits, so that
     * warnings cannot crowd out errors. */
    size_t errors_kept, warnings_kept;
    size_t errors_count;      /* Errors found in this document. */
    size_t passed_over_count; /* How many of those errors do not stop the `check` functions. */
    size_t values_count;      /* Limited by the kind's `values_max`. */
    size_t named_count;       /* Limited by MODEL_NAMED_ITEMS_MAX. */
    size_t process_bytes;     /* Limited by POD_PROCESSES_BYTES_MAX. */
    enum model_kind kind;
    bool is_legacy_version; /* The document was written in its kind's `legacy_version`. */
    enum model_unknown unknown;
    bool keeps_tree; /* See `model_load_json_tree`. */
    bool is_minimal; /* See `model_load_json_minimal`. */
    /* The object being validated; used to suggest where a misplaced field belongs. */
    const struct model_check_frame *frame;
};

/* Starts validating a document. `documents` and `document` may be NULL. */
void model_checker_init(struct model_checker *checker, const struct model_documents *documents,
                        const struct model_document *document, size_t document_index,
                        struct model_issues *issues);

/* Finishes the document and sorts its issues by position. */
void model_checker_finish(struct model_checker *checker);

void model_check_report(struct model_checker *checker, const struct model_path *path,
                        enum model_reason reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Like `model_check_report`, but keeps line breaks. The error of a CEL expression has one line with
 * the source, and one that points into it. */
void model_check_report_lines(struct model_checker *checker, const struct model_path *path,
                              enum model_reason reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void model_check_warn(struct model_checker *checker, const struct model_path *path,
                      const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Reports a violation of a rule that objects from earlier releases may break. It is a warning,
 * which the API turns into an error for all other objects. */
void model_check_ratcheted(struct model_checker *checker, const struct model_path *path,
                           enum model_reason reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Applies a ratcheted rule: the field `name` of `object` must be empty or have this format. */
void model_check_ratcheted_format(struct model_checker *checker, const json_t *object,
                                  const char *name, enum model_format format,
                                  const struct model_path *path);

/* Like `model_check_report`, but the API reports `causes` instead. */
void model_check_report_as(struct model_checker *checker, const struct model_cause *causes,
                           const struct model_path *path, enum model_reason reason,
                           const char *format, ...) __attribute__((format(printf, 5, 6)));

/* Returns true if a person wrote the document in a file, and false if it is an API request or was
 * generated. */
bool model_check_is_manifest(const struct model_checker *checker);
/* Reports a value that cannot work, but that Kubernetes accepts. It is an error in a manifest, and
 * a warning otherwise. */
void model_check_dubious(struct model_checker *checker, const struct model_path *path,
                         enum model_reason reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* Reports a value that violates the rules of `field`. Returns true if it is kept anyway. */
bool model_check_invalid(struct model_checker *checker, const struct model_schema_field *field,
                         const json_t *value, const struct model_path *path,
                         enum model_reason reason, const char *format, ...)
    __attribute__((format(printf, 6, 7)));
/* Returns true for a string that may be kept although it is invalid. It is no longer than a name
 * and is printable ASCII, so it cannot add a line to a file or log, and stays valid if truncated.
 */
bool model_check_is_harmless(const json_t *value);
/* Reports that a required field is missing. Kubernetes sees its zero value instead, so by default
 * the API reports a number as invalid, and an object by the fields that it lacks. */
void model_check_missing(struct model_checker *checker, const struct model_schema_field *field,
                         const struct model_path *path, const char *message);

/* Returns true if an issue with this reason would still be stored. If not, the caller can skip
 * computing a suggestion. */
bool model_check_is_shown(const struct model_checker *checker, enum model_reason reason);
/* Validates an object that a controller will create from the current object. Both objects'
 * containers count toward the same size limit. Always sets `ret_issues`. */
void model_check_derived(struct model_checker *checker, json_t *json,
                         struct model_issues *ret_issues);
/* Returns true if the current object has no errors so far. Use it to avoid reporting an invalid
 * field as missing too. */
bool model_check_has_no_errors(const struct model_checker *checker);

/* Returns the unvalidated value of field `name` from the nearest enclosing object whose schema has
 * it, or NULL. */
const json_t *model_check_raw_field(const struct model_checker *checker, const char *name);

/* Validates the object `json` and returns a new normalized copy; never NULL. */
json_t *model_check_object(struct model_checker *checker, const struct model_schema_object *schema,
                           json_t *json, const struct model_path *path);

/* Completes a validated object of a kind: sets its namespace, and checks its size. Sets
 * `ret_object` unless the checker has errors afterwards. */
void model_check_finish_object(struct model_checker *checker, const struct model_kind_info *info,
                               json_t *object, const char *namespace_default,
                               struct model_object *ret_object);

/* Returns the normalized value of a field, or NULL if it is empty or invalid. */
json_t *model_check_field(struct model_checker *checker, const struct model_schema_field *field,
                          json_t *json, const struct model_path *path);
/* Like `model_check_field`, but for a scalar. */
json_t *model_check_scalar(struct model_checker *checker, const struct model_schema_field *field,
                           json_t *json, const struct model_path *path);

/* Returns the path of the pod spec in objects of a kind that has pods. The path is stored in
 * `parts`. */
const struct model_path *
model_check_pod_path(const struct model_kind_info *info,
                     struct model_path parts[static MODEL_POD_KEYS_MAX + 2]);

/* Reports containers that no node could start (execve_limits.c). The object's kind must have
 * pods. */
void model_check_processes(struct model_checker *checker, const struct model_object *object);

/* Adds a copy of `issue` with this path and message. */
void model_issues_add(struct model_issues *issues, const struct model_issue *issue,
                      const char *path, const char *format, va_list arguments)
    __attribute__((format(printf, 4, 0)));

/* Formats a number so that it parses back exactly, such as "0.1" or "12". Returns `text`. */
const char *model_number_text(const json_t *json, char text[static 40]);

/* Maximum length of user input quoted in a message. */
#define MODEL_SHOWN_CHARS_MAX 80

#endif
