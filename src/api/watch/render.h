/* Renders a reported change, and appends what differs to the change log. */
#ifndef SHOAL_API_WATCH_RENDER_H
#define SHOAL_API_WATCH_RENDER_H

#include "src/api/changes/change_log.h"
#include "src/api/changes/notes.h"
#include "src/api/resource/resource.h"

void render_change(struct api *api, const struct change_report *report);
/* Returns true for an object that is made from other state, such as a Node or an EndpointSlice. */
bool render_is_generated(const struct api *api, const struct model_kind_info *kind,
                         const char *key);
/* Returns the `digest` of an object with this text. */
uint64_t render_digest(struct bytes text);
/* Returns the last state in which a watch selected an object that no longer matches, with the
 * revision of `change`. The result is a new reference. */
json_t *render_unselected(struct api *api, const struct model_kind_info *kind,
                          const struct change *change);

#endif
