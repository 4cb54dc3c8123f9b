/* The label that keeps its value when a node is renamed (docs/adr/0270). */
#ifndef SHOAL_MODEL_OBJECT_FIRST_NAME_H
#define SHOAL_MODEL_OBJECT_FIRST_NAME_H

#define MODEL_LABEL_FIRST_NAME "shoal.dev/first-name"

#endif
