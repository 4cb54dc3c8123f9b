/* The StorageClasses of PVCs. */
#ifndef SHOAL_CONTROLLERS_STORAGE_CLASSES_H
#define SHOAL_CONTROLLERS_STORAGE_CLASSES_H

#include "controllers/control.h"

/* Returns the name of the stored default class, or NULL. It applies only once all nodes know
 * classes. */
const char *control_default_class(const struct store *store);
/* Returns the PVC's class, or NULL if it names none that is stored. */
const struct store_object *control_class_of(const struct store *store,
                                            const struct store_object *pvc);

#endif
