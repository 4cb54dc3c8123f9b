#include "model/pod/compose_terms.h"

#include <string.h>

#include "base/array.h"
#include "base/text.h"

static const struct {
    const char *field, *setting;
} terms[] = {
    {"readiness probe failed", "health check failed"},
    {"spec.affinity.nodeAffinity", "deploy.placement.constraints"},
    {"spec.nodeSelector", "the service's platform, or the node of its bind mount"},
    {"podAntiAffinity", "deploy.placement.max_replicas_per_node"},
    {"topologySpreadConstraints", "deploy.placement.preferences"},
    {"podAffinity", "network_mode"},
    {"persistentvolumeclaim \"", "volume \""},
    {"claim \"", "volume \""},
};

void model_compose_reword(const char *message, struct buf *text)
{
    while (*message != '\0') {
        size_t i = 0;
        while (i < ARRAY_LENGTH(terms) && !string_has_prefix(message, terms[i].field))
            i++;
        if (i == ARRAY_LENGTH(terms)) {
            buf_append(text, message++, 1);
            continue;
        }
        buf_append_text(text, terms[i].setting);
        message += strlen(terms[i].field);
    }
}
