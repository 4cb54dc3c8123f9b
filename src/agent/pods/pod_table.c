#include "pod_table.h"

#include <stdio.h>
#include <string.h>

#include "agent_internal.h"
#include "base/ascii.h"
#include "base/memory.h"
#include "configs.h"
#include "devices.h"
#include "ingress_proxy/ingress_proxy.h"
#include "pipelines/step_files.h"
#include "pod_status.h"
#include "pods_internal.h"

TREE_GENERATE_BY_ARRAY(agent_pods, agent_pod, by_uid, uid)

void pod_id_format(const uint8_t uid[static 16], char id[static RUNTIME_POD_ID_CHARS + 1])
{
    hex_encode(uid, 16, id);
}

struct agent_pod *agent_pod_find(struct agent *agent, const uint8_t uid[static 16])
{
    struct agent_pod key;
    memcpy(key.uid, uid, sizeof(key.uid));
    return RB_FIND(agent_pods, &agent->pods->by_uid, &key);
}

struct agent_pod *pods_next(struct agent *agent, struct agent_pod *pod)
{
    return pod == NULL ? RB_MIN(agent_pods, &agent->pods->by_uid)
                       : RB_NEXT(agent_pods, &agent->pods->by_uid, pod);
}

struct agent_pod *pods_add(struct agent *agent, const uint8_t uid[static 16])
{
    struct agent_pod *pod = MEM_NEW(struct agent_pod);
    memcpy(pod->uid, uid, sizeof(pod->uid));
    RB_INSERT(agent_pods, &agent->pods->by_uid, pod);
    return pod;
}

void pods_enqueue(struct agent *agent, struct agent_pod *pod)
{
    if (!pod->is_queued)
        TAILQ_INSERT_TAIL(&agent->pods->start_queue, pod, in_queue);
    pod->is_queued = true;
}

void pods_dequeue(struct agent *agent, struct agent_pod *pod)
{
    if (pod->is_queued)
        TAILQ_REMOVE(&agent->pods->start_queue, pod, in_queue);
    pod->is_queued = false;
}

void pods_set_ip(struct agent *agent, struct agent_pod *pod, uint32_t ip)
{
    if (pod->ip == ip)
        return;
    ingress_proxy_client_changed(agent, pod->ip);
    ingress_proxy_client_changed(agent, ip);
    pod->ip = ip;
}

void pods_drop(struct agent *agent, struct agent_pod *pod)
{
    pods_set_ip(agent, pod, 0);
    pods_dequeue(agent, pod);
    RB_REMOVE(agent_pods, &agent->pods->by_uid, pod);
    pulls_leave(pod);
    buf_fini(&pod->tag);
    buf_fini(&pod->body);
    mem_free(pod->key);
    mem_free(pod->files_result);
    mem_free(pod);
}

void pin_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    (void)snprintf(name, PIN_NAME_BYTES, "%s-%zu", id, index);
}

void pin_volume_name(const uint8_t uid[static 16], size_t index, char name[static PIN_NAME_BYTES])
{
    char id[RUNTIME_POD_ID_CHARS + 1];
    pod_id_format(uid, id);
    (void)snprintf(name, PIN_NAME_BYTES, "%s-volume-%zu", id, index);
}

void pods_unpin(struct agent *agent, const uint8_t uid[static 16])
{
    struct error error = ERROR_INIT;
    struct image_strings names = {.items = NULL};
    char id[RUNTIME_POD_ID_CHARS + 1];
    configs_remove(agent, uid);
    step_files_forget(agent, uid);
    pod_id_format(uid, id);
    image_store_pins(agent->image_store, &names);
    for (size_t i = 0; i < names.count; i++)
        if (strncmp(names.items[i], id, RUNTIME_POD_ID_CHARS) == 0)
            (void)image_store_unpin(agent->image_store, names.items[i], &error);
    image_strings_fini(&names);
}

void pods_unpin_unknown(struct agent *agent)
{
    struct error error = ERROR_INIT;
    struct image_strings names = {.items = NULL};
    image_store_pins(agent->image_store, &names);
    for (size_t i = 0; i < names.count; i++) {
        char id[RUNTIME_POD_ID_CHARS + 1];
        uint8_t uid[16];
        if (strlen(names.items[i]) <= RUNTIME_POD_ID_CHARS)
            continue;
        (void)snprintf(id, sizeof(id), "%.*s", RUNTIME_POD_ID_CHARS, names.items[i]);
        pod_id_parse(id, uid);
        if (agent_pod_find(agent, uid) != NULL)
            continue;
        configs_remove(agent, uid);
        (void)image_store_unpin(agent->image_store, names.items[i], &error);
    }
    image_strings_fini(&names);
}

void pod_table_init(struct agent *agent)
{
    struct pods *pods = agent->pods = MEM_NEW(struct pods);
    RB_INIT(&pods->by_uid);
    TAILQ_INIT(&pods->start_queue);
    agent_timer_init(agent, &pods->start_timer);
    agent_timer_init(agent, &pods->periodic_timer);
    agent_timer_init(agent, &pods->configs_timer);
    agent_timer_init(agent, &pods->usage_timer);
}

void pod_table_free(struct agent *agent)
{
    devices_close(agent);
    mem_free(agent->pods);
}
