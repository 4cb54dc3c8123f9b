/* The templates of all hints.
 *
 * A hint says what to do in words that also make sense in the dashboard, and then gives the command
 * in backticks. Its sentences are in order of importance, because later ones may be left out. The
 * hint of a namespace's problem addresses a tenant, and names no object outside that namespace.
 *
 * The placeholders are the members of `struct hint_names`, and these phrases:
 *   {object}  "KIND/NAME -n NAMESPACE"
 *   {edit}    "with `shoal edit {object}`", or what takes its place for Compose projects and Jobs
 */
#include "src/api/problems/hints.h"

static const char *const templates[HINT_FIRST_CONDITION] = {
    /* The cluster */
    [HINT_NODE_DOWN] = "Check the node's power, network and agent. If it is gone for good, run "
                       "`shoal node remove {name}`.",
    [HINT_NODE_CUT_OFF] = "This node reaches few others, so {name} may still be running. Check the "
                          "network. Only if it is gone for good, run `shoal node remove {name}`.",
    [HINT_NODE_BLOCKS] = "Start {name}, with a current agent. If it is gone for good, run `shoal "
                         "node remove {name}`.",
    [HINT_NODE_FORMER] = "If the earlier node is gone for good, run `shoal node remove {name}`. "
                         "That does not affect the running one.",
    [HINT_NODE_SUSPECT] =
        "Wait a few seconds. If the node does not recover, check its power, network and agent.",
    [HINT_DISK_PRESSURE] =
        "Free disk space on {name}, for example by running `shoal image prune` there.",
    [HINT_SAFE_MODE] =
        "When the repair is finished, restart the agent on {name} without --safe-mode.",
    [HINT_NETWORK_UNAVAILABLE] = "Load the kernel modules in the message, or fix the firewall of "
                                 "{name}. `shoal net check` shows what fails.",
    [HINT_ROUTE_OVERLAP] = "Remove the route from {name} if pods need those addresses.",
    [HINT_UNKNOWN_CONDITION] = "See `shoal describe {object}`. The agent's log on that node has "
                               "details: `journalctl -u shoal`.",
    [HINT_FAILOVER_PAUSED] =
        "Check this node's network, and the power of the nodes that `shoal get nodes` shows as "
        "down. Failover resumes when half of the nodes are reachable.",
    [HINT_INCOMPLETE] = "Try again in a few seconds, or query another node.",
    [HINT_NO_VOTERS] =
        "Start the nodes that are down, and run `shoal net check`. If the first node is lost, "
        "stop all agents but this one, and remove those nodes here to take over the vote.",
    [HINT_QUARANTINED] = "Correct the object with `shoal edit {object}`. If it is not needed, run "
                         "`shoal delete {object}`.",
    [HINT_QUARANTINED_OTHER] = "Edit or delete the object. An administrator can find it with "
                               "`shoal admin quarantine list`.",
    [HINT_BLOCKED] = "Fix the namespace's objects. An administrator must then release the records "
                     "that `shoal admin quarantine list` shows.",
    [HINT_RECEIVER_FAILING] = "Repair the receiver, or add it again with the right URL. Then test "
                              "it with `shoal alert test {other}`.",
    [HINT_TRUNCATED] = "Fix the problems that are listed to see the others.",
    [HINT_CREDENTIAL_EXPIRING] =
        "If it is still needed, give its user the new kubeconfig that `shoal kubeconfig --access "
        "{other}` prints. Otherwise run `shoal access revoke {other}`.",
    [HINT_TOKEN_EXPIRING] = "Get a new kubeconfig. An administrator can print one with `shoal "
                            "kubeconfig --access {other}`.",
    [HINT_AUTHORITY_EXPIRING] =
        "Create a new CA with `shoal key rotate`. Update the clients that `shoal key retire "
        "--dry-run` lists, and then switch to it with `shoal key retire`.",
    [HINT_TOKEN_SECRET_EXPIRING] =
        "Delete the Secret with `shoal delete {object}`. If it is still needed, create it again, "
        "and give the new token to the program that uses it.",
    [HINT_ROTATION_UNFINISHED] = "Update the clients that `shoal key retire --dry-run` lists. Then "
                                 "run `shoal key retire`.",
    [HINT_PROVIDER_UNREACHABLE] = "Check that the node can reach the provider. An administrator "
                                  "can see the error with `shoal access provider`.",
    [HINT_BACKUPS_OFF] = "Give the storage and its password to `shoal backup configure`. If this "
                         "cluster needs no backups, run `shoal backup disable`.",

    /* Pods that are on a node */
    [HINT_POD_UNKNOWN] = "Read the pod's events with `shoal describe pod/{pod} -n {namespace}`.",
    [HINT_POD_STARTING] = "Wait for the pod to start. If it takes too long, see `shoal describe "
                          "pod/{pod} -n {namespace}`.",
    [HINT_POD_NODE_DOWN] = "The pod's node is down, so ask an administrator to restart or remove "
                           "it. `shoal why {object}` shows when the pod is replaced.",
    [HINT_POD_WAITS] = "Wait for the other pod to stop, or stop it. `shoal get pods -n {namespace} "
                       "-o wide` lists the pods.",
    [HINT_POD_FAILED] =
        "Read why the container failed with `shoal logs {pod} -c {container} -n {namespace}`. Then "
        "remove the pod with `shoal delete pod/{pod} -n {namespace}`.",
    [HINT_POD_INTERRUPTED] =
        "The pod was stopped through no fault of its own. Remove it with `shoal delete pod/{pod} "
        "-n {namespace}`, and run it again if no workload does.",
    [HINT_POD_DEADLINE] = "Raise activeDeadlineSeconds {edit}.",
    [HINT_POD_QUOTA] = "Wait for older pods to stop, or ask an administrator to raise the quota. "
                       "`shoal describe resourcequota -n {namespace}` shows its usage.",
    [HINT_POD_MAJORITY] =
        "The pod needs the consent of a majority of the voters. If it keeps waiting, an "
        "administrator can find those that are down with `shoal lease list`.",
    [HINT_POD_SANDBOX] =
        "The node cannot set up the pod. Read the error with `shoal describe pod/{pod} -n "
        "{namespace}`, and ask an administrator to run `shoal doctor` on that node.",
    [HINT_EXITS] = "Read why the container exits with `shoal logs {pod} -c {container} -n "
                   "{namespace} --previous`.",
    [HINT_EXITED] =
        "Read why the container exited with `shoal logs {pod} -c {container} -n {namespace}`.",
    [HINT_COMPLETES] = "The container exits successfully, so it is restarted. Use a Job for a task "
                       "that finishes, or give it a command that keeps running {edit}.",
    [HINT_CANNOT_START] = "Correct the command, user or mounts of container {container} {edit}.",
    [HINT_HOOK] = "Correct the postStart hook of container {container} {edit}.",
    [HINT_PORT_CLOSED] = "Make the server listen on 0.0.0.0, or correct the port {edit}. A server "
                         "that starts slowly needs a health check with a start_period.",
    [HINT_READINESS] =
        "Read why the application is not ready with `shoal logs {pod} -c {container} -n "
        "{namespace}`. If the readiness probe is wrong, correct it {edit}.",
    [HINT_LIVENESS] =
        "Read why the application stopped responding with `shoal logs {pod} -c {container} -n "
        "{namespace} --previous`. If the liveness probe is wrong or too strict, correct it {edit}.",
    [HINT_STARTUP] =
        "Read how far the application got with `shoal logs {pod} -c {container} -n {namespace}`. "
        "If it needs more time, raise the failureThreshold of the startup probe {edit}.",
    [HINT_MEMORY_LIMIT] = "Raise the memory limit of container {container} {edit}.",
    [HINT_MEMORY_REQUEST] = "The node ran out of memory. Set a memory request and limit that cover "
                            "the pod's usage {edit}.",
    [HINT_STORAGE] = "The pod used too much disk space. Move its data to a PVC, or raise its "
                     "storage request and limit {edit}.",
    [HINT_IMAGE_NAME] = "Correct the image name or tag of container {container} {edit}.",
    [HINT_IMAGE_ACCESS] = "The registry denies access to the image, or hides that it does not "
                          "exist. Correct the image name or imagePullSecrets {edit}.",
    [HINT_IMAGE_PULL] = "Check that the nodes can reach the registry. If the image name of "
                        "container {container} is wrong, correct it {edit}.",
    [HINT_IMAGE_ABSENT] = "Load the image into the cluster, or correct the image name or "
                          "imagePullPolicy of container {container} {edit}.",
    [HINT_SOURCE] = "Check the volume's Secret, and that pods with the label shoal.dev/fetch may "
                    "run and reach the source. If the URL is wrong, correct it {edit}.",
    [HINT_SPEC] = "Correct the setting that the message names {edit}.",
    [HINT_SECRET_MISSING] = "Create the Secret `{other}` in namespace {namespace}, or remove the "
                            "reference to it {edit}.",
    [HINT_SECRET_KEY_MISSING] = "Add the key with `shoal edit secret/{other} -n {namespace}`. If "
                                "it is not needed, remove the reference to it {edit}.",
    [HINT_CONFIGMAP_MISSING] = "Create the ConfigMap `{other}` in namespace {namespace}, or remove "
                               "the reference to it {edit}.",
    [HINT_CONFIGMAP_KEY_MISSING] =
        "Add the key with `shoal edit configmap/{other} -n {namespace}`. If it is not needed, "
        "remove the reference to it {edit}.",
    [HINT_CONFIG_REPLACED] = "Check the new values before the pod is replaced. To apply them now, "
                             "run `shoal restart {object}`.",
    [HINT_CONFIG_REPLACED_ONCE] = "Check the new values before you create the pod again.",

    /* Pods that are on no node, and workloads */
    [HINT_WHY] = "See the verdict of each node with `shoal why {object}`.",
    [HINT_DEVICES_HELD] =
        "Give that workload a lower priority than the model, such as with priorityClassName: "
        "shoal-preemptible, or wait until it ends. `shoal why {object}` shows the queue.",
    [HINT_RESOURCES] = "Add a node, or lower the pod's resource requests {edit}. `shoal why "
                       "{object}` shows what each node lacks.",
    [HINT_CONSTRAINTS] =
        "Label or add a node, or relax the pod's node selector, affinity or spread constraints "
        "{edit}. `shoal why {object}` shows the verdict of each node.",
    [HINT_TAINTS] = "Remove the taint from a node, or add a toleration {edit}. `shoal why "
                    "{object}` shows the verdict of each node.",
    [HINT_CORDONED] = "Ask an administrator to uncordon a node. `shoal why {object}` shows which "
                      "nodes are cordoned.",
    [HINT_NOT_ADMITTED] =
        "Ask an administrator about the webhook or policy, or change the pod to satisfy it {edit}.",
    [HINT_GATED] = "Check the controller or scheduler for which the pod waits. `shoal describe "
                   "{object}` shows its events.",
    [HINT_KILLS_NODES] =
        "The workload may be crashing nodes. Set a memory limit and review its privileges {edit}.",
    [HINT_CLAIM_MISSING] = "Create or restore the PVC `{other}` in namespace {namespace}, or "
                           "correct the claimName {edit}.",
    [HINT_CLAIM_UNMATCHED] =
        "Create a PersistentVolume that matches the PVC, or create the PVC again with the default "
        "storage class. See `shoal describe pvc/{other} -n {namespace}`.",
    [HINT_CLAIM_BUSY] =
        "Wait until the volume is available. `shoal volume list -n {namespace}` shows its state.",
    [HINT_CLAIM_FAILS_OVER] = "Wait for the volume's lease to expire, or bring its node back. To "
                              "shorten later waits, run `shoal annotate pvc/{other} -n {namespace} "
                              "--overwrite shoal.dev/failover-seconds=15`.",
    [HINT_CLAIM_DELETING] =
        "Save any data that you need, stop the pods that still use the PVC, and create it again. "
        "`shoal volume list -n {namespace}` shows those pods.",
    [HINT_CLAIM_NODE_DOWN] = "Bring the volume's node or disk back. If it is gone for good, "
                             "restore the volume from a backup. "
                             "`shoal volume list -n {namespace}` shows the node.",
    [HINT_CLAIM_HAS_REPLICA] =
        "Bring the volume's node back, or have an administrator power it off and remove it. "
        "`shoal volume list -n {namespace}` shows the age of the replica.",
    [HINT_CLAIM_ACCEPT_LOSS] =
        "Bring the volume's node or disk back, or accept the loss of the newest writes with `shoal "
        "volume failover {other} -n {namespace}`.",
    [HINT_ROLLOUT_FAILED] =
        "Fix the new pods, or return to the previous version with `shoal rollback {object}`.",
    [HINT_UPDATE_DATA] = "The old pod serves while the download is retried. Fix the cause, or run "
                         "`shoal rollback {object}`. If the disk cannot hold both versions, "
                         "delete the old pod.",
    [HINT_JOB_FAILED] = "Read why the Job failed with `shoal logs {object}`. Then remove it with "
                        "`shoal delete {object}`.",
    [HINT_JOB_QUOTA] = "Waiting does not help. Ask an administrator to raise the quota, or create "
                       "the Job again with smaller requests. "
                       "`shoal describe resourcequota -n {namespace}` shows the limits.",
    [HINT_JOB_DEADLINE] = "Raise activeDeadlineSeconds in the Job's manifest. Remove the failed "
                          "Job with `shoal delete {object}`.",

    /* Autoscalers */
    [HINT_AUTOSCALER_TARGET] = "Correct scaleTargetRef with `shoal edit {object}`. If the "
                               "autoscaler is not needed, run `shoal delete {object}`.",
    [HINT_AUTOSCALER_REQUEST] =
        "Utilization is a percentage of the request, so set resources.requests in the target's "
        "containers. `shoal describe {object}` names the target.",
    [HINT_AUTOSCALER_METRIC] = "Check the name and the source of each metric. `shoal describe "
                               "{object}` shows which have no value.",

    /* Problems with a memory */
    [HINT_REPEATED_CRASHES] =
        "Read why the container exited with `shoal logs {other} -c {container} -n {namespace} "
        "--previous`. `shoal events {object} --since 7d` lists the earlier crashes.",
    [HINT_REPEATED_OOM] = "Raise the memory limit of container {container} {edit}. `shoal top "
                          "{object} --since 7d` shows how its usage has grown.",
    [HINT_CRONJOB_FAILED] =
        "Read why the run failed with `shoal logs {object} --since 7d --tail 20`. The problem ends "
        "when a run succeeds. To start one now, run `shoal create job {other} --from "
        "cronjob/{name} -n {namespace}`.",
    [HINT_PIPELINE_FAILED] = "Find the run that failed or hangs with `shoal get pipelineruns -n "
                             "{namespace}`. The problem ends when a scheduled run succeeds.",
    [HINT_RUN_OVERDUE] =
        "See which runs are active with `shoal describe {object}`, and delete one that hangs. "
        "Limit the duration of runs with activeDeadlineSeconds {edit}.",

    /* Volumes */
    [HINT_REPLICA_FAILING] = "Check the disk space and the network of the replica's node. `shoal "
                             "volume list -n {namespace}` shows the state of each replica.",
    [HINT_REPLICA_PENDING] = "Wait for the first copy to finish. `shoal volume list -n "
                             "{namespace}` shows the state of each replica.",
    [HINT_REPLICA_NODE_DOWN] =
        "Ask an administrator to restart or remove the node that is down. `shoal volume list -n "
        "{namespace}` shows the state of each replica.",
    [HINT_REPLICA_NO_NODE] = "Add a node that meets the conditions in the message, or change the "
                             "PVC's replication settings {edit}.",
    [HINT_NOT_REPLICATED] = "Keep a copy on another node with `shoal annotate {object} "
                            "shoal.dev/replicas=1`. If the data needs none, use 0 instead of 1.",
    [HINT_CSI_DRIVER] = "Install the CSI driver, or repair its pods. `shoal get csinodes -o yaml` "
                        "shows the drivers of each node.",
    [HINT_CSI_PROVISIONING] =
        "Check the logs of the CSI driver's provisioner. `shoal get events -n "
        "{namespace}` shows what it has reported.",
    [HINT_CSI_ATTACHMENT] =
        "Stop any pod that holds the volume on another node, or check the logs of "
        "the CSI driver's attacher. `shoal get volumeattachments` shows where "
        "volumes are attached.",
    [HINT_SINGLE_NODE] = "Add a node, or configure off-site backups.",
    [HINT_FAILOVER_WITHHELD] =
        "Bring the volume's node or disk back, or accept the loss with `shoal "
        "volume failover {name} -n {namespace}`.",
    [HINT_FAILED_OVER] =
        "If the old node returns, it keeps lost writes in an orphaned volume. Find it with `shoal "
        "volume list -n {namespace}`. This note ends after an hour.",
    [HINT_NEWER_VOLUME] = "Compare the volumes with `shoal volume list -n {namespace}`, and adopt "
                          "the newer one as the message says.",
    [HINT_VOLUME_GONE] =
        "Copy the data that you need out of the pod before it stops. To keep using that data "
        "instead, find its volume with `shoal volume list -n {namespace}` and adopt it.",
    [HINT_VOLUME_DELETING] =
        "If the data is still needed, copy it to a new PVC with `shoal volume snapshot {other} -n "
        "{namespace}` before the pod stops. Then use that PVC in the workload.",
    [HINT_RESTORING] =
        "Wait for the restore to finish. If its command was interrupted, discard the temporary PVC "
        "with `shoal delete pvc/{other} -n {namespace}`, and restore again.",
    [HINT_ADOPTING] = "Wait for the restore to finish. If its command was interrupted, run it "
                      "again. `shoal volume list -n {namespace}` shows the volumes.",

    /* Services and Ingresses */
    [HINT_NO_ENDPOINTS] = "Compare the Service's selector with the labels of its pods. `shoal "
                          "describe {object}` shows the closest match.",
    [HINT_TARGET_PORT] = "Correct the target port {edit}, or make the server listen on 0.0.0.0. A "
                         "server that starts slowly needs a readiness probe.",
    [HINT_PORT_TAKEN] = "Free the port, or choose another one {edit}.",
    [HINT_FLOATING_ADDRESS] =
        "Check that a pool permits the address, and that a live node is on its subnet. An "
        "administrator can see the pools with `shoal get addresspools`.",
    [HINT_OVER_BUDGET] = "Delete or merge Services and Ingress rules. `shoal get "
                         "services,ingresses -n {namespace}` lists them.",
    [HINT_INGRESS_SETTING] = "Correct the setting that the message names {edit}.",
    [HINT_INGRESS_PORT_TAKEN] = "Delete the Service that holds the port, or give it another port. "
                                "An administrator can find it with `shoal get services -A`.",
    [HINT_INGRESS_BACKEND] = "Create the Service or port, or correct the backend {edit}. `shoal "
                             "get services -n {namespace}` lists the Services.",
    [HINT_INGRESS_NO_PODS] = "Fix the pods of the Service, or its selector. `shoal describe "
                             "service/{other} -n {namespace}` shows which pods it selects.",
    [HINT_INGRESS_HOST_TAKEN] =
        "Move the Ingress to the namespace that owns the host, or choose another host {edit}.",
    [HINT_INGRESS_NOT_ENFORCED] = "All clients can connect. Add authentication to the application, "
                                  "or run `shoal delete {object}`.",
    [HINT_INGRESS_USERS] =
        "Store valid htpasswd lines in the Secret `{other}` in namespace {namespace}.",
    [HINT_INGRESS_KEYS] = "`shoal access key {other} -n {namespace}` lists the keys. Its options "
                          "--add and --revoke change them.",
    [HINT_CANARY_STOPPED] = "Fix the canary's pods. Then resume it with `shoal annotate {object} "
                            "shoal.dev/canary-stopped-`.",
    [HINT_CANARY_WAITING] =
        "Wait until the canary's pods are Ready. `shoal describe {object}` shows its backends.",
    [HINT_CERTIFICATE_INVALID] =
        "Store a valid certificate and key in the Secret `{other}` in namespace {namespace}, or "
        "let Shoal obtain them. `shoal describe {object}` shows the progress.",
    [HINT_CERTIFICATE_FAILED] =
        "Fix the error in the message. For HTTP-01, the host's DNS name must point to the cluster, "
        "and port 80 must be reachable. `shoal describe {object}` shows earlier attempts.",
    [HINT_CERTIFICATE_EXPIRING] =
        "Store a new certificate in the Secret `{other}` in namespace {namespace}. If Shoal should "
        "renew it, `shoal describe {object}` shows why it has not.",
};

const char *hint_template(enum hint hint)
{
    return hint < HINT_FIRST_CONDITION ? templates[hint] : hint_condition_template(hint);
}
