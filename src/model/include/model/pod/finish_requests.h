/* The pod annotations that delay the stop signal until open requests have finished
 * (docs/adr/0203). */
#ifndef SHOAL_MODEL_POD_FINISH_REQUESTS_H
#define SHOAL_MODEL_POD_FINISH_REQUESTS_H

#define MODEL_ANNOTATION_FINISH_REQUESTS "shoal.dev/finish-requests" /* "true" or "false". */
/* How long a connection must be silent after a response to count as idle. */
#define MODEL_ANNOTATION_IDLE_CONNECTION "shoal.dev/idle-connection-seconds"
#define MODEL_IDLE_CONNECTION_S_DEFAULT  15
#define MODEL_IDLE_CONNECTION_S_MAX      86400

#endif
