/* volumeClaimTemplates of a StatefulSet: each pod has a volume of the template's name, which is a
 * PersistentVolumeClaim of its own. */
#ifndef SHOAL_SPEC_CLAIM_TEMPLATE_H
#define SHOAL_SPEC_CLAIM_TEMPLATE_H

#include <jansson.h>
#include <stdbool.h>

#define SPEC_CLAIM_TEMPLATES_MAX 32 /* as many volumes as any pod needs */

/* NULL, or empty: the object has none. `object` is a canonical object of any kind. */
const json_t *spec_claim_templates(const json_t *object);
bool spec_claim_templates_have(const json_t *templates, const char *name);

/* Gives the spec of the pod the volumes of its claims, in place of others of their names. */
void spec_claim_templates_mount(const json_t *templates, const char *pod_name, json_t *pod_spec);
/* The same for a template of pods: it gets volumes that it lacks, whose claims are nobody's. */
void spec_claim_templates_complete(const json_t *templates, json_t *pod_spec);

#endif
