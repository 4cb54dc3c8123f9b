/* The labels of a node that concern renames (docs/adr/0270). */
#ifndef SHOAL_MODEL_OBJECT_FIRST_NAME_H
#define SHOAL_MODEL_OBJECT_FIRST_NAME_H

/* A node's *first name* is the name that it originally had. Selectors use it to survive a
 * rename. */
#define MODEL_LABEL_FIRST_NAME "shoal.dev/first-name"
/* Unix time in milliseconds. Older references to the name may mean another host. */
#define MODEL_LABEL_RENAMED_AT "shoal.dev/renamed-at"

#endif
