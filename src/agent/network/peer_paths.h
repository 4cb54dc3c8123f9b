/* Runs the path finder (network/path_finder.h) on the sockets of the probe endpoints. */
#ifndef SHOAL_AGENT_NETWORK_PEER_PATHS_H
#define SHOAL_AGENT_NETWORK_PEER_PATHS_H

#include "network/paths.h"

struct agent;
struct core_member;

/* Starts responding to probes. */
int peer_paths_open(struct agent *agent, const int netns_fds[static PATH_KINDS],
                    struct error *error);
/* Call `peer_paths_free` after the event loop has stopped. */
void peer_paths_close(struct agent *agent);
void peer_paths_free(struct agent *agent);

/* Takes ownership of a result of podnet_list_paths(). */
void peer_paths_update(struct agent *agent, struct podnet_paths *list, size_t count);
/* Returns the current choices for podnet_choose_paths(). Free them with mem_free(). */
struct path_peer *peer_paths_choices(const struct agent *agent, size_t *ret_count);

/* Gets what is known about the paths to a member. Returns false if it has no pod subnet yet. */
bool peer_paths_find(const struct agent *agent, const struct core_member *member,
                     struct podnet_paths *ret_paths);
/* Returns the network namespace of a probe endpoint, or -1 if it does not exist yet. */
int peer_paths_netns(const struct agent *agent, enum path_kind kind);

#endif
