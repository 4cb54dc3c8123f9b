/* The pod annotation "CONTAINER=USER[:GROUP]", which replaces the USER of one container's image.
 * Unlike runAsUser and runAsGroup, which take precedence, it accepts names. */
#ifndef SHOAL_MODEL_POD_USER_H
#define SHOAL_MODEL_POD_USER_H

#define MODEL_ANNOTATION_USER "shoal.dev/user"

#endif
