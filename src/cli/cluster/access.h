/* The API path of the `shoal access` commands. */
#ifndef SHOAL_CLI_CLUSTER_ACCESS_H
#define SHOAL_CLI_CLUSTER_ACCESS_H

#define ACCESS_PATH "/shoal/v1/access"

#endif
