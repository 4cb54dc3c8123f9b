/* Edits the annotations or the spec of a parsed object. */
#ifndef SHOAL_MODEL_OBJECT_ANNOTATION_H
#define SHOAL_MODEL_OBJECT_ANNOTATION_H

#include <jansson.h>

/* Takes ownership of `value`. Does nothing if the metadata or the annotations are not maps, which
 * validation reports. */
void model_annotate(json_t *object, const char *name, json_t *value);
/* Also removes the map if it is then empty. Returns false if the annotation was missing. */
bool model_unannotate(json_t *object, const char *name);
/* Replaces a whole field of the spec, unlike a merge patch. Takes ownership of `value`. */
void model_spec_set(json_t *object, const char *name, json_t *value);

#endif
