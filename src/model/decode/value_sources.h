/* Decodes the volumes whose files come from ConfigMaps, Secrets and the downward API. */
#ifndef SHOAL_MODEL_DECODE_VALUE_SOURCES_H
#define SHOAL_MODEL_DECODE_VALUE_SOURCES_H

#include "model/decode/pod.h"

const char *model_arena_join(struct model_arena *arena, const char *first, const char *second);
/* The decoder (model/pod/volume_type.h) of configMap, secret, downwardAPI and projected volumes. */
void model_decode_files(struct model_arena *arena, const struct kube_volume *source,
                        struct model_volume *volume);

#endif
