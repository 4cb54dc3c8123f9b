/* The templates of the hints for the conditions that nodes report (shoal/problems.h). {name} is the
 * node. scripts/check verifies that every reason is listed. */
#include <string.h>

#include "base/array.h"
#include "base/text.h"
#include "src/api/problems/hints.h"

static const char fix_floating[] = "Fix the error in the message. The agent on {name} needs packet "
                                   "sockets (CONFIG_PACKET) and permission to add addresses.";
static const char fix_clock[] =
    "Set the clock of {name}, or enable NTP there with `timedatectl set-ntp true`.";
static const char fix_voters[] = "Bring back the voters that `shoal lease list` shows as down.";
static const char fix_disk[] =
    "Free disk space on {name}, for example by running `shoal image prune` there.";
static const char fix_volume_size[] = "Delete files from the volume, or raise the storage request "
                                      "of its PVC. `shoal volume list -A` shows the usage.";
static const char fix_policies[] =
    "Simplify or delete NetworkPolicies. `shoal get networkpolicies -A` lists them.";
static const char fix_set_aside[] =
    "Run `shoal admin set-aside list` on {name}, and restore or discard each object.";
static const char fix_faulty_disk[] =
    "Check the disk of {name} and its kernel messages with `journalctl -k`.";
static const char fix_nftables[] =
    "Check that the kernel of {name} supports nf_tables and NAT, by running `shoal doctor` there.";
static const char fix_objects[] = "Delete objects, or raise --max-objects on every node.";
static const char fix_state[] = "Find large ConfigMaps and Secrets with `shoal get "
                                "configmaps,secrets -A`, and delete those that are not needed.";
static const char fix_registers[] =
    "Find unused PVCs and Leases with `shoal get pvc,leases -A`, and delete them.";
static const char fix_services[] = "Find the namespace with the most Services with `shoal get "
                                   "services -A`, and delete or merge some.";
static const char fix_ingresses[] = "Find the namespace with the most rules with `shoal get "
                                    "ingresses -A`, and delete or merge some.";

