/* The users who have shaped an object, other than cluster administrators (docs/adr/0214). */
#ifndef SHOAL_MODEL_OBJECT_AUTHORS_H
#define SHOAL_MODEL_OBJECT_AUTHORS_H

#include <string.h>

#include "model/kind.h"
#include "model/schema/schema.h"

/* Names, separated by commas. */
#define MODEL_ANNOTATION_AUTHORS "shoal.dev/written-by"
/* Takes the place of further names once the list is full. */
#define MODEL_AUTHORS_OTHERS "..."

/* Returns true if objects of the kind record their authors: they run pods or grant permissions. */
static inline bool model_kind_has_authors(const struct model_kind_info *kind)
{
    return kind->pod_keys != NULL || kind->jobs != NULL ||
           (!kind->is_custom && kind->schema != NULL &&
            model_schema_find(kind->schema, "subjects") != NULL);
}

static inline bool model_authors_have(const char *authors, const char *name)
{
    for (const char *at = authors; name[0] != '\0' && (at = strstr(at, name)) != NULL; at++)
        if ((at == authors || at[-1] == ',') && strcspn(at + strlen(name), ",") == 0)
            return true;
    return false;
}

#endif
