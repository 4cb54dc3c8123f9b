/* Tests the pod network periodically, and reports what the node cannot repair as its problems
 * (docs/adr/0152). The paths to other nodes are probed by peer_paths.h. */
#ifndef SHOAL_AGENT_NETWORK_SELF_TEST_H
#define SHOAL_AGENT_NETWORK_SELF_TEST_H

struct agent;

/* Call it once the probe endpoints exist. */
void self_test_open(struct agent *agent);
/* Call `self_test_free` after the event loop has stopped. */
void self_test_close(struct agent *agent);
void self_test_free(struct agent *agent);

#endif
