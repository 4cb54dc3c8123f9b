/* The metrics of objects, with the names and labels of kube-state-metrics. */
#ifndef SHOAL_API_METRICS_KUBE_STATE_FAMILIES_H
#define SHOAL_API_METRICS_KUBE_STATE_FAMILIES_H

#include <jansson.h>

#include "base/buf.h"
#include "model/kind.h"

/* The samples of each metric, which the text format requires to be adjacent. */
struct state_samples;

struct state_samples *state_samples_new(void);
void state_samples_free(struct state_samples *samples);
/* Adds the samples of an object, as clients see it. Takes ownership of it. Ignores NULL. */
void state_samples_add(struct state_samples *samples, const struct model_kind_info *kind,
                       json_t *object);
/* Moves the samples to `out`. They can take many megabytes. */
void state_samples_write(struct state_samples *samples, struct buf *out);

#endif