static const struct {
    const char *reason, *template;
} conditions[] = {
    {"AgentStalled", "Report this as a bug, with the output of `journalctl -u shoal` on {name}."},
    {"APIUnavailable", "Fix the error in the message. If the port is in use on {name}, free it or "
                       "change the agent's --api-port."},
    {"ARPUnavailable", fix_floating},
    {"FloatingAddressFailure", fix_floating},
    {"HostAddressesUnknown", fix_floating},
    {"AuditLogFailed",
     "Fix the error in the message, for example by freeing disk space on {name}."},
    {"BuilderRunsAsRoot",
     "Upgrade {name} to Linux 5.19, or reject such builds by labeling the namespace with "
     "shoal.dev/user-namespaces=required. Restarting the agent clears this warning."},
    {"BackupDamaged", "Check the backup storage, and replace the damaged data with `shoal backup "
                      "run`."},
    {"BackupFailed",
     "Fix the error that `shoal backup status` shows. Then try again with `shoal backup run`."},
    {"BackupIncomplete",
     "See what is missing with `shoal backup status`, and complete it with `shoal backup run`."},
    {"BackupLate", "Check the storage and the connection to it. `shoal backup status` shows the "
                   "age of each backup."},
    {"BackupUnchecked",
     "Fix the error that `shoal backup status` shows, if any. Then run `shoal backup verify`."},
    {"ClockNotSet", fix_clock},
    {"ClockSkew", fix_clock},
    {"ClonedDisk", "Stop the agent that runs on the copy of the disk, and join that host as a new "
                   "node with an empty data directory."},
    {"ConntrackFull", "Raise the sysctl net.netfilter.nf_conntrack_max on {name}."},
    {"CronJobsBlocked", fix_voters},
    {"LeaseNotRenewed", "Find out from `journalctl -u shoal` on {name} why it could not reach most "
                        "voters. This warning lasts an hour."},
    {"NoMajority", fix_voters},
    {"VolumeMoveStuck", fix_voters},
    {"VolumeNotUnmounted", "Check the log of the CSI driver's pod on {name}. The volume stays "
                           "attached there until the driver has unmounted it."},
    {"DevicesUnavailable",
     "Follow the message. `journalctl -u shoal` on {name} lists every device that is unavailable."},
    {"DiskFull", fix_disk},
    {"DuplicateName",
     "Restart one of the agents with another --name. `shoal gossip status` shows their addresses."},
    {"Flapping", "Check the network, the power and the sleep settings of {name}."},
    {"FloatingAddressUnavailable",
     "Check that {name} is on the address's subnet, and that no other host uses the address. "
     "`shoal get addresspools` lists the pools."},
    {"FormerVolumes",
     "Find the volumes with `shoal volume list -A`. Export the files that you need, "
     "and delete the volumes to free the space."},
    {"IncompatiblePeer",
     "Install the version of {name} on the host in the message, or stop its agent."},
    {"IngressUnavailable", "Fix the error in the message. If a port is in use on {name}, free it "
                           "or change the agent's --http-port or --https-port."},
    {"LinkDegraded", "Open the port in the message. `shoal gossip status` on {name} shows the "
                     "path to each node."},
    {"LinkLossy", "Check the cables, switches and wireless links of both nodes. `shoal gossip "
                  "status` on {name} shows the loss."},
    {"LockedOut", "Copy a new join token to /etc/shoal/token on {name}, and restart its agent with "
                  "--join and --token-file /etc/shoal/token."},
    {"LogDiskFull",
     "Free space on the log disk of {name}, or change the agent's --log-dir or --log-file-size."},
    {"MemoryPressure", "Find the largest pods with `shoal top pods -A --sort-by memory`, and set "
                       "their memory requests and limits. Otherwise add memory to {name}."},
    {"NamespaceIsolated", fix_policies},
    {"NotSynchronized",
     "Follow the message, and check that {name} reaches its peers with `shoal net check`."},
    {"ObjectLimitTooLow", "Raise --max-objects on the node in the message, or delete objects."},
    {"ObjectsSetAside", fix_set_aside},
    {"OrphanedVolumes",
     "Adopt or delete the volumes that `shoal volume list -A` shows as orphaned."},
    {"OutdatedAgent", "Install the new release on the node in the message. To go "
                      "back to its version instead, delete the objects that use new features."},
    {"PodDNSUnavailable", "Let pods reach port 553 of {name}. `shoal net check` shows what fails."},
    {"PodNetworkFailure", "Fix the error in the message, and run `shoal doctor` on {name}."},
    {"PodsUnreachable", "Open the UDP port between the nodes, or load the wireguard module. `shoal "
                        "net check` shows what fails."},
    {"PodTrafficBlocked", "Run the commands that `shoal net check` prints, and save the rules in "
                          "the firewall of {name}."},
    {"PodTrafficUnencrypted",
     "Load the wireguard module on both nodes and restart their agents, or use private addresses."},
    {"ConnectionsNotHeld",
     "Install the kernel modules nfnetlink_queue and nft_queue on {name}, and restart its agent."},
    {"PoliciesNotEnforced", fix_nftables},
    {"ServicesUnavailable", fix_nftables},
    {"ServicePortInUse",
     "Give the Service another port, or stop its owner. `ss -lntup` shows processes on {name}."},
    {"HostPortInUse",
     "Give the pod another hostPort, or stop the process that `ss -lntup` shows on {name}."},
    {"SettingPending",
     "Follow the message, or restart the agent on {name} with its earlier --temporary setting."},
    {"SnapshotFailed", "Fix the error in the message. `shoal events -A --types Warning` shows the "
                       "failures of each PVC."},
    {"DiskFailed", fix_faulty_disk},
    {"DiskStuck", fix_faulty_disk},
    {"StateDiskFailed", fix_faulty_disk},
    {"RuntimeStuck", "Look for blocked tasks on {name} with `journalctl -k`, or reboot it."},
    {"EvacuationPaused", "Repair the nodes that `shoal get nodes` shows as NotReady."},
    {"StateOutdated",
     "Use another node until the disk of {name} has free space and accepts writes."},
    {"StateDamaged",
     "Check the disk of {name}, and read damage-report in its data directory. Then delete that "
     "file."},
    {"ObjectsLost",
     "The file damage-report in the data directory of {name} lists them. Apply them again, or "
     "restore them from a backup. Then delete that file."},
    {"VoteSuspended", "Start the voters that are down, or follow the message."},
    {"VotesLost", "Start the voters that are down, or follow the message."},
    {"StateNotWritable",
     "Free disk space on {name}, or check its disk for I/O errors with `journalctl -k`."},
    {"VolumeFileSystem", fix_faulty_disk},
    {"VolumeInDirectory", "Follow the message, or accept the limits of a directory by annotating "
                          "the PVC with shoal.dev/filesystem=host."},
    {"VolumeNotReserved", "Free disk space on {name}, or move the volume. Until then, writes "
                          "within its request can fail."},
    {"VolumeAlmostFull", fix_volume_size},
    {"VolumeOverSize", fix_volume_size},
    {"VolumeDiskFull",
     "Delete files from the largest volumes that `shoal volume list -A` shows on {name}, or move "
     "one to another node. To empty the trash, remove the entries of volumes/.trash."},
    {"VolumeMissing", "Mount the disk with the volume on {name} again, or restore the volume from "
                      "a backup. `shoal volume list -A` shows which PVCs are affected."},
    {"VolumeNotConverted", "Fix the error in the message, or keep the directory by annotating the "
                           "PVC with shoal.dev/filesystem=host."},
    {"VolumesWithoutPVC",
     "Adopt or delete the volumes that `shoal volume list -A` shows as orphaned."},
    {"VolumeRecovery", "Bring back the voters that `shoal lease list` shows as down. Then check "
                       "the volumes with `shoal volume list -A`."},
    {"WebhookFailing",
     "Repair the webhook, or delete its configuration. `shoal get "
     "validatingwebhookconfigurations,mutatingwebhookconfigurations` lists them."},

    /* Limits (base/limit.h) */
    {"ObjectLimit", fix_objects},
    {"NamespaceObjectLimit", fix_objects},
    {"StateSizeLimit", fix_state},
    {"NamespaceSizeLimit", fix_state},
    {"StateFileLimit", fix_state},
    {"AssignmentLimit", "Find finished Jobs with `shoal get jobs -A`, and delete them or set their "
                        "ttlSecondsAfterFinished."},
    {"NodeLimit", "Remove unused nodes, or split the cluster. `shoal get nodes` lists them."},
    {"RegisterLimit", fix_registers},
    {"LeaseLimit", fix_registers},
    {"NamespaceRegisterLimit", fix_registers},
    {"BanLimit", "Rotate the cluster key, and then lift old bans. `shoal node ban` lists them."},
    {"QuarantineLimit", "Delete the objects that `shoal admin quarantine list` shows."},
    {"DeletionRangeLimit",
     "Before you reconnect a node that has been offline for a long time, remove its state.mdb."},
    {"SetAsideLimit", fix_set_aside},
    {"CredentialLimit", "Find unused credentials with `shoal access list`, and revoke them."},
    {"NodePortLimit", "Replace NodePort and LoadBalancer Services with an Ingress. `shoal get "
                      "services -A` lists them."},
    {"EndpointLimit", fix_services},
    {"DNSSizeLimit", fix_services},
    {"IngressRouteLimit", fix_ingresses},
    {"IngressSizeLimit", fix_ingresses},
    {"IngressCertificateLimit",
     "Use wildcard certificates for the hosts that `shoal get ingresses -A` lists."},
    {"NetworkPolicyLimit", fix_policies},
    {"DiskSpaceLimit", fix_disk},
    {"OpenFileLimit", "Raise LimitNOFILE in the agent's service on {name}, or close idle clients."},
    {"APIConnectionLimit", "Point some clients of {name} at other nodes."},
    {"PeerConnectionLimit", "Follow fewer logs and forward fewer ports through {name}."},
    {"DeclineLimit", "Delete the workloads whose pods `shoal get pods -A` lists as Pending."},
    {"ServiceAddressLimit",
     "Delete the unused ones of `shoal get services -A`, or make them headless."},
    {"QuotaSizeLimit",
     "Merge the quotas that `shoal get resourcequotas -A` lists, or delete workloads."},
    {"ReplicaLimit", "Split the largest workload."},
    {"AutoscalerSampleLimit", "Autoscale fewer pods, or use fewer metrics."},
    {"WakePortLimit", "Scale fewer workloads to zero."},
    {"NamespaceWakePortLimit",
     "Move some of the workloads that scale to zero to another namespace."},
    {"CSIMountLimit", "Run fewer pods with CSI volumes on {name}."},
};
#define CONDITIONS_COUNT ARRAY_LENGTH(conditions)

enum hint hint_of_condition(const char *reason)
{
    for (size_t i = 0; i < CONDITIONS_COUNT; i++)
        if (string_equal(conditions[i].reason, reason))
            return (enum hint)(HINT_FIRST_CONDITION + i);
    return HINT_NONE;
}

const char *hint_condition_template(enum hint hint)
{
    const size_t index = (size_t)hint - HINT_FIRST_CONDITION;
    return index < CONDITIONS_COUNT ? conditions[index].template : NULL;
}
