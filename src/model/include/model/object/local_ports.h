/* How a local cluster tells clients which ports it has opened on its host. */
#ifndef SHOAL_MODEL_OBJECT_LOCAL_PORTS_H
#define SHOAL_MODEL_OBJECT_LOCAL_PORTS_H

/* On a Node: the ports at which the host publishes Ingresses. */
#define MODEL_ANNOTATION_LOCAL_HTTP_PORT  "shoal.dev/local-http-port"
#define MODEL_ANNOTATION_LOCAL_HTTPS_PORT "shoal.dev/local-https-port"

/* A file of the host, for the name of a node. It is a JSON object that maps each port that the
 * node publishes to whether the port is also open on localhost. */
#define MODEL_LOCAL_PORTS_PATH_FORMAT "/run/shoal-local/%s.ports"
#define MODEL_LOCAL_PORT_KEY_FORMAT   "%u/%s" /* The port, and "tcp" or "udp". */

#endif
