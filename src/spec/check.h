/*
 * Validation and normalisation in one walk: a document goes in, a new tree comes out that holds
 * only what is understood, in one spelling, with defaults; everything that is wrong goes to the
 * list of issues. The tables say what is known.
 */
#ifndef SHOAL_SPEC_CHECK_H
#define SHOAL_SPEC_CHECK_H

#include <jansson.h>
#include <stdarg.h>

#include "schema.h"
#include "spec/document.h"
#include "spec/load.h"

struct spec_check_frame;

struct spec_checker {
    const struct spec_documents *documents; /* NULL: positions are not known */
    const struct spec_document *document;
    size_t document_index;
    struct spec_issues *issues;
    size_t issues_first; /* where those of this document begin */
    /* Of this document, in the list. Each has its own limit: warnings must not hide errors. */
    size_t errors_kept, warnings_kept;
    size_t errors_count;  /* of this document */
    size_t values_count;  /* walked so far; see SPEC_OBJECT_VALUES_MAX */
    size_t named_count;   /* the same for SPEC_NAMED_ITEMS_MAX */
    size_t process_bytes; /* of the containers checked so far; see POD_PROCESSES_BYTES_MAX */
    enum spec_kind kind;
    enum spec_unknown unknown;
    const struct spec_check_frame *frame; /* the object being walked, for hints */
};

/* Begins a document; `documents` and `document` may be NULL. */
void spec_checker_init(struct spec_checker *checker, const struct spec_documents *documents,
                       const struct spec_document *document, size_t document_index,
                       struct spec_issues *issues);

/* Ends it: brings its issues into the order of the file. */
void spec_checker_finish(struct spec_checker *checker);

void spec_check_report(struct spec_checker *checker, const struct spec_path *path,
                       enum spec_reason reason, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
void spec_check_warn(struct spec_checker *checker, const struct spec_path *path, const char *format,
                     ...) __attribute__((format(printf, 3, 4)));

/* Returns true if an issue with this reason would still be kept, so a suggestion is worthwhile. */
bool spec_check_is_shown(const struct spec_checker *checker, enum spec_reason reason);
/* Validates an object that a controller will make from the one being checked. Its containers count
 * against the same limit. `ret_issues` is always set. */
void spec_check_derived(struct spec_checker *checker, json_t *json, struct spec_issues *ret_issues);
/* Whether nothing was wrong so far with the object whose check is running: a check for what is
 * missing must not complain about what was there but wrong. */
bool spec_check_clean(const struct spec_checker *checker);

/* The field of the nearest object around the checked one that may have it, as the user wrote it: it
 * need not be valid. NULL: there is none. */
const json_t *spec_check_given(const struct spec_checker *checker, const char *name);

/* The normalised object, owned by the caller; never NULL. `json` must be an object. */
json_t *spec_check_object(struct spec_checker *checker, const struct spec_schema_object *schema,
                          json_t *json, const struct spec_path *path);

/* The normalised value of one field, or NULL when there is none or it is wrong. */
json_t *spec_check_field(struct spec_checker *checker, const struct spec_schema_field *field,
                         json_t *json, const struct spec_path *path);
/* One value that is neither object, list nor map. */
json_t *spec_check_scalar(struct spec_checker *checker, const struct spec_schema_field *field,
                          json_t *json, const struct spec_path *path);

/* Where the spec of a pod stands in objects of the kind, which has pods. The path lies in `parts`.
 */
const struct spec_path *spec_check_pod_path(const struct spec_kind_info *info,
                                            struct spec_path parts[static SPEC_POD_KEYS_MAX + 2]);

/* check_process.c: reports what no node could start. The object's kind has pods. */
void spec_check_processes(struct spec_checker *checker, const struct spec_object *object);

/* Adds a copy of `issue` with this path and message. */
void spec_issues_add(struct spec_issues *issues, const struct spec_issue *issue, const char *path,
                     const char *format, va_list arguments) __attribute__((format(printf, 4, 0)));

/* A number as text that reads back to the same number: "0.1", "12". Returns `text`. */
const char *spec_number_text(const json_t *json, char text[static 40]);

/* Texts longer than this are cut in messages. */
#define SPEC_SHOWN_CHARS_MAX 80

#endif
