#include "src/node/runtime/lifecycle/shared_network.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include <sys/stat.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/text.h"
#include "os/file.h"
#include "src/node/runtime/common/netns.h"
#include "src/node/runtime/storage/volumes.h"

static bool provides_for(const struct managed_pod *provider, const struct managed_pod *pod)
{
    return provider->spec.offered_network != NULL && pod->spec.joined_network != NULL &&
           string_equal(provider->spec.offered_network, pod->spec.joined_network) &&
           string_equal(string_or_empty(provider->spec.namespace_name),
                        string_or_empty(pod->spec.namespace_name));
}

const struct managed_pod *shared_network_find(const struct managed_pod *pod, struct error *error)
{
    struct managed_pod *other;
    RB_FOREACH (other, pod_tree, &pod->runtime->pods)
        if (provides_for(other, pod) && other->stage == POD_UP && !other->adopting &&
            !managed_pod_is_terminating(other))
            return other;
    error_set(error, ERROR_UNAVAILABLE,
              "the pod shares the network of %.100s, which is not running on this node",
              pod->spec.joined_network);
    return NULL;
}

bool shared_network_is_lost(const struct managed_pod *pod)
{
    struct managed_pod *other;
    if (pod->spec.joined_network == NULL)
        return false;
    /* A provider that is not adopted yet withdraws its network if it turns out to be gone. */
    RB_FOREACH (other, pod_tree, &pod->runtime->pods)
        if (provides_for(other, pod) && (other->stage == POD_UP || other->adopting) &&
            memcmp(other->record.ip.ip, pod->record.ip.ip, sizeof(pod->record.ip.ip)) == 0)
            return false;
    return true;
}

void shared_network_withdraw(const struct managed_pod *provider)
{
    struct managed_pod *pod;
    if (provider->spec.offered_network == NULL)
        return;
    RB_FOREACH (pod, pod_tree, &provider->runtime->pods)
        if (provides_for(provider, pod) && !pod->adopting)
            managed_pod_check(pod);
}

/* ---- Joining */

/* As in Docker, the pods share these files. A VPN client replaces the name servers there. */
static const char *const shared_files[] = {"etc/hosts", "etc/resolv.conf"};

struct join_job {
    struct worker_job job;
    struct managed_pod *pod;
    uint32_t epoch;
    pid_t pause_pid;
    /* These describe the provider, which may be freed while the job runs. */
    char provider_id[RUNTIME_POD_ID_CHARS + 1];
    pid_t provider_pid;
    struct address address;
    char paths[ARRAY_LENGTH(shared_files)][RUNTIME_PATH_BYTES_MAX];
    struct error error;
    bool failed;
};

static int identify_network(pid_t pause_pid, const char *pod_id, ino_t *ret_inode,
                            struct error *error)
{
    struct stat status;
    fd_auto_t fd = netns_open(pause_pid, pod_id, error);
    if (fd < 0)
        return -1;
    if (fstat(fd, &status) < 0)
        return error_set_errno(error, errno, "cannot identify the network namespace");
    *ret_inode = status.st_ino;
    return 0;
}

static int write_etc_files(const struct join_job *job, struct error *error)
{
    char paths[ARRAY_LENGTH(shared_files)][RUNTIME_PATH_BYTES_MAX];
    for (size_t i = 0; i < ARRAY_LENGTH(shared_files); i++) {
        managed_pod_path(job->pod, paths[i], shared_files[i]);
        (void)unlink(paths[i]); /* An earlier sandbox's link would lead to the provider's file. */
    }
    if (volumes_write_etc(job->pod, &job->address, error) < 0)
        return -1;
    for (size_t i = 0; i < ARRAY_LENGTH(shared_files); i++)
        if (unlink(paths[i]) < 0 || link(job->paths[i], paths[i]) < 0)
            return error_set_errno(error, errno, "%s", paths[i]);
    return 0;
}

/* The shim has moved the pause process into the provider's namespace, unless it is too old. */
static int join(struct join_job *job, struct error *error)
{
    ino_t own = 0, wanted = 0;
    if (identify_network(job->pause_pid, job->pod->spec.id, &own, error) < 0 ||
        identify_network(job->provider_pid, job->provider_id, &wanted, error) < 0)
        return -1;
    if (own != wanted)
        return error_set(error, ERROR_UNSUPPORTED,
                         "the shim did not share the network of %.100s; if it is older than the "
                         "agent, drain the node to replace it",
                         job->pod->spec.joined_network);
    job->pod->worker_address = job->address;
    return write_etc_files(job, error);
}

static void run_join(struct worker_job *worker_job)
{
    struct join_job *job = WORKER_JOB_OWNER(worker_job, struct join_job);
    job->failed = job->failed || join(job, &job->error) < 0;
}

static void done_join(struct worker_job *worker_job, bool closing)
{
    struct join_job *job = WORKER_JOB_OWNER(worker_job, struct join_job);
    if (!closing)
        managed_pod_attached(job->pod, job->epoch, &job->address, job->failed ? &job->error : NULL);
    mem_free(job);
}

void job_join_network(struct managed_pod *pod)
{
    struct join_job *job = MEM_NEW(struct join_job);
    job->job = (struct worker_job){.run = run_join, .done = done_join};
    job->pod = pod;
    job->epoch = pod->epoch;
    job->pause_pid = pod->pause_pid;
    const struct managed_pod *provider = shared_network_find(pod, &job->error);
    job->failed = provider == NULL;
    if (provider != NULL) {
        TEXT_COPY(job->provider_id, provider->spec.id);
        job->provider_pid = provider->pause_pid;
        job->address = provider->record.ip;
        for (size_t i = 0; i < ARRAY_LENGTH(shared_files); i++)
            managed_pod_path(provider, job->paths[i], shared_files[i]);
    }
    worker_post(&pod->runtime->worker, &job->job);
}
