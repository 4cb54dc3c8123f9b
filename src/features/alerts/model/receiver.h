/* The keys under which alerts are stored. They belong to no kind. */
#ifndef SHOAL_ALERTS_MODEL_RECEIVER_H
#define SHOAL_ALERTS_MODEL_RECEIVER_H

#define ALERTS_PREFIX "alerts.shoal.dev//"
/* The key of a receiver is this prefix followed by its name. The body is {"data": {"url": sealed},
 * "format": "slack", "origin": "https://HOST"}. */
#define ALERTS_RECEIVER_PREFIX ALERTS_PREFIX "receiver."

#endif
