/* A StatefulSet's volumeClaimTemplates. Each pod gets a volume named after the template and backed
 * by its own PersistentVolumeClaim. */
#ifndef SHOAL_MODEL_POD_PVC_TEMPLATES_H
#define SHOAL_MODEL_POD_PVC_TEMPLATES_H

#include <jansson.h>

/* Returns the templates of a canonical object of any kind. The result is NULL or empty if there are
 * none. */
const json_t *model_claim_templates(const json_t *object);
/* Returns a new list with the volume of which each pod of an Indexed Job has its own PVC, or NULL.
 * It is mounted like a template's, but nothing creates the PVCs. */
json_t *model_claim_templates_of_job(const json_t *object);
bool model_claim_templates_have(const json_t *templates, const char *name);

/* Adds a volume for each of the pod's PVCs to `pod_spec`, replacing volumes of the same name. */
void model_claim_templates_mount(const json_t *templates, const char *pod_name, json_t *pod_spec);
/* The same for a Job, whose volume keeps its `readOnly`. `suffix` is JOB-INDEX. */
void model_claim_templates_mount_index(const json_t *job, const char *suffix, json_t *pod_spec);

#endif
