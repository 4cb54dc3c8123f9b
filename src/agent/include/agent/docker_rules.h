/* Docker sets the policy of the iptables FORWARD chain to DROP, which no nftables table can
 * override. These rules accept the pods' traffic at the end of that chain, so Docker's rules and
 * those of the administrator take precedence (docs/adr/0158). Both functions run iptables, and
 * block for a few milliseconds. */
#ifndef SHOAL_AGENT_DOCKER_RULES_H
#define SHOAL_AGENT_DOCKER_RULES_H

/* Adds the missing rules if Docker's chains exist, and logs the result. Call it after forwarding is
 * on: Docker sets the policy only if forwarding is off, and creates its chains first. */
void docker_rules_add(const char *data_dir);
/* Removes the rules of the agent with this data directory, if there are any. */
void docker_rules_remove(const char *data_dir);

#endif
