/* Keeps the different ways to spell a default from changing an object or restarting its pods. */
#ifndef SHOAL_API_ADMISSION_DEFAULT_FORMS_H
#define SHOAL_API_ADMISSION_DEFAULT_FORMS_H

#include "src/api/request/request.h"

/* Removes the implied fields (model/object/implied_defaults.h) that a client was shown and writes
 * back. */
void defaults_match(const struct model_kind_info *kind, const json_t *stored, json_t *json);
/* Replaces `object`, the result of validating `json`, by its minimal form if a value such as
 * `privileged: false` would otherwise restart pods. */
void defaults_choose_form(struct api *api, json_t *json, struct model_object *object);
/* Sets the annotation that counts the changes to a DaemonSet's template. */
void daemonset_count_templates(struct api *api, struct model_object *object);

#endif
