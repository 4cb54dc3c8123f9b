/* The names of a project's objects in a namespace that it shares (docs/adr/0092).
 *
 * The Compose file gives each object a base name, such as "db" or "web-public". That is also the
 * object's name, unless it was taken when the object was created. A project identifies its objects
 * by its label and their base names, and never by their names. */
#ifndef SHOAL_COMPOSE_NAMING_H
#define SHOAL_COMPOSE_NAMING_H

#include "compose/project.h"
#include "model/pod/compose_terms.h"

/* The base name of an object that has another name. A pod has that of its workload. */
#define COMPOSE_LABEL_BASE_NAME MODEL_LABEL_COMPOSE_BASE_NAME
/* On a PVC, the `name` of its volume. Projects that give the same name share the PVC. */
#define COMPOSE_ANNOTATION_VOLUME_NAME "compose.shoal.dev/volume-name"
/* The name of a project whose label could also be that of a project with another name. */
#define COMPOSE_ANNOTATION_PROJECT_NAME "compose.shoal.dev/project-name"

/* Returns the base name of a manifest or an object. For a pod, returns that of its service. */
const char *compose_base_name(const json_t *object);
/* Returns the usual name of a workload whose base name was taken, as a new string. */
json_t *compose_qualified_workload_name(const struct compose_project *project, const char *base);

/* Converts the project again, with names that suit a namespace. `objects` is an array of all its
 * workloads, Services, Ingresses, NetworkPolicies, autoscalers and PVCs, each with its "kind".
 * The services keep their addresses, but all JSON in them is replaced. Returns like
 * compose_project_convert(). */
int compose_project_name_objects(struct compose_project *project, json_t *objects);

#endif
