/* The QoS class of a pod that has not been decoded. See also `model_pod_qos`. */
#ifndef SHOAL_MODEL_POD_QOS_H
#define SHOAL_MODEL_POD_QOS_H

#include <jansson.h>

/* Returns "Guaranteed", "Burstable" or "BestEffort" for a pod spec. */
const char *model_qos_class(const json_t *spec);

/* The condition and the taint of a node that is low on memory. As in Kubernetes, only BestEffort
 * pods need a toleration for the taint. */
#define MODEL_CONDITION_MEMORY_PRESSURE "MemoryPressure"
#define MODEL_TAINT_MEMORY_PRESSURE     "node.kubernetes.io/memory-pressure"

#endif
