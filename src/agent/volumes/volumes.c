#include "src/agent/volumes/volumes.h"

#include "base/memory.h"
#include "src/agent/agent_internal.h"
#include "src/agent/snapshots/snapshot_schedule.h"
#include "src/agent/volumes/capture.h"
#include "src/agent/volumes/filesystems.h"
#include "src/agent/volumes/orphaned_volume_review.h"
#include "src/agent/volumes/remote_servers.h"
#include "src/agent/volumes/replica_tasks.h"
#include "src/agent/volumes/transfer/move_send.h"
#include "src/agent/volumes/transfer/transfer_send.h"
#include "src/agent/volumes/transfer/volume_files.h"
#include "src/agent/volumes/transfer/volume_stream.h"
#include "src/agent/volumes/usage/monitor.h"
#include "src/agent/volumes/volume_adopt.h"
#include "src/agent/volumes/volume_clone.h"
#include "src/agent/volumes/volume_usage.h"
#include "src/agent/volumes/volumes_internal.h"

void volumes_init(struct agent *agent)
{
    agent->volumes = MEM_NEW(struct volumes);
    agent_timer_init(agent, &agent->volumes->review_timer);
    agent_timer_init(agent, &agent->volumes->clones_timer);
    agent_timer_init(agent, &agent->volumes->replicas_timer);
    agent_timer_init(agent, &agent->volumes->replicas_load_timer);
    captures_init(agent);
    filesystems_init(agent);
    volume_monitor_init(agent);
}

void volumes_close(struct agent *agent)
{
    remote_servers_close(agent);
    replica_tasks_close(agent);
}

void volumes_free(struct agent *agent)
{
    volume_review_close(agent);
    volume_clone_free_all(agent);
    captures_free(agent);
    filesystems_free(agent);
    volume_monitor_free(agent);
    json_decref(agent->volumes->failures);
    json_decref(agent->volumes->earlier_failures);
    mem_free(agent->volumes);
}

const struct api_host_volumes host_volumes = {
    .measure = volume_usage_begin,
    .open = volume_send_open,
    .open_delta = transfer_send_delta,
    .open_index = transfer_send_index,
    .open_archive = volume_send_archive,
    .open_files = volume_files_open,
    .read = volume_stream_read,
    .close = volume_stream_close,
    .copied_bytes = replica_tasks_copied_bytes,
    .reserve = volume_adopt_reserve,
    .release = volume_adopt_release,
    .assign = volume_adopt_begin,
    .snapshots = snapshots_list,
};
