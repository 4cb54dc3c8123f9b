/* The AppArmor profile of a container, which a field or an older annotation selects. */
#ifndef SHOAL_MODEL_POD_APP_ARMOR_H
#define SHOAL_MODEL_POD_APP_ARMOR_H

#include "model/admission/pod_security.h"
#include "model/decode/pod.h"

/* Returns the profile of a container without one of its own. As in Kubernetes, the annotation
 * precedes the pod's field. */
const struct kube_app_armor_profile *model_app_armor_inherited(struct model_pod *pod,
                                                               const char *container_name);

#endif
