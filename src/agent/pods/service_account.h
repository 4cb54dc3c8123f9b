/* Gives pods in-cluster API access as Kubernetes client libraries expect it. The service account
 * token, CA certificate and namespace are files in SERVICE_ACCOUNT_PATH, and environment variables
 * give the API's address. */
#ifndef SHOAL_AGENT_PODS_SERVICE_ACCOUNT_H
#define SHOAL_AGENT_PODS_SERVICE_ACCOUNT_H

#include "src/agent/podspec/podspec.h"

struct agent;

#define SERVICE_ACCOUNT_PATH "/var/run/secrets/kubernetes.io/serviceaccount"
/* Interval between token refreshes. A refreshed token is valid for at least 480 s more. */
#define SERVICE_ACCOUNT_RENEW_MS 300000

/* Adds the API address variables. Also adds the token volume, unless the pod or its service account
 * opts out. Call it before reading the pod's ConfigMaps and Secrets. */
void service_account_add(const struct agent *agent, struct podspec *podspec);
/* Returns a new token that is bound to the pod, as the status of a TokenRequest. `audience` is ""
 * for the API. `ttl_s` is at least TOKEN_MIN_S. */
json_t *service_account_token(struct agent *agent, const struct model_pod *spec,
                              const struct podspec_place *place, const char *audience,
                              uint64_t ttl_s, struct error *error);
/* Adds the token or CA certificate that `name` (model/pod/config_refs.h) refers to. Returns false
 * if `name` refers to a stored object. */
bool service_account_read(struct agent *agent, const struct model_pod *spec,
                          const struct podspec_place *place, const char *name, json_t *configs);

#endif
