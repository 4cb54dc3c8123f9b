/* Commands that people know from kubectl and docker, and what does the same here. */
#include <string.h>

#include "cli_internal.h"

static const struct {
    const char *word;
    const char *here;
} habits[] = {
    {"auth", "`kubectl auth can-i` answers here, too; `shoal access list` shows who may what"},
    {"build", "`shoal image build -t NAME DIR` makes an image from a Dockerfile"},
    {"cat", "`shoal get KIND NAME -o yaml` shows an object"},
    {"cluster-info", "`shoal status` shows the cluster"},
    {"config", "`shoal kubeconfig` writes the file for kubectl; --server or $SHOAL_SERVER says "
               "which agent `shoal` asks"},
    {"images", "`shoal image list` shows them"},
    {"info", "`shoal status` shows the cluster"},
    {"inspect", "`shoal describe KIND NAME` and `shoal get KIND NAME -o yaml` tell all"},
    {"join", "`shoal agent --join HOST --token-file FILE` joins a cluster"},
    {"kill", "`shoal delete pod NAME` ends a pod"},
    {"load", "`shoal image load FILE` takes an archive of images"},
    {"login",
     "`shoal create secret docker-registry` keeps a registry's password for imagePullSecrets"},
    {"ls", "`shoal get KIND` lists objects"},
    {"nodes", "`shoal get nodes` lists them"},
    {"pods", "`shoal get pods` lists them"},
    {"ps", "`shoal get pods` lists them"},
    {"pull", "pods pull their images themselves; `shoal image pull` does it before"},
    {"replace", "`shoal apply -f FILE` changes what is there"},
    {"restart", "`shoal rollout restart KIND/NAME` replaces pods step by step"},
    {"rm", "`shoal delete KIND NAME` removes an object"},
    {"rmi", "`shoal image rm` removes images"},
    {"set env", "`shoal edit KIND NAME` changes variables"},
    {"set resources", "`shoal edit KIND NAME` changes requests and limits"},
    {"start", "`shoal agent` starts a node, `shoal apply -f FILE` a workload"},
    {"stats", "`shoal top pods` shows who uses processor and memory"},
    {"stop", "`shoal delete KIND NAME` ends a workload"},
    {"taint", "`shoal edit node NAME` changes its spec.taints"},
};

const char *cli_habit(const char *word)
{
    for (size_t i = 0; i < sizeof(habits) / sizeof(habits[0]); i++)
        if (strcmp(habits[i].word, word) == 0)
            return habits[i].here;
    return NULL;
}
