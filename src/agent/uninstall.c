#include "agent/uninstall.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/docker_rules.h"
#include "base/text.h"
#include "csi/csi.h"
#include "device/device.h"
#include "device/plugins.h"
#include "network/ports.h"
#include "runtime/purge.h"
#include "src/agent/network/pod_network.h"
#include "src/agent/pods/secret_dir.h"
#include "volume/filesystem.h"

/* The default terminationGracePeriodSeconds. */
#define GRACE_MS 30000

int agent_clean_host(const char *data_dir, const char *run_dir, const char *cgroup_parent,
                     struct error *error)
{
    char name[PODNET_NAME_BYTES_MAX], path[PATH_MAX];
    network_name(data_dir, name);
    if (runtime_purge(cgroup_parent, run_dir, GRACE_MS, error) < 0 || podnet_purge(name, error) < 0)
        return -1;
    volume_fs_close_all(data_dir);
    docker_rules_remove(data_dir);
    csi_purge(CSI_KUBELET_DIR, name);
    device_plugins_purge(DEVICE_PLUGINS_DIR);
    secret_dir_remove(run_dir);
    TEXT_FORMAT(path, "%s/shoal.sock", run_dir);
    (void)unlink(path);
    TEXT_FORMAT(path, "%s/" PODNET_PUBLISHED_PORTS_FILE, run_dir);
    (void)unlink(path);
    TEXT_FORMAT(path, "%s/" DEVICE_GPUS_FILE, run_dir);
    (void)unlink(path);
    (void)rmdir(run_dir); /* Fails if the directory holds unrelated files. */
    return 0;
}
