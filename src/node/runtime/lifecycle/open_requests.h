/* Finds out whether a terminating pod still has open requests, from the sockets in its network
 * namespace. */
#ifndef SHOAL_RUNTIME_LIFECYCLE_OPEN_REQUESTS_H
#define SHOAL_RUNTIME_LIFECYCLE_OPEN_REQUESTS_H

#define OPEN_REQUESTS_POLL_MS 1000

#include <stdint.h>

struct managed_pod;
struct open_requests;

/* Call it every OPEN_REQUESTS_POLL_MS; the pod's containers share one measurement. Once it has
 * returned false, it always does. If the sockets cannot be read, it reports that and returns
 * true. */
bool open_requests_remain(struct managed_pod *pod);
/* Returns true if requests from outside its network namespace keep the pod from being idle. */
bool open_requests_are_watched(const struct managed_pod *pod);
/* Counts the connection from this port of the pod's loopback address as a client's, if the pod is
 * watched. It must have been opened already. */
void open_requests_note_forward(const struct managed_pod *pod, uint16_t source_port);
void open_requests_free(struct open_requests *requests); /* Accepts NULL. */

#endif
