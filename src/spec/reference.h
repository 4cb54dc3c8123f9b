/* $(params.NAME) and $(steps.STEP.outputs.NAME) in the texts of a pipeline's steps. */
#ifndef SHOAL_SPEC_REFERENCE_H
#define SHOAL_SPEC_REFERENCE_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"
#include "spec/document.h"

/* What a reference names. */
struct reference {
    char *step; /* NULL: a parameter */
    char *name;
};

/* Stands for a value that only the pod has: the reference stays as it is. */
extern const char reference_stays[];
/* The value, or NULL when there is none. */
typedef const char *reference_lookup(void *context, const struct reference *reference);

/* Appends `text` with the values of its references. `in_pod`: Kubernetes expands the result once
 * more, so each '$' of a value is doubled, and "$$" stays. False: a value is missing, or something
 * looks like a reference and is none; its text is left as it is. Also false if `expanded`
 * overflows. */
bool reference_expand(const char *text, bool in_pod, reference_lookup *lookup, void *context,
                      struct buf *expanded);

/* Visits the texts of a pod template in which references stand for values. `text` is a string that
 * the visitor may set; `path` is that of the template. */
typedef void reference_visit(void *context, json_t *text, const struct spec_path *path);
void reference_each_text(const json_t *template, const struct spec_path *path,
                         reference_visit *visit, void *context);

/* How much values may add to one pod template. Larger data belongs in the files of a step. */
#define REFERENCE_GROWTH_BYTES_MAX ((size_t)256 << 10)
/* Replaces the references in those strings; one without a value stays. Returns false, with the
 * template partly changed, if it would grow by more than the limit. */
bool reference_substitute(json_t *template, reference_lookup *lookup, void *context);

/* A reference stands somewhere in the canonical text. */
bool reference_is_in(const char *text);

#endif
