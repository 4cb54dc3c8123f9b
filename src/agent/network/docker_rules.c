#include "agent/docker_rules.h"

#include <stdio.h>

#include "base/array.h"
#include "base/text.h"
#include "os/program.h"
#include "src/agent/agent_internal.h"
#include "src/agent/network/pod_network.h"

/* iptables-legacy has a global lock. */
#define IPTABLES       "iptables --wait 5 "
#define QUOTE(value)   #value
#define BIT_MATCH(bit) QUOTE(bit) "/" QUOTE(bit)

static const char *const docker_matches[] = {
    "-i " PODNET_LINK_PREFIX "+",
    "-o " PODNET_LINK_PREFIX "+",
    "-m connmark --mark " BIT_MATCH(PODNET_CONNECTION_MARK),
};
#define DOCKER_MATCHES_COUNT ARRAY_LENGTH(docker_matches)

static bool succeeds(const char *command)
{
    struct error ignored = ERROR_INIT;
    return program_run(command, PROGRAM_SHOW_NOTHING, &ignored) == 0;
}

/* The comment tells the rules of several agents apart. */
static bool edit_rule(const char *action, const char *match, const char *data_dir)
{
    char name[PODNET_NAME_BYTES_MAX], command[160];
    network_name(data_dir, name);
    TEXT_FORMAT(command, IPTABLES "%s FORWARD %s -m comment --comment %s -j ACCEPT", action, match,
                name);
    return succeeds(command);
}

void docker_rules_add(const char *data_dir)
{
    bool added = false;
    if (!succeeds(IPTABLES "--list-rules DOCKER") && !succeeds(IPTABLES "--list-rules DOCKER-USER"))
        return;
    for (size_t i = 0; i < DOCKER_MATCHES_COUNT; i++) {
        if (edit_rule("--check", docker_matches[i], data_dir))
            continue;
        added = edit_rule("--append", docker_matches[i], data_dir);
        if (!added) {
            agent_warn("Docker's firewall may drop pod traffic: `iptables -A FORWARD %s -j ACCEPT` "
                       "failed",
                       docker_matches[i]);
            return;
        }
    }
    if (added)
        agent_log("Docker is running: allowed pod traffic in the iptables FORWARD chain");
}

void docker_rules_remove(const char *data_dir)
{
    for (size_t i = 0; i < DOCKER_MATCHES_COUNT; i++)
        (void)edit_rule("--delete", docker_matches[i], data_dir);
}
