/* Hints that map kubectl and docker commands to their Shoal equivalents. */
#include <string.h>

#include "cli_internal.h"

static const struct {
    const char *word;
    const char *hint;
} hints[] = {
    {"auth", "use `kubectl auth can-i`, or `shoal access list` to see credentials"},
    {"build", "`shoal image build -t NAME DIR` builds an image from a Dockerfile"},
    {"cat", "`shoal get KIND NAME -o yaml` shows an object"},
    {"cluster-info", "`shoal status` shows the cluster"},
    {"compose", "`shoal up` and `shoal down` run a Compose project"},
    {"config", "`shoal kubeconfig merge` adds a cluster to your kubeconfig; --context selects one"},
    {"images", "`shoal image list` lists images"},
    {"info", "`shoal status` shows the cluster"},
    {"inspect", "`shoal describe KIND NAME` and `shoal get KIND NAME -o yaml` show details"},
    {"join", "`shoal agent --join HOST --token-file FILE` joins a cluster"},
    {"kill", "`shoal delete pod NAME` terminates a pod"},
    {"load", "`shoal image load FILE` loads an image archive"},
    {"login",
     "`shoal create secret docker-registry` stores registry credentials for imagePullSecrets"},
    {"ls", "`shoal get KIND` lists objects"},
    {"nodes", "`shoal get nodes` lists nodes"},
    {"pods", "`shoal get pods` lists pods"},
    {"ps", "`shoal get pods` lists pods"},
    {"pull", "pods pull their images automatically; `shoal image pull` pulls one in advance"},
    {"replace", "`shoal apply -f FILE` updates existing objects"},
    {"restart", "`shoal rollout restart KIND/NAME` performs a rolling restart"},
    {"rm", "`shoal delete KIND NAME` removes an object"},
    {"rmi", "`shoal image rm` removes images"},
    {"set env", "`shoal edit KIND NAME` changes environment variables"},
    {"set resources", "`shoal edit KIND NAME` changes requests and limits"},
    {"start", "`shoal agent` starts a node, `shoal apply -f FILE` a workload"},
    {"stats", "`shoal top pods` shows CPU and memory usage"},
    {"stop", "`shoal delete KIND NAME` stops a workload"},
    {"taint", "`shoal edit node NAME` changes its spec.taints"},
};

const char *cli_command_hint(const char *word)
{
    for (size_t i = 0; i < sizeof(hints) / sizeof(hints[0]); i++)
        if (strcmp(hints[i].word, word) == 0)
            return hints[i].hint;
    return NULL;
}
