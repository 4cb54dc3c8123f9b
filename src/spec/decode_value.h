/* Decodes valueFrom references and the volumes that are built from such values. */
#ifndef SHOAL_SPEC_DECODE_VALUE_H
#define SHOAL_SPEC_DECODE_VALUE_H

#include "decode.h"
#include "spec/pod.h"

/* Names such as "limits.cpu", in the order of `enum model_amount_name`. NULL-terminated. */
extern const char *const spec_amount_names[];

/* Returns an object name in the format of spec/config.h, such as "secrets/db". */
const char *spec_decode_reference(struct spec_decoder *decoder, const char *plural,
                                  const char *name);
/* `from` has one of fieldRef, resourceFieldRef, configMapKeyRef and secretKeyRef. */
struct spec_value spec_decode_value(struct spec_decoder *decoder, const json_t *from);
/* Decodes a configMap, secret, downwardAPI or projected volume. Returns false for other volumes. */
bool spec_decode_files(struct spec_decoder *decoder, const json_t *json,
                       struct spec_volume *volume);

#endif
