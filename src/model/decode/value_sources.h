/* Decodes valueFrom references and the volumes that are built from such values. */
#ifndef SHOAL_MODEL_DECODE_VALUE_SOURCES_H
#define SHOAL_MODEL_DECODE_VALUE_SOURCES_H

#include "decoder.h"
#include "model/decode/pod.h"

/* Names such as "limits.cpu", in the order of `enum model_amount_name`. NULL-terminated. */
extern const char *const model_amount_names[];

/* Returns an object name in the format of model/pod/config_refs.h, such as "secrets/db". */
const char *model_decode_reference(struct model_decoder *decoder, const char *plural,
                                   const char *name);
/* Decodes the fieldRef, resourceFieldRef, configMapKeyRef or secretKeyRef in `from`. */
struct model_value model_decode_value(struct model_decoder *decoder, const json_t *from);
/* The decoders (model/pod/volume_type.h) of configMap, secret and downwardAPI volumes, and of
 * projected volumes. */
void model_decode_files(struct model_decoder *decoder, const json_t *json,
                        struct model_volume *volume);
void model_decode_projected(struct model_decoder *decoder, const json_t *json,
                            struct model_volume *volume);

#endif
