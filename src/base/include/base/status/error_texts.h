/* Parts of error messages on which a client acts. An error reaches the client as a Kubernetes
 * Status with a reason and a message, and no reason is specific enough for these cases. Both sides
 * use these constants, so that rewording a message cannot break the client. They are part of the
 * API: clients and agents of different versions must agree on them. */
#ifndef SHOAL_BASE_STATUS_ERROR_TEXTS_H
#define SHOAL_BASE_STATUS_ERROR_TEXTS_H

/* These are Kubernetes' own words. */
#define ERROR_TEXT_POD_SECURITY   "violates PodSecurity \""
#define ERROR_TEXT_RESTRICTED     ERROR_TEXT_POD_SECURITY "restricted"
#define ERROR_TEXT_PROXY_FAILED   "error trying to reach service"
#define ERROR_TEXT_QUOTA_EXCEEDED "exceeded quota"
#define ERROR_TEXT_QUOTA_FAILED   "failed quota"
/* The field that is invalid if an update must have a version. */
#define ERROR_TEXT_VERSION_FIELD "metadata.resourceVersion"

/* A Job exceeds a whole quota. Its object would be accepted if it were suspended. */
#define ERROR_TEXT_QUOTA_NEVER "the Job could never start"
/* An image archive omits data that the node does not have. Sending all of it would help. */
#define ERROR_TEXT_MISSING " is missing"
/* A session cannot attach, because the container or its pod has exited. */
#define ERROR_TEXT_NOT_RUNNING " is not running"
/* Ends each item of a node's condition ServicePortInUse, whose message is a list with commas. */
#define ERROR_TEXT_SERVICE_PORT " port %u of Service %s"

#endif
