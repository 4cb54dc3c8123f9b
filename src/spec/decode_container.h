/* Decodes one container of a pod. */
#ifndef SHOAL_SPEC_DECODE_CONTAINER_H
#define SHOAL_SPEC_DECODE_CONTAINER_H

#include "decode.h"
#include "spec/pod.h"

/* Pod-level settings that apply to every container. */
struct spec_container_context {
    const json_t *pod_security; /* May be NULL. */
    const struct spec_volume *volumes;
    size_t volumes_count;
    bool host_network;
};

void spec_decode_container(struct spec_decoder *decoder,
                           const struct spec_container_context *context, json_t *json,
                           struct spec_container *ret_container);
enum spec_pull_policy spec_decode_pull_policy(struct spec_decoder *decoder, const json_t *json,
                                              const char *key);

#endif
