/* The API groups that this server serves itself. */
#ifndef SHOAL_API_CUSTOM_LOCAL_GROUPS_H
#define SHOAL_API_CUSTOM_LOCAL_GROUPS_H

#include "model/object/scale_decision.h"
#include "src/api/request/request.h"

/* Resource metrics (metrics/metrics_api.c). */
#define METRICS_GROUP   MODEL_RESOURCE_METRICS_GROUP
#define METRICS_VERSION "v1beta1"

/* The resources that only answer questions (admin/access_reviews.c). All have the version v1. */
struct review_resource {
    const char *group, *kind, *singular;
    bool namespaced;
};
#define REVIEWS_COUNT 6
extern const struct review_resource review_resources[REVIEWS_COUNT];
/* Adds a version to a map of APIGroups. */
void discovery_add_version(json_t *groups, const char *name, const char *version);
/* Returns a new map from name to APIGroup, without the core group and the extensions. */
json_t *discovery_local_groups(struct api *api);

#define APISERVICES_PREFIX "apiservices.apiregistration.k8s.io//"

/* Returns the names of the local APIServices, as the keys of a new object. */
json_t *apiservices_local_names(struct api *api);
bool apiservices_find_stored(struct api *api, const char *name, struct store_object *ret_object);
/* Reports the local APIServices that came and went with custom resources to watches. */
void apiservices_note_definitions(struct api *api);

#endif
