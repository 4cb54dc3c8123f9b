/* Parts of error messages on which a client acts. An error reaches the client as a Kubernetes
 * Status with a reason and a message, and no reason is specific enough for these cases. Both sides
 * use these constants, so that rewording a message cannot break the client. They are part of the
 * API: clients and agents of different versions must agree on them. */
#ifndef SHOAL_BASE_STATUS_ERROR_TEXTS_H
#define SHOAL_BASE_STATUS_ERROR_TEXTS_H

/* Ends each item of a node's condition ServicePortInUse, whose message is a list with commas. */
#define ERROR_TEXT_SERVICE_PORT " port %u of Service %s"

#endif
