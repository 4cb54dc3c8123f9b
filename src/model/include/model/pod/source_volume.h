/* A source volume: an inline CSI volume with the files of a URL, an S3 prefix or a Hugging Face
 * repository (docs/adr/0201).
 *
 * Its *description* is the canonical JSON of its attributes, plus "secret" if it names one. The
 * volumes of a namespace that have equal descriptions share their data. */
#ifndef SHOAL_MODEL_POD_SOURCE_VOLUME_H
#define SHOAL_MODEL_POD_SOURCE_VOLUME_H

#include <stdint.h>

#include "base/buf.h"
#include "model/kind.h"

#define MODEL_SOURCE_DRIVER "source.shoal.dev"
/* The label of the pods that download sources, for NetworkPolicies. */
#define MODEL_SOURCE_POD_LABEL "shoal.dev/fetch"

#define MODEL_SOURCE_HASH_CHARS 32
/* Fits "NAMESPACE.UID.HASH", with 32 hex digits of the Namespace's UID. */
#define MODEL_SOURCE_NAME_BYTES (MODEL_NAMESPACE_CHARS_MAX + 34 + MODEL_SOURCE_HASH_CHARS + 1)

/* Formats the name of a source's data. It includes the UID of the Namespace, so that a new
 * namespace does not inherit the data of a deleted one. `namespace_uid` has 16 bytes, or is NULL.
 * Without a description, formats the prefix that all names of the namespace have. */
void model_source_name(const char *namespace_name, const uint8_t *namespace_uid,
                       const char *description, char ret_name[static MODEL_SOURCE_NAME_BYTES]);
/* Gets the namespace from such a name. */
void model_source_namespace(const char *name,
                            char ret_namespace[static MODEL_NAMESPACE_CHARS_MAX + 1]);

#endif
