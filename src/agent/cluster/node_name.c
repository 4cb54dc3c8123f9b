#include "node_name.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent_internal.h"
#include "base/bytes.h"
#include "disk/disk.h"

#define RECORD_ARENA_BYTES_MAX ((size_t)1 << 20)

int node_name_choose(struct agent *agent, struct error *error)
{
    const char *name = agent->options->name;
    if (name == NULL && gethostname(agent->name, sizeof(agent->name)) < 0)
        return error_set_errno(error, errno, "cannot read the host name; use --name");
    if (name != NULL && strlen(name) >= sizeof(agent->name))
        return error_set(error, ERROR_INVALID, "--name is longer than %zu characters",
                         sizeof(agent->name) - 1);
    if (name != NULL)
        (void)snprintf(agent->name, sizeof(agent->name), "%s", name);
    agent->name[sizeof(agent->name) - 1] = '\0';
    for (char *c = agent->name; *c != '\0'; c++) /* Kubernetes node names are lowercase. */
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    return agent->name[0] != '\0'
               ? 0
               : error_set(error, ERROR_INVALID, "the host name is empty; use --name");
}

static void reconcile_name(struct agent *agent, struct bytes stored)
{
    char last[sizeof(agent->name)];
    (void)snprintf(last, sizeof(last), "%.*s", (int)stored.size_bytes, (const char *)stored.data);
    if (strcmp(last, agent->name) == 0)
        return;
    if (agent->options->name != NULL) {
        agent_warn("node %s is now named %s; update the workloads that select it by name, and give "
                   "Compose services with host directories the constraint `node.hostname == %s`",
                   last, agent->name, agent->name);
        return;
    }
    agent_log("the host is named %s, but the node keeps its name %s; use --name to change it",
              agent->name, last);
    memcpy(agent->name, last, sizeof(last));
}

static bool find_own_record(void *context, struct bytes key, struct bytes value)
{
    struct agent *agent = context;
    struct wire_arena arena;
    struct wire_member record;
    (void)key;
    wire_arena_init(&arena, RECORD_ARENA_BYTES_MAX);
    const bool is_own = wire_member_decode(value, &arena, &record) == WIRE_OK &&
                        record.node == agent->identity.id && record.name.size_bytes > 0;
    if (is_own)
        reconcile_name(agent, record.name);
    wire_arena_fini(&arena);
    return !is_own;
}

int node_name_restore(struct agent *agent, struct error *error)
{
    return disk_each(agent->disk, DISK_MEMBERS, find_own_record, agent, error);
}
