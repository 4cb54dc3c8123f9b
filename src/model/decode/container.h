/* Decodes one container of a pod. */
#ifndef SHOAL_MODEL_DECODE_CONTAINER_H
#define SHOAL_MODEL_DECODE_CONTAINER_H

#include "decoder.h"
#include "model/decode/pod.h"

/* Pod-level settings that apply to every container. */
struct model_container_context {
    const json_t *pod;          /* The Pod or template. */
    const json_t *pod_security; /* May be NULL. */
    const struct model_volume *volumes;
    size_t volumes_count;
    bool host_network;
};

void model_decode_container(struct model_decoder *decoder,
                            const struct model_container_context *context, json_t *json,
                            struct model_container *ret_container);
enum model_pull_policy model_decode_pull_policy(struct model_decoder *decoder, const json_t *json,
                                                const char *key);

#endif
