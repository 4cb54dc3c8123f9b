/* The AppArmor profile of a container, which a field or an older annotation selects. */
#ifndef SHOAL_MODEL_POD_APP_ARMOR_H
#define SHOAL_MODEL_POD_APP_ARMOR_H

#include <jansson.h>
#include <stdbool.h>

/* The name of a container follows. */
#define MODEL_APP_ARMOR_PREFIX "container.apparmor.security.beta.kubernetes.io/"

struct model_app_armor {
    bool is_confined; /* The type is RuntimeDefault or Localhost. */
    const char *name; /* For Localhost; otherwise "". Borrowed from the pod. */
};

/* As in Kubernetes, the container's field precedes the annotation, and that the pod's field. `pod`
 * is a Pod or a template. */
struct model_app_armor model_app_armor_of(const json_t *pod, const json_t *container);

#endif
