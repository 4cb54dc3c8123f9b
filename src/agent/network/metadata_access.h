/* Lets the pods of kube-system, and of the namespaces with the label
 * shoal.dev/metadata-service=allow, reach the cloud's metadata service. Only cluster administrators
 * can label a namespace. */
#ifndef SHOAL_AGENT_NETWORK_METADATA_ACCESS_H
#define SHOAL_AGENT_NETWORK_METADATA_ACCESS_H

struct agent;

/* Call it once the core has its objects, and before pods are adopted. */
void metadata_access_open(struct agent *agent);
/* Call it when any object has changed. */
void metadata_access_changed(struct agent *agent, const char *key);

#endif
