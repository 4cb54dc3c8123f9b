/* What Compose's networks and `network_mode` need from the nodes (docs/adr/0328). */
#ifndef SHOAL_MODEL_POD_COMPOSE_NETWORK_H
#define SHOAL_MODEL_POD_COMPOSE_NETWORK_H

/* With the project's label, this identifies the pods of a service. */
#define MODEL_LABEL_COMPOSE_APP "app"

/* A pod with the second annotation runs in the network namespace of a pod on its node that has the
 * first, with the same value and in the same namespace. */
#define MODEL_ANNOTATION_OFFER_NETWORK "compose.shoal.dev/offer-network"
#define MODEL_ANNOTATION_JOIN_NETWORK  "compose.shoal.dev/join-network"

/* On a project's Service. With "true", its ports are open on 127.0.0.1 of every node. */
#define MODEL_ANNOTATION_LOCALHOST "compose.shoal.dev/localhost"

#endif
