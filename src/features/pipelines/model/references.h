/* Expands $(params.NAME) and $(steps.STEP.outputs.NAME) in pipeline steps. */
#ifndef SHOAL_PIPELINES_MODEL_REFERENCES_H
#define SHOAL_PIPELINES_MODEL_REFERENCES_H

#include <jansson.h>

#include "base/buf.h"
#include "model/encoding/yaml_reader.h"

/* A parsed reference. */
struct reference {
    char *step; /* Step name, or NULL if the reference is to a parameter. */
    char *name;
};

/* A lookup callback returns this to leave a reference unexpanded, for values that differ per
 * pod. */
extern const char reference_unexpanded[];
/* Returns the value, or NULL if there is none. */
typedef const char *reference_lookup(void *context, const struct reference *reference);

/* Appends `text` with its references expanded. If `in_pod` is set, Kubernetes will expand the
 * result again, so each '$' in a value is doubled and "$$" is kept. An undefined or malformed
 * reference is copied unchanged. Returns false in that case, or if `expanded` overflows. */
bool reference_expand(const char *text, bool in_pod, reference_lookup *lookup, void *context,
                      struct buf *expanded);

/* Called for each string of a pod template that may contain references, and may modify `text`. In
 * `reference_each_text`, `path` is the path of the template. */
typedef void reference_visit(void *context, json_t *text, const struct model_path *path);
void reference_each_text(const json_t *template, const struct model_path *path,
                         reference_visit *visit, void *context);

/* Maximum bytes that substitution may add to a pod template. Larger data belongs in a step's
 * files. */
#define REFERENCE_GROWTH_BYTES_MAX ((size_t)256 << 10)
/* Expands the references in a pod template, leaving undefined ones unchanged. Returns false, with
 * the template partly modified, if it would grow by more than the limit. */
bool reference_substitute(json_t *template, reference_lookup *lookup, void *context);

/* Returns true if `text` contains a reference. */
bool reference_occurs_in(const char *text);

#endif
