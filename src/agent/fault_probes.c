/* Probes the disks, and watches the progress of the threads and the shim. Such a node still
 * responds to its peers, so only it can report that it does not work. */
#include "src/agent/fault_probes.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "model/node_health.h"
#include "os/file.h"
#include "pool/pool.h"
#include "runtime/health.h"
#include "src/agent/agent_internal.h"
#include "src/agent/pods/pods.h"
#include "src/agent/state/persistence.h"
#include "src/agent/state/problems.h"

#define PROBE_BLOCK_BYTES 4096

/* A full disk, or a lack of memory or descriptors, is no failure of the disk. */
static bool is_disk_error(int errnum)
{
    return errnum == EIO || errnum == EROFS || errnum == EUCLEAN || errnum == EBADMSG ||
           errnum == ENXIO || errnum == ENODEV || errnum == ESTALE || errnum == ENOTCONN;
}

/* Reaches the disk of the volumes without writing to it. Returns 0 or an errno. */
static int probe_disk(const char *data_dir)
{
    alignas(PROBE_BLOCK_BYTES) char block[PROBE_BLOCK_BYTES];
    struct stat data, volumes;
    fd_auto_t data_fd = open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (data_fd < 0 || fstat(data_fd, &data) < 0)
        return errno;
    fd_auto_t volumes_fd = openat(data_fd, "volumes", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (volumes_fd < 0 && errno != ENOENT)
        return errno;
    const int dir_fd = volumes_fd >= 0 ? volumes_fd : data_fd;
    /* Removing a missing file fails on a read-only file system, and blocks on a frozen one. */
    if (fstat(dir_fd, &volumes) < 0 || (unlinkat(dir_fd, ".probe", 0) < 0 && errno != ENOENT))
        return errno;
    if (volumes.st_dev != data.st_dev)
        return fsync(dir_fd) < 0 ? errno : 0;
    fd_auto_t fd = openat(data_fd, "state.mdb", O_RDONLY | O_DIRECT | O_CLOEXEC);
    return fd < 0 || read(fd, block, sizeof(block)) < 0 ? errno : 0;
}

static void run_disk_probe(void *context)
{
    struct faults *faults = context;
    faults->probe_errnum = probe_disk(faults->data_dir);
}

static void on_disk_probed(void *context)
{
    struct faults *faults = context;
    faults->disk_errnum = faults->probe_errnum;
    faults->is_probing = false;
}

static bool queue_is_stuck(struct fault_watch *watch, enum pool_queue queue)
{
    return fault_persists(watch, pool_progress(queue), NODE_STUCK_MS);
}

/* Sets the message of each fault that the node has. */
static void find_faults(struct agent *agent, struct faults *faults,
                        const char *messages[static NODE_FAULTS_COUNT])
{
    const struct error *state = state_error(agent);
    /* After some I/O errors, LMDB rejects all commits without an errno. */
    const bool state_fails =
        is_disk_error(state->errnum) || (state->code == ERROR_IO && state->errnum == 0);
    if (fault_persists(&faults->disk_errors, is_disk_error(faults->disk_errnum), NODE_FAILING_MS))
        messages[NODE_DISK_FAILED] = faults->disk_errnum == EROFS
                                         ? "the node is not ready: its disk is read-only"
                                         : "the node is not ready: its disk returns I/O errors";
    if (queue_is_stuck(&faults->disk, POOL_HEALTH))
        messages[NODE_DISK_STUCK] = "the node is not ready: its disk does not respond";
    if (fault_persists(&faults->state_errors, state_fails, NODE_FAILING_MS))
        messages[NODE_STATE_DISK_FAILED] = "the node is not ready: writes to its state file fail";
    if (queue_is_stuck(&faults->store, POOL_STORE))
        messages[NODE_STATE_DISK_FAILED] = "the node is not ready: a write to its state file hangs";
    if (queue_is_stuck(&faults->pods, POOL_PODS)) /* Also covers a hang of POOL_POD_WRITES. */
        messages[NODE_RUNTIME_STUCK] =
            "the node is not ready: the thread that starts and removes pods makes no progress";
    if (fault_persists(&faults->shim, runtime_shim_progress(agent->runtime), NODE_STUCK_MS))
        messages[NODE_RUNTIME_STUCK] = "the node is not ready: its shim does not respond";
}

void faults_check(struct agent *agent, struct faults *faults)
{
    const char *messages[NODE_FAULTS_COUNT] = {NULL};
    enum node_fault worst = NODE_FAULTS_COUNT - 1;
    if (agent->runtime == NULL || agent->closing)
        return;
    find_faults(agent, faults, messages);
    while (worst != NODE_HEALTHY && messages[worst] == NULL)
        worst--;
    /* Set before the others are cleared, so that the node is not Ready in between. */
    if (worst != NODE_HEALTHY) {
        agent_problem(agent, node_fault_reason(worst), PROBLEM_ERROR, messages[worst]);
        pods_cut_off(agent);
    }
    for (enum node_fault fault = NODE_HEALTHY + 1; fault < NODE_FAULTS_COUNT; fault++)
        if (fault != worst)
            agent_problem(agent, node_fault_reason(fault), PROBLEM_ERROR, NULL);
    if (faults->is_probing)
        return;
    faults->is_probing = true;
    faults->data_dir = agent->options->data_dir;
    pool_submit(agent->loop, POOL_HEALTH, run_disk_probe, on_disk_probed, faults);
}
