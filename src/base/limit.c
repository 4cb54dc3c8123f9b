/* The table of cluster limits, with the text of each warning. */
#include "base/limit.h"

#include <inttypes.h>

#include "base/assert.h"

static const struct limit_info infos[LIMITS_COUNT] = {
    [LIMIT_OBJECTS] = {"objects", "ObjectLimit", "objects",
                       "delete objects, or raise --max-objects on every node"},
    [LIMIT_NAMESPACE_OBJECTS] = {"namespace_objects", "NamespaceObjectLimit",
                                 "objects in one namespace",
                                 "delete objects, or raise --max-objects on every node"},
    [LIMIT_STATE_BYTES] = {"state_bytes", "StateSizeLimit", "bytes of cluster state",
                           "delete large ConfigMaps and Secrets"},
    [LIMIT_NAMESPACE_BYTES] = {"namespace_bytes", "NamespaceSizeLimit",
                               "bytes of objects in one namespace",
                               "delete large ConfigMaps and Secrets"},
    [LIMIT_ASSIGNMENTS] = {"assignments", "AssignmentLimit", "pods, including finished ones",
                           "delete finished Jobs, or run fewer pods"},
    [LIMIT_NODES] = {"nodes", "NodeLimit", "nodes", "split the cluster"},
    [LIMIT_REGISTERS] = {"registers", "RegisterLimit",
                         "registers for volume bindings, StatefulSet pods and CronJobs",
                         "delete unused PersistentVolumeClaims"},
    [LIMIT_LEASES] = {"leases", "LeaseLimit", "Leases", "delete unused Leases"},
    [LIMIT_NAMESPACE_REGISTERS] = {"namespace_registers", "NamespaceRegisterLimit",
                                   "Leases, volume bindings or StatefulSet pods in one namespace",
                                   "delete the unused ones"},
    [LIMIT_BANS] = {"bans", "BanLimit", "banned nodes",
                    "rotate the cluster key, then lift old bans"},
    [LIMIT_QUARANTINES] = {"quarantines", "QuarantineLimit", "quarantine records",
                           "delete the quarantined objects"},
    [LIMIT_DELETION_RANGES] = {"deletion_ranges", "DeletionRangeLimit", "records of old deletions",
                               "erase the state of long-absent nodes before they rejoin"},
    [LIMIT_SET_ASIDE] = {"set_aside", "SetAsideLimit", "objects set aside",
                         "run `shoal admin set-aside discard`"},
    [LIMIT_CREDENTIALS] = {"credentials", "CredentialLimit", "credentials",
                           "revoke unused credentials"},
    [LIMIT_NAMESPACE_NODE_PORTS] = {"namespace_node_ports", "NodePortLimit",
                                    "node ports in one namespace",
                                    "delete NodePort and LoadBalancer Services, or use an Ingress"},
    [LIMIT_NAMESPACE_ENDPOINTS] = {"namespace_endpoints", "EndpointLimit",
                                   "steps to compute the endpoints of one namespace",
                                   "use fewer Services, ports or pods in that namespace"},
    [LIMIT_NAMESPACE_DNS_BYTES] = {"namespace_dns_bytes", "DNSSizeLimit",
                                   "bytes of DNS names and backends in one namespace",
                                   "use fewer Services in that namespace"},
    [LIMIT_NAMESPACE_ROUTES] = {"namespace_routes", "IngressRouteLimit",
                                "Ingress routes in one namespace", "merge or delete rules"},
    [LIMIT_NAMESPACE_CERTIFICATES] = {"namespace_certificates", "IngressCertificateLimit",
                                      "Ingress certificates in one namespace",
                                      "use wildcard certificates"},
    [LIMIT_NAMESPACE_INGRESS_BYTES] = {"namespace_ingress_bytes", "IngressSizeLimit",
                                       "bytes of Ingresses in one namespace",
                                       "merge or delete rules"},
    [LIMIT_POLICY_PERCENT] = {"policy_percent", "NetworkPolicyLimit",
                              "NetworkPolicy rules and the work to evaluate them",
                              "merge rules, or select fewer pods"},
    [LIMIT_DISK_BYTES] = {"disk_bytes", "DiskSpaceLimit", "bytes on the data directory's disk",
                          "run `shoal image prune`, move volumes, or enlarge the disk"},
    [LIMIT_STATE_FILE_BYTES] = {"state_file_bytes", "StateFileLimit", "bytes in the state file",
                                "delete large ConfigMaps and Secrets"},
    [LIMIT_OPEN_FILES] = {"open_files", "OpenFileLimit", "open files of the agent",
                          "raise the agent's RLIMIT_NOFILE, or close idle clients"},
    [LIMIT_API_CONNECTIONS] = {"api_connections", "APIConnectionLimit", "API connections",
                               "spread the clients over more nodes"},
    [LIMIT_PEER_CONNECTIONS] = {"peer_connections", "PeerConnectionLimit",
                                "connections to other nodes",
                                "follow fewer logs and forward fewer ports through this node"},
    [LIMIT_DECLINES] = {"declines", "DeclineLimit", "records of pods that a node declined",
                        "delete workloads that no node can run"},
    [LIMIT_SERVICE_ADDRESSES] = {"service_addresses", "ServiceAddressLimit", "cluster IPs",
                                 "delete unused Services, or make them headless"},
    [LIMIT_NAMESPACE_QUOTA_BYTES] = {"namespace_quota_bytes", "QuotaSizeLimit",
                                     "bytes that the quotas of one namespace read",
                                     "merge its ResourceQuotas, or delete workloads"},
    [LIMIT_CSI_MOUNTS] = {"csi_mounts", "CSIMountLimit", "mounts of CSI volumes",
                          "run fewer pods with CSI volumes on this node"},
    [LIMIT_REPLICAS] = {"replicas", "ReplicaLimit", "replicas of one workload",
                        "split the workload"},
    [LIMIT_AUTOSCALER_SAMPLES] = {"autoscaler_samples", "AutoscalerSampleLimit",
                                  "samples for autoscalers",
                                  "autoscale fewer pods, or use fewer metrics"},
    [LIMIT_WAKE_PORTS] = {"wake_ports", "WakePortLimit", "Service ports that wake workloads",
                          "scale fewer workloads to zero"},
    [LIMIT_NAMESPACE_WAKE_PORTS] =
        {"namespace_wake_ports", "NamespaceWakePortLimit",
         "Service ports that wake the workloads of one namespace",
         "move some of its workloads that scale to zero to another namespace"},
};

const struct limit_info *limit_info(enum limit limit)
{
    ASSERT(limit < LIMITS_COUNT);
    return &infos[limit];
}

struct limit_usage limit_share(uint64_t own, uint64_t all, uint64_t max)
{
    uint64_t others = all > own ? all - own : 0;
    uint64_t available = max > others ? max - others : 0;
    uint64_t share = available * LIMIT_SHARE_FACTOR / (LIMIT_SHARE_FACTOR + 1);
    return (struct limit_usage){.used = own, .max = share > 0 ? share : 1};
}

uint64_t limit_percent(struct limit_usage usage)
{
    if (usage.max == 0)
        return 0;
    return usage.used <= UINT64_MAX / 100 ? usage.used * 100 / usage.max : 100;
}

void limit_describe(enum limit limit, struct limit_usage usage, struct buf *ret_message)
{
    const struct limit_info *info = limit_info(limit);
    uint64_t percent = limit_percent(usage);
    if (percent >= 100)
        buf_printf(ret_message, "the limit on %s is reached; %s", info->what, info->advice);
    else if (percent >= LIMIT_WARNING_PERCENT)
        buf_printf(ret_message, "over %" PRIu64 "%% of the limit on %s is in use; %s",
                   percent / 10 * 10, info->what, info->advice);
}
